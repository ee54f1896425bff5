/* The verdict on the nodes and the store. health_group.c judges the groups. */
#include "core/control/health/health.h"

#include "core/base/downgrade.h"
#include "core/control/health/health_finding.h"
#include "core/control/health/health_group.h"
#include "core/control/health/health_tolerance.h"
#include "core/control/health/health_vip.h"
#include "core/control/model/safeguard.h"
#include "core/control/state.h"

#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#define CLOCKS_APART_S 60

/* Returns whether the node's store can take part in a quorum. */
static bool judge_node_store(const struct ctl *c, const struct health_node_input *in, int node, struct health *h)
{
	const char *name = view_node_name(c, node);
	const char *detail =
	        in->store_detail != NULL && in->store_detail[0] != '\0' ? in->store_detail : "the store is not responding";

	if (in->store == HEALTH_STORE_IS_WORKING)
		return true;
	health_add(h, in->store == HEALTH_STORE_IS_DIVERGED ? HEALTH_STORE_DIVERGED : HEALTH_STORE_FAILED, HEALTH_NO_INDEX,
	           node, "node %s: %s", name, detail);
	return false;
}

/* Returns whether the node can take part in a quorum. */
static bool judge_node(const struct ctl *c, const struct health_node_input *in, int node, struct health *h)
{
	const struct view_node *n = &c->nodes[node];
	char text[HEALTH_TEXT_SIZE];

	if (in->address_problem != NULL && in->address_problem[0] != '\0')
		health_add(h, HEALTH_ADDRESS_WRONG, HEALTH_NO_INDEX, node, "%s", in->address_problem);
	if (in->is_cloned)
		health_add(h, HEALTH_NODE_CLONED, HEALTH_NO_INDEX, node, "two hosts are running as %s: stop the clone",
		           n->id.name);
	if (n->id.is_maintenance)
		health_add(h, HEALTH_MAINTENANCE, HEALTH_NO_INDEX, node, "%s is in maintenance", n->id.name);
	if (view_is_online(c, node) && n->has_vips && n->vips.vipd == VIPD_DOWN)
		health_add(h, HEALTH_HELPER_FAILED, HEALTH_NO_INDEX, node, "node %s: %s", n->id.name,
		           vip_report_describe(&n->vips, NULL, VIP_FAULT_VIPD_DOWN, text, sizeof text));
	if (view_is_online(c, node))
		return judge_node_store(c, in, node, h);
	if (in->is_old) {
		health_add(h, HEALTH_NODE_OFFLINE, HEALTH_NO_INDEX, node, "%s counts as offline", n->id.name);
		health_add(h, HEALTH_UNKNOWN, HEALTH_NO_INDEX, node, OLD_PEER_TEXT, n->id.name);
		return false;
	}
	health_add(h, HEALTH_NODE_OFFLINE, HEALTH_NO_INDEX, node, "%s %s", n->id.name,
	           n->is_stopping ? "has been stopped" : "is unreachable");
	return false;
}

/* How many clocks agree with the node's; 0 if that is unknown or impossible. */
static int count_agreeing(const struct health_input *in, int node)
{
	int count = 0;

	for (int other = 0; in->nodes[node].clock_s >= CLOCK_MIN_S && other < MAX_NODES; other++)
		count += llabs(in->nodes[other].clock_s - in->nodes[node].clock_s) <= CLOCKS_APART_S;
	return count;
}

/* Clocks are compared with the one that most agree with, which need not be the leader's. */
static void judge_dates(const struct ctl *c, const struct health_input *in, struct health *h)
{
	int best = c->self;

	for (int node = 0; node < c->node_count; node++)
		if (count_agreeing(in, node) > count_agreeing(in, best))
			best = node;
	for (int node = 0; node < c->node_count; node++) {
		const struct health_node_input *n = &in->nodes[node];
		long long ahead_s = n->clock_s - in->nodes[best].clock_s;

		if (n->clock_s == 0)
			continue;
		if (n->clock_s < CLOCK_MIN_S)
			health_add(h, HEALTH_CLOCK_WRONG, HEALTH_NO_INDEX, node,
			           "the clock of %s shows a date before 2026: set it", view_node_name(c, node));
		else if (llabs(ahead_s) > CLOCKS_APART_S)
			health_add(h, HEALTH_CLOCK_WRONG, HEALTH_NO_INDEX, node,
			           "the clock of %s is %u min apart from that of %s: correct the wrong one",
			           view_node_name(c, node), (unsigned)((llabs(ahead_s) + 30) / 60), view_node_name(c, best));
	}
}

/* Commands and options may differ from host to host, so only their presence is compared. */
static void judge_safeguards(const struct ctl *c, const struct health_input *in, int node, struct health *h)
{
	static const struct {
		enum safeguard bit, parent;
		const char *key;
	} keys[] = {
	        {SAFEGUARD_FENCE, SAFEGUARD_REPORTED, "fence"},
	        {SAFEGUARD_FENCE_REQUIRED, SAFEGUARD_FENCE, "fence.mode=required"},
	        {SAFEGUARD_BEFORE_PROMOTE, SAFEGUARD_REPORTED, "hooks.before_promote"},
	        {SAFEGUARD_BEFORE_STOP, SAFEGUARD_REPORTED, "hooks.before_stop"},
	        {SAFEGUARD_ON_ROLE_CHANGE, SAFEGUARD_REPORTED, "hooks.on_role_change"},
	        {SAFEGUARD_ON_ALERT, SAFEGUARD_REPORTED, "hooks.on_alert"},
	        {SAFEGUARD_WATCHDOG, SAFEGUARD_REPORTED, "watchdog"},
	};
	uint64_t own = in->nodes[node].safeguards, others = 0;
	char missing[160];
	size_t len = 0;

	for (int other = 0; other < c->node_count; other++)
		if ((in->members & node_bit(other)) != 0)
			others |= in->nodes[other].safeguards;
	for (size_t i = 0; i < countof(keys); i++)
		if ((own & keys[i].parent) != 0 && (others & ~own & keys[i].bit) != 0)
			len += (size_t)snprintf(missing + len, sizeof missing - len, "%s`%s`", len > 0 ? ", " : "",
			                        keys[i].key);
	if (len > 0)
		health_add(h, HEALTH_HOOKS_MISSING, HEALTH_NO_INDEX, node,
		           "the node.yaml of %s lacks %s, which other nodes have: add that and restart mhad",
		           view_node_name(c, node), missing);
}

/* Each pair is reported once. A node that has just started or returned has not heard everybody yet. */
static void judge_links(const struct ctl *c, int node, struct health *h)
{
	const struct view_node *n = &c->nodes[node];

	for (int other = node + 1; other < c->node_count && view_is_online(c, node); other++) {
		const struct view_node *o = &c->nodes[other];

		if (view_is_online(c, other) && !n->is_disturbed && !o->is_disturbed && (n->hears & node_bit(other)) == 0 &&
		    (o->hears & node_bit(node)) == 0)
			health_add(h, HEALTH_LINK_BROKEN, HEALTH_NO_INDEX, other, "%s and %s cannot reach each other",
			           n->id.name, o->id.name);
	}
}

static void judge_store(const struct health_input *in, struct health *h)
{
	int voters = node_set_count(in->voters), working = node_set_count(h->working & in->voters);
	int spare = health_spare_voters(in->voters, h->working);

	if (in->no_leader != NULL) {
		health_add(h, HEALTH_NO_LEADER, HEALTH_NO_INDEX, NODE_NONE, "%s", in->no_leader);
		return;
	}
	if (in->blocker != NULL && in->blocker[0] != '\0')
		health_add(h, HEALTH_STORE_BLOCKED, HEALTH_NO_INDEX, NODE_NONE,
		           "writes to the store are waiting for session %s: see `store sessions`", in->blocker);
	if (in->is_store_full)
		health_add(h, HEALTH_STORE_BLOCKED, HEALTH_NO_INDEX, NODE_NONE,
		           "the store's database is at or near its size limit: delete rows or drop tables");
	h->store_tolerance = spare > 0 ? spare : 0;
	if (spare > 0 || node_set_count(in->members) == 1)
		return;
	if (spare < 0)
		health_add(h, HEALTH_STORE_AT_RISK, HEALTH_NO_INDEX, NODE_NONE,
		           "the stores of %d of %d voters have problems: writes and automatic failover may stop at any time",
		           voters - working, voters);
	else if (working < voters)
		health_add(h, HEALTH_STORE_AT_RISK, HEALTH_NO_INDEX, NODE_NONE,
		           "only %d of %d voters are working: one more failure stops the store and automatic failover", working,
		           voters);
	else
		health_add(h, HEALTH_STORE_AT_RISK, HEALTH_NO_INDEX, NODE_NONE,
		           "the store has %d voter%s and needs 3 to tolerate a failure: add a node or an arbiter", voters,
		           voters == 1 ? "" : "s");
}

/* The store's clients also need a leader that can serve its VIPs. The groups do not. */
static void judge_leader_vips(const struct ctl *c, node_set working, struct health *h)
{
	bool is_reached = health_judge_vips(c, HEALTH_NO_INDEX, h);
	int successors = node_set_count(health_judge_vip_successors(c, HEALTH_NO_INDEX, working & ~node_bit(c->self), h));

	if (!is_reached)
		h->store_tolerance = 0;
	else if (successors < h->store_tolerance)
		h->store_tolerance = successors;
}

void health_judge(const struct ctl *c, const struct health_input *in, struct health *ret)
{
	struct ctl now = *c; /* evidence ages between the controller's steps */
	node_set working = 0;

	if (in->now_ms > now.now_ms)
		now.now_ms = in->now_ms;
	*ret = (struct health){.group_count = c->group_count < MAX_GROUPS ? c->group_count : MAX_GROUPS};
	for (int node = 0; node < c->node_count; node++) {
		if ((in->members & node_bit(node)) == 0)
			continue;
		if (judge_node(&now, &in->nodes[node], node, ret))
			working |= node_bit(node);
		judge_safeguards(&now, in, node, ret);
		judge_links(&now, node, ret);
		if (in->nodes[node].findings != NULL)
			health_add_reported(ret, in->nodes[node].findings, HEALTH_NO_INDEX, node, view_node_name(c, node));
	}
	judge_dates(&now, in, ret);
	ret->voters = in->voters;
	ret->working = working;
	judge_store(in, ret);
	for (size_t i = 0; i < ret->group_count; i++)
		health_judge_group(&now, (int)i, in, ret);
	if (in->no_leader == NULL && c->leader_vip_count > 0)
		judge_leader_vips(&now, working, ret);
	health_sort(ret);
}
