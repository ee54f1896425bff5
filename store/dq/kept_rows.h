/* The rows of a statement that SQLite runs in this process, kept until somebody is told of them. Zero-initialised is empty. */
#ifndef STORE_KEPT_ROWS_H
#define STORE_KEPT_ROWS_H

#include "core/base/str.h"
#include "store/dq/dq.h"

#include <sqlite3.h>

struct kept_rows {
	struct buf bytes;        /* column names, texts and blobs, each with a NUL behind it */
	struct dq_value *values; /* what texts and blobs point to is an offset into bytes until kept_rows_show */
	const char **columns;    /* likewise */
	size_t column_count, row_count, value_cap;
};

/* Names and number of the columns; before the first row. They may change with the first step of a prepared statement. */
void kept_rows_begin(struct kept_rows *k, sqlite3_stmt *stmt);

void kept_rows_add(struct kept_rows *k, sqlite3_stmt *stmt); /* its current row */
size_t kept_rows_size(const struct kept_rows *k);            /* bytes of memory */

/* Once; then nothing can be added. The whole result, borrowed from k. */
void kept_rows_show(struct kept_rows *k, struct dq_result *ret);

void kept_rows_done(struct kept_rows *k);

/* Returned: the values and their bytes in one piece of memory, of kept_values_size bytes. */
struct dq_value *kept_values_copy(const struct dq_value *from, size_t count);
size_t kept_values_size(const struct dq_value *values, size_t count);

#endif
