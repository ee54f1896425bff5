/* PostgreSQL's catalogue of the shadow's schema: pg_catalog and information_schema as attached in-memory databases, and the
 * functions that clients use with them. A statement that reads them first brings them up to date, relation by relation
 * (docs/adr/0125-a-schema-change-costs-what-it-changes.md). */
#ifndef STORE_FRONTEND_CATALOG_H
#define STORE_FRONTEND_CATALOG_H

#include "store/frontend/shadow/schema_rows.h"
#include "store/frontend/shadow/shadow.h"

#include <jansson.h>
#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct catalog;

/* For the connection db, whose schema is complete. database, rows and roles ([[name, is_admin], ...]) are borrowed. The
 * authorizer must let the catalogue through while it loads. */
struct catalog *catalog_new(sqlite3 *db, const char *database, struct schema_rows *rows, const json_t *roles);
void catalog_free(struct catalog *c); /* before the connection is closed */

/* The text may need the tables. Errs on the side of yes. */
bool catalog_is_wanted(const char *sql, size_t len);

/* Create the tables, if that has not been done. */
void catalog_attach(struct catalog *c);

/* The schema has lost or gained this row. */
void catalog_outdate(struct catalog *c, const struct schema_row *row);

/* Bring what the text needs up to date. If the budget is spent meanwhile, it stays outdated. */
void catalog_update(struct catalog *c, const char *sql, size_t len);

/* Of two catalogs for the same schema: more of a is up to date. */
bool catalog_is_ahead(const struct catalog *a, const struct catalog *b);

/* The roles have changed. */
void catalog_fill_roles(struct catalog *c, const json_t *roles);

/* A statement is about to run for the session (NULL: it has ended). */
void catalog_set_session(struct catalog *c, struct shadow_session *session, const char *sql, size_t len);

/* type_oid_of_decltype() that also knows the catalogue's own columns. */
uint32_t catalog_type(const char *decltype);

/* A column of the catalog has this name and this type of catalog_tables.c. */
bool catalog_has_column(const char *name, size_t len, const char *type);

/* A column of the catalogue of that name is a truth value. */
bool catalog_is_truth(const char *name, size_t len);

/* A function that only the shadow has. */
bool catalog_has_function(const char *name);

/* Such a function queries the tables. */
bool catalog_is_read_by(const char *function);

/* Give a new catalog's connection the schema and the catalog of another. False: out of memory. */
bool catalog_copy(struct catalog *c, const struct catalog *from);

#endif
