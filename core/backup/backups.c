/* When backups of the store are made, and what came of them: the leader's node makes them, by schedule or because somebody
 * asked. */
#include "core/backup/backups.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/jobs/job_rows.h"
#include "core/link/message.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CALL_MS  5000
#define POLL_MS  300
#define RETRY_MS 600000 /* after a failure */
#define KEPT     "100"

/* The policy row that names the node on which a scheduled backup runs. The next leader finds it if that node was lost. */
#define ATTEMPT_ROW "backup_file_attempt"

/* The job is not stored, because mha-stored on this node does the work. */
static struct {
	struct job job;
	struct job_saving saving;
	char *to;
	struct http_request *http; /* who waits for the end, NULL */
	backups_dump_cb *dumped;   /* NULL: the running one is an ordinary backup */
	bool is_asking, is_scheduled, is_recorded;
	enum step_outcome outcome; /* of the step's last query */
	struct err error;
	int64_t poll_ms, retry_ms; /* CLOCK_BOOTTIME */
	uint64_t generation;       /* under which last_wall_ms was read */
	int64_t last_wall_ms;      /* begin of the newest good one, of any node */
	PGresult *status;          /* of the running one: the last row of SHOW mha.backup; NULL: none yet */
} backups = {.job = {.saving = &backups.saving}};

/* --- what came of it --- */

struct outcome {
	int64_t at, bytes, revision;
	const char *node, *path, *reason;
	bool is_ok;
};

static void record(const struct outcome *o)
{
	struct buf q = {0};
	char text[1200];

	snprintf(text, sizeof text, o->is_ok ? "backup of the store written on %s: %s" : "backup of the store failed on %s: %s",
	         o->node, o->is_ok ? o->path : o->reason);
	if (!node_is_controller())
		return;
	txn_begin(&q);
	sql_add(&q, "INSERT INTO backup (at, node, path, bytes, revision, result, reason) VALUES (?, ?, ?, ?, ?, ?, ?);", o->at,
	        o->node, o->path, o->bytes, o->revision, o->is_ok ? "ok" : "failed", o->reason);
	policy_drop(&q, ATTEMPT_ROW);
	buf_puts(&q, "DELETE FROM backup WHERE id <= (SELECT max(id) FROM backup) - " KEPT ";");
	txn_event(&q, o->is_ok ? "info" : "warning", "", text);
	txn_commit(&q, CALL_MS, NULL, NULL);
}

static void respond(const PGresult *res, const char *error)
{
	if (error[0] != '\0')
		api_error(backups.http, backups.error.code, error, "see the log of this node and `mha-shell store status`");
	else
		api_json(backups.http, 200,
		         json_pack("{s:s,s:s,s:I,s:I,s:I}", "node", this_node->config->node, "path", PQgetvalue(res, 0, 1),
		                   "bytes", (json_int_t)records_number(res, 0, 2), "dump_ms",
		                   (json_int_t)records_number(res, 0, 5), "took_ms", (json_int_t)records_number(res, 0, 6)));
}

static void ended(void *owner)
{
	const PGresult *res = backups.status;
	const char *error = backups.job.record.error;

	(void)owner;
	if (backups.error.code == ERR_REFUSED || (backups.is_scheduled && error[0] != '\0'))
		backups.retry_ms = backups.job.now_ms + RETRY_MS;
	if (backups.is_scheduled && error[0] != '\0' && !backups.is_recorded)
		record(&(struct outcome){.at = clock_wall_ms(), .node = this_node->config->node, .path = "", .reason = error});
	backups.is_scheduled = backups.is_recorded = false;
	if (backups.dumped != NULL && res == NULL)
		backups.dumped(error, 0, 0, 0);
	else if (backups.dumped != NULL)
		backups.dumped(error, records_number(res, 0, 4), records_number(res, 0, 5), records_number(res, 0, 6));
	else if (backups.http != NULL)
		respond(res, error);
	backups.dumped = NULL;
	backups.http = NULL;
	PQclear(backups.status);
	backups.status = NULL;
	free(backups.to);
}

json_t *backups_progress(void)
{
	bool is_known = PQnfields(backups.status) >= 10;

	if (!job_is_running(&backups.job))
		return json_null();
	return json_pack("{s:s,s:I,s:I}", "phase", is_known ? PQgetvalue(backups.status, 0, 8) : "", "data_bytes",
	                 (json_int_t)(is_known ? records_number(backups.status, 0, 9) : 0), "running_ms",
	                 (json_int_t)(clock_now_ms() - backups.job.begun_ms));
}

/* --- the steps --- */

static void fail(enum err_code code, const char *text)
{
	(void)err_set(&backups.error, code, "%s", text[0] != '\0' ? text : "the store did not respond");
	backups.outcome = STEP_FAILED;
}

/* Repeats the query until its callback has set an outcome. */
static enum step_outcome ask(const char *sql, store_cb cb, struct err *e)
{
	if (backups.job.is_first_call) {
		backups.outcome = STEP_WAITING;
		backups.poll_ms = 0;
	}
	if (backups.outcome == STEP_WAITING && !backups.is_asking && backups.job.now_ms >= backups.poll_ms) {
		backups.is_asking = true;
		backups.poll_ms = backups.job.now_ms + POLL_MS;
		job_note_progress(&backups.job, backups.job.now_ms);
		records_query(sql, CALL_MS, cb, NULL);
	}
	*e = backups.error;
	return backups.outcome;
}

static void begun(void *arg, const struct store_answer *got)
{
	(void)arg;
	backups.is_asking = false;
	backups.outcome = STEP_DONE;
	if (got->outcome != STORE_DONE)
		fail(ERR_REFUSED, got->message);
}

static enum step_outcome start_writing(void *owner, struct err *e)
{
	(void)owner;
	return ask(sql_bind("CALL mha_backup(?)", backups.to), begun, e);
}

static void polled(void *arg, const struct store_answer *got)
{
	(void)arg;
	backups.is_asking = false;
	if (!store_has_row(got) || PQnfields(got->res) < 8) {
		fail(ERR_IO, got->message);
	} else if (strcmp(PQgetvalue(got->res, 0, 0), "none") == 0) {
		fail(ERR_IO, "the store was restarted during the backup");
	} else if (strcmp(PQgetvalue(got->res, 0, 0), "refused") == 0) {
		fail(ERR_REFUSED, PQgetvalue(got->res, 0, 7));
	} else {
		PQclear(backups.status);
		backups.status = PQcopyResult(got->res, PG_COPYRES_TUPLES);
		if (strcmp(PQgetvalue(got->res, 0, 0), "running") != 0)
			backups.outcome = STEP_DONE;
	}
}

static enum step_outcome await_file(void *owner, struct err *e)
{
	(void)owner;
	if (!backups.job.is_first_call && !records_is_connected())
		return STEP_WAITING;
	return ask("SHOW mha.backup", polled, e);
}

static enum step_outcome record_result(void *owner, struct err *e)
{
	const PGresult *res = backups.status;
	bool is_ok = strcmp(PQgetvalue(res, 0, 0), "ok") == 0;

	(void)owner;
	if (backups.dumped == NULL) {
		record(&(struct outcome){records_number(res, 0, 4), records_number(res, 0, 2), records_number(res, 0, 3),
		                         this_node->config->node, PQgetvalue(res, 0, 1), PQgetvalue(res, 0, 7), is_ok});
		backups.is_recorded = true;
		if (is_ok)
			backups.last_wall_ms = records_number(backups.status, 0, 4);
		else
			backups.retry_ms = backups.job.now_ms + RETRY_MS;
	}
	if (is_ok)
		return STEP_DONE;
	fail(ERR_IO, PQgetvalue(backups.status, 0, 7));
	*e = backups.error;
	return STEP_FAILED;
}

static const struct job_step steps[] = {
        {start_writing, "starting", 0, 0},
        {await_file, "waiting for the store", 0, 0},
        {record_result, "recording", 0, 0},
        {0},
};

static const struct job_type backup_type = {.steps = steps, .end = ended};

/* --- begin --- */

void backups_begin(const char *to, struct http_request *r)
{
	if (backups_is_busy()) {
		if (r != NULL)
			api_error(r, ERR_REFUSED, "a backup is already in progress", "see `mha-shell store status`");
		return;
	}
	backups.http = r;
	backups.to = mem_strdup(to);
	backups.error = (struct err){.code = ERR_IO};
	job_start(&backups.job, &backup_type, 0, true, job_rows_now());
	job_tick(&backups.job, job_rows_now());
}

void backups_dump(const char *path, backups_dump_cb *cb)
{
	backups.dumped = cb;
	backups_begin(path, NULL);
}

bool backups_is_busy(void)
{
	return job_is_running(&backups.job) || backups.is_asking;
}

bool backups_is_dumping(void)
{
	return backups.dumped != NULL;
}

/* --- schedule --- */

static void last_came(void *arg, const struct store_answer *got)
{
	(void)arg;
	backups.is_asking = false;
	if (!store_has_row(got)) {
		backups.poll_ms = clock_now_ms() + CALL_MS; /* the table is missing, say: the schema is still the old one */
		return;
	}
	backups.last_wall_ms = records_number(got->res, 0, 0);
	backups.generation = this_node->generation;
	if (PQgetisnull(got->res, 0, 1))
		return;
	backups.retry_ms = clock_now_ms() + RETRY_MS;
	record(&(struct outcome){.at = clock_wall_ms(),
	                         .node = PQgetvalue(got->res, 0, 1),
	                         .path = "",
	                         .reason = "the leader was lost during the backup; the next attempt is in 10 minutes"});
}

/* A store that cannot commit needs its backup all the more. */
static void attempt_saved(void *arg, const struct store_answer *got)
{
	(void)arg;
	(void)got;
	backups.is_asking = false;
	backups.is_scheduled = true;
	backups_begin("", NULL);
}

static void save_attempt(void)
{
	struct buf q = {0};

	backups.is_asking = true;
	txn_begin(&q);
	policy_put(&q, ATTEMPT_ROW, "%s", this_node->config->node);
	txn_commit(&q, CALL_MS, attempt_saved, NULL);
}

static void keep_schedule(int64_t now)
{
	const struct config_backup *k = &this_node->config->backup;

	if (k->every_s == 0 || !node_is_controller() || !leader_is_known())
		return;
	if (backups.generation != this_node->generation) {
		backups.is_asking = true;
		records_query("SELECT coalesce((SELECT at FROM backup WHERE result = 'ok' ORDER BY id DESC), 0),"
		              " (SELECT value FROM policy WHERE name = '" ATTEMPT_ROW "')",
		              CALL_MS, last_came, NULL);
		return;
	}
	/* The wall clock may jump; the worst that comes of it is a backup too early. */
	if (now >= backups.retry_ms &&
	    (clock_wall_ms() - backups.last_wall_ms >= (int64_t)k->every_s * 1000 || clock_wall_ms() < backups.last_wall_ms))
		save_attempt();
}

void backups_tick(void)
{
	struct job_time t = job_rows_now();

	job_tick(&backups.job, t);
	if (!backups_is_busy() && t.now_ms >= backups.poll_ms && records_is_connected())
		keep_schedule(t.now_ms);
}
