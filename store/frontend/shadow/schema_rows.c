/* uthash compares names as SQLite does. */
#define HASH_FUNCTION(key, len, hash) ((hash) = hash_name(key, len))
#define HASH_KEYCMP(a, b, len)        sqlite3_strnicmp(a, b, (int)(len))

#include "store/frontend/shadow/schema_rows.h"

#include "core/base/str.h"
#include "store/frontend/pg/enum_type.h"
#include "store/frontend/text/ddl.h"
#include "store/frontend/text/grant.h"
#include "store/frontend/text/note.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/text/token_step.h"

#include <ctype.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define AUTOINDEX "sqlite_autoindex_" /* followed by the table, '_' and a number */

static unsigned hash_name(const char *name, size_t len)
{
	unsigned hash = 0;

	for (size_t i = 0; i < len; i++)
		hash = hash * 33 + ((unsigned char)name[i] | 0x20U);
	return hash;
}

static bool begins(const char *text, const char *prefix)
{
	return strncasecmp(text, prefix, strlen(prefix)) == 0;
}

/* SQLite begins every stored text with these words. */
enum schema_kind schema_kind_of(const char *name, const char *sql)
{
	if (begins(sql, "CREATE TRIGGER"))
		return SCHEMA_TRIGGER;
	if (begins(sql, "CREATE VIEW"))
		return SCHEMA_VIEW;
	if (begins(sql, "CREATE INDEX") || begins(sql, "CREATE UNIQUE") || begins(name, AUTOINDEX))
		return SCHEMA_INDEX;
	return SCHEMA_TABLE;
}

const char *schema_kind_name(enum schema_kind kind)
{
	static const char *const names[] = {[SCHEMA_TABLE] = "table",
	                                    [SCHEMA_INDEX] = "index",
	                                    [SCHEMA_VIEW] = "view",
	                                    [SCHEMA_TRIGGER] = "trigger"};

	return names[kind];
}

static char *read_table(const struct schema_row *row)
{
	json_auto_t *name = nullptr;
	struct words w;
	struct token last;

	if (begins(row->name, AUTOINDEX)) {
		char *table = mem_strdup(row->name + strlen(AUTOINDEX)), *number = strrchr(table, '_');

		if (number != nullptr)
			*number = '\0';
		return table;
	}
	if (row->kind == SCHEMA_TABLE || row->kind == SCHEMA_VIEW)
		return mem_strdup(row->name);

	w = words_start(row->sql, 0);
	while (w.t.kind != TOKEN_END && !words_eat(&w, "ON"))
		words_next(&w);
	do
		last = words_skip(&w);
	while (words_eat_symbol(&w, '.'));
	name = def_name(&last, false);
	return mem_strdup(json_string_value(name));
}

static bool calls_changes_first(const char *sql)
{
	const char *end = sql + strlen(sql);
	struct token t = token_next_solid(sql, end), next;

	for (; t.kind != TOKEN_END && !token_is_symbol(&t, ';'); t = next) {
		next = token_after(&t, end);
		if (token_is_word(&t, "changes") && token_is_symbol(&next, '(') && token_after(&next, end).at[0] == ')')
			return true;
	}
	return false;
}

struct schema_row *schema_row_new(int64_t rowid, const char *name, const char *sql)
{
	struct schema_row *row = mem_alloc(sizeof(*row));

	row->rowid = rowid;
	row->kind = schema_kind_of(name, sql);
	row->name = mem_strdup(name);
	row->sql = mem_strdup(sql);
	row->table = read_table(row);
	row->key = mem_strdup(row->table);
	for (char *c = row->key; *c != '\0'; c++)
		*c = (char)tolower((unsigned char)*c);
	row->hash = ddl_hash(name, sql);
	row->is_virtual = begins(sql, "CREATE VIRTUAL");
	row->has_last_id_default = row->kind == SCHEMA_TABLE && strcasestr(sql, "last_insert_rowid") != nullptr;
	row->calls_changes_first = row->kind == SCHEMA_TRIGGER && calls_changes_first(sql);
	if (strncmp(name, ENUM_VIEW, strlen(ENUM_VIEW)) == 0)
		row->enum_type = note_of_object(sql);
	if (row->kind == SCHEMA_TABLE || row->kind == SCHEMA_VIEW)
		row->grants = grant_read(sql);
	return row;
}

void schema_row_free(struct schema_row *row)
{
	json_decref(row->grants);
	json_decref(row->enum_type);
	json_decref(row->listed);
	json_decref(row->auto_key);
	free(row->name);
	free(row->sql);
	free(row->table);
	free(row->key);
	free(row);
}

static struct schema_row **names_of(struct schema_rows *r, const struct schema_row *row)
{
	return row->kind == SCHEMA_TRIGGER ? &r->triggers_by_name : &r->by_name;
}

void schema_rows_link(struct schema_rows *r, struct schema_row *row)
{
	struct schema_row **names = names_of(r, row);

	HASH_ADD_KEYPTR(hh, *names, row->name, strlen(row->name), row);
}

void schema_rows_unlink(struct schema_rows *r, struct schema_row *row)
{
	struct schema_row **names = names_of(r, row);

	HASH_DEL(*names, row);
}

void schema_rows_done(struct schema_rows *r)
{
	HASH_CLEAR(hh, r->by_name);
	HASH_CLEAR(hh, r->triggers_by_name);
	for (size_t i = 0; i < r->count; i++)
		schema_row_free(r->items[i]);
	free((void *)r->items);
	*r = (struct schema_rows){};
}

static struct schema_row *find(struct schema_row *names, const char *name)
{
	struct schema_row *row = nullptr;

	HASH_FIND_STR(names, name, row);
	return row;
}

struct schema_row *schema_rows_find(const struct schema_rows *r, const char *name)
{
	return find(r->by_name, name);
}

struct schema_row *schema_rows_find_trigger(const struct schema_rows *r, const char *name)
{
	return find(r->triggers_by_name, name);
}
