/* What a statement must be like before any of its words is given a meaning. */
#ifndef STORE_FRONTEND_ADMISSION_H
#define STORE_FRONTEND_ADMISSION_H

#include "store/frontend/statement/statement.h"

/* The text from sql to stop is UTF-8, and its comments end where the client expects. Errors: 22021, 42601, 0A000. */
[[nodiscard]] int admission_check_text(const struct shadow *sh, const struct statement_context *cx, const char *sql,
                                       const char *stop, struct sqlerr *e);

/* The first word of a STATEMENT_SQL in sql is one that the front end knows. Errors: 42601. */
[[nodiscard]] int admission_check_verb(const char *sql, const struct token *first, struct sqlerr *e);

/* 42501: the statement from first to stop defines something, and names a table of the leases. */
[[nodiscard]] int admission_check_leases(const struct token *first, const char *stop, struct sqlerr *e);
[[nodiscard]] int admission_check_histories(const struct token *first, const char *stop, struct sqlerr *e); /* or a history */

#endif
