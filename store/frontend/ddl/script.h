/* The functions with which the leader carries out a schema change, or advances a sequence, inside the session's transaction.
 * They exist on dqlite's connections only, so no client can name them.
 *
 *   mha_script(hash, steps)   hash is the schema for which the steps were planned (ddl_hash). steps is a JSON array of
 *     ["run", sql]                         with foreign keys and triggers off, and renames that leave references alone
 *     ["native", sql]                      as any other statement
 *     ["check", sql, sqlstate, text, hint] fails if the query returns a row
 *     ["edit", name, sql]                  replace an object's definition by one with the same rows on disk
 *     ["deferred"]                         fails if a deferred foreign key is violated
 *     ["native", sql, shortcut]            may take the place of the next steps, which rebuild a table. Its members are
 *       name, table   the table and its present definition
 *       changed       a query for a row that the change converts; then the table is rebuilt
 *       probe         a query for a row that lacks a column whose default changes, under the definition probe_table
 *       steps         run if there is no such row
 *       large_steps   else run if the table is too large to be rebuilt
 *       skip          the number of steps that either replaces
 *   mha_nextval(table), mha_setval(table, value [, is_called])
 *   mha_delete(table, rowids) rowids is a JSON array
 *   mha_grant(change)         a JSON object with is_grant, privileges (text/grant.h), tables, and the users' ids
 *
 * A failed script is half done: the caller must roll back. */
#ifndef STORE_FRONTEND_SCRIPT_H
#define STORE_FRONTEND_SCRIPT_H

#include <jansson.h>
#include <sqlite3.h>

/* The message of the check of a new foreign key, with the table's name and the key's. */
#define SCRIPT_ORPHANS "rows of table \"%s\" violate foreign key constraint \"%s\""

/* The texts in the steps of a statement that calls mha_script, or else that statement itself. Returned. */
json_t *script_statements(const char *sql);

void script_add_functions(sqlite3 *db);

/* Add them to every connection that dqlite opens from now on; more than once is harmless. */
void script_install(void);

#endif
