/* Types of result columns that are expressions: SQLite declares none for them, so count(*) would come back as text. */
#ifndef STORE_FRONTEND_COLUMNS_H
#define STORE_FRONTEND_COLUMNS_H

#include "store/frontend/shadow/shadow.h"
#include "store/frontend/statement/scope.h"

#include <stddef.h>
#include <stdint.h>

/* For the columns of info (of the statement sql[len]) that are expressions, and for all of a UNION, whose parts can differ.
 * What cannot be told stays text. */
void columns_guess(struct shadow *sh, const char *sql, size_t len, struct shadow_info *info);

/* The same within a statement: depth is how many more levels of subselects are looked into. */
void columns_guess_deep(struct shadow *sh, const char *sql, size_t len, struct shadow_info *info, unsigned depth);

/* The type of a scalar subselect; 0: it cannot be told. */
uint32_t columns_first(struct scope *sc, const char *from, const char *to);

#endif
