#include "drivers/backup/base.h"

#include "core/base/clock.h"
#include "drivers/backup/audit.h"
#include "drivers/backup/directory.h"
#include "drivers/host/file.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

/* The time in UTC, with the serial if that name is taken. */
static void choose_name(const struct job *j, const struct manifest *m, char name[BACKUP_NAME_SIZE])
{
	time_t now = m->at_ms / 1000;
	struct tm tm;
	size_t len = strftime(name, BACKUP_NAME_SIZE, "%Y%m%d-%H%M%S", gmtime_r(&now, &tm));

	for (size_t i = 0; i < j->manifests.count; i++)
		if (strcmp(j->manifests.all[i].name, name) == 0)
			snprintf(name + len, BACKUP_NAME_SIZE - len, "-%lld", (long long)m->serial);
}

static int store_files(struct job *j, struct backup_files *files, struct err *e)
{
	struct manifest m = job_manifest(j, MANIFEST_DATA);
	struct restic_stored data, extra = {0};
	struct backup_files extras = {0};
	struct backup_base base = {.term = m.term, .history = m.history};
	int rc;

	if (j->order->at_ms != 0)
		m.at_ms = j->order->at_ms;
	directory_keep_reserve(&j->restic);
	directory_keep_reserve(&j->bases);
	choose_name(j, &m, base.name);
	m.name = base.name;
	if ((rc = job_store(j, files, &m, &data, e)) != ERR_OK)
		return rc;
	if (j->steps != NULL && j->steps->end_base != NULL) {
		if ((rc = file_make_dirs(backup_path(j->private_dir, "extra", extras.dir), 0700, e)) != ERR_OK ||
		    (rc = j->steps->end_base(j->ctx, extras.dir, files, e)) != ERR_OK)
			return rc;
		m.at_ms = clock_wall_ms();
		if ((rc = job_store(j, &extras, &m, &extra, e)) != ERR_OK)
			return rc;
		base.extra = extra.id;
	}
	base.data = data.id;
	base.from = files->from.data;
	base.to = files->to.data;
	base.at_ms = m.at_ms;
	base.bytes = data.bytes;
	base.added_bytes = data.added_bytes;
	str_copy(j->answer->name, sizeof j->answer->name, base.name);
	backup_base_set(&j->answer->base, &base);
	return ERR_OK;
}

int base_copy(struct job *j, struct err *e)
{
	struct backup_files files = {0};
	int rc;

	if ((rc = job_admit(j, e)) != ERR_OK || (rc = job_list_as_owner(j, e)) != ERR_OK ||
	    (rc = job_unlock(j, &j->bases, e)) != ERR_OK || (rc = job_make_work_dir(j, e)) != ERR_OK)
		return rc;
	job_progress("copying", 0, 0);
	if ((rc = j->steps->begin_base(j->ctx, j->work_dir, &files, e)) == ERR_OK)
		rc = store_files(j, &files, e);
	backup_files_done(&files);
	return rc;
}

int base_complete(struct job *j, const struct backup_base *base, struct err *e)
{
	struct manifest m = job_manifest(j, MANIFEST_BASE);

	if (base->data == NULL || base->term != m.term || base->history != m.history)
		return ERR_OK;
	m.name = base->name;
	m.data = base->data;
	m.extra = base->extra;
	m.from = base->from;
	m.to = base->to;
	m.at_ms = base->at_ms;
	m.bytes = base->bytes;
	m.added_bytes = base->added_bytes;
	m.is_pinned = j->order->is_pinned;
	m.was_read = j->ctx == NULL;
	if (j->ctx != NULL)
		m.engine = j->ctx->inst->engine;
	for (size_t i = 0; i < j->manifests.count; i++)
		if (strcmp(j->manifests.all[i].data, m.data) == 0)
			return ERR_OK;
	return job_store_manifest(j, &m, e);
}

int base_put(struct job *j, struct err *e)
{
	struct backup_files files = {0};
	const struct backup_base *base;
	bool is_intact;
	int rc;

	if (j->order->dir == NULL || !str_copy(files.dir, sizeof files.dir, j->order->dir))
		return err_set(e, ERR_INVAL, "the backup order names no directory");
	if ((rc = job_list_as_writer(j, e)) != ERR_OK || (rc = job_unlock(j, &j->restic, e)) != ERR_OK ||
	    (rc = store_files(j, &files, e)) != ERR_OK)
		return rc;
	base = j->answer->base;
	rc = audit_read(&j->bases, base->data, &is_intact, e);
	if (rc != ERR_OK)
		return rc;
	if (is_intact)
		return base_complete(j, base, e);
	j->answer->is_damaged = true;
	return err_set(e, ERR_IO, "the backup could not be read back, because the repository is damaged");
}
