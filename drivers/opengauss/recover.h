/* The backup steps `recover` and `install` (drivers/common/backup.h). */
#ifndef DRIVERS_OPENGAUSS_RECOVER_H
#define DRIVERS_OPENGAUSS_RECOVER_H

#include "drivers/common/backup.h"

int og_recover(struct driver_ctx *ctx, const struct backup_recovery *r, struct err *e);
int og_recover_install(struct driver_ctx *ctx, const char *copy, struct err *e);

#endif
