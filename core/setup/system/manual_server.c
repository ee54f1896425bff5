#include "core/setup/system/manual_server.h"

#include "core/base/clock.h"
#include "core/base/process.h"
#include "core/base/spawn.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/setup/system/dialog.h"
#include "core/setup/system/host.h"
#include "core/setup/system/network.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_MS        100
#define START_LIMIT_MS 300000

static struct {
	struct spawn_opts start; /* argv NULL: there is no server */
	char program[PATH_MAX];
	struct process process;
	int stop_signal;
	uint16_t port;
} server;

/* The strings of /proc/PID/NAME, followed by NULL. */
static char **read_strings(pid_t pid, const char *name)
{
	char path[PATH_MAX], **list = mem_alloc(sizeof *list);
	AUTO(free_local) char *text = NULL;
	size_t count = 0, size = 0;

	snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
	AUTO(fclose_local) FILE *f = fopen(path, "re");

	if (f == NULL)
		return list;
	while (getdelim(&text, &size, '\0', f) > 1) {
		list = mem_resize((void *)list, (count + 2) * sizeof *list);
		list[count++] = mem_strdup(text);
		list[count] = NULL;
	}
	return list;
}

/* The server's user controls all of this. So root opens none of its paths, and gives it only to a process of that user. */
int manual_server_record(pid_t pid, const char *user, uint16_t port, int stop_signal, struct err *e)
{
	struct spawn_opts *o = &server.start;
	char path[PATH_MAX];
	struct stat st;

	if (!process_open(&server.process, pid))
		return err_sys(e, errno, "the server's process %d", (int)pid);
	server.port = port;
	server.stop_signal = stop_signal;
	*o = (struct spawn_opts){.argv = (const char *const *)read_strings(pid, "cmdline"), .user = user, .new_session = true};
	o->variables = read_strings(pid, "environ");
	if (o->argv[0] == NULL)
		return err_set(e, ERR_REFUSED, "the server's process %d has just exited: run this command again", (int)pid);
	snprintf(path, sizeof path, "/proc/%d/exe", (int)pid);
	if (o->argv[0][0] != '/' && readlink(path, server.program, sizeof server.program - 1) > 0)
		o->program = server.program;
	o->stdin_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
	o->stderr_fd = process_copy_fd(&server.process, STDERR_FILENO);
	if (o->stderr_fd >= 0 && (fstat(o->stderr_fd, &st) != 0 || !S_ISREG(st.st_mode))) {
		close(o->stderr_fd);
		o->stderr_fd = -1;
	}
	if (o->stderr_fd < 0)
		o->stderr_fd = o->stdin_fd;
	o->stdout_fd = o->stderr_fd;
	return ERR_OK;
}

static bool has_exited(void)
{
	return process_has_ended(&server.process, POLL_MS);
}

int manual_server_stop(int64_t timeout_ms, struct err *e)
{
	int64_t since_ms = clock_now_ms();

	if (server.start.argv == NULL || has_exited())
		return ERR_OK;
	dialog_say("stopping the existing server");
	if (process_signal(&server.process, server.stop_signal) != 0 && errno != ESRCH)
		return err_sys(e, errno, "could not stop the existing server");
	while (!has_exited())
		if (clock_now_ms() - since_ms > timeout_ms)
			return err_set(e, ERR_TIMEOUT, "the existing server is still shutting down");
	return ERR_OK;
}

/* The server gets none of our variables. It has changed to its data directory, so only PWD says what the relative paths in its
 * arguments mean. */
static int start(struct spawned *ret, struct err *e)
{
	struct spawn_opts o = server.start;
	char **own = environ, *none[] = {NULL};
	int rc;

	o.cwd = "/";
	for (char *const *v = o.variables; *v != NULL; v++) {
		o.variable_count++;
		if (strncmp(*v, "PWD=", strlen("PWD=")) == 0 &&
		    HOST_RUN(NULL, HOST_AS(o.user), "test", "-x", *v + strlen("PWD=")) == ERR_OK)
			o.cwd = *v + strlen("PWD=");
	}
	environ = none;
	rc = spawn_start(&o, ret, e);
	environ = own;
	return rc;
}

int manual_server_restart(struct err *e)
{
	int64_t until_ms = clock_now_ms() + START_LIMIT_MS;
	struct spawned child;
	int status = 0;

	if (server.start.argv == NULL || !has_exited())
		return ERR_OK;
	dialog_say("starting the existing server again");
	if (start(&child, e) != ERR_OK)
		return ERR_IO;
	close(child.pidfd);
	while (!network_is_port_used(server.port)) {
		waitpid(child.pid, &status, WNOHANG); /* one that becomes a daemon exits with 0 */
		if (status != 0 || clock_now_ms() > until_ms)
			return err_set(e, ERR_IO, "the existing server does not listen on port %u: see its log", server.port);
		usleep(POLL_MS * 1000);
	}
	return ERR_OK;
}
