/* `unmanage` of struct driver. */
#ifndef DRIVERS_POSTGRESQL_UNMANAGE_H
#define DRIVERS_POSTGRESQL_UNMANAGE_H

#include "drivers/common/driver.h"

int pg_unmanage(struct driver_ctx *ctx, struct err *e) MUST_USE;

#endif
