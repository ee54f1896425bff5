/* The replication role: the primary keeps it usable, and a replica finds out whether its upstream refuses it. */
#ifndef DRIVERS_POSTGRESQL_LOGIN_H
#define DRIVERS_POSTGRESQL_LOGIN_H

#include "drivers/common/driver.h"

/* Of pg_upkeep. */
int pg_login_keep(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* Of the probe of a replica that does not stream: report the refusal that pg_login_keep has found, if any. */
void pg_login_report(const struct driver_ctx *ctx, struct dbd_report *r);

#endif
