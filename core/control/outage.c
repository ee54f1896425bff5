#include "core/control/outage.h"

static bool is_serving(const struct instance_report *r)
{
	return r->process == PROC_RUNNING && r->role == ROLE_PRIMARY && r->is_leased;
}

void outage_note(const struct ctl *c, struct group *g, int node, const struct instance_report *r)
{
	struct view_instance *v = &g->inst[node];
	/* The exit of a server is reported at once. */
	bool has_just_exited =
	        is_serving(&v->r) && view_is_fresh(c, g, node) && r->process == PROC_STOPPED && !r->is_lease_expired;

	if (is_serving(r) && r->probe_age_ms > STUCK_PROBE_MS)
		v->working_ms = c->now_ms - r->probe_age_ms;
	else if (is_serving(r) || has_just_exited)
		v->working_ms = c->now_ms;
}

int64_t outage_since_ms(const struct ctl *c, const struct group *g)
{
	const struct view_instance *v = &g->inst[g->rec.primary];

	if (view_is_fresh(c, g, g->rec.primary) && is_serving(&v->r) && v->r.probe_age_ms <= STUCK_PROBE_MS)
		return g->vip_outage_ms;
	return v->working_ms;
}
