#include "drivers/postgresql/activity.h"

#include "drivers/postgresql/pg.h"

#include <stdlib.h>

#define QUERY_LIMIT_MS 1000

/* Background processes have no client_port, and physical replication has no database. */
static const char activity_sql[] = "SELECT (SELECT count(*) FROM pg_stat_activity WHERE client_port IS NOT NULL AND datid <> 0"
                                   " AND application_name IS DISTINCT FROM current_setting('application_name')),"
                                   " (SELECT sum(pg_stat_get_db_xact_commit(oid)) FROM pg_database)";

int pg_activity(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e)
{
	PGresult *r;
	int rc = pg_query(ctx, activity_sql, QUERY_LIMIT_MS, &r, e);

	if (rc != ERR_OK)
		return rc;
	ret->sessions = (uint32_t)strtoul(PQgetvalue(r, 0, 0), NULL, 10);
	ret->commits = strtoull(PQgetvalue(r, 0, 1), NULL, 10);
	PQclear(r);
	return ERR_OK;
}
