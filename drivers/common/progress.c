#include "drivers/common/progress.h"

#include "core/base/log.h"
#include "core/base/process_stat.h"
#include "core/base/try.h"
#include "core/ipc/seqsock.h"
#include "drivers/common/work_msg.h"
#include "drivers/host/periodic.h"
#include "drivers/host/procs.h"

#include <dirent.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define EVERY_MS  1000
#define MIN_BYTES (64 << 10) /* more than an idle tool logs in minutes */

/* In one second: more than a program needs to wait and retry. */
#define WORK_BYTES  4096
#define WORK_CPU_MS 50

static struct {
	struct periodic reporter;
	uint64_t reported; /* bytes */
	atomic_bool is_assumed;
} progress;

struct sample {
	uint64_t bytes;
	int64_t cpu_ms;
	bool is_busy;
};

/* Without I/O counters a process counts as busy: a copy must not be ended because it cannot be observed. */
static void add_process(const char *dir, struct sample *s)
{
	char path[96], text[512];
	struct process_stat stat;

	snprintf(path, sizeof path, "%s/stat", dir);
	stat = process_stat_read(path);
	if (stat.state == 0 || stat.state == 'Z')
		return;
	s->cpu_ms += stat.cpu_ms + stat.children_cpu_ms;
	snprintf(path, sizeof path, "%s/io", dir);
	if (stat.state == 'R' || stat.state == 'D')
		s->is_busy = true;
	if (procs_read(path, text, sizeof text) == 0)
		s->is_busy = true;
	else
		s->bytes += procs_counter(text, "rchar: ") + procs_counter(text, "wchar: ");
}

/* The worker leads a session. Of the worker itself only the main thread counts, because this one reads all the time. */
static struct sample take_sample(void)
{
	AUTO(closedir_local) DIR *proc = opendir("/proc");
	struct sample s = {.is_busy = proc == NULL || progress.is_assumed};
	const struct dirent *entry;
	pid_t self = getpid();
	char dir[64];

	while (proc != NULL && (entry = readdir(proc)) != NULL) {
		pid_t pid = (pid_t)strtol(entry->d_name, NULL, 10);

		if (pid <= 0 || getsid(pid) != self)
			continue;
		snprintf(dir, sizeof dir, "/proc/%s%d", pid == self ? "self/task/" : "", (int)pid);
		add_process(dir, &s);
	}
	return s;
}

static void report(void)
{
	const struct work_msg m = {.type = WORK_PROGRESS};
	struct sample s = take_sample();

	/* The sum falls when a program exits. */
	if (!s.is_busy && s.bytes >= progress.reported && s.bytes - progress.reported < MIN_BYTES)
		return;
	progress.reported = s.bytes;
	if (seq_send(WORK_FD, &m, sizeof m, NULL) != ERR_OK)
		log_debug("progress", "could not report progress to the guard");
}

bool progress_has_worked(void)
{
	static struct sample last;
	struct sample before = last;

	last = take_sample();
	return progress.is_assumed || last.bytes >= before.bytes + WORK_BYTES || last.cpu_ms >= before.cpu_ms + WORK_CPU_MS;
}

int progress_start(struct err *e)
{
	progress.reported = 0;
	return periodic_start(&progress.reporter, EVERY_MS, report, e);
}

void progress_stop(void)
{
	periodic_stop(&progress.reporter);
}

void progress_assume(bool is_assumed)
{
	progress.is_assumed = is_assumed;
}
