/* Keeps a sentinel running beside every server that may write. The two processes also share the tripwire, a socket pair that
 * carries no data. If both die, the kernel closes it and sends the server its signal for an immediate stop. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/dbd/guard.h"
#include "drivers/dbd/sentinel.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#define RESTART_AFTER_MS 1000

/* Both ends, because the kernel signals for whichever it closes last. */
static int arm_tripwire(struct guard *g, struct err *e)
{
	int *fds = g->sentinel.tripwire;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) != 0)
		return err_sys(e, errno, "socketpair");
	for (int i = 0; i < 2; i++) {
		if (fcntl(fds[i], F_SETOWN, g->server.pid) == 0 && fcntl(fds[i], F_SETSIG, g->driver->immediate_signal) == 0 &&
		    fcntl(fds[i], F_SETFL, O_ASYNC) == 0)
			continue;
		err_sys(e, errno, "request a signal for the server");
		sentinel_disarm(fds);
		close(fds[0]);
		close(fds[1]);
		return (int)e->code;
	}
	g->sentinel.server_pid = g->server.pid;
	return ERR_OK;
}

/* A new serial number dismisses the sentinel of an earlier guard. */
static int spawn_sentinel(struct guard *g, struct err *e)
{
	char server[16], serial[16];
	const char *argv[SENTINEL_ARGS + 1] = {SENTINEL_NAME,
	                                       [SENTINEL_ARG_GROUP] = g->inst->group,
	                                       [SENTINEL_ARG_ENGINE] = g->inst->engine,
	                                       [SENTINEL_ARG_DATA_DIR] = g->real_dir,
	                                       [SENTINEL_ARG_SERVER] = server,
	                                       [SENTINEL_ARG_SERIAL] = serial};
	struct spawn_opts o = SPAWN_INIT;
	struct spawned proc;

	if (g->sentinel.server_pid == 0)
		TRY(arm_tripwire(g, e));
	snprintf(server, sizeof server, "%d", (int)g->server.pid);
	snprintf(serial, sizeof serial, "%u", (unsigned)++g->lease.map->sentinel_serial);
	o.argv = argv;
	o.program = "/proc/self/exe";
	o.cwd = "/";
	o.keep_fds[0] = g->lease.unlocked_fd;
	o.keep_fds[1] = g->sentinel.tripwire[0];
	o.keep_fds[2] = g->sentinel.tripwire[1];
	o.keep_fd_count = 3;
	o.new_session = true;
	TRY(spawn_start(&o, &proc, e));
	close(proc.pidfd);
	g->sentinel.pid = proc.pid;
	return ERR_OK;
}

static void dismiss(struct guard *g)
{
	if (g->sentinel.pid != 0)
		kill(g->sentinel.pid, SIGKILL);
	sentinel_disarm(g->sentinel.tripwire);
	close(g->sentinel.tripwire[0]);
	close(g->sentinel.tripwire[1]);
	g->sentinel = (typeof(g->sentinel)){};
}

void guard_sentinel_tick(struct guard *g, int64_t now_ns)
{
	pid_t primary = g->lease.map->may_write != 0 ? g->server.pid : 0;
	struct err e = ERR_INIT;

	if (g->sentinel.server_pid != 0 && g->sentinel.server_pid != primary)
		dismiss(g);
	if (primary == 0 || g->sentinel.pid != 0 || now_ns < g->sentinel.start_at_ns)
		return;
	g->sentinel.start_at_ns = now_ns + RESTART_AFTER_MS * CLOCK_NS_PER_MS;
	if (spawn_sentinel(g, &e) != ERR_OK)
		log_error(g->obj, "could not start " SENTINEL_NAME ": %s -> retrying", e.text);
}
