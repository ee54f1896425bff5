#include "store/frontend/shadow/catalog.h"

#include "core/base/log.h"
#include "core/base/str.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/shadow/catalog_internal.h"
#include "store/shim/budget.h"
#include "store/shim/connection.h"

#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define SMALL_RELATIONS 40 /* an update of more is not tried on the event loop */

static const char roles_sql[] =
        "DELETE FROM pg_catalog.pg_authid; DELETE FROM pg_catalog.pg_roles; DELETE FROM pg_catalog.pg_user;"
        "INSERT OR IGNORE INTO pg_catalog.pg_authid (oid, rolname, rolsuper, rolinherit, rolcreaterole, rolcanlogin, "
        "rolconnlimit)"
        " SELECT mha_role_oid(value->>0), value->>0, value->>1, 1, value->>1, 1, -1 FROM json_each(mha_roles());"
        "INSERT INTO pg_catalog.pg_roles (rolname, rolsuper, rolinherit, rolcreaterole, rolcanlogin, rolconnlimit, "
        "rolpassword, oid)"
        " SELECT rolname, rolsuper, rolinherit, rolcreaterole, rolcanlogin, rolconnlimit, '********', oid FROM "
        "pg_catalog.pg_authid;"
        "INSERT INTO pg_catalog.pg_user (usename, usesysid, usesuper, passwd)"
        " SELECT rolname, oid, rolsuper, '********' FROM pg_catalog.pg_authid;";

/* What a session sees of itself. */
static const char session_sql[] =
        "DELETE FROM pg_catalog.pg_settings; DELETE FROM pg_catalog.pg_stat_activity; DELETE FROM pg_catalog.pg_cursors;"
        "INSERT INTO pg_catalog.pg_cursors SELECT value->>0, value->>1, value->>2, value->>3, value->>4,"
        " datetime(value->>5, 'unixepoch') || '+00' FROM json_each(mha_cursors());"
        "INSERT INTO pg_catalog.pg_settings (name, setting, unit, context, vartype, source, boot_val, reset_val)"
        " SELECT value->>'name', value->>'setting', value->>'unit', value->>'context', value->>'vartype', value->>'source',"
        " value->>'boot_val', value->>'reset_val' FROM json_each(mha_settings());"
        "INSERT INTO pg_catalog.pg_stat_activity"
        " SELECT (SELECT oid FROM pg_catalog.pg_database WHERE datname = value->>'datname'), value->>'datname',"
        " value->>'pid', NULL, mha_role_oid(value->>'usename'), value->>'usename', value->>'application_name',"
        " value->>'client_addr', NULL, value->>'client_port', value->>'backend_start', value->>'xact_start',"
        " value->>'query_start', value->>'state_change',"
        " CASE value->>'wait_event' = 'ClientRead' WHEN 1 THEN 'Client' WHEN 0 THEN 'Lock' END, value->>'wait_event',"
        " value->>'state', NULL, NULL, NULL, value->>'query', 'client backend', value->>'node'"
        " FROM json_each(mha_sessions());";

/* A counter below the start has not been used. */
static const char counters_sql[] =
        "UPDATE pg_catalog.pg_sequences SET last_value = NULL;"
        "UPDATE pg_catalog.pg_sequences SET last_value = c.value FROM json_each(mha_fact('" SHADOW_COUNTERS "')) c"
        " JOIN pg_catalog.mha_sequence s ON s.tbl = c.key WHERE s.name = sequencename AND c.value >= start_value";

/* Every statement is tried: what one object spoils shall not hide the others. */
static void run(struct catalog *c, const char *sql)
{
	while (*sql != '\0' && !budget_is_spent()) {
		sqlite3_stmt *stmt = NULL;
		const char *tail = sql;
		int rc = sqlite3_prepare_v2(c->db, sql, -1, &stmt, &tail);

		if (rc == SQLITE_OK && stmt != NULL && sqlite3_step(stmt) != SQLITE_DONE)
			rc = SQLITE_ERROR;
		if (rc != SQLITE_OK && !budget_is_spent())
			log_warn("catalog", "could not build part of the system catalog: %s: %.60s", sqlite3_errmsg(c->db),
			         sql);
		sqlite3_finalize(stmt);
		if (tail == sql)
			return;
		sql = tail;
	}
}

struct catalog *catalog_new(sqlite3 *db, const char *database, struct schema_rows *rows, const json_t *roles)
{
	struct catalog *c = mem_alloc(sizeof(*c));

	c->db = db;
	c->database = database;
	c->rows = rows;
	c->roles = roles;
	catalog_add_functions(c);
	return c;
}

void catalog_free(struct catalog *c)
{
	if (c == NULL)
		return;
	catalog_end_macros(c);
	json_decref(c->changed);
	free(c);
}

bool catalog_is_wanted(const char *sql, size_t len)
{
	const char *at = sql, *end = sql + len;

	for (; (at = memchr(at, '_', (size_t)(end - at))) != NULL; at++)
		if ((at - sql >= 2 && strncasecmp(at - 2, "pg", 2) == 0) ||
		    (at - sql >= 11 && strncasecmp(at - 11, "information", 11) == 0))
			return true;
	return false;
}

/* name:type ... -> CREATE TABLE */
static void create_table(struct catalog *c, const struct catalog_table *t)
{
	static const struct {
		const char *name, *decl;
	} types[] = {{"int", "INTEGER DEFAULT 0"},
	             {"bool", "BOOLEAN DEFAULT 0"},
	             {"char", "TEXT DEFAULT ''"},
	             {"real", "REAL DEFAULT 0"},
	             {"text", "TEXT"},
	             {"time", "TIMESTAMPTZ"},
	             {"int2s", "\"" CATALOG_TYPE_PREFIX "1005 TEXT\""}};
	const char *at = t->columns, *schema = t->namespace_oid == NAMESPACE_PG ? "pg_catalog." : "information_schema.info_";
	struct buf sql = {0};
	char row[200];
	size_t i;

	buf_printf(&sql, "CREATE TABLE %s%s (", schema, t->name);
	while (*at != '\0') {
		size_t name_len = strcspn(at, ":"), len = strcspn(at, " ");

		for (i = 0; i < sizeof(types) / sizeof(types[0]); i++)
			if (strlen(types[i].name) == len - name_len - 1 &&
			    strncmp(at + name_len + 1, types[i].name, len - name_len - 1) == 0)
				break;
		assert(i < sizeof(types) / sizeof(types[0]));
		/* The number of a row is its key, so that looking one up needs no search. */
		buf_printf(&sql, "%s\"%.*s\" %s", at == t->columns ? "" : ", ", (int)name_len, at,
		           strncmp(at, "oid:", 4) == 0 && t->kind == 'r' ? "INTEGER PRIMARY KEY" : types[i].decl);
		at += len;
		at += strspn(at, " ");
	}
	buf_puts(&sql, sqlite3_snprintf(sizeof row, row, "); INSERT INTO pg_catalog.mha_table VALUES (%u, %d, char(%d), %Q)",
	                                t->oid, t->namespace_oid, t->kind, t->name));
	run(c, sql.data);
	buf_done(&sql);
}

/* What is the same in every store is made once in the life of the process; then its pages are copied. */
static struct image {
	const char *schema;
	unsigned char *pages;
	sqlite3_int64 size;
} images[] = {{"pg_catalog", NULL, 0}, {"information_schema", NULL, 0}};

static bool copy_image(struct catalog *c, const struct image *image)
{
	unsigned char *pages = image->pages != NULL ? sqlite3_malloc64((sqlite3_uint64)image->size) : NULL;

	if (pages == NULL)
		return false;
	memcpy(pages, image->pages, (size_t)image->size);
	return sqlite3_deserialize(c->db, image->schema, pages, image->size, image->size,
	                           SQLITE_DESERIALIZE_FREEONCLOSE | SQLITE_DESERIALIZE_RESIZEABLE) == SQLITE_OK;
}

static void make_images(struct catalog *c)
{
	size_t i;

	run(c, "BEGIN; CREATE TABLE pg_catalog.mha_table (oid INTEGER PRIMARY KEY, namespace, kind, name)");
	for (i = 0; i < catalog_table_count; i++)
		create_table(c, &catalog_tables[i]);
	run(c, catalog_base_sql);
	run(c, "COMMIT");
	for (i = 0; i < 2; i++)
		images[i].pages = sqlite3_serialize(c->db, images[i].schema, &images[i].size, 0);
}

static void attach(struct catalog *c)
{
	c->is_attached = true;
	sqlite3_limit(c->db, SQLITE_LIMIT_ATTACHED, 2);
	run(c, "ATTACH ':memory:' AS pg_catalog; ATTACH ':memory:' AS information_schema");
	sqlite3_limit(c->db, SQLITE_LIMIT_ATTACHED, 0);
}

static bool copy_schema(struct catalog *c, const struct catalog *from, const char *schema)
{
	sqlite3_int64 size;
	unsigned char *pages = sqlite3_serialize(from->db, schema, &size, 0);

	if (pages == NULL)
		return size == 0;
	return sqlite3_deserialize(c->db, schema, pages, size, size,
	                           SQLITE_DESERIALIZE_FREEONCLOSE | SQLITE_DESERIALIZE_RESIZEABLE) == SQLITE_OK;
}

/* Only an update reads the rows. */
static void copy_rows(struct schema_rows *rows, const struct schema_rows *from)
{
	rows->items = (struct schema_row **)mem_alloc((from->count + 1) * sizeof(struct schema_row *));
	for (; rows->count < from->count; rows->count++) {
		const struct schema_row *row = from->items[rows->count];

		rows->items[rows->count] = schema_row_new(row->rowid, row->name, row->sql);
		rows->items[rows->count]->is_missing = row->is_missing;
	}
}

bool catalog_copy(struct catalog *c, const struct catalog *from)
{
	c->state = from->state;
	c->changed = json_deep_copy(from->changed);
	if (from->state == CATALOG_OUTDATED)
		copy_rows(c->rows, from->rows);
	if (from->is_attached)
		attach(c);
	return copy_schema(c, from, "main") &&
	       (!from->is_attached || (copy_schema(c, from, images[0].schema) && copy_schema(c, from, images[1].schema)));
}

void catalog_attach(struct catalog *c)
{
	static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
	struct budget exempt = {.is_exempt = true};

	if (c->is_attached)
		return;
	budget_begin(&exempt);
	attach(c);
	pthread_mutex_lock(&lock);
	if (!copy_image(c, &images[0]) || !copy_image(c, &images[1]))
		make_images(c);
	pthread_mutex_unlock(&lock);
	run(c, roles_sql);
	(void)budget_end(&exempt);
}

/* --- updating --- */

/* A node on which tables come and go, and where nobody reads the catalog, must not collect their names. */
void catalog_outdate(struct catalog *c, const struct schema_row *row)
{
	c->state = CATALOG_OUTDATED;
	if (c->changed == NULL)
		return;
	json_object_set_new_nocheck(c->changed, row->key, json_null());
	if (json_object_size(c->changed) > c->rows->count + SMALL_RELATIONS) {
		json_decref(c->changed);
		c->changed = NULL;
	}
}

/* A statement of one row with one number. */
static int64_t count_rows(struct catalog *c, const char *sql)
{
	sqlite3_stmt *stmt = NULL;
	int64_t count = 0;

	if (sqlite3_prepare_v2(c->db, sql, -1, &stmt, NULL) == SQLITE_OK && sqlite3_step(stmt) == SQLITE_ROW)
		count = sqlite3_column_int64(stmt, 0);
	sqlite3_finalize(stmt);
	return count;
}

static void insert_key(sqlite3_stmt *stmt, const char *key)
{
	if (budget_is_spent())
		return;
	sqlite3_bind_text(stmt, 1, key, -1, SQLITE_STATIC);
	sqlite3_step(stmt);
	sqlite3_reset(stmt);
}

/* Fills mha_outdated, and returns it as a set of keys. */
static json_t *find_outdated(struct catalog *c)
{
	json_t *keys = json_object();
	sqlite3_stmt *stmt = NULL;

	sqlite3_prepare_v2(c->db, "INSERT OR IGNORE INTO pg_catalog.mha_outdated VALUES (?)", -1, &stmt, NULL);
	for (void *at = json_object_iter(c->changed); at != NULL; at = json_object_iter_next(c->changed, at))
		insert_key(stmt, json_object_iter_key(at));
	for (size_t i = 0; c->changed == NULL && i < c->rows->count; i++)
		insert_key(stmt, c->rows->items[i]->key);
	sqlite3_finalize(stmt);
	if (c->changed != NULL)
		run(c, catalog_outdated_sql);
	else
		run(c, "INSERT OR IGNORE INTO pg_catalog.mha_outdated SELECT tbl FROM pg_catalog.mha_object");

	sqlite3_prepare_v2(c->db, "SELECT name FROM pg_catalog.mha_outdated", -1, &stmt, NULL);
	while (sqlite3_step(stmt) == SQLITE_ROW)
		json_object_set_new_nocheck(keys, (const char *)sqlite3_column_text(stmt, 0), json_null());
	sqlite3_finalize(stmt);
	return keys;
}

static bool is_shown(const struct schema_row *row)
{
	bool is_sqlites_table = row->sql[0] == '\0' && row->kind == SCHEMA_TABLE;

	return !row->is_missing && !is_sqlites_table && str_is_utf8(row->name);
}

static void add_objects(struct catalog *c, const json_t *keys)
{
	static const char sql[] = "INSERT INTO pg_catalog.mha_object VALUES (16384 + ?1, ?2, ?3, ?4, ?5, mha_notes(?5))";
	sqlite3_stmt *stmt = NULL;

	sqlite3_prepare_v2(c->db, sql, -1, &stmt, NULL);
	for (size_t i = 0; i < c->rows->count && !budget_is_spent(); i++) {
		const struct schema_row *row = c->rows->items[i];

		if (json_object_get(keys, row->key) == NULL || !is_shown(row))
			continue;
		sqlite3_bind_int64(stmt, 1, row->rowid);
		sqlite3_bind_text(stmt, 2, schema_kind_name(row->kind), -1, SQLITE_STATIC);
		sqlite3_bind_text(stmt, 3, row->name, -1, SQLITE_STATIC);
		sqlite3_bind_text(stmt, 4, row->key, -1, SQLITE_STATIC);
		sqlite3_bind_text(stmt, 5, row->sql[0] != '\0' ? row->sql : NULL, -1, SQLITE_STATIC);
		sqlite3_step(stmt);
		sqlite3_reset(stmt);
	}
	sqlite3_finalize(stmt);
}

/* These tables have no column for the number of a row's relation. It is in the rowid, above the lowest 28 bits. */
static void remove_rows(struct catalog *c, const char *schema, const char *const *tables, const char *relations)
{
	struct buf sql = {0};

	for (; *tables != NULL; tables++)
		buf_printf(&sql,
		           "DELETE FROM %s%s WHERE rowid IN (SELECT t.rowid FROM pg_catalog.%s r CROSS JOIN %s%s t"
		           " ON t.rowid >= r.oid << 28 AND t.rowid < (r.oid + 1) << 28);",
		           schema, *tables, relations, schema, *tables);
	run(c, sql.data);
	buf_done(&sql);
}

static void update_grants(struct catalog *c)
{
	bool has_grants = false;

	for (size_t i = 0; i < c->rows->count && !has_grants; i++)
		has_grants = c->rows->items[i]->grants != nullptr;
	if (has_grants || count_rows(c, "SELECT count(*) FROM pg_catalog.mha_grant") > 0)
		run(c, catalog_grants_sql);
}

static void update_pg_catalog(struct catalog *c)
{
	static const char *const views[] = {"pg_tables",  "pg_statio_all_tables", "pg_views",
	                                    "pg_indexes", "pg_sequences",         NULL};
	json_auto_t *keys = NULL;

	if ((c->changed != NULL ? json_object_size(c->changed) : c->rows->count) > SMALL_RELATIONS)
		budget_skip_try();
	keys = find_outdated(c);
	if (count_rows(c, "SELECT count(*) FROM pg_catalog.mha_object WHERE tbl IN pg_catalog.mha_outdated") > 0) {
		run(c, catalog_remove_sql);
		remove_rows(c, "pg_catalog.", views, "mha_gone");
	}
	add_objects(c, keys);
	run(c, catalog_sql);
	update_grants(c);
}

static void update_information(struct catalog *c)
{
	static const char *const views[] = {"tables",
	                                    "columns",
	                                    "table_constraints",
	                                    "key_column_usage",
	                                    "constraint_column_usage",
	                                    "constraint_table_usage",
	                                    "referential_constraints",
	                                    "check_constraints",
	                                    "sequences",
	                                    "views",
	                                    "triggers",
	                                    NULL};

	if (count_rows(c, "SELECT count(*) FROM pg_catalog.mha_pending") > SMALL_RELATIONS)
		budget_skip_try();
	remove_rows(c, "information_schema.info_", views, "mha_pending");
	run(c, catalog_information_sql);
}

static bool run_update(struct catalog *c, void (*update)(struct catalog *c))
{
	run(c, "BEGIN");
	update(c);
	return connection_end_transaction(c->db, true);
}

static bool mentions(const char *sql, size_t len, const char *word)
{
	size_t n = strlen(word), i;

	for (i = 0; i + n <= len; i++)
		if ((sql[i] | 0x20) == word[0] && strncasecmp(sql + i, word, n) == 0)
			return true;
	return false;
}

void catalog_update(struct catalog *c, const char *sql, size_t len)
{
	catalog_attach(c);
	if (c->state == CATALOG_OUTDATED && run_update(c, update_pg_catalog)) {
		c->state = CATALOG_HAS_PG;
		json_decref(c->changed);
		c->changed = json_object();
	}
	if (c->state == CATALOG_HAS_PG && mentions(sql, len, "info_") && run_update(c, update_information))
		c->state = CATALOG_HAS_INFORMATION;
}

bool catalog_is_ahead(const struct catalog *a, const struct catalog *b)
{
	return a->state > b->state;
}

/* --- the rest --- */

uint32_t catalog_type(const char *decltype)
{
	size_t len = strlen(CATALOG_TYPE_PREFIX);

	if (decltype != NULL && strncmp(decltype, CATALOG_TYPE_PREFIX, len) == 0)
		return (uint32_t)strtoul(decltype + len, NULL, 10);
	return type_oid_of_decltype(decltype);
}

bool catalog_has_column(const char *name, size_t len, const char *type)
{
	char column[64];
	size_t i;

	if (len == 0 || len + 7 > sizeof(column))
		return false;
	snprintf(column, sizeof(column), "%.*s:%.4s", (int)len, name, type);
	for (i = 0; i < catalog_table_count; i++) {
		const char *at = strcasestr(catalog_tables[i].columns, column);

		if (at != NULL && (at == catalog_tables[i].columns || at[-1] == ' '))
			return true;
	}
	return false;
}

bool catalog_is_truth(const char *name, size_t len)
{
	return catalog_has_column(name, len, "bool");
}

void catalog_fill_roles(struct catalog *c, const json_t *roles)
{
	c->roles = roles;
	if (!c->is_attached)
		return;
	run(c, roles_sql);
	if (c->state != CATALOG_OUTDATED)
		update_grants(c);
}

void catalog_set_session(struct catalog *c, struct shadow_session *session, const char *sql, size_t len)
{
	c->session = session;
	if (session != NULL && c->is_attached &&
	    (mentions(sql, len, "pg_settings") || mentions(sql, len, "pg_stat_activity") || mentions(sql, len, "pg_cursors")))
		run(c, session_sql);
	if (session != NULL && c->is_attached && json_object_get(session->facts, SHADOW_COUNTERS) != NULL)
		run(c, counters_sql);
}
