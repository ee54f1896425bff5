/* What the store of a new cluster begins with. Restored and embedded stores never pass through here. */
#ifndef STORE_ADMIN_NEW_STORE_H
#define STORE_ADMIN_NEW_STORE_H

#include "core/base/err.h"

#include <stdint.h>

/* Writes the schema and the settings into the store that node_init_begin left in dir. No client reaches it there, and a crash
 * discards it, so the cluster never exists without its settings. Blocks: for a worker thread. */
[[nodiscard]] int new_store_fill(uint64_t id, const char *address, const char *dir, const char *dialect, struct err *e);

#endif
