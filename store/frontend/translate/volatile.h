/* Volatile functions, such as random() and nextval(). SQLite evaluates one at each mention, and its planner copies and moves
 * expressions. So a call is accepted only in the places where SQLite is known to evaluate it as PostgreSQL does
 * (docs/sql-dialects.md#volatile-functions). t->volatiles.place says what the current place accepts. */
#ifndef STORE_FRONTEND_TRANSLATE_VOLATILE_H
#define STORE_FRONTEND_TRANSLATE_VOLATILE_H

#include "store/frontend/shadow/volatile_calls.h"
#include "store/frontend/translate/translator.h"

struct volatile_calls volatile_of(const struct translator *t, const char *sql);

/* 0A000: "a volatile function <place> is not supported". */
void volatile_refuse(struct translator *t, const char *place);

/* The calls so far that must be evaluated for each row: neither of the clock, nor in a subquery that runs once. */
unsigned volatile_count_varying(const struct translator *t);

/* --- terms --- */

/* The state of the enclosing term while one of its operands is translated. */
struct volatile_frame {
	const struct term *term;
	struct volatiles before;
	unsigned alias_count;
};

/* Around the translation of each term. It is refused if it is a call in the wrong place, or if it repeats one. */
struct volatile_frame volatile_enter(struct translator *t, const struct term *term);
struct expr volatile_leave(struct translator *t, const struct volatile_frame *frame, struct expr x);

/* An operand that the current term may repeat. If x is volatile, it is evaluated once, before the term. */
struct expr volatile_once(struct translator *t, struct expr x);

/* --- queries --- */

/* The WITH query is the only source of the SELECT that defines it. */
bool volatile_reads_only(const struct query *reader, const struct cte *cte);

/* Begin a query. True: its select list may have side effects. */
bool volatile_admit(struct translator *t, const struct query *q);

/* " WHERE ...", or "". A source may be added to *from, which is the SQL of a SELECT's sources; from NULL: q is a write. */
const char *volatile_where(struct translator *t, const struct query *q, const char **from);

enum volatile_use {
	VOLATILE_ALONE,  /* the reader's only source: a row is computed when it is read, and again when the reader runs again */
	VOLATILE_ONCE,   /* all rows are computed once */
	VOLATILE_JOINED, /* the same, which is right only if the reader runs once: see t->volatiles.joined_count */
};

/* A volatile query whose columns have one value for each row: as what follows AS in a WITH query, and as a source for FROM. */
const char *volatile_definition(struct translator *t, const char *query, enum volatile_use use);
const char *volatile_source(struct translator *t, const char *query, enum volatile_use use);

/* Any query, and any table or view, as a source for FROM. */
const char *volatile_subquery(struct translator *t, const char *query, enum volatile_use use);
const char *volatile_relation(struct translator *t, const struct relation *r, enum volatile_use use);

#endif
