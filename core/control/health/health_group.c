#include "core/control/health/health_group.h"

#include "core/config/replication_auth.h"
#include "core/control/facts.h"
#include "core/control/fitness.h"
#include "core/control/health/health_finding.h"
#include "core/control/health/health_tolerance.h"
#include "core/control/health/health_vip.h"
#include "core/control/rank.h"
#include "core/control/stall.h"
#include "core/control/standby_loss.h"
#include "core/control/upstream.h"

#include <stdio.h>

/* A group that is being judged. */
struct subject {
	const struct ctl *c;
	const struct group *g;
	int index;
	struct health *h;
	const struct health_input *in;
};

static bool has_report(const struct subject *s, int node)
{
	return view_is_online(s->c, node) && view_is_fresh(s->c, s->g, node) && s->g->inst[node].is_known;
}

static bool are_commits_stalled(const struct subject *s)
{
	const struct instance_report *primary = &s->g->inst[s->g->rec.primary].r;
	int advancing = 0;

	for (int node = 0; node < s->c->node_count; node++)
		advancing += (primary->sync_members & node_bit(node)) != 0 && !stall_is_unconfirmed(s->c, s->g, node);
	return advancing < primary->sync_count;
}

/* Why the primary serves no clients; NULL if it does. */
static const char *primary_failure(const struct subject *s, fact_set facts)
{
	const struct group_record *rec = &s->g->rec;

	if (!view_is_online(s->c, rec->primary))
		return "is unreachable";
	if (!has_report(s, rec->primary))
		return "has an mha-dbd that does not report the state of the server";
	if (rec->state == STATE_FENCING || rec->state == STATE_STOPPING || rec->state == STATE_HALTING)
		return "is being stopped";
	if ((facts & F_SUSPENDED) != 0)
		return "is suspended because its lease expired";
	if ((facts & F_UP) == 0)
		return "is not running as the primary";
	if (!rank_is_working(s->g, rec->primary) || s->g->inst[rec->primary].r.probe_age_ms < 0)
		return "has a server that is not responding";
	return (facts & F_LEASED) == 0 ? "does not hold the lease" : NULL;
}

static void judge_stopped(const struct subject *s)
{
	const struct group_record *rec = &s->g->rec;

	if (rec->goal.kind == GOAL_REMOVE)
		health_add(s->h, HEALTH_STOPPED, s->index, NODE_NONE, "the group is being removed");
	else if (rec->goal.kind == GOAL_STOP_UNTIL_BOOT)
		health_add(s->h, HEALTH_STOPPED, s->index, NODE_NONE,
		           "the cluster was stopped: it starts when a host boots, or with `cluster start`");
	else
		health_add(s->h, HEALTH_STOPPED, s->index, NODE_NONE, "the group was stopped: start it with `group start %s`",
		           rec->name);
}

/* A disk that stutters counts as stalled between its stalls too, so that the health does not flicker. */
static bool is_disk_stalled(const struct ctl *c, const struct view_instance *v)
{
	bool is_repeated = v->unserved.episodes > 1 && account_total_ms(&v->unserved) >= DISK_WRITE_MS;

	if (v->unserved.is_stuttering && v->waited_ms != 0 && c->now_ms - v->waited_ms < ACCOUNT_STUTTER_MS)
		return true;
	return v->r.disk == DBD_DISK_HANGS || (is_repeated && v->r.disk_wait_ms > DISK_WAIT_MS);
}

/* Returns whether clients can commit. */
static bool judge_primary(const struct subject *s, fact_set facts, bool is_copy)
{
	const struct group_record *rec = &s->g->rec;
	const char *name = view_node_name(s->c, rec->primary), *failure;

	if (health_is_stopped(rec)) {
		judge_stopped(s);
		return false;
	}
	if (group_awaits_restore(rec)) {
		health_add(s->h, is_copy ? HEALTH_COPY_PENDING : HEALTH_NO_PRIMARY, s->index, NODE_NONE,
		           "the new group is waiting for its data: see `backup list`");
		return false;
	}
	if (rec->primary == NODE_NONE) {
		health_add(s->h, HEALTH_NO_PRIMARY, s->index, NODE_NONE, "the group has no primary yet");
		return false;
	}
	failure = primary_failure(s, facts);
	if (failure != NULL && rec->state != STATE_STEADY && rec->reason[0] != '\0')
		health_add(s->h, HEALTH_NO_PRIMARY, s->index, NODE_NONE, "no primary is serving clients: %s", rec->reason);
	else if (failure != NULL)
		health_add(s->h, HEALTH_NO_PRIMARY, s->index, NODE_NONE, "no primary is serving clients: %s %s", name, failure);
	else if ((facts & F_HELD) != 0 || are_commits_stalled(s))
		health_add(s->h, HEALTH_COMMITS_BLOCKED, s->index, rec->primary,
		           "commits on %s are waiting for a synchronous replica%s", name,
		           standby_loss_blocks(rec) ? " (on_standby_loss is block)" : "");
	else if (is_disk_stalled(s->c, &s->g->inst[rec->primary]))
		health_add(s->h, HEALTH_COMMITS_BLOCKED, s->index, rec->primary, "commits on %s are waiting for its data disk",
		           name);
	else if (s->g->inst[rec->primary].r.is_disk_dead)
		health_add(s->h, HEALTH_COMMITS_BLOCKED, s->index, rec->primary, "commits on %s need a disk that has failed",
		           name);
	else
		return true;
	return false;
}

/* Without a serving primary no replica streams, and that is not worth a finding of its own. */
static void judge_replica(const struct subject *s, int node, bool has_primary)
{
	const struct instance_report *r = &s->g->inst[node].r;
	const char *name = view_node_name(s->c, node);

	if (health_is_stopped(&s->g->rec) || s->g->rec.state == STATE_RESTORING)
		return;
	if (r->process != DBD_PROC_RUNNING)
		health_add(s->h, HEALTH_REPLICA_DOWN, s->index, node, "the replica on %s is not running%s%s", name,
		           r->verb[0] != '\0' ? "; operation in progress: " : "", r->verb);
	else if (!rank_is_working(s->g, node))
		health_add(s->h, HEALTH_REPLICA_DOWN, s->index, node, "the replica on %s is not responding", name);
	else if (r->role != DBD_ROLE_REPLICA)
		health_add(s->h, HEALTH_REPLICA_DOWN, s->index, node, "the server on %s is not running as a replica", name);
	else if (r->replication != DBD_REPLICATION_OK && (has_primary || r->replication != DBD_REPLICATION_RECEIVER_FAILED))
		health_add(s->h, HEALTH_REPLICATION_BROKEN, s->index, node, "replication to %s is broken: %s", name,
		           r->replication_text);
	else if (has_primary && stall_is_unconfirmed(s->c, s->g, node))
		health_add(s->h, HEALTH_REPLICATION_BROKEN, s->index, node,
		           "the replica on %s is connected and behind, but its position does not advance", name);
	else if (has_primary && !upstream_reaches(s->c, s->g, node, NODE_NONE))
		health_add(s->h, HEALTH_REPLICATION_BROKEN, s->index, node,
		           "the replica on %s is not streaming from the primary", name);
}

/* judge_replica reports broken replication, which also explains an apply delay. */
static void judge_fitness(const struct subject *s, int node)
{
	const char *name = view_node_name(s->c, node);
	unfit_set reasons = ~UNFIT_BEHIND;
	char why[FITNESS_TEXT_SIZE];

	if (!rank_is_working(s->g, node))
		return;
	if (s->g->inst[node].r.replication == DBD_REPLICATION_OK)
		reasons |= UNFIT_BIT(UNFIT_APPLY_DELAY);
	if (node == s->g->rec.primary && fitness_explain_primary(s->c, s->g, why)[0] != '\0')
		health_add(s->h, HEALTH_PRIMARY_IMPAIRED, s->index, node, "the primary on %s is impaired: %s", name, why);
	else if (fitness_explain(s->c, s->g, node, reasons, why)[0] != '\0')
		health_add(s->h, HEALTH_REPLICA_UNFIT, s->index, node, "%s is unfit to take over: %s", name, why);
}

static void judge_space(const struct subject *s, int node)
{
	const struct disks *all = &s->g->inst[node].r.disks;

	for (uint32_t i = 0; i < all->count; i++) {
		const struct disk_space *d = &all->list[i];
		const char *retention = i == 0 ? all->retention : "";
		unsigned percent = (unsigned)(100 * (double)d->free_bytes / (double)d->total_bytes);
		char text[HEALTH_TEXT_SIZE];

		if (d->free_bytes >= s->in->disk_warning_bytes && percent >= s->in->disk_warning_percent)
			continue;
		snprintf(text, sizeof text, "the disk %s on %s has only %u MB (%u%%) free", d->path, view_node_name(s->c, node),
		         (unsigned)(d->free_bytes >> 20), percent);
		health_add(s->h, HEALTH_DISK_LOW, s->index, node, "%s%s%s", text, retention[0] != '\0' ? ": " : "", retention);
	}
}

/* What a primary and a replica have in common. */
static void judge_instance(const struct subject *s, int node)
{
	const struct instance_report *r = &s->g->inst[node].r;
	const char *name = view_node_name(s->c, node);
	/* Its node hides the position of a copy on trial, so that no failover chooses it. */
	bool is_on_trial = goal_is_replacing(&s->g->rec) && node == s->g->rec.goal.node && r->fault == DBD_FAULT_NO_POSITION;

	judge_fitness(s, node);
	judge_space(s, node);
	if (node == s->g->rec.primary && r->missing_file[0] != '\0')
		health_add(s->h, HEALTH_FILE_MISSING, s->index, node, "on %s, %s", name, r->missing_file);
	if (r->failure[0] != '\0')
		health_add(s->h, HEALTH_OPERATION_FAILED, s->index, node, "on %s, %s", name, r->failure);
	else if (r->error[0] != '\0')
		health_add(s->h, HEALTH_OPERATION_FAILED, s->index, node, "an operation failed on %s: %s", name, r->error);
	health_add_reported(s->h, &r->findings, s->index, node, name);
	if (r->fault == DBD_FAULT_NOT_DURABLE || r->is_unlogged)
		health_add(s->h, HEALTH_NOT_DURABLE, s->index, node, "commits on %s are not durable: %s", name,
		           r->fault_text[0] != '\0' ? r->fault_text : "the server has lost its binary log");
	else if (r->fault != DBD_FAULT_NONE && !is_on_trial)
		health_add(s->h, HEALTH_REPLICATION_BROKEN, s->index, node, "the copy on %s is unusable: %s", name,
		           r->fault_text);
	if (node == s->g->rec.primary && (s->g->failed_verify & node_bit(node)) != 0)
		health_add(s->h, HEALTH_OPERATION_FAILED, s->index, node, "the data of the primary on %s failed verification",
		           name);
	if (r->disk == DBD_DISK_FULL && r->disk_error[0] != '\0')
		health_add(s->h, HEALTH_DATA_DISK, s->index, node, "a disk of %s takes no writes: %s", name, r->disk_error);
	else if (r->disk != DBD_DISK_FINE || r->disk_wait_ms > DISK_WRITE_MS)
		health_add(s->h, HEALTH_DATA_DISK, s->index, node, "the data disk on %s is %s", name,
		           r->disk == DBD_DISK_FULL ? "full" : "not responding");
}

/* A host that goes down after one earlier stall is just unreachable. */
static bool keeps_stalling(const struct subject *s, int node)
{
	const struct account *a = &s->g->inst[node].unserved;

	return a->is_stuttering && (a->episodes > 2 || view_is_online(s->c, node));
}

static void judge_instances(const struct subject *s, bool has_primary)
{
	for (int node = 0; node < s->c->node_count; node++) {
		const char *name = view_node_name(s->c, node);
		bool is_replica = node != s->g->rec.primary;

		if ((s->g->rec.instances & node_bit(node)) == 0)
			continue;
		if (keeps_stalling(s, node))
			health_add(s->h, HEALTH_STUTTERING, s->index, node,
			           "%s keeps stalling or dropping out: check its disks, its network and its host", name);
		if (has_report(s, node))
			s->h->reporting[s->index] |= node_bit(node);
		if (ctl_is_rolled_back(s->c, (size_t)s->index, node))
			health_add(s->h, HEALTH_ROLLED_BACK, s->index, node,
			           "the disk of %s was rolled back, and it has not caught up", name);
		/* The node's own finding covers its replicas. */
		if (!view_is_online(s->c, node) || (is_replica && s->c->nodes[node].id.is_maintenance))
			continue;
		if (has_report(s, node))
			judge_instance(s, node);
		if (is_replica && has_report(s, node))
			judge_replica(s, node, has_primary);
		else if (is_replica)
			health_add(s->h, HEALTH_HELPER_FAILED, s->index, node,
			           "mha-dbd on %s does not report the state of the replica", name);
	}
}

/* A running server reports its own obstacles. */
static void judge_move(const struct subject *s)
{
	for (int node = 0; s->g->rec.auth == AUTH_UNKNOWN && node < s->c->node_count; node++) {
		if ((s->g->rec.instances & node_bit(node)) == 0 || (has_report(s, node) && s->g->inst[node].r.auth_next != 0))
			continue;
		health_add(s->h, HEALTH_UNAUTHENTICATED, s->index, node,
		           "replication_auth becomes required once the server on %s runs, under this release, and is ready",
		           view_node_name(s->c, node));
	}
}

static void judge_authentication(const struct subject *s)
{
	for (int node = 0; node < s->c->node_count; node++) {
		if ((s->g->rec.instances & node_bit(node)) == 0 || !has_report(s, node) ||
		    !s->g->inst[node].r.is_address_trusted)
			continue;
		if (s->g->inst[node].r.auth == AUTH_REQUIRED) {
			health_add(s->h, HEALTH_UNAUTHENTICATED, s->index, NODE_NONE,
			           "streaming is encrypted, but any user of a data node can replicate: "
			           "set repl_auth_mode and repl_uuid");
			return;
		}
		health_add(s->h, HEALTH_UNAUTHENTICATED, s->index, NODE_NONE,
		           "replication is authenticated by IP address only, so any user of a data node can read the database: "
		           "see the group policy replication_auth");
		judge_move(s);
		return;
	}
}

static void judge_flushing(const struct subject *s)
{
	for (int node = 0; node < s->c->node_count; node++) {
		if ((s->g->rec.sync_set & node_bit(node)) == 0 || !s->g->inst[node].r.is_flush_relaxed)
			continue;
		health_add(s->h, HEALTH_FLUSH_RELAXED, s->index, NODE_NONE,
		           "sync_relay_log is not 1: commits survive the loss of one host; if a replica reboots while the "
		           "primary "
		           "is lost, failover needs --force and can lose the last commits");
		return;
	}
}

/* Returns the number of host failures that the group tolerates. */
static int judge_failover(const struct subject *s, fact_set facts)
{
	int store = s->h->store_tolerance;
	struct tolerance t;

	health_group_tolerance(s->c, s->g, &t);
	if ((facts & F_UNPROTECTED) != 0)
		health_add(s->h, HEALTH_SYNC_DEGRADED, s->index, NODE_NONE,
		           "no replica is confirmed synchronous: commits may exist only on the primary, and automatic failover "
		           "is "
		           "not possible");
	else if (t.failures == 0 && t.why[0] != '\0' && !s->g->rec.is_paused)
		health_add(s->h, HEALTH_NO_FAILOVER, s->index, NODE_NONE, "the loss of the primary may need an operator: %s",
		           t.why);
	else if (t.failures == 0 && t.why[0] == '\0')
		health_add(s->h, HEALTH_TOLERANCE_LIMITED, s->index, NODE_NONE, "the group has no replica");
	else if (t.failures > 0 && t.failures < store)
		health_add(s->h, HEALTH_TOLERANCE_LIMITED, s->index, NODE_NONE,
		           "the store tolerates %d host failures, but this group only %d: %s", store, t.failures,
		           t.why[0] != '\0' ? t.why : "it has too few replicas");
	return t.failures < store ? t.failures : store;
}

bool health_is_synchronous(const struct ctl *c, size_t group, int node)
{
	const struct group *g = &c->groups[group];
	const struct instance_report *r = &g->inst[node].r;

	if ((g->rec.sync_set & node_bit(node)) == 0 || !rank_is_working(g, node) || r->may_lack_commits)
		return false;
	return !order_is_primary_up(c, g) ||
	       (r->upstream == g->rec.primary && health_is_acknowledging(&g->inst[g->rec.primary].r, node, r));
}

void health_judge_group(const struct ctl *c, int group, const struct health_input *in, struct health *h)
{
	const struct subject s = {c, &c->groups[group], group, h, in};
	fact_set facts = facts_of(c, s.g);
	bool has_primary = primary_failure(&s, facts) == NULL, is_serving = judge_primary(&s, facts, in->is_copy[group]);

	h->instances[group] = s.g->rec.instances;
	if (has_primary && !health_judge_vips(c, group, h))
		is_serving = false;
	(void)health_judge_vip_successors(c, group, s.g->rec.instances & ~node_bit(s.g->rec.primary), h);
	judge_instances(&s, has_primary);
	judge_authentication(&s);
	judge_flushing(&s);
	if (s.g->rec.is_paused)
		health_add(h, HEALTH_PAUSED, group, NODE_NONE,
		           "the group is paused: automatic failover and restart are disabled");
	h->group_tolerance[group] = is_serving ? judge_failover(&s, facts) : 0;
	if (!health_is_stopped(&s.g->rec))
		health_judge_read_vips(c, group, h);
}
