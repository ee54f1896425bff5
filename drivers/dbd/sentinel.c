#include "drivers/dbd/sentinel.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/priority.h"
#include "core/base/process.h"
#include "core/base/try.h"
#include "core/os/memory_lock.h"
#include "drivers/dbd/lease.h"
#include "drivers/dbd/registry.h"
#include "drivers/host/procs.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

#define MS CLOCK_NS_PER_MS

/* SIGSTOP discards every pending SIGCONT, and its timer does not fire again. On a busy host, several can be pending. */
static const int timer_delays_ms[] = {0, 5, 50, 250, 1000};

struct sentinel {
	const struct driver *driver;
	const char *real_dir;
	char obj[64];
	uint32_t serial;
	struct lease *lease;
	struct process server;
	int server_fd, signal_fd;
	timer_t timers[countof(timer_delays_ms)];
};

void sentinel_disarm(const int tripwire[2])
{
	fcntl(tripwire[0], F_SETFL, 0);
	fcntl(tripwire[1], F_SETFL, 0);
}

/* The timers send SIGCONT, so the kernel wakes this process at the deadline even if it was stopped. */
static int open_timers(struct sentinel *s, struct err *e)
{
	struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGCONT};
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGCONT);
	sigprocmask(SIG_BLOCK, &set, nullptr);
	s->signal_fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
	if (s->signal_fd < 0)
		return err_sys(e, errno, "signalfd");
	for (size_t i = 0; i < countof(s->timers); i++)
		if (timer_create(CLOCK_BOOTTIME, &event, &s->timers[i]) != 0)
			return err_sys(e, errno, "timer_create");
	return ERR_OK;
}

static int open_sentinel(struct sentinel *s, char **argv, struct err *e)
{
	pid_t pid = (pid_t)atoi(argv[SENTINEL_ARG_SERVER]);

	s->real_dir = argv[SENTINEL_ARG_DATA_DIR];
	s->serial = (uint32_t)strtoul(argv[SENTINEL_ARG_SERIAL], nullptr, 10);
	s->driver = driver_find(argv[SENTINEL_ARG_ENGINE]);
	if (s->driver == nullptr)
		return err_set(e, ERR_INVAL, "unknown engine \"%s\"", argv[SENTINEL_ARG_ENGINE]);
	s->lease = mmap(nullptr, sizeof *s->lease, PROT_READ | PROT_WRITE, MAP_SHARED, SENTINEL_FD_LEASE, 0);
	if (s->lease == MAP_FAILED)
		return err_sys(e, errno, "map the lease file");
	TRY(open_timers(s, e)); /* first, because process_watch may start a thread */
	if (!process_open(&s->server, pid) || (s->server_fd = process_watch(pid)) < 0)
		return err_sys(e, errno, "monitor the server (process %d)", (int)pid);
	return ERR_OK;
}

static void set_timers(const struct sentinel *s, int64_t at_ns)
{
	for (size_t i = 0; i < countof(s->timers); i++) {
		int64_t due_ns = at_ns + timer_delays_ms[i] * MS;
		struct itimerspec t = {.it_interval = {0, LEASE_REPEAT_MAX_MS * MS},
		                       .it_value = {due_ns / (1000 * MS), due_ns % (1000 * MS)}};

		timer_settime(s->timers[i], TIMER_ABSTIME, &t, nullptr);
	}
}

static void wait_for_timer_or_exit(const struct sentinel *s)
{
	struct pollfd fds[] = {{.fd = s->signal_fd, .events = POLLIN}, {.fd = s->server_fd, .events = POLLIN}};
	struct signalfd_siginfo info;

	poll(fds, countof(fds), -1);
	while (read(s->signal_fd, &info, sizeof info) > 0)
		continue;
}

/* The same signals as the guard's, which usually sends them at the same moment. The mark comes last: a guard that renews the
 * lease or resumes the server in between then still finds it. */
static void enforce(const struct sentinel *s, int64_t overdue_ns)
{
	int stop_signal = overdue_ns < LEASE_KILL_AFTER_MS * MS ? s->driver->immediate_signal : SIGKILL;
	int sig = s->lease->may_suspend != 0 ? SIGSTOP : stop_signal;

	process_signal(&s->server, sig);
	procs_signal(s->real_dir, s->driver->program, sig, s->server.pid);
	s->lease->overdue_pid = s->server.pid;
}

static bool is_on_duty(const struct sentinel *s)
{
	return s->lease->sentinel_serial == s->serial && s->lease->may_write != 0 && s->lease->server_pid == s->server.pid;
}

static void keep_watch(const struct sentinel *s)
{
	int64_t since_ns = 0; /* when the lease was found expired */

	while (is_on_duty(s) && !process_has_ended(&s->server, 0)) {
		int64_t now_ns = clock_now_ns(), expires_ns = s->lease->expires_ns;

		if (expires_ns > now_ns) {
			since_ns = 0;
			set_timers(s, MIN(expires_ns, now_ns + LEASE_REPEAT_MAX_MS * MS)); /* it can be shortened */
		} else {
			since_ns = since_ns != 0 ? since_ns : now_ns;
			set_timers(s, now_ns + MIN(LEASE_REPEAT_MIN_MS * MS + now_ns - since_ns, LEASE_REPEAT_MAX_MS * MS));
			enforce(s, now_ns - since_ns);
		}
		wait_for_timer_or_exit(s);
	}
}

int sentinel_run(int argc, char **argv)
{
	struct sentinel s = {};
	struct err e = ERR_INIT;

	if (argc != SENTINEL_ARGS)
		return 2;
	prctl(PR_SET_NAME, SENTINEL_NAME);
	snprintf(s.obj, sizeof s.obj, "group %s", argv[SENTINEL_ARG_GROUP]);
	if (open_sentinel(&s, argv, &e) != ERR_OK) {
		if (errno != ESRCH)
			log_error(s.obj, SENTINEL_NAME " cannot start: %s", e.text);
		return 1;
	}
	priority_raise();
	memory_lock();
	keep_watch(&s);
	if (is_on_duty(&s)) /* sessions can outlive their main process */
		procs_signal(s.real_dir, s.driver->program, SIGKILL, 0);
	sentinel_disarm((int[]){SENTINEL_FD_TRIPWIRE, SENTINEL_FD_TRIPWIRE + 1});
	return 0;
}
