#include "core/control/health/health_vip.h"

#include "core/control/health/health_finding.h"
#include "core/control/read_vip.h"
#include "core/control/vip.h"

static const struct group *group_at(const struct ctl *c, int group)
{
	return group != HEALTH_NO_INDEX ? &c->groups[group] : NULL;
}

/* Some clients may reach the other machine even though every node's probe reaches the holder. */
static void judge_conflict(const struct ctl *c, int group, int vip, const char *address, int holder, struct health *h)
{
	const char *mac = vip_conflict(c, address, holder);
	struct health_finding *f;

	if (mac == NULL)
		return;
	f = health_add(h, HEALTH_VIP_UNAVAILABLE, group, holder,
	               "another machine (%s) answers for VIP %s: remove the address from that machine", mac, address);
	f->vip = vip;
}

bool health_judge_vips(const struct ctl *c, int group, struct health *h)
{
	const struct group *g = group_at(c, group);
	int count = g != NULL ? g->rec.vip_count : c->leader_vip_count, holder = g != NULL ? g->rec.primary : c->self;
	bool is_reached = true;
	struct vip_status status;

	if (g != NULL && count == 0) {
		vip_status(c, VIP_PORT_ONLY, holder, &status);
		if (status.state == VIP_STATE_FAULTY)
			health_add(h, HEALTH_NO_PRIMARY, group, holder, "no primary is serving clients: %s", status.text);
		return status.state != VIP_STATE_FAULTY;
	}
	for (int i = 0; i < count; i++) {
		const char *address = g != NULL ? g->rec.vips[i] : c->leader_vips[i];
		bool is_down;

		judge_conflict(c, group, i, address, holder, h);
		vip_status(c, address, holder, &status);
		/* A firewall between the nodes or a single node leaves a VIP unverified permanently. The holder has still
		 * checked the address and the carrier. */
		if (status.state == VIP_STATE_REACHABLE || status.state == VIP_STATE_UNVERIFIED)
			continue;
		is_down = status.state != VIP_STATE_SUSPECT;
		health_add(h, is_down ? HEALTH_VIP_DOWN : HEALTH_VIP_UNAVAILABLE, group, holder, "%s", status.text)->vip = i;
		is_reached = is_reached && !is_down;
	}
	return is_reached;
}

node_set health_judge_vip_successors(const struct ctl *c, int group, node_set nodes, struct health *h)
{
	node_set able = 0;
	char why[HEALTH_TEXT_SIZE];

	for (int node = 0; node < c->node_count; node++) {
		if ((nodes & node_bit(node)) == 0 || !view_is_online(c, node) || c->nodes[node].id.is_arbiter)
			continue;
		if (vip_can_serve(c, group_at(c, group), node, why, sizeof why))
			able |= node_bit(node);
		else if (group == HEALTH_NO_INDEX || c->groups[group].rec.vip_count > 0) /* else the node's finding says it */
			health_add(h, HEALTH_VIP_UNAVAILABLE, group, node, "%s", why)->vip = HEALTH_ALL_VIPS;
	}
	return able;
}

/* Returns whether clients reach it. */
static bool judge_read_vip(const struct ctl *c, int group, int i, struct health *h)
{
	const struct group *g = &c->groups[group];
	const char *address = g->rec.read_vips.list[i];
	int holder = read_vip_holder(c, g);
	struct health_finding *f = NULL;
	struct vip_status status;
	char why[256];

	vip_status(c, address, holder, &status);
	judge_conflict(c, group, HEALTH_READ_VIPS + i, address, holder, h);
	read_vip_explain(c, g, why, sizeof why);
	if (holder == NODE_NONE)
		f = health_add(h, HEALTH_READ_VIP_DOWN, group, NODE_NONE, "no node holds read-only VIP %s: %s", address, why);
	else if (status.state != VIP_STATE_REACHABLE && status.state != VIP_STATE_UNVERIFIED)
		f = health_add(h, status.state == VIP_STATE_SUSPECT ? HEALTH_VIP_UNAVAILABLE : HEALTH_READ_VIP_DOWN, group,
		               holder, "%s", status.text);
	else if (holder == g->rec.primary)
		f = health_add(h, HEALTH_READ_FALLBACK, group, NODE_NONE, "the primary holds read-only VIP %s: %s", address,
		               why);
	if (f != NULL)
		f->vip = HEALTH_READ_VIPS + i;
	return f == NULL || f->reason != HEALTH_READ_VIP_DOWN;
}

/* Every host failure costs one replica: its own, or the one that is promoted. */
void health_judge_read_vips(const struct ctl *c, int group, struct health *h)
{
	const struct group *g = &c->groups[group];
	bool is_reached = g->rec.read_vips.count > 0;
	int spare;

	for (int i = 0; i < g->rec.read_vips.count; i++)
		is_reached = judge_read_vip(c, group, i, h) && is_reached;
	if (!is_reached)
		return;
	spare = node_set_count(read_vip_candidates(c, g) | g->rec.reader.node) - 1;
	h->read_tolerance[group] =
	        g->rec.reads.has_fallback || spare > h->group_tolerance[group] ? h->group_tolerance[group] : spare;
}
