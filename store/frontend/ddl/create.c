#include "store/frontend/ddl/create.h"

#include "core/base/try.h"
#include "store/frontend/ddl/define.h"
#include "store/frontend/ddl/foreign_key.h"
#include "store/frontend/ddl/identity.h"
#include "store/frontend/ddl/key_type.h"
#include "store/frontend/ddl/name_case.h"
#include "store/frontend/ddl/rebuild.h"
#include "store/frontend/ddl/retype.h"
#include "store/frontend/text/note.h"
#include "store/frontend/text/quote.h"
#include "store/frontend/text/table_part.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/translate/translate.h"

#include <string.h>

/* Of a table or view. NULL: an error. */
static const char *read_new_name(struct planner *p)
{
	const char *name = planner_new_name(p);

	return name != NULL && name_case_check(p, planner_find(p, name), &p->last_name) == ERR_OK ? name : NULL;
}

/* --- tables --- */

static int read_table(struct planner *p, json_t *table)
{
	struct token first = token_after(&p->w.t, p->w.end);

	if (token_is_word(&p->w.t, "AS") || token_is_word(&first, "LIKE"))
		return planner_refuse(p, "CREATE TABLE with AS or LIKE", "Declare the columns, then use INSERT ... SELECT.");
	if (!table_def_read_list(table, &p->w, p->in->is_postgresql))
		return planner_syntax_error(p);
	if (!p->in->is_postgresql) {
		def_set(table, "options", planner_format(p, "%.*s", (int)(p->w.end - p->w.t.at), p->w.t.at));
		p->w.t = token_next(p->w.end, p->w.end);
	}
	table_part_eat_storage(&p->w);
	TRY(planner_expect_end(p));
	TRY(define_items(p, table, 0, 0));
	if (json_array_size(json_object_get(table, "columns")) == 0)
		return planner_refuse(p, "a table without columns", "Declare a column.");
	TRY(foreign_key_check_actions(p, table));
	return identity_settle(p, table);
}

int create_table(struct planner *p)
{
	bool is_optional = planner_eat(p, "IF NOT EXISTS");
	const char *name = read_new_name(p), *sql;
	json_t *table = planner_keep(p, table_def_new(name != NULL ? name : ""));

	p->is_skipped = is_optional && name != NULL && planner_find(p, name) != NULL;
	json_object_set_new(table, "is_new", json_true());
	if (p->in->is_postgresql)
		def_set(json_object_get(table, "note"), "dialect", "postgresql");
	if (name == NULL || read_table(p, table) != ERR_OK)
		return ERR_SQL;
	sql = planner_format(p, "CREATE TABLE %s%s", is_optional ? "IF NOT EXISTS " : "", rebuild_table_text(p, table));
	if (json_object_get(table, "restart") == NULL && json_array_size(p->steps) == 0 && !planner_has_changes(p)) {
		p->out->form = DDL_PLAIN;
		buf_puts(&p->out->sql, sql);
	} else if (!p->is_skipped) {
		planner_step(p, "native", sql, NULL);
		planner_note_written(p, name);
		identity_add_steps(p, table);
	} else {
		json_array_clear(p->steps);
	}
	return ERR_OK;
}

/* --- indexes --- */

/* SQLite would take such a key for the name of a column. */
static bool is_string(const char *sql)
{
	struct words w = words_start(sql, 0);

	while (token_is_symbol(&w.t, '('))
		words_next(&w);
	return words_skip(&w).kind == TOKEN_STRING && words_at_item_end(&w);
}

/* A column, a function call or an expression in parentheses. Adds its name to `names`. NULL: an error. */
static const char *read_index_key(struct planner *p, const json_t *table, bool is_unique, json_t *names)
{
	struct token first = p->w.t, last = token_depth(&first) > 0 ? first : token_after(&first, p->w.end);
	const json_t *column;
	const char *expr;

	json_array_append_new(names, token_is_name(&first) ? def_name(&first, true) : json_string("expr"));
	if (token_depth(&last) <= 0) {
		column = planner_require_column(p, table, planner_name(p));
		if (column == NULL || (is_unique && key_type_check_column(p, column) != ERR_OK))
			return NULL;
		return planner_format(p, "\"%w\"", def_text(column, "name"));
	}
	last = token_closing(last, p->w.end);
	p->w.t = token_after(&last, p->w.end);
	expr = planner_format(p, "%.*s", (int)(last.at + last.len - first.at), first.at);
	if (is_unique && key_type_check_expression(p, table, expr) != ERR_OK)
		return NULL;
	expr = define_translate(p, table, expr, sqltype_of(0), STORED_KEY);
	if (expr != NULL && is_string(expr)) {
		planner_refuse(p, "an index key that is a constant string", "Use (true).");
		return NULL;
	}
	return expr;
}

static int read_index_keys(struct planner *p, const json_t *table, bool is_unique, json_t *names, struct buf *out)
{
	const char *key;
	bool is_descending;

	if (planner_eat(p, "USING") && !words_eat_name(&p->w, "btree"))
		return planner_refuse(p, planner_format(p, "index method \"%.*s\"", (int)p->w.t.len, p->w.t.at), "Use btree.");
	if (!planner_eat_symbol(p, '('))
		return planner_syntax_error(p);
	do {
		key = read_index_key(p, table, is_unique, names);
		if (key == NULL)
			return ERR_SQL;
		if (planner_eat(p, "COLLATE") && define_read_collation(p) != ERR_OK)
			return ERR_SQL;
		/* These operator classes order by bytes, as every index here does. */
		(void)(words_eat_name(&p->w, "text_pattern_ops") || words_eat_name(&p->w, "varchar_pattern_ops") ||
		       words_eat_name(&p->w, "bpchar_pattern_ops"));
		is_descending = !planner_eat(p, "ASC") && planner_eat(p, "DESC");
		(void)(planner_eat(p, "NULLS FIRST") || planner_eat(p, "NULLS LAST")); /* no result depends on it */
		buf_printf(out, "%s%s%s", out->len > 0 ? ", " : "", key, is_descending ? " DESC" : "");
	} while (planner_eat_symbol(p, ','));
	if (planner_eat_symbol(p, ')'))
		return ERR_OK;
	return p->w.t.kind == TOKEN_END ? planner_syntax_error(p) : planner_expect_end(p);
}

static const char *index_name(struct planner *p, const json_t *table, const json_t *names)
{
	const char *name;
	unsigned number = 0;

	do
		name = json_string_value(planner_keep(p, table_def_make_name(def_text(table, "name"), names, "idx", number++)));
	while (planner_find(p, name) != NULL);
	return name;
}

static int create_any_index(struct planner *p, const char *unique)
{
	json_t *names = planner_keep(p, json_array()), *table;
	const char *name = "", *where = "", *target;
	struct buf keys = {0};
	bool is_optional;
	int rc;

	(void)planner_eat(p, "CONCURRENTLY"); /* the same index; writers wait for it, as for any transaction */
	is_optional = planner_eat(p, "IF NOT EXISTS");
	if (!token_is_word(&p->w.t, "ON")) {
		name = planner_name(p);
		if (name == NULL || name_case_check(p, planner_find(p, name), &p->last_name) != ERR_OK)
			return ERR_SQL;
		p->is_skipped = is_optional && planner_find(p, name) != NULL;
	}
	if (!planner_eat(p, "ON ONLY") && !planner_eat(p, "ON"))
		return planner_syntax_error(p);
	target = planner_object_name(p);
	table = target != NULL ? planner_def(planner_require(p, target, "table")) : NULL;
	rc = table != NULL ? read_index_keys(p, table, unique[0] != '\0', names, &keys) : ERR_SQL;
	table_part_eat_storage(&p->w);
	if (rc == ERR_OK && planner_eat(p, "WHERE")) {
		where = planner_expression(p, NULL);
		where = where != NULL ? define_translate(p, table, where, sqltype_of(OID_BOOL), STORED_KEY) : NULL;
	}
	p->out->form = DDL_PLAIN;
	if (rc == ERR_OK && where != NULL)
		buf_puts(&p->out->sql,
		         planner_format(p, "CREATE %sINDEX %s\"%w\" ON \"%w\" (%s)%s%s", unique,
		                        is_optional ? "IF NOT EXISTS " : "",
		                        name[0] != '\0' ? name : index_name(p, table, names), def_text(table, "name"),
		                        keys.data, where[0] != '\0' ? " WHERE " : "", where));
	buf_done(&keys);
	return where != NULL ? rc : ERR_SQL;
}

int create_index(struct planner *p)
{
	return create_any_index(p, "");
}

int create_unique_index(struct planner *p)
{
	return create_any_index(p, "UNIQUE ");
}

/* --- views --- */

/* The column list records the types, which SQLite knows only for plain columns. old is the view that is replaced, or NULL. */
static int write_view(struct planner *p, const json_t *view, const json_t *old, const struct translation *t, struct buf *out)
{
	const json_t *given = json_object_get(view, "columns"), *before = json_object_get(old, "columns");
	json_t *names = planner_keep(p, json_array());
	size_t i;

	if (json_array_size(given) > t->column_count)
		return sqlerr_set(p->e, "42601", "CREATE VIEW specifies more column names than columns");
	if (json_array_size(before) > t->column_count)
		return sqlerr_set(p->e, "42P16", "cannot drop columns from view");
	buf_puts(out, "CREATE VIEW ");
	def_write_name(out, old != NULL ? old : view);
	buf_puts(out, " (");
	for (i = 0; i < t->column_count; i++) {
		const char *name = i < json_array_size(given) ? def_text(json_array_get(given, i), "name") : t->columns[i].name;
		const json_t *was = json_array_get(before, i);

		if (def_has_name(names, name))
			return sqlerr_set(p->e, "42701", "column \"%s\" specified more than once", name);
		if (was != NULL &&
		    (strcmp(def_text(was, "name"), name) != 0 || !retype_is_same(table_def_type(was), t->columns[i].type)))
			return sqlerr_set(p->e, "42P16", "cannot change name or type of view column \"%s\"",
			                  def_text(was, "name"));
		json_array_append_new(names, json_string_nocheck(name));
		buf_puts(out, i > 0 ? ", " : "");
		quote_name(out, name);
		note_write(out, json_object_get(was, "note"));
		sqltype_annotate(out, t->columns[i].type);
	}
	buf_printf(out, ") AS %s", t->sql.data);
	return ERR_OK;
}

static int read_view_columns(struct planner *p, json_t *view)
{
	do {
		const char *name = planner_name(p);

		if (name == NULL)
			return ERR_SQL;
		json_array_append_new(json_object_get(view, "columns"), json_pack("{s:o}", "name", json_string_nocheck(name)));
	} while (planner_eat_symbol(p, ','));
	return planner_eat_symbol(p, ')') ? ERR_OK : planner_syntax_error(p);
}

static int read_view(struct planner *p, const char *name, const json_t *old, struct buf *out)
{
	struct translate_input in = {.shadow = p->in->shadow, .zone = p->in->zone, .is_stored = true};
	json_t *view = planner_keep(p, table_def_new(name));
	struct translation t = {0};
	int rc;

	if (planner_eat_symbol(p, '(') && read_view_columns(p, view) != ERR_OK)
		return ERR_SQL;
	if (!planner_eat(p, "AS"))
		return p->w.t.kind == TOKEN_END ? planner_syntax_error(p) : planner_expect_end(p);
	if (!token_is_select(&p->w.t) && !token_is_symbol(&p->w.t, '('))
		return planner_syntax_error(p);
	in.sql = p->w.t.at;
	in.len = (size_t)(p->w.end - in.sql);
	while (p->w.t.kind != TOKEN_END)
		if (planner_eat(p, "FOR UPDATE") || planner_eat(p, "FOR SHARE") || planner_eat(p, "FOR NO KEY") ||
		    planner_eat(p, "FOR KEY"))
			return planner_refuse(p, "a locking clause in a view", "Put it into the query that reads the view.");
		else
			words_next(&p->w);
	rc = translate_statement(&in, &t, p->e);
	if (rc == ERR_OK)
		rc = write_view(p, view, old, &t, out);
	else if (p->e->position > 0)
		p->e->position += token_position(p->in->sql, (size_t)(in.sql - p->in->sql)) - 1;
	translation_done(&t);
	return rc;
}

int create_view(struct planner *p)
{
	const char *name = read_new_name(p);

	p->out->form = DDL_PLAIN;
	return name != NULL ? read_view(p, name, NULL, &p->out->sql) : ERR_SQL;
}

int create_or_replace_view(struct planner *p)
{
	const char *name = read_new_name(p);
	json_t *old = name != NULL ? planner_find(p, name) : NULL;
	struct buf sql = {0};
	int rc;

	if (!p->in->is_postgresql)
		return planner_refuse(p, "CREATE OR REPLACE VIEW in the sqlite dialect",
		                      "Use DROP VIEW and CREATE VIEW in one transaction.");
	if (name == NULL || (old != NULL && planner_require(p, name, "view") == NULL))
		return ERR_SQL;
	rc = read_view(p, name, planner_def(old), &sql);
	if (rc == ERR_OK && old != NULL)
		rc = retype_check_view(p, def_text(old, "name"), sql.data);
	if (rc == ERR_OK && old != NULL)
		planner_step(p, "edit", def_text(old, "name"), sql.data); /* its triggers stay */
	else if (rc == ERR_OK)
		planner_step(p, "native", sql.data, NULL);
	buf_done(&sql);
	return rc;
}

int create_schema(struct planner *p)
{
	bool is_optional = planner_eat(p, "IF NOT EXISTS");
	const char *name = planner_name(p);

	if (name == NULL)
		return ERR_SQL;
	if (strcmp(name, "public") != 0)
		return planner_refuse(p, "CREATE SCHEMA", "All tables are in the schema \"public\".");
	return is_optional ? ERR_OK : sqlerr_set(p->e, "42P06", "schema \"public\" already exists");
}
