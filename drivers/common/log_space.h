/* How much log a server may keep for a replica or a backup repository that is away. The database matters more than either. */
#ifndef DRIVERS_LOG_SPACE_H
#define DRIVERS_LOG_SPACE_H

#include "drivers/common/driver.h"

/* Half of the space that would be free without held_bytes. dir: of the log, absolute or relative to the data directory; NULL:
 * the data directory. UINT64_MAX if the free space is unknown. */
uint64_t log_space_limit(const struct driver_ctx *ctx, const char *dir, uint64_t held_bytes);

#endif
