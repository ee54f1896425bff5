/* PREPARE and EXECUTE: the prepared statements of the extended protocol, by SQL. */
#ifndef STORE_FRONTEND_EXECUTE_H
#define STORE_FRONTEND_EXECUTE_H

struct session;
struct statement;

void execute_prepare(struct session *s);
void execute_start(struct session *s);
void execute_free(struct session *s);

/* What an EXECUTE would run; NULL: there is no such statement. Borrowed. */
const struct statement *execute_statement_of(struct session *s, const struct statement *st);

#endif
