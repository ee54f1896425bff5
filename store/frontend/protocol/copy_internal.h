/* What copy.c (the statement, its columns, TO), copy_from.c and copy_read.c share. */
#ifndef STORE_FRONTEND_COPY_INTERNAL_H
#define STORE_FRONTEND_COPY_INTERNAL_H

#include "store/dq/dq.h"
#include "store/frontend/pg/enum_type.h"
#include "store/frontend/statement/statement.h"
#include "store/frontend/text/copy_spec.h"
#include "store/frontend/text/copy_text.h"
#include "store/frontend/value/value.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct session;

struct copy {
	struct copy_spec spec;
	struct shadow_column *columns; /* of the table or query */
	size_t column_count;
	struct buf cell;
	size_t preamble_bytes; /* of TO: the messages before the first row */

	/* FROM */
	bool is_reading, is_last, has_ended; /* is_last: CopyDone came; has_ended: the end marker did */
	struct buf in;                       /* in_at..len: not yet taken */
	size_t in_at;
	struct copy_scan scan;
	char line_end[3];   /* of the first line */
	bool has_signature; /* the header of the binary format has been read */
	uint64_t line;
	uint64_t row_count;
	bool keeps_timestamps; /* as they are written: the sqlite dialect, in a database that is not normalized */
	struct copy_field *fields;
	struct sqltype *types; /* that the fields are read as */
	struct buf converting; /* the names of the columns for fit_check_document() */
	struct buf definition; /* of the table, when the types were found */
	json_t *enums;
	struct zone zone;
	struct value value;
	struct buf now_names, now_values; /* ", a, b": the omitted columns whose default is the current time */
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

void copy_put_response(struct buf *out, char type, const struct copy *c);
void copy_finish(struct session *s, const char *tag, const struct sqlerr *e);

/* Runs a query on the shadow with the table's name as ?1. */
int copy_describe_table(struct session *s, const char *query, shadow_row_cb cb, void *arg, struct sqlerr *e) MUST_USE;

void copy_from_start(struct session *s); /* its columns are known */
void copy_from_free(struct copy *c);

/* Takes the next line or tuple out of c->in, and adds it to c->values if it is a row. *ret_has_more false: none is complete. */
int copy_read(struct copy *c, bool *ret_has_more, struct sqlerr *e) MUST_USE;

/* Sets the error's context. column and value may be NULL. */
void copy_set_where(const struct copy *c, uint64_t line, const char *column, const struct copy_field *value, struct sqlerr *e);

#endif
