#include "store/client/supervise.h"

#include "core/config/bin_dir.h"
#include "core/base/clock.h"
#include "core/config/config.h"
#include "core/os/kernel.h"
#include "core/ipc/seqsock.h"
#include "core/base/spawn.h"
#include "core/base/str.h"
#include "store/client/keep.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOOK_MS    500   /* reports come more often */
#define CONNECT_MS 20    /* until mha-dbd listens */
#define STOP_MS    15000 /* beyond the time that node.yaml gives the server */
#define END_MS     5000  /* mha-dbd, when its server has stopped */
#define CONFIG_BAD 2     /* its exit code */

#define OID_INT8 20
#define OID_TEXT 25

struct supervisor {
	struct mha *mha;
	struct config *config;
	const struct config_instance *inst; /* in config */
	char file[PATH_MAX], program[PATH_MAX]; /* absolute, because the application may change its directory */

	pthread_t thread;
	int wake_fd; /* readable: look at is_ending */

	/* under the handle's lock */
	struct keep keep;
	bool is_ending;

	/* of the thread */
	struct spawned dbd; /* pid 0: it does not run */
	int sock, log_fd;   /* -1: none */
	char line[1024];    /* of its log, not complete yet */
	size_t line_len;
	char said[256]; /* the last error in it */
};

/* --- events --- */

/* As the control process of a cluster writes them, so subscribers are told. A store that cannot take one has said why. */
static void write_event(const struct supervisor *s, const char *kind, const char *severity, const char *text)
{
	static const char sql[] = "INSERT INTO event (at, generation, group_name, kind, node, severity, text) "
	                          "SELECT $1, generation, $2, $3, node, $4, $5 FROM controller";
	static const Oid types[] = {OID_INT8, OID_TEXT, OID_TEXT, OID_TEXT, OID_TEXT};
	const char *const names[] = {"dbname", "host", "port", "dbname", "user", "application_name", NULL};
	const char *const options[] = {session_basis(s->mha),
	                               s->mha->hosts[0].name,
	                               s->mha->hosts[0].port,
	                               "mha",
	                               s->mha->options.user,
	                               "mha-control",
	                               NULL};
	char at[24], *utf8 = str_utf8(text); /* the server may speak otherwise */
	const char *const values[] = {at, s->inst->group, kind, severity, utf8};
	PGconn *pg = PQconnectdbParams(names, options, 1);

	snprintf(at, sizeof at, "%lld", (long long)clock_wall_ms());
	PQclear(PQexecParams(pg, sql, 5, types, values, NULL, NULL, 0));
	PQfinish(pg);
	free(utf8);
}

/* Only then does mha_open return, so that a subscriber of that time hears nothing old. */
static void tell_news(struct supervisor *s)
{
	char text[640];
	enum keep_news news;
	struct err why;

	pthread_mutex_lock(&s->mha->lock);
	news = s->keep.news;
	why = s->keep.why;
	pthread_mutex_unlock(&s->mha->lock);
	if (news == KEEP_NO_NEWS)
		return;
	if (news == KEEP_SERVES) {
		write_event(s, "primary", "info", "the server is up");
	} else if (news == KEEP_IS_DOWN) {
		snprintf(text, sizeof text, "%s; restarting the server", why.text);
		write_event(s, "failover", "warning", text);
	} else {
		snprintf(text, sizeof text, "%s; fix the problem: the server is now retried every 30 s", why.text);
		write_event(s, "given_up", "critical", text);
	}
	pthread_mutex_lock(&s->mha->lock);
	s->keep.news = KEEP_NO_NEWS;
	pthread_cond_broadcast(&s->mha->changed);
	pthread_mutex_unlock(&s->mha->lock);
}

/* --- the log of mha-dbd: on this program's standard error if it wants to hear; the last error is the reason of an end --- */

static void take_line(struct supervisor *s)
{
	json_t *o = json_loadb(s->line, s->line_len, 0, NULL);
	const char *level = json_string_value(json_object_get(o, "level")),
	           *text = json_string_value(json_object_get(o, "msg"));

	if (text == NULL) /* the environment may ask for another format */
		snprintf(s->said, sizeof s->said, "%.*s", (int)s->line_len, s->line);
	else if (level != NULL && strcmp(level, "error") == 0)
		(void)str_copy(s->said, sizeof s->said, text);
	json_decref(o);
	s->line_len = 0;
}

static void read_log(struct supervisor *s)
{
	char buf[512];
	ssize_t n;

	while (s->log_fd >= 0 && (n = read(s->log_fd, buf, sizeof buf)) > 0) {
		if (s->mha->options.log != NULL)
			(void)!write(STDERR_FILENO, buf, (size_t)n);
		for (ssize_t i = 0; i < n; i++) {
			if (buf[i] == '\n')
				take_line(s);
			else if (s->line_len < sizeof s->line)
				s->line[s->line_len++] = buf[i];
		}
	}
}

/* --- mha-dbd --- */

static void close_fd(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}

static void lose_dbd(struct supervisor *s, const struct err *why, bool is_final)
{
	close_fd(&s->sock);
	close_fd(&s->log_fd);
	close_fd(&s->dbd.pidfd);
	s->dbd.pid = 0;
	pthread_mutex_lock(&s->mha->lock);
	keep_lost(&s->keep, clock_now_ms(), why, is_final);
	pthread_mutex_unlock(&s->mha->lock);
}

/* Its death signal comes when this thread ends, and the thread ends with the process at the latest. */
static int start_dbd(struct supervisor *s, struct err *e)
{
	const char *const argv[] = {s->program, "--config", s->file, "--group", s->inst->group, NULL};
	struct spawn_opts o = SPAWN_INIT;
	int fds[2], rc;

	if (pipe2(fds, O_CLOEXEC | O_NONBLOCK) != 0)
		return err_sys(e, errno, "pipe");
	o.argv = argv;
	o.stdout_fd = o.stderr_fd = fds[1];
	o.parent_death_signal = SIGTERM;
	o.new_session = true;
	rc = spawn_start(&o, &s->dbd, e);
	close(fds[1]);
	s->log_fd = fds[0];
	s->said[0] = '\0';
	return rc;
}

/* The application may have waited for all of its children, and so for this one. */
static void reap_dbd(struct supervisor *s)
{
	struct err why = ERR_INIT;
	char how[48] = "";
	int status = 0;

	if (waitpid(s->dbd.pid, &status, 0) == s->dbd.pid)
		(void)spawn_describe_status(status, how);
	read_log(s);
	(void)err_set(&why, ERR_IO, "mha-dbd exited: %s", s->said[0] != '\0' ? s->said : how);
	lose_dbd(s, &why, WIFEXITED(status) && WEXITSTATUS(status) == CONFIG_BAD);
}

/* The mha-dbd of a killed program listens until its server has stopped. Ours leads its own session. */
static void connect_dbd(struct supervisor *s)
{
	struct seq_peer peer;
	char path[108];

	if (seq_connect(config_path_dbd(s->config, s->inst->group, path), &s->sock, &peer, NULL) != ERR_OK)
		s->sock = -1;
	else if (getsid(peer.pid) != s->dbd.pid)
		close_fd(&s->sock);
}

static void disconnect_dbd(struct supervisor *s)
{
	close_fd(&s->sock);
	pthread_mutex_lock(&s->mha->lock);
	keep_disconnected(&s->keep);
	pthread_mutex_unlock(&s->mha->lock);
}

static void send_order(struct supervisor *s, const struct dbd_msg *m)
{
	if (s->sock >= 0 && seq_send(s->sock, m, sizeof *m, NULL) != ERR_OK)
		disconnect_dbd(s);
}

static void read_dbd(struct supervisor *s)
{
	struct dbd_msg m;
	int rc = ERR_OK;

	while (s->sock >= 0 && rc == ERR_OK) {
		rc = seq_recv(s->sock, &m, sizeof m, NULL);
		if (rc == ERR_OK && dbd_msg_is_sound(&m)) {
			pthread_mutex_lock(&s->mha->lock);
			keep_take(&s->keep, clock_now_ms(), &m);
			pthread_mutex_unlock(&s->mha->lock);
		}
	}
	if (rc != ERR_OK && rc != ERR_TIMEOUT)
		disconnect_dbd(s); /* it has ended, which its pidfd tells, or is connected again */
}

/* --- the thread --- */

static bool is_ending(struct supervisor *s)
{
	bool is;

	pthread_mutex_lock(&s->mha->lock);
	is = s->is_ending;
	pthread_mutex_unlock(&s->mha->lock);
	return is;
}

static void wait_for_news(struct supervisor *s, int ms)
{
	struct pollfd fds[] = {{.fd = s->wake_fd, .events = POLLIN},
	                       {.fd = s->sock, .events = POLLIN},
	                       {.fd = s->log_fd, .events = POLLIN},
	                       {.fd = s->dbd.pidfd, .events = POLLIN}};

	(void)poll(fds, sizeof fds / sizeof *fds, ms);
	read_log(s);
	read_dbd(s);
	if (s->dbd.pid != 0 && fds[3].revents != 0)
		reap_dbd(s);
}

static void work(struct supervisor *s)
{
	int64_t now_ms = clock_now_ms();
	struct dbd_msg next;
	struct err e = ERR_INIT;
	bool is_due, may_start;

	pthread_mutex_lock(&s->mha->lock);
	may_start = now_ms >= s->keep.retry_ms;
	is_due = keep_step(&s->keep, now_ms, &next);
	pthread_mutex_unlock(&s->mha->lock);
	if (is_due)
		send_order(s, &next);
	if (s->dbd.pid == 0 && may_start && start_dbd(s, &e) != ERR_OK)
		lose_dbd(s, &e, e.code == ERR_NOTFOUND);
	else if (s->dbd.pid != 0 && s->sock < 0)
		connect_dbd(s);
	tell_news(s);
}

/* Starts at most one mha-dbd. */
static void reconnect_dbd(struct supervisor *s, int64_t until_ms)
{
	struct err e = ERR_INIT;
	bool may_start = true;

	while (s->sock < 0 && (s->dbd.pid != 0 || may_start) && clock_now_ms() < until_ms) {
		if (s->dbd.pid != 0) {
			connect_dbd(s);
		} else {
			may_start = false;
			if (start_dbd(s, &e) != ERR_OK)
				lose_dbd(s, &e, true);
		}
		wait_for_news(s, CONNECT_MS);
	}
}

static void order_stop(struct supervisor *s, int64_t until_ms)
{
	struct dbd_msg stop = {.version = DBD_MSG_VERSION,
	                       .type = DBD_STOP,
	                       .mode = DBD_STOP_FAST,
	                       .seq = s->keep.seq + 1,
	                       .epoch = s->keep.report.epoch};

	s->keep.verb = DBD_STOP;
	s->keep.verb_seq = stop.seq;
	send_order(s, &stop);
	while (s->sock >= 0 && s->keep.verb == DBD_STOP && clock_now_ms() < until_ms)
		wait_for_news(s, LOOK_MS);
}

/* A clean stop first, which has its time; then mha-dbd, which would give the server a second. */
static void stop_database(struct supervisor *s)
{
	int64_t until_ms = clock_now_ms() + (int64_t)s->inst->stop_limit_s * 1000 + STOP_MS;

	close_fd(&s->wake_fd);
	s->keep.state = KEEP_GIVEN_UP;
	order_stop(s, until_ms);
	/* The server outlives a crashed mha-dbd, and only the next one can stop it. */
	if (s->sock < 0 && s->keep.report.process != DBD_PROC_ABSENT && s->keep.report.process != DBD_PROC_STOPPED) {
		reconnect_dbd(s, until_ms);
		order_stop(s, until_ms);
	}
	if (s->dbd.pid == 0)
		return;
	kill(s->dbd.pid, SIGTERM);
	for (until_ms = clock_now_ms() + END_MS; s->dbd.pid != 0 && clock_now_ms() < until_ms;)
		wait_for_news(s, LOOK_MS);
	if (s->dbd.pid != 0) {
		kill(s->dbd.pid, SIGKILL);
		reap_dbd(s);
	}
}

static void *run(void *arg)
{
	struct supervisor *s = arg;

	while (!is_ending(s)) {
		work(s);
		wait_for_news(s, s->dbd.pid != 0 && s->sock < 0 ? CONNECT_MS : LOOK_MS);
	}
	stop_database(s);
	return NULL;
}

/* --- life --- */

static int load_config(struct supervisor *s, const char *state_dir)
{
	const char *dbd = s->mha->options.dbd;
	struct err e = ERR_INIT;
	char path[PATH_MAX];

	if (realpath(s->mha->options.supervise, s->file) == NULL)
		return fail(MHA_ENOTFOUND, "supervise: could not read %s: %s", s->mha->options.supervise, strerror(errno));
	if (strchr(dbd, '/') == NULL || dbd[0] == '/' || realpath(dbd, s->program) == NULL)
		str_copy(s->program, sizeof s->program, dbd);
	if (kernel_check(&e) != ERR_OK)
		return fail_err(&e);
	if (config_load(s->file, &s->config, &e) != ERR_OK)
		return fail_err(&e);
	if (s->config->instances_count != 1)
		return fail(MHA_EINVAL, "%s: instances has %u entries, but exactly one is required", s->file,
		            s->config->instances_count);
	s->inst = &s->config->instances[0];
	if (realpath(s->config->state_dir, path) == NULL || strcmp(path, state_dir) != 0)
		return fail(MHA_EINVAL, "%s: state_dir \"%s\" does not match the opened directory %s", s->file,
		            s->config->state_dir, state_dir);
	if (bin_dir_resolve(s->config, &s->config->instances[0], &e) != ERR_OK)
		return fail_err(&e);
	/* mha-dbd runs as another user and has a part of it; mhad opens it in the same way. The store's part stays closed. */
	if (geteuid() == 0 && s->inst->os_user != NULL && chmod(path, 0755) != 0)
		return fail(MHA_ESYSTEM, "could not make %s accessible to user %s: %s", path, s->inst->os_user,
		            strerror(errno));
	return MHA_OK;
}

static int start_thread(struct supervisor *s)
{
	int rc;

	s->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (s->wake_fd < 0)
		return fail(MHA_ESYSTEM, "eventfd failed: %s", strerror(errno));
	rc = thread_start(&s->thread, run, s);
	if (rc == 0)
		return MHA_OK;
	close_fd(&s->wake_fd);
	return fail(MHA_ESYSTEM, "could not start the supervisor thread: %s", strerror(rc));
}

static int wait_for_database(struct supervisor *s)
{
	int64_t deadline_ms = call_deadline(s->mha);
	struct err why = ERR_INIT;

	pthread_mutex_lock(&s->mha->lock);
	while ((s->keep.state == KEEP_STARTING || s->keep.news != KEEP_NO_NEWS) && handle_wait(s->mha, deadline_ms))
		continue;
	if (s->keep.state == KEEP_GIVEN_UP)
		why = s->keep.why;
	pthread_mutex_unlock(&s->mha->lock);
	return why.code == ERR_OK ? MHA_OK : fail_wrap(fail_err(&why), "group %s", s->inst->group);
}

int supervisor_start(struct mha *m, const char *state_dir, struct supervisor **ret)
{
	struct supervisor *s = mem_alloc(sizeof *s);
	int rc;

	s->mha = m;
	s->wake_fd = s->sock = s->log_fd = s->dbd.pidfd = -1;
	*ret = s;
	rc = load_config(s, state_dir);
	if (rc == MHA_OK)
		rc = start_thread(s);
	return rc == MHA_OK ? wait_for_database(s) : rc;
}

void supervisor_stop(struct supervisor *s)
{
	uint64_t one = 1;

	if (s == NULL)
		return;
	if (s->wake_fd >= 0) {
		pthread_mutex_lock(&s->mha->lock);
		s->is_ending = true;
		(void)!write(s->wake_fd, &one, sizeof one);
		pthread_mutex_unlock(&s->mha->lock);
		pthread_join(s->thread, NULL);
	}
	config_free(s->config);
	free(s);
}

json_t *supervisor_group(struct supervisor *s, const char *node)
{
	static const char *const states[] =
	        {[KEEP_STARTING] = "restarting", [KEEP_SERVING] = "steady", [KEEP_GIVEN_UP] = "given up"};
	static const char *const processes[] = {"absent", "stopped", "starting", "running", "stopping"};
	json_t *instance, *group;
	char *why;

	pthread_mutex_lock(&s->mha->lock);
	why = str_utf8(s->keep.why.text);
	instance = json_pack("{s:s,s:s,s:s,s:s,s:i,s:b,s:s,s:i}", "node", node, "role",
	                     s->keep.state == KEEP_SERVING ? "primary" : "down", "state", processes[s->keep.report.process],
	                     "position", s->keep.report.position_text, "lag_bytes", 0, "sync", false, "error", why, "port",
	                     s->inst->port);
	group = json_pack("{s:s,s:s,s:s,s:s,s:I,s:s,s:s,s:[o]}", "name", s->inst->group, "engine", s->inst->engine, "state",
	                  states[s->keep.state], "reason", why, "epoch", (json_int_t)s->keep.report.epoch, "primary", node,
	                  "durability", "async", "instances", instance);
	pthread_mutex_unlock(&s->mha->lock);
	free(why);
	return group;
}
