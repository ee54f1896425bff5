#include "store/frontend/ddl/depend.h"

#include "store/frontend/shadow/objects.h"
#include "store/frontend/text/ddl.h"
#include "store/frontend/text/token_step.h"

#include <string.h>
#include <strings.h>

#define NAME_PREFIX_BYTES 24

/* Without reading its definition, which is slow. A quote in a name is doubled in the text. */
static bool may_mention(const json_t *object, const char *name)
{
	return json_object_get(object, "def") != NULL || strpbrk(name, "\"'`") != NULL ||
	       strcasestr(def_text(object, "sql"), name) != NULL;
}

/* The name is in the text or a note, or it is made of the table's, of which at least the beginning is kept. */
bool depend_may_name(const json_t *object, const char *name)
{
	const char *table = def_text(object, "name");

	return strpbrk(name, "\\*") != NULL || may_mention(object, name) ||
	       strncasecmp(name, table, strnlen(table, NAME_PREFIX_BYTES)) == 0;
}

json_t *depend_referrers(struct planner *p, const char *table)
{
	json_t *pairs = planner_keep(p, json_array()), *object, *part;
	size_t i, k;

	for (i = 0; (object = json_array_get(p->objects, i)) != NULL; i++) {
		if (!def_is(object, "type", "table") || !may_mention(object, table))
			continue;
		for (k = 0; (part = json_array_get(json_object_get(planner_def(object), "parts"), k)) != NULL; k++)
			if (def_is(part, "type", "f") && def_is(part, "table", table))
				json_array_append_new(pairs, json_pack("[O, O]", planner_def(object), part));
	}
	return pairs;
}

json_t *depend_referenced_columns(const json_t *parent, const json_t *foreign_key)
{
	json_t *refs = json_object_get(foreign_key, "refs");

	return refs != NULL ? refs : json_object_get(table_def_part(parent, "p", NULL), "columns");
}

static bool is_same_set(const json_t *a, const json_t *b)
{
	size_t i;

	for (i = 0; i < json_array_size(a); i++)
		if (!def_has_name(b, json_string_value(json_array_get(a, i))))
			return false;
	return json_array_size(a) == json_array_size(b);
}

json_t *depend_unique_columns(struct planner *p, const char *sql)
{
	json_t *keys = planner_keep(p, ddl_index_keys(sql, strlen(sql))), *names = planner_keep(p, json_array()), *key;
	struct words w = words_start(sql, 1);
	size_t i, len;

	if (!token_is_word(&w.t, "UNIQUE") || ddl_index_where(sql, strlen(sql), &len) != NULL)
		return NULL;
	for (i = 0; (key = json_array_get(keys, i)) != NULL; i++) {
		w = words_start(def_text(key, "text"), 0);
		json_array_append_new(names, def_name(&w.t, false));
		words_next(&w);
		if (w.t.kind != TOKEN_END && !token_is_word(&w.t, "COLLATE"))
			return NULL;
	}
	return names;
}

bool depend_is_key(const json_t *part)
{
	return def_is(part, "type", "p") || def_is(part, "type", "u");
}

json_t *depend_table_of_key(struct planner *p, const char *name)
{
	json_t *object;

	for (size_t i = 0; (object = json_array_get(p->objects, i)) != NULL; i++)
		if (def_is(object, "type", "table") && depend_may_name(object, name) &&
		    depend_is_key(table_def_constraint(planner_def(object), name)))
			break;
	return object;
}

bool depend_has_unique_key(struct planner *p, const json_t *table, const json_t *columns)
{
	const json_t *item;
	size_t i;

	if (json_array_size(columns) == 0)
		return false;
	for (i = 0; (item = json_array_get(json_object_get(table, "parts"), i)) != NULL; i++)
		if (depend_is_key(item) && is_same_set(columns, json_object_get(item, "columns")))
			return true;
	for (i = 0; (item = json_array_get(p->objects, i)) != NULL; i++)
		if (def_is(item, "type", "index") && def_is(item, "table", def_text(table, "name")) &&
		    is_same_set(columns, depend_unique_columns(p, def_text(item, "sql"))))
			return true;
	return false;
}

json_t *depend_views(struct planner *p, const char *relation, const char *column)
{
	json_t *views = planner_keep(p, json_array()), *object;
	size_t i;

	for (i = 0; (object = json_array_get(p->objects, i)) != NULL; i++)
		if (def_is(object, "type", "view") && !def_is(object, "name", relation) &&
		    objects_view_reads(p->in->shadow, def_text(object, "name"), relation, column))
			json_array_append(views, object);
	return views;
}

static int restrict_drop(struct planner *p, const struct dropping *d, const char *dependent)
{
	sqlerr_set(p->e, "2BP01", "cannot drop %s because other objects depend on it: %s", d->what, dependent);
	sqlerr_hint(p->e, "Use DROP ... CASCADE to drop the dependent objects too.");
	return ERR_SQL;
}

static int drop_object(struct planner *p, const struct dropping *d, json_t *object)
{
	if (!d->is_cascade)
		return restrict_drop(p, d, planner_format(p, "%s %s", def_text(object, "type"), def_text(object, "name")));
	planner_drop(p, object);
	return ERR_OK;
}

/* A view on a view reads what the inner one reads, so it is found too. */
int depend_drop_views(struct planner *p, const struct dropping *d, const char *relation, const char *column)
{
	const json_t *views = depend_views(p, relation, column);
	size_t i;

	for (i = 0; i < json_array_size(views); i++)
		if (drop_object(p, d, json_array_get(views, i)) != ERR_OK)
			return ERR_SQL;
	return ERR_OK;
}

static bool may_use_column(const json_t *object, const char *table, const char *column)
{
	return def_is(object, "type", "trigger") && may_mention(object, table) && may_mention(object, column);
}

int depend_drop_triggers(struct planner *p, const struct dropping *d, const char *table, const char *column)
{
	json_t *users = NULL, *object;

	for (size_t i = 0; (object = json_array_get(p->objects, i)) != NULL; i++) {
		if (!may_use_column(object, table, column))
			continue;
		if (users == NULL)
			users = planner_keep(p, objects_triggers_using(p->in->shadow, table, column, p->e));
		if (users == NULL)
			return ERR_SQL;
		if (def_has_name(users, def_text(object, "name")) && drop_object(p, d, object) != ERR_OK)
			return ERR_SQL;
	}
	return ERR_OK;
}

void depend_remove_part(json_t *table, const json_t *part)
{
	json_t *parts = json_object_get(table, "parts");
	size_t i;

	for (i = 0; i < json_array_size(parts); i++)
		if (json_array_get(parts, i) == part)
			break;
	json_array_remove(parts, i);
}

int depend_drop_referrer(struct planner *p, const struct dropping *d, const json_t *pair)
{
	json_t *child = json_array_get(pair, 0), *key = json_array_get(pair, 1);

	if (!d->is_cascade)
		return restrict_drop(p, d,
		                     planner_format(p, "constraint %s on table %s", def_text(key, "name"),
		                                    def_text(child, "name")));
	depend_remove_part(child, key);
	planner_change(child, CHANGE_DEFINITION);
	return ERR_OK;
}

static bool has_common_name(const json_t *a, const json_t *b)
{
	for (size_t i = 0; i < json_array_size(a); i++)
		if (def_has_name(b, json_string_value(json_array_get(a, i))))
			return true;
	return false;
}

int depend_drop_orphans(struct planner *p, const struct dropping *d, const json_t *table, const json_t *columns)
{
	const json_t *pairs = depend_referrers(p, def_text(table, "name")), *pair;

	for (size_t i = 0; (pair = json_array_get(pairs, i)) != NULL; i++) {
		const json_t *refs = depend_referenced_columns(table, json_array_get(pair, 1));

		/* In SQLite's notation, a foreign key can be older than its unique key. */
		if (refs != NULL && !has_common_name(refs, columns))
			continue;
		if (!depend_has_unique_key(p, table, refs) && depend_drop_referrer(p, d, pair) != ERR_OK)
			return ERR_SQL;
	}
	return ERR_OK;
}
