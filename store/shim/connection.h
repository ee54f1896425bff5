/* Opens the store's SQLite connections independently of SQLite's process-wide settings, which belong to the application that
 * embeds the store. Any thread. */
#ifndef STORE_CONNECTION_H
#define STORE_CONNECTION_H

#include "core/base/err.h"

#include <sqlite3.h>

/* sqlite3_auto_extension, except that it survives sqlite3_reset_auto_extension. Repeating it does nothing. */
void connection_add_extension(void (*init)(void));

/* sqlite3_open_v2 with those extensions and a private cache. The connection has a mutex unless flags say otherwise. */
int connection_open(const char *name, sqlite3 **ret, int flags, const char *vfs);

/* ERR_INVAL: the store cannot run with SQLite as it is configured now. */
int connection_check(struct err *e) MUST_USE;

#endif
