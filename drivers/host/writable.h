/* Whether the directories of a database take new data. */
#ifndef DRIVERS_HOST_WRITABLE_H
#define DRIVERS_HOST_WRITABLE_H

#include "core/base/err.h"

/* Try a write in data_dir, and in those of its subdirectories that match a glob pattern (braces allowed; NULL: none). That
 * finds whatever the kernel refuses: no space or inodes, a quota, permissions, a read-only mount. */
int writable_check(const char *data_dir, const char *pattern, struct err *e) MUST_USE;

#endif
