#include "store/frontend/translate/function_call.h"

#include "store/frontend/function/function.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/translate/aggregate_call.h"
#include "store/frontend/translate/catalog_calls.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/names.h"
#include "store/frontend/translate/operator.h"
#include "store/frontend/translate/signature.h"
#include "store/frontend/translate/stored.h"
#include "store/frontend/translate/term.h"
#include "store/frontend/translate/volatile.h"

#include <stdcountof.h>
#include <string.h>
#include <strings.h>

struct invocation {
	const char *name;
	struct expr *args;
	size_t count;
};

/* The arguments from `first` on, then those before it. */
static const char *join_args(struct translator *t, const struct invocation *f, size_t first)
{
	struct buf sql = {0};
	size_t i;

	for (i = 0; i < f->count; i++)
		buf_printf(&sql, "%s%s", i > 0 ? ", " : "", f->args[(first + i) % f->count].sql);
	return sql_take(t, &sql);
}

static struct expr call_coalesce(struct translator *t, const struct invocation *f)
{
	uint32_t oid = coerce_all(t, f->args, f->count, "COALESCE");

	return f->count == 1 ? f->args[0] : expr_of(oid, sql_format(t, "coalesce(%s)", join_args(t, f, 0)));
}

/* SQLite's max() is NULL as soon as one argument is; PostgreSQL ignores those. */
static struct expr call_extreme(struct translator *t, const struct invocation *f)
{
	uint32_t oid = coerce_all(t, f->args, f->count, f->name);
	struct buf sql = {0};
	size_t i;

	if (f->count == 1)
		return f->args[0];
	for (i = 0; i < f->count; i++)
		f->args[i] = volatile_once(t, f->args[i]);
	for (i = 0; i < f->count; i++) {
		struct expr x =
		        expr_of(oid, sql_format(t, "coalesce(%s)", join_args(t, f, f->name[0] == 'g' ? i : f->count - 1 - i)));

		x = expr_rank(t, x);
		buf_printf(&sql, "%s%s", i > 0 ? ", " : "", expr_collated(t, &x, true));
	}
	return expr_of_rank(t, oid, sql_format(t, "%s(%s)", f->name[0] == 'g' ? "max" : "min", sql_take(t, &sql)));
}

/* The result has the type of the left operand of the = that PostgreSQL chooses. It has operators across the widths of integers,
 * of floats and of times. */
static struct expr call_nullif(struct translator *t, const struct invocation *f)
{
	uint32_t oid = operator_comparison_type(t, "=", &f->args[0], &f->args[1]), own = f->args[0].type.oid;
	bool keeps_type = sqltype_is_integer(oid) || sqltype_is_timestamp(oid) || own == OID_FLOAT4;
	struct expr x;

	x = coerce_to(t, volatile_once(t, f->args[0]), keeps_type && own != OID_UNKNOWN ? own : oid);
	if (oid == OID_CIDR) /* it has only the operators of inet */
		x = coerce_to(t, x, OID_INET);

	return expr_of(x.type.oid, sql_format(t, "iif(%s, NULL, %s)", operator_compare(t, "=", x, f->args[1]).sql, x.sql));
}

static struct expr call_mod(struct translator *t, const struct invocation *f)
{
	return operator_apply(t, "%", f->args[0], f->args[1]);
}

/* With SQLite's own functions: each value that is not NULL follows a separator, and the first separator is cut off. NULL: the
 * text of an argument needs the store's functions. */
static const char *concat_plainly(struct translator *t, const struct invocation *f, bool has_separator)
{
	const char *separator = has_separator ? coerce_to(t, f->args[0], OID_TEXT).sql : "''", *sql = "''";

	for (size_t i = has_separator; i < f->count; i++) {
		struct expr x = coerce_known(t, f->args[i]);
		uint32_t oid = x.type.oid;

		if (!sqltype_is_string(oid) && !sqltype_is_integer(oid) && !enum_is(oid) && oid != OID_UUID &&
		    oid != OID_INET && oid != OID_CIDR && oid != OID_MACADDR)
			return NULL;
		sql = sql_format(t, "%s || coalesce(%s || %s, '')", sql, separator, x.sql);
	}
	return sql_format(t, "substr(%s, 1 + length(%s))", sql, separator);
}

static struct expr call_concat(struct translator *t, const struct invocation *f)
{
	bool has_separator = strcmp(f->name, "concat_ws") == 0;
	const char *plain = t->in->is_stored ? concat_plainly(t, f, has_separator) : NULL;
	size_t i;

	if (plain != NULL)
		return expr_of(OID_TEXT, plain);
	if (has_separator)
		f->args[0] = coerce_to(t, f->args[0], OID_TEXT);
	for (i = 0; i < f->count; i++)
		f->args[i].sql = coerce_to_output(t, f->args[i]);
	return expr_of(OID_TEXT,
	               sql_format(t, FUNCTION_PREFIX "concat(%s%s)", has_separator ? "" : "'', ", join_args(t, f, 0)));
}

static uint32_t json_type_of(const char *name)
{
	return strncmp(name, "jsonb", 5) == 0 ? OID_JSONB : OID_JSON;
}

static struct expr call_json_build(struct translator *t, const struct invocation *f)
{
	const char *sql;
	size_t i;

	for (i = 0; i < f->count; i++)
		f->args[i].sql = coerce_to_json(t, f->args[i]);
	sql = sql_format(t, FUNCTION_PREFIX "json_build('%c'%s%s)", strstr(f->name, "object") != NULL ? '{' : '[',
	                 f->count > 0 ? ", " : "", join_args(t, f, 0));
	return coerce(t, expr_of(OID_JSON, sql), sqltype_of(json_type_of(f->name)), COERCE_EXPLICIT);
}

static struct expr call_json_extract(struct translator *t, const struct invocation *f)
{
	size_t i;

	for (i = 1; i < f->count; i++)
		f->args[i] = coerce_to(t, f->args[i], OID_TEXT);
	return operator_apply(t, strstr(f->name, "_text") != NULL ? "#>>" : "#>",
	                      coerce_to(t, f->args[0], json_type_of(f->name)), translate_array(t, f->args + 1, f->count - 1));
}

static struct expr call_enum_range(struct translator *t, const struct invocation *f)
{
	uint32_t oid = f->args[0].type.oid;
	const json_t *type = enum_find(t->enums, oid);
	struct buf labels = {0};

	if (!enum_is(oid))
		return signature_fail(t, f->name, f->args, f->count);
	for (int i = 0; enum_label(type, i) != NULL; i++)
		buf_printf(&labels, "%s%s", i > 0 ? ", " : "", sql_quote(t, enum_label(type, i), '\''));
	return expr_of(array_of(oid), sql_format(t, FUNCTION_PREFIX "array(" ENUM_ORDER_MARK "%s)", oid, sql_take(t, &labels)));
}

static struct expr call_date(struct translator *t, const struct invocation *f)
{
	return coerce(t, f->args[0], sqltype_of(OID_DATE), COERCE_EXPLICIT);
}

static struct expr call_now(struct translator *t, const struct invocation *f)
{
	uint32_t oid = strcmp(f->name, "localtimestamp") == 0 ? OID_TIMESTAMP
	               : strcmp(f->name, "localtime") == 0    ? OID_TIME
	               : strcmp(f->name, "current_date") == 0 ? OID_DATE
	                                                      : OID_TIMESTAMPTZ;

	return coerce(t, expr_now(t), sqltype_of(oid), COERCE_EXPLICIT);
}

static struct expr call_statement_time(struct translator *t, const struct invocation *f)
{
	if (f->name[0] == 'c')
		return expr_of(OID_TIMESTAMPTZ, FUNCTION_PREFIX "clock()");
	if (t->in->is_stored)
		return expr_of(OID_TIMESTAMPTZ, "(" STORED_STATEMENT_TIME ")");
	t->out->has_now = true;
	return expr_of(OID_TIMESTAMPTZ, "?2");
}

static struct expr call_timezone(struct translator *t, const struct invocation *f)
{
	const struct dq_value *zone = f->args[0].constant;
	struct expr result;

	if (t->in->is_stored && f->args[1].is_now && f->args[1].type.oid == OID_TIMESTAMPTZ && zone != NULL &&
	    zone->type == DQ_TEXT && strcasecmp(zone->u.s.data, "UTC") == 0)
		return expr_of(OID_TIMESTAMP, STORED_UTC);
	return signature_call(t, f->name, f->args, 2, &result) ? result : signature_fail(t, f->name, f->args, 2);
}

#define ANY_COUNT 100

static const struct {
	const char *name;
	size_t least, most;
	struct expr (*translate)(struct translator *t, const struct invocation *f);
} specials[] = {
        {"coalesce", 1, ANY_COUNT, call_coalesce},
        {"greatest", 1, ANY_COUNT, call_extreme},
        {"least", 1, ANY_COUNT, call_extreme},
        {"nullif", 2, 2, call_nullif},
        {"mod", 2, 2, call_mod},
        {"concat", 1, ANY_COUNT, call_concat},
        {"concat_ws", 2, ANY_COUNT, call_concat},
        {"json_build_object", 0, ANY_COUNT, call_json_build},
        {"jsonb_build_object", 0, ANY_COUNT, call_json_build},
        {"json_build_array", 0, ANY_COUNT, call_json_build},
        {"jsonb_build_array", 0, ANY_COUNT, call_json_build},
        {"json_extract_path", 2, ANY_COUNT, call_json_extract},
        {"jsonb_extract_path", 2, ANY_COUNT, call_json_extract},
        {"json_extract_path_text", 2, ANY_COUNT, call_json_extract},
        {"jsonb_extract_path_text", 2, ANY_COUNT, call_json_extract},
        {"enum_range", 1, 1, call_enum_range},
        {"date", 1, 1, call_date},
        {"now", 0, 0, call_now},
        {"current_timestamp", 0, 0, call_now},
        {"transaction_timestamp", 0, 0, call_now},
        {"localtimestamp", 0, 0, call_now},
        {"localtime", 0, 0, call_now},
        {"current_date", 0, 0, call_now},
        {"statement_timestamp", 0, 0, call_statement_time},
        {"clock_timestamp", 0, 0, call_statement_time},
        {"timezone", 2, 2, call_timezone},
};

/* --- set-returning functions --- */

static void add_set(struct translator *t, struct list *sets, const char *name, uint32_t element, const char *sql)
{
	list_add(&t->arena, sets, column_new(t, name, expr_of(array_of(element), sql)));
}

static void add_series(struct translator *t, struct list *sets, const struct invocation *f)
{
	uint32_t oid = OID_INT4;
	size_t i;

	for (i = 0; i < f->count; i++)
		oid = f->args[i].type.oid == OID_INT8 ? OID_INT8 : oid;
	for (i = 0; i < f->count; i++) {
		if (!coerce_is_allowed(f->args[i].type.oid, oid, COERCE_IMPLICIT))
			translator_refuse(t, "generate_series of anything but integers");
		f->args[i] = coerce_to(t, f->args[i], oid);
	}
	add_set(t, sets, NULL, oid,
	        sql_format(t, FUNCTION_PREFIX "series(%s%s)", join_args(t, f, 0), f->count == 2 ? ", 1" : ""));
}

static void add_json_sets(struct translator *t, struct list *sets, const struct invocation *f, const char *what)
{
	uint32_t oid = json_type_of(f->name);
	bool is_text = strstr(what, "_text") != NULL;
	const char *call = sql_format(t, FUNCTION_PREFIX "json_members(%s, '%c'", coerce_to(t, f->args[0], oid).sql,
	                              what[0] == 'a' ? '[' : '{');

	if (what[0] != 'a')
		add_set(t, sets, what[0] == 'e' ? "key" : NULL, OID_TEXT, sql_format(t, "%s, 0)", call));
	if (what[0] != 'o')
		add_set(t, sets, "value", is_text ? OID_TEXT : oid, sql_format(t, "%s, %d)", call, is_text ? 2 : 1));
}

struct list function_sets(struct translator *t, const struct term *call)
{
	static const char *const json_sets[] = {"array_elements", "array_elements_text", "each", "each_text", "object_keys"};
	const char *suffix = strncmp(call->name, "json_", 5) == 0 || strncmp(call->name, "jsonb_", 6) == 0
	                             ? strchr(call->name, '_') + 1
	                             : "";
	struct invocation f = {call->name, NULL, call->args.count};
	struct list sets = {0};
	size_t i;

	for (i = 0; f.count == 1 && i < countof(json_sets); i++)
		if (strcmp(suffix, json_sets[i]) == 0)
			add_json_sets(t, &sets, &(struct invocation){f.name, translate_terms(t, &call->args), 1}, suffix);
	if (strcmp(f.name, "unnest") != 0 && strcmp(f.name, "generate_series") != 0 &&
	    strcmp(f.name, "generate_subscripts") != 0)
		return sets;
	f.args = translate_terms(t, &call->args);
	for (i = 0; f.name[0] == 'u' && i < f.count; i++) {
		if (element_type(f.args[i].type.oid) == 0)
			signature_fail(t, f.name, f.args, f.count);
		add_set(t, &sets, NULL, element_type(f.args[i].type.oid), f.args[i].sql);
	}
	if (strcmp(f.name, "generate_series") == 0 && (f.count == 2 || f.count == 3))
		add_series(t, &sets, &f);
	if (strcmp(f.name, "generate_subscripts") == 0 && f.count == 2 && element_type(f.args[0].type.oid) != 0) {
		f.args[1] = coerce_to(t, f.args[1], OID_INT4);
		add_set(t, &sets, NULL, OID_INT4,
		        sql_format(t,
		                   FUNCTION_PREFIX "series(" FUNCTION_PREFIX "array_bound(%s, 0), " FUNCTION_PREFIX
		                                   "array_bound(%s, 1), 1)",
		                   join_args(t, &f, 0), join_args(t, &f, 0)));
	}
	return sets;
}

/* All such calls of a select list become one more table of its query, and advance together. */
static struct expr call_in_select_list(struct translator *t, const struct list *sets)
{
	const struct column *c = sets->items[0];
	struct name_scope *scope = t->scope;

	if (!scope->allows_sets || sets->count > 1 ||
	    (scope->set_alias != NULL && strstr(c->expr.sql, scope->set_alias) != NULL))
		return translator_refuse(t, "a set-returning function in this place");
	scope->set_alias = scope->set_alias != NULL ? scope->set_alias : sql_alias(t);
	list_add(&t->arena, &scope->sets, (void *)c->expr.sql);
	return coerce_from_element(t, sql_format(t, "(%s.value ->> %zu)", scope->set_alias, scope->sets.count - 1),
	                           array_element(c->expr.type.oid));
}

struct expr function_call(struct translator *t, const struct term *call)
{
	struct invocation f = {call->name, NULL, call->args.count};
	struct expr result;
	struct list sets;
	size_t i;

	if (call->clauses != NULL || aggregate_has_name(call->name))
		return aggregate_call(t, call);
	sets = function_sets(t, call);
	if (sets.count > 0)
		return call_in_select_list(t, &sets);
	if (catalog_call(t, call, &result))
		return result;
	f.args = translate_terms(t, &call->args);
	for (i = 0; i < countof(specials); i++)
		if (strcmp(f.name, specials[i].name) == 0 && f.count >= specials[i].least && f.count <= specials[i].most)
			return specials[i].translate(t, &f);
	return signature_call(t, f.name, f.args, f.count, &result) ? result : signature_fail(t, f.name, f.args, f.count);
}
