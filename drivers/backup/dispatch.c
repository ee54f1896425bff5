#include "drivers/backup/dispatch.h"

#include "core/base/try.h"
#include "drivers/backup/snapshots.h"
#include "drivers/backup/access.h"
#include "drivers/backup/base.h"
#include "drivers/backup/expire.h"
#include "drivers/backup/install.h"
#include "drivers/backup/kept.h"
#include "drivers/backup/keys.h"
#include "drivers/backup/restore.h"
#include "drivers/backup/ship.h"
#include "drivers/backup/upgrade.h"

#include <stdcountof.h>
#include <string.h>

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
static int open_bases(struct operation *op, struct err *e)
{
	int64_t sum;

	if (op->ctx == NULL || restic_sum_snapshots(&op->bases, &sum, e) == ERR_OK)
		return ERR_OK;
	if (manifests_newest(&op->manifests, MANIFEST_BASE) != NULL)
		return err_wrap(e, "the files of the listed base backups are missing: bring them back, or choose another "
		                   "repository");
	return create_repository(&op->bases, e);
}

static int run_init(struct operation *op, struct err *e)
{
	if (operation_admit(op, e) == ERR_REFUSED)
		return ERR_REFUSED;

	int rc = snapshots_list_as_writer(op, e);
	bool is_taking_over = rc == ERR_EXISTS && op->order->may_take_over;

	if (rc == ERR_IO || rc == ERR_INVAL)
		TRY(create_repository(&op->restic, e));
	else if (rc == ERR_OK || rc == ERR_NOTFOUND || is_taking_over)
		TRY(snapshots_unlock(op, &op->restic, e));
	else
		return rc;
	TRY(open_bases(op, e));

	struct manifest owner = snapshots_new_manifest(op, MANIFEST_OWNER);
	owner.cluster = op->order->cluster;
	owner.name = op->order->token;
	if (is_taking_over) {
		owner.term++;
		owner.ticket = owner.name;
	}
	return snapshots_store_manifest(op, &owner, e);
}

static int run_check(struct operation *op, struct err *e)
{
	const struct manifest *owner;

	if (snapshots_list(op, e) != ERR_OK)
		return err_wrap(e, "every node must reach the same repository");
	owner = manifests_newest(&op->manifests, MANIFEST_OWNER);
	if (owner == NULL || strcmp(owner->name, op->order->token) != 0)
		return err_set(e, ERR_REFUSED,
		               "every node must reach the same repository, but this node has another one there");
	return ERR_OK;
}

static int run_list(struct operation *op, struct err *e)
{
	TRY(snapshots_list(op, e));
	op->answer->summary = snapshots_summary(op);
	return ERR_OK;
}

static int run_put(struct operation *op, struct err *e)
{
	TRY(base_put(op, e));
	op->answer->summary = snapshots_summary(op);
	STR_COPY(op->answer->ticket, op->order->ticket);
	return ERR_OK;
}

static int run_restore(struct operation *op, struct err *e)
{
	if (op->order->op == BACKUP_OP_RESTORE_KEPT)
		TRY(kept_stage(op, e));
	else
		TRY(restore_stage(op, e));
	return install_plan_isolation(op, e);
}

static int dispatch(struct operation *op, struct err *e)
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
		operation_fn *run;
	} ops[] = {
	        {BACKUP_OP_INIT, STORE | GROUP, "logs", run_init},
	        {BACKUP_OP_CHECK, STORE | GROUP, "check", run_check},
	        {BACKUP_OP_LIST, STORE | GROUP, "list", run_list},
	        {BACKUP_OP_EXPIRE, STORE, "logs", expire_store},
	        {BACKUP_OP_EXPIRE, GROUP, OPERATION_BASE, expire_bases},
	        {BACKUP_OP_PUT, STORE, "logs", run_put},
	        {BACKUP_OP_GET, STORE, "get", restore_store},
	        {BACKUP_OP_DRILL, STORE, "drill", restore_drill_store},
	        {BACKUP_OP_LOGS, GROUP | LIVE, "logs", ship_logs},
	        {BACKUP_OP_HOLD, GROUP | LOCAL | LIVE, "logs", ship_hold},
	        {BACKUP_OP_BASE, GROUP | LIVE, OPERATION_BASE, base_copy},
	        {BACKUP_OP_DRILL, GROUP, "drill", restore_drill},
	        {BACKUP_OP_RESTORE, GROUP, "restore", run_restore},
	        {BACKUP_OP_FIND_KEPT, GROUP | LOCAL, "kept", kept_find},
	        {BACKUP_OP_RESTORE_KEPT, GROUP | LOCAL, "restore", run_restore},
	        {BACKUP_OP_DISCARD, GROUP | LOCAL, "restore", restore_discard},
	        {BACKUP_OP_UPGRADE, GROUP | LOCAL, "restore", upgrade_stage},
	        {BACKUP_OP_ANALYZE, GROUP | LOCAL, "analyze", upgrade_analyze},
	        {BACKUP_OP_ACCESS, STORE | GROUP, "access", access_check},
	        {BACKUP_OP_OWNERS, STORE, "keys", keys_find_owners},
	        {BACKUP_OP_REKEY, STORE, "keys", keys_change},
	};
	int subject = STORE;

	if (op->ctx != NULL) {
		subject = GROUP;
		op->steps = op->ctx->driver->backup;
		if (op->steps == NULL)
			return err_set(e, ERR_REFUSED, "built-in backups do not support %s: use the engine's own backup tools",
			               op->ctx->inst->engine);
	}
	for (size_t i = 0; i < countof(ops); i++) {
		if (ops[i].op != op->order->op || (ops[i].flags & subject) == 0)
			continue;
		if ((ops[i].flags & LIVE) != 0 && install_on_trial(op->ctx) != 0)
			return err_set(e, ERR_REFUSED, "a restore is replacing the data of this instance");
		op->uses_repository = (ops[i].flags & LOCAL) == 0;
		return operation_run(op, ops[i].name, ops[i].run, e);
	}
	return err_set(e, ERR_PROTOCOL, "unknown backup operation \"%s\"", backup_op_names[op->order->op]);
}

struct backup_answer *dispatch_order(struct driver_ctx *ctx, const struct backup_order *order)
{
	struct backup_answer *answer = mem_alloc(sizeof *answer);
	struct operation op = {.ctx = ctx, .order = order, .answer = answer};
	struct err e = ERR_INIT;

	answer->code = (enum err_code)dispatch(&op, &e);
	answer->is_done = true;
	if (answer->code != ERR_OK)
		STR_COPY(answer->error, e.text);
	return answer;
}
