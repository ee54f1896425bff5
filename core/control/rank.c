#include "core/control/rank.h"

#include "core/config/config.h"
#include "core/control/fitness.h"
#include "core/control/handover.h"
#include "core/control/history_id.h"
#include "core/control/marks.h"
#include "core/control/objection.h"
#include "core/control/unlogged.h"
#include "core/control/upstream.h"
#include "core/control/vip.h"

#include <inttypes.h>
#include <stdio.h>

#define LONG_BACKLOG 65536 /* 64 MB, or as many transactions */

static const char *reject_text(enum rank_reject r)
{
	static const char *const texts[] = {
	        [RANK_OK] = "eligible",
	        [RANK_NO_INSTANCE] = "has no instance of the group",
	        [RANK_IS_PRIMARY] = "is the primary",
	        [RANK_MAINTENANCE] = "is in maintenance",
	        [RANK_LEAVING] = "is shutting down",
	        [RANK_NOFAILOVER] = "is tagged nofailover",
	        [RANK_UNREACHABLE] = "is not reachable",
	        [RANK_NOT_RUNNING] = "has no running server",
	        [RANK_STUCK] = "has a server that is not responding",
	        [RANK_NOT_REPLICA] = "is not running as a replica",
	        [RANK_NO_POSITION] = "has not reported its position",
	        [RANK_NOT_SYNC] = "is not a synchronous replica and may lack acknowledged commits",
	        [RANK_NOSYNC] = "is tagged nosync and may lack acknowledged commits",
	        [RANK_NO_SYNC_SET] = "no replica is confirmed synchronous",
	        [RANK_DELAYED] = "is a delayed replica",
	        [RANK_FAILED] = "failed to come up as the primary a moment ago",
	        [RANK_NO_VIP] = "cannot serve the VIP",
	        [RANK_UNFIT] = "is unfit to take over",
	        [RANK_FAULT] = "has an unusable copy",
	        [RANK_HISTORY] = "has data of another history",
	        [RANK_REBOOTED] = "rebooted with an unflushed relay log and may lack acknowledged commits",
	        [RANK_ROLLED_BACK] = "lacks data that it had stored (disk rolled back, or still replaying)",
	        [RANK_UNLOGGED] = "may lack commits that the primary made without its binary log",
	        [RANK_TIMELINE] = "is on a diverged timeline",
	        [RANK_BEHIND] = "is too far behind",
	};

	return texts[r];
}

int rank_compare_position(const struct instance_report *a, const struct instance_report *b)
{
	if (a->timeline != b->timeline)
		return a->timeline < b->timeline ? -1 : 1;
	if (a->position != b->position)
		return a->position < b->position ? -1 : 1;
	return 0;
}

bool rank_is_delayed(const struct group *g, int node)
{
	return g->rec.tags.delay[node][0] != '\0';
}

bool rank_is_working(const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;

	return r->process == DBD_PROC_RUNNING && r->probe_age_ms <= STUCK_PROBE_MS;
}

static bool is_unusable(const struct instance_report *r)
{
#ifdef RANK_BREAK_FAULT /* the simulator's self-test must notice */
	return false;
#endif
	return fault_voids_position(r->fault);
}

bool rank_is_reliable(const struct group *g, int node)
{
	if (g->inst[node].r.may_lack_commits)
		return false;
	return !is_unusable(&g->inst[node].r) && !history_id_is_other(g, node) && !marks_is_behind(g, node);
}

/* Bytes that the primary had written when it was heard last, and node lacks; -1: not known. */
static int64_t lag_of(const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;

	if (g->written == 0 || (r->timeline != g->written_timeline && r->position >= g->written))
		return -1;
	return r->position < g->written ? (int64_t)(g->written - r->position) : 0;
}

static bool is_behind(const struct group *g, int node)
{
	int64_t lag = lag_of(g, node);

	return g->rec.max_lag != 0 && (lag < 0 || (uint64_t)lag > g->rec.max_lag);
}

/* Everybody else has stopped receiving before a failover's choice is made. A switchover's target has all that there is of the
 * old timeline, and may receive the record of its end after its last report: nobody has more. */
struct fork_point rank_fork(const struct group *g)
{
	const struct instance_report *r = &g->inst[g->rec.primary].r;

	return (struct fork_point){r->timeline, r->is_detached ? r->position : UINT64_MAX};
}

/* It lacks a whole timeline, or went on with one where the group left it. Who has received nothing of the newest one yet, or
 * does not say so yet, is behind and no more. */
static bool is_astray(const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;
	const struct fork_point *f = &g->rec.fork;

	if (f->timeline == 0)
		return false;
	return r->timeline < f->timeline || (r->timeline == f->timeline && r->position > f->position);
}

bool rank_has_caught_up(const struct ctl *c, const struct group *g, int node)
{
	return handover_has_caught_up(c, g, node) && !is_astray(g, node);
}

const char *rank_lag_text(const struct group *g, int64_t n, char *buf, size_t size)
{
	if (engine_of(g->rec.engine)->counts_transactions)
		snprintf(buf, size, "%" PRId64 " transaction%s", n, n == 1 ? "" : "s");
	else if (n < 1024)
		snprintf(buf, size, "%" PRId64 " bytes", n);
	else if (n < INT64_C(10) * 1024 * 1024)
		snprintf(buf, size, "%" PRId64 " kB", n >> 10);
	else
		snprintf(buf, size, "%" PRId64 " MB", n >> 20);
	return buf;
}

char *rank_describe(const struct ctl *c, const struct group *g, int node, enum rank_reject why, char *buf, size_t size)
{
	char lag[40], max[40], unfit[FITNESS_TEXT_SIZE];

	if (why == RANK_NO_VIP && !vip_can_serve(c, g, node, buf, size))
		return buf;
	if (why == RANK_FAULT)
		snprintf(buf, size, "%s %s: %s", view_node_name(c, node), reject_text(why), g->inst[node].r.fault_text);
	else if (why == RANK_UNFIT)
		snprintf(buf, size, "%s %s: %s", view_node_name(c, node), reject_text(why),
		         fitness_explain(c, g, node, UNFIT_ANY, unfit));
	else if (why == RANK_NO_SYNC_SET)
		snprintf(buf, size, "%s", reject_text(why));
	else if (why != RANK_BEHIND)
		snprintf(buf, size, "%s %s", view_node_name(c, node), reject_text(why));
	else if (lag_of(g, node) < 0)
		snprintf(buf, size, "the lag of %s is unknown, and max_lag is set", view_node_name(c, node));
	else
		snprintf(buf, size, "%s is %s behind, max_lag is %s", view_node_name(c, node),
		         rank_lag_text(g, lag_of(g, node), lag, sizeof lag),
		         rank_lag_text(g, (int64_t)g->rec.max_lag, max, sizeof max));
	return buf;
}

static enum rank_reject check_server(const struct ctl *c, const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;

	if (!view_is_fresh(c, g, node) || !view_is_online(c, node) || !g->inst[node].is_known)
		return RANK_UNREACHABLE;
	if (is_unusable(r))
		return RANK_FAULT;
	if (history_id_is_other(g, node))
		return RANK_HISTORY;
	if (r->process != DBD_PROC_RUNNING)
		return RANK_NOT_RUNNING;
	if (!rank_is_working(g, node))
		return RANK_STUCK;
	if (r->role != DBD_ROLE_REPLICA)
		return RANK_NOT_REPLICA;
	if (r->position == 0)
		return RANK_NO_POSITION;
	return RANK_OK;
}

/* The primary serves its clients, or would after a restart in place. */
static bool can_keep_primary(const struct ctl *c, const struct group *g)
{
	int primary = g->rec.primary;

	if (g->rec.state != STATE_STEADY || !view_is_fresh(c, g, primary) || !view_is_online(c, primary) ||
	    g->inst[primary].is_rolled_back || !vip_can_serve(c, g, primary, NULL, 0))
		return false;
	return g->inst[primary].r.process == DBD_PROC_STOPPED || (rank_is_working(g, primary) && g->inst[primary].r.is_leased);
}

/* An unfit replica is passed over only for a primary that serves, or has stopped and has not failed to restart. */
static bool is_primary_preferred(const struct ctl *c, const struct group *g)
{
	int primary = g->rec.primary;

	if (primary == NODE_NONE || g->inst[primary].r.disk != DBD_DISK_FINE || c->nodes[primary].is_leaving)
		return false;
	if (g->rec.state != STATE_FENCING)
		return can_keep_primary(c, g);
	return fence_is_released(c, g) && view_is_online(c, primary) && g->inst[primary].r.process == DBD_PROC_STOPPED &&
	       !g->inst[primary].is_rolled_back && g->failed == 0 && g->rec.handover.origin == 0;
}

/* Promise 2: only a member of the committed set can hold every acknowledged commit, unless the primary has not come up. */
static enum rank_reject check_membership(const struct ctl *c, const struct group *g, int node)
{
	if (rank_has_caught_up(c, g, node))
		return RANK_OK;
	if (g->inst[node].r.may_lack_commits)
		return RANK_REBOOTED;
	if ((g->rec.sync_set & node_bit(node)) != 0 || (g->rec.sync_set != 0 && handover_may_return(g, node)))
		return RANK_OK;
	if ((g->rec.tags.nosync & node_bit(node)) != 0)
		return RANK_NOSYNC;
	return g->rec.sync_set == 0 ? RANK_NO_SYNC_SET : RANK_NOT_SYNC;
}

enum rank_reject rank_check(const struct ctl *c, const struct group *g, int node, bool is_forced)
{
	bool is_sync = group_is_sync(g), may_return = handover_may_return(g, node);
	enum rank_reject why;

	if ((g->rec.instances & node_bit(node)) == 0)
		return RANK_NO_INSTANCE;
	if (node == g->rec.primary)
		return RANK_IS_PRIMARY;
	if (c->nodes[node].id.is_maintenance && !may_return && !(is_forced && handover_is_primary_lost(c, g)))
		return RANK_MAINTENANCE;
	if (c->nodes[node].is_leaving)
		return RANK_LEAVING;
	if ((g->rec.tags.nofailover & node_bit(node)) != 0 && !may_return)
		return RANK_NOFAILOVER;
	if (rank_is_delayed(g, node))
		return RANK_DELAYED;
	why = is_sync && !is_forced ? check_membership(c, g, node) : RANK_OK;
	if (why == RANK_OK)
		why = check_server(c, g, node);
	if (why == RANK_OK && !is_forced && unlogged_is_missing_on(g, node))
		return RANK_UNLOGGED;
	if (why == RANK_OK && !is_forced && handover_is_held_down(c, g, node))
		return RANK_FAILED;
	if (why == RANK_OK && !is_forced && marks_is_behind(g, node))
		return RANK_ROLLED_BACK;
	if (why == RANK_OK && !is_forced && vip_bars_switchover(c, g, node) && can_keep_primary(c, g))
		return RANK_NO_VIP;
	if (why == RANK_OK && !is_forced && (fitness_of(c, g, node) & ~UNFIT_INCOMPLETE) != 0 && is_primary_preferred(c, g))
		return RANK_UNFIT;
	if (why != RANK_OK || is_sync || is_forced)
		return why;
	/* After a stop, the primary's host may only be the last to boot. That is no reason to lose commits. */
	if (g->rec.op == OP_START && g->rec.halted_from == STATE_STEADY && g->rec.handover.origin == 0 &&
	    g->inst[node].r.position < g->marks[g->rec.primary].high.position)
		return RANK_NOT_SYNC;
	return is_astray(g, node) ? RANK_TIMELINE : is_behind(g, node) ? RANK_BEHIND : RANK_OK;
}

bool rank_may_succeed(const struct ctl *c, const struct group *g, int node)
{
	return rank_check(c, g, node, group_is_sync(g) && g->rec.sync_set == 0) == RANK_OK;
}

bool rank_is_emergency(const struct ctl *c, const struct group *g)
{
	int primary = g->rec.primary;

	if (primary == NODE_NONE)
		return false;
	return c->nodes[primary].is_leaving || g->inst[primary].r.disk == DBD_DISK_FULL || vip_is_out(c, g) ||
	       (g->rec.state == STATE_CHECKPOINT && g->rec.prepare_ms == 0);
}

/* The reasons for which a switchover is refused or abandoned now. */
static unfit_set switchover_bars(const struct ctl *c, const struct group *g, int node)
{
	if (rank_is_emergency(c, g) || g->rec.state == STATE_STOPPING)
		return UNFIT_AS_PRIMARY;
	return fitness_awaits_slots(c, g, node) ? ~UNFIT_BIT(UNFIT_SLOT) : UNFIT_ANY;
}

enum rank_reject rank_check_target(const struct ctl *c, const struct group *g, int node)
{
	enum rank_reject why = rank_check(c, g, node, true);

	if (why == RANK_OK && vip_bars_switchover(c, g, node))
		return RANK_NO_VIP;
	if (why == RANK_OK && (fitness_of(c, g, node) & switchover_bars(c, g, node)) != 0)
		return RANK_UNFIT;
	return why;
}

static bool has_broken_applier(const struct group *g, int node)
{
	enum dbd_replication state = g->inst[node].r.replication;

	return state == DBD_REPLICATION_ERRANT || state == DBD_REPLICATION_APPLIER_STOPPED;
}

bool rank_can_confirm(const struct group *g, int node)
{
	return !history_id_is_other(g, node) && g->inst[node].r.fault == DBD_FAULT_NONE && !has_broken_applier(g, node);
}

bool rank_may_sync(const struct ctl *c, const struct group *g, int node)
{
	return (g->rec.instances & node_bit(node)) != 0 && !c->nodes[node].id.is_maintenance && !rank_is_delayed(g, node) &&
	       ((g->rec.tags.nofailover | g->rec.tags.nosync) & node_bit(node)) == 0 && rank_can_confirm(g, node);
}

/* It would be a primary minutes later: what it has received is replayed first. */
static bool has_backlog(const struct group *g, int node)
{
	return g->inst[node].r.backlog >= LONG_BACKLOG || fitness_is_busy(g, node);
}

/* Is node to be preferred to best? */
static bool is_better(const struct ctl *c, const struct group *g, bool is_forced, int node, int best)
{
	int order = rank_compare_position(&g->inst[node].r, &g->inst[best].r);
	enum dbd_disk disk = g->inst[node].r.disk, best_disk = g->inst[best].r.disk;
	const int *priority = g->rec.tags.priority;
	unfit_set unfit = fitness_of(c, g, node), best_unfit = fitness_of(c, g, best);

	if (disk != best_disk && (order == 0 || is_forced || !group_is_sync(g)))
		return disk < best_disk;
	/* Other unfit replicas are promoted for the data that only they have. */
	if (!is_forced && !group_is_sync(g) && ((unfit & UNFIT_AS_PRIMARY) != 0) != ((best_unfit & UNFIT_AS_PRIMARY) != 0))
		return (best_unfit & UNFIT_AS_PRIMARY) != 0;
	if (order != 0)
		return order > 0;
	if (handover_may_return(g, node) || handover_may_return(g, best))
		return handover_may_return(g, node);
	if (c->nodes[node].id.is_maintenance != c->nodes[best].id.is_maintenance)
		return c->nodes[best].id.is_maintenance;
	if (((node_bit(node) | node_bit(best)) & g->failed) != 0)
		return g->inst[node].failed_ms < g->inst[best].failed_ms;
	if (g->inst[node].unserved.is_stuttering != g->inst[best].unserved.is_stuttering)
		return g->inst[best].unserved.is_stuttering;
	if (unfit != best_unfit)
		return unfit < best_unfit;
	if (g->inst[node].r.defects.count != g->inst[best].r.defects.count)
		return g->inst[node].r.defects.count < g->inst[best].r.defects.count;
	if (vip_can_serve(c, g, node, NULL, 0) != vip_can_serve(c, g, best, NULL, 0))
		return vip_can_serve(c, g, node, NULL, 0);
	if (c->nodes[node].is_store_diverged != c->nodes[best].is_store_diverged)
		return c->nodes[best].is_store_diverged;
	if (has_backlog(g, node) != has_backlog(g, best))
		return has_backlog(g, best);
	return priority[node] != priority[best] ? priority[node] > priority[best] : node == c->self;
}

static bool is_asked_for(const struct ctl *c, const struct group *g, bool is_forced, int best)
{
	int node = g->cmd.target;

	if (g->cmd.request_id == 0 || g->cmd.kind != COMMAND_FAILOVER || node == NODE_NONE || best == NODE_NONE)
		return false;
	return rank_check(c, g, node, is_forced) == RANK_OK &&
	       (is_forced || !group_is_sync(g) || rank_compare_position(&g->inst[node].r, &g->inst[best].r) == 0);
}

int rank_best(const struct ctl *c, const struct group *g, bool is_forced)
{
	int best = NODE_NONE, node;

	for (node = 0; node < c->node_count; node++) {
		if (rank_check(c, g, node, is_forced) != RANK_OK)
			continue;
		if (best == NODE_NONE || is_better(c, g, is_forced, node, best))
			best = node;
	}
	return is_asked_for(c, g, is_forced, best) ? g->cmd.target : best;
}

/* Lower is better. */
static int drawback_of(const struct ctl *c, const struct group *g, int node)
{
	int drawback = rank_check_target(c, g, node) != RANK_OK;
	unsigned objections = objection_to(c, g, node);

	if (rank_is_emergency(c, g))
		objections &= ~(unsigned)OBJECTION_SETTINGS;
	drawback = 2 * drawback + (fitness_of(c, g, node) != 0);
	drawback = 3 * drawback + (int)vip_placement(c, g, node);
	drawback = 2 * drawback + (objections != 0);
	drawback = 2 * drawback + g->inst[node].unserved.is_stuttering;
	drawback = 2 * drawback + (g->inst[node].r.defects.count > 0);
	drawback = 2 * drawback + c->nodes[node].is_store_diverged;
	return 2 * drawback + fitness_is_busy(g, node);
}

int rank_target(const struct ctl *c, const struct group *g)
{
	int best = rank_best(c, g, false);

	if (best == NODE_NONE)
		best = rank_best(c, g, true);
	for (int node = 0; node < c->node_count && best != NODE_NONE && drawback_of(c, g, best) > 0; node++)
		if (rank_check(c, g, node, true) == RANK_OK && upstream_reaches(c, g, node, NODE_NONE) &&
		    g->inst[node].r.disk <= g->inst[best].r.disk && drawback_of(c, g, node) < drawback_of(c, g, best))
			best = node;
	return best;
}

node_set rank_ahead(const struct ctl *c, const struct group *g, bool is_forced)
{
	int best = rank_best(c, g, is_forced), node;
	node_set ahead = 0;

#ifdef RANK_BREAK_AHEAD /* the simulator's self-test: it must notice */
	return 0;
#endif
	for (node = 0; node < c->node_count && best != NODE_NONE; node++)
		if ((g->rec.sync_set & node_bit(node)) != 0 && view_is_detached(c, g, node) && !history_id_is_other(g, node) &&
		    rank_compare_position(&g->inst[node].r, &g->inst[best].r) > 0)
			ahead |= node_bit(node);
	return ahead;
}

const char *rank_way_out(const struct ctl *c, const struct group *g, int node, bool is_forced)
{
	bool is_able = node != NODE_NONE ? rank_check(c, g, node, true) == RANK_OK : rank_best(c, g, true) != NODE_NONE;

	for (int i = 0; i < c->node_count && !is_able && !view_is_fresh(c, g, g->rec.primary); i++)
		if (g->rec.source == SOURCE_STAGED && rank_check(c, g, i, true) == RANK_HISTORY)
			return g->rec.goal.origin == COPY_UPGRADED
			               ? "; bring the primary's host back, or use `group restore --undo`"
			               : "; bring the primary's host back, or use `group restore`";
	if (g->rec.has_backups && !view_is_fresh(c, g, g->rec.primary) && node == NODE_NONE && !is_able)
		return "; bring the primary's host back, or use `group restore`";
	if (!is_able || is_forced)
		return "";
	if (g->rec.has_backups && !view_is_fresh(c, g, g->rec.primary))
		return "; bring the primary's host back, or risk data loss with `group restore` or `group failover --force`";
	if (g->rec.has_backups && g->inst[g->rec.primary].r.process != DBD_PROC_RUNNING)
		return "; use `group restore` or `group failover --force` to accept possible data loss";
	if (!view_is_fresh(c, g, g->rec.primary))
		return "; bring the primary's host back, or use `group failover --force` to accept possible data loss";
	return "; use `group failover --force` to accept possible data loss";
}

char *rank_explain(const struct ctl *c, const struct group *g, bool is_forced, char *buf, size_t size)
{
	size_t len = 0;
	bool is_unknown = false;
	char text[160];
	int node;

	buf[0] = '\0';
	for (node = 0; node < c->node_count && len < size; node++) {
		enum rank_reject why = rank_check(c, g, node, is_forced);

		is_unknown = is_unknown || why == RANK_NO_SYNC_SET;
		if (why == RANK_NO_SYNC_SET || why == RANK_NO_INSTANCE || why == RANK_IS_PRIMARY || why == RANK_OK)
			continue;
		len += (size_t)snprintf(buf + len, size - len, "%s%s", len > 0 ? "; " : "",
		                        rank_describe(c, g, node, why, text, sizeof text));
	}
	if (is_unknown && len < size)
		len += (size_t)snprintf(buf + len, size - len, "%s%s", len > 0 ? "; " : "", reject_text(RANK_NO_SYNC_SET));
	if (len == 0)
		snprintf(buf, size, "there is no other instance");
	else if (len < size)
		snprintf(buf + len, size - len, "%s", rank_way_out(c, g, NODE_NONE, is_forced));
	return buf;
}
