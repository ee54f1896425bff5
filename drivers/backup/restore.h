/* Recovers a backup beside the instance. */
#ifndef DRIVERS_BACKUP_RESTORE_H
#define DRIVERS_BACKUP_RESTORE_H

#include "drivers/backup/operation.h"

operation_fn restore_stage, restore_discard, restore_drill, restore_store;

/* Fetch the newest backup of the store, and check the order's "file" in it. */
operation_fn restore_drill_store;

#endif
