/* What mha-dbd reports about a server, all the way to the leader. The table is the only declaration of a field: the structs,
 * the guard's merging of its workers' answers, the checks of a message, the heartbeat's JSON and the layout in the conformance
 * tests all follow from it. */
#ifndef BASE_SERVER_REPORT_H
#define BASE_SERVER_REPORT_H

#include "core/base/defects.h"
#include "core/base/disks.h"
#include "core/base/findings.h"
#include "core/base/local_data.h"

#include <stdint.h>

#define MAX_TRANSACTIONS  3
#define PERSISTED_SETTLED 1 /* the persisted_id of a server without changes */

/* The numbers of these five enums are sent to other nodes. A node rejects a heartbeat with a value that it does not know, so a
 * new state needs a new field. */
enum dbd_process : uint8_t {
	DBD_PROC_ABSENT = 0, /* no data directory */
	DBD_PROC_STOPPED,
	DBD_PROC_STARTING,
	DBD_PROC_RUNNING,
	DBD_PROC_STOPPING
};

enum dbd_role : uint8_t { DBD_ROLE_UNKNOWN = 0, DBD_ROLE_PRIMARY, DBD_ROLE_REPLICA };

enum dbd_disk : uint8_t { DBD_DISK_FINE = 0, DBD_DISK_FULL, DBD_DISK_HANGS };

/* Why an instance cannot be relied on. If several apply, the report names the first. */
enum dbd_fault : uint8_t {
	DBD_FAULT_NONE = 0,
	DBD_FAULT_INCOMPLETE,  /* the copy lacks data that its position claims: never promoted */
	DBD_FAULT_NO_POSITION, /* its position or log cannot be read: no candidate, and its answer does not count */
	DBD_FAULT_RESET,       /* its replication history was erased or has a gap: the data is intact but has no position */
	/* A primary can acknowledge commits that its synchronous replicas will not have, or a replica can confirm commits that
	   it would lose in a crash. When this ends on a primary, sync_since moves to the current position. */
	DBD_FAULT_NOT_DURABLE
};

/* Why a running replica does not keep up with its upstream. If several apply, the report names the first. */
enum dbd_replication : uint8_t {
	DBD_REPLICATION_OK = 0,
	DBD_REPLICATION_ERRANT,          /* it has transactions that its upstream lacks */
	DBD_REPLICATION_APPLIER_STOPPED, /* by an error or by an administrator */
	DBD_REPLICATION_APPLIER_PAUSED,  /* replay is paused; a promotion resumes it */
	DBD_REPLICATION_APPLIER_STUCK,   /* it runs and has a backlog, but has applied nothing for a long time */
	DBD_REPLICATION_RECEIVER_FAILED  /* it does not stream from its upstream, and the server says why */
};

/* A client's transaction that has been open for a second or more. */
struct transaction_report {
	uint32_t age_s; /* 0: this entry is unused */
	char session[92];
};

/* Where the guard gets a field from. A value in any other answer is ignored. */
enum report_source {
	FROM_PROBE = 1 << 0,  /* the driver's probe, which also follows each verb */
	FROM_CONFIG = 1 << 1, /* the driver's configure */
	FROM_DISK = 1 << 2,   /* the disk test */
	/* The next three come from the maintenance worker, and are cleared when the server exits. */
	FROM_HOST = 1 << 3,     /* each round */
	FROM_CHECKS = 1 << 4,   /* the last round in which the server answered */
	FROM_ACTIVITY = 1 << 5, /* each round; zero if the server did not answer */
	FROM_GUARD = 1 << 6     /* the guard's own code sets it */
};

/* X(source, type, name, key in the heartbeat, enum field_type [, .max = the highest valid value])
 * PART(source, type, name) is a struct, whose keys are in core/ipc/report_fields.c.
 *
 * Flags are not bool, because another process writes them. The agent adjusts a few fields (instance_report_fill). */
/* clang-format off */
#define SERVER_REPORT_TABLE(X, PART) \
	/* primary: written; replica: max(received, replayed); stopped: from the control file */ \
	X(PROBE, uint64_t, position, "position", UINT) \
	/* A position that the server is certain to reach again from its own disk after a power loss: the end of a complete, \
	   flushed record. Never overstated; 0: unknown. A detached replica reports all that it has. */ \
	X(PROBE, uint64_t, durable_position, "durable", UINT) \
	X(PROBE, uint64_t, history, "history", UINT) /* the id in the data directory; 0: none, or an earlier release */ \
	X(PROBE, uint32_t, timeline, "timeline", UINT) \
	X(PROBE, uint32_t, durable_timeline, "durable_timeline", UINT) \
	X(PROBE, uint32_t, backlog, "backlog", UINT) /* not replayed yet, in kB or transactions; 0: nothing, or unknown */ \
	/* how long the oldest change of the backlog has waited; 0: none, or unknown */ \
	X(PROBE, uint32_t, apply_delay_s, "apply_delay_s", UINT) \
	/* a hash of the changes by ALTER SYSTEM or SET PERSIST that the group lacks; 0: unknown */ \
	X(PROBE, uint32_t, persisted_id, "persisted", UINT) \
	/* from the last probe that succeeded since the process started */ \
	X(PROBE, enum dbd_role, role, "role", UINT, .max = DBD_ROLE_REPLICA) \
	X(PROBE, enum dbd_fault, fault, "fault", UINT, .max = DBD_FAULT_NOT_DURABLE) \
	X(PROBE, enum dbd_replication, replication, "replication", UINT, .max = DBD_REPLICATION_RECEIVER_FAILED) \
	X(PROBE, uint8_t, major, "major", UINT) /* PostgreSQL: the version of the data; 0: unknown */ \
	X(PROBE, uint8_t, is_accepting, "accepting", BOOL) /* the last probe succeeded */ \
	X(PROBE, uint8_t, is_receiving, "receiving", BOOL) /* a replica that is connected to its upstream */ \
	X(PROBE, uint8_t, is_detached, "detached", BOOL) /* it has no upstream, and its position is final */ \
	X(PROBE, uint8_t, is_async, "async", BOOL) /* its connection cannot acknowledge commits, even as a sync member */ \
	X(PROBE, uint8_t, is_clean, "clean", BOOL) /* stopped by a clean (fast) shutdown */ \
	X(PROBE, uint8_t, is_log_end, "log_end", BOOL) /* stopped, and its log ends exactly at the durable position */ \
	X(PROBE, uint8_t, is_unflushed, "unflushed", BOOL) /* a power loss would cost a replica some of what it received */ \
	/* it is configured to stay unflushed while it acknowledges commits */ \
	X(PROBE, uint8_t, is_flush_relaxed, "flush_relaxed", BOOL) \
	/* its host rebooted while it was unflushed, and it has not caught up since */ \
	X(PROBE, uint8_t, may_lack_commits, "may_lack_commits", BOOL) \
	X(PROBE, uint8_t, is_unlogged, "unlogged", BOOL) /* as the primary, it may have made commits that its log lacks */ \
	X(PROBE, char[40], system_id, "system_id", STRING) \
	X(PROBE, char[64], position_text, "position_text", TEXT) /* as operators write it: 0/3000148 */ \
	X(PROBE, char[16], version, "server_version", TEXT) /* of the running server, such as 17.2 */ \
	X(PROBE, char[192], fault_text, "fault_text", TEXT) \
	X(PROBE, char[192], replication_text, "replication_text", TEXT) /* with the server's own error text */ \
	/* how a replayed statement made this replica differ from its primary */ \
	X(PROBE, char[192], other_values, "other_values", TEXT) \
	\
	X(CONFIG, uint64_t, config_version, "config", UINT) /* of the group's document that is applied; 0: none yet */ \
	/* a hash of the primary's limits, as far as replayed; 0: unknown since the start */ \
	X(CONFIG, uint32_t, limits_id, "limits", UINT) \
	X(CONFIG, int32_t, auth, "auth", UINT, .max = AUTH_REQUIRED) /* the group's replication_auth, once it is applied */ \
	/* a peer's address is enough to replicate from this server */ \
	X(CONFIG, uint8_t, is_address_trusted, "address_trusted", BOOL) \
	/* it runs with a higher limit than configured, which the primary must lower first */ \
	X(CONFIG, uint8_t, is_lowering, "lowering", BOOL) \
	X(CONFIG, uint8_t, is_restart_pending, "restart_pending", BOOL) \
	/* the settings that wait for that restart; without one, why the newest document is not applied */ \
	X(CONFIG, char[192], config_text, "config_text", TEXT) \
	\
	X(DISK, enum dbd_disk, disk, "disk", UINT, .max = DBD_DISK_HANGS) /* the guard reports a test that hangs */ \
	X(DISK, char[160], disk_error, "disk_error", TEXT) /* why a directory takes no write; the disk counts as full */ \
	/* that is an I/O error or a read-only mount under the server's own files */ \
	X(DISK, uint8_t, is_disk_dead, "disk_dead", BOOL) \
	X(DISK, uint64_t, disk_free_bytes, "disk_free", UINT) /* the least on a disk whose files grow; 0: unknown */ \
	\
	PART(HOST, struct disks, disks) \
	X(HOST, char[192], missing_file, "missing_file", TEXT) /* a configured file or library that cannot be used */ \
	\
	/* when the certificate that the server presents expires; 0: it is ours, or unknown */ \
	X(CHECKS, uint64_t, certificate_s, "certificate", UINT) \
	X(CHECKS, uint32_t, settings_id, "settings", UINT) /* see core/config/settings_snapshot.h; 0: unknown */ \
	/* those of slots_held that a promotion would lose; all bits until that is known */ \
	X(CHECKS, uint32_t, slots_unready, "slots_unready", UINT) \
	X(CHECKS, char[128], slot_text, "slot_text", TEXT) /* why, for the first of them */ \
	/* a stricter replication_auth that cannot stop this server; 0: none */ \
	X(CHECKS, uint8_t, auth_next, "auth_next", UINT, .max = AUTH_REQUIRED) \
	PART(CHECKS, struct finding_list, findings) \
	\
	X(ACTIVITY, uint8_t, has_activity, "activity", BOOL) /* the fields of this source are known */ \
	X(ACTIVITY, uint32_t, sessions, "sessions", UINT) /* client connections */ \
	X(ACTIVITY, uint64_t, commits, "commits", UINT) /* a counter; it may start again with the server */ \
	X(ACTIVITY, uint32_t, xid_age, "xid_age", UINT) /* primary: of the oldest unfrozen transaction ID; 0: unknown */ \
	PART(ACTIVITY, struct transaction_report[MAX_TRANSACTIONS], transactions) /* the oldest first */ \
	\
	X(GUARD, uint64_t, epoch, "epoch", UINT) /* the highest seen */ \
	/* of the last completed promotion; 0: never, or undone by a rewind or rebuild */ \
	X(GUARD, uint64_t, promoted_epoch, "promoted", UINT) \
	X(GUARD, uint64_t, sync_since, "sync_since", UINT) /* primary: the position at which sync_members took effect */ \
	X(GUARD, uint64_t, copied_bytes, "copied", UINT) /* during a rebuild: the size of the copy so far */ \
	X(GUARD, uint64_t, copy_bytes, "copy", UINT) /* its estimated final size; 0: unknown */ \
	/* since the last successful probe, or since the server was found; -1: none runs */ \
	X(GUARD, int32_t, probe_age_ms, "probe_age", AGE) \
	/* since the last message from the upstream, counted on from the probe's value; -1: none */ \
	X(GUARD, int32_t, received_age_ms, "received_age", AGE) \
	/* since a synchronous write to the data directory last completed; 0: no server runs */ \
	X(GUARD, int32_t, disk_age_ms, "disk_age", UINT, .max = INT32_MAX) \
	/* how long a test write has been waiting while the position has not moved */ \
	X(GUARD, uint32_t, disk_wait_ms, "disk_wait", UINT, .max = INT32_MAX) \
	/* the document's permanent slots that exist here, a bit for each in its order; they outlast a stop */ \
	X(GUARD, uint32_t, slots_held, "slots_held", UINT) \
	X(GUARD, uint32_t, rebuilds, "rebuilds", UINT) /* since mha-dbd started, without the interrupted ones */ \
	X(GUARD, char[192], rebuild_error, "rebuild_error", TEXT) /* why the last of them failed; "": it succeeded */ \
	X(GUARD, char[192], failure, "failure", TEXT) /* an operation, hook or worker that fails now, with the cause */ \
	X(GUARD, enum dbd_process, process, "process", UINT, .max = DBD_PROC_STOPPING) \
	X(GUARD, uint8_t, is_suspended, "suspended", BOOL) /* its lease has expired; the rest is as last seen before */ \
	/* that is why mha-dbd has stopped the server; until the next start */ \
	X(GUARD, uint8_t, is_lease_expired, "lease_expired", BOOL) \
	X(GUARD, uint8_t, is_restarting, "restarting", BOOL) /* stopped by DBD_STOP_RESTART; until the next start */ \
	/* a recovery, checkpoint, shutdown, rewind or copy has just advanced */ \
	X(GUARD, uint8_t, is_progressing, "progressing", BOOL) \
	X(GUARD, uint8_t, is_inspected, "inspected", BOOL) /* every database has been checked since the server started */ \
	X(GUARD, uint8_t, is_stopgap, "stopgap", BOOL) /* it has had defects ever since it was a replica */ \
	PART(GUARD, struct defects, defects) /* as last found; they outlast a stop */ \
	PART(GUARD, struct local_data, local)
/* clang-format on */

#define SERVER_REPORT_MEMBER(source, type, name, ...) typeof(type) name;

struct server_report {
	SERVER_REPORT_TABLE(SERVER_REPORT_MEMBER, SERVER_REPORT_MEMBER)
};

/* Embeds the struct, so that `r->server` is the whole and `r->position` one of its fields. */
#define SERVER_REPORT                                                                                                          \
	union {                                                                                                                \
		struct server_report server;                                                                                   \
		struct {                                                                                                       \
			SERVER_REPORT_TABLE(SERVER_REPORT_MEMBER, SERVER_REPORT_MEMBER)                                        \
		};                                                                                                             \
	}

#endif
