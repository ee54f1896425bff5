/* Settings, access rules and certificates do not go back in time with the data. */
#ifndef DRIVERS_PGBASE_BACKUP_BACKUP_CONF_H
#define DRIVERS_PGBASE_BACKUP_BACKUP_CONF_H

#include "drivers/common/driver.h"

/* Replace the copy's configuration files, and the files that settings name, by those in the data directory. */
int pg_backup_conf_keep(const struct driver_ctx *ctx, const char *copy, struct err *e) MUST_USE;
/* Append the names of the data directory's entries that this keeps, with a slash before and after each. */
void pg_backup_conf_list(const struct driver_ctx *ctx, struct buf *out);

#endif
