#include "drivers/dbd/guard.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/ipc/report_fields.h"
#include "core/ipc/seqsock.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define MS                      CLOCK_NS_PER_MS
#define PROBE_EVERY_MS          100 /* while something happens */
#define PROBE_EVERY_CALM_MS     250
#define CALM_AFTER_MS           5000
#define PROBE_EVERY_STARTING_MS 20
#define PROBE_EVERY_WATCHING_MS 15
#define QUICK_START_MS          1000 /* a longer start is a recovery, which frequent probes slow down */
#define PROBE_EVERY_STOPPED_MS  500
#define PROBE_LIMIT_MS          5000
#define PROBE_FAILURES          3 /* a single probe may time out on a busy host */
#define RESTART_AFTER_MS        50
#define RESTART_MAX_DOUBLINGS   6

void helper_init(struct helper *h, const char *task)
{
	memset(h, 0, sizeof *h);
	h->task = task;
	h->sock = -1;
}

bool helper_is_up(const struct helper *h)
{
	return h->sock >= 0;
}

static enum guard_kind kind_of(const struct guard *g, const struct helper *h)
{
	if (h == &g->hooker)
		return GUARD_HOOKER;
	return h == &g->prober ? GUARD_PROBER : h == &g->worker ? GUARD_WORKER : GUARD_KEEPER;
}

/* Its death takes nothing with it but what it was doing: the tools it runs are in its session and die with it, the server is
 * not. It is the very program that runs here: after an upgrade another one may lie at its path, with other messages. */
static int spawn_helper(struct guard *g, struct helper *h, const int fds[2], struct err *e)
{
	const char *argv[] = {g->self, "--worker", h->task, "--config", g->config_path, "--group", g->inst->group, NULL};
	struct spawn_opts o = SPAWN_INIT;

	o.argv = argv;
	o.program = "/proc/self/exe";
	o.keep_fds[0] = fds[1];
	o.keep_fd_count = 1;
	o.parent_death_signal = SIGKILL;
	o.new_session = true;
	TRY(spawn_start(&o, &h->proc, e));
	close(h->proc.pidfd);
	return guard_watch(g, fds[0], kind_of(g, h), e);
}

static void delay_restart(struct helper *h)
{
	unsigned doublings = h->failures < RESTART_MAX_DOUBLINGS ? h->failures : RESTART_MAX_DOUBLINGS;

	h->restart_at_ns = clock_now_ns() + (RESTART_AFTER_MS << doublings) * MS;
}

static void report_failure(struct guard *g, const struct helper *h, const char *cause)
{
	char what[48];

	snprintf(what, sizeof what, "worker \"%s\" of mha-dbd", h->task);
	if (!g->is_exiting)
		control_failure(g, FAILURE_WORKER, what, cause);
}

void helper_start(struct guard *g, struct helper *h)
{
	struct err e = ERR_INIT;
	int fds[2];

	h->seq = 0;
	delay_restart(h);
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) != 0) {
		err_sys(&e, errno, "could not create a worker socket");
		log_error(g->obj, "%s", e.text);
		report_failure(g, h, e.text);
		return;
	}
	int rc = spawn_helper(g, h, fds, &e);

	close(fds[1]);
	if (rc != ERR_OK) {
		log_error(g->obj, "could not start worker \"%s\": %s", h->task, e.text);
		report_failure(g, h, e.text);
		close(fds[0]);
		return;
	}
	h->sock = fds[0];
}

void helper_kill(struct guard *g, struct helper *h, const char *why)
{
	bool was_busy = h->seq != 0;

	if (!helper_is_up(h))
		return;
	h->failures++;
	log_warn(g->obj, "killing and replacing worker \"%s\" (process %d): %s", h->task, (int)h->proc.pid, why);
	kill(-h->proc.pid, SIGKILL); /* it leads its session, which includes a tool it was running */
	close(h->sock);
	h->sock = -1;
	h->seq = 0;
	delay_restart(h);
	if (h == &g->worker) {
		g->run.type = 0;
		g->chores[CHORE_CONFIG].is_due = true;
		g->chores[CHORE_PEERS].is_due = g->has_peers; /* it may have died before it did what it was told */
	}
	if (h == &g->hooker && was_busy)
		hook_ended(g, ERR_TIMEOUT, why);
	if (h == &g->worker && was_busy && g->verb.type == DBD_STOP)
		control_halted(g, ERR_TIMEOUT, why);
	else if (h == &g->worker && was_busy && g->verb.type != 0) {
		/* What it has told the server nobody knows. */
		if (g->verb.type == DBD_PROMOTE && g->server.pid != 0)
			g->lease.map->may_write = 1;
		control_verb_done(g, ERR_TIMEOUT, why);
	}
}

/* A failed operation or hook reports the cause itself. */
static void replace_failed(struct guard *g, struct helper *h, const char *why)
{
	if (h->seq == 0 || (h != &g->hooker && (h != &g->worker || g->verb.type == 0)))
		report_failure(g, h, why);
	helper_kill(g, h, why);
}

bool helper_ask(struct guard *g, struct helper *h, struct work_msg *m, int limit_ms)
{
	struct err e = ERR_INIT;

	if (!helper_is_up(h))
		return false;
	if (limit_ms > 0) {
		m->seq = ++h->last_seq;
		h->seq = m->seq;
		h->until_ns = clock_now_ns() + limit_ms * MS;
	}
	m->server_pid = g->server.pid;
	m->seen_epoch = g->lease.map->seen_epoch;
	m->promoted_epoch = g->lease.map->promoted_epoch;
	if (seq_send(h->sock, m, sizeof *m, &e) == ERR_OK)
		return true;
	helper_kill(g, h, e.text);
	return false;
}

bool helper_take_answer(struct helper *h, const struct work_msg *m)
{
	if (m->seq != h->seq)
		return false;
	h->seq = h->failures = 0;
	return true;
}

/* What others may be waiting for. */
static bool has_changed(const struct dbd_report *old, const struct dbd_report *new)
{
	return old->role != new->role || old->is_accepting != new->is_accepting || old->is_receiving != new->is_receiving ||
	       old->standby_count != new->standby_count || strcmp(old->upstream, new->upstream) != 0;
}

/* Commits that were acknowledged during the fault may be on no replica, so only what follows it counts as synchronous. The
 * setting looks right again a moment before every server process acts on it: the fault lasts until the repair has ended. */
static void track_durability(struct guard *g, const struct dbd_report *old)
{
	struct dbd_report *r = &g->report;

	if (old->fault != DBD_FAULT_NOT_DURABLE || r->fault != DBD_FAULT_NONE)
		return;
	if (g->chores[CHORE_REPAIR].is_due) {
		r->fault = old->fault;
		memcpy(r->fault_text, old->fault_text, sizeof r->fault_text);
	} else if (r->role == DBD_ROLE_PRIMARY && g->lease.map->sync_since != 0) {
		g->lease.map->sync_since = r->position;
	}
}

/* The report that ends a verb may have been read before the prober's last one. The controller would take a primary whose
 * position goes back for a restored disk. */
static void keep_position(struct dbd_report *r, const struct dbd_report *newer)
{
	if (r->role != DBD_ROLE_PRIMARY || newer->role != DBD_ROLE_PRIMARY || r->timeline != newer->timeline)
		return;
	if (newer->position > r->position) {
		r->position = newer->position;
		memcpy(r->position_text, newer->position_text, sizeof r->position_text);
	}
	if (newer->durable_position > r->durable_position) {
		r->durable_position = newer->durable_position;
		r->durable_timeline = newer->durable_timeline;
	}
}

/* Facts about the server come from the worker; what only the guard knows stays. */
static void take_facts(struct guard *g, const struct work_msg *m)
{
	struct dbd_report *r = &g->report, kept = *r;
	const struct dbd_report *seen = &m->order.report;

	if (m->server_pid != g->server.pid)
		return; /* it looked at a server that is gone */
	if (has_changed(&kept, seen))
		g->changed_ns = clock_now_ns();
	if (g->server.pid != 0 && !seen->is_accepting) {
		r->is_accepting = 0;
		r->is_starved = seen->is_starved;
		r->history = seen->history;
		r->on_trial = seen->on_trial;
		r->is_unlogged = seen->is_unlogged;
		str_copy(r->upstream, sizeof r->upstream, seen->upstream); /* its files say it */
		return;
	}
	*r = *seen;
	server_report_take(&r->server, &kept.server, ~FROM_PROBE);
	memcpy(r->last_error, kept.last_error, sizeof r->last_error);
	if (r->persisted_id != kept.persisted_id && kept.persisted_id > PERSISTED_SETTLED)
		g->chores[CHORE_CONFIG].is_due = true; /* a change may have to be reverted */
	if (g->server.pid == 0) {
		r->role = DBD_ROLE_UNKNOWN;
		r->is_log_end = r->is_log_end &&
		                (m->type == WORK_PROBED ? g->is_probe_final : g->server.leftovers_at_ns == GUARD_NEVER);
		/* A verb that replaces files passes through states that are faults only if it ends there. */
		if (m->type == WORK_PROBED && !g->is_probe_final) {
			r->fault = kept.fault;
			memcpy(r->fault_text, kept.fault_text, sizeof r->fault_text);
		}
		g->server.phase = seen->process == DBD_PROC_ABSENT ? DBD_PROC_ABSENT : DBD_PROC_STOPPED;
		return;
	}
	if (m->type != WORK_PROBED)
		keep_position(r, &kept);
	if (r->position != kept.position)
		g->moved_ns = clock_now_ns();
	if (m->needs_repair && g->driver->repair != NULL)
		g->chores[CHORE_REPAIR].is_due = true;
	track_durability(g, &kept);
	applier_judge(&g->applier, &m->replica, clock_now_ms(), r);
	failures_set(&g->failures, FAILURE_SERVER, "", clock_now_ms());
	g->probed_at_ns = clock_now_ns();
	g->received_age_ms = seen->received_age_ms;
	g->received_at_ns = g->probed_at_ns;
	if (g->server.phase == DBD_PROC_STARTING)
		g->server.phase = DBD_PROC_RUNNING;
	/* One that is being halted reads as a replica while its last commits are under way: its lease must not go back yet. */
	if (g->verb.type == DBD_STOP && kept.role == DBD_ROLE_PRIMARY)
		r->role = DBD_ROLE_PRIMARY;
	/* When a replica heard its primary last is evidence while it is fresh. */
	if (r->role == DBD_ROLE_REPLICA || r->role != kept.role || r->is_accepting != kept.is_accepting ||
	    r->is_receiving != kept.is_receiving || r->fault != kept.fault)
		g->next_report_ns = 0;
	/* The next guard may find a server that answers nobody, and has this to go by. Also for one that somebody else has made
	 * a primary. */
	if (r->role == DBD_ROLE_PRIMARY)
		g->lease.map->may_write = 1;
	if (r->role != kept.role)
		server_check_lease(g);
	/* Promise 2. This needs no leader, and the report has the cause before it says that the server has stopped. */
	if (r->role == DBD_ROLE_PRIMARY && r->is_unlogged) {
		log_error(g->obj, "%s -> stopping the primary immediately", r->fault_text);
		server_stop(g, g->driver->immediate_signal, GUARD_NEVER, GUARD_NEVER);
	}
}

/* Nothing writes to the server's log. */
static bool is_quiet(const struct guard *g)
{
	return g->server.pid == 0 && g->server.leftovers_at_ns == GUARD_NEVER &&
	       (g->verb.type == 0 || g->verb.type == DBD_STOP);
}

static void on_probed(struct guard *g, const struct work_msg *m)
{
	if (!helper_take_answer(&g->prober, m))
		return;
	g->probe_us = (uint32_t)((clock_now_ns() - g->asked_at_ns) / 1000);
	guard_progress_note(g, m->watch);
	if (m->is_stopping && m->server_pid == g->server.pid)
		server_hurry_shutdown(g);
	/* It may have seen the role from before the verb, and must not replace what the verb has reported. */
	if (g->is_probe_stale && (m->server_pid != 0 || m->order.report.on_trial != 0 || g->report.on_trial != 0)) {
		g->next_probe_ns = 0;
		return;
	}
	take_facts(g, m);
	if (g->listen_at_ns != GUARD_NEVER)
		g->listen_at_ns = 0;
	/* The last processes of a server may have ended during this probe: the end of its log takes another one. */
	if (!g->is_probe_final && is_quiet(g)) {
		g->next_probe_ns = 0;
		return;
	}
	if (g->report_now_seq != 0)
		g->report_now_until_ns = 0;
	if (g->verb.type == DBD_STOP && g->verb.is_waiting_probe && m->server_pid == 0 && g->server.pid == 0)
		control_verb_done(g, ERR_OK, "");
}

static void on_done(struct guard *g, const struct work_msg *m)
{
	struct lease *l = g->lease.map;

	if (!helper_take_answer(&g->worker, m))
		return;
	g->watch_until_ns = 0;
	if (m->sync_since != 0 && g->server.pid != 0)
		l->sync_since = m->sync_since;
	if (g->verb.type == DBD_PROMOTE && m->rc == ERR_OK && m->promoted_epoch > l->promoted_epoch)
		l->promoted_epoch = m->promoted_epoch;
	/* Its data is another server's now: nothing of its own past as a primary is left to undo. */
	if ((g->verb.type == DBD_REWIND || g->verb.type == DBD_REBUILD) && m->rc == ERR_OK)
		l->promoted_epoch = 0;
	/* A promotion that was refused before the server was told leaves the replica a replica; one that failed later may still
	 * make it a primary. */
	if (g->verb.type == DBD_PROMOTE)
		l->may_write = g->server.pid != 0 && (m->rc == ERR_OK || m->is_committed != 0 || g->verb.was_writable) ? 1 : 0;
	g->is_probe_stale = m->order.report.is_accepting != 0 || g->verb.type == DBD_INSTALL || g->verb.type == DBD_REVERT;
	take_facts(g, m);
	local_check_take(&g->local, m);
	if (g->verb.type == DBD_CREATE && m->rc == ERR_OK && m->order.text[0] != '\0')
		control_note(g, ERR_OK, m->order.text); /* somebody's database was taken over */
	control_verb_done(g, m->rc, m->order.text);
}

static void on_hooked(struct guard *g, const struct work_msg *m)
{
	if (helper_take_answer(&g->hooker, m))
		hook_ended(g, m->rc, m->order.text);
}

static void on_halted(struct guard *g, const struct work_msg *m)
{
	if (helper_take_answer(&g->worker, m))
		control_halted(g, m->rc, m->order.text);
}

static void on_progress(struct guard *g)
{
	if (g->server.pid == 0)
		g->progress_ns = clock_now_ns();
	if (g->verb.stall_ms > 0)
		g->worker.until_ns = clock_now_ns() + g->verb.stall_ms * MS;
	else if (g->verb.type == DBD_PROMOTE) /* it is removing the files that a restore has replaced */
		g->worker.until_ns = clock_now_ns() + g->driver->promote.limit_ms * MS;
}

/* A rebuild that is retried would repeat its warnings. */
static void on_note(struct guard *g, const struct work_msg *m)
{
	if (m->rc == ERR_OK || g->verb.type != DBD_REBUILD || failures_is_new(&g->failures, m->order.text))
		control_note(g, m->rc, m->order.text);
}

static void on_copied(struct guard *g, const struct dbd_report *r)
{
	if (r->copied_bytes != g->verb.copied_bytes)
		on_progress(g);
	g->verb.copied_bytes = r->copied_bytes;
	g->verb.copy_bytes = r->copy_bytes;
}

/* A worker reads what a database says, so it may be made to say anything. */
static bool is_sound(const struct work_msg *m)
{
	return m->argv_len <= sizeof m->argv && (m->argv_len == 0 || m->argv[m->argv_len - 1] == '\0') &&
	       DBD_IS_ENDED(m->replica.resume_call) && DBD_IS_ENDED(m->replica.applier_wait) &&
	       DBD_IS_ENDED(m->replica.applier_error) && DBD_IS_ENDED(m->replica.receiver_error) &&
	       DBD_IS_ENDED(m->write_error) && DBD_IS_ENDED(m->set_aside) && m->chore < CHORE_COUNT &&
	       dbd_msg_is_sound(&m->order);
}

void helper_on_readable(struct guard *g, struct helper *h)
{
	struct err e = ERR_INIT;
	struct work_msg m;
	int rc;

	while (helper_is_up(h)) {
		rc = seq_recv(h->sock, &m, sizeof m, &e);
		if (rc == ERR_TIMEOUT)
			return;
		if (rc != ERR_OK)
			replace_failed(g, h, rc == ERR_UNREACHABLE ? "it exited unexpectedly" : e.text);
		else if (!is_sound(&m))
			replace_failed(g, h, "it sent a malformed message");
		else if (m.type == WORK_PROBED && h == &g->prober)
			on_probed(g, &m);
		else if (m.type == WORK_DONE && h == &g->worker)
			on_done(g, &m);
		else if (m.type == WORK_CHORE_DONE && h == &g->worker)
			chores_on_done(g, &m);
		else if (m.type == WORK_DISK_OK && h == &g->keeper)
			upkeep_on_disk_ok(g, &m);
		else if (m.type == WORK_DOOR_OK && h == &g->keeper)
			upkeep_on_door_ok(g, &m);
		else if (m.type == WORK_KEPT && h == &g->keeper)
			upkeep_on_kept(g, &m);
		else if (m.type == WORK_NOTE)
			on_note(g, &m);
		else if (m.type == WORK_HOOKED && h == &g->hooker)
			on_hooked(g, &m);
		else if (m.type == WORK_HALTED && h == &g->worker)
			on_halted(g, &m);
		else if (m.type == WORK_RUN && h == &g->worker)
			server_run(g, &m);
		else if (m.type == WORK_COPIED && h == &g->worker)
			on_copied(g, &m.order.report);
		else if (m.type == WORK_PROGRESS && h == &g->worker)
			on_progress(g);
		else
			replace_failed(g, h, "it sent an unexpected message");
	}
}

void helper_on_child(struct guard *g, pid_t pid, bool is_stopped)
{
	struct helper *all[] = {&g->prober, &g->worker, &g->keeper, &g->hooker}, *h = NULL;
	size_t i;

	for (i = 0; i < sizeof all / sizeof all[0]; i++)
		if (pid == all[i]->proc.pid)
			h = all[i];
	if (h != NULL && helper_is_up(h))
		replace_failed(g, h, is_stopped ? "it was stopped by a signal" : "it exited unexpectedly");
}

static void send_probe(struct guard *g, int64_t now_ns)
{
	struct work_msg m = {.type = WORK_PROBE, .is_overloaded = overload_is_recent(g, now_ns)};
	bool is_calm = g->verb.type == 0 && now_ns - g->changed_ns >= CALM_AFTER_MS * MS;
	bool is_quick_start = g->server.phase == DBD_PROC_STARTING && now_ns - g->server.since_ns < QUICK_START_MS * MS;
	int every_ms = PROBE_EVERY_MS;

	if (now_ns < g->watch_until_ns && g->report.is_receiving)
		every_ms = PROBE_EVERY_WATCHING_MS;
	else if (g->server.pid == 0)
		every_ms = PROBE_EVERY_STOPPED_MS;
	else if (is_quick_start)
		every_ms = PROBE_EVERY_STARTING_MS;
	else if (is_calm)
		every_ms = PROBE_EVERY_CALM_MS;
	g->next_probe_ns = now_ns + every_ms * MS;
	g->asked_at_ns = now_ns;
	g->is_probe_stale = false;
	g->is_probe_final = is_quiet(g);
	m.watch = (uint8_t)guard_progress_watch(g);
	helper_ask(g, &g->prober, &m, m.is_overloaded ? DRIVER_OVERLOAD_MS : PROBE_LIMIT_MS);
}

/* ERR_UNREACHABLE, because a stall says nothing about the local data: a rewind is retried, not replaced by a rebuild. A server
 * that the operation has started is in recovery, which has a timeout of its own. */
static void end_stalled(struct guard *g)
{
	const char *suspect = "the source node and the network";
	char why[96];

	if (g->server.pid != 0) {
		on_progress(g);
		return;
	}
	if (g->verb.type == DBD_INSTALL || g->verb.type == DBD_REVERT)
		suspect = "the disks of this node";
	snprintf(why, sizeof why, "no progress for %d s: check %s", g->verb.stall_ms / 1000, suspect);
	g->stalls++;
	g->worker.seq = 0;
	helper_kill(g, &g->worker, why);
	control_verb_done(g, ERR_UNREACHABLE, why);
}

static void time_out(struct guard *g, struct helper *h)
{
	static const char no_probe[] = "it did not answer a probe in time";

	if (h == &g->worker && g->verb.stall_ms > 0)
		end_stalled(g);
	else if (h == &g->prober && h->failures + 1 < PROBE_FAILURES)
		helper_kill(g, h, no_probe);
	else
		replace_failed(g, h, h == &g->prober ? no_probe : "it timed out");
}

static void tick_one(struct guard *g, struct helper *h, int64_t now_ns)
{
	if (helper_is_up(h) && h->seq != 0 && now_ns >= h->until_ns)
		time_out(g, h);
	if (!helper_is_up(h) && now_ns >= h->restart_at_ns && !g->is_exiting)
		helper_start(g, h);
}

void helper_tick(struct guard *g, int64_t now_ns)
{
	if (hook_is_wanted(g))
		tick_one(g, &g->hooker, now_ns);
	hook_tick(g);
	if (suspend_is_active(g))
		return;
	overload_tick(g, now_ns);
	tick_one(g, &g->prober, now_ns);
	tick_one(g, &g->worker, now_ns);
	tick_one(g, &g->keeper, now_ns);
	if (helper_is_up(&g->prober) && g->prober.seq == 0 && now_ns >= g->next_probe_ns)
		send_probe(g, now_ns);
	chores_tick(g, now_ns);
	upkeep_tick(g, now_ns);
}

static int64_t due_of(const struct guard *g, const struct helper *h)
{
	if (!helper_is_up(h))
		return g->is_exiting ? GUARD_NEVER : h->restart_at_ns;
	return h->seq != 0 ? h->until_ns : GUARD_NEVER;
}

int64_t helper_due_ns(const struct guard *g)
{
	int64_t due = due_of(g, &g->prober), worker = due_of(g, &g->worker), keeper = due_of(g, &g->keeper);
	int64_t hooker = hook_is_wanted(g) ? due_of(g, &g->hooker) : GUARD_NEVER;

	if (suspend_is_active(g))
		return hooker;
	if (helper_is_up(&g->prober) && g->prober.seq == 0 && g->next_probe_ns < due)
		due = g->next_probe_ns;
	due = keeper < due ? keeper : due;
	due = hooker < due ? hooker : due;
	return worker < due ? worker : due;
}
