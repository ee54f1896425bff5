/* A row of the preupdate hook as a JSON object. Inside the history.
 *
 * Values look as clients see them. A letter for each tells how SQLite stores it:
 *   n  null         i  an integer, or true or false      t  a string
 *   r  a number, or "Infinity" or "-Infinity"            f  a number that stands for the nearest float of 32 bits
 *   b  a blob, as "\\x" and hexadecimal digits           x  the same for text that has a NUL or is not UTF-8 */
#ifndef STORE_HISTORY_ROW_H
#define STORE_HISTORY_ROW_H

#include "core/base/str.h"

#include <sqlite3.h>

typedef bool history_float4_test(const char *definition, const char *column);

struct history_layout;

/* Reads the table's columns. *ret: returned, free with history_layout_free. */
[[nodiscard]] int history_layout_new(sqlite3 *db, const char *table, history_float4_test *is_float4,
                                     struct history_layout **ret);
void history_layout_free(struct history_layout *l);

/* Appends the old or the new row. SQLITE_TOOBIG: json would exceed max_bytes. */
[[nodiscard]] int history_row_put(struct history_layout *l, bool is_new, size_t max_bytes, struct buf *json, struct buf *types);

/* Appends a JSON string. Bytes that are not UTF-8 become "?". */
void history_put_string(struct buf *json, const char *text);

#endif
