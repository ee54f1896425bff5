#include "store/frontend/translate/from.h"

#include "store/frontend/function/function.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/function_call.h"
#include "store/frontend/translate/operator.h"
#include "store/frontend/translate/select.h"
#include "store/frontend/translate/term.h"
#include "store/frontend/translate/volatile.h"

#include <string.h>

struct table {
	const char *sql;
	struct list columns;
};

/* How a query reads one of its items. */
struct reading {
	bool is_alone;    /* it is the only source of a SELECT */
	bool is_optional; /* an outer join adds null rows to it */
	bool is_tested;   /* by EXISTS, which the order of rows cannot affect */
};

static struct table translate_item(struct translator *t, const struct from_item *f, struct reading reading);

const struct relation *from_find_table(struct translator *t, const struct from_item *table)
{
	const struct relation *r = relation_find_exact(t->in->shadow, table->schema, table->name);

	t->at = table->at;
	if (r == NULL && relation_find(t->in->shadow, table->schema, table->name) != NULL)
		names_fail_case(t, "relation", table->name, relation_find(t->in->shadow, table->schema, table->name)->name);
	if (r == NULL)
		translator_fail(t, "42P01", "relation \"%s%s%s\" does not exist", table->schema != NULL ? table->schema : "",
		                table->schema != NULL ? "." : "", table->name);
	else
		translator_note_read(t, table->name);
	return t->has_failed ? NULL : r;
}

void from_rename(struct translator *t, const struct list *columns, const struct list *aliases)
{
	size_t i;

	if (aliases->count > columns->count)
		translator_fail(t, "42P10", "%zu columns are available but %zu are named", columns->count, aliases->count);
	for (i = 0; i < aliases->count && i < columns->count; i++)
		((struct column *)columns->items[i])->name = aliases->items[i];
}

static const char *name_of(const struct from_item *f)
{
	return f->alias != NULL ? f->alias : f->name != NULL ? f->name : "";
}

static struct named_query *find_query(const struct translator *t, const struct from_item *f)
{
	const struct name_scope *scope;
	size_t i;

	for (scope = t->scope; scope != NULL && f->schema == NULL; scope = scope->outer)
		for (i = 0; i < scope->queries.count; i++)
			if (strcmp(((struct named_query *)scope->queries.items[i])->name, f->name) == 0)
				return scope->queries.items[i];
	return NULL;
}

static bool may_run_often(const struct name_scope *scope)
{
	return scope->outer != NULL && (scope->outer->sources.count > 0 || may_run_often(scope->outer));
}

/* The table, WITH query or subquery that was last added to the scope. */
static struct table read_source(struct translator *t, const struct from_item *f, struct reading reading, const char *sql,
                                const char *alias, bool is_sorted)
{
	struct source *source = t->scope->sources.items[t->scope->sources.count - 1];
	bool keeps_order = is_sorted && reading.is_alone && !reading.is_tested && may_run_often(t->scope);

	/* For a query that runs often, SQLite would build an index, which returns the rows that match in another order. */
	if (keeps_order && sql[0] == '(')
		sql = sql_format(t, "(WITH %s AS NOT MATERIALIZED %s SELECT * FROM %s NOT INDEXED)", alias, sql, alias);
	else if (keeps_order)
		sql = sql_format(t, "(SELECT * FROM %s NOT INDEXED)", sql);

	/* A row that an outer join adds is NULL as a value, unlike a row of NULLs. One more column tells them apart. */
	if (reading.is_optional && list_has_text(f->row_names, source->name)) {
		sql = sql_format(t, "(SELECT 1 AS %s, * FROM %s)", alias, sql);
		source->marker = sql_format(t, "%s.%s", alias, alias);
	}
	return (struct table){sql_format(t, "%s AS %s", sql, alias), source->columns};
}

static struct table translate_table(struct translator *t, const struct from_item *f, struct reading reading)
{
	struct named_query *q = find_query(t, f);
	const struct relation *r = q == NULL ? from_find_table(t, f) : NULL;
	const char *alias = sql_alias(t), *sql;

	if (q == NULL && r == NULL)
		return (struct table){.sql = ""};
	if (q != NULL && !q->is_known)
		translator_fail(t, "42P19", "recursive reference to query \"%s\" must follow a UNION", q->name);
	if (q != NULL) {
		q->is_used = true;
		for (size_t i = 0; i < q->reads.count; i++)
			translator_note_read(t, q->reads.items[i]);
		names_add_source(t, name_of(f), selection_columns_of(t, &q->columns, alias));
	} else {
		names_add_table(t, name_of(f), r, alias);
	}
	sql = q != NULL ? q->alias : volatile_relation(t, r, reading.is_alone ? VOLATILE_ALONE : VOLATILE_JOINED);
	return read_source(t, f, reading, sql, alias, q != NULL ? q->cte->query->order.count > 0 : r->is_sorted);
}

/* In SQLite only a table-valued function sees the tables to its left. So functions and LATERAL subqueries yield a JSON array
 * of rows, each an array of texts. This adds the column that is next in such a row. */
static void add_element(struct translator *t, struct list *columns, const char *name, uint32_t oid, const char *alias)
{
	const char *text = sql_format(t, "(%s.value ->> %zu)", alias, columns->count);
	struct expr x = coerce_from_element(t, text, sqltype_is_reg(oid) ? OID_OID : oid);

	x.type.oid = oid;
	list_add(&t->arena, columns, column_new(t, name, x));
}

static const char *output_of(struct translator *t, struct expr x)
{
	return sql_format(t, FUNCTION_PREFIX "output(%s, %u, 'UTC')", x.sql, sqltype_is_reg(x.type.oid) ? OID_OID : x.type.oid);
}

static struct table translate_lateral(struct translator *t, const struct from_item *f, struct selection s, const char *alias)
{
	struct list columns = {0};
	struct buf texts = {0};
	const char *rows;

	if (t->in->is_stored)
		translator_refuse(t, "a LATERAL subquery in a view");
	if (volatile_of(t, selection_sql(t, &s, false)).count > 0)
		volatile_refuse(t, "in a LATERAL subquery");
	s = selection_wrap(t, &s);
	for (size_t i = 0; i < s.columns.count; i++) {
		const struct column *c = s.columns.items[i];

		add_element(t, &columns, c->name, c->expr.type.oid, alias);
		buf_printf(&texts, "%s%s", i > 0 ? ", " : "", output_of(t, c->expr));
	}
	rows = sql_format(t, "(SELECT json_group_array(json_array(%s))%s)", sql_take(t, &texts), s.tail);
	names_add_source(t, name_of(f), columns)->marker = sql_format(t, "%s.key", alias);
	return (struct table){sql_format(t, "json_each(%s) AS %s", rows, alias), columns};
}

/* It sees the outer queries, and with LATERAL also the earlier tables of this one. */
static struct table translate_subquery(struct translator *t, const struct from_item *f, struct reading reading)
{
	struct name_scope *own = t->scope;
	unsigned uses = own->column_uses;
	const char *alias = sql_alias(t), *query;
	const struct source *source;
	struct selection s;

	t->scope = f->is_lateral ? own : own->outer;
	s = translate_query(t, f->query);
	t->scope = own;
	if (own->column_uses != uses)
		return translate_lateral(t, f, s, alias);
	selection_make_known(t, &s);
	query = selection_sql(t, &s, false);
	source = names_add_source(t, name_of(f), selection_columns_of(t, &s.columns, alias));
	from_rename(t, &source->columns, &f->column_aliases);
	query = volatile_subquery(t, query, reading.is_alone ? VOLATILE_ALONE : VOLATILE_JOINED);
	return read_source(t, f, reading, query, alias, f->query->order.count > 0);
}

/* SQLite can index a subquery, but not a table-valued function. OFFSET keeps it from merging the subquery with its reader. */
const char *from_indexable(struct translator *t, const char *rows)
{
	return volatile_of(t, rows).count > 0 ? rows : sql_format(t, "(SELECT key, value FROM %s LIMIT -1 OFFSET 0)", rows);
}

/* Any other function is a set of one value. */
static struct table translate_function(struct translator *t, const struct from_item *f)
{
	unsigned uses = t->scope->column_uses, all_uses = names_count_uses(t->scope);
	struct list sets = function_sets(t, f->call), columns = {0};
	const char *alias = sql_alias(t), *rows;
	struct buf arrays = {0};
	struct source *source;

	if (sets.count == 1) { /* a flat list saves parsing each row again */
		const struct column *set = sets.items[0];
		uint32_t oid = element_type(set->expr.type.oid);

		list_add(&t->arena, &columns,
		         column_new(t, set->name != NULL ? set->name : name_of(f), coerce_from_list(t, alias, oid)));
		buf_puts(&arrays, coerce_to_list(t, set->expr.sql, oid));
	}
	for (size_t i = 0; sets.count > 1 && i < sets.count; i++) {
		const struct column *set = sets.items[i];

		add_element(t, &columns, set->name != NULL ? set->name : f->name, element_type(set->expr.type.oid), alias);
		buf_printf(&arrays, "%s%s", i > 0 ? ", " : "", set->expr.sql);
	}
	if (sets.count == 0) {
		struct expr x = coerce_known(t, translate_term(t, f->call));

		add_element(t, &columns, name_of(f), x.type.oid, alias);
		buf_printf(&arrays, FUNCTION_PREFIX "array(%s)", output_of(t, x));
	}
	if (f->has_ordinality)
		list_add(&t->arena, &columns,
		         column_new(t, "ordinality", expr_of(OID_INT8, sql_format(t, "(%s.key + 1)", alias))));
	rows = sql_format(t, sets.count == 1 ? "json_each(%s)" : "json_each(" FUNCTION_PREFIX "rows(%s))",
	                  sql_take(t, &arrays));
	if (t->scope->column_uses == uses && volatile_of(t, rows).count > 0)
		rows = volatile_source(t, sql_format(t, "SELECT key, value FROM %s", rows), VOLATILE_ONCE);
	else if (names_count_uses(t->scope) == all_uses)
		rows = from_indexable(t, rows);
	source = names_add_source(t, name_of(f), columns);
	source->marker = sql_format(t, "%s.key", alias);
	source->is_scalar = columns.count == 1;
	return (struct table){sql_format(t, "%s AS %s", rows, alias), columns};
}

/* --- joins --- */

static void add_except(struct translator *t, struct list *to, const struct list *columns, const struct list *names)
{
	size_t i;

	for (i = 0; i < columns->count; i++)
		if (!list_has_text(names, ((const struct column *)columns->items[i])->name))
			list_add(&t->arena, to, columns->items[i]);
}

static struct list common_names(struct translator *t, const struct table *left, const struct table *right)
{
	struct list names = {0};
	size_t i;

	for (i = 0; i < left->columns.count; i++) {
		const struct column *c = left->columns.items[i];

		if (names_find(t, &right->columns, c->name, true) != NULL)
			list_add(&t->arena, &names, (void *)c->name);
	}
	return names;
}

/* USING: add the merged column, and return the condition. */
static const char *merge(struct translator *t, const struct from_item *f, const struct table *sides, const char *name,
                         struct list *to)
{
	const struct column *a = names_find(t, &sides[0].columns, name, true),
	                    *b = names_find(t, &sides[1].columns, name, true);
	struct column *merged;
	struct expr both[2];

	if (a == NULL || b == NULL)
		return translator_fail(t, "42703", "column \"%s\" specified in USING clause does not exist in both tables",
		                       name)
		        .sql;
	both[0] = a->expr;
	both[1] = b->expr;
	coerce_all(t, both, 2, "JOIN/USING");
	if (f->join == JOIN_FULL)
		both[0] = expr_of(both[0].type.oid, sql_format(t, "coalesce(%s, %s)", both[0].sql, both[1].sql));
	merged = column_new(t, name, both[f->join == JOIN_RIGHT]);
	merged->source_number = a->source_number;
	list_add(&t->arena, to, merged);
	return operator_compare(t, "=", a->expr, b->expr).sql;
}

static struct table translate_join(struct translator *t, const struct from_item *f, struct reading reading)
{
	static const char *const words[] = {"JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"};
	struct reading left = {.is_optional = reading.is_optional || f->join >= JOIN_RIGHT};
	struct reading right = {.is_optional = reading.is_optional || f->join == JOIN_LEFT || f->join == JOIN_FULL};
	struct list before = t->scope->columns, visible = {0}, names;
	size_t out_of_reach = t->scope->out_of_reach, i;
	struct table sides[2], joined = {0};
	const char *on = "";

	sides[0] = translate_item(t, f->left, left);

	/* The right side sees the earlier tables, unless it is computed without them. */
	add_except(t, &visible, &before, &(struct list){0});
	add_except(t, &visible, &sides[0].columns, &(struct list){0});
	t->scope->columns = visible;
	if (f->join >= JOIN_RIGHT || f->right->kind == FROM_JOIN)
		t->scope->out_of_reach = t->scope->sources.count;
	sides[1] = translate_item(t, f->right, right);
	t->scope->out_of_reach = out_of_reach;

	names = f->is_natural ? common_names(t, &sides[0], &sides[1]) : f->using;
	for (i = 0; i < names.count; i++)
		on = sql_format(t, "%s %s %s", on, i > 0 ? "AND" : "ON", merge(t, f, sides, names.items[i], &joined.columns));
	for (i = 0; i < 2; i++)
		add_except(t, &joined.columns, &sides[i].columns, &names);
	t->scope->columns = joined.columns;
	on = f->on != NULL ? translate_clause(t, "ON", f->on) : on;
	t->scope->columns = before;
	joined.sql = sql_format(t, f->right->kind == FROM_JOIN ? "%s %s (%s)%s" : "%s %s %s%s", sides[0].sql, words[f->join],
	                        sides[1].sql, on);
	return joined;
}

static struct table translate_item(struct translator *t, const struct from_item *f, struct reading reading)
{
	struct table table = f->kind == FROM_TABLE      ? translate_table(t, f, reading)
	                     : f->kind == FROM_QUERY    ? translate_subquery(t, f, reading)
	                     : f->kind == FROM_FUNCTION ? translate_function(t, f)
	                                                : translate_join(t, f, reading);

	from_rename(t, &table.columns, &f->column_aliases);
	return table;
}

const struct from_item *from_only_item(const struct query *q)
{
	const struct from_item *f = q->kind == QUERY_SELECT && q->from.count == 1 ? q->from.items[0] : NULL;

	return f != NULL && f->kind != FROM_JOIN ? f : NULL;
}

static bool has_right_join(const struct from_item *f)
{
	return f->kind == FROM_JOIN && (f->join >= JOIN_RIGHT || has_right_join(f->left));
}

/* In SQLite a comma binds like JOIN, which matters only in front of a RIGHT or FULL JOIN. */
const char *from_translate(struct translator *t, const struct query *q)
{
	const struct reading reading = {.is_alone = from_only_item(q) != NULL,
	                                .is_tested = q == t->tested && q->having == NULL};
	size_t targets = t->scope->sources.count; /* of UPDATE or DELETE */
	struct buf sql = {0};
	size_t i;

	for (i = 0; i < q->from.count && !translator_is_stopped(t); i++) {
		bool is_apart = i > 0 && has_right_join(q->from.items[i]);
		struct table table;

		t->scope->out_of_reach = is_apart ? t->scope->sources.count : targets;
		table = translate_item(t, q->from.items[i], reading);
		add_except(t, &t->scope->columns, &table.columns, &(struct list){0});
		buf_printf(&sql, is_apart ? "%s(%s)" : "%s%s", i > 0 ? ", " : "", table.sql);
	}
	t->scope->out_of_reach = 0;
	return sql_take(t, &sql);
}
