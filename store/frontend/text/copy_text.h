/* The lines of a COPY: text and csv. Pure: bytes to fields and back. */
#ifndef STORE_FRONTEND_COPY_TEXT_H
#define STORE_FRONTEND_COPY_TEXT_H

#include "core/base/str.h"
#include "store/frontend/text/copy_spec.h"

#include <stdbool.h>
#include <stddef.h>

/* How far the next line has been looked at; zero-initialised at the beginning of each. */
struct copy_scan {
	size_t at;
	bool is_quoted, is_escaped;
};

/* Bytes of the first line of data[len], with its end (LF, CR or CR LF), which begins at scan->at. 0: it is not complete yet
 * (call again with more). */
size_t copy_scan_line(struct copy_scan *scan, const struct copy_format *f, const char *data, size_t len);

/* "\." alone: nothing follows. */
bool copy_is_end(const char *line, size_t len);

struct copy_field {
	char *data;
	size_t len;
	bool is_quoted, is_null; /* is_null: it is the NULL string, unquoted */
};

/* Split line[len] (without its end; changed in place). Returns how many fields there are, of which the first max are in fields;
 * 0 with e: a quoted field does not end, or the end marker is inside the line. */
size_t copy_split(const struct copy_format *f, char *line, size_t len, struct copy_field *fields, size_t max, struct sqlerr *e);

/* One field; data NULL: SQL's NULL. is_only: the line has no other. */
void copy_put_field(struct buf *out, const struct copy_format *f, const char *data, size_t len, bool is_forced, bool is_only);

#endif
