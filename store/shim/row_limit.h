/* How long a value, and a row of a result, may be. dqlite builds the message of a row in memory, whatever its length, so one
 * SELECT of a reader could take all that a node has. SQLite bounds each value (SQLITE_LIMIT_LENGTH); the sum of a row's values
 * is looked at where dqlite gets its rows. */
#ifndef STORE_ROW_LIMIT_H
#define STORE_ROW_LIMIT_H

#include <sqlite3.h>
#include <stdbool.h>

#define ROW_MAX_BYTES (64 << 20)

/* For each connection on which clients' statements run. */
void row_limit_set(sqlite3 *db);

/* Is the current row too long? */
bool row_limit_is_exceeded(sqlite3_stmt *stmt);

#endif
