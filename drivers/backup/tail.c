#include "drivers/backup/tail.h"

#include "core/base/try.h"
#include "drivers/backup/snapshots.h"
#include "core/ipc/field_rows.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/save.h"
#include "drivers/common/history_id.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/host/tree.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CURSOR_FILE "restore.cursor" /* in state_dir */
#define TAIL_FILE   "restore.tail"   /* in state_dir: the cursor with "from", "to" and "at"; TAIL_DIR is complete */
#define TAIL_DIR    "tail"           /* a work directory (set_aside.h) */
#define NEXT_FILE   "restore.next"   /* these two, before tail_confirm */
#define NEXT_DIR    "next"

/* The content of the three files. */
struct tail {
	int64_t history, term;
	const char *position;  /* the end of the stored logs */
	const char *from, *to; /* of the kept logs */
	int64_t at_ms;
};

#define RECORD struct tail
static const struct field tail_fields[] = {
        {FIELD("history", history, INT)},
        {FIELD("term", term, INT)},
        {FIELD("position", position, HEAP), ALWAYS},
        {FIELD("from", from, HEAP)},
        {FIELD("to", to, HEAP)},
        {FIELD("at", at_ms, INT)},
        {0},
};
#undef RECORD

static void tail_free(struct tail *tail)
{
	fields_free(tail_fields, tail);
}

DEFINE_RELEASE(struct tail *, tail_free)

/* NULL: it is missing or invalid. Returned: tail_free. */
static struct tail *load(const struct driver_ctx *ctx, const char *name)
{
	char path[DRIVER_PATH_SIZE];
	json_auto_t *value = json_load_file(driver_path(ctx, name, path), 0, NULL);

	return fields_new(tail_fields, value, sizeof(struct tail), NULL);
}

static int save(const struct driver_ctx *ctx, const char *name, const struct tail *tail, struct err *e)
{
	json_auto_t *value = fields_json(tail_fields, tail);
	char path[DRIVER_PATH_SIZE];
	AUTO(free_local) char *text = json_dumps(value, JSON_COMPACT);

	return file_write(driver_path(ctx, name, path), text, strlen(text), e);
}

static int clear(const struct driver_ctx *ctx, const char *file, const char *purpose, char dir[PATH_MAX], struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	TRY(file_remove(driver_path(ctx, file, path), e));
	TRY(set_aside_work_dir(ctx, purpose, dir, PATH_MAX, e));
	return file_remove_tree(dir, true, e);
}

int tail_prepare(struct operation *op, struct err *e)
{
	const struct backup_cursor *c = op->order->cursor;
	char path[DRIVER_PATH_SIZE];

	if (c != NULL)
		return save(op->ctx, CURSOR_FILE,
		            &(struct tail){.history = c->history, .term = c->term, .position = c->position}, e);
	return file_remove(driver_path(op->ctx, CURSOR_FILE, path), e);
}

static int link_files(const struct backup_files *files, const char *dir, struct err *e)
{
	char name[NAME_MAX + 1], from[PATH_MAX], to[PATH_MAX];

	TRY(file_make_dirs(dir, 0700, e));
	for (const char *at = files->names.data; *at != '\0'; at += strcspn(at, "\n") + 1) {
		snprintf(name, sizeof name, "%.*s", (int)strcspn(at, "\n"), at);
		if (link(backup_path(files->dir, name, from), backup_path(dir, name, to)) != 0)
			TRY(file_copy(from, to, e));
	}
	return tree_sync(&(struct tree){dir, NULL}, e);
}

static int keep(struct driver_ctx *ctx, struct tail *cursor, struct backup_files *files, struct err *e)
{
	const struct backup_steps *steps = ctx->driver->backup;
	const char *after = cursor->position;
	char dir[PATH_MAX];
	uint64_t history;

	assert(after != NULL);
	TRY(steps->last_logs(ctx, after, files, e));
	TRY(history_id_read(ctx->inst->data_dir, &history, e));
	if (history != (uint64_t)cursor->history || files->names.len == 0 || !steps->contains(files->to.data, after))
		return err_set(e, ERR_REFUSED, "they do not continue the stored ones");
	if (files->is_partial)
		return err_set(e, ERR_IO, "their end could not be read");
	TRY(clear(ctx, NEXT_FILE, NEXT_DIR, dir, e));
	TRY(link_files(files, dir, e));
	backup_text_set(&cursor->from, files->from.data);
	backup_text_set(&cursor->to, files->to.data);
	cursor->at_ms = clock_wall_ms();
	return save(ctx, NEXT_FILE, cursor, e);
}

int tail_drop(const struct driver_ctx *ctx, struct err *e)
{
	char dir[PATH_MAX];

	return clear(ctx, NEXT_FILE, NEXT_DIR, dir, e);
}

int tail_keep(struct driver_ctx *ctx, struct err *e)
{
	AUTO(tail_free_local) struct tail *cursor = load(ctx, CURSOR_FILE);
	AUTO(backup_files_done) struct backup_files files = {};
	struct err why = ERR_INIT;

	TRY(tail_drop(ctx, e));
	if (cursor != NULL && cursor->position != NULL && keep(ctx, cursor, &files, &why) != ERR_OK)
		log_warn(ctx->obj, "could not keep the last logs of the replaced data for an undo: %s", why.text);
	return ERR_OK;
}

static int move(const char *from, const char *to, struct err *e)
{
	if (rename(from, to) != 0)
		return err_sys(e, errno, "rename \"%s\"", from);
	return save_sync_parent(to, e);
}

int tail_confirm(const struct driver_ctx *ctx, struct err *e)
{
	char from[PATH_MAX], to[PATH_MAX];

	if (!file_exists(driver_path(ctx, NEXT_FILE, from)))
		return tail_drop(ctx, e);
	TRY(set_aside_work_dir(ctx, NEXT_DIR, from, PATH_MAX, e));
	if (file_exists(from)) {
		TRY(clear(ctx, TAIL_FILE, TAIL_DIR, to, e));
		TRY(move(from, to, e));
	}
	return move(driver_path(ctx, NEXT_FILE, from), driver_path(ctx, TAIL_FILE, to), e);
}

/* Whether it continues the newest batch of its history, in the present term. */
static bool is_current(const struct operation *op, const struct tail *tail, const struct manifest *batch)
{
	for (size_t i = op->manifests.count; i-- > 0;) {
		const struct manifest *m = &op->manifests.all[i];

		if (m->kind == MANIFEST_LOGS && m->history == batch->history)
			return m->term == batch->term && tail->term == m->term && op->steps->contains(batch->to, m->to);
	}
	return false;
}

int tail_store(struct operation *op, bool *ret_was_stored, struct err *e)
{
	struct manifest batch = snapshots_new_manifest(op, MANIFEST_LOGS);
	AUTO(tail_free_local) struct tail *tail = load(op->ctx, TAIL_FILE);
	struct backup_files files = {0};

	*ret_was_stored = false;
	if (tail == NULL)
		return ERR_OK;
	TRY(set_aside_work_dir(op->ctx, TAIL_DIR, files.dir, PATH_MAX, e));
	batch.is_final = true;
	batch.history = tail->history;
	batch.at_ms = tail->at_ms;
	batch.from = tail->from;
	batch.to = tail->to;
	batch.bytes = backup_files_bytes(&files);
	if (tail->to != NULL && !file_is_empty_dir(files.dir))
		*ret_was_stored = is_current(op, tail, &batch);
	if (*ret_was_stored)
		TRY(snapshots_store(op, &files, &batch, NULL, e));
	return clear(op->ctx, TAIL_FILE, TAIL_DIR, files.dir, e);
}
