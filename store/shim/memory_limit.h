/* A limit on the memory that one step of a statement allocates. SQLite's own heap limit is for the whole process: it would
 * count the databases, and fail dqlite while it applies a commit. */
#ifndef STORE_MEMORY_LIMIT_H
#define STORE_MEMORY_LIMIT_H

#include <stdbool.h>

extern const char memory_limit_text[]; /* the message for the client */

/* Replaces SQLite's allocator, before the first use of SQLite. Not for the library: the allocator is the application's there,
 * and the other two functions have no effect. */
void memory_limit_install(void);

/* Between these two, SQLite's allocations on this thread fail beyond the limit. True: one did.
 * Large reads also share one limit. */
void memory_limit_begin(bool is_read);
bool memory_limit_end(void);

#endif
