/* The orders of a major upgrade (ADR 0071). */
#ifndef DRIVERS_BACKUP_UPGRADE_H
#define DRIVERS_BACKUP_UPGRADE_H

#include "drivers/backup/operation.h"

/* Check an upgrade to the order's "major". The order's "node" also stages the new, empty database. */
operation_fn upgrade_stage;

/* Gather the planner's statistics afterwards. */
operation_fn upgrade_analyze;

#endif
