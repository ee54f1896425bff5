#include "drivers/opengauss/replication/slots.h"

#include "core/base/try.h"
#include "drivers/common/log_space.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/host/tree.h"
#include "drivers/opengauss/replication/replication.h"
#include "drivers/opengauss/server/conf_file.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define NAMES_FILE "standbys" /* in state_dir: the nodes that have streamed from here, each between two newlines */
#define NAMES_MAX  65536

#define PRUNE      "max_size_for_xlog_prune"
#define DEFAULT_KB (UINT64_C(16) << 20)
#define OUR_MARK   1023 /* the low bits of a value in kB that we have computed; it travels with copies of the file */

static const char overdue_sql[] =
        "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT active AND"
        " CASE WHEN pg_is_in_recovery() THEN false ELSE pg_xlog_location_diff(pg_current_xlog_location(), restart_lsn::text)"
        " > (SELECT setting::numeric * 1024 FROM pg_settings WHERE name = 'max_size_for_xlog_prune') END";

/* The configuration lacks nodes that have joined later. */
static int remember_standbys(struct driver_ctx *ctx, struct buf *names, struct err *e)
{
	char path[DRIVER_PATH_SIZE], name[DBD_NAME_SIZE];
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (file_exists(driver_path(ctx, NAMES_FILE, path)))
		TRY(file_read_tail(path, NAMES_MAX, names, e));
	TRY(og_query(ctx, og_standbys_sql, OG_SQL_MS, &r, e));
	size_t known = names->len;
	for (int i = 0; i < PQntuples(r); i++) {
		og_standby_name(PQgetvalue(r, i, 0), name, sizeof name);
		if (!text_has_item(names->data, '\n', name))
			buf_printf(names, "\n%s\n", name);
	}
	if (names->len > known)
		return file_write(path, names->data, names->len, e);
	return ERR_OK;
}

static int set_limit(struct driver_ctx *, struct og_conf *c, const void *value, struct err *)
{
	og_conf_remove(c, PRUNE);
	og_conf_default(c, PRUNE, value);
	return ERR_OK;
}

/* Once the WAL gets near it, our default follows the free space. A lone server needs no more. */
static int adjust_limit(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE], value[32];
	uint64_t bytes;
	struct peer_list peers;
	bool is_changed = false;

	for (unsigned i = 0; i < ctx->inst->settings_count; i++)
		if (pg_conf_line_sets(ctx->inst->settings[i], PRUNE))
			return ERR_OK;
	TRY(og_query_text(ctx, "SELECT setting FROM pg_settings WHERE name = '" PRUNE "'", value, sizeof value, e));
	uint64_t set_kb = strtoull(value, NULL, 10);
	if (set_kb != DEFAULT_KB && (set_kb == INT32_MAX || (set_kb & OUR_MARK) != OUR_MARK))
		return ERR_OK;
	if (tree_measure(&(struct tree){pg_data_path(ctx, "pg_xlog/.", path), NULL}, NULL, &bytes, NULL) != ERR_OK)
		return ERR_OK; /* a file was recycled meanwhile */
	uint64_t wanted_kb = MIN(log_space_limit(ctx, "pg_xlog", bytes) >> 10, INT32_MAX - OUR_MARK - 1);
	if (peer_list_load(driver_path(ctx, PEER_LIST_FILE, path), &peers, NULL) == ERR_OK && peers.count < 2)
		wanted_kb = MIN(wanted_kb, DEFAULT_KB);
	if (bytes >> 10 < MIN(set_kb, wanted_kb) / 2 || MAX(set_kb, wanted_kb) - MIN(set_kb, wanted_kb) < set_kb / 8)
		return ERR_OK;
	snprintf(value, sizeof value, "%" PRIu64 "kB", wanted_kb | OUR_MARK);
	TRY(og_conf_update(ctx, set_limit, value, &is_changed, e));
	if (!is_changed)
		return ERR_OK;
	return og_reload(ctx, e);
}

int og_slots_upkeep(struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf names = {};
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (pg_data_has(ctx, OG_FENCED))
		return ERR_OK;
	TRY(remember_standbys(ctx, &names, e));
	TRY(og_query(ctx, overdue_sql, OG_SQL_MS, &r, e));
	for (unsigned i = 0; i < ctx->cfg->nodes_count; i++)
		buf_printf(&names, "\n%s\n", ctx->cfg->nodes[i].name);
	for (int i = 0; i < PQntuples(r); i++) {
		const char *name = PQgetvalue(r, i, 0);
		char sql[PG_SLOT_SIZE + 64];

		if (!str_is_name(name) || !text_has_item(names.data, '\n', name))
			continue;
		snprintf(sql, sizeof sql, "SELECT pg_drop_replication_slot('%s')", name);
		TRY(og_query(ctx, sql, OG_SQL_MS, NULL, e));
		driver_note(ctx, ERR_REFUSED, "dropped the unused slot \"%s\": it kept more WAL than max_size_for_xlog_prune",
		            name);
	}
	return adjust_limit(ctx, e);
}

int og_slots_find_local(struct driver_ctx *ctx, struct local_data *ret, struct err *e)
{
	static const char sql[] = "SELECT slot_name FROM pg_replication_slots WHERE slot_name NOT IN ('" OG_BACKUP_SLOT
	                          "0', '" OG_BACKUP_SLOT "1') AND (slot_type = 'physical' OR NOT EXISTS (SELECT 1 FROM "
	                          "pg_settings WHERE name = 'enable_slot_log' AND setting = 'on')) ORDER BY 1";
	char path[DRIVER_PATH_SIZE];
	struct peer_list peers = {0};
	AUTO(buf_done) struct buf names = {};
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(remember_standbys(ctx, &names, e));
	TRY(og_query(ctx, sql, OG_SQL_MS, &r, e));
	if (peer_list_load(driver_path(ctx, PEER_LIST_FILE, path), &peers, nullptr) != ERR_OK)
		peer_list_from_config(ctx->cfg, &peers);
	for (unsigned i = 0; i < ctx->cfg->nodes_count; i++)
		buf_printf(&names, "\n%s\n", ctx->cfg->nodes[i].name);
	for (int i = 0; i < PQntuples(r); i++) {
		const char *name = PQgetvalue(r, i, 0);

		if (text_has_item(names.data, '\n', name) || text_has_item(peers.names, ',', name))
			continue;
		ret->kinds |= LOCAL_SLOTS;
		local_data_add_name(ret->slots, sizeof ret->slots, name);
	}
	return ERR_OK;
}

int og_slots_remove(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE], *rest, *name;
	AUTO(buf_done) struct buf names = {};

	if (file_exists(driver_path(ctx, NAMES_FILE, path)))
		TRY(file_read_tail(path, NAMES_MAX, &names, e));
	for (unsigned i = 0; i < ctx->cfg->nodes_count; i++)
		buf_printf(&names, "\n%s\n", ctx->cfg->nodes[i].name);
	buf_puts(&names, "\n" OG_BACKUP_SLOT "0\n" OG_BACKUP_SLOT "1");
	for (rest = names.data; (name = strsep(&rest, "\n")) != NULL;) {
		snprintf(path, sizeof path, "%s/pg_replslot/%s", ctx->inst->data_dir, name);
		if (str_is_name(name) && file_exists(path))
			TRY(file_remove_tree(path, true, e));
	}
	return ERR_OK;
}
