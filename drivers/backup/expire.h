/* Removes old backups. An interruption is harmless: a manifest goes before its files, and a base that has lost its logs is no
 * longer listed. */
#ifndef DRIVERS_BACKUP_EXPIRE_H
#define DRIVERS_BACKUP_EXPIRE_H

#include "drivers/backup/job.h"

/* The manifests and logs that are older than the order's "keep_ms". j->manifests must be current, and are not afterwards. */
job_fn expire_logs;
/* The files of a group's base backups that have no manifest. */
job_fn expire_bases;
/* Both, for the store. */
job_fn expire_store;

#endif
