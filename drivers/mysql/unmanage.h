/* `unmanage` of struct driver. */
#ifndef DRIVERS_MYSQL_UNMANAGE_H
#define DRIVERS_MYSQL_UNMANAGE_H

#include "drivers/common/driver.h"

int my_unmanage(struct driver_ctx *ctx, struct err *e) MUST_USE;

#endif
