/* The worker of a task (core/ipc/task_msg.h). It talks to the control process directly, so no operation ever waits for it. */
#include "drivers/dbd/guard.h"

#include "core/base/log.h"

#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

void guard_task_end(struct guard *g)
{
	if (g->task_pid == 0)
		return;
	shutdown(g->task_fd, SHUT_RDWR);
	close(g->task_fd);
	g->task_pid = 0;
}

/* 0: it failed. */
static pid_t start_worker(struct guard *g, const char *kind, int fd)
{
	const char *argv[] = {g->self, "--worker", kind, "--config", g->config_path, "--group", g->inst->group, NULL};
	struct spawn_opts o = SPAWN_INIT;
	struct err e = ERR_INIT;
	struct spawned worker;

	o.argv = argv;
	o.program = "/proc/self/exe";
	o.keep_fds[o.keep_fd_count++] = fd;
	o.parent_death_signal = SIGKILL;
	o.new_session = true;
	if (spawn_start(&o, &worker, &e) != ERR_OK) {
		log_error(g->obj, "could not start worker \"%s\": %s", kind, e.text);
		return 0;
	}
	close(worker.pidfd);
	return worker.pid;
}

void guard_task_accept(struct guard *g)
{
	pid_t peer;
	int fd = control_accept_from(g, g->task_listen_fd, &peer);

	if (fd < 0)
		return;
	guard_task_end(g);
	g->task_fd = fd;
	g->task_pid = start_worker(g, "task", fd);
	if (g->task_pid == 0)
		guard_task_end(g);
}

void guard_task_accept_backup(struct guard *g)
{
	pid_t peer;
	int fd = control_accept_from(g, g->backup_listen_fd, &peer);

	if (fd < 0)
		return;
	start_worker(g, "backup", fd);
	close(fd);
}

void guard_task_on_child(struct guard *g, bool is_stopped)
{
	if (is_stopped) /* its sessions may hold locks */
		kill(g->task_pid, SIGKILL);
	guard_task_end(g);
}
