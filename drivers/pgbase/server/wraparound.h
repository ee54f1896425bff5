/* PostgreSQL's transaction and multixact IDs have 32 bits, and run out unless VACUUM freezes old rows. */
#ifndef DRIVERS_PGBASE_SERVER_WRAPAROUND_H
#define DRIVERS_PGBASE_SERVER_WRAPAROUND_H

#include "drivers/common/driver.h"

/* On a primary: fill in xid_age and the finding, and write_error if no IDs are left. Taking an ID would write WAL, so
 * this applies the server's limits instead. Ages that give no cause for alarm are read once after each pg_wraparound_keep. */
void pg_wraparound_observe(struct driver_ctx *ctx, struct observed_service *ret);

/* Maintenance, every few seconds and first of all on a new server: drop the slots of absent replicas whose last feedback keeps
 * VACUUM from freezing. */
[[nodiscard]] int pg_wraparound_keep(struct driver_ctx *ctx, struct err *e);

#endif
