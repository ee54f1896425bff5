#include "store/frontend/translate/from.h"

#include "store/frontend/function/function.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/function_call.h"
#include "store/frontend/translate/operator.h"
#include "store/frontend/translate/select.h"
#include "store/frontend/translate/term.h"
#include "store/frontend/translate/volatile.h"
#include "store/frontend/translate/volatile_filter.h"

#include <string.h>

struct table {
	const char *sql;
	struct list columns;
	bool has_right_join;
};

/* How a query reads one of its items. */
struct reading {
	const struct term *where; /* it may be tested on the item's own rows; NULL: no such condition */
	bool is_alone;            /* it is the only source of a SELECT */
};

static struct table translate_item(struct translator *t, const struct from_item *f, struct reading reading);

const struct relation *from_find_table(struct translator *t, const struct from_item *table)
{
	const struct relation *r = relation_find(t->in->shadow, table->schema, table->name);

	t->at = table->at;
	if (r == NULL)
		translator_fail(t, "42P01", "relation \"%s%s%s\" does not exist", table->schema != NULL ? table->schema : "",
		                table->schema != NULL ? "." : "", table->name);
	else if (r == t->hidden)
		translator_refuse(t, "a subquery on the target table in RETURNING or ON CONFLICT");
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

static struct table translate_table(struct translator *t, const struct from_item *f)
{
	struct named_query *q = find_query(t, f);
	const struct relation *r = q == NULL ? from_find_table(t, f) : NULL;
	const char *alias = sql_alias(t);
	struct table table = {.sql = sql_format(t, "%s AS %s", q != NULL ? q->alias : r != NULL ? r->sql : "", alias)};

	if (q != NULL && !q->is_known)
		translator_fail(t, "42P19", "recursive reference to query \"%s\" must follow a UNION", q->name);
	if (q != NULL) {
		q->is_used = true;
		table.columns = names_add_source(t, name_of(f), selection_columns_of(t, &q->columns, alias))->columns;
	} else if (r != NULL) {
		table.columns = names_add_table(t, name_of(f), r, alias)->columns;
	}
	if (r != NULL && r->is_volatile)
		table.sql = sql_format(t, "%s AS %s",
		                       volatile_source(t, sql_format(t, "SELECT * FROM %s", r->sql), VOLATILE_JOINED), alias);
	return table;
}

/* It sees the outer queries, but not the other tables of this one. */
static struct table translate_subquery(struct translator *t, const struct from_item *f, struct reading reading)
{
	struct name_scope *own = t->scope;
	const char *alias = sql_alias(t), *query;
	const struct source *source;
	struct selection s;

	t->scope = own->outer;
	s = translate_query(t, f->query);
	t->scope = own;
	selection_make_known(t, &s);
	query = selection_sql(t, &s, false);
	source = names_add_source(t, name_of(f), selection_columns_of(t, &s.columns, alias));
	from_rename(t, &source->columns, &f->column_aliases);
	if (reading.where != NULL && volatile_of(t, query).count > 0)
		query = sql_format(t, "SELECT * FROM (%s) AS %s WHERE %s", query, alias,
		                   volatile_filter(t, &s, source, reading.where, reading.is_alone));
	query = volatile_subquery(t, query, reading.is_alone ? VOLATILE_ALONE : VOLATILE_JOINED);
	return (struct table){.sql = sql_format(t, "%s AS %s", query, alias), .columns = source->columns};
}

/* Any other function is a set of one value. */
static struct table translate_function(struct translator *t, const struct from_item *f)
{
	unsigned uses = t->scope->column_uses;
	struct list sets = function_sets(t, f->call), columns = {0};
	const char *alias = sql_alias(t), *rows;
	struct buf arrays = {0};
	size_t i;

	for (i = 0; i < sets.count; i++) {
		const struct column *set = sets.items[i];
		struct expr x =
		        coerce_from_element(t, sql_format(t, "(%s.value ->> %zu)", alias, i), element_type(set->expr.type.oid));

		list_add(&t->arena, &columns,
		         column_new(t,
		                    set->name != NULL ? set->name
		                    : sets.count == 1 ? name_of(f)
		                                      : f->name,
		                    x));
		buf_printf(&arrays, "%s%s", i > 0 ? ", " : "", set->expr.sql);
	}
	if (sets.count == 0) {
		struct expr x = coerce_known(t, translate_term(t, f->call));
		const char *value = sql_format(t, "(%s.value ->> 0)", alias);

		x.type.oid = sqltype_is_reg(x.type.oid) ? OID_OID : x.type.oid;
		list_add(&t->arena, &columns, column_new(t, name_of(f), coerce_from_element(t, value, x.type.oid)));
		buf_printf(&arrays, FUNCTION_PREFIX "array(" FUNCTION_PREFIX "output(%s, %u, 'UTC'))", x.sql, x.type.oid);
	}
	if (f->has_ordinality)
		list_add(&t->arena, &columns,
		         column_new(t, "ordinality", expr_of(OID_INT8, sql_format(t, "(%s.key + 1)", alias))));
	rows = sql_format(t, "json_each(" FUNCTION_PREFIX "rows(%s))", sql_take(t, &arrays));
	if (t->scope->column_uses == uses && volatile_of(t, rows).count > 0)
		rows = volatile_source(t, sql_format(t, "SELECT key, value FROM %s", rows), VOLATILE_ONCE);
	return (struct table){.sql = sql_format(t, "%s AS %s", rows, alias),
	                      .columns = names_add_source(t, name_of(f), columns)->columns};
}

/* --- joins --- */

static bool has_name(const struct list *names, const char *name)
{
	size_t i;

	for (i = 0; i < names->count; i++)
		if (strcmp(names->items[i], name) == 0)
			return true;
	return false;
}

static void add_except(struct translator *t, struct list *to, const struct list *columns, const struct list *names)
{
	size_t i;

	for (i = 0; i < columns->count; i++)
		if (!has_name(names, ((const struct column *)columns->items[i])->name))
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
	list_add(&t->arena, to, column_new(t, name, both[f->join == JOIN_RIGHT]));
	return operator_compare(t, "=", a->expr, b->expr).sql;
}

static struct table translate_join(struct translator *t, const struct from_item *f, const struct term *where)
{
	static const char *const words[] = {"JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"};
	struct list before = t->scope->columns, names;
	struct table sides[2], joined = {0};
	const char *on = "";
	size_t i;

	/* WHERE also sees the null rows that an outer join adds, and USING may give a column another type. */
	where = f->is_natural || f->using.count > 0 ? NULL : where;
	sides[0] = translate_item(t, f->left,
	                          (struct reading){.where = f->join == JOIN_INNER || f->join == JOIN_LEFT ? where : NULL});
	t->scope->columns = sides[0].columns; /* for a function on the right */
	sides[1] = translate_item(t, f->right,
	                          (struct reading){.where = f->join == JOIN_INNER || f->join == JOIN_RIGHT ? where : NULL});
	names = f->is_natural ? common_names(t, &sides[0], &sides[1]) : f->using;
	for (i = 0; i < names.count; i++)
		on = sql_format(t, "%s %s %s", on, i > 0 ? "AND" : "ON", merge(t, f, sides, names.items[i], &joined.columns));
	for (i = 0; i < 2; i++)
		add_except(t, &joined.columns, &sides[i].columns, &names);
	t->scope->columns = joined.columns;
	on = f->on != NULL ? translate_clause(t, "ON", f->on) : on;
	t->scope->columns = before;
	joined.has_right_join = sides[0].has_right_join || f->join >= JOIN_RIGHT;
	joined.sql = sql_format(t, f->right->kind == FROM_JOIN ? "%s %s (%s)%s" : "%s %s %s%s", sides[0].sql, words[f->join],
	                        sides[1].sql, on);
	return joined;
}

static struct table translate_item(struct translator *t, const struct from_item *f, struct reading reading)
{
	struct table table = f->kind == FROM_TABLE      ? translate_table(t, f)
	                     : f->kind == FROM_QUERY    ? translate_subquery(t, f, reading)
	                     : f->kind == FROM_FUNCTION ? translate_function(t, f)
	                                                : translate_join(t, f, reading.where);

	from_rename(t, &table.columns, &f->column_aliases);
	return table;
}

const struct from_item *from_only_item(const struct query *q)
{
	const struct from_item *f = q->kind == QUERY_SELECT && q->from.count == 1 ? q->from.items[0] : NULL;

	return f != NULL && f->kind != FROM_JOIN ? f : NULL;
}

/* In SQLite a comma binds like JOIN, which matters only in front of a RIGHT or FULL JOIN. */
const char *from_translate(struct translator *t, const struct query *q)
{
	const struct reading reading = {q->where, from_only_item(q) != NULL};
	struct buf sql = {0};
	size_t i;

	for (i = 0; i < q->from.count; i++) {
		struct table table = translate_item(t, q->from.items[i], reading);

		add_except(t, &t->scope->columns, &table.columns, &(struct list){0});
		buf_printf(&sql, i > 0 && table.has_right_join ? "%s(%s)" : "%s%s", i > 0 ? ", " : "", table.sql);
	}
	return sql_take(t, &sql);
}
