#include "core/control/handover.h"

#include "core/control/force.h"
#include "core/control/rank.h"
#include "core/control/reason.h"
#include "core/control/timeline.h"

#include <stdio.h>
#include <string.h>

#define RETURN_WAIT_MS 10000 /* for the previous primary to start, before another candidate is taken */
#define HOLD_DOWN_MS   10000 /* keeps candidates that all refuse from taking turns without a pause */

static int origin_of(const struct group *g)
{
	return g->rec.handover.origin != 0 ? __builtin_ctz(g->rec.handover.origin) : NODE_NONE;
}

/* A promotion begins a timeline before it accepts a write, and the port opens only when promoted_epoch has been raised.
 * A restored disk may be from before the promotion, so its report proves nothing. */
static bool reports_unpromoted(const struct ctl *c, const struct group *g)
{
	const struct instance_report *p = &g->inst[g->rec.primary].r;
	uint32_t timeline = g->rec.handover.start.timeline;

	return timeline != 0 && view_is_fresh(c, g, g->rec.primary) && p->timeline != 0 && p->fault == DBD_FAULT_NONE &&
	       !g->marks[g->rec.primary].is_rolled_back && p->role != DBD_ROLE_PRIMARY && p->promoted_epoch < g->rec.epoch &&
	       p->timeline <= timeline;
}

static bool is_unpromoted(const struct ctl *c, const struct group *g)
{
	return reports_unpromoted(c, g) && timeline_newest(c, g) <= g->rec.handover.start.timeline;
}

/* The new primary could not replay all that it had received, and no replica has confirmed anything for it. After a reboot an
 * old position proves nothing: it may have served before its disk was restored. */
static bool has_ended_short(const struct ctl *c, const struct group *g)
{
	const struct view_instance *p = &g->inst[g->rec.primary];
	const struct log_position *start = &g->rec.handover.start;

#ifdef HANDOVER_BREAK_SHORT /* the simulator's self-test must notice */
	return false;
#endif
	if (g->rec.state != STATE_FENCING || !p->is_rolled_back || p->r.position >= start->position)
		return false;
	if (p->r.timeline <= start->timeline && !view_is_ordered_boot(c, g, g->rec.primary))
		return false;
	for (int node = 0; node < c->node_count; node++) {
		if (g->marks[node].high.timeline > start->timeline)
			return false;
		if (node == g->rec.primary || (g->rec.instances & node_bit(node)) == 0)
			continue;
		if (g->inst[node].r.timeline > start->timeline || (node != origin_of(g) && !view_is_detached(c, g, node)))
			return false;
	}
	return true;
}

void handover_begin(const struct ctl *c, const struct group *g, bool is_clean, struct group_record *next)
{
	const struct instance_report *r = &g->inst[next->primary].r;
	const struct handover *last = &g->rec.handover;
	bool stays_clean = last->is_clean && (origin_of(g) != g->rec.primary || is_unpromoted(c, g));
	bool is_kept = stays_clean || (last->origin != 0 && g->inst[g->rec.primary].r.promoted_epoch < g->rec.epoch);

	if (next->primary == g->rec.primary) {
		next->handover = (struct handover){0};
		return;
	}
	next->handover.start = (struct log_position){r->timeline, r->position};
	next->handover.origin = is_kept ? last->origin : node_bit(g->rec.primary);
	next->handover.is_clean = is_clean || stays_clean;
}

void handover_note_setback(const struct ctl *c, struct group *g, const char *reason)
{
	char cause[256], *arrow;

	if (g->setback[0] != '\0')
		return;
	snprintf(cause, sizeof cause, "%s", reason);
	arrow = strstr(cause, " -> ");
	if (arrow != NULL)
		*arrow = '\0';
	reason_fill(c, g, cause, g->setback, sizeof g->setback, NULL);
}

bool handover_watch(const struct ctl *c, struct group *g, fact_set facts)
{
	bool is_serving = (facts & F_UP) != 0 && (facts & F_LEASED) != 0;

	if ((g->rec.state != STATE_PROMOTING && g->rec.state != STATE_RESTARTING) || is_serving ||
	    ((facts & F_FRESH) != 0 && (facts & (F_FAILED | F_LATE)) == 0))
		return false;
	g->failed |= node_bit(g->rec.primary);
	g->inst[g->rec.primary].failed_ms = c->now_ms;
	if (g->trouble_ms != 0)
		return false;
	g->trouble_ms = c->now_ms;
	if (g->rec.handover.origin == 0)
		return true;
	if ((facts & F_FRESH) == 0)
		handover_note_setback(c, g, "{primary} became unreachable during its promotion");
	else if ((facts & F_FAILED) != 0)
		handover_note_setback(c, g, "{primary} cannot be promoted ({error})");
	else
		handover_note_setback(c, g, "{primary} was not promoted in time");
	return true;
}

bool handover_may_return(const struct group *g, int node)
{
#ifdef HANDOVER_BREAK_ALL /* the simulator's self-test must notice */
	return false;
#endif
	return g->rec.handover.is_clean && node == origin_of(g) && node != g->rec.primary;
}

bool handover_is_optional(const struct ctl *c, const struct group *g)
{
	int origin = origin_of(g);

	if (g->rec.state != STATE_PROMOTING || g->rec.prepare_ms == 0 || origin == NODE_NONE || !handover_may_return(g, origin))
		return false;
	return view_is_fresh(c, g, origin) && !c->nodes[origin].is_leaving && g->inst[origin].r.disk != DBD_DISK_FULL;
}

bool handover_is_final(const struct ctl *c, const struct group *g)
{
	const struct instance_report *p = &g->inst[g->rec.primary].r;

	return g->rec.state == STATE_FENCING && fence_is_released(c, g) && p->step == g->rec.step && p->verb[0] == '\0';
}

bool handover_has_caught_up(const struct ctl *c, const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;
	const struct log_position *start = &g->rec.handover.start;

#ifdef HANDOVER_BREAK_ALL
	return false;
#endif
	if (!is_unpromoted(c, g) && !has_ended_short(c, g))
		return false;
	/* A primary that does not stop proves nothing, and must not keep the synchronous replicas waiting. */
	if (g->rec.state == STATE_FENCING && c->now_ms - g->since_ms > facts_state_limit(STATE_FENCING) &&
	    !handover_is_final(c, g))
		return false;
#ifdef HANDOVER_BREAK_POSITION
	return true;
#endif
	return r->timeline == start->timeline && r->position >= start->position &&
	       r->position >= g->inst[g->rec.primary].r.position && r->replication != DBD_REPLICATION_ERRANT;
}

bool handover_is_held_down(const struct ctl *c, const struct group *g, int node)
{
	return (g->failed & node_bit(node)) != 0 && c->now_ms - g->inst[node].failed_ms < HOLD_DOWN_MS;
}

/* Only a running server is missing. */
static bool can_start(const struct ctl *c, const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;
	bool has_failed = g->rec.state == STATE_FENCING && r->step == g->rec.step && r->error[0] != '\0';

	return rank_check(c, g, node, true) == RANK_NOT_RUNNING && r->process != DBD_PROC_ABSENT && !has_failed;
}

bool handover_is_primary_lost(const struct ctl *c, const struct group *g)
{
	if (g->rec.state == STATE_STEADY)
		return !view_is_fresh(c, g, g->rec.primary);
	if (g->rec.state == STATE_RESTARTING && g->inst[g->rec.primary].is_rolled_back)
		return true;
	return g->rec.state == STATE_FENCING || g->trouble_ms != 0;
}

bool handover_starts_by_force(const struct ctl *c, const struct group *g, const struct command *cmd, int node)
{
	return cmd->kind == COMMAND_FAILOVER && cmd->is_forced && (cmd->target == NODE_NONE || cmd->target == node) &&
	       handover_is_primary_lost(c, g) && can_start(c, g, node);
}

node_set handover_forced_starts(const struct ctl *c, const struct group *g)
{
	int best = NODE_NONE;
	node_set nodes = 0;

	if (g->cmd.request_id == 0)
		return 0;
	if (g->cmd.target == NODE_NONE)
		best = rank_best(c, g, true);
#ifdef HANDOVER_BREAK_FORCE
	if (best != NODE_NONE)
		return 0;
#endif
	for (int node = 0; node < c->node_count; node++)
		if (handover_starts_by_force(c, g, &g->cmd, node) && (best == NODE_NONE || force_may_have_more(g, node, best)))
			nodes |= node_bit(node);
	return nodes;
}

/* A former primary stays stopped until it is rewound, which needs the primary. If that is lost first, it may be the only
 * candidate. */
static node_set former_primaries(const struct ctl *c, const struct group *g)
{
	bool is_sync = group_is_sync(g);
	bool is_waiting = g->rec.state == (is_sync ? STATE_STEADY : STATE_PROMOTING) || g->rec.op == OP_START ||
	                  goal_is_replacing(&g->rec);
	node_set nodes = 0;

	if (!is_waiting || view_is_online(c, g->rec.primary))
		return 0;
	for (int node = 0; node < c->node_count; node++) {
		const struct instance_report *r = &g->inst[node].r;
		bool is_rejoining = strcmp(r->verb, "rewind") == 0 || strcmp(r->verb, "rebuild") == 0;

		if (r->promoted_epoch != 0 && !is_rejoining && can_start(c, g, node))
			nodes |= node_bit(node);
	}
	return is_sync ? nodes & g->rec.sync_set : nodes;
}

/* A primary that fell silent during its promotion is not the origin, but may have been promoted all the same. */
static node_set unnoticed_primaries(const struct ctl *c, const struct group *g)
{
	node_set nodes = 0;

	if (g->rec.state != STATE_FENCING && g->trouble_ms == 0)
		return 0;
	for (int node = 0; node < c->node_count; node++)
		if (node != g->rec.primary && g->inst[node].r.promoted_epoch != 0 &&
		    g->inst[node].r.timeline == timeline_newest(c, g) && reports_unpromoted(c, g))
			nodes |= node_bit(node);
	return nodes;
}

node_set handover_starts(const struct ctl *c, const struct group *g)
{
	int origin = origin_of(g);
	bool is_needed = origin != NODE_NONE && origin != g->rec.primary &&
	                 (g->rec.state == STATE_FENCING || g->trouble_ms != 0) &&
	                 (handover_may_return(g, origin) || is_unpromoted(c, g) || has_ended_short(c, g));

	return (is_needed ? node_bit(origin) : 0) | handover_forced_starts(c, g) | former_primaries(c, g) |
	       unnoticed_primaries(c, g);
}

static fact_set return_facts(const struct ctl *c, const struct group *g)
{
	int origin = origin_of(g);

	if (g->trouble_ms == 0 || origin == NODE_NONE || !handover_may_return(g, origin))
		return 0;
	if (rank_check(c, g, origin, false) == RANK_OK)
		return F_RETURNED;
	return can_start(c, g, origin) && c->now_ms - g->trouble_ms < RETURN_WAIT_MS ? F_RETURNING : 0;
}

fact_set handover_facts(const struct ctl *c, const struct group *g)
{
	node_set primary = node_bit(g->rec.primary);
	bool is_off_target = g->rec.op == OP_SWITCHOVER && g->asked_for != 0 && g->asked_for != primary;
	bool is_back = g->rec.handover.origin != 0 && g->rec.handover.origin == primary;

	return return_facts(c, g) | (is_off_target || is_back ? F_MISSED : 0) |
	       (handover_forced_starts(c, g) != 0 ? F_STARTABLE : 0);
}
