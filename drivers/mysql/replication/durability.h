/* The settings that acknowledged commits depend on, checked on the running server. */
#ifndef DRIVERS_MYSQL_REPLICATION_DURABILITY_H
#define DRIVERS_MYSQL_REPLICATION_DURABILITY_H

#include "drivers/common/driver.h"

/* At a start, while the server is read-only: record the faults that last as long as the process, and clear the others. */
int durability_check_start(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* Record a wrong setting as a fault and an event, and set it back if that is possible. The caller holds my_lock. */
int durability_enforce(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* For the maintenance worker: the same, taking the lock if needed. Clears the fault when everything
 * that was acknowledged meanwhile is safe. */
int durability_keep(struct driver_ctx *ctx, struct err *e) MUST_USE;

#endif
