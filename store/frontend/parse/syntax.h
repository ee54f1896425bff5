/* The syntax tree of the postgresql dialect. It has a place for everything that the parser accepts: no word is dropped. */
#ifndef STORE_FRONTEND_SYNTAX_H
#define STORE_FRONTEND_SYNTAX_H

#include "store/frontend/parse/arena.h"
#include "store/frontend/pg/sqltype.h"

enum term_kind {
	TERM_NULL,
	TERM_DEFAULT,
	TERM_BOOL,       /* number */
	TERM_NUMBER,     /* name: its text */
	TERM_STRING,     /* name: its value */
	TERM_PARAM,      /* number */
	TERM_COLUMN,     /* qualifier.name */
	TERM_STAR,       /* qualifier.* */
	TERM_OPERATOR,   /* name, one or two args */
	TERM_LOGIC,      /* name: AND, OR or NOT */
	TERM_IS,         /* args[0] IS name: NULL, TRUE or FALSE */
	TERM_DISTINCT,   /* args[0] IS DISTINCT FROM args[1] */
	TERM_IN,         /* args[0] IN (the other args) */
	TERM_QUANTIFIED, /* args[0] name ANY or ALL (args[1] or query) */
	TERM_CAST,       /* args[0]::type, which has the name */
	TERM_CALL,       /* name(args) */
	TERM_CASE,       /* args: condition and result in turns, then ELSE's result */
	TERM_SUBQUERY,
	TERM_EXISTS,
	TERM_ARRAY,     /* ARRAY[args], ARRAY(query) */
	TERM_SUBSCRIPT, /* args[0][args[1]] */
	TERM_ROW
};

struct window {
	struct list partition, order; /* of term, of sort_key */
	const char *frame;            /* in a notation that SQLite shares; NULL: the default */
};

struct call_clauses {
	bool is_distinct, is_star;
	struct list order; /* of sort_key */
	struct term *filter;
	struct window *window;
};

struct term {
	enum term_kind kind;
	unsigned height, number;
	bool is_all, is_quoted;
	bool may_be_row, needs_row; /* a function's argument: the name may be, or must be, a table's. is_all: it is name.* */
	const char *at;             /* in the statement's text */
	const char *name, *qualifier;
	struct list args; /* of term */
	struct query *query;
	struct call_clauses *clauses; /* of TERM_CALL; NULL: none */
	struct term *subject;         /* of a simple CASE: the left operand of all its conditions */
	struct sqltype type;
};

struct sort_key {
	struct term *term;
	bool is_descending, has_nulls_first;
};

/* An entry of a select list, of RETURNING, or of SET. */
struct target {
	struct term *term;
	const char *name; /* NULL: it has no alias */
};

enum from_kind { FROM_TABLE, FROM_QUERY, FROM_FUNCTION, FROM_JOIN };
enum join_kind { JOIN_INNER, JOIN_LEFT, JOIN_RIGHT, JOIN_FULL };

struct from_item {
	enum from_kind kind;
	const char *at, *schema, *name, *alias;
	struct list column_aliases; /* of char */
	struct query *query;
	struct term *call;
	const struct list *row_names; /* of the whole statement: the tables that it may use as values */
	bool has_ordinality, is_natural, is_lateral;
	enum join_kind join;
	struct from_item *left, *right;
	struct term *on;
	struct list using; /* of char */
};

struct cte {
	const char *name;
	struct list column_aliases;
	struct query *query;
	bool is_materialized;
};

struct on_conflict {
	struct list keys, set; /* of term, of target; no set: DO NOTHING */
	struct term *key_where, *where;
	const char *constraint; /* NULL: none. The translator puts its columns into keys */
};

enum query_kind { QUERY_SELECT, QUERY_VALUES, QUERY_COMPOUND, QUERY_INSERT, QUERY_UPDATE, QUERY_DELETE };

struct query {
	enum query_kind kind;
	const char *at;
	bool is_recursive, is_distinct;
	struct list ctes, distinct_on, from, group, order;
	struct list targets; /* the select list, or RETURNING */
	struct term *where, *having, *limit, *offset;
	struct list rows;            /* of VALUES: each a TERM_ROW */
	struct list arms, operators; /* of a compound, left to right; operators[i] follows arms[i] */
	struct from_item *table;     /* that is written */
	struct list columns, set;    /* of INSERT (char), of UPDATE (target) */
	struct query *source;        /* of INSERT; NULL: DEFAULT VALUES */
	struct on_conflict *conflict;
};

static inline struct term *term_arg(const struct term *t, size_t i)
{
	return t->args.items[i];
}

#endif
