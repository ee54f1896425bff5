#include "drivers/backup/restore.h"

#include "drivers/backup/snapshots.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/tool.h"
#include "drivers/backup/audit.h"
#include "drivers/backup/install.h"
#include "drivers/backup/contents/plan.h"
#include "drivers/backup/staged.h"
#include "drivers/backup/tail.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define NAMES_SHOWN 10
#define FETCHERS    3
#define BLOCK_BYTES 65536

struct fetch {
	pthread_t thread;
	const struct restic *restic;
	const struct manifest *batch;
	char dir[PATH_MAX];
	struct err error;
};

/* A log that was closed early ends in zeros, and a day has thousands of them. */
static int make_sparse(const char *path, const char *name, const void *arg, struct err *e)
{
	static const char zeros[BLOCK_BYTES];
	char block[BLOCK_BYTES];
	int fd = open(path, O_RDWR | O_CLOEXEC), rc = ERR_OK;
	off_t size, end;

	(void)name;
	(void)arg;
	if (fd < 0)
		return err_sys(e, errno, "open \"%s\"", path);
	size = end = lseek(fd, 0, SEEK_END);
	while (end >= BLOCK_BYTES && pread(fd, block, BLOCK_BYTES, end - BLOCK_BYTES) == BLOCK_BYTES &&
	       memcmp(block, zeros, BLOCK_BYTES) == 0)
		end -= BLOCK_BYTES;
	if (ftruncate(fd, end) != 0 || ftruncate(fd, size) != 0)
		rc = err_sys(e, errno, "resize \"%s\"", path);
	close(fd);
	return rc;
}

static void *fetch_batch(void *arg)
{
	struct fetch *f = arg;
	int rc = restic_fetch(f->restic, f->batch->id, f->dir, &f->error);

	if (rc == ERR_OK)
		rc = file_each_entry(f->dir, make_sparse, NULL, &f->error);
	f->error.code = (enum err_code)rc;
	return NULL;
}

/* A fetch also fails if the repository is away or the local disk is full. */
static bool is_damaged(struct operation *op, const struct manifest *m)
{
	struct err e = ERR_INIT;
	bool is_intact;

	return operation_check(&e) == ERR_OK && audit_files(op, m, &is_intact, &e) == ERR_OK && !is_intact;
}

static int fetch_logs(struct operation *op, const struct restore_plan *plan, struct backup_recovery *r, struct err *e)
{
	const struct manifest *m = plan->base->first;
	int rc = ERR_OK;

	while (rc == ERR_OK && m != plan->last->next && (rc = operation_check(e)) == ERR_OK) {
		struct fetch fetches[FETCHERS];
		size_t count = 0;

		for (; rc == ERR_OK && count < FETCHERS && m != plan->last->next; m = m->next) {
			struct fetch *f = &fetches[count];

			*f = (struct fetch){.restic = &op->restic, .batch = m};
			backup_batch_dir(r, r->batch_count++, f->dir);
			if (pthread_create(&f->thread, NULL, fetch_batch, f) == 0)
				count++;
			else
				rc = err_set(e, ERR_NOMEM, "could not start a thread");
		}
		for (size_t i = 0; i < count; i++) {
			pthread_join(fetches[i].thread, NULL);
			if (fetches[i].error.code == ERR_OK)
				continue;
			rc = err_set(e, fetches[i].error.code, "%s", fetches[i].error.text);
			if (is_damaged(op, fetches[i].batch))
				err_wrap(e, "a batch of logs is lost, and `backup list` shows what is still restorable");
		}
	}
	return rc;
}

/* The latest state is not the one that a restore has replaced. */
static int make_plan(struct operation *op, const struct backup_target *target, struct restore_plan *ret, struct err *e)
{
	struct backup_target *origin = backup_target_is_latest(target) ? manifests_origin(&op->manifests) : NULL;

	if (origin == NULL)
		return manifests_plan(&op->manifests, target, ret, e);
	if (origin->backup == NULL && target->base != NULL)
		backup_text_set(&origin->base, target->base);
	backup_target_set(&op->answer->origin, NULL);
	op->answer->origin = origin; /* the plan borrows from it */
	if (manifests_plan(&op->manifests, origin, ret, e) != ERR_OK)
		return err_wrap(e, "the latest state is the result of a restore that cannot be repeated, so give a time or a "
		                   "backup");
	return ERR_OK;
}

static int fetch_base(struct operation *op, struct manifest *base, const char *dir, struct err *e)
{
	int rc = restic_fetch(&op->bases, base->data, dir, e);

	if (rc == ERR_OK && base->extra[0] != '\0')
		rc = restic_fetch(&op->bases, base->extra, dir, e);
	if (rc == ERR_OK)
		return ERR_OK;
	base->has_failed = is_damaged(op, base);
	return err_wrap(e, "could not read backup %s", base->name);
}

/* Without space for a drill, a new base is at least read back. */
static int require_space(struct operation *op, const struct manifest *base, bool is_drill, struct err *e)
{
	bool is_intact;
	int rc = operation_make_work_dir(op, e);

	if (rc != ERR_OK || operation_require_space(op, op->work_dir, (uint64_t)base->bytes, e) == ERR_OK)
		return rc;
	if (!is_drill || base->was_read)
		return ERR_REFUSED;
	rc = audit_files(op, base, &is_intact, e);
	if (rc == ERR_OK && is_intact) {
		audit_record(op, base, FINDING_READABLE, clock_wall_ms());
		return ERR_REFUSED;
	}
	op->answer->has_no_space = false;
	if (rc != ERR_OK)
		return rc;
	return err_set(e, ERR_IO, "the files of backup %s are damaged", base->name);
}

/* Damage that shows only after a base has been proven comes from its logs. */
static void record_fault(struct operation *op, const struct manifest *base, const struct backup_recovery *r)
{
	bool is_in_logs = r->outcome->fault == BACKUP_BAD_REPLAY;
	int64_t limit_ms = is_in_logs ? MAX(r->outcome->commit_ms, base->at_ms) : base->at_ms;

	if (base->finding == FINDING_BROKEN || (base->finding == FINDING_LIMITED && base->limit_ms <= limit_ms))
		return;
	if (r->position == base->to || (!is_in_logs && base->finding == FINDING_NONE))
		audit_record(op, base, FINDING_BROKEN, clock_wall_ms());
	else
		audit_record(op, base, FINDING_LIMITED, limit_ms);
}

/* Until a rebuilt cluster has taken the repository over, the original may still be running. */
static bool is_rehearsal(const struct operation *op)
{
	const struct manifest *owner = manifests_newest(&op->manifests, MANIFEST_OWNER);

	return owner != NULL && strcmp(owner->cluster, op->order->cluster) != 0;
}

static int replay(struct operation *op, struct manifest *base, struct backup_recovery r, struct err *e)
{
	struct backup_outcome outcome = {0};
	bool is_whole = r.time_ms == 0 && r.position == NULL;
	int rc;

	r.outcome = &outcome;
	r.is_copy |= !r.is_drill && is_rehearsal(op);
	r.must_check = r.is_drill || base->finding == FINDING_NONE;
	operation_progress("replaying", 0, 0);
	rc = op->steps->recover(op->ctx, &r, e);
	if (operation_check(e) != ERR_OK)
		return ERR_REFUSED;
	if (rc == ERR_AMBIGUOUS)
		return rc;
	if (rc != ERR_OK) {
		if (outcome.fault != BACKUP_NO_FAULT)
			record_fault(op, base, &r);
		base->has_failed = outcome.fault != BACKUP_NO_FAULT || base->finding == FINDING_NONE;
		return err_wrap(e, "could not recover backup %s", base->name);
	}
	if (r.is_drill && base->finding != FINDING_PROVEN && (is_whole || base->finding != FINDING_LIMITED))
		audit_record(op, base, FINDING_PROVEN, clock_wall_ms());
	if (!r.must_check && base->finding == FINDING_BROKEN)
		operation_warn(op, "this backup has failed a check, so the data may have damaged pages");
	if (outcome.warning[0] != '\0')
		operation_warn(op, outcome.warning);
	op->answer->settings = outcome.settings;
	op->answer->commit_ms = outcome.commit_ms;
	op->answer->reached_ms = outcome.commit_ms != 0 ? outcome.commit_ms : base->at_ms;
	return ERR_OK;
}

/* Sets has_failed in the base if an earlier one may do better. */
static int follow_plan(struct operation *op, const struct restore_plan *plan, struct backup_recovery *r, struct err *e)
{
	struct manifest *base = &op->manifests.all[plan->base - op->manifests.all];
	int rc;

	if (strcmp(base->engine, op->ctx->inst->engine) != 0)
		return err_set(e, ERR_REFUSED, "backup %s is of %s, but the group runs %s", base->name, base->engine,
		               op->ctx->inst->engine);
	rc = require_space(op, base, r->is_drill, e);
	if (rc != ERR_OK)
		return rc;
	r->name = backup_op_names[op->order->op];
	r->work_dir = op->work_dir;
	r->base_from = base->from;
	r->base_to = base->to;
	r->base_ms = base->at_ms;
	r->batch_count = 0;
	r->end = plan->last->to;
	r->end_ms = plan->last->at_ms;
	r->time_ms = plan->time_ms;
	r->doubt = plan->doubt;
	r->position = plan->position;
	backup_path(op->work_dir, "data", r->data_dir);
	str_copy(op->answer->backup, sizeof op->answer->backup, base->name);

	operation_progress("fetching", 0, base->bytes);
	rc = fetch_base(op, base, r->data_dir, e);
	if (rc != ERR_OK)
		return rc;
	operation_progress("fetching", base->bytes, base->bytes);
	rc = fetch_logs(op, plan, r, e);
	if (rc != ERR_OK)
		return rc;
	return replay(op, base, *r, e);
}

/* A restore falls back to earlier bases. A drill reports the first failure. */
static int recover(struct operation *op, struct backup_recovery *r, struct err *e)
{
	static const struct backup_target latest;
	const struct backup_target *target = op->order->target != NULL ? op->order->target : &latest;
	struct err later = ERR_INIT;
	struct restore_plan plan;
	int rc = snapshots_list(op, e);

	if (rc == ERR_OK && backup_target_is_latest(target))
		rc = snapshots_require_complete(&op->manifests, e);
	if (rc == ERR_OK)
		rc = make_plan(op, target, &plan, e);
	if (rc != ERR_OK)
		return rc;
	rc = follow_plan(op, &plan, r, e);
	while (rc != ERR_OK && !r->is_drill && plan.base->has_failed && make_plan(op, target, &plan, &later) == ERR_OK) {
		log_warn(op->ctx->obj, "%s -> trying backup %s", e->text, plan.base->name);
		if (follow_plan(op, &plan, r, &later) != ERR_OK)
			continue;
		err_wrap(e, "an earlier backup and more logs were used");
		operation_warn(op, e->text);
		return ERR_OK;
	}
	return rc;
}

int restore_drill(struct operation *op, struct err *e)
{
	struct backup_recovery r = {.is_drill = true};

	return recover(op, &r, e);
}

/* Also removes what a killed restore has left. A trial removes its staged copy itself. */
int restore_discard(struct operation *op, struct err *e)
{
	int rc = set_aside_work_dir(op->ctx, OPERATION_RESTORE, op->work_dir, PATH_MAX, e);

	if (rc != ERR_OK || install_on_trial(op->ctx) != 0)
		return rc;
	return staged_discard(op->ctx, e);
}

int restore_stage(struct operation *op, struct err *e)
{
	struct backup_recovery r = {.is_copy = op->order->is_copy};
	uint64_t id = op->order->copy_id;
	int rc = install_await_trial(op, e);

	if (rc == ERR_OK)
		rc = file_make_dirs(op->ctx->inst->data_dir, 0700, e);
	if (rc == ERR_OK)
		rc = staged_discard(op->ctx, e);
	if (rc == ERR_OK)
		rc = recover(op, &r, e);
	if (rc == ERR_OK)
		rc = install_check_space(op, r.data_dir, e);
	if (rc == ERR_OK)
		rc = tail_prepare(op, e);
	if (rc != ERR_OK)
		return rc;
	if (id == 0)
		return staged_put(op->ctx, r.data_dir, STAGED_FOR_EPOCH, op->order->create_epoch, e);
	return staged_put(op->ctx, r.data_dir, STAGED_AS_COPY, id, e);
}

/* No cluster is left to list them. */
static int add_names(const struct operation *op, struct err *e)
{
	struct buf names = {0};
	struct err cause = *e;
	size_t shown = 0, skipped = 0;

	buf_puts(&names, "");
	/* The gaps double, so that the names span all that is kept. */
	for (size_t i = op->manifests.count; i-- > 0 && shown < NAMES_SHOWN;) {
		if (!op->manifests.all[i].is_usable || op->manifests.all[i].has_failed || ++skipped < ((size_t)1 << shown) / 4)
			continue;
		buf_printf(&names, "%s%s", shown++ > 0 ? ", " : "", op->manifests.all[i].name);
		skipped = 0;
	}
	if (shown > 0)
		err_set(e, cause.code, "%.280s; its backups include: %s", cause.text, names.data);
	buf_done(&names);
	return cause.code;
}

static int fetch_store(struct operation *op, const char *dir, struct err *e)
{
	const char *name = op->order->name;
	struct backup_target target = {.backup = name, .has_time = op->order->time_ms != 0, .time_ms = op->order->time_ms};
	struct restore_plan plan;
	int rc = snapshots_list(op, e);

	if (rc == ERR_OK && name == NULL)
		rc = snapshots_require_complete(&op->manifests, e);
	if (rc == ERR_OK)
		rc = manifests_plan(&op->manifests, &target, &plan, e);
	if (rc == ERR_NOTFOUND && name != NULL)
		err_set(e, ERR_NOTFOUND, "the store has no backup \"%.40s\"", op->order->name);
	if (rc != ERR_OK)
		return add_names(op, e);
	str_copy(op->answer->name, sizeof op->answer->name, plan.base->name);
	op->answer->at_ms = plan.base->at_ms;
	rc = operation_require_space(op, op->private_dir, (uint64_t)plan.base->bytes, e);
	if (rc == ERR_OK && fetch_base(op, &op->manifests.all[plan.base - op->manifests.all], dir, e) != ERR_OK)
		return add_names(op, e);
	return rc;
}

int restore_store(struct operation *op, struct err *e)
{
	if (op->order->dir == NULL)
		return err_set(e, ERR_INVAL, "the backup order names no directory");
	return fetch_store(op, op->order->dir, e);
}

int restore_drill_store(struct operation *op, struct err *e)
{
	char self[PATH_MAX] = "", program[PATH_MAX], dir[PATH_MAX], file[PATH_MAX];
	int rc, status;
	const char *argv[] = {program, "--verify", file, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .ret_status = &status};

	if (readlink("/proc/self/exe", self, sizeof self - 1) < 0)
		return err_sys(e, errno, "find mha-stored");
	backup_path(dirname(self), "mha-stored", program);
	if (op->order->file == NULL || !str_copy(self, sizeof self, op->order->file))
		return err_set(e, ERR_INVAL, "the backup order names no file");
	rc = fetch_store(op, backup_path(op->private_dir, "files", dir), e);
	if (rc != ERR_OK)
		return rc;
	backup_path(dir, basename(self), file);
	rc = tool_run(&t, NULL, e);
	if (rc != ERR_OK && WIFEXITED(status))
		audit_record(op, manifests_newest(&op->manifests, MANIFEST_BASE), FINDING_BROKEN, clock_wall_ms());
	return rc;
}
