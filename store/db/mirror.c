#include "store/db/mirror.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/backup/backup_check.h"
#include "store/dq/kept_rows.h"
#include "store/dq/sqlite_value.h"
#include "store/shim/memory_limit.h"
#include "store/shim/row_limit.h"
#include "store/shim/workers.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#define MIN_AGE_MS    1000
#define SHARE         10 /* copying takes a tenth of the time at the most */
#define MAX_BYTES     ((size_t)64 << 20)
#define LOOK_STEPS    1000 /* of SQLite's machine between two looks whether anybody still waits */
#define NOT_AVAILABLE 5    /* SQLITE_BUSY */

/* What a statement is run with and what it gives. Owned by the job, since the worker thread may outlive who asked. */
struct mirror_job {
	TAILQ_ENTRY(mirror_job) link;
	struct mirror *m;
	dq_cb cb;
	void *arg;
	char *sql;
	struct dq_value *params;
	size_t param_count;
	atomic_bool is_abandoned; /* a flag: sqlite3_interrupt() would be forgotten when the statement has not begun */
	int code;
	char message[256];
	struct kept_rows rows;
};

struct mirror {
	uv_loop_t *loop;
	char *database;
	struct dq *dq;
	struct backup_db copy;
	bool has_copy, is_copying, is_closing;
	int64_t copied_ms, took_ms; /* when copying began, and how long it took */
	TAILQ_HEAD(, mirror_job) waiting;
	struct mirror_job *running;
	uv_work_t work;
	void (*done_cb)(void *arg);
	void *done_arg;
};

static void advance(struct mirror *m);

/* --- values that last --- */

/* Returned: the values and their bytes in one piece of memory. */
static struct dq_value *copy_values(const struct dq_value *from, size_t count)
{
	size_t bytes = 0, i;
	struct dq_value *values;
	char *at;

	for (i = 0; i < count; i++)
		bytes += dq_has_bytes(&from[i]) ? from[i].u.s.len + 1 : 0;
	values = mem_alloc(count * sizeof(*values) + bytes + 1);
	at = (char *)(values + count);
	for (i = 0; i < count; i++) {
		values[i] = from[i];
		if (!dq_has_bytes(&from[i]))
			continue;
		memcpy(at, from[i].u.s.data, from[i].u.s.len);
		values[i].u.s.data = at;
		at += from[i].u.s.len + 1;
	}
	return values;
}

static void job_free(struct mirror_job *j)
{
	kept_rows_done(&j->rows);
	free(j->params);
	free(j->sql);
	free(j);
}

/* --- in the worker thread --- */

static int is_abandoned(void *arg)
{
	struct mirror_job *j = arg;

	return atomic_load(&j->is_abandoned);
}

static void run_cb(uv_work_t *work)
{
	struct mirror *m = work->data;
	struct mirror_job *j = m->running;
	sqlite3_stmt *stmt = NULL;
	int rc;

	sqlite3_progress_handler(m->copy.db, LOOK_STEPS, is_abandoned, j);
	memory_limit_begin();
	rc = sqlite3_prepare_v2(m->copy.db, j->sql, -1, &stmt, NULL);
	if (rc == SQLITE_OK) {
		sqlite_value_bind(stmt, j->params, j->param_count);
		kept_rows_begin(&j->rows, stmt);
		while ((rc = sqlite3_step(stmt)) == SQLITE_ROW && kept_rows_size(&j->rows) < MAX_BYTES &&
		       row_limit_size(stmt) <= ROW_MAX_BYTES)
			kept_rows_add(&j->rows, stmt);
	}
	j->code = rc == SQLITE_DONE ? 0 : rc == SQLITE_ROW ? SQLITE_TOOBIG : sqlite3_extended_errcode(m->copy.db);
	str_copy(j->message, sizeof(j->message),
	         rc == SQLITE_ROW ? "the result of a stale read is larger than 64 MB" : sqlite3_errmsg(m->copy.db));
	sqlite3_finalize(stmt);
	if (memory_limit_end() && j->code != 0) {
		j->code = SQLITE_TOOBIG;
		str_copy(j->message, sizeof(j->message), memory_limit_text);
	}
}

/* --- answers --- */

static void answer(struct mirror_job *j)
{
	struct dq_result r = {.code = j->code, .message = j->message, .is_last = true, .was_sent = true};

	if (j->code == 0)
		kept_rows_show(&j->rows, &r);
	if (!atomic_load(&j->is_abandoned))
		j->cb(j->arg, &r);
	job_free(j);
}

static void close_dq(struct mirror *m);

static void ran_cb(uv_work_t *work, int status)
{
	struct mirror *m = work->data;
	struct mirror_job *j = m->running;

	(void)status;
	m->running = NULL;
	answer(j);
	if (m->is_closing)
		close_dq(m);
	else
		advance(m);
}

/* --- the copy --- */

static void fail_all(struct mirror *m, const char *why)
{
	struct mirror_job *j;

	while ((j = TAILQ_FIRST(&m->waiting)) != NULL) {
		TAILQ_REMOVE(&m->waiting, j, link);
		j->code = NOT_AVAILABLE;
		str_copy(j->message, sizeof(j->message), why);
		answer(j);
	}
}

/* The second file is the write-ahead log, which dqlite folds into the first one. */
static int take_copy(struct mirror *m, const struct dq_result *r, struct err *e)
{
	bool is_empty = r->code == DQ_NO_DATABASE;
	size_t size = is_empty || r->row_count == 0 ? 0 : r->values[1].u.s.len;
	struct backup_db copy;
	void *data;

	if (r->code != 0 && !is_empty)
		return err_set(e, ERR_SQL, "%s", r->message);
	if (r->row_count > 1 && r->values[3].u.s.len > 0)
		return err_set(e, ERR_PROTOCOL, "it has its own write-ahead log");
	data = malloc(size + 1);
	if (data == NULL)
		return err_set(e, ERR_NOMEM, "out of memory for %zu bytes", size);
	if (size > 0)
		memcpy(data, r->values[1].u.s.data, size);
	if (backup_db_open(data, size, &copy, e) != 0)
		return e->code;
	if (m->has_copy)
		backup_db_close(&m->copy);
	row_limit_set(copy.db);
	(void)sqlite3_exec(copy.db, "PRAGMA temp_store = MEMORY", NULL, NULL, NULL); /* so that the memory limit covers it */
	m->copy = copy;
	m->has_copy = true;
	return ERR_OK;
}

static void dumped_cb(void *arg, const struct dq_result *r)
{
	struct mirror *m = arg;
	struct err e = ERR_INIT;

	m->is_copying = false;
	if (m->is_closing)
		return;
	if (take_copy(m, r, &e) != ERR_OK) {
		err_wrap(&e, "could not read this node's copy of the database");
		fail_all(m, e.text);
		return;
	}
	m->took_ms = clock_now_ms() - m->copied_ms;
	advance(m);
}

static bool is_fresh(const struct mirror *m)
{
	int64_t allowed_ms = m->took_ms * SHARE > MIN_AGE_MS ? m->took_ms * SHARE : MIN_AGE_MS;

	return m->has_copy && clock_now_ms() - m->copied_ms < allowed_ms;
}

static void advance(struct mirror *m)
{
	struct mirror_job *j = TAILQ_FIRST(&m->waiting);

	if (j == NULL || m->running != NULL || m->is_copying)
		return;
	if (!is_fresh(m)) {
		m->is_copying = true;
		m->copied_ms = clock_now_ms();
		dq_dump(m->dq, m->database, dumped_cb, m);
		return;
	}
	TAILQ_REMOVE(&m->waiting, j, link);
	m->running = j;
	m->work.data = m;
	workers_queue(m->loop, &m->work, run_cb, ran_cb);
}

/* --- for others --- */

struct mirror_job *mirror_run(struct mirror *m, const char *sql, const struct dq_value *params, size_t param_count, dq_cb cb,
                              void *arg)
{
	struct mirror_job *j = mem_alloc(sizeof(*j));

	j->m = m;
	j->cb = cb;
	j->arg = arg;
	j->sql = mem_strdup(sql);
	j->params = copy_values(params, param_count);
	j->param_count = param_count;
	TAILQ_INSERT_TAIL(&m->waiting, j, link);
	advance(m);
	return j;
}

void mirror_abandon(struct mirror_job *j)
{
	atomic_store(&j->is_abandoned, true);
	if (j->m->running == j)
		return;
	TAILQ_REMOVE(&j->m->waiting, j, link);
	job_free(j);
}

struct mirror *mirror_new(uv_loop_t *loop, const char *address, const char *database)
{
	struct mirror *m = mem_alloc(sizeof(*m));

	m->loop = loop;
	m->database = mem_strdup(database);
	m->dq = dq_new(loop, address, NULL);
	TAILQ_INIT(&m->waiting);
	return m;
}

static void closed_cb(void *arg)
{
	struct mirror *m = arg;

	if (m->has_copy)
		backup_db_close(&m->copy);
	m->done_cb(m->done_arg);
	free(m->database);
	free(m);
}

static void close_dq(struct mirror *m)
{
	dq_close(m->dq, closed_cb, m);
}

void mirror_close(struct mirror *m, void (*done_cb)(void *arg), void *arg)
{
	m->is_closing = true;
	m->done_cb = done_cb;
	m->done_arg = arg;
	if (m->running == NULL)
		close_dq(m);
}
