#include "store/frontend/work/gate.h"

#include "core/base/clock.h"
#include "store/frontend/work/database.h"
#include "store/frontend/work/notify_source.h"

#include <assert.h>

#define TICK_MS 20 /* while somebody waits */

bool gate_is_open(const struct works *ws, unsigned needs)
{
	const struct node_leader *l = node_leader(ws->node);

	/* Without a store there is nobody to lead it, whatever was heard: work must not be sent in circles. */
	if ((needs & (GATE_KNOWN | GATE_LEADER)) != 0 && node_cluster_uuid(ws->node)[0] == '\0')
		return false;
	if ((needs & GATE_KNOWN) != 0 && l->id == 0)
		return false;
	if ((needs & GATE_LEADER) != 0 && !l->is_self)
		return false;
	if ((needs & GATE_CONTROL) != 0)
		return true;
	if ((needs & GATE_LEASE) != 0 && !admin_lease_is_valid(ws->admin))
		return false;
	if ((needs & GATE_EVENTS) != 0 && !admin_lease_is_valid(ws->admin) && !notify_tells_events(ws))
		return false;
	return (needs & GATE_LEASE_SEEN) == 0 || admin_lease_seen_since_leader(ws->admin);
}

/* The answer cannot change soon: there is no store yet, or another node leads, and so the next lease is not ours either. */
static bool is_hopeless(const struct works *ws, unsigned needs)
{
	const struct node_leader *l = node_leader(ws->node);

	if (needs == GATE_NOTHING)
		return false;
	if ((needs & GATE_CONTROL) != 0 || node_cluster_uuid(ws->node)[0] == '\0')
		return true;
	return needs != GATE_KNOWN && l->id != 0 && !l->is_self;
}

static void finish(struct works *ws, struct gate_waiter *w, bool is_open)
{
	gate_leave(ws, w);
	w->cb(w, is_open);
}

void gate_poll(struct works *ws)
{
	struct gate_waiter *w, *next, *last = TAILQ_LAST(&ws->gate.waiting, gate_list);
	int64_t now_ms = clock_now_ms();

	/* A callback takes only its own waiter out; what it puts in again stands behind `last` and has its turn next time. */
	for (w = TAILQ_FIRST(&ws->gate.waiting); w != NULL; w = next) {
		bool is_last = w == last;

		next = TAILQ_NEXT(w, link);
		if (now_ms >= w->from_ms && gate_is_open(ws, w->needs))
			finish(ws, w, true);
		else if (now_ms >= w->until_ms || is_hopeless(ws, w->needs))
			finish(ws, w, false);
		if (is_last)
			break;
	}
	if (TAILQ_EMPTY(&ws->gate.waiting))
		uv_timer_stop(&ws->gate.timer);
}

static void tick_cb(uv_timer_t *timer)
{
	struct gate *g = timer->data;

	gate_poll(g->ws);
}

void gate_wait(struct works *ws, struct gate_waiter *w, unsigned needs, int64_t from_ms, int64_t until_ms,
               void (*cb)(struct gate_waiter *w, bool is_open))
{
	assert(!w->is_waiting);
	w->is_waiting = true;
	w->needs = needs;
	w->from_ms = from_ms;
	w->until_ms = until_ms;
	w->cb = cb;
	TAILQ_INSERT_TAIL(&ws->gate.waiting, w, link);
	if (from_ms <= clock_now_ms() || !uv_is_active((uv_handle_t *)&ws->gate.timer))
		uv_timer_start(&ws->gate.timer, tick_cb, from_ms <= clock_now_ms() ? 0 : TICK_MS, TICK_MS);
}

void gate_leave(struct works *ws, struct gate_waiter *w)
{
	if (!w->is_waiting)
		return;
	w->is_waiting = false;
	TAILQ_REMOVE(&ws->gate.waiting, w, link);
}

void gate_error(const struct works *ws, unsigned needs, struct sqlerr *e)
{
	const struct node_leader *l = node_leader(ws->node);

	if (node_cluster_uuid(ws->node)[0] == '\0')
		sqlerr_set(e, "57P03",
		           "the store is not initialized: run `mha-shell cluster init`, or wait until this node has joined");
	else if ((needs & (GATE_LEADER | GATE_KNOWN)) != 0 && l->id == 0)
		sqlerr_set(e, "57P03", "the store has no leader: a majority of the voters may be down");
	else if ((needs & GATE_LEADER) != 0 && !l->is_self)
		sqlerr_set(e, "57P03", "node is not the leader; the leader is %s", l->address);
	else if (!gate_is_open(ws, needs))
		sqlerr_set(e, "57P03", "the store is unavailable because the leader holds no lease: retry shortly");
	else
		sqlerr_set(e, "57P03", "a leader change is in progress: retry shortly");
}

void gate_init(struct gate *g, struct works *ws)
{
	g->ws = ws;
	TAILQ_INIT(&g->waiting);
	uv_timer_init(ws->loop, &g->timer);
	g->timer.data = g;
}

void gate_close(struct gate *g, uv_close_cb cb)
{
	assert(TAILQ_EMPTY(&g->waiting));
	uv_close((uv_handle_t *)&g->timer, cb);
}
