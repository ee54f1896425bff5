#include "drivers/postgresql/upgrade/upgrade.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/tool.h"
#include "core/config/bin_dir.h"
#include "drivers/common/progress.h"
#include "drivers/host/file.h"
#include "drivers/host/tree.h"
#include "drivers/pgbase/backup/backup_spaces.h"
#include "drivers/pgbase/check/survey_conf.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define WORK      "mha.upgrade" /* in the new data directory, until that has all the data */
#define OLD       WORK "/old"
#define REPORT    "pg_upgrade.log" /* in state_dir */
#define TEXT_MAX  (1 << 20)
#define LOG_TAIL  16384
#define SILENT_MS 600000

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

/* Overrides what users have set for their databases. */
static const char session_options[] =
        "PGOPTIONS=-c role=none -c statement_timeout=0 -c lock_timeout=1min -c synchronous_commit=local";

struct upgrade {
	struct driver_ctx *ctx;
	const char *copy;
};

static char *epoch_path(const char *copy, uint64_t epoch, char buf[PATH_MAX])
{
	char name[64];

	snprintf(name, sizeof name, WORK "/epoch-%" PRIu64, epoch);
	return backup_path(copy, name, buf);
}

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
		rc = file_make_dirs(epoch_path(u->dir, u->epoch, path), 0700, e);
	PQclear(source);
	return rc;
}

/* The files that pg_upgrade refers to are about to be removed. The message names the step that follows the last good one. */
static int report_failure(const struct upgrade *u, struct buf *said, struct err *e)
{
	const char *step = said->data;
	char path[PATH_MAX];
	glob_t files = {0};

	for (const char *at = step; (at = strstr(at, " ok\n")) != NULL; at++)
		step = at + strlen(" ok\n");
	step += strspn(step, "\n");
	str_copy(path, sizeof path, step);
	path[strcspn(path, "\n")] = '\0';
	if (strstr(path, "  ") != NULL)
		*strstr(path, "  ") = '\0';
	(void)err_set(e, ERR_REFUSED, "pg_upgrade failed (%.80s): see %s/" REPORT, path, u->ctx->state_dir);
	(void)glob(backup_path(u->copy, "{" WORK ",pg_upgrade_output.d/*{,/log}}/*.{txt,log}", path), GLOB_BRACE, NULL, &files);
	for (size_t i = 0; i < files.gl_pathc; i++) {
		buf_printf(said, "\n--- %s\n", strrchr(files.gl_pathv[i], '/') + 1);
		(void)!file_read_tail(files.gl_pathv[i], LOG_TAIL, said, NULL);
	}
	globfree(&files);
	(void)!file_write(driver_path(u->ctx, REPORT, path), said->data, said->len, NULL);
	return ERR_REFUSED;
}

/* pg_upgrade's servers have sessions of their own, so their work is not observed. */
static bool assume_progress(void *arg, const struct buf *said)
{
	static int64_t until_ms;
	size_t *len = arg;

	if (said->len != *len)
		until_ms = clock_now_ms() + SILENT_MS;
	*len = said->len;
	progress_assume(clock_now_ms() < until_ms);
	return false;
}

/* The servers open no TCP port. One that outlives an interruption exits when its directory is gone, and until then its socket
 * must not be in the way. */
static int run_pg_upgrade(const struct upgrade *u, const char *old, const char *mode, const char *option, struct err *e)
{
	char program[DRIVER_PATH_SIZE], old_bin[PATH_MAX], work[PATH_MAX], old_port[16], new_port[16];
	const char *argv[] = {"/usr/bin/env",
	                      "-C",
	                      backup_path(u->copy, WORK, work),
	                      session_options,
	                      program,
	                      "-b",
	                      old_bin,
	                      "-d",
	                      old,
	                      "-D",
	                      u->copy,
	                      "-s",
	                      u->ctx->socket_dir,
	                      "-p",
	                      old_port,
	                      "-P",
	                      new_port,
	                      mode,
	                      option,
	                      NULL};
	unsigned port = u->ctx->inst->port, other = (port + (unsigned)(clock_now_ms() % 60000)) % UINT16_MAX + 1;
	size_t len = 0;
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .should_interrupt = assume_progress, .arg = &len};
	struct buf said = {0};
	int rc = pg_find_program_of(u->ctx, bin_dir_data_major(u->copy), "pg_upgrade", program, e);

	str_copy(old_bin, sizeof old_bin, pg_bin_dir(u->ctx, bin_dir_data_major(old)));
	snprintf(old_port, sizeof old_port, "%u", old == u->ctx->inst->data_dir ? port : other);
	snprintf(new_port, sizeof new_port, "%u", other);
	if (rc == ERR_OK)
		rc = tool_run(&t, &said, e);
	progress_assume(false);
	if (rc != ERR_OK && said.len > 0)
		rc = report_failure(u, &said, e);
	buf_done(&said);
	return rc;
}

/* Promise 3: pg_upgrade would start the instance's server if that has just stopped. The unknown option prevents it. */
int pg_upgrade_check(struct driver_ctx *ctx, const char *copy, struct err *e)
{
	return run_pg_upgrade(&(struct upgrade){ctx, copy}, ctx->inst->data_dir, "--check", "--old-options=--must_not_start=on",
	                      e);
}

/* pg_upgrade needs tablespaces to be links. */
static int link_space(const char *path, const char *oid, const void *work, struct err *e)
{
	char location[PATH_MAX];
	int rc = file_move_into(path, work, oid, e);

	if (rc != ERR_OK)
		return rc;
	return file_set_link(path, backup_path(work, oid, location), e);
}

/* Gives an upgraded tablespace the form that it has in a recovered copy (backup_spaces.h). */
static int gather_space(const char *path, const char *oid, const void *arg, struct err *e)
{
	const struct upgrade *u = arg;
	char files[PATH_MAX], name[PATH_MAX], link[PATH_MAX], location[PATH_MAX];
	glob_t found = {0};
	int rc;

	snprintf(name, sizeof name, "PG_%u_*", bin_dir_data_major(u->copy));
	if (!file_read_link(path, files) || glob(backup_path(files, name, link), 0, NULL, &found) != 0)
		return err_set(e, ERR_IO, "the upgraded tablespace %s is missing", oid);
	rc = file_remove(path, e);
	if (rc == ERR_OK)
		rc = file_make_dirs(path, 0700, e);
	if (rc == ERR_OK)
		rc = file_move_into(found.gl_pathv[0], path, strrchr(found.gl_pathv[0], '/') + 1, e);
	globfree(&found);
	backup_path("pg_tblspc", strrchr(files, '/') + 1, name);
	if (rc != ERR_OK || !file_read_link(pg_data_path(u->ctx, name, link), location))
		return rc;
	return file_set_link(backup_path(u->copy, backup_path(PG_LOCATIONS, oid, name), link), location, e);
}

static int copy_text(const char *from, const char *to, const char *name, struct err *e)
{
	char path[PATH_MAX];
	struct buf text = {0};
	int rc;

	buf_puts(&text, "");
	rc = file_read_tail(backup_path(from, name, path), TEXT_MAX, &text, e);
	if (rc == ERR_OK || rc == ERR_NOTFOUND)
		rc = file_write(backup_path(to, name, path), text.data, text.len, e);
	buf_done(&text);
	return rc;
}

/* pg_upgrade starts the old server as a primary, so it gets a copy, with the scratch settings of the new one. */
static int copy_old(const struct upgrade *u, const char *old, struct err *e)
{
	static const char *const followed[] = {"pg_*", "global", "base", "base/*", "pg_tblspc/*", NULL};
	static const char *const settings[] = {"postgresql.conf", "postgresql.auto.conf", "pg_hba.conf", NULL};
	char path[PATH_MAX], work[PATH_MAX];
	int rc = file_make_dirs(old, 0700, e);

	if (rc == ERR_OK)
		rc = tree_copy(&(struct tree){u->ctx->inst->data_dir, followed}, old, e);
	for (const char *const *name = settings; rc == ERR_OK && *name != NULL; name++)
		rc = copy_text(u->copy, old, *name, e);
	if (rc == ERR_OK)
		rc = file_remove(backup_path(old, "standby.signal", path), e);
	if (rc == ERR_OK)
		rc = file_each_entry(backup_path(old, "pg_tblspc", path), link_space, backup_path(u->copy, WORK, work), e);
	return rc;
}

/* Our own grant (login.c) names a function that version 15 has removed. pg_upgrade reports it if it remains. */
static void revoke_grant(const struct driver_ctx *ctx, const char *old, const char *database)
{
	char program[DRIVER_PATH_SIZE], sql[256];
	const char *argv[] = {program, "--single", "-D", old, "--default_transaction_read_only=off", database, NULL};

	snprintf(sql, sizeof sql, "REVOKE ALL ON FUNCTION pg_start_backup FROM \"%s\"\n", ctx->inst->replication_user);
	if (bin_dir_data_major(old) < 15 && pg_find_program(ctx, "postgres", program, NULL) == ERR_OK)
		(void)!tool_run(&(struct tool){.argv = argv, .input = sql, .limit_ms = DRIVER_STALL_MS}, NULL, NULL);
}

static int convert(const struct upgrade *u, struct err *e)
{
	char old[PATH_MAX], path[PATH_MAX];
	int rc = copy_old(u, backup_path(u->copy, OLD, old), e);

	if (rc != ERR_OK)
		return rc;
	revoke_grant(u->ctx, old, "postgres");
	revoke_grant(u->ctx, old, PG_OWN_DATABASE);
	rc = run_pg_upgrade(u, old, "--link", "--jobs=2", e);
	if (rc == ERR_OK)
		rc = file_each_entry(backup_path(u->copy, "pg_tblspc", path), gather_space, u, e);
	if (rc == ERR_OK)
		rc = copy_text(u->ctx->inst->data_dir, u->copy, "postgresql.auto.conf", e);
	if (rc == ERR_OK)
		rc = tree_sync(&(struct tree){u->copy, NULL}, e);
	if (rc == ERR_OK) /* from here on the copy can be installed */
		rc = file_remove_tree(backup_path(u->copy, WORK, path), true, e);
	return rc;
}

/* Promise 2: the data has every commit if it is that of this epoch's primary, after a clean shutdown. */
int pg_upgrade_finish(struct driver_ctx *ctx, const char *copy, uint64_t epoch, struct err *e)
{
	struct pg_control control;
	char path[PATH_MAX];
	int rc;

	if (!file_exists(backup_path(copy, WORK, path)))
		return ERR_OK;
	if (rmdir(epoch_path(copy, epoch, path)) != 0)
		return err_set(e, ERR_REFUSED, "the upgrade was interrupted, or the primary has changed");
	rc = file_sync(backup_path(copy, WORK, path), e);
	if (rc == ERR_OK)
		rc = pg_read_control_within(ctx, ctx->inst->data_dir, BACKUP_SQL_MS, &control, e);
	if (rc != ERR_OK)
		return rc;
	if (strcmp(control.state, PG_SHUT_DOWN) != 0)
		return err_set(e, ERR_REFUSED, "the primary did not shut down cleanly for the upgrade");
	return convert(&(struct upgrade){ctx, copy}, e);
}

static void analyze_each_table(struct driver_ctx *ctx, const char *database)
{
	static const char sql[] = "SELECT format('ANALYZE %s', oid::regclass) FROM pg_class WHERE relkind IN ('r', 'm', 'p') "
	                          "AND relpersistence <> 't'";
	PGresult *statements = NULL;
	struct err e = ERR_INIT;
	PGconn *conn = NULL;
	int rc = pg_connect_database(ctx, database, DRIVER_STALL_MS, &conn, &e);

	if (rc == ERR_OK)
		rc = pg_run(conn, sql, DRIVER_STALL_MS, &statements, &e);
	for (int i = 0; (rc == ERR_OK || rc == ERR_SQL) && i < PQntuples(statements); i++) {
		rc = pg_run(conn, PQgetvalue(statements, i, 0), DRIVER_COPY_MS, NULL, &e);
		if (rc != ERR_OK)
			log_warn("upgrade", "database \"%s\": %s failed: %s", database, PQgetvalue(statements, i, 0), e.text);
	}
	if (statements == NULL)
		log_warn("upgrade", "could not analyze database \"%s\": %s", database, e.text);
	PQclear(statements);
	PQfinish(conn);
}

/* vacuumdb stops at its first error, but one table's broken index expression must not leave the others without statistics. */
static void analyze_each_database(struct driver_ctx *ctx)
{
	struct err e = ERR_INIT;
	PGresult *names = NULL;

	if (pg_query(ctx, "SELECT datname FROM pg_database WHERE datallowconn", DRIVER_STALL_MS, &names, &e) != ERR_OK)
		log_warn("upgrade", "could not list the databases to analyze: %s", e.text);
	for (int i = 0; i < PQntuples(names); i++)
		analyze_each_table(ctx, PQgetvalue(names, i, 0));
	PQclear(names);
}

int pg_upgrade_analyze(struct driver_ctx *ctx, struct err *e)
{
	char program[DRIVER_PATH_SIZE], port[8];
	const char *argv[] = {"/usr/bin/env", session_options,       program, "-h", ctx->socket_dir, "-p", port,
	                      "--all",        "--analyze-in-stages", NULL};
	int rc = pg_find_program(ctx, "vacuumdb", program, e);

	snprintf(port, sizeof port, "%u", ctx->inst->port);
	progress_assume(true); /* the server does the work */
	if (rc == ERR_OK)
		rc = tool_run(&(struct tool){.argv = argv, .name = "vacuumdb", .limit_ms = DRIVER_COPY_MS}, NULL, e);
	if (rc == ERR_IO)
		analyze_each_database(ctx);
	progress_assume(false);
	return rc;
}
