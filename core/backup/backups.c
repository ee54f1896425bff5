/* When backups of the store are made, and what came of them: the leader's node makes them, by schedule or because somebody
 * asked. */
#include "core/backup/backups.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/link/message.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/records/txn.h"

#include <stdio.h>
#include <string.h>

#define CALL_MS  5000
#define POLL_MS  300
#define RETRY_MS 600000 /* after a failure */
#define KEPT     "100"

static struct {
	struct http_request *http; /* who waits for the end, NULL */
	bool is_running;           /* mha_backup was asked for, its end was not seen */
	bool is_asking;
	backups_dump_cb *dumped;   /* NULL: the running one is an ordinary backup */
	int64_t poll_ms, retry_ms; /* CLOCK_BOOTTIME */
	uint64_t generation;       /* under which last_wall_ms was read */
	int64_t last_wall_ms;      /* begin of the newest good one, of any node */
	int64_t begun_ms;          /* of the running one */
	char phase[16];            /* same: reading, writing, command; "" not known yet */
	uint64_t data_bytes;       /* same: of the databases in it */
} backups;

static bool end_dump(const char *error, int64_t begun_at, int64_t dump_ms)
{
	if (backups.dumped == NULL)
		return false;
	backups.dumped(error, begun_at, dump_ms);
	backups.dumped = NULL;
	return true;
}

static void answer_error(enum err_code code, const char *text)
{
	end_dump(text[0] != '\0' ? text : "the store did not respond", 0, 0);
	if (backups.http != NULL)
		api_error(backups.http, code, text, "see the log of this node and `mha-shell store status`");
	backups.http = NULL;
}

/* --- what came of it --- */

static void record(const PGresult *res, bool is_ok)
{
	struct buf q = {0};
	char text[1200];

	snprintf(text, sizeof text, is_ok ? "backup of the store written on %s: %s" : "backup of the store failed on %s: %s",
	         this_node->config->node, PQgetvalue(res, 0, is_ok ? 1 : 7));
	if (!node_is_controller())
		return;
	txn_begin(&q);
	sql_add(&q, "INSERT INTO backup (at, node, path, bytes, revision, result, reason) VALUES (?, ?, ?, ?, ?, ?, ?);",
	        records_number(res, 0, 4), this_node->config->node, PQgetvalue(res, 0, 1), records_number(res, 0, 2),
	        records_number(res, 0, 3), is_ok ? "ok" : "failed", PQgetvalue(res, 0, 7));
	buf_puts(&q, "DELETE FROM backup WHERE id <= (SELECT max(id) FROM backup) - " KEPT ";");
	txn_event(&q, is_ok ? "info" : "warning", "", text);
	txn_commit(&q, CALL_MS, NULL, NULL);
}

static void refused(const char *why)
{
	backups.is_running = false;
	backups.retry_ms = clock_now_ms() + RETRY_MS;
	if (backups.http == NULL)
		log_warn("backup", "could not start: %s", why);
	answer_error(ERR_REFUSED, why);
}

static void ended(const PGresult *res)
{
	bool is_ok = strcmp(PQgetvalue(res, 0, 0), "ok") == 0;

	backups.is_running = false;
	if (end_dump(PQgetvalue(res, 0, 7), records_number(res, 0, 4), records_number(res, 0, 5)))
		return;
	if (is_ok)
		backups.last_wall_ms = records_number(res, 0, 4);
	else
		backups.retry_ms = clock_now_ms() + RETRY_MS;
	record(res, is_ok);
	if (!is_ok) {
		answer_error(ERR_IO, PQgetvalue(res, 0, 7));
		return;
	}
	if (backups.http != NULL)
		api_json(backups.http, 200,
		         json_pack("{s:s,s:s,s:I,s:I,s:I}", "node", this_node->config->node, "path", PQgetvalue(res, 0, 1),
		                   "bytes", (json_int_t)records_number(res, 0, 2), "dump_ms",
		                   (json_int_t)records_number(res, 0, 5), "took_ms", (json_int_t)records_number(res, 0, 6)));
	backups.http = NULL;
}

static void polled(void *arg, const struct store_answer *got)
{
	(void)arg;
	backups.is_asking = false;
	backups.poll_ms = clock_now_ms() + POLL_MS;
	if (!store_has_row(got) || PQnfields(got->res) < 8) {
		backups.is_running = false;
		answer_error(ERR_IO, got->message);
	} else if (strcmp(PQgetvalue(got->res, 0, 0), "none") == 0) {
		backups.is_running = false; /* mha-stored was restarted */
		answer_error(ERR_IO, "the store was restarted during the backup");
	} else if (strcmp(PQgetvalue(got->res, 0, 0), "refused") == 0) {
		refused(PQgetvalue(got->res, 0, 7));
	} else if (strcmp(PQgetvalue(got->res, 0, 0), "running") != 0) {
		ended(got->res);
	} else if (PQnfields(got->res) >= 10) {
		str_copy(backups.phase, sizeof backups.phase, PQgetvalue(got->res, 0, 8));
		backups.data_bytes = records_number(got->res, 0, 9);
	}
}

json_t *backups_progress(void)
{
	if (!backups.is_running)
		return json_null();
	return json_pack("{s:s,s:I,s:I}", "phase", backups.phase, "data_bytes", (json_int_t)backups.data_bytes, "running_ms",
	                 (json_int_t)(clock_now_ms() - backups.begun_ms));
}

/* --- begin --- */

static void begun(void *arg, const struct store_answer *got)
{
	(void)arg;
	backups.is_asking = false;
	if (got->outcome != STORE_DONE)
		refused(got->message);
}

void backups_begin(const char *to, struct http_request *r)
{
	if (backups.is_running || backups.is_asking) {
		if (r != NULL)
			api_error(r, ERR_REFUSED, "a backup is already in progress", "see `mha-shell store status`");
		return;
	}
	backups.http = r;
	backups.is_running = backups.is_asking = true;
	backups.begun_ms = clock_now_ms();
	backups.phase[0] = '\0';
	backups.data_bytes = 0;
	records_query(sql_bind("CALL mha_backup(?)", to), CALL_MS, begun, NULL);
}

void backups_dump(const char *path, backups_dump_cb *cb)
{
	backups.dumped = cb;
	backups_begin(path, NULL);
}

bool backups_is_busy(void)
{
	return backups.is_running || backups.is_asking;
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
}

static void keep_schedule(int64_t now)
{
	const struct config_backup *k = &this_node->config->backup;

	if (k->every_s == 0 || !node_is_controller() || !leader_is_known())
		return;
	if (backups.generation != this_node->generation) {
		backups.is_asking = true;
		records_query("SELECT coalesce((SELECT at FROM backup WHERE result = 'ok' ORDER BY id DESC), 0)", CALL_MS,
		              last_came, NULL);
		return;
	}
	/* The wall clock may jump; the worst that comes of it is a backup too early. */
	if (now >= backups.retry_ms &&
	    (clock_wall_ms() - backups.last_wall_ms >= (int64_t)k->every_s * 1000 || clock_wall_ms() < backups.last_wall_ms))
		backups_begin("", NULL);
}

void backups_tick(void)
{
	int64_t now = clock_now_ms();

	if (backups.is_asking || now < backups.poll_ms || !records_is_connected())
		return;
	backups.poll_ms = now + POLL_MS;
	if (!backups.is_running) {
		keep_schedule(now);
		return;
	}
	backups.is_asking = true;
	records_query("SHOW mha.backup", CALL_MS, polled, NULL);
}
