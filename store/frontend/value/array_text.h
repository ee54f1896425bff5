/* One-dimensional arrays in PostgreSQL's notation: {1,NULL,"a b"}. An element is its type's output text, in UTC. */
#ifndef STORE_FRONTEND_ARRAY_TEXT_H
#define STORE_FRONTEND_ARRAY_TEXT_H

#include "store/frontend/value/value.h"

struct array_items {
	char **items; /* NULL: SQL's NULL */
	size_t count;
	char *text, *text_end; /* holds all items */
	int lower;             /* the first subscript: 1, or 0 for the catalog's vectors, which are written "1 2" */
};

/* End *ret with array_items_done, whatever is returned. Errors: 22P02, and 0A000 for more dimensions.
 * These functions and array_append() also stop when the budget is spent. */
[[nodiscard]] int array_split(const char *s, struct array_items *ret, struct sqlerr *e);
/* The elements of any number of dimensions, as ANY sees them. */
[[nodiscard]] int array_flatten(const char *text, struct array_items *ret, struct sqlerr *e);
void array_items_done(struct array_items *a);

/* The number of elements, if array_append() would write them as exactly this text. Otherwise 0. */
size_t array_count_canonical(const char *text);

/* Append an element (NULL: SQL's NULL) to an array that starts as an empty buffer. array_finish() takes the buffer. */
void array_append(struct buf *array, const char *item);
void array_finish(struct buf *array, struct value *ret);

#endif
