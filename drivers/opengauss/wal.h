/* Compares a stopped server's WAL with that of the order's peer, byte by byte. Records are not decoded. */
#ifndef DRIVERS_OPENGAUSS_WAL_H
#define DRIVERS_OPENGAUSS_WAL_H

#include "drivers/common/driver.h"

/* The driver's compare_log. The end of the WAL is known only for a primary that was shut down cleanly. */
int og_wal_compare(struct driver_ctx *ctx, const struct dbd_msg *order, enum log_relation *ret, struct err *e);

/* Set aside the segments that may have records which the peer lacks. */
int og_wal_set_aside(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e) MUST_USE;

#endif
