/* The kernel's watchdog of a host: it counts whatever processes do, and cuts everything when nobody feeds it in time. */
#include "tests/sim/stalls.h"
#include "tests/sim/world.h"

#include <string.h>

static void on_count(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct host *h = &w->hosts[e->a];

	if (!h->is_up || h->boot != e->u || h->dog_until_us == 0)
		return;
	if (local_us(w, e->a) < h->dog_until_us) {
		sim_post(&w->q, drift_true_us(&h->clock, h->dog_until_us) + 1, *e);
		return;
	}
	LOG(w, e->a, "is reset by its watchdog");
	stalls_check_harm(w, e->a, "is reset by its watchdog");
	w->resets++;
	host_crash(w, e->a);
}

static void on_answer(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct host *h = &w->hosts[e->a];
	struct agent_event a = {.type = AGENT_WATCHDOG};

	if (!h->is_up || !h->control.is_up || h->control.run != e->u || put_back(w, e, h->control.frozen_until))
		return;
	a.u.watchdog_error = e->b ? "no such device" : "";
	control_deliver(w, e->a, &a);
}

static void arm(struct world *w, int node, int timeout_s)
{
	struct host *h = &w->hosts[node];
	bool is_broken = timeout_s == 0 || (!w->is_calm && !w->is_only_disturbed && rng_one_in(&w->rng, 10)),
	     was_counting = h->dog_until_us != 0;

	w->refused_promotions += is_broken;
	/* Without a device nothing is promised: one that is found later answers for leases from then on. */
	if (is_broken && !was_counting)
		memset(h->leased, 0, sizeof h->leased);
	if (!is_broken) {
		h->dog_us = timeout_s * SECOND;
		h->dog_until_us = local_us(w, node) + h->dog_us;
		if (!was_counting)
			sim_post(&w->q, w->q.now_us + 1, (struct sim_event){.fn = on_count, .a = node, .u = h->boot});
	}
	sim_post(&w->q, w->q.now_us + 100, (struct sim_event){.fn = on_answer, .a = node, .b = is_broken, .u = h->control.run});
}

/* What a process decides right before it is frozen reaches the device when it goes on. b: enum agent_action_type, p: timeout.
 */
static void on_order(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct host *h = &w->hosts[e->a];

	if (!h->is_up || !h->control.is_up || h->control.run != e->u)
		return;
	if (e->b == AGENT_WATCHDOG_ARM)
		arm(w, e->a, (int)(uintptr_t)e->p);
	else if (e->b == AGENT_WATCHDOG_CLOSE)
		h->dog_until_us = 0;
	else if (h->dog_until_us != 0)
		h->dog_until_us = local_us(w, e->a) + h->dog_us;
}

void watchdog_order(struct world *w, int node, const struct agent_action *x, int64_t stall_us)
{
	sim_post(&w->q, w->q.now_us + stall_us,
	         (struct sim_event){.fn = on_order,
	                            .a = node,
	                            .b = (int)x->type,
	                            .u = w->hosts[node].control.run,
	                            .p = (void *)(uintptr_t)x->value});
}
