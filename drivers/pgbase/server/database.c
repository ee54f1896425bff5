#include "drivers/pgbase/server/database.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"

#include <stdcountof.h>
#include <string.h>

#define SPARE_FILE      "spare-database"  /* the name of one of the user's */
#define LOCKED_FILE     "locked-database" /* the name of the one of ours that is being dropped, renamed or copied */
#define PEERS_FILE      "peers-use-own-database"
#define QUERY_LIMIT_MS  2000
#define CREATE_LIMIT_MS 8000

/* datconnlimit -2 marks an interrupted DROP DATABASE. The last column ends sessions of workers that have nothing to do. */
static const char survey_sql[] =
        "SELECT max(datname::text) FILTER (WHERE is_ours AND is_open), min(datname::text) FILTER (WHERE is_open AND NOT "
        "is_ours AND NOT datistemplate), bool_or(datname = '" PG_OWN_DATABASE "'), pg_is_in_recovery(), (SELECT "
        "count(pg_terminate_backend(pid)) FROM pg_stat_get_activity(NULL) a WHERE application_name = 'mha-dbd' AND "
        "client_port = -1 AND state = 'idle' AND state_change < now() - interval '2 s' AND datid IN (SELECT oid FROM "
        "pg_database WHERE datname NOT IN ('postgres', '" PG_OWN_DATABASE "'))) FROM (SELECT datname, datistemplate, datname "
        "IN ('postgres', '" PG_OWN_DATABASE "') is_ours, datallowconn AND datconnlimit <> -2 is_open FROM pg_database) d";

#define LOCKED_SQL                                                                                                             \
	"SELECT datname FROM pg_locks JOIN pg_database d ON d.oid = objid WHERE classid = 'pg_database'::regclass AND "        \
	"mode IN ('AccessExclusiveLock', 'ShareLock') AND datname IN ('postgres', '" PG_OWN_DATABASE "')"

enum column { C_BEST, C_SPARE, C_HAS_OWN, C_IS_STANDBY };

static void read_name(const struct driver_ctx *ctx, const char *file, char *ret)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf name = {};

	if (file_read_tail(driver_path(ctx, file, path), PG_DATABASE_SIZE, &name, NULL) == ERR_OK && name.len > 0)
		str_copy(ret, PG_DATABASE_SIZE, name.data);
}

/* A locked database comes last. */
bool pg_database_candidate(const struct driver_ctx *ctx, unsigned index, char *buf)
{
	char spare[PG_DATABASE_SIZE] = "", locked[PG_DATABASE_SIZE] = "";
	const char *const names[] = {"postgres", PG_OWN_DATABASE, "template1", spare};

	read_name(ctx, SPARE_FILE, spare);
	read_name(ctx, LOCKED_FILE, locked);
	for (size_t i = 0; i < countof(names); i++) {
		if (names[i][0] == '\0' || strcmp(names[i], locked) == 0)
			continue;
		if (index-- == 0)
			return str_copy(buf, PG_DATABASE_SIZE, names[i]);
	}
	return index == 0 && locked[0] != '\0' && str_copy(buf, PG_DATABASE_SIZE, locked);
}

bool pg_database_is_lasting(const char *name)
{
	return strcmp(name, "postgres") == 0 || strcmp(name, PG_OWN_DATABASE) == 0;
}

const char *pg_database_of_peers(const struct driver_ctx *ctx, bool is_other)
{
	char path[DRIVER_PATH_SIZE];

	return file_exists(driver_path(ctx, PEERS_FILE, path)) != is_other ? PG_OWN_DATABASE : "postgres";
}

int pg_database_switch_peers(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	if (file_exists(driver_path(ctx, PEERS_FILE, path)))
		return file_remove(path, e);
	return file_write(path, "", 0, e);
}

static int create_own(struct driver_ctx *ctx, bool exists, struct err *e)
{
	const char *sql = "CREATE DATABASE " PG_OWN_DATABASE " TEMPLATE template0";

	if (exists)
		sql = "ALTER DATABASE " PG_OWN_DATABASE " ALLOW_CONNECTIONS true";
	if (pg_query(ctx, sql, CREATE_LIMIT_MS, NULL, e) != ERR_OK)
		return err_wrap(e, "the database \"postgres\" is unavailable; create \"" PG_OWN_DATABASE "\"");
	driver_note(ctx, ERR_OK,
	            "the database \"postgres\" is unavailable: mha-dbd uses the database \"" PG_OWN_DATABASE "\" instead");
	pg_disconnect(pg_of(ctx));
	return ERR_OK;
}

/* DROP DATABASE, as in the output of pg_dumpall --clean, locks the database and waits five seconds for its sessions to end.
 * New sessions would wait for that lock, so ours go elsewhere meanwhile. */
static int leave_locked(struct driver_ctx *ctx, struct err *e)
{
	static const char leave_sql[] =
	        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'mha-dbd' AND "
	        "pid <> pg_backend_pid() AND datname IN (" LOCKED_SQL ")";
	char path[DRIVER_PATH_SIZE], name[PG_DATABASE_SIZE];

	TRY(pg_query_text(ctx, LOCKED_SQL, name, sizeof name, e));
	driver_path(ctx, LOCKED_FILE, path);
	if (name[0] == '\0' && file_exists(path))
		return file_remove(path, e);
	if (name[0] == '\0')
		return ERR_OK;
	TRY(file_update(path, name, NULL, e));
	int rc = pg_query(ctx, leave_sql, QUERY_LIMIT_MS, NULL, e);
	pg_disconnect(pg_of(ctx));
	return rc;
}

int pg_database_keep(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(leave_locked(ctx, e));
	TRY(pg_query(ctx, survey_sql, QUERY_LIMIT_MS, &r, e));
	const char *best = PQgetvalue(r, 0, C_BEST);
	if (best[0] == '\0' && PQgetvalue(r, 0, C_IS_STANDBY)[0] != 't')
		TRY(create_own(ctx, PQgetvalue(r, 0, C_HAS_OWN)[0] == 't', e));
	else if (best[0] != '\0' && strcmp(best, PQdb(pg_of(ctx)->conn)) != 0)
		pg_disconnect(pg_of(ctx));
	if (!PQgetisnull(r, 0, C_SPARE))
		TRY(file_update(driver_path(ctx, SPARE_FILE, path), PQgetvalue(r, 0, C_SPARE), NULL, e));
	return ERR_OK;
}
