/* Chooses the snapshots to remove. Nothing here does I/O. */
#ifndef DRIVERS_BACKUP_RETENTION_H
#define DRIVERS_BACKUP_RETENTION_H

#include "drivers/backup/contents/manifest.h"

/* Set is_expired for what no restore to cutoff_ms or later needs. The newest base whose pages were checked stays, and so
 * do the marked weekly and monthly ones and those of restore points, with their own logs. */
void manifests_expire(struct manifests *s, int64_t cutoff_ms, int64_t now_ms);

/* Set is_expired for the data snapshots in `files` that no base in s names. No backup may be running. */
void manifests_expire_data(const struct manifests *s, struct manifests *files);

#endif
