/* The names, and the two forms in which they are written. */
#include "core/base/str.h"
#include "core/telemetry/metrics.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

enum kind { GAUGE, COUNTER, HISTOGRAM };

static const struct {
	const char *name, *help;
	enum kind kind;
} table[METRIC_COUNT] = {
        [METRIC_INFO] = {"mha_info", "Always 1; the labels describe this node and its software.", GAUGE},
        [METRIC_CONTROLLER] = {"mha_controller", "1 if this node is the cluster leader.", GAUGE},
        [METRIC_LINK_UP] = {"mha_link_up", "1 if this node is connected to the peer.", GAUGE},
        [METRIC_LINK_SENT] = {"mha_link_sent_bytes_total", "Bytes sent by this node's control process to its peers.", COUNTER},
        [METRIC_LINK_ROUND_TRIP] = {"mha_link_round_trip_seconds",
                                    "Round-trip time of the last ping to the peer's control process in seconds.", GAUGE},
        [METRIC_DROPPED_SPANS] = {"mha_trace_spans_dropped_total", "Spans that the trace collector rejected.", COUNTER},
        [METRIC_DROPPED_ALERTS] = {"mha_alert_notifications_dropped_total",
                                   "Alert notifications that could not be delivered to a sink.", COUNTER},
        [METRIC_PROCESS_MEMORY] = {"mha_process_resident_bytes", "Resident memory of a process in bytes.", GAUGE},
        [METRIC_PROCESS_CPU] = {"mha_process_cpu_seconds_total", "CPU time used by a process in seconds.", COUNTER},
        [METRIC_PROCESS_FILES] = {"mha_process_open_files", "Open file descriptors of a process.", GAUGE},
        [METRIC_RAFT_TERM] = {"mha_raft_term", "Current Raft term of the store.", GAUGE},
        [METRIC_RAFT_LEADER] = {"mha_raft_leader", "1 if this node is the store's Raft leader.", GAUGE},
        [METRIC_RAFT_CHANGES] = {"mha_raft_leader_changes_total", "Raft leader changes seen by this node.", COUNTER},
        [METRIC_STORE_UP] = {"mha_store_up", "1 if the store process responds.", GAUGE},
        [METRIC_STORE_CLIENTS] = {"mha_store_clients", "Open SQL sessions on this node.", GAUGE},
        [METRIC_STORE_WRITES] = {"mha_store_writes_total", "Writes committed by this node as leader.", COUNTER},
        [METRIC_STORE_COMMIT] = {"mha_store_commit_seconds", "Commit duration in seconds; one commit may contain many writes.",
                                 HISTOGRAM},
        [METRIC_STORE_WAITS] = {"mha_store_waits_total", "Writes and transactions taken from the write queue.", COUNTER},
        [METRIC_STORE_WAIT] = {"mha_store_wait_seconds_total", "Time spent waiting in the write queue in seconds.", COUNTER},
        [METRIC_STORE_REVISION] = {"mha_store_revision", "Latest commit known to this node.", GAUGE},
        [METRIC_STORE_SIZE] = {"mha_store_database_bytes", "Size of the database config, without its free pages.", GAUGE},
        [METRIC_STORE_SIZE_LIMIT] = {"mha_store_database_limit_bytes", "Size limit of the database config.", GAUGE},
        [METRIC_STORE_BYTES] = {"mha_store_disk_bytes", "Disk space used by the store in bytes.", GAUGE},
        [METRIC_STORE_FREE] = {"mha_store_disk_free_bytes", "Free space on the store's file system in bytes.", GAUGE},
        [METRIC_LEASE_LEFT] = {"mha_lease_remaining_seconds",
                               "Remaining time of a lease this node requests; 0 if it has expired.", GAUGE},
        [METRIC_LEASE_RENEWALS] = {"mha_lease_renewals_total", "Lease renewals.", COUNTER},
        [METRIC_LEASE_LAPSES] = {"mha_lease_lapses_total", "Leases that expired while this node still requested them.",
                                 COUNTER},
        [METRIC_VIP_HELD] = {"mha_vip_held", "1 if this node holds the lease of the VIP and has the address configured.",
                             GAUGE},
        [METRIC_VIP_REACHABLE] = {"mha_vip_reachable", "1 if this node's last probe reached the service through the VIP.",
                                  GAUGE},
        [METRIC_VIP_SERVABLE] = {"mha_vip_servable", "1 if this node's interface and mha-vipd are able to serve the VIP.",
                                 GAUGE},
        [METRIC_VIP_TRACKED] = {"mha_vip_tracked_connections",
                                "Client connections in this node's list for the VIP, which are reset after a failover.", GAUGE},
        [METRIC_VIP_UNTRACKED] = {"mha_vip_untracked_connections",
                                  "Client connections to the VIP on this node that exceed the list's limit.", GAUGE},
        [METRIC_INSTANCE_UP] = {"mha_instance_up", "1 if the local database server is running and responds.", GAUGE},
        [METRIC_INSTANCE_PRIMARY] = {"mha_instance_primary", "1 if the local instance is the primary.", GAUGE},
        [METRIC_INSTANCE_PROBE] = {"mha_instance_probe_seconds", "Duration of the last health probe in seconds.", GAUGE},
        [METRIC_INSTANCE_PROBE_AGE] = {"mha_instance_probe_age_seconds",
                                       "Time since the last response to a health probe in seconds.", GAUGE},
        [METRIC_INSTANCE_SESSIONS] = {"mha_instance_sessions", "Client sessions on the local database server.", GAUGE},
        [METRIC_INSTANCE_XID_AGE] = {"mha_instance_xid_age", "Age of the local primary's oldest unfrozen transaction ID.",
                                     GAUGE},
        [METRIC_INSTANCE_COMMITS] = {"mha_instance_commits_total", "Transactions committed by the local database server.",
                                     COUNTER},
        [METRIC_QUORUM] = {"mha_quorum", "1 if the leader holds a lease from a quorum of voters.", GAUGE},
        [METRIC_GENERATION] = {"mha_generation", "Leader generation; increases with each new leader.", GAUGE},
        [METRIC_STEPS] = {"mha_controller_steps_total", "Events processed by this node as leader.", COUNTER},
        [METRIC_STEP_TIME] = {"mha_controller_step_seconds_total", "Time spent processing events as leader in seconds.",
                              COUNTER},
        [METRIC_HEALTH] = {"mha_health", "Health of the cluster: 0 ok, 1 degraded, 2 down.", GAUGE},
        [METRIC_HEALTH_REASON] = {"mha_health_reason", "Current health reasons with this code.", GAUGE},
        [METRIC_TOLERANCE] = {"mha_failures_tolerated", "Further host failures that the store and all groups tolerate.", GAUGE},
        [METRIC_STORE_HEALTH] = {"mha_store_health", "Health of the store: 0 ok, 1 degraded, 2 down.", GAUGE},
        [METRIC_STORE_TOLERANCE] = {"mha_store_failures_tolerated", "Further host failures that the store tolerates.", GAUGE},
        [METRIC_NODE_HEALTH] = {"mha_node_health", "Health of the node: 0 ok, 1 degraded, 2 down.", GAUGE},
        [METRIC_GROUP_HEALTH] = {"mha_group_health", "Health of the group: 0 ok, 1 degraded, 2 down.", GAUGE},
        [METRIC_GROUP_TOLERANCE] = {"mha_group_failures_tolerated",
                                    "Further host failures that the group tolerates without an operator.", GAUGE},
        [METRIC_VIP_HEALTH] = {"mha_vip_health", "Health of the VIP: 0 ok, 1 degraded, 2 down.", GAUGE},
        [METRIC_NODE_ONLINE] = {"mha_node_online", "1 if the leader receives heartbeats from the node.", GAUGE},
        [METRIC_NODE_HEARD] = {"mha_node_heartbeat_age_seconds", "Time since the node's last heartbeat in seconds.", GAUGE},
        [METRIC_NODE_MAINTENANCE] = {"mha_node_maintenance", "1 if the node is in maintenance.", GAUGE},
        [METRIC_NODE_FREE] = {"mha_node_disk_free_bytes", "Free space on the file system of a node's store.", GAUGE},
        [METRIC_NODE_CLOCK] = {"mha_node_clock_offset_seconds", "How far a node's clock is ahead of the leader's.", GAUGE},
        [METRIC_NODE_CLONED] = {"mha_node_cloned", "1 if two hosts are running under the node's name.", GAUGE},
        [METRIC_NODE_DIVERGED] = {"mha_node_store_diverged", "1 if the node's store contradicts the cluster's.", GAUGE},
        [METRIC_GROUP_STEADY] = {"mha_group_steady", "1 if the group's primary serves clients and no operation is in progress.",
                                 GAUGE},
        [METRIC_GROUP_EPOCH] = {"mha_group_epoch", "Epoch of the group; increases with each change of primary.", GAUGE},
        [METRIC_BACKUP_FROM] = {"mha_backup_restorable_from_timestamp_seconds", "Start of the newest restorable range.", GAUGE},
        [METRIC_BACKUP_TO] = {"mha_backup_restorable_to_timestamp_seconds", "End of the newest restorable range.", GAUGE},
        [METRIC_BACKUP_RESTORABLE] = {"mha_backup_restorable",
                                      "0 if no node has the space and the programs to restore the group.", GAUGE},
        [METRIC_BACKUP_CHECKED] = {"mha_backup_checked_timestamp_seconds",
                                   "Time of the newest backup whose pages were checked.", GAUGE},
        [METRIC_BACKUP_OK] = {"mha_backup_job_ok", "1 if the last backup, drill or restore succeeded.", GAUGE},
        [METRIC_BACKUP_ENDED] = {"mha_backup_job_timestamp_seconds", "When the last backup, drill or restore ended.", GAUGE},
        [METRIC_BACKUP_TOOK] = {"mha_backup_job_duration_seconds", "How long the last backup, drill or restore took.", GAUGE},
        [METRIC_VERIFY_OK] = {"mha_group_verify_ok", "1 if the last verification was complete and found nothing.", GAUGE},
        [METRIC_VERIFY_AGE] = {"mha_group_verify_age_seconds", "Time since the last verification ended.", GAUGE},
        [METRIC_VERIFY_FAILED] = {"mha_group_verify_failed_nodes", "Nodes whose data is known to differ or to be damaged.",
                                  GAUGE},
        [METRIC_GROUP_PAUSED] = {"mha_group_paused", "1 if automatic actions are paused for the group.", GAUGE},
        [METRIC_GROUP_SYNC] = {"mha_group_sync_standbys", "Synchronous replicas that have every acknowledged commit.", GAUGE},
        [METRIC_GROUP_PRIMARY] = {"mha_group_primary", "1 for the node that runs the group's primary.", GAUGE},
        [METRIC_GROUP_SKIPPED] = {"mha_group_timeline_skipped", "1 if a timeline number was skipped in the last 24 hours.",
                                  GAUGE},
        [METRIC_GROUP_DISK_FREE] = {"mha_group_disk_free_bytes", "Free space on a file system of a running instance.", GAUGE},
        [METRIC_GROUP_DISK_TOTAL] = {"mha_group_disk_total_bytes", "Size of a file system of a running instance.", GAUGE},
        [METRIC_INSTANCE_ROLLED_BACK] =
                {"mha_group_instance_rolled_back",
                 "1 if the instance's disk was rolled back, until it has caught up and 15 minutes have passed.", GAUGE},
        [METRIC_REPLICA_RECEIVING] = {"mha_replica_receiving", "1 if the replica is streaming from its upstream.", GAUGE},
        [METRIC_REPLICA_LAG] = {"mha_replica_lag_bytes", "Replication lag in bytes (in transactions for MySQL and MariaDB).",
                                GAUGE},
        [METRIC_REPLICA_LAG_TIME] = {"mha_replica_lag_seconds",
                                     "Time since the primary was at the replica's current position, in seconds.", GAUGE},
        [METRIC_REPLICA_APPLY_DELAY] = {"mha_replica_apply_delay_seconds",
                                        "Time that the oldest received change has waited to be applied, in seconds.", GAUGE},
        [METRIC_REPLICA_FIT] = {"mha_replica_fit", "1 if the replica is running and fit to take over.", GAUGE},
        [METRIC_REPLICA_UNFIT] = {"mha_replica_unfit", "Why a replica is unfit: 1, or for apply_delay the seconds.", GAUGE},
        [METRIC_OPERATIONS] = {"mha_operations_total", "Switchovers, failovers and restarts.", COUNTER},
        [METRIC_PHASES] = {"mha_operation_phases_total", "Completed phases of operations.", COUNTER},
        [METRIC_PHASE_TIME] = {"mha_operation_phase_seconds_total", "Time spent in completed phases of operations in seconds.",
                               COUNTER},
};

/* --- samples --- */

struct sample *samples_add(struct samples *s, enum metric m, double value, const char *const *labels)
{
	struct sample *x;

	if (s->count == s->cap) {
		s->cap = s->cap == 0 ? 128 : 2 * s->cap;
		s->list = mem_resize(s->list, s->cap * sizeof *s->list);
	}
	x = &s->list[s->count++];
	*x = (struct sample){.metric = m, .suffix = "", .value = value};
	for (; labels != NULL && *labels != NULL && x->label_count < METRIC_LABELS_MAX; labels += 2) {
		x->labels[x->label_count].key = labels[0];
		str_copy(x->labels[x->label_count++].value, sizeof x->labels[0].value, labels[1]);
	}
	return x;
}

void samples_done(struct samples *s)
{
	free(s->list);
	*s = (struct samples){0};
}

const char *metric_name(enum metric m)
{
	return table[m].name;
}

enum metric metric_find(const char *name, size_t len)
{
	int m = 0;

	while (m < METRIC_COUNT && (strlen(table[m].name) != len || strncmp(table[m].name, name, len) != 0))
		m++;
	return (enum metric)m;
}

/* --- writing --- */

/* In both forms a backslash goes before what would end the value. */
static void put_escaped(struct buf *b, const char *value, const char *special)
{
	for (; *value != '\0'; value++) {
		if (strchr(special, *value) != NULL)
			buf_puts(b, "\\");
		buf_add(b, *value == '\n' ? " " : value, 1);
	}
}

static void put_number(struct buf *b, double value)
{
	if (value == floor(value) && fabs(value) < 1e15)
		buf_printf(b, "%.0f", value);
	else
		buf_printf(b, "%.9g", value);
}

static bool says_something(const struct sample *x)
{
	return !x->is_least || x->value > 0;
}

void samples_write_prometheus(const struct samples *s, struct buf *b)
{
	static const char *const kinds[] = {"gauge", "counter", "histogram"};
	const struct sample *x;
	unsigned k;
	int m;

	for (m = 0; m < METRIC_COUNT; m++) {
		bool is_first = true;

		for (x = s->list; x < s->list + s->count; x++) {
			if (x->metric != (enum metric)m || !says_something(x))
				continue;
			if (is_first)
				buf_printf(b, "# HELP %s %s\n# TYPE %s %s\n", table[m].name, table[m].help, table[m].name,
				           kinds[table[m].kind]);
			is_first = false;
			buf_printf(b, "%s%s", table[m].name, x->suffix);
			for (k = 0; k < x->label_count; k++) {
				buf_printf(b, "%s%s=\"", k == 0 ? "{" : ",", x->labels[k].key);
				put_escaped(b, x->labels[k].value, "\\\"");
				buf_puts(b, "\"");
			}
			buf_puts(b, x->label_count > 0 ? "} " : " ");
			put_number(b, x->value);
			buf_puts(b, "\n");
		}
	}
}

void samples_write_influx(const struct samples *s, int64_t wall_ms, struct buf *b)
{
	const struct sample *x;
	unsigned k;

	for (x = s->list; x < s->list + s->count; x++) {
		if (!says_something(x))
			continue;
		buf_printf(b, "%s%s", table[x->metric].name, x->suffix);
		for (k = 0; k < x->label_count; k++) {
			if (x->labels[k].value[0] == '\0') /* a tag without a value is none */
				continue;
			buf_printf(b, ",%s=", x->labels[k].key);
			put_escaped(b, x->labels[k].value, ",= \\");
		}
		buf_puts(b, " value=");
		put_number(b, x->value);
		buf_printf(b, " %lld000000\n", (long long)wall_ms);
	}
}
