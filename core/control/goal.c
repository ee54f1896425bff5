/* Stopping, starting, removing and restoring a group (ADR 0064). A request is a state that its sender repeats, and its outcome
 * is read from the group's record, so both outlast a controller. */
#include "core/base/try.h"
#include "core/control/facts.h"
#include "core/control/history_id.h"
#include "core/control/rank.h"
#include "core/control/rules.h"
#include "core/control/vip.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define REQUEST_MS   2000  /* a request expires unless it is repeated */
#define ORPHAN_MS    10000 /* the same for a restore that has begun */
#define OPERATION_MS 10000 /* a request lets a failover or a start finish for this long */
#define VIP_MS       3000  /* a start waits for this long for its VIPs, which are probed first */
#define STUCK_MS     20000 /* a group that has reported a critical wait for this long will not serve soon */

bool group_is_halted(const struct group_record *g)
{
	return g->state == STATE_HALTING || g->state == STATE_STOPPED || g->state == STATE_REMOVING ||
	       g->state == STATE_RESTORING;
}

static enum group_state running_state(const struct group_record *g)
{
	return group_is_halted(g) ? g->halted_from : g->state;
}

bool group_has_served(const struct group_record *g)
{
	return running_state(g) != STATE_NEW && running_state(g) != STATE_CREATING;
}

bool group_awaits_restore(const struct group_record *g)
{
	return running_state(g) == STATE_NEW && g->is_paused;
}

const char *group_phase_name(const struct group_record *g)
{
	if (g->op == OP_UPGRADE && (g->state == STATE_RESTORING || g->state == STATE_CREATING))
		return "upgrading";
	return group_state_name(g->state);
}

enum op_kind goal_copy_op(const struct goal *goal)
{
	return goal->origin == COPY_UPGRADED ? OP_UPGRADE : OP_RESTORE;
}

bool goal_is_replacing(const struct group_record *g)
{
	return g->op == OP_RESTORE || g->op == OP_UPGRADE;
}

/* --- requests --- */

static bool is_live(const struct ctl *c, const struct goal_request *r)
{
	return r->is_set && c->now_ms - r->repeated_ms <= REQUEST_MS;
}

static void repeat(const struct ctl *c, struct goal_request *r, const struct goal *goal)
{
	if (!is_live(c, r) || r->goal.kind != goal->kind || r->goal.copy != goal->copy)
		*r = (struct goal_request){.goal = *goal, .is_set = true, .since_ms = c->now_ms};
	r->repeated_ms = c->now_ms;
}

static int check_goal(const struct group *g, enum goal_kind kind, struct err *e)
{
	const struct group_record *rec = &g->rec;

	if (rec->goal.kind == GOAL_REMOVE && (kind == GOAL_SERVE || kind == GOAL_RESTORE))
		return err_set(e, ERR_REFUSED, "group %s is being removed", rec->name);
	if (kind != GOAL_RESTORE)
		return ERR_OK;
	if (rec->goal.kind == GOAL_STOP || rec->goal.kind == GOAL_STOP_UNTIL_BOOT)
		return err_set(e, ERR_REFUSED, "group %s is stopped: run `group start %s` first", rec->name, rec->name);
	if (rec->is_paused && rec->state == STATE_STEADY) /* no other state can be resumed */
		return err_set(e, ERR_REFUSED, "group %s is paused: resume it first", rec->name);
	return ERR_OK;
}

static int check_restore(const struct ctl *c, const struct group *g, const struct goal *goal, struct err *e)
{
	TRY(check_goal(g, GOAL_RESTORE, e));
	if (goal->copy == g->withdrawn)
		return err_set(e, ERR_REFUSED, "the %s was cancelled", op_kind_name(goal_copy_op(goal)));
	if (goal->copy <= g->rec.history || goal->copy <= g->rec.goal.copy)
		return err_set(e, ERR_REFUSED, "the group's data was replaced while the copy was staged");
	if ((g->rec.instances & node_bit(goal->node)) == 0 || !view_is_fresh(c, g, goal->node))
		return err_set(e, ERR_REFUSED, "%s, which has the new data, is unreachable", view_node_name(c, goal->node));
	return ERR_OK;
}

/* A removal includes a stop, and a stop includes one until the next boot. */
static bool includes(enum goal_kind has, enum goal_kind stop)
{
	return has == stop || has == GOAL_REMOVE || (has == GOAL_STOP && stop == GOAL_STOP_UNTIL_BOOT);
}

static bool is_stop_asked(const struct ctl *c, const struct group *g)
{
	return is_live(c, &g->request) && g->request.goal.kind != GOAL_SERVE &&
	       !includes(g->rec.goal.kind, g->request.goal.kind);
}

/* The request for which the group must halt; NULL: none. */
static const struct goal_request *find_request(const struct ctl *c, const struct group *g)
{
	if (is_stop_asked(c, g))
		return &g->request;
	if (is_live(c, &g->restore) && check_restore(c, g, &g->restore.goal, NULL) == ERR_OK)
		return &g->restore;
	return NULL;
}

/* Takes the place of a boot id that was unknown at the stop. When that host appears, it need not have booted. */
static uint64_t unheard_id(const struct view_node *n)
{
	return (uint64_t)str_hash(n->id.name, strlen(n->id.name)) + 1;
}

static bool has_booted(const struct group *g, const struct view_node *n)
{
	return !id_list_has(&g->rec.boots, n->boot) && !id_list_has(&g->rec.boots, unheard_id(n));
}

void goal_adopt(const struct ctl *c, const struct group *g, struct group_record *next)
{
	const struct goal *goal = &find_request(c, g)->goal;

	next->goal.kind = goal->kind;
	if (goal->kind == GOAL_RESTORE) {
		next->goal = *goal;
		next->replaced = (struct data_end){0};
	}
	next->halted_from = running_state(&g->rec);
	next->target = NODE_NONE;
	next->boots = (struct id_list){0};
	for (int node = 0; node < c->node_count; node++)
		next->boots.ids[node] = c->nodes[node].is_heard ? c->nodes[node].boot : unheard_id(&c->nodes[node]);
}

/* --- facts --- */

/* The instances that have not reported, under this step, that their server has stopped. */
static node_set unstopped(const struct ctl *c, const struct group *g)
{
	node_set nodes = g->rec.instances;

	for (int node = 0; node < c->node_count; node++) {
		const struct instance_report *r = &g->inst[node].r;
		bool is_down = r->process == DBD_PROC_STOPPED || r->process == DBD_PROC_ABSENT;

		if (r->step == g->rec.step && is_down && r->verb[0] == '\0' && !r->is_leased)
			nodes &= ~node_bit(node);
	}
	return nodes;
}

static node_set stopping(const struct ctl *c, const struct group *g)
{
	node_set nodes = unstopped(c, g);

	for (int node = 0; node < c->node_count; node++)
		if (!view_is_fresh(c, g, node))
			nodes &= ~node_bit(node);
	return nodes;
}

static bool is_catching_up(const struct ctl *c, const struct group *g)
{
	for (int node = 0; node < c->node_count; node++) {
		const struct instance_report *r = &g->inst[node].r;

		if (view_is_fresh(c, g, node) && rank_is_working(g, node) && r->is_receiving && r->upstream == g->rec.primary &&
		    r->position < g->inst[g->rec.primary].r.position)
			return true;
	}
	return false;
}

/* The primary's last report has the end of the group's log. */
static bool has_stopped_cleanly(const struct ctl *c, const struct group *g)
{
	const struct instance_report *p = &g->inst[g->rec.primary].r;

	return g->rec.halted_from == STATE_STEADY && (unstopped(c, g) & node_bit(g->rec.primary)) == 0 && p->is_clean &&
	       p->position != 0 && rank_is_reliable(g, g->rec.primary) && c->nodes[g->rec.primary].boot == g->rec.boot;
}

struct data_end goal_data_end(const struct ctl *c, const struct group *g)
{
	const struct instance_report *p = &g->inst[g->rec.primary].r;
	struct data_end end = {.epoch = g->rec.epoch};

	if (has_stopped_cleanly(c, g))
		end.log = (struct log_position){p->timeline, p->position};
	if (rank_is_reliable(g, g->rec.primary))
		end.primary = node_bit(g->rec.primary);
	return end;
}

node_set goal_complete_replicas(const struct ctl *c, const struct group *g)
{
	const struct instance_report *p = &g->inst[g->rec.primary].r;
	node_set nodes = 0;

	if (!has_stopped_cleanly(c, g))
		return 0;
	for (int node = 0; node < c->node_count; node++) {
		const struct instance_report *r = &g->inst[node].r;

		if (rank_check(c, g, node, true) == RANK_OK && rank_may_sync(c, g, node) && r->step == g->rec.step &&
		    r->timeline == p->timeline && r->position >= p->position)
			nodes |= node_bit(node);
	}
	return nodes;
}

/* A running replica could stream from the copy, and would then no longer have the old data to return to. */
node_set goal_trial_start(const struct ctl *c, const struct group *g)
{
#ifdef TRIAL_BREAK_START /* the simulator's self-test must notice */
	return g->rec.state == STATE_RESTORING ? node_bit(g->rec.goal.node) : 0;
#endif
	if (g->rec.state != STATE_RESTORING || (unstopped(c, g) & ~node_bit(g->rec.goal.node)) != 0)
		return 0;
	/* The start on trial is that of a replica, which empties unlogged tables. Only a backup has none. */
	return g->rec.goal.origin == COPY_RESTORED ? node_bit(g->rec.goal.node) : 0;
}

static fact_set restore_facts(const struct ctl *c, const struct group *g)
{
	const struct goal *goal = &g->rec.goal;
	bool is_asked = g->restore.is_set && g->restore.goal.copy == goal->copy;
	int64_t asked_ms = is_asked ? g->restore.repeated_ms : g->since_ms;
	const struct instance_report *r;

	if (g->withdrawn == goal->copy || is_stop_asked(c, g) || c->now_ms - asked_ms > ORPHAN_MS)
		return F_COPY_FAILED;
	if (!view_is_fresh(c, g, goal->node) || fence_has_failed(c, g))
		return F_COPY_FAILED;
	r = &g->inst[goal->node].r;
	if (r->step != g->rec.step)
		return 0;
	if (r->error[0] != '\0')
		return F_COPY_FAILED;
	if (!is_asked || r->history != goal->copy || r->verb[0] != '\0' || (stopping(c, g) & ~node_bit(goal->node)) != 0)
		return 0;
	if (goal_trial_start(c, g) != 0 && (r->process != DBD_PROC_RUNNING || !r->is_accepting))
		return 0;
	return F_COPY_READY;
}

void goal_explain_failure(const struct ctl *c, const struct group *g, char *buf, size_t size)
{
	int node = g->rec.goal.node;

	if (!view_is_fresh(c, g, node))
		snprintf(buf, size, "%s became unreachable", view_node_name(c, node));
	else if (g->inst[node].r.step == g->rec.step && g->inst[node].r.error[0] != '\0')
		snprintf(buf, size, "%s: %s", view_node_name(c, node), g->inst[node].r.error);
	else if (fence_has_failed(c, g))
		snprintf(buf, size, "the fence command could not confirm that %s is off", view_node_name(c, g->rec.primary));
	else if (is_stop_asked(c, g))
		snprintf(buf, size, "the group is being stopped");
	else
		snprintf(buf, size, "it was cancelled");
}

static bool is_start_due(const struct ctl *c, const struct group *g)
{
	for (int node = 0; node < c->node_count && g->rec.goal.kind == GOAL_STOP_UNTIL_BOOT; node++)
		if (view_is_online(c, node) && has_booted(g, &c->nodes[node]))
			return true;
	return is_live(c, &g->request) && g->request.goal.kind == GOAL_SERVE;
}

static bool is_halt_due(const struct ctl *c, const struct group *g)
{
	const struct goal_request *r = find_request(c, g);

	if (r == NULL)
		return false;
	if (g->rec.state == STATE_NEW || g->rec.state == STATE_STEADY || g->rec.state == STATE_STOPPED)
		return true;
	return c->now_ms - r->since_ms > OPERATION_MS || c->now_ms - g->since_ms > OPERATION_MS;
}

fact_set goal_facts(const struct ctl *c, const struct group *g)
{
	static const fact_set origins[STATE_COUNT] = {[STATE_NEW] = F_WAS_NEW,
	                                              [STATE_CREATING] = F_WAS_CREATING,
	                                              [STATE_FENCING] = F_WAS_FAILING_OVER,
	                                              [STATE_PROMOTING] = F_WAS_FAILING_OVER};
	static const fact_set goals[] = {[GOAL_STOP_UNTIL_BOOT] = F_UNTIL_BOOT,
	                                 [GOAL_REMOVE] = F_FOR_REMOVAL,
	                                 [GOAL_RESTORE] = F_FOR_RESTORE};
	fact_set f = 0;

	if (is_halt_due(c, g))
		f |= F_HALT_DUE;
	if (g->rec.state == STATE_CREATING && g->rec.source == SOURCE_STAGED)
		f |= F_FOR_RESTORE;
	if (!group_is_halted(&g->rec))
		return f;
	f |= origins[g->rec.halted_from] | goals[g->rec.goal.kind];
	if (facts_is_late(c, g) || ((stopping(c, g) & node_bit(g->rec.primary)) == 0 && !is_catching_up(c, g)))
		f |= F_HALTED;
	if (is_start_due(c, g))
		f |= F_START_DUE;
	if (g->rec.state == STATE_RESTORING)
		f |= restore_facts(c, g);
	return f;
}

/* --- outcomes --- */

static enum goal_outcome await_vips(const struct ctl *c, const struct group *g)
{
	struct vip_status status;

	for (int i = 0; i < g->rec.vip_count && g->rec.state == STATE_STEADY && c->now_ms - g->since_ms < VIP_MS; i++) {
		vip_status(c, g->rec.vips[i], g->rec.primary, &status);
		if (status.state == VIP_STATE_UNHELD)
			return GOAL_PENDING;
	}
	return GOAL_REACHED;
}

static enum goal_outcome await_primary(const struct ctl *c, const struct group *g)
{
	fact_set facts = facts_of(c, g);
	const struct rule *rule = rules_find(g->rec.state, facts);
	bool is_critical = rule->severity == 2 || g->rec.state == STATE_FENCING;

	if (group_is_halted(&g->rec) || rule->action != DO_STAY)
		return GOAL_PENDING;
	if (group_awaits_restore(&g->rec) || (g->rec.state == STATE_STEADY && (facts & F_UP) != 0 && (facts & F_LEASED) != 0))
		return await_vips(c, g);
	if (g->rec.state == STATE_NEW || (g->rec.state == STATE_STEADY && g->rec.is_paused))
		is_critical = true;
	return is_critical && c->now_ms - g->since_ms > STUCK_MS ? GOAL_FAILED : GOAL_PENDING;
}

static enum goal_outcome pursue_stop(const struct ctl *c, const struct group *g, enum goal_kind kind, struct err *e)
{
	enum group_state final = g->rec.goal.kind == GOAL_REMOVE ? STATE_REMOVING : STATE_STOPPED;
	char names[MAX_NODES * NAME_SIZE];

	if (g->rec.state != final || !includes(g->rec.goal.kind, kind) || g->is_committing)
		return GOAL_PENDING;
	if (stopping(c, g) == 0)
		return GOAL_REACHED;
	(void)err_set(e, ERR_REFUSED, "waiting for the servers on %s to stop",
	              view_set_names(c, stopping(c, g), names, sizeof names));
	return GOAL_PENDING;
}

static enum goal_outcome pursue_restore(const struct ctl *c, const struct group *g, const struct goal *goal, struct err *e)
{
	const struct group_record *rec = &g->rec;
	bool is_committed = rec->history == goal->copy;

	if (is_committed && group_has_served(rec))
		return await_vips(c, g);
	if (g->is_committing)
		return GOAL_PENDING;
	if (rec->goal.copy != goal->copy)
		return check_restore(c, g, goal, e) == ERR_OK ? GOAL_PENDING : GOAL_FAILED;
	if (rec->goal.kind == GOAL_RESTORE || (rec->goal.kind == GOAL_SERVE && await_primary(c, g) == GOAL_PENDING))
		return GOAL_PENDING;
	if (!is_committed)
		(void)err_set(e, ERR_REFUSED, "%s", g->restore_error[0] != '\0' ? g->restore_error : "see `cluster events`");
	return GOAL_FAILED;
}

enum goal_outcome ctl_pursue(struct ctl *c, const char *group, const struct goal *goal, struct err *e)
{
	struct group *g = view_group(c, group);
	struct goal_request *request;
	enum goal_outcome outcome;

	if ((g == NULL || goal->kind != GOAL_RESTORE) && ctl_check_goal(c, group, goal->kind, e) != ERR_OK)
		return GOAL_FAILED;
	assert(g != NULL);
	request = goal->kind == GOAL_RESTORE ? &g->restore : &g->request;
	repeat(c, request, goal);
	(void)err_set(e, ERR_REFUSED, "%s", g->rec.reason);
	if (goal->kind == GOAL_RESTORE)
		outcome = pursue_restore(c, g, goal, e);
	else if (goal->kind != GOAL_SERVE)
		outcome = pursue_stop(c, g, goal->kind, e);
	else
		outcome = g->is_committing ? GOAL_PENDING : await_primary(c, g);
	request->is_set = outcome == GOAL_PENDING;
	if (outcome == GOAL_REACHED && e != NULL)
		*e = (struct err)ERR_INIT;
	return outcome;
}

int ctl_check_goal(const struct ctl *c, const char *group, enum goal_kind kind, struct err *e)
{
	const struct group *g = view_group(c, group);

	if (g == NULL)
		return err_set(e, ERR_NOTFOUND, "group \"%s\" does not exist", group);
	return check_goal(g, kind, e);
}

uint64_t ctl_new_copy_id(const struct ctl *c, const char *group)
{
	return history_id_for_copy(c, view_group(c, group));
}

bool ctl_is_committed(const struct ctl *c, const char *group, uint64_t copy)
{
	const struct group *g = view_group(c, group);

	return g != NULL && copy != 0 && (g->rec.history == copy || (g->is_committing && g->pending.record.history == copy));
}

void ctl_withdraw(struct ctl *c, const char *group, uint64_t copy)
{
	struct group *g = view_group(c, group);

	if (g != NULL && copy != 0)
		g->withdrawn = copy;
}
