/* A set of names as flat text, easy to copy and to send: each ends with a NUL, an empty one ends the set. NULL is an empty set.
 * Compared without case, as SQLite compares names. */
#ifndef STORE_NAMES_H
#define STORE_NAMES_H

#include "core/base/str.h"

#include <stdbool.h>
#include <stddef.h>

/* for (name = names_first(set); name != NULL; name = names_next(name)) */
const char *names_first(const char *set);
const char *names_next(const char *name);

bool names_have(const char *set, const char *name);
size_t names_size(const char *set); /* in bytes, its end included; 0 for NULL */

/* b->data is the set (buf ends its text with a NUL). What is there already is not added. */
void names_add(struct buf *b, const char *name);
void names_add_all(struct buf *b, const char *set);

#endif
