#include "drivers/backup/base.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "drivers/backup/audit.h"
#include "drivers/backup/directory.h"
#include "drivers/host/file.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#define NAME_SIZE 48

/* The time in UTC, with the serial if that name is taken. */
static void choose_name(const struct job *j, const struct manifest *m, char name[NAME_SIZE])
{
	time_t now = m->at_ms / 1000;
	struct tm tm;
	size_t len = strftime(name, NAME_SIZE, "%Y%m%d-%H%M%S", gmtime_r(&now, &tm));

	for (size_t i = 0; i < j->manifests.count; i++)
		if (strcmp(j->manifests.all[i].name, name) == 0)
			snprintf(name + len, NAME_SIZE - len, "-%lld", (long long)m->serial);
}

static int store_files(struct job *j, struct backup_files *files, struct err *e)
{
	struct manifest m = job_manifest(j, MANIFEST_DATA);
	struct restic_stored data, extra = {0};
	struct backup_files extras = {0};
	char name[NAME_SIZE];
	json_t *base;
	int rc;

	if (json_object_get(j->order, "at") != NULL)
		m.at_ms = object_number(j->order, "at");
	directory_keep_reserve(&j->restic);
	directory_keep_reserve(&j->bases);
	choose_name(j, &m, name);
	m.name = name;
	if ((rc = job_store(j, files, &m, &data, e)) != ERR_OK)
		return rc;
	if (j->steps != NULL && j->steps->end_base != NULL) {
		if ((rc = file_make_dirs(backup_path(j->private_dir, "extra", extras.dir), 0700, e)) != ERR_OK ||
		    (rc = j->steps->end_base(j->ctx, extras.dir, files, e)) != ERR_OK)
			return rc;
		m.at_ms = clock_wall_ms();
		if ((rc = job_store(j, &extras, &m, &extra, e)) != ERR_OK)
			return rc;
	}
	base = json_pack("{ss ss ss* ss* ss*}", "name", name, "data", data.id, "extra", extra.id[0] != '\0' ? extra.id : NULL,
	                 "from", files->from.data, "to", files->to.data);
	json_object_update_new(base, json_pack("{sI sI sI sI sI}", "term", (json_int_t)m.term, "history", (json_int_t)m.history,
	                                       "at", (json_int_t)m.at_ms, "bytes", (json_int_t)data.bytes, "added",
	                                       (json_int_t)data.added_bytes));
	json_object_set_new(j->answer, "name", json_string(name));
	json_object_set_new(j->answer, "base", base);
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

int base_complete(struct job *j, const json_t *base, struct err *e)
{
	struct manifest m = job_manifest(j, MANIFEST_BASE);

	if (object_number(base, "term") != m.term || object_number(base, "history") != m.history)
		return ERR_OK;
	m.name = object_text(base, "name");
	m.data = object_text(base, "data");
	m.extra = json_string_value(json_object_get(base, "extra"));
	m.from = json_string_value(json_object_get(base, "from"));
	m.to = json_string_value(json_object_get(base, "to"));
	m.at_ms = object_number(base, "at");
	m.bytes = object_number(base, "bytes");
	m.added_bytes = object_number(base, "added");
	m.is_pinned = json_is_true(json_object_get(j->order, "pinned"));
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
	const json_t *base;
	bool is_intact;
	int rc;

	if ((rc = object_copy(j->order, "dir", files.dir, sizeof files.dir, e)) != ERR_OK ||
	    (rc = job_list_as_writer(j, e)) != ERR_OK || (rc = job_unlock(j, &j->restic, e)) != ERR_OK ||
	    (rc = store_files(j, &files, e)) != ERR_OK)
		return rc;
	base = json_object_get(j->answer, "base");
	rc = audit_read(&j->bases, object_text(base, "data"), &is_intact, e);
	if (rc != ERR_OK)
		return rc;
	if (is_intact)
		return base_complete(j, base, e);
	json_object_set_new(j->answer, "damaged", json_true());
	return err_set(e, ERR_IO, "the backup could not be read back, because the repository is damaged");
}
