#include "core/control/marks.h"

#include "core/control/history_id.h"

#include <stdlib.h>
#include <stdio.h>
#include <string.h>

/* A restored replica usually catches up within seconds. Its alert stays long enough to be seen. */
#define ALERT_MS (15 * 60 * 1000)

static struct log_position furthest(struct log_position a, struct log_position b)
{
	return (struct log_position){a.timeline > b.timeline ? a.timeline : b.timeline,
	                             a.position > b.position ? a.position : b.position};
}

static struct log_position nearest(struct log_position a, struct log_position b)
{
	return (struct log_position){a.timeline < b.timeline ? a.timeline : b.timeline,
	                             a.position < b.position ? a.position : b.position};
}

static bool has_reached(const struct group *g, int node, struct log_position goal)
{
	const struct instance_report *r = &g->inst[node].r;

	if (history_id_is_other(g, node))
		return goal.position == 0;
	return log_position_reaches(furthest(report_durable(r), (struct log_position){r->timeline, r->position}), goal);
}

bool marks_is_behind(const struct group *g, int node)
{
#ifdef MARKS_BREAK_REPLICA /* the simulator's self-test must notice */
	return false;
#endif
	return !has_reached(g, node, g->marks[node].high);
}

struct log_position marks_floor(const struct group *g)
{
	const struct instance_report *p = &g->inst[g->rec.primary].r;
	struct log_position own = g->marks[g->rec.primary].high, floor = own;

#ifdef MARKS_BREAK_PRIMARY
	return (struct log_position){0, 0};
#endif
#ifdef MARKS_BREAK_FLOOR
	return own;
#endif
	if (g->rec.state != STATE_RESTARTING || p->role == DBD_ROLE_PRIMARY || strcmp(p->verb, "promote") == 0)
		return own;
	/* The primary's own mark can be a second old. It also had everything that its synchronous replicas received from it.
	 * One that is streaming may already have more from the restarted primary than the primary's last report shows. */
	for (int node = 0; node < MAX_NODES; node++)
		if ((g->rec.sync_set & node_bit(node)) != 0 && g->marks[node].high.timeline >= own.timeline &&
		    !g->inst[node].r.is_receiving)
			floor = furthest(floor, g->marks[node].high);
	return floor;
}

void marks_reset(struct mark marks[MAX_NODES])
{
	for (int node = 0; node < MAX_NODES; node++) {
		marks[node].high = (struct log_position){0, 0};
		marks[node].is_rolled_back = false;
	}
}

/* True if the report shows the end of the instance's log, so that replay cannot bring it any further. A report that answers
 * another controller may be older than the mark that this controller has read. So may one from before the first order, if the
 * same run of the agent has set the mark or if this node heard it before it read the mark. */
static bool is_conclusive(const struct ctl *c, const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;
	bool is_current = r->generation == c->generation;
	bool is_new_run = g->marks[node].incarnation == 0 || g->marks[node].incarnation != c->nodes[node].incarnation;
	bool is_after_mark = is_new_run && g->inst[node].seen_ms >= c->start_ms;

	if (r->process == DBD_PROC_STOPPED)
		return r->is_log_end && (is_current || (r->generation == 0 && is_after_mark));
	if (r->process != DBD_PROC_RUNNING || !r->is_accepting || r->position == 0 || !is_current)
		return false;
	return r->role == DBD_ROLE_PRIMARY ? node == g->rec.primary : r->is_detached;
}

/* A replica has the timeline that this restart began, and the primary's host has not rebooted. So a report from before the
 * restart was only delayed. The floor in the primary's order still applies. */
static bool is_overtaken(const struct ctl *c, const struct group *g, int node, struct log_position goal)
{
	return goal.timeline == g->rec.timeline && view_is_ordered_boot(c, g, node) &&
	       has_reached(g, node, g->marks[node].high);
}

static void detect_rollback(const struct ctl *c, struct group *g, int node)
{
	struct view_instance *v = &g->inst[node];
	struct mark *m = &g->marks[node];
	struct log_position goal = node == g->rec.primary ? marks_floor(g) : m->high;

	if (has_reached(g, node, goal)) {
		v->is_rolled_back = m->is_rolled_back = false;
		return;
	}
	if (v->r.is_rejoining || !is_conclusive(c, g, node) || is_overtaken(c, g, node, goal))
		return;
	v->is_rolled_back = true;
	m->high = goal;
	if (m->is_rolled_back)
		return;
	m->is_rolled_back = true;
	m->rolled_back_ms = c->now_ms + c->wall_ahead_ms;
	g->rollbacks_due |= node_bit(node);
}

/* A mark is lowered only where no acknowledged commit can depend on the difference. */
static void lower_mark(const struct ctl *c, struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r, *p = &g->inst[g->rec.primary].r;
	struct mark *m = &g->marks[node];

	if (node == g->rec.primary || !marks_is_behind(g, node) || !order_is_primary_up(c, g) ||
	    marks_is_behind(g, g->rec.primary))
		return;
	if (r->is_rejoining && (g->rec.sync_set & node_bit(node)) == 0)
		m->high = (struct log_position){0, 0};
	else if (r->is_receiving && p->position != 0 && p->generation == c->generation)
		m->high = nearest(m->high, (struct log_position){p->timeline, p->position});
}

static bool is_same_mark(const struct mark *a, const struct mark *b)
{
	return a->high.timeline == b->high.timeline && a->high.position == b->high.position &&
	       a->is_rolled_back == b->is_rolled_back;
}

static void update_mark(const struct ctl *c, struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;
	struct mark *m = &g->marks[node], before = *m;
	struct log_position promised = report_durable(r);

	/* This controller was deposed and does not know yet. The position may come from a later primary. */
	if (r->generation > c->generation)
		return;
	if (fault_voids_position(r->fault) || (r->system_id[0] != '\0' && strcmp(r->system_id, g->rec.system_id) != 0))
		return;
	/* A delayed report from before the loss of the log would set a mark that the primary can never reach again. */
	if (node == g->rec.primary && group_has_unlogged_commits(&g->rec))
		return;
	lower_mark(c, g, node);
	detect_rollback(c, g, node);
	/* A switchover relies on all that its target has received. If a power loss takes some, the target must not be promoted.
	 */
	if (r->is_unflushed && g->rec.state == STATE_STOPPING && node == g->rec.target)
		promised = (struct log_position){r->timeline, r->position};
	if (promised.position != 0 && !history_id_is_other(g, node) && log_position_reaches(promised, m->high)) {
		m->high = promised;
		m->incarnation = r->generation != 0 ? c->nodes[node].incarnation : 0;
	}
	g->has_new_marks = g->has_new_marks || !is_same_mark(m, &before);
}

void marks_update(const struct ctl *c, struct group *g)
{
	if (!group_has_served(&g->rec))
		return;
	for (int node = 0; node < c->node_count; node++)
		if ((g->rec.instances & node_bit(node)) != 0 && g->inst[node].is_known && view_is_fresh(c, g, node))
			update_mark(c, g, node);
}

void marks_emit(const struct ctl *c, struct group *g, struct update *u)
{
	while (g->rollbacks_due != 0 && u->action_count < UPDATE_MAX_ACTIONS) {
		struct action *a = update_add(u, ACTION_WARN, __builtin_ctz(g->rollbacks_due), g->rec.name);

		snprintf(a->text, sizeof a->text,
		         "the disk of %s was rolled back (restored from a snapshot?): it lacks data that it had stored, and "
		         "cannot become the primary until it has caught up",
		         view_node_name(c, a->node));
		g->rollbacks_due &= ~node_bit(a->node);
	}
}

const struct mark *ctl_take_marks(struct ctl *c, size_t group)
{
	struct group *g = &c->groups[group];

	/* A pending commit may reset the marks, and must not be overwritten by older ones. */
	if (!g->has_new_marks || g->is_committing)
		return NULL;
	g->has_new_marks = false;
	return g->marks;
}

void ctl_marks_failed(struct ctl *c)
{
	for (size_t i = 0; i < c->group_count; i++)
		c->groups[i].has_new_marks = true;
}

bool ctl_is_rolled_back(const struct ctl *c, size_t group, int node)
{
	return c->groups[group].marks[node].is_rolled_back;
}

bool ctl_was_rolled_back(const struct ctl *c, size_t group, int node)
{
	const struct mark *m = &c->groups[group].marks[node];

	return m->is_rolled_back ||
	       (m->rolled_back_ms != 0 && llabs(c->now_ms + c->wall_ahead_ms - m->rolled_back_ms) < ALERT_MS);
}
