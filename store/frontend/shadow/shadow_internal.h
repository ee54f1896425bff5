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
	uint32_t hash;
	bool is_incomplete;       /* an index or trigger could not be created */
	bool has_last_id_default; /* the authorizer does not see the functions of a default */
	json_t *enums;            /* pg/enum_type.h */
	json_t *keys;             /* by table: what objects_auto_key() has found */
	struct buf early_changes; /* the triggers that call changes() before a statement of their own has run; a set of names */
};

struct shadow {
	const char *database;
	sqlite3 *db;
	uint64_t epoch;
	uint32_t version;
	struct schema_rows rows;
	json_t *listing; /* the last objects_list() */
	json_t *roles;   /* [[name, is_admin], ...] */
	struct catalog *catalog;
	struct relation_entry *relations; /* that have been looked up (relation.h) */
	struct schema_facts facts;
	bool is_trusted; /* what runs is the catalogue's own */
	/* What the authorizer saw of the statement that is being prepared. */
	bool is_ddl, is_alone, reads_tables, reads_catalog, uses_local, is_secret;
	bool is_refused, has_effects, fires_triggers, revisits_table;
	unsigned uses;     /* enum shadow_use */
	struct buf tables; /* written; a set of names */
	char function[64]; /* one that only the shadow has */
	struct guard_refusal refusal;
};

/* SQLite's authorizer, arg is the shadow: notes what a statement touches, and refuses what nobody may do. */
int shadow_authorize_cb(void *arg, int action, const char *a, const char *b, const char *database, const char *trigger);

#endif
