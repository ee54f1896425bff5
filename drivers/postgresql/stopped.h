/* The probe of a stopped server. */
#ifndef DRIVERS_POSTGRESQL_STOPPED_H
#define DRIVERS_POSTGRESQL_STOPPED_H

#include "drivers/postgresql/pg.h"

/* pg_probe_control, and the end of the WAL. A long scan continues with the next call. */
void pg_probe_stopped(struct driver_ctx *ctx, const struct pg_role *role, struct dbd_report *ret);

#endif
