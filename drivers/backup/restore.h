/* Recovers a backup beside the instance, and later puts it in the place of the instance's data. */
#ifndef DRIVERS_BACKUP_RESTORE_H
#define DRIVERS_BACKUP_RESTORE_H

#include "drivers/backup/job.h"

job_fn restore_stage, restore_discard, restore_drill, restore_store;

/* Before `create`: if a restore was staged for the order's epoch, set the old data aside and install the restored data.
 * Can be repeated after a crash. */
int restore_install(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e) MUST_USE;
/* Fetch the newest backup of the store, and check the order's "file" in it. */
job_fn restore_drill_store;

#endif
