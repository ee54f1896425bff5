#include "drivers/pgbase/backup/backup_kept.h"

#include "core/base/try.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/backup/backup_spaces.h"
#include "drivers/pgbase/backup/backup_wal.h"
#include "drivers/pgbase/server/server.h"

#include <string.h>

#define ROLE_FILES "{postmaster.*,*.signal,mha.*,.mha-*,term_file,gaussdb.state,*.conf.bak,*.lock}"

int pg_kept_read(struct driver_ctx *ctx, struct backup_kept *k, struct err *e)
{
	struct config_instance inst = *ctx->inst;
	struct driver_ctx kept = *ctx;
	AUTO(backup_files_done) struct backup_files logs = {};

	inst.data_dir = k->dir;
	kept.inst = &inst;
	if (!pg_has_cluster(&kept) || pg_data_has(&kept, "backup_label"))
		return err_set(e, ERR_NOTFOUND, "it is not a complete database");
	TRY(ctx->driver->backup->last_logs(&kept, NULL, &logs, e));
	k->timeline = pg_position_parse(logs.to.data).timeline;
	k->position = pg_position_parse(logs.to.data).position;
	buf_puts(&k->end, logs.to.data);
	return ERR_OK;
}

static int remove_other_version(const char *path, const char *name, const void *prefix, struct err *e)
{
	if (strncmp(name, prefix, strlen(prefix)) == 0)
		return ERR_OK;
	return backup_remove_entry(path, name, NULL, e);
}

/* Servers of other versions may share a location, and the installation must not replace their files. */
static int remove_other_versions(const char *copy, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf prefix = {};

	buf_puts(&prefix, "PG_");
	TRY(file_read_tail(backup_path(copy, "PG_VERSION", path), NAME_MAX, &prefix, e));
	prefix.data[strcspn(prefix.data, "\n")] = '\0';
	return backup_each_match(copy, "pg_tblspc/*/*", remove_other_version, prefix.data, e);
}

static int record_location(const char *, const char *oid, const void *copy, struct err *e)
{
	char name[PATH_MAX], location[PATH_MAX], link[PATH_MAX];

	if (!set_aside_read_link(copy, backup_path("pg_tblspc", oid, name), location))
		return ERR_OK;
	return file_set_link(backup_path(copy, backup_path(PG_LOCATIONS, oid, name), link), location, e);
}

int pg_kept_prepare(const struct backup_kept *k, const struct pg_wal *w, const struct pg_control *control, struct err *e)
{
	struct pg_scan scan = pg_backup_scan_from(w, control->redo);
	char path[PATH_MAX], locations[PATH_MAX];
	const char *copy = w->data_dir;

	scan.locations = backup_path(copy, PG_LOCATIONS, locations);
	TRY(backup_each_match(copy, ROLE_FILES, backup_remove_entry, NULL, e));
	TRY(file_remove_tree(backup_path(copy, "pg_replslot", path), false, e));
	TRY(remove_other_versions(copy, e));
	TRY(file_make_dirs(locations, 0700, e));
	TRY(backup_each_match(copy, "pg_tblspc/*", record_location, copy, e));
	TRY(pg_wal_scan(w, DRIVER_COPY_MS, &scan, e));
	if (scan.end < k->position)
		return err_set(e, ERR_IO, "its WAL is damaged at " PG_LSN, PG_LSN_PARTS(scan.end));
	return ERR_OK;
}

int pg_kept_check_recovered(struct driver_ctx *scratch, const struct backup_kept *k, struct err *e)
{
	struct pg_control control;

	TRY(pg_read_control_within(scratch, scratch->inst->data_dir, BACKUP_SQL_MS, &control, e));
	if (strcmp(control.state, PG_SHUT_DOWN) != 0 || control.checkpoint < k->position)
		return err_set(e, ERR_IO, "the recovery to " PG_LSN " ended in the state \"%s\" at " PG_LSN,
		               PG_LSN_PARTS(k->position), control.state, PG_LSN_PARTS(control.checkpoint));
	return ERR_OK;
}
