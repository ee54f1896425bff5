#include "store/frontend/ddl/alter_column.h"

#include "core/base/try.h"
#include "store/frontend/ddl/define.h"
#include "store/frontend/ddl/depend.h"
#include "store/frontend/ddl/foreign_key.h"
#include "store/frontend/ddl/identity.h"
#include "store/frontend/ddl/key_type.h"
#include "store/frontend/ddl/name_case.h"
#include "store/frontend/ddl/sequence.h"
#include "store/frontend/text/column_use.h"
#include "store/frontend/text/table_part.h"
#include "store/frontend/text/token_step.h"

#include <string.h>

static bool is_index_on(const json_t *object, const json_t *table, const char *column)
{
	return def_is(object, "type", "index") && def_is(object, "table", def_text(table, "name")) &&
	       column_use_in_index(def_text(object, "sql"), column);
}

/* --- DROP COLUMN --- */

static void drop_parts(json_t *table, const char *name)
{
	json_t *parts = json_object_get(table, "parts"), *part;
	size_t i;

	while ((part = table_def_stray_check(table, name)) != NULL)
		json_object_del(part, "column"); /* it becomes a table constraint */
	for (i = json_array_size(parts); i-- > 0;) {
		part = json_array_get(parts, i);
		if (def_is(part, "column", name) || def_has_name(json_object_get(part, "columns"), name))
			json_array_remove(parts, i);
	}
}

/* The part of a generated column that uses the column; NULL: there is none. */
static const json_t *find_generated(const json_t *table, const char *name)
{
	const json_t *part;

	for (size_t i = 0; (part = json_array_get(json_object_get(table, "parts"), i)) != NULL; i++)
		if (def_is(part, "type", "g") && column_use_in_expression(def_text(part, "expr"), name))
			break;
	return part;
}

static int drop_column(struct planner *p, const struct dropping *d, json_t *table, json_t *column)
{
	json_t *columns = json_object_get(table, "columns"), *object;
	const char *own = def_text(table, "name"), *name = def_text(planner_keep(p, json_incref(column)), "name");
	const json_t *generated;
	size_t i;

	drop_parts(table, name);
	while ((generated = find_generated(table, name)) != NULL) {
		if (!d->is_cascade)
			return sqlerr_set(p->e, "2BP01",
			                  "cannot drop column \"%s\" because generated column \"%s\" depends on it", name,
			                  def_text(generated, "column"));
		TRY(drop_column(p, d, table, table_def_column(table, def_text(generated, "column"))));
	}
	TRY(depend_drop_views(p, d, own, name));
	TRY(depend_drop_triggers(p, d, own, name));
	for (i = 0; (object = json_array_get(p->objects, i)) != NULL; i++)
		if (is_index_on(object, table, name))
			planner_drop(p, object);
	for (i = 0; json_array_get(columns, i) != column;)
		i++;
	json_array_remove(columns, i);
	planner_change(table, CHANGE_ROWS);
	return depend_drop_orphans(p, d, table, planner_keep(p, json_pack("[o]", json_string_nocheck(name))));
}

int alter_column_drop(struct planner *p, json_t *table)
{
	json_t *column;
	const char *name;
	struct dropping d;
	bool is_optional;

	(void)planner_eat(p, "COLUMN");
	is_optional = planner_eat(p, "IF EXISTS");
	name = planner_name(p);
	d.is_cascade = planner_eat_cascade(p);
	if (name == NULL || name_case_check_column(p, table, table_def_column(table, name), &p->last_name) != ERR_OK)
		return ERR_SQL;
	if (is_optional && table_def_column(table, name) == NULL)
		return ERR_OK;
	column = planner_require_column(p, table, name);
	d.what = planner_format(p, "column %s of table %s", name, def_text(table, "name"));
	return column != NULL ? drop_column(p, &d, table, column) : ERR_SQL;
}

/* --- TYPE --- */

/* The expression does not pass the shadow's authorizer, so it may read no table. */
static int check_using(struct planner *p, const char *expr)
{
	struct words w = words_start(expr, 0);

	while (w.t.kind != TOKEN_END)
		if ((!words_eat(&w, "WITH TIME ZONE") && token_is_select(&w.t)) ||
		    (words_eat(&w, "IN") && !token_is_symbol(&w.t, '(')))
			return planner_refuse(p, "a subquery in USING", "Add a column and fill it with UPDATE.");
		else
			words_next(&w);
	return ERR_OK;
}

/* In the sqlite dialect, what the postgresql dialect cannot translate keeps SQLite's meaning. */
static const char *conversion(struct planner *p, const json_t *before, const char *name, const char *expr, struct sqltype type)
{
	const char *quoted = planner_format(p, "\"%w\"", name), *sql = NULL;
	bool is_typed = type.oid != 0 && table_def_type(table_def_column(before, name)).oid != 0;

	if (expr != NULL && check_using(p, expr) != ERR_OK)
		return NULL;
	if (is_typed || p->in->is_postgresql)
		sql = define_translate(p, before, expr != NULL ? expr : quoted, type, STORED_NOWHERE);
	if (sql == NULL && expr == NULL && strcmp(p->e->sqlstate, "42804") == 0) {
		sqlerr_set(p->e, "42804", "column \"%s\" cannot be cast automatically to type %s", name,
		           sqltype_title(type.oid));
		sqlerr_hint(p->e, "You might need to specify \"USING %s::%s\".", quoted, sqltype_title(type.oid));
	}
	if (sql != NULL || p->in->is_postgresql || (is_typed && (expr == NULL || strcmp(p->e->sqlstate, "42703") == 0)))
		return sql;
	sql = expr != NULL ? define_rewrite(p, expr) : quoted;
	return sql != NULL ? planner_format(p, "(%s)", sql) : NULL;
}

/* The source of a default may have a local time, which another session would read as another instant. */
static bool keeps_instants(const char *before, const char *after)
{
	static const char offset[] = "+00:00'";

	for (struct words w = words_start(before, 0); w.t.kind != TOKEN_END; words_next(&w))
		if (w.t.kind == TOKEN_STRING && w.t.len > sizeof(offset) &&
		    memmem(w.t.at, w.t.len, offset, strlen(offset)) != NULL &&
		    memmem(after, strlen(after), w.t.at, w.t.len) == NULL)
			return false;
	return true;
}

/* A constant, or a default whose source is known, is converted with the column. */
static int convert_default(struct planner *p, json_t *table, json_t *column, uint32_t old_oid)
{
	const json_t *part = table_def_part(table, "d", def_text(column, "name"));
	const char *expr = def_text(json_object_get(column, "note"), "default");
	const char *stored = planner_format(p, "%s", def_text(part, "expr"));
	struct words w = words_start(stored, 0);

	if (expr[0] == '\0' && (w.t.kind == TOKEN_STRING || w.t.kind == TOKEN_NUMBER))
		expr = def_text(part, "expr");
	if (expr[0] == '\0' || (!p->in->is_postgresql && strcmp(expr, def_text(part, "expr")) != 0))
		return ERR_OK;
	if (p->in->is_postgresql && old_oid == OID_TIMESTAMPTZ && w.t.kind == TOKEN_STRING &&
	    strcmp(expr, TABLE_DEF_DROPPED) != 0)
		expr = planner_format(p, "%s::timestamp with time zone", stored);
	if (define_default(p, table, column, planner_format(p, "%s", expr)) == ERR_OK &&
	    (w.t.kind == TOKEN_STRING ||
	     keeps_instants(stored, def_text(table_def_part(table, "d", def_text(column, "name")), "expr"))))
		return ERR_OK;
	sqlerr_set(p->e, "42804", "default for column \"%s\" cannot be cast automatically to the new type",
	           def_text(column, "name"));
	sqlerr_hint(p->e, "Drop the default first, and set a new one afterwards.");
	return ERR_SQL;
}

static bool is_in_key(const struct planner *p, const json_t *table, const char *name)
{
	const json_t *item;

	for (size_t i = 0; (item = json_array_get(json_object_get(table, "parts"), i)) != NULL; i++)
		if (depend_is_key(item) && def_has_name(json_object_get(item, "columns"), name))
			return true;
	for (size_t i = 0; (item = json_array_get(p->objects, i)) != NULL; i++) {
		struct words w = words_start(def_text(item, "sql"), 1);

		if (words_eat(&w, "UNIQUE") && is_index_on(item, table, name))
			return true;
	}
	return false;
}

static int alter_type(struct planner *p, json_t *table, json_t *column, const json_t *before)
{
	const char *name = def_text(column, "name"), *text = planner_expression(p, "USING"), *expr = NULL;
	struct sqltype old = table_def_type(column), type;

	if (text == NULL || (planner_eat(p, "USING") && (expr = planner_expression(p, NULL)) == NULL))
		return ERR_SQL;
	if (!def_is(column, "source", "") || table_def_part(table, "g", name) != NULL)
		return planner_refuse(p, "changing the type of a generated column, or of one that this statement has changed",
		                      "Drop the column and add it with the new type.");
	if (define_type(p, column, text, &type) != ERR_OK)
		return ERR_SQL;
	if (!sqltype_is_integer(table_def_type(column).oid)) {
		if (!def_is(json_object_get(column, "note"), "auto", ""))
			return planner_refuse(p, "a SERIAL or identity column that is not an integer",
			                      "Drop its default or identity first.");
		identity_remove(p, table, column);
	}
	if (is_in_key(p, table, name) && key_type_check_column(p, column) != ERR_OK)
		return ERR_SQL;
	identity_limit(p, table, column);
	foreign_key_note_changed(p, table, name);
	if (p->in->is_postgresql && old.oid == OID_BPCHAR && type.oid != OID_BPCHAR)
		(void)define_trimming(table, name, false);
	/* SQLite would replace NULL in a rowid by the next number. */
	text = conversion(p, before, name, expr, type);
	if (text != NULL && expr != NULL && json_object_get(column, "is_rowid") != NULL)
		planner_check(p, planner_format(p, "SELECT 1 FROM \"%w\" WHERE %s IS NULL", def_text(table, "name"), text),
		              "23502", planner_format(p, "column \"%s\" would contain null values", name), "");
	def_set(column, "source", text);
	return text != NULL ? convert_default(p, table, column, old.oid) : ERR_SQL;
}

/* --- the other actions --- */

static int alter_default(struct planner *p, json_t *table, json_t *column, bool is_set)
{
	const json_t *note = json_object_get(column, "note");
	const char *expr = is_set ? planner_expression(p, NULL) : NULL;

	if (is_set && expr == NULL)
		return ERR_SQL;
	if (def_is(note, "auto", "always") || def_is(note, "auto", "default") ||
	    table_def_part(table, "g", def_text(column, "name")) != NULL)
		return sqlerr_set(p->e, "42601", "column \"%s\" is an identity or generated column", def_text(column, "name"));
	if (is_set && !def_is(note, "auto", "") && strcmp(def_text(note, "sequence"), sequence_of_default(p, expr)) == 0)
		return ERR_OK;
	identity_remove(p, table, column);
	if (define_default(p, table, column, expr) != ERR_OK)
		return ERR_SQL;
	if (is_set)
		json_object_set_new(table_def_part(table, "d", def_text(column, "name")), "is_new", json_true());
	return ERR_OK;
}

static int drop_not_null(struct planner *p, json_t *table, const char *name)
{
	const json_t *part;

	if (def_has_name(json_object_get(table_def_part(table, "s", NULL), "columns"), name))
		return planner_refuse(p, "NULL in a serial column", "Drop its default first.");
	if (def_has_name(json_object_get(table_def_part(table, "p", NULL), "columns"), name))
		return sqlerr_set(p->e, "42P16", "column \"%s\" is in a primary key", name);
	while ((part = table_def_part(table, "n", name)) != NULL)
		depend_remove_part(table, part);
	planner_change(table, CHANGE_DEFINITION);
	return ERR_OK;
}

static int add_identity(struct planner *p, json_t *table, json_t *column)
{
	const json_t *part = planner_keep(p, table_part_read(&p->w, json_object_get(column, "name"), true));

	if (!def_is(part, "type", "i") || !def_is(part, "rest", ""))
		return sqlerr_set(p->e, "42601", "syntax error: expected ADD GENERATED ... AS IDENTITY");
	if (table_def_part(table, "n", def_text(column, "name")) == NULL && json_object_get(column, "is_rowid") == NULL)
		return sqlerr_set(p->e, "55000", "column \"%s\" must be declared NOT NULL before identity can be added",
		                  def_text(column, "name"));
	if (identity_add(p, table, column, def_text(part, "auto"), def_text(part, "expr")) != ERR_OK)
		return ERR_SQL;
	identity_allow_other_key(p, table, column);
	return ERR_OK;
}

static int alter_identity(struct planner *p, json_t *table, json_t *column)
{
	json_t *note = json_object_get(column, "note");
	bool is_identity =
	        !def_is(note, "auto", "serial") && (!def_is(note, "auto", "") || json_object_get(column, "is_rowid") != NULL);
	bool is_optional = planner_eat(p, "DROP IDENTITY IF EXISTS");

	if (is_optional || planner_eat(p, "DROP IDENTITY")) {
		if (is_identity)
			identity_remove(p, table, column);
	} else if (planner_eat(p, "SET GENERATED ALWAYS")) {
		def_set(note, "auto", "always");
	} else if (planner_eat(p, "SET GENERATED BY DEFAULT")) {
		def_set(note, "auto", "default");
	} else if (!planner_eat(p, "RESTART")) {
		return p->w.t.kind == TOKEN_END ? planner_syntax_error(p) : planner_expect_end(p);
	} else if (is_identity) {
		return identity_read_restart(p, table);
	}
	if (is_identity || is_optional)
		return ERR_OK;
	return sqlerr_set(p->e, "55000", "column \"%s\" is not an identity column", def_text(column, "name"));
}

/* These tune PostgreSQL's planner and storage, and cannot affect a result. */
static bool eat_tuning(struct planner *p)
{
	struct words w = p->w;

	if (!words_eat(&w, "SET STATISTICS"))
		return planner_eat(p, "SET STORAGE PLAIN") || planner_eat(p, "SET STORAGE MAIN") ||
		       planner_eat(p, "SET STORAGE EXTERNAL") || planner_eat(p, "SET STORAGE EXTENDED");
	(void)words_eat_symbol(&w, '-');
	if (w.t.kind != TOKEN_NUMBER)
		return false;
	words_next(&w);
	p->w = w;
	return true;
}

int alter_column(struct planner *p, json_t *table, const json_t *before)
{
	json_t *column;

	(void)planner_eat(p, "COLUMN");
	column = planner_require_column(p, table, planner_name(p));
	if (column == NULL)
		return ERR_SQL;
	if (eat_tuning(p))
		return ERR_OK;
	if (planner_eat(p, "DROP NOT NULL"))
		return drop_not_null(p, table, def_text(column, "name"));
	planner_change(table, CHANGE_ROWS);
	if (planner_eat(p, "SET NOT NULL")) {
		define_not_null(table, def_text(column, "name"));
		return ERR_OK;
	}
	if (planner_eat(p, "TYPE") || planner_eat(p, "SET DATA TYPE"))
		return alter_type(p, table, column, before);
	if (planner_eat(p, "SET DEFAULT"))
		return alter_default(p, table, column, true);
	if (planner_eat(p, "DROP DEFAULT"))
		return alter_default(p, table, column, false);
	return planner_eat(p, "ADD") ? add_identity(p, table, column) : alter_identity(p, table, column);
}
