#include "tests/sim/truth.h"

#include "tests/sim/client_net.h"

#define WATCH (250 * MS)
/* How long the verdict may stay at each level while no client is served (tests/README.md). */
#define OK_DELAY       (5 * SECOND)
#define DEGRADED_DELAY (10 * SECOND)

/* The first release's status: healthy while no operation is in progress, and as tolerant as the store. */
static void break_verdict(const struct world *w, int group, struct verdict *v)
{
	if ((w->broken & BROKEN_VERDICT) != 0)
		v->level = w->store.rec[group].state == STATE_STEADY ? HEALTH_OK : HEALTH_DOWN;
	if ((w->broken & BROKEN_TOLERANCE) != 0 && v->tolerance > 0)
		v->tolerance = (node_set_count(w->voters.members) - 1) / 2;
}

/* Returns the leader's controller, and then *ret needs health_done; NULL if there is no leader to ask. */
static const struct ctl *judge(const struct world *w, struct health *ret)
{
	int leader = w->store.leader;
	const struct host *h = &w->hosts[leader == NODE_NONE ? 0 : leader];
	struct health_input in = {.members = (node_set)(1U << w->node_count) - 1, .voters = w->voters.members};

	if (leader == NODE_NONE || h->ctl == NULL || h->control.frozen_until > w->q.now_us ||
	    !agent_lease_is_valid(h->agent, "controller", local_ms(w, leader)))
		return NULL;
	in.now_ms = local_ms(w, leader);
	health_judge(h->ctl, &in, ret);
	return h->ctl;
}

struct shutdown truth_shutdown(const struct world *w, int node)
{
	struct shutdown s = {.refusal = "there is no leader"};
	struct health health;
	const struct ctl *ctl = judge(w, &health);

	if (ctl == NULL)
		return s;
	health_judge_shutdown(ctl, &health, node, &s);
	health_done(&health);
	return s;
}

struct verdict truth_verdict(const struct world *w, int group)
{
	struct health_subject subject = {group == HEALTH_NO_INDEX ? HEALTH_OF_VIP : HEALTH_OF_GROUP, group, 0};
	struct verdict v = {HEALTH_DOWN, 0};
	struct health health;

	if (judge(w, &health) == NULL)
		return v;
	v.level = health_level_of(&health, subject);
	v.tolerance = health_tolerance_of(&health, subject);
	health_done(&health);
	if (group != HEALTH_NO_INDEX)
		break_verdict(w, group, &v);
	return v;
}

/* A client cable that is cut silently may leave the verdict at `degraded`, and without witnesses at `ok`. */
static bool is_wrong(const struct world *w, int group, enum health_level claim)
{
	int node = group == HEALTH_NO_INDEX ? w->store.leader : w->store.rec[group].primary;
	bool is_served;

	if (w->store.leader == NODE_NONE)
		return false;
	if (group == HEALTH_NO_INDEX)
		is_served = client_net_holds_leader_vip(w, node);
	else
		is_served = w->q.now_us - w->served_us[group] < WATCH;
	if (claim == HEALTH_OK && client_net_is_observable(w) && client_net_is_evidently_cut(w, node))
		is_served = false;
	return !is_served && truth_verdict(w, group).level <= claim;
}

/* a: the group; b: the worst level that counts as a claim; u: since when the verdict has been wrong, 0: it is not. */
static void on_watch(void *world, const struct sim_event *e)
{
	struct world *w = world;
	enum health_level claim = (enum health_level)e->b;
	struct sim_event next = *e;

	if (!is_wrong(w, e->a, claim))
		next.u = 0;
	else if (e->u == 0)
		next.u = (uint64_t)w->q.now_us;
	else if (w->q.now_us - (int64_t)e->u > (claim == HEALTH_OK ? OK_DELAY : DEGRADED_DELAY))
		violate(w, "the verdict is still %s, and no client of %s has been served for %lld ms", health_level_name(claim),
		        e->a == HEALTH_NO_INDEX ? "the leader" : w->store.rec[e->a].name,
		        (long long)((w->q.now_us - (int64_t)e->u) / MS));
	sim_post(&w->q, w->q.now_us + WATCH, next);
}

void truth_start(struct world *w)
{
	if (client_net_leader_vip(w) != NULL)
		sim_post(&w->q, WATCH, (struct sim_event){.fn = on_watch, .a = HEALTH_NO_INDEX, .b = HEALTH_OK});
	for (int g = 0; g < w->group_count; g++) {
		sim_post(&w->q, WATCH, (struct sim_event){.fn = on_watch, .a = g, .b = HEALTH_OK});
		sim_post(&w->q, WATCH, (struct sim_event){.fn = on_watch, .a = g, .b = HEALTH_DEGRADED});
	}
}
