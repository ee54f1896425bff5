/* Replays binary logs on a base copy in a scratch server: the step `recover` of drivers/common/backup.h. */
#ifndef DRIVERS_MYSQL_RECOVER_H
#define DRIVERS_MYSQL_RECOVER_H

#include "drivers/common/backup.h"

int my_recover(struct driver_ctx *ctx, const struct backup_recovery *r, struct err *e) MUST_USE;

#endif
