#include "store/frontend/ddl/name_case.h"

#include "store/frontend/text/note.h"

#include <string.h>

static bool is_adopted(const json_t *table)
{
	return def_is(json_object_get(table, "note"), "dialect", "postgresql");
}

/* Quotes say nothing in a table of the sqlite dialect: a rename or a rebuild adds them. */
static bool is_sqlites(json_t *object)
{
	const char *sql = def_text(object, "sql");

	if (def_is(object, "type", "table") && !is_adopted(planner_def(object)))
		return true;
	return note_object_name(sql, strlen(sql)).kind == TOKEN_WORD;
}

static bool is_sqlites_column(const json_t *table, const json_t *column)
{
	return !is_adopted(table) || json_is_true(json_object_get(column, "is_bare"));
}

static bool is_exact(const struct planner *p, const json_t *item, const char *name)
{
	return !p->in->is_postgresql || strcmp(def_text(item, "name"), name) == 0;
}

bool name_case_finds(const struct planner *p, json_t *object, const char *name)
{
	return object != NULL && (is_exact(p, object, name) || is_sqlites(object));
}

bool name_case_finds_column(const struct planner *p, const json_t *table, const json_t *column, const char *name)
{
	return column != NULL && (is_exact(p, column, name) || is_sqlites_column(table, column));
}

/* The state is not "already exists" or "does not exist", which programs take as permission to go on. */
static int check(struct planner *p, const char *type, const json_t *item, bool is_from_sqlite, const struct token *written)
{
	const char *name = json_string_value(planner_keep(p, def_name(written, true))), *stored = def_text(item, "name");
	const char *spelling = json_string_value(planner_keep(p, def_name(written, false)));

	if (is_exact(p, item, name) || (is_from_sqlite && is_exact(p, item, spelling)))
		return ERR_OK;
	sqlerr_set(p->e, "0A000", "name \"%s\" differs only in case from the existing %s \"%s\"", name, type, stored);
	sqlerr_hint(p->e,
	            "The store cannot hold both names. If you mean that %s, write \"%s\" with the quotes. To change its case, "
	            "%s.",
	            type, stored, strcmp(type, "view") == 0 || strcmp(type, "trigger") == 0 ? "drop it first" : "use RENAME");
	return ERR_SQL;
}

int name_case_check(struct planner *p, json_t *object, const struct token *written)
{
	return object != NULL ? check(p, def_text(object, "type"), object, is_sqlites(object), written) : ERR_OK;
}

int name_case_check_column(struct planner *p, const json_t *table, const json_t *column, const struct token *written)
{
	return column != NULL ? check(p, "column", column, is_sqlites_column(table, column), written) : ERR_OK;
}

void name_case_adopt(json_t *table)
{
	json_t *column;

	if (is_adopted(table))
		return;
	def_set(json_object_get(table, "note"), "dialect", "postgresql");
	json_object_set_new(table, "is_bare", json_true());
	for (size_t i = 0; (column = json_array_get(json_object_get(table, "columns"), i)) != NULL; i++)
		json_object_set_new(column, "is_bare", json_true());
}
