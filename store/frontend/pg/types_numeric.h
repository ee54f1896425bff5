/* PostgreSQL's binary numeric (digits to the base of 10000) and its text. */
#ifndef STORE_FRONTEND_TYPES_NUMERIC_H
#define STORE_FRONTEND_TYPES_NUMERIC_H

#include "core/base/str.h"

#include <stdbool.h>
#include <stddef.h>

/* Append the binary form (its length word included) of a decimal number, with an exponent or without, of NaN or of an infinity.
 * False, with nothing appended: s[len] is none of these, or more than a numeric holds. */
bool numeric_put_binary(struct buf *out, const char *s, size_t len);

/* Append the text of a binary numeric. False: data[len] is none. */
bool numeric_put_text(struct buf *out, const char *data, size_t len);

#endif
