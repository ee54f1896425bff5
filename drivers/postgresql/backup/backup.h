/* Base copies, closed WAL and recovery to a target (drivers/common/backup.h). */
#ifndef DRIVERS_POSTGRESQL_BACKUP_BACKUP_H
#define DRIVERS_POSTGRESQL_BACKUP_BACKUP_H

#include "drivers/common/backup.h"

extern const struct backup_steps pg_backup_steps;

#endif
