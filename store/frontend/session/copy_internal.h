/* What copy.c (the statement, its columns, TO) and copy_from.c share. */
#ifndef STORE_FRONTEND_COPY_INTERNAL_H
#define STORE_FRONTEND_COPY_INTERNAL_H

#include "store/dq/dq.h"
#include "store/frontend/statement/statement.h"
#include "store/frontend/text/copy_spec.h"
#include "store/frontend/text/copy_text.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct session;

struct copy {
	struct copy_spec spec;
	struct shadow_column *columns; /* of the table or query */
	size_t column_count;
	struct buf cell;

	/* FROM */
	bool is_reading, is_last, has_ended; /* is_last: CopyDone came; has_ended: "\." or the last line */
	struct buf in;                       /* in_at..len: not yet taken */
	size_t in_at;
	struct copy_scan scan;
	uint64_t line;
	uint64_t row_count;
	struct copy_field *fields;
	/* The rows of the next INSERT. */
	struct dq_value *values; /* texts and blobs are offsets into bytes until the INSERT runs */
	uint64_t *lines;         /* where each row came from */
	struct buf bytes;
	size_t rows, rows_max;
	struct statement insert; /* of insert_rows rows; its info is borrowed */
	size_t insert_rows;
	bool owns_tx;
	struct sqlerr why; /* the INSERT failed: its rows are tried one by one */
	size_t tried;
};

void copy_put_response(struct buf *out, char type, size_t column_count);
void copy_finish(struct session *s, const char *tag, const struct sqlerr *e);
void copy_from_start(struct session *s); /* its columns are known */
void copy_from_free(struct copy *c);

#endif
