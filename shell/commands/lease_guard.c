#include "shell/commands/lease_guard.h"

#include "core/base/clock.h"
#include "shell/client/shell.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOOK_MS 250 /* poll does not count a suspension of the host */

enum { SHELL_END, GUARD_END }; /* of a socket pair */

static const int passed_on[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
static struct sigaction previous[countof(passed_on)];
static volatile sig_atomic_t guard_pid;

/* --- in the guard --- */

/* The kernel kills the group as soon as the other end of this socket is closed. So the command cannot outlive mha-shell or the
 * guard, even if both are killed. */
static bool arm_fuse(int fd, pid_t group)
{
	return fcntl(fd, F_SETOWN, -group) == 0 && fcntl(fd, F_SETSIG, SIGKILL) == 0 && fcntl(fd, F_SETFL, O_ASYNC) == 0;
}

/* 0 or an errno. */
static int spawn_command(char *const *argv, pid_t *ret)
{
	posix_spawnattr_t attr;
	sigset_t none;
	int rc;

	sigemptyset(&none);
	posix_spawnattr_init(&attr);
	posix_spawnattr_setsigmask(&attr, &none);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK);
	rc = posix_spawnp(ret, argv[0], nullptr, &attr, argv, environ);
	posix_spawnattr_destroy(&attr);
	return rc;
}

/* Reaps the orphans that have come to us. The command itself stays a zombie, so that its group's id is not reused. */
static bool has_exited(pid_t command)
{
	for (;;) {
		siginfo_t info = {};

		if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) != 0 || info.si_pid == command)
			return true;
		if (info.si_pid == 0)
			return false;
		(void)waitpid(info.si_pid, nullptr, 0);
	}
}

/* Until the command has exited or must be killed. True: its time was up. */
static bool supervise(pid_t command, int fd, int signal_fd, struct guard_limits limits)
{
	struct pollfd fds[] = {{.fd = fd, .events = POLLIN}, {.fd = signal_fd, .events = POLLIN}};
	bool is_overdue = false;

	while (!has_exited(command)) {
		int64_t left_ms = (is_overdue ? limits.kill_ms : limits.term_ms) - clock_now_ms();
		struct signalfd_siginfo signal;
		struct guard_limits next;

		if (left_ms <= 0 && is_overdue)
			break;
		if (left_ms <= 0) {
			is_overdue = true;
			(void)kill(-command, SIGTERM);
			continue;
		}
		if (poll(fds, countof(fds), (int)MIN(left_ms, LOOK_MS)) <= 0)
			continue;

		if (fds[0].revents != 0 && recv(fd, &next, sizeof(next), 0) != sizeof(next))
			break;
		if (fds[0].revents != 0 && !is_overdue)
			limits = next;
		if (fds[1].revents != 0 && read(signal_fd, &signal, sizeof(signal)) > 0 && signal.ssi_signo != SIGCHLD)
			(void)kill(-command, (int)signal.ssi_signo);
	}
	return is_overdue;
}

/* Each process of the group becomes our child when its parent dies, so none is left when there is none to wait for. */
static int end_group(pid_t command)
{
	int status, command_status = 0;
	pid_t pid;

	(void)kill(-command, SIGKILL);
	while ((pid = waitpid(-command, &status, 0)) > 0)
		if (pid == command)
			command_status = status;
	return WIFSIGNALED(command_status) ? 128 + WTERMSIG(command_status) : WEXITSTATUS(command_status);
}

/* The signals are blocked. */
static struct guard_outcome run_guard(char *const *argv, struct guard_limits limits, int fd, const int fuse[2],
                                      const sigset_t *signals)
{
	struct guard_outcome outcome = {.exit_code = 126};
	int signal_fd = signalfd(-1, signals, SFD_CLOEXEC), rc;
	pid_t command;

	/* What stops mha-shell's job, such as Ctrl-Z, must not stop the guard. */
	if (signal_fd < 0 || setsid() < 0 || prctl(PR_SET_CHILD_SUBREAPER, 1) != 0) {
		shell_error("could not supervise the command: %m");
		return outcome;
	}
	if (clock_now_ms() >= limits.term_ms)
		return (struct guard_outcome){.is_overdue = true};
	rc = spawn_command(argv, &command);
	if (rc != 0) {
		shell_error("could not run %s: %s", argv[0], strerror(rc));
		return (struct guard_outcome){.exit_code = rc == ENOENT ? 127 : 126};
	}

	if (arm_fuse(fuse[SHELL_END], command) && arm_fuse(fuse[GUARD_END], command) && close(fuse[SHELL_END]) == 0)
		outcome.is_overdue = supervise(command, fd, signal_fd, limits);
	outcome.exit_code = end_group(command);
	return outcome;
}

/* --- in mha-shell --- */

static void pass_on(int signal)
{
	int saved = errno;

	(void)kill(guard_pid, signal);
	errno = saved;
}

static void close_pair(const int pair[2])
{
	close(pair[0]);
	close(pair[1]);
}

int lease_guard_start(struct lease_guard *g, char *const *argv, struct guard_limits limits, struct err *e)
{
	int channel[2] = {-1, -1}, fuse[2] = {-1, -1};
	sigset_t signals, before;
	pid_t pid = -1;

	(void)signal(SIGCHLD, SIG_DFL); /* if it is ignored, no exit status is kept */
	sigemptyset(&signals);
	sigaddset(&signals, SIGCHLD);
	for (size_t i = 0; i < countof(passed_on); i++)
		sigaddset(&signals, passed_on[i]);
	sigprocmask(SIG_BLOCK, &signals, &before);

	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, channel) == 0 &&
	    socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fuse) == 0)
		pid = fork();
	if (pid < 0) {
		int rc = err_set(e, ERR_IO, "could not start the command: %s", strerror(errno));

		close_pair(channel);
		close_pair(fuse);
		sigprocmask(SIG_SETMASK, &before, nullptr);
		return rc;
	}
	if (pid == 0) {
		struct guard_outcome outcome;

		close(channel[SHELL_END]);
		outcome = run_guard(argv, limits, channel[GUARD_END], fuse, &signals);
		(void)send(channel[GUARD_END], &outcome, sizeof(outcome), MSG_NOSIGNAL);
		_exit(0);
	}

	close(channel[GUARD_END]);
	close(fuse[GUARD_END]);
	*g = (struct lease_guard){.pid = pid, .fd = channel[SHELL_END], .fuse_fd = fuse[SHELL_END]};
	guard_pid = pid;
	for (size_t i = 0; i < countof(passed_on); i++)
		sigaction(passed_on[i], &(struct sigaction){.sa_handler = pass_on, .sa_flags = SA_RESTART}, &previous[i]);
	sigprocmask(SIG_SETMASK, &before, nullptr);
	return ERR_OK;
}

void lease_guard_set_limits(const struct lease_guard *g, struct guard_limits limits)
{
	(void)send(g->fd, &limits, sizeof(limits), MSG_NOSIGNAL | MSG_DONTWAIT);
}

int lease_guard_finish(struct lease_guard *g, struct guard_outcome *ret, struct err *e)
{
	struct guard_outcome outcome;
	ssize_t size;

	/* A guard that exits with limits unread resets the connection, which is reported once, before its message. */
	do
		size = recv(g->fd, &outcome, sizeof(outcome), 0);
	while (size < 0 && (errno == EINTR || errno == ECONNRESET));
	for (size_t i = 0; i < countof(passed_on); i++)
		sigaction(passed_on[i], &previous[i], nullptr);
	(void)waitpid(g->pid, nullptr, 0);
	close(g->fd);
	close(g->fuse_fd);
	if (size != sizeof(outcome))
		return err_set(e, ERR_IO, "the process that supervises the command was killed, and so was the command");
	*ret = outcome;
	return ERR_OK;
}
