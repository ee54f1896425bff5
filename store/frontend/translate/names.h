/* What names mean at one place of a statement. Every reference is resolved here and written with a generated alias, so
 * SQLite's own rules for names never apply. */
#ifndef STORE_FRONTEND_TRANSLATE_NAMES_H
#define STORE_FRONTEND_TRANSLATE_NAMES_H

#include "store/frontend/translate/translator.h"

struct source;

/* A column of a table, a subquery or a select list. */
struct column {
	const char *name;
	const char *declared_name; /* of a table's or view's column; NULL: it is another */
	struct expr expr;
	const struct source *source; /* NULL: it belongs to no table */
	size_t source_number;        /* the position in its scope of the source that it comes from */
	bool is_key, ignores_case;
	const struct term *term; /* of a select list's column that is not translated yet */
};

struct source {
	const char *name;
	struct list columns;
	const char *catalog; /* the SQL of its name, if it is a table of the catalog */
	const char *marker;  /* SQL that is NULL in the rows that an outer join adds; NULL: it adds none */
	bool is_scalar;      /* a function whose name stands for its only column */
};

struct named_query {
	const char *name, *alias;
	const struct cte *cte;
	struct list columns; /* only their names and types */
	struct list reads;   /* as translator.reads */
	bool is_known, is_used;
};

struct name_scope {
	struct name_scope *outer;
	struct list sources, queries;
	struct list columns;  /* that can be named without a table */
	unsigned column_uses; /* references to its columns so far, also from subqueries */
	size_t out_of_reach;  /* so many of the first sources cannot be used in the current part of FROM */
	bool may_bind;        /* in the VALUES of an INSERT, where every assignment is sure to run */

	/* While the select list, HAVING and ORDER BY are translated. */
	bool is_output, allows_sets, is_in_aggregate;
	struct list keys; /* of GROUP BY: columns */
	unsigned aggregate_count, window_count;
	const char *ungrouped; /* a column that was used outside of keys and aggregates */
	struct list sets;      /* the SQL of each array that a set-returning function stands for */
	const char *set_alias;
};

void names_enter(struct translator *t, struct name_scope *scope);
void names_leave(struct translator *t);

struct column *column_new(struct translator *t, const char *name, struct expr x);

/* Add a source to the current scope. A table's columns are written behind sql_name, or alone if that is NULL. */
struct source *names_add_source(struct translator *t, const char *name, struct list columns);
struct source *names_add_table(struct translator *t, const char *name, const struct relation *r, const char *sql_name);

/* NULL: there is none. 42702: there are several. An unquoted name also finds one that SQLite's dialect declared in another
 * case. */
struct column *names_find(struct translator *t, const struct list *columns, const char *name, bool is_quoted);

/* The "relation" or "column" does not exist, but one whose name differs only in case does. */
void names_fail_case(struct translator *t, const char *kind, const char *name, const char *existing);

/* The source whose whole row the term means; NULL: none. Where the term may_be_row, names_column() returns the row as json. */
const struct source *names_row(struct translator *t, const struct term *term);

struct expr names_column(struct translator *t, const struct term *reference);
struct list names_star(struct translator *t, const struct term *star);

/* The references so far to columns of the scope and of those around it. */
unsigned names_count_uses(const struct name_scope *scope);

/* The scope's select list uses the column. */
void names_note_use(struct name_scope *scope, const struct column *c);
bool names_is_key(const struct name_scope *scope, const char *sql);

/* The term is a column of that name, qualified or not. */
[[nodiscard]] bool names_is_column(const struct term *term, const char *name);

#endif
