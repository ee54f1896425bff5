/* Where the files of PostgreSQL and openGauss are, and what keeps their WAL. See struct driver_inspect. */
#ifndef DRIVERS_PGBASE_CHECK_RETENTION_H
#define DRIVERS_PGBASE_CHECK_RETENTION_H

#include "drivers/check/inspect.h"

void pg_list_directories(const struct driver_ctx *ctx, struct buf *dirs, struct buf *fixed);
void pg_find_retention(struct driver_ctx *ctx, struct disks *ret);
/* sql gives who retains most WAL by a slot, and how many bytes. wal_dir is in the data directory. */
void pg_find_retention_with(struct driver_ctx *ctx, const char *sql, const char *wal_dir, struct disks *ret);

#endif
