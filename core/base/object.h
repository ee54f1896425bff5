/* Finding things in JSON that another program sent. */
#ifndef BASE_OBJECT_H
#define BASE_OBJECT_H

#include "core/base/err.h"

#include <jansson.h>

/* The object of an array whose member `key` is `name`; NULL: there is none, or no array or name. Borrowed. */
const json_t *object_find(const json_t *array, const char *key, const char *name);
/* A text member; "" when it is missing or no text. Borrowed. */
const char *object_text(const json_t *o, const char *key);
/* An integer member; 0 when it is missing or no integer. */
json_int_t object_number(const json_t *o, const char *key);
/* Copies a text member. ERR_INVAL: it is missing, no text or too long. */
int object_copy(const json_t *o, const char *key, char *dst, size_t cap, struct err *e) MUST_USE;

#endif
