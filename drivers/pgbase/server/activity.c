#include "drivers/pgbase/server/activity.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/common/sessions.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/quiet.h"
#include "drivers/pgbase/server/subscriptions.h"
#include "drivers/pgbase/server/wraparound.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>

#define QUERY_LIMIT_MS 2000
#define LOGIN_EVERY_MS 10000

/* Our sessions switch the setting off, so it is reset for one transaction. */
static const char read_only_sql[] = "SELECT set_config('default_transaction_read_only', NULL, true);"
                                    " SELECT name FROM pg_settings WHERE name = 'default_transaction_read_only'"
                                    " AND setting = 'on' AND source IN ('configuration file', 'command line')";

/* A database's own value overrides that of ALTER ROLE ALL. A value for one role does not count. */
static const char read_only_databases_sql[] =
        "SELECT concat('default_transaction_read_only is on for database ', datname) FROM pg_database d"
        " WHERE datallowconn AND NOT datistemplate AND (SELECT split_part(item, '=', 2)::bool FROM (SELECT setdatabase,"
        " unnest(setconfig) AS item FROM pg_db_role_setting WHERE setrole = 0) s WHERE setdatabase IN (0, d.oid)"
        " AND item LIKE 'default_transaction_read_only=%' ORDER BY setdatabase DESC LIMIT 1) ORDER BY datname LIMIT 1";

/* The executor and its hooks see a write, but it takes no transaction ID and writes no WAL. */
static const char empty_write_sql[] = "DELETE FROM pg_seclabel WHERE false";

/* One closed database among open ones is taken to be intended. datconnlimit -2 marks an interrupted DROP DATABASE. */
static const char closed_sql[] =
        "SELECT left(string_agg(datname::text, ', ' ORDER BY datname), 60) FROM pg_database d WHERE NOT datistemplate"
        " AND datconnlimit <> -2 AND datname NOT IN ('postgres', '" PG_OWN_DATABASE "')"
        " HAVING bool_and(NOT datallowconn OR datconnlimit BETWEEN 0 AND pg_stat_get_db_numbackends(oid))";

int pg_observe_clients(struct driver_ctx *ctx, const char *connections_sql, struct observed_service *ret, struct err *e)
{
	static const char commits_sql[] = "SELECT sum(pg_stat_get_db_xact_commit(oid)), pg_is_in_recovery() FROM pg_database";
	AUTO(PQclear_local) PGresult *server = nullptr, *connections = nullptr;

	TRY(pg_query(ctx, commits_sql, QUERY_LIMIT_MS, &server, e));
	ret->commits = strtoull(PQgetvalue(server, 0, 0), NULL, 10);
	ret->is_primary = !pg_is_true(PQgetvalue(server, 0, 1));
	if (!ret->is_primary)
		return ERR_OK;
	/* What a derivative cannot answer stays unknown. */
	if (pg_query(ctx, connections_sql, QUERY_LIMIT_MS, &connections, NULL) == ERR_OK) {
		ret->connections = (unsigned)strtoul(PQgetvalue(connections, 0, 0), NULL, 10);
		ret->connection_limit = (unsigned)strtoul(PQgetvalue(connections, 0, 1), NULL, 10);
	}
	(void)!pg_query_text(ctx, read_only_sql, ret->read_only_setting, sizeof ret->read_only_setting, NULL);
	(void)!pg_query_text(ctx, read_only_databases_sql, ret->write_error, sizeof ret->write_error, NULL);
	(void)!pg_query_text(ctx, closed_sql, ret->closed_databases, sizeof ret->closed_databases, NULL);
	pg_subscriptions_make_durable(ctx);
	return ERR_OK;
}

/* Open sessions outlive whatever prevents new ones, such as a missing library in session_preload_libraries. */
static void try_login(struct driver_ctx *ctx, struct observed_service *ret)
{
	static const char preamble_end[] = " failed: "; /* libpq names the socket first */
	struct pg *pg = pg_of(ctx);
	struct err why = ERR_INIT;
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	if (clock_now_ms() < pg->login_due_ms || pg->conn == NULL)
		return;
	if (pg_connect_database(ctx, PQdb(pg->conn), QUERY_LIMIT_MS, &conn, &why) != ERR_UNREACHABLE) {
		if (conn != NULL && pg_run(conn, empty_write_sql, QUERY_LIMIT_MS, NULL, &why) == ERR_SQL)
			STR_COPY(ret->write_error, why.text);
		else
			pg->login_due_ms = clock_now_ms() + LOGIN_EVERY_MS;
		return;
	}
	const char *cause = strstr(why.text, preamble_end);
	STR_COPY(ret->login_error, cause != NULL ? cause + strlen(preamble_end) : why.text);
}

static void observe_logging(struct driver_ctx *ctx)
{
	struct pg *pg = pg_of(ctx);

	if (clock_now_ms() >= pg->logging_due_ms && pg_query_true(ctx, PG_LOGS_LOGINS_SQL, &ctx->logs_logins, NULL) == ERR_OK)
		pg->logging_due_ms = clock_now_ms() + LOGIN_EVERY_MS;
}

int pg_observe_service(struct driver_ctx *ctx, struct observed_service *ret, struct err *e)
{
	static const char sql[] = "SELECT count(*), current_setting('max_connections')::int"
	                          " - current_setting('superuser_reserved_connections')::int"
	                          " - coalesce(current_setting('reserved_connections', true)::int, 0)"
	                          " FROM pg_stat_get_activity(NULL) WHERE backend_type = 'client backend'";

	TRY(pg_observe_clients(ctx, sql, ret, e));
	observe_logging(ctx);
	if (!ret->is_primary)
		return ERR_OK;
	try_login(ctx, ret);
	pg_wraparound_observe(ctx, ret);
	return ERR_OK;
}

/* Background processes have no client_port. A session that is active outside a transaction has committed, and has yet to tell
 * its client. */
int pg_list_sessions(struct driver_ctx *ctx, struct sessions *ret, struct err *e)
{
	static const char sql[] =
	        "SELECT pid, usename, datname, xact_start, 0, floor(date_part('epoch', now() - xact_start)),"
	        " (state = 'active' AND xact_start IS NULL)::int, (application_name = current_setting('application_name'))::int"
	        " FROM pg_stat_activity WHERE client_port IS NOT NULL AND datid <> 0"
	        " AND pid NOT IN (SELECT pid FROM pg_stat_replication) AND (xact_start < now() - '2 seconds'::interval"
	        " OR application_name IS DISTINCT FROM current_setting('application_name'))";
	const char *row[SESSION_COLUMNS];
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_query(ctx, sql, QUERY_LIMIT_MS, &r, e));
	for (int i = 0; i < PQntuples(r); i++) {
		for (int column = 0; column < SESSION_COLUMNS; column++)
			row[column] = PQgetvalue(r, i, column);
		sessions_add(ret, row);
	}
	return ERR_OK;
}

/* An idle session in the thread pool of openGauss has the pid 0. */
int pg_end_sessions(struct driver_ctx *ctx, const char *ids, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	buf_printf(&sql, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid <> 0 AND pid IN (%s)", ids);
	return pg_query(ctx, sql.data, QUERY_LIMIT_MS, NULL, e);
}

/* The smart shutdown, which the fast one may follow at any time. It refuses us too, so our session has to last. */
void pg_refuse_sessions(struct driver_ctx *ctx)
{
	pg_of(ctx)->conn_until_ms = 0;
	if (ctx->server_pid > 0)
		kill(ctx->server_pid, SIGTERM);
}
