#include "core/node/restart.h"

#include "core/base/log.h"
#include "core/base/str.h"
#include "core/ipc/seqsock.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

static int ask_fd = -1;

void restart_open(void)
{
	socklen_t size = sizeof(int);
	int type = 0;

	if (getsockopt(RESTART_FD, SOL_SOCKET, SO_TYPE, &type, &size) != 0 || type != SOCK_SEQPACKET)
		return; /* started by hand */
	fcntl(RESTART_FD, F_SETFD, FD_CLOEXEC);
	ask_fd = RESTART_FD;
}

bool restart_next_exit(struct exit_msg *ret)
{
	return ask_fd >= 0 && seq_recv(ask_fd, ret, sizeof *ret, NULL) == ERR_OK && ret->version == RESTART_MSG_VERSION;
}

static bool ask(const char *verb, const char *first, const char *second)
{
	struct restart_msg m = {.version = RESTART_MSG_VERSION};
	int len = snprintf(m.name, sizeof m.name, "%s %s%s%s", verb, first, second[0] != '\0' ? " " : "", second);

	return ask_fd >= 0 && len < (int)sizeof m.name && seq_send(ask_fd, &m, sizeof m, NULL) == ERR_OK;
}

bool restart_set_log_level(const char *level)
{
	return ask("log", level, "");
}

void restart_run_dbd(const char *group, const char *engine)
{
	(void)ask("run", group, engine);
}

void restart_end_dbd(const char *group)
{
	(void)ask("end", group, "");
}

bool restart_run_task(const char *uid, int fd)
{
	struct restart_msg m = {.version = RESTART_MSG_VERSION};

	snprintf(m.name, sizeof m.name, "task %s", uid);
	return seq_send_fd(ask_fd, &m, sizeof m, fd, NULL) == ERR_OK;
}

void restart_ask(const char *name, pid_t pid, const char *why)
{
	struct restart_msg m = {.version = RESTART_MSG_VERSION, .pid = pid};
	struct err e = ERR_INIT;

	if (pid <= 1)
		return;
	str_copy(m.name, sizeof m.name, name);
	log_warn(name, "%s -> asking the supervisor to kill and restart it", why);
	if (ask_fd < 0) {
		if (kill(pid, SIGKILL) != 0)
			log_warn(name, "cannot be killed: %s", strerror(errno));
	} else if (seq_send(ask_fd, &m, sizeof m, &e) != ERR_OK) {
		log_warn(name, "could not reach the supervisor: %s", e.text);
	}
}
