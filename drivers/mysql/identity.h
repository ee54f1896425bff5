/* The identifiers under which a server writes its transactions. */
#ifndef DRIVERS_MYSQL_IDENTITY_H
#define DRIVERS_MYSQL_IDENTITY_H

#include "drivers/common/driver.h"

/* Give the stopped server a new server_id and, on MySQL, a new server_uuid, and write its option file. Call before every
 * start. */
int identity_renew(struct driver_ctx *ctx, struct err *e) MUST_USE;

#endif
