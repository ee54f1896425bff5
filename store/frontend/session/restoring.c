#include "store/frontend/session/restoring.h"

#include "core/base/log.h"
#include "store/backup/backup_extract.h"
#include "store/backup/replace.h"
#include "store/db/writer_log.h"
#include "store/dq/names.h"
#include "store/frontend/session/feature.h"
#include "store/frontend/session/local.h"
#include "store/frontend/session/session.h"
#include "store/frontend/text/grant.h"
#include "store/shim/workers.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define LISTED_BYTES 120 /* of the names in a warning: a job's result has room for two of them */

enum procedure { NONE, BEGIN, LOAD, COMMIT, FORGET, EXTRACT, PROCEDURE_COUNT };

static const struct {
	const char *name;
	size_t arg_count;
	enum procedure after;
} procedures[PROCEDURE_COUNT] = {
        [BEGIN] = {"mha_restore_begin", 1, NONE},   [LOAD] = {"mha_restore_load", 1, BEGIN},
        [COMMIT] = {"mha_restore_commit", 1, LOAD}, [FORGET] = {"mha_restore_forget", 0, NONE},
        [EXTRACT] = {"mha_extract", 2, NONE},
};

struct restoring {
	enum procedure procedure; /* the running or last one */
	char args[2][PATH_MAX];
	uint64_t leadership;
	struct writer_unit *unit;
	struct writer_text log;
	struct replace replace;
	uv_work_t work;
	bool is_working;
	struct err error;
};

void restoring_drop(struct session *s)
{
	struct restoring *r = s->restoring;

	if (r == NULL)
		return;
	r->replace.progress.is_cancelled = true;
	if (r->is_working)
		return;
	s->restoring = NULL;
	replace_done(&r->replace);
	writer_text_done(&r->log);
	if (r->unit != NULL)
		writer_abandon(r->unit);
	free(r);
}

static void fail(struct session *s, const char *sqlstate, const char *text)
{
	restoring_drop(s);
	local_fail(s, sqlstate, text);
}

static bool is_still_leader(const struct session *s)
{
	const struct node_leader *leader = node_leader(s->f->node);

	return leader->is_self && leader->change_count == s->restoring->leadership;
}

static int work(struct restoring *r, struct err *e)
{
	if (r->procedure == EXTRACT)
		return backup_extract(r->args[0], r->args[1], e);
	if (r->procedure == BEGIN)
		return replace_begin(&r->replace, r->args[0], e);
	if (r->procedure == LOAD)
		return replace_load(&r->replace, r->args[0], e);
	if (r->log.sql.len > 0 && dq_sync_exec(r->replace.to, r->log.sql.data, r->log.params, r->log.param_count, e) != ERR_OK)
		return ERR_SQL;
	return replace_commit(&r->replace, r->args[0], e);
}

static void thread_cb(uv_work_t *request)
{
	struct restoring *r = ((struct session *)request->data)->restoring;

	r->error.code = (enum err_code)work(r, &r->error);
}

static void warn_of_tables(struct session *s, const char *fact, const char *tables)
{
	AUTO(buf_done) struct buf list = {};
	struct sqlerr warning = SQLERR_INIT;
	size_t left = 0;

	for (const char *name = names_first(tables); name != NULL; name = names_next(name)) {
		log_warn("restore", "%s: \"%s\"", fact, name);
		if (list.len > 0 && list.len + strlen(name) > LISTED_BYTES)
			left++;
		else
			buf_printf(&list, "%s\"%s\"", list.len > 0 ? ", " : "", name);
	}
	if (list.len == 0)
		return;
	if (left > 0)
		buf_printf(&list, " and %zu more (see the leader's log)", left);
	sqlerr_set(&warning, "01000", "%s: %s", fact, list.data);
	settings_warn(&s->settings, &warning, &s->out);
}

/* Records each feature that the backup uses. */
static void loaded_cb(struct session *s, const struct sqlerr *e)
{
	struct replace *backup = &s->restoring->replace;

	if (e != NULL) {
		fail(s, e->sqlstate, e->text);
	} else if (backup->stores_functions) {
		backup->stores_functions = false;
		feature_require(s, STORED_FUNCTIONS_SCHEMA, loaded_cb);
	} else if (backup->has_history) {
		backup->has_history = false;
		feature_require(s, HISTORY_SCHEMA, loaded_cb);
	} else {
		warn_of_tables(s, "tables that are removed with their privileges", backup->removed_granted.data);
		warn_of_tables(s, "tables that come back without privileges, because of a REVOKE since the backup",
		               backup->returned_bare.data);
		local_finish(s, "CALL");
	}
}

static void worked_cb(uv_work_t *request, int)
{
	struct session *s = request->data;
	struct restoring *r = s->restoring;
	const struct err e = r->error;
	bool is_awaited = !r->replace.progress.is_cancelled && s->op.done != NULL;
	bool has_loaded = r->procedure == LOAD;
	const char *sqlstate = e.code == ERR_EXISTS ? "42710" : "55000";

	r->is_working = false;
	if (!is_still_leader(s))
		sqlstate = "57P03"; /* the next leader finds the commit in the change log */
	else if (r->procedure == COMMIT)
		writer_tell_external(r->unit); /* also after an error, which leaves the outcome open */
	if (!is_awaited || e.code != ERR_OK || r->procedure >= COMMIT)
		restoring_drop(s);
	if (is_awaited && e.code != ERR_OK)
		local_fail(s, sqlstate, e.text);
	else if (is_awaited && has_loaded)
		loaded_cb(s, NULL);
	else if (is_awaited)
		local_finish(s, "CALL");
	session_unref(s);
}

static void start_work(struct session *s)
{
	s->refs++;
	s->restoring->is_working = true;
	s->restoring->work.data = s;
	workers_queue(s->f->loop, &s->restoring->work, thread_cb, worked_cb);
}

static void unlocked_cb(void *arg, const struct dq_result *result)
{
	if (result->code != 0)
		fail(arg, "57P03", result->message);
	else
		start_work(arg);
}

static void unit_ended_cb(void *arg, const struct dq_result *result)
{
	struct session *s = arg;

	s->restoring->unit = NULL;
	restoring_drop(s);
	if (result->code != 0)
		local_fail(s, "57P03", result->message);
	else
		local_finish(s, "CALL");
}

/* The writer's connection enforces foreign keys and the clients' limits, so it passes SQLite's lock to another one. */
static void slot_cb(void *arg, const struct dq_result *result)
{
	struct session *s = arg;

	if (result->code != 0)
		unit_ended_cb(s, result);
	else
		writer_run(s->restoring->unit, &(struct writer_stmt){.sql = "ROLLBACK"}, unlocked_cb, s);
}

static void keep_grants(struct buf *out, const char *sql, const char *present)
{
	json_auto_t *grants = present != NULL ? grant_read(present) : NULL;

	grant_write(out, sql, grants);
}

static void start(struct session *s)
{
	static const struct writer_stmt forget = {.sql = REPLACE_DROP_RECEIPT, .is_alone = true, .is_ddl = true};
	const struct database *db = &s->f->works.databases[0];
	struct restoring *r = s->restoring;

	if (!is_still_leader(s) || !gate_is_open(&s->f->works, GATE_LEASE_SEEN)) {
		fail(s, "57P03", "the leader changed");
	} else if (r->procedure == FORGET) {
		r->unit = writer_submit(db->writer, &forget, unit_ended_cb, s);
	} else if (r->procedure == BEGIN) {
		r->replace.address = node_local_address(s->f->node);
		r->replace.node = node_engine(s->f->node);
		r->replace.tightest_peer = node_status(s->f->node).tightest_peer;
		r->replace.keep_grants = keep_grants;
		r->unit = writer_begin(db->writer, slot_cb, s);
		writer_set_client(r->unit, &(struct writer_client){.label = "store restore"});
	} else if (r->procedure == COMMIT && !writer_prepare_external(r->unit, r->replace.tables.data, &r->log)) {
		fail(s, "57P03", "the leader has no lease");
	} else {
		start_work(s);
	}
}

bool restoring_call(struct session *s, const char *name, const char *const *args, size_t count)
{
	enum procedure p = BEGIN;

	while (p < PROCEDURE_COUNT && (strcmp(name, procedures[p].name) != 0 || count != procedures[p].arg_count))
		p++;
	if (p == PROCEDURE_COUNT || !s->is_control)
		return false;
	if (s->restoring == NULL) {
		s->restoring = mem_alloc(sizeof *s->restoring);
		s->restoring->leadership = node_leader(s->f->node)->change_count;
	}
	if (s->restoring->procedure != procedures[p].after || s->restoring->is_working) {
		fail(s, "57P03", "the restore was interrupted");
		return true;
	}
	s->restoring->procedure = p;
	for (size_t i = 0; i < count; i++)
		str_copy(s->restoring->args[i], PATH_MAX, args[i]);
	start(s);
	return true;
}
