#include "store/db/reader.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/db/quick.h"
#include "store/shim/interrupt.h"

#include <limits.h>
#include <stdlib.h>
#include <sys/queue.h>

#define YOUNG_MAX   4 /* jobs that began within the last tick; more would only compete for the CPU */
#define RUNNING_MAX 64
#define PAUSED_MAX  32 /* the others are for those who take what they asked for */
#define TICK_MS     25
#define REST_MS     200  /* the tick while no job waits */
#define SPARE_MS    2000 /* after which an unused connection beyond YOUNG_MAX is closed */

#define SNAPSHOTS_MAX   256
#define AGE_MAX_MS      (3600 * 1000)
#define WAL_DRAIN_BYTES ((int64_t)128 << 20)
#define WAL_MAX_BYTES   ((int64_t)192 << 20)
#define GRACE_MS        1000

#define PIN_QUERY "SELECT 1 FROM sqlite_schema LIMIT 1"

struct reader_conn {
	TAILQ_ENTRY(reader_conn) link;
	struct reader *reader;
	struct dq *dq;
	struct reader_job *job;
	struct reader_snapshot *snapshot;
	uint64_t id; /* the mark of the job, or of all jobs of the snapshot */
	bool is_rolling_back;
	bool needs_schema;         /* before it is used again */
	int64_t taken_ms, used_ms; /* when it was last free; when its last job began */
};

struct reader_snapshot {
	struct reader_conn *conn; /* NULL: not yet, or no longer */
	int code;                 /* why it has ended; 0: it has not */
};

struct reader_job {
	TAILQ_ENTRY(reader_job) link; /* in waiting, while conn is NULL */
	struct reader *reader;
	struct reader_conn *conn;
	struct reader_snapshot *snapshot; /* NULL: it reads the latest data */
	char *sql;
	uint32_t schema;
	const struct dq_value *params; /* borrowed until it is sent */
	size_t param_count;
	dq_cb cb; /* NULL: abandoned */
	void *arg;
	bool is_paused, is_canceled, is_expired, is_urgent, is_command;
	bool is_long; /* it cannot run on the loop */
};

struct reader {
	uv_loop_t *loop;
	char *address, *database;
	TAILQ_HEAD(, reader_conn) conns;
	TAILQ_HEAD(, reader_job) waiting;
	struct reader_job *fresh; /* of those that wait, the first that may be a short one; NULL: none */
	struct quick *quick;
	uv_check_t soon; /* new jobs begin at the end of this round of the loop, */
	uv_idle_t hurry; /* which does not wait for anything else then */
	uv_timer_t timer;
	int64_t drain_ms;      /* since when new readers wait for a checkpoint; 0: they do not */
	int64_t drained_bytes; /* of the write-ahead log, when the last drain ended */
	unsigned paused;       /* jobs */
	unsigned closing;      /* connections and handles still to close */
	bool is_closing;
	void (*done_cb)(void *arg);
	void *done_arg;
};

static void advance(struct reader *r);
static void closed_cb(void *arg);

static void job_free(struct reader_job *j)
{
	free(j->sql);
	free(j);
}

void reader_pause(struct reader_job *j, bool is_paused)
{
	struct reader *r = j->reader;

	if (j->conn == NULL || is_paused == j->is_paused || (is_paused && (r->paused == PAUSED_MAX || j->is_canceled)))
		return;
	j->is_paused = is_paused;
	r->paused += is_paused ? 1 : -1U;
	dq_pause(j->conn->dq, is_paused);
}

/* Its end must come through. */
static void stop(struct reader_job *j)
{
	j->is_canceled = true;
	reader_pause(j, false);
	interrupt_request(j->conn->id);
}

/* --- connections --- */

static bool is_free(const struct reader_conn *c)
{
	return c->job == NULL && c->snapshot == NULL && !c->is_rolling_back;
}

static struct reader_conn *take_conn(struct reader *r)
{
	struct reader_conn *c = TAILQ_FIRST(&r->conns);

	while (c != NULL && !is_free(c))
		c = TAILQ_NEXT(c, link);
	if (c == NULL) {
		c = mem_alloc(sizeof(*c));
		c->reader = r;
		c->dq = dq_new(r->loop, r->address, r->database);
		dq_set_timeout(c->dq, UINT_MAX); /* AGE_MAX_MS applies */
		TAILQ_INSERT_TAIL(&r->conns, c, link);
	}
	if (c->needs_schema)
		quick_forget_schema(c->dq);
	c->needs_schema = false;
	c->id = interrupt_next_id();
	c->taken_ms = clock_now_ms();
	return c;
}

void reader_reload_schema(struct reader *r)
{
	for (struct reader_conn *c = TAILQ_FIRST(&r->conns); c != NULL; c = TAILQ_NEXT(c, link))
		c->needs_schema = true;
	quick_reload_schema(r->quick);
}

static void conn_closed_cb(void *arg)
{
	struct reader_conn *c = arg;

	closed_cb(c->reader);
	free(c);
}

static void close_conn(struct reader_conn *c)
{
	TAILQ_REMOVE(&c->reader->conns, c, link);
	c->reader->closing++;
	dq_close(c->dq, conn_closed_cb, c);
}

/* --- snapshots --- */

static void rolled_back_cb(void *arg, const struct dq_result *result)
{
	struct reader_conn *c = arg;

	if (result->code != 0 && !c->reader->is_closing)
		dq_reset(c->dq);
	c->is_rolling_back = false;
}

static void end_snapshot(struct reader_snapshot *s, int code)
{
	struct reader_conn *c = s->conn;

	if (c == NULL)
		return;
	s->code = code;
	s->conn = NULL;
	c->snapshot = NULL;
	c->is_rolling_back = true;
	dq_exec(c->dq, "ROLLBACK", NULL, 0, rolled_back_cb, c);
}

static void expire(struct reader_conn *c)
{
	if (c->job != NULL && !c->job->is_canceled) {
		c->job->is_expired = true;
		stop(c->job);
	}
	if (c->snapshot != NULL)
		end_snapshot(c->snapshot, READER_TOO_OLD);
}

static void make_room_for_snapshot(struct reader *r)
{
	struct reader_conn *c, *idlest = NULL;
	unsigned count = 0;

	for (c = TAILQ_FIRST(&r->conns); c != NULL; c = TAILQ_NEXT(c, link)) {
		if (c->snapshot == NULL)
			continue;
		count++;
		if (c->job == NULL && (idlest == NULL || c->used_ms < idlest->used_ms))
			idlest = c;
	}
	if (count >= SNAPSHOTS_MAX && idlest != NULL)
		expire(idlest);
}

sqlite3 *reader_snapshot_borrow(struct reader_snapshot *s)
{
	if (s->conn == NULL)
		return NULL;
	s->conn->used_ms = clock_now_ms();
	return interrupt_borrow_in_tx(s->conn->id, SQLITE_TXN_READ);
}

/* A result counts only if the transaction is still open: dq reconnects after a leader change. */
static void check_snapshot(struct reader_snapshot *s)
{
	sqlite3 *db = reader_snapshot_borrow(s);

	if (db == NULL) {
		end_snapshot(s, DQ_NOT_LEADER);
		return;
	}
	sqlite3_db_release_memory(db); /* it may now be idle for long */
	interrupt_give_back(db);
}

struct reader_snapshot *reader_snapshot_new(struct reader *r, dq_cb cb, void *arg, struct reader_job **ret_job)
{
	struct reader_snapshot *s = mem_alloc(sizeof(*s));

	*ret_job = reader_run(r, PIN_QUERY, NULL, 0, cb, arg);
	reader_use_snapshot(*ret_job, s, true);
	return s;
}

void reader_use_snapshot(struct reader_job *j, struct reader_snapshot *s, bool returns_rows)
{
	j->snapshot = s;
	j->is_command = !returns_rows;
}

void reader_snapshot_free(struct reader_snapshot *s)
{
	if (s != NULL)
		end_snapshot(s, 0);
	free(s);
}

/* --- jobs --- */

static void query_cb(void *arg, const struct dq_result *result)
{
	struct reader_conn *c = arg;
	struct reader_job *j = c->job;
	struct dq_result failed = {.message = "snapshot too old", .is_last = true};

	if (!result->is_last) {
		if (j->cb != NULL)
			j->cb(j->arg, result); /* may abandon j */
		return;
	}
	reader_pause(j, false);
	c->job = NULL;
	j->conn = NULL;
	if (result->code == DQ_DISCONNECTED)
		interrupt_request(c->id); /* nobody waits for what may still run */
	else
		interrupt_forget(c->id);
	if (j->cb != NULL && j->snapshot != NULL) {
		if (result->code == DQ_DISCONNECTED)
			end_snapshot(j->snapshot, DQ_NOT_LEADER);
		check_snapshot(j->snapshot);
		if (result->code == 0)
			failed.code = j->snapshot->code;
	}
	if (j->is_expired && result->code != 0)
		failed.code = READER_TOO_OLD;
	if (j->cb != NULL)
		j->cb(j->arg, failed.code != 0 ? &failed : result);
	job_free(j);
	advance(c->reader);
}

struct quick *reader_quick(struct reader *r)
{
	return r->quick;
}

static bool answer_quickly(struct reader *r, struct reader_job *j)
{
	struct kept_rows rows = {0};
	struct dq_result result;

	if (j->snapshot != NULL || j->is_long)
		return false;
	if (!quick_run(r->quick, j->schema, j->sql, j->params, j->param_count, &rows)) {
		j->is_long = quick_is_slow(r->quick, j->sql);
		return false;
	}
	TAILQ_REMOVE(&r->waiting, j, link);
	kept_rows_show(&rows, &result);
	j->cb(j->arg, &result);
	kept_rows_done(&rows);
	job_free(j);
	return true;
}

/* Before their turn: long reads of others may hold all connections. What clients ask for as soon as they have their answers
 * waits for the next round. */
static void answer_short_ones(struct reader *r)
{
	struct reader_job *j;
	size_t count = 0;

	for (j = r->fresh; j != NULL; j = TAILQ_NEXT(j, link))
		count++;
	while (count-- > 0 && r->fresh != NULL && !r->is_closing) {
		j = r->fresh;
		r->fresh = TAILQ_NEXT(j, link);
		(void)answer_quickly(r, j);
	}
}

static void begun_cb(void *arg, const struct dq_result *result)
{
	(void)arg;
	(void)result; /* check_snapshot notices a failure */
}

static struct reader_conn *conn_for(struct reader_job *j)
{
	struct reader_snapshot *s = j->snapshot;

	if (s == NULL)
		return take_conn(j->reader);
	if (s->conn == NULL) {
		make_room_for_snapshot(j->reader);
		s->conn = take_conn(j->reader);
		s->conn->snapshot = s;
		dq_exec(s->conn->dq, "BEGIN", NULL, 0, begun_cb, NULL); /* alone: dqlite queues a script behind the writer */
	}
	return s->conn;
}

static void send_job(struct reader_job *j)
{
	struct reader_conn *c;
	struct buf marked = {0};

	if (j->snapshot != NULL && j->snapshot->code != 0) {
		j->cb(j->arg, &(struct dq_result){.code = j->snapshot->code, .message = "", .is_last = true});
		job_free(j);
		return;
	}
	c = j->conn = conn_for(j);
	c->job = j;
	c->used_ms = clock_now_ms();
	interrupt_put_mark_for(&marked, c->id, j->schema);
	buf_puts(&marked, j->sql);
	if (j->is_command)
		dq_exec(c->dq, marked.data, j->params, j->param_count, query_cb, c);
	else
		dq_query(c->dq, marked.data, j->params, j->param_count, query_cb, c);
	buf_done(&marked);
}

/* NULL: none may begin now. */
static struct reader_job *next_job(const struct reader *r)
{
	struct reader_job *j = TAILQ_FIRST(&r->waiting);
	unsigned running = 0, young = 0;
	int64_t now_ms;

	if (j == r->fresh)
		return NULL;
	now_ms = clock_now_ms();
	for (const struct reader_conn *c = TAILQ_FIRST(&r->conns); c != NULL; c = TAILQ_NEXT(c, link)) {
		running += c->job != NULL;
		young += c->job != NULL && now_ms - c->used_ms < TICK_MS;
	}
	for (; j != r->fresh; j = TAILQ_NEXT(j, link)) {
		bool is_held_back = r->drain_ms != 0 && (j->snapshot == NULL || j->snapshot->conn == NULL);

		if (j->is_urgent || (running < RUNNING_MAX && young < YOUNG_MAX && !is_held_back))
			return j;
	}
	return NULL;
}

/* --- limits --- */

/* dqlite keeps the write-ahead log in memory, and can empty it only at a moment without readers. So new readers wait while
 * the others get GRACE_MS to finish. True: that time is over. */
static bool drain(struct reader *r, int64_t now_ms)
{
	int64_t bytes = quick_wal_bytes(r->quick);

	if (r->drain_ms == 0 && bytes > WAL_DRAIN_BYTES && bytes != r->drained_bytes)
		r->drain_ms = now_ms;
	if (r->drain_ms == 0)
		return false;
	if ((bytes >= 0 && bytes <= WAL_DRAIN_BYTES) || now_ms - r->drain_ms > 2 * GRACE_MS) {
		r->drain_ms = 0;
		r->drained_bytes = bytes;
		return false;
	}
	return bytes > WAL_MAX_BYTES || now_ms - r->drain_ms > GRACE_MS;
}

static void tick_cb(uv_timer_t *timer)
{
	struct reader *r = timer->data;
	struct reader_conn *c, *next;
	int64_t now_ms = clock_now_ms();
	bool is_overdue = drain(r, now_ms), is_needed = r->drain_ms != 0 || !TAILQ_EMPTY(&r->waiting);
	unsigned spare = 0;

	for (c = TAILQ_FIRST(&r->conns); c != NULL; c = next) {
		next = TAILQ_NEXT(c, link);
		if (is_free(c) && ++spare <= YOUNG_MAX)
			continue;
		is_needed = true;
		if (is_free(c) && now_ms - c->used_ms > SPARE_MS)
			close_conn(c);
		else if (now_ms - c->taken_ms > (is_overdue ? REST_MS : AGE_MAX_MS))
			expire(c);
	}
	uv_timer_set_repeat(timer, REST_MS);
	if (!is_needed)
		uv_timer_stop(timer);
	/* A short read may have met a lock, or a connection that was still opening. It must not queue behind long ones. */
	r->fresh = TAILQ_FIRST(&r->waiting);
	answer_short_ones(r);
	advance(r);
}

static void advance(struct reader *r)
{
	struct reader_job *j;

	while (!r->is_closing && (j = next_job(r)) != NULL) {
		if (!uv_is_active((uv_handle_t *)&r->timer))
			uv_timer_start(&r->timer, tick_cb, REST_MS, REST_MS);
		TAILQ_REMOVE(&r->waiting, j, link);
		send_job(j);
	}
	if (!r->is_closing && TAILQ_FIRST(&r->waiting) != r->fresh && uv_timer_get_repeat(&r->timer) != TICK_MS)
		uv_timer_start(&r->timer, tick_cb, TICK_MS, TICK_MS);
}

/* --- for others --- */

static void soon_cb(uv_check_t *soon)
{
	struct reader *r = soon->data;

	uv_check_stop(soon);
	uv_idle_stop(&r->hurry);
	answer_short_ones(r);
	advance(r);
}

static void hurry_cb(uv_idle_t *hurry)
{
	(void)hurry; /* that it runs is enough */
}

struct reader_job *reader_run(struct reader *r, const char *sql, const struct dq_value *params, size_t param_count, dq_cb cb,
                              void *arg)
{
	struct reader_job *j = mem_alloc(sizeof(*j));

	j->reader = r;
	j->sql = mem_strdup(sql);
	j->params = params;
	j->param_count = param_count;
	j->cb = cb;
	j->arg = arg;
	TAILQ_INSERT_TAIL(&r->waiting, j, link);
	r->fresh = r->fresh != NULL ? r->fresh : j;
	uv_check_start(&r->soon, soon_cb);
	uv_idle_start(&r->hurry, hurry_cb);
	return j;
}

void reader_abandon(struct reader_job *j)
{
	j->cb = NULL;
	if (j->conn != NULL) {
		stop(j); /* its last answer comes soon and frees it */
		return;
	}
	if (j->reader->fresh == j)
		j->reader->fresh = TAILQ_NEXT(j, link);
	TAILQ_REMOVE(&j->reader->waiting, j, link);
	job_free(j);
}

void reader_expect_schema(struct reader_job *j, uint32_t schema)
{
	j->schema = schema;
}

void reader_expedite(struct reader_job *j)
{
	j->is_urgent = true;
}

bool reader_cancel(struct reader_job *j)
{
	if (j->conn == NULL)
		return false;
	stop(j);
	return true;
}

struct reader *reader_new(uv_loop_t *loop, const char *address, const char *database)
{
	struct reader *r = mem_alloc(sizeof(*r));

	r->loop = loop;
	r->address = mem_strdup(address);
	r->database = mem_strdup(database);
	TAILQ_INIT(&r->conns);
	TAILQ_INIT(&r->waiting);
	r->quick = quick_new(loop, address, database);
	uv_check_init(loop, &r->soon);
	uv_idle_init(loop, &r->hurry);
	uv_timer_init(loop, &r->timer);
	r->soon.data = r->hurry.data = r->timer.data = r;
	r->closing = 4; /* quick and the three handles */
	return r;
}

static void closed_cb(void *arg)
{
	struct reader *r = arg;

	if (--r->closing > 0)
		return;
	if (r->done_cb != NULL)
		r->done_cb(r->done_arg);
	free(r->address);
	free(r->database);
	free(r);
}

static void handle_closed_cb(uv_handle_t *h)
{
	closed_cb(h->data);
}

void reader_close(struct reader *r, void (*done_cb)(void *arg), void *arg)
{
	r->is_closing = true;
	r->done_cb = done_cb;
	r->done_arg = arg;
	while (!TAILQ_EMPTY(&r->conns))
		close_conn(TAILQ_FIRST(&r->conns));
	uv_close((uv_handle_t *)&r->timer, handle_closed_cb);
	quick_close(r->quick, closed_cb, r);
	uv_close((uv_handle_t *)&r->soon, handle_closed_cb);
	uv_close((uv_handle_t *)&r->hurry, handle_closed_cb);
}
