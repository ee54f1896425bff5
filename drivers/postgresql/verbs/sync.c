#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/pgbase/replication/durability.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/server/server_conf.h"
#include "drivers/postgresql/server/settings.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <string.h>
#include <unistd.h>

#define RELOAD_LIMIT_MS 2000
#define SETTLE_MS       300
#define SETTLE_LIMIT_MS 10000

/* Whether commits wait at all is a flag in shared memory that only the checkpointer sets, when it gets round to reading the new
 * settings: at once when idle or pausing between writes, but not while it syncs files. */
int pg_wait_checkpointer(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	return pg_wait_true(ctx,
	                    "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'checkpointer' AND wait_event IN"
	                    " ('CheckpointerMain', 'CheckpointWriteDelay'))",
	                    limit_ms, PG_POLL_MS,
	                    "the checkpointer has not applied the new list of synchronous replicas: "
	                    "check for an overloaded disk",
	                    e);
}

/* Each sender of WAL decides for itself whether its standby counts: all connected ones must say what role wants of them. One
 * whose standby still catches up has a priority as well; it is called sync only when it streams, which may take hours. */
static int wait_senders(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	buf_printf(&sql,
	           "SELECT coalesce(bool_and((sync_priority > 0) = (application_name = ANY "
	           "(string_to_array('%s', ',')))), true)"
	           " FROM pg_stat_replication WHERE state IN ('streaming', 'catchup')",
	           role->sync_members);
	TRY(pg_wait_true(ctx, sql.data, SETTLE_LIMIT_MS, PG_POLL_MS,
	                 "a WAL sender has not applied the new list of synchronous replicas", e));
	/* Their number shows nowhere. But a sender that waits in its main loop has been there since the signal, and reads the
	 * settings first. Waiting for more than one is what others rely on, so only that is made sure of. */
	if (role->sync_count > 1)
		TRY(pg_wait_true(ctx,
		                 "SELECT coalesce(bool_and(wait_event = 'WalSenderMain'), true) FROM pg_stat_activity"
		                 " WHERE pid IN (SELECT pid FROM pg_stat_replication WHERE sync_priority > 0)",
		                 SETTLE_LIMIT_MS, PG_POLL_MS,
		                 "a WAL sender has not applied the new number of synchronous replicas", e));
	return ERR_OK;
}

int pg_sync_position(struct driver_ctx *ctx, uint64_t *ret, struct err *e)
{
	char text[32];

	TRY(pg_query_text(ctx, "SELECT pg_current_wal_lsn()", text, sizeof text, e));
	return pg_read_lsn(text, ret, e);
}

int pg_sync_settle(struct driver_ctx *ctx, const struct pg_role *role, int settle_ms, uint64_t *ret_position, struct err *e)
{
	/* The signal reaches sessions first, the checkpointer and the senders a moment later. */
	usleep((unsigned)settle_ms * 1000);
	TRY(pg_wait_checkpointer(ctx, SETTLE_LIMIT_MS, e));
	TRY(wait_senders(ctx, role, e));
	return pg_sync_position(ctx, ret_position, e);
}

int pg_sync_set(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_role role;
	bool is_standby;

	if (ctx->server_pid == 0)
		return err_set(e, ERR_REFUSED, "the server is stopped: synchronous replicas are set during promotion");
	TRY(pg_is_standby(ctx, &is_standby, e));
	if (is_standby)
		return err_set(e, ERR_REFUSED, "the server is a replica: synchronous replicas are set during promotion");
	TRY(pg_role_read(ctx, &role, e));
	TRY(pg_role_set_sync(&role, order, e));
	TRY(pg_durability_reset(ctx, role.sync_members[0] != '\0', e));
	TRY(pg_role_write(ctx, &role, NULL, e));
	TRY(pg_role_reload(ctx, &role, e));
	return pg_sync_settle(ctx, &role, SETTLE_MS, &ctx->sync_since, e);
}

int pg_checkpoint(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	(void)order;
	if (ctx->server_pid == 0)
		return err_set(e, ERR_REFUSED, "the server is stopped");
	return pg_query(ctx, "CHECKPOINT", DRIVER_COPY_MS, NULL, e);
}

static int reload(struct driver_ctx *ctx, struct err *e)
{
	int64_t until_ms = clock_now_ms() + RELOAD_LIMIT_MS;
	char weak[160];

	TRY(pg_query(ctx, "SELECT pg_reload_conf()", RELOAD_LIMIT_MS, NULL, e));
	for (;;) {
		TRY(pg_query_text(ctx, "SELECT " PG_WEAK_SQL, weak, sizeof weak, e));
		if (weak[0] == '\0')
			return ERR_OK;
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT, "%s is still in effect after a reload; see %s/" PG_LOG, weak,
			               ctx->state_dir);
		usleep(PG_POLL_MS * 1000);
	}
}

/* A session reads its configuration again only between statements. */
static int wait_in_effect(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	static const char sql[] = "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND "
	                          "state = 'active' AND query_start < pg_conf_load_time()";
	uint64_t position;
	char count[16];

	TRY(pg_sync_settle(ctx, role, SETTLE_MS, &position, e));
	TRY(pg_query_text(ctx, sql, count, sizeof count, e));
	if (strcmp(count, "0") != 0)
		return err_set(e, ERR_TIMEOUT, "running statements still use the old value");
	return ERR_OK;
}

int pg_repair(struct driver_ctx *ctx, struct err *e)
{
	char weak[160];
	bool is_standby;
	struct pg_role role;

	pg_disconnect(pg_of(ctx)); /* a new session has no outdated value of a role or database */
	TRY(pg_role_read(ctx, &role, e));
	TRY(pg_is_standby(ctx, &is_standby, e));
	TRY(pg_query_text(ctx, "SELECT " PG_WEAK_SQL, weak, sizeof weak, e));
	bool is_sync = !is_standby && role.sync_members[0] != '\0';
	bool is_overridden = pg_durability_is_overridden(ctx, is_sync);
	if (is_overridden || weak[0] != '\0') {
		TRY(pg_durability_reset(ctx, is_sync, e));
		TRY(pg_server_conf_write(ctx, e));
		TRY(pg_role_write(ctx, &role, NULL, e));
		TRY(reload(ctx, e));
		if (!is_overridden)
			driver_note(ctx, ERR_REFUSED, "reverted %.80s: acknowledged commits could be lost", weak);
	}
	if (is_sync)
		return wait_in_effect(ctx, &role, e);
	return ERR_OK;
}
