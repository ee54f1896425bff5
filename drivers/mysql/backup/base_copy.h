/* Takes the files of a base backup from the running primary. */
#ifndef DRIVERS_MYSQL_BACKUP_BASE_COPY_H
#define DRIVERS_MYSQL_BACKUP_BASE_COPY_H

#include "drivers/common/backup.h"

/* begin_base of struct backup_steps. */
int my_begin_base(struct driver_ctx *ctx, const char *work_dir, struct backup_files *ret, struct err *e) MUST_USE;

#endif
