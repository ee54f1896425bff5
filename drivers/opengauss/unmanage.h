/* `unmanage` of struct driver. */
#ifndef DRIVERS_OPENGAUSS_UNMANAGE_H
#define DRIVERS_OPENGAUSS_UNMANAGE_H

#include "drivers/common/driver.h"

int og_unmanage(struct driver_ctx *ctx, struct err *e) MUST_USE;

#endif
