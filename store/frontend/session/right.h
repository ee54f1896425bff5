/* What a session may do with the database that it is connected to, and with its tables. */
#ifndef STORE_FRONTEND_RIGHT_H
#define STORE_FRONTEND_RIGHT_H

#include "core/base/err.h"
#include "store/frontend/pg/sqlstate.h"

struct session;
struct statement;

/* ERR_SQL: 42501 says what is missing and who can grant it, 25006 that nobody can. st is one that SQLite runs. */
int right_check(const struct session *s, const struct statement *st, struct sqlerr *e) MUST_USE;

/* st has been refused, but perhaps only because this node has not yet heard of a GRANT. */
[[nodiscard]] bool right_may_be_outdated(const struct session *s, const struct statement *st);

/* The rest of the check, once the session's values are in op.sql (counters.h). It may replace op.sql, to hide rows. */
[[nodiscard]] int right_restrict(struct session *s, struct sqlerr *e);

/* The session may read every table of its database. */
[[nodiscard]] bool right_reads_all(const struct session *s);

/* May the session read the rows of this table or view now? Ask again for each delivery: a privilege can be revoked. */
[[nodiscard]] bool right_may_read(const struct session *s, const char *table);

/* The error for one that may not. Returns ERR_SQL. */
int right_refuse_reading(const struct session *s, const char *table, struct sqlerr *e);

#endif
