/* Parameters: what a client sends, by its type and format, as values for dqlite. */
#ifndef STORE_FRONTEND_PARAM_H
#define STORE_FRONTEND_PARAM_H

#include "store/frontend/pg/types.h"

/* Errors: 22021. */
[[nodiscard]] int type_check_utf8(const char *text, size_t len, struct sqlerr *e);

/* A client's parameter as a value for dqlite. format 0: text, 1: binary. data is NULL for SQL's NULL. The value points into
 * data or scratch (what had to be decoded is appended there; it may move later values of the same scratch, so give each
 * parameter its own). Errors: 22P02, 22P03, 22003, 22021, 0A000. */
[[nodiscard]] int type_decode_param(uint32_t oid, int format, const char *data, size_t len, struct buf *scratch,
                                    struct dq_value *ret, struct sqlerr *e);

/* The same for a text parameter whose type is only inferred from the column that it meets: SQLite's columns take anything, so a
 * text that is no number (no bool, no bytes) stays one. */
[[nodiscard]] int type_decode_inferred(uint32_t oid, const char *data, size_t len, struct buf *scratch, struct dq_value *ret,
                                       struct sqlerr *e);

/* The array of the type oid as a JSON list, its dimensions forgotten, as ANY does. format 0: text, 1: binary. A text that is a
 * JSON list already stays one. *ret points into scratch or data. Errors: those of type_decode_param, 22P02, 22P03. */
[[nodiscard]] int array_decode_param(uint32_t oid, int format, const char *data, size_t len, struct buf *scratch,
                                     struct dq_value *ret, struct sqlerr *e);

#endif
