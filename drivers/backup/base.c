#include "drivers/backup/base.h"

#include "core/base/try.h"
#include "drivers/backup/snapshots.h"
#include "core/base/clock.h"
#include "drivers/backup/audit.h"
#include "drivers/backup/directory.h"
#include "drivers/backup/spare_dumps.h"
#include "drivers/host/file.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

static bool is_name_taken(const struct operation *op, const char *name)
{
	const struct backup_summary *summary = op->order->summary;

	for (size_t i = 0; i < op->manifests.count; i++)
		if (strcmp(op->manifests.all[i].name, name) == 0)
			return true;
	for (size_t i = 0; summary != NULL && i < summary->refuted_count; i++)
		if (strcmp(summary->refuted[i].name, name) == 0)
			return true;
	return backup_summary_find(summary, name) != NULL;
}

/* The time in UTC, with the serial if that name is taken. */
static void choose_name(const struct operation *op, const struct manifest *m, char name[BACKUP_NAME_SIZE])
{
	time_t now = m->at_ms / 1000;
	struct tm tm;
	size_t len = strftime(name, BACKUP_NAME_SIZE, "%Y%m%d-%H%M%S", gmtime_r(&now, &tm));

	if (is_name_taken(op, name))
		snprintf(name + len, BACKUP_NAME_SIZE - len, "-%lld", (long long)m->serial);
}

static int store_files(struct operation *op, struct backup_files *files, struct manifest m, struct err *e)
{
	struct restic_stored data, extra = {0};
	struct backup_files extras = {0};
	struct backup_base base = {.term = m.term, .history = m.history};
	int64_t bytes_before = directory_data_bytes(&op->bases);

	m.at_ms = op->order->at_ms != 0 ? op->order->at_ms : clock_wall_ms();
	directory_keep_reserve(&op->restic);
	directory_keep_reserve(&op->bases);
	choose_name(op, &m, base.name);
	m.name = base.name;
	if (op->ctx == NULL && (op->order->is_in_doubt || op->answer->may_resume))
		spare_dumps_keep(op, base.name, files);
	TRY(snapshots_store(op, files, &m, &data, e));
	if (op->steps != NULL && op->steps->end_base != NULL && files->to.len == 0) {
		TRY(file_make_dirs(backup_path(op->private_dir, "extra", extras.dir), 0700, e));
		TRY(op->steps->end_base(op->ctx, extras.dir, files, e));
		m.at_ms = clock_wall_ms();
		TRY(snapshots_store(op, &extras, &m, &extra, e));
		base.extra = extra.id;
	}
	STR_COPY(base.setup, files->setup);
	base.data = data.id;
	base.from = files->from.data;
	base.to = files->to.data;
	base.at_ms = m.at_ms;
	base.bytes = data.bytes;
	base.added_bytes = bytes_before >= 0 ? MAX(directory_data_bytes(&op->bases) - bytes_before, 0) : data.added_bytes;
	STR_COPY(op->answer->name, base.name);
	backup_base_set(&op->answer->base, &base);
	return ERR_OK;
}

/* Checks that the repository is ours. The round that left the cursor has done so, unless a snapshot has come or gone since. */
static int prepare_manifest(struct operation *op, struct manifest *ret, struct err *e)
{
	const struct backup_cursor *cursor = op->order->summary != NULL ? op->order->summary->cursor : NULL;
	int64_t sum;
	bool is_current = cursor != NULL && directory_sum_snapshots(&op->restic, &sum) && sum == cursor->id_sum;

	if (!is_current)
		TRY(snapshots_list_as_owner(op, e));
	*ret = snapshots_new_manifest(op, MANIFEST_DATA);
	if (is_current) {
		ret->term = cursor->term;
		ret->serial = cursor->serial + 1;
	}
	return ERR_OK;
}

int base_copy(struct operation *op, struct err *e)
{
	AUTO(backup_files_done) struct backup_files files = {};
	struct manifest m;

	TRY(operation_admit(op, e));
	TRY(prepare_manifest(op, &m, e));
	TRY(snapshots_unlock(op, &op->bases, e));
	TRY(operation_make_work_dir(op, e));
	operation_progress("copying", 0, 0);
	TRY(op->steps->begin_base(op->ctx, op->work_dir, &files, e));
	return store_files(op, &files, m, e);
}

int base_complete(struct operation *op, const struct backup_base *base, struct err *e)
{
	struct manifest m = snapshots_new_manifest(op, MANIFEST_BASE);
	AUTO(free_local) char *groups = json_dumps(op->order->groups, JSON_COMPACT);

	if (base->data == NULL || base->term != m.term || base->history != m.history)
		return ERR_OK;
	m.name = base->name;
	m.setup = base->setup;
	m.data = base->data;
	m.extra = base->extra;
	m.from = base->from;
	m.to = base->to;
	m.at_ms = base->at_ms;
	m.bytes = base->bytes;
	m.added_bytes = base->added_bytes;
	m.day = op->order->long_term.day;
	m.is_pinned = op->order->is_pinned;
	m.was_read = op->ctx == NULL;
	if (op->order->point.id[0] != '\0') {
		m.format = MANIFEST_POINT_FORMAT;
		m.point = op->order->point.name;
		m.point_id = op->order->point.id;
		m.groups = groups;
	}
	if (op->ctx != NULL)
		m.engine = op->ctx->inst->engine;
	if (op->ctx != NULL && op->steps->data_version != NULL)
		m.version = op->steps->data_version(op->ctx);
	for (size_t i = 0; i < op->manifests.count; i++)
		if (strcmp(op->manifests.all[i].data, m.data) == 0)
			return ERR_OK;
	return snapshots_add_manifest(op, &m, e);
}

int base_put(struct operation *op, struct err *e)
{
	struct backup_files files = {0};
	bool is_intact;

	if (op->order->dir == NULL || !STR_COPY(files.dir, op->order->dir))
		return err_set(e, ERR_INVAL, "the backup request names no directory");
	TRY(snapshots_list_as_writer(op, e));
	TRY(snapshots_unlock(op, &op->bases, e));
	TRY(store_files(op, &files, snapshots_new_manifest(op, MANIFEST_DATA), e));
	const struct backup_base *base = op->answer->base;
	TRY(audit_read(op, &op->bases, base->data, &is_intact, e));
	if (is_intact)
		return base_complete(op, base, e);
	op->answer->is_damaged = true;
	return err_set(e, ERR_IO, "the backup could not be read back, because the repository is damaged");
}
