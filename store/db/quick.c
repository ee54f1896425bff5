#include "store/db/quick.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/dq/sqlite_value.h"
#include "store/shim/interrupt.h"

#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#define STATEMENTS_MAX 32   /* prepared, per connection */
#define TEXT_MAX       4096 /* bytes */
#define STEPS_MAX      4000 /* of SQLite's machine: some tenths of a millisecond */
#define RESULT_MAX     ((size_t)64 << 10)
#define SLOW_NS        (2 * CLOCK_NS_PER_MS) /* the loop has others to serve */
#define SLOW_FOR_NS    (30000 * CLOCK_NS_PER_MS)

/* What one step can do: values, and patterns, over which a single function may work for long. */
static const struct {
	int id, value;
} limits[] = {{SQLITE_LIMIT_LENGTH, 64 << 10}, {SQLITE_LIMIT_LIKE_PATTERN_LENGTH, 100}};
#define LIMIT_COUNT (sizeof(limits) / sizeof(limits[0]))

#define SLOW_MAX 64

struct quick {
	struct dq *dq;
	uint64_t id; /* of the statement by which dqlite's side of dq is known; 0: it is not */
	bool is_asking;
	struct { /* what took too long lately */
		uint32_t hash;
		int64_t until_ns;
	} slow[SLOW_MAX];
	unsigned next_slow;
	void (*done_cb)(void *arg);
	void *done_arg;
};

/* --- the connection --- */

static void known_cb(void *arg, const struct dq_result *r)
{
	struct quick *q = arg;

	if (!r->is_last)
		return;
	q->is_asking = false;
	if (r->code != 0)
		q->id = 0;
}

/* An answer shows that this node leads and has applied all that was committed before it did. */
static void get_to_know(struct quick *q)
{
	struct buf sql = {0};

	if (q->is_asking)
		return;
	q->is_asking = true;
	q->id = interrupt_next_id();
	interrupt_put_mark(&sql, q->id);
	buf_puts(&sql, "SELECT 1 FROM sqlite_schema LIMIT 1");
	dq_query(q->dq, sql.data, NULL, 0, known_cb, q);
	buf_done(&sql);
}

static sqlite3 *borrow(struct quick *q)
{
	sqlite3 *db = q->id != 0 && !q->is_asking ? interrupt_borrow(q->id) : NULL;

	if (db == NULL)
		get_to_know(q);
	return db;
}

/* --- what has taken too long --- */

static bool is_slow(const struct quick *q, uint32_t hash, int64_t now_ns)
{
	for (size_t i = 0; i < SLOW_MAX; i++)
		if (q->slow[i].hash == hash && now_ns < q->slow[i].until_ns)
			return true;
	return false;
}

/* Not for ever: the same text may do with other parameters. */
static void note_slow(struct quick *q, uint32_t hash, int64_t now_ns)
{
	unsigned at = q->next_slow++ % SLOW_MAX;

	q->slow[at].hash = hash;
	q->slow[at].until_ns = now_ns + SLOW_FOR_NS;
}

/* --- statements --- */

/* The connection itself knows what is prepared on it; the newest comes first. */
static sqlite3_stmt *find_prepared(sqlite3 *db, const char *sql)
{
	sqlite3_stmt *stmt = NULL, *oldest = NULL;
	size_t count = 0, prefix = strlen(INTERRUPT_GUEST);

	while ((stmt = sqlite3_next_stmt(db, stmt)) != NULL) {
		const char *text = sqlite3_sql(stmt);

		if (strncmp(text, INTERRUPT_GUEST, prefix) != 0)
			continue;
		if (strcmp(text + prefix, sql) == 0)
			return stmt;
		oldest = stmt;
		count++;
	}
	if (count >= STATEMENTS_MAX)
		sqlite3_finalize(oldest);
	return NULL;
}

static sqlite3_stmt *prepare(sqlite3 *db, const char *sql)
{
	char text[sizeof(INTERRUPT_GUEST) + TEXT_MAX];
	sqlite3_stmt *stmt = find_prepared(db, sql);
	const char *tail = "";

	if (stmt != NULL)
		return stmt;
	snprintf(text, sizeof(text), INTERRUPT_GUEST "%s", sql);
	if (sqlite3_prepare_v3(db, text, -1, SQLITE_PREPARE_PERSISTENT, &stmt, &tail) != SQLITE_OK)
		return NULL;
	if (stmt != NULL && (*tail != '\0' || !sqlite3_stmt_readonly(stmt))) {
		sqlite3_finalize(stmt);
		return NULL;
	}
	return stmt;
}

/* --- running --- */

/* Time that this thread has worked: a busy machine does not make a read slow. */
static int64_t worked_ns(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &ts);
	return ts.tv_sec * 1000 * CLOCK_NS_PER_MS + ts.tv_nsec;
}

static int stop(void *arg)
{
	(void)arg;
	return 1;
}

static int step(sqlite3_stmt *stmt, struct kept_rows *ret)
{
	int rc = sqlite3_step(stmt);

	kept_rows_begin(ret, stmt); /* the first step prepares anew when the schema has changed */
	while (rc == SQLITE_ROW && kept_rows_size(ret) < RESULT_MAX) {
		kept_rows_add(ret, stmt);
		rc = sqlite3_step(stmt);
	}
	return rc;
}

/* SQLITE_DONE: ret has all rows. */
static int run(sqlite3 *db, const char *sql, const struct dq_value *params, size_t param_count, struct kept_rows *ret)
{
	sqlite3_stmt *stmt;
	int rc;

	/* An open transaction would show what was there when it began. */
	if (sqlite3_txn_state(db, NULL) != SQLITE_TXN_NONE)
		return SQLITE_BUSY;
	stmt = prepare(db, sql);
	if (stmt == NULL)
		return SQLITE_ERROR;
	(void)sqlite3_stmt_status(stmt, SQLITE_STMTSTATUS_VM_STEP, true); /* STEPS_MAX counts from zero */
	sqlite_value_bind(stmt, params, param_count);
	rc = step(stmt, ret);
	sqlite3_reset(stmt);
	sqlite3_clear_bindings(stmt); /* borrowed values */
	return rc;
}

static int run_limited(sqlite3 *db, const char *sql, const struct dq_value *params, size_t param_count, struct kept_rows *ret)
{
	int before[LIMIT_COUNT], rc;

	for (size_t i = 0; i < LIMIT_COUNT; i++)
		before[i] = sqlite3_limit(db, limits[i].id, limits[i].value);
	sqlite3_progress_handler(db, STEPS_MAX, stop, NULL);
	rc = run(db, sql, params, param_count, ret);
	sqlite3_progress_handler(db, 0, NULL, NULL);
	for (size_t i = 0; i < LIMIT_COUNT; i++)
		sqlite3_limit(db, limits[i].id, before[i]);
	return rc;
}

/* Somebody else had a lock. */
static bool is_passing(int rc)
{
	return (rc & 0xff) == SQLITE_BUSY || (rc & 0xff) == SQLITE_PROTOCOL;
}

/* No PRAGMA, no EXPLAIN: they look at the connection. */
static bool is_select(const char *sql)
{
	sql += strspn(sql, " \t\r\n");
	return strncasecmp(sql, "SELECT", 6) == 0 || strncasecmp(sql, "WITH", 4) == 0;
}

bool quick_run(struct quick *q, const char *sql, const struct dq_value *params, size_t param_count, struct kept_rows *ret)
{
	size_t len = strnlen(sql, TEXT_MAX);
	uint32_t hash = str_hash(sql, len);
	int64_t now_ns = clock_now_ns(), start_ns;
	sqlite3 *db;
	int rc;

	if (len == TEXT_MAX || !is_select(sql) || is_slow(q, hash, now_ns))
		return false;
	db = borrow(q);
	if (db == NULL)
		return false;
	start_ns = worked_ns();
	rc = run_limited(db, sql, params, param_count, ret);
	interrupt_give_back(db);
	if (worked_ns() - start_ns > SLOW_NS || (rc != SQLITE_DONE && !is_passing(rc)))
		note_slow(q, hash, now_ns);
	if (rc != SQLITE_DONE)
		kept_rows_done(ret);
	return rc == SQLITE_DONE;
}

/* --- life --- */

struct quick *quick_new(uv_loop_t *loop, const char *address, const char *database)
{
	struct quick *q = mem_alloc(sizeof(*q));

	q->dq = dq_new(loop, address, database);
	return q;
}

static void closed_cb(void *arg)
{
	struct quick *q = arg;

	q->done_cb(q->done_arg);
	free(q);
}

void quick_close(struct quick *q, void (*done_cb)(void *arg), void *arg)
{
	q->done_cb = done_cb;
	q->done_arg = arg;
	dq_close(q->dq, closed_cb, q);
}
