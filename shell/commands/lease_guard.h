/* A process that runs a command in a session of its own, and ends its process group in time. It needs nothing from mha-shell
 * but extensions of that time, so it also acts while mha-shell is stopped or blocked. */
#ifndef SHELL_LEASE_GUARD_H
#define SHELL_LEASE_GUARD_H

#include "core/base/err.h"

#include <stdint.h>
#include <sys/types.h>

/* When the group gets SIGTERM and SIGKILL; CLOCK_BOOTTIME. */
struct guard_limits {
	int64_t term_ms, kill_ms;
};

struct guard_outcome {
	int exit_code;   /* as a shell reports it: 128 + a signal, 126 or 127 if it could not be started */
	bool is_overdue; /* it was still running at term_ms */
};

struct lease_guard {
	pid_t pid;
	int fd; /* readable: the command has ended */
	int fuse_fd;
};

/* argv[0] is looked for in PATH. Until lease_guard_finish, the signals that ask this process to exit go to the command. */
[[nodiscard]] int lease_guard_start(struct lease_guard *g, char *const *argv, struct guard_limits limits, struct err *e);

/* No effect once term_ms has passed. */
void lease_guard_set_limits(const struct lease_guard *g, struct guard_limits limits);

/* Waits until no process of the group is left. ERR_IO: the guard was killed, and the group with it. */
[[nodiscard]] int lease_guard_finish(struct lease_guard *g, struct guard_outcome *ret, struct err *e);

#endif
