/* The end of a primary that somebody else shall follow. These servers take seconds to stop. To be killed without a loss they
 * need no more than that nothing is under way: what is committed is on the disk. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/replication/clients.h"
#include "drivers/mysql/replication/lost_log.h"
#include "drivers/mysql/replication/replication.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/verbs/series.h"
#include "drivers/mysql/verbs/verbs.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#define FENCE_LIMIT_MS    1000
#define HANDOVER_LIMIT_MS 4000 /* replaces it in a switchover: a busy server has many commits for the replica to flush */
#define PATIENCE_MS       200 /* for statements that are in the way */
#define LOOK_MS           100
#define FLUSH_LIMIT_MS    100
#define STANDBYS_LIMIT_MS 1000
#define NUMBER_MAX        32

/* MySQL grants the lock only when a statement that was killed has been rolled back, which can take as long as it ran. New
 * statements queue behind our request meanwhile, so nothing can commit if only killed sessions are ahead of it. */
static bool is_only_rolling_back(struct driver_ctx *ctx)
{
	char sql[640];
	long long is = 0;

	snprintf(sql, sizeof sql,
	         "SELECT @@global.gtid_owned = '' AND SUM(command = 'Killed') > 0 AND SUM(id = %lu AND state = 'Waiting for "
	         "global read lock') = 1 AND SUM(command NOT IN ('Killed', 'Sleep', 'Daemon', 'Binlog Dump', 'Binlog Dump "
	         "GTID') "
	         "AND id <> CONNECTION_ID() AND NOT state <=> 'Waiting for global read lock') = 0 FROM "
	         "information_schema.processlist",
	         mysql_thread_id(my_of(ctx)->fence));
	return !my_of(ctx)->f->is_mariadb && my_query_number(ctx, sql, &is, NULL) == ERR_OK && is != 0;
}

/* The clients lose their connections in a moment anyway. */
static int run_fence(struct driver_ctx *ctx, const char *sql, int64_t until_ms, bool *ret_is_granted, struct err *e)
{
	MYSQL *conn = my_of(ctx)->fence;
	struct pollfd p = {call_socket(conn), POLLIN, 0};

	*ret_is_granted = false;
	if (call_send(conn, sql) != ERR_OK)
		return err_set(e, ERR_SQL, "%s", mysql_error(conn));
	for (unsigned look = 0; poll(&p, 1, look == 0 ? PATIENCE_MS : LOOK_MS) <= 0; look++) {
		if (look == 0)
			TRY(clients_disconnect(ctx, mysql_thread_id(conn), e));
		if (look > 0 && is_only_rolling_back(ctx))
			return ERR_OK;
		if (look > 0 && clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT, "commits did not end in time");
	}
	*ret_is_granted = mysql_read_query_result(conn) == 0;
	if (!*ret_is_granted)
		return err_set(e, ERR_SQL, "%s", mysql_error(conn));
	return ERR_OK;
}

/* MyISAM tables that are open when the server is killed are marked as crashed. MariaDB's fence flushes them. */
static int fence(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	int64_t until_ms = clock_now_ms() + limit_ms;
	struct my *my = my_of(ctx);
	bool is_granted = false;

	mysql_close(my->fence);
	my->fence = NULL;
	TRY(my_open_own(ctx, FENCE_LIMIT_MS, &my->fence, e));
	for (size_t i = 0; i < 2 && my->f->fence[i] != NULL; i++)
		TRY(run_fence(ctx, my->f->fence[i], until_ms, &is_granted, e));
	if (is_granted && !my->f->is_mariadb && my_run(my->fence, "FLUSH LOCAL TABLES", FLUSH_LIMIT_MS, NULL, NULL) != ERR_OK)
		log_info(ctx->obj, "tables that are being read stay open");
	return ERR_OK;
}

/* A commit that waits in vain for an acknowledgement holds up the fence: then the server is stopped as always. */
static int halt(struct driver_ctx *ctx, const struct dbd_msg *order, int fence_ms, struct err *e)
{
	char path[MY_PATH_SIZE], number[NUMBER_MAX];
	AUTO(gtid_done) struct gtid_set all = {};
	int64_t since_ms = clock_now_ms();

	TRY(fence(ctx, fence_ms, e));
	int64_t fenced_ms = clock_now_ms();
	TRY(lost_log_check(ctx, e));
	TRY(my_own_history(ctx, &all, e));
	uint64_t position = gtid_position(&all);
	TRY(my_write_base(ctx, e));
	TRY(my_wait_standbys(ctx, order->peer_node, position, STANDBYS_LIMIT_MS, e));
	log_info(ctx->obj, "writes stopped after %lld ms, the replicas caught up after %lld ms",
	         (long long)(fenced_ms - since_ms), (long long)(clock_now_ms() - since_ms));
	snprintf(number, sizeof number, "%" PRIu64 "\n", position);
	return file_write(my_data_path(ctx, MY_FINAL, path), number, strlen(number), e);
}

/* A server without free space waits for some, both in a commit and in its shutdown. So it is killed even if the halt fails, and
 * the switchover becomes a failover. An asynchronous replica first gets the time to receive the rest. */
static int halt_without_space(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct err why = ERR_INIT;
	struct my_role role;

	if (halt(ctx, order, PATIENCE_MS, &why) == ERR_OK)
		return ERR_OK;
	log_warn(ctx->obj, "the disk is too full for a clean stop: %s", why.text);
	TRY(my_role_read(ctx, &role, e));
	if (role.sync_count > 0)
		return ERR_OK;
	if (my_wait_caught_up(ctx, order->peer_node, STANDBYS_LIMIT_MS, &why) != ERR_OK)
		log_warn(ctx->obj, "the replicas may lack the last commits: %s", why.text);
	return ERR_OK;
}

/* The first wait ends at once. It opens the connections to the replicas while clients can still write. */
int my_halt(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	int rc;

	my_of(ctx)->is_halting = true;
	if (my_wait_standbys(ctx, order->peer_node, 0, 0, NULL) != ERR_OK)
		peer_close_idle(ctx, 0);
	if (layout_free_bytes(ctx) < LAYOUT_EXHAUSTED_BYTES)
		rc = halt_without_space(ctx, order, e);
	else
		rc = halt(ctx, order, order->peer_node[0] != '\0' ? HANDOVER_LIMIT_MS : FENCE_LIMIT_MS, e);
	my_of(ctx)->is_halting = false;
	peer_close_idle(ctx, 0);
	TRY(rc);
	return series_require_same(ctx, e);
}
