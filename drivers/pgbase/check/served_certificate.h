/* The certificate that clients get. The file may have been renewed without a reload, and no query shows what is loaded. */
#ifndef DRIVERS_PGBASE_CHECK_SERVED_CERTIFICATE_H
#define DRIVERS_PGBASE_CHECK_SERVED_CERTIFICATE_H

#include "drivers/common/driver.h"

/* See `certificate` in struct driver_inspect. It is the first expiry in the chain that the server sends. */
int pg_read_served_expiry(struct driver_ctx *ctx, int64_t *ret_s, struct err *e);

#endif
