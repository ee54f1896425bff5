#include "tests/disk/io_fault.h"

#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define SITE_FRAMES 4 /* enough to get past the wrappers of dqlite and libuv */
#define SITE_CAP    64
#define STACK_CAP   16
#define TRACE_CAP   8192

/* injector.py has the same layout. A site reads "CALL NEEDS OFFSET...". */
struct plan {
	char site[SITE_CAP];
	int64_t error, duration_ns;
	_Atomic int64_t countdown; /* operations at the site until the fault begins */
	_Atomic int64_t ends_ns;   /* CLOCK_MONOTONIC; 0 until it has begun */
	_Atomic int64_t count;
	char trace[TRACE_CAP][SITE_CAP];
};

extern const char program_start[] __asm__("__executable_start");
extern const char etext[];

static struct plan *plan;
static const char *root;

__attribute__((constructor)) static void map_plan(void)
{
	const char *path = getenv("IO_FAULT_PLAN");
	void *frame;
	int fd;

	if (path == NULL)
		return;
	fd = open(path, O_RDWR | O_CLOEXEC);
	plan = mmap(NULL, sizeof *plan, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (plan == MAP_FAILED)
		abort();
	close(fd);
	backtrace(&frame, 1); /* the first call loads the unwinder */
	root = getenv("IO_FAULT_ROOT");
}

bool io_fault_covers(const char *path)
{
	return root != NULL && strncmp(path, root, strlen(root)) == 0;
}

bool io_fault_is_own_code(const void *address)
{
	return (uintptr_t)address >= (uintptr_t)program_start && (uintptr_t)address < (uintptr_t)etext;
}

static void name_site(const char *call, int needs, const void *caller, char *ret)
{
	void *stack[STACK_CAP];
	int depth = backtrace(stack, STACK_CAP), i = 0;
	int used = snprintf(ret, SITE_CAP, "%s %d", call, needs);

	while (i < depth && stack[i] != caller)
		i++;
	for (int frames = 0; i < depth && frames < SITE_FRAMES; i++) {
		if (!io_fault_is_own_code(stack[i]))
			continue;
		used += snprintf(ret + used, SITE_CAP - used, " %tx", (const char *)stack[i] - program_start - 1);
		frames++;
	}
}

static bool can_fail(int needs)
{
	if (plan->error == ENOSPC)
		return (needs & NEEDS_SPACE) != 0;
	if (plan->error == EMFILE)
		return (needs & NEEDS_DESCRIPTOR) != 0;
	return true;
}

bool io_fault_strikes(const char *call, int needs, const void *caller)
{
	char site[SITE_CAP] = "";
	struct timespec now;
	int64_t now_ns, number;

	if (plan == NULL)
		return false;
	name_site(call, needs, caller, site);
	number = plan->count++;
	if (number < TRACE_CAP)
		memcpy(plan->trace[number], site, SITE_CAP);
	clock_gettime(CLOCK_MONOTONIC, &now);
	now_ns = (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
	if (plan->countdown > 0 && strcmp(site, plan->site) == 0 && --plan->countdown == 0)
		plan->ends_ns = now_ns + plan->duration_ns;
	else if (plan->duration_ns == 0 || now_ns >= plan->ends_ns || !can_fail(needs))
		return false;
	dprintf(STDERR_FILENO, "injected: %s\n", site);
	errno = (int)plan->error;
	return true;
}
