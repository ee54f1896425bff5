/* Why a standby of PostgreSQL or a derivative does not stream. */
#ifndef DRIVERS_PGBASE_REPLICATION_RECEIVER_H
#define DRIVERS_PGBASE_REPLICATION_RECEIVER_H

#include "drivers/common/driver.h"

/* For the probe of a standby that has an upstream and does not stream from it: the cause, in ctx->replica. */
void pg_receiver_report(struct driver_ctx *ctx, const struct dbd_report *r);

#endif
