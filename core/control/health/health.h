/* The health verdict (ADR 0031): what clients experience now, why, and how many more host failures are tolerated without an
 * operator. Pure: it reads the controller's view and changes nothing. Status, metrics and alerts only present it. */
#ifndef CONTROL_HEALTH_H
#define CONTROL_HEALTH_H

#include "core/control/control.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CLOCK_MIN_S 1767225600 /* 2026-01-01: an earlier date is wrong, because this software is younger */

enum health_level {
	HEALTH_OK,       /* clients are served, and no problem is known */
	HEALTH_DEGRADED, /* clients are served, but something is broken, disabled or unknown */
	HEALTH_DOWN      /* clients are not served */
};

/* What a reason affects besides the group and the node that its finding names. */
enum health_reach {
	REACH_NONE = 0,
	REACH_STORE = 1,  /* the store */
	REACH_GROUPS = 2, /* the groups that have an instance on the node; all groups if no node is named */
	REACH_VIPS = 4    /* the VIPs of the group; the leader's if no group is named */
};

/* X(name, code, level, reach, default alert). The codes are part of the API. A reason of level `ok` is a remark. */
#define HEALTH_REASONS(X)                                                                                                      \
	X(HEALTH_NO_LEADER, "no_leader", HEALTH_DOWN, REACH_STORE | REACH_GROUPS | REACH_VIPS, "no-leader")                    \
	X(HEALTH_NO_PRIMARY, "no_primary", HEALTH_DOWN, REACH_VIPS, "no-primary")                                              \
	X(HEALTH_STOPPED, "stopped", HEALTH_DOWN, REACH_VIPS, "group-stopped")                                                 \
	X(HEALTH_COPY_PENDING, "copy_pending", HEALTH_DOWN, REACH_VIPS, "group-paused")                                        \
	X(HEALTH_COMMITS_BLOCKED, "commits_blocked", HEALTH_DOWN, REACH_NONE, "no-primary")                                    \
	X(HEALTH_VIP_DOWN, "vip_down", HEALTH_DOWN, REACH_NONE, "vip-down")                                                    \
	X(HEALTH_READ_VIP_DOWN, "read_vip_down", HEALTH_DOWN, REACH_NONE, "read-vip-down")                                     \
	X(HEALTH_NODE_OFFLINE, "node_offline", HEALTH_DOWN, REACH_STORE | REACH_GROUPS, "node-offline")                        \
	X(HEALTH_ADDRESS_WRONG, "address_wrong", HEALTH_DEGRADED, REACH_STORE | REACH_GROUPS, "address-wrong")                 \
	X(HEALTH_NODE_CLONED, "node_cloned", HEALTH_DEGRADED, REACH_NONE, "node-cloned")                                       \
	X(HEALTH_STORE_DIVERGED, "store_diverged", HEALTH_DEGRADED, REACH_STORE, "store-diverged")                             \
	X(HEALTH_STORE_FAILED, "store_failed", HEALTH_DEGRADED, REACH_STORE, "store-failed")                                   \
	X(HEALTH_STORE_AT_RISK, "store_at_risk", HEALTH_DEGRADED, REACH_STORE | REACH_GROUPS, "store-at-risk")                 \
	X(HEALTH_STORE_BLOCKED, "store_blocked", HEALTH_DEGRADED, REACH_STORE, "store-blocked")                                \
	X(HEALTH_HELPER_FAILED, "helper_failed", HEALTH_DEGRADED, REACH_GROUPS, "helper-failed")                               \
	X(HEALTH_VIP_UNAVAILABLE, "vip_unavailable", HEALTH_DEGRADED, REACH_NONE, "vip-unavailable")                           \
	X(HEALTH_ROLLED_BACK, "disk_rolled_back", HEALTH_DEGRADED, REACH_NONE, "disk-rolled-back")                             \
	X(HEALTH_DATA_DISK, "data_disk", HEALTH_DEGRADED, REACH_NONE, "data-disk")                                             \
	X(HEALTH_NOT_DURABLE, "not_durable", HEALTH_DEGRADED, REACH_NONE, "not-durable")                                       \
	X(HEALTH_REPLICA_DOWN, "replica_down", HEALTH_DEGRADED, REACH_NONE, "replica-down")                                    \
	X(HEALTH_REPLICATION_BROKEN, "replication_broken", HEALTH_DEGRADED, REACH_NONE, "replication-broken")                  \
	X(HEALTH_PRIMARY_IMPAIRED, "primary_impaired", HEALTH_DEGRADED, REACH_NONE, "primary-impaired")                        \
	X(HEALTH_REPLICA_UNFIT, "replica_unfit", HEALTH_DEGRADED, REACH_NONE, "replica-unfit")                                 \
	X(HEALTH_OPERATION_FAILED, "operation_failed", HEALTH_DEGRADED, REACH_NONE, "operation-failed")                        \
	X(HEALTH_WRAPAROUND, "wraparound", HEALTH_DEGRADED, REACH_NONE, "wraparound")                                          \
	X(HEALTH_SYNC_DEGRADED, "sync_degraded", HEALTH_DEGRADED, REACH_NONE, "sync-degraded")                                 \
	X(HEALTH_NO_FAILOVER, "no_failover", HEALTH_DEGRADED, REACH_NONE, "no-failover")                                       \
	X(HEALTH_PAUSED, "paused", HEALTH_DEGRADED, REACH_NONE, "group-paused")                                                \
	X(HEALTH_MAINTENANCE, "maintenance", HEALTH_DEGRADED, REACH_GROUPS, "node-maintenance")                                \
	X(HEALTH_UNKNOWN, "unknown", HEALTH_DEGRADED, REACH_STORE | REACH_GROUPS, "health-unknown")                            \
	X(HEALTH_CLOCK_WRONG, "clock_wrong", HEALTH_DEGRADED, REACH_NONE, "clock-wrong")                                       \
	X(HEALTH_CERT_REFUSED, "certificate_refused", HEALTH_DEGRADED, REACH_NONE, "certificate-refused")                      \
	X(HEALTH_CERT_EXPIRING, "certificate_expiring", HEALTH_OK, REACH_NONE, "certificate-expiring")                         \
	X(HEALTH_TOLERANCE_LIMITED, "tolerance_limited", HEALTH_OK, REACH_NONE, "")                                            \
	X(HEALTH_READ_FALLBACK, "read_vip_on_primary", HEALTH_OK, REACH_NONE, "")                                              \
	X(HEALTH_FLUSH_RELAXED, "relay_log_relaxed", HEALTH_OK, REACH_NONE, "")                                                \
	X(HEALTH_UNAUTHENTICATED, "replication_unauthenticated", HEALTH_OK, REACH_NONE, "")                                    \
	X(HEALTH_HOOKS_MISSING, "fence_or_hooks_missing", HEALTH_OK, REACH_NONE, "")                                           \
	X(HEALTH_BACKUP_FAILING, "backup_failing", HEALTH_DEGRADED, REACH_STORE, "backup-failing")

enum health_reason {
#define X(name, code, level, reach, alert) name,
	HEALTH_REASONS(X)
#undef X
	        HEALTH_REASON_COUNT
};

/* Static strings. */
const char *health_level_name(enum health_level level);
const char *health_reason_code(enum health_reason reason);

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
	HEALTH_STORE_IS_WORKING,    /* it responds and is caught up */
	HEALTH_STORE_IS_UNREPORTED, /* the node runs the first release; its vote is counted while the node is online */
	HEALTH_STORE_IS_FAILING,
	HEALTH_STORE_IS_DIVERGED
};

struct health_node_input {
	enum health_store store;
	const char *store_detail;    /* borrowed; NULL or "": none */
	const char *address_problem; /* same */
	bool is_cloned;
	int64_t clock_s;          /* what its wall clock shows now; 0: unknown */
	const char *expiring;     /* borrowed: a certificate that expires soon; NULL or "": none */
	const char *refused_file; /* same: why a certificate file cannot be used */
	uint64_t safeguards;      /* a set of enum safeguard */
};

/* Zeroed nodes have nothing to report. */
struct health_input {
	int64_t now_ms;
	node_set members;      /* nodes that were not removed */
	node_set voters;       /* those whose votes count for leases and in Raft */
	const char *no_leader; /* borrowed: why no leader holds a quorum's lease; NULL: this node is that leader */
	const char *blocker;   /* borrowed: the session that blocks the store's writers; NULL or "": none */
	bool is_store_full;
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
