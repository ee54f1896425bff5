/* Constraint errors in PostgreSQL's words. Programs recognize them by the message or by the constraint's name, and SQLite's
 * have neither. */
#ifndef STORE_FRONTEND_CONSTRAINT_ERROR_H
#define STORE_FRONTEND_CONSTRAINT_ERROR_H

#include "store/frontend/statement/statement.h"

/* Rewords e if st has violated a constraint; its former text becomes the hint. sh has the schema that st met, or is NULL. The
 * constraint is named only if no other one can have caused the error. */
void constraint_error_reword(struct shadow *sh, const struct statement *st, struct sqlerr *e);

#endif
