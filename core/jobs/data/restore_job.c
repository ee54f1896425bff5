#include "core/jobs/data/restore_job.h"

#include <assert.h>

static const struct instance_report *report_of(const struct ctl *c, const struct group_record *g, int node, int64_t now_ms)
{
	size_t index = 0;

	if ((g->instances & node_bit(node)) == 0 || !ctl_is_online(c, node, now_ms))
		return NULL;
	while (ctl_group(c, index) != g)
		index++;
	return ctl_instance(c, index, node);
}

static bool is_eligible(const struct ctl *c, const struct group_record *g, int node, int64_t now_ms)
{
	return report_of(c, g, node, now_ms) != NULL && !ctl_is_maintenance(c, node) &&
	       (g->tags.nofailover & node_bit(node)) == 0 && g->tags.delay[node][0] == '\0';
}

int restore_job_find_node(const struct ctl *c, const char *group, int wanted_node, int64_t now_ms, struct err *e)
{
	const struct group_record *g = ctl_find_group(c, group);
	int best = NODE_NONE;

	assert(g != NULL);
	if (wanted_node != NODE_NONE && wanted_node != g->primary && ctl_is_maintenance(c, wanted_node)) {
		(void)err_set(e, ERR_REFUSED, "the requested node is in maintenance: end that, or choose another");
		return NODE_NONE;
	}
	if (report_of(c, g, wanted_node, now_ms) != NULL)
		return wanted_node;
	if (wanted_node != NODE_NONE) {
		(void)err_set(e, ERR_REFUSED, "the requested node is offline: start it, or choose another");
		return NODE_NONE;
	}
	if (report_of(c, g, g->primary, now_ms) != NULL)
		return g->primary;
	for (int node = 0; node < MAX_NODES; node++)
		if (is_eligible(c, g, node, now_ms) && (best == NODE_NONE || g->tags.priority[node] > g->tags.priority[best]))
			best = node;
	if (best == NODE_NONE)
		(void)err_set(e, ERR_REFUSED,
		              "every node of group %s is offline or excluded from failover: start one, or name an online one: "
		              "`group restore %s NODE`",
		              group, group);
	return best;
}

node_set restore_job_permitted_nodes(const struct restore_job *r, const struct ctl *c, int64_t now_ms)
{
	const struct group_record *g = ctl_find_group(c, r->group);
	node_set nodes = node_bit(restore_job_find_node(c, r->group, r->wanted_node, now_ms, NULL));

	for (int node = 0; node < MAX_NODES && r->wanted_node == NODE_NONE; node++)
		if (is_eligible(c, g, node, now_ms))
			nodes |= node_bit(node);
	return nodes;
}

bool restore_job_pass_over(struct restore_job *r, const struct ctl *c, int64_t now_ms)
{
	r->unable |= node_bit(r->node);
	return (restore_job_permitted_nodes(r, c, now_ms) & ~r->unable) != 0;
}

static int find_able_node(const struct restore_job *r, const struct ctl *c, int64_t now_ms, struct err *e)
{
	node_set able = restore_job_permitted_nodes(r, c, now_ms) & ~r->unable;
	int node = restore_job_find_node(c, r->group, r->wanted_node, now_ms, e);

	if ((r->unable & node_bit(node)) != 0 && able != 0)
		return __builtin_ctz(able);
	return node;
}

enum step_outcome restore_job_check(const struct restore_job *r, const struct job *j, const struct ctl *c, struct err *e)
{
	const struct group_record *g = ctl_find_group(c, r->group);

	assert(g != NULL);
	/* Once the switch has begun, the controller decides. */
	if (r->is_switched || (r->is_staged && g->goal.copy == r->copy))
		return STEP_DONE;
	if (ctl_check_goal(c, r->group, GOAL_RESTORE, e) != ERR_OK)
		return STEP_FAILED;
	if (r->copy == 0 || report_of(c, g, r->node, j->now_ms) != NULL)
		return STEP_DONE;
	(void)err_set(e, ERR_UNREACHABLE, "the node with the staged copy went offline");
	return STEP_RETRY;
}

/* Staging replaces the node's previous copy, so neither the controller nor the stored job may still refer to that. */
enum step_outcome restore_job_choose(struct restore_job *r, struct job *j, const struct ctl *c, struct err *e)
{
	const struct group_record *g = ctl_find_group(c, r->group);

	assert(!r->is_staged);
	if (j->is_first_call)
		r->copy = 0;
	if (r->copy != 0)
		return job_is_saved(j->saving) ? STEP_DONE : STEP_WAITING;
	if (g->state == STATE_HALTING || g->state == STATE_RESTORING) {
		(void)err_set(e, ERR_REFUSED, "the group has not returned from the previous restore");
		return STEP_WAITING;
	}
	if (r->origin != COPY_KEPT)
		r->node = find_able_node(r, c, j->now_ms, e);
	if (r->node != NODE_NONE) {
		r->copy = ctl_new_copy_id(c, r->group);
		job_mark_unsaved(j->saving);
	}
	return STEP_WAITING;
}

/* A controller that did not know of the switch would restore a second time, over new commits. */
enum step_outcome restore_job_store(struct restore_job *r, struct job *j)
{
	assert(r->copy != 0);
	if (!r->is_staged)
		job_mark_unsaved(j->saving);
	r->is_staged = true;
	return job_is_saved(j->saving) ? STEP_DONE : STEP_WAITING;
}

static void watch_switch(struct restore_job *r, struct job *j, const struct ctl *c, const struct group_record *g)
{
	const struct instance_report *report = report_of(c, g, r->node, j->now_ms);
	uint64_t seen = g->state;

	if (report != NULL)
		seen += report->position + report->copied_bytes;
	if (seen != r->seen || (report != NULL && report->is_progressing))
		job_note_progress(j, j->now_ms);
	r->seen = seen;
	if (g->history == r->copy && !r->is_switched) {
		r->is_switched = true;
		job_mark_unsaved(j->saving);
	}
}

enum step_outcome restore_job_switch(struct restore_job *r, struct job *j, struct ctl *c, struct err *e)
{
	const struct goal goal = {.kind = GOAL_RESTORE, .node = r->node, .copy = r->copy, .origin = r->origin};
	const struct group_record *g = ctl_find_group(c, r->group);
	enum goal_outcome outcome;

	if (r->copy == 0) {
		assert(r->is_switched);
		(void)err_set(e, ERR_REFUSED, "%s", g->reason);
		return group_has_served(g) ? STEP_DONE : STEP_WAITING;
	}
	assert(r->is_staged);
	outcome = ctl_pursue(c, r->group, &goal, e);
	watch_switch(r, j, c, g);
	if (!r->is_switched && ctl_is_committed(c, r->group, r->copy)) { /* that commit may still fail */
		job_note_progress(j, j->now_ms);
		return STEP_WAITING;
	}
	if (outcome == GOAL_PENDING)
		return STEP_WAITING;
	if (outcome == GOAL_REACHED)
		return STEP_DONE;
	if (r->is_switched)
		(void)err_wrap(e, "the %s data has replaced the old data, but is not being served",
		               r->origin == COPY_UPGRADED ? "upgraded" : "restored");
	else
		(void)err_wrap(e, "the group keeps its old data");
	return STEP_FAILED;
}

bool restore_job_can_cancel(const struct restore_job *r, const struct ctl *c)
{
	return !r->is_switched && !(r->is_staged && ctl_is_committed(c, r->group, r->copy));
}

void restore_job_release(struct restore_job *r, struct job *j, struct ctl *c)
{
	if (!restore_job_can_cancel(r, c))
		return;
	if (r->is_staged)
		ctl_withdraw(c, r->group, r->copy);
	r->is_staged = false;
	r->copy = 0;
	job_mark_unsaved(j->saving);
}
