/* Which statements can become one: `INSERT INTO t [(a, b)] VALUES (?, ?) [ON CONFLICT ...]` with nothing but parameters in the
 * one row, and none behind it. Rows are inserted one after the other, so many rows do what many statements would do; only
 * foreign keys are looked at when all are there, so two clients' rows may refer to each other. Pure. Inside writer. */
#ifndef STORE_WRITER_MERGE_H
#define STORE_WRITER_MERGE_H

#include "core/base/str.h"

#include <stdbool.h>
#include <stddef.h>

struct merge {
	size_t row_at, row_end; /* the parentheses around the parameters, both included */
	size_t param_count;
};

bool merge_find(const char *sql, struct merge *ret);

/* The same statement with this many rows. */
void merge_put(struct buf *b, const char *sql, const struct merge *m, size_t row_count);

#endif
