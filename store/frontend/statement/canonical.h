/* Canonical forms in the sqlite dialect: literals and parameters that meet a column of a type that SQLite lacks, comparisons
 * with such a column, and casts that SQLite would get wrong. Everything else stays as it is written, and so do most
 * values until the database is normalized (docs/sql-types.md). What a trigger assigns in a table of the postgresql dialect is
 * converted too. */
#ifndef STORE_FRONTEND_CANONICAL_H
#define STORE_FRONTEND_CANONICAL_H

#include "store/frontend/statement/statement.h"

/* st has been prepared from sql[len], which still has all its parameter numbers. Its text may be replaced; its columns keep
 * their names and types. */
[[nodiscard]] int canonical_apply(struct shadow *sh, const char *sql, size_t len, bool is_month_first, struct statement *st,
                                  struct sqlerr *e);

#endif
