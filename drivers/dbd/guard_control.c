#include "drivers/common/sessions.h"
#include "drivers/dbd/guard.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/ipc/seqsock.h"
#include "core/os/open_files.h"
#include "drivers/dbd/hook.h"

#include <assert.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define MS                      CLOCK_NS_PER_MS
#define REPORT_EVERY_MS         400 /* at the latest; each answer is a report too */
#define REPORT_NOW_LIMIT_MS     100
#define STOP_IMMEDIATE_LIMIT_MS 10000
#define STOP_IMMEDIATE_KILL_MS  3000
#define STOP_PROBE_LIMIT_MS     2000
#define PROGRESS_SHOWN_MS       2000 /* several heartbeats */
#define DRAIN_MAX_MS            60000
#define STALL_MAX_DOUBLINGS     6

static void close_control(struct guard *g, const char *why)
{
	if (g->control_fd < 0)
		return;
	log_info(g->obj, "the control process disconnected: %s", why);
	close(g->control_fd);
	g->control_fd = -1;
	g->report_now_seq = 0;
	if (g->verb.type != 0)
		g->verb.seq = 0; /* the verb goes on; nobody is there to be told */
}

int control_accept_from(struct guard *g, int listen_fd, pid_t *ret_pid)
{
	struct err e = ERR_INIT;
	struct seq_peer peer;
	int fd;

	if (seq_accept(listen_fd, &fd, &peer, &e) != ERR_OK || fd < 0)
		return -1;
	if (peer.uid != 0 && peer.uid != geteuid() && peer.uid != g->control_uid) {
		log_warn(g->obj, "rejected connection from process %d: uid %d is not allowed", (int)peer.pid, (int)peer.uid);
		close(fd);
		return -1;
	}
	*ret_pid = peer.pid;
	return fd;
}

void control_accept(struct guard *g)
{
	struct err e = ERR_INIT;
	pid_t pid;
	int fd = control_accept_from(g, g->listen_fd, &pid);

	if (fd < 0)
		return;
	close_control(g, "replaced by a new connection");
	if (guard_watch(g, fd, GUARD_CONTROL, &e) != ERR_OK) {
		close(fd);
		return;
	}
	g->control_fd = fd;
	log_info(g->obj, "control process %d connected", (int)pid);
	control_report(g);
}

static int32_t age_ms(int64_t since_ns, int64_t now_ns)
{
	int64_t age = (now_ns - since_ns) / MS;

	return age > INT32_MAX ? INT32_MAX : (int32_t)age;
}

/* What the workers saw, completed by what the guard knows at this instant. */
static void fill_report(const struct guard *g, struct dbd_report *r)
{
	const char *what = "";
	const struct lease *l = g->lease.map;
	int64_t now_ns = clock_now_ns(), hung_ms = upkeep_hung_ms(g, now_ns, &what);

	*r = g->report;
	str_copy(r->failure, sizeof r->failure, failures_current(&g->failures, clock_now_ms()));
	r->local = local_check_report(&g->local, g->driver, g->server.pid);
	r->process = g->server.phase;
	r->verb = (uint8_t)g->verb.type;
	r->verb_seconds = g->verb.type != 0 ? (uint32_t)((now_ns - g->verb.since_ns) / (1000 * MS)) : 0;
	r->probe_age_ms = -1;
	if (g->probed_at_ns != 0)
		r->probe_age_ms = overload_excuse(g, now_ns, age_ms(g->probed_at_ns, now_ns));
	else if (g->server.pid != 0)
		r->probe_age_ms = age_ms(g->server.since_ns, now_ns);
	if (hung_ms > 0) { /* sessions may still answer from memory; the database does not work */
		r->is_accepting = 0;
		if (r->probe_age_ms < hung_ms)
			r->probe_age_ms = (int32_t)hung_ms;
		snprintf(r->last_error, sizeof r->last_error, "%s not answered for %lld s", what, (long long)hung_ms / 1000);
	}
	r->probe_us = g->probe_us;
	r->is_progressing = g->progress_ns != 0 && age_ms(g->progress_ns, now_ns) < PROGRESS_SHOWN_MS;
	r->open_files = (uint16_t)open_files(getpid());
	r->copied_bytes = g->verb.copied_bytes;
	r->copy_bytes = g->verb.copy_bytes;
	r->received_age_ms = -1;
	if (g->probed_at_ns != 0 && g->received_age_ms >= 0)
		r->received_age_ms = g->received_age_ms + age_ms(g->received_at_ns, now_ns);
	r->epoch = l->seen_epoch;
	r->promoted_epoch = l->promoted_epoch;
	r->may_write = g->server.pid != 0 && l->may_write != 0;
	r->is_lease_expired = l->is_expired != 0;
	r->is_suspended = suspend_is_active(g);
	upkeep_fill_disk(g, now_ns, r);
	r->disk_age_ms = g->server.pid != 0 ? age_ms(MAX(g->disk_ok_ns, g->server.since_ns), now_ns) : 0;
	r->sync_since = r->role == DBD_ROLE_PRIMARY ? l->sync_since : 0;
}

/* A Unix socket stops polling as writable when a quarter of its buffer is in use. Reports leave the rest to replies and
 * events, which are not repeated. */
static bool has_room_for_report(int fd)
{
	struct pollfd p = {.fd = fd, .events = POLLOUT};

	return poll(&p, 1, 0) != 0;
}

static void send_msg(struct guard *g, struct dbd_msg *m)
{
	struct err e = ERR_INIT;

	g->next_report_ns = clock_now_ns() + REPORT_EVERY_MS * MS;
	if (g->control_fd < 0 || (m->type == DBD_REPORT && !has_room_for_report(g->control_fd)))
		return;
	m->version = DBD_MSG_VERSION;
	fill_report(g, &m->report);
	/* A reader that is behind may lose a report, never a reply: it would wait for ever. */
	if (seq_send(g->control_fd, m, sizeof *m, &e) != ERR_OK && (e.code != ERR_TIMEOUT || m->type == DBD_REPLY))
		close_control(g, e.text);
}

void control_report(struct guard *g)
{
	struct dbd_msg m = {.type = DBD_REPORT};

	send_msg(g, &m);
}

static void reply(struct guard *g, uint32_t seq, int rc, const char *text)
{
	struct dbd_msg m = {.type = DBD_REPLY, .seq = seq, .rc = rc};

	str_copy(m.text, sizeof m.text, text);
	if (seq != 0)
		send_msg(g, &m);
}

void control_note(struct guard *g, int rc, const char *text)
{
	struct dbd_msg m = {.type = DBD_NOTE, .rc = rc};

	str_copy(m.text, sizeof m.text, text);
	send_msg(g, &m);
}

void control_failure(struct guard *g, enum failure_source source, const char *what, const char *cause)
{
	char text[FAILURE_TEXT_SIZE] = "";

	if (cause[0] != '\0' && snprintf(text, sizeof text, "%s failed: %s", what, cause) < 0)
		return;
	failures_set(&g->failures, source, text, clock_now_ms());
}

/* An event waits until the control process is there to record it. */
static void announce_failures(struct guard *g)
{
	const struct dbd_report *r = &g->report;
	bool is_replica_serving = r->is_receiving && r->replication == DBD_REPLICATION_OK;
	int64_t now_ms = clock_now_ms();
	const char *text;

	failures_set(&g->failures, FAILURE_REPLICATION, r->replication_text, now_ms);
	failures_tick(&g->failures, r->is_accepting && (r->role == DBD_ROLE_PRIMARY || is_replica_serving), now_ms);
	while (g->control_fd >= 0 && (text = failures_next_event(&g->failures, now_ms)) != NULL)
		control_note(g, ERR_IO, text);
}

/* A rejected configuration is an answer, not a failure. A stop that succeeds does not make up for what failed before. */
static void record_outcome(struct guard *g, int rc, const char *text)
{
	uint16_t type = g->verb.type;
	const char *cause = rc == ERR_OK ? "" : text;

	if (g->verb.is_interrupted || type == DBD_CONFIG_TRY || type == DBD_CHECK_ADOPTION ||
	    (type == DBD_STOP && rc == ERR_OK))
		return;
	control_failure(g, FAILURE_VERB, type == DBD_REBUILD ? "reinitialization" : driver_verb_name(type), cause);
	if (g->verb.stall_ms > 0 && rc == ERR_OK)
		g->stalls = 0;
	if (type == DBD_REBUILD) {
		g->report.rebuilds++;
		str_copy(g->report.rebuild_error, sizeof g->report.rebuild_error, cause);
	}
	announce_failures(g);
}

void control_verb_done(struct guard *g, int rc, const char *text)
{
	const char *name = driver_verb_name(g->verb.type);
	int32_t took_ms = age_ms(g->verb.since_ns, clock_now_ns());
	uint32_t seq = g->verb.seq;
	char reason[256];

	if (g->verb.type == DBD_DIAGNOSE) { /* its result is an answer, not a failure */
		memset(&g->verb, 0, sizeof g->verb);
		if (rc == ERR_STRANDED)
			control_note(g, rc, text);
		reply(g, seq, rc, text);
		return;
	}
	snprintf(reason, sizeof reason, "%s%s%.220s", rc != ERR_OK ? name : "", rc != ERR_OK ? ": " : "", text);
	record_outcome(g, rc, text);
	memset(&g->verb, 0, sizeof g->verb);
	str_copy(g->report.last_error, sizeof g->report.last_error, rc != ERR_OK ? reason : "");
	if (rc == ERR_OK)
		log_info(g->obj, "%s done in %d ms%s%s", name, took_ms, text[0] != '\0' ? ": " : "", text);
	else
		log_warn(g->obj, "%s failed after %d ms: %s", name, took_ms, text);
	control_report(g);
	reply(g, seq, rc, rc != ERR_OK ? reason : text);
}

static void on_lease(struct guard *g, const struct dbd_msg *m)
{
	struct lease *l = g->lease.map;
	int64_t expires_ns;
	struct err e = ERR_INIT;
	int rc = lease_expiry(m->deadline_ns, clock_now_ns(), &expires_ns, &e);

	if (rc == ERR_OK) {
		l->expires_ns = expires_ns;
		l->may_suspend = m->mode != DBD_LEASE_STOP;
		server_check_lease(g);
		if (m->mode == DBD_LEASE_RESUME) {
			suspend_resume(g);
			server_check_lease(g);
		}
	}
	reply(g, m->seq, rc, e.text);
}

static void on_report_now(struct guard *g, const struct dbd_msg *m)
{
	if (g->report_now_seq != 0)
		reply(g, g->report_now_seq, ERR_OK, "");
	g->report_now_seq = m->seq;
	g->report_now_until_ns = clock_now_ns() + REPORT_NOW_LIMIT_MS * MS;
	g->watch_until_ns = clock_now_ns() + m->grace_ms * MS;
	g->next_probe_ns = 0;
}

static void on_peers(struct guard *g, const struct dbd_msg *m)
{
	struct peer_list named;
	struct err e = ERR_INIT;
	int rc = peer_list_take(m, &named, &e);

	if (rc == ERR_OK && (!g->has_peers || !peer_list_is_same(&named, &g->peers))) {
		g->peers = named;
		g->has_peers = g->chores[CHORE_PEERS].is_due = true;
		g->chores[CHORE_PEERS].at_ns = 0;
	}
	reply(g, m->seq, rc, e.text);
}

static void begin_verb(struct guard *g, const struct dbd_msg *m)
{
	if (m->type == DBD_STOP || m->type == DBD_DETACH || m->type == DBD_PROMOTE || m->type == DBD_RESTART)
		guard_task_end(g);
	g->verb = (struct pending){.type = m->type, .seq = m->seq, .since_ns = clock_now_ns(), .grace_ms = m->grace_ms};
}

/* A clean stop has its time as well: it waits for the archiver, whose command may never end, after everything else is done. */
static void end_server(struct guard *g, bool is_fast)
{
	int64_t now_ns = clock_now_ns(), fast_ms = (int64_t)g->inst->stop_limit_s * 1000;
	bool is_still_clean = g->server.kill_at_ns == GUARD_NEVER || g->server.kill_at_ns > g->server.immediate_at_ns;

	if (g->verb.grace_ms > 0 && g->verb.grace_ms < fast_ms)
		fast_ms = g->verb.grace_ms;
	/* In a switchover, an engine with a halt gets here if that has failed. Its shutdown may roll back for hours. */
	if (is_fast && is_still_clean && (g->verb.grace_ms == 0 || g->driver->halt.run == NULL))
		g->verb.flush_ms = fast_ms;
	g->verb.until_ns = now_ns + (is_fast ? fast_ms : 0) * MS + STOP_IMMEDIATE_LIMIT_MS * MS;
	if (g->server.pid == 0) {
		g->verb.is_waiting_probe = true;
		g->next_probe_ns = 0;
	} else {
		server_stop(g, is_fast ? g->driver->fast_signal : g->driver->immediate_signal,
		            is_fast ? now_ns + fast_ms * MS : GUARD_NEVER,
		            now_ns + (is_fast ? fast_ms : 0) * MS + STOP_IMMEDIATE_KILL_MS * MS);
	}
}

static void halt_server(struct guard *g, bool is_fast)
{
	struct work_msg ask = {.type = WORK_HALT};

	str_copy(ask.order.peer_node, sizeof ask.order.peer_node, g->verb.successor);
	if (is_fast && g->driver->halt.run != NULL && server_is_primary(g)) {
		g->verb.is_waiting_halt = true;
		if (helper_ask(g, &g->worker, &ask, g->driver->halt.limit_ms) || !g->verb.is_waiting_halt)
			return;
		g->verb.is_waiting_halt = false;
	}
	end_server(g, is_fast);
}

/* The lease's timer runs on during a drain, and stops the server at the deadline as always. */
void control_stop_server(struct guard *g, bool is_fast)
{
	struct work_msg ask = {.type = WORK_DRAIN, .order.drain_ms = g->verb.drain_ms};

	g->verb.is_waiting_hook = false;
	if (is_fast && g->verb.drain_ms > 0 && g->driver->list_sessions != NULL && server_is_primary(g)) {
		g->verb.is_waiting_drain = true;
		if (helper_ask(g, &g->worker, &ask, g->verb.drain_ms + SESSIONS_DRAIN_EXTRA_MS) || !g->verb.is_waiting_drain)
			return;
		g->verb.is_waiting_drain = false;
	}
	halt_server(g, is_fast);
}

static void on_drained(struct guard *g, int rc, const char *text)
{
	char note[256];

	g->verb.is_waiting_drain = false;
	if (rc != ERR_OK) {
		snprintf(note, sizeof note, "drain incomplete: %.200s -> stopping the server", text);
		log_warn(g->obj, "%s", note);
		control_note(g, rc, note);
	}
	halt_server(g, true);
}

void control_halted(struct guard *g, int rc, const char *text)
{
	if (g->verb.is_waiting_drain) {
		on_drained(g, rc, text);
		return;
	}
	if (!g->verb.is_waiting_halt)
		return; /* another stop has come since */
	g->verb.is_waiting_halt = false;
	if (rc != ERR_OK)
		log_warn(g->obj, "%s -> requesting a normal shutdown", text);
	/* Only a switchover, which sets grace_ms, has no time for a normal shutdown. */
	end_server(g, rc != ERR_OK || g->verb.grace_ms == 0);
}

/* The one verb that needs no worker, so that it works whatever hangs. */
static void on_stop(struct guard *g, const struct dbd_msg *m)
{
	bool is_fast = m->mode != DBD_STOP_IMMEDIATE && !suspend_is_active(g), was_draining = g->verb.is_waiting_drain;

	if (m->mode != DBD_STOP_FAST && m->mode != DBD_STOP_IMMEDIATE && m->mode != DBD_STOP_RESTART) {
		reply(g, m->seq, ERR_INVAL, "stop: the mode must be fast or immediate");
		return;
	}
	g->report.is_restarting = m->mode == DBD_STOP_RESTART && g->server.pid != 0;
	suspend_kill(g, "a stop was requested");
	g->verb.is_interrupted = true;
	if (g->verb.type == DBD_STOP)
		control_verb_done(g, ERR_REFUSED, "superseded by a newer stop command");
	if (g->verb.type != 0 || was_draining) {
		helper_kill(g, &g->worker, "interrupted by a stop command");
		helper_start(g, &g->worker);
	}
	g->run.type = 0;
	begin_verb(g, m);
	g->verb.until_ns = GUARD_NEVER;
	g->verb.drain_ms = m->drain_ms < DRAIN_MAX_MS ? m->drain_ms : DRAIN_MAX_MS;
	str_copy(g->verb.successor, sizeof g->verb.successor, m->peer_node);
	g->verb.is_waiting_hook = is_fast && hook_before_stop(g);
	if (!g->verb.is_waiting_hook)
		control_stop_server(g, is_fast);
}

/* Before the order goes out: from here on the server may become writable, and its time is limited already. */
static int license_promotion(struct guard *g, const struct dbd_msg *m, struct err *e)
{
	int64_t now_ns = clock_now_ns(), expires_ns;

	TRY(lease_expiry(m->deadline_ns, now_ns, &expires_ns, e));
	if (expires_ns <= now_ns)
		return err_set(e, ERR_REFUSED, "the command's lease has already expired: use a later deadline");
	g->verb.was_writable = g->lease.map->may_write != 0;
	g->lease.map->expires_ns = expires_ns;
	g->lease.map->may_write = 1;
	server_check_lease(g);
	return ERR_OK;
}

static void on_verb(struct guard *g, const struct dbd_msg *m)
{
	const struct driver_verb *v = driver_verb_of(g->driver, m->type);
	struct work_msg ask = {.type = WORK_VERB};
	struct err e = ERR_INIT;

	assert(v != NULL);
	if (g->verb.type == DBD_DIAGNOSE && m->type != DBD_DIAGNOSE) /* it may be waiting for a primary that has failed */
		helper_kill(g, &g->worker, "interrupted by another command");
	if (g->verb.type != 0 || suspend_is_active(g)) {
		struct dbd_msg busy = {.type = DBD_REPLY, .seq = m->seq, .rc = ERR_REFUSED, .mode = DBD_REPLY_BUSY};

		if (suspend_is_active(g))
			str_copy(busy.text, sizeof busy.text, "the server is suspended because its lease expired");
		else
			snprintf(busy.text, sizeof busy.text, "busy with %s", driver_verb_name(g->verb.type));
		if (m->seq != 0)
			send_msg(g, &busy);
		return;
	}
	if (g->is_exiting) {
		reply(g, m->seq, ERR_REFUSED, "mha-dbd is shutting down");
		return;
	}
	begin_verb(g, m);
	log_info(g->obj, "%s requested, epoch %llu%s%s", driver_verb_name(m->type), (unsigned long long)m->epoch,
	         m->peer_node[0] != '\0' ? ", peer " : "", m->peer_node);
	if (m->type == DBD_PROMOTE && license_promotion(g, m, &e) != ERR_OK) {
		control_verb_done(g, (int)e.code, e.text);
		return;
	}
	if (!helper_is_up(&g->worker))
		helper_start(g, &g->worker);
	ask.order = *m;
	control_report(g);
	int limit_ms = v->limit_ms;

	if (m->type == DBD_PROMOTE)
		limit_ms += (int)hook_config(g->cfg, HOOK_BEFORE_PROMOTE)->limit_s * 1000;
	/* The source may be healthy and slow to begin, with a long checkpoint for instance, so each attempt waits longer. */
	if (m->type == DBD_REWIND || m->type == DBD_REBUILD || m->type == DBD_INSTALL || m->type == DBD_REVERT)
		g->verb.stall_ms = limit_ms <<= g->stalls < STALL_MAX_DOUBLINGS ? g->stalls : STALL_MAX_DOUBLINGS;
	if (!helper_ask(g, &g->worker, &ask, limit_ms) && g->verb.type != 0)
		control_verb_done(g, ERR_TIMEOUT, "could not start a worker; see the mha-dbd log");
}

/* The newest epoch counts from the moment it is heard of. The lease file keeps it if the guard dies, the worker writes it to
 * disk. */
static int check_epoch(struct guard *g, const struct dbd_msg *m, struct err *e)
{
	struct work_msg tell = {.type = WORK_EPOCH};
	struct lease *l = g->lease.map;

	if (m->epoch < l->seen_epoch)
		return err_set(e, ERR_REFUSED, "epoch %llu is older than the latest known epoch %llu",
		               (unsigned long long)m->epoch, (unsigned long long)l->seen_epoch);
	if (m->epoch > l->seen_epoch) {
		l->seen_epoch = m->epoch;
		helper_ask(g, &g->worker, &tell, 0);
	}
	return ERR_OK;
}

static void on_request(struct guard *g, const struct dbd_msg *m)
{
	struct err e = ERR_INIT;

	if (m->version != DBD_MSG_VERSION || m->seq == 0 || !dbd_msg_is_sound(m)) {
		reply(g, m->seq, ERR_PROTOCOL, "malformed request");
	} else if (m->type == DBD_REPORT_NOW) {
		on_report_now(g, m);
	} else if (m->type == DBD_PEERS) {
		on_peers(g, m);
	} else if (m->type == DBD_CONFIG) {
		g->chores[CHORE_CONFIG].is_due = true;
		g->chores[CHORE_CONFIG].at_ns = 0;
		reply(g, m->seq, ERR_OK, "");
	} else if (m->type != DBD_LEASE && m->type != DBD_STOP && driver_verb_of(g->driver, m->type) == NULL) {
		reply(g, m->seq, ERR_PROTOCOL, "unknown request type");
	} else if (m->type == DBD_CHECK_ADOPTION) {
		on_verb(g, m);
	} else if (check_epoch(g, m, &e) != ERR_OK) {
		reply(g, m->seq, (int)e.code, e.text);
	} else if (m->type == DBD_LEASE) {
		on_lease(g, m);
	} else if (m->type == DBD_STOP) {
		on_stop(g, m);
	} else {
		on_verb(g, m);
	}
}

void control_on_readable(struct guard *g)
{
	struct err e = ERR_INIT;
	struct dbd_msg m;
	int rc, fd = g->control_fd;

	while (g->control_fd == fd && fd >= 0) {
		rc = seq_recv(fd, &m, sizeof m, &e);
		if (rc == ERR_TIMEOUT)
			return;
		if (rc != ERR_OK)
			close_control(g, e.text);
		else
			on_request(g, &m);
	}
}

void control_tick(struct guard *g, int64_t now_ns)
{
	uint32_t seq = g->report_now_seq;

	if (now_ns >= g->listen_at_ns)
		g->listen_at_ns = guard_watch(g, g->listen_fd, GUARD_LISTEN, NULL) == ERR_OK ? GUARD_NEVER
		                                                                             : now_ns + REPORT_EVERY_MS * MS;
	if (g->verb.type == DBD_STOP && g->verb.is_waiting_probe && g->verb.until_ns > now_ns + STOP_PROBE_LIMIT_MS * MS)
		g->verb.until_ns = now_ns + STOP_PROBE_LIMIT_MS * MS;
	if (g->verb.type == DBD_STOP && now_ns >= g->verb.until_ns) {
		if (g->verb.is_waiting_probe)
			control_verb_done(g, ERR_OK, "stopped, but its files could not be read yet");
		else
			control_verb_done(g, ERR_TIMEOUT,
			                  "the server has not exited yet: wait longer, or stop it with mode immediate");
	}
	if (seq != 0 && now_ns >= g->report_now_until_ns) {
		g->report_now_seq = 0;
		control_report(g);
		reply(g, seq, ERR_OK, "");
	}
	announce_failures(g);
	if (now_ns >= g->next_report_ns)
		control_report(g);
}

int64_t control_due_ns(const struct guard *g)
{
	int64_t due = g->next_report_ns < g->listen_at_ns ? g->next_report_ns : g->listen_at_ns;

	if (g->verb.type == DBD_STOP && g->verb.until_ns < due)
		due = g->verb.until_ns;
	if (g->report_now_seq != 0 && g->report_now_until_ns < due)
		due = g->report_now_until_ns;
	return due;
}
