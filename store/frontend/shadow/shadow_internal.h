/* What the parts of the shadow share. */
#ifndef STORE_FRONTEND_SHADOW_INTERNAL_H
#define STORE_FRONTEND_SHADOW_INTERNAL_H

#include "core/base/str.h"
#include "store/frontend/shadow/catalog.h"
#include "store/frontend/shadow/schema_rows.h"
#include "store/frontend/shadow/shadow.h"
#include "store/frontend/text/guard.h"

#include <jansson.h>
#include <sqlite3.h>
#include <stdbool.h>
#include <stdint.h>

/* What a load learns from the text of the schema. */
struct schema_facts {
	uint32_t hash;            /* the sum of ddl_hash() */
	uint32_t layout;          /* a hash that also depends on the rowids */
	bool is_incomplete;       /* an index or trigger could not be created */
	bool has_last_id_default; /* of any row */
	json_t *enums;            /* pg/enum_type.h */
};

struct shadow {
	const char *database;
	sqlite3 *db;
	uint64_t epoch;
	uint32_t version;
	struct schema_rows *rows;
	json_t *roles; /* [[name, is_admin, id], ...] */
	struct catalog *catalog;
	struct relation_entry *relations; /* that have been looked up (relation.h) */
	struct schema_facts facts;
	bool is_trusted; /* what runs is the catalogue's own */
	/* What the authorizer saw of the statement that is being prepared. */
	bool is_ddl, is_alone, reads_tables, reads_catalog, needs_catalog, uses_local, is_secret;
	bool is_refused, has_effects, fires_triggers, revisits_table;
	unsigned uses;     /* enum shadow_use */
	struct buf tables; /* written; a set of names */
	struct needs needs;
	char function[64]; /* one that only the shadow has */
	struct guard_refusal refusal;
};

/* Give sh a new, empty connection with its catalog, and take them away. */
void shadow_connect(struct shadow *sh);
void shadow_disconnect(struct shadow *sh);

/* Enough for compiling: the catalog's tables exist, but their rows may be outdated. */
void shadow_attach_catalog(struct shadow *sh);

/* Set the connection up for the statements of clients. */
void shadow_guard(struct shadow *sh);

/* SQLite's authorizer, arg is the shadow: notes what a statement touches, and refuses what nobody may do. */
int shadow_authorize_cb(void *arg, int action, const char *a, const char *b, const char *database, const char *trigger);

/* SQLite's access hook, with the same arg. It misses no table, which the authorizer does. */
void shadow_access_cb(void *arg, int action, const char *table, const char *database);

#endif
