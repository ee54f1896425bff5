/* Changes of a running server's role. What gs_ctl's exit code says is not believed: a time-out may end with 0, a failure may
 * come after the role has changed. The server is asked. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/opengauss/check/check.h"
#include "drivers/opengauss/server/replconninfo.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/opengauss/server/window.h"
#include "drivers/opengauss/verbs/verbs.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/pgbase/server/subscriptions.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define ANSWER_MS       30000
#define PROMOTE_MS      60000
#define AGAIN_MS        1000
#define FOLLOW_MS       10000
#define QUIET_POLLS     3
#define SETTLE_MS       300
#define SETTLE_LIMIT_MS 10000
#define BACKLOG_POLLS   20

#define NO_RECEIVER "NOT EXISTS (SELECT 1 FROM pg_stat_get_wal_receiver() WHERE channel IS NOT NULL)"

static int wait_true(struct driver_ctx *ctx, const char *sql, int limit_ms, int times, const char *failure, struct err *e)
{
	int64_t until_ms = clock_now_ms() + limit_ms;
	int seen = 0;
	char value[8];

	for (;;) {
		TRY(og_query_text(ctx, sql, value, sizeof value, e));
		seen = pg_is_true(value) ? seen + 1 : 0;
		if (seen == times)
			return ERR_OK;
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT, "%s", failure);
		usleep(OG_POLL_MS * 1000);
	}
}

int og_follow(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char sql[320];
	struct pg_role role;
	enum og_role is;

	if (ctx->server_pid == 0)
		return og_start(ctx, order, e);
	TRY(og_check_alone(ctx, e));
	TRY(og_require_standby(ctx, "stop it first, and rewind it if it has diverged", &is, e));
	TRY(pg_check_system_id(ctx, order, e));
	TRY(pg_role_read(ctx, &role, e));
	TRY(pg_role_set_upstream(&role, order, e));
	TRY(og_role_write(ctx, &role, e));
	TRY(og_receive(ctx, &role, e));
	snprintf(sql, sizeof sql,
	         "SELECT NOT EXISTS (SELECT 1 FROM pg_stat_get_wal_receiver() WHERE channel IS NOT NULL AND channel NOT LIKE "
	         "'%%<--%s:%u')",
	         role.host, OG_HA_PORT(role.port));
	return wait_true(ctx, sql, FOLLOW_MS, 1, "the server is still streaming from its previous upstream", e);
}

/* Unlike prohibit_connection, this needs no replay. It matters when a promotion puts the other nodes into replconninfo. */
static int allow_only_self(struct driver_ctx *ctx, struct err *e)
{
	char sql[160];

	snprintf(sql, sizeof sql, "SELECT * FROM pg_catalog.disable_conn('specify_connection', '%s', %u)", ctx->cfg->address,
	         OG_HA_PORT(ctx->inst->port));
	return og_query(ctx, sql, OG_SQL_MS, NULL, e);
}

/* The server refuses the lock until its receiver has ended and all WAL is replayed. With a backlog, the position at which the
 * receiver has ended is final without that. */
static int prohibit_connections(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	static const char lock_sql[] = "SELECT 1, pg_catalog.disable_conn('prohibit_connection', '', 0)"
	                               " FROM read_disable_conn_file() WHERE redo_finished = 'true'";
	static const char final_sql[] = "SELECT redo_finished = 'true' AND " NO_RECEIVER " FROM read_disable_conn_file()";
	static const char backlog_sql[] =
	        "SELECT pg_xlog_location_diff(pg_last_xlog_receive_location(), lsn) > 0 AND " NO_RECEIVER
	        " FROM pg_last_xlog_replay_location()";
	static const char failure[] = "the server has not finished replaying the received WAL";
	int64_t until_ms = clock_now_ms() + limit_ms;
	struct err why = ERR_INIT;
	struct og_waker waker = {0};
	int behind = 0;

	while (clock_now_ms() < until_ms) {
		char value[8];
		int rc = og_query_text(ctx, lock_sql, value, sizeof value, &why);

		if (rc == ERR_OK && value[0] == '1')
			return wait_true(ctx, final_sql, limit_ms, QUIET_POLLS, failure, e);
		if (rc != ERR_OK && rc != ERR_SQL)
			return err_set(e, why.code, "%s", why.text);
		if (og_query_text(ctx, backlog_sql, value, sizeof value, NULL) != ERR_OK || !pg_is_true(value))
			behind = 0;
		else if (++behind == BACKLOG_POLLS)
			return allow_only_self(ctx, e);
		og_wake(ctx, &waker);
		usleep(OG_POLL_MS * 1000);
	}
	return err_set(e, ERR_TIMEOUT, "%s%s%.200s", failure, why.text[0] != '\0' ? ": " : "", why.text);
}

/* As the product's own cluster manager locks a standby before it chooses a primary. The lock does not end a receiver; removing
 * the upstream's replconninfo does, without waiting for wal_receiver_timeout. */
int og_detach(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_role role;
	enum og_role is;

	if (ctx->server_pid == 0)
		return err_set(e, ERR_REFUSED, "the server is stopped and is not streaming");
	TRY(og_require_standby(ctx, "it has no upstream", &is, e));
	TRY(pg_role_read(ctx, &role, e));
	TRY(og_forget_upstream(ctx, role, e));
	og_settings_end_delay(ctx);
	return prohibit_connections(ctx, order->grace_ms, e);
}

/* Each sender decides for itself whether its standby counts; that commits wait at all is switched by a thread that shows
 * nothing of it, and is given time. */
static int settle(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	usleep(SETTLE_MS * 1000);
	buf_printf(&sql,
	           "SELECT coalesce(bool_and((sync_state IN ('Sync', 'Quorum')) = (application_name = ANY (string_to_array("
	           "concat('WalSender to Standby[', replace('%s', ',', '],WalSender to Standby['), ']'), ',')))), true) "
	           "FROM pg_stat_replication WHERE application_name LIKE 'WalSender to Standby[%%'",
	           role->sync_members);
	return wait_true(ctx, sql.data, SETTLE_LIMIT_MS, 1, "a WAL sender has not applied the new list of synchronous replicas",
	                 e);
}

int og_checkpoint(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	(void)order;
	if (ctx->server_pid == 0)
		return err_set(e, ERR_REFUSED, "the server is stopped");
	return og_query(ctx, "CHECKPOINT", DRIVER_COPY_MS, NULL, e);
}

/* The epoch is the term: standbys learn it with the WAL, and who has the higher one is the newer. */
static void tell_promotion(struct driver_ctx *ctx, enum og_role is, uint64_t epoch, struct err *e)
{
	char term[16];
	const char *const failover[] = {"failover", "-T", term, "-W", NULL};
	const char *const notify[] = {"notify", "-M", "primary", "-T", term, "-W", NULL};

	snprintf(term, sizeof term, "%u", (unsigned)epoch);
	if (og_ctl_in_window(ctx, is == OG_STANDBY ? failover : notify, e) != ERR_OK)
		log_warn(ctx->obj, "%s", e->text);
}

/* "Normal" is a primary that waits for no standby, which is enough while there cannot be any. */
static bool is_promoted(const struct driver_ctx *ctx, enum og_role is)
{
	return is == OG_PRIMARY || (is == OG_NORMAL && og_replconninfo_peers(ctx) == 0);
}

/* A server that is not ready yet forgets what it was told: it is told again, as gs_ctl does when it waits itself. */
static int become_primary(struct driver_ctx *ctx, uint64_t epoch, struct err *e)
{
	int64_t now_ms = clock_now_ms(), until_ms = now_ms + PROMOTE_MS, again_ms = now_ms;
	struct err said = ERR_INIT;
	enum og_role is;

	TRY(og_replconninfo_reload(ctx, e));
	for (;;) {
		TRY(og_read_role(ctx, &is, e));
		if (is_promoted(ctx, is))
			return ERR_OK;
		now_ms = clock_now_ms();
		if (now_ms >= until_ms)
			return err_set(e, ERR_TIMEOUT, "the promotion has not completed%s%.200s",
			               said.text[0] != '\0' ? ": " : "", said.text);
		if (now_ms >= again_ms) {
			tell_promotion(ctx, is, epoch, &said);
			again_ms = clock_now_ms() + AGAIN_MS;
		}
		usleep(OG_POLL_MS * 1000);
	}
}

/* The server must know the members before it accepts its first write. One that starts reads them from its files; one that runs
 * and refuses sessions, as it may in pending mode, cannot be seen to take them over and starts again. */
static int apply_sync(struct driver_ctx *ctx, const struct dbd_msg *order, const struct pg_role *role, struct err *e)
{
	struct err why = ERR_INIT;

	if (ctx->server_pid != 0) {
		if (og_reload_sync(ctx, role, &why) == ERR_OK)
			return ERR_OK;
		if (strstr(why.text, "in pending mode") == NULL)
			return err_set(e, why.code, "%s", why.text);
		TRY(pg_stop_and_wait(ctx, ANSWER_MS, e));
	}
	return og_start_fenced(ctx, order, ANSWER_MS, e);
}

/* An adopted or restored database may have a higher term than the group's epoch. A fork of its WAL still needs a new one. */
static int choose_term(struct driver_ctx *ctx, const struct dbd_msg *order, uint64_t *ret, struct err *e)
{
	char term[16] = "";

	if (order->mode != DBD_PROMOTE_CONTINUE) {
		int rc = og_query_text(ctx, "SELECT term FROM pg_last_xlog_replay_location()", term, sizeof term, e);

		if (rc != ERR_OK && strstr(e->text, "in pending mode") == NULL)
			return rc;
	}
	*ret = order->epoch;
	if (strtoull(term, NULL, 10) >= order->epoch)
		*ret += strtoull(term, NULL, 10);
	return ERR_OK;
}

int og_promote(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct pg_role role;
	enum og_role is;
	uint64_t term;

	TRY(og_check_alone(ctx, e));
	TRY(pg_role_read(ctx, &role, e));
	TRY(pg_role_set_sync(&role, order, e));
	role.upstream[0] = role.host[0] = '\0';
	TRY(pg_check_system_id(ctx, order, e));
	TRY(og_role_write(ctx, &role, e));
	if (order->mode == DBD_PROMOTE_CONTINUE)
		TRY(og_start_direct(ctx, order, ANSWER_MS, e));
	TRY(apply_sync(ctx, order, &role, e));
	TRY(og_read_role(ctx, &is, e));
	if (is != OG_PRIMARY) {
		TRY(choose_term(ctx, order, &term, e));
		TRY(file_remove(pg_data_path(ctx, OG_FENCED, path), e));
		ctx->is_committed = true;
		TRY(become_primary(ctx, term, e));
	}
	TRY(wait_true(ctx, "SELECT NOT pg_is_in_recovery()", PROMOTE_MS, 1, "the new primary is still recovering", e));
	pg_subscriptions_stop_at_gap(ctx, order->loss);
	return og_read_position(ctx, &ctx->sync_since, e);
}

int og_sync_set(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_role role;
	enum og_role is;

	if (ctx->server_pid == 0)
		return err_set(e, ERR_REFUSED, "the server is stopped: synchronous replicas are set during promotion");
	TRY(og_read_role(ctx, &is, e));
	if (is == OG_NORMAL)
		TRY(become_primary(ctx, order->epoch, e));
	else if (is != OG_PRIMARY)
		return err_set(e, ERR_REFUSED, "the server is a replica: synchronous replicas are set during promotion");
	TRY(pg_role_read(ctx, &role, e));
	TRY(pg_role_set_sync(&role, order, e));
	/* The role file names members only while the server has some: anything else is a fault to the probe. */
	if (role.sync_members[0] == '\0')
		TRY(og_role_write(ctx, &role, e));
	TRY(og_reload_sync(ctx, &role, e));
	TRY(og_role_write(ctx, &role, e));
	TRY(settle(ctx, &role, e));
	return og_read_position(ctx, &ctx->sync_since, e);
}
