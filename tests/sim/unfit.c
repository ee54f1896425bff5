#include "tests/sim/unfit.h"

#include "tests/sim/truth.h"

#define NOTICE (20 * SECOND) /* an apply delay has to grow first */

void unfit_set_flaw(struct world *w, int node, enum flaw flaw)
{
	static const char *const names[] = {"none", "a closed port", "a missing tablespace", "a damaged page", "slow replay"};

	LOG(w, node, "flaw: %s", names[flaw]);
	w->hosts[node].flaw = flaw;
	w->hosts[node].flaw_us = w->q.now_us;
}

void unfit_repair(struct world *w)
{
	for (int node = 0; node < w->node_count; node++)
		if (w->hosts[node].flaw != FLAW_NONE)
			unfit_set_flaw(w, node, FLAW_NONE);
}

void unfit_fill(struct world *w, int node, struct heartbeat *hb)
{
	struct host *h = &w->hosts[node];
	node_set closed = 0, others = ((1U << w->node_count) - 1) & ~node_bit(node);

	for (int other = 0; other < w->node_count; other++)
		if (w->hosts[other].flaw == FLAW_PORT)
			closed |= node_bit(other);
	for (size_t i = 0; i < hb->report_count; i++) {
		struct instance_report *r = &hb->reports[i];

		r->ports_reached = others & ~closed;
		r->ports_missed = others & closed;
		if (h->has_unlogged_rows)
			r->local = (struct local_data){.checks = 2, .kinds = LOCAL_UNLOGGED, .tables = "app.public.u"};
		r->is_inspected = r->process == DBD_PROC_RUNNING;
		if (h->flaw == FLAW_DATABASE)
			defects_add(&r->defects, &(struct defect){DEFECT_DATABASE, 0, "a tablespace is missing"});
		if (h->flaw == FLAW_DAMAGE)
			defects_add(&r->defects, &(struct defect){DEFECT_DAMAGE, (uint32_t)node, "a page is damaged"});
		if (h->flaw == FLAW_REPLAY && r->role == DBD_ROLE_REPLICA)
			r->apply_delay_s = (uint32_t)((w->q.now_us - h->flaw_us) / SECOND);
		if (r->defects.count == 0 || r->role == DBD_ROLE_REPLICA)
			h->is_stopgap[i] = r->defects.count > 0;
		r->is_stopgap = h->is_stopgap[i];
	}
}

static bool is_evident(const struct world *w, int node)
{
	const struct group_record *rec = &w->store.rec[0];
	const struct host *h = &w->hosts[node], *primary = &w->hosts[rec->primary];

	if (h->flaw == FLAW_REPLAY && rec->tags.delay[node][0] != '\0')
		return false;
	if (h->flaw == FLAW_DATABASE && (primary->flaw == FLAW_DATABASE || w->q.now_us - primary->flaw_us < NOTICE))
		return false;
	return h->flaw != FLAW_NONE && w->q.now_us - h->flaw_us > NOTICE;
}

static bool is_verdict_wrong(const struct world *w)
{
	const struct group_record *rec = &w->store.rec[0];
	node_set replicas = rec->instances & ~node_bit(rec->primary), unfit = 0;
	struct verdict v;

	for (int node = 0; node < w->node_count && rec->primary != NODE_NONE; node++)
		if ((replicas & node_bit(node)) != 0 && is_evident(w, node))
			unfit |= node_bit(node);
	if (unfit == 0)
		return false;
	v = truth_verdict(w, 0);
	return v.level == HEALTH_OK || v.tolerance > node_set_count(replicas & ~unfit);
}

/* a: for how many seconds the verdict has been wrong. */
static void on_watch(void *world, const struct sim_event *e)
{
	struct world *w = world;
	struct sim_event next = {.fn = on_watch};

	if (is_verdict_wrong(w))
		next.a = e->a + 1;
	if (next.a > 5)
		violate(w, "the verdict counts on an unfit replica");
	sim_post(&w->q, w->q.now_us + SECOND, next);
}

static void on_flaw(void *world, const struct sim_event *e)
{
	struct world *w = world;
	int node;

	if (w->is_calm)
		return;
	node = (int)rng_range(&w->rng, 0, w->node_count - 1);
	unfit_set_flaw(w, node, rng_one_in(&w->rng, 3) ? FLAW_NONE : (enum flaw)rng_range(&w->rng, FLAW_PORT, FLAW_REPLAY));
	sim_post(&w->q, w->q.now_us + rng_range(&w->rng, SECOND, 60 * SECOND), *e);
}

static void on_repair(void *world, const struct sim_event *)
{
	unfit_repair(world);
}

void unfit_start(struct world *w)
{
	sim_post(&w->q, SECOND, (struct sim_event){.fn = on_watch});
	if (w->seed < SIM_SCENARIO_SEED || w->scenario > SCENARIO_RESTORES || w->seed / 3 % 3 != 0)
		return;
	sim_post(&w->q, 10 * SECOND, (struct sim_event){.fn = on_flaw});
	sim_post(&w->q, w->calm_us + MS, (struct sim_event){.fn = on_repair});
}
