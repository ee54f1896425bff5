#include "core/control/timeline.h"

#include "core/config/engine.h"
#include "core/control/handover.h"

#include <stdlib.h>
#include <stdio.h>
#include <string.h>

#define ALERT_MS (24 * 60 * 60 * 1000)

uint32_t timeline_newest(const struct ctl *c, const struct group *g)
{
	uint32_t newest = 0;

	for (int node = 0; node < c->node_count; node++) {
		if (g->inst[node].r.timeline > newest)
			newest = g->inst[node].r.timeline;
		if (g->marks[node].high.timeline > newest)
			newest = g->marks[node].high.timeline;
	}
	return newest;
}

/* True if the node that got the last number certainly has not used it, and never will. */
static bool is_last_unused(const struct ctl *c, const struct group *g)
{
	const struct view_instance *v = &g->inst[g->rec.primary];

	if (g->rec.state != STATE_FENCING || !view_is_ordered_boot(c, g, g->rec.primary))
		return false;
	return v->is_rolled_back || (handover_is_final(c, g) && v->r.timeline != 0 && v->r.fault == DBD_FAULT_NONE);
}

void timeline_assign(const struct ctl *c, const struct group *g, struct group_record *next)
{
	uint32_t seen = timeline_newest(c, g), own = g->inst[next->primary].r.timeline;

	if (own == 0) /* its data is set aside for a restore */
		own = g->marks[next->primary].high.timeline;
	if (next->state == STATE_CREATING) {
		next->timeline = 0;
		return;
	}
	next->ordered_boot = c->nodes[next->primary].boot;
	if (seen < g->rec.timeline && is_last_unused(c, g))
		next->is_skipping = false;
	else
		next->timeline = (seen > g->rec.timeline ? seen : g->rec.timeline) + 1;
	if (engine_of(g->rec.engine)->can_skip_timelines && own != 0 && next->timeline > own + 1)
		next->is_skipping = true;
}

void timeline_confirm(const struct ctl *c, const struct group *g, struct group_record *next)
{
	const struct instance_report *r = &g->inst[g->rec.primary].r;

	if (r->durable_position != 0 && (g->rec.state == STATE_CREATING || r->timeline + 1 == g->rec.timeline))
		next->timeline = r->timeline;
	if (g->rec.is_skipping && r->timeline >= g->rec.timeline)
		next->skipped_ms = c->now_ms + c->wall_ahead_ms;
	next->is_skipping = false;
}

void timeline_emit(const struct ctl *c, struct group *g, struct update *u)
{
	struct action *a;

	if (!g->is_skip_due || u->action_count == UPDATE_MAX_ACTIONS)
		return;
	g->is_skip_due = false;
	a = update_add(u, ACTION_WARN, g->rec.primary, g->rec.name);
	snprintf(a->text, sizeof a->text,
	         "%s skipped to timeline %u, because an earlier primary may have used the previous number: take a new base "
	         "backup, since a restore from streamed WAL stops at the gap",
	         view_node_name(c, a->node), (unsigned)g->rec.timeline);
}

bool ctl_has_skipped_timeline(const struct ctl *c, size_t group)
{
	int64_t at_ms = c->groups[group].rec.skipped_ms;

	return at_ms != 0 && llabs(c->now_ms + c->wall_ahead_ms - at_ms) < ALERT_MS;
}
