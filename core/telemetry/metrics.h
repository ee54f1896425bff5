/* What is measured: one table of names (metric_table.c), filled by metrics_node.c (this node) and metrics_cluster.c (what the
 * controller sees), written for Prometheus or InfluxDB, and looked at by alerts. */
#ifndef API_METRICS_H
#define API_METRICS_H

#include "core/base/str.h"

#include <jansson.h>

#define METRIC_LABELS_MAX 3

enum metric {
	METRIC_INFO,
	METRIC_CONTROLLER,
	METRIC_LINK_UP,
	METRIC_LINK_SENT,
	METRIC_LINK_ROUND_TRIP,
	METRIC_DROPPED_SPANS,
	METRIC_DROPPED_ALERTS,
	METRIC_PROCESS_MEMORY,
	METRIC_PROCESS_CPU,
	METRIC_PROCESS_FILES,
	METRIC_RAFT_TERM,
	METRIC_RAFT_LEADER,
	METRIC_RAFT_CHANGES,
	METRIC_STORE_UP,
	METRIC_STORE_CLIENTS,
	METRIC_STORE_WRITES,
	METRIC_STORE_COMMIT,
	METRIC_STORE_WAITS,
	METRIC_STORE_WAIT,
	METRIC_STORE_REVISION,
	METRIC_STORE_SIZE,
	METRIC_STORE_SIZE_LIMIT,
	METRIC_STORE_BYTES,
	METRIC_STORE_FREE,
	METRIC_LEASE_LEFT,
	METRIC_LEASE_RENEWALS,
	METRIC_LEASE_LAPSES,
	METRIC_VIP_HELD,
	METRIC_VIP_REACHABLE,
	METRIC_VIP_SERVABLE,
	METRIC_VIP_TRACKED,
	METRIC_VIP_UNTRACKED,
	METRIC_INSTANCE_UP,
	METRIC_INSTANCE_PRIMARY,
	METRIC_INSTANCE_PROBE,
	METRIC_INSTANCE_PROBE_AGE,
	METRIC_INSTANCE_SESSIONS,
	METRIC_INSTANCE_XID_AGE,
	METRIC_INSTANCE_COMMITS,
	/* by the controller */
	METRIC_QUORUM,
	METRIC_GENERATION,
	METRIC_STEPS,
	METRIC_STEP_TIME,
	METRIC_HEALTH,
	METRIC_HEALTH_REASON,
	METRIC_TOLERANCE,
	METRIC_STORE_HEALTH,
	METRIC_STORE_TOLERANCE,
	METRIC_NODE_HEALTH,
	METRIC_GROUP_HEALTH,
	METRIC_GROUP_TOLERANCE,
	METRIC_VIP_HEALTH,
	METRIC_NODE_ONLINE,
	METRIC_NODE_HEARD,
	METRIC_NODE_MAINTENANCE,
	METRIC_NODE_FREE,
	METRIC_NODE_CLOCK,
	METRIC_NODE_CLONED,
	METRIC_NODE_DIVERGED,
	METRIC_GROUP_STEADY,
	METRIC_GROUP_EPOCH,
	METRIC_GROUP_PAUSED,
	METRIC_BACKUP_FROM,
	METRIC_BACKUP_TO,
	METRIC_BACKUP_RESTORABLE,
	METRIC_BACKUP_CHECKED,
	METRIC_BACKUP_OK,
	METRIC_BACKUP_ENDED,
	METRIC_BACKUP_TOOK,
	METRIC_VERIFY_OK,
	METRIC_VERIFY_AGE,
	METRIC_VERIFY_FAILED,
	METRIC_GROUP_SYNC,
	METRIC_GROUP_PRIMARY,
	METRIC_GROUP_SKIPPED,
	METRIC_GROUP_DISK_FREE,
	METRIC_GROUP_DISK_TOTAL,
	METRIC_INSTANCE_ROLLED_BACK,
	METRIC_REPLICA_RECEIVING,
	METRIC_REPLICA_LAG,
	METRIC_REPLICA_LAG_TIME,
	METRIC_REPLICA_APPLY_DELAY,
	METRIC_REPLICA_FIT,
	METRIC_REPLICA_UNFIT,
	METRIC_OPERATIONS,
	METRIC_PHASES,
	METRIC_PHASE_TIME,
	METRIC_COUNT
};

struct metric_label {
	const char *key;
	char value[64];
};

struct sample {
	enum metric metric;
	const char *suffix; /* of a histogram: "_bucket", "_sum", "_count"; else "" */
	double value;
	bool is_least; /* it is not known better: at least so much. At least 0 says nothing, and is told to alerts only */
	unsigned label_count;
	struct metric_label labels[METRIC_LABELS_MAX];
};

struct samples {
	struct sample *list;
	size_t count, cap;
	bool is_without_processes; /* set by who needs none of METRIC_PROCESS_*: each process costs system calls */
};

/* labels: up to three pairs key, value, ended by NULL. */
struct sample *samples_add(struct samples *s, enum metric m, double value, const char *const *labels);
#define METRIC_LABELS(...) ((const char *const[]){__VA_ARGS__, NULL})
void samples_done(struct samples *s);

const char *metric_name(enum metric m);
/* METRIC_COUNT: there is none of that name. */
enum metric metric_find(const char *name, size_t len);

void samples_write_prometheus(const struct samples *s, struct buf *b);
void samples_write_influx(const struct samples *s, int64_t wall_ms, struct buf *b);

/* What this node measures by itself over time: leases, and how far replicas are behind. */
void gauge_start(void);
void gauge_tick(void);
/* Seconds since the primary of the group was where this position is. Controller only. *ret_is_least: it was there before this
 * controller has looked, or as long ago as it remembers. */
double gauge_lag(size_t group, uint64_t position, int64_t now_ms, bool *ret_is_least);
void gauge_collect(struct samples *s, int64_t now_ms); /* the leases */

/* stats: what SHOW mha.stats said, NULL: nothing. operations: see history_counts_sql(). */
void metrics_collect_node(const json_t *stats, struct samples *s);
void metrics_collect_cluster(const json_t *operations, struct samples *s);

#endif
