/* Checks a repository, and removes what is no longer needed. None of this needs a backup or a batch to have succeeded. */
#ifndef DRIVERS_BACKUP_EXPIRE_H
#define DRIVERS_BACKUP_EXPIRE_H

#include "drivers/backup/job.h"

/* The manifests and logs, by the order's "keep_ms" and "now". j->manifests must be current, and is outdated afterwards. */
job_fn expire_logs;
/* The files that no base names. No base backup may be running, or waiting to be recorded. */
job_fn expire_bases;
/* Both, for the store. */
job_fn expire_store;

#endif
