#include "core/control/unserved.h"

#include "core/control/backoff.h"
#include "core/control/rank.h"
#include "core/control/stall.h"

#define HOLD_BACK_MS 10000
#define STEADY_MS    15000 /* without a symptom for so long, a replica no longer shares the primary's trouble */
#define BUSY_MS      10000 /* a disk or a host that is only busy may lose seconds */
#define PATIENCE_MS  20000 /* for the switchover from an ailing primary that could be fenced without loss */
#define RETURN_MS    10000 /* for a primary that becomes unreachable after a switchover has told it to stop */

enum symptom { SYMPTOM_UNREACHABLE, SYMPTOM_SERVER, SYMPTOM_DISK, SYMPTOM_LEASE, SYMPTOM_COUNT };

/* The unserved time from which each symptom justifies a failover. failover_delay is added to it. */
static const int64_t minimum_ms[SYMPTOM_COUNT] = {
        [SYMPTOM_SERVER] = STUCK_PROBE_MS,
        [SYMPTOM_DISK] = BUSY_MS,
        [SYMPTOM_LEASE] = 5000,
};

/* What a report says about the time before the node's return, or before the leader's disturbance, is not held against it. */
static int64_t observed_ms(const struct ctl *c, const struct view_instance *v)
{
	int64_t since_ms = ms_max(v->returned_ms, c->disturbance.seen_ms);

	return since_ms != 0 ? c->now_ms - since_ms : INT64_MAX;
}

/* Its mha-dbd was replaced, and the server has not answered the new one. */
static bool is_unheard(const struct group *g, const struct instance_report *r)
{
	return r->process == DBD_PROC_STARTING && r->role == DBD_ROLE_UNKNOWN && r->promoted_epoch == g->rec.epoch &&
	       r->verb[0] == '\0';
}

static bool must_answer(const struct group *g, int node)
{
	const struct instance_report *r = &g->inst[node].r;

	if (node != g->rec.primary)
		return r->process == DBD_PROC_RUNNING && r->verb[0] == '\0';
	/* A server refuses sessions while it drains and stops. The stop has its own timeout, which a hung disk defeats. */
	if (r->is_restarting)
		return r->disk == DBD_DISK_HANGS;
	return facts_is_up(g) || is_unheard(g, r);
}

/* How long the symptom has lasted; 0 if it is absent, or still as short as on any busy host. */
static int64_t length_ms(const struct ctl *c, const struct group *g, int node, enum symptom symptom)
{
	const struct view_instance *v = &g->inst[node];
	int64_t ms;

	if (symptom == SYMPTOM_UNREACHABLE) {
		if (!profile_is_dropout(c->profile, c->now_ms - v->seen_ms) || c->nodes[node].is_stopping)
			return 0;
		return ms_max(disturbance_elapsed_ms(&c->disturbance, v->seen_ms, c->now_ms), 1);
	}
	if (!v->is_known || !view_is_fresh(c, g, node))
		return 0;
	if (symptom == SYMPTOM_LEASE) {
		if (node != g->rec.primary || v->leased_ms >= v->seen_ms || !(facts_is_up(g) || v->r.is_suspended))
			return 0;
		/* After a pause the lease takes a moment to return. That is no second episode. */
		if (c->now_ms - v->returned_ms <= c->profile->silence_ms)
			return 0;
		return ms_min(c->now_ms - v->leased_ms, observed_ms(c, v));
	}
	if (!must_answer(g, node))
		return 0;
	if (symptom == SYMPTOM_SERVER) {
		ms = ms_min(v->r.probe_age_ms, observed_ms(c, v));
		return ms > STUCK_PROBE_MS ? ms : 0;
	}
	ms = ms_min(v->r.disk_wait_ms, observed_ms(c, v));
	return ms > DISK_WAIT_MS ? ms : 0;
}

/* How long the primary has not heard this replica, although it hears a majority. Its commits may be waiting for that link. */
static int64_t unlinked_ms(const struct ctl *c, const struct group *g, int node)
{
	const struct view_node *primary;
	int64_t ms;

	if (g->rec.primary == NODE_NONE || node == g->rec.primary || c->nodes[node].is_stopping)
		return 0;
	primary = &c->nodes[g->rec.primary];
	ms = primary->heard_ms - primary->sighted_ms[node];
	if (!view_is_online(c, g->rec.primary) || primary->is_disturbed || primary->sighted_ms[node] == 0)
		return 0;
	return profile_is_dropout(c->profile, ms) ? ms : 0;
}

/* The accounts of a group are emptied together, or shared trouble would remain on some of them only. */
static bool is_calm(const struct ctl *c, const struct group *g)
{
	int64_t charged_ms = 0;

	for (int node = 0; node < c->node_count; node++)
		if ((g->rec.instances & node_bit(node)) != 0)
			charged_ms = ms_max(charged_ms, g->inst[node].unserved.charged_ms);
	return c->now_ms - charged_ms > ms_max(g->rec.failover_delay_ms, ACCOUNT_MEMORY_MS);
}

/* A move must gain something, so only what the node has more than the best candidate counts. Shared trouble cancels out. */
static int64_t excess_ms(const struct ctl *c, const struct group *g, int node)
{
	int64_t own_ms = account_total_ms(&g->inst[node].unserved), least_ms = own_ms;

	for (int other = 0; other < c->node_count; other++)
		if (other != node && (other == g->rec.primary || rank_may_succeed(c, g, other)))
			least_ms = ms_min(least_ms, account_total_ms(&g->inst[other].unserved));
	return own_ms - least_ms;
}

/* A replica's old outage must not cancel what the primary suffers now. The part that has cancelled so far leaves both accounts,
 * so the primary's excess does not jump. */
static void settle_shared(const struct ctl *c, struct group *g)
{
	struct account *primary = &g->inst[g->rec.primary].unserved;

#ifdef ACCOUNT_BREAK_SETTLING /* the simulator's self-test must notice */
	return;
#endif
	for (int node = 0; node < c->node_count && primary->symptom_ms > 0; node++) {
		struct account *replica = &g->inst[node].unserved;
		int64_t shared_ms;

		if (node == g->rec.primary || replica->charged_ms == 0 || replica->symptom_ms > 0 ||
		    c->now_ms - replica->charged_ms <= STEADY_MS)
			continue;
		shared_ms = account_total_ms(primary) - excess_ms(c, g, g->rec.primary);
		primary->past_ms -= ms_min(shared_ms, primary->past_ms);
		*replica = (struct account){0};
	}
}

/* The symptom is present, and the account has reached the limit for it. */
static bool has_added_up(const struct ctl *c, const struct group *g, int node, enum symptom symptom, int64_t limit_ms)
{
	if (length_ms(c, g, node, symptom) == 0)
		return false;
	/* A node that has just returned gets a moment to obtain its lease and to answer. */
	if (symptom != SYMPTOM_UNREACHABLE && observed_ms(c, &g->inst[node]) <= STUCK_PROBE_MS)
		return false;
	return excess_ms(c, g, node) > limit_ms;
}

static bool is_flapping(const struct ctl *c, const struct group *g)
{
	return !stall_has_dropped_out(c) &&
	       has_added_up(c, g, g->rec.primary, SYMPTOM_UNREACHABLE, g->rec.failover_delay_ms + BUSY_MS);
}

static bool is_stalling(const struct ctl *c, const struct group *g)
{
	for (enum symptom s = SYMPTOM_SERVER; s < SYMPTOM_COUNT; s++)
		if (has_added_up(c, g, g->rec.primary, s, g->rec.failover_delay_ms + minimum_ms[s]))
			return s == SYMPTOM_LEASE || !stall_is_shared(c, g);
	return false;
}

/* The limit is reached during a symptom, but a switchover needs a moment without one. So the finding is remembered. */
static void watch_ailing(const struct ctl *c, struct group *g)
{
	if (g->rec.state != STATE_STEADY)
		return;
	if (!g->inst[g->rec.primary].unserved.is_stuttering || g->rec.is_paused)
		g->ailing.since_ms = 0;
	else if (g->ailing.since_ms == 0 && (is_flapping(c, g) || is_stalling(c, g)))
		g->ailing.since_ms = c->now_ms;
}

static int64_t ailment_ms(const struct ctl *c, const struct group *g, int node, enum ailment ailment)
{
	if (node == g->rec.primary && g->rec.state != STATE_STEADY && g->rec.state != STATE_CHECKPOINT)
		return 0; /* it is not meant to serve */
	if (ailment == AILMENT_STALLS)
		return ms_max(length_ms(c, g, node, SYMPTOM_SERVER), length_ms(c, g, node, SYMPTOM_DISK));
	return ms_max(length_ms(c, g, node, SYMPTOM_UNREACHABLE), length_ms(c, g, node, SYMPTOM_LEASE));
}

void unserved_watch(const struct ctl *c, struct group *g)
{
	bool is_forgotten = is_calm(c, g);

	for (int node = 0; node < c->node_count; node++) {
		struct account_input in = {.now_ms = c->now_ms,
		                           .limit_ms = 2 * (g->rec.failover_delay_ms + BUSY_MS) + 1,
		                           .is_forgotten = is_forgotten,
		                           .is_excused = stall_has_dropped_out(c)};
		int64_t longest_ms = unlinked_ms(c, g, node);

		if ((g->rec.instances & node_bit(node)) == 0)
			continue;
		for (enum ailment a = 0; a < AILMENT_COUNT; a++) {
			in.symptom_ms = ailment_ms(c, g, node, a);
			longest_ms = ms_max(longest_ms, in.symptom_ms);
			if (node == g->rec.primary)
				account_note(&g->ailing.by_ailment[a], &in);
		}
		in.symptom_ms = longest_ms;
		account_note(&g->inst[node].unserved, &in);
	}
	if (g->rec.primary == NODE_NONE)
		return;
	settle_shared(c, g);
	watch_ailing(c, g);
}

void unserved_note_restart(struct group *g, int node)
{
	struct account *a = &g->inst[node].unserved;

	/* The symptom outlasts the restart by a moment, and must not be charged again from its beginning. */
	if (node == g->rec.primary)
		a->episodes = 0;
	else
		*a = (struct account){.charged_ms = a->charged_ms};
}

/* The primary may have acknowledged commits that no replica has. */
static bool is_lossy(const struct group *g)
{
	return g->rec.sync_set == 0 || g->inst[g->rec.primary].r.fault == DBD_FAULT_NOT_DURABLE;
}

/* Short symptoms leave a primary that serves between them. However they add up, they justify no loss of commits, and no crash
 * of the server before a switchover has had its chance. */
static bool may_fence_by_account(const struct ctl *c, const struct group *g)
{
#ifdef ACCOUNT_BREAK_SERVING /* the simulator's self-test must notice */
	return true;
#endif
	if (is_lossy(g) || backoff_holds(c, g))
		return false;
	if (!g->inst[g->rec.primary].unserved.is_stuttering || backoff_awaits_retry(c, g))
		return true;
	return g->ailing.since_ms != 0 && c->now_ms - g->ailing.since_ms > PATIENCE_MS;
}

static bool is_past(const struct ctl *c, const struct group *g, int node, enum symptom symptom, int64_t delay_ms)
{
	int64_t limit_ms = minimum_ms[symptom] + delay_ms, ms = length_ms(c, g, node, symptom);
	bool has_lost_lease = symptom == SYMPTOM_UNREACHABLE && ms > c->profile->lease_ms;

	if (ms > limit_ms)
		return true;
	if (node == g->rec.primary && (has_lost_lease ? backoff_holds(c, g) : !may_fence_by_account(c, g)))
		return false;
	return has_added_up(c, g, node, symptom, limit_ms);
}

static bool is_delayed(const struct ctl *c, const struct group *g, int node)
{
	const struct view_instance *v = &g->inst[node];
	bool has_exited = v->is_known && v->r.process == DBD_PROC_STOPPED;

	if (g->rec.failover_delay_ms == 0 || has_exited || c->nodes[node].is_stopping)
		return false;
	for (enum symptom s = 0; s < SYMPTOM_COUNT; s++)
		if (is_past(c, g, node, s, g->rec.failover_delay_ms))
			return false;
	return true;
}

/* An unreachable primary serves until its lease expires. Renewals go out with heartbeats, so the last one tells when. */
static bool may_hold_lease(const struct ctl *c, const struct group *g)
{
	const struct view_instance *v = &g->inst[g->rec.primary];

#ifdef ACCOUNT_BREAK_LEASE /* the simulator's self-test must notice */
	return false;
#endif
	if (c->nodes[g->rec.primary].is_stopping || (v->is_known && v->r.process == DBD_PROC_STOPPED))
		return false;
	return c->now_ms - v->seen_ms < c->profile->lease_ms;
}

bool unserved_may_return(const struct ctl *c, const struct group *g)
{
	int64_t absent_ms = disturbance_elapsed_ms(&c->disturbance, g->inst[g->rec.primary].seen_ms, c->now_ms);

#ifdef ACCOUNT_BREAK_RETURN /* the simulator's self-test must notice */
	return false;
#endif
	return !c->nodes[g->rec.primary].is_stopping && absent_ms <= g->rec.failover_delay_ms + RETURN_MS;
}

static fact_set ailing_facts(const struct ctl *c, const struct group *g)
{
	bool is_good_moment = g->inst[g->rec.primary].unserved.symptom_ms == 0;

	if (g->ailing.since_ms == 0)
		return 0;
	if (backoff_holds(c, g))
		return F_AILING | F_FOLLOWS;
	if (!is_good_moment || backoff_awaits_retry(c, g) || view_is_blocked(c, g))
		return F_AILING;
	/* The replicas may have come to share the trouble. */
	if (excess_ms(c, g, g->rec.primary) < STUCK_PROBE_MS)
		return F_AILING;
	return F_AILING | F_MOVE_DUE;
}

fact_set unserved_facts(const struct ctl *c, const struct group *g)
{
	int primary = g->rec.primary;
	fact_set f = 0;

	if (primary == NODE_NONE)
		return 0;
	if (is_past(c, g, primary, SYMPTOM_SERVER, 0) || is_past(c, g, primary, SYMPTOM_DISK, 0))
		f |= F_STUCK;
	if (is_past(c, g, primary, SYMPTOM_LEASE, 0))
		f |= F_UNSERVED;
	if (is_flapping(c, g) && may_fence_by_account(c, g))
		f |= F_FLAPPING;
	if (((f & (F_STUCK | F_UNSERVED)) != 0 || !view_is_fresh(c, g, primary)) && is_delayed(c, g, primary))
		f |= F_DELAYED;
	if (g->inst[primary].unserved.is_stuttering)
		f |= F_STUTTERS;
	if (is_lossy(g))
		f |= F_LOSSY;
	if (is_lossy(g) && !view_is_fresh(c, g, primary) && may_hold_lease(c, g))
		f |= F_MAY_HOLD_LEASE;
	return f | ailing_facts(c, g);
}

bool unserved_is_excused(const struct ctl *c, const struct group *g, int node)
{
	if (!view_is_fresh(c, g, node))
		return is_delayed(c, g, node);
	return observed_ms(c, &g->inst[node]) <= STUCK_PROBE_MS;
}

bool unserved_holds_back(const struct ctl *c, const struct group *g, int node)
{
	const struct account *replica = &g->inst[node].unserved, *primary = &g->inst[g->rec.primary].unserved;

	return replica->is_stuttering && c->now_ms - replica->charged_ms < HOLD_BACK_MS &&
	       account_total_ms(replica) >= 2 * account_total_ms(primary) + ACCOUNT_STUTTER_MS;
}
