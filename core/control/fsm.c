/* One group's machine: find the rule that holds, turn it into a commit, and go on when the store has it. */
#include "core/control/backoff.h"
#include "core/control/fitness.h"
#include "core/control/handover.h"
#include "core/control/history_id.h"
#include "core/control/marks.h"
#include "core/control/objection.h"
#include "core/control/other_values.h"
#include "core/control/rank.h"
#include "core/control/reason.h"
#include "core/control/reboot.h"
#include "core/control/rules.h"
#include "core/control/state.h"
#include "core/control/stall.h"
#include "core/control/standby_loss.h"
#include "core/control/timeline.h"
#include "core/control/unlogged.h"
#include "core/control/unserved.h"
#include "core/control/vip.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define MAX_MOVES 4    /* rules that can follow one another within one step */
#define REASON_MS 5000 /* how often a lasting rule's reason is brought up to date */

void fsm_reply(struct ctl *c, const struct reply_due *r)
{
	if (c->reply_count < MAX_REPLIES)
		c->replies[c->reply_count++] = *r;
}

static void answer_command(struct ctl *c, struct group *g, enum err_code code, const char *text, const char *message)
{
	struct reply_due r = {.request_id = g->cmd.request_id, .op_id = g->rec.op_id, .code = code};

	if (g->cmd.request_id == 0)
		return;
	snprintf(r.group, sizeof r.group, "%s", g->rec.name);
	snprintf(r.text, sizeof r.text, "%s", text);
	str_copy(r.message, sizeof r.message, message);
	fsm_reply(c, &r);
	memset(&g->cmd, 0, sizeof g->cmd);
}

/* Standbys that have everything the new primary has: they go on being safe under the new epoch. */
static node_set equal_standbys(const struct ctl *c, const struct group *g, int primary)
{
	const struct instance_report *p = &g->inst[primary].r;
	node_set s = 0;
	int node;

	for (node = 0; node < c->node_count; node++) {
		const struct instance_report *r = &g->inst[node].r;

		if (node == primary || node == g->rec.primary || !view_is_fresh(c, g, node) || r->process != DBD_PROC_RUNNING)
			continue;
		/* A replica that is ahead of the final position of a failover's choice has to be rewound first. */
		if (r->role == DBD_ROLE_REPLICA && rank_may_sync(c, g, node) && rank_compare_position(r, p) >= 0 &&
		    !(p->is_detached && rank_compare_position(r, p) > 0))
			s |= node_bit(node);
	}
	return s;
}

static node_set running_replicas(const struct ctl *c, const struct group *g, int primary)
{
	node_set s = 0;
	int node;

	for (node = 0; node < c->node_count; node++)
		if (node != primary && node != g->rec.primary && rank_may_sync(c, g, node) && view_is_fresh(c, g, node) &&
		    g->inst[node].r.process == DBD_PROC_RUNNING && g->inst[node].r.role == DBD_ROLE_REPLICA)
			s |= node_bit(node);
	return s;
}

/* The replicas that a primary without a synchronous set begins to wait for. */
static node_set near_replicas(const struct ctl *c, const struct group *g)
{
	node_set s = running_replicas(c, g, g->rec.primary);

	if (g->rec.state == STATE_STEADY) /* a new controller may not have the primary's report yet */
		return s & g->sync_wanted.of;
	for (int node = 0; node < c->node_count; node++)
		if (stall_is_catching_up(g, node) && g->inst[node].r.position < g->inst[g->rec.primary].r.position &&
		    (g->sync_wanted.of & node_bit(node)) == 0)
			s &= ~node_bit(node);
	return s;
}

/* Promise 4: the former primaries' data may expire only on this evidence. Unless it is forced, a synchronous group promotes no
 * replica that may lack an acknowledged commit. */
static struct epoch_span extend_lossless(const struct group *g, const struct group_record *next)
{
	const struct group_record *last = &g->rec;
	bool is_forced = g->cmd.request_id != 0 && g->cmd.is_forced;
	bool is_safe = !is_forced && (group_is_sync(g) || next->primary == last->primary);

	if ((last->state != STATE_STOPPING && !is_safe) || next->unfit_epoch == next->epoch)
		return (struct epoch_span){next->epoch, next->epoch};
	if (last->lossless.to != last->epoch)
		return (struct epoch_span){last->epoch, next->epoch};
	return (struct epoch_span){last->lossless.from, next->epoch};
}

/* The epoch grows in the same transaction that names its primary, before anything is promoted: one node per epoch, for ever. */
static void new_epoch(const struct ctl *c, struct group *g, struct group_record *next, int primary)
{
	bool is_clean = g->rec.state == STATE_STOPPING;
	bool is_forced = g->cmd.request_id != 0 && g->cmd.is_forced;
	node_set equals = g->rec.is_sync && primary != g->rec.primary ? equal_standbys(c, g, primary) : 0;

#ifndef HANDOVER_BREAK_ALL /* the simulator's self-test must notice */
	/* The old primary has every commit so far. While the new one waits for it or for a replica, it is safe to return to. */
	if (is_clean && g->rec.is_sync && equals == 0)
		equals = node_bit(g->rec.primary) | running_replicas(c, g, primary);
#endif
	assert(primary != NODE_NONE && (equals & node_bit(primary)) == 0);
	next->epoch = g->rec.epoch + 1;
	next->primary = primary;
	handover_begin(c, g, is_clean, next);
	if ((fitness_of(c, g, primary) & UNFIT_TO_SERVE) != 0) {
		next->unfit_epoch = next->epoch;
		if (!is_clean)
			next->keep_epoch = next->epoch;
	}
	next->lossless = extend_lossless(g, next);
	memset(next->restarts.at_ms, 0, sizeof next->restarts.at_ms);
	next->target = NODE_NONE;
	next->sync_set = equals;
	next->sync_need = equals != 0; /* more when the new primary says that it waits for more */
	g->is_marks_reset = is_forced || primary == g->rec.primary;
}

/* A restart in place that did not help is a failover from here on, and counts as one. */
static void turn_into_failover(const struct ctl *c, struct group *g)
{
	g->next.op = OP_FAILOVER;
	limit_note(&g->next.failovers, c->now_ms + c->wall_ahead_ms);
}

static void begin_op(const struct ctl *c, struct group *g, enum op_kind kind)
{
	if (g->rec.op != OP_NONE)
		return; /* one operation goes on through several attempts */
	g->next.op = kind;
	g->pending.is_op_begin = true;
	g->outage_ms = group_is_halted(&g->rec) || group_is_halted(&g->next) ? 0 : outage_since_ms(c, g);
	g->pending.detection_ms = g->outage_ms != 0 ? c->now_ms - g->outage_ms : 0;
	if (kind == OP_RESTART && !g->inst[g->rec.primary].r.is_lease_expired && !g->inst[g->rec.primary].r.is_restarting)
		limit_note(&g->next.restarts, c->now_ms + c->wall_ahead_ms);
	else if (kind == OP_FAILOVER)
		limit_note(&g->next.failovers, c->now_ms + c->wall_ahead_ms);
}

static void end_op(struct group *g, bool is_failed)
{
	if (g->rec.op == OP_NONE)
		return;
	g->next.op = OP_NONE;
	g->next.op_id = 0;
	g->next.handover = (struct handover){0};
	g->pending.is_op_end = true;
	g->pending.is_op_failed = is_failed;
}

static void begin_switchover(const struct ctl *c, struct group *g, const struct rule *rule)
{
	g->next.target = facts_target(c, g);
	assert(g->next.target != NODE_NONE && g->next.target != g->rec.primary);
	g->is_guarded = (rule->need & (F_SWITCHOVER_ASKED | F_PLANNED | F_AWAY)) != 0 && objection_applies(c, g);
	g->asked_for = g->cmd.request_id != 0 ? node_bit(g->cmd.target) : 0;
	if (g->cmd.request_id == 0 && g->rec.planned_ms != 0 && g->rec.planned_ms <= c->now_ms + c->wall_ahead_ms) {
		g->asked_for = node_bit(g->rec.planned_target);
		g->next.planned_ms = 0;
	}
	g->next.prepare_ms = rule->action == DO_CHECKPOINT ? c->now_ms + c->wall_ahead_ms : 0;
	if ((rule->need & F_VIP_MOVABLE) != 0)
		vip_note_move(c, &g->next);
	begin_op(c, g, OP_SWITCHOVER);
}

static void finish_op(const struct ctl *c, struct group *g)
{
	struct group_record *next = &g->next;
	bool is_same = g->rec.state == STATE_RESTARTING && g->rec.handover.origin == 0;
	/* An operator who asked for another primary has not got it when the old one serves again. */
	bool is_failed =
	        (handover_facts(c, g) & F_MISSED) != 0 || (is_same && (g->rec.op != OP_RESTART || g->cmd.request_id != 0));

	if (g->rec.op == OP_START)
		is_failed = false;
	else if (goal_is_replacing(&g->rec))
		is_failed = g->rec.history != g->rec.goal.copy;
	end_op(g, is_failed);
	if (g->fork.timeline != 0 || g->rec.state == STATE_CREATING)
		next->fork = g->fork;
	if (g->rec.system_id[0] == '\0')
		snprintf(next->system_id, sizeof next->system_id, "%s", g->inst[g->rec.primary].r.system_id);
	next->boot = c->nodes[g->rec.primary].boot;
	timeline_confirm(c, g, next);
}

/* The group's first primary, or the first one of a restored history. */
static void create_on(const struct ctl *c, struct group *g, int node, enum data_source source)
{
	struct group_record *next = &g->next;

	next->epoch = g->rec.epoch + 1;
	next->primary = node;
	next->source = source;
	next->system_id[0] = '\0';
	next->sync_set = 0;
	next->sync_need = 0;
	next->is_skipping = false;
	if (group_awaits_restore(&g->rec))
		next->is_paused = false;
	next->handover = (struct handover){0};
	g->is_marks_reset = true;
	history_id_begin(g, source == SOURCE_STAGED ? g->rec.goal.copy : history_id_next(c, g), next);
	begin_op(c, g, OP_CREATE);
}

/* An operation in progress fails, but its handover is kept for the failover that continues after the halt. */
static void halt(const struct ctl *c, struct group *g)
{
	goal_adopt(c, g, &g->next);
	end_op(g, true);
	g->next.handover = g->rec.handover;
	if (g->rec.state != STATE_STOPPED)
		begin_op(c, g, g->next.goal.kind == GOAL_RESTORE ? goal_copy_op(&g->next.goal) : OP_STOP);
}

/* Any replica that has everything can become the primary at the next start, also in an asynchronous group. */
static void stop_all(const struct ctl *c, struct group *g)
{
	node_set complete = goal_complete_replicas(c, g);

	if (complete == 0)
		return;
	g->next.sync_set = complete;
	g->next.sync_need = facts_sync_quorum(g, complete).need;
}

static void apply_goal_action(const struct ctl *c, struct group *g, enum rule_action action)
{
	switch (action) {
	case DO_HALT:
		halt(c, g);
		break;
	case DO_STOP_ALL:
		stop_all(c, g);
		end_op(g, false);
		break;
	case DO_INSTALL:
		stop_all(c, g);
		begin_op(c, g, goal_copy_op(&g->rec.goal));
		g->next.replaced = goal_data_end(c, g);
		g->restore_error[0] = '\0';
		break;
	case DO_PROMOTE_COPY:
		create_on(c, g, g->rec.goal.node, SOURCE_STAGED);
		break;
	case DO_REVERT:
		goal_explain_failure(c, g, g->restore_error, sizeof g->restore_error);
		if (g->next.state == STATE_NEW)
			end_op(g, true);
		break;
	case DO_START:
		if (g->next.state != STATE_NEW)
			begin_op(c, g, OP_START);
		break;
	default:
		break;
	}
	if (!group_is_halted(&g->next))
		g->next.goal.kind = GOAL_SERVE;
}

static void apply_action(struct ctl *c, struct group *g, const struct rule *rule)
{
	struct group_record *next = &g->next;

	switch (rule->action) {
	case DO_CREATE:
		create_on(c, g, g->rec.primary,
		          g->inst[g->rec.primary].r.process == DBD_PROC_ABSENT ? SOURCE_EMPTY : SOURCE_EXISTING);
		break;
	case DO_RESTART:
		next->target = NODE_NONE;
		begin_op(c, g, OP_RESTART);
		break;
	case DO_CONTINUE:
		next->resumed = g->inst[g->rec.primary].r.tenure;
		break;
	case DO_FENCE:
		next->target = NODE_NONE;
		if (g->rec.op == OP_RESTART)
			turn_into_failover(c, g);
		begin_op(c, g, OP_FAILOVER);
		break;
	case DO_PROMOTE_BEST:
		new_epoch(c, g, next, rank_best(c, g, g->cmd.request_id != 0 && g->cmd.is_forced));
		break;
	case DO_PROMOTE_SAME:
		new_epoch(c, g, next, g->rec.primary);
		if (history_id_is_other(g, g->rec.primary))
			history_id_begin(g, history_id_next(c, g), next);
		break;
	case DO_CHECKPOINT:
	case DO_CHECKPOINT_NOW:
		begin_switchover(c, g, rule);
		break;
	case DO_PROMOTE_TARGET:
		new_epoch(c, g, next, facts_target(c, g));
		break;
	case DO_SYNC_SET:
		next->sync_set = facts_sync_step(c, g).set.of;
		next->sync_need = facts_sync_step(c, g).set.need;
		break;
	case DO_FINISH:
		finish_op(c, g);
		break;
	case DO_ABANDON:
		next->target = NODE_NONE;
		end_op(g, true);
		break;
	case DO_DROP_PLAN:
		next->planned_ms = 0;
		break;
	case DO_PAUSE:
		next->is_paused = true;
		break;
	case DO_RESUME:
		next->is_paused = false;
		break;
	default:
		apply_goal_action(c, g, rule->action);
		break;
	}
}

/* Whom the notice of g->pending is about. */
static int node_of_notice(const struct group *g)
{
	switch (g->pending.notice) {
	case NOTICE_PREPARE:
		return g->next.target;
	case NOTICE_FAILOVER:
		return g->rec.primary;
	case NOTICE_PRIMARY:
		return g->next.state == STATE_HALTING ? NODE_NONE : g->rec.primary;
	default:
		return NODE_NONE;
	}
}

/* These relate a decision to the record before it, so they hold whatever the store or a peer has supplied. */
static void assert_transition(const struct group *g, const struct rule *rule)
{
	const struct group_record *before = &g->rec, *next = &g->next;

	assert(!g->is_committing && rule->state == before->state);
	assert(next->state == before->state || next->step == before->step + 1);
	assert(!g->pending.is_op_begin || !g->pending.is_op_end);
	if (next->epoch == before->epoch) {
		assert(next->primary == before->primary);
		assert(next->sync_set == before->sync_set || rule->action == DO_SYNC_SET || group_is_halted(before));
		assert(!g->is_marks_reset);
	} else {
		assert(next->epoch == before->epoch + 1);
		assert(before->state == STATE_NEW || before->state == STATE_FENCING || before->state == STATE_STOPPING ||
		       before->state == STATE_RESTORING);
		assert(next->state == STATE_CREATING || next->state == STATE_PROMOTING);
	}
}

static void make_commit(struct ctl *c, struct group *g, const struct rule *rule, const char *reason, const char *message)
{
	memset(&g->pending, 0, sizeof g->pending);
	g->next = g->rec;
	g->next.state = rule->next;
	g->next.rule = rule->number;
	if (rule->action != DO_SYNC_SET || !g->rec.is_paused) { /* a paused group goes on saying so */
		snprintf(g->next.reason, sizeof g->next.reason, "%s",
		         rule->next == STATE_STEADY && rule->action != DO_STAY && rule->action != DO_PAUSE ? "" : reason);
		str_copy(g->next.message, sizeof g->next.message, message);
	}
	g->is_moved = rule->next != g->rec.state || rule->action == DO_RESTART || rule->action == DO_FENCE;
	if (g->is_moved)
		g->next.step = g->rec.step + 1;
	g->is_marks_reset = false;
	if (unlogged_is_new(g))
		g->next.unlogged = (struct log_loss){g->rec.epoch, node_bit(g->rec.primary)};
	if (rule->action == DO_FENCE && g->rec.op == OP_SWITCHOVER)
		handover_note_setback(c, g, rule->reason);
	g->next.been_sync = standby_loss_been_sync(&g->rec); /* a set that 0.5.0 has committed is remembered too */
	apply_action(c, g, rule);
	backoff_note(c, g, rule);
	g->next.been_sync = standby_loss_been_sync(&g->next);
	if (g->is_moved && (rule->next == STATE_PROMOTING || rule->next == STATE_RESTARTING || rule->next == STATE_CREATING))
		timeline_assign(c, g, &g->next);
	memcpy(g->next.marks, g->marks, sizeof g->marks);
	if (g->is_marks_reset)
		marks_reset(g->next.marks);
	assert_transition(g, rule);
	g->pending.id = ++c->last_commit;
	g->pending.record = g->next;
	g->pending.old_epoch = g->rec.epoch;
	g->pending.is_event = rule->action != DO_STAY || (rule->number != g->rec.rule && strcmp(reason, g->rec.reason) != 0);
	g->pending.severity = rule->severity;
	g->pending.notice = rule_notice(rule);
	g->pending.node = node_of_notice(g);
	snprintf(g->pending.event_text, sizeof g->pending.event_text, "%s", reason[0] != '\0' ? reason : "healthy");
	str_copy(g->pending.message, sizeof g->pending.message, message);
	g->is_committing = true;
	g->is_commit_queued = true;
}

/* Promise 2: an order with another set may still be on its way to the primary, an earlier one of ours or a deposed
 * controller's. What the server reports counts from when its node took an order of this generation that left after the last
 * change: from then on it drops those. */
static bool has_obeyed(const struct ctl *c, const struct group *g)
{
	const struct instance_report *p = &g->inst[g->rec.primary].r;
	struct quorum told = {p->sync_members, p->sync_count};

	return p->generation == c->generation && p->answers > g->sync_beat && quorum_is_same(&told, &g->sync_told);
}

static void tell_sync(const struct ctl *c, struct group *g)
{
	const struct view_node *n = &c->nodes[g->rec.primary];

	if (quorum_is_same(&g->sync_wanted, &g->sync_told) && g->sync_incarnation == n->incarnation)
		return;
	g->sync_told = g->sync_wanted;
	g->sync_beat = n->heartbeat;
	g->sync_incarnation = n->incarnation;
	g->sync_seen_ms = 0;
	g->due |= node_bit(g->rec.primary);
}

/* What the primary shall wait for. Recomputed on every step: it follows from the record and the view alone. */
static void plan_sync(const struct ctl *c, struct group *g, fact_set facts)
{
	if (!group_is_sync(g) || g->rec.primary == NODE_NONE) {
		g->sync_wanted = (struct quorum){0, 0};
		return;
	}
	if ((facts & F_UP) == 0) {
		/* It comes up waiting for those who are there; with nobody there the policy decides. */
		g->sync_seen_ms = 0;
		g->sync_incarnation = 0;
		g->sync_wanted = facts_sync_quorum(g, g->rec.sync_set != 0 ? g->rec.sync_set : near_replicas(c, g));
		if (g->sync_wanted.need < g->rec.sync_need)
			g->sync_wanted.need = g->rec.sync_need;
		return;
	}
	if (!has_obeyed(c, g))
		g->sync_seen_ms = 0;
	else if (g->sync_seen_ms == 0)
		g->sync_seen_ms = c->now_ms;
	if (g->rec.state == STATE_STEADY)
		g->sync_wanted = facts_sync_step(c, g).tell;
	tell_sync(c, g);
}

/* These orders change within a step. */
static void plan_detach(const struct ctl *c, struct group *g)
{
	node_set detached = reboot_detached(c, g) | handover_starts(c, g) | goal_trial_start(c, g);
	node_set awaited = reboot_awaited(c, g);

	g->due |= (detached ^ g->detach_told) | (awaited != g->awaited_told ? node_bit(g->rec.primary) : 0);
	g->detach_told = detached;
	g->awaited_told = awaited;
}

void fsm_run(struct ctl *c, struct group *g)
{
	char reason[256], message[MESSAGE_SIZE];
	int moves;

	unserved_watch(c, g);
	marks_update(c, g);
	history_id_watch(c, g);
	other_values_watch(c, g);
	plan_detach(c, g);
	for (moves = 0; moves < MAX_MOVES && !g->is_committing && c->now_ms >= g->retry_ms; moves++) {
		fact_set facts = facts_basic(c, g);
		const struct rule *rule;
		bool is_lasting;

		if (handover_watch(c, g, facts)) {
			facts = facts_basic(c, g);
			plan_detach(c, g);
		}
		if (rules_depend_on(g->rec.state, facts, facts_undecided(g, facts)))
			facts = facts_complete(c, g, facts);
		plan_sync(c, g, facts);
		rule = rules_find(g->rec.state, facts);
		assert(rule != NULL);
		is_lasting = rule->action == DO_STAY && rule->number == g->rec.rule && !unlogged_is_new(g) &&
		             !backoff_is_outdated(c, g);
		if (is_lasting && c->now_ms < g->reason_ms + REASON_MS)
			return;
		g->reason_ms = c->now_ms;
		reason_fill(c, g, rule->reason, reason, sizeof reason, message);
		if (is_lasting && strcmp(reason, g->rec.reason) == 0)
			return;
		if (rule->action == DO_REFUSE) {
			answer_command(c, g, ERR_REFUSED, reason, message);
			continue;
		}
		make_commit(c, g, rule, reason, message);
	}
}

/* A command that names a node has succeeded only if that node is the primary. */
static void answer_operation(struct ctl *c, struct group *g, bool is_failed)
{
	char text[256];

	if (g->cmd.target != NODE_NONE && g->cmd.target != g->rec.primary && !is_failed) {
		snprintf(text, sizeof text, "%s is the primary, not %s: see `cluster events`",
		         view_node_name(c, g->rec.primary), view_node_name(c, g->cmd.target));
		answer_command(c, g, ERR_REFUSED, text, "");
	} else {
		answer_command(c, g, is_failed && g->cmd.target != g->rec.primary ? ERR_REFUSED : ERR_OK, g->pending.event_text,
		               g->pending.message);
	}
}

/* A command is answered when what it asked for has ended; a pause may have had to wait for the end of something else. */
static void answer_finished(struct ctl *c, struct group *g, bool is_end, bool is_failed)
{
	bool is_pause = g->cmd.kind == COMMAND_PAUSE, is_resume = g->cmd.kind == COMMAND_RESUME;

	if (g->cmd.request_id == 0)
		return;
	if ((is_pause || is_resume) && g->rec.is_paused == is_pause)
		answer_command(c, g, ERR_OK, g->pending.event_text, g->pending.message);
	else if (group_is_halted(&g->rec))
		answer_command(c, g, ERR_REFUSED, "interrupted: the group is being stopped or restored", "");
	else if (is_end && !is_pause && !is_resume)
		answer_operation(c, g, is_failed);
}

/* The standbys get a moment to find the new primary before they count as gone. */
static void await_standbys(const struct ctl *c, struct group *g, node_set among)
{
	node_set running = running_replicas(c, g, g->rec.primary) & among;

	for (int node = 0; node < c->node_count; node++) {
		if ((running & node_bit(node)) == 0)
			continue;
		g->inst[node].streamed_ms = c->now_ms;
		g->inst[node].awaited_ms = 0;
		g->inst[node].is_unconfirmed = false;
	}
}

static void begin_epoch(const struct ctl *c, struct group *g)
{
	int node;

	for (node = 0; node < c->node_count; node++) {
		g->inst[node].leased_ms = c->now_ms;
		g->inst[node].streamed_ms = 0;
	}
	await_standbys(c, g, g->rec.instances);
	g->inst[g->rec.primary].unserved = (struct account){0};
	g->ailing = (struct ailing){0};
	g->sync_told = (struct quorum){0, 0};
	g->sync_incarnation = 0;
	g->sync_seen_ms = 0;
	g->fork = rank_fork(g);
	g->written = g->written_timeline = 0;
	view_note_written(g, &g->inst[g->rec.primary].r);
}

/* Before g->rec is replaced. */
static void forget_op(struct group *g)
{
	if (g->pending.is_op_failed && g->rec.op == OP_SWITCHOVER && g->rec.state != STATE_CHECKPOINT)
		g->vain_stops++;
	else if (g->rec.handover.origin != 0)
		g->vain_stops = 0;
	g->next.op_id = 0;
	g->failed = g->asked_for = 0;
	g->outage_ms = 0;
	g->setback[0] = '\0';
}

void fsm_committed(struct ctl *c, struct group *g, const struct event *e)
{
	struct commit *p = &g->pending;
	bool is_promoted =
	        (g->rec.state == STATE_PROMOTING || g->rec.state == STATE_RESTARTING) && g->next.state == STATE_STEADY;

	assert(g->is_committing && p->old_epoch == g->rec.epoch);
	g->is_committing = false;
	if (e->u.committed.outcome != COMMIT_DONE) {
		g->retry_ms = c->now_ms + COMMIT_RETRY_MS;
		return;
	}
	if (p->is_reader) {
		g->due |= g->rec.reader.node | p->record.reader.node;
		g->rec.reader = p->record.reader;
		return;
	}
	if (g->is_marks_reset) {
		marks_reset(g->marks);
		g->inst[g->next.primary].is_rolled_back = false;
	}
	if (g->next.resumed != g->rec.resumed) /* the next report follows immediately, and this one is outdated */
		g->retry_ms = c->now_ms + TICK_MS;
	if (g->next.state == STATE_PROMOTING && g->next.primary != g->rec.primary)
		objection_note_move(g);
	g->is_skip_due = g->is_skip_due || g->next.skipped_ms != g->rec.skipped_ms;
	if (p->is_op_end)
		forget_op(g);
	else if (p->is_op_begin)
		g->next.op_id = e->u.committed.op_id;
	if (p->notice == NOTICE_PREPARE)
		g->next.prepare_id = e->u.committed.event_id;
	if (p->is_op_end && g->cmd.request_id != 0) {
		uint64_t ended = g->rec.op_id;

		if (!p->is_op_failed)
			g->moved_ms = c->now_ms;
		g->rec = g->next;
		g->rec.op_id = ended; /* the answer names the operation that has just ended */
		answer_finished(c, g, true, p->is_op_failed);
		g->rec.op_id = 0;
	} else {
		g->rec = g->next;
		answer_finished(c, g, false, false);
	}
	if (g->is_moved) {
		g->since_ms = c->now_ms;
		g->trouble_ms = 0;
	}
	if (g->rec.epoch != p->old_epoch)
		begin_epoch(c, g);
	else if (is_promoted)
		await_standbys(c, g, g->rec.sync_set);
	g->due |= g->rec.instances;
	fsm_run(c, g);
}

/* A failover that waits for somebody who will not come back is what force is for: it joins the one in progress. */
static bool joins_operation(const struct group *g, const struct command *cmd)
{
	enum group_state s = g->rec.state;

	return cmd->kind == COMMAND_FAILOVER && cmd->is_forced && !g->cmd.is_forced &&
	       (s == STATE_FENCING || s == STATE_RESTARTING || s == STATE_PROMOTING);
}

void fsm_command(struct ctl *c, struct group *g, const struct command *cmd)
{
	struct reply_due r = {.request_id = cmd->request_id, .code = ERR_REFUSED};
	enum op_kind busy = g->rec.op != OP_NONE ? g->rec.op : g->rec.state == STATE_STEADY ? OP_SWITCHOVER : OP_RESTART;
	bool is_free;

	snprintf(r.group, sizeof r.group, "%s", g->rec.name);
	if (group_is_halted(&g->rec) || g->rec.state == STATE_CREATING) {
		snprintf(r.text, sizeof r.text, "group \"%s\" has no primary: %.180s", g->rec.name, g->rec.reason);
		fsm_reply(c, &r);
		return;
	}
	if (cmd->kind == COMMAND_FAILOVER && cmd->target != NODE_NONE && cmd->target != g->rec.primary) {
		enum rank_reject why = rank_check(c, g, cmd->target, cmd->is_forced);

		if (why != RANK_OK && !handover_starts_by_force(c, g, cmd, cmd->target)) {
			char text[160];

			snprintf(r.text, sizeof r.text, "cannot fail over: %s%s",
			         rank_describe(c, g, cmd->target, why, text, sizeof text),
			         rank_way_out(c, g, cmd->target, cmd->is_forced));
			fsm_reply(c, &r);
			return;
		}
	}
	if (g->rec.state == STATE_NEW) {
		snprintf(r.text, sizeof r.text, "group \"%s\" has no primary yet: waiting for a report from %s", g->rec.name,
		         view_node_name(c, g->rec.primary));
		fsm_reply(c, &r);
		return;
	}
	is_free = g->rec.state == STATE_STEADY || (view_is_paused_restart(g) && cmd->kind == COMMAND_RESUME);
	if (joins_operation(g, cmd)) {
		answer_command(c, g, ERR_REFUSED, "superseded by a forced failover", "");
		g->asked_for = 0;
	} else if (g->cmd.request_id != 0 || !is_free) { /* no rule would look at it */
		snprintf(r.text, sizeof r.text, "group \"%s\" is busy with a %s: wait until it has finished", g->rec.name,
		         op_kind_name(busy));
		fsm_reply(c, &r);
		return;
	}
	if (cmd->target != NODE_NONE && cmd->target == g->rec.primary && !g->inst[cmd->target].is_rolled_back) {
		snprintf(r.text, sizeof r.text, "%s is already the primary", view_node_name(c, cmd->target));
		fsm_reply(c, &r);
		return;
	}
	g->cmd = *cmd;
	fsm_run(c, g);
}

static void inherit(struct ctl *c, struct group *g, const struct group *old)
{
	const struct group_record *next = &old->pending.record;
	uint64_t op_id = g->rec.op_id;

	for (int node = 0; node < MAX_NODES; node++)
		g->inst[node].unserved = old->inst[node].unserved;
	g->ailing = old->ailing;
	g->cmd = old->cmd;
	g->request = old->request;
	g->restore = old->restore;
	g->withdrawn = old->withdrawn;
	memcpy(g->restore_error, old->restore_error, sizeof g->restore_error);
	if (g->rec.op != OP_NONE) {
		g->asked_for = old->asked_for;
		g->is_guarded = old->is_guarded;
		memcpy(g->setback, old->setback, sizeof g->setback);
	}
	if (!old->is_committing || next->step != g->rec.step || next->rule != g->rec.rule)
		return;
	/* The store has a decision whose outcome did not reach the previous controller. */
	g->pending = old->pending;
	g->rec.op_id = old->rec.op_id;
	answer_finished(c, g, g->pending.is_op_end, g->pending.is_op_failed);
	g->rec.op_id = op_id;
}

void ctl_inherit(struct ctl *c, const struct ctl *previous)
{
	assert(c->generation == previous->generation);
	for (int i = 0; i < previous->reply_count; i++)
		fsm_reply(c, &previous->replies[i]);
	for (size_t i = 0; i < previous->group_count; i++) {
		struct group *old = &previous->groups[i], *g = view_group(c, old->rec.name);

		if (g != NULL)
			inherit(c, g, old);
		else
			answer_command(c, old, ERR_NOTFOUND, "the group was removed", "");
	}
}
