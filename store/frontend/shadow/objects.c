#include "store/frontend/shadow/objects.h"

#include "store/frontend/shadow/shadow_internal.h"
#include "store/frontend/text/table_def.h"
#include "store/shim/budget.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* It is kept for the next list, unless a planner has changed it. */
static json_t *list_row(const struct shadow *sh, struct schema_row *row)
{
	const struct schema_row *owner;

	if (json_object_size(row->listed) == 4 && json_object_get(row->listed, "type") != nullptr)
		return row->listed;
	owner = schema_rows_find(sh->rows, row->table);
	json_decref(row->listed);
	row->listed = json_object();
	def_set(row->listed, "type", schema_kind_name(row->kind));
	def_set(row->listed, "name", row->name);
	def_set(row->listed, "table", owner != nullptr ? owner->name : row->table);
	def_set(row->listed, "sql", row->sql);
	return row->listed;
}

json_t *objects_list(struct shadow *sh)
{
	json_t *list = json_array();

	for (size_t i = 0; i < sh->rows->count; i++) {
		struct schema_row *row = sh->rows->items[i];

		if (row->sql[0] != '\0' && !row->is_missing)
			json_array_append(list, list_row(sh, row));
	}
	return list;
}

json_t *objects_find_listed(const struct shadow *sh, const char *name)
{
	const struct schema_row *row = schema_rows_find(sh->rows, name);

	return row != nullptr ? row->listed : nullptr;
}

json_t *objects_enums(const struct shadow *sh)
{
	return sh->facts.enums;
}

uint32_t objects_hash(const struct shadow *sh)
{
	return sh->facts.hash;
}

bool objects_are_complete(const struct shadow *sh)
{
	return !sh->facts.is_incomplete;
}

struct search {
	const char *relation, *column;
	bool is_found;
};

/* SQLite names the innermost view as the context of what that view reads. */
static int search_cb(void *arg, int action, const char *table, const char *column, const char *, const char *context)
{
	struct search *s = arg;

	if (action == SQLITE_READ && strcasecmp(table, s->relation) == 0 &&
	    (s->column == NULL || (column != NULL && strcasecmp(column, s->column) == 0)))
		s->is_found = true;
	if (s->column == NULL && context != NULL && strcasecmp(context, s->relation) == 0)
		s->is_found = true;
	return SQLITE_OK;
}

void objects_visit_view(struct shadow *sh, const char *view, objects_visit_cb *cb, void *arg)
{
	char *sql = sqlite3_mprintf("SELECT * FROM main.\"%w\"", view);
	sqlite3_stmt *stmt = NULL;

	sqlite3_set_authorizer(sh->db, cb, arg);
	(void)sqlite3_prepare_v2(sh->db, sql, -1, &stmt, NULL);
	sqlite3_set_authorizer(sh->db, shadow_authorize_cb, sh);
	sqlite3_finalize(stmt);
	sqlite3_free(sql);
}

bool objects_view_reads(struct shadow *sh, const char *view, const char *relation, const char *column)
{
	struct search s = {relation, column, false};

	objects_visit_view(sh, view, search_cb, &s);
	return s.is_found;
}

static int add_name_cb(void *arg, int, char **values, char **)
{
	return json_array_append_new(arg, json_string_nocheck(values[0]));
}

/* The authorizer is told neither the columns of an INSERT nor those of UPDATE OF. RENAME COLUMN finds every use, so the column
 * is renamed in a copy of the schema. */
json_t *objects_triggers_using(struct shadow *sh, const char *table, const char *column, struct sqlerr *e)
{
	char *sql = sqlite3_mprintf("ALTER TABLE \"%w\" RENAME COLUMN \"%w\" TO mha_sought;"
	                            " SELECT name FROM sqlite_master WHERE type = 'trigger' AND instr(sql, 'mha_sought')",
	                            table, column);
	json_t *names = json_array();
	sqlite3_int64 size = 0;
	sqlite3 *copy = NULL;
	unsigned char *image;
	struct budget exempt = {.is_exempt = true};

	budget_begin(&exempt);
	sh->is_trusted = true;
	image = sqlite3_serialize(sh->db, "main", &size, 0);
	sh->is_trusted = false;
	if (sql == NULL || image == NULL || sqlite3_open(":memory:", &copy) != SQLITE_OK)
		abort(); /* out of memory */
	(void)budget_end(&exempt);
	if (sqlite3_deserialize(copy, "main", image, size, size,
	                        SQLITE_DESERIALIZE_FREEONCLOSE | SQLITE_DESERIALIZE_RESIZEABLE) != SQLITE_OK ||
	    sqlite3_exec(copy, sql, add_name_cb, names, NULL) != SQLITE_OK) {
		sqlerr_set(e, "55000", "cannot tell which triggers use column \"%s\": %s", column, sqlite3_errmsg(copy));
		sqlerr_hint(e, "Correct or drop the faulty view or trigger first.");
		json_decref(names);
		names = NULL;
	}
	sqlite3_close(copy);
	sqlite3_free(sql);
	return names;
}

const char *objects_sql(const struct shadow *sh, const char *name)
{
	const struct schema_row *row = schema_rows_find(sh->rows, name);

	return row != nullptr ? row->sql : "";
}

bool objects_have_word(const struct shadow *sh, const char *word)
{
	for (size_t i = 0; i < sh->rows->count; i++)
		if (def_mentions(sh->rows->items[i]->sql, word))
			return true;
	return false;
}

static int write_cb(void *arg, int action, const char *table, const char *column, const char *, const char *trigger)
{
	if (action == SQLITE_INSERT || action == SQLITE_UPDATE || action == SQLITE_DELETE)
		json_array_append_new(arg,
		                      json_pack("{s:i, s:o, s:o, s:b}", "action", action, "table", json_string_nocheck(table),
		                                "column", json_string_nocheck(column != NULL ? column : ""), "is_trigger",
		                                trigger != NULL));
	return SQLITE_OK;
}

json_t *objects_writes(struct shadow *sh, const char *sql)
{
	json_t *writes = json_array();
	sqlite3_stmt *stmt = NULL;

	sqlite3_set_authorizer(sh->db, write_cb, writes);
	if (sqlite3_prepare_v2(sh->db, sql, -1, &stmt, NULL) != SQLITE_OK) {
		json_decref(writes);
		writes = NULL;
	}
	sqlite3_set_authorizer(sh->db, shadow_authorize_cb, sh);
	sqlite3_finalize(stmt);
	return writes;
}

/* Returned: [column, position, is_always], or []. */
static json_t *find_auto_key(const char *sql)
{
	json_t *table = table_def_read(sql, strlen(sql)), *key = table_def_rowid_column(table), *column, *found;
	int position = 0;
	size_t i;

	for (i = 0; key != NULL && (column = json_array_get(json_object_get(table, "columns"), i)) != key; i++)
		position += table_def_part(table, "g", def_text(column, "name")) == NULL;
	found = key == NULL ? json_array()
	                    : json_pack("[O, i, b]", json_object_get(key, "name"), position,
	                                def_is(json_object_get(key, "note"), "auto", "always"));
	json_decref(table);
	return found;
}

/* The authorizer calls it, so it prepares no statement. */
bool objects_auto_key(struct shadow *sh, const char *table, struct auto_key *ret)
{
	struct schema_row *row = schema_rows_find(sh->rows, table);
	const json_t *key;

	if (row != NULL && row->auto_key == NULL && strncasecmp(row->sql, "CREATE TABLE", 12) == 0) {
		json_auto_t *found = find_auto_key(row->sql);

		if (!budget_is_spent()) /* otherwise it may be wrong */
			row->auto_key = json_incref(found);
	}
	key = row != NULL ? row->auto_key : NULL;
	*ret = (struct auto_key){json_string_value(json_array_get(key, 0)), (size_t)json_integer_value(json_array_get(key, 1)),
	                         json_is_true(json_array_get(key, 2))};
	return ret->column != NULL;
}
