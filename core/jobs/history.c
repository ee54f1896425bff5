/* What has happened stays in the store for operators and programs, but not for ever: the controller removes the oldest events
 * and operations, some at a time. The counts of operations go on without them. */
#include "core/jobs/history.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "core/node/node.h"
#include "core/records/operations.h"
#include "core/records/txn.h"

#define EVERY_MS 600000
#define AGAIN_MS 5000 /* while there may be more */
#define READ_MS  10000
#define WRITE_MS 5000

/* Of each kind the newest stays: a new controller looks for it, and a `recovered` is said until somebody acknowledges it. */
#define OLD_EVENTS                                                                                                             \
	"SELECT id FROM event WHERE id <= (SELECT max(id) FROM event) - 10000 AND id NOT IN (SELECT max(id) FROM event "       \
	"WHERE kind <> 'other' GROUP BY kind, group_name, node) ORDER BY id LIMIT 1000"

/* Limits count the last ten of a group; the tracer goes on after the one that it sent last. */
#define OLD_OPERATIONS                                                                                                         \
	"SELECT id FROM (SELECT id, row_number() OVER (PARTITION BY group_name, kind ORDER BY id DESC) AS nth "                \
	"FROM operation) WHERE nth > 100 AND id <> coalesce(" TRACES_SENT ", 0) ORDER BY id LIMIT 500"

/* Finished ones by group, kind and result, and their phases by kind: what, how many, how long. */
#define COUNTS(condition)                                                                                                      \
	"SELECT json_array(group_name, kind, result) AS what, count(*) AS n, 0 AS ms FROM operation o "                        \
	"WHERE result <> '' AND " condition " GROUP BY 1 "                                                                     \
	"UNION ALL SELECT json_array(kind, phase), count(*), sum(until - started) FROM "                                       \
	"(SELECT o.kind AS kind, p.phase AS phase, p.started_at AS started, coalesce((SELECT min(q.started_at) "               \
	"FROM operation_phase q WHERE q.operation = p.operation AND q.step > p.step), o.ended_at) AS until "                   \
	"FROM operation_phase p JOIN operation o ON o.id = p.operation WHERE o.ended_at > 0 AND " condition ") GROUP BY 1"

/* The counts of those that are gone: policies with the value [n, ms]. */
#define REMOVED "operations_removed:"
#define REMOVED_COUNTS                                                                                                         \
	"SELECT substr(name, length('" REMOVED "') + 1), json_extract(value, '$[0]'), json_extract(value, '$[1]') "            \
	"FROM policy WHERE name GLOB '" REMOVED "*'"
#define ADD_REMOVED                                                                                                            \
	"INSERT INTO policy (name, value) SELECT '" REMOVED "' || what, json_array(n, ms) FROM (" COUNTS(                      \
	        "o.id IN (?)") ") "                                                                                            \
	                       "WHERE true ON CONFLICT (name) DO UPDATE SET value = json_array("                               \
	                       "json_extract(policy.value, '$[0]') + json_extract(excluded.value, '$[0]'), "                   \
	                       "json_extract(policy.value, '$[1]') + json_extract(excluded.value, '$[1]'));"

static int64_t next_ms;

const char *history_counts_sql(void)
{
	return "SELECT json_object('counts', (SELECT json_group_array(json_array(json(what), n, ms)) FROM "
	       "(SELECT what, sum(n) AS n, sum(ms) AS ms FROM (" COUNTS("true") " UNION ALL " REMOVED_COUNTS
	                                                                        ") GROUP BY what)))";
}

static void removed(void *arg, const struct store_answer *got)
{
	(void)arg;
	if (got->outcome != STORE_DONE)
		log_warn("history", "could not remove old events and operations: %s %s", got->sqlstate, got->message);
}

static void remove_operations(struct buf *b, const char *ids)
{
	sql_add(b, ADD_REMOVED, SQL_LIST(ids), SQL_LIST(ids));
	sql_add(b, "DELETE FROM operation_phase WHERE operation IN (?);DELETE FROM operation WHERE id IN (?);", SQL_LIST(ids),
	        SQL_LIST(ids));
}

/* Read first, so that nobody's write waits for the search. */
static void found(void *arg, const struct store_answer *got)
{
	AUTO(buf_done) struct buf b = {};

	(void)arg;
	if (!store_has_row(got)) {
		log_debug("history", "could not check for old entries: %s %s", got->sqlstate, got->message);
		return;
	}
	if (!node_is_controller() || (PQgetisnull(got->res, 0, 0) && PQgetisnull(got->res, 0, 1)))
		return;
	next_ms = clock_now_ms() + AGAIN_MS;
	txn_begin(&b);
	if (!PQgetisnull(got->res, 0, 0))
		sql_add(&b, "DELETE FROM event WHERE id IN (?);", SQL_LIST(PQgetvalue(got->res, 0, 0)));
	if (!PQgetisnull(got->res, 0, 1))
		remove_operations(&b, PQgetvalue(got->res, 0, 1));
	buf_puts(&b, "SELECT 1");
	records_look(b.data, WRITE_MS, removed, NULL);
}

void history_tick(void)
{
	int64_t now = clock_now_ms();

	if (!node_is_controller() || now < next_ms)
		return;
	next_ms = now + EVERY_MS;
	records_look("SELECT (SELECT group_concat(id) FROM (" OLD_EVENTS ")), (SELECT group_concat(id) FROM (" OLD_OPERATIONS
	             "))",
	             READ_MS, found, NULL);
}
