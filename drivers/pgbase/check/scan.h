/* The steps of `group verify` for PostgreSQL, which openGauss shares. */
#ifndef DRIVERS_PGBASE_CHECK_SCAN_H
#define DRIVERS_PGBASE_CHECK_SCAN_H

#include "drivers/check/scan.h"

#include <libpq-fe.h>

/* What a derivative does differently. Its `open` puts this in struct pg; only SQL of PostgreSQL 9.2 is then used. */
struct pg_scan_dialect {
	int (*connect_database)(struct driver_ctx *ctx, const char *database, int limit_ms, PGconn **ret, struct err *e);
	const char *flushed, *replayed; /* statements that return a WAL position */
	const char *hash;               /* of the text r, as a bigint */
};

extern const struct scan_steps pg_scan_steps;

#endif
