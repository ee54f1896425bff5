#include "drivers/host/procs.h"

#include "core/base/process.h"
#include "core/base/process_stat.h"
#include "core/base/str.h"
#include "core/base/try.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DELETED                                                                                                                \
	" (deleted)" /* what the kernel appends after an upgrade replaced the program, or the directory was renamed away */

static bool read_link(pid_t pid, const char *name, char *buf, size_t cap)
{
	char path[64];
	size_t tail = strlen(DELETED);
	ssize_t n;

	snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
	n = readlink(path, buf, cap - 1);
	if (n <= 0)
		return false;
	buf[n] = '\0';
	if ((size_t)n > tail && strcmp(buf + (size_t)n - tail, DELETED) == 0)
		buf[(size_t)n - tail] = '\0';
	return true;
}

/* program may hold several names, with a slash between them. */
static bool is_named(const char *name, const char *program)
{
	size_t len;

	for (; *program != '\0'; program += len + (program[len] == '/')) {
		len = strcspn(program, "/");
		if (strncmp(name, program, len) == 0 && name[len] == '\0')
			return true;
	}
	return false;
}

/* In another mount namespace the same path may be another directory: a container's. Not always: each start of a service may
 * make one. Only there the directories themselves are compared, which may have to wait for a file server. */
static bool is_same_dir(pid_t pid, const char *real_dir)
{
	char own[64], other[64], path[64];
	struct stat here, there;

	if (read_link(getpid(), "ns/mnt", own, sizeof own) && read_link(pid, "ns/mnt", other, sizeof other) &&
	    strcmp(own, other) == 0)
		return true;
	snprintf(path, sizeof path, "/proc/%d/cwd", (int)pid);
	return stat(real_dir, &here) == 0 && stat(path, &there) == 0 && here.st_dev == there.st_dev &&
	       here.st_ino == there.st_ino;
}

static bool matches(pid_t pid, const char *real_dir, const char *program)
{
	char cwd[PATH_MAX], exe[PATH_MAX];
	const char *base;

	if (!read_link(pid, "cwd", cwd, sizeof cwd) || strcmp(cwd, real_dir) != 0 || !read_link(pid, "exe", exe, sizeof exe))
		return false;
	base = strrchr(exe, '/');
	return base != NULL && is_named(base + 1, program) && is_same_dir(pid, real_dir);
}

char *procs_real_dir(const char *data_dir, char *buf)
{
	if (realpath(data_dir, buf) == NULL)
		str_copy(buf, PATH_MAX, data_dir);
	return buf;
}

bool procs_is_server(pid_t pid, const char *real_dir, const char *program)
{
	return pid > 0 && matches(pid, real_dir, program);
}

size_t procs_read(const char *path, char *buf, size_t size)
{
	AUTO(fclose_local) FILE *f = fopen(path, "re");
	size_t len = f != NULL ? fread(buf, 1, size - 1, f) : 0;

	buf[len] = '\0';
	return len;
}

uint64_t procs_counter(const char *text, const char *name)
{
	const char *at = strstr(text, name);

	return at != NULL ? strtoull(at + strlen(name), NULL, 10) : 0;
}

bool procs_is_below(pid_t pid, pid_t ancestor)
{
	while (pid > 0 && pid != ancestor)
		pid = process_stat_of(pid).parent;
	return pid == ancestor;
}

static pid_t next_pid(DIR *proc)
{
	struct dirent *d;

	while ((d = readdir(proc)) != NULL)
		if (isdigit((unsigned char)d->d_name[0]))
			return (pid_t)atoi(d->d_name);
	return 0;
}

pid_t procs_find_main(const char *real_dir, const char *program)
{
	AUTO(closedir_local) DIR *proc = opendir("/proc");

	if (proc == NULL)
		return 0;
	for (pid_t pid; (pid = next_pid(proc)) > 0;)
		if (matches(pid, real_dir, program) && !matches(process_stat_of(pid).parent, real_dir, program))
			return pid;
	return 0;
}

/* Through a handle that is checked after it was opened: the number may have passed to a stranger meanwhile. */
static bool signal_one(pid_t pid, const char *real_dir, const char *program, int sig)
{
	AUTO(process_close) struct process p = {};

	if (!process_open(&p, pid) || !matches(pid, real_dir, program))
		return false;
	if (sig != 0)
		process_signal(&p, sig);
	return true;
}

size_t procs_signal(const char *real_dir, const char *program, int sig, pid_t except)
{
	size_t count = 0;
	AUTO(closedir_local) DIR *proc = opendir("/proc");
	pid_t pid;

	if (proc == NULL)
		return 0;
	while ((pid = next_pid(proc)) > 0)
		if (pid != except && matches(pid, real_dir, program) && signal_one(pid, real_dir, program, sig))
			count++;
	return count;
}

/* Who holds the lock of a file, 0: nobody, -1: somebody in another namespace, whose number says nothing here. */
static pid_t locker_of(const char *path)
{
	struct flock l = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
	AUTO(close_local) int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0 || fcntl(fd, F_GETLK, &l) != 0 || l.l_type == F_UNLCK)
		return 0;
	return l.l_pid > 0 ? l.l_pid : -1;
}

/* MariaDB's program may have been started by its old name. */
static bool is_called(pid_t pid, const char *program)
{
	char path[64], name[32];

	snprintf(path, sizeof path, "/proc/%d/comm", (int)pid);
	procs_read(path, name, sizeof name);
	name[strcspn(name, "\n")] = '\0';
	return is_named(name, program) || is_named(name, "mysqld");
}

pid_t procs_find_locker(const char *real_dir, const char *program)
{
	static const char *const files[] = {"ibdata1", "aria_log_control"};
	char path[PATH_MAX + 32];
	pid_t pid = 0;
	size_t i;

	for (i = 0; pid == 0 && i < sizeof files / sizeof files[0]; i++) {
		snprintf(path, sizeof path, "%s/%s", real_dir, files[i]);
		pid = locker_of(path);
	}
	return program == NULL || (pid > 0 && is_called(pid, program)) ? pid : 0;
}

bool procs_kill_locker(const char *real_dir, const char *program)
{
	pid_t pid = procs_find_locker(real_dir, program);
	AUTO(process_close) struct process p = {};

	if (!process_open(&p, pid) || procs_find_locker(real_dir, program) != pid)
		return false;
	return process_signal(&p, SIGKILL) == 0;
}

static bool says(pid_t pid, const char *text, char *ret, size_t size)
{
	char path[64], line[512];
	const char *at;

	snprintf(path, sizeof path, "/proc/%d/cmdline", (int)pid);
	procs_read(path, line, sizeof line);
	at = strstr(line, text);
	if (at != NULL)
		str_copy(ret, size, at + strlen(text));
	return at != NULL;
}

pid_t procs_find_child(pid_t parent, const char *text, char *ret, size_t size)
{
	AUTO(closedir_local) DIR *proc = opendir("/proc");

	if (proc == NULL)
		return 0;
	for (pid_t pid; (pid = next_pid(proc)) > 0;)
		if (process_stat_of(pid).parent == parent && says(pid, text, ret, size))
			return pid;
	return 0;
}

static size_t kill_others(pid_t self)
{
	AUTO(closedir_local) DIR *proc = opendir("/proc");
	size_t count = 0;
	pid_t pid;

	if (proc == NULL)
		return 0;
	while ((pid = next_pid(proc)) > 0)
		if (pid != self && process_stat_of(pid).group == self && kill(pid, SIGKILL) == 0)
			count++;
	return count;
}

void procs_kill_group(void)
{
	pid_t self = getpid();
	int tries = 200; /* one that hangs in the kernel is not waited for any longer */

	while (getpgrp() == self && kill_others(self) > 0 && --tries > 0)
		usleep(5000);
}

void procs_reset_oom_score(pid_t pid)
{
	char path[48];

	snprintf(path, sizeof path, "/proc/%d/oom_score_adj", (int)pid);
	AUTO(close_local) int fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd < 0)
		return;
	(void)!write(fd, "0", 1);
}

bool procs_is_alive(pid_t pid, int wait_ms)
{
	AUTO(process_close) struct process p = {};

	return process_open(&p, pid) && !process_has_ended(&p, wait_ms);
}

int procs_start_scratch(const char *const *argv, const char *log_path, struct spawned *ret, struct err *e)
{
	AUTO(close_local) int log_fd = open(log_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	struct spawn_opts o = SPAWN_INIT;

	if (log_fd < 0)
		return err_sys(e, errno, "create \"%s\"", log_path);
	o.argv = argv;
	o.cwd = "/";
	o.parent_death_signal = SIGKILL;
	o.stdout_fd = o.stderr_fd = log_fd;
	return spawn_start(&o, ret, e);
}
