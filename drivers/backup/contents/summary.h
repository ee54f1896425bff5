/* What the controller and `backup list` learn of a repository. Nothing here does I/O. */
#ifndef DRIVERS_BACKUP_SUMMARY_H
#define DRIVERS_BACKUP_SUMMARY_H

#include "drivers/backup/contents/manifest.h"

/* The backups and restorable ranges, and whether this history needs a base backup. Returned: backup_summary_set(&p, NULL). */
struct backup_summary *manifests_summary(const struct manifests *s, int64_t history);

#endif
