#include "drivers/opengauss/replication/slots.h"

#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/opengauss/replication/replication.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/pgbase/server/server.h"

#include <stdio.h>
#include <string.h>

#define NAMES_FILE "standbys" /* in state_dir: the nodes that have streamed from here, each between two newlines */
#define NAMES_MAX  65536

static const char overdue_sql[] =
        "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT active AND"
        " CASE WHEN pg_is_in_recovery() THEN false ELSE pg_xlog_location_diff(pg_current_xlog_location(), restart_lsn::text)"
        " > (SELECT setting::numeric * 1024 FROM pg_settings WHERE name = 'max_size_for_xlog_prune') END";

/* The configuration lacks nodes that have joined later. */
static int remember_standbys(struct driver_ctx *ctx, struct buf *names, struct err *e)
{
	char path[DRIVER_PATH_SIZE], name[DBD_NAME_SIZE];
	PGresult *r;
	size_t known;
	int rc = file_exists(driver_path(ctx, NAMES_FILE, path)) ? file_read_tail(path, NAMES_MAX, names, e) : ERR_OK;

	if (rc != ERR_OK || (rc = og_query(ctx, og_standbys_sql, OG_SQL_MS, &r, e)) != ERR_OK)
		return rc;
	known = names->len;
	for (int i = 0; i < PQntuples(r); i++) {
		og_standby_name(PQgetvalue(r, i, 0), name, sizeof name);
		if (!text_has_item(names->data, '\n', name))
			buf_printf(names, "\n%s\n", name);
	}
	PQclear(r);
	return names->len > known ? file_write(path, names->data, names->len, e) : ERR_OK;
}

static int drop(struct driver_ctx *ctx, const char *name, struct err *e)
{
	char sql[PG_SLOT_SIZE + 64];
	int rc;

	snprintf(sql, sizeof sql, "SELECT pg_drop_replication_slot('%s')", name);
	rc = og_query(ctx, sql, OG_SQL_MS, NULL, e);
	if (rc == ERR_OK)
		driver_note(ctx, ERR_REFUSED, "dropped the unused slot \"%s\": it kept more WAL than max_size_for_xlog_prune",
		            name);
	return rc;
}

int og_slots_upkeep(struct driver_ctx *ctx, struct err *e)
{
	struct buf names = {0};
	PGresult *r = NULL;
	int rc;

	if (pg_data_has(ctx, OG_FENCED))
		return ERR_OK;
	if ((rc = remember_standbys(ctx, &names, e)) == ERR_OK)
		rc = og_query(ctx, overdue_sql, OG_SQL_MS, &r, e);
	for (unsigned i = 0; i < ctx->cfg->nodes_count; i++)
		buf_printf(&names, "\n%s\n", ctx->cfg->nodes[i].name);
	for (int i = 0; rc == ERR_OK && i < PQntuples(r); i++)
		if (str_is_name(PQgetvalue(r, i, 0)) && text_has_item(names.data, '\n', PQgetvalue(r, i, 0)))
			rc = drop(ctx, PQgetvalue(r, i, 0), e);
	PQclear(r);
	buf_done(&names);
	return rc;
}

int og_slots_remove(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE], *rest, *name;
	struct buf names = {0};
	int rc = ERR_OK;

	if (file_exists(driver_path(ctx, NAMES_FILE, path)))
		rc = file_read_tail(path, NAMES_MAX, &names, e);
	for (unsigned i = 0; i < ctx->cfg->nodes_count; i++)
		buf_printf(&names, "\n%s\n", ctx->cfg->nodes[i].name);
	buf_puts(&names, "\n" OG_BACKUP_SLOT "0\n" OG_BACKUP_SLOT "1");
	for (rest = names.data; rc == ERR_OK && (name = strsep(&rest, "\n")) != NULL;) {
		snprintf(path, sizeof path, "%s/pg_replslot/%s", ctx->inst->data_dir, name);
		if (str_is_name(name) && file_exists(path))
			rc = file_remove_tree(path, true, e);
	}
	buf_done(&names);
	return rc;
}
