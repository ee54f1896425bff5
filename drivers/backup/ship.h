/* Keeps a server's logs until they are in the repository, and ships them from the primary. */
#ifndef DRIVERS_BACKUP_SHIP_H
#define DRIVERS_BACKUP_SHIP_H

#include "drivers/backup/operation.h"

operation_fn ship_hold, ship_logs;

#endif
