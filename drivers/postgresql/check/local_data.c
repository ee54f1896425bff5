#include "core/base/try.h"
#include "drivers/pgbase/check/unlogged.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/postgresql/check/check.h"
#include "drivers/postgresql/replication/replication.h"

int pg_find_local_data(struct driver_ctx *ctx, struct local_data *ret, struct err *e)
{
	static const struct pg_inspect_dialect dialect = {.query = pg_query, .connect = pg_connect_database};
	bool is_standby;

	TRY(pg_is_standby(ctx, &is_standby, e));
	if (is_standby)
		return ERR_OK;
	TRY(pg_local_slots_find(ctx, ret, e));
	return pg_find_unlogged(ctx, &dialect, ret, e);
}
