/* Values between SQLite's statements and dqlite's results: their types have the same numbers. */
#ifndef STORE_SQLITE_VALUE_H
#define STORE_SQLITE_VALUE_H

#include "store/dq/dq.h"

#include <sqlite3.h>

/* params are borrowed until the statement has run. */
void sqlite_value_bind(sqlite3_stmt *stmt, const struct dq_value *params, size_t count);

/* The current row; texts and blobs are borrowed until the next step. */
void sqlite_value_read(sqlite3_stmt *stmt, struct dq_value *values, int count);

#endif
