#include "core/control/force.h"

#include "core/control/handover.h"
#include "core/control/history_id.h"
#include "core/control/rank.h"
#include "core/control/unlogged.h"

/* The position of a server that has crashed is that of its last checkpoint; `durable` is the end of its log. */
static struct log_position on_disk(const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;

	if (history_id_is_other(g, node) || fault_voids_position(r->fault))
		return (struct log_position){0, 0};
	if (r->durable_position > r->position)
		return (struct log_position){r->timeline, r->durable_position};
	return (struct log_position){r->timeline, r->position};
}

static bool has_more(const struct group *g, int node, int other)
{
	struct log_position a = on_disk(g, node), b = on_disk(g, other);

	if (a.timeline != b.timeline)
		return a.timeline > b.timeline;
	return a.position > b.position;
}

bool force_may_have_more(const struct group *g, int node, int best)
{
	const struct instance_report *r = &g->inst[node].r;

	if (has_more(g, node, best))
		return true;
	return !r->is_log_end && (r->timeline == 0 || r->timeline == g->inst[best].r.timeline);
}

static bool is_startable(const struct ctl *c, const struct group *g, int node)
{
	static const struct command forced = {.kind = COMMAND_FAILOVER, .target = NODE_NONE, .is_forced = true};

	return handover_starts_by_force(c, g, &forced, node);
}

static bool can_keep_primary(const struct ctl *c, const struct group *g)
{
	return view_is_fresh(c, g, g->rec.primary) && g->inst[g->rec.primary].is_rolled_back;
}

int force_choice(const struct ctl *c, const struct group *g)
{
	int best = rank_best(c, g, true);

	for (int node = 0; node < c->node_count; node++)
		if (is_startable(c, g, node) && (best == NODE_NONE || has_more(g, node, best)))
			best = node;
	if (!can_keep_primary(c, g))
		return best;
	/* A promotion that ended short has the newer timeline, and yet less data. */
	if (best == NODE_NONE ||
	    (has_more(g, g->rec.primary, best) && !log_position_reaches(on_disk(g, best), g->marks[g->rec.primary].high)))
		return g->rec.primary;
	return best;
}

bool force_keeps_primary(const struct ctl *c, const struct group *g)
{
	if (g->cmd.request_id != 0 && g->cmd.target != NODE_NONE)
		return g->cmd.target == g->rec.primary;
	for (int node = 0; node < c->node_count; node++)
		if (rank_check(c, g, node, true) == RANK_OK && !view_is_detached(c, g, node))
			return false;
	return handover_forced_starts(c, g) == 0 && force_choice(c, g) == g->rec.primary;
}

struct force_loss force_loss_of(const struct ctl *c, const struct group *g, int node)
{
	struct log_position own = on_disk(g, node);
	struct force_loss loss = {-1, 0};
	uint64_t most = own.position;
	bool is_known = own.position != 0 && g->rec.primary != NODE_NONE && g->inst[g->rec.primary].is_known;

	for (int i = 0; i < c->node_count; i++) {
		struct log_position other = on_disk(g, i);

		if (g->marks[i].is_rolled_back && g->marks[i].high.position > most)
			most = g->marks[i].high.position;
		if (!g->inst[i].is_known || other.position == 0)
			continue;
		if (view_is_fresh(c, g, i) && has_more(g, i, node))
			loss.ahead |= node_bit(i);
		/* Positions on different timelines cannot be subtracted, unless the other disk is simply older. */
		if (other.timeline != own.timeline && !log_position_reaches(own, other))
			is_known = false;
		if (other.position > most)
			most = other.position;
	}
	if (is_known && !unlogged_is_missing_on(g, node))
		loss.amount = (int64_t)(most - own.position);
	return loss;
}

void force_preview(const struct ctl *c, size_t group, struct force_preview *ret)
{
	const struct group *g = &c->groups[group];

	*ret = (struct force_preview){.choice = force_choice(c, g)};
	for (int node = 0; node < c->node_count; node++) {
		const struct instance_report *r = &g->inst[node].r;

		if ((g->rec.instances & node_bit(node)) == 0)
			continue;
		if (!view_is_fresh(c, g, node) || (r->process != DBD_PROC_RUNNING && !r->is_log_end))
			ret->unknown |= node_bit(node);
		if (rank_check(c, g, node, true) == RANK_OK || is_startable(c, g, node) ||
		    (node == g->rec.primary && can_keep_primary(c, g))) {
			ret->candidates |= node_bit(node);
			ret->loss[node] = force_loss_of(c, g, node);
		}
	}
}
