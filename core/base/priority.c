#include "core/base/priority.h"

#include <sched.h>
#include <stdint.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NICE               (-10)
#define NICE_LIMIT         (20 - NICE) /* RLIMIT_NICE's scale */
#define SLICE_NS           500000      /* since Linux 6.12, a thread with a shorter slice runs sooner after it wakes */
#define FLAG_RESET_ON_FORK 1

/* The first version of struct sched_attr, which glibc before 2.41 lacks. */
struct schedule {
	uint32_t size, policy;
	uint64_t flags;
	int32_t nice;
	uint32_t priority;
	uint64_t runtime_ns, deadline_ns, period_ns;
};

void priority_permit(void)
{
	struct rlimit limit;

	if (getpriority(PRIO_PROCESS, 0) == 0)
		(void)setpriority(PRIO_PROCESS, 0, NICE);
	if (getrlimit(RLIMIT_NICE, &limit) != 0 || limit.rlim_cur >= NICE_LIMIT)
		return;
	limit.rlim_cur = NICE_LIMIT;
	limit.rlim_max = limit.rlim_max > NICE_LIMIT ? limit.rlim_max : NICE_LIMIT;
	(void)setrlimit(RLIMIT_NICE, &limit);
}

void priority_lower(void)
{
	if (getpriority(PRIO_PROCESS, 0) == NICE)
		(void)setpriority(PRIO_PROCESS, 0, 0);
}

/* Not sched_setscheduler: systemd's RestrictRealtime= refuses it with the reset-on-fork flag. */
void priority_raise(void)
{
	struct schedule s = {0};

	if (syscall(SYS_sched_getattr, 0, &s, sizeof s, 0) != 0 || s.policy != SCHED_OTHER || (s.nice != 0 && s.nice != NICE))
		return;
	s = (struct schedule){.size = sizeof s, .flags = FLAG_RESET_ON_FORK, .nice = NICE, .runtime_ns = SLICE_NS};
	if (syscall(SYS_sched_setattr, 0, &s, 0) == 0)
		return;
	s.nice = 0; /* the slice needs no privilege */
	(void)syscall(SYS_sched_setattr, 0, &s, 0);
}

void priority_forbid(void)
{
	(void)setrlimit(RLIMIT_NICE, &(struct rlimit){0, 0});
}
