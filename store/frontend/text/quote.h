/* Names and texts, written so that SQL reads them as they are. */
#ifndef STORE_FRONTEND_QUOTE_H
#define STORE_FRONTEND_QUOTE_H

#include "core/base/str.h"

void quote_name(struct buf *out, const char *name); /* "name" */
void quote_text(struct buf *out, const char *text); /* 'text' */

/* By the rule of PostgreSQL's quote_ident(). */
[[nodiscard]] bool quote_is_needed(const char *name);
void quote_if_needed(struct buf *out, const char *name);

#endif
