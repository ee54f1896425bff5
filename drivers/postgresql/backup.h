/* Base copies, closed WAL and recovery to a target (drivers/common/backup.h). */
#ifndef DRIVERS_POSTGRESQL_BACKUP_H
#define DRIVERS_POSTGRESQL_BACKUP_H

#include "drivers/common/backup.h"

/* Keeps the WAL that is not in the repository yet. No node's slot can have this name, and replicas mirror it (slots.c). */
#define PG_BACKUP_SLOT "mha__backup"

extern const struct backup_steps pg_backup_steps;

#endif
