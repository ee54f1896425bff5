/* Pieces of clients' catalog queries that the translator lacks, said again in PostgreSQL's SQL that it has. */
#ifndef STORE_FRONTEND_IDIOM_H
#define STORE_FRONTEND_IDIOM_H

#include "core/base/str.h"

#include <stddef.h>

/* Append the first statement of sql[len] with its idioms replaced. Returns the bytes that it took, its ';' included. 0: it has
 * no idiom, and nothing was appended. */
[[nodiscard]] size_t idiom_replace(const char *sql, size_t len, struct buf *out);

#endif
