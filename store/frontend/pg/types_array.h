/* Arrays: PostgreSQL's lists of values. SQLite has none, but reads JSON, so "x = ANY($1)" asks for the members of a JSON list
 * (dialect.c), and the client's array becomes one here. */
#ifndef STORE_FRONTEND_TYPES_ARRAY_H
#define STORE_FRONTEND_TYPES_ARRAY_H

#include "core/base/str.h"
#include "store/dq/dq.h"
#include "store/frontend/pg/sqlstate.h"

#include <stddef.h>
#include <stdint.h>

uint32_t array_of(uint32_t element);  /* int8 -> int8[]; what has no arrays here: text[] */
uint32_t array_element(uint32_t oid); /* int8[] -> int8; 0: no array */

/* The array of the type oid as a JSON list, its dimensions forgotten, as ANY does. format 0: text, 1: binary. A text that is a
 * JSON list already stays one. *ret points into scratch or data. Errors: those of type_decode_param, 22P02, 22P03. */
int array_decode_param(uint32_t oid, int format, const char *data, size_t len, struct buf *scratch, struct dq_value *ret,
                       struct sqlerr *e) MUST_USE;

#endif
