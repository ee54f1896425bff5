#include "drivers/dbd/worker.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/config/mapping.h"
#include "core/config/roster.h"
#include "core/config/settings_snapshot.h"
#include "core/ipc/report_fields.h"
#include "core/ipc/seqsock.h"
#include "drivers/backup/install.h"
#include "drivers/backup/serve.h"
#include "drivers/backup/staged.h"
#include "drivers/check/inspect.h"
#include "drivers/check/settings.h"
#include "drivers/common/auth.h"
#include "drivers/common/backup.h"
#include "drivers/common/driver.h"
#include "drivers/common/epoch.h"
#include "drivers/common/history_id.h"
#include "drivers/common/own_logs.h"
#include "drivers/common/persisted.h"
#include "drivers/common/progress.h"
#include "drivers/common/sessions.h"
#include "drivers/common/set_aside.h"
#include "drivers/common/task.h"
#include "drivers/common/work_msg.h"
#include "drivers/dbd/detectors.h"
#include "drivers/dbd/disk_probe.h"
#include "drivers/dbd/hook.h"
#include "drivers/dbd/inspection.h"
#include "drivers/dbd/local_check.h"
#include "drivers/dbd/registry.h"
#include "drivers/dbd/service.h"
#include "drivers/dbd/socket_link.h"
#include "drivers/dbd/verify.h"
#include "drivers/host/disk_work.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"
#include "drivers/host/swap.h"

#include <assert.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#define LOGGED_KNOCK_MS 10000
#define LOGS_EVERY_MS      60000
#define RUN_LIMIT_MS       10000
#define DETACH_PATIENCE_MS 2000
#define DETACH_LIMIT_MS    6000
#define LONG_CHECKPOINT_MS 5000

struct worker {
	struct driver_ctx ctx;
	const struct driver *driver;
	struct service service;
	struct inspection inspection;
	struct detectors detectors;
	struct settings_watch settings;
	struct local_check local;
	struct disk_verdict disk; /* of this round */
	int64_t logs_due_ms;
	int64_t knock_due_ms; /* while the server with this pid logs its logins */
	pid_t knocked_pid;
	enum work_watch watch;
	struct disk_work watched;
	long long changes;
	char obj[64];
	char epoch_path[DRIVER_PATH_SIZE];
};

static const struct hook_call before_promote = {HOOK_BEFORE_PROMOTE, DBD_ROLE_PRIMARY, DBD_ROLE_REPLICA};

static int wait_packet(struct work_msg *m, int limit_ms, struct err *e)
{
	int64_t until = clock_now_ms() + limit_ms;

	for (;;) {
		int left = limit_ms < 0 ? -1 : (int)(until - clock_now_ms());
		struct pollfd p = {WORK_FD, POLLIN, 0};
		int rc;

		if (limit_ms >= 0 && left <= 0)
			return err_set(e, ERR_TIMEOUT, "the supervisor does not respond");
		if (poll(&p, 1, left) <= 0)
			continue;
		rc = seq_recv(WORK_FD, m, sizeof *m, e);
		if (rc != ERR_TIMEOUT)
			return rc;
	}
}

static int run_server(struct driver_ctx *ctx, const char *const *argv, struct err *e)
{
	struct work_msg m = {.type = WORK_RUN};
	const char *const *command = argv;
	size_t len = 0;

	for (; *argv != NULL; argv++) {
		size_t n = strlen(*argv) + 1;

		if (len + n > sizeof m.argv)
			return err_set(e, ERR_INVAL, "the server's command line is longer than %d bytes", WORK_ARGV_SIZE);
		memcpy(m.argv + len, *argv, n);
		len += n;
	}
	m.argv_len = (uint16_t)len;
	TRY(seq_send(WORK_FD, &m, sizeof m, e));
	/* The guard may have told an epoch meanwhile; it is stored again with the next order. */
	do
		TRY(wait_packet(&m, RUN_LIMIT_MS, e));
	while (m.type != WORK_RAN);
	ctx->server_pid = m.server_pid;
	if (m.rc != ERR_OK)
		return err_set(e, (enum err_code)m.rc, "%s", m.order.text);
	detectors_note_program(ctx, command);
	return ERR_OK;
}

/* The operator's own check. Not for a primary that only starts again: nothing changes hands. */
static int check_promotion(struct worker *w, const struct work_msg *ask, struct err *e)
{
	if (ask->order.type != DBD_PROMOTE || ask->promoted_epoch == ask->order.epoch ||
	    (ask->order.mode == DBD_PROMOTE_RETURN && ask->promoted_epoch != 0))
		return ERR_OK;
	return hook_run(&w->ctx, before_promote, ask->order.epoch, e);
}

/* The history id is last: it says that the copy is ready to start. */
static int install(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	uint64_t id;

	auth_wait(ctx);
	TRY(install_copy(ctx, order, e));
	TRY(history_id_read(ctx->inst->data_dir, &id, e));
	if (id == order->history)
		return ERR_OK;
	progress_assume(true);
	int rc = hook_run(ctx, before_promote, order->epoch + 1, e);

	progress_assume(false);
	TRY(rc);
	return history_id_write(ctx, order->history, e);
}

static int run_without_own_logs(struct driver_ctx *ctx, driver_verb_fn *run, const struct dbd_msg *order, struct err *e)
{
	TRY(own_logs_hold(ctx, e));
	int rc = run(ctx, order, e);

	(void)!own_logs_return(ctx, order, NULL); /* the next verb tries again, and reports a failure */
	return rc;
}

/* A verb that replaces the files of the data directory. */
static int run_replacing(struct driver_ctx *ctx, driver_verb_fn *run, const struct dbd_msg *order, struct err *e)
{
	TRY(progress_start(e));
	int rc = run_without_own_logs(ctx, run, order, e);

	progress_stop();
	return rc;
}

/* A rewind or rebuild. */
static int run_copy(struct worker *w, const struct driver_verb *v, const struct dbd_msg *order, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	TRY(run_replacing(&w->ctx, v->run, order, e));
	TRY(history_id_write(&w->ctx, order->history, e));
	if (order->type == DBD_REBUILD)
		TRY(file_remove(driver_path(&w->ctx, INSPECT_DAMAGE_FILE, path), e));
	return epoch_forget_promotion(w->epoch_path, e);
}

/* Readers would hold up the replay, and then keep their locks and connection slots on the primary. */
static void prepare_promotion(struct worker *w)
{
	struct err e = ERR_INIT;

	if (w->ctx.server_pid == 0 || !driver_is_fenced(w->driver, w->ctx.inst))
		return;
	sessions_end_readers(&w->ctx);
	if (w->driver->resume_replay != NULL && w->driver->resume_replay(&w->ctx, &e) != ERR_OK)
		log_warn(w->obj, "could not resume replay: %s", e.text);
}

/* A failover waits for every replica to detach. Readers stay unless that takes long, as it may behind their locks. */
static int detach(struct worker *w, const struct dbd_msg *order, struct err *e)
{
	struct dbd_msg attempt = *order;
	int rc;

	attempt.grace_ms = DETACH_PATIENCE_MS;
	rc = w->driver->detach.run(&w->ctx, &attempt, e);
	if (rc != ERR_TIMEOUT)
		return rc;
	sessions_end_readers(&w->ctx);
	attempt.grace_ms = DETACH_LIMIT_MS;
	return w->driver->detach.run(&w->ctx, &attempt, e);
}

/* What clients change during a long checkpoint would be written by the shutdown, while they wait. */
static int checkpoint(struct worker *w, const struct dbd_msg *order, struct err *e)
{
	int64_t since_ms = clock_now_ms();

	TRY(w->driver->checkpoint.run(&w->ctx, order, e));
	if (clock_now_ms() - since_ms < LONG_CHECKPOINT_MS)
		return ERR_OK;
	return w->driver->checkpoint.run(&w->ctx, order, e);
}

/* Up to release 0.5.0 a `clone` command left a file of the mark's name. The member list tells whether there ever was a
 * `readdress --clone`. If it cannot be read, the mark counts. */
static bool is_false_mark(const struct driver_ctx *ctx)
{
	struct roster members;

	if (ctx->inst->clone.command == NULL || roster_load(ctx->cfg, &members, NULL) != ERR_OK)
		return false;
	return strstr(members.readdressed, MAPPING_CLONE) == NULL;
}

static int isolate_clone(struct driver_ctx *ctx, uint64_t epoch, struct err *e)
{
	TRY(ctx->driver->backup->isolate_clone(ctx, e));
	return install_record_clone(ctx, epoch, e);
}

/* The mark of a clone stays until its server has started: a rewind or a rebuild may replace the files before that. */
static int run_isolated(struct worker *w, const struct driver_verb *v, const struct dbd_msg *order, struct err *e)
{
	const struct backup_steps *steps = w->driver->backup;
	char mark[DRIVER_PATH_SIZE];

	if (w->ctx.server_pid != 0 || steps == NULL || steps->isolate_clone == NULL ||
	    !file_exists(driver_path(&w->ctx, MAPPING_CLONE_MARK, mark)))
		return v->run(&w->ctx, order, e);
	if (is_false_mark(&w->ctx)) {
		TRY(file_remove(mark, e));
		return v->run(&w->ctx, order, e);
	}
	if (isolate_clone(&w->ctx, order->epoch, e) != ERR_OK)
		return err_wrap(e, "could not isolate the clone from its original");
	int rc = v->run(&w->ctx, order, e);

	if (w->ctx.server_pid != 0)
		(void)!file_remove(mark, NULL); /* otherwise the next start isolates it again */
	return rc;
}

/* The epoch is on disk before anything is done in its name: after a crash in the middle an older order finds it there. */
static int run_verb(struct worker *w, const struct work_msg *ask, struct work_msg *ret, struct err *e)
{
	const struct dbd_msg *order = &ask->order;
	const struct driver_verb *v = driver_verb_of(w->driver, order->type);
	struct epochs seen = {ask->seen_epoch, 0};
	bool is_approved = false;

	if (v == NULL)
		return err_set(e, ERR_PROTOCOL, "unknown operation %u", order->type);
	if (order->type == DBD_CHECK_ADOPTION || order->type == DBD_DIAGNOSE)
		return v->run(&w->ctx, order, e);
	if (order->epoch > seen.seen)
		seen.seen = order->epoch;
	TRY(epoch_raise(w->epoch_path, seen, e));
	/* If it was deleted, no server starts, and the replica would be reinitialized in vain. */
	TRY(file_make_dirs(w->ctx.socket_dir, 0700, e));
	TRY(own_logs_return(&w->ctx, order, e));
	if (order->type == DBD_INSTALL)
		return run_replacing(&w->ctx, install, order, e);
	if (order->type == DBD_REVERT)
		return run_replacing(&w->ctx, install_revert, order, e);

	TRY(install_admit(&w->ctx, order, &is_approved, e));
	if (!is_approved)
		TRY(check_promotion(w, ask, e));
	if (order->type == DBD_CREATE || order->type == DBD_REWIND || order->type == DBD_REBUILD)
		auth_wait(&w->ctx);
	if (order->type == DBD_FOLLOW || order->type == DBD_REWIND)
		TRY(history_id_admit(&w->ctx, order, ask->promoted_epoch != 0, e));
	if (order->type == DBD_CREATE)
		TRY(staged_check_abandoned(&w->ctx, e));

	if (order->type == DBD_REWIND || order->type == DBD_REBUILD)
		return run_copy(w, v, order, e);
	if (order->type == DBD_DETACH)
		return detach(w, order, e);
	if (order->type == DBD_CHECKPOINT)
		return checkpoint(w, order, e);
	if (order->type != DBD_PROMOTE)
		return run_isolated(w, v, order, e);

	prepare_promotion(w);
	TRY(run_isolated(w, v, order, e));
	TRY(history_id_write(&w->ctx, order->history, e));
	seen.promoted = order->epoch;
	TRY(epoch_raise(w->epoch_path, seen, e));
	ret->promoted_epoch = order->epoch;
	return ERR_OK;
}

/* An unreadable id may be that of another history. A running primary has the group's, and keeps serving.
 * A directory that cannot be read looks empty to the driver, but may hold the only copy. */
static void report_history(const struct driver_ctx *ctx, struct dbd_report *r)
{
	struct err e = ERR_INIT;

	if (history_id_read(ctx->inst->data_dir, &r->history, &e) == ERR_OK)
		return;
	if (ctx->server_pid == 0 && r->process == DBD_PROC_ABSENT) {
		r->process = DBD_PROC_STOPPED;
		r->fault = DBD_FAULT_NONE; /* its markers cannot be read either */
	}
	if (r->role == DBD_ROLE_REPLICA || r->process == DBD_PROC_STOPPED)
		driver_fault(r, DBD_FAULT_NO_POSITION, "could not read the history id: %s", e.text);
}

static void probe(struct worker *w, struct work_msg *ret)
{
	uint64_t on_trial = install_on_trial(&w->ctx);

	ret->order.report.received_age_ms = -1;
	w->ctx.replica = (struct observed_replica){0};
	w->ctx.needs_repair = w->ctx.is_stopping = false;
	w->driver->probe(&w->ctx, &ret->order.report);
	report_history(&w->ctx, &ret->order.report);
	ret->order.report.persisted_id = persisted_id(&w->ctx);
	if (on_trial == 0) /* a trial may begin or end while the files are being read */
		on_trial = install_on_trial(&w->ctx);
	ret->order.report.on_trial = on_trial;
	ret->replica = w->ctx.replica;
}

static void rotate_log(const struct worker *w)
{
	char path[DRIVER_PATH_SIZE];

	file_rotate_log(driver_path(&w->ctx, "server.log", path));
}

static bool has_server_advanced(struct worker *w, enum work_watch watch)
{
	const char *const names[] = {[WATCH_REPLAY] = w->driver->replayers, [WATCH_FLUSH] = w->driver->flushers};
	long long before = w->changes;

	if (watch != w->watch)
		w->watched = (struct disk_work){0};
	w->watch = watch;
	if (!disk_work_has_advanced(&w->watched, w->ctx.server_pid, names[watch]))
		return false;
	if (w->driver->count_changes == NULL || !w->driver->count_changes(&w->ctx, &w->changes))
		return true;
	return watch == WATCH_REPLAY && w->changes > before;
}

static void answer_verb(struct worker *w, const struct work_msg *ask, struct work_msg *ret)
{
	struct err e = ERR_INIT;
	pid_t previous_pid = w->ctx.server_pid;

	w->ctx.promoted_epoch = ask->promoted_epoch;
	w->ctx.is_committed = false;
	w->ctx.sync_since = 0;
	w->ctx.note[0] = '\0';
	ret->type = WORK_DONE;
	if (w->ctx.server_pid == 0) /* a server that cannot start logs too, and gets no maintenance */
		rotate_log(w);
	file_set_strict(true);
	ret->rc = run_verb(w, ask, ret, &e);
	file_set_strict(false);
	/* Clients connect as soon as a restart has ended, which can be before the next maintenance. */
	if (w->ctx.server_pid != 0 && w->ctx.server_pid != previous_pid)
		socket_link_keep(w->ctx.cfg, w->ctx.inst, w->ctx.server_pid);
	ret->is_committed = w->ctx.is_committed;
	ret->sync_since = w->ctx.sync_since;
	str_copy(ret->order.text, sizeof ret->order.text, ret->rc != ERR_OK ? e.text : w->ctx.note);
	probe(w, ret);
	if (ask->order.type == DBD_CHECKPOINT && ret->rc == ERR_OK)
		local_check_run(&w->local, &w->ctx, ret);
}

/* What was named last counts; a damaged file is replaced by the next message. */
static void load_peers(struct worker *w)
{
	char path[DRIVER_PATH_SIZE];
	struct err e = ERR_INIT;
	int rc = peer_list_load(driver_path(&w->ctx, PEER_LIST_FILE, path), &w->ctx.peers, &e);

	if (rc != ERR_OK)
		peer_list_from_config(w->ctx.cfg, &w->ctx.peers);
	if (rc != ERR_OK && rc != ERR_NOTFOUND)
		log_warn(w->obj, "%s -> allowing replication from the nodes in the configuration", e.text);
}

static void observe_clients(struct worker *w, struct work_msg *ret)
{
	struct dbd_report *r = &ret->order.report;
	struct observed_service seen = {0};

	if (w->driver->observe_service == NULL || w->driver->observe_service(&w->ctx, &seen, NULL) != ERR_OK)
		return;
	if (w->disk.error[0] != '\0')
		str_copy(seen.write_error, sizeof seen.write_error, w->disk.error);
	service_judge(&w->service, &seen, ret->write_error, sizeof ret->write_error);
	server_report_take(&r->server, &seen.server, FROM_ACTIVITY | FROM_CHECKS);
	r->has_activity = sessions_report(&w->ctx, r, NULL) == ERR_OK;
}

static int clean_up(struct worker *w, struct err *e)
{
	if (w->driver->upkeep != NULL)
		TRY(w->driver->upkeep(&w->ctx, e));
	TRY(swap_remove_some(w->ctx.inst->data_dir, e));
	TRY(set_aside_expire(&w->ctx, e));
	TRY(backup_sweep(&w->ctx, e));
	if (clock_now_ms() < w->logs_due_ms)
		return ERR_OK;
	w->logs_due_ms = clock_now_ms() + LOGS_EVERY_MS;
	return own_logs_limit(&w->ctx, e);
}

/* A server that logs each login is asked less often, as long as it answers. */
static bool accepts_sessions(struct worker *w)
{
	if (w->driver->knock == NULL)
		return true;
	if (w->ctx.logs_logins && w->knocked_pid == w->ctx.server_pid && clock_now_ms() < w->knock_due_ms)
		return true;
	w->knock_due_ms = 0;
	if (w->driver->knock(&w->ctx, NULL) != ERR_OK)
		return false;
	w->knocked_pid = w->ctx.server_pid;
	w->knock_due_ms = clock_now_ms() + LOGGED_KNOCK_MS;
	return true;
}

static int maintain(struct worker *w, const struct work_msg *ask, struct work_msg *ret, struct err *e)
{
	struct dbd_report *r = &ret->order.report;
	struct err why = ERR_INIT;

	ret->server_pid = w->ctx.server_pid;
	socket_link_keep(w->ctx.cfg, w->ctx.inst, w->ctx.server_pid);
	if (accepts_sessions(w)) {
		ret->type = WORK_DOOR_OK;
		TRY(seq_send(WORK_FD, ret, sizeof *ret, e));
	}
	ret->type = WORK_KEPT;
	ret->rc = clean_up(w, &why);
	if (ret->rc != ERR_OK)
		STR_COPY(ret->order.text, why.text);
	if (w->disk.disk == DBD_DISK_FULL && !w->disk.has_failed)
		set_aside_describe_usage(&w->ctx, ret->set_aside, sizeof ret->set_aside);
	observe_clients(w, ret);
	if (r->has_activity && ask->is_settled)
		settings_watch_run(&w->settings, &w->ctx, ask->order.report.config_version);
	if (w->settings.pid == w->ctx.server_pid)
		r->settings_id = w->settings.id;
	detectors_run(&w->detectors, &w->ctx, disk_probe_directories(), r);
	if (r->has_activity && w->driver->check_auth != NULL)
		auth_report(&w->ctx, r);
	if (r->has_activity || w->driver->observe_service == NULL)
		inspection_run(&w->inspection, &w->ctx, clock_now_ms(), r);
	if (r->has_activity && local_check_is_due(&w->local, &w->ctx))
		local_check_run(&w->local, &w->ctx, ret);
	return ERR_OK;
}

static int keep(struct worker *w, const struct work_msg *ask, struct work_msg *ret, struct err *e)
{
	TRY(disk_probe_start(&w->ctx, ret->seq, &w->disk, e));
	int rc = maintain(w, ask, ret, e);

	rotate_log(w);
	disk_probe_stop();
	TRY(rc);
	return seq_send(WORK_FD, ret, sizeof *ret, e);
}

static int run_chore(struct worker *w, const struct work_msg *ask, struct dbd_report *ret, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	if (ask->chore == CHORE_REPAIR)
		return w->driver->repair(&w->ctx, e);
	if (ask->chore == CHORE_CONFIG)
		return w->driver->configure(&w->ctx, ret, e);
	assert(ask->chore == CHORE_PEERS);
	TRY(peer_list_take(&ask->order, &w->ctx.peers, e));
	TRY(peer_list_save(driver_path(&w->ctx, PEER_LIST_FILE, path), &w->ctx.peers, e));
	if (w->driver->peers == NULL)
		return ERR_OK;
	return w->driver->peers(&w->ctx, e);
}

static int answer(struct worker *w, const struct work_msg *ask, struct err *e)
{
	struct work_msg ret = {.seq = ask->seq, .seen_epoch = ask->seen_epoch};
	struct epochs seen = {ask->seen_epoch, 0};

	w->ctx.server_pid = ask->server_pid;
	switch (ask->type) {
	case WORK_PROBE:
		ret.type = WORK_PROBED;
		w->ctx.is_overloaded = ask->is_overloaded != 0;
		probe(w, &ret);
		ret.needs_repair = w->ctx.needs_repair;
		ret.is_stopping = w->ctx.is_stopping;
		if (has_server_advanced(w, ask->watch))
			ret.watch = ask->watch;
		break;
	case WORK_VERB:
		answer_verb(w, ask, &ret);
		break;
	case WORK_CHORE:
		ret.type = WORK_CHORE_DONE;
		ret.chore = ask->chore;
		ret.rc = run_chore(w, ask, &ret.order.report, e);
		break;
	case WORK_UPKEEP:
		return keep(w, ask, &ret, e);
	case WORK_HOOK:
		ret.type = WORK_HOOKED;
		ret.rc = hook_run(&w->ctx, ask->hook, ask->seen_epoch, e);
		break;
	case WORK_DRAIN:
		ret.type = WORK_HALTED;
		ret.rc = sessions_drain(&w->ctx, ask->order.drain_ms, e);
		break;
	case WORK_HALT:
		ret.type = WORK_HALTED;
		ret.rc = w->driver->halt.run(&w->ctx, &ask->order, e);
		break;
	case WORK_EPOCH:
		if (epoch_raise(w->epoch_path, seen, e) != ERR_OK)
			log_error(w->obj, "could not store epoch %llu: %s", (unsigned long long)seen.seen, e->text);
		return ERR_OK;
	default:
		return ERR_OK; /* the answer to a start that is no longer waited for */
	}
	if (ret.rc != ERR_OK && ask->type != WORK_VERB)
		str_copy(ret.order.text, sizeof ret.order.text, e->text);
	ret.server_pid = w->ctx.server_pid;
	return seq_send(WORK_FD, &ret, sizeof ret, e);
}

static void use_null_stdin(void)
{
	int fd = open("/dev/null", O_RDWR | O_CLOEXEC);

	if (fd > STDIN_FILENO) {
		dup2(fd, STDIN_FILENO);
		close(fd);
	}
}

/* ERR_UNREACHABLE is the normal end: the other side has closed the connection. */
static int serve(struct worker *w, const char *task, struct err *e)
{
	TRY(driver_open(&w->ctx, e));
	if (strcmp(task, "task") == 0) {
		procs_reset_oom_score(getpid());
		verify_serve(&w->ctx);
		return ERR_UNREACHABLE;
	}
	if (strcmp(task, "backup") == 0) {
		json_auto_t *order = backup_await_order();

		if (strcmp(object_text(order, "op"), SNAPSHOT_OP) == 0)
			settings_serve(&w->ctx);
		else if (strcmp(object_text(order, "op"), "persisted") == 0)
			task_send(NULL, persisted_serve(&w->ctx, order));
		else
			backup_serve(&w->ctx, order);
		return ERR_UNREACHABLE;
	}
	if (strcmp(task, "verb") == 0)
		(void)!persisted_remember(&w->ctx, NULL); /* the next start repeats it, and reports a failure */
	for (;;) {
		struct work_msg m;

		TRY(wait_packet(&m, -1, e));
		TRY(answer(w, &m, e));
	}
}

int worker_run(const struct config *cfg, const char *group, const char *task)
{
	struct worker w = {0};
	struct err e = ERR_INIT;

	w.ctx.cfg = cfg;
	w.ctx.inst = config_find_instance(cfg, group);
	w.ctx.obj = w.obj;
	w.ctx.run_server = run_server;
	w.driver = w.ctx.driver = driver_find(w.ctx.inst->engine);
	snprintf(w.obj, sizeof w.obj, "group %s", group);
	snprintf(w.ctx.state_dir, sizeof w.ctx.state_dir, "%s/dbd/%s", cfg->state_dir, group);
	snprintf(w.ctx.socket_dir, sizeof w.ctx.socket_dir, "%s/%s", cfg->run_dir, group);
	driver_path(&w.ctx, "epoch", w.epoch_path);
	signal(SIGPIPE, SIG_IGN);
	prctl(PR_SET_NAME, "mha-dbd"); /* the guard has started it by another */
	fcntl(WORK_FD, F_SETFD, FD_CLOEXEC);
	use_null_stdin();
	if (strcmp(task, "verb") == 0) /* it runs the users' commands and the copies */
		procs_reset_oom_score(getpid());
	load_peers(&w);
	int rc = serve(&w, task, &e);

	if (rc != ERR_UNREACHABLE)
		log_error(w.obj, "worker \"%s\": %s", task, e.text);
	inspection_done(&w.inspection);
	w.driver->close(&w.ctx);
	return rc == ERR_UNREACHABLE ? 0 : 1;
}
