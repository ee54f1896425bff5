#include "store/frontend/translate/term.h"

#include "store/frontend/function/aggregate.h"
#include "store/frontend/function/function.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/function_call.h"
#include "store/frontend/translate/membership.h"
#include "store/frontend/translate/operator.h"
#include "store/frontend/translate/select.h"
#include "store/frontend/translate/stored_source.h"
#include "store/frontend/translate/volatile.h"
#include "store/frontend/value/array_text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static struct expr translate_number(struct translator *t, const char *text)
{
	struct dq_value v = {.type = DQ_INTEGER};
	char *end;

	errno = 0;
	v.u.i = strtoll(text, &end, 10);
	if (errno != 0 || *end != '\0')
		return coerce_to(t, expr_string(t, text), OID_NUMERIC);
	return expr_constant(t, &v, sqltype_of(type_holds(OID_INT4, v.u.i) ? OID_INT4 : OID_INT8));
}

struct expr *translate_terms(struct translator *t, const struct list *terms)
{
	struct expr *items = arena_alloc(&t->arena, (terms->count + 1) * sizeof(*items));
	size_t i;

	for (i = 0; i < terms->count; i++)
		items[i] = translate_term(t, terms->items[i]);
	return items;
}

const char *translate_condition(struct translator *t, const struct term *term, const char *clause)
{
	struct expr x = translate_term(t, term);

	if (x.type.oid != OID_BOOL && x.type.oid != OID_UNKNOWN)
		translator_fail(t, "42804", "argument of %s must be type boolean, not type %s", clause,
		                type_title(t, x.type.oid));
	return coerce_to(t, x, OID_BOOL).sql;
}

const char *translate_clause(struct translator *t, const char *prefix, const struct term *term)
{
	enum volatile_place place = t->volatiles.place;
	const char *sql;

	t->volatiles.place = PLACE_FOR_CLOCK;
	sql = term != NULL ? sql_format(t, " %s %s", prefix, translate_condition(t, term, prefix)) : "";
	t->volatiles.place = place;
	return sql;
}

static struct expr translate_logic(struct translator *t, const struct term *term)
{
	struct buf sql = {0};
	size_t i;

	for (i = 0; i < term->args.count; i++) {
		const char *operand = translate_condition(t, term_arg(term, i), term->name);

		if (i > 0 || term->args.count == 1)
			buf_printf(&sql, "%s%s ", i > 0 ? " " : "", term->name);
		buf_puts(&sql, operand);
	}
	return expr_of(OID_BOOL, sql_format(t, "(%s)", sql_take(t, &sql)));
}

static struct expr translate_is(struct translator *t, const struct term *term)
{
	struct expr x;

	if (term->name[0] != 'N')
		return expr_of(OID_BOOL, sql_format(t, "(%s IS %s)", translate_condition(t, term_arg(term, 0), "IS"),
		                                    term->name[0] == 'T'   ? "1"
		                                    : term->name[0] == 'F' ? "0"
		                                                           : "NULL"));
	x = translate_term(t, term_arg(term, 0));
	return expr_of(OID_BOOL, sql_format(t, "(%s IS NULL)", x.stored != NULL ? x.stored : x.sql));
}

/* PostgreSQL looks at ELSE first when it chooses the type. */
static struct expr translate_case(struct translator *t, const struct term *term)
{
	size_t count = term->args.count / 2, i;
	struct expr *results = arena_alloc(&t->arena, (count + 1) * sizeof(*results));
	const char **conditions = arena_alloc(&t->arena, count * sizeof(*conditions));
	bool has_subject = term->subject != NULL && term->subject->kind != TERM_ROW;
	struct expr subject = has_subject ? translate_term(t, term->subject) : expr_null();
	struct buf sql = {0};
	uint32_t oid;

	if (count > 1 || !t->in->is_stored)
		subject = volatile_once(t, subject);
	for (i = 0; i < count; i++) {
		const struct term *when = term_arg(term, 2 * i);

		if (has_subject)
			conditions[i] = operator_compare(t, "=", subject, translate_term(t, term_arg(when, 1))).sql;
		else
			conditions[i] = translate_condition(t, when, "CASE/WHEN");
		results[i + 1] = translate_term(t, term_arg(term, 2 * i + 1));
	}
	results[0] = translate_term(t, term_arg(term, 2 * count));
	oid = coerce_all(t, results, count + 1, "CASE");
	for (i = 0; i < count; i++)
		buf_printf(&sql, " WHEN %s THEN %s", conditions[i], results[i + 1].sql);
	return expr_of(oid, sql_format(t, "CASE%s ELSE %s END", sql_take(t, &sql), results[0].sql));
}

/* --- arrays --- */

static struct expr constant_array(struct translator *t, const struct expr *items, size_t count, uint32_t element)
{
	struct value v = {0};
	struct buf text = {0};
	struct expr x;
	size_t i;

	for (i = 0; i < count; i++) {
		v.v = *items[i].constant;
		value_output(&v, element, &(struct zone){0});
		array_append(&text, v.v.type != DQ_NULL ? v.v.u.s.data : NULL);
	}
	array_finish(&text, &v);
	x = expr_constant(t, &v.v, sqltype_of(array_of(element)));
	value_done(&v);
	return x;
}

static struct expr build_array(struct translator *t, const struct expr *items, size_t count, uint32_t element)
{
	struct buf sql = {0};
	size_t i = 0;

	if (array_element(array_of(element)) != element)
		return translator_refuse(t, sql_format(t, "an array of %s", type_title(t, element)));
	while (i < count && items[i].constant != NULL)
		i++;
	if (i == count)
		return constant_array(t, items, count, element);
	for (i = 0; i < count; i++)
		buf_printf(&sql, "%s%s", i > 0 ? ", " : "", coerce_to_element(t, items[i]));
	return expr_of(array_of(element), sql_format(t, FUNCTION_PREFIX "array(%s)", sql_take(t, &sql)));
}

struct expr translate_array(struct translator *t, struct expr *items, size_t count)
{
	if (count == 0)
		return translator_fail(t, "42P18", "cannot determine type of empty array");
	return build_array(t, items, count, coerce_all(t, items, count, "ARRAY"));
}

/* In ARRAY[...]::type[], the cast applies to each element. */
static struct expr translate_cast(struct translator *t, const struct term *term)
{
	const struct term *arg = term_arg(term, 0);
	struct sqltype element = {array_element(term->type.oid), term->type.precision, term->type.scale};
	struct expr *items;
	size_t i;

	if (arg->kind != TERM_ARRAY || arg->query != NULL || element.oid == 0)
		return coerce(t, translate_term(t, arg), term->type, COERCE_EXPLICIT);
	items = translate_terms(t, &arg->args);
	for (i = 0; i < arg->args.count; i++)
		items[i] = coerce(t, items[i], element, COERCE_EXPLICIT);
	return build_array(t, items, arg->args.count, element.oid);
}

static struct expr translate_subscript(struct translator *t, const struct term *term)
{
	struct expr *args = translate_terms(t, &term->args);
	uint32_t element = element_type(args[0].type.oid);

	if (element == 0)
		return translator_refuse(t, sql_format(t, "a subscript of type %s", type_title(t, args[0].type.oid)));
	args[1] = coerce(t, args[1], sqltype_of(OID_INT4), COERCE_ASSIGNMENT);
	return coerce_from_element(t, sql_format(t, FUNCTION_PREFIX "array_element(%s, %s)", args[0].sql, args[1].sql),
	                           element);
}

/* --- subqueries --- */

static struct expr translate_subquery(struct translator *t, const struct term *term)
{
	struct selection s;
	struct expr x;

	t->tested = term->kind == TERM_EXISTS ? term->query : NULL;
	s = translate_sublink(t, term->query);
	selection_make_known(t, &s);
	if (term->kind == TERM_EXISTS)
		return expr_of(OID_BOOL, sql_format(t, "EXISTS (%s)", selection_sql(t, &s, false)));
	if (s.columns.count != 1)
		return translator_fail(t, "42601", "subquery must return only one column");
	if (term->kind == TERM_SUBQUERY && s.has_one_row)
		return expr_of(selection_expr(&s, 0)->type.oid, sql_format(t, "(%s)", selection_sql(t, &s, false)));
	if (term->kind == TERM_ARRAY && !s.has_limit) /* without one, SQLite would drop ORDER BY below an aggregate */
		s.tail = sql_format(t, "%s LIMIT -1", s.tail);
	s = selection_wrap(t, &s);
	x = *selection_expr(&s, 0);
	if (term->kind == TERM_SUBQUERY)
		return expr_of(x.type.oid, sql_format(t, "(SELECT " FUNCTION_PREFIX "single(%s)%s)", x.sql, s.tail));
	x = coerce_shown(t, x);
	return expr_of(array_of(x.type.oid),
	               sql_format(t, "(SELECT coalesce(" FUNCTION_PREFIX "collect(%d, 0, %s, ''), '{}')%s)", COLLECT_ARRAY,
	                          coerce_to_element(t, x), s.tail));
}

static struct expr translate_operator(struct translator *t, const struct term *term)
{
	struct expr *args;

	if (term->kind == TERM_OPERATOR && term->args.count == 2 && term_arg(term, 0)->kind == TERM_ROW)
		return membership_compare_rows(t, term->name, term_arg(term, 0), term_arg(term, 1));
	args = translate_terms(t, &term->args);
	if (term->kind == TERM_DISTINCT)
		return operator_compare(t, "IS NOT", args[0], args[1]);
	return term->args.count == 1 ? operator_prefix(t, term->name, args[0])
	                             : operator_apply(t, term->name, args[0], args[1]);
}

static struct expr translate_kind(struct translator *t, const struct term *term)
{
	switch (term->kind) {
	case TERM_NULL:
		return expr_null();
	case TERM_DEFAULT:
		return translator_fail(t, "42601", "DEFAULT is not allowed in this context");
	case TERM_BOOL:
		return expr_constant(t, &(struct dq_value){.type = DQ_INTEGER, .u.i = term->number}, sqltype_of(OID_BOOL));
	case TERM_NUMBER:
		return translate_number(t, term->name);
	case TERM_STRING:
		return expr_string(t, term->name);
	case TERM_PARAM:
		return expr_param(t, term->number);
	case TERM_COLUMN:
		return names_column(t, term);
	case TERM_OPERATOR:
	case TERM_DISTINCT:
		return translate_operator(t, term);
	case TERM_LOGIC:
		return translate_logic(t, term);
	case TERM_IS:
		return translate_is(t, term);
	case TERM_IN:
	case TERM_QUANTIFIED:
		return membership_translate(t, term);
	case TERM_CAST:
		return translate_cast(t, term);
	case TERM_CALL:
		return function_call(t, term);
	case TERM_CASE:
		return translate_case(t, term);
	case TERM_ARRAY:
		return term->query != NULL ? translate_subquery(t, term)
		                           : translate_array(t, translate_terms(t, &term->args), term->args.count);
	case TERM_SUBQUERY:
	case TERM_EXISTS:
		return translate_subquery(t, term);
	case TERM_SUBSCRIPT:
		return translate_subscript(t, term);
	default:
		return translator_refuse(t, "a row as a value");
	}
}

static unsigned count_variants(const struct translator *t)
{
	return t->column_count + t->alias_count + t->volatiles.call_count;
}

struct expr translate_term(struct translator *t, const struct term *term)
{
	unsigned variants = count_variants(t);
	const char *at = t->at, *ungrouped = t->scope->ungrouped;
	struct volatile_frame frame;
	struct expr x;

	if (t->has_failed)
		return expr_null();
	t->at = term->at;
	frame = volatile_enter(t, term);
	x = volatile_leave(t, &frame, translate_kind(t, term));
	x.is_invariant = count_variants(t) == variants;
	t->at = at;
	if (term->kind == TERM_COLUMN && t->in->is_stored)
		stored_source_note_column(t, term, &x);
	if (names_is_key(t->scope, x.sql))
		t->scope->ungrouped = ungrouped;
	return x;
}
