/* Queries. */
#ifndef STORE_FRONTEND_SELECT_H
#define STORE_FRONTEND_SELECT_H

#include "store/frontend/translate/names.h"

/* A query whose select list is not written yet, so that its context can still give the columns their types. */
struct selection {
	struct list columns;
	const char *with, *tail; /* in front of SELECT, and behind the select list */
	const char *compound;    /* the same query as a bare UNION, if it is one */
	bool is_distinct, has_limit;
	bool is_plain;    /* it can be an arm of a UNION, and changing a column changes nothing else */
	bool has_one_row; /* at most */
};

struct selection translate_query(struct translator *t, const struct query *q);
struct selection translate_sublink(struct translator *t, const struct query *q); /* a subquery in an expression */

/* WITH adds its queries to the current scope. Returns its SQL, or "". */
const char *translate_with(struct translator *t, const struct query *q);

/* A select list or RETURNING as columns. */
struct list translate_targets(struct translator *t, const struct list *targets);

static inline struct expr *selection_expr(const struct selection *s, size_t i)
{
	return &((struct column *)s->columns.items[i])->expr;
}

/* The columns are named c1, c2, ...; is_compared: they get their collations. */
const char *selection_sql(struct translator *t, const struct selection *s, bool is_compared);

void selection_make_known(struct translator *t, const struct selection *s);

/* A plain query that reads all of s. */
struct selection selection_wrap(struct translator *t, const struct selection *s);
/* The same for a reader that runs more often than s may: volatile rows are computed once. */
struct selection selection_wrap_once(struct translator *t, const struct selection *s);

/* The columns as a query sees them that reads them under the alias. */
struct list selection_columns_of(struct translator *t, const struct list *columns, const char *alias);

#endif
