/* What a prepared statement's text means for the privileges on tables. */
#ifndef STORE_FRONTEND_PRIVILEGES_H
#define STORE_FRONTEND_PRIVILEGES_H

#include "store/frontend/statement/statement.h"

/* sql up to end is the client's text of st. A new table loses the grants in its definition, which was copied from another one
 * or from an export. The library's statements on client_commit are marked. */
void privileges_read(const char *sql, const char *end, struct statement *st);

#endif
