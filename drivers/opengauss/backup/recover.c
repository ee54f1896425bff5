#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/opengauss/backup/backup.h"
#include "drivers/opengauss/check/check.h"
#include "drivers/opengauss/log/terms.h"
#include "drivers/opengauss/server/conf_file.h"
#include "drivers/opengauss/server/layout.h"
#include "drivers/opengauss/server/scratch.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/verbs/verbs.h"
#include "drivers/pgbase/backup/backup_conf.h"
#include "drivers/pgbase/backup/backup_confine.h"
#include "drivers/pgbase/backup/backup_kept.h"
#include "drivers/pgbase/backup/backup_spaces.h"
#include "drivers/pgbase/backup/backup_wal.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/layout.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static int remove_later(const char *path, const char *, const void *last, struct err *e)
{
	if (strcmp(path, last) > 0)
		return file_remove(path, e);
	return ERR_OK;
}

/* The server's recovery targets stop only at some kinds of record, and it would later take the WAL behind them for its own. */
static int cut_wal(const struct pg_wal *w, uint64_t end, struct err *e)
{
	char dir[PG_WAL_PATH_SIZE], last[PG_WAL_PATH_SIZE];

	pg_backup_segment(w, end - 1, last);
	if (truncate(last, (off_t)((end - 1) % w->segment_bytes + 1)) != 0 || truncate(last, w->segment_bytes) != 0)
		return err_sys(e, errno, "resize \"%s\"", last);
	return file_each_entry(pg_wal_dir(w, dir), remove_later, last, e);
}

static int recover_to_target(struct driver_ctx *scratch, const struct buf *source, const struct backup_recovery *r,
                             struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct pg_control control;
	struct pg_scan scan;
	struct pg_wal wal;

	TRY(og_layout_relink(r->data_dir, r->data_dir, e));
	TRY(pg_backup_confine(scratch, r, e));
	TRY(file_make_dirs(pg_data_path(scratch, "pg_xlog", path), 0700, e));
	TRY(og_terms_open(scratch, r->data_dir, &wal, &control, e));
	TRY(pg_backup_gather_segments(&wal, r, e));
	TRY(pg_backup_find_target(&wal, r, &scan, e));
	TRY(cut_wal(&wal, scan.end, e));
	TRY(file_remove_tree(pg_data_path(scratch, "pg_replslot", path), false, e));
	TRY(og_scratch_run(scratch, source, r, e));
	TRY(pg_read_control_within(scratch, r->data_dir, BACKUP_SQL_MS, &control, e));
	if (strcmp(control.state, PG_SHUT_DOWN) != 0 || control.checkpoint < scan.end)
		return err_set(e, ERR_IO, "the recovery to " PG_LSN " ended in the state \"%s\" at " PG_LSN,
		               PG_LSN_PARTS(scan.end), control.state, PG_LSN_PARTS(control.checkpoint));
	return file_remove_tree(path, false, e); /* the WAL may have created slots again */
}

/* The server needs links. Kept data has the files of a relative tablespace a second time, in pg_location. */
static int link_space(const char *path, const char *oid, const void *copy, struct err *e)
{
	char name[PATH_MAX], record[PATH_MAX], location[PATH_MAX] = "", files[PATH_MAX];

	(void)file_read_link(backup_path(copy, backup_path(PG_LOCATIONS, oid, name), record), location);
	const char *tail = strstr(location, "/pg_location/");
	if (tail != NULL && file_exists(backup_path(copy, tail + 1, files))) {
		TRY(file_remove_tree(path, true, e));
		TRY(file_remove(record, e));
	} else {
		TRY(file_make_dirs(backup_path(copy, "pg_location", name), 0700, e));
		TRY(file_move_into(path, name, oid, e));
		backup_path(name, oid, files);
	}
	return file_set_link(path, files, e);
}

static int recover_kept(struct driver_ctx *scratch, const struct buf *source, const struct backup_recovery *r, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct pg_control control;
	struct pg_wal wal;

	TRY(pg_backup_confine(scratch, r, e));
	TRY(og_terms_open(scratch, r->data_dir, &wal, &control, e));
	TRY(pg_kept_prepare(r->kept, &wal, &control, e));
	TRY(backup_each_match(r->data_dir, "pg_tblspc/*", link_space, r->data_dir, e));
	TRY(og_scratch_run(scratch, source, r, e));
	TRY(pg_kept_check_recovered(scratch, r->kept, e));
	/* The WAL may have created slots again. */
	return file_remove_tree(pg_data_path(scratch, "pg_replslot", path), false, e);
}

/* A tablespace with an absolute location was a relative one during the recovery. */
static int move_space(const char *, const char *oid, const void *copy, struct err *e)
{
	char dir[PATH_MAX], link[PATH_MAX], files[PATH_MAX];

	if (!file_read_link(backup_path(backup_path(copy, "pg_tblspc", dir), oid, link), files))
		return ERR_OK;
	if (unlink(link) != 0)
		return err_sys(e, errno, "remove \"%s\"", link);
	return file_move_into(files, dir, oid, e);
}

/* Every start copies the settings of node.yaml into the file. */
static int edit_clone(struct driver_ctx *ctx, struct og_conf *c, const void *, struct err *e)
{
	char name[PG_CONF_NAME_SIZE], value[OG_VALUE_SIZE];
	AUTO(og_conf_done) struct og_conf off = {};

	buf_puts(&off.text, "");
	og_scratch_isolate(&off);
	for (unsigned i = 0; i < ctx->inst->settings_count; i++) {
		pg_conf_parse(ctx->inst->settings[i], name, NULL);
		if (og_conf_get(&off, name, value))
			return err_set(e, ERR_CONFIG, "remove %s from the settings in node.yaml, and restart mhad", name);
	}
	og_scratch_isolate(c);
	return ERR_OK;
}

int og_isolate_clone(struct driver_ctx *ctx, struct err *e)
{
	bool has_changed = false;

	if (pg_data_has(ctx, "postgresql.conf"))
		TRY(og_conf_update(ctx, edit_clone, NULL, &has_changed, e));
	if (has_changed)
		driver_note(ctx, ERR_REFUSED,
		            "this is a clone: postgresql.conf turns off archive_mode, job_queue_processes and "
		            "max_logical_replication_workers");
	return ERR_OK;
}

/* The temporary server replaces postgresql.conf. Afterwards the copy gets the source's again, without what is of one node. */
static int recover_copy(const struct driver_ctx *ctx, struct driver_ctx *scratch, const struct backup_recovery *r,
                        struct err *e)
{
	AUTO(buf_done) struct buf settings = {};
	AUTO(og_conf_done) struct og_conf source = {};

	og_scratch_settings(ctx, r->data_dir, &settings);
	TRY(og_conf_read(scratch, &source, e));
	if (r->kept != NULL)
		TRY(recover_kept(scratch, &settings, r, e));
	else
		TRY(recover_to_target(scratch, &settings, r, e));
	if (r->is_copy) {
		og_scratch_isolate(&source);
		backup_warn(r->outcome,
		            "archiving, jobs and subscriptions are off; if the source is gone, set archive_mode, "
		            "job_queue_processes and max_logical_replication_workers in postgresql.conf on each node, "
		            "and restart the group");
	}
	return og_survey_write_shared(scratch, source.text.data, e);
}

int og_recover(struct driver_ctx *ctx, const struct backup_recovery *r, struct err *e)
{
	struct config_instance inst = *ctx->inst;
	struct driver_ctx scratch = *ctx;
	char dir[DRIVER_PATH_SIZE - 64], path[PATH_MAX];

	if (!STR_COPY(dir, r->data_dir))
		return err_set(e, ERR_INVAL, "the path of set_aside_dir is too long");
	inst.data_dir = dir;
	scratch.inst = &inst;
	int rc = recover_copy(ctx, &scratch, r, e);
	if (rc != ERR_OK) {
		pg_backup_classify(r, e);
		return rc;
	}
	if (pg_data_has(ctx, "postgresql.conf")) /* which the copy will get */
		TRY(og_check_create(ctx, NULL, e));
	else
		TRY(og_check_create(&scratch, NULL, e));
	if (r->is_drill)
		return ERR_OK;
	TRY(pg_backup_confine(&scratch, r, e));
	TRY(file_each_entry(backup_path(dir, PG_LOCATIONS, path), move_space, dir, e));
	return pg_backup_spaces_choose(ctx, dir, e);
}

int og_recover_install(struct driver_ctx *ctx, const char *copy, struct err *e)
{
	char path[PATH_MAX];

	TRY(pg_backup_conf_keep(ctx, copy, e));
	TRY(file_write(backup_path(copy, OG_FENCED, path), "", 0, e));
	TRY(og_layout_relink(copy, ctx->inst->data_dir, e));
	TRY(pg_backup_spaces_stage(copy, e));
	TRY(pg_exchange(ctx, copy, e));
	return og_role_write(ctx, &(struct pg_role){0}, e);
}
