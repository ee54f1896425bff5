#include "store/frontend/translate/write.h"

#include "core/sql/token.h"
#include "store/frontend/function/function.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/from.h"
#include "store/frontend/translate/select.h"
#include "store/frontend/translate/stored.h"
#include "store/frontend/translate/term.h"
#include "store/frontend/translate/volatile.h"

#include <string.h>
#include <strings.h>

/* SQLite accepts NULL in a primary key, and takes it for "the next number" in a rowid. */
static bool needs_null_check(const struct relation_column *c)
{
	return c->is_rowid || (c->is_key && !c->is_not_null);
}

/* A parameter that occurs only here is converted when it is bound: SQLite compiles many function calls in quadratic time. */
static const char *assign(struct translator *t, struct expr x, const struct relation_column *c)
{
	const char *sql;

	if (c->is_generated)
		return translator_fail(t, "428C9", "cannot assign a value to the generated column \"%s\"", c->name).sql;
	sql = coerce_for_column(t, x, c->type, c->name);
	if (x.param != 0 && t->param_uses[x.param - 1] == 1 && c->type.oid != 0 && t->scope->may_bind &&
	    enum_of(c->type.oid) == 0) {
		t->out->params[x.param - 1].column = c->type;
		t->out->params[x.param - 1].is_key = needs_null_check(c);
		return x.sql;
	}
	if (!needs_null_check(c) || (x.constant != NULL && x.constant->type != DQ_NULL))
		return sql;
	return sql_format(t, FUNCTION_PREFIX "not_null(%s, %s)", sql, sql_quote(t, c->name, '\''));
}

/* --- defaults --- */

static bool is_default_now(const struct relation_column *c)
{
	return stored_is_now(c->default_sql, c->type.oid);
}

/* A string that a released version stored as it was written. NULL: the default is something else. */
static const char *default_string(struct translator *t, const struct relation_column *c)
{
	size_t len = c->default_sql != NULL ? strlen(c->default_sql) : 0;
	struct token token;
	char *text;

	if (len == 0 || !value_has_canonical_form(c->type.oid))
		return NULL;
	token = token_next(c->default_sql, c->default_sql + len);
	text = arena_alloc(&t->arena, len);
	return token.kind == TOKEN_STRING && token.len == len && token_value(&token, text, len) ? text : NULL;
}

/* SQLite would give an omitted column another value than PostgreSQL. */
static bool needs_default(struct translator *t, const struct relation_column *c)
{
	return c->has_dropped_default || is_default_now(c) || default_string(t, c) != NULL;
}

static const char *default_of(struct translator *t, const struct relation_column *c)
{
	const char *text = default_string(t, c);

	if (c->has_dropped_default)
		return assign(t, expr_null(), c);
	if (is_default_now(c) || text != NULL)
		return coerce_for_column(t, text != NULL ? expr_string(t, text) : expr_now(t), c->type, c->name);
	return c->default_sql != NULL ? sql_format(t, "(%s)", c->default_sql) : "NULL";
}

static const char *assign_term(struct translator *t, const struct term *term, const struct relation_column *c)
{
	t->at = term->at;
	return term->kind == TERM_DEFAULT ? default_of(t, c) : assign(t, translate_term(t, term), c);
}

/* --- columns --- */

static bool has_column(const struct list *columns, const struct relation_column *c)
{
	size_t i;

	for (i = 0; i < columns->count; i++)
		if (columns->items[i] == c)
			return true;
	return false;
}

static const struct relation_column *add_column(struct translator *t, const struct relation *r, const char *name,
                                                struct list *to)
{
	const struct relation_column *c = relation_column(r, name);

	if (c == NULL || (!c->ignores_case && strcmp(c->name, name) != 0))
		translator_fail(t, "42703", "column \"%s\" of relation %s does not exist", name, r->sql);
	else if (has_column(to, c))
		translator_fail(t, "42701", "column \"%s\" specified more than once", name);
	else
		list_add(&t->arena, to, (void *)c);
	return t->has_failed ? NULL : c;
}

static const char *translate_set(struct translator *t, const struct relation *r, const struct list *set)
{
	struct list assigned = {0};
	struct buf sql = {0};
	size_t i;

	for (i = 0; i < set->count; i++) {
		const struct target *target = set->items[i];
		const struct relation_column *c = add_column(t, r, target->name, &assigned);

		if (c != NULL)
			buf_printf(&sql, "%s%s = %s", i > 0 ? ", " : "", sql_quote(t, c->name, '"'),
			           assign_term(t, target->term, c));
	}
	return sql_take(t, &sql);
}

/* --- INSERT --- */

struct insertion {
	const struct relation *table;
	struct list columns;  /* that get a value from the statement */
	const char *defaults; /* ", a, b": the values of the omitted columns whose stored default is not exact */
	struct buf names;
};

static void choose_columns(struct translator *t, const struct query *q, struct insertion *in, size_t width)
{
	const struct relation *r = in->table;
	size_t i;

	for (i = 0; i < q->columns.count; i++)
		add_column(t, r, q->columns.items[i], &in->columns);
	for (i = 0; q->columns.count == 0 && i < width && i < r->column_count; i++)
		list_add(&t->arena, &in->columns, &r->columns[i]);
	if (in->columns.count != width)
		translator_fail(t, "42601", "INSERT has %zu target columns but %zu expressions", in->columns.count, width);
	for (i = 0; i < in->columns.count; i++) {
		const struct relation_column *c = in->columns.items[i];

		if (!c->is_generated)
			buf_printf(&in->names, ", %s", sql_quote(t, c->name, '"'));
	}
	for (i = 0; i < r->column_count; i++) {
		const struct relation_column *c = &r->columns[i];

		if (has_column(&in->columns, c) || !needs_default(t, c))
			continue;
		buf_printf(&in->names, ", %s", sql_quote(t, c->name, '"'));
		in->defaults = sql_format(t, "%s, %s", in->defaults, default_of(t, c));
	}
}

static const char *insert_values(struct translator *t, const struct query *q, struct insertion *in)
{
	const struct list *rows = &q->source->rows;
	struct buf sql = {0};
	size_t row, i;

	choose_columns(t, q, in, ((const struct term *)rows->items[0])->args.count);
	t->scope->may_bind = true;
	for (row = 0; row < rows->count && !t->has_failed; row++) {
		const struct term *values = rows->items[row];
		size_t start;

		if (values->args.count != in->columns.count)
			translator_fail(t, "42601", "VALUES lists must all be the same length");
		buf_puts(&sql, row > 0 ? ", (" : "VALUES (");
		for (i = 0, start = sql.len; i < in->columns.count && !t->has_failed; i++) {
			const struct relation_column *c = in->columns.items[i];

			if (c->is_generated && term_arg(values, i)->kind == TERM_DEFAULT)
				continue;
			buf_puts(&sql, sql.len > start ? ", " : "");
			buf_puts(&sql, assign_term(t, term_arg(values, i), c));
		}
		buf_puts(&sql, in->defaults);
		buf_puts(&sql, ")");
	}
	t->scope->may_bind = false;
	return sql_take(t, &sql);
}

/* Without WHERE, SQLite would take the ON of ON CONFLICT for that of a join. */
static const char *insert_query(struct translator *t, const struct query *q, struct insertion *in)
{
	struct selection s = translate_query(t, q->source);
	size_t i;

	s = s.is_distinct ? selection_wrap(t, &s) : s;
	choose_columns(t, q, in, s.columns.count);
	for (i = 0; i < in->columns.count && !t->has_failed; i++)
		*selection_expr(&s, i) = expr_of(OID_TEXT, assign(t, *selection_expr(&s, i), in->columns.items[i]));
	return sql_format(t, "SELECT *%s FROM (%s) WHERE true", in->defaults, selection_sql(t, &s, false));
}

/* The target has to be spelt like the index that it means. */
static const char *conflict_keys(struct translator *t, const struct on_conflict *c, const struct relation *r, const char *name,
                                 const char **ret_where)
{
	const struct translate_input *in = t->in;
	struct translate_input stored = *in;
	struct name_scope scope;
	struct buf keys = {0};
	size_t i;

	stored.is_stored = true;
	t->in = &stored;
	names_enter(t, &scope);
	scope.columns = names_add_table(t, name, r, NULL)->columns;
	for (i = 0; i < c->keys.count; i++)
		buf_printf(&keys, "%s%s", i > 0 ? ", " : "",
		           coerce_for_column(t, translate_term(t, c->keys.items[i]), sqltype_of(0), ""));
	*ret_where = translate_clause(t, "WHERE", c->key_where);
	names_leave(t);
	t->in = in;
	return sql_take(t, &keys);
}

/* SQLite would update a row again that this statement has just written. PostgreSQL refuses that. */
static const char *refuse_repeated_keys(struct translator *t, const struct query *q, const struct insertion *in,
                                        const char *names, const char *rows)
{
	const char *name = q->table->alias != NULL ? q->table->alias : q->table->name, *omitted = "", *where;
	const char *keys = conflict_keys(t, q->conflict, in->table, name, &where);
	size_t i;

	for (i = 0; i < in->table->column_count; i++) {
		const struct relation_column *c = &in->table->columns[i];

		if (c->is_generated || (!has_column(&in->columns, c) && !needs_default(t, c)))
			omitted = sql_format(t, "%s, (%s) AS %s", omitted, c->default_sql != NULL ? c->default_sql : "NULL",
			                     sql_quote(t, c->name, '"'));
	}
	/* A key equals itself unless it contains NULL. */
	return sql_format(t,
	                  "WITH mha_rows(%s) AS MATERIALIZED (%s) SELECT * FROM mha_rows WHERE " FUNCTION_PREFIX
	                  "once((SELECT coalesce(max(mha_count), 0) FROM (SELECT count(*) AS mha_count FROM (SELECT * FROM"
	                  " (SELECT *%s FROM mha_rows)%s) WHERE (%s) = (%s) GROUP BY %s)))",
	                  names, rows, omitted, where, keys, keys, keys);
}

static const char *translate_insert(struct translator *t, const struct query *q, const struct relation *r)
{
	const struct query *source = q->source;
	struct insertion in = {.table = r, .defaults = ""};
	const char *rows, *names;

	if (source == NULL) {
		choose_columns(t, q, &in, 0);
		rows = in.defaults[0] != '\0' ? sql_format(t, "VALUES (%s)", in.defaults + 2) : "DEFAULT VALUES";
	} else if (source->kind == QUERY_VALUES && source->order.count + source->ctes.count == 0 && source->limit == NULL &&
	           source->offset == NULL) {
		rows = insert_values(t, q, &in);
	} else {
		rows = insert_query(t, q, &in);
	}
	names = sql_take(t, &in.names);
	if (q->conflict != NULL && q->conflict->set.count > 0 && q->conflict->keys.count > 0 && names[0] != '\0' &&
	    source != NULL && (source->kind != QUERY_VALUES || source->rows.count > 1))
		rows = refuse_repeated_keys(t, q, &in, names + 2, rows);
	return sql_format(t, names[0] != '\0' ? "INSERT INTO %s (%s) %s" : "INSERT INTO %s%s %s", r->sql,
	                  names + (names[0] != '\0' ? 2 : 0), rows);
}

static const char *translate_conflict(struct translator *t, const struct on_conflict *c, const struct relation *r,
                                      const char *name)
{
	const char *target = "", *set, *where;
	struct name_scope scope;

	if (c->keys.count > 0) {
		target = conflict_keys(t, c, r, name, &where);
		target = sql_format(t, " (%s)%s", target, where);
	}
	if (c->set.count == 0)
		return sql_format(t, " ON CONFLICT%s DO NOTHING", target);
	names_enter(t, &scope);
	names_add_table(t, "excluded", r, "excluded");
	set = translate_set(t, r, &c->set);
	where = translate_clause(t, "WHERE", c->where);
	names_leave(t);
	return sql_format(t, " ON CONFLICT%s DO UPDATE SET %s%s", target, set, where);
}

/* --- UPDATE and DELETE --- */

/* Without FROM, SQLite changes one row after the other, and a subquery would see the earlier changes. */
static const char *translate_update(struct translator *t, const struct query *q, const struct relation *r)
{
	const char *from = from_translate(t, q), *set, *where;
	unsigned aliases = t->alias_count;

	set = translate_set(t, r, &q->set);
	where = volatile_where(t, q, NULL);
	if (from[0] == '\0' && t->alias_count != aliases)
		from = "(SELECT 1)";
	return sql_format(t, "UPDATE %s SET %s%s%s%s", r->sql, set, from[0] != '\0' ? " FROM " : "", from, where);
}

/* The columns that identify a row, each behind its table's name. "": it is a view. */
static const char *row_identity(struct translator *t, const struct relation *r, bool has_rowid)
{
	struct buf sql = {0};

	if (has_rowid)
		return sql_format(t, "%s._rowid_", r->sql);
	for (size_t i = 0; i < r->column_count; i++)
		if (r->columns[i].is_key)
			buf_printf(&sql, "%s%s.%s", sql.len > 0 ? ", " : "", r->sql, sql_quote(t, r->columns[i].name, '"'));
	return sql_take(t, &sql);
}

/* A join reads the tables of USING once. A correlated subquery would read them for each row. */
static const char *translate_delete(struct translator *t, const struct query *q, const struct relation *r, const char *with)
{
	const char *from = from_translate(t, q), *where = volatile_where(t, q, NULL);
	uint32_t oid;
	bool has_rowid =
	        shadow_column(t->in->shadow, q->table->name, "_rowid_", &oid) == 1 && relation_column(r, "_rowid_") == NULL;
	const char *identity = row_identity(t, r, has_rowid);

	if (from[0] != '\0' && identity[0] != '\0')
		where = sql_format(t, " WHERE (%s) IN (SELECT %s FROM %s, %s%s)", identity, identity, from, r->sql, where);
	else if (from[0] != '\0')
		where = sql_format(t, " WHERE EXISTS (SELECT 1 FROM %s%s)", from, where);
	if (has_rowid) {
		t->deleted_with = sql_format(t, "%s%s mha_gone AS MATERIALIZED (SELECT _rowid_ AS mha_row, * FROM %s%s)", with,
		                             with[0] != '\0' ? "," : "WITH", r->sql, where);
		t->deleted_from =
		        sql_format(t, "mha_gone AS %s WHERE (SELECT mha_delete(%s, json_group_array(mha_row)) FROM mha_gone)",
		                   r->sql, sql_quote(t, q->table->name, '\''));
	}
	return sql_format(t, "DELETE FROM %s%s", r->sql, where);
}

/* --- whole statements --- */

/* SQLite evaluates RETURNING and DO UPDATE between its changes. In PostgreSQL their subqueries see none of them. */
static void check_late_reads(struct translator *t, const char *sql)
{
	json_auto_t *writes = t->reads.count > 0 && !t->has_failed ? objects_writes(t->in->shadow, sql) : NULL;
	json_auto_t *tested = json_object();
	struct sqlerr e;

	for (size_t i = 0; i < json_array_size(writes); i++) {
		const char *table = def_text(json_array_get(writes, i), "table");

		for (size_t n = 0; json_object_get(tested, table) == NULL && n < t->reads.count; n++) {
			if (strcasecmp(t->reads.items[n], table) != 0 &&
			    !objects_view_reads(t->in->shadow, t->reads.items[n], table, NULL))
				continue;
			sqlerr_set(&e, "0A000",
			           "a subquery in RETURNING or ON CONFLICT cannot read table \"%s\", which the statement "
			           "changes",
			           table);
			sqlerr_hint(&e, "Read it in an earlier statement of the same transaction.");
			translator_fail_as(t, &e);
		}
		json_object_set_new_nocheck(tested, table, json_true());
	}
}

/* The target keeps its own name, because RETURNING knows no alias. */
const char *write_translate(struct translator *t, const struct query *q, struct list *ret_returning)
{
	const char *name = q->table->alias != NULL ? q->table->alias : q->table->name, *with = translate_with(t, q), *sql = "";
	const struct relation *r = from_find_table(t, q->table);
	struct name_scope scope;

	if (r == NULL)
		return "";
	names_enter(t, &scope);
	if (q->kind == QUERY_INSERT)
		sql = translate_insert(t, q, r);
	if (q->kind != QUERY_INSERT || q->conflict != NULL || q->targets.count > 0)
		scope.columns = names_add_table(t, name, r, r->sql)->columns;
	if (q->kind != QUERY_INSERT)
		sql = q->kind == QUERY_UPDATE ? translate_update(t, q, r) : translate_delete(t, q, r, with);
	t->is_amid_changes = true;
	t->reads = (struct list){0};
	if (q->conflict != NULL)
		sql = sql_format(t, "%s%s", sql, translate_conflict(t, q->conflict, r, name));
	*ret_returning = translate_targets(t, &q->targets);
	names_leave(t);
	sql = sql_format(t, "%s%s", with, sql);
	check_late_reads(t, sql);
	return sql;
}
