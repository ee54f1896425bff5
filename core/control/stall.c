#include "core/control/stall.h"

#include "core/config/config.h"
#include "core/control/rank.h"

#include <string.h>

/* Replicas whose disks stall again and again must not keep a dead primary in place for ever. */
#define LIMIT_MS 300000

#define CONFIRM_MS 4000 /* a replica that is behind confirms something sooner, even on a busy host */
#define RECENT_MS  1500
#define NEAR_MS    800 /* two heartbeats: a smaller lag cannot be measured */

/* A report that was sent just before the stall shows nothing yet, so its own age counts too. */
static bool is_stalled(const struct ctl *c, const struct view_instance *v)
{
	return v->r.was_disk_stalled || v->r.disk_age_ms + (c->now_ms - v->seen_ms) > DISK_STALL_MS;
}

bool stall_is_shared(const struct ctl *c, const struct group *g)
{
	int primary = g->rec.primary;

#ifdef STALL_BREAK_SHARED /* the simulator's self-test must notice */
	return false;
#endif
	if (primary == NODE_NONE || !is_stalled(c, &g->inst[primary]) || g->inst[primary].r.probe_age_ms > LIMIT_MS)
		return false;
	for (int node = 0; node < c->node_count; node++)
		if (rank_may_succeed(c, g, node) && !is_stalled(c, &g->inst[node]))
			return false;
	return true;
}

bool stall_is_shared_by(const struct ctl *c, const struct group *g, int node)
{
	const struct view_instance *v = &g->inst[node];

	return v->r.probe_age_ms > LATE_PROBE_MS && v->r.probe_age_ms <= LIMIT_MS && is_stalled(c, v) &&
	       view_is_fresh(c, g, g->rec.primary) && is_stalled(c, &g->inst[g->rec.primary]);
}

/* The agent observes the same, but reports it up to a heartbeat later. A decision that an isolated leader took meanwhile could
 * be committed when the network returns. */
void stall_note_disturbance(struct ctl *c, int64_t now_ms)
{
	int64_t heard_ms[MAX_NODES], isolation_ms;

	for (int node = 0; node < MAX_NODES; node++)
		heard_ms[node] = c->nodes[node].direct_ms != 0 ? c->nodes[node].direct_ms : c->start_ms;
	if (profile_is_pause(c->profile, now_ms - c->now_ms))
		disturbance_note(&c->disturbance, c->profile, now_ms, now_ms - c->now_ms);
	isolation_ms = disturbance_isolation_ms(c->voters, c->self, heard_ms, now_ms);
	disturbance_note(&c->disturbance, c->profile, now_ms, isolation_ms);
	account_note(&c->isolated,
	             &(struct account_input){.now_ms = now_ms,
	                                     .symptom_ms = profile_is_dropout(c->profile, isolation_ms) ? isolation_ms : 0,
	                                     .limit_ms = 2 * ACCOUNT_STUTTER_MS,
	                                     .is_forgotten = now_ms - c->isolated.charged_ms > ACCOUNT_MEMORY_MS});
}

bool stall_has_dropped_out(const struct ctl *c)
{
	return stall_is_settling(c) || (c->isolated.charged_ms != 0 && c->now_ms - c->isolated.charged_ms < DROPOUT_SETTLE_MS);
}

bool stall_is_settling(const struct ctl *c)
{
	return c->now_ms < c->disturbance.settled_ms;
}

/* Only patience ends here. A successor still needs the lease, which it gets only after the old primary's has expired. */
bool stall_awaits_node(const struct ctl *c, int node)
{
	return stall_is_settling(c) && (c->missing & node_bit(node)) == 0;
}

void stall_note_unheard(struct ctl *c, const struct heartbeat *own)
{
#ifdef STALL_BREAK_BOUND /* the simulator's self-test must notice */
	return;
#endif
	c->missing = 0;
	for (int node = 0; node < c->node_count; node++) {
		if (own->unheard_ms[node] <= disturbance_patience_ms(c->profile))
			continue;
		c->missing |= node_bit(node);
		/* Otherwise the silence of a node that this process has never heard would begin again with each controller. */
		for (size_t i = 0; i < c->group_count && !c->nodes[node].is_heard; i++)
			c->groups[i].inst[node].seen_ms = c->now_ms - own->unheard_ms[node];
	}
}

/* Promise 2: without it the commits that have waited through the disturbance would be acknowledged unreplicated. */
bool stall_awaits_replica(const struct ctl *c, const struct group *g, int node)
{
#ifdef STALL_BREAK_REPLICA /* the simulator's self-test must notice */
	return false;
#endif
	if (!view_is_fresh(c, g, node))
		return stall_awaits_node(c, node);
	return g->inst[node].r.process == DBD_PROC_RUNNING && (stall_is_settling(c) || g->inst[g->rec.primary].r.was_paused);
}

/* It receives through a connection that does not acknowledge, and may have to apply its backlog before it can change that. */
static bool cannot_acknowledge(const struct group *g, int node)
{
	const struct view_instance *v = &g->inst[node];
	bool is_member = (g->inst[g->rec.primary].r.sync_members & node_bit(node)) != 0;

	return (is_member || v->is_unconfirmed) && v->r.is_async && v->r.apply_delay_s > CONFIRM_MS / 1000;
}

/* A position in transactions does not move while a large one is being sent, and the primary may not know it (0). Then the
 * replica's own report decides. */
static bool is_confirming(const struct group *g, const struct standby_report *s, int64_t now_ms)
{
	const struct view_instance *v = &g->inst[s->node];

	/* MySQL goes on listing a half-open connection, and may wait for the acknowledgement of a commit that has arrived. */
	if (engine_of(g->rec.engine)->counts_transactions && v->r.replication == DBD_REPLICATION_RECEIVER_FAILED &&
	    now_ms - v->seen_ms <= RECENT_MS)
		return false;
	if (s->flushed >= g->inst[g->rec.primary].r.position ||
	    (s->flushed != 0 && v->flushed != 0 && s->flushed != v->flushed))
		return true;
	if (engine_of(g->rec.engine)->counts_transactions)
		return v->r.received_age_ms >= 0 && v->r.received_age_ms + (now_ms - v->seen_ms) <= RECENT_MS;
	return s->flushed == 0;
}

/* Where the primary cannot tell what the replica has, the replica's own report does. */
static void note_goal(struct view_instance *v, uint64_t flushed, uint64_t written, int64_t now_ms)
{
	uint64_t received = flushed != 0 ? flushed : v->r.position;
	bool is_level = received >= written, has_goal = v->goal != 0 && v->goal <= written;
	bool is_late = now_ms - v->goal_ms > NEAR_MS;

	if (has_goal && received < v->goal) {
		v->is_far = v->is_far || is_late;
		return;
	}
	v->is_far = !is_level && (!has_goal || is_late);
	v->last_goal_took_ms = is_level || v->goal == 0 ? 0 : now_ms - v->goal_ms;
	v->goal = written;
	v->goal_ms = now_ms;
}

int64_t stall_receive_lag_ms(const struct ctl *c, const struct group *g, int node)
{
	const struct view_instance *v = &g->inst[node];
	int64_t pending_ms = v->streamed_ms - v->goal_ms;

	if (v->goal == 0 || c->now_ms - v->moved_ms > RECENT_MS)
		return 0;
	return pending_ms > v->last_goal_took_ms ? pending_ms : v->last_goal_took_ms;
}

/* MariaDB applies its relay log before it can reconnect to acknowledge commits. */
bool stall_is_catching_up(const struct group *g, int node)
{
	const struct view_instance *v = &g->inst[node];

	return v->is_far || (v->r.is_async && v->r.apply_delay_s > 0 && engine_of(g->rec.engine)->applies_before_receiving);
}

/* A primary that hangs sends nothing. Blaming its replicas would empty the synchronous set just before a failover needs it. */
void stall_note_standby(struct group *g, const struct standby_report *s, int64_t now_ms)
{
	const struct instance_report *primary = &g->inst[g->rec.primary].r;
	struct view_instance *v = &g->inst[s->node];

	note_goal(v, s->flushed, primary->position, now_ms);
	if (is_confirming(g, s, now_ms) && !cannot_acknowledge(g, s->node)) {
		v->awaited_ms = 0;
		v->is_unconfirmed = false;
	} else if (v->awaited_ms == 0 || primary->probe_age_ms > LATE_PROBE_MS || primary->disk_age_ms > DISK_STALL_MS ||
	           primary->was_paused) {
		v->awaited_ms = now_ms;
	} else if (now_ms - v->awaited_ms > CONFIRM_MS || v->r.is_disk_dead) {
		v->is_unconfirmed = true;
	}
}

bool stall_is_unconfirmed(const struct ctl *c, const struct group *g, int node)
{
	const struct view_instance *v = &g->inst[node];
	/* The wait goes on after a disconnect, so that the two grace periods do not add up. */
	bool is_disconnected = g->rec.primary != NODE_NONE && v->streamed_ms < g->inst[g->rec.primary].seen_ms;
	bool is_overdue = is_disconnected && v->awaited_ms != 0 && c->now_ms - v->awaited_ms > CONFIRM_MS;

	return (v->is_unconfirmed || is_overdue) && c->now_ms - v->streamed_ms <= c->profile->silence_ms;
}
