/* SQLite takes a word in double quotes for a string if no column has that name. A misspelt column must not become one. */
#ifndef STORE_FRONTEND_QUOTED_NAMES_H
#define STORE_FRONTEND_QUOTED_NAMES_H

#include "store/frontend/shadow/shadow.h"

/* sql[len] is a valid statement. 42703, with its position: a quoted word that is compared with a constant or a parameter, or
 * is a whole condition, names no column. 42883: it calls a function that is reserved for translated statements. */
[[nodiscard]] int quoted_names_check(struct shadow *sh, const char *sql, size_t len, bool *ret_has_strings, struct sqlerr *e);

/* SQLite takes one of its quoted words for a string. */
bool quoted_names_have_strings(struct shadow *sh, const char *sql, size_t len);

/* Only the check for reserved functions, for an import: its CREATE statements may have those that a schema can call. */
[[nodiscard]] int quoted_names_check_reserved(const char *sql, size_t len, struct sqlerr *e);

#endif
