/* The objects of the shadow's schema, for those who plan a change to it. */
#ifndef STORE_FRONTEND_OBJECTS_H
#define STORE_FRONTEND_OBJECTS_H

#include "store/frontend/shadow/shadow.h"

#include <jansson.h>
#include <stdint.h>

/* The tables, indexes, views and triggers in the order of their creation: objects with type, name, table and sql. Returned.
 * One list can be in use at a time; its user may add members to an object, or delete its type. */
json_t *objects_list(struct shadow *sh);

/* The table, view or index of that list, without regard to case. Borrowed; NULL: there is none. */
json_t *objects_find_listed(const struct shadow *sh, const char *name);

json_t *objects_enums(const struct shadow *sh); /* pg/enum_type.h; borrowed until the schema is loaded again */
uint32_t objects_hash(const struct shadow *sh); /* the sum of ddl_hash() */

/* False: an index or trigger of the store is missing here. */
bool objects_are_complete(const struct shadow *sh);

/* Call cb as SQLite's authorizer for all that a query of the view does. */
typedef int objects_visit_cb(void *arg, int action, const char *a, const char *b, const char *database, const char *context);
void objects_visit_view(struct shadow *sh, const char *view, objects_visit_cb *cb, void *arg);

/* The view reads the table or view `relation`, directly or through other views; with a column, it reads that column. */
bool objects_view_reads(struct shadow *sh, const char *view, const char *relation, const char *column);

/* The names of the triggers that use a column of a table. Returned. NULL: an error, such as a view on a missing table. */
json_t *objects_triggers_using(struct shadow *sh, const char *table, const char *column, struct sqlerr *e);

/* The stored text of a table, view or index. Borrowed until the schema is loaded again; "": there is none. */
const char *objects_sql(const struct shadow *sh, const char *name);

/* A stored definition has this name or word. */
bool objects_have_word(const struct shadow *sh, const char *word);

/* What a statement can write, also through triggers and foreign keys: objects with table, column, is_trigger and action,
 * which is SQLITE_INSERT, SQLITE_UPDATE or SQLITE_DELETE. Returned. NULL: the shadow cannot prepare it. */
json_t *objects_writes(struct shadow *sh, const char *sql);

/* The column to which SQLite gives the next number. */
struct auto_key {
	const char *column; /* borrowed until the schema is loaded again */
	size_t position;    /* in an INSERT without a column list */
	bool is_always;     /* GENERATED ALWAYS: it accepts no value */
};

/* False: the table, named as in the schema, has none. */
bool objects_auto_key(struct shadow *sh, const char *table, struct auto_key *ret);

#endif
