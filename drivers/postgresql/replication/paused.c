/* A server that demands more than a replica has (max_connections and its like) says so in its WAL. From version 14 on the
 * replica pauses its replay there. It goes on receiving, so nobody would notice until its disk is full. Told to go on it ends,
 * and the next start takes what is demanded (pg_learn_needed). Whoever has paused replay for another reason is left alone. */
#include "core/base/log.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/replication/replication.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define QUERY_LIMIT_MS 2000
#define NEEDED_MAX     8192

/* The server's name, pg_controldata's, and the default. */
static const char *const demands[][3] = {{"max_connections", "max_connections setting:", "100"},
                                         {"max_worker_processes", "max_worker_processes setting:", "8"},
                                         {"max_wal_senders", "max_wal_senders setting:", "10"},
                                         {"max_prepared_transactions", "max_prepared_xacts setting:", "0"},
                                         {"max_locks_per_transaction", "max_locks_per_xact setting:", "64"}};

static unsigned long read_demand(const struct buf *control, size_t i)
{
	const char *at = control->data != NULL ? strstr(control->data, demands[i][1]) : NULL;

	return at != NULL ? strtoul(at + strlen(demands[i][1]), NULL, 10) : 0;
}

/* Every start of ours is a standby's, so a setting that was lowered would keep the server from ever starting again. */
bool pg_learn_needed(struct driver_ctx *ctx)
{
	struct buf control = {0}, conf = {0}, needed = {0};
	char path[DRIVER_PATH_SIZE];
	bool is_raised = false;

	pg_conf_add_file(&conf, driver_path(ctx, PG_CONF, path));
	pg_conf_add_auto(&conf, ctx);
	pg_conf_add_file(&conf, driver_path(ctx, PG_NEEDED, path));
	(void)!file_read_tail(path, NEEDED_MAX, &needed, NULL);
	(void)!pg_ask_control(ctx, ctx->inst->data_dir, &control, NULL);
	for (size_t i = 0; i < sizeof demands / sizeof demands[0]; i++) {
		const char *value = pg_conf_get(&conf, demands[i][0]);
		unsigned long demand = read_demand(&control, i);

		if (strtoul(value != NULL ? value : demands[i][2], NULL, 0) >= demand)
			continue;
		buf_printf(&needed, "%s = %lu\n", demands[i][0], demand);
		log_warn(ctx->obj, "using %s = %lu instead of the configured value: the database was last written with it",
		         demands[i][0], demand);
		is_raised = true;
	}
	is_raised = is_raised && file_write(path, needed.data, needed.len, NULL) == ERR_OK;
	buf_done(&control);
	buf_done(&conf);
	buf_done(&needed);
	return is_raised;
}

/* Names of settings that are too low, "" for none. */
static int find_low(struct driver_ctx *ctx, char *ret, size_t size, struct err *e)
{
	struct buf control = {0}, sql = {0};
	int rc = pg_ask_control(ctx, ctx->inst->data_dir, &control, e);

	buf_puts(&sql, "SELECT string_agg(name, ', ') FROM pg_settings WHERE false");
	for (size_t i = 0; i < sizeof demands / sizeof demands[0]; i++)
		buf_printf(&sql, " OR CASE WHEN name = '%s' THEN setting::int8 < %lu END", demands[i][0],
		           read_demand(&control, i));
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
