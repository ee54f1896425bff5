#include "core/control/facts.h"

#include "core/config/config.h"
#include "core/control/fitness.h"
#include "core/control/force.h"
#include "core/control/handover.h"
#include "core/control/objection.h"
#include "core/control/rank.h"
#include "core/control/reboot.h"
#include "core/control/stall.h"
#include "core/control/standby_loss.h"
#include "core/control/unlogged.h"
#include "core/control/unserved.h"
#include "core/control/upstream.h"
#include "core/control/vip.h"

#include <assert.h>
#include <string.h>

const char *fact_words(enum fact_index i)
{
	static const char *const words[] = {
#define X(bit, text) text,
	        FACTS(X)
#undef X
	};

	return words[i];
}

int64_t facts_state_limit(enum group_state s)
{
	static const int64_t limits[STATE_COUNT] = {
	        [STATE_CREATING] = 120000, [STATE_RESTARTING] = 15000, [STATE_FENCING] = 10000,
	        [STATE_PROMOTING] = 20000, [STATE_CHECKPOINT] = 60000, [STATE_STOPPING] = FAST_STOP_MS + 5000,
	        [STATE_HALTING] = 300000,
	};

	return limits[s] > 0 ? limits[s] : INT64_MAX;
}

static fact_set when(bool is_true, fact_set bit)
{
	return is_true ? bit : 0;
}

/* A report that follows from the order now in force: the node has taken this step. */
static bool took_step(const struct group *g, int node)
{
	return g->inst[node].is_known && g->inst[node].r.step == g->rec.step;
}

bool facts_is_up(const struct group *g)
{
	const struct instance_report *r = &g->inst[g->rec.primary].r;

	if (r->process != DBD_PROC_RUNNING || r->role != DBD_ROLE_PRIMARY || r->promoted_epoch != g->rec.epoch ||
	    r->is_suspended)
		return false;
	/* A restart keeps the epoch, and a new controller may hold a report from before the server stopped. */
	return g->rec.state != STATE_RESTARTING || took_step(g, g->rec.primary);
}

/* What was received is replayed before a replica becomes a primary, and a crashed primary recovers: an order that was not
 * carried out in time meanwhile has not failed. */
static bool is_replaying(const struct ctl *c, const struct group *g)
{
	const struct view_instance *v = &g->inst[g->rec.primary];

	if (g->rec.state == STATE_RESTARTING)
		return v->r.process == DBD_PROC_STARTING;
	if (g->rec.state != STATE_PROMOTING || v->r.backlog == 0)
		return false;
	return v->r.is_progressing || c->now_ms - v->replayed_ms <= REPLAY_FRESH_MS;
}

/* A start that has failed before is not expected to work. */
static bool is_replica_starting(const struct ctl *c, const struct group *g)
{
	for (int node = 0; node < c->node_count; node++)
		if (node != g->rec.primary && view_is_fresh(c, g, node) && g->inst[node].is_known &&
		    g->inst[node].r.process == DBD_PROC_STARTING && g->inst[node].r.error[0] == '\0')
			return true;
	return false;
}

static fact_set primary_facts(const struct ctl *c, const struct group *g)
{
	const struct view_instance *v;
	const struct instance_report *r;
	fact_set f = 0;
	bool is_up;

	if (g->rec.primary == NODE_NONE)
		return 0;
	v = &g->inst[g->rec.primary];
	r = &v->r;
	f |= when(v->is_known, F_KNOWN);
	if (!view_is_fresh(c, g, g->rec.primary))
		return f;
	f |= F_FRESH;
	if (!v->is_known)
		return f;
	is_up = facts_is_up(g);
	f |= when(is_up, F_UP);
	f |= when(r->process == DBD_PROC_ABSENT && g->rec.epoch < g->rec.restored_epoch, F_DATA_MISSING);
	f |= when(r->is_leased && r->lease_epoch == g->rec.epoch, F_LEASED);
	f |= when(r->process == DBD_PROC_STOPPED || r->process == DBD_PROC_ABSENT, F_DOWN);
	f |= when(r->is_suspended, F_SUSPENDED);
	f |= when(r->tenure != 0 && r->tenure != g->rec.resumed && r->promoted_epoch == g->rec.epoch, F_RESUMABLE);
	f |= when(r->is_lease_expired, F_EXPIRED);
	f |= when(r->is_restarting, F_RESTART_ASKED);
	f |= when(fence_is_released(c, g), F_FENCED);
	f |= when(r->fault == DBD_FAULT_RESET, F_RESET);
	f |= when(v->is_rolled_back, F_ROLLED_BACK);
	f |= when(v->is_rolled_back && force_keeps_primary(c, g), F_PRIMARY_BEST);
	f |= when(reboot_awaited(c, g) != 0, F_COMPARING);
	/* Disks may fill together. Each replica measures its own once more before the primary moves there. */
	f |= when(r->disk == DBD_DISK_FULL && (g->rec.state != STATE_STEADY || c->now_ms - v->full_ms > DISK_STALL_MS), F_FULL);
	f |= when(r->disk == DBD_DISK_FULL && r->disk_error[0] != '\0', F_DISK_FAILS);
	f |= when(r->process == DBD_PROC_STOPPED && r->is_clean && took_step(g, g->rec.primary), F_STOPPED_CLEAN);
	/* The checkpoint only shortens the stop. A disk that makes it fail is the reason to leave. */
	f |= when((r->is_checkpointed || (r->disk == DBD_DISK_FULL && r->error[0] != '\0')) && took_step(g, g->rec.primary),
	          F_CHECKPOINTED);
	f |= when(took_step(g, g->rec.primary) && !is_up && r->verb[0] == '\0' && r->error[0] != '\0' && !is_replaying(c, g),
	          F_FAILED);
	return f;
}

/* Its node is reachable and its server works, or nothing is known of it yet. One that hangs is not waited for, nor is one whose
 * answer proves nothing. */
static bool can_detach(const struct ctl *c, const struct group *g, int node)
{
	if (view_is_detached(c, g, node) && !rank_is_reliable(g, node))
		return false;
	return view_is_fresh(c, g, node) && (!g->inst[node].is_known || rank_is_working(g, node));
}

/* The best candidate while a handover is in progress, else NODE_NONE. Only then can it be outside the committed set. */
static int best_in_handover(const struct ctl *c, const struct group *g)
{
	return g->rec.handover.origin != 0 ? rank_best(c, g, false) : NODE_NONE;
}

/* Promise 2: when enough members of the committed set are detached nobody can acknowledge for the old primary any more, and the
 * most advanced of them has everything that was ever acknowledged (sync_plan.h). Whoever can be asked is asked. */
static bool is_safe(const struct ctl *c, const struct group *g)
{
	struct quorum committed = {g->rec.sync_set, g->rec.sync_need};
	int node, asked = 0, best = best_in_handover(c, g);

	if (best != NODE_NONE && !view_is_detached(c, g, best))
		return false;
	/* Nothing was acknowledged in this epoch, and nothing can be any more. */
	if (best != NODE_NONE && handover_is_final(c, g) && rank_has_caught_up(c, g, best))
		return true;
	if (best != NODE_NONE && (g->rec.sync_set & node_bit(best)) == 0 && !handover_may_return(g, best))
		return false;
	if (g->rec.sync_set == 0)
		return false;
	for (node = 0; node < c->node_count; node++) {
		if ((g->rec.sync_set & node_bit(node)) == 0)
			continue;
		if (view_is_detached(c, g, node) && rank_is_reliable(g, node))
			asked++;
		else if (can_detach(c, g, node))
			return false;
	}
	return asked >= sync_ask_count(&committed);
}

/* Too many members of the committed set cannot detach and tell. */
static bool is_missing(const struct ctl *c, const struct group *g)
{
	struct quorum committed = {g->rec.sync_set, g->rec.sync_need};
	int node, left = 0, best = best_in_handover(c, g);

	if (best != NODE_NONE && rank_has_caught_up(c, g, best))
		return false;
	for (node = 0; node < c->node_count; node++)
		left += (g->rec.sync_set & node_bit(node)) != 0 && can_detach(c, g, node);
	return g->rec.sync_set != 0 && left < sync_ask_count(&committed);
}

/* A failover would only end in another restart of the primary, whose recovery would then begin again. */
static bool is_failover_futile(const struct ctl *c, const struct group *g)
{
	int best = rank_best(c, g, false);

	if (!group_is_sync(g) || best == NODE_NONE || (g->cmd.request_id != 0 && g->cmd.is_forced))
		return false;
	for (int node = 0; node < c->node_count; node++)
		if ((g->rec.sync_set & node_bit(node)) != 0 && can_detach(c, g, node) &&
		    rank_check(c, g, node, false) != RANK_OK && rank_compare_position(&g->inst[node].r, &g->inst[best].r) > 0)
			return true;
	return is_missing(c, g);
}

/* Progress never delays a failover that can succeed, unless that could lose commits because of a switchover. */
static bool awaits_progress(const struct ctl *c, const struct group *g)
{
	if (view_is_switching_back(g) && g->rec.sync_set == 0)
		return true;
	if (g->rec.state == STATE_RESTARTING)
		return is_failover_futile(c, g);
	if (g->rec.state == STATE_CHECKPOINT)
		return rank_is_working(g, g->rec.primary);
	return g->rec.state != STATE_FENCING && g->rec.primary != NODE_NONE;
}

/* Replay takes as long as it takes. So does the recovery of a replica, if the only alternative is to accept a loss. */
bool facts_is_late(const struct ctl *c, const struct group *g)
{
	int64_t since = g->since_ms;

	if ((g->rec.state == STATE_FENCING || g->rec.state == STATE_RESTARTING) && g->inst[g->rec.primary].is_rolled_back &&
	    is_replica_starting(c, g))
		return false;
	if (g->rec.state == STATE_PROMOTING && g->inst[g->rec.primary].replayed_ms > since)
		since = g->inst[g->rec.primary].replayed_ms;
	if (g->rec.state == STATE_STOPPING)
		since += g->rec.drain_limit_ms;
	if (awaits_progress(c, g) && g->inst[g->rec.primary].progress_ms > since)
		since = g->inst[g->rec.primary].progress_ms;
	return disturbance_elapsed_ms(&c->disturbance, since, c->now_ms) > facts_state_limit(g->rec.state);
}

static bool is_collected(const struct ctl *c, const struct group *g)
{
	int node, found = 0;

	for (node = 0; node < c->node_count; node++) {
		if (node == g->rec.primary || (g->rec.instances & node_bit(node)) == 0 || !view_is_fresh(c, g, node))
			continue;
		if (!rank_is_working(g, node) || rank_is_delayed(g, node))
			continue;
		if (c->nodes[node].id.is_maintenance && !g->cmd.is_forced)
			continue;
		if (!view_is_detached(c, g, node))
			return false;
		found++;
	}
	return found > 0 && handover_forced_starts(c, g) == 0;
}

static bool is_streamed(const struct ctl *c, const struct group *g)
{
	int node;

	for (node = 0; node < c->node_count; node++) {
		const struct view_instance *v = &g->inst[node];

		if (node == g->rec.primary || !v->is_known || !view_is_fresh(c, g, node))
			continue;
		if (v->r.is_receiving && v->r.upstream == g->rec.primary && v->r.received_age_ms >= 0 &&
		    v->r.received_age_ms + (c->now_ms - v->seen_ms) < STREAMING_FRESH_MS)
			return true;
	}
	return false;
}

bool facts_is_planned(const struct ctl *c, const struct group *g, int64_t late_ms)
{
	return g->rec.planned_ms != 0 && c->now_ms + c->wall_ahead_ms >= g->rec.planned_ms + late_ms;
}

int facts_target(const struct ctl *c, const struct group *g)
{
	if (g->rec.target != NODE_NONE)
		return g->rec.target;
	if (g->cmd.request_id != 0 && g->cmd.target != NODE_NONE)
		return g->cmd.target;
	if (g->cmd.request_id == 0 && facts_is_planned(c, g, 0) && g->rec.planned_target != NODE_NONE)
		return g->rec.planned_target;
	return rank_target(c, g);
}

static fact_set target_facts(const struct ctl *c, const struct group *g)
{
	int target = facts_target(c, g);
	const struct instance_report *t, *p;
	fact_set f = 0;

	/* The synchronous set is not asked: the target is promoted only when it has everything the stopped primary has. */
	if (target == NODE_NONE || g->rec.primary == NODE_NONE || rank_check_target(c, g, target) != RANK_OK)
		return when(g->rec.target != NODE_NONE, F_TARGET_LOST);
	t = &g->inst[target].r;
	p = &g->inst[g->rec.primary].r;
	f |= when(upstream_reaches(c, g, target, NODE_NONE), F_TARGET_READY);
	f |= when(vip_is_out(c, g) && vip_may_move(c, g, target, NULL, 0), F_VIP_MOVABLE);
	f |= when(objection_applies(c, g) && objection_to(c, g, target) != 0, F_OBJECTION);
	f |= when(fitness_delays_switchover(c, g), F_TARGET_BUSY);
	f |= when(fitness_can_relieve(c, g, target) && c->now_ms - g->since_ms >= UPKEEP_PAUSE_MS, F_RELIEF);
	/* The stopped primary's position is where its shutdown record begins: whoever has that much has every commit. */
	f |= when(p->process == DBD_PROC_STOPPED && p->is_clean && p->position > 0 && t->position >= p->position,
	          F_TARGET_HAS_ALL);
	f |= when(p->process == DBD_PROC_STOPPED && p->verb[0] == '\0' && !t->is_receiving, F_STREAM_ENDED);
	return f;
}

static fact_set command_facts(const struct group *g)
{
	fact_set f = 0;

	if (g->cmd.request_id == 0)
		return 0;
	f |= when(g->cmd.kind == COMMAND_SWITCHOVER, F_SWITCHOVER_ASKED);
	f |= when(g->cmd.kind == COMMAND_FAILOVER, F_FAILOVER_ASKED);
	f |= when(g->cmd.kind == COMMAND_PAUSE, F_PAUSE_ASKED);
	f |= when(g->cmd.kind == COMMAND_RESUME, F_RESUME_ASKED);
	f |= when(g->cmd.is_forced, F_FORCED);
	return f;
}

/* Its host or its link to the primary is gone: silent, and the primary gets nothing to it any more. The server itself notices
 * seconds later only, and commits would wait for so long. */
static bool is_lost(const struct ctl *c, const struct group *g, int node)
{
	bool is_heard = view_is_fresh(c, g, node) && (c->nodes[g->rec.primary].hears & node_bit(node)) != 0;

	return !is_heard && c->now_ms - g->inst[node].moved_ms > c->profile->silence_ms;
}

/* One that pauses for a moment counts, so that a hiccup costs no change of the synchronous set. */
static bool is_streaming(const struct ctl *c, const struct group *g, int node)
{
	return g->inst[node].streamed_ms > 0 && c->now_ms - g->inst[node].streamed_ms <= c->profile->silence_ms &&
	       !is_lost(c, g, node) && !stall_is_unconfirmed(c, g, node);
}

/* The alternative to these replicas is that nothing commits, so maintenance or a stutter does not rule one out. */
static node_set last_resort_sync(const struct ctl *c, const struct group *g)
{
	node_set s = standby_loss_eligible(&g->rec);

	for (int node = 0; node < c->node_count; node++)
		if (!is_streaming(c, g, node) || !rank_can_confirm(g, node) || stall_is_catching_up(g, node))
			s &= ~node_bit(node);
	return s;
}

/* Standbys that stream and live. A new member must have nearly caught up. */
static node_set desired_sync(const struct ctl *c, const struct group *g)
{
	node_set s = 0, members = g->rec.sync_set | g->sync_wanted.of;
	int node;

	if (!g->rec.is_sync) /* it was, and its set is being given up */
		return 0;
	for (node = 0; node < c->node_count; node++) {
		if (node == g->rec.primary || !rank_may_sync(c, g, node) || upstream_choice(c, g, node) != g->rec.primary)
			continue;
		if (unserved_holds_back(c, g, node))
			continue;
		if (is_streaming(c, g, node) && ((members & node_bit(node)) != 0 || !stall_is_catching_up(g, node)))
			s |= node_bit(node);
		if (stall_awaits_replica(c, g, node))
			s |= members & node_bit(node);
	}
	if (s == 0 && standby_loss_blocks(&g->rec))
		s = last_resort_sync(c, g);
	return fitness_choose_sync(c, g, s);
}

/* A MariaDB or MySQL primary has to ask its replica, which a firewall may prevent. Then the replica's own report counts. */
static uint64_t flushed_of(const struct ctl *c, const struct group *g, const struct standby_report *s)
{
	const struct instance_report *r;

	if (s->flushed != 0 || !engine_of(g->rec.engine)->counts_transactions || !view_is_fresh(c, g, s->node))
		return s->flushed;
	r = &g->inst[s->node].r;
	if (r->step != g->rec.step || !r->is_receiving || r->is_async || r->upstream != g->rec.primary)
		return 0;
	return r->position;
}

static int count_caught_up(const struct ctl *c, const struct group *g)
{
	const struct instance_report *p = &g->inst[g->rec.primary].r;
	int i, count = 0;

	for (i = 0; i < p->standby_count && p->sync_since > 0; i++) {
		const struct standby_report *s = &p->standbys[i];
		const struct instance_report *r;

		if (!s->is_streaming || (node_bit(s->node) & p->sync_members) == 0)
			continue;
		r = &g->inst[s->node].r;
		/* A new member begins to flush a moment after commits begin to wait for it. */
		if (!r->is_unflushed || r->is_flush_relaxed)
			count += flushed_of(c, g, s) >= p->sync_since;
		else if (!r->is_async)
			return 0;
	}
	return count;
}

/* Policy block: no client shall be told of a commit that no standby has. The committed set stays as it is, so whoever of it
 * comes back can also take over. Where none is known, as after a failover to the last one, whoever comes first will do. */
static struct quorum quorum_without_standbys(const struct group *g)
{
	node_set others = standby_loss_eligible(&g->rec);

	if (others == 0) /* an explicit policy outranks the tags */
		others = g->rec.instances & ~node_bit(g->rec.primary);
	/* After a restore of the store the replicas have yet to join. Until then the primary waits for its own name. */
	if (others == 0 && g->rec.restored_epoch != 0 && g->rec.epoch <= g->rec.restored_epoch)
		others = node_bit(g->rec.primary);
	if (!g->rec.is_sync || !standby_loss_blocks(&g->rec) || others == 0)
		return (struct quorum){0, 0};
	return g->rec.sync_set != 0 ? (struct quorum){g->rec.sync_set, g->rec.sync_need} : (struct quorum){others, 1};
}

struct quorum facts_sync_quorum(const struct group *g, node_set of)
{
	int want = g->rec.sync_count > 1 ? g->rec.sync_count : 1, there = node_set_count(of);

	if (there == 0)
		return quorum_without_standbys(g);
	return (struct quorum){of, want < there ? want : there};
}

struct sync_step facts_sync_step(const struct ctl *c, const struct group *g)
{
	const struct instance_report *p = &g->inst[g->rec.primary].r;
	struct sync_input in = {
	        .committed = {g->rec.sync_set, g->rec.sync_need},
	        .told = {p->sync_members, p->sync_count},
	        .desired = facts_sync_quorum(g, desired_sync(c, g)),
	        .is_settled = g->sync_seen_ms > 0 && c->now_ms - g->sync_seen_ms >= SYNC_SETTLE_MS,
	        .caught_up = count_caught_up(c, g),
	};

#ifndef SYNC_BREAK_DURABLE /* the simulator's self-test must notice */
	/* Such a server acknowledges commits like one that waits for nobody. */
	if (p->fault == DBD_FAULT_NOT_DURABLE)
		in.told = (struct quorum){0, 0};
#endif
	return sync_plan(&in);
}

/* The server asks for more standbys than stream. */
static bool is_held(const struct ctl *c, const struct group *g)
{
	const struct instance_report *p = &g->inst[g->rec.primary].r;
	int node, there = 0;

	for (node = 0; node < c->node_count; node++)
		there += (p->sync_members & node_bit(node)) != 0 && is_streaming(c, g, node);
	return there < p->sync_count;
}

/* The operator wants the primary elsewhere. Not at once again after an attempt that failed. */
static bool is_away(const struct ctl *c, const struct group *g)
{
	return g->rec.primary != NODE_NONE && c->nodes[g->rec.primary].id.is_maintenance &&
	       c->now_ms - g->since_ms >= UPKEEP_PAUSE_MS;
}

/* Each attempt that failed after writes were stopped has cost clients some seconds. What was in the way may last: the next one
 * waits a minute, then twice as long each time. */
static bool is_vain(const struct ctl *c, const struct group *g)
{
	unsigned doublings = g->vain_stops < VAIN_DOUBLINGS ? g->vain_stops : VAIN_DOUBLINGS;

	if (doublings > 0 && g->inst[g->rec.primary].r.is_disk_dead) /* its clients have nothing to lose */
		return c->now_ms - g->since_ms < VAIN_PAUSE_MS / 3;
	return doublings > 0 && c->now_ms - g->since_ms < (int64_t)VAIN_PAUSE_MS << doublings;
}

/* A switchover takes space itself, so a disk that is nearly as full gains nothing. Not at once again after a failed attempt. */
static bool has_room(const struct ctl *c, const struct group *g)
{
	int target = facts_target(c, g);
	const struct instance_report *r;

	if (target == NODE_NONE || c->now_ms - g->since_ms < UPKEEP_PAUSE_MS)
		return false;
	r = &g->inst[target].r;
	if (r->disk != DBD_DISK_FINE)
		return false;
	return r->disk_free_bytes == 0 || r->disk_free_bytes >= 2 * (uint64_t)DISK_FULL_BYTES;
}

static fact_set restart_facts(const struct ctl *c, const struct group *g)
{
	fact_set f = when(g->rec.is_restart_first, F_RESTART_FIRST) | when(objection_prefers_restart(c, g), F_KEEPS_DATA);

	if (f != 0 && limit_until(&g->rec.restarts, c->now_ms + c->wall_ahead_ms) != 0)
		return F_RESTARTED;
	return f;
}

/* A replica that streams proves that the primary's server is running, and it may not have received the order to stop. */
static bool is_expected(const struct ctl *c, const struct group *g, fact_set f)
{
	if ((f & (F_LOSSY | F_FRESH)) != F_LOSSY || (g->rec.state != STATE_STOPPING && !view_is_switching_back(g)))
		return false;
	return (f & F_STREAMED) != 0 || unserved_may_return(c, g);
}

fact_set facts_basic(const struct ctl *c, const struct group *g)
{
	fact_set f = primary_facts(c, g) | command_facts(g) | handover_facts(c, g) | goal_facts(c, g) | unlogged_facts(c, g);

	f |= unserved_facts(c, g);
	f |= when(g->rec.is_paused, F_PAUSED);
	f |= when(group_is_sync(g), F_SYNC);
	f |= when(standby_loss_blocks(&g->rec), F_BLOCK);
	f |= restart_facts(c, g);
	f |= when(is_streamed(c, g), F_STREAMED);
	f |= when(fence_is_awaited(c, g), F_UNCONFIRMED);
	f |= when(fence_has_failed(c, g), F_FENCE_FAILED);
	f |= when(is_away(c, g), F_AWAY);
	f |= when(vip_is_out(c, g), F_VIP_OUT);
	f |= when(g->rec.primary != NODE_NONE && c->nodes[g->rec.primary].is_leaving, F_LEAVING);
	f |= when(is_vain(c, g), F_VAIN);
	f |= when(prepare_look(c, g) == PREPARE_AWAITED, F_AWAITED);
	f |= when(prepare_look(c, g) == PREPARE_LATE, F_UNPREPARED);
	f |= when(facts_is_planned(c, g, 0), F_PLANNED);
	f |= when(facts_is_planned(c, g, PLAN_LATE_MS), F_PLAN_LATE);
	f |= when(facts_is_late(c, g), F_LATE);
	f |= when((f & F_STUCK) != 0 && stall_is_shared(c, g), F_ALL_STALLED);
	f |= when(stall_awaits_node(c, g->rec.primary), F_SETTLING);
	f |= when(is_expected(c, g, f), F_EXPECTED);
	if ((f & F_UP) != 0 && (f & F_FRESH) != 0 && group_is_sync(g)) {
		f |= when(facts_sync_step(c, g).is_commit, F_SYNC_MOVES);
		f |= when(g->rec.sync_set == 0 && node_set_count(g->rec.instances) > 1, F_UNPROTECTED);
		f |= when(is_held(c, g), F_HELD);
		f |= when(g->inst[g->rec.primary].r.sync_members != 0, F_WAITS);
		f |= when(g->inst[g->rec.primary].r.fault == DBD_FAULT_NOT_DURABLE, F_NOT_DURABLE);
	}
	return f;
}

fact_set facts_undecided(const struct group *g, fact_set basic)
{
	return F_CANDIDATE | F_SAFE | F_AHEAD | F_ROOM | F_CAN_SWITCH | F_MISSING | F_COLLECTED | F_TARGET_LOST |
	       F_TARGET_READY | F_TARGET_BUSY | F_TARGET_HAS_ALL | F_STREAM_ENDED | F_OBJECTION |
	       when((basic & F_VIP_OUT) != 0, F_VIP_MOVABLE) | when(fitness_may_need_relief(g), F_RELIEF);
}

fact_set facts_complete(const struct ctl *c, const struct group *g, fact_set basic)
{
	fact_set f = basic | target_facts(c, g);

	f |= when(!view_is_blocked(c, g) && rank_best(c, g, g->cmd.request_id != 0 && g->cmd.is_forced) != NODE_NONE,
	          F_CANDIDATE);
	f |= when(is_safe(c, g), F_SAFE);
	f |= when(rank_ahead(c, g, g->cmd.request_id != 0 && g->cmd.is_forced) != 0, F_AHEAD);
	f |= when(has_room(c, g), F_ROOM);
	f |= when((f & (F_UP | F_TARGET_READY | F_VAIN)) == (F_UP | F_TARGET_READY), F_CAN_SWITCH);
	f |= when(is_missing(c, g), F_MISSING);
	f |= when(is_collected(c, g), F_COLLECTED);
	assert((f & ~facts_undecided(g, basic)) == basic);
	return f;
}

fact_set facts_of(const struct ctl *c, const struct group *g)
{
	return facts_complete(c, g, facts_basic(c, g));
}
