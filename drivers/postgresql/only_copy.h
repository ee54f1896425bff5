/* Files that this server has and the primary lacks. The primary may have dropped them, or it may have lost them. */
#ifndef DRIVERS_POSTGRESQL_ONLY_COPY_H
#define DRIVERS_POSTGRESQL_ONLY_COPY_H

#include "drivers/common/driver.h"

/* Before a rewind or a new copy: set aside the files that the order's peer lacks, and the tables that are shorter there.
 * Fails like set_aside_begin. */
int pg_only_copy_set_aside(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e) MUST_USE;

#endif
