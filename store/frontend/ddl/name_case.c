#include "store/frontend/ddl/name_case.h"

#include <string.h>

static bool is_exact(const struct planner *p, const json_t *item, const char *name)
{
	return !p->in->is_postgresql || strcmp(def_text(item, "name"), name) == 0;
}

bool name_case_finds(const struct planner *p, json_t *object, const char *name)
{
	return object != NULL && (is_exact(p, object, name) || table_def_ignores_case(def_text(object, "sql")));
}

bool name_case_finds_column(const struct planner *p, const json_t *table, const json_t *column, const char *name)
{
	return column != NULL && (is_exact(p, column, name) || table_def_column_ignores_case(table, column));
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
	if (object == NULL)
		return ERR_OK;
	return check(p, def_text(object, "type"), object, table_def_ignores_case(def_text(object, "sql")), written);
}

int name_case_check_column(struct planner *p, const json_t *table, const json_t *column, const struct token *written)
{
	return column != NULL ? check(p, "column", column, table_def_column_ignores_case(table, column), written) : ERR_OK;
}

void name_case_adopt(json_t *table)
{
	json_t *column;

	if (table_def_is_typed(table))
		return;
	def_set(json_object_get(table, "note"), "dialect", "postgresql");
	def_set(json_object_get(table, "note"), "origin", "sqlite"); /* its rows need not have the canonical forms */
	json_object_set_new(table, "is_bare", json_true());
	for (size_t i = 0; (column = json_array_get(json_object_get(table, "columns"), i)) != NULL; i++)
		json_object_set_new(column, "is_bare", json_true());
}
