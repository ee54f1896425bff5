#include "store/frontend/ddl/alter.h"

#include "core/base/try.h"
#include "store/frontend/ddl/alter_column.h"
#include "store/frontend/ddl/define.h"
#include "store/frontend/ddl/depend.h"
#include "store/frontend/ddl/history_switch.h"
#include "store/frontend/ddl/identity.h"
#include "store/frontend/ddl/name_case.h"
#include "store/frontend/ddl/rebuild.h"
#include "store/frontend/ddl/retype.h"
#include "store/frontend/ddl/sequence.h"
#include "store/frontend/text/note.h"
#include "store/frontend/text/token_step.h"
#include "store/frontend/translate/stored.h"

#include <string.h>

/* --- ADD --- */

/* The stored rows need not be touched for this part, nor read. A foreign key has its own check. */
static bool is_satisfied(const json_t *part)
{
	return def_is(part, "type", "f") || def_is(part, "type", "0");
}

/* What the existing rows get in a new column. */
static const char *first_value(struct planner *p, const json_t *table, const json_t *column)
{
	const json_t *fill = table_def_part(table, "d", def_text(column, "name"));
	const char *now = "(" STORED_STATEMENT_TIME ")", *text;
	struct sqltype type = table_def_type(column);
	struct buf sql = {0};

	if (fill == NULL)
		return "NULL";
	if (!p->in->is_postgresql || !stored_default_needs_session(def_text(fill, "expr"), type.oid))
		return def_text(fill, "expr");
	stored_put_default(&sql, def_text(fill, "expr"), type,
	                   &(struct stored_session){now, now,
	                                            planner_format(p, "%Q", p->in->zone != NULL ? p->in->zone : "UTC")});
	text = planner_format(p, "%s", sql.data);
	buf_done(&sql);
	return text;
}

/* The sqlite dialect leaves types and expressions to SQLite, which gets to see none in a rehearsal. */
static int check_sqlites_syntax(struct planner *p, json_t *table)
{
	struct shadow_info info;
	const char *sql;

	if (p->in->is_postgresql || !p->is_rehearsal || planner_require_column(p, table, "mha_any") == NULL)
		return ERR_OK;
	sql = planner_format(p, "CREATE TABLE %s", rebuild_table_text(p, table));
	if (shadow_prepare(p->in->shadow, sql, strlen(sql), &info, p->e) != ERR_OK) {
		p->e->position = 0; /* it would be one in the new text */
		return ERR_SQL;
	}
	shadow_info_done(&info);
	return ERR_OK;
}

static int add_definition(struct planner *p, json_t *table)
{
	const json_t *columns = json_object_get(table, "columns"), *parts = json_object_get(table, "parts");
	size_t first_column = json_array_size(columns), first_part = json_array_size(parts), i;

	if (!token_is_name(&p->w.t))
		return planner_syntax_error(p);
	table_def_read_item(table, &p->w, p->in->is_postgresql);
	json_t *column = json_array_get(columns, first_column);
	if (column == NULL && json_array_size(parts) == first_part)
		return planner_syntax_error(p);
	TRY(define_items(p, table, first_column, first_part));
	TRY(check_sqlites_syntax(p, table));
	if (column != NULL)
		def_set(column, "source", first_value(p, table, column));
	planner_change(table, CHANGE_DEFINITION);
	for (i = first_part; i < json_array_size(parts); i++)
		if (!is_satisfied(json_array_get(parts, i)))
			planner_change(table, CHANGE_ROWS);
	return ERR_OK;
}

static int add_item(struct planner *p, json_t *table)
{
	const json_t *existing = NULL;
	bool is_optional;

	(void)planner_eat(p, "COLUMN");
	is_optional = planner_eat(p, "IF NOT EXISTS");
	if (!table_def_starts_constraint(&p->w.t))
		existing = table_def_column(table, json_string_value(planner_keep(p, def_name(&p->w.t, p->in->is_postgresql))));
	if (name_case_check_column(p, table, existing, &p->w.t) != ERR_OK)
		return ERR_SQL;
	return is_optional && existing != NULL ? planner_rehearse(p, add_definition) : add_definition(p, table);
}

/* --- DROP --- */

/* SQLite compares names without case, so the sqlite dialect does. */
static json_t *find_constraint(struct planner *p, const json_t *table, const char *name)
{
	json_t *part = table_def_constraint(table, name);
	size_t i;

	if (part != NULL || p->in->is_postgresql)
		return part;
	for (i = 0; (part = json_array_get(json_object_get(table, "parts"), i)) != NULL; i++)
		if (def_is(part, "name", name) && strchr("pufc", def_text(part, "type")[0]) != NULL)
			break;
	return part;
}

static int fail_no_constraint(struct planner *p, const json_t *table, const char *name)
{
	return sqlerr_set(p->e, "42704", "constraint \"%s\" of relation \"%s\" does not exist", name, def_text(table, "name"));
}

static int drop_constraint(struct planner *p, json_t *table)
{
	bool is_optional = planner_eat(p, "IF EXISTS"), is_key;
	const char *name = planner_name(p);
	struct dropping d = {.is_cascade = planner_eat_cascade(p)};
	json_t *part = name != NULL ? find_constraint(p, table, name) : NULL, *rowid = table_def_rowid_column(table);

	if (part == NULL)
		return name == NULL ? ERR_SQL : is_optional ? ERR_OK : fail_no_constraint(p, table, name);
	is_key = depend_is_key(part);
	if (def_is(part, "type", "p") && rowid != NULL) {
		define_not_null(table, def_text(rowid, "name"));
		identity_allow_other_key(p, table, rowid);
	}
	depend_remove_part(table, planner_keep(p, json_incref(part)));
	planner_change(table, is_key ? CHANGE_ROWS : CHANGE_DEFINITION);
	d.what = planner_format(p, "constraint %s on table %s", name, def_text(table, "name"));
	return is_key ? depend_drop_orphans(p, &d, table, json_object_get(part, "columns")) : ERR_OK;
}

/* --- RENAME --- */

static int read_new_name(struct planner *p, const char **ret)
{
	if (!planner_eat(p, "TO"))
		return planner_syntax_error(p);
	*ret = planner_name(p);
	return *ret != NULL ? ERR_OK : ERR_SQL;
}

static int rename_constraint(struct planner *p, json_t *table, const char *name)
{
	json_t *part = find_constraint(p, table, name);
	const char *to = "";

	if (read_new_name(p, &to) != ERR_OK)
		return ERR_SQL;
	if (part == NULL)
		return fail_no_constraint(p, table, name);
	if (table_def_constraint(table, to) != NULL)
		return sqlerr_set(p->e, "42710", "constraint \"%s\" for relation \"%s\" already exists", to,
		                  def_text(table, "name"));
	def_set(part, "name", to);
	planner_change(table, CHANGE_DEFINITION);
	return ERR_OK;
}

/* SQLite takes the table's own name in another case for a conflict, so that needs a detour. */
static int rename_table(struct planner *p, const char *own)
{
	const char *to = planner_new_name(p);
	json_t *other = to != NULL ? planner_find(p, to) : NULL;

	if (to == NULL)
		return ERR_SQL;
	if (p->in->is_postgresql && def_is(other, "name", own) && strcmp(own, to) != 0) {
		planner_step(p, "native", planner_format(p, "ALTER TABLE \"%w\" RENAME TO mha_renamed", own), NULL);
		own = "mha_renamed";
	} else if (name_case_check(p, other, &p->last_name) != ERR_OK) {
		return ERR_SQL;
	} else if (other != NULL) {
		return sqlerr_set(p->e, "42P07", "relation \"%s\" already exists", to);
	}
	planner_step(p, "native", planner_format(p, "ALTER TABLE \"%w\" RENAME TO \"%w\"", own, to), NULL);
	return ERR_OK;
}

/* SQLite renames tables and columns itself, in everything that refers to them. */
static int rename_item(struct planner *p, json_t *table)
{
	const char *own = def_text(table, "name"), *name, *to = "";
	const json_t *column, *other;

	planner_note_written(p, own);
	if (planner_eat(p, "TO"))
		return rename_table(p, own);
	if (planner_eat(p, "CONSTRAINT"))
		return (name = planner_name(p)) != NULL ? rename_constraint(p, table, name) : ERR_SQL;
	(void)planner_eat(p, "COLUMN");
	name = planner_name(p);
	column = planner_require_column(p, table, name);
	if (column == NULL || read_new_name(p, &to) != ERR_OK)
		return ERR_SQL;
	other = table_def_column(table, to);
	if (other != column && name_case_check_column(p, table, other, &p->last_name) != ERR_OK)
		return ERR_SQL;
	planner_step(p, "native", planner_format(p, "ALTER TABLE \"%w\" RENAME COLUMN \"%w\" TO \"%w\"", own, name, to), NULL);
	return ERR_OK;
}

/* --- the statements --- */

/* These concern logical replication, row security and the command CLUSTER, which the store lacks. */
static bool eat_marking(struct planner *p)
{
	return planner_eat(p, "REPLICA IDENTITY FULL") || planner_eat(p, "REPLICA IDENTITY DEFAULT") ||
	       planner_eat(p, "REPLICA IDENTITY NOTHING") || planner_eat(p, "SET WITHOUT CLUSTER") ||
	       planner_eat(p, "DISABLE ROW LEVEL SECURITY");
}

static int read_marked_index(struct planner *p, const json_t *table)
{
	const char *name = planner_name(p);
	const json_t *index;

	if (name == NULL)
		return ERR_SQL;
	index = planner_find(p, name);
	if (depend_is_key(table_def_constraint(table, name)) ||
	    (def_is(index, "type", "index") && def_is(index, "table", def_text(table, "name"))))
		return ERR_OK;
	if (index != NULL || depend_table_of_key(p, name) != NULL)
		return sqlerr_set(p->e, "42809", "\"%s\" is not an index for table \"%s\"", name, def_text(table, "name"));
	return sqlerr_set(p->e, "42704", "index \"%s\" for table \"%s\" does not exist", name, def_text(table, "name"));
}

static int run_action(struct planner *p, json_t *table, const json_t *before)
{
	if (planner_eat_owner(p) || eat_marking(p))
		return ERR_OK;
	if (planner_eat(p, "CLUSTER ON") || planner_eat(p, "REPLICA IDENTITY USING INDEX"))
		return read_marked_index(p, table);
	if (planner_eat(p, "DROP CONSTRAINT"))
		return drop_constraint(p, table);
	if (planner_eat(p, "DROP"))
		return alter_column_drop(p, table);
	if (planner_eat(p, "ADD"))
		return add_item(p, table);
	if (!token_is_word(&p->w.t, "ALTER") || planner_eat(p, "ALTER CONSTRAINT"))
		return p->w.t.kind == TOKEN_END ? planner_syntax_error(p) : planner_expect_end(p);
	words_next(&p->w);
	return alter_column(p, table, before);
}

/* PostgreSQL carries out the actions in this order, wherever they stand. So it names a new column's checks first. */
enum pass { PASS_DROP, PASS_TYPE, PASS_REST, PASS_CHECK };

static enum pass pass_of(struct words w)
{
	if (words_eat(&w, "ADD CHECK"))
		return PASS_CHECK;
	if (words_eat(&w, "ALTER")) {
		(void)words_eat(&w, "COLUMN");
		words_next(&w);
		if (words_eat(&w, "TYPE") || words_eat(&w, "SET DATA TYPE"))
			return PASS_TYPE;
	}
	return token_is_word(&w.t, "DROP") ? PASS_DROP : PASS_REST;
}

static int run_actions(struct planner *p, json_t *table, const json_t *before, struct words actions, enum pass pass)
{
	p->w = actions;
	do {
		if (pass_of(p->w) != pass ? planner_expression(p, NULL) == NULL
		                          : planner_forgive(p, run_action(p, table, before)) != ERR_OK)
			return ERR_SQL;
	} while (planner_eat_symbol(p, ','));
	return planner_expect_end(p);
}

static int change_table(struct planner *p, json_t *table)
{
	const struct words actions = p->w;

	if (planner_eat(p, "RENAME"))
		return rename_item(p, table);
	if (planner_eat(p, "ENABLE HISTORY"))
		return history_switch_enable(p, table);
	if (planner_eat(p, "DISABLE HISTORY"))
		return history_switch_disable(p, table);
	if (p->in->is_postgresql)
		name_case_adopt(table);
	const json_t *before = planner_keep(p, json_deep_copy(table));
	TRY(run_actions(p, table, before, actions, PASS_DROP));
	TRY(run_actions(p, table, before, actions, PASS_TYPE));
	TRY(retype_table(p, table, before));
	TRY(run_actions(p, table, before, actions, PASS_REST));
	return run_actions(p, table, before, actions, PASS_CHECK);
}

int alter_table(struct planner *p)
{
	const struct words start = p->w;
	bool is_optional = planner_eat(p, "IF EXISTS");
	const char *name;
	struct words actions;
	json_t *table;

	(void)planner_eat(p, "ONLY"); /* no table inherits from another */
	name = planner_object_name(p);
	if (name != NULL && planner_find(p, name) == NULL && sequence_exists(p, name)) {
		p->w = start;
		return sequence_alter(p);
	}
	if (name != NULL && is_optional && planner_find(p, name) == NULL)
		return planner_rehearse(p, change_table);
	if (name != NULL && is_optional && name_case_check(p, planner_find(p, name), &p->last_name) != ERR_OK)
		return ERR_SQL;
	actions = p->w;
	if (name != NULL && planner_eat_owner(p) && p->w.t.kind == TOKEN_END && name_case_finds(p, planner_find(p, name), name))
		return ERR_OK;
	p->w = actions;
	table = name != NULL ? planner_def(planner_require(p, name, "table")) : NULL;
	return table != NULL ? change_table(p, table) : ERR_SQL;
}

int alter_index(struct planner *p)
{
	bool is_optional = planner_eat(p, "IF EXISTS");
	const char *name = planner_object_name(p), *to = "", *sql;
	json_t *object = name != NULL && planner_find(p, name) == NULL ? depend_table_of_key(p, name) : NULL;
	struct token old;

	if (name == NULL || (is_optional && name_case_check(p, planner_find(p, name), &p->last_name) != ERR_OK))
		return ERR_SQL;
	if (!planner_eat(p, "RENAME"))
		return planner_refuse(p, "ALTER INDEX other than RENAME", "Drop the index and create it again.");
	if (object != NULL)
		return planner_require(p, def_text(object, "name"), "table") != NULL
		               ? rename_constraint(p, planner_def(object), name)
		               : ERR_SQL;
	if (read_new_name(p, &to) != ERR_OK)
		return ERR_SQL;
	if (is_optional && planner_find(p, name) == NULL)
		return ERR_OK;
	object = planner_require(p, name, "index");
	if (object == NULL)
		return ERR_SQL;
	if (strcmp(def_text(object, "name"), to) == 0)
		return sqlerr_set(p->e, "42P07", "relation \"%s\" already exists", to);
	planner_drop(p, object); /* first, because the new name may differ only in case */
	if (name_case_check(p, planner_find(p, to), &p->last_name) != ERR_OK)
		return ERR_SQL;
	sql = def_text(object, "sql");
	old = note_object_name(sql, strlen(sql));
	planner_step(p, "run", planner_format(p, "%.*s\"%w\"%s", (int)(old.at - sql), sql, to, old.at + old.len), NULL);
	return ERR_OK;
}

int alter_view(struct planner *p)
{
	const char *name = planner_object_name(p);

	if (name == NULL || planner_require(p, name, "view") == NULL)
		return ERR_SQL;
	return planner_eat_owner(p) ? ERR_OK
	                            : planner_refuse(p, "ALTER VIEW other than OWNER TO", "Use CREATE OR REPLACE VIEW.");
}

int alter_schema(struct planner *p)
{
	const char *name = planner_name(p);

	if (name != NULL && strcmp(name, "public") == 0 && planner_eat_owner(p))
		return ERR_OK;
	return planner_refuse(p, "this ALTER SCHEMA", "All tables are in the schema \"public\".");
}
