/* From the committed record to what each instance shall be. An order follows from the store alone, so a new controller gives
 * the same ones. */
#include "core/control/handover.h"
#include "core/control/history_id.h"
#include "core/control/marks.h"
#include "core/control/reboot.h"
#include "core/control/upstream.h"

#include "core/base/str.h"

#include <string.h>

static void order_vips(const struct group *g, struct order *o)
{
	o->vip_count = g->rec.vip_count;
	for (int i = 0; i < g->rec.vip_count; i++)
		memcpy(o->vips[i], g->rec.vips[i], sizeof o->vips[i]);
}

static void order_primary(const struct ctl *c, const struct group *g, struct order *o)
{
	enum group_state s = g->rec.state;

	o->role = ORDER_PRIMARY;
	o->is_create = s == STATE_CREATING;
	o->is_bring_up = s == STATE_CREATING || s == STATE_RESTARTING || s == STATE_PROMOTING;
	o->is_checkpoint = s == STATE_CHECKPOINT;
	o->may_suspend = !o->is_bring_up;
	o->resume = g->rec.resumed;
	o->timeline = g->rec.timeline;
	o->is_return = g->rec.handover.origin == node_bit(g->rec.primary);
	o->is_optional = handover_is_optional(c, g);
	if (s == STATE_PROMOTING && !g->rec.handover.is_clean) {
		o->is_failover = g->rec.handover.origin != 0;
		o->is_lossy = g->rec.lossless.from == g->rec.epoch;
	}
	o->is_held = reboot_awaited(c, g) != 0;
	if (s == STATE_RESTARTING || s == STATE_PROMOTING)
		o->floor = marks_floor(g);
	o->sync_members = g->sync_wanted.of;
	o->sync_count = g->sync_wanted.need;
	order_vips(g, o);
}

static void order_old_primary(const struct ctl *c, const struct group *g, struct order *o)
{
	if (g->rec.state == STATE_FENCING || g->rec.state == STATE_STOPPING) {
		o->role = ORDER_STOP;
		o->is_fast = g->rec.state == STATE_STOPPING;
		if (o->is_fast && g->rec.target != NODE_NONE)
			o->successor = node_bit(g->rec.target);
		/* A switchover that does not wait for subscribers is an emergency, and does not drain either. */
		o->drain_ms = o->is_fast && g->rec.prepare_ms != 0 ? (uint32_t)g->rec.drain_limit_ms : 0;
		if (o->drain_ms > 0)
			order_vips(g, o);
		return;
	}
	order_primary(c, g, o);
}

/* A primary that is not promoted yet looks like no divergence at all: rewinding to it would prove nothing. */
bool order_is_primary_up(const struct ctl *c, const struct group *g)
{
	const struct instance_report *p = &g->inst[g->rec.primary].r;

	return g->rec.state == STATE_STEADY && view_is_fresh(c, g, g->rec.primary) && p->process == DBD_PROC_RUNNING &&
	       p->role == DBD_ROLE_PRIMARY && p->promoted_epoch == g->rec.epoch && !p->is_suspended;
}

static void order_replica(const struct ctl *c, const struct group *g, int node, struct order *o)
{
	bool is_wanted = (handover_starts(c, g) & node_bit(node)) != 0, is_primary_up = order_is_primary_up(c, g);

	o->role = ORDER_REPLICA;
	o->primary = g->rec.primary;
	if (upstream_of(c, g, node) != o->primary)
		o->follow = node_bit(upstream_of(c, g, node));
	/* A replica that gets nothing from a primary that does not answer has not diverged, and may be needed for a failover. */
	o->is_rejoin = is_primary_up && g->inst[o->primary].r.probe_age_ms <= LATE_PROBE_MS;
	o->is_reinit = is_primary_up && c->now_ms < g->inst[node].reinit_until_ms &&
	               g->inst[node].r.rebuilds <= g->inst[node].reinit_after;
	o->is_requested = o->is_reinit && !g->inst[node].is_reinit_automatic;
	if (g->rec.state == STATE_FENCING || is_wanted || (reboot_detached(c, g) & node_bit(node)) != 0) {
		o->role = ORDER_DETACH;
		/* A former primary that is not rewound yet has nothing that an ordinary failover needs. */
		o->is_bring_up = is_wanted || (g->rec.sync_set & node_bit(node)) != 0 || g->inst[node].r.promoted_epoch == 0;
		if (history_id_stays_stopped(g, node))
			o->is_bring_up = false;
	}
	/* There is nothing to follow yet, or the operator wants nothing touched. */
	if (g->rec.state == STATE_CREATING ||
	    (g->rec.is_paused && (g->rec.state == STATE_STEADY || group_is_halted(&g->rec))) ||
	    (view_is_paused_restart(g) && o->role == ORDER_REPLICA)) {
		o->role = ORDER_HOLD;
		o->is_bring_up = g->rec.is_paused;
	}
}

static void order_halt(const struct ctl *c, const struct group *g, int node, struct order *o)
{
	bool is_draining = g->rec.state == STATE_HALTING && g->rec.halted_from == STATE_STEADY;

	if (is_draining && node != g->rec.primary) {
		order_replica(c, g, node, o);
		return;
	}
	o->role = ORDER_STOP;
	o->is_fast = o->is_halt = true;
	o->is_install = g->rec.state == STATE_RESTORING && node == g->rec.goal.node;
	o->is_bring_up = goal_trial_start(c, g) == node_bit(node);
	if (is_draining) {
		o->drain_ms = (uint32_t)g->rec.drain_limit_ms;
		order_vips(g, o);
	}
}

static void order_reads(const struct group *g, int node, struct order *o)
{
	bool is_reader = g->rec.read_vips.count > 0 && g->rec.reader.node == node_bit(node);

	o->is_readable = g->rec.reads.is_on || (node == g->rec.primary ? g->rec.reader.lease != 0 : is_reader);
	if (!is_reader || (node == g->rec.primary && !g->rec.reads.has_fallback))
		return;
	o->read_lease = g->rec.reader.lease;
	o->read_vips = g->rec.read_vips;
}

void order_make(const struct ctl *c, const struct group *g, int node, struct order *ret)
{
	memset(ret, 0, offsetof(struct order, system_id));
	ret->vip_count = 0;
	str_copy(ret->group, sizeof ret->group, g->rec.name);
	str_copy(ret->system_id, sizeof ret->system_id, g->rec.system_id);
	ret->generation = c->generation;
	ret->epoch = g->rec.epoch;
	ret->history = g->rec.history;
	ret->replaced_history = g->rec.replaced_history;
	if (g->inst[node].r.history != 0 && id_list_has(&g->rec.earlier_histories, g->inst[node].r.history))
		ret->replaced_history = g->inst[node].r.history;
	ret->source = g->rec.source;
	if (node != g->rec.primary && history_id_precedes_restore(g, node)) /* it must be copied, not admitted */
		ret->source = SOURCE_STAGED;
	ret->copy = g->rec.goal.copy;
	ret->keep_epoch = g->rec.keep_epoch;
	if (g->rec.lossless.to == g->rec.epoch)
		ret->lossless_from = g->rec.lossless.from;
	ret->answers = c->nodes[node].heartbeat;
	ret->answers_incarnation = c->nodes[node].incarnation;
	ret->step = g->rec.step;
	ret->failsafe = g->rec.failsafe;
	ret->primary = NODE_NONE;
	order_reads(g, node, ret);
	if (g->rec.state == STATE_NEW)
		ret->role = ORDER_HOLD;
	else if (group_is_halted(&g->rec))
		order_halt(c, g, node, ret);
	else if (node == g->rec.primary)
		order_old_primary(c, g, ret);
	else
		order_replica(c, g, node, ret);
}

/* An operator's wish for a fresh copy. It is kept for the moment that an order needs to arrive and no longer: a wish that
 * outlived a change of roles or of the controller would throw away data that nobody speaks of any more. */
#define REINIT_MS 5000

int ctl_reinit(struct ctl *c, const char *group, int node, int64_t now_ms, struct err *e)
{
	struct group *g = view_group(c, group);
	const char *name = view_node_name(c, node);

	if (g == NULL)
		return err_set(e, ERR_NOTFOUND, "group \"%s\" does not exist", group);
	if (node == NODE_NONE || (g->rec.instances & node_bit(node)) == 0)
		return err_set(e, ERR_NOTFOUND, "group \"%s\" has no instance on node \"%s\"", group, name);
	if (node == g->rec.primary)
		return err_set(e, ERR_REFUSED, "node \"%s\" is the primary of group \"%s\": switch over first", name, group);
	if (g->rec.is_paused && g->rec.state == STATE_STEADY)
		return err_set(e, ERR_REFUSED, "group \"%s\" is paused: resume it first", group);
	if (!order_is_primary_up(c, g))
		return err_set(e, ERR_REFUSED, "group \"%s\" has no running primary to copy from", group);
	if (!view_is_fresh(c, g, node))
		return err_set(e, ERR_REFUSED, "node \"%s\" is not reachable", name);
	g->inst[node].reinit_until_ms = now_ms + REINIT_MS;
	g->inst[node].reinit_after = g->inst[node].r.rebuilds;
	g->inst[node].is_reinit_automatic = false;
	return ERR_OK;
}
