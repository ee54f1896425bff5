#include "store/frontend/function/function.h"

#include "core/base/mem_count.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "store/frontend/function/call.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/value/decimal.h"
#include "store/frontend/value/input.h"
#include "store/shim/budget.h"

#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#define STACK_ARGS 8

static bool has_valid_modifier(struct sqltype type)
{
	uint32_t oid = type.oid;

	if (type.precision < 0)
		return true;
	if (oid != OID_NUMERIC && array_element(oid) != 0)
		oid = array_element(oid);
	if (sqltype_is_string(oid))
		return type.precision <= CALL_RESULT_MAX_BYTES / 4;
	if (oid == OID_NUMERIC)
		return type.precision <= DECIMAL_DIGITS_MAX && type.scale >= -DECIMAL_DIGITS_MAX &&
		       type.scale <= DECIMAL_DIGITS_MAX;
	return type.precision <= 6;
}

/* cast(value, from, to, precision, scale, is explicit, zone) */
static int cast(struct call *c)
{
	struct cast to = {.to = {(uint32_t)call_int(c, 2), (int)call_int(c, 3), (int)call_int(c, 4)},
	                  .is_explicit = call_int(c, 5) != 0};

	if (!has_valid_modifier(to.to))
		return call_invalid(c);
	TRY(call_zone(c, 6, &to.zone));
	TRY(value_cast(&c->args[0], (uint32_t)call_int(c, 1), &to, c->e));
	return call_return_arg(c, 0);
}

/* convert(value, to, precision, scale, is a float [, enum date_order]) for the sqlite dialect, where only the storage class
 * tells a value's type. */
static int convert(struct call *c)
{
	struct cast to = {.to = {(uint32_t)call_int(c, 1), (int)call_int(c, 2), (int)call_int(c, 3)}, .is_explicit = true};
	struct value *v = &c->args[0];
	uint32_t from = v->v.type == DQ_TEXT ? OID_UNKNOWN : to.to.oid;

	if (c->count > 5)
		to.zone.date_order = (enum date_order)call_int(c, 5);
	if (!dq_has_bytes(&v->v) && (type_is_number(from) || from == OID_BOOL))
		from = v->v.type == DQ_INTEGER ? OID_INT8 : call_int(c, 4) != 0 ? OID_FLOAT8 : OID_NUMERIC;
	TRY(value_cast(v, from, &to, c->e));
	TRY(value_store(v, to.to.oid, c->e));
	return call_return_arg(c, 0);
}

/* mha_normalize(value, declared type) */
static int normalize(struct call *c)
{
	(void)value_normalize(&c->args[0], sqltype_canonical_oid(call_text(c, 1)));
	return call_return_arg(c, 0);
}

static void free_definition_cb(void *type)
{
	json_decref(type);
}

/* enum(value, type, its definition) */
static int check_enum(struct call *c)
{
	json_t *parsed = sqlite3_get_auxdata(c->ctx, 2), *type = parsed != NULL ? parsed : json_loads(call_text(c, 2), 0, NULL);
	int rc = input_check_enum(&c->args[0], (uint32_t)call_int(c, 1), type, c->e);

	if (parsed == NULL)
		sqlite3_set_auxdata(c->ctx, 2, type, free_definition_cb);
	return rc != ERR_OK ? rc : call_return_arg(c, 0);
}

static int store(struct call *c)
{
	return value_store(&c->args[0], OID_NUMERIC, c->e) != ERR_OK ? ERR_SQL : call_return_arg(c, 0);
}

/* output(value, type, zone) */
static int output(struct call *c)
{
	struct zone zone;

	if (call_zone(c, 2, &zone) != ERR_OK)
		return ERR_SQL;
	value_output(&c->args[0], (uint32_t)call_int(c, 1), &zone);
	return call_return_arg(c, 0);
}

/* not_null(value, column) */
static int not_null(struct call *c)
{
	if (c->args[0].v.type == DQ_NULL)
		return sqlerr_set(c->e, "23502", "null value in column \"%s\" violates not-null constraint", call_text(c, 1));
	return call_return_arg(c, 0);
}

/* once(how often an upsert proposes its most frequent key) */
static int once(struct call *c)
{
	if (call_int(c, 0) <= 1)
		return call_return_int(c, 1);
	sqlerr_set(c->e, "21000", "ON CONFLICT DO UPDATE command cannot affect row a second time");
	sqlerr_hint(c->e, "Ensure that no rows proposed for insertion have duplicate constrained values.");
	return ERR_SQL;
}

/* limit(count, is LIMIT rather than OFFSET) */
static int limit(struct call *c)
{
	bool is_limit = call_int(c, 1) != 0;

	if (c->args[0].v.type == DQ_NULL)
		return call_return_int(c, is_limit ? -1 : 0);
	if (call_int(c, 0) < 0)
		return sqlerr_set(c->e, is_limit ? "2201W" : "2201X", "%s must not be negative", is_limit ? "LIMIT" : "OFFSET");
	return call_return_arg(c, 0);
}

/* SQLite shares auxiliary data with a negative number among all calls of a statement, as its JSON functions do. */
static int slot_of(struct call *c)
{
	return INT_MIN + (int)(call_int(c, 0) & 0xfffffff);
}

static void free_kept_cb(void *kept)
{
	value_done(kept);
	mem_free(kept);
}

/* keep(slot, value) saves a value for kept(slot), and returns 1. */
static int keep(struct call *c)
{
	const struct dq_value *v = &c->args[1].v;
	struct value *copy = mem_alloc(sizeof(*copy));

	if (dq_has_bytes(v))
		value_set_text(copy, v->u.s.data, v->u.s.len);
	else
		copy->v = *v;
	copy->v.type = v->type;
	sqlite3_set_auxdata(c->ctx, slot_of(c), copy, free_kept_cb);
	return call_return_int(c, 1);
}

static int kept(struct call *c)
{
	const struct value *v = sqlite3_get_auxdata(c->ctx, slot_of(c));

	if (v == NULL)
		return sqlerr_set(c->e, "XX000", "the value of a volatile operand was not kept");
	c->result.v = v->v;
	return ERR_OK;
}

static const struct function value_functions[] = {
        {"cast", 7, cast, 0},
        {"convert", 5, convert, 0},
        {"convert", 6, convert, 0},
        {"enum", 3, check_enum, 0},
        {"store", 1, store, 0},
        {"output", 3, output, 0},
        {"not_null", 2, not_null, FUNCTION_TAKES_NULL},
        {"once", 1, once, 0},
        {"limit", 2, limit, FUNCTION_TAKES_NULL},
        {"keep", 2, keep, FUNCTION_TAKES_NULL | FUNCTION_VOLATILE},
        {"kept", 1, kept, FUNCTION_VOLATILE},
        {NULL, 0, NULL, 0},
};

static void scalar_cb(sqlite3_context *ctx, int count, sqlite3_value **values)
{
	const struct function *f = sqlite3_user_data(ctx);
	struct value few[STACK_ARGS];
	struct sqlerr e;
	struct call c = {.ctx = ctx, .count = count, .result.v.type = DQ_NULL, .e = &e};
	bool has_null = false;
	int i, rc = ERR_OK;

	c.args = count <= STACK_ARGS ? few : mem_alloc((size_t)count * sizeof(*c.args));
	for (i = 0; i < count; i++) {
		call_import(values[i], &c.args[i]);
		has_null = has_null || c.args[i].v.type == DQ_NULL;
	}
	if (!has_null || (f->flags & FUNCTION_TAKES_NULL) != 0)
		rc = f->run(&c);
	if (c.text.data != NULL && c.result.v.type == DQ_NULL)
		value_take_text(&c.result, &c.text);
	call_export(ctx, rc, &c.result, &e);
	for (i = 0; i < count; i++)
		value_done(&c.args[i]);
	if (c.args != few)
		mem_free(c.args);
	value_done(&c.result);
	if (c.text.data != NULL)
		buf_done(&c.text);
}

/* A collation cannot fail, and a comparison that ended early could misplace a row in an index. */
static int collate_cb(void *oid, int a_len, const void *a, int b_len, const void *b)
{
	struct dq_value x = {.type = DQ_TEXT, .u.s = {a, (size_t)a_len}}, y = {.type = DQ_TEXT, .u.s = {b, (size_t)b_len}};
	struct budget exempt = {.is_exempt = true};
	int order;

	if (*(const uint32_t *)oid != OID_JSONB) /* the others never look at the budget */
		return value_compare(*(const uint32_t *)oid, &x, &y);
	budget_begin(&exempt);
	order = value_compare(OID_JSONB, &x, &y);
	(void)budget_end(&exempt);
	return order;
}

/* These are part of the storage format: a name, its arguments and its results never change, and another name needs a new schema
 * version (docs/adr/0095-stored-expressions-call-our-functions.md). */
bool function_is_storable(const char *name)
{
	return str_is_one_of(name, "cast|store|output|limit|math|abs|round|float|sum|avg|single|collect|"
	                           "case|substr|end|pad|repeat|reverse|split_part|concat|md5|bytes|hex|like|like_escape|regex|"
	                           "add|difference|interval_add|interval_scale|extract|trunc|zone|from_unix|clock|"
	                           "json_get|json_path|json_contains|json_exists|json_concat|json_delete|json_set|json_typeof|"
	                           "json_members|to_json|json_build|array|array_element|array_bound|array_concat|"
	                           "array_contains|array_position|array_remove|array_to_string|string_to_array|series|rows|"
	                           "inet_within|broadcast|netmask|set_masklen|inet_add");
}

static int register_cb(sqlite3 *db, const char **, const struct sqlite3_api_routines *)
{
	static const struct function *const tables[] = {value_functions,   number_functions, string_functions,
	                                                pattern_functions, time_functions,   json_functions,
	                                                array_functions,   inet_functions,   fit_functions};
	static const uint32_t collated[] = {OID_NUMERIC, OID_INTERVAL, OID_JSONB, OID_INET};
	static const struct function normalize_public = {"mha_normalize", 2, normalize, 0};
	static const struct function *const public[] = {&normalize_public, &fit_public};
	int rc = aggregate_register(db);
	const struct function *f;
	char name[64];
	size_t i;

	for (i = 0; rc == SQLITE_OK && i < countof(public); i++)
		rc = sqlite3_create_function(db, public[i]->name, public[i]->arg_count, SQLITE_UTF8 | SQLITE_DIRECTONLY,
		                             (void *)public[i], scalar_cb, NULL, NULL);
	for (i = 0; i < countof(tables); i++) {
		for (f = tables[i]; rc == SQLITE_OK && f->name != NULL; f++) {
			int flags = SQLITE_UTF8 | (f->flags & FUNCTION_VOLATILE ? 0 : SQLITE_DETERMINISTIC);

			flags |= function_is_storable(f->name) ? SQLITE_INNOCUOUS : SQLITE_DIRECTONLY;
			snprintf(name, sizeof(name), FUNCTION_PREFIX "%s", f->name);
			rc = sqlite3_create_function(db, name, f->arg_count, flags, (void *)f, scalar_cb, NULL, NULL);
		}
	}
	for (i = 0; rc == SQLITE_OK && i < countof(collated); i++) {
		snprintf(name, sizeof(name), FUNCTION_PREFIX "%s", sqltype_name(collated[i]));
		rc = sqlite3_create_collation(db, name, SQLITE_UTF8, (void *)&collated[i], collate_cb);
	}
	return rc;
}

void function_install(void)
{
	if (sqlite3_auto_extension((void (*)(void))register_cb) != SQLITE_OK)
		abort(); /* out of memory */
}
