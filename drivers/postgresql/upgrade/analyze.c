#include "drivers/postgresql/upgrade/upgrade.h"

#include "core/base/log.h"
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/common/progress.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/upgrade/work.h"

#include <stdio.h>

#define FAILURES_MAX 240 /* bytes in the message; the log has all */

static void add_failure(struct buf *failures, const char *database, const char *statement, const struct err *e)
{
	log_warn("upgrade", "database \"%s\": %s failed: %s", database, statement, e->text);
	if (failures->len == 0)
		buf_printf(failures, "%s in %s (%.80s)", statement, database, e->text);
	else
		buf_printf(failures, ", %s in %s", statement, database);
}

static void analyze_each_table(struct driver_ctx *ctx, const char *database, struct buf *failures)
{
	static const char sql[] = "SELECT format('ANALYZE %s', oid::regclass) FROM pg_class WHERE relkind IN ('r', 'm', 'p') "
	                          "AND relpersistence <> 't'";
	AUTO(PQclear_local) PGresult *statements = nullptr;
	struct err e = ERR_INIT;
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	if (pg_connect_database(ctx, database, DRIVER_STALL_MS, &conn, &e) == ERR_OK)
		(void)!pg_run(conn, sql, DRIVER_STALL_MS, &statements, &e);
	if (statements == NULL)
		add_failure(failures, database, "ANALYZE", &e);
	for (int i = 0; i < PQntuples(statements); i++) {
		int rc = pg_run(conn, PQgetvalue(statements, i, 0), DRIVER_COPY_MS, NULL, &e);

		if (rc != ERR_OK)
			add_failure(failures, database, PQgetvalue(statements, i, 0), &e);
		if (rc != ERR_OK && rc != ERR_SQL)
			return;
	}
}

/* vacuumdb stops at its first error, but one table's broken index expression must not leave the others without statistics. */
static int analyze_each_database(struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf failures = {};
	AUTO(PQclear_local) PGresult *names = nullptr;

	TRY(pg_query(ctx, "SELECT datname FROM pg_database WHERE datallowconn", DRIVER_STALL_MS, &names, e));
	for (int i = 0; i < PQntuples(names); i++)
		analyze_each_table(ctx, PQgetvalue(names, i, 0), &failures);
	if (failures.len > 0)
		return err_set(e, ERR_SQL, "could not run %.*s%s", FAILURES_MAX, failures.data,
		               failures.len > FAILURES_MAX ? "..." : "");
	return ERR_OK;
}

static int analyze(struct driver_ctx *ctx, const char *port, struct err *e)
{
	char program[DRIVER_PATH_SIZE];
	const char *argv[] = {"/usr/bin/env", upgrade_session_options(ctx), program, "-h", ctx->socket_dir, "-p", port,
	                      "--all",        "--analyze-in-stages",        NULL};

	TRY(pg_find_program(ctx, "vacuumdb", program, e));
	int rc = tool_run(&(struct tool){.argv = argv, .name = "vacuumdb", .limit_ms = DRIVER_COPY_MS}, NULL, e);
	if (rc == ERR_IO)
		return analyze_each_database(ctx, e);
	return rc;
}

int pg_upgrade_analyze(struct driver_ctx *ctx, struct err *e)
{
	char port[8];

	snprintf(port, sizeof port, "%u", ctx->inst->port);
	progress_assume(true); /* the server does the work */
	int rc = analyze(ctx, port, e);
	progress_assume(false);
	if (rc == ERR_OK)
		return ERR_OK;
	struct err cause = *e;
	return err_set(e, rc, "%.280s: fix that, then run `vacuumdb -h %s -p %s --all --analyze-only` as %s on %s", cause.text,
	               ctx->socket_dir, port, pg_of(ctx)->user, ctx->cfg->node);
}
