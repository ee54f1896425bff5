/* Opens SQLite connections with the store's versions of SQLite's functions. Any thread. */
#ifndef STORE_CONNECTION_H
#define STORE_CONNECTION_H

#include "core/base/try.h"

#include <sqlite3.h>

int connection_open(const char *name, sqlite3 **ret, int flags, const char *vfs); /* like sqlite3_open_v2 */

DEFINE_RELEASE(sqlite3_stmt *, sqlite3_finalize)
DEFINE_RELEASE(char *, sqlite3_free)

/* Commits the open transaction if that is wanted and the budget is not spent (budget.h), and else rolls it back. True: it has
 * been committed. */
[[nodiscard]] bool connection_end_transaction(sqlite3 *db, bool wants_commit);

#endif
