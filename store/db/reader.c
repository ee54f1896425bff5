#include "store/db/reader.h"

#include "core/base/str.h"
#include "store/db/quick.h"
#include "store/shim/interrupt.h"

#include <stdlib.h>
#include <sys/queue.h>

#define POOL_SIZE  4 /* more would only wait for dqlite's threads */
#define PAUSED_MAX 2 /* the others are for those who take what they asked for */

struct reader_conn {
	struct reader *reader;
	struct dq *dq;
	struct reader_job *job; /* NULL: free */
};

struct reader_job {
	TAILQ_ENTRY(reader_job) link; /* in waiting, while conn is NULL */
	struct reader *reader;
	struct reader_conn *conn;
	char *sql;
	uint64_t id;                   /* of its mark, once dqlite has it */
	const struct dq_value *params; /* borrowed until it is sent */
	size_t param_count;
	dq_cb cb; /* NULL: abandoned */
	void *arg;
	bool is_paused, is_canceled;
};

struct reader {
	struct reader_conn conns[POOL_SIZE];
	TAILQ_HEAD(, reader_job) waiting;
	struct reader_job *fresh; /* of those that wait, the first that may be a short one; NULL: none */
	struct quick *quick;
	uv_check_t soon;  /* new jobs begin at the end of this round of the loop, */
	uv_idle_t hurry;  /* which does not wait for anything else then */
	unsigned paused;  /* jobs */
	unsigned closing; /* connections and handles still to close */
	bool is_closing;
	void (*done_cb)(void *arg);
	void *done_arg;
};

static void advance(struct reader *r);

static void job_free(struct reader_job *j)
{
	free(j->sql);
	free(j);
}

void reader_pause(struct reader_job *j, bool is_paused)
{
	struct reader *r = j->reader;

	if (is_paused == j->is_paused || (is_paused && (r->paused == PAUSED_MAX || j->is_canceled)))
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
	interrupt_request(j->id);
}

static void query_cb(void *arg, const struct dq_result *result)
{
	struct reader_conn *c = arg;
	struct reader_job *j = c->job;
	bool is_last = result->is_last;

	if (is_last) {
		reader_pause(j, false);
		c->job = NULL;
		j->conn = NULL;
	}
	if (j->cb != NULL)
		j->cb(j->arg, result); /* may abandon j, when there is more to come */
	if (!is_last)
		return;
	if (result->code == DQ_DISCONNECTED)
		interrupt_request(j->id); /* nobody waits for what may still run */
	else
		interrupt_forget(j->id);
	job_free(j);
	advance(c->reader);
}

static bool answer_quickly(struct reader *r, struct reader_job *j)
{
	struct kept_rows rows = {0};
	struct dq_result result;

	if (!quick_run(r->quick, j->sql, j->params, j->param_count, &rows))
		return false;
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

static void send_job(struct reader_conn *c, struct reader_job *j)
{
	struct buf marked = {0};

	j->conn = c;
	c->job = j;
	j->id = interrupt_next_id();
	interrupt_put_mark(&marked, j->id);
	buf_puts(&marked, j->sql);
	dq_query(c->dq, marked.data, j->params, j->param_count, query_cb, c);
	buf_done(&marked);
}

static void advance(struct reader *r)
{
	struct reader_job *j;
	unsigned i;

	for (i = 0; i < POOL_SIZE && !r->is_closing && (j = TAILQ_FIRST(&r->waiting)) != r->fresh; i++) {
		if (r->conns[i].job != NULL)
			continue;
		TAILQ_REMOVE(&r->waiting, j, link);
		send_job(&r->conns[i], j);
	}
}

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
	unsigned i;

	TAILQ_INIT(&r->waiting);
	r->quick = quick_new(loop, address, database);
	uv_check_init(loop, &r->soon);
	uv_idle_init(loop, &r->hurry);
	r->soon.data = r->hurry.data = r;
	for (i = 0; i < POOL_SIZE; i++) {
		r->conns[i].reader = r;
		r->conns[i].dq = dq_new(loop, address, database);
	}
	return r;
}

static void closed_cb(void *arg)
{
	struct reader *r = arg;

	if (--r->closing > 0)
		return;
	if (r->done_cb != NULL)
		r->done_cb(r->done_arg);
	free(r);
}

static void handle_closed_cb(uv_handle_t *h)
{
	closed_cb(h->data);
}

void reader_close(struct reader *r, void (*done_cb)(void *arg), void *arg)
{
	unsigned i;

	r->is_closing = true;
	r->closing = POOL_SIZE + 3;
	r->done_cb = done_cb;
	r->done_arg = arg;
	for (i = 0; i < POOL_SIZE; i++)
		dq_close(r->conns[i].dq, closed_cb, r);
	quick_close(r->quick, closed_cb, r);
	uv_close((uv_handle_t *)&r->soon, handle_closed_cb);
	uv_close((uv_handle_t *)&r->hurry, handle_closed_cb);
}
