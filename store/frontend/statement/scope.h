/* What the names in a statement stand for: its tables, subselects and common table expressions, and the types of their columns.
 */
#ifndef STORE_FRONTEND_SCOPE_H
#define STORE_FRONTEND_SCOPE_H

#include "core/sql/token.h"
#include "store/frontend/shadow/shadow.h"

#include <stddef.h>
#include <stdint.h>

#define SCOPE_SOURCES 64 /* SQLite joins no more */

struct scope_source {
	const char *open, *close;     /* the parentheses that it stands in: it can be named between them */
	bool is_target;               /* INSERT INTO it: also known as excluded */
	struct token name, table;     /* name: its alias where it has one; table: TOKEN_END for a subselect */
	const char *body, *body_stop; /* of a subselect or a common table expression */
	bool is_read, is_known;       /* columns: have been looked for, and found */
	struct shadow_info columns;   /* of what is no table */
};

struct expr_event;

struct scope {
	struct shadow *sh;
	const char *sql, *end;
	const char *with_stop; /* what comes before it defines common table expressions */
	unsigned depth;        /* of bodies in bodies that are still looked into */
	unsigned steps;        /* expressions that are still looked at: after that everything is text */
	bool is_idle;          /* nobody needs the columns' types just now */
	/* NULL: nobody observes. Else columns have the types of sqltype_canonical_oid(), where they have one. */
	void (*observe_cb)(void *observer, const struct expr_event *ev);
	void *observer;
	struct scope_source sources[SCOPE_SOURCES];
	size_t count;
};

/* Of a statement that the shadow has prepared; sql is borrowed. depth 0: columns of subselects are not looked up. */
void scope_init(struct scope *sc, struct shadow *sh, const char *sql, size_t len, unsigned depth);
void scope_done(struct scope *sc);

/* The type of the column that `name` (behind `of` and a dot; TOKEN_END: alone) means at that place; 0: it cannot be told. */
uint32_t scope_column(struct scope *sc, const struct token *of, const struct token *name);

/* The type that an observer gets for a column whose type is `oid` otherwise. */
uint32_t scope_observed_type(const struct scope *sc, const struct token *table, const char *column, uint32_t oid);

bool scope_is_generated(const struct scope *sc, const struct token *table, const char *column);

/* One of its tables has a column of a type that SQLite lacks. */
bool scope_has_canonical_types(const struct scope *sc);

/* It reads only tables, and those of their columns that have this name have text affinity. */
bool scope_is_text(const struct scope *sc, const struct token *name);

/* Its tables are in a database that is marked as normalized (shadow/relation.h). */
bool scope_is_normalized(const struct scope *sc);

/* The columns of a table or view in their order. True: end *ret with shadow_info_done. */
bool scope_table_columns(const struct scope *sc, const struct token *table, struct shadow_info *ret);

#endif
