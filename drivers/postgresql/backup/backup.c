#include "drivers/postgresql/backup/backup.h"

#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/common/persisted.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/backup/backup_conf.h"
#include "drivers/pgbase/backup/backup_confine.h"
#include "drivers/pgbase/backup/backup_end.h"
#include "drivers/pgbase/backup/backup_kept.h"
#include "drivers/pgbase/backup/backup_spaces.h"
#include "drivers/pgbase/backup/backup_wal.h"
#include "drivers/pgbase/check/links.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/layout.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/backup/isolate.h"
#include "drivers/postgresql/backup/kept.h"
#include "drivers/postgresql/backup/page_stream.h"
#include "drivers/postgresql/backup/wal_feed.h"
#include "drivers/postgresql/check/check.h"
#include "drivers/postgresql/check/pages.h"
#include "drivers/postgresql/log/log.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/server/scratch.h"
#include "drivers/postgresql/server/settings.h"
#include "drivers/postgresql/upgrade/upgrade.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SEGMENT_NAME_CHARS 24
#define AUTO_CONF          "postgresql.auto.conf"
#define HIDDEN_CONF        "mha.auto.conf"
#define ORIGINS            "20000" /* more than any source has; the scratch server needs a few hundred bytes for each */
#define RECOVERY_CONF      "mha.recovery.conf" /* in a base copy: the source's settings that its recovery needs */
#define OUR_SLOT           " FROM pg_replication_slots WHERE slot_name = '" PG_BACKUP_SLOT "'"

/* As in pg_basebackup, and our own files. */
static const char *const emptied[] = {"pg_wal",      "pg_replslot",  "pg_dynshmem", "pg_notify", "pg_serial",
                                      "pg_subtrans", "pg_snapshots", "pg_stat_tmp", "pg_tblspc", NULL};
static const char *const skipped[] = {"postmaster.*", "backup_label*", "backup_manifest", "tablespace_map*",
                                      "*.signal",     "mha.*",         ".mha-*",          NULL};
static const char *const excluded[] = {"pgsql_tmp*", "pg_internal.init*", "lost+found", NULL};

static int read_source(struct driver_ctx *ctx, struct pg_source *ret, struct err *e)
{
	static const char sql[] = "SELECT system_identifier, pg_current_wal_lsn(), bytes_per_wal_segment, "
	                          "left(pg_walfile_name(pg_current_wal_lsn()), 8), wal_block_size "
	                          "FROM pg_control_system(), pg_control_init()";
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_query(ctx, sql, BACKUP_SQL_MS, &r, e));
	STR_COPY(ret->system_id, PQgetvalue(r, 0, 0));
	ret->written = pg_parse_lsn(PQgetvalue(r, 0, 1));
	ret->wal = (struct pg_wal){.data_dir = ctx->inst->data_dir};
	ret->wal.segment_bytes = (uint32_t)strtoul(PQgetvalue(r, 0, 2), NULL, 10);
	ret->wal.page_bytes = (uint32_t)strtoul(PQgetvalue(r, 0, 4), NULL, 10);
	return pg_history_read(ctx, (uint32_t)strtoul(PQgetvalue(r, 0, 3), NULL, 16), &ret->wal.history, e);
}

static int hold_logs(struct driver_ctx *ctx, const char *position, uint64_t *ret_bytes, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	bool is_standby;
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_is_standby(ctx, &is_standby, e));
	if (!is_standby)
		pg_slot_add_create(&sql, PG_BACKUP_SLOT);
	if (!is_standby && position != NULL) {
		uint64_t lsn = pg_position_parse(position).position;

		buf_printf(&sql,
		           "SELECT pg_replication_slot_advance(slot_name, '" PG_LSN "')" OUR_SLOT " AND restart_lsn < '" PG_LSN
		           "';",
		           PG_LSN_PARTS(lsn), PG_LSN_PARTS(lsn));
	}
	buf_printf(&sql, "SELECT greatest(max(%s() - restart_lsn), 0)" OUR_SLOT,
	           is_standby ? "pg_last_wal_replay_lsn" : "pg_current_wal_lsn");
	TRY(pg_query(ctx, sql.data, BACKUP_SQL_MS, &r, e));
	*ret_bytes = strtoull(PQgetvalue(r, 0, 0), NULL, 10);
	return ERR_OK;
}

static int release_logs(struct driver_ctx *ctx, struct err *e)
{
	return pg_query(ctx, "SELECT pg_drop_replication_slot(slot_name)" OUR_SLOT, BACKUP_SQL_MS, NULL, e);
}

static int close_log(struct driver_ctx *ctx, const char *last, char mark[BACKUP_MARK_SIZE], struct buf *ret_end, struct err *e)
{
	struct pg_source s;

	TRY(pg_backup_await_write(ctx, "SELECT pg_current_wal_insert_lsn()", "SELECT pg_current_wal_lsn()", e));
	TRY(read_source(ctx, &s, e));
	return pg_backup_close_log(&s, last, mark, ret_end, e);
}

static int list_logs(struct driver_ctx *ctx, const char *after, struct backup_files *files, struct err *e)
{
	struct pg_source s;

	TRY(read_source(ctx, &s, e));
	pg_backup_list_segments(&s, after, files);
	return ERR_OK;
}

static int last_logs(struct driver_ctx *ctx, const char *after, struct backup_files *files, struct err *e)
{
	struct pg_source s = {.wal.data_dir = ctx->inst->data_dir};
	uint32_t timeline = pg_timelines_newest_begun(ctx);

	if (timeline > 1) /* an adopted server may be on a later one without its history file */
		TRY(pg_history_read(ctx, timeline, &s.wal.history, e));
	TRY(pg_backup_read_files(&s, e));
	return pg_backup_last_logs(&s, after, files, e);
}

static bool matches(const char *const *patterns, const char *name)
{
	while (*patterns != NULL && fnmatch(*patterns, name, 0) != 0)
		patterns++;
	return *patterns != NULL;
}

struct listing {
	const struct driver_ctx *ctx;
	struct buf *names;
};

/* end_base adds the linked configuration. */
static int add_entry(const char *, const char *name, const void *arg, struct err *)
{
	const struct listing *l = arg;
	bool is_skipped = matches(skipped, name) && strcmp(name, PERSISTED_BASE) != 0;

	if (!matches(emptied, name) && !is_skipped && !pg_backup_conf_is_link(l->ctx, name))
		buf_printf(l->names, "%s\n", name);
	return ERR_OK;
}

/* Backup mode ends with the session, so end_base fails if the server has restarted meanwhile. */
static int begin_base(struct driver_ctx *ctx, const char *, struct backup_files *ret, struct err *e)
{
	const char *sql = "SELECT pg_backup_start('mha4rdb', true)";
	struct buf *names = &ret->names;
	struct pg_source s;
	uint64_t start;

	TRY(pg_links_check(ctx, e));
	TRY(read_source(ctx, &s, e));
	if (PQserverVersion(pg_of(ctx)->conn) < 150000)
		sql = "SELECT pg_start_backup('mha4rdb', true, false)";
	TRY(pg_backup_query_lsn(ctx, sql, DRIVER_COPY_MS, &start, e));
	pg_position_format(&s, start, &ret->from);
	STR_COPY(ret->dir, ctx->inst->data_dir);
	ret->excluded = excluded;
	ret->may_vanish = true;
	TRY(file_each_entry(ret->dir, add_entry, &(struct listing){ctx, names}, e));
	return pg_backup_spaces_list(ctx, names, e);
}

static int end_base(struct driver_ctx *ctx, const char *extra_dir, struct backup_files *files, struct err *e)
{
	char sql[1024], path[PATH_MAX];
	struct pg_source s;
	AUTO(PQclear_local) PGresult *r = nullptr;

	snprintf(sql, sizeof sql,
	         "SELECT lsn, labelfile, %s || format(E'max_prepared_transactions = %%s\\n', "
	         "current_setting('max_prepared_transactions')::int + 1000) FROM %s",
	         PG_SCRATCH_SETTINGS_SQL,
	         PQserverVersion(pg_of(ctx)->conn) < 150000 ? "pg_stop_backup(false, false)" : "pg_backup_stop(false)");
	TRY(pg_backup_spaces_record(ctx, extra_dir, e));
	TRY(pg_backup_conf_copy_linked(ctx, extra_dir, e));
	TRY(pg_run(pg_of(ctx)->conn, sql, BACKUP_SQL_MS, &r, e));
	TRY(file_update(backup_path(extra_dir, "backup_label", path), PQgetvalue(r, 0, 1), NULL, e));
	TRY(file_update(backup_path(extra_dir, RECOVERY_CONF, path), PQgetvalue(r, 0, 2), NULL, e));
	TRY(read_source(ctx, &s, e));
	pg_position_format(&s, pg_parse_lsn(PQgetvalue(r, 0, 0)), &files->to);
	for (const char *const *name = emptied; *name != NULL; name++)
		TRY(file_make_dirs(backup_path(extra_dir, *name, path), 0700, e));
	return ERR_OK;
}

/* PostgreSQL fails at a target time that no commit follows, and without a target it takes damaged WAL for the end. So the last
 * record to replay is found first. The server then fails unless it reaches that record. */
static int run_scratch(struct driver_ctx *ctx, const struct backup_recovery *r, struct wal_feed *feed, unsigned major,
                       struct buf *out, struct err *e)
{
	char path[PATH_MAX], conf[PATH_MAX], lsn[64], timeline[64];
	bool has_spaces = !file_is_empty_dir(backup_path(r->data_dir, PG_LOCATIONS, path)) ||
	                  !file_is_empty_dir(backup_path(r->data_dir, "pg_tblspc", path));
	const char *options[] = {lsn, timeline, "--recovery_target_inclusive=on", "--recovery_target_action=promote",
	                         wal_feed_option, "--lc_messages=C", "--exit_on_error=on", "--lock_timeout=10s",
	                         "--hot_standby=off", "--shared_preload_libraries=", "--shared_buffers=64MB", "--fsync=off",
	                         "--log_min_messages=fatal",
	                         major >= 18 ? "--max_active_replication_origins=" ORIGINS : "--max_replication_slots=" ORIGINS,
	                         /* Releases before August 2022 lack this setting. */
	                         has_spaces ? "--allow_in_place_tablespaces=on" : NULL, NULL};
	struct pg_scratch server = {.kind = PG_SCRATCH_COPY,
	                            .data_dir = r->data_dir,
	                            .conf = backup_path(r->data_dir, RECOVERY_CONF, conf),
	                            .options = options,
	                            .database = "template0",
	                            .tool = {.input = pg_isolate_sql, .limit_ms = DRIVER_COPY_MS}};

	snprintf(lsn, sizeof lsn, "--recovery_target_lsn=" PG_LSN, PG_LSN_PARTS(feed->last));
	snprintf(timeline, sizeof timeline, "--recovery_target_timeline=%u", feed->timeline);
	/* The settings of ALTER SYSTEM may name libraries, commands or another target. */
	if (pg_data_has(ctx, AUTO_CONF))
		TRY(file_move_into(pg_data_path(ctx, AUTO_CONF, path), r->data_dir, HIDDEN_CONF, e));
	TRY(file_write(backup_path(r->data_dir, "recovery.signal", path), "", 0, e));
	TRY(wal_feed_run(feed, ctx, server, out, e));
	if (file_exists(path)) /* a server that is interrupted exits with 0 too */
		return err_set(e, ERR_IO, "the recovery stopped before its target");
	return ERR_OK;
}

static int replay(struct driver_ctx *scratch, const struct backup_recovery *r, struct wal_feed *feed, unsigned major,
                  struct err *e)
{
	bool has_settings = pg_data_has(scratch, AUTO_CONF);
	char path[PATH_MAX];
	AUTO(buf_done) struct buf out = {};

	buf_puts(&out, "");
	int rc = run_scratch(scratch, r, feed, major, &out, e);
	pg_isolate_warn(r, out.data);
	if (rc != ERR_OK) {
		pg_backup_classify(r, e);
		return rc;
	}
	if (has_settings)
		TRY(file_move_into(pg_data_path(scratch, HIDDEN_CONF, path), r->data_dir, AUTO_CONF, e));
	TRY(persisted_rebase(scratch, r->is_copy, r->is_foreign, e));
	pg_data_path(scratch, RECOVERY_CONF, path);
	if (r->is_copy)
		TRY(pg_isolate(scratch, path, r->outcome, e));
	return file_remove(path, e);
}

/* The archiver would offer it once more, and an archive that refuses duplicates would block all later WAL. */
static int remove_replayed(const char *path, const char *name, const void *timeline, struct err *e)
{
	char prefix[9];

	snprintf(prefix, sizeof prefix, "%08X", *(const uint32_t *)timeline);
	if (strspn(name, "0123456789ABCDEF") != SEGMENT_NAME_CHARS || strncmp(name, prefix, strlen(prefix)) == 0)
		return ERR_OK;
	return file_remove(path, e);
}

/* The trial's own copies of the generated files are gone, so the message names where a setting comes from. */
static int explain_settings(struct err *e)
{
	struct err cause = *e;
	char *file = strstr(cause.text, " in file \"");
	const char *advice = NULL;

	if (file != NULL && strstr(file, "/try/" PG_GROUP_CONF) != NULL)
		advice = "change it with `mha-shell group edit-config`";
	else if (file != NULL && strstr(file, "/try/" PG_CONF) != NULL)
		advice = "change the instance's settings in node.yaml";
	if (advice != NULL) {
		*file = '\0';
		(void)err_set(e, cause.code, "%s: %s", cause.text, advice);
	}
	return err_wrap(e, "the new server would not start with its settings");
}

static int try_settings(const struct driver_ctx *ctx, struct driver_ctx *future, const char *copy, struct err *e)
{
	TRY(file_remove_tree(future->state_dir, true, e));
	TRY(file_make_dirs(future->state_dir, 0700, e));
	TRY(pg_layout_check_wal(ctx, e));
	TRY(pg_check_access(future, e));
	TRY(pg_conf_write(future, e));
	if (pg_trial_copy(future, PG_CONF, copy, e) == ERR_CONFIG)
		return explain_settings(e);
	return ERR_OK;
}

/* Checks the settings that the copy will run under: the present ones if there are any. The files that mha-dbd generates go to
 * a directory of their own, because the instance's server may be running. */
static int check_settings(const struct driver_ctx *ctx, const struct driver_ctx *scratch, struct err *e)
{
	struct driver_ctx future = *scratch;

	driver_path(ctx, "try", future.state_dir);
	if (pg_data_has(ctx, "postgresql.conf"))
		future.inst = ctx->inst;
	int rc = try_settings(ctx, &future, scratch->inst->data_dir, e);
	(void)!file_remove_tree(future.state_dir, true, NULL); /* the next check removes what is left */
	return rc;
}

static unsigned data_version(struct driver_ctx *ctx)
{
	return bin_dir_data_major(ctx->inst->data_dir);
}

static int check_programs(struct driver_ctx *ctx, unsigned version, struct err *e)
{
	static const char *const names[] = {"postgres", "pg_controldata", NULL};
	char path[PATH_MAX];

	if (version == 0)
		version = data_version(ctx);
	if (version != 0)
		TRY(bin_dir_find(ctx->cfg, ctx->inst, version, path, e));
	for (const char *const *name = names; *name != NULL; name++)
		TRY(pg_find_program_of(ctx, version, *name, path, e));
	return ERR_OK;
}

static int refuse_page(const struct pg_bad_page *page, void *outcome, struct err *e)
{
	((struct backup_outcome *)outcome)->fault = BACKUP_BAD_PAGES;
	return err_set(e, ERR_IO, "invalid page in block %u of \"%s\"", page->block, page->relative);
}

static int recover(struct driver_ctx *ctx, const struct backup_recovery *r, struct err *e)
{
	struct config_instance inst = *ctx->inst;
	struct driver_ctx scratch = *ctx;
	uint32_t used = pg_timelines_newest(ctx); /* the user's own archive may have these */
	char dir[DRIVER_PATH_SIZE - 64], wal_dir[PATH_MAX];
	struct wal_feed feed;
	unsigned major;

	if (!STR_COPY(dir, r->data_dir))
		return err_set(e, ERR_INVAL, "the path of set_aside_dir is too long");
	inst.data_dir = dir;
	scratch.inst = &inst;
	if (used < pg_position_parse(r->end).timeline)
		used = pg_position_parse(r->end).timeline;
	TRY(pg_check_version(&scratch, &major, e));
	TRY(pg_backup_confine(&scratch, r, e));
	if (r->kept != NULL) {
		TRY(pg_kept_replay(&scratch, r, used, e));
	} else {
		TRY(wal_feed_init(&feed, &scratch, r, e));
		TRY(pg_timelines_take(&scratch, used + 1, e));
		TRY(replay(&scratch, r, &feed, major, e));
	}
	used = pg_timelines_newest(&scratch);
	TRY(file_each_entry(pg_data_path(&scratch, "pg_wal", wal_dir), remove_replayed, &used, e));
	if (r->must_check)
		TRY(pg_pages_check(&scratch, dir, refuse_page, r->outcome, e));
	TRY(pg_backup_spaces_check_limits(dir, e));
	TRY(check_settings(ctx, &scratch, e));
	if (r->is_drill)
		return ERR_OK;
	return pg_backup_spaces_choose(ctx, dir, e);
}

static int prepare_upgrade(struct driver_ctx *ctx, struct backup_upgrade *u, struct err *e)
{
	return pg_upgrade_prepare(ctx, u, check_settings, e);
}

static int install(struct driver_ctx *ctx, const char *copy, struct err *e)
{
	TRY(pg_backup_conf_keep(ctx, copy, e));
	TRY(pg_backup_spaces_stage(copy, e));
	TRY(pg_exchange(ctx, copy, e));
	return pg_role_write(ctx, &(struct pg_role){0}, NULL, e);
}

const struct backup_steps pg_backup_steps = {
        .contains = pg_position_contains,
        .hold_logs = hold_logs,
        .release_logs = release_logs,
        .close_log = close_log,
        .list_logs = list_logs,
        .last_logs = last_logs,
        .begin_base = begin_base,
        .end_base = end_base,
        .recover = recover,
        .check_stream = pg_page_stream_check,
        .data_version = data_version,
        .check_programs = check_programs,
        .isolate_clone = pg_isolate_clone,
        .list_places = pg_backup_list_places,
        .set_aside = pg_backup_set_aside,
        .read_kept = pg_kept_read,
        .linked_dirs = pg_linked_dirs,
        .table_files = PG_TABLE_FILES,
        .install = install,
        .prepare_upgrade = prepare_upgrade,
        .finish_upgrade = pg_upgrade_finish,
        .analyze = pg_upgrade_analyze,
};
