#include "drivers/host/disk_work.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/host/procs.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>

#define EVERY_MS  500
#define MIN_BYTES 16384 /* more than a server logs about refused probes between two samples */
#define PATH_SIZE 96
#define TEXT_SIZE 4096

static const char *read_entry(const char *dir, const char *name, char text[TEXT_SIZE])
{
	char path[PATH_SIZE];

	snprintf(path, sizeof path, "%s/%s", dir, name);
	text[procs_read(path, text, TEXT_SIZE)] = '\0';
	return text;
}

/* Asynchronous I/O shows only in the counters of the block layer, and fsync in none. But a task that waits for a working disk
 * is woken again and again. */
static void add_task(const char *dir, const char *name_entry, const char *names, struct disk_work *sum)
{
	char text[TEXT_SIZE];

	if (fnmatch(names, read_entry(dir, name_entry, text), FNM_EXTMATCH) != 0)
		return;
	read_entry(dir, "io", text);
	sum->bytes += procs_counter(text, "rchar:") + procs_counter(text, "wchar:");
	sum->bytes += procs_counter(text, "\nread_bytes:") + procs_counter(text, "\nwrite_bytes:");
	if (strstr(read_entry(dir, "status", text), "\nState:\tD") != NULL)
		sum->waits += procs_counter(text, "\nvoluntary_ctxt_switches:");
}

static struct disk_work take_sample(pid_t server, const char *names)
{
	char path[PATH_SIZE], child[16];
	struct disk_work sum = {0};
	AUTO(globfree) glob_t threads = {};

	snprintf(path, sizeof path, "/proc/%d/task/*", (int)server);
	if (glob(path, GLOB_NOSORT, NULL, &threads) != 0)
		return sum;
	for (size_t i = 0; i < threads.gl_pathc; i++)
		add_task(threads.gl_pathv[i], "comm", names, &sum);
	snprintf(path, sizeof path, "/proc/%d/task/%d/children", (int)server, (int)server);
	AUTO(fclose_local) FILE *children = fopen(path, "re");
	if (children == NULL)
		return sum;
	while (fscanf(children, "%15s", child) == 1) {
		snprintf(path, sizeof path, "/proc/%s/task/%s", child, child);
		add_task(path, "cmdline", names, &sum);
	}
	return sum;
}

bool disk_work_has_advanced(struct disk_work *w, pid_t server, const char *names)
{
	const struct disk_work before = *w;
	int64_t now_ms = clock_now_ms();

	if (w->due_ms == 0) /* most steps are over by then, and cost no sample */
		w->due_ms = now_ms + EVERY_MS;
	if (names == NULL || now_ms < w->due_ms)
		return false;
	*w = take_sample(server, names);
	w->due_ms = now_ms + EVERY_MS;
	if (before.bytes == 0)
		return false;
	return w->bytes >= before.bytes + MIN_BYTES || (w->waits != 0 && w->waits != before.waits);
}

bool disk_work_await_exit(pid_t server, const char *names, int stall_ms)
{
	int64_t advanced_ms = clock_now_ms();
	struct disk_work work = {0};

	while (procs_is_alive(server, EVERY_MS)) {
		if (disk_work_has_advanced(&work, server, names))
			advanced_ms = clock_now_ms();
		if (clock_now_ms() - advanced_ms >= stall_ms)
			return false;
	}
	return true;
}
