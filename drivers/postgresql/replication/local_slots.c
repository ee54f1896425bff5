#include "core/base/try.h"
#include "drivers/common/document.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/replication/replication.h"

#include <stdio.h>

#define QUERY_LIMIT_MS 2000

/* Not ours, not those of a subscription's initial copy, and not the failover slots of PostgreSQL 17 if the group
 * synchronizes them. A standby lists only the unused ones: it may have consumers of its own. */
static const char slots_sql[] = "SELECT slot_name FROM pg_replication_slots s WHERE NOT temporary "
                                "AND NOT (pg_is_in_recovery() AND active) "
                                "AND slot_name !~ '^(mha_|pg_[0-9]+_sync_|pg_conflict_detection$)' "
                                "AND (to_jsonb(s) ->> 'failover' = 'true' AND (pg_is_in_recovery() OR "
                                "current_setting('sync_replication_slots', true) = 'on')) IS NOT TRUE ORDER BY 1";

static const char on_primary[] =
        "a failover loses these replication slots, and a switchover is refused, unless they are permanent slots";
static const char on_replica[] =
        "unused replication slots retain WAL on this replica; drop those left from its time as the primary";

static int list_slots(struct driver_ctx *ctx, struct buf *names, struct err *e)
{
	struct pg_slots permanent = {0};
	AUTO(buf_done) struct buf document = {};
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_query(ctx, slots_sql, QUERY_LIMIT_MS, &r, e));
	if (PQntuples(r) > 0) {
		TRY(document_read(ctx, "current", &document, e));
		permanent.count = pg_slots_parse(document.data, permanent.slot);
	}
	for (int i = 0; i < PQntuples(r); i++) {
		const char *name = PQgetvalue(r, i, 0);

		if (pg_slots_find(&permanent, name) == NULL && !pg_permanent_has(&pg_of(ctx)->permanent, name))
			buf_printf(names, "%s%s", names->len > 0 ? ", " : "", name);
	}
	return ERR_OK;
}

int pg_local_slots_find(struct driver_ctx *ctx, struct local_data *ret, struct err *e)
{
	AUTO(buf_done) struct buf names = {};

	TRY(list_slots(ctx, &names, e));
	if (names.len > 0) {
		ret->kinds |= LOCAL_SLOTS;
		local_data_add_name(ret->slots, sizeof ret->slots, names.data);
	}
	return ERR_OK;
}

int pg_local_slots_warn(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE + 16];
	AUTO(buf_done) struct buf names = {}, warning = {};
	bool has_changed = false;
	struct pg_role role;

	TRY(pg_role_read(ctx, &role, e));
	TRY(list_slots(ctx, &names, e));
	if (names.len > 0)
		buf_printf(&warning, "%s: %s", role.upstream[0] != '\0' ? on_replica : on_primary, names.data);
	snprintf(path, sizeof path, "%s/local-slots", ctx->socket_dir);
	if (warning.len > 0 || file_exists(path))
		TRY(file_update(path, warning.len > 0 ? warning.data : "", &has_changed, e));
	if (has_changed && warning.len > 0)
		driver_note(ctx, ERR_REFUSED, "%s", warning.data);
	return ERR_OK;
}
