/* Checks a repository, and removes what is no longer needed. None of this needs a backup or a batch to have succeeded. */
#ifndef DRIVERS_BACKUP_EXPIRE_H
#define DRIVERS_BACKUP_EXPIRE_H

#include "drivers/backup/operation.h"

/* The manifests and logs, by the order's "keep_ms" and "now". op->manifests must be current, and is outdated afterwards. */
operation_fn expire_logs;
/* The files that no base names. No base backup may be running, or waiting to be recorded. */
operation_fn expire_bases;
/* Both, for the store. */
operation_fn expire_store;

#endif
