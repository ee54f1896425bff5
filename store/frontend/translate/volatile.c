#include "store/frontend/translate/volatile.h"

#include "store/frontend/function/function.h"
#include "store/frontend/translate/from.h"
#include "store/frontend/translate/names.h"
#include "store/frontend/translate/term.h"

#include <string.h>

#define DEPTH_SLOTS 1024 /* more than terms can nest */

struct volatile_calls volatile_of(const struct translator *t, const char *sql)
{
	return t->volatiles.call_count > 0 ? volatile_calls_in(sql) : (struct volatile_calls){0};
}

static void refuse(struct translator *t, const char *what, const char *place, bool has_effect)
{
	const char *advice = "Call it in the select list of a WITH query at the start of the statement, and use that column.";

	if (has_effect)
		advice = "Give it a column of its own in the outermost SELECT, and filter, sort or group in a subquery: "
		         "SELECT f(x) FROM (SELECT ... ORDER BY x) s. To generate a key, write DEFAULT.";
	translator_advise(t, sql_format(t, "%s %s", what, place), advice);
}

void volatile_refuse(struct translator *t, const char *place)
{
	refuse(t, "a volatile function", place, false);
}

unsigned volatile_count_varying(const struct translator *t)
{
	return t->volatiles.call_count - t->volatiles.steady_count;
}

/* --- terms --- */

static enum volatile_place place_needed(const struct term *term)
{
	if (term->kind != TERM_CALL || !volatile_calls_include(term->name))
		return PLACE_FOR_NONE;
	if (volatile_calls_have_effect(term->name))
		return PLACE_FOR_EFFECTS;
	return strcmp(term->name, "clock_timestamp") == 0 ? PLACE_FOR_CLOCK : PLACE_FOR_VALUES;
}

/* Both systems evaluate the same operands of such a term. They differ in AND, OR and IN. */
static bool passes_effects(const struct term *term)
{
	return term->kind == TERM_CAST || term->kind == TERM_OPERATOR || term->kind == TERM_IS || term->kind == TERM_CASE ||
	       (term->kind == TERM_CALL && term->clauses == NULL) || (term->kind == TERM_LOGIC && term->args.count == 1);
}

/* The others are literals, so no operand can make SQLite skip this one, and their order does not show. */
static bool has_one_computed_operand(const struct term *term)
{
	size_t count = 0;

	if (term->kind != TERM_CAST && term->kind != TERM_OPERATOR && term->kind != TERM_IS && term->kind != TERM_CALL)
		return false;
	for (size_t i = 0; i < term->args.count; i++)
		count += term_arg(term, i)->kind != TERM_NUMBER && term_arg(term, i)->kind != TERM_STRING;
	return count == 1;
}

struct volatile_frame volatile_enter(struct translator *t, const struct term *term)
{
	struct volatile_frame frame = {term, t->volatiles, t->alias_count};
	enum volatile_place needed = place_needed(term);
	struct volatiles *v = &t->volatiles;

	if (needed > v->place)
		refuse(t, sql_format(t, "%s()", term->name), "in this place", needed == PLACE_FOR_EFFECTS);
	v->call_count += needed != PLACE_FOR_NONE;
	v->steady_count += needed == PLACE_FOR_CLOCK;
	v->effect_count += needed == PLACE_FOR_EFFECTS;
	if (v->place == PLACE_FOR_EFFECTS && !passes_effects(term))
		v->place = PLACE_FOR_VALUES;
	v->is_ordered = term->kind == TERM_CASE;
	v->bindings = (struct list){0};
	v->depth++;
	return frame;
}

struct expr volatile_leave(struct translator *t, const struct volatile_frame *frame, struct expr x)
{
	struct volatiles *v = &t->volatiles;
	enum volatile_place needed = place_needed(frame->term);
	unsigned calls = v->call_count - frame->before.call_count, effects = v->effect_count - frame->before.effect_count;

	for (size_t i = v->bindings.count; i-- > 0;) {
		const char *binding = v->bindings.items[i];

		x = (struct expr){.sql = sql_format(t, "iif(%s, %s, NULL)", binding, x.sql), .type = x.type};
	}
	v->window_count += calls > 0 && frame->term->clauses != NULL && frame->term->clauses->window != NULL;
	if (needed != PLACE_FOR_NONE && t->scope->is_in_aggregate) /* SQLite computes equal aggregates once */
		x = expr_of(x.type.oid, sql_format(t, "iif(%u, %s, NULL)", v->call_count, x.sql));
	/* A stored translation repeats an operand only to test its range or length. */
	if (calls > 0 && !t->in->is_stored && volatile_calls_in(x.sql).count > calls)
		refuse(t, "a volatile function", "as this operand", effects > 0);
	/* SQLite evaluates an operand that has a subquery last, or skips it. Each subquery takes an alias. */
	if (effects > (needed == PLACE_FOR_EFFECTS) && t->alias_count != frame->alias_count &&
	    !has_one_computed_operand(frame->term))
		refuse(t, "a function with side effects", "beside a subquery", true);

	/* Only CASE promises the order of its operands. In other terms, just one of them may have effects. */
	v->is_ordered = frame->before.is_ordered;
	v->place = effects > 0 && !v->is_ordered ? PLACE_FOR_VALUES : frame->before.place;
	v->bindings = frame->before.bindings;
	v->depth--;
	return x;
}

/* The slot differs from those of all enclosing terms. Equal terms get equal text, which ORDER BY compares. */
struct expr volatile_once(struct translator *t, struct expr x)
{
	size_t slot = t->volatiles.bindings.count * DEPTH_SLOTS + t->volatiles.depth;

	if (volatile_of(t, x.sql).count == 0)
		return x;
	if (t->in->is_stored)
		return translator_refuse(t, "a volatile function as this operand in a stored definition");
	list_add(&t->arena, &t->volatiles.bindings, (void *)sql_format(t, FUNCTION_PREFIX "keep(%zu, %s)", slot, x.sql));
	return (struct expr){.sql = sql_format(t, FUNCTION_PREFIX "kept(%zu)", slot), .type = x.type};
}

/* --- queries --- */

bool volatile_reads_only(const struct query *reader, const struct cte *cte)
{
	const struct from_item *f = from_only_item(reader);

	return f != NULL && f->kind == FROM_TABLE && f->schema == NULL && strcmp(f->name, cte->name) == 0;
}

/* The statement may have effects, and so may the only source of such a query, if both systems read the same rows of it.
 * PostgreSQL would test a condition inside a subquery, and SQLite would complete a WITH query in spite of a LIMIT. */
bool volatile_admit(struct translator *t, const struct query *q)
{
	const struct from_item *f = from_only_item(q);
	const struct cte *cte = q->ctes.count == 1 ? q->ctes.items[0] : NULL;
	bool is_statement = t->scope->outer == NULL && t->volatiles.depth == 0;

	if (!is_statement && q != t->volatiles.admitted)
		return false;
	if (is_statement && cte != NULL && !q->is_recursive && q->limit == NULL && volatile_reads_only(q, cte))
		t->volatiles.admitted = cte->query;
	else if (f != NULL && f->kind == FROM_QUERY && q->where == NULL && q->having == NULL)
		t->volatiles.admitted = f->query;
	return true;
}

/* SQLite would evaluate the key of an index search once, and test a condition in the outermost loop that has its columns. So a
 * volatile condition mentions a column of the innermost loop. */
const char *volatile_where(struct translator *t, const struct query *q, const char **from)
{
	const struct term *where = q->where;
	bool is_list = where != NULL && where->kind == TERM_LOGIC && strcmp(where->name, "AND") == 0;
	const char *row = NULL;
	struct buf sql = {0};

	t->volatiles.place = PLACE_FOR_VALUES;
	for (size_t i = 0; where != NULL && i < (is_list ? where->args.count : 1); i++) {
		unsigned varying = volatile_count_varying(t), uses = t->scope->column_uses;
		const char *condition = translate_condition(t, is_list ? term_arg(where, i) : where, is_list ? "AND" : "WHERE");

		buf_puts(&sql, i > 0 ? " AND " : " WHERE ");
		if (volatile_count_varying(t) == varying || t->scope->columns.count == 0) {
			buf_puts(&sql, condition);
			continue;
		}
		if (t->scope->sources.count > 1 && (from == NULL || t->scope->column_uses != uses))
			volatile_refuse(t, "in this condition of a join");
		if (row == NULL && from != NULL)
			*from = sql_format(t, "%s CROSS JOIN json_each('[0]') AS mha_row", *from);
		row = from != NULL ? "mha_row.key" : ((const struct column *)t->scope->columns.items[0])->expr.sql;
		buf_printf(&sql, "iif(0, %s, %s)", row, condition);
	}
	return sql_take(t, &sql);
}

/* OFFSET keeps SQLite from merging the query with its reader. */
const char *volatile_definition(struct translator *t, const char *query, enum volatile_use use)
{
	return sql_format(t, use == VOLATILE_ALONE ? "(SELECT * FROM (%s) LIMIT -1 OFFSET 0)" : "MATERIALIZED (%s)", query);
}

/* SQLite would skip the unused columns of a subquery, but not those of a WITH query. It would keep the rows for the whole
 * statement if it copied the text around them, or built an automatic index. */
const char *volatile_source(struct translator *t, const char *query, enum volatile_use use)
{
	const char *name = use == VOLATILE_JOINED ? VOLATILE_JOINED_NAME : "mha_once";
	const char *definition = volatile_definition(t, query, use);

	t->volatiles.joined_count += use == VOLATILE_JOINED;
	if (use == VOLATILE_ALONE)
		return sql_format(t, "(WITH %s AS NOT MATERIALIZED %s SELECT * FROM %s NOT INDEXED)", name, definition, name);
	return sql_format(t, "(WITH %s AS %s SELECT * FROM %s)", name, definition, name);
}

const char *volatile_subquery(struct translator *t, const char *query, enum volatile_use use)
{
	return volatile_of(t, query).count > 0 ? volatile_source(t, query, use) : sql_format(t, "(%s)", query);
}

const char *volatile_relation(struct translator *t, const struct relation *r, enum volatile_use use)
{
	if (r->volatiles.count == 0)
		return r->sql;
	t->volatiles.call_count++;
	t->volatiles.joined_count += r->volatiles.is_joined;
	return volatile_source(t, sql_format(t, "SELECT * FROM %s AS " VOLATILE_VIEW_ALIAS, r->sql), use);
}
