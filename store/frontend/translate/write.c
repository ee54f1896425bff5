#include "store/frontend/translate/write.h"

#include "core/sql/token.h"
#include "store/frontend/function/function.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/text/column_use.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/from.h"
#include "store/frontend/translate/select.h"
#include "store/frontend/translate/stored.h"
#include "store/frontend/translate/term.h"
#include "store/frontend/translate/volatile.h"
#include "store/frontend/value/fit.h"

#include <string.h>
#include <strings.h>

/* Returned. */
static json_t *read_definition(const struct translator *t, const struct query *q)
{
	const char *sql = objects_sql(t->in->shadow, q->table->name);

	return table_def_read(sql, strlen(sql));
}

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
	if (fit_converts_documents(c->type.oid, c->decltype)) {
		sql = sql_format(t, FUNCTION_PREFIX "document(%s, %s)", sql, sql_quote(t, c->name, '\''));
	} else if (x.param != 0 && t->param_uses[x.param - 1] == 1 && c->type.oid != 0 && t->scope->may_bind &&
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

static const char *session_default(struct translator *t, const struct relation_column *c)
{
	struct buf sql = {0};

	stored_put_default(&sql, c->default_sql, c->type, &(struct stored_session){expr_now(t).sql, "?2", t->zone_sql});
	return sql_take(t, &sql);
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
	return c->has_dropped_default || stored_default_needs_session(c->default_sql, c->type.oid) ||
	       default_string(t, c) != NULL;
}

static const char *default_of(struct translator *t, const struct relation_column *c)
{
	const char *text = default_string(t, c);

	if (c->has_dropped_default)
		return assign(t, expr_null(), c);
	if (text != NULL)
		return coerce_for_column(t, expr_string(t, text), c->type, c->name);
	if (stored_default_needs_session(c->default_sql, c->type.oid))
		return session_default(t, c);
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

	if (c == NULL)
		translator_fail(t, "42703", "column \"%s\" of relation %s does not exist", name, r->sql);
	else if (!c->ignores_case && strcmp(c->name, name) != 0)
		names_fail_case(t, "column", name, c->name);
	else if (has_column(to, c))
		translator_fail(t, "42701", "column \"%s\" specified more than once", name);
	else
		list_add(&t->arena, to, (void *)c);
	return t->has_failed ? NULL : c;
}

/* Returns columns: the quoted names, and the values that they store. */
static struct list translate_set(struct translator *t, const struct relation *r, const struct list *set)
{
	struct list assigned = {0}, values = {0};

	for (size_t i = 0; i < set->count; i++) {
		const struct target *target = set->items[i];
		const struct relation_column *c = add_column(t, r, target->name, &assigned);

		if (c != NULL)
			list_add(&t->arena, &values,
			         column_new(t, sql_quote(t, c->name, '"'), expr_of(0, assign_term(t, target->term, c))));
	}
	return values;
}

static const char *set_sql(struct translator *t, const struct list *values)
{
	struct buf sql = {0};

	for (size_t i = 0; i < values->count; i++) {
		const struct column *c = values->items[i];

		buf_printf(&sql, "%s%s = %s", i > 0 ? ", " : "", c->name, c->expr.sql);
	}
	return sql_take(t, &sql);
}

/* --- INSERT --- */

struct insertion {
	const struct relation *table;
	struct list columns;  /* that get a value from the statement */
	const char *defaults; /* ", a, b": the values of the omitted columns whose stored default is not exact */
	struct buf names;
	size_t generated_count; /* of the rows of VALUES with DEFAULT as their key */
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

/* nextval() of the table's own sequence, which is the default of its key. */
static bool is_next_key(const struct translator *t, const struct query *q, const struct term *term)
{
	json_auto_t *table = NULL, *own = NULL, *name = NULL;
	struct words w;

	if (term->kind != TERM_CALL || strcmp(term->name, "nextval") != 0 || term->args.count != 1 || term->clauses != NULL)
		return false;
	term = term_arg(term, 0);
	if (term->kind == TERM_CAST && term->type.oid == OID_REGCLASS)
		term = term_arg(term, 0);
	if (term->kind != TERM_STRING)
		return false;
	w = words_start(term->name, 0);
	if (words_eat_name(&w, "public") && !words_eat_symbol(&w, '.'))
		return false;
	name = def_name(&w.t, true);
	words_next(&w);
	table = read_definition(t, q);
	own = table_def_sequence_name(table);
	return w.t.kind == TOKEN_END && table_def_has_sequence(table) && json_equal(name, own);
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
			struct term *value = term_arg(values, i);

			if (c->is_rowid && is_next_key(t, q, value))
				value->kind = TERM_DEFAULT;
			in->generated_count += c->is_rowid && value->kind == TERM_DEFAULT;
			if (c->is_generated && value->kind == TERM_DEFAULT)
				continue;
			buf_puts(&sql, sql.len > start ? ", " : "");
			buf_puts(&sql, assign_term(t, value, c));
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

static enum shadow_key key_source(const struct query *q, const struct insertion *in)
{
	for (size_t i = 0; i < in->table->column_count; i++) {
		if (!in->table->columns[i].is_rowid)
			continue;
		if (!has_column(&in->columns, &in->table->columns[i]))
			return KEY_GENERATED;
		if (in->generated_count == 0)
			return KEY_GIVEN;
		return in->generated_count == q->source->rows.count ? KEY_GENERATED : KEY_UNKNOWN;
	}
	return KEY_NONE;
}

/* ON CONSTRAINT stands for the constraint's columns. */
static void find_constraint(struct translator *t, const struct query *q)
{
	json_auto_t *table = read_definition(t, q);
	const char *name = q->conflict->constraint;
	const json_t *part = table_def_constraint(table, name), *columns = json_object_get(part, "columns");

	if (part == NULL)
		translator_fail(t, "42704", "constraint \"%s\" for table \"%s\" does not exist", name, q->table->name);
	else if (!def_is(part, "type", "p") && !def_is(part, "type", "u"))
		translator_fail(t, "42809", "constraint in ON CONFLICT clause has no associated index");
	for (size_t i = 0; i < json_array_size(columns); i++) {
		struct term *key = arena_alloc(&t->arena, sizeof(*key));

		*key = (struct term){.kind = TERM_COLUMN, .at = q->table->at};
		key->name = sql_format(t, "%s", json_string_value(json_array_get(columns, i)));
		list_add(&t->arena, &q->conflict->keys, key);
	}
}

static const char *spell_keys(struct translator *t, const struct on_conflict *c, const struct relation *r, const char *name,
                              bool has_old_meaning, const char **ret_where)
{
	const struct translate_input *in = t->in;
	struct translate_input stored = *in;
	struct name_scope scope;
	struct buf keys = {0};
	size_t i;

	stored.is_stored = true;
	stored.has_old_meaning = has_old_meaning;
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

/* The target has to be spelt like the index that it means. An earlier release or the sqlite dialect may have created it. */
static const char *conflict_keys(struct translator *t, const struct on_conflict *c, const struct relation *r, const char *name,
                                 const char **ret_where)
{
	const char *keys = spell_keys(t, c, r, name, false, ret_where);

	if ((own_functions_in(keys) || own_functions_in(*ret_where)) && !stored_has_index(t, r, keys, *ret_where))
		return spell_keys(t, c, r, name, true, ret_where);
	return keys;
}

static bool names_column_of(const struct term *term, const char *name)
{
	return term->kind == TERM_COLUMN && strcmp(term->name, name) == 0;
}

/* SQLite would update a row again that this statement has just written. PostgreSQL refuses that. */
static const char *refuse_repeated_keys(struct translator *t, const struct query *q, const struct insertion *in,
                                        const char *names, const char *rows)
{
	const char *name = q->table->alias != NULL ? q->table->alias : q->table->name, *omitted = "", *generated = "", *where;
	const char *keys = conflict_keys(t, q->conflict, in->table, name, &where);
	size_t i;

	for (i = 0; i < in->table->column_count; i++) {
		const struct relation_column *c = &in->table->columns[i];

		if (c->is_generated && (def_mentions(keys, c->name) || def_mentions(where, c->name))) {
			json_auto_t *table = read_definition(t, q);

			generated =
			        sql_format(t, "%s, (%s) AS %s", generated,
			                   def_text(table_def_part(table, "g", c->name), "expr"), sql_quote(t, c->name, '"'));
		} else if (c->is_generated || (!has_column(&in->columns, c) && !needs_default(t, c))) {
			omitted = sql_format(t, "%s, (%s) AS %s", omitted, c->default_sql != NULL ? c->default_sql : "NULL",
			                     sql_quote(t, c->name, '"'));
		}
	}
	for (i = 0; i < q->conflict->set.count; i++) {
		const struct target *target = q->conflict->set.items[i];
		bool is_key = column_use_in_expression(keys, target->name) || column_use_in_expression(generated, target->name);

		if (is_key && !names_column_of(target->term, target->name))
			translator_advise(t, "changing the conflict key in an upsert of several rows",
			                  "Insert one row at a time.");
	}
	/* A key equals itself unless it contains NULL. */
	return sql_format(t,
	                  "WITH mha_rows(%s) AS MATERIALIZED (%s) SELECT * FROM mha_rows WHERE " FUNCTION_PREFIX
	                  "once((SELECT coalesce(max(mha_count), 0) FROM (SELECT count(*) AS mha_count FROM (SELECT *%s FROM"
	                  " (SELECT *%s FROM mha_rows)%s) WHERE (%s) = (%s) GROUP BY %s)))",
	                  names, rows, generated, omitted, where, keys, keys, keys);
}

static bool inserts_many(const struct query *q)
{
	return q->source != NULL && (q->source->kind != QUERY_VALUES || q->source->rows.count > 1);
}

static const char *translate_insert(struct translator *t, const struct query *q, const struct relation *r)
{
	const struct query *source = q->source;
	struct insertion in = {.table = r, .defaults = ""};
	const char *rows, *names;

	if (q->conflict != NULL && q->conflict->constraint != NULL)
		find_constraint(t, q);
	if (source == NULL) {
		choose_columns(t, q, &in, 0);
		rows = in.defaults[0] != '\0' ? sql_format(t, "VALUES (%s)", in.defaults + 2) : "DEFAULT VALUES";
	} else if (source->kind == QUERY_VALUES && source->order.count + source->ctes.count == 0 && source->limit == NULL &&
	           source->offset == NULL) {
		rows = insert_values(t, q, &in);
	} else {
		rows = insert_query(t, q, &in);
	}
	t->out->key = key_source(q, &in);
	names = sql_take(t, &in.names);
	if (q->conflict != NULL && q->conflict->set.count > 0 && q->conflict->keys.count > 0 && names[0] != '\0' &&
	    inserts_many(q))
		rows = refuse_repeated_keys(t, q, &in, names + 2, rows);
	return sql_format(t, names[0] != '\0' ? "INSERT INTO %s (%s) %s" : "INSERT INTO %s%s %s", r->sql,
	                  names + (names[0] != '\0' ? 2 : 0), rows);
}

static const char *translate_conflict(struct translator *t, const struct on_conflict *c, const struct relation *r,
                                      const char *name)
{
	const char *target = "", *where;
	struct name_scope scope;
	struct list set;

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
	return sql_format(t, " ON CONFLICT%s DO UPDATE SET %s%s", target, set_sql(t, &set), where);
}

/* --- UPDATE and DELETE --- */

struct change {
	const struct relation *table;
	const char *with, *from, *where;
	struct list set;      /* translate_set() */
	struct list exported; /* columns: the SQL by which RETURNING reads a value of the other tables, and that value */
	bool has_rowid;
};

/* Without FROM, SQLite changes one row after the other, and a subquery would see the earlier changes. */
static void translate_change(struct translator *t, const struct query *q, struct change *c)
{
	unsigned aliases = t->alias_count;
	uint32_t oid;

	c->from = from_translate(t, q);
	c->set = translate_set(t, c->table, &q->set);
	c->where = volatile_where(t, q, NULL);
	if (q->kind == QUERY_UPDATE && c->from[0] == '\0' && t->alias_count != aliases)
		c->from = "(SELECT 1)";
	c->has_rowid = shadow_column(t->in->shadow, q->table->name, "_rowid_", &oid) == 1 &&
	               relation_column(c->table, "_rowid_") == NULL;
}

/* SQLite's RETURNING sees only the target, so it looks the other values up. It builds an index for that only in a join. */
static const char *export_value(struct translator *t, struct change *c, const char *sql)
{
	const char *lookup =
	        sql_format(t, "(SELECT mha_e%zu FROM json_each('[0]') CROSS JOIN mha_matched WHERE mha_row = +%s._rowid_)",
	                   c->exported.count, c->table->sql);

	list_add(&t->arena, &c->exported, column_new(t, lookup, expr_of(0, sql)));
	return lookup;
}

static void export_column(struct translator *t, struct change *c, struct column *column)
{
	column->expr = (struct expr){.sql = export_value(t, c, column->expr.sql), .type = column->expr.type};
}

/* The first source is the target. A column that USING has merged belongs to none. */
static void export_sources(struct translator *t, struct change *c)
{
	const struct name_scope *scope = t->scope;

	for (size_t i = 1; i < scope->sources.count; i++) {
		struct source *source = scope->sources.items[i];

		for (size_t n = 0; n < source->columns.count; n++)
			export_column(t, c, source->columns.items[n]);
		if (source->marker != NULL)
			source->marker = export_value(t, c, source->marker);
	}
	for (size_t i = 0; i < scope->columns.count; i++)
		if (((const struct column *)scope->columns.items[i])->source == NULL)
			export_column(t, c, scope->columns.items[i]);
}

static bool is_returned(const struct list *returning, const char *sql)
{
	for (size_t i = 0; i < returning->count; i++)
		if (strstr(((const struct column *)returning->items[i])->expr.sql, sql) != NULL)
			return true;
	return false;
}

/* If RETURNING uses the other tables, the join moves into a WITH query. That has one match for each row of the target, from
 * which both SET and RETURNING take their values. */
static void match_first(struct translator *t, const struct query *q, struct change *c, const struct list *returning)
{
	bool is_identified = c->has_rowid;
	struct buf values = {0};

	for (size_t i = 0; i < c->exported.count; i++) {
		const struct column *value = c->exported.items[i];

		if (is_returned(returning, value->name))
			buf_printf(&values, ", %s AS mha_e%zu", value->expr.sql, i);
	}
	if (values.len == 0 || t->has_failed) {
		buf_done(&values);
		return;
	}
	for (size_t i = 0; i < c->set.count; i++) {
		struct column *value = c->set.items[i];

		is_identified &= !relation_column(c->table, ((const struct target *)q->set.items[i])->name)->is_rowid;
		buf_printf(&values, ", %s AS mha_s%zu", value->expr.sql, i);
		value->expr.sql = sql_format(t, "mha_s%zu", i);
	}
	if (!is_identified)
		translator_advise(t, "RETURNING another table's column from this statement",
		                  "The target must be a table with rowids, and keep its integer key. Read the column with a "
		                  "SELECT.");
	c->with = sql_format(t, "%s%s mha_matched AS MATERIALIZED (SELECT %s._rowid_ AS mha_row%s FROM %s, %s%s GROUP BY 1) ",
	                     c->with, c->with[0] != '\0' ? "," : "WITH", c->table->sql, sql_take(t, &values), c->from,
	                     c->table->sql, c->where);
	c->from = "mha_matched";
	c->where = sql_format(t, " WHERE %s._rowid_ = mha_row", c->table->sql);
}

static const char *update_sql(struct translator *t, const struct change *c)
{
	return sql_format(t, "UPDATE %s SET %s%s%s%s", c->table->sql, set_sql(t, &c->set), c->from[0] != '\0' ? " FROM " : "",
	                  c->from, c->where);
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
static const char *delete_sql(struct translator *t, const struct query *q, const struct change *c)
{
	const struct relation *r = c->table;
	const char *identity = row_identity(t, r, c->has_rowid), *with = c->with, *from = c->from, *where = c->where;

	if (from[0] != '\0' && identity[0] != '\0')
		where = sql_format(t, " WHERE (%s) IN (SELECT %s FROM %s, %s%s)", identity, identity, from, r->sql, where);
	else if (from[0] != '\0')
		where = sql_format(t, " WHERE EXISTS (SELECT 1 FROM %s%s)", from, where);
	if (c->has_rowid) {
		t->deleted_with = sql_format(t, "%s%s mha_gone AS MATERIALIZED (SELECT _rowid_ AS _rowid_, * FROM %s%s)", with,
		                             with[0] != '\0' ? "," : "WITH", r->sql, where);
		t->deleted_from =
		        sql_format(t, "mha_gone AS %s WHERE (SELECT mha_delete(%s, json_group_array(_rowid_)) FROM mha_gone)",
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

	for (size_t i = 0; i < json_array_size(writes); i++) {
		const char *table = def_text(json_array_get(writes, i), "table");

		for (size_t n = 0; json_object_get(tested, table) == NULL && n < t->reads.count; n++) {
			const char *read = t->reads.items[n];

			if (strcasecmp(read, table) == 0 || objects_view_reads(t->in->shadow, read, table, NULL))
				translator_advise(
				        t,
				        sql_format(t, "a subquery on the changed table \"%s\" in RETURNING or ON CONFLICT",
				                   table),
				        "Read the table in an earlier statement of the same transaction.");
		}
		json_object_set_new_nocheck(tested, table, json_true());
	}
}

/* The condition requires "column = constant". */
static bool is_pinned(const struct term *where, const char *column)
{
	const struct term *value;

	if (where != NULL && where->kind == TERM_LOGIC && strcmp(where->name, "AND") == 0)
		for (size_t i = 0; i < where->args.count; i++)
			if (is_pinned(term_arg(where, i), column))
				return true;
	if (where == NULL || where->kind != TERM_OPERATOR || strcmp(where->name, "=") != 0 || where->args.count != 2)
		return false;
	value = term_arg(where, 1)->kind == TERM_CAST ? term_arg(term_arg(where, 1), 0) : term_arg(where, 1);
	return names_column_of(term_arg(where, 0), column) &&
	       (value->kind == TERM_NUMBER || value->kind == TERM_STRING || value->kind == TERM_PARAM);
}

static bool updates_many(const struct query *q, const struct relation *r)
{
	bool has_key = false;

	if (q->kind == QUERY_INSERT)
		return inserts_many(q);
	for (size_t i = 0; i < r->column_count; i++) {
		if (r->columns[i].is_key && !is_pinned(q->where, r->columns[i].name))
			return true;
		has_key |= r->columns[i].is_key;
	}
	return !has_key || q->from.count > 0;
}

/* "key = excluded.key" */
static bool keeps_conflict_key(const struct query *q, const struct target *target)
{
	for (size_t i = 0; q->conflict != NULL && i < q->conflict->keys.count; i++)
		if (names_column_of(q->conflict->keys.items[i], target->name) && names_column_of(target->term, target->name))
			return true;
	return false;
}

/* SQLite cascades after each row, and PostgreSQL after the last. The later rows would be read and returned with the cascades
 * of the earlier ones. They show as more assignments than the statement has. */
static void check_cascades(struct translator *t, const struct query *q, const struct relation *r)
{
	const struct list *set = q->conflict != NULL ? &q->conflict->set : &q->set;
	json_auto_t *writes = NULL;
	const char *assignments = "";
	int excess = 0;

	if (t->has_failed || set->count == 0 || !updates_many(q, r) ||
	    !def_mentions(objects_sql(t->in->shadow, q->table->name), "UPDATE"))
		return;
	for (size_t i = 0; i < set->count; i++) {
		const struct target *target = set->items[i];

		if (keeps_conflict_key(q, target))
			continue;
		assignments = sql_format(t, "%s, %s = NULL", assignments, sql_quote(t, target->name, '"'));
		excess--;
	}
	if (excess < 0)
		writes = objects_writes(t->in->shadow, sql_format(t, "UPDATE %s SET%s", r->sql, assignments + 1));
	for (size_t i = 0; i < json_array_size(writes); i++) {
		const json_t *write = json_array_get(writes, i);

		excess += def_is(write, "table", q->table->name) && !json_is_true(json_object_get(write, "is_trigger"));
	}
	if (excess > 0)
		translator_advise(t, "updating several rows' keys that cascade into their own table",
		                  "Update one row at a time, with WHERE primary_key = value.");
}

/* The target keeps its own name, because RETURNING knows no alias. */
const char *write_translate(struct translator *t, const struct query *q, struct list *ret_returning)
{
	const char *name = q->table->alias != NULL ? q->table->alias : q->table->name, *sql = "";
	struct change c = {.with = translate_with(t, q)};
	const struct relation *r = from_find_table(t, q->table);
	struct name_scope scope;

	if (r == NULL)
		return "";
	c.table = r;
	names_enter(t, &scope);
	if (q->kind == QUERY_INSERT)
		sql = translate_insert(t, q, r);
	if (q->kind != QUERY_INSERT || q->conflict != NULL || q->targets.count > 0)
		scope.columns = names_add_table(t, name, r, r->sql)->columns;
	if (q->kind != QUERY_INSERT)
		translate_change(t, q, &c);

	t->is_amid_changes = true;
	t->reads = (struct list){0};
	if (q->conflict != NULL)
		sql = sql_format(t, "%s%s", sql, translate_conflict(t, q->conflict, r, name));
	export_sources(t, &c);
	*ret_returning = translate_targets(t, &q->targets);
	names_leave(t);

	match_first(t, q, &c, ret_returning);
	if (q->kind != QUERY_INSERT)
		sql = q->kind == QUERY_UPDATE ? update_sql(t, &c) : delete_sql(t, q, &c);
	sql = sql_format(t, "%s%s", c.with, sql);
	check_late_reads(t, sql);
	check_cascades(t, q, r);
	t->out->deletes_many = q->kind == QUERY_DELETE && updates_many(q, r);
	return sql;
}
