#include "core/host/system/process_state.h"

#include "core/base/process_stat.h"
#include "core/base/try.h"

#include <dirent.h>
#include <stdio.h>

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

struct process_state process_state_read(pid_t pid)
{
	struct process_state all = {0};
	const struct dirent *entry;
	char path[300];

	snprintf(path, sizeof path, "/proc/%d/task", (int)pid);
	AUTO(closedir_local) DIR *tasks = opendir(path);

	if (tasks == NULL)
		return all;
	while ((entry = readdir(tasks)) != NULL) {
		struct process_stat thread;

		if (entry->d_name[0] == '.')
			continue;
		snprintf(path, sizeof path, "/proc/%d/task/%s/stat", (int)pid, entry->d_name);
		thread = process_stat_read(path);
		if (thread.state != 0 && activity_of(thread.state) > all.activity)
			all.activity = activity_of(thread.state);
		all.cpu_ms += thread.cpu_ms;
	}
	return all;
}
