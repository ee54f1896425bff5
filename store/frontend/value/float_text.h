/* Floating-point numbers as PostgreSQL writes them. */
#ifndef STORE_FRONTEND_FLOAT_TEXT_H
#define STORE_FRONTEND_FLOAT_TEXT_H

#include "core/base/str.h"

/* Append the shortest digits that read back as f, which is not NaN. is_single: it is a real. */
void float_text_put(struct buf *out, double f, bool is_single);

/* Append f rounded to the digits that its type always keeps: 15, or 6 for a real. */
void float_text_put_rounded(struct buf *out, double f, bool is_single);

#endif
