#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/document.h"
#include "drivers/common/persisted.h"
#include "drivers/common/sessions.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/replication/durability.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/pgbase/server/subscriptions.h"
#include "drivers/postgresql/log/log.h"
#include "drivers/postgresql/log/log_end.h"
#include "drivers/postgresql/replication/archive_backlog.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/server/group_conf.h"
#include "drivers/postgresql/server/settings.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define ANSWER_LIMIT_MS  30000
#define PROMOTE_LIMIT_MS 30000
#define TOLD_MS          10
#define BLOCKERS_MS      200

/* Nothing follows the shutdown checkpoint: no WAL, no newer timeline, and no order to follow another node. */
static bool is_clean_primary(struct driver_ctx *ctx, const struct pg_role *role, uint32_t *ret_timeline)
{
	struct err e = ERR_INIT;
	struct pg_log log;

	if (role->upstream[0] != '\0')
		return false;
	if (pg_read_control(ctx, ctx->inst->data_dir, &log.control, &e) != ERR_OK ||
	    strcmp(log.control.state, PG_SHUT_DOWN) != 0)
		return false;
	if (pg_log_open(ctx, &log.control, &log, &e) != ERR_OK)
		return false;
	if (pg_log_scan(&log, ANSWER_LIMIT_MS, &e) != ERR_OK)
		return false;
	*ret_timeline = log.control.timeline;
	return log.scan.last == log.control.checkpoint && pg_timelines_newest_begun(ctx) <= log.control.timeline;
}

/* The control file names the new timeline before the server accepts a write or sends WAL. Until then nothing depends on that
 * timeline, and it is begun again. Afterwards the server recovers on it like any crashed primary. */
static int resume_timeline(struct driver_ctx *ctx, const struct dbd_msg *order, uint32_t timeline, struct err *e)
{
	struct pg_control control;
	bool is_standby = true;

	if (ctx->server_pid != 0)
		TRY(pg_is_standby(ctx, &is_standby, e));
	if (!is_standby)
		return ERR_OK;
	TRY(pg_stop_and_wait(ctx, ANSWER_LIMIT_MS, e));
	TRY(pg_read_control(ctx, ctx->inst->data_dir, &control, e));
	if (control.timeline < timeline)
		return pg_timelines_discard(ctx, timeline, e);
	log_info(ctx->obj, "an earlier attempt has begun timeline %u -> continuing on it", timeline);
	return pg_start_primary(ctx, order, timeline, ANSWER_LIMIT_MS, e);
}

/* The first step of a promotion. Starts the server as a primary if it was shut down cleanly as one and the order says to
 * continue, or if an earlier attempt has already begun the ordered timeline. Otherwise it is promoted as usual; it may have
 * been stopped. */
static int start_directly(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	uint32_t timeline = order->report.timeline;
	struct pg_role role;

	TRY(pg_role_read(ctx, &role, e));
	if (timeline != 0 && role.timeline == timeline && pg_timelines_newest_begun(ctx) == timeline)
		return resume_timeline(ctx, order, timeline, e);
	if (order->mode != DBD_PROMOTE_CONTINUE || ctx->server_pid != 0 || !is_clean_primary(ctx, &role, &timeline))
		return ERR_OK;
	log_info(ctx->obj, "the primary was shut down cleanly -> starting it on timeline %u without recovery", timeline);
	return pg_start_primary(ctx, order, timeline, ANSWER_LIMIT_MS, e);
}

/* The first client must not get a replica's values. A failure does not stop the promotion: the next round of configuration
 * repeats this. */
static void write_role_settings(struct driver_ctx *ctx)
{
	AUTO(buf_done) struct buf document = {}, entries = {};

	if (document_read(ctx, "current", &document, nullptr) == ERR_OK) {
		document_pick(document.data, "primary", "set", &entries);
		document_pick(document.data, "replica", "set", &entries);
	}
	if (entries.len > 0 && group_conf_write(ctx, true, nullptr, nullptr) == ERR_OK)
		(void)!persisted_sync(ctx, true, nullptr);
}

/* Sync members first: the server must know them before it accepts its first write. */
static int set_role(struct driver_ctx *ctx, const struct dbd_msg *order, bool is_standby, struct pg_role *role, struct err *e)
{
	bool has_changed;

	TRY(pg_role_read(ctx, role, e));
	TRY(pg_role_set_sync(role, order, e));
	write_role_settings(ctx);
	role->upstream[0] = '\0';
	if (!is_standby)
		role->timeline = pg_timelines_newest_begun(ctx);
	else if (order->report.timeline > pg_timelines_newest_begun(ctx))
		role->timeline = order->report.timeline;
	TRY(pg_durability_reset(ctx, role->sync_members[0] != '\0', e));
	TRY(pg_role_write(ctx, role, &has_changed, e));
	TRY(pg_role_reload(ctx, role, e));
	if (role->sync_members[0] == '\0')
		return ERR_OK;
	if (has_changed)
		usleep(TOLD_MS * 1000);
	return pg_wait_checkpointer(ctx, ANSWER_LIMIT_MS, e);
}

/* pg_promote(wait) looks every 100 ms only; the end of recovery is seen here within milliseconds. What was received is replayed
 * first; the server does that by itself. */
static int promote_standby(struct driver_ctx *ctx, struct err *e)
{
	static const char left_sql[] = "SELECT pg_size_pretty(pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn())";
	char left[32];
	int64_t now_ms = clock_now_ms(), until_ms = now_ms + PROMOTE_LIMIT_MS, look_ms = now_ms + BLOCKERS_MS;
	bool is_standby;

	ctx->is_committed = true;
	TRY(pg_query(ctx, "SELECT pg_promote(false)", 5000, NULL, e));
	for (;;) {
		usleep(PG_POLL_MS * 1000);
		TRY(pg_is_standby(ctx, &is_standby, e));
		if (!is_standby)
			return ERR_OK;
		now_ms = clock_now_ms();
		if (now_ms >= until_ms)
			break;
		if (now_ms >= look_ms) {
			sessions_end_readers(ctx);
			look_ms = now_ms + BLOCKERS_MS;
		}
	}
	TRY(pg_query_text(ctx, left_sql, left, sizeof left, e));
	return err_set(e, ERR_TIMEOUT, "the promotion is waiting for recovery, %s left", left);
}

/* A running server would end its recovery in the half file, and panic. */
static int make_whole(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	if (!pg_has_half_wal(ctx))
		return ERR_OK;
	log_info(ctx->obj, "the newest timeline was only partly received -> restarting the server before the promotion");
	TRY(pg_stop_and_wait(ctx, ANSWER_LIMIT_MS, e));
	return pg_start_fenced(ctx, order, false, ANSWER_LIMIT_MS, e);
}

/* So that the operator of a clone can turn the workers on again without starting the original's subscriptions. */
static int disable_cloned_subscriptions(struct driver_ctx *ctx, struct err *e)
{
	static const char sql[] =
	        "SET TRANSACTION READ WRITE; SET LOCAL synchronous_commit = local; " PG_DISABLE_SUBSCRIPTIONS_SQL
	        " AND current_setting('" PG_SUBSCRIPTION_WORKERS "') = '0'";
	char mark[DRIVER_PATH_SIZE];

	if (!file_exists(driver_path(ctx, PG_CLONED_SUBSCRIPTIONS, mark)))
		return ERR_OK;
	if (pg_query(ctx, sql, ANSWER_LIMIT_MS, NULL, e) != ERR_OK)
		return err_wrap(e, "could not disable the clone's subscriptions");
	return file_remove(mark, e);
}

int pg_promote(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_role role;
	bool is_standby, was_stopped = ctx->server_pid == 0;

	TRY(start_directly(ctx, order, e));
	if (ctx->server_pid == 0)
		TRY(pg_start_fenced(ctx, order, false, ANSWER_LIMIT_MS, e));
	else
		TRY(pg_check_system_id(ctx, order, e));
	TRY(pg_is_standby(ctx, &is_standby, e));
	if (is_standby) {
		TRY(pg_logical_judge(ctx, order->epoch, e));
		TRY(make_whole(ctx, order, e));
		pg_backlog_inherit(ctx);
	}
	TRY(set_role(ctx, order, is_standby, &role, e));
	if (is_standby) {
		TRY(pg_timelines_take(ctx, order->report.timeline, e));
		TRY(promote_standby(ctx, e));
	}
	pg_subscriptions_stop_at_gap(ctx, order->loss); /* first, because their workers are starting */
	if (is_standby || was_stopped) {
		struct err why = ERR_INIT;

		if (pg_timelines_tell(ctx, &why) != ERR_OK)
			log_warn(ctx->obj, "could not set mha.parent; clients cannot resolve interrupted commits yet: %s",
			         why.text);
		pg_logical_leap(ctx, order->epoch);
	}
	if (disable_cloned_subscriptions(ctx, e) != ERR_OK) /* they have no workers, so the promotion may go on */
		driver_note(ctx, ERR_REFUSED, "%s", e->text);
	/* Where commits wait for nobody, a busy disk has no say in the promotion. */
	if (role.sync_members[0] == '\0')
		return pg_sync_position(ctx, &ctx->sync_since, e);
	return pg_sync_settle(ctx, &role, 0, &ctx->sync_since, e);
}
