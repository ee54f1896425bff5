/* Some statements are logged with a reference to the current user, and the event names that user as its invoker. A replica
 * resolves the reference, but mysqlbinlog drops the invoker: the statement would then apply to the account that replays it, and
 * an altered scheduled event would gain that account's privileges. */
#ifndef DRIVERS_MYSQL_INVOKER_H
#define DRIVERS_MYSQL_INVOKER_H

#include <stdbool.h>
#include <stdio.h>

/* Writes a query event to out, with the invoker spelled out in its statement. */
void invoker_write_query(const unsigned char *event, size_t size, bool is_mariadb, FILE *out);

#endif
