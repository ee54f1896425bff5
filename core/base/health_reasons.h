/* The reasons of the health verdict. The status, the metrics and the alerts all read this table (docs/adr/0091-findings.md). */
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

/* X(name, code, level, reach, alert, delay, severity, summary)
 *
 * The codes are part of the API. A reason of level `ok` is a remark. `alert` names the built-in alert that covers the reason,
 * and its entry in docs/runbooks/alerts.md. With a delay and a severity, that alert is a rule on this reason alone. With a
 * summary, contrib/alert-rules generates the same rule for Prometheus. A new row goes last. */
/* clang-format off */
#define HEALTH_REASONS(X) \
	X(HEALTH_NO_LEADER, "no_leader", HEALTH_DOWN, REACH_STORE | REACH_GROUPS | REACH_VIPS, "no-leader", "30s", "critical", "") \
	X(HEALTH_NO_PRIMARY, "no_primary", HEALTH_DOWN, REACH_VIPS, "no-primary", "", "", "") \
	X(HEALTH_STOPPED, "stopped", HEALTH_DOWN, REACH_VIPS, "group-stopped", "1h", "warning", \
	  "group {group} has been stopped for an hour") \
	X(HEALTH_COPY_PENDING, "copy_pending", HEALTH_DOWN, REACH_VIPS, "group-paused", "", "", "") \
	X(HEALTH_COMMITS_BLOCKED, "commits_blocked", HEALTH_DOWN, REACH_NONE, "no-primary", "", "", "") \
	X(HEALTH_VIP_DOWN, "vip_down", HEALTH_DOWN, REACH_NONE, "vip-down", "30s", "critical", \
	  "clients cannot reach a VIP on {node}") \
	X(HEALTH_READ_VIP_DOWN, "read_vip_down", HEALTH_DOWN, REACH_NONE, "read-vip-down", "30s", "critical", \
	  "clients cannot reach the read-only VIP of group {group}") \
	X(HEALTH_NODE_OFFLINE, "node_offline", HEALTH_DOWN, REACH_STORE | REACH_GROUPS, "node-offline", "", "", "") \
	X(HEALTH_ADDRESS_WRONG, "address_wrong", HEALTH_DEGRADED, REACH_STORE | REACH_GROUPS, "address-wrong", "30s", "critical", \
	  "{node} lacks its address, or was readdressed differently") \
	X(HEALTH_NODE_CLONED, "node_cloned", HEALTH_DEGRADED, REACH_NONE, "node-cloned", "", "", "") \
	X(HEALTH_STORE_DIVERGED, "store_diverged", HEALTH_DEGRADED, REACH_STORE, "store-diverged", "", "", "") \
	X(HEALTH_STORE_FAILED, "store_failed", HEALTH_DEGRADED, REACH_STORE, "store-failed", "30s", "warning", \
	  "the store on {node} is not working") \
	X(HEALTH_STORE_AT_RISK, "store_at_risk", HEALTH_DEGRADED, REACH_STORE | REACH_GROUPS, "store-at-risk", "15m", "warning", \
	  "one more voter failure stops the store and automatic failover") \
	X(HEALTH_STORE_BLOCKED, "store_blocked", HEALTH_DEGRADED, REACH_STORE, "store-blocked", "30s", "warning", \
	  "a session blocks the writes to the store") \
	X(HEALTH_HELPER_FAILED, "helper_failed", HEALTH_DEGRADED, REACH_GROUPS, "helper-failed", "30s", "warning", \
	  "mha-dbd or mha-vipd on {node} is not running") \
	X(HEALTH_VIP_UNAVAILABLE, "vip_unavailable", HEALTH_DEGRADED, REACH_NONE, "vip-unavailable", "1m", "warning", \
	  "{node} cannot serve a VIP, other nodes no longer reach it there, or another machine answers for it") \
	X(HEALTH_ROLLED_BACK, "disk_rolled_back", HEALTH_DEGRADED, REACH_NONE, "disk-rolled-back", "", "", "") \
	X(HEALTH_DATA_DISK, "data_disk", HEALTH_DEGRADED, REACH_NONE, "data-disk", "30s", "critical", \
	  "the data disk of group {group} on {node} is full or not responding") \
	X(HEALTH_NOT_DURABLE, "not_durable", HEALTH_DEGRADED, REACH_NONE, "not-durable", "30s", "critical", \
	  "commits of group {group} on {node} are not durable") \
	X(HEALTH_REPLICA_DOWN, "replica_down", HEALTH_DEGRADED, REACH_NONE, "replica-down", "2m", "warning", \
	  "the replica of group {group} on {node} is not running") \
	X(HEALTH_REPLICATION_BROKEN, "replication_broken", HEALTH_DEGRADED, REACH_NONE, "replication-broken", "1m", "warning", \
	  "replication of group {group} to {node} is broken") \
	X(HEALTH_PRIMARY_IMPAIRED, "primary_impaired", HEALTH_DEGRADED, REACH_NONE, "primary-impaired", "30s", "critical", \
	  "the primary of group {group} on {node} is impaired") \
	X(HEALTH_REPLICA_UNFIT, "replica_unfit", HEALTH_DEGRADED, REACH_NONE, "replica-unfit", "", "", "") \
	X(HEALTH_OPERATION_FAILED, "operation_failed", HEALTH_DEGRADED, REACH_NONE, "operation-failed", "1m", "warning", \
	  "an operation on the instance of group {group} on {node} keeps failing") \
	X(HEALTH_WRAPAROUND, "wraparound", HEALTH_DEGRADED, REACH_NONE, "wraparound", "30s", "critical", \
	  "group {group} is running out of transaction IDs: see mha-shell cluster status") \
	X(HEALTH_SYNC_DEGRADED, "sync_degraded", HEALTH_DEGRADED, REACH_NONE, "sync-degraded", "2m", "warning", "") \
	X(HEALTH_NO_FAILOVER, "no_failover", HEALTH_DEGRADED, REACH_NONE, "no-failover", "2m", "warning", \
	  "group {group} would not fail over automatically") \
	X(HEALTH_PAUSED, "paused", HEALTH_DEGRADED, REACH_NONE, "group-paused", "1h", "warning", "") \
	X(HEALTH_MAINTENANCE, "maintenance", HEALTH_DEGRADED, REACH_GROUPS, "node-maintenance", "24h", "info", "") \
	X(HEALTH_UNKNOWN, "unknown", HEALTH_DEGRADED, REACH_STORE | REACH_GROUPS, "health-unknown", "1h", "warning", \
	  "node {node} runs a release that is too old, and is ignored") \
	X(HEALTH_CLOCK_WRONG, "clock_wrong", HEALTH_DEGRADED, REACH_NONE, "clock-wrong", "30s", "warning", \
	  "the clock of {node} is wrong, or apart from the others") \
	X(HEALTH_CERT_REFUSED, "certificate_refused", HEALTH_DEGRADED, REACH_NONE, "certificate-refused", "30s", "warning", \
	  "a certificate file of {node} is not usable") \
	X(HEALTH_CERT_EXPIRING, "certificate_expiring", HEALTH_OK, REACH_NONE, "certificate-expiring", "30s", "warning", \
	  "a certificate expires within 30 days, or has expired") \
	X(HEALTH_TOLERANCE_LIMITED, "tolerance_limited", HEALTH_OK, REACH_NONE, "", "", "", "") \
	X(HEALTH_READ_FALLBACK, "read_vip_on_primary", HEALTH_OK, REACH_NONE, "", "", "", "") \
	X(HEALTH_FLUSH_RELAXED, "relay_log_relaxed", HEALTH_OK, REACH_NONE, "", "", "", "") \
	X(HEALTH_UNAUTHENTICATED, "replication_unauthenticated", HEALTH_OK, REACH_NONE, "", "", "", "") \
	X(HEALTH_HOOKS_MISSING, "fence_or_hooks_missing", HEALTH_OK, REACH_NONE, "", "", "", "") \
	X(HEALTH_BACKUP_FAILING, "backup_failing", HEALTH_DEGRADED, REACH_STORE, "backup-failing", "1m", "warning", \
	  "backups are failing: see mha-shell backup list") \
	X(HEALTH_SINKS_HELD, "sinks_held", HEALTH_OK, REACH_NONE, "", "", "", "") \
	X(HEALTH_DISK_LOW, "disk_low", HEALTH_DEGRADED, REACH_NONE, "disk-low", "30s", "warning", \
	  "a disk of group {group} on {node} is running out of space: see mha-shell cluster status") \
	X(HEALTH_FILE_MISSING, "file_missing", HEALTH_DEGRADED, REACH_NONE, "file-missing", "30s", "warning", \
	  "the primary of group {group} on {node} lacks a file or library that its configuration names") \
	X(HEALTH_WATCHDOG_UNUSABLE, "watchdog_unusable", HEALTH_DEGRADED, REACH_GROUPS, "watchdog-unusable", "30s", "warning", \
	  "{node} cannot use its required watchdog, and so cannot be promoted") \
	X(HEALTH_SLOT_LOST, "slot_lost", HEALTH_DEGRADED, REACH_NONE, "slot-lost", "30s", "critical", \
	  "group {group} has lost a permanent slot, and its consumer has missed changes") \
	X(HEALTH_PROGRAM_REPLACED, "program_replaced", HEALTH_OK, REACH_NONE, "program-replaced", "1m", "info", \
	  "the server of group {group} on {node} needs a restart to run its new program") \
	X(HEALTH_CERT_EXPIRED, "certificate_expired", HEALTH_DEGRADED, REACH_NONE, "certificate-expired", "30s", "critical", \
	  "the server of group {group} on {node} presents an expired certificate") \
	X(HEALTH_STUTTERING, "stuttering", HEALTH_DEGRADED, REACH_NONE, "stuttering", "30s", "warning", \
	  "the instance of group {group} on {node} keeps stalling or dropping out") \
	X(HEALTH_LINK_BROKEN, "link_broken", HEALTH_DEGRADED, REACH_STORE | REACH_GROUPS, "link-broken", "30s", "warning", \
	  "{node} and another node cannot reach each other") \
	X(HEALTH_PROFILE_DIFFERS, "profile_differs", HEALTH_DEGRADED, REACH_STORE | REACH_GROUPS, "profile-differs", "30s", "critical", \
	  "{node} has another timing profile than the leader") \
	X(HEALTH_CONTAINERS_REFUSED, "containers_refused", HEALTH_OK, REACH_NONE, "", "", "", "") \
	X(HEALTH_DATA_SET_ASIDE, "data_set_aside", HEALTH_DEGRADED, REACH_NONE, "data-set-aside", "30s", "warning", \
	  "data that group {group} has set aside on {node} may be the only copy of acknowledged commits") \
	X(HEALTH_CLIENTS_REFUSED, "clients_refused", HEALTH_DEGRADED, REACH_NONE, "clients-refused", "1m", "warning", \
	  "group {group} admits no client from another host") \
	X(HEALTH_SETTINGS_DIFFER, "settings_differ", HEALTH_DEGRADED, REACH_NONE, "settings-differ", "5m", "warning", \
	  "a setting of group {group} on {node} differs from the primary's") \
	X(HEALTH_SINK_FAILING, "sink_failing", HEALTH_OK, REACH_NONE, "sink-failing", "2m", "warning", \
	  "an alert sink does not accept notifications: see mha-shell cluster status")
/* clang-format on */

enum health_reason {
#define X(name, ...) name,
	HEALTH_REASONS(X)
#undef X
	        HEALTH_REASON_COUNT
};

/* The store's migrations create the alerts of the reasons up to this one. The leader installs the others. */
#define HEALTH_LAST_MIGRATED HEALTH_BACKUP_FAILING

extern const struct health_reason_row {
	const char *code;
	enum health_level level;
	unsigned reach;
	const char *alert, *delay, *severity;
} health_reasons[HEALTH_REASON_COUNT];

/* Static strings. */
const char *health_level_name(enum health_level level);
const char *health_reason_code(enum health_reason reason);

#endif
