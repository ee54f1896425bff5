#include "drivers/postgresql/replication/old_wal.h"

#include "core/base/fs_space.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define QUERY_LIMIT_MS 2000
#define NAME_LEN       24 /* the timeline has 8 digits, and the segment's number 16 */

/* The first segment that recovery, a slot or wal_keep_size needs, and the number of segments in 4 GB. */
static const char needed_sql[] =
        "SELECT greatest(0, div(least(redo_lsn - '0/0', (SELECT min(restart_lsn - '0/0') FROM pg_replication_slots),"
        " pg_last_wal_replay_lsn() - '0/0' - pg_size_bytes(current_setting('wal_keep_size'))), bytes_per_wal_segment)),"
        " 4294967296 / bytes_per_wal_segment FROM pg_control_checkpoint(), pg_control_init() WHERE pg_is_in_recovery()";

struct removal {
	const char *dir;
	char first_needed[NAME_LEN];
	unsigned *count;
};

static int remove_if_old(const char *path, const char *name, const void *arg, struct err *e)
{
	const struct removal *r = arg;
	char status[DRIVER_PATH_SIZE + 64];

	if (strlen(name) != NAME_LEN || strspn(name, "0123456789ABCDEF") != NAME_LEN || strcmp(name + 8, r->first_needed) >= 0)
		return ERR_OK;
	snprintf(status, sizeof status, "%s/archive_status/%s.ready", r->dir, name);
	if (file_exists(status))
		return ERR_OK;
	TRY(file_remove(path, e));
	++*r->count;
	snprintf(status, sizeof status, "%s/archive_status/%s.done", r->dir, name);
	return file_remove(status, e);
}

int pg_old_wal_remove(struct driver_ctx *ctx, struct err *e)
{
	char dir[DRIVER_PATH_SIZE];
	unsigned count = 0;
	struct removal removal = {.dir = pg_data_path(ctx, "pg_wal", dir), .count = &count};
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (fs_free_bytes(dir) >= DISK_FULL_BYTES)
		return ERR_OK;
	TRY(pg_query(ctx, needed_sql, QUERY_LIMIT_MS, &r, e));
	if (PQntuples(r) != 1)
		return ERR_OK;
	uint64_t segment = strtoull(PQgetvalue(r, 0, 0), NULL, 10), per_log = strtoull(PQgetvalue(r, 0, 1), NULL, 10);
	snprintf(removal.first_needed, sizeof removal.first_needed, "%08X%08X", (unsigned)(segment / per_log),
	         (unsigned)(segment % per_log));
	int rc = file_each_entry(dir, remove_if_old, &removal, e);
	if (count > 0)
		log_warn(ctx->obj, "the disk of the WAL is full -> removed %u segments that are no longer needed", count);
	return rc;
}
