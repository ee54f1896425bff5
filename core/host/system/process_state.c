#include "core/host/system/process_state.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FIELDS_BEFORE_UTIME 11 /* counted from the state; see proc_pid_stat(5) */

static enum process_activity activity_of(char letter)
{
	switch (letter) {
	case 'R':
		return PROCESS_RUNNABLE;
	case 'D':
		return PROCESS_DISK_WAIT;
	case 'T':
	case 't':
		return PROCESS_STOPPED;
	default:
		return PROCESS_SLEEPING;
	}
}

static struct process_state read_thread(int tasks_fd, const char *tid)
{
	struct process_state s = {0};
	char path[300], text[512], *at;
	int64_t ticks;
	ssize_t n;
	int fd;

	snprintf(path, sizeof path, "%s/stat", tid);
	fd = openat(tasks_fd, path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return s;
	n = read(fd, text, sizeof text - 1);
	close(fd);
	text[n > 0 ? n : 0] = '\0';
	at = strrchr(text, ')'); /* the name before it may contain anything */
	if (at == NULL || strlen(at) < 3)
		return s;
	s.activity = activity_of(at[2]);
	for (int i = 0; at != NULL && i <= FIELDS_BEFORE_UTIME; i++)
		at = strchr(at + 1, ' ');
	if (at == NULL)
		return s;
	ticks = strtoll(at, &at, 10);
	ticks += strtoll(at, NULL, 10);
	s.cpu_ms = ticks * 1000 / sysconf(_SC_CLK_TCK);
	return s;
}

struct process_state process_state_read(pid_t pid)
{
	struct process_state all = {0};
	const struct dirent *entry;
	char path[32];
	DIR *tasks;

	snprintf(path, sizeof path, "/proc/%d/task", (int)pid);
	tasks = opendir(path);
	if (tasks == NULL)
		return all;
	while ((entry = readdir(tasks)) != NULL) {
		struct process_state one;

		if (entry->d_name[0] == '.')
			continue;
		one = read_thread(dirfd(tasks), entry->d_name);
		if (one.activity > all.activity)
			all.activity = one.activity;
		all.cpu_ms += one.cpu_ms;
	}
	closedir(tasks);
	return all;
}
