#include "drivers/pgbase/server/subscriptions.h"

#include "core/base/try.h"
#include "drivers/pgbase/server/connect.h"

#include <stdio.h>

#define QUERY_MS   2000
#define DISABLE_MS 30000

/* A worker has its own synchronous_commit, which is off by default. */
#define IS_WEAK     "lower(subsynccommit) NOT IN ('on', 'true', 'yes', '1', 'remote_apply')"
#define BEGIN_LOCAL "SET TRANSACTION READ WRITE; SET LOCAL synchronous_commit = local; "

void pg_subscriptions_warn(const struct backup_recovery *r)
{
	backup_warn(r->outcome,
	            "subscriptions are disabled, since ALTER SUBSCRIPTION ... ENABLE could skip changes: %sdrop them, empty "
	            "their "
	            "tables and create them again",
	            r->is_copy ? "if the source is gone, " : "");
}

/* A worker reads its subscription again only between transactions. The launcher restarts it. */
static void end_open_transaction(struct driver_ctx *ctx, const char *oid)
{
	char sql[256];

	snprintf(sql, sizeof sql,
	         "SELECT pg_terminate_backend(pid) FROM pg_stat_subscription WHERE subid = %s AND relid IS NULL"
	         " AND pid IN (SELECT pid FROM pg_locks WHERE locktype = 'transactionid')",
	         oid);
	(void)!pg_query(ctx, sql, QUERY_MS, NULL, NULL);
}

/* A replica that has this change also has all that the worker confirmed before it. One that lacks it stops at the gap. Workers
 * that copy a table need no care: a copy whose commit is lost begins again. */
void pg_subscriptions_make_durable(struct driver_ctx *ctx)
{
	static const char find_sql[] = "SELECT count(*) > 0 FROM pg_subscription WHERE subenabled AND " IS_WEAK
	                               " AND length(current_setting('synchronous_standby_names')) > 0";
	static const char change_sql[] =
	        BEGIN_LOCAL "SELECT 1 FROM pg_subscription WHERE subenabled AND " IS_WEAK " FOR UPDATE NOWAIT; "
	                    "UPDATE pg_catalog.pg_subscription SET subsynccommit = 'on' WHERE subenabled AND " IS_WEAK
	                    " RETURNING oid, subname";
	char found[8];
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (pg_query_text(ctx, find_sql, found, sizeof found, NULL) != ERR_OK || !pg_is_true(found))
		return;
	if (pg_query(ctx, change_sql, QUERY_MS, &r, NULL) != ERR_OK)
		return;
	for (int i = 0; i < PQntuples(r); i++) {
		end_open_transaction(ctx, PQgetvalue(r, i, 0));
		driver_note(ctx, ERR_OK,
		            "subscription \"%s\" now has synchronous_commit = on, so that a failover keeps its rows",
		            PQgetvalue(r, i, 1));
	}
}

/* A failure must not stop the failover. */
void pg_subscriptions_stop_at_gap(struct driver_ctx *ctx, enum dbd_loss loss)
{
	static const char all_sql[] = BEGIN_LOCAL PG_DISABLE_SUBSCRIPTIONS_SQL " RETURNING subname";
	static const char weak_sql[] = BEGIN_LOCAL PG_DISABLE_SUBSCRIPTIONS_SQL " AND " IS_WEAK " RETURNING subname";
	struct err why = ERR_INIT;
	char found[8];
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (loss == DBD_LOSS_NONE)
		return;
	/* openGauss has the catalog only from version 3 on. */
	int rc = pg_query_text(ctx, "SELECT 1 FROM pg_subscription WHERE subenabled LIMIT 1", found, sizeof found, NULL);
	if (rc == ERR_SQL || (rc == ERR_OK && found[0] == '\0'))
		return;
	if (pg_query(ctx, loss == DBD_LOSS_ANY ? all_sql : weak_sql, DISABLE_MS, &r, &why) != ERR_OK) {
		driver_note(ctx, ERR_REFUSED,
		            "subscriptions may lack changes after the failover, and could not be disabled: %s", why.text);
		return;
	}
	for (int i = 0; i < PQntuples(r); i++)
		driver_note(ctx, ERR_REFUSED,
		            "disabled subscription \"%s\", which may lack changes after the failover: drop it, empty its "
		            "tables and "
		            "create it again",
		            PQgetvalue(r, i, 0));
}
