/* Who receives from whom. A replica follows the primary, or another replica if the operator says so and that one has what the
 * primary writes. */
#include "core/control/upstream.h"

#define SETTLED_MS 5000  /* a replica that has just come back may go again: nobody moves to it before */
#define DEAF_MS    5000  /* received nothing from another replica for so long: the primary itself has to help */
#define DIRECT_MS  60000 /* so long then */

void upstream_note(struct view_instance *v, const struct instance_report *r, int primary, int64_t now_ms)
{
	bool is_deaf = r->process == DBD_PROC_RUNNING && r->role == DBD_ROLE_REPLICA && !r->is_receiving;

	if (!r->is_receiving)
		v->receiving_ms = 0;
	else if (v->receiving_ms == 0)
		v->receiving_ms = now_ms;
	if (!is_deaf || r->upstream == primary || r->upstream == NODE_NONE)
		v->deaf_ms = 0;
	else if (v->deaf_ms == 0)
		v->deaf_ms = now_ms;
	else if (now_ms - v->deaf_ms > DEAF_MS)
		v->direct_until_ms = now_ms + DIRECT_MS;
}

bool upstream_reaches(const struct ctl *c, const struct group *g, int node, int without)
{
	int steps;

	for (steps = 0; steps < c->node_count && node != without && view_is_fresh(c, g, node); steps++) {
		const struct instance_report *r = &g->inst[node].r;

		if (r->process != DBD_PROC_RUNNING || r->role != DBD_ROLE_REPLICA || !r->is_receiving)
			return false;
		if (r->upstream == g->rec.primary)
			return true;
		node = r->upstream;
	}
	return false;
}

static int wanted(const struct group *g, int node)
{
	return g->rec.tags.follow[node] != 0 ? __builtin_ctz(g->rec.tags.follow[node]) : g->rec.primary;
}

int upstream_choice(const struct ctl *c, const struct group *g, int node)
{
	int source = wanted(g, node), now = g->inst[node].r.upstream;
	const struct view_instance *v = &g->inst[source == NODE_NONE ? node : source];

	if (source == g->rec.primary || c->now_ms < g->inst[node].direct_until_ms)
		return g->rec.primary;
	/* The stream of a switchover ends for everybody: no reason to move. */
	if (g->rec.state == STATE_CHECKPOINT || g->rec.state == STATE_STOPPING)
		return now == source ? source : g->rec.primary;
	if (g->rec.state != STATE_STEADY || !upstream_reaches(c, g, source, node))
		return g->rec.primary;
	return now == source || c->now_ms - v->receiving_ms >= SETTLED_MS ? source : g->rec.primary;
}

int upstream_of(const struct ctl *c, const struct group *g, int node)
{
	node_set waited = g->rec.sync_set;

	if (g->rec.primary != NODE_NONE)
		waited |= g->inst[g->rec.primary].r.sync_members;
	/* Commits would hang if somebody left who is waited for: first he is let go. */
	return (waited & node_bit(node)) != 0 ? g->rec.primary : upstream_choice(c, g, node);
}
