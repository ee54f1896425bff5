/* The rows of the store's sqlite_master, with what their texts say. A row lasts until its object changes, so a schema change
 * costs little for the objects that it leaves alone. */
#ifndef STORE_FRONTEND_SCHEMA_ROWS_H
#define STORE_FRONTEND_SCHEMA_ROWS_H

#include <jansson.h>
#include <stdint.h>
#include <uthash.h>

enum schema_kind { SCHEMA_TABLE, SCHEMA_INDEX, SCHEMA_VIEW, SCHEMA_TRIGGER };

struct schema_row {
	int64_t rowid;
	enum schema_kind kind;
	char *name;
	char *sql;     /* "" for what SQLite creates by itself */
	char *table;   /* of an index or trigger, as its text spells it; otherwise the name */
	char *key;     /* the table in lower case, which all rows of one relation share */
	uint32_t hash; /* ddl_hash() */
	bool is_virtual;
	bool is_missing;           /* the shadow could not create it */
	bool has_last_id_default;  /* the authorizer does not see the functions of a default */
	bool calls_changes_first;  /* a trigger that calls changes() before a statement of its own has run */
	json_t *enum_type;         /* pg/enum_type.h, if it is the view of one */
	json_t *grants;            /* text/grant.h */
	json_t *listed, *auto_key; /* kept by objects.c; nullptr until then */
	UT_hash_handle hh;
};

/* Zero-initialized is empty. */
struct schema_rows {
	struct schema_row **items; /* by rowid */
	size_t count;
	struct schema_row *by_name, *triggers_by_name;
};

/* The texts are copied. Returned: free with schema_row_free. */
[[nodiscard]] struct schema_row *schema_row_new(int64_t rowid, const char *name, const char *sql);
void schema_row_free(struct schema_row *row);

[[nodiscard]] enum schema_kind schema_kind_of(const char *name, const char *sql);
[[nodiscard]] const char *schema_kind_name(enum schema_kind kind); /* as in sqlite_master */

/* Let the row be found by its name, or no longer. The caller keeps `items`. */
void schema_rows_link(struct schema_rows *r, struct schema_row *row);
void schema_rows_unlink(struct schema_rows *r, struct schema_row *row);
void schema_rows_done(struct schema_rows *r);

/* Without regard to case; nullptr: there is none. Triggers have names of their own. */
[[nodiscard]] struct schema_row *schema_rows_find(const struct schema_rows *r, const char *name);
[[nodiscard]] struct schema_row *schema_rows_find_trigger(const struct schema_rows *r, const char *name);

#endif
