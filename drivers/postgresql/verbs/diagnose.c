/* Evidence that a replica needs repair. PostgreSQL starts its receiver only when it has replayed the WAL that it has, so
 * nothing is judged before that. */
#include "core/base/try.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/log/log_end.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <limits.h>

/* *ret is the position from which recovery waits for WAL; 0: it does not wait. */
static int find_need(struct driver_ctx *ctx, const struct pg_control *control, uint64_t *ret, struct err *e)
{
	char text[32] = "";
	int rc = pg_query_text(ctx, "SELECT pg_last_wal_replay_lsn() WHERE " PG_AWAITS_WAL_SQL, text, sizeof text, e);

	if (rc == ERR_OK)
		*ret = pg_parse_lsn(text);
	else
		*ret = pg_awaited_position(ctx, control->segment_bytes);
	return *ret != 0 ? ERR_OK : rc;
}

/* In a cascade, the WAL has to come from another replica. */
static int check_upstream(struct driver_ctx *ctx, const struct dbd_msg *order, uint64_t need, struct err *e)
{
	struct dbd_msg upstream = *order;
	struct pg_role role;

	TRY(pg_role_read(ctx, &role, e));
	if (role.upstream[0] == '\0')
		return ERR_OK;
	pg_role_get_upstream(&role, &upstream);
	int rc = pg_log_check_kept(ctx, &upstream, need, e);
	if (rc == ERR_REFUSED)
		rc = e->code = ERR_STRANDED;
	return rc;
}

int pg_diagnose(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_control control;
	struct pg_log log;
	uint64_t need = 0;

	TRY(pg_read_control(ctx, ctx->inst->data_dir, &control, e));
	TRY(find_need(ctx, &control, &need, e));
	if (need == 0)
		return ERR_OK;
	TRY(check_upstream(ctx, order, need, e));
	TRY(pg_log_open(ctx, &control, &log, e));
	TRY(pg_log_scan(&log, INT_MAX, e));
	/* The primary is asked after the scan: it is then ahead of whatever it has sent meanwhile. */
	return pg_log_check_contained(ctx, order, &log, e);
}
