/* The health verdict (ADR 0031): what clients experience now, why, and how many more host failures are tolerated without an
 * operator. Pure: it reads the controller's view and changes nothing. Status, metrics and alerts only present it. */
#ifndef CONTROL_HEALTH_H
#define CONTROL_HEALTH_H

#include "core/base/health_reasons.h"
#include "core/control/control.h"

#include <stddef.h>
#include <stdint.h>

#define CLOCK_MIN_S 1767225600 /* 2026-01-01: an earlier date is wrong, because this software is younger */

/* Whether the primary's commits wait for this replica, and it is connected so that it can acknowledge them. */
static inline bool health_is_acknowledging(const struct instance_report *primary, int node, const struct instance_report *r)
{
	return (primary->sync_members & node_bit(node)) != 0 && r->is_receiving && !r->is_async;
}

/* Whether the status shows a replica as synchronous. The committed set alone is no evidence: a replica enters it before the
 * primary waits for it, and leaves it some time after it has stopped streaming. Without a primary, it names the replicas that a
 * failover relies on. */
bool health_is_synchronous(const struct ctl *c, size_t group, int node);

/* An operator has stopped the group, or is stopping or removing it. */
static inline bool health_is_stopped(const struct group_record *g)
{
	if (g->state == STATE_HALTING)
		return g->goal.kind != GOAL_RESTORE && g->goal.kind != GOAL_SERVE;
	return g->state == STATE_STOPPED || g->state == STATE_REMOVING;
}

/* --- evidence that is not in the controller's view --- */

enum health_store {
	HEALTH_STORE_IS_WORKING, /* it responds and is caught up */
	HEALTH_STORE_IS_FAILING,
	HEALTH_STORE_IS_DIVERGED
};

struct health_node_input {
	enum health_store store;
	const char *store_detail;    /* borrowed; NULL or "": none */
	const char *address_problem; /* same */
	bool is_cloned;
	bool is_old;                         /* it runs, with a release whose frames are ignored */
	int64_t clock_s;                     /* what its wall clock shows now; 0: unknown */
	const struct finding_list *findings; /* borrowed; NULL: none */
	uint64_t safeguards;                 /* a set of enum safeguard */
};

/* Zeroed nodes have nothing to report. */
struct health_input {
	int64_t now_ms;
	node_set members;      /* nodes that were not removed */
	node_set voters;       /* those whose votes count for leases and in Raft */
	const char *no_leader; /* borrowed: why no leader holds a quorum's lease; NULL: this node is that leader */
	const char *blocker;   /* borrowed: the session that blocks the store's writers; NULL or "": none */
	bool is_store_full;
	uint64_t disk_warning_bytes, disk_warning_percent; /* of free space */
	struct health_node_input nodes[MAX_NODES];
	bool is_copy[MAX_GROUPS]; /* the group is restored from the backups of another one */
};

/* --- the result --- */

#define HEALTH_NO_INDEX  (-1)
#define HEALTH_ALL_VIPS  (-2)
#define HEALTH_READ_VIPS MAX_VIPS /* the index of a group's first read-only VIP */
#define HEALTH_TEXT_SIZE 384

struct health_finding {
	enum health_reason reason;
	int group; /* index for ctl_group(), or HEALTH_NO_INDEX */
	int node;  /* or NODE_NONE */
	int vip;   /* index among the group's VIPs, or the leader's if there is no group; HEALTH_ALL_VIPS or HEALTH_NO_INDEX */
	char text[HEALTH_TEXT_SIZE];
};

struct health {
	size_t count, cap;
	struct health_finding *findings; /* owned; ordered by reason, group, node and VIP */
	size_t group_count;
	node_set instances[MAX_GROUPS];
	node_set reporting[MAX_GROUPS]; /* instances whose report is current */
	int group_tolerance[MAX_GROUPS];
	int read_tolerance[MAX_GROUPS]; /* of its read-only VIPs */
	int store_tolerance;
	node_set voters, working; /* working: the nodes that can take part in a quorum */
};

/* Overwrites *ret; release it with health_done. */
void health_judge(const struct ctl *c, const struct health_input *in, struct health *ret);
void health_done(struct health *h);

/* --- reading the result --- */

enum health_kind { HEALTH_OF_CLUSTER, HEALTH_OF_STORE, HEALTH_OF_NODE, HEALTH_OF_GROUP, HEALTH_OF_VIP };

struct health_subject {
	enum health_kind kind;
	int index; /* of the node or the group; for a VIP, of its group, or HEALTH_NO_INDEX if it is the leader's */
	int vip;
};

/* Does the finding affect the subject? If so, *ret_level says how severely: a host that is down only degrades its groups. */
bool health_affects(const struct health *h, const struct health_finding *f, struct health_subject s,
                    enum health_level *ret_level);

/* The worst level of the findings that affect the subject. */
enum health_level health_level_of(const struct health *h, struct health_subject s);

/* The largest n for which clients are served again, without an operator, whichever n more hosts fail, even at the same moment.
 * A node has the cluster's value and a primary's VIP its group's. */
int health_tolerance_of(const struct health *h, struct health_subject s);

#endif
