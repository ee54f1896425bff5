#include "store/frontend/translate/select.h"

#include "store/frontend/function/function.h"
#include "store/frontend/translate/aggregate_call.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/compound.h"
#include "store/frontend/translate/from.h"
#include "store/frontend/translate/term.h"
#include "store/frontend/translate/volatile.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* --- selections --- */

const char *selection_sql(struct translator *t, const struct selection *s, bool is_compared)
{
	struct buf sql = {0};
	size_t i;

	buf_printf(&sql, "%sSELECT %s", s->with, s->is_distinct ? "DISTINCT " : "");
	for (i = 0; i < s->columns.count; i++) {
		const struct expr *x = selection_expr(s, i);

		buf_printf(&sql, "%s%s AS c%zu", i > 0 ? ", " : "",
		           is_compared || s->is_distinct ? expr_collated(t, x, false) : x->sql, i + 1);
	}
	buf_puts(&sql, s->tail);
	return sql_take(t, &sql);
}

void selection_make_known(struct translator *t, const struct selection *s)
{
	size_t i;

	for (i = 0; i < s->columns.count; i++)
		*selection_expr(s, i) = coerce_known(t, *selection_expr(s, i));
}

struct list selection_columns_of(struct translator *t, const struct list *columns, const char *alias)
{
	struct list seen = {0};
	size_t i;

	for (i = 0; i < columns->count; i++) {
		const struct column *c = columns->items[i];

		list_add(&t->arena, &seen,
		         column_new(t, c->name, expr_of(c->expr.type.oid, sql_format(t, "%s.c%zu", alias, i + 1))));
	}
	return seen;
}

static struct selection wrap(struct translator *t, const struct selection *s, enum volatile_use use)
{
	const char *alias = sql_alias(t), *source;

	selection_make_known(t, s);
	source = volatile_subquery(t, selection_sql(t, s, false), use);
	return (struct selection){.columns = selection_columns_of(t, &s->columns, alias),
	                          .with = "",
	                          .tail = sql_format(t, " FROM %s AS %s", source, alias),
	                          .is_plain = true};
}

struct selection selection_wrap(struct translator *t, const struct selection *s)
{
	return wrap(t, s, VOLATILE_ALONE);
}

struct selection selection_wrap_once(struct translator *t, const struct selection *s)
{
	return wrap(t, s, VOLATILE_ONCE);
}

/* --- select lists --- */

/* The name that PostgreSQL gives a column without an alias; NULL: none. A cast's or CASE's own name is the last resort. */
static const char *figure_name(const struct term *term, bool may_be_weak)
{
	const struct query *q = term->query;
	const struct target *first;
	const char *name;

	switch (term->kind) {
	case TERM_COLUMN:
	case TERM_CALL:
		return term->name;
	case TERM_SUBSCRIPT:
		return figure_name(term_arg(term, 0), may_be_weak);
	case TERM_CAST:
	case TERM_CASE:
		name = figure_name(term_arg(term, term->args.count - 1), false);
		return name != NULL || !may_be_weak ? name : term->kind == TERM_CASE ? "case" : term->name;
	case TERM_EXISTS:
		return "exists";
	case TERM_ARRAY:
		return "array";
	case TERM_SUBQUERY:
		while (q->kind == QUERY_COMPOUND)
			q = q->arms.items[0];
		first = q->targets.count > 0 ? q->targets.items[0] : NULL;
		name = first == NULL ? "column1" : first->name != NULL ? first->name : figure_name(first->term, true);
		return name != NULL ? name : "?column?";
	default:
		return NULL;
	}
}

/* Stars are expanded; the other columns keep their terms. */
static struct list list_targets(struct translator *t, const struct list *targets)
{
	struct list columns = {0}, all;
	size_t i, n;

	for (i = 0; i < targets->count && !translator_is_stopped(t); i++) {
		const struct target *target = targets->items[i];
		const char *name = target->name != NULL ? target->name : figure_name(target->term, true);
		struct column *c;

		t->at = target->term->at;
		all = target->term->kind == TERM_STAR ? names_star(t, target->term) : (struct list){0};
		for (n = 0; n < all.count; n++)
			list_add(&t->arena, &columns, memcpy(arena_alloc(&t->arena, sizeof(*c)), all.items[n], sizeof(*c)));
		if (target->term->kind == TERM_STAR)
			continue;
		c = column_new(t, name != NULL ? name : "?column?", expr_null());
		c->term = target->term;
		list_add(&t->arena, &columns, c);
	}
	return columns;
}

static void finish_targets(struct translator *t, const struct list *columns, enum volatile_place place)
{
	size_t i;

	for (i = 0; i < columns->count; i++) {
		struct column *c = columns->items[i];

		t->volatiles.place = place;
		if (c->term != NULL)
			c->expr = translate_term(t, c->term);
		else if (c->source != NULL)
			names_note_use(t->scope, c);
		c->term = NULL;
	}
	t->volatiles.place = PLACE_FOR_VALUES;
}

struct list translate_targets(struct translator *t, const struct list *targets)
{
	struct list columns = list_targets(t, targets);

	finish_targets(t, &columns, PLACE_FOR_VALUES);
	return columns;
}

/* The column of the select list that a position or a bare name means. NULL: the term is an expression. */
static struct column *find_target(struct translator *t, const struct list *columns, const struct term *term)
{
	unsigned long position;
	char *end;

	t->at = term->at;
	if (term->kind == TERM_COLUMN && term->qualifier == NULL)
		return names_find(t, columns, term->name, true);
	if (term->kind != TERM_NUMBER && term->kind != TERM_STRING && term->kind != TERM_NULL && term->kind != TERM_BOOL)
		return NULL;
	position = term->kind == TERM_NUMBER ? strtoul(term->name, &end, 10) : 0;
	if (position >= 1 && position <= columns->count && *end == '\0')
		return columns->items[position - 1];
	translator_fail(t, "42P10", "this constant is not a position in the select list");
	return NULL;
}

/* --- clauses --- */

static bool is_random(const struct term *term)
{
	return term->kind == TERM_CALL && strcmp(term->name, "random") == 0;
}

/* Django groups by random() * weight in order to sort by it. A row shares such a key only if it is 0 or NULL, so it does not
 * matter that SQLite draws another number for ORDER BY. */
static bool is_weighted_draw(const struct term *term)
{
	return term->kind == TERM_OPERATOR && term->args.count == 2 && strcmp(term->name, "*") == 0 &&
	       (is_random(term_arg(term, 0)) || is_random(term_arg(term, 1)));
}

/* Unlike in ORDER BY, a table's column comes before an alias. */
static const char *translate_group(struct translator *t, const struct query *q, const struct list *columns)
{
	struct buf sql = {0};
	size_t i;

	for (i = 0; i < q->group.count && !translator_is_stopped(t); i++) {
		const struct term *term = q->group.items[i];
		bool is_input = term->kind == TERM_COLUMN && term->qualifier == NULL &&
		                names_find(t, &t->scope->columns, term->name, term->is_quoted) != NULL;
		struct column *key = is_input ? NULL : find_target(t, columns, term);
		unsigned calls = t->volatiles.call_count;

		t->volatiles.place = key == NULL && is_weighted_draw(term) ? PLACE_FOR_VALUES : PLACE_FOR_NONE;
		if (key == NULL)
			key = column_new(t, "", translate_term(t, term));
		else if (key->term != NULL)
			key->expr = translate_term(t, key->term);
		key->term = NULL;
		key->expr = coerce_known(t, key->expr);
		if (t->volatiles.call_count > calls + 1)
			volatile_refuse(t, "in GROUP BY");
		list_add(&t->arena, &t->scope->keys, key);
		buf_printf(&sql, "%s%s", i > 0 ? ", " : " GROUP BY ", expr_key(t, &key->expr, false));
	}
	return sql_take(t, &sql);
}

static struct expr sort_value(struct translator *t, const struct selection *s, const struct term *term)
{
	struct column *c = find_target(t, &s->columns, term);
	unsigned numbered = t->alias_count + t->scope->aggregate_count, calls = t->volatiles.call_count;
	struct expr key;

	if (c != NULL) {
		c->expr = coerce_known(t, c->expr);
		return c->expr;
	}
	key = coerce_known(t, translate_term(t, term));
	if (t->volatiles.call_count == calls || t->alias_count + t->scope->aggregate_count == numbered)
		return key;
	/* PostgreSQL shares the value of an equal column, but the texts of subqueries and aggregates are never equal. */
	for (size_t i = 0; i < s->columns.count; i++)
		if (volatile_of(t, selection_expr(s, i)->sql).count > 0)
			volatile_refuse(t, "in a subquery or an aggregate in ORDER BY, beside another in the select list,");
	return key;
}

/* A key that names its column shares the column's text. Otherwise it means the first equal one. SIZE_MAX: there is none. */
static size_t find_column(const struct selection *s, const struct expr *key)
{
	size_t found = SIZE_MAX;

	for (size_t i = s->columns.count; i-- > 0;) {
		if (selection_expr(s, i)->sql == key->sql)
			return i;
		if (strcmp(selection_expr(s, i)->sql, key->sql) == 0)
			found = i;
	}
	return found;
}

static struct expr *sort_values(struct translator *t, const struct selection *s, const struct list *order)
{
	struct expr *values = arena_alloc(&t->arena, (order->count + 1) * sizeof(*values));
	size_t i;

	for (i = 0; i < order->count; i++) {
		values[i] = sort_value(t, s, ((const struct sort_key *)order->items[i])->term);
		if (s->is_distinct && !translator_is_stopped(t) && find_column(s, &values[i]) == SIZE_MAX)
			translator_fail(t, "42P10", "for SELECT DISTINCT, ORDER BY expressions must appear in select list");
	}
	return values;
}

static const char *order_sql(struct translator *t, const struct list *order, const struct expr *values)
{
	struct buf sql = {0};
	size_t i;

	for (i = 0; i < order->count; i++)
		buf_printf(&sql, "%s%s%s", i > 0 ? ", " : " ORDER BY ", expr_key(t, &values[i], true),
		           aggregate_direction(order->items[i]));
	return sql_take(t, &sql);
}

/* A volatile key must be written once. If it is also selected, or if the keys are_repeated, s and the keys become the columns
 * of a subquery. */
static void share_keys(struct translator *t, struct selection *s, struct expr *keys, size_t count, bool are_repeated)
{
	size_t *positions = arena_alloc(&t->arena, (count + 1) * sizeof(*positions)), width = s->columns.count;
	bool is_needed = false;

	for (size_t i = 0; i < count && !translator_is_stopped(t); i++)
		is_needed |= volatile_of(t, keys[i].sql).count > 0 && (are_repeated || find_column(s, &keys[i]) != SIZE_MAX);
	if (!is_needed)
		return;
	for (size_t i = 0; i < count; i++) {
		if (find_column(s, &keys[i]) == SIZE_MAX)
			list_add(&t->arena, &s->columns, column_new(t, "", keys[i]));
		positions[i] = find_column(s, &keys[i]);
	}
	*s = selection_wrap(t, s);
	for (size_t i = 0; i < count; i++)
		keys[i] = *selection_expr(s, positions[i]);
	s->columns.count = width;
}

static void sort_rows(struct translator *t, const struct query *q, struct selection *s)
{
	struct expr *values = sort_values(t, s, &q->order);

	share_keys(t, s, values, q->order.count, false);
	s->tail = sql_format(t, "%s%s", s->tail, order_sql(t, &q->order, values));
}

/* DISTINCT ON keeps the rows that are first in their partitions. */
static struct selection keep_first_rows(struct translator *t, const struct query *q, struct selection s)
{
	size_t count = s.columns.count, key_count = q->order.count + q->distinct_on.count, i;
	struct expr *values = arena_alloc(&t->arena, key_count * sizeof(*values));
	struct buf partition = {0};
	const char *number;

	memcpy(values, sort_values(t, &s, &q->order), q->order.count * sizeof(*values));
	for (i = 0; i < q->distinct_on.count; i++)
		values[q->order.count + i] = sort_value(t, &s, q->distinct_on.items[i]);
	share_keys(t, &s, values, key_count, true);
	for (i = q->order.count; i < key_count; i++)
		buf_printf(&partition, "%s%s", partition.len > 0 ? ", " : "", expr_key(t, &values[i], false));
	number = sql_format(t, "row_number() OVER (PARTITION BY %s%s)", sql_take(t, &partition),
	                    order_sql(t, &q->order, values));
	for (i = 0; i <= q->order.count; i++)
		list_add(&t->arena, &s.columns, column_new(t, "", i < q->order.count ? values[i] : expr_of(OID_INT8, number)));
	s = selection_wrap(t, &s);
	assert(s.columns.items != NULL && s.columns.count > count);
	for (i = 0; i <= q->order.count; i++)
		values[i] = *selection_expr(&s, count + i);
	s.tail = sql_format(t, "%s WHERE %s = 1%s", s.tail, values[q->order.count].sql, order_sql(t, &q->order, values));
	s.columns.count = count;
	return s;
}

static const char *join_sets(struct translator *t, const char *from)
{
	struct buf arrays = {0};
	const char *rows;
	size_t i;

	if (t->scope->sets.count == 0)
		return from;
	for (i = 0; i < t->scope->sets.count; i++)
		buf_printf(&arrays, "%s%s", i > 0 ? ", " : "", (const char *)t->scope->sets.items[i]);
	rows = sql_format(t, "json_each(" FUNCTION_PREFIX "rows(%s))", sql_take(t, &arrays));
	if (from[0] == '\0')
		return sql_format(t, "%s AS %s", from_indexable(t, rows), t->scope->set_alias);
	/* CROSS JOIN makes the sets the inner loop: they are computed for each row, and the rows once. */
	return sql_format(t, "%s%s%s AS %s", from, t->volatiles.call_count > 0 ? " CROSS JOIN " : ", ", rows,
	                  t->scope->set_alias);
}

static void check_grouping(struct translator *t, const struct query *q)
{
	const struct name_scope *scope = t->scope;
	bool is_grouped = scope->aggregate_count > 0 || q->group.count > 0 || q->having != NULL;

	t->at = q->at;
	if (is_grouped && scope->ungrouped != NULL)
		translator_fail(t, "42803",
		                "column \"%s\" must appear in the GROUP BY clause or be used in an aggregate function",
		                scope->ungrouped);
	if (scope->sets.count > 0 && (is_grouped || scope->window_count > 0))
		translator_refuse(t, "a set-returning function in the select list of a query with aggregates");
}

/* PostgreSQL calls a function for the rows that it returns, in their order. SQLite calls it before it sorts or skips them. */
static bool has_rows_in_order(const struct query *q)
{
	return !q->is_distinct && q->distinct_on.count + q->group.count + q->order.count == 0 && q->offset == NULL;
}

static void check_volatiles(struct translator *t, const struct selection *s, bool has_effects)
{
	if (has_effects && t->scope->window_count + t->scope->sets.count > 0)
		translator_refuse(t, "a function with side effects beside a window or set-returning function");
	for (size_t i = 0; i < t->scope->keys.count; i++) {
		const char *key = ((const struct column *)t->scope->keys.items[i])->expr.sql;

		for (size_t n = 0; volatile_of(t, key).count > 0 && n < s->columns.count; n++)
			if (strstr(selection_expr(s, n)->sql, key) != NULL)
				volatile_refuse(t, "in GROUP BY and in the select list");
	}
}

static struct selection translate_select(struct translator *t, const struct query *q, bool is_admitted)
{
	struct selection s = {.with = "", .is_distinct = q->is_distinct, .is_plain = !q->is_distinct};
	const char *from, *where, *group, *having;
	struct volatiles before;

	t->volatiles.place = is_admitted && from_only_item(q) != NULL ? PLACE_FOR_EFFECTS : PLACE_FOR_VALUES;
	from = from_translate(t, q);
	where = volatile_where(t, q, &from);
	s.columns = list_targets(t, &q->targets);
	group = translate_group(t, q, &s.columns);
	t->scope->is_output = t->scope->allows_sets = true;
	before = t->volatiles;
	finish_targets(t, &s.columns, is_admitted && has_rows_in_order(q) ? PLACE_FOR_EFFECTS : PLACE_FOR_VALUES);
	check_volatiles(t, &s, t->volatiles.effect_count != before.effect_count);
	t->scope->allows_sets = false;
	if (s.is_distinct)
		selection_make_known(t, &s);
	having = translate_clause(t, "HAVING", q->having);
	from = join_sets(t, from);
	s.has_limit = q->limit != NULL;
	s.has_one_row = from[0] == '\0' || (t->scope->aggregate_count > 0 && q->group.count == 0);
	s.tail = sql_format(t, "%s%s%s%s%s", from[0] != '\0' ? " FROM " : "", from, where, group, having);
	if (q->distinct_on.count > 0)
		s = keep_first_rows(t, q, s);
	else
		sort_rows(t, q, &s);
	check_grouping(t, q);
	if (t->volatiles.window_count != before.window_count && t->volatiles.call_count > before.call_count + 1)
		volatile_refuse(t, "in a window, beside another one,"); /* PostgreSQL would share the value of equal keys */
	return s;
}

static const char *translate_count(struct translator *t, const struct term *term, bool is_limit, int64_t *ret)
{
	struct expr x =
	        term != NULL ? coerce(t, translate_term(t, term), sqltype_of(OID_INT8), COERCE_ASSIGNMENT) : expr_null();

	*ret = x.constant != NULL && x.constant->type == DQ_INTEGER ? x.constant->u.i : -1;
	if (x.constant != NULL && x.constant->type == DQ_NULL)
		return is_limit ? "-1" : "0";
	return *ret >= 0 ? x.sql : sql_format(t, FUNCTION_PREFIX "limit(%s, %d)", x.sql, is_limit);
}

static void add_limit(struct translator *t, const struct query *q, struct selection *s)
{
	unsigned outer_uses = names_count_uses(t->scope);
	int64_t count;

	if (q->limit == NULL && q->offset == NULL)
		return;
	s->has_limit = true;
	s->tail = sql_format(t, "%s LIMIT %s", s->tail, translate_count(t, q->limit, true, &count));
	s->has_one_row = s->has_one_row || count == 0 || count == 1;
	if (q->offset != NULL)
		s->tail = sql_format(t, "%s OFFSET %s", s->tail, translate_count(t, q->offset, false, &count));
	if (names_count_uses(t->scope) != outer_uses)
		translator_refuse(t, "a column of an enclosing query in LIMIT or OFFSET");
}

/* --- whole queries --- */

/* Both systems complete such a WITH query before its reader's select list, so the effects of the two cannot interleave. */
static bool starts_with_one_row(const struct query *q)
{
	const struct cte *cte = q->ctes.count == 1 ? q->ctes.items[0] : nullptr;

	return cte != nullptr && cte->query->kind == QUERY_SELECT && cte->query->from.count == 0;
}

/* recursive: the query of a WITH RECURSIVE that q defines; NULL: none. */
static struct selection translate_defining(struct translator *t, const struct query *q, struct named_query *recursive)
{
	unsigned outer_uses = names_count_uses(t->scope);
	const struct volatiles before = t->volatiles;
	bool is_admitted = volatile_admit(t, q);
	struct name_scope with_scope, scope;
	struct selection s;
	const char *with;

	t->volatiles.is_ordered = false;
	names_enter(t, &with_scope);
	with = translate_with(t, q);
	names_enter(t, &scope);
	if (q->kind == QUERY_SELECT) {
		bool has_effects = t->volatiles.effect_count != before.effect_count;

		s = translate_select(t, q, is_admitted && (!has_effects || starts_with_one_row(q)));
	} else {
		t->volatiles.place = PLACE_FOR_VALUES;
		s = q->kind == QUERY_VALUES ? compound_values(t, q) : compound_translate(t, q, recursive);
		scope.columns = s.columns;
		sort_rows(t, q, &s);
	}
	names_leave(t);
	add_limit(t, q, &s);
	names_leave(t);
	if (names_count_uses(t->scope) != outer_uses && t->volatiles.joined_count != before.joined_count)
		volatile_refuse(t, "in a WITH query or a joined source of a correlated subquery");
	t->volatiles.place = before.place;
	t->volatiles.is_ordered = before.is_ordered;
	s.with = with;
	s.is_plain = s.is_plain && with[0] == '\0' && q->order.count == 0 && !s.has_limit;
	return s;
}

struct selection translate_query(struct translator *t, const struct query *q)
{
	return translate_defining(t, q, NULL);
}

/* A correlated subquery is evaluated like a call in its place. Any other has one result, also where SQLite copies its text. */
struct selection translate_sublink(struct translator *t, const struct query *q)
{
	unsigned outer_uses = names_count_uses(t->scope), varying = volatile_count_varying(t);
	const struct volatiles before = t->volatiles;
	struct selection s = translate_query(t, q);
	bool has_one_row = s.has_one_row;

	t->alias_count++; /* callers recognize a subquery by that, also one without FROM */
	if (t->volatiles.call_count == before.call_count)
		return s;
	if (names_count_uses(t->scope) == outer_uses) {
		s = selection_wrap_once(t, &s);
		s.has_one_row = has_one_row;
		t->volatiles.steady_count += volatile_count_varying(t) - varying;
		t->volatiles.joined_count = before.joined_count;
	}
	if (before.place < (volatile_count_varying(t) != varying ? PLACE_FOR_VALUES : PLACE_FOR_CLOCK))
		volatile_refuse(t, "in a subquery in this place");
	return s;
}

static const char *define_query(struct translator *t, const struct query *reader, const struct cte *cte)
{
	struct named_query *q = arena_alloc(&t->arena, sizeof(*q));
	bool is_recursive = reader->is_recursive;
	enum volatile_use use = volatile_reads_only(reader, cte) ? VOLATILE_ALONE : VOLATILE_ONCE;
	unsigned calls = t->volatiles.call_count;
	struct list reads = t->reads;
	const char *sql;
	struct selection s;

	*q = (struct named_query){.name = cte->name, .alias = sql_alias(t), .cte = cte};
	if (is_recursive)
		list_add(&t->arena, &t->scope->queries, q);
	t->reads = (struct list){0};
	s = translate_defining(t, cte->query, is_recursive ? q : NULL);
	q->reads = t->reads;
	t->reads = reads;
	selection_make_known(t, &s);
	if (q->is_used && !s.is_plain)
		translator_refuse(t, "WITH, ORDER BY or LIMIT in a recursive query");
	q->columns = selection_columns_of(t, &s.columns, q->alias);
	q->is_known = true;
	from_rename(t, &q->columns, &cte->column_aliases);
	if (!is_recursive)
		list_add(&t->arena, &t->scope->queries, q);
	t->volatiles.joined_count += t->volatiles.call_count != calls;
	if (q->is_used && s.compound != NULL) /* it may be endless, and end only by the LIMIT of the query that reads it */
		return sql_format(t, "%s AS %s(%s)", q->alias,
		                  t->volatiles.call_count != calls && use != VOLATILE_ALONE ? "MATERIALIZED " : "", s.compound);
	sql = selection_sql(t, &s, false);
	if (t->volatiles.call_count != calls)
		return sql_format(t, "%s AS %s", q->alias, volatile_definition(t, sql, use));
	return sql_format(t, "%s AS %s(%s)", q->alias, cte->is_materialized ? "MATERIALIZED " : "", sql);
}

const char *translate_with(struct translator *t, const struct query *q)
{
	struct buf sql = {0};
	size_t i;

	for (i = 0; i < q->ctes.count && !translator_is_stopped(t); i++)
		buf_printf(&sql, "%s%s ", i > 0 ? ", " : "WITH RECURSIVE ", define_query(t, q, q->ctes.items[i]));
	return sql_take(t, &sql);
}
