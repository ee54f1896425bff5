#include "store/frontend/ddl/sequence.h"

#include "core/base/try.h"
#include "store/frontend/ddl/depend.h"
#include "store/frontend/ddl/identity.h"
#include "store/frontend/ddl/name_case.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/text/type_name.h"

#include <string.h>

static const char *view_name(struct planner *p, const char *name)
{
	return planner_format(p, SEQUENCE_VIEW "%s", name);
}

json_t *sequence_user(struct planner *p, const char *name)
{
	json_t *object, *sequence;

	for (size_t i = 0; (object = json_array_get(p->objects, i)) != NULL; i++) {
		if (!def_is(object, "type", "table") || !depend_may_name(object, name))
			continue;
		sequence = planner_keep(p, table_def_sequence_name(planner_def(object)));
		if (sequence != NULL && strcmp(json_string_value(sequence), name) == 0)
			return planner_def(object);
	}
	return NULL;
}

bool sequence_exists(struct planner *p, const char *name)
{
	return planner_find_note(p, view_name(p, name)) != NULL || sequence_user(p, name) != NULL;
}

static int fail_missing(struct planner *p, const char *name)
{
	return sqlerr_set(p->e, "42P01", "no such sequence: %s", name);
}

/* --- defaults --- */

static void skip_cast(struct words *w, const char *type)
{
	struct words rest = *w;

	if (strncmp(rest.t.at, "::", 2) != 0)
		return;
	words_next(&rest);
	if (words_eat_name(&rest, type))
		*w = rest;
}

/* 's', 's'::regclass, 's'::text or ('s'::text)::regclass */
static bool read_argument(struct words *w, struct token *ret)
{
	bool is_enclosed = words_eat_symbol(w, '(');

	if (w->t.kind != TOKEN_STRING)
		return false;
	*ret = words_skip(w);
	skip_cast(w, "text");
	if (is_enclosed && !words_eat_symbol(w, ')'))
		return false;
	skip_cast(w, "regclass");
	return true;
}

const char *sequence_of_default(struct planner *p, const char *expr)
{
	struct words w = words_start(expr, 0), position = p->w;
	struct token text;
	const char *name;

	if (!p->in->is_postgresql || !words_eat_name(&w, "nextval") || !words_eat_symbol(&w, '('))
		return "";
	if (!read_argument(&w, &text) || !words_eat_symbol(&w, ')') || w.t.kind != TOKEN_END)
		return "";
	p->w = words_start(json_string_value(planner_keep(p, def_name(&text, false))), 0);
	name = planner_object_name(p);
	if (name == NULL || p->w.t.kind != TOKEN_END)
		name = "";
	p->w = position;
	return name;
}

/* PostgreSQL looks up a name of type text only when a row is inserted, so pg_dump may create the sequence after the table. */
int sequence_attach(struct planner *p, json_t *table, json_t *column, const char *expr)
{
	const char *name = sequence_of_default(p, expr);
	json_t *view = planner_find_note(p, view_name(p, name));
	const json_t *user = view == NULL ? sequence_user(p, name) : NULL;
	bool is_new = json_is_true(json_object_get(table, "is_new"));
	bool is_awaited = view == NULL && user == NULL;

	if (is_awaited && !def_mentions(expr, "text"))
		return fail_missing(p, name);
	if (user != NULL && !(is_new && def_is(user, "name", def_text(table, "name")))) /* CREATE TABLE IF NOT EXISTS, again */
		return planner_refuse(p, "a sequence that several columns share", "Give each column its own.");
	if (!is_new && table_def_part(table, "n", def_text(column, "name")) == NULL) /* SQLite would number its NULLs */
		return planner_refuse(p, "a sequence for a column that allows NULL", "Use SET NOT NULL first.");
	if (identity_add(p, table, column, "serial", def_text(json_object_get(planner_def(view), "note"), "options")) != ERR_OK)
		return ERR_SQL;
	def_set(json_object_get(column, "note"), "sequence", name);
	json_object_set(json_object_get(column, "note"), "sequence_comment",
	                json_object_get(json_object_get(planner_def(view), "note"), "comment"));
	if (is_awaited)
		json_object_set_new(json_object_get(column, "note"), "is_awaited", json_true());
	identity_allow_other_key(p, table, column);
	if (view != NULL)
		planner_drop(p, view);
	return ERR_OK;
}

/* --- the statements --- */

/* [public.]table.column. user is the table whose column has the sequence already, or NULL. */
static int read_owner(struct planner *p, const json_t *user)
{
	json_t *table, *column;

	if (token_is_word(&p->w.t, "NONE"))
		return planner_refuse(p, "OWNED BY NONE", "A sequence belongs to the column that uses it.");
	column = planner_read_column(p, &table);
	if (column == NULL)
		return ERR_SQL;
	if (user != NULL && column != table_def_rowid_column(user))
		return planner_refuse(p, "OWNED BY another column", "A sequence belongs to the column that uses it.");
	return ERR_OK;
}

/* The column has counted with the default options so far. */
static int create_awaited(struct planner *p, json_t *table, const char *name, const char *options)
{
	json_t *column = table_def_rowid_column(table), *note = json_object_get(column, "note");

	if (planner_require(p, def_text(table, "name"), "table") == NULL)
		return ERR_SQL;
	json_object_del(note, "is_awaited");
	json_object_del(note, "auto");
	if (identity_add(p, table, column, "serial", options) != ERR_OK)
		return ERR_SQL;
	def_set(note, "sequence", name);
	planner_change(table, CHANGE_ROWS);
	return ERR_OK;
}

int sequence_create(struct planner *p)
{
	bool is_optional = planner_eat(p, "IF NOT EXISTS");
	const char *name = planner_new_name(p), *options = p->w.t.at;
	json_t *trial = planner_keep(p, json_pack("{s:s, s:s, s:{}}", "name", "", "type", "BIGINT", "note"));
	json_t *note = planner_keep(p, json_object());

	if (name == NULL)
		return ERR_SQL;
	(void)words_seek(&p->w, "OWNED");
	def_set(note, "options", planner_format(p, "%.*s", (int)(p->w.t.at - options), options));
	TRY(identity_add(p, planner_keep(p, table_def_new("")), trial, "serial", def_text(note, "options")));
	if (planner_eat(p, "OWNED BY"))
		TRY(read_owner(p, NULL));
	json_t *user = sequence_user(p, name);
	if (user != NULL && json_object_get(json_object_get(table_def_rowid_column(user), "note"), "is_awaited") != NULL)
		return create_awaited(p, user, name, def_text(note, "options"));
	if (name_case_finds(p, planner_find(p, name), name) || sequence_exists(p, name))
		return is_optional ? ERR_OK : sqlerr_set(p->e, "42P07", "relation \"%s\" already exists", name);
	return planner_store_note(p, view_name(p, name), note);
}

/* A sequence ends with its column's type, so only a narrower type would change it. */
static int read_type(struct planner *p, const json_t *table)
{
	const json_t *column = table_def_rowid_column(table);
	struct sqltype type;

	if (!type_name_read(&p->w.t, p->w.end, &type) || !sqltype_is_integer(type.oid))
		return sqlerr_set(p->e, "22023", "sequence type must be smallint, integer, or bigint");
	if (column != NULL && !type_holds(type.oid, table_def_maximum(table, column)))
		return planner_refuse(p, "a sequence of a narrower type than its column", "Change the column's type first.");
	return ERR_OK;
}

/* table is the one that uses the sequence, or NULL. */
static int change_sequence(struct planner *p, json_t *table)
{
	const char *name;

	if (planner_eat_owner(p))
		return ERR_OK;
	if (planner_eat(p, "OWNED BY"))
		return read_owner(p, table);
	if (table == NULL)
		return planner_refuse(p, "changing a sequence that no column uses", "Drop it and create it again.");
	if (!p->is_rehearsal && planner_require(p, def_text(table, "name"), "table") == NULL)
		return ERR_SQL;
	if (planner_eat(p, "AS"))
		return read_type(p, table);
	if (planner_eat(p, "RESTART"))
		return identity_read_restart(p, table);
	if (!planner_eat(p, "RENAME TO"))
		return planner_refuse(p, "ALTER SEQUENCE other than AS, RESTART, RENAME and OWNED BY",
		                      "A sequence counts upward by 1.");
	name = planner_name(p);
	if (name != NULL && sequence_exists(p, name))
		return sqlerr_set(p->e, "42P07", "relation \"%s\" already exists", name);
	def_set(json_object_get(table_def_rowid_column(table), "note"), "sequence", name);
	planner_change(table, CHANGE_DEFINITION);
	p->out->is_ddl = true;
	return name != NULL ? ERR_OK : ERR_SQL;
}

int sequence_alter(struct planner *p)
{
	bool is_optional = planner_eat(p, "IF EXISTS");
	const char *name = planner_object_name(p);

	if (name == NULL)
		return ERR_SQL;
	if (!sequence_exists(p, name))
		return is_optional ? planner_rehearse(p, change_sequence) : fail_missing(p, name);
	return change_sequence(p, sequence_user(p, name));
}

static int drop_used(struct planner *p, json_t *table, const char *name, bool is_cascade)
{
	json_t *column = table_def_rowid_column(table);

	if (planner_require(p, def_text(table, "name"), "table") == NULL)
		return ERR_SQL;
	if (!is_cascade || !def_is(json_object_get(column, "note"), "auto", "serial"))
		return sqlerr_set(p->e, "2BP01", "cannot drop sequence %s because table %s depends on it", name,
		                  def_text(table, "name"));
	identity_remove(p, table, column);
	planner_change(table, CHANGE_ROWS);
	return ERR_OK;
}

int sequence_drop(struct planner *p)
{
	bool is_optional = planner_eat(p, "IF EXISTS");
	const json_t *names = planner_object_names(p);
	bool is_cascade = planner_eat_cascade(p);
	int rc = names != NULL ? ERR_OK : ERR_SQL;

	for (size_t i = 0; rc == ERR_OK && i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));
		json_t *view = planner_find_note(p, view_name(p, name)), *table = sequence_user(p, name);

		if (view != NULL)
			planner_drop(p, view);
		else if (table != NULL)
			rc = drop_used(p, table, name, is_cascade);
		else if (!is_optional)
			rc = fail_missing(p, name);
	}
	return rc;
}
