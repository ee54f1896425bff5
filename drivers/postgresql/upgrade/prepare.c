#include "drivers/postgresql/upgrade/upgrade.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/backup/backup_conf.h"
#include "drivers/pgbase/backup/backup_spaces.h"
#include "drivers/pgbase/check/survey_conf.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/server/scratch.h"
#include "drivers/postgresql/upgrade/copy.h"
#include "drivers/postgresql/upgrade/rehearse.h"
#include "drivers/postgresql/upgrade/space.h"
#include "drivers/postgresql/upgrade/subscriptions.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define SWITCH_MS 2000 /* to stop the old server and to start the new one */
#define NAMES_MAX 200

/* What PostgreSQL, mha-dbd and an adoption add to a data directory after initdb. */
#define SERVER_FILES                                                                                                           \
	"@(postmaster.*|*.signal|backup_label*|backup_manifest|tablespace_map*|current_logfiles|?(pg_)log|lost+found|"         \
	"autoprewarm.blocks|mha.*|.mha-*|*.before-mha)"

enum column { C_ENCODING, C_COLLATE, C_CTYPE, C_SEGMENT_MB, C_CHECKSUMS, C_SETTINGS, C_ORIGINS };

/* The settings are for the temporary servers. Their files are flushed afterwards. */
static const char source_sql[] =
        "SELECT pg_encoding_to_char(encoding), datcollate, datctype, pg_size_bytes(current_setting('wal_segment_size')) >> 20, "
        "current_setting('data_checksums')::bool, " PG_SCRATCH_SETTINGS_SQL " || E'fsync = off\\nlc_messages = C\\n"
        "unix_socket_permissions = 0700\\n', "
        "(SELECT format(E'max_active_replication_origins = %s\\n', current_setting('max_replication_slots')) "
        "FROM pg_subscription HAVING count(*) >= 10) FROM pg_database WHERE datname = 'template0'";

/* One row for each warning. */
static const char losses_sql[] =
        "SELECT what || regexp_replace(string_agg(name, ', ' ORDER BY name), '(^.{100}).+', '\\1...') FROM ("
        "SELECT CASE WHEN slot_type = 'logical' AND current_setting('server_version_num')::int >= 170000 "
        "THEN 'these slots are kept, so an upgrade needs them read to the end when the group stops: ' "
        "ELSE 'these replication slots are not kept: ' END, slot_name::text FROM pg_replication_slots "
        "WHERE NOT temporary AND slot_name !~ '^mha_' UNION ALL "
        "SELECT CASE WHEN current_setting('server_version_num')::int >= 170000 "
        "THEN 'the upgrade will fail after the shutdown unless the consumers of these slots catch up: ' "
        "ELSE 'the consumers of these slots will miss changes unless they catch up: ' END, "
        "format('%s (%s behind)', slot_name, pg_size_pretty(pg_current_wal_flush_lsn() - confirmed_flush_lsn)) "
        "FROM pg_replication_slots WHERE NOT temporary "
        "AND pg_current_wal_flush_lsn() - confirmed_flush_lsn > CASE WHEN active THEN 1 << 20 ELSE 0 END UNION ALL "
        "SELECT 'these replication origins are not kept: ', roname FROM pg_replication_origin WHERE roname !~ '^pg_' UNION ALL "
        "SELECT 'commit timestamps are not kept', '' WHERE current_setting('track_commit_timestamp')::bool UNION ALL "
        "SELECT 'your own WAL archive will need a new base backup', '' WHERE current_setting('archive_mode') <> 'off'"
        ") w (what, name) GROUP BY what ORDER BY what";

static int run_initdb(struct driver_ctx *ctx, const struct backup_upgrade *u, const PGresult *source, struct err *e)
{
	char program[DRIVER_PATH_SIZE];
	const char *argv[] = {program,
	                      "-D",
	                      u->dir,
	                      "--no-sync",
	                      "--auth-local=peer",
	                      "--auth-host=reject",
	                      "--encoding",
	                      PQgetvalue(source, 0, C_ENCODING),
	                      "--lc-collate",
	                      PQgetvalue(source, 0, C_COLLATE),
	                      "--lc-ctype",
	                      PQgetvalue(source, 0, C_CTYPE),
	                      "--wal-segsize",
	                      PQgetvalue(source, 0, C_SEGMENT_MB),
	                      NULL,
	                      NULL,
	                      NULL};
	const char **more = argv + countof(argv) - 3;

	TRY(pg_find_program_of(ctx, u->major, "initdb", program, e));
	if (file_is_group_dir(ctx->inst->data_dir))
		*more++ = "--allow-group-access";
	if (PQgetvalue(source, 0, C_CHECKSUMS)[0] == 't')
		*more = "--data-checksums";
	else if (u->major >= 18)
		*more = "--no-data-checksums";
	return tool_run(&(struct tool){.argv = argv, .limit_ms = DRIVER_COPY_MS}, NULL, e);
}

/* Debian counts an adopted data directory as a cluster of the old version, whatever it contains. */
static int check_old_package(const struct driver_ctx *ctx, struct err *e)
{
	char conf[PATH_MAX] = "";

	survey_conf_find_debian(ctx, conf);
	if (conf[0] == '\0')
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "purging the old package would delete the upgraded database: first run `mv %s %.*s/before-mha.conf`",
	               conf, (int)(strrchr(conf, '/') - conf), conf);
}

static int create_database(struct driver_ctx *ctx, struct backup_upgrade *u, struct err *e)
{
	char path[PATH_MAX];
	AUTO(PQclear_local) PGresult *source = nullptr;

	TRY(bin_dir_find(ctx->cfg, ctx->inst, u->major, path, e));
	TRY(pg_program_major(ctx, u->major, &u->major, e)); /* refuses an unsupported one */
	TRY(check_old_package(ctx, e));
	TRY(pg_spaces_check(ctx, e));
	TRY(pg_query(ctx, source_sql, DRIVER_STALL_MS, &source, e));
	TRY(run_initdb(ctx, u, source, e));
	/* The conversion replaces this file by the user's. */
	TRY(file_update(backup_path(u->dir, "postgresql.conf", path), PQgetvalue(source, 0, C_SETTINGS), NULL, e));
	/* Version 18 limits subscriptions to 10 by a new setting, which the old version would not accept. */
	TRY(file_update(backup_path(u->dir, "postgresql.auto.conf", path),
	                u->major >= 18 ? PQgetvalue(source, 0, C_ORIGINS) : "", NULL, e));
	TRY(file_make_dirs(backup_path(u->dir, PG_LOCATIONS, path), 0700, e));
	return file_make_dirs(upgrade_epoch_path(u->dir, u->epoch, path), 0700, e);
}

static int check_node(const struct upgrade *u, struct backup_upgrade *order, pg_settings_check_fn *check_settings,
                      struct err *e)
{
	struct config_instance inst = *u->ctx->inst;
	struct driver_ctx new = *u->ctx;

	TRY(create_database(u->ctx, order, e));
	inst.data_dir = order->dir;
	new.inst = &inst;
	TRY(check_settings(u->ctx, &new, e));
	/* Promise 3: pg_upgrade would start the instance's server if that has just stopped. The unknown option prevents it. */
	return upgrade_run_pg_upgrade(u, u->ctx->inst->data_dir, "--check", "--old-options=--must_not_start=on", e);
}

static int describe_losses(struct driver_ctx *ctx, struct backup_upgrade *order, struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_query(ctx, losses_sql, DRIVER_STALL_MS, &r, e));
	for (int i = 0; i < PQntuples(r); i++)
		upgrade_warn(order, PQgetvalue(r, i, 0));
	return ERR_OK;
}

/* In version 19, the same max_locks_per_transaction provides about half as many locks. Its default has doubled. */
static int describe_locks(struct driver_ctx *ctx, struct backup_upgrade *order, struct err *e)
{
	static const char sql[] = "SELECT source <> 'default' FROM pg_settings WHERE name = 'max_locks_per_transaction'";
	bool is_set = false;

	if (order->major >= 19 && bin_dir_data_major(ctx->inst->data_dir) < 19)
		TRY(pg_query_true(ctx, sql, &is_set, e));
	if (is_set)
		upgrade_warn(order, "double max_locks_per_transaction to keep the same number of locks in PostgreSQL 19");
	return ERR_OK;
}

struct strangers {
	const char *copy;
	struct buf *kept, *names;
};

static int note_stranger(const char *path, const char *name, const void *arg, struct err *)
{
	const struct strangers *s = arg;
	char other[PATH_MAX];

	if (fnmatch(SERVER_FILES, name, FNM_EXTMATCH) == 0 || file_exists(backup_path(s->copy, name, other)) ||
	    text_has_item(s->kept->data, '/', name) || file_read_link(path, other))
		return ERR_OK;
	buf_printf(s->names, "%s%s", s->names->len > 0 ? ", " : "", name);
	return ERR_OK;
}

/* What the data directory has and the new one will lack. Links and configuration files are carried over. */
static int describe_strangers(const struct upgrade *u, struct backup_upgrade *order, struct err *e)
{
	AUTO(buf_done) struct buf kept = {}, names = {};
	struct strangers s = {.copy = u->copy, .kept = &kept, .names = &names};
	char text[NAMES_MAX + 80];

	pg_backup_conf_list(u->ctx, &kept);
	TRY(file_each_entry(u->ctx->inst->data_dir, note_stranger, &s, e));
	if (names.len > 0) {
		snprintf(text, sizeof text, "these files in the data directory are not kept: %.*s%s", NAMES_MAX, names.data,
		         names.len > NAMES_MAX ? "..." : "");
		upgrade_warn(order, text);
	}
	return ERR_OK;
}

/* From the time that it takes to copy and flush one WAL segment. */
static int estimate_copy(const struct upgrade *u, uint64_t bytes, int64_t *ret_ms, struct err *e)
{
	char from[PATH_MAX], to[PATH_MAX];
	int64_t begun_ms = clock_now_ms();
	AUTO(globfree) glob_t segments = {};
	struct stat st;

	if (glob(backup_path(u->copy, "pg_wal/0*", from), 0, NULL, &segments) == 0)
		STR_COPY(from, segments.gl_pathv[0]);
	TRY(file_copy(from, backup_path(u->copy, UPGRADE_WORK "/sample", to), e));
	TRY(file_sync(to, e));
	if (stat(to, &st) == 0 && st.st_size > 0)
		*ret_ms = (clock_now_ms() - begun_ms) * (int64_t)bytes / st.st_size;
	return file_remove(to, e);
}

static int flush_entry(const struct tree_entry *entry, void *count, struct err *e)
{
	++*(int64_t *)count;
	return file_sync(entry->path, e);
}

/* From the time that it takes to flush the empty database. */
static int estimate_flush(const struct upgrade *u, uint64_t file_count, int64_t *ret_ms, struct err *e)
{
	int64_t begun_ms = clock_now_ms(), count = 0;

	TRY(tree_visit(&(struct tree){u->copy, NULL}, &(struct tree_visitor){.visit = flush_entry, .arg = &count}, e));
	if (count > 0)
		*ret_ms = (clock_now_ms() - begun_ms) * (int64_t)file_count / count;
	return ERR_OK;
}

/* The checks since begun_ms have done about the same work as the conversion will. */
static int check_primary(const struct upgrade *u, struct backup_upgrade *order, int64_t begun_ms, struct upgrade_sizes *sizes,
                         struct err *e)
{
	uint64_t catalog_bytes = 0;
	int64_t copy_ms = 0, flush_ms = 0;

	TRY(order->progress("rehearsing", 0, 0, e));
	if (bin_dir_data_major(u->ctx->inst->data_dir) < 17)
		TRY(upgrade_subscriptions_check(u->ctx, e));
	TRY(upgrade_rehearse(u, order, &catalog_bytes, e));
	TRY(describe_losses(u->ctx, order, e));
	TRY(describe_locks(u->ctx, order, e));
	TRY(upgrade_space_check(u, true, catalog_bytes, sizes, e));
	TRY(estimate_copy(u, sizes->outage_bytes, &copy_ms, e));
	TRY(estimate_flush(u, sizes->file_count, &flush_ms, e));
	order->outage_ms = SWITCH_MS + clock_now_ms() - begun_ms + copy_ms + flush_ms;
	return ERR_OK;
}

int pg_upgrade_prepare(struct driver_ctx *ctx, struct backup_upgrade *order, pg_settings_check_fn *check_settings,
                       struct err *e)
{
	const struct upgrade u = {ctx, order->dir};
	struct upgrade_sizes sizes = {0};
	int64_t begun_ms = clock_now_ms();
	bool is_standby;
	int rc;

	TRY(order->progress("checking", 0, 0, e));
	TRY(check_node(&u, order, check_settings, e));
	TRY(describe_strangers(&u, order, e));
	TRY(pg_is_standby(ctx, &is_standby, e));
	if (is_standby)
		rc = upgrade_space_check(&u, false, 0, &sizes, e);
	else
		rc = check_primary(&u, order, begun_ms, &sizes, e);
	order->needed_bytes = sizes.needed_bytes;
	TRY(rc);
	if (is_standby || !order->is_staged)
		return ERR_OK;
	return upgrade_copy_early(&u, order, sizes.copy_bytes, e);
}
