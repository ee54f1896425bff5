#include "store/frontend/ddl/drop.h"

#include "store/frontend/ddl/define.h"
#include "store/frontend/ddl/depend.h"
#include "store/frontend/ddl/identity.h"
#include "store/frontend/ddl/name_case.h"
#include "store/frontend/text/grant.h"

#include <string.h>

/* [IF EXISTS] name, ...: the objects that exist. Borrowed; NULL: an error. */
static json_t *read_objects(struct planner *p, const char *type)
{
	bool is_optional = planner_eat(p, "IF EXISTS");
	json_t *names = planner_dropped_names(p), *objects = planner_keep(p, json_array()), *object;
	size_t i;

	for (i = 0; i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));

		if (is_optional && planner_find(p, name) == NULL)
			continue;
		object = planner_require(p, name, type);
		if (object == NULL)
			return NULL;
		json_array_append(objects, object);
	}
	return names != NULL ? objects : NULL;
}

/* All of them go first, so that they may depend on each other. */
static int drop_relations(struct planner *p, const json_t *objects, const char *type)
{
	struct dropping d = {.is_cascade = planner_eat_cascade(p)};
	const json_t *pairs;
	size_t i, k;

	for (i = 0; i < json_array_size(objects); i++)
		planner_drop(p, json_array_get(objects, i));
	for (i = 0; i < json_array_size(objects); i++) {
		const char *name = def_text(json_array_get(objects, i), "name");

		d.what = planner_format(p, "%s %s", type, name);
		pairs = depend_referrers(p, name);
		for (k = 0; k < json_array_size(pairs); k++)
			if (depend_drop_referrer(p, &d, json_array_get(pairs, k)) != ERR_OK)
				return ERR_SQL;
		if (depend_drop_views(p, &d, name, NULL) != ERR_OK)
			return ERR_SQL;
	}
	return ERR_OK;
}

/* SQLite deletes the rows of a table before it drops it, and so triggers the ON DELETE actions of others. */
static void protect_referrers(struct planner *p, const char *name)
{
	const json_t *pairs = depend_referrers(p, name), *pair;
	size_t i;

	for (i = 0; (pair = json_array_get(pairs, i)) != NULL; i++) {
		const json_t *key = json_array_get(pair, 1), *columns = json_object_get(key, "columns");
		const char *child = def_text(json_array_get(pair, 0), "name"), *list = define_name_list(p, columns);

		if (def_is(json_array_get(pair, 0), "name", name) || strchr("cnd", def_text(key, "delete")[0]) == NULL)
			continue;
		/* A row equals itself unless it contains NULL. */
		planner_check(p, planner_format(p, "SELECT 1 FROM \"%w\" WHERE %s = %s", child, list, list), "2BP01",
		              planner_format(p, "cannot drop table %s because rows of table %s refer to it", name, child),
		              "Use ALTER TABLE to change it, or DROP TABLE ... CASCADE to drop the foreign key and keep the "
		              "rows.");
	}
}

/* SQLite's own notation keeps SQLite's meaning: views and foreign keys wait for a new table of this name. */
int drop_table(struct planner *p)
{
	const json_t *objects = read_objects(p, "table"), *only = json_array_get(objects, 0);
	const char *name = def_text(only, "name");

	if (objects == NULL)
		return ERR_SQL;
	if (p->in->is_postgresql || p->w.t.kind != TOKEN_END || json_array_size(objects) > 1)
		return drop_relations(p, objects, "table");
	if (only != NULL) {
		protect_referrers(p, name);
		planner_step(p, "native", planner_format(p, "DROP TABLE \"%w\"", name), NULL);
		planner_note_written(p, name);
	}
	return ERR_OK;
}

int drop_view(struct planner *p)
{
	const json_t *objects = read_objects(p, "view");

	return objects != NULL ? drop_relations(p, objects, "view") : ERR_SQL;
}

int drop_index(struct planner *p)
{
	const json_t *objects;
	struct dropping d;
	json_t *index;
	size_t i;

	(void)planner_eat(p, "CONCURRENTLY");
	objects = read_objects(p, "index");
	d.is_cascade = planner_eat_cascade(p);
	for (i = 0; (index = json_array_get(objects, i)) != NULL; i++) {
		const json_t *columns = depend_unique_columns(p, def_text(index, "sql"));

		d.what = planner_format(p, "index %s", def_text(index, "name"));
		planner_drop(p, index);
		if (columns != NULL &&
		    depend_drop_orphans(p, &d, planner_def(planner_find(p, def_text(index, "table"))), columns) != ERR_OK)
			return ERR_SQL;
	}
	return objects != NULL ? ERR_OK : ERR_SQL;
}

int drop_trigger(struct planner *p)
{
	bool is_optional = planner_eat(p, "IF EXISTS");
	const char *name = planner_object_name(p), *table = "";
	const struct token written = p->last_name;
	json_t *object, *owner;
	size_t i;

	if (name == NULL || (planner_eat(p, "ON") && (table = planner_object_name(p)) == NULL))
		return ERR_SQL;
	(void)planner_eat_cascade(p); /* nothing depends on a trigger */
	for (i = 0; (object = json_array_get(p->objects, i)) != NULL; i++) {
		if (!def_is(object, "type", "trigger") || !def_is(object, "name", name) ||
		    (table[0] != '\0' && !def_is(object, "table", table)))
			continue;
		owner = planner_find(p, def_text(object, "table"));
		if (name_case_check(p, object, &written) != ERR_OK ||
		    planner_require(p, table[0] != '\0' ? table : def_text(owner, "name"), def_text(owner, "type")) == NULL)
			return ERR_SQL;
		planner_drop(p, object);
		return ERR_OK;
	}
	return is_optional ? ERR_OK : sqlerr_set(p->e, "42704", "no such trigger: %s", name);
}

/* --- TRUNCATE --- */

static int add_referrers(struct planner *p, json_t *names, const char *name, bool is_cascade)
{
	const json_t *pairs = depend_referrers(p, name), *child;
	size_t i;

	for (i = 0; (child = json_array_get(json_array_get(pairs, i), 0)) != NULL; i++) {
		if (def_has_name(names, def_text(child, "name")))
			continue;
		if (!is_cascade) {
			sqlerr_set(p->e, "0A000", "cannot truncate a table referenced in a foreign key constraint");
			sqlerr_hint(p->e, "Truncate table \"%s\" at the same time, or use TRUNCATE ... CASCADE.",
			            def_text(child, "name"));
			return ERR_SQL;
		}
		json_array_append(names, json_object_get(child, "name"));
	}
	return ERR_OK;
}

/* As in PostgreSQL, no DELETE trigger fires. */
int drop_rows(struct planner *p)
{
	json_t *names, *object;
	bool restarts, is_cascade;
	size_t i;

	(void)planner_eat(p, "TABLE");
	names = planner_dropped_names(p);
	restarts = !planner_eat(p, "CONTINUE IDENTITY") && planner_eat(p, "RESTART IDENTITY");
	is_cascade = planner_eat_cascade(p);
	for (i = 0; i < json_array_size(names); i++) {
		object = planner_require(p, json_string_value(json_array_get(names, i)), "table");
		if (object == NULL || add_referrers(p, names, def_text(object, "name"), is_cascade) != ERR_OK)
			return ERR_SQL;
		planner_step(p, "run", planner_format(p, "DELETE FROM \"%w\"", def_text(object, "name")), NULL);
		planner_note_written(p, def_text(object, "name"));
		needs_add(&p->out->needs, p->in->shadow, def_text(object, "name"), PRIVILEGE_TRUNCATE);
		if (restarts)
			identity_restart(planner_def(object));
	}
	p->out->needs.is_complete = !restarts; /* in PostgreSQL, only the owner restarts a sequence */
	return names != NULL ? ERR_OK : ERR_SQL;
}
