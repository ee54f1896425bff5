#include "store/frontend/session/audit.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/random.h"
#include "core/base/try.h"
#include "core/config/audit_trim.h"
#include "store/dq/dq_sync.h"
#include "store/frontend/session/facts.h"
#include "store/frontend/session/session.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define REQUEST_BYTES 8

/* The table has HTTP's. */
enum { STATUS_UNKNOWN = 0, STATUS_DONE = 200, STATUS_FAILED = 409 };

struct audit_entry {
	struct audit_entry *next;
	struct session *s;
	void (*cb)(struct session *s, const struct sqlerr *e);
	enum audit_kind kind;
	bool is_running; /* its statement */
	size_t depth;    /* 1 + the savepoints around it */
	int64_t at_ms, began_ms;
	char request[2 * REQUEST_BYTES + 1], origin[64], action[40], result[512];
	char *detail;
	struct dq_value params[7];
};

static void free_entry(struct audit_entry *entry)
{
	free(entry->detail);
	free(entry);
}

static struct work *submit(struct audit_entry *entry, const char *sql, size_t param_count, work_cb cb)
{
	struct work_for who = {.ws = &entry->s->f->works, .db = &entry->s->f->works.databases[1]};
	struct work_stmt st = {.sql = sql, .params = entry->params, .param_count = param_count, .tables = "audit\0"};

	return work_write(&who, &st, cb, entry);
}

/* --- the outcome --- */

static void trimmed_cb(void *arg, const struct work_result *r)
{
	struct audit_entry *entry = arg;

	if (!r->is_last)
		return;
	session_unref(entry->s);
	free_entry(entry);
}

static void completed_cb(void *arg, const struct work_result *r)
{
	struct audit_entry *entry = arg;

	if (!r->is_last)
		return;
	if (r->error != nullptr)
		log_warn("audit", "could not record the outcome of %s: %s", entry->action, r->error->text);
	if (r->error != nullptr || entry->s->f->is_stopping)
		trimmed_cb(entry, r);
	else
		(void)submit(entry, AUDIT_TRIM_SQL, 0, trimmed_cb);
}

/* Takes the entry out of the list. The session does not wait for the write. */
static void complete(struct audit_entry **link, int status, const char *result)
{
	struct audit_entry *entry = *link;

	*link = entry->next;
	if (entry->s->f->is_stopping) {
		free_entry(entry);
		return;
	}
	STR_COPY(entry->result, result);
	entry->params[2] = dq_param_integer(status);
	entry->params[3] = dq_param_text(entry->result);
	entry->params[4] = dq_param_integer(clock_now_ms() - entry->began_ms);
	entry->s->refs++;
	(void)submit(entry,
	             "UPDATE audit SET status = ?3, result = ?4, took_ms = ?5"
	             " WHERE id = (SELECT id FROM audit WHERE at = ?1 AND request = ?2 ORDER BY id DESC LIMIT 1)",
	             5, completed_cb);
}

void audit_end_statement(struct session *s, const struct sqlerr *e)
{
	if (s->audit == nullptr || !s->audit->is_running)
		return;
	s->audit->is_running = false;
	if (e != nullptr)
		complete(&s->audit, strcmp(e->sqlstate, "08007") == 0 ? STATUS_UNKNOWN : STATUS_FAILED, e->text);
	else if (s->audit->kind != AUDIT_IN_TRANSACTION)
		complete(&s->audit, STATUS_DONE, "");
}

void audit_unwind(struct session *s, size_t depth, bool is_kept)
{
	for (struct audit_entry **link = &s->audit; *link != nullptr;) {
		struct audit_entry *entry = *link;

		if (entry->depth <= depth || (is_kept && depth > 0)) {
			entry->depth = entry->depth < depth ? entry->depth : depth;
			link = &entry->next;
		} else if (is_kept && !entry->is_running) {
			complete(link, STATUS_DONE, "");
		} else {
			complete(link, STATUS_FAILED, "the change was rolled back, or its commit was not confirmed");
		}
	}
}

void audit_forget(struct session *s)
{
	while (s->audit != nullptr) {
		struct audit_entry *entry = s->audit;

		s->audit = entry->next;
		free_entry(entry);
	}
}

/* --- the row --- */

static void recorded_cb(void *arg, const struct work_result *r)
{
	struct audit_entry *entry = arg;
	struct sqlerr e = SQLERR_INIT;

	if (!r->is_last)
		return;
	entry->s->op.work = nullptr;
	if (r->error == nullptr) {
		entry->cb(entry->s, nullptr);
		return;
	}
	sqlerr_set(&e, strcmp(r->error->sqlstate, "08007") == 0 ? "57P03" : r->error->sqlstate,
	           "nothing was changed, because the audit log could not be written: %.400s", r->error->text);
	entry->cb(entry->s, &e);
}

static struct audit_entry *add_entry(struct session *s, const char *detail, enum audit_kind kind)
{
	struct audit_entry *entry = mem_alloc(sizeof(*entry));
	json_auto_t *client = json_object();

	*entry = (struct audit_entry){.next = s->audit,
	                              .s = s,
	                              .kind = kind,
	                              .is_running = true,
	                              .depth = s->command.savepoint_count + 1,
	                              .at_ms = clock_wall_ms(),
	                              .began_ms = clock_now_ms(),
	                              .detail = mem_strdup(detail)};
	random_hex(REQUEST_BYTES, entry->request);
	facts_add_address(client, s, true);
	STR_COPY(entry->origin, s->is_unix ? "the unix socket" : object_text(client, "client_addr"));
	snprintf(entry->action, sizeof(entry->action), "SQL %s", s->op.in.st->tag);
	s->audit = entry;
	return entry;
}

void audit_begin(struct session *s, json_t *detail, enum audit_kind kind, void (*cb)(struct session *s, const struct sqlerr *e))
{
	static const char insert[] =
	        "REPLACE INTO audit (id, at, request, trace, who, origin, action, detail) VALUES (iif(?7,"
	        " (SELECT id FROM audit WHERE who = ?3 AND action = ?5 AND detail = ?6 AND at / 3600000 = ?1 / 3600000), NULL),"
	        " ?1, ?2, '', ?3, ?4, ?5, ?6)";
	AUTO(free_local) char *text = json_dumps(detail, JSON_COMPACT);

	json_decref(detail);
	/* A statement that has met another schema runs again. */
	if (s->is_control ||
	    (s->audit != nullptr && s->audit->is_running && text != nullptr && strcmp(s->audit->detail, text) == 0)) {
		cb(s, nullptr);
		return;
	}

	struct audit_entry *entry = add_entry(s, text != nullptr ? text : "", kind);
	entry->cb = cb;
	entry->params[0] = dq_param_integer(entry->at_ms);
	entry->params[1] = dq_param_text(entry->request);
	entry->params[2] = dq_param_text(s->user);
	entry->params[3] = dq_param_text(entry->origin);
	entry->params[4] = dq_param_text(entry->action);
	entry->params[5] = dq_param_text(entry->detail);
	entry->params[6] = dq_param_integer(kind == AUDIT_OWN_PASSWORD);
	s->op.work = submit(entry, insert, countof(entry->params), recorded_cb);
}
