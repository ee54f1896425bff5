/* Limits on what a client's statement may write and return (docs/adr/0040). They apply to a connection of dqlite from its first
 * marked statement on (interrupt.h), so migrations and restores are exempt. A refusal is SQLITE_TOOBIG, and its message names
 * the limit. */
#ifndef STORE_SIZE_LIMIT_H
#define STORE_SIZE_LIMIT_H

#include <sqlite3.h>
#include <stddef.h>
#include <stdint.h>

#define SIZE_LIMIT_TRANSACTION_MB 64
#define SIZE_LIMIT_DATABASE_MB    512
#define SIZE_LIMIT_TEMPORARY_MB   512
#define SIZE_LIMIT_RESULT_MB      1024

/* For dqlite's VFS, before it is registered. */
void size_limit_wrap_vfs(sqlite3_vfs *vfs);

/* How much a commit has written so far, if that has passed another megabyte since the last call; else 0. Any thread. */
size_t size_limit_take_commit_bytes(void);

/* The page cache of the last exempt transaction on config, which has all pages that a restore has changed. Any thread. */
int64_t size_limit_exempt_bytes(void);

#endif
