/* Which of the document's permanent slots this server has, and which a promotion would keep. */
#include "core/base/try.h"
#include "drivers/common/document.h"
#include "drivers/common/epoch.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/postgresql/replication/replication.h"

#include <stdio.h>
#include <string.h>

#define QUERY_LIMIT_MS 1500

static_assert(PG_SLOTS_MAX <= 32, "the report has a bit for each slot");

struct slot_state {
	PGresult *usable;     /* the names of the server's slots that have their WAL */
	struct pg_slots made; /* the logical ones that are here because of the document */
	struct pg_slots ready;
	struct epochs epochs;
	bool is_standby;
};

static void state_done(struct slot_state *s)
{
	PQclear(s->usable);
}

static int read_state(struct driver_ctx *ctx, struct slot_state *s, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	TRY(pg_is_standby(ctx, &s->is_standby, e));
	/* Before the slots: one is created first, and then remembered. */
	TRY(pg_logical_read_made(ctx, &s->made, e));
	TRY(epoch_read(driver_path(ctx, "epoch", path), &s->epochs, e));
	if (s->is_standby)
		TRY(pg_logical_read_ready(ctx, &s->ready, e));
	return pg_query(ctx, "SELECT slot_name FROM pg_replication_slots WHERE wal_status <> 'lost' AND NOT temporary",
	                QUERY_LIMIT_MS, &s->usable, e);
}

/* A logical slot of an earlier entry with the same name does not count. */
static bool is_held(const struct slot_state *s, const struct pg_slot *slot)
{
	const struct pg_slot *made = pg_slots_find(&s->made, slot->name);

	if (slot->is_logical && made != NULL && made->epoch != slot->epoch)
		return false;
	for (int i = 0; i < PQntuples(s->usable); i++)
		if (strcmp(PQgetvalue(s->usable, i, 0), slot->name) == 0)
			return true;
	return false;
}

/* The primary creates a logical slot once, in the epoch in which it entered the document (logical.c). */
static bool is_yet_to_be_created(const struct slot_state *s, const struct pg_slot *slot)
{
	const struct pg_slot *made = pg_slots_find(&s->made, slot->name);

	return slot->epoch == s->epochs.promoted && (made == NULL || made->epoch != slot->epoch);
}

/* Why a promotion would lose the slot; NULL: it would not. */
static const char *find_obstacle(const struct slot_state *s, const struct pg_slot *slot)
{
	if (!is_held(s, slot))
		return slot->is_logical ? "is not on this replica: let its consumer read, then restart the replica"
		                        : "is not on this replica yet";
	if (slot->is_logical && pg_slots_find(&s->ready, slot->name) == NULL)
		return "is not ready for a failover yet: its consumer may have to read first";
	return NULL;
}

static void report_slot(const struct slot_state *s, const struct pg_slot *slot, uint32_t bit, struct dbd_report *ret)
{
	const char *obstacle = s->is_standby ? find_obstacle(s, slot) : NULL;

	if (is_held(s, slot))
		ret->slots_held |= bit;
	else if (!s->is_standby && slot->is_logical && !is_yet_to_be_created(s, slot))
		findings_set(&ret->findings, HEALTH_SLOT_LOST,
		             "the logical slot \"%s\" is lost, with any unread changes: resynchronize its consumer, then "
		             "remove and "
		             "re-add the slot",
		             slot->name);
	if (obstacle == NULL)
		return;
	if (ret->slots_unready == 0)
		snprintf(ret->slot_text, sizeof ret->slot_text, "slot \"%.48s\" %s", slot->name, obstacle);
	ret->slots_unready |= bit;
}

int pg_observe_slots(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e)
{
	struct pg_slots wanted = {0};
	AUTO(state_done) struct slot_state s = {};
	AUTO(buf_done) struct buf text = {};

	TRY(document_read(ctx, "current", &text, e));
	wanted.count = pg_slots_parse(text.data, wanted.slot);
	if (wanted.count > 0)
		TRY(read_state(ctx, &s, e));
	for (unsigned i = 0; i < wanted.count; i++)
		report_slot(&s, &wanted.slot[i], UINT32_C(1) << i, ret);
	return ERR_OK;
}
