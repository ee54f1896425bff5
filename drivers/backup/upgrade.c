#include "drivers/backup/upgrade.h"

#include "core/base/try.h"
#include "drivers/backup/install.h"
#include "drivers/backup/restore.h"
#include "drivers/backup/staged.h"
#include "drivers/backup/tail.h"

#include <string.h>

static int report_progress(const char *phase, uint64_t bytes, uint64_t total_bytes, struct err *e)
{
	operation_progress(phase, (int64_t)bytes, (int64_t)total_bytes);
	return operation_check(e);
}

static int prepare_copy(struct operation *op, struct backup_upgrade *u, struct err *e)
{
	TRY(restore_prepare_staging(op, e));
	TRY(operation_make_work_dir(op, e));
	backup_path(op->work_dir, "data", u->dir);
	TRY(op->steps->prepare_upgrade(op->ctx, u, e));
	TRY(operation_check(e));
	return install_check_space(op, u->dir, e);
}

int upgrade_stage(struct operation *op, struct err *e)
{
	struct backup_upgrade u = {.major = op->order->major,
	                           .epoch = (uint64_t)op->order->epoch,
	                           .is_staged = strcmp(op->order->node, op->ctx->cfg->node) == 0,
	                           .progress = report_progress};

	if (op->steps->prepare_upgrade == NULL)
		return err_set(e, ERR_REFUSED, "%s cannot be upgraded in this way", op->ctx->inst->engine);

	/* A failed attempt reports its estimates too. */
	int rc = prepare_copy(op, &u, e);
	op->answer->outage_ms = u.outage_ms;
	op->answer->needed_bytes = (int64_t)u.needed_bytes;
	if (u.warning[0] != '\0')
		operation_warn(op, u.warning);
	TRY(rc);

	if (!u.is_staged)
		return ERR_OK;
	TRY(tail_prepare(op, e));
	return staged_put(op->ctx, u.dir, STAGED_AS_COPY, op->order->copy_id, e);
}

int upgrade_analyze(struct operation *op, struct err *e)
{
	return op->steps->analyze != NULL ? op->steps->analyze(op->ctx, e) : ERR_OK;
}
