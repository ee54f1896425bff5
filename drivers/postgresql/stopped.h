/* The probe of a stopped server. */
#ifndef DRIVERS_POSTGRESQL_STOPPED_H
#define DRIVERS_POSTGRESQL_STOPPED_H

#include "drivers/postgresql/pg.h"

/* Report process and fault, and what the control file says. Returns whether that is usable; it is then in pg_of(ctx)->control.
 * Also for openGauss. */
bool pg_probe_control(struct driver_ctx *ctx, struct dbd_report *ret);

/* The same, and the end of the WAL. A long scan continues with the next call. */
void pg_probe_stopped(struct driver_ctx *ctx, const struct pg_role *role, struct dbd_report *ret);

#endif
