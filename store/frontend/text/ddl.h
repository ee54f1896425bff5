/* What the text of a CREATE statement tells and no PRAGMA does: names of constraints, CHECKs, expressions of indexes. */
#ifndef STORE_FRONTEND_DDL_H
#define STORE_FRONTEND_DDL_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

/* The constraints of CREATE TABLE in their order, returned: an array of objects with
 *   type     "p", "u", "f", "c" as in pg_constraint; "g": the expression of a generated column
 *   name     where one was given
 *   columns  array of names (of a CHECK: those it mentions)
 *   expr     of "c" and "g"
 *   table, refs, update, delete, deferrable, deferred   of "f"; refs is missing for the primary key; actions as in
 * pg_constraint */
json_t *ddl_constraints(const char *sql, size_t len);

/* The keys of CREATE INDEX, returned: an array of objects with text and is_desc. */
json_t *ddl_index_keys(const char *sql, size_t len);

/* Pieces of the text; NULL when there is none. */
const char *ddl_index_where(const char *sql, size_t len, size_t *ret_len); /* a partial index's condition */
const char *ddl_view_query(const char *sql, size_t len, size_t *ret_len);

/* pg_trigger.tgtype */
int ddl_trigger_type(const char *sql, size_t len);

/* The table has exactly one primary key column, and it is this one. */
bool ddl_is_lone_key(const json_t *constraints, const char *column);

#endif
