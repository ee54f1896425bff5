#include "core/control/placement.h"

#include "core/base/str.h"
#include "core/control/vip.h"

/* In the steady state the leader sits on the (first) group's primary, so that store and database share one VIP holder. */
void placement_emit(struct ctl *c, struct update *u)
{
	const struct group *g = c->groups;
	struct action *a;

	if (c->group_count == 0 || g->rec.rule != RULE_HEALTHY || g->is_committing || g->cmd.request_id != 0)
		return;
	if (g->rec.primary == c->self || !view_is_online(c, g->rec.primary) || c->now_ms - c->transfer_ms < TRANSFER_PAUSE_MS)
		return;
	/* A leader on a node that flaps could not replace its primary. */
	if (account_total_ms(&g->inst[g->rec.primary].unserved) > 0)
		return;
	if (u->action_count == UPDATE_MAX_ACTIONS || vip_placement(c, NULL, g->rec.primary) > vip_placement(c, NULL, c->self))
		return;
	c->transfer_ms = c->now_ms;
	a = update_add(u, ACTION_TRANSFER, g->rec.primary, g->rec.name);
	str_copy(a->text, sizeof a->text, "the primary runs on that node");
}
