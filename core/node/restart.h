/* Have a child of this node replaced that does not answer (core/ipc/restart_msg.h). */
#ifndef RUN_RESTART_H
#define RUN_RESTART_H

#include "core/ipc/restart_msg.h"

#include <stdbool.h>
#include <sys/types.h>

/* At the start of the control process: take over the descriptor that the parent has left open, if it has. */
void restart_open(void);

/* name as in struct restart_msg. Without a parent to ask the process is killed from here, if it may be. */
void restart_ask(const char *name, pid_t pid, const char *why);

/* Takes the supervisor's next report of a failed child. False: there is none. */
bool restart_next_exit(struct exit_msg *ret);

/* The level of this host's logs, of all programs: "debug", "info", "warn", "error". False: the supervisor does not hear. */
bool restart_set_log_level(const char *level);

/* Have a group's mha-dbd started or terminated. engine: an entry of `engines`, or "" for the group's entry of `instances`.
 * There is no answer, so repeat the request until it has worked. */
void restart_run_dbd(const char *group, const char *engine);
void restart_end_dbd(const char *group);

/* Have a backup worker started on the socket, which is borrowed. uid: in decimal, or "" for this process's user. */
bool restart_run_task(const char *uid, int fd);

#endif
