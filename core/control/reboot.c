#include "core/control/reboot.h"

#include "core/control/facts.h"
#include "core/control/history_id.h"
#include "core/control/rank.h"

#include <string.h>

/* After a power cut the hosts boot together, and a replica that is silent now may only be a little slower. */
#define SILENT_WAIT_MS 5000

static bool is_checked(const struct ctl *c, const struct group *g)
{
#ifdef REBOOT_BREAK_CHECK /* the simulator's self-test must notice */
	return false;
#endif
	uint64_t boot = g->rec.state == STATE_RESTARTING ? c->nodes[g->rec.primary].boot : 0;

	return boot != 0 && boot != g->rec.boot && g->rec.sync_set != 0;
}

node_set reboot_detached(const struct ctl *c, const struct group *g)
{
	const struct instance_report *p;

	if (!is_checked(c, g))
		return 0;
	p = &g->inst[g->rec.primary].r;
	if (p->role == DBD_ROLE_PRIMARY || strcmp(p->verb, "promote") == 0)
		return 0;
	return g->rec.sync_set;
}

static bool may_still_answer(const struct ctl *c, const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;
	bool is_late = c->now_ms - g->since_ms > facts_state_limit(STATE_RESTARTING);

	if (!view_is_fresh(c, g, node))
		return view_is_online(c, node) ? !is_late : c->now_ms - g->since_ms < SILENT_WAIT_MS;
	if (!g->inst[node].is_known)
		return true;
	if (r->process == DBD_PROC_RUNNING)
		return rank_is_working(g, node) && (r->error[0] == '\0' || !is_late);
	return r->process != DBD_PROC_ABSENT && r->error[0] == '\0' && !history_id_stays_stopped(g, node);
}

node_set reboot_awaited(const struct ctl *c, const struct group *g)
{
	node_set asked = reboot_detached(c, g), awaited = 0;

	for (int node = 0; node < c->node_count; node++)
		if ((asked & node_bit(node)) != 0 && !view_is_detached(c, g, node) && may_still_answer(c, g, node))
			awaited |= node_bit(node);
	return awaited;
}
