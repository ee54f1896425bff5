#include "drivers/backup/serve.h"

#include "core/base/log.h"
#include "core/base/object.h"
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

	if (restic_cause(opening.text) == RESTIC_WRONG_PASSWORD)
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
	is_taking_over = rc == ERR_EXISTS && json_is_true(json_object_get(j->order, "take_over"));
	if (rc == ERR_IO)
		rc = create_repository(&j->restic, e);
	else if (rc == ERR_OK || rc == ERR_NOTFOUND || is_taking_over)
		rc = job_unlock(j, &j->restic, e);
	if (rc != ERR_OK || (rc = open_bases(j, e)) != ERR_OK)
		return rc;
	owner = job_manifest(j, MANIFEST_OWNER);
	owner.cluster = object_text(j->order, "cluster");
	owner.name = object_text(j->order, "token");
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
	if (owner == NULL || strcmp(owner->name, object_text(j->order, "token")) != 0)
		return err_set(e, ERR_REFUSED,
		               "every node must reach the same repository, but this node has another one there");
	return ERR_OK;
}

static int run_list(struct job *j, struct err *e)
{
	int rc = job_list(j, e);

	if (rc == ERR_OK)
		json_object_set_new(j->answer, "summary", manifests_summary(&j->manifests, object_number(j->order, "history")));
	return rc;
}

static int run_put(struct job *j, struct err *e)
{
	int rc = base_put(j, e);

	if (rc != ERR_OK || (rc = run_list(j, e)) != ERR_OK)
		return rc;
	json_object_set(j->answer, "ticket", json_object_get(j->order, "ticket"));
	return ERR_OK;
}

static int run_analyze(struct job *j, struct err *e)
{
	return j->steps->analyze != NULL ? j->steps->analyze(j->ctx, e) : ERR_OK;
}

static int dispatch(struct job *j, struct err *e)
{
	enum { STORE = 1, GROUP = 2 };
	static const struct {
		const char *op, *job;
		job_fn *run;
		int subjects;
	} ops[] = {
	        {"init", "logs", run_init, STORE | GROUP},
	        {"check", "check", run_check, STORE | GROUP},
	        {"list", "list", run_list, STORE | GROUP},
	        {"expire", "logs", expire_store, STORE},
	        {"expire", "base", expire_bases, GROUP},
	        {"put", "logs", run_put, STORE},
	        {"get", "get", restore_store, STORE},
	        {"drill", "drill", restore_drill_store, STORE},
	        {"logs", "logs", ship_logs, GROUP},
	        {"hold", "logs", ship_hold, GROUP},
	        {"base", "base", base_copy, GROUP},
	        {"drill", "drill", restore_drill, GROUP},
	        {"restore", "restore", restore_stage, GROUP},
	        {"discard", "restore", restore_discard, GROUP},
	        {"upgrade", "restore", restore_stage_upgrade, GROUP},
	        {"analyze", "analyze", run_analyze, GROUP},
	        {"access", "access", access_check, STORE | GROUP},
	        {"owners", "keys", keys_find_owners, STORE},
	        {"rekey", "keys", keys_change, STORE},
	};
	const char *op = object_text(j->order, "op");
	int subject = STORE;

	if (j->ctx != NULL) {
		subject = GROUP;
		j->steps = j->ctx->driver->backup;
		if (j->steps == NULL)
			return err_set(e, ERR_REFUSED, "built-in backups do not support %s: use the engine's own backup tools",
			               j->ctx->inst->engine);
	}
	/* A copy on trial must not be taken for the group's data. */
	if (subject == GROUP && (strcmp(op, "logs") == 0 || strcmp(op, "hold") == 0 || strcmp(op, "base") == 0) &&
	    install_on_trial(j->ctx) != 0)
		return err_set(e, ERR_REFUSED, "a restore is replacing the data of this instance");
	for (size_t i = 0; i < sizeof ops / sizeof ops[0]; i++)
		if (strcmp(op, ops[i].op) == 0 && (ops[i].subjects & subject) != 0)
			return job_run(j, ops[i].job, ops[i].run, e);
	return err_set(e, ERR_PROTOCOL, "unknown backup operation \"%s\"", op);
}

static void serve_order(struct driver_ctx *ctx, const json_t *order)
{
	struct job j = {.ctx = ctx, .order = order, .answer = json_pack("{sb}", "done", true)};
	struct err e = ERR_INIT;
	int rc = dispatch(&j, &e);

	if (rc != ERR_OK) {
		char *text = str_utf8(e.text);

		json_object_set_new(j.answer, "error", json_string(text));
		json_object_set_new(j.answer, "code", json_integer(rc));
		free(text);
	}
	task_send(NULL, j.answer);
}

static json_t *receive_order(void)
{
	procs_reset_oom_score(getpid());
	return task_poll(WORK_FD, -1) ? task_receive() : NULL;
}

void backup_serve(struct driver_ctx *ctx)
{
	json_auto_t *order = receive_order();

	if (order != NULL)
		serve_order(ctx, order);
}

/* The order must not choose where this user writes its temporary files. */
void backup_serve_keys(void)
{
	json_auto_t *order = receive_order();
	char dir[] = "/tmp/mha4rdb-keys-XXXXXX";
	struct err e = ERR_INIT;

	if (strcmp(object_text(order, "op"), "rekey") != 0)
		return;
	if (mkdtemp(dir) == NULL) {
		log_error("backup", "could not create a directory in /tmp: %s", strerror(errno));
		return;
	}
	json_object_set_new(order, "work_dir", json_string(dir));
	serve_order(NULL, order);
	if (file_remove_tree(dir, true, &e) != ERR_OK)
		log_warn("backup", "could not remove temporary files: %s", e.text);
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
