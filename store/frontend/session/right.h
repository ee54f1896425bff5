/* What a session may do with the database that it is connected to. */
#ifndef STORE_FRONTEND_RIGHT_H
#define STORE_FRONTEND_RIGHT_H

#include "core/base/err.h"
#include "store/frontend/pg/sqlstate.h"

struct session;
struct statement;

/* ERR_SQL: 42501 says what is missing and who can grant it, 25006 that nobody can. st is one that SQLite runs. */
int right_check(const struct session *s, const struct statement *st, struct sqlerr *e) MUST_USE;

/* May the session read the rows of this table or view now? Ask again for each delivery: a privilege can be revoked. */
[[nodiscard]] bool right_may_read(const struct session *s, const char *table);

#endif
