#include "drivers/postgresql/upgrade/upgrade.h"

#include "core/base/log.h"
#include "core/base/tool.h"
#include "drivers/common/progress.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/upgrade/work.h"

#include <stdio.h>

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
	const char *argv[] = {"/usr/bin/env", upgrade_session_options, program, "-h", ctx->socket_dir, "-p", port,
	                      "--all",        "--analyze-in-stages",   NULL};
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
