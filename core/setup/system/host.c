#include "core/setup/system/host.h"

#include "core/base/tool.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RUN_LIMIT_MS 300000 /* a database server may take long to stop */

/* In a session of its own, so that Ctrl-C does not leave a service half stopped or half started. */
int host_run(const char *const *argv, struct buf *out, struct err *e)
{
	const char *full[HOST_ARGS_MAX + 4] = {"/usr/bin/env", NULL, "setsid"}, *path = getenv("PATH");
	const struct tool t = {.argv = full, .limit_ms = RUN_LIMIT_MS, .name = argv[0]};
	struct buf setting = {0};
	int rc;

	buf_printf(&setting, "PATH=%s:/usr/sbin:/usr/bin:/sbin:/bin", path != NULL && path[0] != '\0' ? path : "/usr/bin");
	full[1] = setting.data;
	for (size_t i = 0; i < HOST_ARGS_MAX && argv[i] != NULL; i++)
		full[i + 3] = argv[i];
	rc = tool_run(&t, out, e);
	buf_done(&setting);
	return rc;
}

int host_flush(const char *path, struct err *e)
{
	return HOST_RUN(e, "sync", "-f", path);
}

char *host_program(const char *name, char ret[PATH_MAX])
{
	ssize_t n = readlink("/proc/self/exe", ret, PATH_MAX - 1);
	const char *slash = n > 0 ? memrchr(ret, '/', (size_t)n) : NULL;
	size_t len = slash != NULL ? (size_t)(slash - ret) + 1 : 0;

	str_copy(ret + len, PATH_MAX - len, name);
	return ret;
}

bool host_has_systemd(void)
{
	return access("/run/systemd/system", F_OK) == 0;
}

/* The CPU flag covers x86 hosts without systemd. */
bool host_is_virtual_machine(void)
{
	return HOST_RUN(NULL, "systemd-detect-virt", "--vm", "--quiet") == ERR_OK ||
	       HOST_RUN(NULL, "grep", "-qw", "hypervisor", "/proc/cpuinfo") == ERR_OK;
}

bool host_is_empty(const char *dir, const char *except)
{
	DIR *d = opendir(dir);
	const struct dirent *entry;
	bool is_empty = true;

	if (d == NULL)
		return errno == ENOENT;
	while (is_empty && (entry = readdir(d)) != NULL)
		is_empty = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
		           strcmp(entry->d_name, "lost+found") == 0 || (except != NULL && strcmp(entry->d_name, except) == 0);
	closedir(d);
	return is_empty;
}

bool host_is_same_file(const char *a, const char *b)
{
	struct stat first, second;

	return a != NULL && b != NULL && stat(a, &first) == 0 && stat(b, &second) == 0 && first.st_dev == second.st_dev &&
	       first.st_ino == second.st_ino;
}
