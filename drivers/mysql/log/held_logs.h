/* The server purges binary logs by age, by size or on command, whether they are in the backup repository or not. A second name,
 * a hard link beside each file, keeps those that are still needed. */
#ifndef DRIVERS_MYSQL_LOG_HELD_LOGS_H
#define DRIVERS_MYSQL_LOG_HELD_LOGS_H

#include "core/base/str.h"
#include "drivers/common/driver.h"

#include <dirent.h>

/* As hold_logs and release_logs in struct backup_steps. */
[[nodiscard]] int held_logs_keep(struct driver_ctx *ctx, const char *position, uint64_t *ret_bytes, struct err *e);
[[nodiscard]] int held_logs_release(struct driver_ctx *ctx, struct err *e);

/* Like binlog_list, but the kept files that the server has purged come first, and take *ret_purged bytes of ret. */
[[nodiscard]] int held_logs_list(const struct driver_ctx *ctx, struct buf *ret, size_t *ret_purged, struct err *e);

/* The same files without the server's help, whichever of them are left. log_bin: their path without the number. */
[[nodiscard]] int held_logs_find(const struct driver_ctx *ctx, const char *log_bin, struct buf *ret, struct err *e);

uint64_t held_logs_number(const char *path);

/* Remove the last path from such a list. It is valid until the list grows. */
const char *held_logs_pop(struct buf *paths);

/* The entries of a directory, ordered by their number, whichever name they have. */
struct held_logs_listing {
	struct dirent **entries;
	int count;
};

/* *ret must be zero-initialized. */
[[nodiscard]] int held_logs_scan(const char *dir, struct held_logs_listing *ret, struct err *e);
void held_logs_listing_done(struct held_logs_listing *l);

#endif
