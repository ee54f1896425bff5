#include "store/frontend/ddl/planner.h"

#include "store/dq/names.h"
#include "store/frontend/ddl/name_case.h"
#include "store/frontend/pg/overrun.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/text/note.h"
#include "store/frontend/text/token_step.h"

#include <sqlite3.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

json_t *planner_keep(struct planner *p, json_t *value)
{
	json_array_append_new(p->kept, value);
	return value;
}

const char *planner_format(struct planner *p, const char *format, ...)
{
	const json_t *kept;
	va_list ap;
	char *text;

	va_start(ap, format);
	text = sqlite3_vmprintf(format, ap);
	va_end(ap);
	if (text == NULL)
		abort(); /* out of memory */
	kept = planner_keep(p, json_string_nocheck(text));
	sqlite3_free(text);
	return json_string_value(kept);
}

/* --- reading --- */

bool planner_eat(struct planner *p, const char *words)
{
	return words_eat(&p->w, words);
}

bool planner_eat_symbol(struct planner *p, char symbol)
{
	return words_eat_symbol(&p->w, symbol);
}

static int locate(struct planner *p)
{
	if (p->w.t.at >= p->in->sql && p->w.t.at <= p->in->sql + p->in->len)
		p->e->position = token_position(p->in->sql, (size_t)(p->w.t.at - p->in->sql));
	return ERR_SQL;
}

int planner_syntax_error(struct planner *p)
{
	if (p->w.t.kind == TOKEN_END)
		sqlerr_set(p->e, "42601", "syntax error at end of input");
	else
		sqlerr_set(p->e, "42601", "syntax error at or near \"%.*s\"", (int)p->w.t.len, p->w.t.at);
	return locate(p);
}

int planner_refuse(struct planner *p, const char *what, const char *hint)
{
	sqlerr_set(p->e, "0A000", "%.200s is not supported", what);
	sqlerr_hint(p->e, "%s", hint);
	return ERR_SQL;
}

int planner_expect_end(struct planner *p)
{
	if (p->w.t.kind == TOKEN_END)
		return ERR_OK;
	if (p->w.t.kind != TOKEN_WORD)
		return planner_syntax_error(p);
	planner_refuse(p, planner_format(p, "\"%.*s\" in %s", (int)(p->w.end - p->w.t.at), p->w.t.at, p->out->tag),
	               "Leave it out. The manual's page on schema changes lists the supported clauses.");
	return locate(p);
}

const char *planner_name(struct planner *p)
{
	const json_t *name;

	/* SQLite takes a string for a name. */
	if (!(token_is_name(&p->w.t) || (p->w.t.kind == TOKEN_STRING && !p->in->is_postgresql)) ||
	    (p->w.t.kind != TOKEN_WORD && p->w.t.len == 2 && p->in->is_postgresql)) {
		planner_syntax_error(p);
		return NULL;
	}
	name = planner_keep(p, def_name(&p->w.t, p->in->is_postgresql));
	p->last_name = p->w.t;
	words_next(&p->w);
	return json_string_value(name);
}

const char *planner_object_name(struct planner *p)
{
	const char *name = planner_name(p);

	if (name == NULL || !planner_eat_symbol(p, '.'))
		return name;
	if (strcasecmp(name, "public") == 0 || (strcasecmp(name, "main") == 0 && !p->in->is_postgresql))
		return planner_name(p);
	if (strcasecmp(name, "pg_catalog") == 0 || strcasecmp(name, "information_schema") == 0)
		sqlerr_set(p->e, "42501", "the system catalog is read-only");
	else
		sqlerr_set(p->e, "3F000", "schema \"%s\" does not exist", name);
	sqlerr_hint(p->e, "All tables are in the schema \"public\".");
	return NULL;
}

/* A script does not pass the shadow's authorizer, so its rules are applied here. */
static bool may_touch(struct planner *p, const char *name)
{
	p->out->is_secret = p->out->is_secret || strncasecmp(name, "secret_", 7) == 0;
	if (strncasecmp(name, "mha_", 4) != 0 && strncasecmp(name, "sqlite_", 7) != 0)
		return true;
	sqlerr_set(p->e, "42501", "tables whose names begin with %s_ are reserved for the store",
	           strncasecmp(name, "mha_", 4) == 0 ? "mha" : "sqlite");
	sqlerr_hint(p->e, "They are read-only.");
	return false;
}

const char *planner_new_name(struct planner *p)
{
	const char *name = planner_object_name(p);

	return name != NULL && may_touch(p, name) ? name : NULL;
}

static bool has_text(const json_t *texts, const char *text)
{
	for (size_t i = 0; i < json_array_size(texts); i++)
		if (strcmp(json_string_value(json_array_get(texts, i)), text) == 0)
			return true;
	return false;
}

static json_t *read_names(struct planner *p, bool are_dropped)
{
	json_t *names = planner_keep(p, json_array());
	const char *name;

	do {
		(void)planner_eat(p, "ONLY"); /* no table inherits from another */
		name = planner_new_name(p);
		if (name == NULL || (are_dropped && name_case_check(p, planner_find(p, name), &p->last_name) != ERR_OK))
			return NULL;
		if (overrun_check(p->e) != ERR_OK)
			return NULL;
		if (!has_text(names, name))
			json_array_append_new(names, json_string_nocheck(name));
	} while (planner_eat_symbol(p, ','));
	return names;
}

json_t *planner_object_names(struct planner *p)
{
	return read_names(p, false);
}

json_t *planner_dropped_names(struct planner *p)
{
	return read_names(p, true);
}

const char *planner_expression(struct planner *p, const char *stop)
{
	struct token first = p->w.t, last = {.at = first.at};

	while (!words_at_item_end(&p->w) && (stop == NULL || !token_is_word(&p->w.t, stop)))
		last = words_skip(&p->w);
	if (last.len == 0) {
		planner_syntax_error(p);
		return NULL;
	}
	return planner_format(p, "%.*s", (int)(last.at + last.len - first.at), first.at);
}

bool planner_eat_cascade(struct planner *p)
{
	return !planner_eat(p, "RESTRICT") && planner_eat(p, "CASCADE");
}

bool planner_eat_owner(struct planner *p)
{
	struct words w = p->w;

	if (!words_eat(&w, "OWNER TO") || !token_is_name(&w.t))
		return false;
	p->w.t = token_after(&w.t, w.end);
	return true;
}

int planner_forgive(struct planner *p, int rc)
{
	if (rc == ERR_OK || !p->is_rehearsal || strcmp(p->e->sqlstate, "42601") == 0 || strcmp(p->e->sqlstate, "0A000") == 0)
		return rc;
	*p->e = (struct sqlerr)SQLERR_INIT;
	return ERR_OK;
}

int planner_rehearse(struct planner *p, int (*read)(struct planner *p, json_t *table))
{
	struct ddl_plan plan = {.tag = p->out->tag};
	struct planner trial = *p;
	int rc;

	trial.is_rehearsal = trial.is_skipped = true;
	trial.out = &plan;
	trial.objects = planner_keep(p, json_array());
	trial.steps = planner_keep(p, json_array());
	rc = planner_forgive(&trial, read(&trial, planner_keep(p, table_def_new("absent"))));
	p->w = trial.w;
	buf_done(&plan.tables);
	return rc;
}

/* --- the schema --- */

json_t *planner_find(const struct planner *p, const char *name)
{
	json_t *object = p->is_rehearsal ? NULL : objects_find_listed(p->in->shadow, name);

	return def_is(object, "type", "") ? NULL : object;
}

json_t *planner_find_note(const struct planner *p, const char *view)
{
	json_t *object = planner_find(p, view);

	return strcmp(def_text(object, "name"), view) == 0 ? object : NULL;
}

static void hint_case(struct planner *p, const json_t *item)
{
	if (item != NULL)
		sqlerr_hint(p->e, "Perhaps you meant \"%s\", with the quotes.", def_text(item, "name"));
}

json_t *planner_require(struct planner *p, const char *name, const char *type)
{
	json_t *object = planner_find(p, name);
	bool is_index = strcmp(type, "index") == 0;

	if (!may_touch(p, object != NULL ? def_text(object, "table") : name))
		return NULL;
	if (!name_case_finds(p, object, name)) {
		sqlerr_set(p->e, is_index ? "42704" : "42P01", "no such %s: %s", type, name);
		hint_case(p, object);
		return NULL;
	}
	if (def_is(object, "type", type))
		return object;
	sqlerr_set(p->e, "42809", "\"%s\" is not %s %s", name, is_index ? "an" : "a", type);
	return NULL;
}

json_t *planner_def(json_t *object)
{
	json_t *def = json_object_get(object, "def"), *key;

	if (def != NULL || object == NULL)
		return def;
	def = table_def_read(def_text(object, "sql"), strlen(def_text(object, "sql")));
	json_object_set_new(object, "def", def);
	json_object_set_new(def, "had_sequence", json_boolean(table_def_has_sequence(def)));
	key = table_def_rowid_column(def);
	if (key != NULL)
		json_object_set_new(key, "is_rowid", json_true());
	return def;
}

json_t *planner_require_column(struct planner *p, const json_t *table, const char *name)
{
	json_t *column = name != NULL ? table_def_column(table, name) : NULL;

	if (column == NULL && name != NULL && p->is_rehearsal) {
		column = json_pack("{s:o, s:s, s:{}, s:b}", "name", json_string_nocheck(name), "type", "INTEGER", "note",
		                   "is_rowid", 1);
		json_array_append_new(json_object_get(table, "columns"), column);
	}
	if (name == NULL || p->is_rehearsal || name_case_finds_column(p, table, column, name))
		return column;
	sqlerr_set(p->e, "42703", "column \"%s\" of relation \"%s\" does not exist", name, def_text(table, "name"));
	hint_case(p, column);
	return NULL;
}

json_t *planner_read_column(struct planner *p, json_t **ret_table)
{
	struct token dot = token_after(&p->w.t, p->w.end), second = token_after(&dot, p->w.end);
	struct token third = token_after(&second, p->w.end);
	const char *name = token_is_symbol(&third, '.') ? planner_object_name(p) : planner_name(p), *column;

	if (name == NULL)
		return NULL;
	if (!planner_eat_symbol(p, '.')) {
		planner_syntax_error(p);
		return NULL;
	}
	column = planner_name(p);
	if (column == NULL)
		return NULL;
	*ret_table = planner_def(planner_require(p, name, def_is(planner_find(p, name), "type", "view") ? "view" : "table"));
	return *ret_table != NULL ? planner_require_column(p, *ret_table, column) : NULL;
}

void planner_change(json_t *table, enum planner_change change)
{
	if (json_integer_value(json_object_get(table, "change")) < change)
		json_object_set_new(table, "change", json_integer(change));
}

bool planner_has_changes(const struct planner *p)
{
	for (size_t i = 0; i < json_array_size(p->objects); i++)
		if (json_object_get(json_object_get(json_array_get(p->objects, i), "def"), "change") != NULL)
			return true;
	return false;
}

/* --- steps --- */

static void add_step(struct planner *p, const char *const *words, size_t count)
{
	json_t *step = json_array();
	size_t i;

	for (i = 0; i < count && words[i] != NULL; i++)
		json_array_append_new(step, json_string_nocheck(words[i]));
	json_array_append_new(p->steps, step);
}

void planner_step(struct planner *p, const char *kind, const char *first, const char *second)
{
	add_step(p, (const char *[]){kind, first, second}, 3);
}

void planner_check(struct planner *p, const char *query, const char *sqlstate, const char *text, const char *hint)
{
	add_step(p, (const char *[]){"check", query, sqlstate, text, hint}, 5);
}

void planner_note_written(struct planner *p, const char *table)
{
	names_add(&p->out->tables, table);
	p->out->is_secret = p->out->is_secret || strncasecmp(table, "secret_", 7) == 0;
}

int planner_store_note(struct planner *p, const char *view, const json_t *note)
{
	json_t *old = planner_find(p, view);
	struct buf sql = {0};

	if (old != planner_find_note(p, view))
		return planner_refuse(p, "a name that differs only in case from that of an existing sequence or function",
		                      "Drop the other one first, or choose another name.");
	buf_puts(&sql, planner_format(p, "CREATE VIEW \"%w\"", view));
	note_write(&sql, note);
	buf_puts(&sql, " AS SELECT NULL");
	if (old != NULL)
		planner_drop(p, old);
	planner_step(p, "native", sql.data, NULL);
	p->out->is_ddl = true;
	buf_done(&sql);
	return ERR_OK;
}

void planner_drop(struct planner *p, json_t *object)
{
	bool is_relation = def_is(object, "type", "table") || def_is(object, "type", "view");

	if (def_is(object, "type", "")) /* by a cascade */
		return;
	planner_step(p, "run", planner_format(p, "DROP %s \"%w\"", def_text(object, "type"), def_text(object, "name")), NULL);
	if (def_is(object, "type", "table"))
		planner_note_written(p, def_text(object, "name"));
	/* SQLite drops the indexes and triggers of a table or view with it. */
	for (size_t i = 0; is_relation && i < json_array_size(p->objects); i++)
		if (def_is(json_array_get(p->objects, i), "table", def_text(object, "name")))
			json_object_del(json_array_get(p->objects, i), "type");
	json_object_del(object, "type");
}
