#include "store/frontend/translate/insert.h"

#include "store/frontend/function/function.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/text/column_use.h"
#include "store/frontend/text/table_def.h"
#include "store/frontend/translate/assign.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/names.h"
#include "store/frontend/translate/select.h"
#include "store/frontend/translate/stored.h"
#include "store/frontend/translate/term.h"

#include <string.h>

/* Returned. */
static json_t *read_definition(const struct translator *t, const struct query *q)
{
	const char *sql = objects_sql(t->in->shadow, q->table->name);

	return table_def_read(sql, strlen(sql));
}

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
		assign_add_column(t, r, q->columns.items[i], &in->columns);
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

		if (assign_has_column(&in->columns, c) || !assign_needs_default(t, c))
			continue;
		buf_printf(&in->names, ", %s", sql_quote(t, c->name, '"'));
		in->defaults = sql_format(t, "%s, %s", in->defaults, assign_default(t, c));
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
		*selection_expr(&s, i) = expr_of(OID_TEXT, assign_value(t, *selection_expr(&s, i), in->columns.items[i]));
	return sql_format(t, "SELECT *%s FROM (%s) WHERE true", in->defaults, selection_sql(t, &s, false));
}

static enum shadow_key key_source(const struct query *q, const struct insertion *in)
{
	for (size_t i = 0; i < in->table->column_count; i++) {
		if (!in->table->columns[i].is_rowid)
			continue;
		if (!assign_has_column(&in->columns, &in->table->columns[i]))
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
	for (i = 0; i < c->keys.count; i++) {
		struct expr key = translate_term(t, c->keys.items[i]);

		if (key.constant != nullptr) /* SQLite finds no index for it */
			translator_advise(t, "a constant as a conflict key", "Index a column that has a constant default.");
		buf_printf(&keys, "%s%s", i > 0 ? ", " : "", coerce_for_column(t, key, sqltype_of(0), ""));
	}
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
		} else if (c->is_generated || (!assign_has_column(&in->columns, c) && !assign_needs_default(t, c))) {
			omitted = sql_format(t, "%s, (%s) AS %s", omitted, c->default_sql != NULL ? c->default_sql : "NULL",
			                     sql_quote(t, c->name, '"'));
		}
	}
	for (i = 0; i < q->conflict->set.count; i++) {
		const struct target *target = q->conflict->set.items[i];
		bool is_key = column_use_in_expression(keys, target->name) || column_use_in_expression(generated, target->name);

		if (is_key && !names_is_column(target->term, target->name))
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

bool insert_has_many_rows(const struct query *q)
{
	return q->source != NULL && (q->source->kind != QUERY_VALUES || q->source->rows.count > 1);
}

const char *insert_translate(struct translator *t, const struct query *q, const struct relation *r)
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
	    insert_has_many_rows(q))
		rows = refuse_repeated_keys(t, q, &in, names + 2, rows);
	return sql_format(t, names[0] != '\0' ? "INSERT INTO %s (%s) %s" : "INSERT INTO %s%s %s", r->sql,
	                  names + (names[0] != '\0' ? 2 : 0), rows);
}

const char *insert_conflict(struct translator *t, const struct on_conflict *c, const struct relation *r, const char *name)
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
	set = assign_set(t, r, &c->set);
	where = translate_clause(t, "WHERE", c->where);
	names_leave(t);
	return sql_format(t, " ON CONFLICT%s DO UPDATE SET %s%s", target, assign_set_sql(t, &set), where);
}
