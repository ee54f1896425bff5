/* Estimates whether a node has the disk space for a restore. */
#ifndef DRIVERS_BACKUP_CAPACITY_H
#define DRIVERS_BACKUP_CAPACITY_H

#include "drivers/common/driver.h"

/* Fails unless a copy of this size could be recovered and installed. Reads only directories. */
int capacity_check(const struct driver_ctx *ctx, uint64_t bytes, struct err *e) MUST_USE;

#endif
