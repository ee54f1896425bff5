#include "drivers/dbd/guard.h"

#include "core/base/clock.h"
#include "core/base/locate.h"
#include "core/base/log.h"
#include "core/base/log_writer.h"
#include "core/base/priority.h"
#include "core/base/try.h"
#include "core/ipc/task_msg.h"
#include "core/os/memory_lock.h"
#include "drivers/dbd/registry.h"
#include "drivers/dbd/setup.h"
#include "drivers/dbd/socket_link.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#define MS                      CLOCK_NS_PER_MS
#define FIRST_PROBE_MS          1500
#define MAX_EVENTS              16
#define EXIT_IMMEDIATE_AFTER_MS 1000
#define EXIT_KILL_AFTER_MS      1500

int guard_watch(struct guard *g, int fd, unsigned kind, struct err *e)
{
	struct epoll_event ev = {.events = EPOLLIN, .data.u32 = kind};

	if (epoll_ctl(g->epoll_fd, EPOLL_CTL_ADD, fd, &ev) != 0)
		return err_sys(e, errno, "epoll_ctl");
	return ERR_OK;
}

/* A full log pipe must not hold up the deadline: lines are dropped instead. A pipe or file is opened anew, because the flag
 * would otherwise change for everybody who shares it; a socket cannot be opened and gets the flag. */
static void unblock_log(void)
{
	int fd = open("/proc/self/fd/2", O_WRONLY | O_APPEND | O_NONBLOCK | O_CLOEXEC);

	if (fd >= 0) {
		dup2(fd, STDERR_FILENO);
		close(fd);
	} else {
		fcntl(STDERR_FILENO, F_SETFL, fcntl(STDERR_FILENO, F_GETFL) | O_NONBLOCK);
	}
}

static int open_signals(struct guard *g, struct err *e)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGCHLD);
	if (sigprocmask(SIG_BLOCK, &set, NULL) != 0)
		return err_sys(e, errno, "sigprocmask");
	signal(SIGPIPE, SIG_IGN);
	g->signal_fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
	if (g->signal_fd < 0)
		return err_sys(e, errno, "signalfd");
	return guard_watch(g, g->signal_fd, GUARD_SIGNAL, e);
}

static int open_timer(struct guard *g, int *ret_fd, unsigned kind, struct err *e)
{
	*ret_fd = timerfd_create(CLOCK_BOOTTIME, TFD_NONBLOCK | TFD_CLOEXEC);
	if (*ret_fd < 0)
		return err_sys(e, errno, "timerfd_create");
	return guard_watch(g, *ret_fd, kind, e);
}

/* Orphans of the database server must come to us: a zombie that init reaps late looks alive to the next server. */
static int open_loop(struct guard *g, struct err *e)
{
	g->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
	if (g->epoll_fd < 0)
		return err_sys(e, errno, "epoll_create1");
	if (prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0)
		return err_sys(e, errno, "become a child subreaper");
	TRY(open_signals(g, e));
	TRY(open_timer(g, &g->lease_timer_fd, GUARD_LEASE, e));
	return open_timer(g, &g->tick_fd, GUARD_TICK, e);
}

/* A continued lease file knows the epochs; without one (a new boot) they come from the disk. */
static int read_epochs(struct guard *g, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct epochs v;

	if (g->lease.is_continued)
		return ERR_OK;
	snprintf(path, sizeof path, "%s/dbd/%s/epoch", g->cfg->state_dir, g->inst->group);
	TRY(epoch_read(path, &v, e));
	g->lease.map->seen_epoch = v.seen;
	g->lease.map->promoted_epoch = v.promoted;
	return ERR_OK;
}

/* The lock first: two guards of one group must not share a socket. Then a server that an earlier guard left, because its
 * deadline may be near; everything else after its timer is armed. If nobody can tell whether orders have come here, they have.
 * After the first order the mark says whether a server was started: the order may have been refused. */
static int open_state(struct guard *g, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	snprintf(path, sizeof path, "%s/dbd-%s.lease", g->cfg->run_dir, g->inst->group);
	TRY(lease_open(path, &g->lease, e));
	int rc = read_epochs(g, e);
	bool is_first = rc == ERR_OK && g->lease.map->seen_epoch == 0;

	server_adopt(g, is_first); /* also without the epochs */
	TRY(rc);
	TRY(setup_listen(g->socket_path, g->control_uid, &g->listen_fd, e));
	TRY(setup_listen(g->task_path, g->control_uid, &g->task_listen_fd, e));
	TRY(guard_watch(g, g->task_listen_fd, GUARD_TASK, e));
	TRY(setup_listen(g->backup_path, g->control_uid, &g->backup_listen_fd, e));
	TRY(guard_watch(g, g->backup_listen_fd, GUARD_BACKUP, e));
	/* A stopped server's first report carries its position. A running one may need a lease, which must not wait. */
	g->listen_at_ns = g->server.pid == 0 ? clock_now_ns() + FIRST_PROBE_MS * MS : 0;
	TRY(setup_become(g->inst, e));
	g->is_unused = is_first || file_exists(g->unused_path);
	if (!is_first)
		return ERR_OK;
	return file_write(g->unused_path, "", 0, e);
}

static int guard_init(struct guard *g, struct err *e)
{
	struct passwd *pw = g->cfg->user != NULL ? getpwnam(g->cfg->user) : NULL;

	TRY(locate_self(g->self, e));
	if (g->cfg->user != NULL && pw == NULL)
		return err_set(e, ERR_NOTFOUND, "user: the OS user \"%s\" does not exist: create it or choose another user",
		               g->cfg->user);
	g->control_uid = pw != NULL ? pw->pw_uid : geteuid();
	TRY(setup_dirs(g->cfg, g->inst, e));
	TRY(open_loop(g, e));
	return open_state(g, e);
}

static void begin_exit(struct guard *g)
{
	int64_t now_ns = clock_now_ns();

	if (g->is_exiting)
		return;
	g->is_exiting = true;
	g->run.type = 0;
	log_info(g->obj, "shutting down%s", g->server.pid != 0 ? " -> stopping the server" : "");
	suspend_kill(g, "mha-dbd is shutting down");
	server_stop(g, g->driver->fast_signal, now_ns + EXIT_IMMEDIATE_AFTER_MS * MS, now_ns + EXIT_KILL_AFTER_MS * MS);
}

static void log_crash(const struct guard *g, pid_t pid, int status)
{
	static const int faults[] = {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP};
	char how[48];

	for (size_t i = 0; i < sizeof faults / sizeof *faults; i++)
		if (WIFSIGNALED(status) && WTERMSIG(status) == faults[i])
			log_warn(g->obj, "process %d terminated: %s", (int)pid, spawn_describe_status(status, how));
}

static void reap_children(struct guard *g)
{
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
		if (pid != g->server.pid)
			log_crash(g, pid, status);
		if (pid == g->server.pid && !WIFSTOPPED(status))
			g->server.exit_status = status;
		else if (pid == g->sentinel.pid) /* if it is only stopped, its timer wakes it */
			g->sentinel.pid = WIFSTOPPED(status) ? pid : 0;
		else if (pid == g->task_pid)
			guard_task_on_child(g, WIFSTOPPED(status));
		else
			helper_on_child(g, pid, WIFSTOPPED(status));
	}
}

static void on_signals(struct guard *g)
{
	struct signalfd_siginfo si;

	while (read(g->signal_fd, &si, sizeof si) == (ssize_t)sizeof si)
		if (si.ssi_signo == SIGTERM || si.ssi_signo == SIGINT)
			begin_exit(g);
	reap_children(g);
}

static void drain_timer(int fd)
{
	uint64_t count;

	if (read(fd, &count, sizeof count) < 0)
		return;
}

static void dispatch(struct guard *g, unsigned kind)
{
	switch (kind) {
	case GUARD_LISTEN:
		control_accept(g);
		break;
	case GUARD_BACKUP:
		guard_task_accept_backup(g);
		break;
	case GUARD_TASK:
		guard_task_accept(g);
		break;
	case GUARD_CONTROL:
		control_on_readable(g);
		break;
	case GUARD_SIGNAL:
		on_signals(g);
		break;
	case GUARD_LEASE:
		drain_timer(g->lease_timer_fd);
		server_check_lease(g);
		break;
	case GUARD_TICK:
		drain_timer(g->tick_fd);
		break;
	case GUARD_SERVER: /* see run_loop */
		break;
	case GUARD_PROBER:
		helper_on_readable(g, &g->prober);
		break;
	case GUARD_KEEPER:
		helper_on_readable(g, &g->keeper);
		break;
	case GUARD_HOOKER:
		helper_on_readable(g, &g->hooker);
		break;
	default:
		helper_on_readable(g, &g->worker);
		break;
	}
}

static void arm_tick(struct guard *g)
{
	int64_t due = helper_due_ns(g), server = server_due_ns(g), control = control_due_ns(g);
	struct itimerspec t = {{0, 0}, {0, 0}};

	due = server < due ? server : due;
	due = control < due ? control : due;
	if (due < 1)
		due = 1; /* at once; 0 would disarm */
	t.it_value.tv_sec = due / 1000000000;
	t.it_value.tv_nsec = due % 1000000000;
	timerfd_settime(g->tick_fd, TFD_TIMER_ABSTIME, &t, NULL);
}

static bool may_exit(struct guard *g)
{
	return g->is_exiting && g->server.pid == 0 && g->server.leftovers_at_ns == GUARD_NEVER && !hook_delays_exit(g);
}

static void run_loop(struct guard *g)
{
	struct epoll_event events[MAX_EVENTS];
	int i, n;

	while (!may_exit(g)) {
		int64_t now_ns = clock_now_ns();

		server_tick(g, now_ns);
		guard_sentinel_tick(g, now_ns);
		helper_tick(g, now_ns);
		control_tick(g, now_ns);
		arm_tick(g);
		n = epoll_wait(g->epoll_fd, events, MAX_EVENTS, -1);
		server_check_lease(g);
		/* Without pidfds, a worker that has seen the server end may be heard before GUARD_SERVER. */
		if (g->server.pid != 0 && process_has_ended(&g->server.process, 0)) {
			reap_children(g); /* for how it ended */
			server_on_pidfd(g);
		}
		for (i = 0; i < n; i++)
			dispatch(g, events[i].data.u32);
	}
}

int guard_run(const struct config *cfg, const char *config_path, const char *group)
{
	struct guard g = {.cfg = cfg, .config_path = config_path, .listen_fd = -1, .control_fd = -1};
	struct err e = ERR_INIT;

	g.inst = config_find_instance(cfg, group);
	g.driver = driver_find(g.inst->engine);
	snprintf(g.obj, sizeof g.obj, "group %s", group);
	snprintf(g.log_path, sizeof g.log_path, "%s/dbd/%s/server.log", cfg->state_dir, group);
	snprintf(g.unused_path, sizeof g.unused_path, "%s/dbd/%s/unused", cfg->state_dir, group);
	config_path_dbd(cfg, group, g.socket_path);
	snprintf(g.task_path, sizeof g.task_path, TASK_SOCKET, cfg->run_dir, group);
	snprintf(g.backup_path, sizeof g.backup_path, BACKUP_SOCKET, cfg->run_dir, group);
	procs_real_dir(g.inst->data_dir, g.real_dir);
	g.server.pidfd = -1;
	g.server.phase = DBD_PROC_STOPPED;
	g.server.immediate_at_ns = g.server.kill_at_ns = g.server.leftovers_at_ns = GUARD_NEVER;
	upkeep_forget(&g);
	helper_init(&g.prober, "probe");
	helper_init(&g.worker, "verb");
	helper_init(&g.keeper, "upkeep");
	helper_init(&g.hooker, "hook");
	unblock_log();
	log_writer_start();
	priority_raise();
	priority_forbid();
	memory_lock();
	if (guard_init(&g, &e) != ERR_OK) {
		log_error(g.obj, "cannot start: %s", e.text);
		return 1;
	}
	log_info(g.obj, "supervising %s \"%s\", listening on %s; epoch %llu", g.inst->engine, g.inst->data_dir, g.socket_path,
	         (unsigned long long)g.lease.map->seen_epoch);
	run_loop(&g);
	guard_sentinel_tick(&g, clock_now_ns());
	/* The workers go with their sockets. */
	unlink(g.socket_path);
	unlink(g.task_path);
	unlink(g.backup_path);
	socket_link_remove(cfg, g.inst);
	lease_close(&g.lease);
	log_info(g.obj, "ended");
	return 0;
}
