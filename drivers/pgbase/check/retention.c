#include "drivers/pgbase/check/retention.h"

#include "core/base/try.h"
#include "drivers/host/disk_list.h"
#include "drivers/pgbase/server/connect.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define ARCHIVE "the archive"

/* A member's slot that has passed the last checkpoint's start retains nothing that the server would not keep anyway. The
 * replacements undo pg_slot_name. */
static const char slots_sql[] =
        "SELECT CASE WHEN slot_name = 'mha__archive' THEN '" ARCHIVE "' WHEN slot_name = '" PG_BACKUP_SLOT
        "' THEN 'log shipping'"
        " WHEN slot_name ^@ 'mha_' THEN 'the replica on ' || translate(replace(replace(substr(slot_name, 5), '__', '#'), '_d',"
        " '-'), '#', '_') ELSE 'slot \"' || slot_name || '\"' END, (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()"
        " ELSE pg_current_wal_lsn() END - restart_lsn)::int8 FROM pg_replication_slots WHERE restart_lsn IS NOT NULL"
        " AND (slot_name !~ '^mha_[^_]' OR restart_lsn < (SELECT redo_lsn FROM pg_control_checkpoint())) ORDER BY 2 DESC LIMIT "
        "1";

void pg_list_directories(const struct driver_ctx *ctx, struct buf *dirs, struct buf *)
{
	disk_list_add_matches(dirs, ctx->inst->data_dir, "{pg_wal,pg_xlog,base,pg_tblspc/*/PG_*}");
}

static uint64_t measure_wal(const struct driver_ctx *ctx, const char *wal_dir)
{
	char pattern[32];
	AUTO(buf_done) struct buf files = {};
	uint64_t bytes = 0;
	struct stat st;

	snprintf(pattern, sizeof pattern, "%s/0*", wal_dir);
	disk_list_add_matches(&files, ctx->inst->data_dir, pattern);
	for (size_t at = 0; at < files.len; at += strlen(files.data + at) + 1)
		if (stat(files.data + at, &st) == 0)
			bytes += (uint64_t)st.st_size;
	return bytes;
}

static uint64_t measure_unarchived(const struct driver_ctx *ctx, const char *wal_dir)
{
	char path[DRIVER_PATH_SIZE + 64];
	AUTO(buf_done) struct buf marks = {};
	uint64_t bytes = 0;
	struct stat st;

	snprintf(path, sizeof path, "%s/archive_status/*.ready", wal_dir);
	disk_list_add_matches(&marks, ctx->inst->data_dir, path);
	for (size_t at = 0; at < marks.len; at += strlen(marks.data + at) + 1) {
		const char *name = strrchr(marks.data + at, '/') + 1;

		snprintf(path, sizeof path, "%s/%s/%.*s", ctx->inst->data_dir, wal_dir, (int)(strrchr(name, '.') - name), name);
		if (stat(path, &st) == 0)
			bytes += (uint64_t)st.st_size;
	}
	return bytes;
}

void pg_find_retention_with(struct driver_ctx *ctx, const char *sql, const char *wal_dir, struct disks *ret)
{
	struct retention most = {0};
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (pg_query(ctx, sql, INSPECT_LIMIT_MS, &r, NULL) != ERR_OK)
		return;
	inspect_retains(&most, ARCHIVE, measure_unarchived(ctx, wal_dir), "WAL");
	if (PQntuples(r) > 0 && strtoll(PQgetvalue(r, 0, 1), NULL, 10) > 0)
		inspect_retains(&most, PQgetvalue(r, 0, 0), strtoull(PQgetvalue(r, 0, 1), NULL, 10), "WAL");
	if (most.bytes > 0 && most.bytes < measure_wal(ctx, wal_dir) / 4) /* removing it would free little */
		most.text[0] = '\0';
	STR_COPY(ret->retention, most.text);
}

void pg_find_retention(struct driver_ctx *ctx, struct disks *ret)
{
	pg_find_retention_with(ctx, slots_sql, ctx->driver->log_dir, ret);
}
