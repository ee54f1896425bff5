/* What operators want of nodes and instances: maintenance and tags, changed at any moment. As in core/api the wish is recorded
 * at once, and the controller reads everything again. */
#include "tests/sim/world.h"

#include <stdio.h>

static void crash(struct world *w, int node)
{
	LOG(w, node, "host crashes right after the operator's change");
	host_crash(w, node);
}

static void on_end(void *world, const struct sim_event *e)
{
	struct world *w = world;
	int primary = w->store.rec[e->a].primary;

	if (w->is_calm || primary == NODE_NONE || primary == e->b)
		return;
	/* Where only the server ends, its node can say what became of it. */
	if (w->is_drawn_out && w->hosts[primary].servers[e->a].run != 0) {
		if (rng_one_in(&w->rng, 3))
			fault_hang(w, e->b, e->a);
		server_end(w, primary, e->a, false);
		return;
	}
	crash(w, primary);
	if (rng_one_in(&w->rng, 2))
		crash(w, e->b);
}

/* Whom it follows, or from when on it applies what it receives; as in core/jobs/topology.c nobody follows himself in the end. */
static void rewire(struct world *w, struct group_record *rec, int node)
{
	int other = (int)rng_range(&w->rng, 0, w->node_count - 1), next = other, steps;

	if (rng_one_in(&w->rng, 4)) {
		snprintf(rec->tags.delay[node], sizeof rec->tags.delay[node], "%s",
		         rec->tags.delay[node][0] != '\0' ? "" : "1h");
		LOG(w, node, "delay is \"%s\" now", rec->tags.delay[node]);
		return;
	}
	for (steps = 0; steps < w->node_count && next != node && rec->tags.follow[next] != 0; steps++)
		next = __builtin_ctz(rec->tags.follow[next]);
	rec->tags.follow[node] = next == node || (rec->instances & node_bit(other)) == 0 ? 0 : node_bit(other);
	LOG(w, node, "follow is %x now", rec->tags.follow[node]);
}

/* As core/api/routes/groups.c does it: in the steady state only, and whatever was decided under the old one is committed no more. */
static void change_durability(struct world *w, struct group_record *rec, int node)
{
	if (rec->state != STATE_STEADY)
		return;
	if (!check_is_promised(rec))
		check_forget(w, rec->name[1] - '1', &(struct content){.tl = -1});
	rec->is_sync = !rec->is_sync;
	w->store.generation++;
	LOG(w, node, "%s is %s now", rec->name, rec->is_sync ? "synchronous" : "asynchronous");
}

static void change_replication(struct world *w, struct group_record *rec, int node)
{
	switch (rng_range(&w->rng, 0, 3)) {
	case 0:
		rec->max_lag = rec->max_lag != 0 ? 0 : (uint64_t)rng_range(&w->rng, 1, 20000);
		LOG(w, node, "max_lag is %llu now", (unsigned long long)rec->max_lag);
		break;
	case 1:
		change_durability(w, rec, node);
		break;
	default:
		rewire(w, rec, node);
	}
}

static void change(struct world *w, struct group_record *rec, int node)
{
	if (w->is_rewired && rng_one_in(&w->rng, 2)) {
		change_replication(w, rec, node);
		w->store.wishes++;
		return;
	}
	switch (rng_range(&w->rng, 0, 6)) {
	case 0:
		rec->tags.nofailover ^= node_bit(node);
		LOG(w, node, "nofailover is %x now", rec->tags.nofailover);
		break;
	case 1:
		rec->tags.nosync ^= node_bit(node);
		LOG(w, node, "nosync is %x now", rec->tags.nosync);
		break;
	case 2:
		rec->tags.priority[node] = (int)rng_range(&w->rng, 0, 3);
		break;
	case 3:
		rec->sync_count = (int)rng_range(&w->rng, 1, 3);
		LOG(w, node, "commits shall wait for %d standbys now", rec->sync_count);
		break;
	case 4:
		rec->planned_ms = SIM_WALL_MS + w->q.now_us / MS + rng_range(&w->rng, 0, 20000);
		rec->planned_target = rng_one_in(&w->rng, 2) ? node : NODE_NONE;
		LOG(w, node, "a switchover is planned for %lld", (long long)(rec->planned_ms - SIM_WALL_MS));
		break;
	default:
		w->store.maintenance ^= node_bit(node);
		LOG(w, node, "%s maintenance", (w->store.maintenance & node_bit(node)) != 0 ? "goes into" : "is back from");
	}
	w->store.wishes++;
}

/* It may not take over any more, whatever it alone has; everybody else may. */
static void forbid(struct world *w, struct group_record *rec, int node)
{
	bool is_tagged = rng_one_in(&w->rng, 2);

	rec->tags.nofailover = is_tagged ? node_bit(node) : 0;
	w->store.maintenance = is_tagged ? 0 : node_bit(node);
	w->store.wishes++;
	LOG(w, node, "may not take over %s any more", rec->name);
}

/* The worst moment for a change: only this standby has the newest commits, and then the primary is gone. */
static void on_squeeze(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct group_record *rec = &w->store.rec[e->a];

	if (w->is_calm)
		return;
	if (w->is_drawn_out) {
		forbid(w, rec, e->b);
	} else if (w->is_rewired && rng_one_in(&w->rng, 3)) {
		change_durability(w, rec, e->b);
		w->store.wishes++;
	} else if (rng_one_in(&w->rng, 2)) {
		rec->sync_count = rec->sync_count > 1 ? 1 : 2;
		w->store.wishes++;
		LOG(w, e->b, "commits shall wait for %d standbys now", rec->sync_count);
	} else {
		change(w, rec, e->b);
	}
	sim_post(&w->q, w->q.now_us + rng_long_tail(&w->rng, 50 * MS, 2 * SECOND),
	         (struct sim_event){.fn = on_end, .a = e->a, .b = e->b});
}

static void squeeze(struct world *w, int group, int node)
{
	int primary = w->store.rec[group].primary;
	int64_t length = rng_range(&w->rng, 500 * MS, 4 * SECOND);
	bool is_cut = rng_one_in(&w->rng, 2);

	for (int i = 0; i < w->node_count && primary != NODE_NONE; i++) {
		struct server *s = &w->hosts[i].servers[group];

		if (i == node || i == primary)
			continue;
		if (is_cut)
			fault_cut(w, primary, i, length);
		else if (s->frozen_until <= w->q.now_us)
			s->frozen_until = w->q.now_us + length;
	}
	sim_post(&w->q, w->q.now_us + rng_range(&w->rng, 0, 500 * MS),
	         (struct sim_event){.fn = on_squeeze, .a = group, .b = node});
}

static void on_wish(void *world, const struct sim_event *e)
{
	struct world *w = world;
	int node = (int)rng_range(&w->rng, 0, w->node_count - 1), group = (int)rng_range(&w->rng, 0, w->group_count - 1);

	if (w->is_calm)
		return;
	if (rng_one_in(&w->rng, 2))
		squeeze(w, group, node);
	else
		change(w, &w->store.rec[group], node);
	sim_post(&w->q, after_lull(w, rng_long_tail(&w->rng, 1 * SECOND, 60 * SECOND)), *e);
}

void upkeep_start(struct world *w)
{
	/* By the seed, not by chance: the low ones were chosen for what they find, and go on finding it. */
	w->is_rewired = w->seed >= SIM_REWIRED_SEED && w->seed % 4 == 2;
	/* In a third of all runs: it takes candidates away, and those runs see less of everything else. */
	if (rng_one_in(&w->rng, w->is_drawn_out ? 2 : 3) || w->is_rewired)
		sim_post(&w->q, after_lull(w, 15 * SECOND), (struct sim_event){.fn = on_wish});
}

void upkeep_heal(struct world *w)
{
	w->store.maintenance = 0;
	for (int g = 0; g < w->group_count; g++) {
		w->store.rec[g].tags = (struct instance_tags){0};
		w->store.rec[g].max_lag = 0;
	}
	w->store.wishes++;
}

void upkeep_tick(struct world *w, int node)
{
	struct host *h = &w->hosts[node];

	if (h->is_up && h->ctl != NULL && h->wishes != w->store.wishes && h->control.frozen_until <= w->q.now_us)
		control_deposed(w, node);
}
