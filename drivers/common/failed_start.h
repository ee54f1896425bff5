/* Why a server exited during startup. */
#ifndef DRIVERS_FAILED_START_H
#define DRIVERS_FAILED_START_H

#include "core/base/str.h"
#include "drivers/common/driver.h"

/* Call before the server is started: what its log has so far belongs to earlier runs. */
void failed_start_mark(const char *log_path);

/* Append what the server has logged since the mark. */
void failed_start_read(struct buf *out);

/* The first error in a server's output; those after it are consequences. Borrowed from text; NULL: none was recognized. */
const char *failed_start_cause(const char *text);

/* The error of a start whose log is text, with the cause and the log's path. ERR_CONFIG if another program has the port or
 * the disk is full, else ERR_IO. */
int failed_start_describe(const struct driver_ctx *ctx, const struct buf *text, const char *log_path, struct err *e);

/* The same for the log since the mark. */
int failed_start_explain(const struct driver_ctx *ctx, struct err *e);

#endif
