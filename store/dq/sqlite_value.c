#include "store/dq/sqlite_value.h"

void sqlite_value_bind(sqlite3_stmt *stmt, const struct dq_value *params, size_t count)
{
	size_t i;

	for (i = 0; i < count; i++) {
		const struct dq_value *v = &params[i];
		int at = (int)i + 1;

		if (v->type == DQ_INTEGER)
			sqlite3_bind_int64(stmt, at, v->u.i);
		else if (v->type == DQ_FLOAT)
			sqlite3_bind_double(stmt, at, v->u.f);
		else if (v->type == DQ_TEXT)
			sqlite3_bind_text(stmt, at, v->u.s.data, (int)v->u.s.len, SQLITE_STATIC);
		else if (v->type == DQ_BLOB)
			sqlite3_bind_blob(stmt, at, v->u.s.data, (int)v->u.s.len, SQLITE_STATIC);
	}
}

void sqlite_value_read(sqlite3_stmt *stmt, struct dq_value *values, int count)
{
	int i;

	for (i = 0; i < count; i++) {
		int type = sqlite3_column_type(stmt, i); /* SQLite's numbers are dqlite's */

		values[i].type = (enum dq_type)type;
		if (type == SQLITE_INTEGER) {
			values[i].u.i = sqlite3_column_int64(stmt, i);
		} else if (type == SQLITE_FLOAT) {
			values[i].u.f = sqlite3_column_double(stmt, i);
		} else if (type == SQLITE_TEXT || type == SQLITE_BLOB) {
			values[i].u.s.data = sqlite3_column_blob(stmt, i);
			values[i].u.s.len = (size_t)sqlite3_column_bytes(stmt, i);
			if (values[i].u.s.data == NULL)
				values[i].u.s.data = "";
		}
	}
}
