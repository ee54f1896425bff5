/* A restart empties MEMORY tables, and the server logs a TRUNCATE when each is first opened. On a replica any reader, such as a
 * backup, would cause an errant transaction that way. Failures are only logged: errant.h deals with what follows. */
#ifndef DRIVERS_MYSQL_MEMORY_TABLES_H
#define DRIVERS_MYSQL_MEMORY_TABLES_H

#include "drivers/common/driver.h"

/* As a part of the server's start, before anything is applied: suppress that TRUNCATE. */
void memory_tables_open(struct driver_ctx *ctx);

/* During a promotion, before commits wait: log the TRUNCATE that was suppressed, for the tables that are still empty. */
void memory_tables_truncate(struct driver_ctx *ctx);

#endif
