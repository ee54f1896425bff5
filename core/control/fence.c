/* The command that ends an old primary's host (STONITH). Safety rests on the lease and needs none of this; a group whose
 * administrator wants a second hand waits for it (rules 503 and 505). */
#include "core/control/state.h"

#include "core/base/str.h"

#include <inttypes.h>
#include <stdio.h>

#include <string.h>

#define FENCE_RETRY_MS 5000

/* It runs no server, and nobody can reach it as the primary any more. */
bool fence_is_released(const struct ctl *c, const struct group *g)
{
	const struct instance_report *r = &g->inst[g->rec.primary].r;

	/* Its node may be about to start a restored copy, from which no replica must stream. */
	if ((goal_is_replacing(&g->rec) || g->rec.op == OP_START) && (r->step != g->rec.step || strcmp(r->verb, "start") == 0))
		return false;
	return view_is_fresh(c, g, g->rec.primary) && g->inst[g->rec.primary].is_known && r->process == DBD_PROC_STOPPED &&
	       !r->is_leased;
}

/* The node to be ended; NODE_NONE: there is none, or it has given everything back: under the order to stop. What it said before
 * may be followed by a start that an earlier order asked for. */
static int find_target(const struct ctl *c, const struct group *g)
{
	int node = g->rec.primary;
	bool is_replaced = g->rec.state == STATE_FENCING || (g->rec.state == STATE_RESTORING && !view_is_fresh(c, g, node));

	if (!is_replaced || node == NODE_NONE || c->nodes[node].id.fence == FENCE_NONE ||
	    (fence_is_released(c, g) && g->inst[node].r.step == g->rec.step))
		return NODE_NONE;
	return node;
}

bool fence_is_awaited(const struct ctl *c, const struct group *g)
{
#ifdef FENCE_BREAK_WAIT /* the simulator's self-test: it must notice */
	return false;
#endif
	int node = find_target(c, g);

	return node != NODE_NONE && c->nodes[node].id.fence == FENCE_REQUIRED && !c->nodes[node].fence.is_confirmed;
}

bool fence_has_failed(const struct ctl *c, const struct group *g)
{
	return fence_is_awaited(c, g) && c->nodes[g->rec.primary].fence.error[0] != '\0';
}

/* A host that still talks gets the time to stop its server by itself. */
static bool is_time(const struct ctl *c, const struct group *g, int node)
{
	return !view_is_fresh(c, g, node) || c->now_ms - g->since_ms > 2 * c->profile->lease_ms;
}

void fence_emit(struct ctl *c, const struct group *g, struct update *u)
{
	int node = find_target(c, g);
	struct view_fence *f = &c->nodes[node == NODE_NONE ? 0 : node].fence;

	if (node == NODE_NONE || f->is_running || f->is_confirmed || c->now_ms < f->retry_ms || !is_time(c, g, node) ||
	    u->action_count == UPDATE_MAX_ACTIONS)
		return;
	f->is_running = true;
	update_add(u, ACTION_FENCE, node, g->rec.name);
}

void fence_outcome(struct ctl *c, int node, const char *error)
{
	struct view_fence *f = &c->nodes[node].fence;

	f->is_running = false;
	f->is_confirmed = error[0] == '\0';
	f->retry_ms = c->now_ms + FENCE_RETRY_MS;
	str_copy(f->error, sizeof f->error, error);
}
