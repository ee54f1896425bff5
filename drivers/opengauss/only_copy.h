/* An incremental build deletes the tables' files that the primary lacks, and the primary cannot be asked which those are. So
 * all of them are held during the build: by a hard link, or on another file system by an open descriptor. */
#ifndef DRIVERS_OPENGAUSS_ONLY_COPY_H
#define DRIVERS_OPENGAUSS_ONLY_COPY_H

#include "drivers/common/driver.h"

/* Call og_only_copy_release afterwards, also after a failure. */
int og_only_copy_hold(const struct driver_ctx *ctx, struct err *e) MUST_USE;

/* Sets aside the held files that are gone from the data directory. Also completes the work of an interrupted build. */
int og_only_copy_release(const struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e) MUST_USE;

#endif
