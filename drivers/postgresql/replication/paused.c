/* A server that demands more than a replica has (max_connections and its like) says so in its WAL. From version 14 on the
 * replica pauses its replay there. It goes on receiving, so nobody would notice until its disk is full. Told to go on it ends,
 * and the next start takes what is demanded (server/limits.h). Whoever has paused replay for another reason is left alone. */
#include "core/base/log.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/server/limits.h"

#define QUERY_LIMIT_MS 2000

int pg_replay_keep(struct driver_ctx *ctx, struct err *e)
{
	const char *low = NULL;
	bool is_paused;
	int rc = pg_query_true(ctx, "SELECT pg_is_wal_replay_paused()", &is_paused, e);

	if (rc != ERR_OK || !is_paused || (rc = pg_limits_find_low(ctx, &low, e)) != ERR_OK || low == NULL)
		return rc;
	log_warn(ctx->obj, "recovery paused: %s is lower than on the primary -> restarting with the primary's value", low);
	return pg_query(ctx, "SELECT pg_wal_replay_resume()", QUERY_LIMIT_MS, NULL, e);
}
