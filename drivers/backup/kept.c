#include "drivers/backup/kept.h"

#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/backup/install.h"
#include "drivers/backup/restore.h"
#include "drivers/backup/staged.h"
#include "drivers/backup/tail.h"
#include "drivers/common/history_id.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/host/swap.h"
#include "drivers/host/tree.h"

#include <string.h>

static void kept_done(struct backup_kept *k)
{
	buf_done(&k->end);
}

static bool has_history(const struct operation *op, const char *dir)
{
	char path[PATH_MAX];
	uint64_t id;

	return !file_exists(backup_path(dir, SWAP_INCOMPLETE, path)) && history_id_read(dir, &id, NULL) == ERR_OK &&
	       id == op->order->kept_history;
}

static bool is_in_data_dir(const struct operation *op)
{
	return install_on_trial(op->ctx) == 0 && has_history(op, op->ctx->inst->data_dir) &&
	       driver_require_stopped(op->ctx, NULL) == ERR_OK;
}

static void consider(struct operation *op, const char *dir, bool is_live, struct backup_kept *best)
{
	AUTO(kept_done) struct backup_kept k = {.is_live = is_live};
	struct err e = ERR_INIT;

	if (!STR_COPY(k.dir, dir))
		(void)err_set(&e, ERR_INVAL, "the path is too long");
	if (e.code != ERR_OK || op->steps->read_kept(op->ctx, &k, &e) != ERR_OK) {
		log_warn(op->ctx->obj, "cannot return to the data in \"%s\": %s", dir, e.text);
	} else if (k.timeline > best->timeline || (k.timeline == best->timeline && k.position > best->position)) {
		kept_done(best);
		*best = k;
		k.end = (struct buf){};
	}
}

/* What was set aside while the history still served had diverged from it. ret->position stays 0 if there is nothing. */
static void find_best(struct operation *op, struct backup_kept *ret)
{
	AUTO(buf_done) struct buf entries = {};

	set_aside_list_data(op->ctx, op->order->kept_epoch, &entries);
	for (size_t at = 0; at < entries.len; at += strlen(entries.data + at) + 1)
		if (has_history(op, entries.data + at))
			consider(op, entries.data + at, false, ret);
	if (is_in_data_dir(op))
		consider(op, op->ctx->inst->data_dir, true, ret);
	op->answer->kept_timeline = ret->timeline;
	op->answer->kept_position = ret->position;
}

int kept_find(struct operation *op, struct err *)
{
	const struct backup_cursor *cursor = op->order->cursor;
	AUTO(kept_done) struct backup_kept k = {};

	find_best(op, &k);
	if (k.position != 0 && cursor != NULL && cursor->position != NULL &&
	    (uint64_t)cursor->history == op->order->kept_history)
		op->answer->has_shipped_logs = op->steps->contains(k.end.data, cursor->position);
	return ERR_OK;
}

/* An entry expires by a rename, and a reinitialization changes the history id, so either shows afterwards. */
static int copy(struct operation *op, const struct backup_kept *k, const char *to, struct err *e)
{
	uint64_t bytes;

	TRY(tree_measure(&(struct tree){k->dir, op->steps->linked_dirs}, NULL, &bytes, e));
	TRY(operation_require_space(op, op->work_dir, bytes, e));
	operation_progress("copying", 0, 0);
	TRY(set_aside_copy_data(k->dir, op->steps->linked_dirs, to, e));
	if (!has_history(op, k->dir) || (k->is_live && !is_in_data_dir(op)))
		return err_set(e, ERR_REFUSED, "it changed while it was being copied");
	return operation_check(e);
}

static int recover(struct operation *op, const struct backup_kept *k, struct backup_recovery *r, struct err *e)
{
	TRY(copy(op, k, r->data_dir, e));
	operation_progress("replaying", 0, 0);
	TRY(op->steps->recover(op->ctx, r, e));
	json_decref(r->outcome->settings);
	if (r->outcome->warning[0] != '\0')
		operation_warn(op, r->outcome->warning);
	return set_aside_strip(r->data_dir, e);
}

int kept_stage(struct operation *op, struct err *e)
{
	AUTO(kept_done) struct backup_kept k = {};

	TRY(restore_prepare_staging(op, e));
	TRY(operation_make_work_dir(op, e));
	find_best(op, &k);
	if (k.position == 0)
		return err_set(e, ERR_NOTFOUND, "the old data is no longer on this node");

	struct backup_outcome outcome = {};
	struct backup_recovery r = {.name = OPERATION_RESTORE,
	                            .work_dir = op->work_dir,
	                            .kept = &k,
	                            .end = k.end.data,
	                            .outcome = &outcome};

	backup_path(op->work_dir, "data", r.data_dir);
	if (recover(op, &k, &r, e) != ERR_OK)
		return err_wrap(e, "the old data in \"%s\"", k.dir);
	TRY(install_check_space(op, r.data_dir, e));
	TRY(tail_prepare(op, e));
	return staged_put(op->ctx, r.data_dir, STAGED_AS_COPY, op->order->copy_id, e);
}
