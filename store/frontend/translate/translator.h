/* The state of one translation, and typed pieces of SQLite's SQL.
 *
 * The first error is kept. Afterwards every function returns harmless text, so callers check once, at the end. */
#ifndef STORE_FRONTEND_TRANSLATOR_H
#define STORE_FRONTEND_TRANSLATOR_H

#include "store/frontend/parse/syntax.h"
#include "store/frontend/pg/enum_type.h"
#include "store/frontend/shadow/relation.h"
#include "store/frontend/translate/translate.h"
#include "store/frontend/value/value.h"

struct expr {
	const char *sql;     /* yields the canonical form, and needs no parentheses as an operand */
	const char *stored;  /* of a numeric: the same as a number that SQLite compares exactly; NULL: not known */
	struct sqltype type; /* OID_UNKNOWN: a string, NULL or a parameter that the context has yet to give a type */
	const struct dq_value *constant; /* its value, if it is a literal */
	unsigned param;                  /* n, if it is $n alone */
	unsigned math_steps;             /* the length of a + b - c ..., if it is such a chain */
	bool is_now, is_table_column;
	bool is_invariant;               /* it has no column, subquery or volatile function */
	const struct relation *relation; /* of a table's column in a query */
	const struct relation_column *column;
};

/* Which volatile functions may stand in a place (volatile.h). Each level includes those before it. */
enum volatile_place {
	PLACE_FOR_NONE = -2,
	PLACE_FOR_CLOCK,   /* clock_timestamp(), which may be read more or less often */
	PLACE_FOR_VALUES,  /* random() and its like; the level of a default, VALUES, SET and RETURNING */
	PLACE_FOR_EFFECTS, /* nextval() and its like */
};

struct volatiles {
	enum volatile_place place;
	unsigned call_count;          /* translated so far */
	unsigned steady_count;        /* of them, those of the clock and of subqueries that run once */
	unsigned effect_count;        /* and those with side effects */
	unsigned window_count;        /* of window functions that contain such calls */
	unsigned joined_count;        /* of sources that are computed once, although PostgreSQL may compute them for each run */
	const struct query *admitted; /* the next subquery that may have side effects */
	unsigned depth;               /* of the current term */
	bool is_ordered;              /* it evaluates its operands from left to right */
	struct list bindings;         /* SQL that runs before it */
};

struct name_scope;

struct translator {
	struct arena arena;
	const struct translate_input *in;
	struct translation *out;
	struct zone zone;
	const char *zone_sql; /* with the order of dates */
	const json_t *enums;
	struct name_scope *scope;
	const struct query *tested; /* by the EXISTS that was begun last */
	unsigned *param_uses;       /* how often each occurs in the text */
	bool shifts_params;         /* the times are the first parameters */
	bool has_collation;
	bool is_amid_changes;                    /* in RETURNING and ON CONFLICT, which SQLite evaluates while it writes */
	const char *deleted_with, *deleted_from; /* the clauses of translation.read_first */
	unsigned alias_count, column_count;      /* of aliases and of references to columns so far */
	struct volatiles volatiles;
	struct list reads; /* the names of the tables and views that have been read, also through WITH queries */
	const char *at;    /* the place that an error names */
	bool has_failed;
	struct sqlerr *e;
};

/* These return NULL as an expression. fail_as takes the error from a callee. */
struct expr translator_fail(struct translator *t, const char *sqlstate, const char *fmt, ...)
        __attribute__((format(printf, 3, 4)));
struct expr translator_refuse(struct translator *t, const char *construct);                     /* 0A000 */
struct expr translator_advise(struct translator *t, const char *construct, const char *advice); /* the same, with this hint */
struct expr translator_fail_as(struct translator *t, const struct sqlerr *e);

/* The budget is spent, and the translation has failed. For loops whose steps can be long. */
bool translator_is_stopped(struct translator *t);

void translator_note_read(struct translator *t, const char *name);

/* Text in the arena. */
const char *sql_format(struct translator *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
const char *sql_take(struct translator *t, struct buf *text); /* frees the buffer */
const char *sql_quote(struct translator *t, const char *s, char quote);
const char *sql_alias(struct translator *t); /* a new name for a table */
const char *type_title(struct translator *t, uint32_t oid);

struct expr expr_of(uint32_t oid, const char *sql);
struct expr expr_null(void);
struct expr expr_constant(struct translator *t, const struct dq_value *v, struct sqltype type); /* v is copied */
struct expr expr_string(struct translator *t, const char *s);                                   /* of unknown type */
struct expr expr_param(struct translator *t, unsigned n);
struct expr expr_now(struct translator *t);

/* The value of a column that is declared with the type. */
struct expr expr_of_column(struct translator *t, const char *sql, struct sqltype type);

/* x with the collation that compares its type. The key may have another form: it is for sorting and grouping only. Both fail
 * for a type that has no equality, or no order where one is needed. */
const char *expr_collated(struct translator *t, const struct expr *x, bool needs_order);
const char *expr_key(struct translator *t, const struct expr *x, bool needs_order);

/* An enum is ordered by its label's position: to that, and back to the type oid. Both leave other types alone. */
struct expr expr_rank(struct translator *t, struct expr x);
struct expr expr_of_rank(struct translator *t, uint32_t oid, const char *sql);

/* The current time in a stored schema, with milliseconds. An INSERT of this dialect recognises it in a default. */
#define STORED_CLOCK "strftime('%Y-%m-%d %H:%M:%f'"
#define STORED_NOW   "rtrim(rtrim(" STORED_CLOCK ", 'now'), '0'), '.')"

/* Raises SQLite's "integer overflow" in a stored schema. */
#define STORED_OVERFLOW "abs(-9223372036854775807 - 1)"
const char *stored_range_check(struct translator *t, const char *sql, uint32_t oid);

#endif
