/* The contract of a database driver. It runs in the worker processes only and may block up to the limits stated here; the
 * guard, which never blocks, uses nothing of it but the constants. A driver reports facts and does what it is
 * told; it decides nothing. The conformance suite (tests/conformance) is the same contract as a program: a driver is done when
 * it passes. */
#ifndef DRIVERS_DRIVER_H
#define DRIVERS_DRIVER_H

#include "core/base/err.h"
#include "core/config/config.h"
#include "core/config/replication_auth.h"
#include "core/ipc/dbd_msg.h"
#include "drivers/common/observed.h"
#include "drivers/common/peer_list.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define DRIVER_PATH_SIZE 512
#define DRIVER_COPY_MS   INT32_MAX /* the timeout of a copy's tools: the guard ends them when they make no progress */
#define DRIVER_STALL_MS  60000     /* the usual limit_ms of work that grows with the data */

/* For each login and statement of a probe. A busy server needs long, and a new session would cost it more still; but after a
 * session that hangs there must be time for another before the controller gives the server up (STUCK_PROBE_MS). */
#define DRIVER_PROBE_MS 2000
/* How long a server that is waiting for CPU time may go without answering a probe. */
#define DRIVER_OVERLOAD_MS 14000

struct backup_steps;
struct buf;
struct doctor;
struct driver;
struct driver_inspect;
struct effective;
struct persisted_steps;
struct sessions;
struct scan_steps;
struct survey;

struct driver_ctx {
	const struct driver *driver;
	const struct config *cfg;
	const struct config_instance *inst;
	const char *obj;                   /* "group main", for logs */
	char state_dir[DRIVER_PATH_SIZE];  /* <state_dir>/dbd/<group>: settings, logs, markers; never inside the data directory
	                                    */
	char socket_dir[DRIVER_PATH_SIZE]; /* <run_dir>/<group>: for a server's unix socket, mode 0700 */
	pid_t server_pid;                  /* the running server, 0: stopped; kept up to date by the worker */
	uint64_t promoted_epoch;         /* as in reports, when the verb began */
	bool is_committed;               /* promote sets it right before the server is told: from here it may become writable */
	uint64_t sync_since;             /* promote, sync_set: position at which the members took effect */
	struct peer_list peers;          /* who may replicate from this server; kept up to date by the worker */
	char note[192];                  /* what a verb that succeeded wants to say; "" for nothing */
	bool is_overloaded;              /* set for a probe */
	bool needs_repair;               /* set by a probe that finds a durability setting which `repair` can restore */
	bool is_stopping;                /* set by a probe: the server has begun a shutdown that may wait for its sessions */
	bool logs_logins;                /* set by the maintenance worker: each knock adds to one of the user's logs */
	struct observed_replica replica; /* set by a replica's probe */
	/* Ask the guard to start the server (argv, NULL-terminated); sets server_pid. Returns when it has been exec'ed. */
	int (*run_server)(struct driver_ctx *ctx, const char *const *argv, struct err *e);
	void *own; /* the driver's */
};

static inline int driver_probe_ms(const struct driver_ctx *ctx)
{
	return ctx->is_overloaded ? DRIVER_OVERLOAD_MS : DRIVER_PROBE_MS;
}

/* ctx and order are borrowed. Every verb is idempotent: the same order again is success without a second effect. */
typedef int driver_verb_fn(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);

enum log_relation {
	LOG_UNKNOWN,   /* the logs cannot be compared, or the peer has left this one's timeline */
	LOG_CONTAINED, /* the peer has all of this log */
	LOG_DIVERGED
};

struct driver_verb {
	driver_verb_fn *run;
	int limit_ms; /* the guard kills the worker after so long without progress (progress.h, disk_work.h) */
};

struct driver {
	const char *name; /* config: engine */
	int fast_signal;  /* ends the server cleanly: sessions are cut, everything acknowledged reaches connected standbys */
	int immediate_signal;     /* ends it without writing anything */
	const char *program;      /* file name of the server's executable, by which its processes are recognised */
	const char *log_dir;      /* the directory in data_dir that may be on a disk of its own; NULL: none */
	/* The environment variable that names the file in which the server's sessions reset their OOM score. NULL: the whole
	 * server loses the protection that mhad has. */
	const char *oom_variable;

	/* For disk_work.h: the processes or threads that replay the log, and those that write a checkpoint. */
	const char *replayers, *flushers;
	/* For an engine whose sessions match these names too, so that the probes' own I/O would count. Called after a probe.
	 * False if the server does not answer; else *ret changes while a long transaction is being applied. */
	bool (*count_changes)(struct driver_ctx *ctx, long long *ret);

	const char *fence_file; /* in data_dir: while it exists, a server that runs there cannot accept writes */

	int (*open)(struct driver_ctx *ctx, struct err *e);
	void (*close)(struct driver_ctx *ctx);

	/* Fill in what can be seen now, and ctx->replica; see DRIVER_PROBE_MS. A stopped server: position, timeline, is_clean,
	 * system_id from its files, and process (ABSENT or STOPPED). A running one: is_accepting says whether it answered; role
	 * and everything else only when it did. Always: upstream, as it is set. Fields that belong to the guard (process of a
	 * running server, verb, epochs, sync_since, last_error, probe_age_ms) are left alone. */
	void (*probe)(struct driver_ctx *ctx, struct dbd_report *ret);

	/* ctx->peers has changed: let them, and nobody else, replicate from this server, at most 4 s. Every start puts them
	 * into force as well. Idempotent; called again after a failure. NULL: the engine has no such rules. */
	int (*peers)(struct driver_ctx *ctx, struct err *e);

	/* Does the server answer somebody new? At most 5 s, in the same process as upkeep and before it. NULL: always. */
	int (*knock)(struct driver_ctx *ctx, struct err *e);

	/* At most 8 s, in the same process as upkeep. NULL: the engine has no clients, and lacks the next two as well. */
	int (*observe_service)(struct driver_ctx *ctx, struct observed_service *ret, struct err *e);
	/* Call sessions_add for each session except the caller's, the server's own and those of replication; at most 2 s. */
	int (*list_sessions)(struct driver_ctx *ctx, struct sessions *ret, struct err *e);
	/* ids: numbers with commas between them. A session that has ended by itself is not an error. */
	int (*end_sessions)(struct driver_ctx *ctx, const char *ids, struct err *e);
	int sessions_every_ms; /* how often list_sessions has news */
	/* Refuse new sessions until the server stops. The two steps above keep working. NULL: the engine cannot. */
	void (*refuse_sessions)(struct driver_ctx *ctx);
	/* Resume a running replica's replay if it is paused. NULL: `promote` does that by itself. */
	int (*resume_replay)(struct driver_ctx *ctx, struct err *e);

	/* Set ret's slots_held, slots_unready and slot_text, and report a slot that the primary has lost. In the same process
	 * as upkeep. NULL: the engine has no permanent slots. */
	int (*observe_slots)(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e);

	/* Add the running server's data that a switchover or a restart would discard to *ret, within a few seconds and without
	 * waiting for a lock. After an error the kinds in local_kinds are unknown. NULL: the engine has no such data. */
	int (*find_local_data)(struct driver_ctx *ctx, struct local_data *ret, struct err *e);
	uint8_t local_kinds;

	/* The background checks (inspect.h), in the same process as upkeep. NULL: there are none. */
	const struct driver_inspect *inspect;

	/* For `mha-dbd --doctor` (doctor_note.h), in a process of its own: try the statements and commands that change nothing,
	 * a doctor_note for each. The server may be one that mha-dbd has never managed. NULL: the probe tells enough. */
	void (*examine)(struct driver_ctx *ctx, struct doctor *d);

	/* For `mha-dbd --effective` (effective.h), in a process of its own: list the running server's settings and access
	 * rules. NULL: not supported. */
	int (*list_effective)(struct driver_ctx *ctx, struct effective *ret, struct err *e);

	/* For `mhad init` (survey.h), in a process of its own: fill in s, call survey_apply, and run the checks of an adoption.
	 * Writes only to ctx->state_dir, which is temporary. */
	int (*survey)(struct driver_ctx *ctx, struct survey *s, struct err *e);

	/* Asked every few seconds while the server runs, in a process of its own that nobody waits for: at most 10 s. Never
	 * writes what verbs write. NULL: there is nothing to do. */
	int (*upkeep)(struct driver_ctx *ctx, struct err *e);
	/* Put the group's configuration document (<state_dir>/config/GROUP/current) into force for the role that the server has
	 * now, at most 8 s, and fill in ret's config_version, is_restart_pending and config_text. The same for the group's
	 * replication_auth (auth.h), and ret's auth and is_address_trusted. A stopped server's files are
	 * written for its next start. Called when the document is new, and after every start and change of role. Idempotent.
	 * NULL: the engine knows no document. */
	int (*configure)(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e);
	/* Beside upkeep: an error says why the running server cannot take the next stricter replication_auth safely. NULL: the
	 * engine has none. */
	int (*check_auth)(struct driver_ctx *ctx, enum replication_auth next, struct err *e);

	/* Restore the running server's durability settings, with a driver_note for each, and return when they apply to every
	 * new commit; at most 15 s. Runs between verbs, at most once a second, after a probe has set ctx->needs_repair. The
	 * guard keeps reporting DBD_FAULT_NOT_DURABLE until this has succeeded, and moves sync_since when that fault ends. */
	int (*repair)(struct driver_ctx *ctx, struct err *e);

	/* Call own_logs_add for the server's logs, as its settings name them; it may be stopped. NULL: it has none. */
	void (*list_own_logs)(const struct driver_ctx *ctx, struct buf *list);

	/* For ALTER SYSTEM and SET PERSIST (persisted.h). NULL: the engine has neither. */
	const struct persisted_steps *persisted;

	/* For `group verify` (scan.h). NULL: not supported. */
	const struct scan_steps *scan;

	/* For backups and restores (backup.h). NULL: not supported. */
	const struct backup_steps *backup;

	/* For `mhad unmanage`, in a process of its own: turn a stopped primary into a standalone server. The user's settings
	 * and access rules go into the data directory; our slots, accounts and settings are removed. Can be repeated after a
	 * failure. Standard output is shown to the operator. NULL: not supported. */
	int (*unmanage)(struct driver_ctx *ctx, struct err *e);

	/* After an adoption that failed at any step, with the server stopped: remove what would make the database behave
	 * differently under its old service. The caller removes the markers, and `mhad init` restores the files of the survey.
	 * Required with `survey`. */
	int (*revert)(struct driver_ctx *ctx, struct err *e);

	/* Compare the stopped server's log with that of the primary peer_*. Equal positions prove nothing: a restored backup
	 * uses them again. *ret is LOG_UNKNOWN on entry. NULL: the engine cannot tell. */
	int (*compare_log)(struct driver_ctx *ctx, const struct dbd_msg *order, enum log_relation *ret, struct err *e);

	/* Could `create` adopt the database in the data directory? Its server keeps running. ERR_REFUSED and ERR_INVAL make
	 * `cluster init` and `group create` fail before they change anything. run is NULL: no check. */
	struct driver_verb check_adoption;

	/* Make the first primary: initialise an empty or absent directory, or adopt one that holds a cluster. Left stopped and
	 * fenced. */
	struct driver_verb create;
	/* Start fenced: never writable. Follows peer_* when set, else nobody. A running standby is fine, a running primary is
	 * ERR_REFUSED. */
	struct driver_verb start;
	/* Become primary with sync_members in force before the first write. Started first when stopped. */
	struct driver_verb promote;
	/* Receive from peer_*; started when stopped, without a restart when running. A running primary is ERR_REFUSED. */
	struct driver_verb follow;
	/* Receive from nobody; returns when nothing more can arrive and the position is final, without waiting for
	 * replay if the position is known. Keeps running. ERR_TIMEOUT after order->grace_ms. */
	struct driver_verb detach;
	/* Commits wait for sync_count of sync_members; returns when that is in force in every server process; sets
	 * ctx->sync_since. */
	struct driver_verb sync_set;
	/* Write everything dirty, so that a fast stop after it is short. */
	struct driver_verb checkpoint;
	/* Before the clean stop of a primary: nobody writes any more, the successor (peer_node; "": every replica) has
	 * everything, and the files will say is_clean. immediate_signal then ends the server of a switchover. Otherwise
	 * fast_signal does, as after a failure or when run is NULL. A server that cannot shut down also gets ERR_OK, but its
	 * files will not say is_clean. */
	struct driver_verb halt;
	/* ERR_STRANDED if the running replica's history forks from that of peer_*, or the log that it needs is gone. */
	struct driver_verb diagnose;
	/* Undo on a stopped former primary what peer_* does not have. Left stopped, set to follow peer_*. May fail for good:
	 * rebuild then. */
	struct driver_verb rewind;
	/* Replace the data directory by a clone of peer_*; the old one stays until the clone is complete. Left stopped, set to
	 * follow peer_*. */
	struct driver_verb rebuild;
	/* Would this server take the document in .../candidate, for every role and node in it? Changes nothing. ERR_INVAL and
	 * ERR_REFUSED name the setting. run NULL: the engine knows no document. */
	struct driver_verb config_try;
	/* Stop a running standby cleanly and start it fenced, with the upstream it had. A running primary is ERR_REFUSED; a
	 * stopped server stays so. run NULL: not supported. */
	struct driver_verb restart;
};

/* Give this process, and so the server's tools, the instance's environment; then open the driver. */
int driver_open(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* Set this process's LD_LIBRARY_PATH so that the directories of `list` inside the server's installation apply only to the
 * programs in bin_dir, and not to the host's programs that hooks and restic run. Without has_others, the other
 * directories are dropped, except for the first of the list. */
int driver_set_libraries(const struct driver_ctx *ctx, const char *list, bool has_others, struct err *e) MUST_USE;

/* The value of a variable in the instance's `environment`, borrowed; NULL if it has none. */
const char *driver_variable(const struct driver_ctx *ctx, const char *name);

/* Whether the fence_file exists. The guard may call this too. */
bool driver_is_fenced(const struct driver *d, const struct config_instance *inst);

/* The verb of an order; NULL for a type that no driver handles (the guard's own: stop, lease, report). Install and revert
 * are the same for all drivers, and have no `run`. */
const struct driver_verb *driver_verb_of(const struct driver *d, enum dbd_msg_type type);

/* "promote", for people; borrowed, static. */
const char *driver_verb_name(enum dbd_msg_type type);

/* <state_dir>/<name> into buf of DRIVER_PATH_SIZE. Returns buf. */
char *driver_path(const struct driver_ctx *ctx, const char *name, char *buf);

/* Log a line and record it as an event, at once and from any worker. rc other than ERR_OK makes it a warning. Events keep the
 * first 180 bytes. */
void driver_note(const struct driver_ctx *ctx, int rc, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* Report a fault unless the report already names a graver one. */
void driver_fault(struct dbd_report *r, enum dbd_fault fault, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* The same for the state of a replica's replication. */
void driver_replication(struct dbd_report *r, enum dbd_replication state, const char *format, ...)
        __attribute__((format(printf, 3, 4)));

/* ERR_REFUSED when the server runs, or one that somebody else has started: its files may not change under it. Waits a moment
 * for one that is ending. */
int driver_require_stopped(const struct driver_ctx *ctx, struct err *e) MUST_USE;

/* Signal the server, if it runs, and wait for its exit. ERR_TIMEOUT after limit_ms without progress. */
int driver_stop_server(struct driver_ctx *ctx, int signal, int limit_ms, struct err *e) MUST_USE;

#endif
