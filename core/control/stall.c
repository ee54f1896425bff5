#include "core/control/stall.h"

#include "core/control/rank.h"

/* Replicas whose disks stall again and again must not keep a dead primary in place for ever. */
#define LIMIT_MS 300000

/* A report that was sent just before the stall shows nothing yet, so its own age counts too. */
static bool is_stalled(const struct ctl *c, const struct view_instance *v)
{
	return v->r.was_disk_stalled || v->r.disk_age_ms + (c->now_ms - v->seen_ms) > DISK_STALL_MS;
}

bool stall_is_shared(const struct ctl *c, const struct group *g)
{
	int primary = g->rec.primary;

#ifdef STALL_BREAK_SHARED /* the simulator's self-test must notice */
	return false;
#endif
	if (primary == NODE_NONE || !is_stalled(c, &g->inst[primary]) || g->inst[primary].r.probe_age_ms > LIMIT_MS)
		return false;
	for (int node = 0; node < c->node_count; node++)
		if (rank_check(c, g, node, false) == RANK_OK && !is_stalled(c, &g->inst[node]))
			return false;
	return true;
}

bool stall_is_resuming(const struct ctl *c, const struct group *g)
{
	int primary = g->rec.primary;

	if (primary == NODE_NONE)
		return false;
	/* Heartbeats that waited in this controller's sockets look new, but were sent before the pause. */
	if (c->now_ms < c->resuming_until_ms && (primary == c->self || !view_is_fresh(c, g, primary)))
		return true;
	if (view_is_fresh(c, g, primary) && !g->inst[primary].r.was_paused)
		return false;
	/* If the paused primary's node still leads, no other majority has been running meanwhile. */
	for (int node = 0; node < c->node_count; node++)
		if ((node != primary || node == c->self) && view_is_fresh(c, g, node) && g->inst[node].r.was_paused)
			return true;
	return false;
}
