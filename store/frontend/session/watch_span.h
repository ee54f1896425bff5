/* A stretch of one table's history, encoded as the notifications that its watchers get. Pure. */
#ifndef STORE_FRONTEND_WATCH_SPAN_H
#define STORE_FRONTEND_WATCH_SPAN_H

#include "core/base/str.h"
#include "store/dq/dq.h"

#include <stdint.h>

#define WATCH_WHOLE INT64_MAX /* the ordinal of a place behind a whole commit */

/* Behind one change. */
struct watch_place {
	int64_t revision, ordinal;
};
[[nodiscard]] int watch_place_compare(struct watch_place a, struct watch_place b);

/* Zero-initialized is empty: it has no place at all. */
struct watch_span {
	struct buf messages;
	struct watch_item {
		struct watch_place place;
		size_t end; /* of its message */
	} *items;           /* the first is where it begins, and has no message */
	size_t count, capacity;
};
void watch_span_done(struct watch_span *s);

[[nodiscard]] struct watch_place watch_span_end(const struct watch_span *s); /* it is not empty */

/* The query for the rows of a span. Its parameters are the revision and the ordinal at which that begins. */
#define WATCH_SPAN_ROWS 500
void watch_span_put_query(struct buf *sql, const char *table);

/* Adds a row of that query. False: the history has a gap behind `from`. */
[[nodiscard]] bool watch_span_add_row(struct watch_span *s, const char *table, struct watch_place from,
                                      const struct dq_value *row);

void watch_span_append(struct watch_span *s, const struct watch_span *next); /* next begins at the end of s */
void watch_span_forget(struct watch_span *s, size_t index);                  /* it begins at this item from now on */

/* The item at exactly this place. */
[[nodiscard]] bool watch_span_find(const struct watch_span *s, struct watch_place place, size_t *ret_index);

/* Appends the messages behind an item until they reach max_bytes, and returns the index of the last one. */
[[nodiscard]] size_t watch_span_copy(const struct watch_span *s, size_t index, size_t max_bytes, struct buf *out);

/* The payload that ends a watch. */
void watch_put_reread(struct buf *payload, const char *table);

#endif
