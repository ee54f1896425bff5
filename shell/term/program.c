#include "shell/term/program.h"

#include "core/base/spawn.h"
#include "core/base/str.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define ARGS_MAX 8

int program_find(const char *name, char *buf, size_t size, struct err *e)
{
	ssize_t n = readlink("/proc/self/exe", buf, size - 16);
	char *slash;

	if (n < 0)
		return err_set(e, ERR_IO, "could not read /proc/self/exe");
	buf[n] = '\0';
	slash = strrchr(buf, '/');
	str_copy(slash + 1, size - (size_t)(slash + 1 - buf), name);
	return ERR_OK;
}

int program_run(const char *const *argv, int *ret_exit, struct err *e)
{
	const char *args[ARGS_MAX] = {NULL};
	struct spawn_opts s = SPAWN_INIT;
	struct spawned child;
	char path[PATH_MAX];
	int rc, i, status = 0;

	rc = program_find(argv[0], path, sizeof path, e);
	for (i = 1; argv[i] != NULL && i < ARGS_MAX - 1; i++)
		args[i] = argv[i];
	args[0] = path;
	s.argv = args;
	fflush(stdout);
	if (rc == ERR_OK)
		rc = spawn_start(&s, &child, e);
	if (rc != ERR_OK)
		return rc;
	if (waitpid(child.pid, &status, 0) != child.pid || !WIFEXITED(status))
		rc = err_set(e, ERR_IO, "%s did not exit normally", argv[0]);
	else
		*ret_exit = WEXITSTATUS(status);
	close(child.pidfd);
	return rc;
}
