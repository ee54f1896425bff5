#include "store/frontend/ddl/rebuild.h"

#include "store/frontend/ddl/foreign_key.h"
#include "store/frontend/ddl/identity.h"
#include "store/frontend/ddl/in_place.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/text/note.h"
#include "store/frontend/text/quote.h"

#include <stdcountof.h>
#include <string.h>
#include <strings.h>

#define OLD "mha_rebuilt" /* no user's table can have this name */

/* --- the text --- */

/* column NULL: the table constraints. */
static void put_parts(struct buf *out, const json_t *table, const json_t *column)
{
	const json_t *part;
	size_t i;

	for (i = 0; (part = json_array_get(json_object_get(table, "parts"), i)) != NULL; i++) {
		if (def_is(part, "text", "") || (json_object_get(part, "column") != NULL) != (column != NULL) ||
		    !def_is(part, "column", def_text(column, "name")))
			continue;
		buf_puts(out, column != NULL ? " " : ",\n  ");
		if (json_object_get(part, "name") != NULL) {
			buf_puts(out, "CONSTRAINT ");
			quote_name(out, def_text(part, "name"));
			note_write(out, json_object_get(part, "note"));
			buf_puts(out, " ");
		}
		buf_puts(out, def_text(part, "text"));
	}
}

static void put_word(struct buf *out, const char *word)
{
	if (word[0] != '\0')
		buf_printf(out, " %s", word);
}

const char *rebuild_table_text(struct planner *p, const json_t *table)
{
	const json_t *column;
	struct buf out = {0};
	const char *text;
	size_t i;

	def_write_name(&out, table);
	for (i = 0; (column = json_array_get(json_object_get(table, "columns"), i)) != NULL; i++) {
		buf_puts(&out, i == 0 ? " (\n  " : ",\n  ");
		def_write_name(&out, column);
		put_word(&out, def_text(column, "type"));
		put_word(&out, def_text(column, "annotation"));
		put_parts(&out, table, column);
	}
	put_parts(&out, table, NULL);
	buf_puts(&out, "\n)");
	put_word(&out, def_text(table, "options"));
	text = planner_format(p, "%s", out.data);
	buf_done(&out);
	return text;
}

/* --- rowids --- */

/* Columns can hide its names. NULL: the table has no rowid, or they hide all. */
static const char *rowid_name(const json_t *table)
{
	static const char *const names[] = {"_rowid_", "rowid", "oid"};

	for (size_t i = 0; table_def_has_rowid(table) && i < countof(names); i++)
		if (table_def_column(table, names[i]) == NULL)
			return names[i];
	return NULL;
}

/* The value of "option = value" among the arguments of a virtual table; "": there is none. */
static const char *module_option(struct planner *p, const json_t *object, const char *option)
{
	struct words w = words_start(def_text(object, "sql"), 0);

	if (!words_eat(&w, "CREATE VIRTUAL TABLE"))
		return "";
	while (words_seek(&w, option)) {
		words_next(&w);
		if (words_eat_symbol(&w, '='))
			return json_string_value(planner_keep(p, def_name(&w.t, false)));
	}
	return "";
}

/* A column that begins to generate numbers becomes the rowid. A full-text index of the old rowids would find the wrong rows. */
static void protect_full_text(struct planner *p, const json_t *before, const json_t *table)
{
	const json_t *key = table_def_rowid_column(table), *object;
	const char *name = def_text(table, "name");

	if (key == NULL || def_is(table_def_rowid_column(before), "name", def_text(key, "name")))
		return;
	for (size_t i = 0; (object = json_array_get(p->objects, i)) != NULL; i++) {
		if (!def_is(object, "type", "table") || strcasecmp(module_option(p, object, "content"), name) != 0)
			continue;
		if (table_def_column(before, module_option(p, object, "content_rowid")) != NULL)
			continue;
		planner_check(
		        p, planner_format(p, "SELECT 1 FROM \"%w\"", name), "2BP01",
		        planner_format(p, "column \"%s\" would replace the rowids of table %s, which full-text index %s uses",
		                       def_text(key, "name"), name, def_text(object, "name")),
		        "Drop the full-text index first. Afterwards, create it again and run its rebuild command.");
	}
}

/* --- the steps --- */

/* OR ABORT overrides the table's own ON CONFLICT clauses, which would drop rows. */
static const char *copy_statement(struct planner *p, const json_t *before, const json_t *table)
{
	struct buf names = {0}, values = {0};
	const json_t *column;
	const char *text;
	size_t i;

	if (table_def_rowid_column(table) == NULL && rowid_name(table) != NULL && rowid_name(before) != NULL) {
		buf_printf(&names, ", %s", rowid_name(table));
		buf_printf(&values, ", %s", rowid_name(before));
	}
	for (i = 0; (column = json_array_get(json_object_get(table, "columns"), i)) != NULL; i++) {
		const char *name = def_text(column, "name");

		if (table_def_part(table, "g", name) != NULL)
			continue;
		buf_puts(&names, ", ");
		quote_name(&names, name);
		buf_printf(&values, ", %s",
		           def_is(column, "source", "") ? planner_format(p, OLD ".\"%w\"", name) : def_text(column, "source"));
	}
	text = planner_format(p, "INSERT OR ABORT INTO \"%w\" (%s) SELECT %s FROM " OLD " NOT INDEXED", def_text(table, "name"),
	                      names.len > 0 ? names.data + 2 : "", values.len > 0 ? values.data + 2 : "");
	buf_done(&names);
	buf_done(&values);
	return text;
}

/* The old table is renamed, not the new one, so that a violated constraint is reported under the real name. Foreign keys,
 * views and the triggers of other tables keep naming the table, and find the new one. */
static int rebuild(struct planner *p, const char *old_sql, const json_t *table)
{
	const json_t *before = planner_keep(p, table_def_read(old_sql, strlen(old_sql))), *object;
	const char *name = def_text(table, "name");
	size_t i;

	if (!objects_are_complete(p->in->shadow))
		return planner_refuse(p, "rebuilding a table while this node cannot read every index and trigger of the schema",
		                      "Drop the objects that need a missing function, collation or module.");
	protect_full_text(p, before, table);
	planner_step(p, "run", planner_format(p, "ALTER TABLE \"%w\" RENAME TO " OLD, name), NULL);
	planner_step(p, "run", planner_format(p, "CREATE TABLE %s", rebuild_table_text(p, table)), NULL);
	planner_step(p, "run", copy_statement(p, before, table), NULL);
	if (json_is_true(json_object_get(table, "had_sequence")) && table_def_has_sequence(table)) {
		planner_step(p, "run", planner_format(p, "DELETE FROM sqlite_sequence WHERE name = %Q", name), NULL);
		planner_step(p, "run", planner_format(p, "UPDATE sqlite_sequence SET name = %Q WHERE name = %Q", name, OLD),
		             NULL);
	}
	planner_step(p, "run", "DROP TABLE " OLD, NULL);
	for (i = 0; (object = json_array_get(p->objects, i)) != NULL; i++)
		if (def_is(object, "table", name) && (def_is(object, "type", "index") || def_is(object, "type", "trigger")))
			planner_step(p, "run", def_text(object, "sql"), NULL);
	return ERR_OK;
}

/* The steps of the rebuild follow the shortcut, since only the leader can tell from the rows whether it applies. */
static int rebuild_if_needed(struct planner *p, const json_t *object)
{
	json_t *table = json_object_get(object, "def"), *unsettled = planner_keep(p, json_deep_copy(table)), *shortcut;
	size_t first;

	if (identity_settle(p, table) != ERR_OK)
		return ERR_SQL;
	if (p->out->advice.len == 0)
		buf_puts(&p->out->advice, "Create a table with the new definition, move the rows in several transactions, and "
		                          "rename it.");
	shortcut = in_place_shortcut(p, object, unsettled);
	if (shortcut == NULL)
		return rebuild(p, def_text(object, "sql"), table);
	json_array_append_new(p->steps, json_pack("[s, s, O]", "native", "SELECT NULL", shortcut));
	first = json_array_size(p->steps);
	if (rebuild(p, def_text(object, "sql"), table) != ERR_OK)
		return ERR_SQL;
	json_object_set_new(shortcut, "skip", json_integer((json_int_t)(json_array_size(p->steps) - first)));
	return ERR_OK;
}

static int store_table(struct planner *p, const json_t *object)
{
	json_t *table = json_object_get(object, "def");
	const json_t *indexes = json_object_get(table, "new_indexes");
	json_int_t change = json_integer_value(json_object_get(table, "change"));
	const char *name = def_text(table, "name");

	if (change == 0)
		return ERR_OK;
	if (json_object_get(table, "options") == NULL)
		return planner_refuse(p, "changing a virtual table", "Create a new one and copy the rows.");
	if (json_array_size(json_object_get(table, "columns")) == 0)
		return planner_refuse(p, "a table without columns", "Add the new column first, or drop the table.");
	planner_note_written(p, name);
	if (change == CHANGE_DEFINITION)
		planner_step(p, "edit", name, planner_format(p, "CREATE TABLE %s", rebuild_table_text(p, table)));
	else if (rebuild_if_needed(p, object) != ERR_OK)
		return ERR_SQL;
	for (size_t i = 0; i < json_array_size(indexes); i++)
		planner_step(p, "run", json_string_value(json_array_get(indexes, i)), NULL);
	return ERR_OK;
}

int rebuild_changed_tables(struct planner *p)
{
	const json_t *object;
	size_t i;

	for (i = 0; (object = json_array_get(p->objects, i)) != NULL; i++)
		if (def_is(object, "type", "table") && store_table(p, object) != ERR_OK)
			return ERR_SQL;
	for (i = 0; (object = json_array_get(p->objects, i)) != NULL; i++) {
		if (!def_is(object, "type", "table"))
			continue;
		identity_add_steps(p, json_object_get(object, "def"));
		if (foreign_key_add_checks(p, json_object_get(object, "def")) != ERR_OK)
			return ERR_SQL;
	}
	return ERR_OK;
}
