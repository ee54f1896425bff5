#include "core/supervisor/supervise.h"

#include "core/base/clock.h"
#include "core/base/last_error.h"
#include "core/base/file.h"
#include "core/base/log.h"
#include "core/base/log_level.h"
#include "core/base/try.h"
#include "core/ipc/seqsock.h"
#include "core/base/spawn.h"
#include "core/base/str.h"
#include "core/ipc/restart_msg.h"
#include "core/supervisor/launcher.h"
#include "core/supervisor/unit.h"

#include <errno.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/capability.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define BACKOFF_FIRST_MS 20
#define BACKOFF_MAX_MS   5000
#define LONG_LIFE_MS     1000
#define STABLE_MS        60000 /* a failure after so long is not counted with the earlier ones */
#define LEAVE_MS         42000 /* for the control process, which hands over; besides what a clean stop may take */
#define HURRY_MS         3000  /* instead, when the node is told to stop a second time */
#define STOP_FIRST_MS    8000  /* then for all but the store */
#define STOP_ALL_MS      10000 /* then SIGKILL */
#define MAX_ASKS         8     /* a turn */
#define READY_MS         10000 /* then the service manager is told all the same */
#define READY_POLL_MS    20
#define LOCK_POLL_MS     1000
#define RUN_AGAIN        (-1) /* instead of an exit code */
#define VIPD_CAPS        (UINT64_C(1) << CAP_NET_ADMIN | UINT64_C(1) << CAP_NET_RAW)

int64_t supervise_backoff_ms(unsigned quick_deaths)
{
	int64_t ms = BACKOFF_FIRST_MS;

	if (quick_deaths <= 1)
		return 0;
	while (--quick_deaths > 1 && ms < BACKOFF_MAX_MS)
		ms *= 2;
	return ms < BACKOFF_MAX_MS ? ms : BACKOFF_MAX_MS;
}

static struct child *add_child(struct supervisor *s, const char *name, const char *bin_dir, const char *program)
{
	struct child *c = &s->children[s->count++];
	struct buf path = {0};

	str_copy(c->name, sizeof c->name, name);
	buf_printf(&path, "%s/%s", bin_dir, program);
	c->argv[0] = path.data;
	return c;
}

static void add_args(struct child *c, const char *const *args)
{
	unsigned n = 0;

	while (c->argv[n] != NULL)
		n++;
	for (; *args != NULL && n < SUPERVISE_MAX_ARGS - 1; args++)
		c->argv[n++] = mem_strdup(*args);
}

bool supervise_has_vipd_caps(void)
{
	cap_t caps = cap_get_proc();
	cap_flag_value_t admin = CAP_CLEAR, raw = CAP_CLEAR;

	if (caps == NULL)
		return false;
	(void)cap_get_flag(caps, CAP_NET_ADMIN, CAP_PERMITTED, &admin);
	(void)cap_get_flag(caps, CAP_NET_RAW, CAP_PERMITTED, &raw);
	cap_free(caps);
	return admin == CAP_SET && raw == CAP_SET;
}

/* False: one is needed and cannot run here. */
static bool plan_vipd(struct supervisor *s, const char *bin_dir, const char *config_path)
{
	struct child *child;

	if (!config_needs_vipd(s->config))
		return true;
	if (!supervise_has_vipd_caps()) {
		log_warn("vipd", "VIP support is off: it requires root, or the capabilities CAP_NET_ADMIN and CAP_NET_RAW");
		return false;
	}
	child = add_child(s, "vipd", bin_dir, "mha-vipd");
	add_args(child, (const char *const[]){"--config", config_path, "--wait", NULL});
	child->user = s->config->user;
	child->ambient_caps = VIPD_CAPS;
	return true;
}

static void plan_dbd(struct supervisor *s, const char *group, const struct config_instance *source)
{
	char name[SUPERVISE_NAME_SIZE];
	struct child *child;

	snprintf(name, sizeof name, "dbd %s", group);
	child = add_child(s, name, s->bin_dir, "mha-dbd");
	add_args(child, (const char *const[]){"--config", s->config_path, "--group", group, NULL});
	child->user = source->os_user;
	child->ambient_caps = unit_server_caps(source->engine);
	child->is_server = source->os_user != NULL || geteuid() != 0; /* one that stays root stays confined */
}

static void drop_child(struct supervisor *s, struct child *c)
{
	for (unsigned i = 0; i < SUPERVISE_MAX_ARGS; i++)
		free(c->argv[i]);
	*c = s->children[--s->count];
	memset(&s->children[s->count], 0, sizeof *c);
}

int supervise_plan(struct supervisor *s, const struct config *c, const char *bin_dir, const char *config_path, struct err *e)
{
	struct child *child;
	bool has_vipd;
	unsigned i;

	if (c->instances_count > CONFIG_INSTANCES_MAX)
		return err_set(e, ERR_INVAL, "more than %d instances", CONFIG_INSTANCES_MAX);
	memset(s, 0, sizeof *s);
	s->config = c;
	s->bin_dir = bin_dir;
	s->config_path = config_path;
	s->ask_fd = s->control_fd = s->signal_fd = -1;
	child = add_child(s, "stored", bin_dir, "mha-stored");
	add_args(child, (const char *const[]){"--config", config_path, NULL});
	child->user = c->user;
	child->stops_last = true;
	for (i = 0; i < c->instances_count; i++)
		plan_dbd(s, c->instances[i].group, &c->instances[i]);
	has_vipd = plan_vipd(s, bin_dir, config_path);
	child = add_child(s, "control", bin_dir, "mhad");
	add_args(child, (const char *const[]){"--control", "--config", config_path, has_vipd ? NULL : "--no-vipd", NULL});
	child->user = c->user;
	child->is_asking = true;
	return ERR_OK;
}

void supervise_done(struct supervisor *s)
{
	unsigned i, j;

	for (i = 0; i < s->count; i++)
		for (j = 0; j < SUPERVISE_MAX_ARGS; j++)
			free(s->children[i].argv[j]);
	if (s->signal_fd >= 0)
		close(s->signal_fd);
	if (s->ask_fd >= 0)
		close(s->ask_fd);
	if (s->control_fd >= 0)
		close(s->control_fd);
}

static int start_child(const struct supervisor *s, struct child *c, struct err *e)
{
	struct spawn_opts o = SPAWN_INIT;
	struct spawned spawned;
	int rc;

	o.argv = (const char *const *)c->argv;
	/* Not root: everything runs as the caller. */
	o.user = geteuid() == 0 ? c->user : NULL;
	o.ambient_caps = c->ambient_caps;
	o.parent_death_signal = SIGTERM;
	if (c->is_asking)
		o.keep_fds[o.keep_fd_count++] = s->control_fd;
	c->error_fd = last_error_create();
	if (c->error_fd >= 0)
		o.keep_fds[o.keep_fd_count++] = c->error_fd;
	c->is_killed = false;
	o.new_session = true; /* Ctrl-C is for the parent, which stops the children in their order */
	c->started_ms = clock_now_ms();
	if (c->is_server)
		rc = launcher_spawn(&o, &spawned, e);
	else
		rc = spawn_start(&o, &spawned, e);
	if (rc != ERR_OK) {
		if (c->error_fd >= 0)
			close(c->error_fd);
		return rc;
	}
	close(spawned.pidfd);
	c->pid = spawned.pid;
	return ERR_OK;
}

static struct child *find_child(struct supervisor *s, pid_t pid)
{
	unsigned i;

	for (i = 0; i < s->count; i++)
		if (s->children[i].pid == pid)
			return &s->children[i];
	return NULL;
}

/* `how` is for the log, which has the child's own messages; `cause` is for the cluster's events. */
static void schedule_restart(const struct supervisor *s, struct child *c, const char *how, const char *cause)
{
	struct exit_msg m = {.version = RESTART_MSG_VERSION};
	int64_t now = clock_now_ms(), wait_ms;

	m.failures = c->failures = now - c->started_ms >= STABLE_MS ? 1 : c->failures + 1;
	str_copy(m.name, sizeof m.name, c->name);
	str_copy(m.cause, sizeof m.cause, cause);
	if (seq_send(s->ask_fd, &m, sizeof m, NULL) != ERR_OK)
		log_debug(c->name, "could not report its exit to the control process");
	c->quick_deaths = now - c->started_ms >= LONG_LIFE_MS ? 1 : c->quick_deaths + 1;
	wait_ms = supervise_backoff_ms(c->quick_deaths);
	c->restart_ms = now + wait_ms;
	log_warn(c->name, "terminated: %s -> restarting in %lld ms", how, (long long)wait_ms);
}

/* An error logged before a signal came may be long past. */
static const char *cause_of(const struct child *c, int status, const char *how, const char *error)
{
	if (c->is_killed)
		return "it did not respond and was killed";
	return WIFEXITED(status) && WEXITSTATUS(status) != 0 && error[0] != '\0' ? error : how;
}

static bool is_group_removed(const struct child *c, int status)
{
	return strncmp(c->name, "dbd ", 4) == 0 && WIFEXITED(status) && WEXITSTATUS(status) == EXIT_GROUP_REMOVED;
}

/* Reap everything that has ended, adopted orphans included. True when a child said that the configuration is wrong. */
static bool reap(struct supervisor *s)
{
	bool is_config_wrong = false;
	char how[48], error[LAST_ERROR_SIZE];
	int status;
	pid_t pid;

	while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
		struct child *c = find_child(s, pid);

		if (c == NULL)
			continue;
		c->pid = 0;
		spawn_describe_status(status, how);
		last_error_take(c->error_fd, error);
		if (s->is_stopping) {
			log_info(c->name, "stopped: %s", how);
		} else if (c->is_unwanted || is_group_removed(c, status)) {
			log_info(c->name, "stopped: its group was removed");
			drop_child(s, c);
		} else if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_CONFIG) {
			log_error(c->name, "terminated: %s -> invalid configuration (see its last message); stopping this node",
			          how);
			is_config_wrong = true;
		} else {
			schedule_restart(s, c, how, cause_of(c, status, how, error));
		}
	}
	return is_config_wrong;
}

static void restart_due(struct supervisor *s)
{
	int64_t now = clock_now_ms();
	struct err e = ERR_INIT;
	unsigned i;

	for (i = 0; i < s->count; i++) {
		struct child *c = &s->children[i];

		if (c->pid != 0 || c->restart_ms > now)
			continue;
		if (start_child(s, c, &e) == ERR_OK)
			log_info(c->name, "%s (pid %d)", c->failures > 0 ? "restarted" : "started", (int)c->pid);
		else
			schedule_restart(s, c, e.text, e.text);
	}
}

static unsigned signal_children(struct supervisor *s, bool only_first, int signal_number)
{
	unsigned i, n = 0;

	for (i = 0; i < s->count; i++) {
		struct child *c = &s->children[i];

		if (c->pid == 0 || (only_first && c->stops_last))
			continue;
		if (signal_number != 0)
			kill(c->pid, signal_number);
		n++;
	}
	return n;
}

static struct child *find_silent(struct supervisor *s, const struct restart_msg *m)
{
	unsigned i;

	for (i = 0; i < s->count; i++) {
		struct child *c = &s->children[i];

		if (strcmp(c->name, m->name) == 0 && c->pid != 0 && c->pid == m->pid && !c->is_asking)
			return c;
	}
	return NULL;
}

static struct child *find_dbd(struct supervisor *s, const char *group)
{
	for (unsigned i = 0; i < s->count; i++)
		if (strncmp(s->children[i].name, "dbd ", 4) == 0 && strcmp(s->children[i].name + 4, group) == 0)
			return &s->children[i];
	return NULL;
}

/* words: "GROUP" or "GROUP ENGINE". The request only selects among the entries of node.yaml. */
static void run_dbd(struct supervisor *s, const char *words)
{
	char group[sizeof(struct restart_msg)], *engine = group;
	const struct config_instance *source;
	struct err e = ERR_INIT;

	str_copy(group, sizeof group, words);
	strsep(&engine, " ");
	if (!str_is_name(group) || find_dbd(s, group) != NULL || s->count == SUPERVISE_MAX_CHILDREN)
		return;
	source = engine != NULL ? config_find_engine(s->config, engine) : config_find_instance(s->config, group);
	if (source == NULL)
		log_error("node", "cannot start group %s: node.yaml has changed since mhad started; restart mhad", group);
	else if (engine != NULL && supervise_make_group_dirs(s->config, group, source->os_user, &e) != ERR_OK)
		log_error("node", "cannot start group %s: %s", group, e.text);
	else
		plan_dbd(s, group, source);
}

static void end_dbd(struct supervisor *s, const char *group)
{
	struct child *c = find_dbd(s, group);

	if (c != NULL && c->pid == 0) {
		drop_child(s, c);
	} else if (c != NULL) {
		c->is_unwanted = true;
		kill(c->pid, SIGTERM);
	}
}

/* NULL: no database in node.yaml has this user. */
static const char *find_server_user(const struct config *c, const char *uid)
{
	for (unsigned i = 0; uid[0] != '\0' && i < c->instances_count + c->engines_count; i++) {
		const char *name =
		        i < c->instances_count ? c->instances[i].os_user : c->engines[i - c->instances_count].os_user;
		const struct passwd *user = name != NULL ? getpwnam(name) : NULL;

		if (user != NULL && user->pw_uid != 0 && user->pw_uid == strtoul(uid, NULL, 10))
			return name;
	}
	return NULL;
}

/* A repository may be anywhere, and appear at any time, so the worker gets the host's mounts. It exits when fd is closed. */
static void run_task(const struct supervisor *s, const char *uid, int fd)
{
	const char *argv[] = {"mhad", "--key-task", NULL}, *user = find_server_user(s->config, uid);
	struct spawn_opts o = SPAWN_INIT;
	struct err e = ERR_INIT;
	AUTO(buf_done) struct buf program = {0};
	struct spawned worker;
	int rc;

	if (user == NULL) {
		argv[1] = "--store-task";
		user = s->config->user;
	}
	buf_printf(&program, "%s/mhad", s->bin_dir);
	argv[0] = program.data;
	o.argv = argv;
	o.user = geteuid() == 0 ? user : NULL;
	o.keep_fds[o.keep_fd_count++] = fd;
	o.new_session = true;
	if (o.user != NULL && launcher_is_running())
		rc = launcher_spawn(&o, &worker, &e);
	else
		rc = spawn_start(&o, &worker, &e);
	if (rc == ERR_OK)
		close(worker.pidfd);
	else
		log_error("backup", "could not start a worker: %s", e.text);
}

/* A compromised control process can only restart its own node's children, and start or stop what node.yaml permits. */
static void take_ask(struct supervisor *s, const struct restart_msg *m, int fd)
{
	struct child *c;
	enum log_level level;

	if (m->version != RESTART_MSG_VERSION || memchr(m->name, '\0', sizeof m->name) == NULL)
		return;
	if (strncmp(m->name, "log ", 4) == 0 && log_parse_level(m->name + 4, &level)) {
		log_level_set(level);
		return;
	}
	if (strncmp(m->name, "task ", 5) == 0 && fd >= 0)
		run_task(s, m->name + 5, fd);
	if (s->is_stopping) /* a child that is shutting down is not unresponsive */
		return;
	if (strncmp(m->name, "run ", 4) == 0)
		run_dbd(s, m->name + 4);
	else if (strncmp(m->name, "end ", 4) == 0)
		end_dbd(s, m->name + 4);
	c = find_silent(s, m);
	if (c == NULL || clock_now_ms() - c->started_ms < RESTART_EVERY_MS)
		return;
	log_warn(c->name, "is not responding to the control process (pid %d) -> killed", (int)c->pid);
	c->is_killed = true;
	kill(c->pid, SIGKILL);
}

static void read_asks(struct supervisor *s)
{
	struct restart_msg m;
	unsigned i;
	int rc;

	for (i = 0; i < MAX_ASKS; i++) {
		int fd = -1;

		rc = seq_recv_fd(s->ask_fd, &m, sizeof m, &fd, NULL);
		if (rc == ERR_OK)
			take_ask(s, &m, fd);
		if (fd >= 0)
			close(fd);
		if (rc != ERR_OK && rc != ERR_PROTOCOL) /* a packet of another length is thrown away */
			return;
	}
}

/* *ret_signal is 0 when none came. */
static void wait_signal(struct supervisor *s, int64_t until_ms, int *ret_signal)
{
	struct pollfd p[] = {{s->signal_fd, POLLIN, 0}, {s->ask_fd, POLLIN, 0}};
	int64_t left = until_ms - clock_now_ms();
	struct signalfd_siginfo info;

	*ret_signal = 0;
	if (poll(p, 2, left > 0 ? (int)left : 0) <= 0)
		return;
	if (p[1].revents != 0)
		read_asks(s);
	if (p[0].revents != 0 && read(s->signal_fd, &info, sizeof info) == (ssize_t)sizeof info)
		*ret_signal = (int)info.ssi_signo;
	if (*ret_signal != 0 && *ret_signal != SIGCHLD)
		s->is_terminating = true;
}

static struct child *find_asking(struct supervisor *s)
{
	unsigned i = 0;

	while (!s->children[i].is_asking)
		i++;
	return &s->children[i];
}

/* The control process hands primaries over and stops the servers, for which it needs all the others. */
static void leave(struct supervisor *s)
{
	int64_t until = clock_now_ms() + LEAVE_MS + config_stop_ms(s->config);
	const struct child *c = find_asking(s);
	bool is_told = false;
	int got = SIGTERM;

	while (c->pid != 0 && clock_now_ms() < until) {
		if (got == SIGTERM || got == SIGINT)
			kill(c->pid, SIGTERM);
		if (got != 0 && got != SIGCHLD && is_told) /* again: that hurries it */
			until = clock_now_ms() + HURRY_MS;
		is_told = true;
		wait_signal(s, until, &got);
		reap(s);
	}
}

static void stop_all(struct supervisor *s)
{
	int64_t begun;
	int got;

	s->is_stopping = true;
	leave(s);
	if (s->ask_fd >= 0)
		close(s->ask_fd);
	s->ask_fd = -1;
	begun = clock_now_ms();
	signal_children(s, true, SIGTERM);
	while (signal_children(s, true, 0) > 0 && clock_now_ms() < begun + STOP_FIRST_MS) {
		wait_signal(s, begun + STOP_FIRST_MS, &got);
		reap(s);
	}
	signal_children(s, false, SIGTERM);
	while (signal_children(s, false, 0) > 0 && clock_now_ms() < begun + STOP_ALL_MS) {
		wait_signal(s, begun + STOP_ALL_MS, &got);
		reap(s);
	}
	if (signal_children(s, false, SIGKILL) > 0)
		log_warn("node", "some child processes did not stop within %d s: killed", STOP_ALL_MS / 1000);
	/* SIGKILL cannot be refused; bounded all the same, for a child in an uninterruptible sleep. */
	while (signal_children(s, false, 0) > 0 && clock_now_ms() < begun + STOP_ALL_MS + 1000) {
		wait_signal(s, clock_now_ms() + 100, &got);
		reap(s);
	}
}

/* Any other destination is rotated by the user or the service manager. */
static void rotate_own_log(void)
{
	char target[sizeof SERVICE_LOG + 1] = "";

	if (readlink("/proc/self/fd/2", target, sizeof target - 1) > 0 && strcmp(target, SERVICE_LOG) == 0)
		file_rotate_log(SERVICE_LOG);
}

/* Tell systemd, if it asked; a datagram to the socket it named. */
static void notify_ready(void)
{
	const char *path = getenv("NOTIFY_SOCKET");
	struct sockaddr_un sa = {.sun_family = AF_UNIX};

	if (path == NULL || !str_copy(sa.sun_path, sizeof sa.sun_path, path))
		return;
	if (sa.sun_path[0] == '@')
		sa.sun_path[0] = '\0';
	AUTO(close_local) int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

	if (fd < 0)
		return;
	if (sendto(fd, "READY=1", 7, MSG_NOSIGNAL, (struct sockaddr *)&sa,
	           (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path))) < 0)
		log_warn("node", "could not notify the service manager (NOTIFY_SOCKET) that the node is ready: %s",
		         strerror(errno));
}

/* Ready is who answers mha-shell: what is typed after `systemctl start` must find the control process. */
static bool is_answering(const struct supervisor *s)
{
	struct sockaddr_un sa = {.sun_family = AF_UNIX};
	AUTO(close_local) int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	config_path_api(s->config, sa.sun_path);
	return fd >= 0 && connect(fd, (struct sockaddr *)&sa, sizeof sa) == 0;
}

/* A node whose control process does not come up runs all the same, and says why in its log. Returns when to look again. */
static int64_t tell_when_ready(const struct supervisor *s, int64_t begun_ms, bool *is_told)
{
	int64_t now = clock_now_ms();

	if (!*is_told && (now - begun_ms > READY_MS || is_answering(s))) {
		notify_ready();
		*is_told = true;
	}
	return *is_told ? INT64_MAX : now + READY_POLL_MS;
}

static bool start_all(struct supervisor *s)
{
	struct err e = ERR_INIT;
	unsigned i;

	for (i = 0; i < s->count; i++)
		if (start_child(s, &s->children[i], &e) != ERR_OK) {
			log_error(s->children[i].name, "cannot be started: %s", e.text);
			return false;
		}
	return true;
}

static int64_t next_restart(const struct supervisor *s)
{
	int64_t soonest = clock_now_ms() + LOCK_POLL_MS;
	unsigned i;

	for (i = 0; i < s->count; i++)
		if (s->children[i].pid == 0 && s->children[i].restart_ms < soonest)
			soonest = s->children[i].restart_ms;
	return soonest;
}

/* Both ends stay open here: a new control process takes over where the dead one was. */
static int open_fds(struct supervisor *s, struct err *e)
{
	sigset_t set;
	int fds[2];

	sigemptyset(&set);
	sigaddset(&set, SIGCHLD);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigaddset(&set, SIGHUP);
	sigprocmask(SIG_BLOCK, &set, NULL);
	s->signal_fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
	if (s->signal_fd < 0)
		return err_sys(e, errno, "signalfd");
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) != 0)
		return err_sys(e, errno, "socketpair");
	s->ask_fd = fds[0];
	s->control_fd = fds[1];
	return ERR_OK;
}

static int run_children(struct supervisor *s)
{
	struct err e = ERR_INIT;
	int64_t begun_ms = clock_now_ms(), look_ms, restart_ms;
	bool is_told = getenv("NOTIFY_SOCKET") == NULL;
	int got, code = 0;

	if (open_fds(s, &e) != ERR_OK) {
		log_error("node", "%s", e.text);
		return 1;
	}
	if (prctl(PR_SET_CHILD_SUBREAPER, 1) != 0)
		log_warn("node", "could not become a subreaper; init will adopt orphaned processes: %s", strerror(errno));
	if (start_all(s))
		log_info("node", "started with %u child processes", s->count);
	else
		code = EXIT_CONFIG;
	while (code == 0) {
		look_ms = tell_when_ready(s, begun_ms, &is_told);
		rotate_own_log();
		restart_ms = next_restart(s);
		wait_signal(s, look_ms < restart_ms ? look_ms : restart_ms, &got);
		if (got > 0 && got != SIGCHLD) {
			log_info("node", "%s -> stopping", strsignal(got));
			break;
		}
		if (supervise_is_run_dir_emptied(s->config)) {
			log_warn("node", "the files in \"%s\" were deleted -> restarting this node", s->config->run_dir);
			code = RUN_AGAIN;
			break;
		}
		if (reap(s))
			code = EXIT_CONFIG;
		else
			restart_due(s);
	}
	stop_all(s);
	log_info("node", "stopped");
	if (code == RUN_AGAIN && s->is_terminating)
		return 0;
	return code;
}

/* An emptied run_dir has lost all sockets, and a database server creates its own only when it starts. Open connections still
 * work, so the primaries can be switched over before their servers count as unresponsive. */
int supervise_run(struct supervisor *s)
{
	struct err e = ERR_INIT;
	int lock_fd = -1, code;

	while ((code = run_children(s)) == RUN_AGAIN) {
		if (supervise_refill_run_dir(s->config, &lock_fd, &e) != ERR_OK) {
			log_error("node", "%s -> exiting; the next start of mhad creates the directory", e.text);
			code = 1;
			break;
		}
		close(s->signal_fd);
		close(s->control_fd);
		s->signal_fd = s->control_fd = -1;
	}
	if (lock_fd >= 0)
		close(lock_fd);
	return code;
}
