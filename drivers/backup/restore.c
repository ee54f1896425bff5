#include "drivers/backup/restore.h"

#include "core/base/clock.h"
#include "core/base/locate.h"
#include "core/base/log.h"
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/backup/audit.h"
#include "drivers/backup/contents/plan.h"
#include "drivers/backup/fetch.h"
#include "drivers/backup/install.h"
#include "drivers/backup/snapshots.h"
#include "drivers/backup/staged.h"
#include "drivers/backup/tail.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"

#include <errno.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define NAMES_SHOWN  10
#define REPLAY_BYTES (UINT64_C(64) << 20) /* for the logs that a recovery has on the disk at one time */

/* A fetch also fails if the repository is away or the local disk is full. */
static bool is_damaged(struct operation *op, const struct manifest *m)
{
	struct err e = ERR_INIT;
	bool is_intact;

	if (operation_check(&e) != ERR_OK)
		return false;
	return audit_files(op, m, &is_intact, &e) == ERR_OK && !is_intact;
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

static int fetch_files(struct operation *op, const struct manifest *base, const char *dir, struct err *e)
{
	TRY(restic_fetch(&op->bases, base->data, dir, e));
	if (base->extra[0] != '\0')
		TRY(restic_fetch(&op->bases, base->extra, dir, e));
	return ERR_OK;
}

static int fetch_base(struct operation *op, struct manifest *base, const char *dir, struct err *e)
{
	if (fetch_files(op, base, dir, e) == ERR_OK)
		return ERR_OK;
	(void)is_damaged(op, base); /* for the record; an earlier base is worth trying whatever the cause */
	base->has_failed = operation_check(NULL) == ERR_OK;
	return err_wrap(e, "could not read backup %s", base->name);
}

static int require_programs(struct operation *op, unsigned version, struct err *e)
{
	if (op->steps->check_programs == NULL || op->steps->check_programs(op->ctx, version, e) == ERR_OK)
		return ERR_OK;
	op->answer->has_no_programs = true;
	return e->code = ERR_REFUSED;
}

int restore_check_node(struct operation *op, const struct capacity *disks, int64_t bytes, unsigned version, struct err *e)
{
	TRY(require_programs(op, version, e));

	int rc = capacity_check(disks, (uint64_t)bytes + REPLAY_BYTES, e);
	op->answer->has_no_space |= rc != ERR_OK;
	return rc;
}

/* A drill without space fails with the error in e, but it still checks the pages of a new base. */
static int check_without_space(struct operation *op, const struct manifest *base, struct err *e)
{
	struct err found = ERR_INIT, lack = *e;
	enum fetch_verdict verdict;

	if (base->has_sound_pages || operation_check(NULL) != ERR_OK)
		return ERR_REFUSED;
	if (operation_make_work_dir(op, &found) != ERR_OK)
		return ERR_REFUSED;
	operation_progress("fetching", 0, base->bytes);
	verdict = fetch_check_base(op, base, &found);
	if (verdict == FETCH_SOUND) {
		audit_record(op, base, FINDING_VERIFIED, clock_wall_ms());
		return ERR_REFUSED;
	}
	if (verdict == FETCH_UNCHECKED) {
		if (!base->was_read)
			audit_record(op, base, FINDING_READABLE, clock_wall_ms());
		return err_set(e, ERR_REFUSED, "%s; the pages were not checked: %s", lack.text, found.text);
	}
	op->answer->has_no_space = false;
	if (verdict == FETCH_BAD_PAGES)
		audit_record(op, base, FINDING_BROKEN, clock_wall_ms());
	else if (!is_damaged(op, base))
		return err_set(e, ERR_IO, "could not read backup %s: %s", base->name, found.text);
	return err_set(e, ERR_IO, "the files of backup %s are damaged: %s", base->name, found.text);
}

static bool was_recovered(const struct manifest *base)
{
	return base->finding != FINDING_NONE && base->finding != FINDING_VERIFIED;
}

/* Damaged pages that show only after a base has been proven come from its logs. */
static void record_fault(struct operation *op, const struct manifest *base, const struct backup_recovery *r)
{
	bool is_in_logs = r->outcome->fault == BACKUP_BAD_REPLAY;
	int64_t limit_ms = is_in_logs ? MAX(r->outcome->commit_ms, base->at_ms) : base->at_ms;

	if (base->finding == FINDING_BROKEN)
		return;
	if (!base->lacks_files && base->finding == FINDING_LIMITED && base->limit_ms <= limit_ms)
		return;
	if (base->lacks_files || r->position == base->to || (!is_in_logs && !was_recovered(base)))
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

	r.outcome = &outcome;
	r.is_foreign = is_rehearsal(op);
	r.is_copy |= !r.is_drill && r.is_foreign;
	r.must_check = r.is_drill || !was_recovered(base);
	operation_progress("replaying", 0, 0);
	r.logs = fetch_logs_open(op, &r, base->first);
	int rc = op->steps->recover(op->ctx, &r, e);
	const struct manifest *unfetched = fetch_logs_close(r.logs, e);

	TRY(operation_check(e));
	if (unfetched != NULL) { /* every earlier base needs this batch too */
		json_decref(outcome.settings);
		if (!op->answer->has_no_space && is_damaged(op, unfetched))
			err_wrap(e, "a batch of logs is lost, and `backup list` shows what is still restorable");
		return (int)e->code;
	}
	if (rc == ERR_AMBIGUOUS)
		return rc;
	if (rc != ERR_OK) {
		base->lacks_files = outcome.fault == BACKUP_MISSING_FILES;
		if (outcome.fault != BACKUP_NO_FAULT)
			record_fault(op, base, &r);
		base->has_failed = outcome.fault != BACKUP_NO_FAULT || !was_recovered(base);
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

	if (strcmp(base->engine, op->ctx->inst->engine) != 0)
		return err_set(e, ERR_REFUSED, "backup %s is of %s, but the group runs %s", base->name, base->engine,
		               op->ctx->inst->engine);
	TRY(require_programs(op, base->version, e));
	TRY(operation_make_work_dir(op, e));
	TRY(operation_require_space(op, op->work_dir, (uint64_t)base->bytes + REPLAY_BYTES, e));
	r->name = backup_op_names[op->order->op];
	r->work_dir = op->work_dir;
	r->base_from = base->from;
	r->base_to = base->to;
	r->base_ms = base->at_ms;
	r->batch_count = 0;
	for (const struct manifest *m = base->first; m != plan->last->next; m = m->next)
		r->batch_count++;
	r->end = plan->last->to;
	r->end_ms = plan->last->at_ms;
	r->time_ms = plan->time_ms;
	r->doubt = plan->doubt;
	r->position = plan->position;
	backup_path(op->work_dir, "data", r->data_dir);
	STR_COPY(op->answer->backup, base->name);

	operation_progress("fetching", 0, base->bytes);
	TRY(fetch_base(op, base, r->data_dir, e));
	operation_progress("fetching", base->bytes, base->bytes);
	return replay(op, base, *r, e);
}

/* A merged batch is lost, but the batches that it has replaced may still exist. */
static int retry_without_batch(struct operation *op, struct backup_target target, struct backup_recovery *r, struct err *e)
{
	char base[BACKUP_NAME_SIZE];
	struct restore_plan plan;

	STR_COPY(base, op->answer->backup);
	target.base = base;
	TRY(snapshots_list(op, e));
	TRY(snapshots_require_complete(&op->manifests, e));
	TRY(make_plan(op, &target, &plan, e));
	TRY(follow_plan(op, &plan, r, e));
	operation_warn(op, "a batch of logs is damaged, so other copies of its logs were used");
	return ERR_OK;
}

/* A restore falls back to earlier bases. A drill reports the first failure, but refutes all bases in a row that lack files. */
static int recover(struct operation *op, struct backup_recovery *r, struct err *e)
{
	static const struct backup_target latest;
	const struct backup_target *target = op->order->target != NULL ? op->order->target : &latest;
	struct err later = ERR_INIT;
	struct restore_plan plan;

	TRY(snapshots_list(op, e));
	if (backup_target_is_latest(target))
		TRY(snapshots_require_complete(&op->manifests, e));
	TRY(make_plan(op, target, &plan, e));

	int rc = follow_plan(op, &plan, r, e);
	if (rc != ERR_OK && r->is_drill && op->answer->has_no_space)
		return check_without_space(op, plan.base, e);
	while (r->is_drill && plan.base->lacks_files && make_plan(op, target, &plan, &later) == ERR_OK)
		(void)follow_plan(op, &plan, r, &later);
	if (rc != ERR_OK && !r->is_drill && !plan.base->has_failed && op->answer->is_recorded)
		return retry_without_batch(op, *target, r, &later) == ERR_OK ? ERR_OK : (int)e->code;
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
	TRY(set_aside_work_dir(op->ctx, OPERATION_RESTORE, op->work_dir, PATH_MAX, e));
	if (install_on_trial(op->ctx) != 0)
		return ERR_OK;
	return staged_discard(op->ctx, e);
}

/* A tablespace or the present data may be what did not fit, and then another node may succeed. */
static void note_lack_of_space(struct operation *op)
{
	AUTO(capacity_done) struct capacity disks = {};

	capacity_init(&disks, op->ctx);
	if (disks.moved_bytes > 0 && capacity_check(&disks, disks.table_bytes + REPLAY_BYTES, NULL) != ERR_OK)
		op->answer->has_no_space = true;
}

int restore_prepare_staging(struct operation *op, struct err *e)
{
	TRY(install_await_trial(op, e));
	TRY(file_make_dirs(op->ctx->inst->data_dir, 0700, e));
	return staged_discard(op->ctx, e);
}

static int recover_and_check_space(struct operation *op, struct backup_recovery *r, struct err *e)
{
	TRY(recover(op, r, e));
	return install_check_space(op, r->data_dir, e);
}

int restore_stage(struct operation *op, struct err *e)
{
	struct backup_recovery r = {.is_copy = op->order->is_copy, .is_forced = op->order->is_forced};

	TRY(restore_prepare_staging(op, e));
	int rc = recover_and_check_space(op, &r, e);
	if (rc != ERR_OK) {
		if (op->answer->backup[0] != '\0')
			note_lack_of_space(op);
		return rc;
	}
	TRY(tail_prepare(op, e));
	return staged_put(op->ctx, r.data_dir, STAGED_AS_COPY, op->order->copy_id, e);
}

/* No cluster is left to list them. */
static int add_names(const struct operation *op, struct err *e)
{
	AUTO(buf_done) struct buf names = {};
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
	return cause.code;
}

static int plan_store(struct operation *op, const struct backup_target *target, struct restore_plan *ret, struct err *e)
{
	TRY(snapshots_list(op, e));
	if (target->backup == NULL)
		TRY(snapshots_require_complete(&op->manifests, e));
	return manifests_plan(&op->manifests, target, ret, e);
}

static int fetch_store(struct operation *op, const char *name, const char *dir, struct err *e)
{
	struct backup_target target = {.backup = name, .has_time = op->order->time_ms != 0, .time_ms = op->order->time_ms};
	struct restore_plan plan;
	int rc = plan_store(op, &target, &plan, e);

	if (rc == ERR_NOTFOUND && name != NULL)
		err_set(e, ERR_NOTFOUND, "the store has no backup \"%.40s\"", name);
	if (rc != ERR_OK)
		return add_names(op, e);
	STR_COPY(op->answer->name, plan.base->name);
	op->answer->at_ms = plan.base->at_ms;
	TRY(operation_require_space(op, op->private_dir, (uint64_t)plan.base->bytes, e));
	if (fetch_base(op, &op->manifests.all[plan.base - op->manifests.all], dir, e) != ERR_OK)
		return add_names(op, e);
	return ERR_OK;
}

/* The store's backup is the last part of a restore point, and names the others. */
static int find_point(struct operation *op, char ret_backup[BACKUP_NAME_SIZE], struct err *e)
{
	AUTO(buf_done) struct buf others = {};

	TRY(snapshots_list(op, e));
	buf_puts(&others, "");
	for (size_t i = op->manifests.count; i-- > 0;) {
		const struct manifest *m = &op->manifests.all[i];

		if (!m->is_in_point)
			continue;
		if (strcmp(m->point, op->order->point.name) == 0) {
			str_copy(ret_backup, BACKUP_NAME_SIZE, m->name);
			op->answer->groups = json_loads(m->groups, 0, NULL);
			return ERR_OK;
		}
		buf_printf(&others, "%s%s", others.len > 0 ? ", " : "; it has: ", m->point);
	}
	TRY(snapshots_require_complete(&op->manifests, e));
	return err_set(e, ERR_NOTFOUND, "the repository has no complete restore point \"%s\"%s", op->order->point.name,
	               others.data);
}

int restore_store(struct operation *op, struct err *e)
{
	char backup[BACKUP_NAME_SIZE];

	if (op->order->dir == NULL)
		return err_set(e, ERR_INVAL, "the backup request names no directory");
	if (op->order->point.name[0] == '\0')
		return fetch_store(op, op->order->name, op->order->dir, e);
	TRY(find_point(op, backup, e));
	return fetch_store(op, backup, op->order->dir, e);
}

int restore_drill_store(struct operation *op, struct err *e)
{
	char name[PATH_MAX], program[PATH_MAX], dir[PATH_MAX], file[PATH_MAX];
	int status;
	const char *argv[] = {program, "--verify", file, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .ret_status = &status};

	TRY(locate_sibling("mha-stored", program, e));
	if (op->order->file == NULL || !STR_COPY(name, op->order->file))
		return err_set(e, ERR_INVAL, "the backup request names no file");
	TRY(fetch_store(op, op->order->name, backup_path(op->private_dir, "files", dir), e));
	backup_path(dir, basename(name), file);

	int rc = tool_run(&t, NULL, e);
	if (rc != ERR_OK && WIFEXITED(status))
		audit_record(op, manifests_newest(&op->manifests, MANIFEST_BASE), FINDING_BROKEN, clock_wall_ms());
	return rc;
}
