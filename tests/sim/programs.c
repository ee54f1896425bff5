/* Programs that want to prepare for switchovers: most acknowledge soon, some late or never, and now and then one connects to
 * another host. */
#include "tests/sim/world.h"

#include <stdio.h>

/* A commit, a heartbeat, a step: what lies between the event and what the controller makes of it. */
#define SLACK (1200 * MS)

static void on_move(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct program *p = &w->programs[e->a];

	p->node = p->node == NODE_NONE ? (int)rng_range(&w->program_rng, 0, w->node_count - 1) : NODE_NONE;
	p->since_us = w->q.now_us;
	sim_post(&w->q, w->q.now_us + rng_long_tail(&w->program_rng, 10 * MS, p->node == NODE_NONE ? 5 * SECOND : 300 * SECOND),
	         *e);
}

void programs_start(struct world *w)
{
	if (w->seed % 4 != 3)
		return;
	w->program_rng.state = w->seed;
	w->program_count = SIM_PROGRAMS;
	for (int i = 0; i < w->program_count; i++) {
		w->programs[i] = (struct program){.node = NODE_NONE};
		sim_post(&w->q, 5 * SECOND, (struct sim_event){.fn = on_move, .a = i});
	}
	for (int g = 0; g < w->group_count; g++)
		w->store.rec[g].prepare_limit_ms = rng_range(&w->program_rng, 500, 6000);
}

static void on_ack(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct program *p = &w->programs[e->a];

	if (p->node != NODE_NONE && p->acked < e->u)
		p->acked = e->u;
}

void programs_told(struct world *w, int group)
{
	w->prepared_us[group] = w->q.now_us;
	for (int i = 0; i < w->program_count; i++)
		if (!rng_one_in(&w->program_rng, 4))
			sim_post(&w->q, w->q.now_us + rng_long_tail(&w->program_rng, 1 * MS, 8 * SECOND),
			         (struct sim_event){.fn = on_ack, .a = i, .u = w->store.last_event});
}

size_t programs_of(const struct world *w, int node, struct subscriber *ret)
{
	size_t count = 0;

	for (int i = 0; i < w->program_count; i++) {
		if (w->programs[i].node != node)
			continue;
		snprintf(ret[count].name, sizeof ret[count].name, "app%d", i + 1);
		ret[count++].acked = w->programs[i].acked;
	}
	return count;
}

/* Asked of those only that are connected to the controller's own host, and long enough: it has surely heard of them. */
void check_prepared(struct world *w, int node, int group)
{
	const struct group_record *rec = &w->store.rec[group];

	if (rec->prepare_ms == 0 || w->q.now_us - w->prepared_us[group] + SLACK >= rec->prepare_limit_ms * MS)
		return;
	for (int i = 0; i < w->program_count; i++)
		if (w->programs[i].node == node && w->programs[i].since_us + SLACK < w->prepared_us[group] &&
		    w->programs[i].acked < rec->prepare_id)
			violate(w, "the primary of g%d stops writes while app%d still prepares for it", group + 1, i + 1);
}
