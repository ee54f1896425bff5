/* The server versions that the driver supports. */
#ifndef DRIVERS_MYSQL_VERSION_H
#define DRIVERS_MYSQL_VERSION_H

#include "drivers/common/driver.h"

/* Ask the program in bin_dir. ERR_REFUSED names its version and the supported ones. */
int version_check(const struct driver_ctx *ctx, struct err *e) MUST_USE;

/* ERR_REFUSED: this node's MySQL cannot clone a server of that version, which is 80402 for 8.4.2. */
int version_check_donor(const struct driver_ctx *ctx, unsigned long donor, struct err *e) MUST_USE;

#endif
