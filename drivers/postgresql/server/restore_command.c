#include "drivers/postgresql/server/restore_command.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <string.h>

#define QUERY_LIMIT_MS 2000
#define NEEDED         "# The server recovers from a backup.\n"
#define SWITCHED_OFF   "restore_command = ''\n"

int pg_restore_command_prepare(const struct driver_ctx *ctx, bool has_peer, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	bool is_backup = pg_data_has(ctx, "backup_label") && (!has_peer || ctx->inst->clone.command != NULL);

	driver_path(ctx, PG_RESTORE_CONF, path);
	if (is_backup || pg_data_has(ctx, "recovery.signal"))
		return file_update(path, NEEDED, NULL, e);
	if (pg_data_has(ctx, "backup_label") || !file_exists(path)) /* our own copy or rewind */
		return file_update(path, "\n", NULL, e);
	return ERR_OK;
}

bool pg_restore_command_is_needed(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};

	return file_read_tail(driver_path(ctx, PG_RESTORE_CONF, path), sizeof NEEDED, &text, NULL) == ERR_OK && text.len > 0 &&
	       strcmp(text.data, NEEDED) == 0;
}

/* Backup tools write the command to postgresql.auto.conf, which overrides our files. PostgreSQL 13 keeps it until a restart. */
int pg_restore_command_keep(struct driver_ctx *ctx, struct err *e)
{
	static const char sql[] = "SELECT NOT pg_is_in_recovery() OR EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = "
	                          "'streaming' AND latest_end_lsn IS NOT NULL)";
	char path[DRIVER_PATH_SIZE];
	bool has_recovered = false;

	if (pg_restore_command_is_needed(ctx))
		TRY(pg_query_true(ctx, sql, &has_recovered, e));
	if (!has_recovered)
		return ERR_OK;
	(void)!pg_query(ctx, "ALTER SYSTEM RESET restore_command", QUERY_LIMIT_MS, NULL, NULL); /* it may be forbidden */
	TRY(file_update(driver_path(ctx, PG_RESTORE_CONF, path), SWITCHED_OFF, NULL, e));
	return pg_query(ctx, "SELECT pg_reload_conf()", QUERY_LIMIT_MS, NULL, e);
}
