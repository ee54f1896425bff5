/* The servers remove binary logs only by age, so a busy one would fill its disk with them. */
#ifndef DRIVERS_MYSQL_REPLICATION_PURGE_H
#define DRIVERS_MYSQL_REPLICATION_PURGE_H

#include "drivers/common/driver.h"

/* Purge the oldest files if the logs exceed log_space_limit, unless the user has chosen another expiry than the default. The
 * server keeps a file that a replica is reading, and held_logs.h one that the backups need. */
int purge_for_space(struct driver_ctx *ctx, struct err *e) MUST_USE;

#endif
