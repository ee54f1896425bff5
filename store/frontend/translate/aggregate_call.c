#include "store/frontend/translate/aggregate_call.h"

#include "store/frontend/function/aggregate.h"
#include "store/frontend/function/function.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/names.h"
#include "store/frontend/translate/signature.h"
#include "store/frontend/translate/term.h"
#include "store/frontend/translate/volatile.h"

#include <stdcountof.h>
#include <string.h>

struct aggregation {
	const char *name;
	struct expr *args;
	size_t count;
	const struct call_clauses *clauses;
	const char *distinct, *suffix; /* in front of the argument; FILTER and OVER */
	const struct source *row;      /* of the first argument, if that is a whole row */
};

static struct expr no_such(struct translator *t, const struct aggregation *a)
{
	return signature_fail(t, a->name, a->args, a->count);
}

static const char *apply(struct translator *t, const struct aggregation *a, const char *function, const char *arg)
{
	return sql_format(t, "%s(%s%s)%s", function, a->distinct, arg, a->suffix);
}

static const char *plain_arg(struct translator *t, const struct aggregation *a)
{
	return a->clauses->is_distinct ? expr_collated(t, &a->args[0], false) : a->args[0].sql;
}

static struct expr call_count(struct translator *t, const struct aggregation *a)
{
	if (a->count == 0 && !a->clauses->is_star)
		return no_such(t, a);
	if (a->row != NULL && a->clauses->is_distinct)
		return translator_refuse(t, "count(DISTINCT) of a whole row");
	if (a->row != NULL && a->row->marker != NULL) /* cheaper than its JSON */
		return expr_of(OID_INT8, apply(t, a, "count", a->row->marker));
	return expr_of(OID_INT8, apply(t, a, "count", a->count == 0 ? "*" : plain_arg(t, a)));
}

static struct expr call_sum(struct translator *t, const struct aggregation *a)
{
	uint32_t oid = a->args[0].type.oid;
	bool is_sum = a->name[0] == 's';

	if (!type_is_number(oid) || (oid == OID_FLOAT4 && is_sum))
		return no_such(t, a);
	if (sqltype_is_float(oid) || (is_sum && (oid == OID_INT2 || oid == OID_INT4)))
		return expr_of(sqltype_is_float(oid) ? OID_FLOAT8 : OID_INT8, apply(t, a, a->name, plain_arg(t, a)));
	if (is_sum && oid == OID_INT8 && t->in->is_stored) /* SQLite's fails beyond 64 bits */
		return coerce_to(t, expr_of(oid, apply(t, a, a->name, plain_arg(t, a))), OID_NUMERIC);
	return expr_of(OID_NUMERIC, apply(t, a, is_sum ? FUNCTION_PREFIX "sum" : FUNCTION_PREFIX "avg", plain_arg(t, a)));
}

static struct expr call_extreme(struct translator *t, const struct aggregation *a)
{
	const struct expr *x = &a->args[0];
	uint32_t oid = x->type.oid;

	if (oid == OID_BOOL || oid == OID_UUID || oid == OID_BYTEA || oid == OID_MACADDR)
		return no_such(t, a);
	if (enum_is(oid))
		return expr_of_rank(t, oid, apply(t, a, a->name, expr_rank(t, *x).sql));
	if (oid == OID_CIDR)
		return coerce_to(t, expr_of(oid, apply(t, a, a->name, expr_collated(t, x, true))), OID_INET);
	if (oid == OID_NUMERIC && x->is_table_column)
		return expr_of_column(t, apply(t, a, a->name, x->stored), x->type);
	return expr_of(sqltype_is_string(oid) && oid != OID_BPCHAR ? OID_TEXT : oid,
	               apply(t, a, a->name, expr_collated(t, x, true)));
}

static struct expr call_bool(struct translator *t, const struct aggregation *a)
{
	if (a->args[0].type.oid != OID_BOOL)
		return no_such(t, a);
	return expr_of(OID_BOOL, apply(t, a, strcmp(a->name, "bool_or") == 0 ? "max" : "min", a->args[0].sql));
}

static void add_key(struct translator *t, struct buf *keys, struct expr x, const struct sort_key *key)
{
	x = expr_rank(t, x);
	(void)expr_collated(t, &x, true); /* fails if the type has no order */
	buf_printf(keys, ", %s, %u", x.sql,
	           x.type.oid * COLLECT_TYPE + (key->is_descending ? COLLECT_DESCENDING : 0) +
	                   (key->has_nulls_first ? COLLECT_NULLS_FIRST : 0));
}

/* Rows are compared column by column, and one that an outer join has added comes last. */
static void add_row_keys(struct translator *t, struct buf *keys, const struct source *row)
{
	if (row->marker != NULL)
		add_key(t, keys, expr_of(OID_BOOL, sql_format(t, "(%s IS NULL)", row->marker)), &(struct sort_key){0});
	for (size_t i = 0; i < row->columns.count; i++)
		add_key(t, keys, ((const struct column *)row->columns.items[i])->expr, &(struct sort_key){0});
}

/* DISTINCT sorts by the arguments, as in PostgreSQL. */
static const char *collect(struct translator *t, const struct aggregation *a, enum collect_kind kind, const char *text,
                           const char *extra)
{
	struct buf keys = {0};
	size_t i;

	if (a->clauses->window != NULL)
		translator_refuse(t, sql_format(t, "%s as a window function", a->name));
	for (i = 0; i < a->clauses->order.count; i++) {
		const struct sort_key *key = a->clauses->order.items[i];
		struct expr x = coerce_known(t, translate_term(t, key->term));

		if (a->clauses->is_distinct && strcmp(x.sql, a->args[0].sql) != 0)
			translator_fail(t, "42P10",
			                "in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list");
		add_key(t, &keys, x, key);
	}
	if (a->clauses->is_distinct && a->row != NULL && a->count == 1)
		add_row_keys(t, &keys, a->row);
	else
		for (i = 0; a->clauses->is_distinct && i < a->count; i++)
			add_key(t, &keys, a->args[i], &(struct sort_key){0});
	return sql_format(t, FUNCTION_PREFIX "collect(%d, %d, %s, %s%s)%s", kind, a->clauses->is_distinct, text, extra,
	                  sql_take(t, &keys), a->suffix);
}

static struct expr call_array_agg(struct translator *t, const struct aggregation *a)
{
	struct expr x = coerce_shown(t, a->args[0]);

	return expr_of(array_of(x.type.oid), collect(t, a, COLLECT_ARRAY, coerce_to_element(t, x), "''"));
}

static struct expr call_string_agg(struct translator *t, const struct aggregation *a)
{
	a->args[0] = coerce_to(t, a->args[0], OID_TEXT);
	return expr_of(OID_TEXT, collect(t, a, COLLECT_STRING, a->args[0].sql, coerce_to(t, a->args[1], OID_TEXT).sql));
}

static struct expr call_json_agg(struct translator *t, const struct aggregation *a)
{
	const char *first = coerce_to_json(t, a->args[0]), *sql;
	bool is_structured = a->row != NULL || element_type(a->args[0].type.oid) != 0;

	if (a->count == 2)
		sql = collect(t, a, COLLECT_JSON_OBJECT, coerce_to_json(t, a->args[1]), first);
	else
		sql = collect(t, a, COLLECT_JSON_ARRAY, first, is_structured ? "', \n '" : "', '");
	return coerce(t, expr_of(OID_JSON, sql), sqltype_of(a->name[4] == 'b' ? OID_JSONB : OID_JSON), COERCE_EXPLICIT);
}

static struct expr call_rank(struct translator *t, const struct aggregation *a)
{
	return expr_of(OID_INT8, apply(t, a, a->name, ""));
}

/* lag, lead, first_value, last_value. SQLite's offsets must not be negative. */
static struct expr call_neighbor(struct translator *t, const struct aggregation *a)
{
	struct expr values[] = {a->args[0], a->count > 2 ? a->args[2] : expr_null()};
	uint32_t oid = coerce_all(t, values, 2, a->name);
	const struct dq_value *offset = a->count > 1 ? a->args[1].constant : NULL;

	if (a->count == 1)
		return expr_of(oid, apply(t, a, a->name, values[0].sql));
	if (offset == NULL || offset->type != DQ_INTEGER || offset->u.i < 0 || a->args[1].type.oid != OID_INT4)
		return translator_refuse(t, "an offset other than a non-negative integer literal");
	return expr_of(oid, apply(t, a, a->name, sql_format(t, "%s, %s, %s", values[0].sql, a->args[1].sql, values[1].sql)));
}

static const struct aggregate {
	const char *name;
	size_t least, most;
	struct expr (*translate)(struct translator *t, const struct aggregation *a);
	bool needs_window;
} aggregates[] = {
        {"count", 0, 1, call_count, false},
        {"sum", 1, 1, call_sum, false},
        {"avg", 1, 1, call_sum, false},
        {"min", 1, 1, call_extreme, false},
        {"max", 1, 1, call_extreme, false},
        {"bool_and", 1, 1, call_bool, false},
        {"bool_or", 1, 1, call_bool, false},
        {"every", 1, 1, call_bool, false},
        {"array_agg", 1, 1, call_array_agg, false},
        {"string_agg", 2, 2, call_string_agg, false},
        {"json_agg", 1, 1, call_json_agg, false},
        {"jsonb_agg", 1, 1, call_json_agg, false},
        {"json_object_agg", 2, 2, call_json_agg, false},
        {"jsonb_object_agg", 2, 2, call_json_agg, false},
        {"row_number", 0, 0, call_rank, true},
        {"rank", 0, 0, call_rank, true},
        {"dense_rank", 0, 0, call_rank, true},
        {"lag", 1, 3, call_neighbor, true},
        {"lead", 1, 3, call_neighbor, true},
        {"first_value", 1, 1, call_neighbor, true},
        {"last_value", 1, 1, call_neighbor, true},
};

static const struct aggregate *find(const char *name)
{
	size_t i;

	for (i = 0; i < countof(aggregates); i++)
		if (strcmp(name, aggregates[i].name) == 0)
			return &aggregates[i];
	return NULL;
}

bool aggregate_has_name(const char *name)
{
	return find(name) != NULL;
}

const char *aggregate_direction(const struct sort_key *key)
{
	static const char *const directions[] = {" NULLS LAST", "", " DESC", " DESC NULLS FIRST"};

	return directions[2 * key->is_descending + key->has_nulls_first];
}

static const char *translate_window(struct translator *t, const struct window *w)
{
	struct buf sql = {0};
	struct expr x;
	size_t i;

	for (i = 0; i < w->partition.count; i++) {
		x = coerce_known(t, translate_term(t, w->partition.items[i]));
		buf_printf(&sql, "%s%s", i > 0 ? ", " : "PARTITION BY ", expr_key(t, &x, false));
	}
	for (i = 0; i < w->order.count; i++) {
		const struct sort_key *key = w->order.items[i];

		x = coerce_known(t, translate_term(t, key->term));
		buf_printf(&sql, "%s%s%s", i > 0 ? ", " : " ORDER BY ", expr_key(t, &x, true), aggregate_direction(key));
	}
	return sql_format(t, " OVER (%s %s)", sql_take(t, &sql), w->frame != NULL ? w->frame : "");
}

struct expr aggregate_call(struct translator *t, const struct term *call)
{
	static const struct call_clauses none;
	const struct call_clauses *c = call->clauses != NULL ? call->clauses : &none;
	struct aggregation a = {call->name, NULL, call->args.count, c, c->is_distinct ? "DISTINCT " : "", "", NULL};
	const struct aggregate *f = find(call->name);
	struct name_scope *scope = t->scope;
	unsigned own_uses = scope->column_uses, outer_uses = names_count_uses(scope->outer);
	struct expr result;

	if (!scope->is_output || scope->is_in_aggregate)
		return translator_fail(t, "42803", "aggregate and window functions are not allowed here");
	if (f != NULL && f->needs_window && c->window == NULL)
		return translator_fail(t, "42809", "window function %s requires an OVER clause", f->name);
	scope->is_in_aggregate = c->window == NULL;
	scope->aggregate_count += c->window == NULL;
	scope->window_count += c->window != NULL;
	a.args = translate_terms(t, &call->args);
	a.row = a.count > 0 ? names_row(t, term_arg(call, 0)) : NULL;
	for (size_t i = 0; i < a.count && (i < 2 || f == NULL); i++)
		a.args[i] = coerce_known(t, a.args[i]);
	if (a.count > 0 && volatile_of(t, a.args[0].sql).count > 0) { /* SQLite computes equal aggregates once */
		const char *unique = sql_format(t, "iif(%u, %s, NULL)", t->volatiles.call_count, a.args[0].sql);

		a.args[0] = expr_of(a.args[0].type.oid, unique);
	}
	if (c->filter != NULL)
		a.suffix = sql_format(t, " FILTER (WHERE %s)", translate_condition(t, c->filter, "FILTER"));
	if (c->window != NULL)
		a.suffix = sql_format(t, "%s%s", a.suffix, translate_window(t, c->window));
	result = f != NULL && a.count >= f->least && a.count <= f->most ? f->translate(t, &a) : no_such(t, &a);
	if (c->window == NULL && scope->column_uses == own_uses && names_count_uses(scope->outer) != outer_uses)
		translator_refuse(t, "an aggregate of only an enclosing query's columns"); /* it would belong to that query */
	scope->is_in_aggregate = false;
	result.is_table_column = false;
	return result;
}
