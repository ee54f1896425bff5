/* A server that demands more than a replica has (max_connections and its like) says so in its WAL. From version 14 on the
 * replica pauses its replay there. It goes on receiving, so nobody would notice until its disk is full. Told to go on it ends,
 * and the next start takes what is demanded (pg_learn_needed). Whoever has paused replay for another reason is left alone. */
#include "core/base/log.h"
#include "drivers/postgresql/pg.h"

#include <stdio.h>
#include <string.h>

#define QUERY_LIMIT_MS 2000

/* As the server calls them, and pg_controldata. */
static const char *const demands[][2] = {{"max_connections", "max_connections setting:"},
                                         {"max_worker_processes", "max_worker_processes setting:"},
                                         {"max_wal_senders", "max_wal_senders setting:"},
                                         {"max_prepared_transactions", "max_prepared_xacts setting:"},
                                         {"max_locks_per_transaction", "max_locks_per_xact setting:"}};

/* Names of settings that are too low, "" for none. */
static int find_low(struct driver_ctx *ctx, char *ret, size_t size, struct err *e)
{
	struct buf control = {0}, sql = {0};
	int rc = pg_ask_control(ctx, ctx->inst->data_dir, &control, e);
	unsigned value;
	size_t i;

	buf_puts(&sql, "SELECT string_agg(name, ', ') FROM pg_settings WHERE false");
	for (i = 0; control.data != NULL && i < sizeof demands / sizeof demands[0]; i++) {
		const char *at = strstr(control.data, demands[i][1]);

		if (at != NULL && sscanf(at + strlen(demands[i][1]), "%u", &value) == 1)
			buf_printf(&sql, " OR (name = '%s' AND setting::int8 < %u)", demands[i][0], value);
	}
	if (rc == ERR_OK)
		rc = pg_query_text(ctx, sql.data, ret, size, e);
	buf_done(&control);
	buf_done(&sql);
	return rc;
}

int pg_replay_keep(struct driver_ctx *ctx, struct err *e)
{
	char low[192] = "";
	bool is_paused;
	int rc = pg_query_true(ctx, "SELECT pg_is_wal_replay_paused()", &is_paused, e);

	if (rc != ERR_OK || !is_paused || (rc = find_low(ctx, low, sizeof low, e)) != ERR_OK || low[0] == '\0')
		return rc;
	log_warn(ctx->obj, "recovery paused: %s is lower than on the primary -> restarting with the primary's value", low);
	return pg_query(ctx, "SELECT pg_wal_replay_resume()", QUERY_LIMIT_MS, NULL, e);
}
