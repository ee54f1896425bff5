/* Releases commits whose acknowledgement was lost, without ever switching off the wait for replicas. */
#ifndef DRIVERS_MYSQL_ACKNOWLEDGE_H
#define DRIVERS_MYSQL_ACKNOWLEDGE_H

#include "drivers/common/driver.h"
#include "drivers/mysql/call.h"

/* Have the primary take note of what the synchronous replica `node`, reached at `replica`, has in its relay log. */
int acknowledge_again(struct driver_ctx *ctx, const char *node, const struct call_address *replica, struct err *e) MUST_USE;

#endif
