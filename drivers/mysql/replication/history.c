#include "drivers/mysql/replication/history.h"

#include "core/base/try.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/fault.h"
#include "drivers/mysql/server/server.h"

#define RESET_TEXT "its GTID history was erased by RESET MASTER or RESET BINARY LOGS AND GTIDS"

static bool had_mark_at_start(const struct driver_ctx *ctx)
{
	AUTO(gtid_done) struct gtid_set base = {};

	return my_read_base(ctx, &base, NULL) == ERR_OK && gtid_timeline(&base) > 0;
}

int history_check(const struct driver_ctx *ctx, const char *executed, bool is_primary, struct err *e)
{
	AUTO(gtid_done) struct gtid_set set = {};

	TRY(gtid_parse(&set, executed != NULL ? executed : "", e));
	if (gtid_timeline(&set) == 0 && (is_primary || had_mark_at_start(ctx)))
		TRY(fault_set(ctx, MY_FAULT_RESET, RESET_TEXT, e));
	return ERR_OK;
}

int history_check_start(struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf executed = {};

	TRY(my_keep(ctx, my_text(my_of(ctx)->conn, my_of(ctx)->f->executed, MY_QUERY_MS, &executed, e)));
	return history_check(ctx, executed.data, false, e);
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
