/* What the kernel says a process is doing, to tell one that hangs from one that waits for a disk or for the CPU. */
#ifndef RUN_PROCESS_STATE_H
#define RUN_PROCESS_STATE_H

#include <stdint.h>
#include <sys/types.h>

/* Of all its threads, the last of these that applies. */
enum process_activity {
	PROCESS_UNKNOWN,   /* /proc does not say */
	PROCESS_SLEEPING,  /* also in a frozen cgroup */
	PROCESS_RUNNABLE,  /* running, or waiting for a CPU */
	PROCESS_DISK_WAIT, /* uninterruptible sleep */
	PROCESS_STOPPED    /* by a signal or a debugger */
};

struct process_state {
	enum process_activity activity;
	int64_t cpu_ms; /* used by its current threads so far */
};

struct process_state process_state_read(pid_t pid);

#endif
