#include "drivers/backup/install.h"

#include "core/base/try.h"
#include "core/config/mapping.h"
#include "drivers/backup/staged.h"
#include "drivers/backup/tail.h"
#include "drivers/check/inspect.h"
#include "drivers/common/epoch.h"
#include "drivers/common/history_id.h"
#include "drivers/common/progress.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/host/snapshot.h"
#include "drivers/host/swap.h"
#include "drivers/host/tree.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TRIAL_FILE   "restore.trial"  /* in state_dir: "PHASE COPY EPOCH" */
#define PLACES_FILE  "restore.places" /* in state_dir: those of the snapshot */
#define CLONE_EPOCH  "epoch.cloned"   /* in state_dir: data that was replaced before it is the original's */
#define TRIAL_SIZE   64
#define TRIAL_WAIT_S 60

/* The files in state_dir that describe the data. The others belong to the node, and must not go back in time. */
#define STATE_FILES "!(epoch*|peers*|unused|*.log|*.log.*|*.lock|restore.*|restic|set-aside|tmp|try|trial|recipient)"

/* The numbers are stored. */
enum phase {
	PHASE_NONE,
	PHASE_OLD,       /* the old files are in place; the snapshot may be incomplete */
	PHASE_MIXED,     /* only the snapshot is certain to have the old files */
	PHASE_NEW,       /* the copy is in place, and servers may have run on it */
	PHASE_COMMITTED, /* the snapshot is being removed */
	PHASE_ENDED
};

struct trial {
	enum phase phase;
	uint64_t copy;
	uint64_t epoch; /* of the promotion that committed it */
};

static int read_trial(const struct driver_ctx *ctx, struct trial *ret, struct err *e)
{
	char path[DRIVER_PATH_SIZE], *at;
	AUTO(buf_done) struct buf text = {};

	*ret = (struct trial){};
	buf_puts(&text, "");
	int rc = file_read_tail(driver_path(ctx, TRIAL_FILE, path), TRIAL_SIZE, &text, e);
	if (rc != ERR_OK)
		return rc == ERR_NOTFOUND ? ERR_OK : rc;

	ret->phase = (enum phase)strtoul(text.data, &at, 10);
	ret->copy = strtoull(at, &at, 10);
	ret->epoch = strtoull(at, &at, 10);
	if (*at != '\n' || ret->phase > PHASE_ENDED)
		return err_set(e, ERR_IO, "\"%s\" is damaged: remove it and move the data directory away", path);
	return ERR_OK;
}

static int enter(const struct driver_ctx *ctx, struct trial *t, enum phase phase, struct err *e)
{
	char path[DRIVER_PATH_SIZE], text[TRIAL_SIZE];

	t->phase = phase;
	snprintf(text, sizeof text, "%d %" PRIu64 " %" PRIu64 "\n", (int)phase, t->copy, t->epoch);
	return file_write(driver_path(ctx, TRIAL_FILE, path), text, strlen(text), e);
}

static bool is_open(const struct trial *t)
{
	return t->phase >= PHASE_OLD && t->phase <= PHASE_NEW;
}

uint64_t install_on_trial(const struct driver_ctx *ctx)
{
	struct trial t;

	if (read_trial(ctx, &t, NULL) != ERR_OK)
		return DBD_HISTORY_DIVERGED;
	return is_open(&t) ? t.copy : 0;
}

int install_check_space(struct operation *op, const char *copy, struct err *e)
{
	const char *data_dir = op->ctx->inst->data_dir;
	uint64_t bytes;

	TRY(tree_measure(&(struct tree){copy, NULL}, data_dir, &bytes, e));
	TRY(operation_require_space(op, data_dir, bytes, e));
	/* Other errors come from files that the running server removes meanwhile. */
	if (set_aside_give_up(op->steps->set_aside(op->ctx, NULL, e), e) == ERR_UNREACHABLE)
		return err_wrap(e, "the current data could not be kept");
	return ERR_OK;
}

int install_record_clone(const struct driver_ctx *ctx, uint64_t epoch, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	return epoch_raise(driver_path(ctx, CLONE_EPOCH, path), (struct epochs){.seen = epoch}, e);
}

/* A clone's backups are off until it gets a repository of its own. */
int install_plan_isolation(const struct operation *op, struct err *e)
{
	const struct backup_order *order = op->order;
	char path[DRIVER_PATH_SIZE];
	struct epochs clone;

	TRY(epoch_read(driver_path(op->ctx, CLONE_EPOCH, path), &clone, e));
	if (clone.seen == 0)
		return ERR_OK;
	if (order->op == BACKUP_OP_RESTORE_KEPT ? order->kept_epoch < clone.seen : order->is_repo_off)
		return file_write(driver_path(op->ctx, STAGED_CLONED, path), "", 0, e);
	return ERR_OK;
}

int install_await_trial(const struct operation *op, struct err *e)
{
	for (int waited_s = 0; install_on_trial(op->ctx) != 0; waited_s++) {
		if (waited_s == TRIAL_WAIT_S || operation_check(e) != ERR_OK)
			return err_set(e, ERR_REFUSED, "the copy of an earlier restore is still installed on this node");
		sleep(1);
	}
	return ERR_OK;
}

static int with_places(const struct driver_ctx *ctx, int (*fn)(const struct buf *places, struct err *e), struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf places = {};

	TRY(file_read_tail(driver_path(ctx, PLACES_FILE, path), INT32_MAX, &places, e));
	return fn(&places, e);
}

static int record_places(struct driver_ctx *ctx, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf places = {};

	TRY(staged_dir(ctx, path, e));
	TRY(snapshot_init(&places, ctx->inst->data_dir, e));
	snapshot_add(&places, ctx->state_dir, STATE_FILES);
	TRY(ctx->driver->backup->list_places(ctx, path, &places, e));
	return file_write(driver_path(ctx, PLACES_FILE, path), places.data, places.len, e);
}

static int keep_old_data(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	uint64_t bytes;

	TRY(tail_keep(ctx, e));
	TRY(tree_measure(&(struct tree){ctx->inst->data_dir, NULL}, NULL, &bytes, e));
	if (bytes == 0)
		return ERR_OK;
	return set_aside_give_up(ctx->driver->backup->set_aside(ctx, order, e), e);
}

/* The staged files are linked, not moved, so that an interrupted exchange can begin again. */
static int exchange(struct driver_ctx *ctx, struct err *e)
{
	char staged[PATH_MAX], copy[PATH_MAX], path[DRIVER_PATH_SIZE];

	TRY(staged_dir(ctx, staged, e));
	backup_path(ctx->inst->data_dir, SWAP_NEW, copy);
	TRY(swap_prepare(ctx->inst->data_dir, copy, true, e));
	TRY(file_make_dirs(copy, 0700, e));
	TRY(tree_link(&(struct tree){staged, NULL}, copy, e));
	TRY(tree_sync(&(struct tree){copy, NULL}, e));

	/* This removes the old files. */
	TRY(ctx->driver->backup->install(ctx, copy, e));
	TRY(file_remove(driver_path(ctx, INSPECT_DAMAGE_FILE, path), e));
	if (file_exists(driver_path(ctx, STAGED_CLONED, path)))
		TRY(file_write(driver_path(ctx, MAPPING_CLONE_MARK, path), "", 0, e));
	return ERR_OK;
}

static int finish_commit(struct driver_ctx *ctx, struct trial *t, struct err *e)
{
	assert(t->phase == PHASE_COMMITTED);
	TRY(set_aside_settle(ctx, &(struct dbd_msg){.epoch = t->epoch, .mode = DBD_REJOIN_REQUESTED}, e));
	TRY(tail_confirm(ctx, e));
	TRY(with_places(ctx, snapshot_drop, e));
	return enter(ctx, t, PHASE_ENDED, e);
}

/* Backup workers change the staged copy only under this lock, and only while there is no trial. */
static int begin(struct driver_ctx *ctx, struct trial *t, uint64_t copy, struct err *e)
{
	AUTO(operation_unlock_local) int lock = -1;

	assert(!is_open(t));
	TRY(staged_require(ctx, STAGED_AS_COPY, copy, e));
	TRY(operation_lock(ctx, OPERATION_RESTORE, true, &lock, e));
	*t = (struct trial){.copy = copy};
	TRY(staged_require(ctx, STAGED_AS_COPY, copy, e));
	TRY(record_places(ctx, e));
	return enter(ctx, t, PHASE_OLD, e);
}

/* Even if the record of the trial is lost, an unfinished copy must not pass for the group's data. */
static int mark_as_foreign(const struct driver_ctx *ctx, struct err *e)
{
	struct config_instance inst = *ctx->inst;
	struct driver_ctx staged = *ctx;
	char dir[PATH_MAX];

	TRY(staged_dir(ctx, dir, e));
	inst.data_dir = dir;
	staged.inst = &inst;
	return history_id_write(&staged, DBD_HISTORY_DIVERGED, e);
}

/* The places change, because the copy gets its tablespaces only now. */
static int finish_upgrade(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char dir[PATH_MAX];

	TRY(staged_dir(ctx, dir, e));
	TRY(ctx->driver->backup->finish_upgrade(ctx, dir, order->epoch, e));
	return record_places(ctx, e);
}

static int replace(struct driver_ctx *ctx, struct trial *t, const struct dbd_msg *order, struct err *e)
{
	assert(t->phase == PHASE_OLD || t->phase == PHASE_MIXED);
	TRY(staged_require(ctx, STAGED_AS_COPY, t->copy, e));
	if (t->phase == PHASE_OLD && ctx->driver->backup->finish_upgrade != NULL)
		TRY(finish_upgrade(ctx, order, e));
	TRY(mark_as_foreign(ctx, e));
	if (t->phase == PHASE_OLD)
		TRY(with_places(ctx, snapshot_take, e));
	else
		TRY(with_places(ctx, snapshot_roll_back, e));
	TRY(set_aside_settle(ctx, NULL, e));
	TRY(enter(ctx, t, PHASE_MIXED, e));
	TRY(keep_old_data(ctx, order, e));
	TRY(exchange(ctx, e));
	return enter(ctx, t, PHASE_NEW, e);
}

static int install(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct dbd_msg create = {.type = DBD_INSTALL, .epoch = order->epoch};
	struct trial t;

	TRY(read_trial(ctx, &t, e));
	TRY(driver_require_stopped(ctx, e));
	if (t.phase == PHASE_COMMITTED)
		TRY(finish_commit(ctx, &t, e));
	if (!is_open(&t))
		TRY(begin(ctx, &t, order->history, e));
	if (t.copy != order->history)
		return err_set(e, ERR_REFUSED, "the copy of another restore is still installed");
	if (t.phase != PHASE_NEW)
		TRY(replace(ctx, &t, order, e));

	/* The staged copy goes before a server writes to the files that it shares. */
	TRY(staged_discard(ctx, e));
	return ctx->driver->create.run(ctx, &create, e);
}

int install_copy(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	int rc = install(ctx, order, e);

	ctx->note[0] = '\0'; /* the verb `create` reports an adoption */
	return rc;
}

/* An empty data directory was replaced meanwhile. What was set aside is then all that remains of the old data. */
static int roll_back(struct driver_ctx *ctx, struct trial *t, const struct dbd_msg *order, struct err *e)
{
	assert(t->phase == PHASE_MIXED || t->phase == PHASE_NEW);
	if (t->phase == PHASE_NEW)
		TRY(enter(ctx, t, PHASE_MIXED, e));

	int rc = with_places(ctx, snapshot_roll_back, e);
	if (rc == ERR_NOTFOUND && file_is_empty_dir(ctx->inst->data_dir))
		rc = set_aside_settle(ctx, order, e);
	if (rc == ERR_NOTFOUND)
		return err_wrap(e, "mount the missing disk, or else move the data directory away");
	TRY(rc);
	return enter(ctx, t, PHASE_OLD, e);
}

int install_revert(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct trial t;

	TRY(read_trial(ctx, &t, e));
	if (!is_open(&t))
		return ERR_OK;
	TRY(driver_require_stopped(ctx, e));
	TRY(staged_discard(ctx, e));
	if (t.phase != PHASE_OLD)
		TRY(roll_back(ctx, &t, order, e));
	TRY(set_aside_settle(ctx, NULL, e));
	TRY(tail_drop(ctx, e));
	TRY(with_places(ctx, snapshot_drop, e));
	return file_remove(driver_path(ctx, TRIAL_FILE, path), e);
}

static bool is_permitted(const struct driver_ctx *ctx, const struct trial *t, const struct dbd_msg *order)
{
	uint64_t id;

	if (order->type == DBD_CONFIG_TRY)
		return true;
	/* A group that was removed before its restored primary came up is created on that copy, with a new history id. */
	if (t->phase != PHASE_NEW || (order->history != t->copy && order->type != DBD_CREATE))
		return false;
	if (history_id_read(ctx->inst->data_dir, &id, NULL) != ERR_OK || id != t->copy)
		return false;
	return order->type == DBD_PROMOTE || order->type == DBD_CREATE || order->type == DBD_DETACH ||
	       (order->type == DBD_START && order->peer_node[0] == '\0');
}

int install_admit(struct driver_ctx *ctx, const struct dbd_msg *order, bool *ret_is_approved, struct err *e)
{
	struct trial t;

	TRY(read_trial(ctx, &t, e));
	if (is_open(&t) && !is_permitted(ctx, &t, order))
		return err_set(e, ERR_REFUSED, "a restore is replacing the data of this instance");
	if (is_open(&t) && (order->type == DBD_PROMOTE || order->type == DBD_CREATE)) {
		t.epoch = order->epoch;
		TRY(enter(ctx, &t, PHASE_COMMITTED, e)); /* there is no way back from here */
	}
	*ret_is_approved = t.phase >= PHASE_COMMITTED && t.epoch == order->epoch;
	if (t.phase != PHASE_COMMITTED)
		return ERR_OK;

	TRY(progress_start(e));
	int rc = finish_commit(ctx, &t, e);
	progress_stop();
	return rc;
}
