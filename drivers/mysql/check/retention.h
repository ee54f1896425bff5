/* Where the files of MariaDB and MySQL are, and what keeps their logs. See struct driver_inspect. */
#ifndef DRIVERS_MYSQL_CHECK_RETENTION_H
#define DRIVERS_MYSQL_CHECK_RETENTION_H

#include "drivers/check/inspect.h"

void my_list_directories(const struct driver_ctx *ctx, struct buf *dirs, struct buf *fixed);
void my_find_retention(struct driver_ctx *ctx, struct disks *ret);

#endif
