#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/log/log.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/server/settings.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define FOLLOW_LIMIT_MS 5000
#define QUIET_POLLS     3
#define QUIET_POLL_MS   10

static int require_standby(struct driver_ctx *ctx, const char *why, struct err *e)
{
	bool is_standby;

	TRY(pg_is_standby(ctx, &is_standby, e));
	if (!is_standby)
		return err_set(e, ERR_REFUSED, "the server is a primary: %s", why);
	return ERR_OK;
}

int pg_follow(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_role role;
	char sql[512];

	if (ctx->server_pid == 0)
		return pg_start(ctx, order, e);
	TRY(require_standby(ctx, "stop it first, and rewind it if it has diverged", e));
	TRY(pg_check_system_id(ctx, order, e));
	TRY(pg_role_read(ctx, &role, e));
	TRY(pg_role_set_upstream(&role, order, e));
	TRY(pg_timelines_release(ctx, e));
	pg_slot_claim(ctx, order, &role);
	TRY(pg_timelines_expect(ctx, e));
	TRY(pg_role_write(ctx, &role, NULL, e));
	TRY(pg_role_reload(ctx, &role, e));
	/* Wait until no receiver is connected to anybody but the peer. Whether it can be reached is for the reports to show. */
	snprintf(sql, sizeof sql,
	         "SELECT NOT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE sender_host <> '%s' OR sender_port <> %u)",
	         role.host, role.port);
	return pg_wait_true(ctx, sql, FOLLOW_LIMIT_MS, QUIET_POLL_MS,
	                    "the server is still streaming from its previous upstream", e);
}

/* Nothing more can arrive: no receiver, seen several times in a row because recovery may have been about to start one when it
 * was told. And everything that was received before this start of the server has been found: either a receiver of this start
 * has counted it, or recovery has read all files and waits for more. */
static int wait_final(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	static const char sql[] = "SELECT NOT EXISTS (SELECT FROM pg_stat_wal_receiver) AND (pg_last_wal_receive_lsn() IS NOT "
	                          "NULL OR " PG_AWAITS_WAL_SQL ")";
	int64_t until_ms = clock_now_ms() + limit_ms;
	int quiet = 0;
	bool is_quiet;

	while (quiet < QUIET_POLLS) {
		TRY(pg_query_true(ctx, sql, &is_quiet, e));
		quiet = is_quiet ? quiet + 1 : 0;
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT, "the server has not finished replaying the received WAL");
		if (quiet < QUIET_POLLS)
			usleep(QUIET_POLL_MS * 1000);
	}
	return ERR_OK;
}

/* Recovery would end the receiver only when it has replayed its backlog. The receiver flushes what it has when it exits. */
static int end_receiver(struct driver_ctx *ctx, struct err *e)
{
	char text[16] = "";

	TRY(pg_query_text(ctx, "SELECT pid FROM pg_stat_wal_receiver", text, sizeof text, e));
	pid_t pid = (pid_t)strtol(text, NULL, 10);
	if (pid > 0)
		kill(pid, SIGTERM);
	return ERR_OK;
}

int pg_detach(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_role role;

	if (ctx->server_pid == 0)
		return err_set(e, ERR_REFUSED, "the server is stopped and is not streaming");
	TRY(require_standby(ctx, "it has no upstream", e));
	TRY(pg_role_read(ctx, &role, e));
	role.upstream[0] = '\0';
	TRY(pg_role_write(ctx, &role, NULL, e));
	TRY(pg_role_reload(ctx, &role, e));
	TRY(end_receiver(ctx, e));
	return wait_final(ctx, order->grace_ms, e);
}
