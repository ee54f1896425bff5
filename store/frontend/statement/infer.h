/* Types of parameters where neither the client nor a cast tells them: that of the column (or the expression) that a parameter
 * is compared with, is stored in, or calculates with. Clients encode by what they are told here. */
#ifndef STORE_FRONTEND_INFER_H
#define STORE_FRONTEND_INFER_H

#include "store/frontend/shadow/shadow.h"
#include "store/frontend/statement/expr.h"

#include <stddef.h>
#include <stdint.h>

/* oids[i] of TOKEN_MAX_PARAMS becomes the type of ?<i+1> in a statement that the shadow has prepared; 0: it cannot be told,
 * text. */
void infer_params(struct shadow *sh, const char *sql, size_t len, uint32_t *oids);

/* The same for a part of the statement that x reads. x itself does not move. */
void infer_range(const struct expr *x, const char *from, const char *to);

#endif
