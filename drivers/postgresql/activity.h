/* Session and commit counts of PostgreSQL and its derivatives. */
#ifndef DRIVERS_POSTGRESQL_ACTIVITY_H
#define DRIVERS_POSTGRESQL_ACTIVITY_H

#include "drivers/common/driver.h"

/* The driver's `activity`. Sessions with this session's application_name are not counted. */
int pg_activity(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e) MUST_USE;

#endif
