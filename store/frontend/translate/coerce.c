#include "store/frontend/translate/coerce.h"

#include "store/frontend/function/function.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/value/datetime.h"
#include "store/frontend/value/input.h"

#include <stdlib.h>
#include <strings.h>

/* A type converts implicitly to those with a higher rank in its family. 0: it has no family. */
static int rank_of(uint32_t oid)
{
	static const uint32_t families[][8] = {{OID_INT2, OID_INT4, OID_INT8, OID_NUMERIC, OID_FLOAT4, OID_FLOAT8},
	                                       {OID_DATE, OID_TIMESTAMP, OID_TIMESTAMPTZ},
	                                       {OID_TIME, OID_INTERVAL},
	                                       {OID_CIDR, OID_INET}};
	int family, i;

	for (family = 0; family < 4; family++)
		for (i = 0; families[family][i] != 0; i++)
			if (families[family][i] == oid)
				return 10 * (family + 1) + i;
	return 0;
}

static bool is_identifier(uint32_t oid)
{
	return oid == OID_OID || sqltype_is_reg(oid);
}

static bool is_whole(uint32_t oid)
{
	return sqltype_is_integer(oid) || sqltype_is_reg(oid);
}

bool coerce_is_allowed(uint32_t from, uint32_t to, enum coercion how)
{
	bool is_family = rank_of(from) != 0 && rank_of(from) / 10 == rank_of(to) / 10;

	if (from == to || from == OID_UNKNOWN || (is_family && rank_of(from) < rank_of(to)))
		return true;
	if (element_type(from) != 0 && array_element(to) != 0)
		return coerce_is_allowed(element_type(from), array_element(to), how);
	if ((sqltype_is_string(from) && (sqltype_is_string(to) || to == OID_REGCLASS)) ||
	    (is_whole(from) && is_whole(to) && (is_identifier(from) || is_identifier(to))))
		return true;
	if (how == COERCE_IMPLICIT)
		return false;
	if (is_family || sqltype_is_string(to) || (sqltype_is_timestamp(from) && to == OID_TIME) ||
	    (sqltype_is_json(from) && sqltype_is_json(to)))
		return true;
	return how == COERCE_EXPLICIT &&
	       (sqltype_is_string(from) || (from == OID_INT4 && to == OID_BOOL) || (from == OID_BOOL && to == OID_INT4) ||
	        (from == OID_JSONB && (to == OID_BOOL || rank_of(to) / 10 == 1)));
}

static bool keeps_value(uint32_t from, struct sqltype to)
{
	if (to.precision >= 0)
		return false;
	if (element_type(from) != 0 && array_element(to.oid) != 0)
		return keeps_value(element_type(from), sqltype_of(array_element(to.oid)));
	if (is_whole(from) && is_whole(to.oid))
		return rank_of(from) <= rank_of(to.oid) || is_identifier(to.oid);
	if (sqltype_is_string(from) && from != OID_BPCHAR)
		return from == to.oid || to.oid == OID_TEXT || to.oid == OID_VARCHAR || to.oid == OID_BPCHAR;
	return from == to.oid || (from == OID_FLOAT4 && to.oid == OID_FLOAT8) || (from == OID_BOOL && to.oid == OID_INT4) ||
	       (from == OID_JSONB && to.oid == OID_JSON) ||
	       ((from == OID_UUID || from == OID_CIDR || from == OID_MACADDR || enum_is(from)) &&
	        (to.oid == OID_TEXT || to.oid == OID_VARCHAR));
}

static struct expr convert_constant(struct translator *t, struct expr x, struct sqltype to, enum coercion how)
{
	struct cast c = {.to = to, .zone = t->zone, .is_explicit = how == COERCE_EXPLICIT};
	struct value v = {.v = *x.constant};
	struct sqlerr e;

	x = value_cast(&v, x.type.oid, &c, &e) == ERR_OK ? expr_constant(t, &v.v, to) : translator_fail_as(t, &e);
	value_done(&v);
	return x;
}

/* With SQLite's own means; NULL: they do not suffice. */
static const char *convert_plainly(struct translator *t, const struct expr *x, struct sqltype to)
{
	uint32_t from = x->type.oid;

	if (t->in->is_stored && x->is_now && sqltype_is_timestamp(from) && sqltype_is_timestamp(to.oid))
		return to.oid == OID_TIMESTAMP ? STORED_NOW : "(" STORED_NOW " || '+00:00')";
	if (t->in->is_stored && x->is_now && to.oid == OID_DATE)
		return "date(" STORED_NOW ")";
	if (t->in->is_stored && from == OID_TIMESTAMP && to.oid == OID_DATE)
		return sql_format(t, "substr(%s, 1, 10)", x->sql);
	if (to.precision >= 0)
		return NULL;
	if (from == OID_BPCHAR && (to.oid == OID_TEXT || to.oid == OID_VARCHAR))
		return sql_format(t, "rtrim(%s, ' ')", x->sql);
	if (t->in->is_stored && from == OID_INET && (to.oid == OID_TEXT || to.oid == OID_VARCHAR))
		return sql_format(t, "(%s || iif(instr(%s, '/'), '', iif(instr(%s, ':'), '/128', '/32')))", x->sql, x->sql,
		                  x->sql);
	if (t->in->is_stored && from == OID_CIDR && to.oid == OID_INET)
		return sql_format(t, "replace(%s, iif(instr(%s, ':'), '/128', '/32'), '')", x->sql, x->sql);
	if (!sqltype_is_integer(from))
		return NULL;
	if (to.oid == OID_FLOAT8)
		return sql_format(t, "(%s + 0.0)", x->sql);
	if (to.oid == OID_TEXT || to.oid == OID_VARCHAR || to.oid == OID_NUMERIC)
		return sql_format(t, "(%s || '')", x->sql);
	return t->in->is_stored && sqltype_is_integer(to.oid) ? stored_range_check(t, x->sql, to.oid) : NULL;
}

static uint32_t scalar_of(uint32_t oid)
{
	return element_type(oid) != 0 ? element_type(oid) : oid;
}

const char *coerce_zone(const struct translator *t, uint32_t oid)
{
	return scalar_of(oid) == OID_TIMESTAMPTZ || scalar_of(oid) == OID_INTERVAL ? t->zone_sql : "'UTC'";
}

/* Reading a date from text also needs the session's order of dates. */
static const char *conversion_zone(const struct translator *t, uint32_t from, uint32_t to)
{
	bool is_text = from == OID_UNKNOWN || sqltype_is_string(from);

	if (from == to || (from == OID_INTERVAL && to == OID_TIME))
		return "'UTC'";
	if (to == OID_TIMESTAMPTZ || (is_text && (to == OID_TIMESTAMP || to == OID_DATE || to == OID_TIME)))
		return t->zone_sql;
	return coerce_zone(t, from);
}

static struct expr convert(struct translator *t, struct expr x, struct sqltype to, enum coercion how)
{
	struct expr y = {.type = to};

	/* The stored spellings of the current time are not rounded, and a date is midnight. */
	if (t->in->is_stored && (x.type.oid == OID_DATE || (how == COERCE_EXPLICIT && to.precision >= 0 && to.precision < 6)))
		x.is_now = false;
	y.is_now = x.is_now && rank_of(to.oid) / 10 == 2;
	y.sql = convert_plainly(t, &x, to);
	if (y.sql != NULL && to.oid == OID_NUMERIC)
		y.stored = x.sql;
	if (y.sql == NULL)
		y.sql = sql_format(t, FUNCTION_PREFIX "cast(%s, %u, %u, %d, %d, %d, %s)", x.sql, x.type.oid, to.oid,
		                   to.precision, to.scale, how == COERCE_EXPLICIT,
		                   conversion_zone(t, scalar_of(x.type.oid), scalar_of(to.oid)));
	return y;
}

/* regclass and its relatives are numbers. The catalog has functions between them and names. */
static struct expr convert_name(struct translator *t, struct expr x, struct sqltype to, enum coercion how)
{
	if (sqltype_is_reg(x.type.oid)) {
		x = expr_of(OID_TEXT, sql_format(t, "CAST(%sout(%s) AS TEXT)", sqltype_name(x.type.oid), x.sql));
		return coerce(t, x, to, how);
	}
	return expr_of(to.oid, sql_format(t, "%s(%s)", sqltype_name(to.oid), coerce_to(t, x, OID_TEXT).sql));
}

static struct expr convert_to_enum(struct translator *t, struct expr x, uint32_t oid)
{
	const json_t *type = enum_find(t->enums, oid);
	struct sqlerr e;
	char *text;

	x = coerce(t, x, sqltype_of(enum_as_text(oid)), COERCE_EXPLICIT);
	if (x.constant != NULL) {
		if (input_check_enum(&(struct value){.v = *x.constant}, oid, type, &e) != ERR_OK)
			return translator_fail_as(t, &e);
		return expr_constant(t, x.constant, sqltype_of(oid));
	}
	text = json_dumps(type, JSON_COMPACT);
	x = expr_of(oid, sql_format(t, FUNCTION_PREFIX "enum(%s, %u, %s)", x.sql, oid,
	                            sql_quote(t, text != NULL ? text : "", '\'')));
	free(text);
	return x;
}

static bool is_now_literal(const struct expr *x)
{
	return x->type.oid == OID_UNKNOWN && x->constant != NULL && x->constant->type == DQ_TEXT &&
	       (strcasecmp(x->constant->u.s.data, "now") == 0 || strcasecmp(x->constant->u.s.data, "now()") == 0);
}

/* As in PostgreSQL, a stored definition keeps the time of its creation. */
static struct expr now_literal(struct translator *t, struct sqltype to)
{
	struct value v = {0};
	struct sqlerr e;
	struct expr x;

	if (!t->in->is_stored)
		return coerce(t, expr_now(t), to, COERCE_EXPLICIT);
	if (datetime_set(&v, OID_TIMESTAMPTZ, datetime_now(), &e) != ERR_OK)
		return translator_fail_as(t, &e);
	x = expr_constant(t, &v.v, sqltype_of(OID_TIMESTAMPTZ));
	value_done(&v);
	return convert_constant(t, x, to, COERCE_EXPLICIT);
}

/* PostgreSQL reads a literal when it stores an expression, but converts between time zones whenever it evaluates it. */
static bool can_fold(const struct translator *t, const struct expr *x, uint32_t to)
{
	if (x->constant == NULL)
		return false;
	if (!t->in->is_stored || t->in->has_old_meaning || x->constant->type == DQ_NULL)
		return true;
	return x->type.oid == OID_UNKNOWN || sqltype_is_string(x->type.oid) ||
	       (scalar_of(x->type.oid) == OID_TIMESTAMPTZ) == (scalar_of(to) == OID_TIMESTAMPTZ);
}

struct expr coerce(struct translator *t, struct expr x, struct sqltype to, enum coercion how)
{
	uint32_t from;

	if (t->has_failed || to.oid == OID_UNKNOWN)
		return x;
	if (x.param != 0 && x.type.oid == OID_UNKNOWN && !sqltype_is_reg(to.oid)) {
		uint32_t *oid = &t->out->params[x.param - 1].oid;

		x.type.oid = *oid = *oid != 0 ? *oid : to.oid;
	}
	from = x.type.oid;
	if (!coerce_is_allowed(from, to.oid, how))
		return translator_fail(t, how == COERCE_EXPLICIT ? "42846" : "42804",
		                       how == COERCE_EXPLICIT ? "cannot cast type %s to %s"
		                                              : "a value of type %s cannot be used as %s",
		                       type_title(t, from), type_title(t, to.oid));
	if ((from == OID_CHAR && type_is_number(to.oid)) || (to.oid == OID_CHAR && type_is_number(from)))
		return translator_refuse(t, "a cast between \"char\" and a number");
	if (enum_of(to.oid) != 0 && (from != to.oid || x.param != 0)) /* binding does not know the labels */
		return convert_to_enum(t, x, to.oid);
	if ((sqltype_is_timestamp(to.oid) || to.oid == OID_DATE) && is_now_literal(&x))
		return now_literal(t, to);
	if (keeps_value(from, to) || (from == to.oid && x.type.precision == to.precision && x.type.scale == to.scale)) {
		x.type = from == to.oid ? x.type : to;
		return x;
	}
	if (sqltype_is_reg(from) ? sqltype_is_string(to.oid) : sqltype_is_reg(to.oid))
		return convert_name(t, x, to, how);
	x.type.oid = sqltype_is_reg(from) ? OID_OID : from;
	return can_fold(t, &x, to.oid) ? convert_constant(t, x, to, how) : convert(t, x, to, how);
}

struct expr coerce_to(struct translator *t, struct expr x, uint32_t oid)
{
	return coerce(t, x, sqltype_of(oid), COERCE_IMPLICIT);
}

struct expr coerce_known(struct translator *t, struct expr x)
{
	if (x.param != 0 && x.type.oid == OID_UNKNOWN)
		x = expr_param(t, x.param);
	return x.type.oid == OID_UNKNOWN ? coerce_to(t, x, OID_TEXT) : x;
}

struct expr coerce_shown(struct translator *t, struct expr x)
{
	return sqltype_is_reg(x.type.oid) ? coerce(t, x, sqltype_of(OID_TEXT), COERCE_EXPLICIT) : coerce_known(t, x);
}

const char *coerce_to_output(struct translator *t, struct expr x)
{
	x = coerce_shown(t, x);
	if (sqltype_is_string(x.type.oid))
		return x.sql;
	return sql_format(t, FUNCTION_PREFIX "output(%s, %u, %s)", x.sql, x.type.oid, coerce_zone(t, x.type.oid));
}

uint32_t coerce_common(struct translator *t, uint32_t a, uint32_t b, const char *construct)
{
	if (coerce_is_allowed(b, a, COERCE_IMPLICIT) && !(a == OID_TIME || b == OID_TIME))
		return a;
	if (a == OID_UNKNOWN || b == OID_UNKNOWN || a == b)
		return a == OID_UNKNOWN ? b : a;
	if (a == OID_TIME || b == OID_TIME || !coerce_is_allowed(a, b, COERCE_IMPLICIT))
		translator_fail(t, "42804", "%s types %s and %s cannot be matched", construct, type_title(t, a),
		                type_title(t, b));
	return b;
}

uint32_t coerce_all(struct translator *t, struct expr *items, size_t count, const char *construct)
{
	uint32_t oid = OID_UNKNOWN;
	size_t i;

	for (i = 0; i < count; i++)
		oid = coerce_common(t, oid, items[i].type.oid, construct);
	oid = oid == OID_UNKNOWN ? OID_TEXT : oid;
	for (i = 0; i < count; i++)
		items[i] = coerce_to(t, items[i], oid);
	return oid;
}

const char *coerce_for_column(struct translator *t, struct expr x, struct sqltype type, const char *column)
{
	struct sqlerr e;

	if (type.oid != 0 && !coerce_is_allowed(x.type.oid, type.oid, COERCE_ASSIGNMENT))
		translator_fail(t, "42804", "column \"%s\" is of type %s but expression is of type %s", column,
		                type_title(t, type.oid), type_title(t, x.type.oid));
	x = type.oid != 0 ? coerce(t, x, type, COERCE_ASSIGNMENT) : coerce_known(t, x);
	if (x.type.oid != OID_NUMERIC || x.stored != NULL)
		return x.type.oid == OID_NUMERIC ? x.stored : x.sql;
	if (x.constant != NULL && value_store(&(struct value){.v = *x.constant}, OID_NUMERIC, &e) != ERR_OK)
		translator_fail_as(t, &e);
	return sql_format(t, FUNCTION_PREFIX "store(%s)", x.sql);
}

const char *coerce_to_element(struct translator *t, struct expr x)
{
	if (element_type(x.type.oid) != 0)
		translator_refuse(t, "an array with more than one dimension");
	if (sqltype_is_string(x.type.oid))
		return x.sql;
	return sql_format(t, FUNCTION_PREFIX "output(%s, %u, 'UTC')", x.sql, x.type.oid);
}

struct expr coerce_from_element(struct translator *t, const char *sql, uint32_t oid)
{
	if (!sqltype_is_string(oid) && !sqltype_is_json(oid))
		sql = sql_format(t, FUNCTION_PREFIX "cast(%s, %d, %u, -1, 0, 0, 'UTC')", sql, OID_UNKNOWN, oid);
	return expr_of(oid, sql);
}

/* SQLite reads integers from JSON itself. */
static bool is_listed_as_number(uint32_t element)
{
	return element == OID_INT2 || element == OID_INT4 || element == OID_INT8;
}

const char *coerce_to_list(struct translator *t, const char *array, uint32_t element)
{
	return sql_format(t, FUNCTION_PREFIX "to_json(%s, %u, 'UTC')", array,
	                  array_of(is_listed_as_number(element) ? element : OID_TEXT));
}

struct expr coerce_from_list(struct translator *t, const char *alias, uint32_t element)
{
	const char *value = sql_format(t, "(+%s.value)", alias); /* without the column's affinity */

	return is_listed_as_number(element) ? expr_of(element, value) : coerce_from_element(t, value, element);
}

const char *coerce_to_json(struct translator *t, struct expr x)
{
	x = coerce_shown(t, x);
	return sql_format(t, FUNCTION_PREFIX "to_json(%s, %u, %s)", x.sql,
	                  element_type(x.type.oid) != 0 ? array_of(element_type(x.type.oid)) : x.type.oid,
	                  coerce_zone(t, x.type.oid));
}
