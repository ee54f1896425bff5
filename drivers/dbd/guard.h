/* The guard: keeps the database server's lease and is its parent. One epoll loop; nothing in it waits for a disk, a database or
 * another process while a server runs, because it must be able to stop a primary at the deadline whatever hangs. All that may
 * hang is done by up to four workers (work_msg.h), which it kills and replaces. Tasks and backups get a process of their own
 * (guard_task.c). Internal header of guard*.c. */
#ifndef DRIVERS_GUARD_H
#define DRIVERS_GUARD_H

#include "core/base/process.h"
#include "core/base/spawn.h"
#include "drivers/common/driver.h"
#include "drivers/common/epoch.h"
#include "drivers/common/work_msg.h"
#include "drivers/dbd/applier.h"
#include "drivers/dbd/failures.h"
#include "drivers/dbd/lease.h"
#include "drivers/dbd/local_check.h"
#include "drivers/host/disk_activity.h"

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#define GUARD_NEVER INT64_MAX

/* A worker process: the prober, the one that runs verbs, the keeper of what needs regular care, or the one that runs hooks. */
struct helper {
	const char *task; /* "probe", "verb", "upkeep" or "hook", as on its command line */
	struct spawned proc;
	int sock;     /* -1: not running */
	uint32_t seq; /* of the question it has not answered, 0: idle */
	uint32_t last_seq;
	int64_t until_ns;      /* when it is killed for not answering */
	int64_t restart_at_ns; /* not before, after it died */
	unsigned failures;     /* deaths since its last answer: it is restarted more and more slowly */
};

struct server {
	pid_t pid; /* 0: stopped, then phase says STOPPED */
	struct process process;
	int pidfd;               /* only wakes the loop */
	enum dbd_process phase;
	int64_t since_ns;        /* when it was started or found */
	bool is_fenced;          /* a fence is under way */
	bool is_hurried;         /* a shutdown that we did not order has been made a fast one */
	int64_t immediate_at_ns; /* the present stop becomes immediate, then SIGKILL */
	int64_t kill_at_ns;
	int64_t leftovers_at_ns; /* children of a dead server are being killed: look again then */
	int64_t suspend_again_ns;
	int exit_status; /* of the last one, as from waitpid; -1: unknown */
};

/* The verb in progress. */
struct pending {
	uint16_t type; /* 0: none */
	uint32_t seq;
	int64_t since_ns;
	int64_t until_ns;                  /* stop only; a worker's verbs are limited by its until_ns */
	int32_t grace_ms;                  /* stop only, as ordered */
	int64_t flush_ms;                  /* stop only: how long it may go without progress; 0: its deadline is fixed */
	bool is_waiting_probe;             /* stop only: the server has ended, its files are being read */
	bool is_waiting_hook;              /* stop only: the server is told when before_stop has ended */
	bool is_waiting_halt;              /* stop only: the driver's halt is under way */
	bool is_waiting_drain;             /* stop only: the same for its drain, which comes first */
	int32_t drain_ms;                  /* stop only, as ordered */
	char successor[DBD_NAME_SIZE];     /* stop only, as ordered */
	bool was_writable;                 /* promote only: may_write before it */
	bool is_interrupted;               /* by a stop command, which is no failure */
	int stall_ms;                      /* rewind, rebuild: how long it may go without progress; else 0 */
	uint64_t copied_bytes, copy_bytes; /* rebuild only, as in reports */
};

struct chore {
	bool is_due;
	int64_t at_ns;   /* not before */
	char error[192]; /* of the last attempt */
};

/* The hook that runs, or ran last, and what on_role_change was told last. */
struct hook_state {
	struct hook_call call;
	int64_t since_ns;
	enum dbd_role told_role;
	pid_t told_pid; /* the server that had it; 0: none */
	bool is_lost;   /* the role in the lease file is, and on_role_change has not finished hearing of it */
};

struct guard {
	const struct config *cfg;
	const struct config_instance *inst;
	const struct driver *driver;
	const char *config_path;
	char self[PATH_MAX];     /* this program */
	char real_dir[PATH_MAX]; /* data directory, for finding its processes */
	char obj[64];            /* "group main", for logs */
	char socket_path[108], task_path[108], backup_path[108];
	char unused_path[DRIVER_PATH_SIZE]; /* a mark: mha-dbd has not started a server here yet */
	bool is_unused;                     /* the mark is there */
	int64_t look_at_ns;                 /* for a server that somebody else has started */
	int64_t look_anyway_ns;             /* the same when the data directory has not changed */
	int64_t dir_changed_ns;             /* as seen last */
	char log_path[DRIVER_PATH_SIZE];
	uid_t control_uid; /* of the configured user */
	int epoll_fd, listen_fd, control_fd, signal_fd, lease_timer_fd, tick_fd;
	int task_listen_fd, backup_listen_fd;
	pid_t task_pid; /* 0: no task runs */
	int task_fd;    /* the connection of its worker */
	struct lease_file lease;
	struct server server;
	struct {
		pid_t pid;        /* 0: none runs */
		pid_t server_pid; /* that the tripwire is armed for; 0: there is no tripwire */
		int tripwire[2];
		int64_t start_at_ns; /* not before */
	} sentinel;
	struct helper prober, worker, keeper, hooker;
	struct hook_state hook;
	int64_t upkeep_at_ns;  /* not before */
	int64_t door_since_ns; /* the same for a new session at the server */
	int64_t disk_since_ns; /* a disk has owed an answer since, or will from then on; 0: none does */
	int64_t disk_ok_ns;    /* when it last answered */
	int64_t moved_ns;      /* when the server's position last changed */
	struct {
		bool has_answered; /* in this round */
		struct disk_devices devices; /* that owe the answer */
		struct disk_activity activity;
		int64_t sampled_ns, busy_ns; /* when that was last read, and when it last showed no stall */
	} disk;
	char upkeep_error[192]; /* as logged last */
	struct pending verb;
	struct dbd_report report; /* each source's last word; fill_report adds what changes with time */
	int64_t changed_ns;       /* when a probe found something new */
	int64_t progress_ns;      /* when long work of the server or the worker last advanced; 0: never */
	int64_t asked_at_ns;      /* when the last probe began */
	uint32_t probe_us;        /* what the last answered one took */
	int64_t probed_at_ns;     /* of the last probe that succeeded, 0: none since the server started */
	int64_t received_at_ns;   /* when its received_age was measured */
	int32_t received_age_ms;
	struct {
		int64_t seen_ns, sample_ns;
	} overload;
	int64_t next_probe_ns, next_report_ns;
	uint32_t report_now_seq; /* an unanswered REPORT_NOW, 0: none */
	int64_t report_now_until_ns;
	int64_t watch_until_ns; /* the end of streaming is expected */
	struct peer_list peers; /* as named last by the control process */
	bool has_peers;         /* it has named some since this guard started */
	struct chore chores[CHORE_COUNT];
	struct {
		pid_t pid; /* the server and role that the group's document was last applied for */
		enum dbd_role role;
		int64_t other_ns; /* since when they are others, 0: they are not */
	} configured;
	struct failures failures;
	struct applier applier;
	struct local_result local;
	unsigned stalls;      /* rewinds and rebuilds in a row that were ended for lack of progress */
	bool is_probe_stale;  /* a verb has ended since the last probe began */
	bool is_probe_final;  /* no process of the server has run since the last probe began */
	int64_t listen_at_ns; /* connections wait until then, or until the first probe is answered; GUARD_NEVER: accepting */
	struct work_msg run;  /* a start that waits for leftovers to go; run.type 0: none */
	int64_t run_until_ns;
	bool is_exiting;
	bool is_done;
};

/* guard.c */
int guard_run(const struct config *cfg, const char *config_path, const char *group) MUST_USE;
int guard_watch(struct guard *g, int fd, unsigned kind, struct err *e) MUST_USE;
enum guard_kind {
	GUARD_LISTEN,
	GUARD_TASK,
	GUARD_BACKUP,
	GUARD_CONTROL,
	GUARD_SIGNAL,
	GUARD_LEASE,
	GUARD_TICK,
	GUARD_SERVER,
	GUARD_PROBER,
	GUARD_WORKER,
	GUARD_KEEPER,
	GUARD_HOOKER
};

/* guard_server.c: the database server's process */
void server_adopt(struct guard *g, bool is_first); /* is_first: no order for this group has ever come to this host */
void server_run(struct guard *g, const struct work_msg *ask);
void server_stop(struct guard *g, int signal, int64_t immediate_at_ns, int64_t kill_at_ns);
/* A probe has found the server shutting down. */
void server_hurry_shutdown(struct guard *g);
bool server_is_primary(const struct guard *g);
/* Suspend or stop a primary whose lease has expired; else arm the timer for when it will. Call after every change of lease,
 * role or process. */
void server_check_lease(struct guard *g);
void server_on_pidfd(struct guard *g);
void server_signal_all(const struct guard *g, int sig);
void server_tick(struct guard *g, int64_t now_ns);
int64_t server_due_ns(const struct guard *g);

/* guard_suspend.c */
bool suspend_is_active(const struct guard *g);
bool suspend_is_possible(const struct guard *g);
void suspend_begin(struct guard *g, int64_t now_ns);
/* Keeps a suspended server suspended, or kills it if that is due. */
void suspend_enforce(struct guard *g, int64_t now_ns);
/* These two do nothing unless the server is suspended. Resuming also needs a valid lease. */
void suspend_resume(struct guard *g);
void suspend_kill(struct guard *g, const char *why);

/* guard_sentinel.c: start or end the sentinel, as the server's state requires */
void guard_sentinel_tick(struct guard *g, int64_t now_ns);

/* guard_helper.c: the workers */
void helper_init(struct helper *h, const char *task);
bool helper_is_up(const struct helper *h);
void helper_start(struct guard *g, struct helper *h);
void helper_kill(struct guard *g, struct helper *h, const char *why);
/* Send a question; false when the worker is gone or does not read (it is killed then). limit_ms 0: no answer is expected. */
bool helper_ask(struct guard *g, struct helper *h, struct work_msg *m, int limit_ms);
/* False if m does not answer the open question. Otherwise the worker is idle again. */
bool helper_take_answer(struct helper *h, const struct work_msg *m);
void helper_on_readable(struct guard *g, struct helper *h);
void helper_on_child(struct guard *g, pid_t pid, bool is_stopped);
void helper_tick(struct guard *g, int64_t now_ns);
int64_t helper_due_ns(const struct guard *g);

/* guard_chores.c */
void chores_tick(struct guard *g, int64_t now_ns);
void chores_on_done(struct guard *g, const struct work_msg *m);

/* guard_task.c */
void guard_task_on_child(struct guard *g, bool is_stopped);
/* Start a worker for a connection to the task socket (core/ipc/task_msg.h), in place of the previous one. */
void guard_task_accept(struct guard *g);
void guard_task_accept_backup(struct guard *g);
/* The worker cancels its statements and exits. Nothing waits for that. */
void guard_task_end(struct guard *g);

/* guard_upkeep.c: the keeper's work, and what its silence says about the disk */
void upkeep_tick(struct guard *g, int64_t now_ns);
void upkeep_on_disk_ok(struct guard *g, const struct work_msg *m);
void upkeep_on_door_ok(struct guard *g, const struct work_msg *m);
void upkeep_on_kept(struct guard *g, const struct work_msg *m);
/* How long the disk or new sessions, *ret_what, have not been answered; 0 while that means nothing yet. */
int64_t upkeep_hung_ms(const struct guard *g, int64_t now_ns, const char **ret_what);
/* Clears what the keeper has found on a server. Call while none runs. */
void upkeep_forget(struct guard *g);
/* Adds how long the disk has been waited for. */
void upkeep_fill_disk(const struct guard *g, int64_t now_ns, struct dbd_report *r);

/* guard_overload.c */
void overload_tick(struct guard *g, int64_t now_ns);
bool overload_is_recent(const struct guard *g, int64_t now_ns);
/* The age to report: it does not grow while the server is overloaded. */
int32_t overload_excuse(const struct guard *g, int64_t now_ns, int32_t probe_age_ms);

/* guard_progress.c */
enum work_watch guard_progress_watch(const struct guard *g);
void guard_progress_note(struct guard *g, enum work_watch advanced);

/* guard_hook.c */
bool hook_is_wanted(const struct guard *g); /* there are hooks that the guard sends out */
/* A primary is to stop in good order. True: hook_ended goes on with it. */
bool hook_before_stop(struct guard *g);
void hook_ended(struct guard *g, int rc, const char *text);
void hook_tick(struct guard *g);
/* Of an exiting guard: tells on_role_change that the role is lost, and returns whether that is still in progress. */
bool hook_delays_exit(struct guard *g);

/* guard_control.c: the control process */
/* Go on with the stop that is the verb in progress. */
void control_stop_server(struct guard *g, bool is_fast);
/* The driver's drain or halt has ended, or its worker has. */
void control_halted(struct guard *g, int rc, const char *text);
void control_note(struct guard *g, int rc, const char *text);
/* Record that `what` has failed, for the status and the events. cause "": the source works. */
void control_failure(struct guard *g, enum failure_source source, const char *what, const char *cause);
/* A connection of the control process' user; -1: none. */
int control_accept_from(struct guard *g, int listen_fd, pid_t *ret_pid);
void control_accept(struct guard *g);
void control_on_readable(struct guard *g);
void control_report(struct guard *g);
void control_verb_done(struct guard *g, int rc, const char *text);
void control_tick(struct guard *g, int64_t now_ns);
int64_t control_due_ns(const struct guard *g);

#endif
