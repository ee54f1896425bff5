#include "core/control/unlogged.h"

static bool is_in_this_epoch(const struct group_record *g)
{
	return g->unlogged.node != 0 && g->unlogged.epoch == g->epoch;
}

bool group_has_unlogged_commits(const struct group_record *g)
{
	bool is_restarting = g->state == STATE_PROMOTING && g->unlogged.epoch + 1 == g->epoch;

	return is_in_this_epoch(g) || (is_restarting && g->unlogged.node == node_bit(g->primary));
}

/* The primary keeps reporting a loss until it has been promoted in the next epoch. */
bool unlogged_is_new(const struct group *g)
{
	const struct instance_report *p;

#ifdef UNLOGGED_BREAK_RECORD /* the simulator's self-test must notice */
	return false;
#endif
	if (g->rec.primary == NODE_NONE || !group_has_served(&g->rec) || is_in_this_epoch(&g->rec))
		return false;
	p = &g->inst[g->rec.primary].r;
	return p->is_unlogged && (!group_has_unlogged_commits(&g->rec) || p->promoted_epoch == g->rec.epoch);
}

/* The timeline of a MariaDB server is the epoch of the last promotion that it has received. */
bool unlogged_is_missing_on(const struct group *g, int node)
{
	if (unlogged_is_new(g) || group_has_unlogged_commits(&g->rec))
		return true;
	return g->rec.unlogged.node == node_bit(g->rec.primary) && g->inst[node].r.timeline <= g->rec.unlogged.epoch;
}

fact_set unlogged_facts(const struct ctl *c, const struct group *g)
{
	fact_set f = 0;

	if (unlogged_is_new(g) || is_in_this_epoch(&g->rec))
		f |= F_UNLOGGED | F_RESET;
	else if (!group_has_unlogged_commits(&g->rec))
		return 0;
	if (g->trouble_ms != 0 || !view_is_fresh(c, g, g->rec.primary) || facts_is_late(c, g))
		f |= F_ONLY_COPY;
	return f;
}
