#include "core/control/history_id.h"

#include "core/config/config.h"

#include <stdcountof.h>

#define LEAD_WAIT_MS  2000
#define LEAD_PROBE_MS 1000 /* the oldest probe of the primary that counts */

#define FIRST_ID 2 /* mha-dbd marks a diverged directory with 1 */

/* An id is the time, because a counter would repeat in a new cluster or after a restore of the store. */
uint64_t history_id_next(const struct ctl *c, const struct group *g)
{
	const uint64_t used[] = {g->rec.history, g->rec.goal.copy, g->withdrawn};
	int64_t id = c->now_ms + c->wall_ahead_ms;

	for (size_t i = 0; i < countof(used); i++)
		if (id < (int64_t)used[i] + FIRST_ID)
			id = (int64_t)used[i] + FIRST_ID;
	return (uint64_t)(id - id % 2);
}

uint64_t history_id_for_copy(const struct ctl *c, const struct group *g)
{
	return history_id_next(c, g) + 1;
}

void history_id_begin(const struct group *g, uint64_t id, struct group_record *next)
{
	next->history = id;
	next->replaced_history = 0;
	next->earlier_histories = (struct id_list){0};
	/* Promise 4: a new, empty database replaces nothing. The primary's disk may only be missing. */
	if (g->inst[next->primary].r.process == DBD_PROC_ABSENT)
		return;
	next->replaced_history = g->rec.history;
	next->earlier_histories.ids[0] = g->rec.replaced_history;
	for (int i = 1; i < MAX_NODES; i++)
		next->earlier_histories.ids[i] = g->rec.earlier_histories.ids[i - 1];
}

bool history_id_is_other(const struct group *g, int node)
{
	uint64_t id = g->inst[node].r.history;

#ifdef HISTORY_BREAK_ID /* the simulator's self-test must notice */
	return false;
#endif
	if (g->inst[node].lead.is_proved && !g->marks[g->rec.primary].is_rolled_back)
		return true;
	/* Every copy of restored data has an id. */
	if (id == 0 && g->inst[node].r.position != 0 && node != g->rec.primary)
		return g->rec.source == SOURCE_STAGED || (g->rec.goal.copy != 0 && g->rec.history > g->rec.goal.copy);
	return id != 0 && g->rec.history != 0 && id != g->rec.history;
}

bool history_id_stays_stopped(const struct group *g, int node)
{
	return g->rec.source == SOURCE_STAGED && g->rec.replaced_history != 0 &&
	       g->inst[node].r.history == g->rec.replaced_history;
}

bool history_id_precedes_restore(const struct group *g, int node)
{
	uint64_t id = g->inst[node].r.history;
	bool has_restore = g->rec.replaced_history % 2 != 0;

	for (int i = 0; id != 0 && i < MAX_NODES; i++) {
		if (g->rec.earlier_histories.ids[i] == id)
			return has_restore;
		has_restore |= g->rec.earlier_histories.ids[i] % 2 != 0;
	}
	return false;
}

/* The primary's position in transactions can leave out those that wait for a replica, so GTIDs are for the driver to judge. */
static bool is_comparable(const struct ctl *c, const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r, *p = &g->inst[g->rec.primary].r;

	if (!order_is_primary_up(c, g) || p->position == 0 || p->was_paused || p->was_disk_stalled ||
	    g->marks[g->rec.primary].is_rolled_back)
		return false;
	return view_is_fresh(c, g, node) && r->step == g->rec.step && r->process == DBD_PROC_RUNNING &&
	       r->role == DBD_ROLE_REPLICA && r->timeline == p->timeline && !engine_of(g->rec.engine)->counts_transactions;
}

/* A replica often seems ahead, because its report is the newer one. Only a position that the primary had later proves it.
 * A report that names an order from after the wait was made after the wait, however long it was under way. */
static void watch_lead(struct ctl *c, struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r, *p = &g->inst[g->rec.primary].r;
	const struct view_node *host = &c->nodes[g->rec.primary];
	struct lead *lead = &g->inst[node].lead;

	if (r->is_rejoining || r->rebuilds > lead->rebuilds || node == g->rec.primary)
		*lead = (struct lead){0};
	if (lead->is_proved) /* the primary will pass that position, but with other records */
		return;
	if (r->position <= p->position || !is_comparable(c, g, node)) {
		lead->position = 0;
	} else if (lead->position <= p->position || lead->step != g->rec.step || lead->incarnation != host->incarnation) {
		*lead = (struct lead){r->position, c->now_ms, g->rec.step, host->incarnation, 0, r->rebuilds, false};
	} else if (lead->heartbeat == 0) {
		if (c->now_ms - lead->seen_ms >= LEAD_WAIT_MS)
			lead->heartbeat = host->heartbeat;
	} else if (p->generation == c->generation && p->answers > lead->heartbeat && p->is_accepting &&
	           p->probe_age_ms <= LEAD_PROBE_MS) {
		lead->is_proved = true;
		/* The node of a replica that does not stream repairs it by itself. */
		if (r->is_receiving && ctl_reinit(c, g->rec.name, node, c->now_ms, NULL) == ERR_OK)
			g->inst[node].is_reinit_automatic = true;
	}
}

void history_id_watch(struct ctl *c, struct group *g)
{
	for (int node = 0; node < c->node_count && g->rec.primary != NODE_NONE; node++)
		watch_lead(c, g, node);
}
