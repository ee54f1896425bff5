/* Starts a primary on the timeline that it already has, without a promotion. */
#ifndef DRIVERS_POSTGRESQL_DIRECT_H
#define DRIVERS_POSTGRESQL_DIRECT_H

#include "drivers/common/driver.h"

/* The first step of a promotion. Starts the server as a primary if it was shut down cleanly as one and the order says to
 * continue, or if an earlier attempt has already begun the ordered timeline. Otherwise the caller promotes it as usual; it may
 * have been stopped. */
int pg_direct_start(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e) MUST_USE;

#endif
