/* The parent process of a node: starts the other processes with the right users and capabilities, restarts the
 * dead, stops all in order. It holds privileges, so it reads nothing but the configuration. */
#ifndef RUN_SUPERVISE_H
#define RUN_SUPERVISE_H

#include "core/config/config.h"
#include "core/base/err.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define SUPERVISE_NAME_SIZE    48
#define SUPERVISE_MAX_ARGS     8
#define SUPERVISE_MAX_CHILDREN (CONFIG_INSTANCES_MAX + 3)

struct child {
	char name[SUPERVISE_NAME_SIZE]; /* "control", "stored", "dbd main", "vipd" */
	char *argv[SUPERVISE_MAX_ARGS];
	const char *user; /* borrowed; NULL: as the caller */
	uint64_t ambient_caps;
	bool is_server;  /* mha-dbd: started by the launcher thread */
	bool is_asking;  /* the control process: gets control_fd, and is never restarted on request */
	bool stops_last; /* the store: the others need it to say goodbye */
	pid_t pid;       /* 0: not running */
	int64_t started_ms;
	int64_t restart_ms;    /* when to start it again */
	unsigned quick_deaths; /* in a row */
	unsigned failures;     /* as in struct exit_msg */
	int error_fd;          /* core/base/last_error.h; valid while pid is not 0 */
	bool is_killed;        /* because it did not respond */
	bool is_unwanted;      /* its group was removed: it is not restarted */
};

struct supervisor {
	const struct config *config;
	const char *bin_dir, *config_path; /* borrowed */
	struct child children[SUPERVISE_MAX_CHILDREN];
	unsigned count;
	int ask_fd, control_fd; /* the two ends of the socketpair with the control process (core/ipc/restart_msg.h) */
	int signal_fd;
	bool is_stopping;
	bool is_terminating; /* a signal has told the node to stop */
};

/* List the children; bin_dir holds the programs, config_path is passed on. Nothing is started. */
int supervise_plan(struct supervisor *s, const struct config *c, const char *bin_dir, const char *config_path,
                   struct err *e) MUST_USE;
void supervise_done(struct supervisor *s);
bool supervise_has_vipd_caps(void); /* mha-vipd can run; else a node does without */

/* Run until SIGTERM, SIGINT or SIGHUP; returns the exit code. Restarts all children if run_dir is emptied. */
int supervise_run(struct supervisor *s);

/* How long a child that has just died waits: 0 the first time, then 20 ms doubling to 5 s. */
int64_t supervise_backoff_ms(unsigned quick_deaths);

/* supervise_dirs.c: run_dir and state_dir with owners and modes; the lock of the run_dir (*ret_fd: held until closed). */
int supervise_make_dirs(const struct config *c, struct err *e) MUST_USE;
/* Those of one group; possible after privileges_reduce if node.yaml has engines. */
int supervise_make_group_dirs(const struct config *c, const char *group, const char *os_user, struct err *e) MUST_USE;
int supervise_find_users(const struct config *c, struct err *e) MUST_USE; /* all that the configuration names exist */
int supervise_lock(const struct config *c, int *ret_fd, struct err *e) MUST_USE;
bool supervise_is_run_dir_emptied(const struct config *c); /* the lock file is missing */
/* Create the supervisor's files again. Closes and replaces *lock_fd, which may be -1. Needs only CAP_SETUID. */
int supervise_refill_run_dir(const struct config *c, int *lock_fd, struct err *e) MUST_USE;

#endif
