#include "store/shim/row_limit.h"

#include "store/shim/dqlite_hooks.h"
#include "store/shim/interrupt.h"

#include <stddef.h>
#include <stdint.h>

#define TOO_LONG INTERRUPT_GUEST "SELECT zeroblob(2147483647)"

void row_limit_set(sqlite3 *db)
{
	sqlite3_limit(db, SQLITE_LIMIT_LENGTH, ROW_MAX_BYTES);
}

bool row_limit_is_exceeded(sqlite3_stmt *stmt)
{
	int count = sqlite3_column_count(stmt), i;
	int64_t bytes = 0;

	for (i = 0; i < count; i++) {
		int type = sqlite3_column_type(stmt, i);

		if (type == SQLITE_TEXT || type == SQLITE_BLOB)
			bytes += sqlite3_column_bytes(stmt, i);
	}
	return bytes > ROW_MAX_BYTES;
}

/* --- what dqlite is told --- */

/* Interrupted, the statement undoes what it has written. dqlite asks the connection what went wrong last: that must be that
 * something was too long, and SQLite has to say it. */
static int refuse(sqlite3_stmt *stmt)
{
	sqlite3 *db = sqlite3_db_handle(stmt);

	sqlite3_interrupt(db);
	(void)sqlite3_step(stmt);
	(void)sqlite3_exec(db, TOO_LONG, NULL, NULL, NULL);
	return SQLITE_TOOBIG;
}

int hook_sqlite3_step(sqlite3_stmt *stmt)
{
	int rc = sqlite3_step(stmt);

	if (rc != SQLITE_ROW || !row_limit_is_exceeded(stmt))
		return rc;
	return refuse(stmt);
}
