/* Permanent physical slots: those of node.yaml, and those of the group's document. The latter are remembered on disk before
 * they are made, so that they can be told from a stranger's, and dropped, once the document no longer says them. */
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/document.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/postgresql/replication/replication.h"

#include <stdio.h>
#include <string.h>

#define MADE_FILE      "slots.physical" /* names, one a line */
#define MADE_FILE_MAX  4096
#define QUERY_LIMIT_MS 2000

static bool has(const struct pg_permanent *p, const char *name)
{
	unsigned i = 0;

	while (i < p->count && strcmp(p->slot[i].name, name) != 0)
		i++;
	return i < p->count;
}

static void add(struct pg_permanent *p, const char *name, enum pg_permanent_kind kind)
{
	if (p->count == PG_SLOTS_MAX || has(p, name))
		return;
	str_copy(p->slot[p->count].name, sizeof p->slot[0].name, name);
	p->slot[p->count++].kind = kind;
}

static int remember(const struct driver_ctx *ctx, const struct pg_permanent *p, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};

	for (unsigned i = 0; i < p->count; i++)
		if (p->slot[i].kind != PG_PERMANENT_NODE)
			buf_printf(&text, "%s\n", p->slot[i].name);
	driver_path(ctx, MADE_FILE, path);
	if (text.len > 0 || file_exists(path))
		TRY(file_update(path, text.data != NULL ? text.data : "", NULL, e));
	return ERR_OK;
}

static int recall(const struct driver_ctx *ctx, struct pg_permanent *p, struct err *e)
{
	char path[DRIVER_PATH_SIZE], name[PG_SLOT_SIZE];
	AUTO(buf_done) struct buf text = {};
	int rc = file_read_tail(driver_path(ctx, MADE_FILE, path), MADE_FILE_MAX, &text, e);

	if (rc != ERR_NOTFOUND)
		TRY(rc);
	for (const char *at = text.data != NULL ? text.data : ""; *at != '\0'; at += strcspn(at, "\n") + 1)
		if (sscanf(at, "%63[a-z0-9_]", name) == 1)
			add(p, name, PG_PERMANENT_OVER);
	return ERR_OK;
}

int pg_permanent_read(struct driver_ctx *ctx, struct pg_permanent *ret, struct err *e)
{
	struct pg_slot slots[PG_SLOTS_MAX];
	struct pg_permanent p = {0};
	AUTO(buf_done) struct buf text = {};

	TRY(document_read(ctx, "current", &text, e));
	unsigned count = pg_slots_parse(text.data, slots);
	for (unsigned i = 0; i < ctx->inst->slots_count; i++)
		add(&p, ctx->inst->slots[i], PG_PERMANENT_NODE);
	for (unsigned i = 0; i < count; i++)
		if (!slots[i].is_logical)
			add(&p, slots[i].name, PG_PERMANENT_GROUP);
	/* Without a document nothing is known to be over. */
	if (text.len > 0) {
		TRY(recall(ctx, &p, e));
		TRY(remember(ctx, &p, e));
	}
	*ret = p;
	return ERR_OK;
}

bool pg_permanent_has(const struct pg_permanent *p, const char *name)
{
	unsigned i;

	for (i = 0; i < p->count; i++)
		if (strcmp(p->slot[i].name, name) == 0)
			return p->slot[i].kind != PG_PERMANENT_OVER;
	return false;
}

/* One in use stays until its consumer is gone. */
static int drop(struct driver_ctx *ctx, const char *name, bool *ret_is_gone, struct err *e)
{
	char sql[256];

	snprintf(sql, sizeof sql,
	         "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '%s' AND slot_type = "
	         "'physical' AND NOT active",
	         name);
	TRY(pg_query(ctx, sql, QUERY_LIMIT_MS, NULL, e));
	snprintf(sql, sizeof sql, "SELECT NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = '%s')", name);
	return pg_query_true(ctx, sql, ret_is_gone, e);
}

int pg_permanent_drop(struct driver_ctx *ctx, struct pg_permanent *p, struct err *e)
{
	for (unsigned i = 0; i < p->count;) {
		bool is_gone = false;

		if (p->slot[i].kind == PG_PERMANENT_OVER)
			TRY(drop(ctx, p->slot[i].name, &is_gone, e));
		if (!is_gone) {
			i++;
			continue;
		}
		log_info(ctx->obj, "replication slot \"%s\" is no longer in the group's configuration -> dropped",
		         p->slot[i].name);
		p->slot[i] = p->slot[--p->count];
		TRY(remember(ctx, p, e));
	}
	return ERR_OK;
}
