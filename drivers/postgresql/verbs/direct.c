#include "core/base/log.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/log/log.h"
#include "drivers/postgresql/log/log_end.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <string.h>

#define LIMIT_MS 30000

/* Nothing follows the shutdown checkpoint: no WAL, no newer timeline, and no order to follow another node. */
static bool is_clean_primary(struct driver_ctx *ctx, const struct pg_role *role, uint32_t *ret_timeline)
{
	struct err e = ERR_INIT;
	struct pg_log log;

	if (role->upstream[0] != '\0' || pg_read_control(ctx, ctx->inst->data_dir, &log.control, &e) != ERR_OK ||
	    strcmp(log.control.state, PG_SHUT_DOWN) != 0 || pg_log_open(ctx, &log.control, &log, &e) != ERR_OK ||
	    pg_log_scan(&log, LIMIT_MS, &e) != ERR_OK)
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
	int rc = ctx->server_pid != 0 ? pg_is_standby(ctx, &is_standby, e) : ERR_OK;

	if (rc != ERR_OK || !is_standby || (rc = pg_stop_and_wait(ctx, LIMIT_MS, e)) != ERR_OK ||
	    (rc = pg_read_control(ctx, ctx->inst->data_dir, &control, e)) != ERR_OK)
		return rc;
	if (control.timeline < timeline)
		return pg_timelines_discard(ctx, timeline, e);
	log_info(ctx->obj, "an earlier attempt has begun timeline %u -> continuing on it", timeline);
	return pg_start_primary(ctx, order, timeline, LIMIT_MS, e);
}

int pg_direct_start(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	uint32_t timeline = order->report.timeline;
	struct pg_role role;
	int rc = pg_role_read(ctx, &role, e);

	if (rc != ERR_OK)
		return rc;
	if (timeline != 0 && role.timeline == timeline && pg_timelines_newest_begun(ctx) == timeline)
		return resume_timeline(ctx, order, timeline, e);
	if (order->mode != DBD_PROMOTE_CONTINUE || ctx->server_pid != 0 || !is_clean_primary(ctx, &role, &timeline))
		return ERR_OK;
	log_info(ctx->obj, "the primary was shut down cleanly -> starting it on timeline %u without recovery", timeline);
	return pg_start_primary(ctx, order, timeline, LIMIT_MS, e);
}
