#include "store/frontend/shadow/relation.h"

#include "store/frontend/pg/types_array.h"
#include "store/frontend/shadow/shadow_internal.h"
#include "store/frontend/text/spelling.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/text/type_name.h"
#include "store/shim/budget.h"

#include <fnmatch.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <uthash.h>

struct relation_entry {
	UT_hash_handle hh;
	char *sql;
	struct relation relation;
};

/* Arrays that the catalog declares as text; each name stands between blanks. */
static const struct {
	uint32_t oid, element;
	const char *names;
} catalog_arrays[] = {
        {OID_INT2VECTOR, 0, " indkey indoption tgattr stxkeys prattrs "},
        {OID_OIDVECTOR, 0, " indclass indcollation proargtypes "},
        {0, OID_OID, " proallargtypes polroles conpfeqop conexclop "},
        {0, OID_TEXT, " reloptions attoptions attfdwoptions proargnames proargmodes stxkind relacl attacl nspacl datacl "},
        {0, OID_TEXT, " defaclacl fdwacl lanacl lomacl proacl spcacl srvacl typacl evttags proconfig rolconfig setconfig "},
        {0, OID_TEXT, " useconfig fdwoptions ftoptions spcoptions srvoptions umoptions "},
};

/* The catalog declares text and integers. Clients decode by the exact type, also that of array_agg() over these columns. */
static const struct {
	uint32_t declared, oid;
	const char *pattern;
} catalog_scalars[] = {
        {OID_TEXT, OID_NAME, "@(?*name|*_schema|*_catalog|enumlabel)"},
        {OID_TEXT, OID_REGPROC, "@(typinput|amproc)"},
        {OID_INT8, OID_OID, "*@(oid|relid|typid|reltype|basetype|subtype|rettype|namespace|owner|typelem|typarray)"},
        {OID_INT8, OID_OID,
         "@(relam|relfilenode|*tablespace|*collation|conindid|conparentid|datid|datdba|usesysid|?(ref)@(class|obj)id)"},
        {OID_INT8, OID_INT2, "@(attnum|adnum|attlen|typlen|relnatts|relchecks|indnatts|indnkeyatts)"},
        {OID_INT8, OID_INT8, "@(seqstart|seqincrement|seqm??|seqcache|*_value|increment_by|cache_size)"},
        {OID_INT8, OID_INT4, "*"},
};

static struct sqltype catalog_column_type(const char *name, const char *decltype)
{
	char key[80];
	size_t i;

	snprintf(key, sizeof(key), " %s ", name);
	for (i = 0; i < countof(catalog_arrays); i++)
		if (strstr(catalog_arrays[i].names, key) != NULL)
			return sqltype_of(catalog_arrays[i].oid != 0 ? catalog_arrays[i].oid
			                                             : array_of(catalog_arrays[i].element));
	for (i = 0; i < countof(catalog_scalars); i++)
		if (catalog_type(decltype) == catalog_scalars[i].declared &&
		    fnmatch(catalog_scalars[i].pattern, name, FNM_EXTMATCH) == 0)
			return sqltype_of(catalog_scalars[i].oid);
	return sqltype_of(catalog_has_column(name, strlen(name), "char") ? OID_CHAR : catalog_type(decltype));
}

static void read_annotation(const struct token *comment, struct sqltype *type)
{
	const char *end = comment->at + comment->len, *at = memmem(comment->at, comment->len, SQLTYPE_ANNOTATION, 5);
	struct token t;

	if (at != NULL) {
		t = token_next(at + strlen(SQLTYPE_ANNOTATION), end);
		(void)type_name_read(&t, end, type);
	} else if (memmem(comment->at, comment->len, "/*bigserial*/", 13) != NULL) {
		*type = sqltype_of(OID_INT8);
	} else if (memmem(comment->at, comment->len, "/*smallserial*/", 15) != NULL) {
		*type = sqltype_of(OID_INT2);
	}
}

/* The column definitions are the first list in parentheses, of a table as well as of a view. */
static void read_annotations(struct relation *r, const char *sql)
{
	const char *end = sql + strlen(sql), *dropped = "\"default\":\"" TABLE_DEF_DROPPED "\"";
	struct token t = token_next(sql, end);
	size_t column = 0;
	int depth = 1;

	while (t.kind != TOKEN_END && !token_is_symbol(&t, '(') && !token_is_word(&t, "AS"))
		t = token_after(&t, end);
	if (!token_is_symbol(&t, '('))
		return;
	while (depth > 0 && column < r->column_count && (t = token_next(t.at + t.len, end)).kind != TOKEN_END) {
		depth += token_depth(&t);
		column += depth == 1 && token_is_symbol(&t, ',');
		if (t.kind != TOKEN_SPACE || depth != 1)
			continue;
		read_annotation(&t, &r->columns[column].type);
		if (memmem(t.at, t.len, dropped, strlen(dropped)) != NULL)
			r->columns[column].has_dropped_default = true;
	}
}

static const char *text_at(sqlite3_stmt *stmt, int i)
{
	const unsigned char *text = sqlite3_column_text(stmt, i);

	return text != NULL ? (const char *)text : "";
}

static void add_column(struct relation *r, sqlite3_stmt *row)
{
	struct relation_column c = {.name = mem_strdup(text_at(row, 0)), .decltype = mem_strdup(text_at(row, 1))};

	c.type = r->is_catalog ? catalog_column_type(c.name, c.decltype) : type_name_of_decltype(c.decltype);
	c.canonical_oid = sqltype_canonical_oid(c.decltype);
	c.is_not_null = sqlite3_column_int(row, 2) != 0;
	c.default_sql = sqlite3_column_type(row, 3) != SQLITE_NULL ? mem_strdup(text_at(row, 3)) : NULL;
	c.is_key = sqlite3_column_int(row, 4) != 0;
	c.is_generated = sqlite3_column_int(row, 5) != 0;
	c.is_rowid = c.is_key && sqlite3_column_int(row, 6) == 0;
	r->columns = mem_resize(r->columns, (r->column_count + 1) * sizeof(*r->columns));
	r->columns[r->column_count++] = c;
}

static bool has_spellings(const struct relation_column *c)
{
	return c->canonical_oid == OID_BOOL || c->canonical_oid == OID_BYTEA;
}

static void read_spellings(const struct shadow *sh, const struct schema_row *table, struct relation *r)
{
	bool is_needed = false;

	for (size_t i = 0; i < r->column_count; i++)
		is_needed |= has_spellings(&r->columns[i]);
	for (size_t k = 0; is_needed && k < sh->rows->count && !budget_is_spent(); k++) {
		const struct schema_row *row = sh->rows->items[k];
		bool is_program = row->kind == SCHEMA_VIEW || row->kind == SCHEMA_TRIGGER;

		if (strcmp(row->key, table->key) != 0 && !(is_program && strcasestr(row->sql, table->name) != nullptr))
			continue;
		for (size_t i = 0; i < r->column_count; i++) {
			struct relation_column *c = &r->columns[i];

			if (has_spellings(c) && spelling_matters(row->sql, row->sql + strlen(row->sql), c->name))
				c->keeps_spelling = true;
		}
	}
}

static bool is_named_in_a_trigger_body(const struct shadow *sh, const char *table)
{
	for (const struct schema_row *row = sh->rows->triggers_by_name; row != nullptr; row = row->hh.next) {
		struct words w = words_start(row->sql, 0);

		if (words_seek(&w, "BEGIN") && def_mentions(w.t.at, table))
			return true;
	}
	return false;
}

/* A view's column counts as indexed, because its table's may be. */
static void read_indexes(struct shadow *sh, const char *table, bool is_view, struct relation_column *c)
{
	static const char sql[] = "SELECT count(*), max(k.seqno = 0 AND NOT i.partial AND k.coll = 'BINARY')"
	                          " FROM pragma_index_list(?1) i, pragma_index_xinfo(i.name) k WHERE k.key AND k.name = ?2";
	sqlite3_stmt *stmt = NULL;

	if (sqlite3_prepare_v2(sh->db, sql, -1, &stmt, NULL) != SQLITE_OK)
		return;
	sqlite3_bind_text(stmt, 1, table, -1, SQLITE_STATIC);
	sqlite3_bind_text(stmt, 2, c->name, -1, SQLITE_STATIC);
	if (sqlite3_step(stmt) == SQLITE_ROW) {
		c->is_indexed = is_view || sqlite3_column_int(stmt, 0) != 0;
		c->leads_index = sqlite3_column_int(stmt, 1) != 0;
	}
	sqlite3_finalize(stmt);
}

static void read_names(struct relation *r, const char *definition)
{
	json_auto_t *table = table_def_read(definition, strlen(definition));

	if (!table_def_ignores_case(definition))
		r->name = mem_strdup(def_text(table, "name"));
	for (size_t i = 0; i < r->column_count; i++) {
		struct relation_column *c = &r->columns[i];

		c->ignores_case = table_def_column_ignores_case(table, json_array_get(json_object_get(table, "columns"), i));
		c->is_typed = table_def_is_typed(table) && !def_is(json_object_get(table, "note"), "origin", "sqlite");
	}
}

/* A view of the sqlite dialect shows a column's declared type without its annotation. */
static void read_origins(struct shadow *sh, const char *view, struct relation *r)
{
	char *sql = sqlite3_mprintf("SELECT * FROM main.\"%w\"", view);
	sqlite3_stmt *stmt = nullptr;

	sqlite3_prepare_v2(sh->db, sql, -1, &stmt, nullptr);
	for (int i = 0; i < sqlite3_column_count(stmt) && (size_t)i < r->column_count; i++) {
		struct sqltype *type = &r->columns[i].type;
		const char *name = sqlite3_column_table_name(stmt, i);
		bool is_narrow = type->oid == OID_INT4 || type->oid == OID_FLOAT4;
		const struct relation *table = is_narrow && name != nullptr ? relation_find(sh, "public", name) : nullptr;
		const struct relation_column *origin =
		        table != nullptr ? relation_column(table, sqlite3_column_origin_name(stmt, i)) : nullptr;

		if (origin != nullptr && origin->type.oid == (type->oid == OID_INT4 ? OID_INT8 : OID_FLOAT8))
			*type = origin->type;
	}
	sqlite3_finalize(stmt);
	sqlite3_free(sql);
}

static void read_columns(struct shadow *sh, const char *database, const char *table, struct relation *r)
{
	static const char sql[] = "SELECT name, type, \"notnull\", dflt_value, pk, hidden,"
	                          " EXISTS (SELECT 1 FROM pragma_index_list(?1, ?2) WHERE origin = 'pk')"
	                          " FROM pragma_table_xinfo(?1, ?2) WHERE hidden <> 1";
	const struct schema_row *row = r->is_catalog ? NULL : schema_rows_find(sh->rows, table);
	const char *definition = row != NULL ? row->sql : "";
	bool is_view = row != NULL && row->kind == SCHEMA_VIEW;
	sqlite3_stmt *stmt = NULL;

	sh->is_trusted = true;
	if (sqlite3_prepare_v2(sh->db, sql, -1, &stmt, NULL) == SQLITE_OK) {
		sqlite3_bind_text(stmt, 1, table, -1, SQLITE_STATIC);
		sqlite3_bind_text(stmt, 2, database, -1, SQLITE_STATIC);
		while (sqlite3_step(stmt) == SQLITE_ROW)
			add_column(r, stmt);
	}
	sqlite3_finalize(stmt);
	if (r->column_count > 0 && !r->is_catalog) {
		r->is_normalized = schema_rows_find(sh->rows, RELATION_NORMALIZED) != NULL;
		if (row != NULL && !r->is_normalized)
			read_spellings(sh, row, r);
		read_annotations(r, definition);
		r->is_sorted = is_view && strcasestr(definition, "ORDER BY") != NULL;
		read_names(r, definition);
		if (is_view)
			r->volatiles = volatile_calls_of_view(sh, table);
	}
	for (size_t i = 0; i < r->column_count; i++) {
		struct relation_column *c = &r->columns[i];

		if (c->type.oid == OID_BPCHAR)
			read_indexes(sh, table, is_view, c);
		if (c->is_typed && sqltype_is_timestamp(c->type.oid))
			c->is_trigger_target = is_named_in_a_trigger_body(sh, table);
	}
	if (r->column_count > 0 && is_view && strstr(definition, SQLTYPE_ANNOTATION) == nullptr)
		read_origins(sh, table, r);
	sh->is_trusted = false;
}

static void relation_done(struct relation *r)
{
	for (size_t i = 0; i < r->column_count; i++) {
		free(r->columns[i].name);
		free(r->columns[i].decltype);
		free(r->columns[i].default_sql);
	}
	free(r->columns);
	free(r->name);
}

static const struct relation *find_in(struct shadow *sh, const char *database, const char *name)
{
	struct relation r = {.is_catalog = strcmp(database, "main") != 0};
	const char *prefix = strcmp(database, "information_schema") == 0 ? "info_" : "";
	char *sql = sqlite3_mprintf("%s%s\"%s%w\"", r.is_catalog ? database : "", r.is_catalog ? "." : "", prefix, name);
	struct relation_entry *entry = NULL;
	struct buf table = {0};

	if (sql == NULL)
		abort(); /* out of memory */
	HASH_FIND_STR(sh->relations, sql, entry);
	if (entry == NULL) {
		if (r.is_catalog)
			shadow_attach_catalog(sh);
		buf_printf(&table, "%s%s", prefix, name);
		read_columns(sh, database, table.data, &r);
		buf_done(&table);
	}
	if (r.column_count > 0 && budget_is_spent()) { /* it may be incomplete */
		relation_done(&r);
	} else if (r.column_count > 0) {
		entry = mem_alloc(sizeof(*entry));
		r.sql = entry->sql = mem_strdup(sql);
		entry->relation = r;
		HASH_ADD_KEYPTR(hh, sh->relations, entry->sql, strlen(entry->sql), entry);
	}
	sqlite3_free(sql);
	return entry != NULL ? &entry->relation : NULL;
}

const struct relation *relation_find(struct shadow *sh, const char *schema, const char *name)
{
	const struct relation *r;

	if (schema != NULL && strcmp(schema, "public") != 0)
		return strcmp(schema, "pg_catalog") == 0 || strcmp(schema, "information_schema") == 0
		               ? find_in(sh, schema, name)
		               : NULL;
	r = find_in(sh, "main", name);
	return r == NULL && schema == NULL && strncmp(name, "pg_", 3) == 0 ? find_in(sh, "pg_catalog", name) : r;
}

const struct relation *relation_find_exact(struct shadow *sh, const char *schema, const char *name)
{
	const struct relation *r = relation_find(sh, schema, name);

	return r != NULL && (r->name == NULL || strcmp(r->name, name) == 0) ? r : NULL;
}

const struct relation_column *relation_column(const struct relation *r, const char *name)
{
	size_t i;

	for (i = 0; i < r->column_count; i++)
		if (strcasecmp(r->columns[i].name, name) == 0)
			return &r->columns[i];
	return NULL;
}

static void forget(struct shadow *sh, bool keeps_catalog)
{
	struct relation_entry *entry = sh->relations, *next;

	HASH_CLEAR(hh, sh->relations);
	for (; entry != NULL; entry = next) {
		next = entry->hh.next;
		if (keeps_catalog && entry->relation.is_catalog) {
			HASH_ADD_KEYPTR(hh, sh->relations, entry->sql, strlen(entry->sql), entry);
			continue;
		}
		relation_done(&entry->relation);
		free(entry->sql);
		free(entry);
	}
}

void relation_forget_tables(struct shadow *sh)
{
	forget(sh, true);
}

void relation_forget_all(struct shadow *sh)
{
	forget(sh, false);
}
