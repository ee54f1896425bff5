#include "core/setup/system/host.h"

#include "core/base/locate.h"
#include "core/base/tool.h"
#include "core/base/try.h"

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
	const char *full[HOST_ARGS_MAX + 4] = {"/usr/bin/env", "PATH=" LOCATE_SYSTEM_PATH, "setsid"};
	const struct tool t = {.argv = full, .limit_ms = RUN_LIMIT_MS, .name = argv[0]};

	for (size_t i = 0; i < HOST_ARGS_MAX && argv[i] != NULL; i++)
		full[i + 3] = argv[i];
	return tool_run(&t, out, e);
}

int host_flush(const char *path, struct err *e)
{
	return HOST_RUN(e, "sync", "-f", path);
}

char *host_program(const char *name, char ret[PATH_MAX])
{
	if (locate_sibling(name, ret, NULL) != ERR_OK)
		ret[0] = '\0';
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
	AUTO(closedir_local) DIR *d = opendir(dir);
	const struct dirent *entry;
	bool is_empty = true;

	if (d == NULL)
		return errno == ENOENT;
	while (is_empty && (entry = readdir(d)) != NULL)
		is_empty = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
		           strcmp(entry->d_name, "lost+found") == 0 || (except != NULL && strcmp(entry->d_name, except) == 0);
	return is_empty;
}

bool host_is_same_file(const char *a, const char *b)
{
	struct stat first, second;

	return a != NULL && b != NULL && stat(a, &first) == 0 && stat(b, &second) == 0 && first.st_dev == second.st_dev &&
	       first.st_ino == second.st_ino;
}
