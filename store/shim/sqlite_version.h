/* The oldest supported SQLite. The shared library that is loaded can be older than the one that the build checked. */
#ifndef STORE_SQLITE_VERSION_H
#define STORE_SQLITE_VERSION_H

#include "core/base/err.h"

/* ERR_INVAL if the loaded library is too old; the message names both versions. */
int sqlite_version_check(struct err *e) MUST_USE;

#endif
