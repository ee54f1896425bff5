/* Why a standby of PostgreSQL or a derivative does not stream. */
#ifndef DRIVERS_POSTGRESQL_RECEIVER_H
#define DRIVERS_POSTGRESQL_RECEIVER_H

#include "drivers/common/driver.h"

/* For the report of a running standby: DBD_REPLICATION_RECEIVER_FAILED if it has an upstream and does not stream from it. */
void pg_receiver_report(const struct driver_ctx *ctx, struct dbd_report *r);

#endif
