#include "store/db/quick.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/dq/sqlite_value.h"
#include "store/shim/interrupt.h"
#include "store/shim/schema_check.h"

#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define STATEMENTS_MAX 32   /* prepared, per connection */
#define PATTERN_MAX    100  /* bytes */
#define STEPS_MAX      4000 /* of SQLite's machine: some tenths of a millisecond */
#define STEPS_PER_LOOK 100
#define SLOW_MS        2 /* the loop has others to serve */
#define SLOW_FOR_NS    (30000 * CLOCK_NS_PER_MS)

#define OVERRUN_DEBT 20 /* one run in so many may exceed SLOW_MS */
#define DEBT_MAX     (3 * OVERRUN_DEBT)

struct quick {
	struct dq *dq;
	uint64_t id; /* of the statement by which dqlite's side of dq is known; 0: it is not */
	bool is_asking, needs_schema;
	struct quick_history history;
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
	if (q->needs_schema)
		quick_forget_schema(q->dq);
	q->needs_schema = false;
	q->is_asking = true;
	q->id = interrupt_next_id();
	interrupt_put_mark(&sql, q->id);
	buf_puts(&sql, "SELECT 1 FROM sqlite_schema LIMIT 1");
	dq_query(q->dq, sql.data, NULL, 0, known_cb, q);
	buf_done(&sql);
}

static void forgotten_cb(void *, const struct dq_result *)
{
	/* A failure costs at most the new statistics. */
}

/* Unlike a new connection, this one keeps the parsed form of the tables that have not changed. */
void quick_forget_schema(struct dq *dq)
{
	dq_exec(dq, "PRAGMA writable_schema = RESET", NULL, 0, forgotten_cb, NULL);
}

void quick_reload_schema(struct quick *q)
{
	q->needs_schema = true;
}

static sqlite3 *borrow(struct quick *q)
{
	sqlite3 *db = q->id != 0 && !q->is_asking && !q->needs_schema ? interrupt_borrow(q->id) : NULL;

	if (db == NULL)
		get_to_know(q);
	return db;
}

/* --- what has taken too long --- */

static bool is_slow(const struct quick_history *h, uint32_t hash, int64_t now_ns)
{
	for (size_t i = 0; i < QUICK_SLOW_MAX; i++)
		if (h->slow[i].hash == hash && now_ns < h->slow[i].until_ns)
			return true;
	return false;
}

bool quick_is_slow(const struct quick *q, const char *sql)
{
	size_t len = strnlen(sql, QUICK_TEXT_MAX);

	return len == QUICK_TEXT_MAX || is_slow(&q->history, str_hash(sql, len), clock_now_ns());
}

/* Not for ever: the same text may do with other parameters. */
void quick_note_slow(struct quick_history *h, const char *sql)
{
	unsigned at = h->next_slow++ % QUICK_SLOW_MAX;

	h->slow[at].hash = str_hash(sql, strlen(sql));
	h->slow[at].until_ns = clock_now_ns() + SLOW_FOR_NS;
}

/* Beyond the lowered length limit, a parameter becomes NULL without an error. */
bool quick_may_try(const struct quick_history *h, const char *sql, const struct dq_value *params, size_t param_count)
{
	size_t len = strnlen(sql, QUICK_TEXT_MAX);
	int64_t now_ns = clock_now_ns();

	return len < QUICK_TEXT_MAX && now_ns >= h->paused_until_ns && !is_slow(h, str_hash(sql, len), now_ns) &&
	       kept_values_size(params, param_count) < QUICK_BYTES_MAX;
}

/* --- statements --- */

/* The connection itself knows what is prepared on it; the newest comes first. Others prepare statements too (schema_check), so
 * more than one can be beyond the limit. */
sqlite3_stmt *quick_find(sqlite3 *db, const char *sql)
{
	size_t count = 0, prefix = strlen(INTERRUPT_GUEST);
	sqlite3_stmt *last_kept = NULL;

	for (sqlite3_stmt *stmt = NULL; (stmt = interrupt_next_guest(db, stmt)) != NULL;) {
		if (strcmp(sqlite3_sql(stmt) + prefix, sql) == 0)
			return stmt;
		if (++count < STATEMENTS_MAX)
			last_kept = stmt;
	}
	interrupt_finalize_guests(db, last_kept);
	return NULL;
}

sqlite3_stmt *quick_prepare(sqlite3 *db, const char *sql)
{
	struct buf text = {0};
	sqlite3_stmt *stmt;
	const char *tail = "";

	buf_printf(&text, INTERRUPT_GUEST "%s", sql);
	if (sqlite3_prepare_v3(db, text.data, -1, SQLITE_PREPARE_PERSISTENT, &stmt, &tail) != SQLITE_OK || *tail != '\0') {
		sqlite3_finalize(stmt);
		stmt = NULL;
	}
	buf_done(&text);
	return stmt;
}

/* --- running --- */

static int stop(void *arg)
{
	int *steps = arg;

	*steps += STEPS_PER_LOOK;
	return *steps >= STEPS_MAX;
}

void quick_limit_steps(sqlite3 *db, int *steps)
{
	sqlite3_progress_handler(db, steps != NULL ? STEPS_PER_LOOK : 0, stop, steps);
}

static int step(sqlite3_stmt *stmt, struct kept_rows *ret)
{
	int rc = sqlite3_step(stmt);

	kept_rows_begin(ret, stmt); /* the first step prepares anew when the schema has changed */
	while (rc == SQLITE_ROW && kept_rows_size(ret) < QUICK_BYTES_MAX) {
		kept_rows_add(ret, stmt);
		rc = sqlite3_step(stmt);
	}
	return rc;
}

/* SQLITE_DONE: ret has all rows. */
static int run(sqlite3 *db, uint32_t schema, const char *sql, const struct dq_value *params, size_t param_count,
               struct kept_rows *ret)
{
	sqlite3_stmt *stmt, *pin;
	int rc;

	stmt = quick_find(db, sql);
	if (stmt == NULL)
		stmt = quick_prepare(db, sql);
	if (stmt == NULL || !sqlite3_stmt_readonly(stmt))
		return SQLITE_ERROR;
	(void)sqlite3_stmt_status(stmt, SQLITE_STMTSTATUS_VM_STEP, true); /* STEPS_MAX counts from zero */
	sqlite_value_bind(stmt, params, param_count);
	rc = schema_check(db, schema, &pin);
	if (rc == SQLITE_OK)
		rc = step(stmt, ret);
	sqlite3_reset(pin);
	sqlite3_reset(stmt);
	sqlite3_clear_bindings(stmt); /* borrowed values */
	return rc;
}

/* What one step can do: values, and patterns, over which a single function may work for long. */
void quick_limit(sqlite3 *db, struct quick_limits *limits)
{
	*limits = (struct quick_limits){.length = sqlite3_limit(db, SQLITE_LIMIT_LENGTH, QUICK_BYTES_MAX),
	                                .pattern_length = sqlite3_limit(db, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, PATTERN_MAX),
	                                .begun_ms = budget_thread_ms(),
	                                .budget.cpu_ms = QUICK_BUDGET_MS};
	budget_begin(&limits->budget);
}

bool quick_unlimit(struct quick_history *h, sqlite3 *db, struct quick_limits *limits)
{
	int64_t used_ms = budget_thread_ms() - limits->begun_ms;

	(void)budget_end(&limits->budget); /* a statement that spent it has failed */
	sqlite3_limit(db, SQLITE_LIMIT_LENGTH, limits->length);
	sqlite3_limit(db, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, limits->pattern_length);
	if (used_ms <= SLOW_MS) {
		if (h->debt > 0)
			h->debt--;
		return true;
	}
	if (h->debt >= DEBT_MAX) {
		h->paused_until_ns = clock_now_ns() + used_ms * CLOCK_NS_PER_MS; /* each could have another text */
		return false;
	}
	h->debt += OVERRUN_DEBT;
	return true;
}

/* Another connection had a lock, or has changed the schema. */
static bool is_passing(int rc)
{
	return (rc & 0xff) == SQLITE_BUSY || (rc & 0xff) == SQLITE_PROTOCOL || rc == SQLITE_SCHEMA;
}

/* No PRAGMA, no EXPLAIN: they look at the connection. */
static bool is_select(const char *sql)
{
	sql += strspn(sql, " \t\r\n");
	return strncasecmp(sql, "SELECT", 6) == 0 || strncasecmp(sql, "WITH", 4) == 0;
}

bool quick_read(struct quick_history *h, sqlite3 *db, uint32_t schema, const char *sql, const struct dq_value *params,
                size_t param_count, struct kept_rows *ret)
{
	struct quick_limits limits;
	int steps = 0, rc;

	if (!is_select(sql) || !quick_may_try(h, sql, params, param_count))
		return false;
	quick_limit(db, &limits);
	quick_limit_steps(db, &steps);
	rc = run(db, schema, sql, params, param_count, ret);
	quick_limit_steps(db, NULL);
	if (!quick_unlimit(h, db, &limits) || (rc != SQLITE_DONE && !is_passing(rc)))
		quick_note_slow(h, sql);
	if (rc != SQLITE_DONE)
		kept_rows_done(ret);
	return rc == SQLITE_DONE;
}

bool quick_run(struct quick *q, uint32_t schema, const char *sql, const struct dq_value *params, size_t param_count,
               struct kept_rows *ret)
{
	sqlite3 *db = borrow(q);
	unsigned slow_count = q->history.next_slow;
	bool is_done;

	if (db == NULL)
		return false;
	/* An open transaction would show what was there when it began. */
	is_done = sqlite3_txn_state(db, NULL) == SQLITE_TXN_NONE &&
	          quick_read(&q->history, db, schema, sql, params, param_count, ret);
	interrupt_give_back(db);
	if (q->history.next_slow != slow_count)
		get_to_know(q); /* the cause may be a new schema, which dqlite then loads without our limits */
	return is_done;
}

int64_t quick_wal_bytes_of(sqlite3 *db)
{
	sqlite3_file *file = NULL;
	sqlite3_int64 bytes = -1;

	if (sqlite3_file_control(db, NULL, SQLITE_FCNTL_JOURNAL_POINTER, &file) == SQLITE_OK && file->pMethods != NULL)
		(void)file->pMethods->xFileSize(file, &bytes);
	return bytes;
}

int64_t quick_wal_bytes(struct quick *q)
{
	sqlite3 *db = borrow(q);
	int64_t bytes;

	if (db == NULL)
		return -1;
	bytes = quick_wal_bytes_of(db);
	interrupt_give_back(db);
	return bytes;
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
