/* Opens the store's SQLite connections independently of SQLite's process-wide settings, which belong to the application that
 * embeds the store. Any thread. */
#ifndef STORE_CONNECTION_H
#define STORE_CONNECTION_H

#include "core/base/err.h"

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>

/* sqlite3_auto_extension, except that it survives sqlite3_reset_auto_extension. Repeating it does nothing. */
void connection_add_extension(void (*init)(void));

/* sqlite3_open_v2 with those extensions and a private cache. The connection has a mutex unless flags say otherwise. */
int connection_open(const char *name, sqlite3 **ret, int flags, const char *vfs);

/* Whether sqlite3_hard_heap_limit64 leaves room to commit so many bytes. dqlite keeps its databases on SQLite's heap, and
 * aborts if an allocation fails after the commit. */
bool connection_has_heap(size_t commit_bytes);
#define CONNECTION_HEAP_TEXT "the store needs more memory than sqlite3_hard_heap_limit64 allows: raise that limit"

#endif
