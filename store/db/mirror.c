#include "store/db/mirror.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "store/backup/backup_source.h"
#include "store/dq/kept_rows.h"
#include "store/dq/sqlite_value.h"
#include "store/dqlite/raft_pages.h"
#include "store/shim/budget.h"
#include "store/shim/connection.h"
#include "store/shim/memory_limit.h"
#include "store/shim/row_limit.h"
#include "store/shim/schema_check.h"
#include "store/shim/workers.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#define MIN_AGE_MS    1000
#define SHARE         10 /* copying takes a tenth of the time at the most */
#define MAX_BYTES     ((size_t)64 << 20)
#define BATCH_BYTES   ((size_t)64 << 10)
#define WAIT_MS       10
#define RUNNING_MAX   32
#define OLD_MAX_BYTES ((size_t)512 << 20) /* of outdated copies that long reads still use */

#define TOO_LARGE "the result of a stale read is larger than 64 MB: select fewer rows, or reset mha.read_consistency"

struct copy {
	struct backup_db image; /* its connection serves one job at a time; the others open their own on the same pages */
	size_t bytes;
	unsigned refs;
	bool is_in_use;
};

/* What a statement is run with and what it gives. Owned by the job, since the worker thread may outlive who asked. */
struct mirror_job {
	TAILQ_ENTRY(mirror_job) link;
	struct mirror *m;
	enum { JOB_WAITING, JOB_RUNNING, JOB_ANSWERING, JOB_PAUSED } state;
	struct copy *copy; /* while it runs */
	bool has_own_connection;
	uv_work_t work;
	dq_cb cb;
	void *arg;
	char *sql;
	uint32_t schema;
	struct dq_value *params;
	size_t param_count;
	atomic_bool is_abandoned; /* a flag: sqlite3_interrupt() would be forgotten when the statement has not begun */
	int code;
	char message[256];
	struct kept_rows rows;
	struct dq_result rest; /* the rows that have not been passed on */
};

struct mirror {
	uv_loop_t *loop;
	char *database;
	const struct node *node;
	enum mirror_age age;
	struct {
		uv_work_t work;
		struct copy *copy; /* NULL: it failed */
		struct err error;
		int64_t waited_ms; /* for the disk */
	} copying;
	struct copy *copy; /* the latest; NULL: none */
	size_t bytes;      /* of all copies */
	bool is_copying, is_closing;
	int64_t copied_ms, took_ms; /* when copying began, and how long it took */
	TAILQ_HEAD(, mirror_job) waiting, answering;
	unsigned running;
	uv_timer_t timer;
	uv_idle_t turn; /* runs while a job is answering */
	void (*done_cb)(void *arg);
	void *done_arg;
};

static void advance(struct mirror *m);

static void copy_unref(struct mirror *m, struct copy *copy)
{
	if (copy == NULL || --copy->refs > 0)
		return;
	m->bytes -= copy->bytes;
	backup_db_close(&copy->image);
	free(copy);
}

static void set_limits(sqlite3 *db)
{
	row_limit_set(db);
	(void)sqlite3_exec(db, "PRAGMA temp_store = MEMORY", NULL, NULL, NULL); /* so that the memory limit covers it */
}

static void job_free(struct mirror_job *j)
{
	kept_rows_done(&j->rows);
	free(j->params);
	free(j->sql);
	free(j);
}

/* --- in the worker thread --- */

static bool is_abandoned(void *arg)
{
	struct mirror_job *j = arg;

	return atomic_load(&j->is_abandoned);
}

static void run_on(sqlite3 *db, struct mirror_job *j)
{
	sqlite3_stmt *stmt = NULL, *pin;
	struct budget budget = {.should_stop = is_abandoned, .arg = j, .is_read = true};
	int rc;

	j->code = schema_check(db, j->schema, &pin);
	sqlite3_finalize(pin);
	if (j->code != SQLITE_OK) {
		str_copy(j->message, sizeof(j->message), sqlite3_errstr(j->code));
		return;
	}
	budget_begin(&budget);
	rc = sqlite3_prepare_v2(db, j->sql, -1, &stmt, NULL);
	if (rc == SQLITE_OK) {
		sqlite_value_bind(stmt, j->params, j->param_count);
		kept_rows_begin(&j->rows, stmt);
		while ((rc = sqlite3_step(stmt)) == SQLITE_ROW && kept_rows_size(&j->rows) < MAX_BYTES &&
		       row_limit_size(stmt) <= ROW_MAX_BYTES)
			kept_rows_add(&j->rows, stmt);
	}
	j->code = rc == SQLITE_DONE ? 0 : rc == SQLITE_ROW ? SQLITE_TOOBIG : sqlite3_extended_errcode(db);
	str_copy(j->message, sizeof(j->message), rc == SQLITE_ROW ? TOO_LARGE : sqlite3_errmsg(db));
	sqlite3_finalize(stmt);
	if (j->code == 0)
		kept_rows_show(&j->rows, &j->rest);
	if (budget_end(&budget) == BUDGET_OUT_OF_MEMORY && j->code != 0) {
		j->code = SQLITE_TOOBIG;
		str_copy(j->message, sizeof(j->message), memory_limit_text);
	}
}

static void run_cb(uv_work_t *work)
{
	struct mirror_job *j = work->data;
	sqlite3_int64 bytes = (sqlite3_int64)j->copy->bytes;
	sqlite3 *db;

	if (!j->has_own_connection) {
		run_on(j->copy->image.db, j);
		return;
	}
	j->code = connection_open(":memory:", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, NULL);
	if (j->code == SQLITE_OK && bytes > 0)
		j->code = sqlite3_deserialize(db, "main", j->copy->image.data, bytes, bytes, SQLITE_DESERIALIZE_READONLY);
	if (j->code == SQLITE_OK) {
		set_limits(db);
		run_on(db, j);
	} else {
		str_copy(j->message, sizeof(j->message), sqlite3_errstr(j->code));
	}
	sqlite3_close(db);
}

/* --- answers --- */

static void go_on(struct mirror *m);
static void turn_cb(uv_idle_t *turn);

static void await_turn(struct mirror_job *j)
{
	j->state = JOB_ANSWERING;
	TAILQ_INSERT_TAIL(&j->m->answering, j, link);
	uv_idle_start(&j->m->turn, turn_cb);
}

static struct dq_result take_batch(struct dq_result *rest)
{
	struct dq_result batch = *rest;
	size_t bytes = 0;

	for (batch.row_count = 0; rest->row_count > 0 && bytes < BATCH_BYTES; batch.row_count++) {
		bytes += kept_values_size(rest->values, rest->column_count);
		rest->values += rest->column_count;
		rest->row_count--;
	}
	batch.is_last = rest->row_count == 0;
	return batch;
}

/* The error, or the next batch. */
static void answer(struct mirror_job *j)
{
	struct dq_result r = {.code = j->code, .message = j->message, .is_last = true, .was_sent = true};

	if (atomic_load(&j->is_abandoned)) {
		job_free(j);
		return;
	}
	if (j->code == 0)
		r = take_batch(&j->rest);
	if (!r.is_last)
		await_turn(j); /* first: the callback may pause or abandon it */
	j->cb(j->arg, &r);
	if (r.is_last)
		job_free(j);
}

static void turn_cb(uv_idle_t *turn)
{
	struct mirror *m = turn->data;
	struct mirror_job *j = TAILQ_FIRST(&m->answering);

	if (j == nullptr) {
		uv_idle_stop(turn);
		return;
	}
	TAILQ_REMOVE(&m->answering, j, link);
	answer(j);
	go_on(m);
}

static void ran_cb(uv_work_t *work, int status)
{
	struct mirror_job *j = work->data;
	struct mirror *m = j->m;

	(void)status;
	if (!j->has_own_connection)
		j->copy->is_in_use = false;
	copy_unref(m, j->copy);
	m->running--;
	answer(j);
	go_on(m);
}

/* --- the copy --- */

static void fail_all(struct mirror *m, const char *why)
{
	struct mirror_job *j;

	while ((j = TAILQ_FIRST(&m->waiting)) != NULL) {
		TAILQ_REMOVE(&m->waiting, j, link);
		j->code = MIRROR_NOT_AVAILABLE;
		str_copy(j->message, sizeof(j->message), why);
		answer(j);
	}
}

/* Readers see only what the node can restore by itself after a power failure. */
static int wait_for_disk(struct mirror *m, struct err *e)
{
	int64_t begun_ms = clock_now_ms();

	TRY(node_record_applied(m->node, e));
	m->copying.waited_ms = clock_now_ms() - begun_ms;
	return ERR_OK;
}

/* The node accepts clients while Raft's first tick still applies its log. A call to Raft's thread returns after that tick. */
static bool is_copy_older(const struct mirror *m)
{
	if (!node_is_copy_older(m->node))
		return false;
	(void)raft_pages_last_index(node_engine(m->node));
	return node_is_copy_older(m->node);
}

static int copy_database(struct mirror *m, struct copy *ret, struct err *e)
{
	struct backup_db pinned;
	void *data = NULL;
	int rc;

	if (m->age == MIRROR_MONOTONIC && is_copy_older(m))
		return err_set(e, ERR_REFUSED,
		               "it may lack commits that it had before its files were restored, lost or upgraded; retry when "
		               "the node "
		               "has caught up with a leader, or read on another node");
	rc = backup_source_pin(node_engine(m->node), m->database, &pinned, e);
	if (rc != ERR_OK)
		return rc;
	ret->bytes = pinned.source->bytes;
	if (m->age == MIRROR_MONOTONIC)
		rc = wait_for_disk(m, e);
	if (rc == ERR_OK)
		rc = backup_source_copy(&pinned, &data, e);
	backup_db_close(&pinned);
	return rc == ERR_OK ? backup_db_open(data, ret->bytes, &ret->image, e) : rc;
}

/* On a worker thread. */
static void copy_cb(uv_work_t *work)
{
	struct mirror *m = work->data;
	struct copy copy = {.refs = 1};

	m->copying.copy = NULL;
	m->copying.waited_ms = 0;
	if (copy_database(m, &copy, &m->copying.error) != ERR_OK)
		return;
	set_limits(copy.image.db);
	m->copying.copy = mem_alloc(sizeof(copy));
	*m->copying.copy = copy;
}

static void copied_cb(uv_work_t *work, int status)
{
	struct mirror *m = work->data;

	(void)status;
	m->is_copying = false;
	m->copy = m->copying.copy;
	m->copied_ms += m->copying.waited_ms; /* otherwise a slow disk would keep the copy in use ten times as long */
	m->took_ms = clock_now_ms() - m->copied_ms;
	if (m->copy != NULL) {
		m->bytes += m->copy->bytes;
	} else {
		err_wrap(&m->copying.error, "could not read this node's copy of the database");
		fail_all(m, m->copying.error.text);
	}
	go_on(m);
}

static bool is_fresh(const struct mirror *m)
{
	int64_t allowed_ms = m->took_ms * SHARE > MIN_AGE_MS ? m->took_ms * SHARE : MIN_AGE_MS;

	return m->copy != NULL && clock_now_ms() - m->copied_ms < allowed_ms;
}

static void start(struct mirror *m, struct mirror_job *j)
{
	TAILQ_REMOVE(&m->waiting, j, link);
	m->running++;
	j->state = JOB_RUNNING;
	j->copy = m->copy;
	j->copy->refs++;
	j->has_own_connection = j->copy->is_in_use;
	j->copy->is_in_use = true;
	j->work.data = j;
	workers_queue(m->loop, &j->work, run_cb, ran_cb);
}

static void waited_cb(uv_timer_t *timer);

/* Opening a connection costs more than a short read, so a job first waits a moment for the copy's own. */
static void start_jobs(struct mirror *m, bool has_waited)
{
	while (!TAILQ_EMPTY(&m->waiting) && m->running < RUNNING_MAX && !m->is_copying) {
		if (!is_fresh(m)) {
			if (m->running > 0 && m->bytes > OLD_MAX_BYTES)
				return;
			m->is_copying = true;
			m->copied_ms = clock_now_ms();
			copy_unref(m, m->copy);
			m->copy = NULL;
			workers_queue(m->loop, &m->copying.work, copy_cb, copied_cb);
		} else if (m->copy->is_in_use && !has_waited) {
			if (!uv_is_active((uv_handle_t *)&m->timer))
				uv_timer_start(&m->timer, waited_cb, WAIT_MS, 0);
			return;
		} else {
			uv_timer_stop(&m->timer);
			start(m, TAILQ_FIRST(&m->waiting));
		}
	}
}

static void waited_cb(uv_timer_t *timer)
{
	start_jobs(timer->data, true);
}

static void advance(struct mirror *m)
{
	start_jobs(m, false);
}

/* --- for others --- */

struct mirror_job *mirror_run(struct mirror *m, uint32_t schema, const char *sql, const struct dq_value *params,
                              size_t param_count, dq_cb cb, void *arg)
{
	struct mirror_job *j = mem_alloc(sizeof(*j));

	j->m = m;
	j->schema = schema;
	j->cb = cb;
	j->arg = arg;
	j->sql = mem_strdup(sql);
	j->params = kept_values_copy(params, param_count);
	j->param_count = param_count;
	TAILQ_INSERT_TAIL(&m->waiting, j, link);
	advance(m);
	return j;
}

void mirror_pause(struct mirror_job *j, bool is_paused)
{
	if (is_paused && j->state == JOB_ANSWERING) {
		TAILQ_REMOVE(&j->m->answering, j, link);
		j->state = JOB_PAUSED;
	} else if (!is_paused && j->state == JOB_PAUSED) {
		await_turn(j);
	}
}

void mirror_abandon(struct mirror_job *j)
{
	atomic_store(&j->is_abandoned, true);
	mirror_pause(j, false); /* its next turn frees it */
	if (j->state != JOB_WAITING)
		return;
	TAILQ_REMOVE(&j->m->waiting, j, link);
	job_free(j);
}

struct mirror *mirror_new(uv_loop_t *loop, const struct node *node, const char *database, enum mirror_age age)
{
	struct mirror *m = mem_alloc(sizeof(*m));

	m->loop = loop;
	m->database = mem_strdup(database);
	m->node = node;
	m->age = age;
	m->copying.work.data = m;
	TAILQ_INIT(&m->waiting);
	TAILQ_INIT(&m->answering);
	uv_timer_init(loop, &m->timer);
	uv_idle_init(loop, &m->turn);
	m->timer.data = m->turn.data = m;
	return m;
}

static void closed_cb(uv_handle_t *timer)
{
	struct mirror *m = timer->data;

	copy_unref(m, m->copy);
	m->done_cb(m->done_arg);
	free(m->database);
	free(m);
}

static void turn_closed_cb(uv_handle_t *turn)
{
	struct mirror *m = turn->data;

	uv_close((uv_handle_t *)&m->timer, closed_cb);
}

/* A worker or a turn has ended. */
static void go_on(struct mirror *m)
{
	if (!m->is_closing)
		advance(m);
	else if (m->running == 0 && !m->is_copying && TAILQ_EMPTY(&m->answering))
		uv_close((uv_handle_t *)&m->turn, turn_closed_cb);
}

void mirror_close(struct mirror *m, void (*done_cb)(void *arg), void *arg)
{
	m->is_closing = true;
	m->done_cb = done_cb;
	m->done_arg = arg;
	go_on(m);
}
