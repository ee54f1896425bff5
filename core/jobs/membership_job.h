/* For membership.c (what to change next) and membership_job.c (carrying one change out) only. */
#ifndef JOBS_MEMBERSHIP_JOB_H
#define JOBS_MEMBERSHIP_JOB_H

#include "core/control/model/quorum_lease.h"
#include "core/records/store_session.h"

/* JOB_ALIGN: a controller died between Raft's change and its record: Raft follows the record. */
enum job_kind { JOB_TAKE_IN, JOB_VOTE, JOB_UNVOTE, JOB_DISMISS, JOB_MOVE, JOB_ALIGN };

/* One change in the making. */
struct job {
	enum job_kind kind;
	int node;
	char reason[NAME_SIZE * 3];
	char address[64]; /* JOB_MOVE: the new raft address */
};

struct member_node {
	bool is_member, is_leaving, is_removed;
	char raft_id[24], raft_address[64];
};

struct membership {
	bool is_active, is_busy;
	int64_t aligned_ms; /* when Raft was last seen to agree with the records, as far as nodes are online; 0: not yet */
	int64_t ticked_ms, retry_ms;
	int64_t begun_ms;
	struct voter_set voters;
	struct member_node nodes[MAX_NODES];
	node_set non_voters; /* members without a vote in Raft when it was last asked */
	node_set refused;    /* said once */
	node_set strangers;  /* same */
	struct job job;
	char waits_for[160]; /* why a leaving node has not left yet; said once */
};

extern struct membership membership;

/* Begin a change; is_busy until its record is committed (then everything is read again) or a step of it has failed. */
void membership_start(enum job_kind kind, int node, const char *reason);
/* Another voter set may follow the one that this controller read (agent_voters_settled). */
bool membership_may_change(int64_t now_ms);
/* Heard just now, and up for so long that it can grant leases. */
bool membership_is_ready(int node, int64_t now_ms);
/* The outcome of a transaction of this folder's: everything is read again. */
void membership_committed(void *arg, const struct store_answer *got);

#define MEMBERSHIP_CHANGE_MS 10000

#endif
