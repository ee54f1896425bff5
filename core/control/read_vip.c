#include "core/control/read_vip.h"

#include "core/base/str.h"
#include "core/config/config.h"
#include "core/control/fitness.h"
#include "core/control/rank.h"
#include "core/control/stall.h"
#include "core/control/unserved.h"
#include "core/control/upstream.h"
#include "core/control/vip.h"

#include <stdio.h>
#include <string.h>

#define SETTLE_MS      5000 /* a replica must qualify for so long before clients are moved to it from a working primary */
#define UNREACHABLE_MS 2000 /* the nodes' probe results arrive up to a round apart */
#define SAMPLE_AGE_MS  1000 /* half of the lowest read_lag_limit */
#define WHY_SIZE       200

/* --- lag --- */

static bool can_send_log(const struct ctl *c, const struct group *g)
{
	const struct instance_report *p = &g->inst[g->rec.primary].r;

	return order_is_primary_up(c, g) && !p->was_paused && p->probe_age_ms <= SAMPLE_AGE_MS;
}

/* How far behind a replica's data is, in time: the controller samples the primary's position, and notes which samples each
 * replica has applied. This needs no clock on the servers, and means the same for every engine. */
static void take_sample(const struct ctl *c, struct group *g)
{
	struct read_view *v = &g->reads;
	int64_t interval_ms = g->rec.reads.lag_limit_ms / (LAG_SAMPLES - 2); /* so that the samples span more than the limit */

	if (g->written == 0 || (v->sample_count > 0 && (!can_send_log(c, g) || c->now_ms - v->samples[0].at_ms < interval_ms)))
		return;
	memmove(v->samples + 1, v->samples, (LAG_SAMPLES - 1) * sizeof v->samples[0]);
	v->samples[0] = (struct lag_sample){c->now_ms, g->written};
	v->sample_count += v->sample_count < LAG_SAMPLES;
}

static uint64_t applied_position(const struct group *g, const struct instance_report *r)
{
	uint64_t backlog = (uint64_t)r->backlog * (engine_of(g->rec.engine)->counts_transactions ? 1 : 1024);

	return r->position > backlog ? r->position - backlog : 0;
}

/* While a primary runs, the position of a replica that does not stream from it proves nothing: it may have diverged. */
static void note_applied(const struct ctl *c, struct group *g, int node)
{
	struct read_view *v = &g->reads;
	const struct instance_report *r = &g->inst[node].r;

	if (!view_is_fresh(c, g, node) || r->process != DBD_PROC_RUNNING)
		v->applied_ms[node] = 0;
	if (!view_is_fresh(c, g, node) || !r->is_readable ||
	    (order_is_primary_up(c, g) && !upstream_reaches(c, g, node, NODE_NONE)))
		return;
	for (int i = 0; i < v->sample_count && v->samples[i].at_ms > v->applied_ms[node]; i++)
		if (applied_position(g, r) >= v->samples[i].position)
			v->applied_ms[node] = v->samples[i].at_ms;
}

/* Call on every step, before the functions below. */
static void read_lag_update(const struct ctl *c, struct group *g)
{
	struct read_view *v = &g->reads;

	/* Positions of two epochs cannot be compared. */
	if (v->epoch != g->rec.epoch) {
		v->epoch = g->rec.epoch;
		v->sample_count = 0;
		memset(v->applied_ms, 0, sizeof v->applied_ms);
	}
	take_sample(c, g);
	for (int node = 0; node < c->node_count; node++)
		if ((g->rec.instances & node_bit(node)) != 0)
			note_applied(c, g, node);
}

/* The replica has applied a position that this controller saw on the primary of this epoch. */
static bool read_lag_is_known(const struct group *g, int node)
{
	return g->reads.applied_ms[node] != 0;
}

/* For at least so long the primary has had data that the replica has not applied. It does not grow while no primary runs. */
static int64_t read_lag_ms(const struct group *g, int node)
{
	const struct read_view *v = &g->reads;

	for (int i = v->sample_count - 1; i > 0; i--)
		if (v->samples[i].at_ms > v->applied_ms[node])
			return v->samples[0].at_ms - v->samples[i].at_ms;
	return 0;
}

/* --- the holder --- */

static int chosen(const struct group *g)
{
	return g->rec.reader.node != 0 ? __builtin_ctz(g->rec.reader.node) : NODE_NONE;
}

int read_vip_holder(const struct ctl *c, const struct group *g)
{
	int node = chosen(g);

	if (node == NODE_NONE || !view_is_online(c, node) || !view_is_fresh(c, g, node))
		return NODE_NONE;
	return g->inst[node].r.read_lease == g->rec.reader.lease ? node : NODE_NONE;
}

/* Why the node's replica must not have the VIPs, apart from its lag and its network; NULL: it may. */
static const char *find_obstacle(const struct ctl *c, const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;

	if (!view_is_online(c, node))
		return "is unreachable";
	if (c->nodes[node].id.is_maintenance)
		return "is in maintenance";
	if (c->nodes[node].is_leaving)
		return "is being stopped";
	if ((g->rec.tags.noloadbalance & node_bit(node)) != 0)
		return "is tagged noloadbalance";
	if (g->rec.tags.delay[node][0] != '\0')
		return "is a delayed replica";
	if (!view_is_fresh(c, g, node) || !rank_is_working(g, node))
		return "has a server that is not responding";
	if (!r->is_readable)
		return "is not running as a replica of the current primary";
	if ((fitness_of(c, g, node) & UNFIT_TO_SERVE) != 0)
		return "is unfit to serve clients";
	return health_is_applying(r) ? NULL : "does not apply changes";
}

static bool can_serve(const struct ctl *c, const struct group *g, int node, char *why)
{
	for (int i = 0; i < g->rec.read_vips.count; i++)
		if (!vip_can_take(c, g->rec.read_vips.list[i], node, why, WHY_SIZE))
			return false;
	return true;
}

/* A candidate must be within half the limit, so that a lag close to the limit does not move the VIPs back and forth. */
static bool is_candidate(const struct ctl *c, const struct group *g, int node, char *why)
{
	const char *name = view_node_name(c, node), *obstacle = find_obstacle(c, g, node);

	if (obstacle == NULL && (!read_lag_is_known(g, node) || read_lag_ms(g, node) > g->rec.reads.lag_limit_ms / 2))
		obstacle = "has not caught up with the primary";
	if (obstacle != NULL)
		snprintf(why, WHY_SIZE, "%s %s", name, obstacle);
	return obstacle == NULL && can_serve(c, g, node, why);
}

static node_set replicas_of(const struct group *g)
{
	return g->rec.instances & ~node_bit(g->rec.primary);
}

node_set read_vip_candidates(const struct ctl *c, const struct group *g)
{
	node_set found = 0;
	char why[WHY_SIZE];

	for (int node = 0; node < c->node_count; node++)
		if ((replicas_of(g) & node_bit(node)) != 0 && is_candidate(c, g, node, why))
			found |= node_bit(node);
	return found;
}

void read_vip_explain(const struct ctl *c, const struct group *g, char *buf, size_t size)
{
	char why[WHY_SIZE];
	size_t len = 0;

	str_copy(buf, size, replicas_of(g) == 0 ? "the group has no replica" : "a replica is about to take over");
	for (int node = 0; node < c->node_count && len < size; node++)
		if ((replicas_of(g) & node_bit(node)) != 0 && !is_candidate(c, g, node, why))
			len += (size_t)snprintf(buf + len, size - len, "%s%s", len > 0 ? "; " : "", why);
}

/* The replica that has qualified for the longest time, other than the holder; NODE_NONE. */
static int find_successor(const struct ctl *c, struct group *g)
{
	node_set candidates = read_vip_candidates(c, g);
	int64_t *since_ms = g->reads.qualified_ms;
	int best = NODE_NONE;

	for (int node = 0; node < c->node_count; node++) {
		if ((candidates & node_bit(node)) == 0)
			since_ms[node] = 0;
		else if (since_ms[node] == 0)
			since_ms[node] = c->now_ms;
		if (since_ms[node] != 0 && node != chosen(g) && (best == NODE_NONE || since_ms[node] < since_ms[best]))
			best = node;
	}
	return best;
}

static bool may_fall_back(const struct ctl *c, const struct group *g)
{
	char why[WHY_SIZE];

	return g->rec.reads.has_fallback && g->rec.primary != NODE_NONE && order_is_primary_up(c, g) &&
	       can_serve(c, g, g->rec.primary, why);
}

/* The holder loses the VIPs even if no other node can take them. A new controller waits for its first report. */
static bool is_disqualified(const struct ctl *c, const struct group *g, char *why)
{
	int node = chosen(g);
	const char *obstacle;

	if ((g->rec.instances & node_bit(node)) == 0)
		obstacle = "was removed";
	else if (node == g->rec.primary)
		obstacle = g->rec.reads.has_fallback ? NULL : "is the primary, and read_fallback is none";
	else if (!g->inst[node].is_known && view_is_fresh(c, g, node))
		obstacle = NULL;
	else if ((obstacle = find_obstacle(c, g, node)) == NULL && read_lag_ms(g, node) > g->rec.reads.lag_limit_ms)
		obstacle = "is further behind than read_lag_limit";
	if (obstacle != NULL)
		snprintf(why, WHY_SIZE, "%s %s", view_node_name(c, node), obstacle);
	return obstacle != NULL;
}

/* How long to wait before acting on a fault that keeps clients from the holder; 0: there is none. */
static int64_t find_outage(const struct ctl *c, const struct group *g, char *why)
{
	struct vip_status status;

	for (int i = 0; i < g->rec.read_vips.count; i++) {
		vip_status(c, g->rec.read_vips.list[i], chosen(g), &status);
		str_copy(why, WHY_SIZE, status.text);
		if (status.state == VIP_STATE_FAULTY)
			return c->profile->lease_ms / 2;
		if (status.state == VIP_STATE_UNREACHABLE)
			return c->now_ms < g->vip_doubt.disturbance.settled_ms ? 0 : UNREACHABLE_MS;
	}
	snprintf(why, WHY_SIZE, "%s does not hold the lease", view_node_name(c, chosen(g)));
	return read_vip_holder(c, g) == NODE_NONE ? 3 * c->profile->lease_ms : 0;
}

static bool is_out(const struct ctl *c, struct group *g, char *why)
{
	int64_t wait_ms = find_outage(c, g, why);

	if (wait_ms == 0)
		g->reads.outage_ms = 0;
	else if (g->reads.outage_ms == 0)
		g->reads.outage_ms = c->now_ms;
	return wait_ms != 0 && c->now_ms - g->reads.outage_ms >= wait_ms;
}

/* A holder that works is never replaced by a better one, except the primary by a replica. */
static int choose(const struct ctl *c, struct group *g, char *why)
{
	int holder = chosen(g), successor = find_successor(c, g);
	int next = successor == NODE_NONE && may_fall_back(c, g) ? g->rec.primary : successor;

	why[0] = '\0';
	if (holder == NODE_NONE || is_disqualified(c, g, why) || (is_out(c, g, why) && next != NODE_NONE))
		return next;
	if (holder != g->rec.primary || successor == NODE_NONE)
		return holder;
	snprintf(why, WHY_SIZE, "%s has caught up and can serve reads", view_node_name(c, successor));
	return read_vip_holder(c, g) == NODE_NONE || c->now_ms - g->reads.qualified_ms[successor] >= SETTLE_MS ? successor
	                                                                                                       : holder;
}

/* Voters refuse a lower value than they have seen. The generation and the epoch keep it growing when the store is restored or
 * the group is created again. */
static uint64_t next_lease(const struct ctl *c, const struct group *g)
{
	uint64_t floor = (c->generation + g->rec.epoch) << 32;

#ifdef READS_BREAK_VALUE /* the simulator's self-test must notice */
	return 1;
#endif
	return (g->rec.reader.lease > floor ? g->rec.reader.lease : floor) + 1;
}

static void commit_holder(struct ctl *c, struct group *g, int node, const char *why)
{
	struct commit *k = &g->pending;
	const char *arrow = why[0] != '\0' ? " -> " : "";

	*k = (struct commit){.id = ++c->last_commit, .record = g->rec, .old_epoch = g->rec.epoch, .is_reader = true};
	k->record.reader = (struct reader){node_bit(node), next_lease(c, g)};
	k->record.rule = 0;
	k->is_event = true;
	k->node = NODE_NONE;
	k->severity = node == NODE_NONE || node == g->rec.primary;
	if (node == NODE_NONE)
		snprintf(k->event_text, sizeof k->event_text, "%s%sno node holds the read-only VIP", why, arrow);
	else if (node == g->rec.primary)
		snprintf(k->event_text, sizeof k->event_text, "%s%sthe read-only VIP falls back to the primary, %.24s", why,
		         arrow, view_node_name(c, node));
	else
		snprintf(k->event_text, sizeof k->event_text, "%s%sthe read-only VIP moves to %.24s", why, arrow,
		         view_node_name(c, node));
	g->is_committing = g->is_commit_queued = true;
	g->reads.outage_ms = 0;
}

/* A holder that has just returned needs a moment to answer a probe and to catch up. */
static bool awaits_holder(const struct ctl *c, const struct group *g)
{
	int node = chosen(g);

	if (node == NODE_NONE || g->inst[node].r.process == DBD_PROC_STOPPED)
		return false;
	if (stall_awaits_node(c, node) || unserved_is_excused(c, g, node))
		return true;
	return view_is_fresh(c, g, node) && stall_is_shared_by(c, g, node);
}

void read_vip_run(struct ctl *c, struct group *g)
{
	char why[WHY_SIZE];
	int node;

	if (g->rec.read_vips.count == 0)
		return;
	read_lag_update(c, g);
	if (awaits_holder(c, g)) {
		g->reads.outage_ms = 0;
		return;
	}
	if (g->is_committing || c->now_ms < g->retry_ms)
		return;
	node = choose(c, g, why);
	if (node != chosen(g))
		commit_holder(c, g, node, why);
}

int ctl_read_vip_holder(const struct ctl *c, size_t group)
{
	return read_vip_holder(c, &c->groups[group]);
}
