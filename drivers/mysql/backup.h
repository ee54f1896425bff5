/* Base copies and closed binary logs (drivers/common/backup.h). A position is a GTID set. */
#ifndef DRIVERS_MYSQL_BACKUP_H
#define DRIVERS_MYSQL_BACKUP_H

#include "drivers/common/backup.h"

extern const struct backup_steps my_backup_steps;

#endif
