#include "drivers/dbd/guard.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "drivers/dbd/socket_link.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define MS                 CLOCK_NS_PER_MS
#define LEFTOVERS_EVERY_MS 5
#define LOOK_EVERY_MS      500
#define LOOK_ANYWAY_MS     30000
#define RUN_ARGS           64

static void signal_server(const struct guard *g, int sig)
{
	process_signal(&g->server.process, sig);
}

/* The main process comes first, so that it starts no further sessions. */
void server_signal_all(const struct guard *g, int sig)
{
	process_signal(&g->server.process, sig);
	procs_signal(g->real_dir, g->driver->program, sig, g->server.pid);
}

bool server_is_primary(const struct guard *g)
{
	return g->server.pid != 0 && (g->lease.map->may_write != 0 || g->report.role == DBD_ROLE_PRIMARY);
}

static void arm_lease_timer(struct guard *g, int64_t at_ns)
{
	struct itimerspec t = {{0, 0}, {at_ns / 1000000000, at_ns % 1000000000}};

	timerfd_settime(g->lease_timer_fd, TFD_TIMER_ABSTIME, &t, NULL);
}

/* The server's main process first, then every session directly: sessions must not go on committing while a main process that is
 * itself stopped or busy does not get round to telling them. */
static void fence(struct guard *g, int64_t now_ns)
{
	struct server *s = &g->server;
	bool is_new = !s->is_fenced;

	if (s->phase != DBD_PROC_STOPPING)
		g->lease.map->is_expired = 1;
	s->is_fenced = true;
	s->phase = DBD_PROC_STOPPING;
	s->immediate_at_ns = GUARD_NEVER;
	if (!is_new)
		return;
	s->kill_at_ns = now_ns + LEASE_KILL_AFTER_MS * MS;
	server_signal_all(g, g->driver->immediate_signal);
	log_warn(g->obj, "the lease of epoch %llu expired %lld ms ago -> stopping the primary immediately",
	         (unsigned long long)g->lease.map->promoted_epoch, (long long)((now_ns - g->lease.map->expires_ns) / MS));
	control_report(g);
}

void server_check_lease(struct guard *g)
{
	int64_t now_ns = clock_now_ns(), expires_ns = g->lease.map->expires_ns;
	/* The sentinel may have acted just before a renewal was stored. That counts as an expiry. */
	bool is_overdue = g->server.pid != 0 && atomic_exchange(&g->lease.map->overdue_pid, 0) == g->server.pid;

	if (suspend_is_active(g))
		suspend_enforce(g, now_ns);
	else if (!is_overdue && (!server_is_primary(g) || expires_ns > now_ns))
		arm_lease_timer(g, expires_ns > now_ns ? expires_ns : 0);
	else if (suspend_is_possible(g))
		suspend_begin(g, now_ns);
	else
		fence(g, now_ns);
}

static int attach(struct guard *g, pid_t pid, int pidfd, struct err *e)
{
	struct server *s = &g->server;

	assert(s->pid == 0);
	s->pid = pid;
	s->pidfd = pidfd;
	s->since_ns = clock_now_ns();
	s->phase = DBD_PROC_STARTING;
	s->is_fenced = s->is_hurried = false;
	g->report.is_restarting = false;
	s->exit_status = -1;
	s->immediate_at_ns = s->kill_at_ns = GUARD_NEVER;
	if (g->lease.map->server_pid != pid)
		g->lease.map->suspended_ns = g->lease.map->may_suspend = g->lease.map->is_expired = 0;
	g->lease.map->server_pid = pid;
	g->probed_at_ns = 0;
	g->report.role = DBD_ROLE_UNKNOWN;
	g->report.is_accepting = g->report.is_receiving = g->report.is_detached = g->report.is_clean = 0;
	g->report.is_starved = g->report.is_log_end = 0;
	g->report.fault = DBD_FAULT_NONE;
	g->report.fault_text[0] = '\0';
	g->is_probe_final = false;
	g->next_probe_ns = 0;
	return guard_watch(g, pidfd, GUARD_SERVER, e);
}

/* Not while a server of ours runs: the disk that this touches may hang. */
static pid_t find_server(const struct guard *g)
{
	pid_t pid = procs_find_main(g->real_dir, g->driver->program);

	return pid != 0 ? pid : procs_find_locker(g->real_dir, g->driver->program);
}

/* A server of this data directory that is already running was left by a guard that died, or started by somebody else. Where
 * nothing is known of it, its files say whether it can write; only then is the disk touched before the loop runs.
 * While mha-dbd has never started one on this host, a stranger's server is no part of the group, and serves its clients until
 * `create` takes it over, however often that is refused; any other start of ours ends it first (server_run). */
void server_adopt(struct guard *g, bool is_first)
{
	struct lease *l = g->lease.map;
	struct err e = ERR_INIT;
	pid_t pid = l->server_pid;

	if (!procs_is_server(pid, g->real_dir, g->driver->program))
		pid = find_server(g);
	if (pid == 0) {
		l->server_pid = 0;
		l->may_write = 0;
		/* Sessions can outlive their main process, and they can still write. */
		procs_signal(g->real_dir, g->driver->program, SIGKILL, 0);
		return;
	}
	if (pid != l->server_pid && (is_first || file_exists(g->unused_path))) {
		log_info(g->obj,
		         "found a server that mha-dbd did not start (process %d) -> leaving it running until the group is "
		         "created",
		         (int)pid);
		return;
	}
	if (!process_open(&g->server.process, pid))
		return;
	if (pid != l->server_pid) {
		l->may_write = driver_is_fenced(g->driver, g->inst) ? 0 : 1;
		l->expires_ns = 0;
		l->sync_since = 0;
	}
	if (attach(g, pid, process_watch(pid), &e) != ERR_OK) {
		log_error(g->obj, "could not monitor the running server (process %d): %s -> stopping it", (int)pid, e.text);
		signal_server(g, SIGKILL);
		return;
	}
	log_info(g->obj, "took over the running server (process %d)%s", (int)pid, l->may_write != 0 ? " as a primary" : "");
	server_check_lease(g);
}

static void answer_run(struct guard *g, uint32_t seq, int rc, const char *text)
{
	struct work_msg m = {.type = WORK_RAN, .rc = rc, .server_pid = g->server.pid};

	str_copy(m.order.text, sizeof m.order.text, text);
	m.seq = seq;
	if (helper_is_up(&g->worker))
		helper_ask(g, &g->worker, &m, 0);
}

static size_t split_argv(const struct work_msg *ask, const char *argv[RUN_ARGS])
{
	size_t n = 0, at = 0;

	while (at < ask->argv_len && ask->argv_len <= WORK_ARGV_SIZE && n + 1 < RUN_ARGS) {
		argv[n++] = ask->argv + at;
		at += strnlen(ask->argv + at, ask->argv_len - at) + 1;
	}
	argv[n] = NULL;
	return n;
}

/* A query that uses up the host's memory must not be spared at the expense of other programs. */
static int spawn_unprotected(const struct guard *g, const struct spawn_opts *o, struct spawned *ret, struct err *e)
{
	const char *variable = g->driver->oom_variable;

	if (variable != NULL && setenv(variable, "/proc/self/oom_score_adj", 0) != 0)
		return err_sys(e, errno, "environment");
	TRY(spawn_start(o, ret, e));
	if (variable == NULL)
		procs_reset_oom_score(ret->pid);
	return ERR_OK;
}

/* No server runs here, so there is none to stop: the disk may be touched. The server is not tied to the guard's life by a death
 * signal: the next guard takes it over together with the lease. The mark goes first: from here on whatever runs in this data
 * directory is the group's. */
static int start_server(struct guard *g, struct err *e)
{
	bool is_promotion = g->verb.type == DBD_PROMOTE;
	struct spawn_opts o = SPAWN_INIT;
	const char *argv[RUN_ARGS];
	struct spawned proc;
	AUTO(close_local) int log_fd = open(g->log_path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

	procs_real_dir(g->inst->data_dir, g->real_dir);
	o.argv = argv;
	o.variables = g->inst->environment;
	o.variable_count = g->inst->environment_count;
	o.cwd = g->real_dir;
	o.stdout_fd = o.stderr_fd = log_fd;
	o.new_session = true;
	g->lease.map->may_write = is_promotion; /* the worker makes it a primary without asking again */
	g->lease.map->sync_since = 0;
	if (split_argv(&g->run, argv) == 0)
		return err_set(e, ERR_INVAL, "no program to start");
	if (is_promotion && g->lease.map->expires_ns <= clock_now_ns())
		return err_set(e, ERR_REFUSED, "the promotion's lease expired before the server was started");
	TRY(file_remove(g->unused_path, e));
	g->is_unused = false;
	TRY(spawn_unprotected(g, &o, &proc, e));
	process_open(&g->server.process, proc.pid);
	return attach(g, proc.pid, proc.pidfd, e);
}

static void spawn_server(struct guard *g)
{
	struct err e = ERR_INIT;
	int rc = start_server(g, &e);

	answer_run(g, g->run.seq, rc, e.text);
	g->run.type = 0;
	if (rc == ERR_OK)
		control_report(g);
}

static bool has_leftovers(const struct guard *g)
{
	return procs_signal(g->real_dir, g->driver->program, SIGKILL, 0) > 0;
}

/* A server that starts makes files in its data directory. To look through the host's processes takes 8 us for each, too much to
 * be done by hundreds of groups all the time. */
static bool has_dir_changed(struct guard *g)
{
	struct stat st = {0};
	int64_t changed_ns = stat(g->real_dir, &st) == 0 ? st.st_mtim.tv_sec * 1000 * MS + st.st_mtim.tv_nsec : 0;
	bool has_changed = changed_ns != g->dir_changed_ns;

	g->dir_changed_ns = changed_ns;
	return has_changed;
}

/* The system's own service, at boot for instance, knows nothing of standbys: its server would be a second primary. What workers
 * run in the data directory, to make a database or to rewind one, descends from this process. */
static void end_stranger(struct guard *g, int64_t now_ns)
{
	struct server *s = &g->server;
	pid_t pid;

	if (s->pid != 0 || g->is_unused || s->leftovers_at_ns != GUARD_NEVER || now_ns < g->look_at_ns)
		return;
	g->look_at_ns = now_ns + LOOK_EVERY_MS * MS;
	if (!has_dir_changed(g) && now_ns < g->look_anyway_ns)
		return;
	g->look_anyway_ns = now_ns + LOOK_ANYWAY_MS * MS;
	pid = find_server(g);
	if (pid == 0 || procs_is_below(pid, getpid()) || find_server(g) != pid)
		return; /* the last: it may have ended before its parent was asked for */
	log_warn(g->obj, "a server was started outside mha-dbd (process %d) -> killing it: disable the service that started it",
	         (int)pid);
	if (has_leftovers(g) || procs_kill_locker(g->real_dir, g->driver->program))
		s->leftovers_at_ns = now_ns + LEFTOVERS_EVERY_MS * MS;
}

void server_run(struct guard *g, const struct work_msg *ask)
{
	if (g->server.pid != 0 || g->run.type != 0 || g->is_exiting) {
		answer_run(g, ask->seq, ERR_REFUSED,
		           g->is_exiting ? "mha-dbd is shutting down" : "the server is already running");
		return;
	}
	g->run = *ask;
	g->run_until_ns = clock_now_ns() + 5000 * MS;
	if (has_leftovers(g))
		g->server.leftovers_at_ns = clock_now_ns() + LEFTOVERS_EVERY_MS * MS;
	else
		spawn_server(g);
}

void server_stop(struct guard *g, int signal, int64_t immediate_at_ns, int64_t kill_at_ns)
{
	struct server *s = &g->server;

	if (s->pid == 0)
		return;
	s->phase = DBD_PROC_STOPPING;
	if (immediate_at_ns < s->immediate_at_ns)
		s->immediate_at_ns = immediate_at_ns;
	if (kill_at_ns < s->kill_at_ns)
		s->kill_at_ns = kill_at_ns;
	signal_server(g, signal);
	control_report(g);
}

/* A smart shutdown refuses new clients and waits for the open sessions. Ours never end, and would go on reporting a working
 * server. Only our own drain may wait like that. The phase stays, so that the exit is still reported as someone else's doing.
 */
void server_hurry_shutdown(struct guard *g)
{
	struct server *s = &g->server;

	if (s->pid == 0 || s->is_hurried || s->phase == DBD_PROC_STOPPING || g->verb.type == DBD_STOP)
		return;
	s->is_hurried = true;
	log_info(g->obj, "the server is shutting down and refuses new clients -> ending its sessions");
	signal_server(g, g->driver->fast_signal);
}

static void forget_health(struct guard *g)
{
	g->report.replication = DBD_REPLICATION_OK;
	g->report.replication_text[0] = '\0';
	g->applier = (struct applier){0};
	failures_set(&g->failures, FAILURE_REPAIR, "", clock_now_ms());
	failures_set(&g->failures, FAILURE_WRITES, "", clock_now_ms());
	failures_set(&g->failures, FAILURE_UPKEEP, "", clock_now_ms());
}

static void describe_exit(const struct guard *g, char *buf, size_t size)
{
	int status = g->server.exit_status;
	char how[48];

	if (g->verb.type == 0 && status == 0)
		str_copy(buf, size, "the server was shut down by someone else");
	else
		snprintf(buf, size, "the server exited unexpectedly (%s): see its server.log",
		         status != -1 ? spawn_describe_status(status, how) : "status unknown");
}

/* The main process has ended. Whatever sessions it leaves behind could still commit: they end now, and nothing starts before
 * they have. */
void server_on_pidfd(struct guard *g)
{
	struct server *s = &g->server;
	/* In a restart it is the worker that stops it. It may also restart a server to make it a replica. */
	bool was_ordered = s->phase == DBD_PROC_STOPPING || (g->verb.type == DBD_RESTART && s->since_ns < g->verb.since_ns) ||
	                   (g->verb.type == DBD_FOLLOW && s->exit_status == 0);

	if (s->pid == 0)
		return;
	process_close(&s->process);
	close(s->pidfd);
	s->pidfd = -1;
	s->leftovers_at_ns = has_leftovers(g) ? clock_now_ns() + LEFTOVERS_EVERY_MS * MS : GUARD_NEVER;
	s->immediate_at_ns = s->kill_at_ns = GUARD_NEVER;
	s->pid = 0;
	s->phase = DBD_PROC_STOPPED;
	s->is_fenced = false;
	g->lease.map->server_pid = 0;
	g->lease.map->may_write = 0;
	g->lease.map->sync_since = 0;
	g->probed_at_ns = 0;
	g->report.role = DBD_ROLE_UNKNOWN;
	g->report.is_accepting = g->report.is_receiving = g->report.is_detached = g->report.is_clean = 0;
	g->report.standby_count = 0;
	g->report.limits_id = 0;
	g->report.sync_members[0] = '\0';
	forget_health(g);
	upkeep_forget(g);
	socket_link_remove(g->cfg, g->inst);
	if (was_ordered) {
		log_info(g->obj, "the server has stopped");
	} else {
		describe_exit(g, g->report.last_error, sizeof g->report.last_error);
		log_warn(g->obj, "%s", g->report.last_error);
		if (g->verb.type == 0) /* an operation may stop the server itself, and else it fails with the cause */
			failures_set(&g->failures, FAILURE_SERVER, g->report.last_error, clock_now_ms());
	}
	g->next_probe_ns = 0;
	control_report(g);
	if (g->verb.type == DBD_STOP)
		g->verb.is_waiting_probe = true;
}

void server_tick(struct guard *g, int64_t now_ns)
{
	struct server *s = &g->server;

	server_check_lease(g);
	if (s->pid != 0 && now_ns >= s->immediate_at_ns) {
		s->immediate_at_ns = GUARD_NEVER;
		log_warn(g->obj, "the shutdown timed out -> stopping the server immediately");
		signal_server(g, g->driver->immediate_signal);
	}
	if (s->pid != 0 && now_ns >= s->kill_at_ns) {
		s->kill_at_ns = now_ns + LEASE_KILL_AFTER_MS * MS;
		log_warn(g->obj, "the server is still running -> killing all its processes");
		server_signal_all(g, SIGKILL);
	}
	end_stranger(g, now_ns);
	if (s->pid == 0 && now_ns >= s->leftovers_at_ns) {
		s->leftovers_at_ns = has_leftovers(g) ? now_ns + LEFTOVERS_EVERY_MS * MS : GUARD_NEVER;
		if (s->leftovers_at_ns == GUARD_NEVER)
			g->next_probe_ns = 0; /* the end of its log is final now */
	}
	if (g->run.type == 0)
		return;
	if (s->leftovers_at_ns == GUARD_NEVER) {
		spawn_server(g);
	} else if (now_ns >= g->run_until_ns) {
		g->run.type = 0;
		answer_run(g, g->run.seq, ERR_TIMEOUT,
		           "processes of the previous server are still running after SIGKILL: check for a hung disk");
	}
}

int64_t server_due_ns(const struct guard *g)
{
	const struct server *s = &g->server;
	int64_t due = s->leftovers_at_ns;

	if (s->pid != 0)
		due = s->immediate_at_ns < s->kill_at_ns ? s->immediate_at_ns : s->kill_at_ns;
	if (suspend_is_active(g))
		due = s->suspend_again_ns;
	return due;
}
