#include "core/control/health/health_shutdown.h"

#include "core/control/facts.h"
#include "core/control/health/health_tolerance.h"
#include "core/control/rank.h"
#include "core/control/read_vip.h"
#include "core/control/standby_loss.h"
#include "core/control/vip.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define TRANSIT_MS 500 /* from a server's answer, through mha-dbd and a heartbeat, to the leader */

/* A host that is being judged. */
struct subject {
	const struct ctl *c;
	const struct health *h;
	int node;
	node_set gone; /* this node, and those in maintenance */
	struct shutdown *result;
};

void shutdown_add(char text[SHUTDOWN_TEXT_SIZE], const char *format, ...)
{
	char sentence[SHUTDOWN_TEXT_SIZE];
	size_t len = strlen(text);
	va_list args;

	va_start(args, format);
	vsnprintf(sentence, sizeof sentence, format, args);
	va_end(args);
	snprintf(text + len, SHUTDOWN_TEXT_SIZE - len, "%s%s", len > 0 ? "; " : "", sentence);
}

/* The node's own report counts, because it takes a moment to follow a decision. */
static void await_release(const struct subject *s, const char *address)
{
	const struct vip_report *report = vip_report_find(&s->c->nodes[s->node].vips, address);

	if (view_is_online(s->c, s->node) && report != nullptr && report->is_held)
		shutdown_add(s->result->pending, "it holds VIP %s", address);
}

/* --- the store --- */

static void judge_quorum(const struct subject *s)
{
	const struct ctl *c = s->c;
	node_set voters = s->h->voters, left = s->h->working & ~s->gone;
	int count = node_set_count(voters);

	if (health_spare_voters(voters, voters & ~node_bit(s->node)) < 0) {
		shutdown_add(s->result->outage, "the store and all groups stop, because the cluster has only %d voter%s", count,
		             count == 1 ? "" : "s");
		return;
	}
	if (health_spare_voters(voters, left) >= 0)
		return;
	shutdown_add(s->result->refusal, "the store would lose its quorum");
	for (int node = 0; node < c->node_count; node++) {
		const char *why = "has a store that is not working";

		if (node == s->node || (voters & ~left & node_bit(node)) == 0)
			continue;
		if (c->nodes[node].id.is_maintenance)
			why = "is in maintenance";
		else if (!view_is_online(c, node))
			why = "is offline";
		shutdown_add(s->result->refusal, "voter %s %s", view_node_name(c, node), why);
	}
}

static void judge_leader(const struct subject *s)
{
	const struct ctl *c = s->c;
	node_set others = 0, able = 0;

	for (int node = 0; node < c->node_count; node++) {
		if (node == s->node || (s->h->voters & node_bit(node)) == 0 || c->nodes[node].id.is_arbiter)
			continue;
		others |= node_bit(node);
		if (node == c->self || vip_placement(c, nullptr, node) <= vip_placement(c, nullptr, c->self))
			able |= node_bit(node);
	}
	if (others == 0) {
		if (s->result->outage[0] == '\0')
			shutdown_add(s->result->outage, "the cluster has no leader, because an arbiter cannot be one");
		return;
	}
	if ((able & s->h->working & ~s->gone) == 0) {
		shutdown_add(s->result->refusal, "no other node could be the leader%s",
		             c->leader_vip_count > 0 ? " and serve its VIPs" : "");
		return;
	}
	if (s->node == c->self)
		shutdown_add(s->result->pending, "it is the leader");
	for (int i = 0; i < c->leader_vip_count; i++)
		await_release(s, c->leader_vips[i]);
}

/* --- a group --- */

/* By the group's configuration, whatever the state of its replicas. */
static bool has_successor(const struct ctl *c, const struct group *g)
{
	node_set replicas = g->rec.instances & ~(node_bit(g->rec.primary) | g->rec.tags.nofailover);

	for (int node = 0; node < c->node_count; node++)
		if ((replicas & node_bit(node)) != 0 && !rank_is_delayed(g, node))
			return true;
	return false;
}

static void judge_primary(const struct subject *s, size_t index)
{
	const struct group *g = &s->c->groups[index];
	const char *name = g->rec.name;
	char why[256];

	if (g->rec.is_paused)
		shutdown_add(s->result->refusal, "it is the primary of group %s, which is paused", name);
	else if (!ctl_can_hand_over(s->c, index, why, sizeof why))
		shutdown_add(s->result->refusal, "it is the primary of group %s, and no replica can be promoted: %s", name,
		             why);
	else if ((facts_of(s->c, g) & F_TARGET_READY) == 0)
		shutdown_add(s->result->refusal,
		             "it is the primary of group %s, and no replica both streams from it and can serve its clients",
		             name);
	else
		shutdown_add(s->result->pending, "it is the primary of group %s%s%s", name,
		             g->rec.reason[0] != '\0' ? ": " : "", g->rec.reason);
}

/* A group that does not serve may need any of its replicas. */
static void judge_replica(const struct subject *s, size_t index)
{
	const struct group_record *rec = &s->c->groups[index].rec;

	if ((s->gone & node_bit(rec->primary)) != 0)
		shutdown_add(s->result->refusal, "the primary of group %s is on %s, which is in maintenance", rec->name,
		             view_node_name(s->c, rec->primary));
	else if (health_level_of(s->h, (struct health_subject){HEALTH_OF_GROUP, (int)index, 0}) == HEALTH_DOWN)
		shutdown_add(s->result->refusal, "group %s is not serving its clients", rec->name);
	for (int i = 0; i < rec->vip_count; i++)
		await_release(s, rec->vips[i]);
}

static void refuse_for_commits(const struct subject *s, const struct group *g)
{
	shutdown_add(s->result->refusal, "commits of group %s will wait, because no other replica can confirm them",
	             g->rec.name);
	for (int node = 0; node < s->c->node_count; node++) {
		if (node == s->node || node == g->rec.primary || (standby_loss_eligible(&g->rec) & node_bit(node)) == 0)
			continue;

		const char *failure = health_stream_failure(s->c, g, node);
		if (failure != nullptr)
			shutdown_add(s->result->refusal, "the replica on %s %s", view_node_name(s->c, node), failure);
	}
}

/* The host costs one replica: its own, or the one that is promoted. */
static void judge_commits(const struct subject *s, const struct group *g)
{
	const struct group_record *rec = &g->rec;
	node_set own = node_bit(s->node), eligible = standby_loss_eligible(rec) | node_bit(rec->primary);
	bool is_blocking = rec->is_sync && standby_loss_blocks(rec) && (eligible & own) != 0;
	const struct instance_report *primary = ctl_instance(s->c, (size_t)(g - s->c->groups), rec->primary);
	node_set awaited = rec->sync_set | (primary != nullptr ? primary->sync_members : 0);
	int left = health_count_confirming(s->c, g, s->node) - (s->node == rec->primary);

	if (is_blocking && node_set_count(eligible & ~own) < 2)
		shutdown_add(s->result->outage,
		             "commits of group %s will wait, because on_standby_loss is block and it has no other replica",
		             rec->name);
	else if (is_blocking && left < 1)
		refuse_for_commits(s, g);
	else if (s->node != rec->primary && (awaited & own) != 0)
		shutdown_add(s->result->pending, "it is a synchronous replica of group %s", rec->name);
}

static void judge_reads(const struct subject *s, const struct group *g)
{
	const struct group_record *rec = &g->rec;
	node_set readers = (read_vip_candidates(s->c, g) | rec->reader.node) & ~node_bit(rec->primary);
	int left = node_set_count(readers & ~s->gone) - (s->node == rec->primary);

	if (!rec->reads.has_fallback && node_set_count(rec->instances) == 2)
		shutdown_add(s->result->outage, "the read-only VIP of group %s stops, because it has no other replica",
		             rec->name);
	else if (!rec->reads.has_fallback && left < 1)
		shutdown_add(s->result->refusal, "no other replica of group %s can serve its read-only VIP", rec->name);
	if (s->node == rec->primary)
		return; /* it may keep the VIP until it is a replica */
	for (int i = 0; i < rec->read_vips.count; i++)
		await_release(s, rec->read_vips.list[i]);
}

static void judge_group(const struct subject *s, size_t index)
{
	const struct group *g = &s->c->groups[index];
	const struct group_record *rec = &g->rec;

	if ((rec->instances & node_bit(s->node)) == 0 || rec->state == STATE_STOPPED || rec->state == STATE_REMOVING)
		return;
	if (s->node == rec->primary && !has_successor(s->c, g)) {
		shutdown_add(s->result->outage, "group %s stops, because it has no other instance that may be promoted",
		             rec->name);
		return;
	}
	if (rec->op == OP_SWITCHOVER && s->c->nodes[s->node].id.is_maintenance) {
		shutdown_add(s->result->pending, "group %s is switching over", rec->name);
		return;
	}
	if (rec->state != STATE_STEADY) {
		shutdown_add(s->result->refusal, "an operation of group %s is in progress (%s)", rec->name,
		             group_phase_name(rec));
		return;
	}
	if (s->node == rec->primary)
		judge_primary(s, index);
	else
		judge_replica(s, index);
	judge_commits(s, g);
	if (rec->read_vips.count > 0)
		judge_reads(s, g);
}

void health_judge_shutdown(const struct ctl *c, const struct health *h, int node, struct shutdown *ret)
{
	struct subject s = {c, h, node, node_bit(node), ret};

	*ret = (struct shutdown){};
	for (int other = 0; other < c->node_count; other++)
		if (c->nodes[other].id.is_maintenance)
			s.gone |= node_bit(other);
	if ((h->voters & node_bit(node)) != 0) {
		judge_quorum(&s);
		judge_leader(&s);
	}
	for (size_t i = 0; i < h->group_count; i++)
		judge_group(&s, i);
}

/* --- evidence --- */

/* A server that already counts as failed has nothing to prove. */
static bool is_instance_proven(const struct ctl *c, const struct group *g, int node, int64_t since_ms)
{
	const struct view_instance *v = &g->inst[node];
	int64_t elapsed_ms = v->seen_ms - since_ms - TRANSIT_MS;

	if (!view_is_fresh(c, g, node) || !rank_is_working(g, node))
		return true;
	if (v->r.probe_age_ms > elapsed_ms || v->r.probe_age_ms > LATE_PROBE_MS)
		return false;

	/* A server answers its probe even if its receiver hangs. */
	if (g->rec.is_sync && standby_loss_blocks(&g->rec) && health_is_confirming(c, g, node, NODE_NONE))
		return v->r.received_age_ms <= elapsed_ms;
	return true;
}

bool health_are_others_proven(const struct ctl *c, int node, int64_t since_ms)
{
	for (size_t i = 0; i < c->group_count; i++) {
		const struct group *g = &c->groups[i];

		if (g->rec.state != STATE_STEADY || (g->rec.instances & node_bit(node)) == 0)
			continue;
		for (int other = 0; other < c->node_count; other++)
			if (other != node && (g->rec.instances & node_bit(other)) != 0 &&
			    !is_instance_proven(c, g, other, since_ms))
				return false;
	}
	return true;
}
