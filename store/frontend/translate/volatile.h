/* Volatile functions, such as random() and nextval(). SQLite evaluates them once for each mention: it copies the expressions
 * of a subquery to where they are used, and many translations repeat an operand. These functions make it evaluate them as often
 * as PostgreSQL does. */
#ifndef STORE_FRONTEND_TRANSLATE_VOLATILE_H
#define STORE_FRONTEND_TRANSLATE_VOLATILE_H

#include "store/frontend/shadow/volatile_calls.h"
#include "store/frontend/translate/translator.h"

struct volatile_calls volatile_of(const struct translator *t, const char *sql);

/* 0A000: "a volatile function <place> is not supported". The clock may be read again, so it alone is never refused. */
void volatile_refuse(struct translator *t, const char *place);

/* The state of the enclosing term while one of its operands is translated. */
struct volatile_frame {
	unsigned call_count;
	struct list bindings;
};

/* Around the translation of each term. The term is refused if it repeats a volatile call. */
struct volatile_frame volatile_enter(struct translator *t);
struct expr volatile_leave(struct translator *t, const struct volatile_frame *frame, struct expr x);

/* An operand that the current term may repeat. If x is volatile, it is evaluated once, before the term. */
struct expr volatile_once(struct translator *t, struct expr x);

/* The operands of the current term's binary operator. Those with side effects are evaluated from left to right. */
void volatile_operands(struct translator *t, struct expr args[2]);

/* A condition that SQLite tests for each row. has_columns: it uses a column of the current query. */
const char *volatile_condition(struct translator *t, const char *sql, bool has_columns);

/* A key of GROUP BY. If it is volatile, it is computed once for each row, and equal terms of the output get that value. */
struct expr volatile_group_key(struct translator *t, struct expr x);

enum volatile_use {
	VOLATILE_ALONE,  /* the reader's only source: a row is computed when it is read, and again when the reader runs again */
	VOLATILE_ONCE,   /* all rows are computed once */
	VOLATILE_JOINED, /* the same, except after volatile_repeated() */
};

/* A volatile query whose columns have one value for each row: as what follows AS in a WITH query, and as a source for FROM. */
const char *volatile_definition(struct translator *t, const char *query, enum volatile_use use);
const char *volatile_source(struct translator *t, const char *query, enum volatile_use use);

/* Any query as a source for FROM. */
const char *volatile_subquery(struct translator *t, const char *query, enum volatile_use use);

/* The clauses of a query that runs many times. SQLite cannot materialize a joined source once for each run, so it may merge
 * them with the query instead. A column that is mentioned twice can then have two values, but no run repeats another's. */
const char *volatile_repeated(struct translator *t, const char *sql);

#endif
