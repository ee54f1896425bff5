/* The reasons of the health verdict. */
#ifndef BASE_HEALTH_REASONS_H
#define BASE_HEALTH_REASONS_H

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

extern const struct health_reason_row {
	const char *code;
	enum health_level level;
	unsigned reach;
} health_reasons[HEALTH_REASON_COUNT];

/* Static strings. */
const char *health_level_name(enum health_level level);
const char *health_reason_code(enum health_reason reason);

#endif
