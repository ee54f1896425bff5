#include "drivers/pgbase/check/inspect.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/check/access.h"
#include "drivers/pgbase/check/files.h"
#include "drivers/pgbase/check/retention.h"
#include "drivers/pgbase/check/served_certificate.h"
#include "drivers/pgbase/check/settings.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A session in template1 would delay every CREATE DATABASE. A limit of -2 marks a database that is being dropped. */
static const char databases_sql[] =
        "SELECT datname FROM pg_catalog.pg_database WHERE datallowconn AND datconnlimit <> -2 AND datname <> 'template1'";

/* A new session would wait for these locks before any timeout applies, and outlast our connection. */
static const char locked_sql[] =
        "SELECT DISTINCT datname FROM pg_catalog.pg_locks l, pg_catalog.pg_database d WHERE (classid = 1262 AND objid = d.oid "
        "AND mode IN ('AccessExclusiveLock', 'ShareLock')) OR (relation < 16384 AND l.database IN (0, d.oid) AND "
        "mode = 'AccessExclusiveLock')";

static const char collations_sql[] =
        "SELECT concat(quote_ident(nspname), '.', quote_ident(collname)) FROM pg_catalog.pg_collation c JOIN "
        "pg_catalog.pg_namespace n ON n.oid = collnamespace WHERE c.oid IN (SELECT refobjid FROM pg_catalog.pg_depend WHERE "
        "refclassid = 3456 AND deptype = 'n') ORDER BY 1 LIMIT 100";

/* The server's message if its SQLSTATE stands for a missing locale, file or library, or for damage; else NULL. */
static const char *find_cause(const char *error)
{
	static const char *const states[] = {" 22023: ", " 3D000: ", " 42501: ", " 58030: ",
	                                     " 58P01: ", " XX000: ", " XX001: ", " XX002: "};

	for (size_t i = 0; i < countof(states); i++) {
		const char *at = strstr(error, states[i]);

		if (at != NULL)
			return at + strlen(states[i]);
	}
	return NULL;
}

/* The record is "PID TEXT". A crash resets the counters, so only the server that counted the damage can retract it. */
static void check_damage(struct driver_ctx *ctx, const struct pg_inspect_dialect *d, struct defects *found)
{
	char path[DRIVER_PATH_SIZE], *text;
	AUTO(buf_done) struct buf record = {};
	AUTO(PQclear_local) PGresult *r = nullptr;
	bool is_known = d->query(ctx, d->damage_sql, INSPECT_LIMIT_MS, &r, NULL) == ERR_OK;

	driver_path(ctx, INSPECT_DAMAGE_FILE, path);
	if (is_known && PQntuples(r) > 0) {
		buf_printf(&record, "%d the server has read damaged pages (checksum failures) in ", (int)ctx->server_pid);
		if (PQgetisnull(r, 0, 0))
			buf_puts(&record, "the shared catalogs");
		else
			buf_printf(&record, "database \"%s\"", PQgetvalue(r, 0, 0));
		(void)!file_update(path, record.data, NULL, NULL); /* the next check tries again */
	} else if (file_read_tail(path, DRIVER_PATH_SIZE, &record, NULL) == ERR_OK && record.len > 0) {
		bool is_retracted = is_known && strtol(record.data, NULL, 10) == ctx->server_pid;

		if (is_retracted && file_remove(path, NULL) == ERR_OK)
			return;
	}
	if (record.len > 0 && (text = strchr(record.data, ' ')) != NULL)
		inspect_report(found, DEFECT_DAMAGE, text, "%s", text + 1);
}

static bool has_version_dir(const char *tablespace)
{
	AUTO(closedir_local) DIR *dir = opendir(tablespace);

	for (struct dirent *entry; dir != NULL && (entry = readdir(dir)) != NULL;)
		if (strncmp(entry->d_name, "PG_", 3) == 0)
			return true;
	return false;
}

/* By the links: replay removes a tablespace's directory before its row in the catalog. */
static void check_tablespaces(const struct driver_ctx *ctx, struct defects *found)
{
	char links[DRIVER_PATH_SIZE], link[PATH_MAX], target[PG_SPACE_SIZE];
	AUTO(closedir_local) DIR *dir = opendir(pg_data_path(ctx, "pg_tblspc", links));

	if (dir == NULL)
		return;
	for (struct dirent *entry; (entry = readdir(dir)) != NULL;) {
		ssize_t len = readlinkat(dirfd(dir), entry->d_name, target, sizeof target);

		snprintf(link, sizeof link, "%s/%s", links, entry->d_name);
		if (len > 0 && !has_version_dir(link))
			inspect_report(found, DEFECT_DATABASE, entry->d_name,
			               "the tablespace in \"%.*s\" is missing: check that its disk is mounted", (int)len,
			               target);
	}
}

int pg_inspect_server(struct driver_ctx *ctx, const struct pg_inspect_dialect *d, struct buf *databases, struct defects *found,
                      struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(d->query(ctx, databases_sql, INSPECT_LIMIT_MS, &r, e));
	for (int i = 0; i < PQntuples(r); i++)
		buf_add(databases, PQgetvalue(r, i, 0), strlen(PQgetvalue(r, i, 0)) + 1);
	check_damage(ctx, d, found);
	check_tablespaces(ctx, found);
	return ERR_OK;
}

/* Replay creates the directories of a missing tablespace again, so those prove nothing. */
static int check_files(const struct driver_ctx *ctx, PGconn *conn, const char *sql, struct defects *found, struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_run(conn, sql, INSPECT_LIMIT_MS, &r, e));
	for (int i = 0; i < PQntuples(r); i++) {
		const char *path = PQgetvalue(r, i, 1);

		if (PQgetisnull(r, i, 1) || !inspect_is_missing(ctx, path))
			continue;
		inspect_report(found, DEFECT_DATABASE, path, "database \"%s\" lacks the file \"%s\" of \"%s\"", PQdb(conn),
		               path, PQgetvalue(r, i, 0));
		break;
	}
	return ERR_OK;
}

/* LOAD would run the library's code. */
static int check_libraries(const struct driver_ctx *ctx, PGconn *conn, const char *sql, struct defects *found, struct err *e)
{
	char suffixed[PATH_MAX];
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_run(conn, sql, INSPECT_LIMIT_MS, &r, e));
	for (int i = 0; i < PQntuples(r); i++) {
		const char *name = PQgetvalue(r, i, 0), *path = PQgetvalue(r, i, 1);

		snprintf(suffixed, sizeof suffixed, "%s.so", path);
		if (inspect_is_missing(ctx, suffixed) && inspect_is_missing(ctx, path))
			inspect_report(found, DEFECT_DATABASE, name,
			               "database \"%s\" needs the library \"%s\", which is not installed", PQdb(conn), name);
	}
	return ERR_OK;
}

static int check_collations(PGconn *conn, struct defects *found, struct err *e)
{
	char sql[384];
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_run(conn, collations_sql, INSPECT_LIMIT_MS, &r, e));
	for (int i = 0; i < PQntuples(r); i++) {
		const char *name = PQgetvalue(r, i, 0);
		struct err why = ERR_INIT;

		snprintf(sql, sizeof sql, "SELECT 'a'::text < 'b'::text COLLATE %s", name);
		int rc = pg_run(conn, sql, INSPECT_LIMIT_MS, NULL, &why);
		if (rc != ERR_SQL)
			TRY(rc);
		else if (find_cause(why.text) != NULL)
			inspect_report(found, DEFECT_DATABASE, name, "database \"%s\" cannot use the collation %s: %s",
			               PQdb(conn), name, find_cause(why.text));
	}
	return ERR_OK;
}

/* Leaves the connection with verbose errors, which have the SQLSTATE. */
static int check_contents(const struct driver_ctx *ctx, const struct pg_inspect_dialect *d, PGconn *conn, struct defects *found,
                          struct err *e)
{
	PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
	if (d->files_sql != NULL)
		TRY(check_files(ctx, conn, d->files_sql, found, e));
	if (d->libraries_sql != NULL)
		TRY(check_libraries(ctx, conn, d->libraries_sql, found, e));
	return check_collations(conn, found, e);
}

int pg_require_unlocked(struct driver_ctx *ctx, const struct pg_inspect_dialect *d, const char *name, struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(d->query(ctx, locked_sql, INSPECT_LIMIT_MS, &r, e));
	for (int i = 0; i < PQntuples(r); i++)
		if (strcmp(PQgetvalue(r, i, 0), name) == 0)
			return err_set(e, ERR_REFUSED, "database \"%s\" is locked", name);
	return ERR_OK;
}

int pg_inspect_database(struct driver_ctx *ctx, const struct pg_inspect_dialect *d, const char *name, struct defects *found,
                        struct err *e)
{
	struct pg *pg = pg_of(ctx);
	struct err why = ERR_INIT;
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	TRY(pg_require_unlocked(ctx, d, name, e));
	if (strcmp(PQdb(pg->conn), name) == 0) {
		int rc = check_contents(ctx, d, pg->conn, found, e);

		PQsetErrorVerbosity(pg->conn, PQERRORS_DEFAULT);
		if (rc != ERR_OK && rc != ERR_SQL)
			pg_disconnect(pg);
		return rc;
	}
	if (d->connect(ctx, name, INSPECT_LIMIT_MS, &conn, &why) == ERR_OK)
		return check_contents(ctx, d, conn, found, e);
	if (find_cause(why.text) == NULL)
		return err_set(e, why.code, "%s", why.text);
	/* A replica removes the files of a dropped database under this lock, before it removes the name. */
	TRY(pg_require_unlocked(ctx, d, name, e));
	inspect_report(found, DEFECT_DATABASE, name, "database \"%s\" does not open: %s", name, find_cause(why.text));
	return ERR_OK;
}

/* The files are those of the oldest relations of each tablespace. A library that is searched along a path is left out. */
static const struct pg_inspect_dialect dialect = {
        .query = pg_query,
        .connect = pg_connect_database,
        .damage_sql = "SELECT datname FROM pg_stat_database WHERE checksum_failures > 0 ORDER BY 1 LIMIT 1",
        .files_sql = "SELECT relname, pg_relation_filepath(oid) FROM (SELECT oid, relname, row_number() OVER (PARTITION BY "
                     "reltablespace ORDER BY oid) n FROM pg_class WHERE oid >= 16384 AND relfilenode <> 0 AND "
                     "relpersistence = 'p') c WHERE n <= 200",
        .libraries_sql = "SELECT probin, CASE WHEN probin LIKE '/%' THEN probin ELSE (SELECT setting FROM pg_config WHERE name "
                         "= 'PKGLIBDIR') || '/' || replace(probin, '$libdir/', '') END FROM pg_proc WHERE oid >= 16384 AND "
                         "prolang = 13 AND (probin LIKE '/%' OR (probin ~ '^([$]libdir/|[^/]*$)' AND "
                         "current_setting('dynamic_library_path') = '$libdir')) GROUP BY 1 ORDER BY 1",
};

static int inspect_server(struct driver_ctx *ctx, struct buf *databases, struct defects *found, struct err *e)
{
	return pg_inspect_server(ctx, &dialect, databases, found, e);
}

static int inspect_database(struct driver_ctx *ctx, const char *name, unsigned *cursor, struct defects *found, struct err *e)
{
	*cursor = 0;
	return pg_inspect_database(ctx, &dialect, name, found, e);
}

static int check_access(struct driver_ctx *ctx, const struct networks *, const struct network *guests, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	return pg_access_check(ctx, driver_path(ctx, PG_HBA, path), guests, e);
}

const struct driver_inspect pg_inspect = {
        .server = inspect_server,
        .database = inspect_database,
        .directories = pg_list_directories,
        .retention = pg_find_retention,
        .files = pg_files_check,
        .certificate = pg_read_served_expiry,
        .access = check_access,
        .settings = pg_inspect_settings,
};
