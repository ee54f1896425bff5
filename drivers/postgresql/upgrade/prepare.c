#include "drivers/postgresql/upgrade/upgrade.h"

#include "core/base/tool.h"
#include "core/config/bin_dir.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/backup/backup_spaces.h"
#include "drivers/pgbase/check/survey_conf.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/upgrade/work.h"

#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>

enum column { C_ENCODING, C_COLLATE, C_CTYPE, C_SEGMENT_MB, C_CHECKSUMS, C_SETTINGS, C_BYTES, C_MAIN_BYTES, C_WARNING };

/* The settings for pg_upgrade's servers start no background worker. A subscription's worker would take changes from the
 * publisher, and write them with transaction ids that the new database has not reached. */
static const char source_sql[] =
        "SELECT pg_encoding_to_char(encoding), datcollate, datctype, pg_size_bytes(current_setting('wal_segment_size')) >> 20, "
        "current_setting('data_checksums')::bool, (SELECT string_agg(format(E'%s = %L\\n', name, setting), '') || "
        "E'max_logical_replication_workers = 0\\nmax_worker_processes = 0\\n' "
        "FROM pg_settings WHERE name IN ('shared_preload_libraries', 'dynamic_library_path', 'max_locks_per_transaction', "
        "'max_connections', 'max_prepared_transactions', 'max_replication_slots', 'wal_level')), "
        "(SELECT sum(pg_database_size(oid)) FROM pg_database) + (SELECT sum(size) FROM pg_ls_waldir()), "
        "pg_tablespace_size('pg_default'), (SELECT 'these slots and subscriptions need to be set up again: ' || "
        "string_agg(slot_name, ', ') FROM (SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical' UNION "
        "SELECT subname FROM pg_subscription) s WHERE current_setting('server_version_num')::int < 170000) "
        "FROM pg_database WHERE datname = 'template0'";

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
	const char **more = argv + sizeof argv / sizeof argv[0] - 3;
	int rc = pg_find_program_of(ctx, u->major, "initdb", program, e);

	if (rc != ERR_OK)
		return rc;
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
	return err_set(e, ERR_REFUSED, "purging the old package would delete the upgraded database: first run `mv %s %s.old`",
	               conf, conf);
}

static int check_tablespaces(struct driver_ctx *ctx, struct err *e)
{
	static const char sql[] =
	        "SELECT pg_tablespace_location(oid), pg_tablespace_size(oid) FROM pg_tablespace WHERE spcname !~ '^pg_'";
	PGresult *spaces = NULL;
	int rc = pg_spaces_check(ctx, e);

	if (rc == ERR_OK)
		rc = pg_query(ctx, sql, DRIVER_STALL_MS, &spaces, e);
	for (int i = 0; rc == ERR_OK && i < PQntuples(spaces); i++) {
		const char *location = PQgetvalue(spaces, i, 0);
		uint64_t bytes = strtoull(PQgetvalue(spaces, i, 1), NULL, 10);
		struct statvfs fs;

		if (statvfs(location, &fs) == 0 && (uint64_t)fs.f_bavail * fs.f_frsize < bytes)
			rc = err_set(e, ERR_REFUSED, "not enough space in the tablespace \"%s\": %" PRIu64 " MB needed",
			             location, bytes >> 20);
	}
	PQclear(spaces);
	return rc;
}

/* The start on trial is that of a standby, which resets every relation that has an init fork. */
static void describe_losses(const struct driver_ctx *ctx, const char *slots, struct backup_upgrade *u)
{
	char pattern[PATH_MAX];
	glob_t forks = {0};

	str_copy(u->warning, sizeof u->warning, slots);
	if (glob(pg_data_path(ctx, "{base,pg_tblspc/*/PG_*}/*/*_init", pattern), GLOB_BRACE, NULL, &forks) == 0)
		snprintf(u->warning, sizeof u->warning, "the upgrade empties unlogged tables%s%s", slots[0] != '\0' ? "; " : "",
		         slots);
	globfree(&forks);
}

int pg_upgrade_create(struct driver_ctx *ctx, struct backup_upgrade *u, struct err *e)
{
	char path[PATH_MAX];
	PGresult *source;
	int rc = bin_dir_find(ctx->cfg, ctx->inst, u->major, path, e);

	if (rc == ERR_OK) /* refuses an unsupported one */
		rc = pg_program_major(ctx, u->major, &u->major, e);
	if (rc == ERR_OK)
		rc = check_old_package(ctx, e);
	if (rc == ERR_OK)
		rc = check_tablespaces(ctx, e);
	if (rc == ERR_OK)
		rc = pg_query(ctx, source_sql, DRIVER_STALL_MS, &source, e);
	if (rc != ERR_OK)
		return rc;
	u->bytes = strtoull(PQgetvalue(source, 0, C_BYTES), NULL, 10);
	u->main_bytes = strtoull(PQgetvalue(source, 0, C_MAIN_BYTES), NULL, 10);
	describe_losses(ctx, PQgetvalue(source, 0, C_WARNING), u);
	rc = run_initdb(ctx, u, source, e);
	if (rc == ERR_OK) /* the installation replaces it by the user's */
		rc = file_update(backup_path(u->dir, "postgresql.conf", path), PQgetvalue(source, 0, C_SETTINGS), NULL, e);
	if (rc == ERR_OK)
		rc = file_make_dirs(backup_path(u->dir, PG_LOCATIONS, path), 0700, e);
	if (rc == ERR_OK)
		rc = file_make_dirs(upgrade_epoch_path(u->dir, u->epoch, path), 0700, e);
	PQclear(source);
	return rc;
}

/* Promise 3: pg_upgrade would start the instance's server if that has just stopped. The unknown option prevents it. */
int pg_upgrade_check(struct driver_ctx *ctx, const char *copy, struct err *e)
{
	return upgrade_run_pg_upgrade(&(struct upgrade){ctx, copy}, ctx->inst->data_dir, "--check",
	                              "--old-options=--must_not_start=on", e);
}
