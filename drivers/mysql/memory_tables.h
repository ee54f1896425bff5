/* A restart empties MariaDB's MEMORY tables, and the server logs a TRUNCATE when each is first opened. On a replica any reader,
 * such as a backup, would cause an errant transaction that way. Failures are logged only: errant.h deals with what follows. */
#ifndef DRIVERS_MYSQL_MEMORY_TABLES_H
#define DRIVERS_MYSQL_MEMORY_TABLES_H

#include "drivers/common/driver.h"

/* Before every start of the server. */
int memory_tables_reset(const struct driver_ctx *ctx, struct err *e) MUST_USE;

/* Before the server replicates: open the tables without logging. Only the first call after a start does anything. */
void memory_tables_open(struct driver_ctx *ctx);

/* During a promotion, before commits wait: log the TRUNCATE that was suppressed, for the tables that are still empty. */
void memory_tables_truncate(struct driver_ctx *ctx);

#endif
