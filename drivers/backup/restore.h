/* Recovers a backup beside the instance. */
#ifndef DRIVERS_BACKUP_RESTORE_H
#define DRIVERS_BACKUP_RESTORE_H

#include "drivers/backup/job.h"

job_fn restore_stage, restore_discard, restore_drill, restore_store;

/* Check an upgrade to the order's "major". The order's "node" also stages the new, empty database. */
job_fn restore_stage_upgrade;

/* Fetch the newest backup of the store, and check the order's "file" in it. */
job_fn restore_drill_store;

#endif
