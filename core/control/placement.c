#include "core/control/placement.h"

#include "core/base/str.h"
#include "core/control/stall.h"
#include "core/control/vip.h"

#define MOVE_MS     10000 /* after an operator has moved the primary, for the leadership to follow */
#define PATIENCE_MS 60000 /* of a leader in maintenance with a group that does not come to rest */

static bool can_vote(const struct ctl *c, int node)
{
	const struct view_node *n = &c->nodes[node];

	return node != c->self && view_is_linked(c, node) && n->is_store_voting && !n->is_leaving;
}

static bool can_lead(const struct ctl *c, int node)
{
	return can_vote(c, node) && !c->nodes[node].id.is_arbiter && !c->nodes[node].id.is_maintenance;
}

/* A leader that drops out again and again, too briefly for an election, decides nothing and serves the store badly. */
static int find_steadier(const struct ctl *c)
{
	for (int node = 0; node < c->node_count && c->isolated.is_stuttering && stall_has_dropped_out(c); node++) {
		const struct view_node *n = &c->nodes[node];

		if (can_lead(c, node) && !n->is_disturbed && n->heard_ms >= c->isolated.charged_ms)
			return node;
	}
	return NODE_NONE;
}

static bool is_better_go_between(const struct ctl *c, int node, int found)
{
	return !can_lead(c, found) && !c->nodes[node].id.is_maintenance;
}

/* The store on the primary's node cannot reach this leader. A data node that hears both can lead itself. An arbiter, or a
 * node in maintenance, passes the leadership on. */
static int find_go_between(const struct ctl *c, const struct group *g)
{
	int primary = g->rec.primary, found = NODE_NONE;

	if (g->rec.state != STATE_STEADY || !view_is_online(c, primary) || view_is_linked(c, primary) ||
	    !g->inst[primary].r.is_leased)
		return NODE_NONE;
	if ((c->voters & node_bit(primary)) == 0 || !(c->nodes[primary].is_store_voting || c->nodes[primary].is_store_cut_off))
		return NODE_NONE;
	for (int node = 0; node < c->node_count; node++) {
		if (c->nodes[primary].id.is_maintenance && !can_lead(c, node)) /* the leadership would come back here */
			continue;
		if (can_vote(c, node) && (c->nodes[node].hears & node_bit(primary)) != 0 &&
		    (c->nodes[primary].hears & node_bit(node)) != 0 &&
		    (found == NODE_NONE || is_better_go_between(c, node, found)))
			found = node;
	}
	return found;
}

/* In the steady state the leader sits on the (first) group's primary, so that store and database share one VIP holder. */
static bool can_follow(const struct ctl *c, const struct group *g)
{
	int primary = g->rec.primary;

	if (g->rec.state != STATE_STEADY || primary == c->self || !view_is_linked(c, primary) ||
	    c->nodes[primary].id.is_maintenance)
		return false;
	return vip_placement(c, NULL, primary) <= vip_placement(c, NULL, c->self);
}

/* A leader on a node that flaps could not replace its primary. */
static bool should_follow(const struct ctl *c, const struct group *g)
{
	return g->rec.rule == RULE_HEALTHY && can_follow(c, g) && account_total_ms(&g->inst[g->rec.primary].unserved) == 0;
}

int ctl_next_leader(const struct ctl *c)
{
	const struct group *g = c->groups;

	if (c->group_count == 0 || g->moved_ms == 0 || c->now_ms - g->moved_ms >= MOVE_MS)
		return NODE_NONE;
	/* A new voter reports that it votes up to a second later. */
	if (!can_follow(c, g) || !(can_vote(c, g->rec.primary) || (c->voters & node_bit(g->rec.primary)) != 0))
		return NODE_NONE;
	return g->rec.primary;
}

/* The store's clients have just lost their connections to the VIP. A later move would roll their transactions back again. */
static bool must_follow_now(const struct ctl *c)
{
	const struct group *g = c->groups;

	return ctl_next_leader(c) != NODE_NONE && can_vote(c, g->rec.primary) && c->transfer_ms < g->moved_ms &&
	       g->inst[g->rec.primary].r.is_leased;
}

/* The next leader would start the waits of a failover or a switchover again. */
static bool is_at_rest(const struct ctl *c)
{
	for (const struct group *g = c->groups; g < c->groups + c->group_count; g++) {
		bool is_serving = g->rec.state == STATE_STEADY && order_is_primary_up(c, g);

		if (g->is_committing || g->cmd.request_id != 0)
			return false;
		if (!is_serving && g->rec.state != STATE_STOPPED && c->now_ms - c->start_ms < PATIENCE_MS)
			return false;
	}
	return true;
}

/* For a leader in maintenance, which Raft may also have elected. The primary's node is preferred, to save a second move. */
static int find_successor(const struct ctl *c)
{
	int found = NODE_NONE;

#ifdef PLACEMENT_BREAK_MAINTENANCE /* the simulator's self-test must notice */
	return NODE_NONE;
#endif
	if (!c->nodes[c->self].id.is_maintenance || !is_at_rest(c))
		return NODE_NONE;
	for (int node = 0; node < c->node_count; node++) {
		if (!can_lead(c, node) || vip_placement(c, NULL, node) > vip_placement(c, NULL, c->self))
			continue;
		if (found == NODE_NONE || (c->group_count > 0 && node == c->groups->rec.primary))
			found = node;
	}
	return found;
}

static void transfer(struct ctl *c, struct update *u, int node, const char *group, const char *why)
{
	struct action *a = update_add(u, ACTION_TRANSFER, node, group);

	STR_COPY(a->text, why);
	c->transfer_ms = c->now_ms;
}

void placement_emit(struct ctl *c, struct update *u)
{
	const struct group *g = c->groups;
	int node = find_steadier(c);

	if ((c->now_ms - c->transfer_ms < TRANSFER_PAUSE_MS && !must_follow_now(c)) || u->action_count == UPDATE_MAX_ACTIONS)
		return;
	if (node != NODE_NONE) {
		transfer(c, u, node, "", "this node keeps stalling or dropping out");
		return;
	}
	node = find_successor(c);
	if (node != NODE_NONE) {
		transfer(c, u, node, "", "this node is in maintenance");
		return;
	}
	if (c->group_count == 0 || g->is_committing || g->cmd.request_id != 0)
		return;
	node = find_go_between(c, g);
	if (node != NODE_NONE && vip_placement(c, NULL, g->rec.primary) <= vip_placement(c, NULL, c->self))
		transfer(c, u, node, "", "the link between this node and the primary's is broken");
	else if (must_follow_now(c) || should_follow(c, g))
		transfer(c, u, g->rec.primary, g->rec.name, "the primary runs on that node");
}
