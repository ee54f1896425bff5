/* What the parts of the catalogue share. */
#ifndef STORE_FRONTEND_CATALOG_INTERNAL_H
#define STORE_FRONTEND_CATALOG_INTERNAL_H

#include "store/frontend/shadow/schema_rows.h"
#include "store/frontend/shadow/shadow.h"

#include <jansson.h>
#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A declared type that is a number of PostgreSQL's: clients read some columns only as what they are there. */
#define CATALOG_TYPE_PREFIX "pg_type "

enum { NAMESPACE_PG = 11, NAMESPACE_PUBLIC = 2200, NAMESPACE_INFORMATION = 13207 };

struct catalog_table {
	uint32_t oid;
	char kind; /* as in pg_class: r, v */
	int namespace_oid;
	const char *name;
	const char *columns; /* name:type ... */
};
extern const struct catalog_table catalog_tables[];
extern const size_t catalog_table_count;

/* The files of these names. */
extern const char catalog_base_sql[], catalog_outdated_sql[], catalog_remove_sql[], catalog_sql[], catalog_information_sql[];
extern const char catalog_grants_sql[];

#define CATALOG_MACROS_MAX 100

/* Lives as long as its connection. */
struct catalog {
	sqlite3 *db;
	const char *database;
	struct schema_rows *rows;       /* borrowed */
	const json_t *roles;            /* [[name, is_admin], ...]; borrowed */
	struct shadow_session *session; /* of the statement that runs; NULL: none */
	sqlite3_stmt *macros[CATALOG_MACROS_MAX];
	bool is_attached;
	enum { CATALOG_OUTDATED, CATALOG_HAS_PG, CATALOG_HAS_INFORMATION } state; /* what is up to date */
	json_t *changed; /* a set: the keys of the rows that have changed since the last update; NULL: all */
};

/* Make the functions known to the connection. */
void catalog_add_functions(struct catalog *c);
void catalog_add_macros(struct catalog *c); /* those that are a query; called by catalog_add_functions */
void catalog_end_macros(struct catalog *c); /* before the connection is closed */
bool catalog_has_macro(const char *name);

#endif
