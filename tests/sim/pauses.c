#include "tests/sim/pauses.h"

#include "tests/sim/stalls.h"

#define DELAY (30 * SECOND)

static bool is_open(const struct world *w, int node, int owner)
{
	if (owner < SIM_GROUPS)
		return vip_is_open(w, node, owner);
	return read_vip_is_open(w, node, owner - SIM_GROUPS);
}

static bool has_successor(const struct world *w, int node, int owner)
{
	for (int other = 0; other < w->node_count; other++)
		if (is_open(w, other, owner) && !net_is_cut(w, other, node) &&
		    w->hosts[other].vip_tenure[owner] > w->hosts[node].vip_tenure[owner])
			return true;
	return false;
}

static bool is_running(const struct world *w, const struct proc *p)
{
	return p->is_up && p->frozen_until <= w->q.now_us;
}

/* e->u: when the pause began. */
static void on_announcement(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct host *h = &w->hosts[e->a];
	bool is_superseded = false;

	for (int owner = 0; owner < SIM_OWNERS; owner++)
		is_superseded = is_superseded || (is_open(w, e->a, owner) && has_successor(w, e->a, owner));
	if (!is_superseded || !is_running(w, &h->vipd))
		return;
	LOG(w, e->a, "hears a successor and yields");
	vip_yield(w, e->a);
	if (!is_running(w, &h->control))
		return;
	/* A control process that has just started does not know the deadlines that its predecessor gave. */
	if (h->stall_us == 0 && h->started_us + 2 * w->profile->lease_ms * MS < (int64_t)e->u)
		h->unaware_until_us = w->q.now_us + PAUSES_REACTION;
	for (int group = 0; group < SIM_GROUPS; group++)
		h->guards[group].has_missed_yield = !h->guards[group].proc.is_up;
	control_deliver(w, e->a, &(struct agent_event){.type = AGENT_YIELD});
}

void pauses_stop_host(struct world *w, int node, int64_t length, bool is_queued)
{
	struct host *h = &w->hosts[node];
	int64_t until_us = w->q.now_us + length;

	stalls_pause_hosts(w, node_bit(node), length, 0);
	LOG(w, node, "its clock stops");
	drift_stop(&h->clock, w->q.now_us, until_us);
	h->unaware_until_us = until_us + w->profile->lease_ms * MS * 102 / 100;
	/* The other nodes close their connections to a host that acknowledges nothing, and its replicas reconnect later. */
	for (int other = 0; other < w->node_count && length > w->profile->lease_ms * MS; other++) {
		fault_cut(w, other, node, length - MS);
		fault_cut(w, node, other, length - MS);
	}
	if (is_queued)
		sim_post(&w->q, until_us + rng_range(&w->rng, 1, 20 * MS),
		         (struct sim_event){.fn = on_announcement, .a = node, .u = (uint64_t)w->q.now_us});
}

static void on_isolated_pause(void *world, const struct sim_event *e)
{
	struct world *w = world;
	int64_t length = rng_long_tail(&w->rng, 200 * MS, DELAY - 5 * SECOND);
	int node = w->store.rec[0].primary;

	if (w->q.now_us + length > w->calm_us)
		return;
	if (w->hosts[2].is_arbiter && rng_one_in(&w->rng, 4))
		node = 2;
	w->faults++;
	w->is_only_disturbed = true;
	w->fixed_sync_set = w->store.rec[0].sync_set;
	pauses_stop_host(w, node, length, true);
	sim_post(&w->q, w->q.now_us + length + DELAY + 20 * SECOND, *e);
}

static void on_pause(void *world, const struct sim_event *e)
{
	struct world *w = world;
	int64_t length = rng_long_tail(&w->rng, 200 * MS, 20 * SECOND);
	int node = w->store.rec[0].primary;

	if (w->q.now_us + length > w->calm_us)
		return;
	if (node == NODE_NONE || rng_one_in(&w->rng, 3))
		node = (int)rng_range(&w->rng, 0, w->node_count - 1);
	if (w->hosts[node].is_up && !fault_is_frozen(w, node) && !pauses_is_unaware(w, node)) {
		w->faults++;
		pauses_stop_host(w, node, length, !rng_one_in(&w->rng, 4));
	}
	sim_post(&w->q, w->q.now_us + rng_long_tail(&w->rng, SECOND, 40 * SECOND), *e);
}

bool pauses_is_in(uint64_t seed)
{
	return seed >= SIM_SCENARIO_SEED && seed % 49 == 19;
}

/* A paused replica leaves the synchronous set, so the isolated runs have one group. */
bool pauses_start(struct world *w)
{
	bool is_isolated = w->seed / 49 % 3 == 0 && w->group_count == 1 && node_set_count(w->voters.members) == w->node_count;

	if (is_isolated)
		w->store.rec[0].failover_delay_ms = DELAY / MS;
	w->is_calm_network = is_isolated;
	sim_post(&w->q, 40 * SECOND, (struct sim_event){.fn = is_isolated ? on_isolated_pause : on_pause});
	return is_isolated;
}
