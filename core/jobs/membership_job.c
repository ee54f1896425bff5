/* One change of the members: Raft first, then its record, the numbered voter set and an event in one transaction of this
 * generation. What Raft says counts: a step that an earlier controller has taken is not taken again. */
#include "core/jobs/membership_job.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/host/nodes.h"
#include "core/jobs/kept_data.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/records/txn.h"
#include "core/trust/trust.h"

#include <stdio.h>
#include <string.h>

#define RETRY_MS 1000

static const char *job_node(void)
{
	return node_name(membership.job.node);
}

/* --- the record of a change --- */

void membership_committed(void *arg, const struct store_answer *got)
{
	(void)arg;
	membership.is_busy = false;
	if (!membership.is_active && this_node->leadership != LEADERSHIP_REFRESHING)
		return;
	if (got->outcome != STORE_DONE)
		log_warn("membership", "could not commit the change: %s %s", got->sqlstate, got->message);
	/* Also after a failure: it may have been applied, or another generation rules. */
	leader_reload(got->outcome == STORE_DONE ? "the membership changed; reloading the cluster state"
	                                         : "a membership change failed; reloading the cluster state");
}

static void put_taken_in(struct buf *b)
{
	const struct config_node *n = &this_node->config->nodes[membership.job.node];
	const struct hb_extra *x = &heartbeats_of(membership.job.node)->extra;

	nodes_add_row(b, "INSERT " ROSTER_ROW " ON CONFLICT (name) DO UPDATE SET removed_at = 0, leaving_at = 0;", n);
	sql_add(b, "INSERT INTO node (name, raft_id, address, raft_address, role, joined_at) VALUES (?, ?, ?, ?, ?, ?);",
	        n->name, x->raft_id, n->address, x->raft_address, n->role == NODE_ARBITER ? "arbiter" : "standby",
	        clock_wall_ms());
}

static void put_voters(struct buf *b)
{
	bool is_vote = membership.job.kind == JOB_VOTE;
	node_set bit = node_bit(membership.job.node);
	node_set members = is_vote ? membership.voters.members | bit : membership.voters.members & ~bit;
	char names[MAX_NODES * NAME_SIZE];

	sql_add(b, "INSERT INTO voter_set (number, members, committed_at) VALUES (?, ?, ?);", membership.voters.number + 1,
	        codec_set_format(this_node->config, members, names, sizeof names), clock_wall_ms());
	sql_add(b, "UPDATE node SET role = ? WHERE name = ? AND role <> 'arbiter';", is_vote ? "voter" : "standby", job_node());
}

static void put_dismissed(struct buf *b)
{
	const char *name = job_node();
	int64_t now = clock_wall_ms();

	sql_add(b, "DELETE FROM db_instance WHERE node = ?; DELETE FROM node WHERE name = ?;", name, name);
	kept_data_forget_node(b, name);
	sql_add(b, "UPDATE roster SET removed_at = ?, leaving_at = 0 WHERE name = ?;", now, name);
	/* A host may join again with its certificate from the operator's CA, so only the next join revokes that. */
	if (trust_is_managed())
		sql_add(b, "UPDATE certificate SET revoked_at = ? WHERE kind <> 'admin' AND name = ? AND revoked_at = 0;", now,
		        name);
	sql_add(b, "UPDATE secret_join SET expires_at = 0 WHERE node = ? AND used_at = 0;", name);
}

static void put_moved(struct buf *b)
{
	sql_add(b, "UPDATE node SET raft_address = ?, address = (SELECT address FROM roster WHERE name = ?) WHERE name = ?;",
	        membership.job.address, job_node(), job_node());
}

static void record(void)
{
	struct buf b = {0};
	char text[200];

	snprintf(text, sizeof text, "node %s %s", job_node(), membership.job.reason);
	/* Asked again: this job may have been begun under an earlier set. */
	if ((membership.job.kind == JOB_VOTE || membership.job.kind == JOB_UNVOTE) && !membership_may_change(clock_now_ms())) {
		membership.is_busy = false;
		return;
	}
	txn_begin(&b);
	switch (membership.job.kind) {
	case JOB_TAKE_IN:
		put_taken_in(&b);
		break;
	case JOB_VOTE:
	case JOB_UNVOTE:
		put_voters(&b);
		break;
	case JOB_DISMISS:
		put_dismissed(&b);
		break;
	case JOB_MOVE:
		put_moved(&b);
		break;
	case JOB_ALIGN:
		break;
	}
	buf_puts(&b, "UPDATE roster_number SET number = number + 1;");
	txn_event(&b, "info", "", text);

	log_info("membership", "%s", text);
	txn_commit(&b, MEMBERSHIP_CHANGE_MS, membership_committed, NULL);
}

/* --- a change in Raft --- */

/* "voter", "standby", "spare", or "" when Raft does not know the node at `address` (NULL: anywhere). */
static const char *raft_role(const PGresult *res, const char *raft_id, const char *address)
{
	int row;

	for (row = 0; row < PQntuples(res); row++)
		if (strcmp(PQgetvalue(res, row, 0), raft_id) == 0 &&
		    (address == NULL || strcmp(PQgetvalue(res, row, 1), address) == 0))
			return PQgetvalue(res, row, 2);
	return "";
}

static const char *raft_id_of(void)
{
	return membership.job.kind == JOB_TAKE_IN ? heartbeats_of(membership.job.node)->extra.raft_id
	                                          : membership.nodes[membership.job.node].raft_id;
}

static void look_at_raft(void);

static void step_done(void *arg, const struct store_answer *got)
{
	(void)arg;
	if (!membership.is_active) {
		membership.is_busy = false;
		return;
	}
	if (got->outcome != STORE_DONE) {
		log_warn("membership", "node %s: %s %s -> retrying", job_node(), got->sqlstate, got->message);
		membership.retry_ms = clock_now_ms() + RETRY_MS;
		membership.is_busy = false;
		return;
	}
	look_at_raft();
}

static void call_step(const char *sql)
{
	records_query(sql, MEMBERSHIP_CHANGE_MS, step_done, NULL);
}

static void keep_role(const char *id, const char *role, const char *wanted)
{
	if (role[0] == '\0')
		call_step(sql_bind("CALL mha_add(?, ?)", id,
		                   membership.job.kind == JOB_TAKE_IN ? heartbeats_of(membership.job.node)->extra.raft_address
		                                                      : membership.nodes[membership.job.node].raft_address));
	else if (strcmp(role, wanted) != 0)
		call_step(sql_bind("CALL mha_assign(?, ?)", id, wanted));
	else
		record();
}

/* Remove the old entry, add the new one. It votes again (align) once it is heard at its new address: Raft would have to wait
 * for a voter that is away, and nothing else could be asked of the store meanwhile. */
static void move_on(const PGresult *res)
{
	const char *id = raft_id_of(), *role = raft_role(res, id, membership.job.address);
	if (role[0] == '\0' && raft_role(res, id, NULL)[0] != '\0')
		call_step(sql_bind("CALL mha_remove(?)", id));
	else if (role[0] == '\0')
		call_step(sql_bind("CALL mha_add(?, ?)", id, membership.job.address));
	else if (strcmp(role, "spare") == 0)
		call_step(sql_bind("CALL mha_assign(?, ?)", id, "standby"));
	else
		record();
}

static void align(const PGresult *res)
{
	int64_t now = clock_now_ms();
	int i;

	for (i = 0; i < (int)this_node->config->nodes_count; i++) {
		const char *wanted = (membership.voters.members & node_bit(i)) != 0 ? "voter" : "standby", *role;

		if (!membership.nodes[i].is_member || i == this_node->self)
			continue;
		role = raft_role(res, membership.nodes[i].raft_id, NULL);
		if (role[0] == '\0' || strcmp(role, wanted) == 0 || !membership_is_ready(i, now))
			continue;
		log_warn("membership", "node %s is a %s in Raft, but is recorded as %s -> updating Raft", node_name(i), role,
		         wanted);
		membership.job.node = i;
		call_step(sql_bind("CALL mha_assign(?, ?)", membership.nodes[i].raft_id, wanted));
		return;
	}
	membership.aligned_ms = now;
	membership.is_busy = false;
}

static void note_non_voters(const PGresult *res)
{
	membership.non_voters = 0;
	for (int i = 0; i < (int)this_node->config->nodes_count; i++)
		if (membership.nodes[i].is_member && strcmp(raft_role(res, membership.nodes[i].raft_id, NULL), "voter") != 0)
			membership.non_voters |= node_bit(i);
}

/* What is there already is not done again: the attempt before may have got further than it knew. */
static void raft_seen(void *arg, const struct store_answer *got)
{
	const char *id, *role;

	(void)arg;
	if (!membership.is_active || got->outcome != STORE_DONE) {
		if (membership.is_active)
			log_debug("membership", "could not list the members: %s %s", got->sqlstate, got->message);
		membership.is_busy = false;
		return;
	}
	note_non_voters(got->res);
	id = raft_id_of();
	role = raft_role(got->res, id, NULL);
	switch (membership.job.kind) {
	case JOB_TAKE_IN:
		/* A voter already: the controller before this one got as far as that. */
		keep_role(id, role, strcmp(role, "voter") == 0 ? "voter" : "standby");
		break;
	case JOB_VOTE:
		keep_role(id, role, "voter");
		break;
	case JOB_UNVOTE:
		keep_role(id, role, "standby");
		break;
	case JOB_DISMISS:
		if (role[0] != '\0')
			call_step(sql_bind("CALL mha_remove(?)", id));
		else
			record();
		break;
	case JOB_MOVE:
		move_on(got->res);
		break;
	case JOB_ALIGN:
		align(got->res);
		break;
	}
}

static void look_at_raft(void)
{
	records_query("SHOW mha.members", MEMBERSHIP_CHANGE_MS, raft_seen, NULL);
}

void membership_start(enum job_kind kind, int node, const char *reason)
{
	membership.is_busy = true;
	membership.job.kind = kind;
	membership.job.node = node;
	str_copy(membership.job.reason, sizeof membership.job.reason, reason);
	look_at_raft();
}
