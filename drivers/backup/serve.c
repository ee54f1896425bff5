#include "drivers/backup/serve.h"

#include "core/base/log.h"
#include "drivers/backup/access.h"
#include "drivers/backup/base.h"
#include "drivers/backup/expire.h"
#include "drivers/backup/install.h"
#include "drivers/backup/keys.h"
#include "drivers/backup/restore.h"
#include "drivers/backup/ship.h"
#include "drivers/backup/staged.h"
#include "drivers/common/set_aside.h"
#include "drivers/common/task.h"
#include "drivers/common/work_msg.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* restic 0.14 has one exit status for a missing repository and for any other failure. It never overwrites a repository. */
static int create_repository(const struct restic *r, struct err *e)
{
	const char *args[] = {"init", NULL};
	struct err opening = *e, creating = ERR_INIT;

	if (opening.code == ERR_INVAL)
		return err_set(e, ERR_IO, "wrong password for the existing repository; `mha-shell backup password` changes it");
	if (restic_run(r, args, NULL, &creating) == ERR_OK)
		return ERR_OK;
	return err_set(e, ERR_IO, "could not open the repository (%.200s) or create it (%.240s)", opening.text, creating.text);
}

/* Listed backups whose files are gone must not come back to life in an empty repository. */
static int open_bases(struct job *j, struct err *e)
{
	int64_t sum;

	if (j->ctx == NULL || restic_sum_snapshots(&j->bases, &sum, e) == ERR_OK)
		return ERR_OK;
	if (manifests_newest(&j->manifests, MANIFEST_BASE) != NULL)
		return err_wrap(e, "the files of the listed base backups are missing: bring them back, or choose another "
		                   "repository");
	return create_repository(&j->bases, e);
}

static int run_init(struct job *j, struct err *e)
{
	struct manifest owner;
	bool is_taking_over;
	int rc;

	if (job_admit(j, e) == ERR_REFUSED)
		return ERR_REFUSED;
	rc = job_list_as_writer(j, e);
	is_taking_over = rc == ERR_EXISTS && j->order->may_take_over;
	if (rc == ERR_IO || rc == ERR_INVAL)
		rc = create_repository(&j->restic, e);
	else if (rc == ERR_OK || rc == ERR_NOTFOUND || is_taking_over)
		rc = job_unlock(j, &j->restic, e);
	if (rc != ERR_OK || (rc = open_bases(j, e)) != ERR_OK)
		return rc;
	owner = job_manifest(j, MANIFEST_OWNER);
	owner.cluster = j->order->cluster;
	owner.name = j->order->token;
	if (is_taking_over) {
		owner.term++;
		owner.ticket = owner.name;
	}
	return job_store_manifest(j, &owner, e);
}

static int run_check(struct job *j, struct err *e)
{
	const struct manifest *owner;

	if (job_list(j, e) != ERR_OK)
		return err_wrap(e, "every node must reach the same repository");
	owner = manifests_newest(&j->manifests, MANIFEST_OWNER);
	if (owner == NULL || strcmp(owner->name, j->order->token) != 0)
		return err_set(e, ERR_REFUSED,
		               "every node must reach the same repository, but this node has another one there");
	return ERR_OK;
}

static int run_list(struct job *j, struct err *e)
{
	int rc = job_list(j, e);

	if (rc == ERR_OK)
		j->answer->summary = manifests_summary(&j->manifests, j->order->history);
	return rc;
}

static int run_put(struct job *j, struct err *e)
{
	int rc = base_put(j, e);

	if (rc != ERR_OK || (rc = run_list(j, e)) != ERR_OK)
		return rc;
	str_copy(j->answer->ticket, sizeof j->answer->ticket, j->order->ticket);
	return ERR_OK;
}

static int run_analyze(struct job *j, struct err *e)
{
	return j->steps->analyze != NULL ? j->steps->analyze(j->ctx, e) : ERR_OK;
}

static int dispatch(struct job *j, struct err *e)
{
	enum {
		STORE = 1,
		GROUP = 2,
		LOCAL = 4, /* does not use the repository */
		LIVE = 8   /* must not take a copy on trial for the group's data */
	};
	static const struct {
		enum backup_op op;
		int flags;
		const char *name;
		job_fn *run;
	} ops[] = {
	        {BACKUP_OP_INIT, STORE | GROUP, "logs", run_init},
	        {BACKUP_OP_CHECK, STORE | GROUP, "check", run_check},
	        {BACKUP_OP_LIST, STORE | GROUP, "list", run_list},
	        {BACKUP_OP_EXPIRE, STORE, "logs", expire_store},
	        {BACKUP_OP_EXPIRE, GROUP, "base", expire_bases},
	        {BACKUP_OP_PUT, STORE, "logs", run_put},
	        {BACKUP_OP_GET, STORE, "get", restore_store},
	        {BACKUP_OP_DRILL, STORE, "drill", restore_drill_store},
	        {BACKUP_OP_LOGS, GROUP | LIVE, "logs", ship_logs},
	        {BACKUP_OP_HOLD, GROUP | LOCAL | LIVE, "logs", ship_hold},
	        {BACKUP_OP_BASE, GROUP | LIVE, "base", base_copy},
	        {BACKUP_OP_DRILL, GROUP, "drill", restore_drill},
	        {BACKUP_OP_RESTORE, GROUP, "restore", restore_stage},
	        {BACKUP_OP_DISCARD, GROUP | LOCAL, "restore", restore_discard},
	        {BACKUP_OP_UPGRADE, GROUP | LOCAL, "restore", restore_stage_upgrade},
	        {BACKUP_OP_ANALYZE, GROUP | LOCAL, "analyze", run_analyze},
	        {BACKUP_OP_ACCESS, STORE | GROUP, "access", access_check},
	        {BACKUP_OP_OWNERS, STORE, "keys", keys_find_owners},
	        {BACKUP_OP_REKEY, STORE, "keys", keys_change},
	};
	int subject = STORE;

	if (j->ctx != NULL) {
		subject = GROUP;
		j->steps = j->ctx->driver->backup;
		if (j->steps == NULL)
			return err_set(e, ERR_REFUSED, "built-in backups do not support %s: use the engine's own backup tools",
			               j->ctx->inst->engine);
	}
	for (size_t i = 0; i < sizeof ops / sizeof ops[0]; i++) {
		if (ops[i].op != j->order->op || (ops[i].flags & subject) == 0)
			continue;
		if ((ops[i].flags & LIVE) != 0 && install_on_trial(j->ctx) != 0)
			return err_set(e, ERR_REFUSED, "a restore is replacing the data of this instance");
		j->uses_repository = (ops[i].flags & LOCAL) == 0;
		return job_run(j, ops[i].name, ops[i].run, e);
	}
	return err_set(e, ERR_PROTOCOL, "unknown backup operation \"%s\"", backup_op_names[j->order->op]);
}

static struct backup_answer *dispatch_order(struct driver_ctx *ctx, const struct backup_order *order)
{
	struct backup_answer *answer = mem_alloc(sizeof *answer);
	struct job j = {.ctx = ctx, .order = order, .answer = answer};
	struct err e = ERR_INIT;

	answer->code = (enum err_code)dispatch(&j, &e);
	answer->is_done = true;
	if (answer->code != ERR_OK)
		str_copy(answer->error, sizeof answer->error, e.text);
	return answer;
}

static void serve_order(struct driver_ctx *ctx, const struct backup_order *order)
{
	struct backup_answer *answer = dispatch_order(ctx, order);

	task_send(NULL, backup_answer_json(answer));
	backup_answer_set(&answer, NULL);
}

/* NULL: none has come, or an invalid one has been refused. */
static struct backup_order *receive_order(void)
{
	struct backup_answer refusal = {.is_done = true, .code = ERR_PROTOCOL};
	json_auto_t *message = NULL;
	struct backup_order *order;
	struct err e = ERR_INIT;

	procs_reset_oom_score(getpid());
	if (task_poll(WORK_FD, -1))
		message = task_receive();
	order = backup_order_read(message, &e);
	if (order == NULL && message != NULL) {
		str_copy(refusal.error, sizeof refusal.error, e.text);
		task_send(NULL, backup_answer_json(&refusal));
	}
	return order;
}

void backup_serve(struct driver_ctx *ctx)
{
	struct backup_order *order = receive_order();

	if (order != NULL)
		serve_order(ctx, order);
	backup_order_set(&order, NULL);
}

/* The order must not choose where this user writes its temporary files. */
static void serve_rekey(struct backup_order order)
{
	char dir[] = "/tmp/mha4rdb-keys-XXXXXX";
	struct err e = ERR_INIT;

	if (mkdtemp(dir) == NULL) {
		log_error("backup", "could not create a directory in /tmp: %s", strerror(errno));
		return;
	}
	order.work_dir = dir;
	serve_order(NULL, &order);
	if (file_remove_tree(dir, true, &e) != ERR_OK)
		log_warn("backup", "could not remove temporary files: %s", e.text);
}

void backup_serve_keys(void)
{
	struct backup_order *order = receive_order();

	if (order != NULL && order->op == BACKUP_OP_REKEY)
		serve_rekey(*order);
	backup_order_set(&order, NULL);
}

static int sweep_job(const struct driver_ctx *ctx, const char *job, uint64_t epoch, struct err *e)
{
	char dir[PATH_MAX];
	int rc;

	if (set_aside_work_dir(ctx, job, dir, sizeof dir, NULL) != ERR_OK)
		return ERR_OK; /* the next job reports it */
	rc = file_remove_some(dir, e);
	if (rc != ERR_OK || strcmp(job, JOB_RESTORE) != 0 || install_on_trial(ctx) != 0)
		return rc;
	return staged_expire(ctx, epoch, e);
}

int backup_sweep(const struct driver_ctx *ctx, uint64_t epoch, struct err *e)
{
	static const char *const jobs[] = {"base", "drill", JOB_RESTORE};
	int lock, rc = ERR_OK;

	for (size_t i = 0; rc == ERR_OK && i < sizeof jobs / sizeof jobs[0]; i++) {
		if (job_lock(ctx, jobs[i], false, &lock, NULL) != ERR_OK)
			continue;
		rc = sweep_job(ctx, jobs[i], epoch, e);
		close(lock);
	}
	return rc;
}
