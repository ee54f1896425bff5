/* Values for columns that the sqlite dialect has declared or filled (docs/sql-types.md). */
#ifndef STORE_FRONTEND_FIT_H
#define STORE_FRONTEND_FIT_H

#include "store/frontend/value/value.h"

/* Give a value that SQLite has stored the canonical form of the type. Errors: those of value_cast(), and 22000 if it would lose
 * information. */
[[nodiscard]] int fit_value(struct value *v, struct sqltype type, struct sqlerr *e);

/* A column of this type and declaration has numeric affinity, so SQLite turns a JSON document such as 1.0 into a number. */
[[nodiscard]] bool fit_converts_documents(uint32_t oid, const char *decltype);

/* The document reads the same from such a column. Errors: 0A000. */
[[nodiscard]] int fit_check_document(const char *document, const char *column, struct sqlerr *e);

#endif
