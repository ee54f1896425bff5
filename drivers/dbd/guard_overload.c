/* Tells a server that is waiting for CPU time from one that hangs. A failover would only move the load to another host. */
#include "core/base/clock.h"
#include "core/base/process_stat.h"
#include "core/base/try.h"
#include "drivers/dbd/guard.h"

#include <glob.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#define MS              CLOCK_NS_PER_MS
#define THREADS_PER_CPU 4
#define SAMPLE_EVERY_MS 250
#define SLOW_PROBE_MS   750
#define EXCUSED_AGE_MS  1600 /* between the controller's LATE_PROBE_MS and STUCK_PROBE_MS */
#define LASTS_MS        30000

static int count_runnable(long pid, int enough)
{
	char pattern[64];
	AUTO(globfree) glob_t found = {};
	int count = 0;

	snprintf(pattern, sizeof pattern, "/proc/%ld/task/*/stat", pid);
	if (glob(pattern, GLOB_NOSORT, NULL, &found) != 0)
		return 0;
	for (size_t i = 0; i < found.gl_pathc && count < enough; i++)
		count += process_stat_read(found.gl_pathv[i]).state == 'R';
	return count;
}

/* Sessions are threads or child processes. */
static bool has_long_run_queue(pid_t pid)
{
	char path[64], child[16];
	cpu_set_t cpus;

	if (sched_getaffinity(pid, sizeof cpus, &cpus) != 0)
		return false;
	int missing = THREADS_PER_CPU * CPU_COUNT(&cpus);

	missing -= count_runnable(pid, missing);
	snprintf(path, sizeof path, "/proc/%d/task/%d/children", (int)pid, (int)pid);
	AUTO(fclose_local) FILE *children = fopen(path, "re");

	while (children != NULL && missing > 0 && fscanf(children, "%15s", child) == 1)
		missing -= count_runnable(strtol(child, NULL, 10), missing);
	return missing == 0;
}

void overload_tick(struct guard *g, int64_t now_ns)
{
	int64_t age_ms = (now_ns - g->probed_at_ns) / MS;

	if (g->probed_at_ns == 0 || age_ms < SLOW_PROBE_MS || age_ms > DRIVER_OVERLOAD_MS || now_ns < g->overload.sample_ns)
		return;
	g->overload.sample_ns = now_ns + SAMPLE_EVERY_MS * MS;
	if (!has_long_run_queue(g->server.pid))
		return;
	g->overload.seen_ns = now_ns;
	if (g->door_since_ns != 0)
		g->door_since_ns = now_ns;
}

bool overload_is_recent(const struct guard *g, int64_t now_ns)
{
	return g->overload.seen_ns != 0 && now_ns - g->overload.seen_ns < LASTS_MS * MS;
}

int32_t overload_excuse(const struct guard *g, int64_t now_ns, int32_t probe_age_ms)
{
	return (int32_t)MIN(probe_age_ms, EXCUSED_AGE_MS + (now_ns - g->overload.seen_ns) / MS);
}
