/* Runs the operation that an order names. */
#ifndef DRIVERS_BACKUP_DISPATCH_H
#define DRIVERS_BACKUP_DISPATCH_H

#include "drivers/backup/operation.h"

/* ctx is NULL for the store. Returned: backup_answer_set(&p, NULL). */
struct backup_answer *dispatch_order(struct driver_ctx *ctx, const struct backup_order *order);

#endif
