/* Base copies and closed WAL (drivers/common/backup.h). */
#ifndef DRIVERS_OPENGAUSS_BACKUP_H
#define DRIVERS_OPENGAUSS_BACKUP_H

#include "drivers/common/backup.h"

/* Keeps the WAL that is not in the repository yet. It is followed by 0 or 1. */
#define OG_BACKUP_SLOT "mha__backup"

extern const struct backup_steps og_backup_steps;

#endif
