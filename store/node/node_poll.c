#include "core/base/str.h"
#include "store/dq/dq.h"
#include "store/node/node_poll.h"

#include <stdlib.h>

#define LATENCIES     5 /* a new leader waits longer than so many for the old one's lease */
#define LEADERLESS_MS 10
#define STEP_MS       250
#define OVERDUE_MS    1000

struct node_poll {
	bool (*told)(void *arg, uint64_t id, const char *address);
	void (*waiting)(void *arg, bool is_overdue);
	void *arg;
	uv_timer_t timer;
	uv_async_t news;
	struct dq *dq;
	unsigned every_ms;
	unsigned waited_ms; /* for this answer; counted in the timer's steps, so a pause of the whole process is left out */
	bool is_asking, is_closed;
	bool is_outdated; /* news came while the node was being asked */
	unsigned parts_open;
};

static void ask_cb(uv_timer_t *timer);

static void answer_cb(void *arg, const struct dq_result *r)
{
	struct node_poll *p = arg;
	bool is_answer = r->code == 0 && r->row_count == 1;
	uint64_t id = is_answer ? (uint64_t)r->values[0].u.i : 0;
	bool is_stale = is_answer && p->waited_ms >= OVERDUE_MS; /* Raft has not yet read what happened during its stall */
	unsigned next_ms = p->every_ms;

	p->is_asking = false;
	if (p->is_closed)
		return;
	if (!is_stale && !p->told(p->arg, id, is_answer ? r->values[1].u.s.data : ""))
		next_ms = LEADERLESS_MS;
	uv_timer_start(&p->timer, ask_cb, p->is_outdated ? 0 : next_ms, 0);
}

static void step_cb(uv_timer_t *timer)
{
	struct node_poll *p = timer->data;

	p->waited_ms += STEP_MS;
	p->waiting(p->arg, p->waited_ms >= OVERDUE_MS);
}

static void ask_cb(uv_timer_t *timer)
{
	struct node_poll *p = timer->data;

	p->is_asking = true;
	p->is_outdated = false;
	p->waited_ms = 0;
	dq_leader(p->dq, answer_cb, p);
	uv_timer_start(&p->timer, step_cb, STEP_MS, STEP_MS);
}

static void news_cb(uv_async_t *news)
{
	struct node_poll *p = news->data;

	if (p->is_asking)
		p->is_outdated = true;
	else
		uv_timer_start(&p->timer, ask_cb, 0, 0);
}

struct node_poll *node_poll_new(uv_loop_t *loop, const struct node_poll_params *params)
{
	struct node_poll *p = mem_alloc(sizeof *p);

	p->told = params->told;
	p->waiting = params->waiting;
	p->arg = params->arg;
	p->every_ms = LATENCIES * params->latency_ms;
	p->dq = dq_new(loop, params->local, NULL);
	uv_timer_init(loop, &p->timer);
	uv_async_init(loop, &p->news, news_cb);
	p->timer.data = p->news.data = p;
	p->parts_open = 3;
	uv_timer_start(&p->timer, ask_cb, 0, 0);
	return p;
}

void node_poll_news(void *poll)
{
	struct node_poll *p = poll;

	uv_async_send(&p->news);
}

static void part_closed_cb(void *arg)
{
	struct node_poll *p = arg;

	if (--p->parts_open == 0)
		free(p);
}

static void handle_closed_cb(uv_handle_t *h)
{
	part_closed_cb(h->data);
}

void node_poll_close(struct node_poll *p)
{
	if (p == NULL)
		return;
	p->is_closed = true;
	uv_close((uv_handle_t *)&p->timer, handle_closed_cb);
	uv_close((uv_handle_t *)&p->news, handle_closed_cb);
	dq_close(p->dq, part_closed_cb, p);
}
