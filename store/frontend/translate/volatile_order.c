#include "store/frontend/translate/volatile_order.h"

#include "store/frontend/text/token_step.h"
#include "store/frontend/translate/volatile.h"

#include <string.h>

/* The subquery that takes the place of a selection. */
struct inner {
	struct selection selection;
	const char *alias;
};

static struct inner inner_of(struct translator *t, const struct selection *s)
{
	struct inner inner = {*s, sql_alias(t)};

	inner.selection.columns = (struct list){0};
	list_add(&t->arena, &inner.selection.columns, column_new(t, "", expr_of(OID_INT4, "0"))); /* it needs one */
	return inner;
}

/* Let the subquery compute x. A literal or a parameter stays outside, where the context may still give it a type. */
static struct expr lift(struct translator *t, struct inner *inner, struct expr x)
{
	if (x.constant != NULL || x.param != 0)
		return x;
	list_add(&t->arena, &inner->selection.columns, column_new(t, "", x));
	return expr_of(x.type.oid, sql_format(t, "%s.c%zu", inner->alias, inner->selection.columns.count));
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

static bool is_due_after_sort(struct translator *t, const struct selection *s, size_t column, const struct expr *keys,
                              size_t count)
{
	struct volatile_calls calls = volatile_of(t, selection_expr(s, column)->sql);

	if (s->is_distinct || s->has_one_row || !calls.has_effect || !calls.has_direct)
		return false;
	for (size_t i = 0; i < count; i++)
		if (find_column(s, &keys[i]) == column)
			return false;
	return true;
}

static bool has_late_effect(struct translator *t, const struct selection *s, const struct expr *keys, size_t count)
{
	for (size_t i = 0; count > 0 && i < s->columns.count; i++)
		if (is_due_after_sort(t, s, i, keys, count))
			return true;
	return false;
}

void volatile_order_keys_first(struct translator *t, struct selection *s, struct expr *keys, size_t count, bool are_repeated)
{
	size_t *columns = arena_alloc(&t->arena, (count + 1) * sizeof(*columns));
	bool is_needed = false, has_subquery = false;
	struct inner inner;

	for (size_t i = 0; i < count; i++) {
		bool is_volatile = volatile_of(t, keys[i].sql).count > 0;

		columns[i] = t->volatiles.call_count > 0 ? find_column(s, &keys[i]) : SIZE_MAX;
		is_needed |= is_volatile && (are_repeated || columns[i] != SIZE_MAX);
	}
	for (size_t i = 0; count > 0 && i < s->columns.count; i++) { /* PostgreSQL does not postpone a subquery */
		struct volatile_calls calls = volatile_of(t, selection_expr(s, i)->sql);

		has_subquery |= calls.has_effect && !calls.has_direct;
	}
	is_needed |= has_subquery;
	if ((is_needed || are_repeated) && has_late_effect(t, s, keys, count))
		volatile_refuse(t, "with side effects beside this ORDER BY or DISTINCT ON");
	if (has_subquery && s->has_limit && !s->has_one_row) /* PostgreSQL stops early if an index serves the keys */
		volatile_refuse(t, "with side effects in a subquery beside ORDER BY and LIMIT");
	if (!is_needed)
		return;
	inner = inner_of(t, s);
	for (size_t i = 0; i < s->columns.count; i++)
		*selection_expr(s, i) = lift(t, &inner, *selection_expr(s, i));
	for (size_t i = 0; i < count; i++)
		keys[i] = columns[i] != SIZE_MAX ? *selection_expr(s, columns[i]) : lift(t, &inner, keys[i]);
	s->tail = sql_format(t, " FROM %s AS %s", volatile_source(t, selection_sql(t, &inner.selection, false), VOLATILE_ALONE),
	                     inner.alias);
	s->is_distinct = false;
}

/* Every reference to a column is written as alias.name (names.h). */
static const char *lift_references(struct translator *t, struct inner *inner, const char *sql)
{
	const char *end = sql + strlen(sql);
	struct buf out = {0};

	for (struct token token = token_next(sql, end); token.kind != TOKEN_END; token = token_next(sql, end)) {
		struct token dot = token_after(&token, end), name = token_after(&dot, end);
		const char *reference;

		sql = token.at + token.len;
		if (!token_is_name(&token) || !token_is_symbol(&dot, '.')) {
			buf_add(&out, token.at, token.len);
			continue;
		}
		sql = name.at + name.len;
		reference = sql_format(t, "%.*s", (int)(sql - token.at), token.at);
		buf_puts(&out, lift(t, inner, expr_of(OID_TEXT, reference)).sql);
	}
	return sql_take(t, &out);
}

/* OFFSET keeps SQLite from merging the two queries. */
void volatile_order_effects_last(struct translator *t, struct selection *s, const struct expr *keys, size_t count)
{
	struct inner inner;

	if (!has_late_effect(t, s, keys, count))
		return;
	inner = inner_of(t, s);
	for (size_t i = 0; i < s->columns.count; i++) {
		struct column *c = s->columns.items[i];

		if (!volatile_of(t, c->expr.sql).has_effect)
			c->expr = lift(t, &inner, c->expr);
		else if (c->is_scalar)
			c->expr = expr_of(c->expr.type.oid, lift_references(t, &inner, c->expr.sql));
		else
			volatile_refuse(t, "with side effects, beside an aggregate or a subquery in a sorted query,");
	}
	s->tail = sql_format(t, " FROM (%s LIMIT -1 OFFSET 0) AS %s", selection_sql(t, &inner.selection, false), inner.alias);
}
