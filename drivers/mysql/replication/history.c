#include "drivers/mysql/replication/history.h"

#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/fault.h"
#include "drivers/mysql/server/server.h"

#define RESET_TEXT "its GTID history was erased by RESET MASTER or RESET BINARY LOGS AND GTIDS"

static bool had_mark_at_start(const struct driver_ctx *ctx)
{
	struct gtid_set base = {0};
	bool had = my_read_base(ctx, &base, NULL) == ERR_OK && gtid_timeline(&base) > 0;

	gtid_done(&base);
	return had;
}

int history_check(const struct driver_ctx *ctx, const char *executed, bool is_primary, struct err *e)
{
	struct gtid_set set = {0};
	int rc = gtid_parse(&set, executed != NULL ? executed : "", e);

	if (rc == ERR_OK && gtid_timeline(&set) == 0 && (is_primary || had_mark_at_start(ctx)))
		rc = fault_set(ctx, MY_FAULT_RESET, RESET_TEXT, e);
	gtid_done(&set);
	return rc;
}

int history_check_start(struct driver_ctx *ctx, struct err *e)
{
	struct buf executed = {0};
	int rc = my_keep(ctx, my_text(my_of(ctx)->conn, my_of(ctx)->f->executed, MY_QUERY_MS, &executed, e));

	if (rc == ERR_OK)
		rc = history_check(ctx, executed.data, false, e);
	buf_done(&executed);
	return rc;
}

bool history_is_lost(const struct driver_ctx *ctx, char *buf, size_t cap)
{
	return fault_get(ctx, MY_FAULT_LOG_LOST, buf, cap) || fault_get(ctx, MY_FAULT_UNLOGGED, buf, cap) ||
	       fault_get(ctx, MY_FAULT_RESET, buf, cap);
}

int history_require(const struct driver_ctx *ctx, struct err *e)
{
	char text[192];

	if (history_is_lost(ctx, text, sizeof text))
		return err_set(e, ERR_REFUSED, "this server has no position: %s", text);
	return ERR_OK;
}
