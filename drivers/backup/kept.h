/* Data that a restore or an upgrade has replaced, as the source of a staged copy (ADR 0085). A node has it as a set-aside
 * entry, or in its data directory until that is reinitialized. It is only read. */
#ifndef DRIVERS_BACKUP_KEPT_H
#define DRIVERS_BACKUP_KEPT_H

#include "drivers/backup/operation.h"

/* Answer where this node's data of the order's kept_history ends. Having none is not an error. */
operation_fn kept_find;
/* Recover a copy of that data, and stage it. */
operation_fn kept_stage;

#endif
