#include "store/frontend/translate/membership.h"

#include "store/frontend/function/function.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/translate/char_key.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/operator.h"
#include "store/frontend/translate/select.h"
#include "store/frontend/translate/term.h"
#include "store/frontend/translate/volatile.h"
#include "store/frontend/value/array_text.h"

#include <string.h>

#define CHAINED_PATTERNS_MAX      32  /* SQLite limits the depth of an expression */
#define CHAINED_OPERAND_MAX_BYTES 256 /* its SQL is repeated for each pattern */

/* A single value counts as a row of one. */
static struct list fields_of(struct translator *t, const struct term *term)
{
	struct list one = {0};

	if (term->kind == TERM_ROW)
		return term->args;
	list_add(&t->arena, &one, (void *)term);
	return one;
}

static bool is_inequality(const char *op)
{
	return str_is_one_of(op, "<|<=|>|>=");
}

/* Convert both to the type in which they are compared, and append the left one to a list. */
static void pair(struct translator *t, struct buf *lefts, struct expr left, struct expr *right, bool needs_order)
{
	uint32_t oid = operator_comparison_type(t, "=", &left, right);

	left = coerce_to(t, left, oid);
	*right = coerce_to(t, *right, oid);
	if (needs_order) {
		left = expr_rank(t, left);
		*right = expr_rank(t, *right);
	}
	buf_printf(lefts, "%s%s", lefts->len > 0 ? ", " : "", expr_collated(t, &left, needs_order));
}

struct expr membership_compare_rows(struct translator *t, const char *op, const struct term *a, const struct term *b)
{
	struct buf lefts = {0}, rights = {0};
	size_t i;

	if (!operator_is_comparison(op) || b->kind != TERM_ROW || b->args.count != a->args.count)
		return translator_refuse(t, "a row anywhere but in a comparison with a row of the same length");
	for (i = 0; i < a->args.count; i++) {
		struct expr left = translate_term(t, term_arg(a, i)), right = translate_term(t, term_arg(b, i));

		pair(t, &lefts, left, &right, is_inequality(op));
		buf_printf(&rights, "%s%s", i > 0 ? ", " : "", right.sql);
	}
	return expr_of(OID_BOOL, sql_format(t, "((%s) %s (%s))", sql_take(t, &lefts), op, sql_take(t, &rights)));
}

static struct expr in_rows(struct translator *t, const struct term *term)
{
	struct buf sql = {0};
	size_t i;

	for (i = 1; i < term->args.count; i++)
		buf_printf(&sql, "%s%s", i > 1 ? " OR " : "",
		           membership_compare_rows(t, "=", term_arg(term, 0), term_arg(term, i)).sql);
	return expr_of(OID_BOOL, sql_format(t, "(%s)", sql_take(t, &sql)));
}

/* items[0] IN (the others), which all have one type. */
static struct expr in_list(struct translator *t, struct expr *items, size_t count)
{
	uint32_t oid = operator_comparison_type(t, "=", &items[0], &items[1]);
	bool is_stored = oid == OID_NUMERIC, searches = oid == OID_BPCHAR && char_key_can_search(t, &items[0]);
	struct buf sql = {0};
	size_t i;

	for (i = 0; i < count; i++) {
		items[i] = coerce_to(t, items[i], oid);
		is_stored = is_stored && items[i].stored != NULL;
		searches = searches && (i == 0 || items[i].constant != NULL || items[i].param != 0);
	}
	if (searches) {
		for (i = 1; i < count; i++)
			buf_printf(&sql, "%s(%s)", i > 1 ? ", " : "VALUES ", items[i].sql);
		return char_key_in(t, &items[0], sql_take(t, &sql));
	}
	for (i = 1; i < count; i++)
		buf_printf(&sql, "%s%s", i > 1 ? ", " : "", is_stored ? items[i].stored : items[i].sql);
	return expr_of(OID_BOOL, sql_format(t, "(%s IN (%s))", is_stored ? items[0].stored : expr_collated(t, &items[0], false),
	                                    sql_take(t, &sql)));
}

/* PostgreSQL gives one type to the items that use no column of this query, if there are several. It compares with the others
 * one by one, each in its own type. */
static struct expr translate_in(struct translator *t, const struct term *term)
{
	struct expr *fixed = arena_alloc(&t->arena, term->args.count * sizeof(*fixed));
	struct expr left = translate_term(t, term_arg(term, 0));
	struct buf sql = {0};
	size_t count = 1, i;

	for (i = 1; i < term->args.count; i++) {
		unsigned uses = t->scope->column_uses;
		struct expr item = translate_term(t, term_arg(term, i));

		if (t->scope->column_uses == uses)
			fixed[count++] = item;
		else
			buf_printf(&sql, "%s%s", sql.len > 0 ? " OR " : "", operator_compare(t, "=", left, item).sql);
	}
	if (count == 2)
		buf_printf(&sql, "%s%s", sql.len > 0 ? " OR " : "", operator_compare(t, "=", left, fixed[1]).sql);
	if (count > 2) {
		fixed[0] = left;
		coerce_all(t, fixed, count, "IN");
		fixed[0] = left.type.oid == OID_UNKNOWN ? fixed[0] : left;
		buf_printf(&sql, "%s%s", sql.len > 0 ? " OR " : "", in_list(t, fixed, count).sql);
	}
	return expr_of(OID_BOOL, sql_format(t, "(%s)", sql_take(t, &sql)));
}

static bool is_pattern_match(const struct term *term)
{
	return strchr(term->name, '~') != nullptr;
}

static struct expr translate_array_operand(struct translator *t, const struct term *term, const struct expr *left)
{
	unsigned varying = volatile_count_varying(t);
	struct expr array = translate_term(t, term_arg(term, 1));

	if (volatile_count_varying(t) != varying)
		volatile_refuse(t, "in the array of ANY or ALL");
	if (array.type.oid == OID_UNKNOWN)
		array = coerce_to(t, array,
		                  array_of(is_pattern_match(term) ? OID_TEXT : operator_comparison_type(t, "=", left, &array)));
	if (element_type(array.type.oid) == 0)
		translator_fail(t, "42809", "op ANY/ALL (array) requires array on right side");
	return array;
}

/* The elements of an array as a query. A NULL array is one NULL, which makes ANY and ALL NULL. */
static struct selection select_elements(struct translator *t, struct expr array)
{
	struct selection s = {.with = "", .is_plain = true};
	const char *alias = sql_alias(t);

	list_add(&t->arena, &s.columns, column_new(t, "", coerce_from_list(t, alias, element_type(array.type.oid))));
	s.tail = sql_format(t, " FROM json_each(%s) AS %s",
	                    coerce_to_list(t, sql_format(t, "coalesce(%s, '{NULL}')", array.sql), element_type(array.type.oid)),
	                    alias);
	return s;
}

/* The least value of s, the greatest, and a NULL if it has one, computed once. They decide an inequality with ANY or ALL. */
static struct selection select_extremes(struct translator *t, const char *op, const struct expr *left, struct selection s)
{
	struct expr value = expr_of(selection_expr(&s, 0)->type.oid, "c1");
	const char *all = sql_alias(t), *few = sql_alias(t), *key;
	struct buf sql = {0};

	value = coerce_to(t, value, operator_comparison_type(t, op, left, &value));
	key = expr_key(t, &value, true);
	buf_printf(&sql, " FROM (WITH %s AS MATERIALIZED (%s), %s AS MATERIALIZED (", all, selection_sql(t, &s, false), few);
	for (int i = 0; i < 2; i++)
		buf_printf(&sql, "SELECT * FROM (SELECT c1 FROM %s ORDER BY %s %s NULLS LAST LIMIT 1) UNION ALL ", all, key,
		           i == 0 ? "ASC" : "DESC");
	buf_printf(&sql, "SELECT * FROM (SELECT c1 FROM %s WHERE c1 IS NULL LIMIT 1)) SELECT * FROM %s) AS %s", all, few, few);
	return (struct selection){.columns = selection_columns_of(t, &s.columns, few),
	                          .with = "",
	                          .tail = sql_take(t, &sql),
	                          .is_plain = true};
}

static unsigned aggregates_so_far(const struct translator *t)
{
	return t->scope->aggregate_count + t->scope->window_count;
}

static bool is_in(const struct term *term)
{
	return strcmp(term->name, term->is_all ? "<>" : "=") == 0;
}

/* value = ANY (column) searches each row's array directly, which is much cheaper than a subquery over its elements. Without a
 * match, a NULL on either side makes the result NULL, unless the array is empty. False: the operands are something else. */
static bool search_column(struct translator *t, const struct term *term, struct expr left, struct expr *ret)
{
	struct expr array;
	const char *value, *sql;
	uint32_t oid;

	if (t->in->is_stored || term->query != NULL || !is_in(term) || !left.is_invariant ||
	    term_arg(term, 1)->kind != TERM_COLUMN)
		return false;
	array = translate_term(t, term_arg(term, 1));
	oid = array_element(array.type.oid);
	if (!array.is_table_column || !(oid == OID_TEXT || oid == OID_VARCHAR || oid == OID_UUID || sqltype_is_integer(oid)))
		return false;
	oid = operator_comparison_type(t, "=", &left, &(struct expr){.type = sqltype_of(oid)});
	if (oid != OID_TEXT && oid != OID_UUID && !sqltype_is_integer(oid))
		return false;
	value = coerce_to_element(t, coerce_to(t, left, oid));
	sql = sql_format(t,
	                 "CASE WHEN %1$s IS NULL THEN iif(" FUNCTION_PREFIX "array_bound(%2$s, 1, 2) OR %2$s IS NULL, NULL, 0)"
	                 " WHEN " FUNCTION_PREFIX "array_position(%2$s, %1$s, %3$u) IS NOT NULL THEN 1"
	                 " WHEN %2$s NOT LIKE '%%NULL%%' THEN 0"
	                 " WHEN %2$s IS NOT NULL AND " FUNCTION_PREFIX "array_position(%2$s, NULL, %3$u) IS NULL THEN 0 END",
	                 value, array.sql, oid);
	*ret = expr_of(OID_BOOL, term->is_all ? sql_format(t, "(NOT %s)", sql) : sql);
	return true;
}

/* A few constant patterns become a chain of OR or AND, which saves a subquery for each row. False: they are something else. */
static bool chain_patterns(struct translator *t, const struct term *term, struct expr left, struct expr array, struct expr *ret)
{
	const char *joint = term->is_all ? " AND " : " OR ";
	struct array_items patterns;
	struct sqlerr ignored;
	struct buf sql = {};
	bool is_short;

	if (t->in->is_stored || strlen(left.sql) > CHAINED_OPERAND_MAX_BYTES || !is_pattern_match(term) ||
	    array_element(array.type.oid) != OID_TEXT || array.constant == nullptr || array.constant->type != DQ_TEXT)
		return false;
	is_short = array_split(array.constant->u.s.data, &patterns, &ignored) == ERR_OK && patterns.count > 0 &&
	           patterns.count <= CHAINED_PATTERNS_MAX;
	for (size_t i = 0; is_short && i < patterns.count; i++) {
		const char *pattern = patterns.items[i], *match = "NULL";

		if (pattern != nullptr)
			match = operator_apply(t, term->name, left, coerce_to(t, expr_string(t, pattern), OID_TEXT)).sql;
		buf_printf(&sql, "%s%s", i > 0 ? joint : "", match);
	}
	array_items_done(&patterns);
	if (is_short)
		*ret = expr_of(OID_BOOL, sql_format(t, "(%s)", sql_take(t, &sql)));
	return is_short;
}

/* "true is among the results" is ANY, and "false is not among them" is ALL, with SQL's rules for NULL. */
static struct expr translate_quantified(struct translator *t, const struct term *term)
{
	struct list fields = fields_of(t, term_arg(term, 0));
	unsigned aggregates = aggregates_so_far(t), varying = volatile_count_varying(t), after_left, uses;
	struct expr *lefts = translate_terms(t, &fields);
	struct buf list = {0};
	struct expr found, array = {};
	struct selection s;
	size_t i;

	if (fields.count == 1 && search_column(t, term, lefts[0], &found))
		return found;
	if (!is_in(term) && volatile_count_varying(t) != varying)
		volatile_refuse(t, "in front of ANY or ALL");
	after_left = aggregates_so_far(t);
	uses = names_count_uses(t->scope);
	if (term->query == NULL)
		array = translate_array_operand(t, term, &lefts[0]);
	s = term->query != NULL ? translate_sublink(t, term->query) : select_elements(t, array);
	selection_make_known(t, &s);
	if (s.columns.count != fields.count || (fields.count > 1 && !is_in(term)))
		return translator_fail(t, "42601", "the subquery has the wrong number of columns");
	if (aggregates_so_far(t) != (is_in(term) ? after_left : aggregates))
		return translator_refuse(t, "an aggregate function in this operand of ANY or ALL");
	if (!s.is_plain || (!is_in(term) && term->query != NULL))
		s = selection_wrap_once(t, &s);
	if (term->query != NULL && is_inequality(term->name) && names_count_uses(t->scope) == uses)
		s = select_extremes(t, term->name, &lefts[0], s);
	if (!is_in(term)) {
		*selection_expr(&s, 0) =
		        coerce_to(t, operator_apply(t, term->name, lefts[0], *selection_expr(&s, 0)), OID_BOOL);
		if (chain_patterns(t, term, lefts[0], array, &found))
			return found;
		return expr_of(OID_BOOL,
		               sql_format(t, "(%s IN (%s))", term->is_all ? "0 NOT" : "1", selection_sql(t, &s, false)));
	}
	for (i = 0; i < fields.count; i++)
		pair(t, &list, lefts[i], selection_expr(&s, i), false);
	if (fields.count == 1 && !term->is_all && selection_expr(&s, 0)->type.oid == OID_BPCHAR &&
	    char_key_can_search(t, &lefts[0])) {
		buf_done(&list);
		return char_key_in(t, &lefts[0], selection_sql(t, &s, false));
	}
	return expr_of(OID_BOOL, sql_format(t, "((%s) %sIN (%s))", sql_take(t, &list), term->is_all ? "NOT " : "",
	                                    selection_sql(t, &s, true)));
}

/* x = ANY (ARRAY[a, b]) is a list, which has no limit on its length and may stand in a stored schema. */
static struct expr in_array_literal(struct translator *t, const struct term *term, const struct list *elements, uint32_t cast)
{
	struct expr *items = arena_alloc(&t->arena, (elements->count + 1) * sizeof(*items)), x;

	items[0] = translate_term(t, term_arg(term, 0));
	memcpy(items + 1, translate_terms(t, elements), elements->count * sizeof(*items));
	for (size_t i = 1; cast != 0 && i <= elements->count; i++)
		items[i] = coerce(t, items[i], sqltype_of(cast), COERCE_EXPLICIT);
	coerce_all(t, items + 1, elements->count, "ARRAY");
	x = in_list(t, items, elements->count + 1);
	return term->is_all ? expr_of(OID_BOOL, sql_format(t, "(NOT %s)", x.sql)) : x;
}

struct expr membership_translate(struct translator *t, const struct term *term)
{
	const struct term *right = term->query == NULL ? term_arg(term, 1) : NULL;
	uint32_t cast = 0;

	if (term->kind == TERM_IN)
		return term_arg(term, 0)->kind == TERM_ROW ? in_rows(t, term) : translate_in(t, term);
	if (right != NULL && right->kind == TERM_CAST && array_element(right->type.oid) != 0 && right->type.precision < 0) {
		cast = array_element(right->type.oid); /* as pg_dump writes IN */
		right = term_arg(right, 0);
	}
	if (right != NULL && right->kind == TERM_ARRAY && right->args.count > 0 && is_in(term))
		return in_array_literal(t, term, &right->args, cast);
	return translate_quantified(t, term);
}
