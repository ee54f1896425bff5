#include "store/shim/schema_check.h"

#include "store/shim/interrupt.h"

#include <string.h>

#define QUERY INTERRUPT_GUEST "PRAGMA schema_version"

int schema_check(sqlite3 *db, uint32_t version, sqlite3_stmt **ret_pin)
{
	sqlite3_stmt *query;
	int rc;

	*ret_pin = NULL;
	if (version == SCHEMA_ANY)
		return SQLITE_OK;
	query = sqlite3_next_stmt(db, NULL);
	while (query != NULL && (sqlite3_sql(query) == NULL || strcmp(sqlite3_sql(query), QUERY) != 0))
		query = sqlite3_next_stmt(db, query);
	if (query == NULL) {
		rc = sqlite3_prepare_v3(db, QUERY, -1, SQLITE_PREPARE_PERSISTENT, &query, NULL);
		if (rc != SQLITE_OK)
			return rc;
	}
	*ret_pin = query;
	rc = sqlite3_step(query);
	if (rc != SQLITE_ROW)
		return rc;
	return (uint32_t)sqlite3_column_int(query, 0) + 1 == version ? SQLITE_OK : SQLITE_SCHEMA;
}
