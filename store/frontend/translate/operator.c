#include "store/frontend/translate/operator.h"

#include "store/frontend/function/function.h"
#include "store/frontend/text/glob_sql.h"
#include "store/frontend/text/time_sql.h"
#include "store/frontend/translate/char_key.h"
#include "store/frontend/translate/coerce.h"
#include "store/frontend/translate/signature.h"
#include "store/frontend/value/network.h"

#include <stdcountof.h>
#include <string.h>

/* real stays real only with itself: with any other number PostgreSQL prefers double precision. */
static uint32_t promote(uint32_t a, uint32_t b)
{
	if (a == OID_UNKNOWN || b == OID_UNKNOWN || a == b)
		return a == OID_UNKNOWN ? b : a;
	if (type_is_number(a) && type_is_number(b) && (sqltype_is_float(a) || sqltype_is_float(b)))
		return OID_FLOAT8;
	return coerce_is_allowed(a, b, COERCE_IMPLICIT) ? b : coerce_is_allowed(b, a, COERCE_IMPLICIT) ? a : 0;
}

bool operator_is_comparison(const char *name)
{
	return strcmp(name, "=") == 0 || strcmp(name, "<>") == 0 ||
	       ((name[0] == '<' || name[0] == '>') && (name[1] == '\0' || strcmp(name + 1, "=") == 0));
}

uint32_t operator_comparison_type(struct translator *t, const char *name, const struct expr *a, const struct expr *b)
{
	uint32_t x = a->type.oid, y = b->type.oid, oid = promote(x, y);

	if (oid == 0 || (element_type(x) != 0 && element_type(y) != 0 && element_type(x) != element_type(y))) {
		signature_fail(t, name, (struct expr[]){*a, *b}, 2);
		return OID_TEXT;
	}
	if (oid != OID_UNKNOWN && !sqltype_is_string(oid))
		return oid;
	return (x == OID_BPCHAR || y == OID_BPCHAR) && x != OID_TEXT && y != OID_TEXT ? OID_BPCHAR : OID_TEXT;
}

static bool is_fixed(const struct expr *x)
{
	return x->constant != NULL || x->param != 0 || x->is_now;
}

/* Only this dialect can write the column. A trigger's statements have SQLite's meaning. */
static bool has_canonical_rows(const struct translator *t, const struct expr *column)
{
	const struct relation_column *c = column->column;

	return t->in->protects_tables && c != nullptr && c->is_typed && !c->is_trigger_target;
}

/* name and "char" are compared as text, but they cut a literal first. */
static struct expr cut_literal(struct translator *t, struct expr x, uint32_t other)
{
	if (x.type.oid == OID_UNKNOWN && x.constant != NULL && (other == OID_NAME || other == OID_CHAR))
		return coerce_to(t, x, other);
	return x;
}

static struct expr compare(struct translator *t, const char *op, struct expr a, struct expr b)
{
	uint32_t oid = operator_comparison_type(t, op[0] == 'I' ? "=" : op, &a, &b);
	bool needs_order = (op[0] == '<' && op[1] != '>') || op[0] == '>';
	struct buf sql = {0};

	a = cut_literal(t, a, b.type.oid);
	b = cut_literal(t, b, a.type.oid);
	a = coerce_to(t, a, oid);
	b = coerce_to(t, b, oid);
	if (needs_order) {
		a = expr_rank(t, a);
		b = expr_rank(t, b);
	}
	if (oid == OID_NUMERIC && a.stored != NULL && b.stored != NULL)
		return expr_of(OID_BOOL, sql_format(t, "(%s %s %s)", a.stored, op, b.stored));
	/* Stored partial indexes have the plus signs, and serve only a query that has them too. See SQLite patch 0016. */
	if (oid == OID_NUMERIC || oid == OID_INTERVAL || oid == OID_JSONB || oid == OID_BPCHAR)
		return expr_of(OID_BOOL, sql_format(t, "(+%s %s +%s)", expr_collated(t, &a, needs_order), op, b.sql));
	if (!sqltype_is_timestamp(oid) || op[0] == 'I' || t->in->is_stored ||
	    !(a.is_table_column ? is_fixed(&b) : b.is_table_column && is_fixed(&a)) ||
	    has_canonical_rows(t, a.is_table_column ? &a : &b))
		return expr_of(OID_BOOL, sql_format(t, "(%s %s %s)", expr_collated(t, &a, needs_order), op, b.sql));
	if (a.is_table_column)
		time_sql_compare(&sql, &(struct time_comparison){oid, a.sql, op, b.sql, true});
	else
		time_sql_compare(&sql, &(struct time_comparison){oid, b.sql, time_sql_mirror(op), a.sql, true});
	return expr_of(OID_BOOL, sql_take(t, &sql));
}

/* A date or timestamp column is converted for the comparison with a wider type, and its index cannot serve the result. */
static const char *moment_range(struct translator *t, const struct expr *column, const char *op, const struct expr *value)
{
	uint32_t oid = column->type.oid;
	struct buf sql = {0};

	if (!t->in->is_stored && column->is_table_column && (oid == OID_DATE || oid == OID_TIMESTAMP) && value->is_invariant &&
	    sqltype_is_timestamp(value->type.oid) && value->type.oid != oid)
		time_sql_bounds(&sql, &(struct time_comparison){oid, column->sql, op, value->sql, true});
	return sql_take(t, &sql);
}

struct expr operator_compare(struct translator *t, const char *op, struct expr a, struct expr b)
{
	struct expr result = compare(t, op, a, b);
	const char *before = moment_range(t, &a, op, &b), *after = "";

	if (before[0] == '\0')
		before = moment_range(t, &b, time_sql_mirror(op), &a);
	if (strcmp(op, "=") == 0 && (a.type.oid == OID_BPCHAR || b.type.oid == OID_BPCHAR))
		after = sql_format(t, "%s%s", char_key_range(t, &a, &b), char_key_range(t, &b, &a));
	if (before[0] == '\0' && after[0] == '\0')
		return result;
	return expr_of(OID_BOOL, sql_format(t, "(%s%s%s)", before, result.sql, after));
}

/* SQLite limits the depth of an expression, so a long chain adds its steps to the last call. */
#define NESTED_STEPS   16
#define STEPS_PER_CALL 32

static struct expr call_math(struct translator *t, const struct expr *a, const char *x, const char *step, uint32_t oid)
{
	struct expr result = {.type = sqltype_of(oid), .math_steps = x == a->sql ? a->math_steps + 1 : 1};

	if (result.math_steps > NESTED_STEPS && result.math_steps % STEPS_PER_CALL != 0)
		result.sql = sql_format(t, "%.*s, %s)", (int)strlen(x) - 1, x, step);
	else
		result.sql = sql_format(t, FUNCTION_PREFIX "math(%s, %s)", x, step);
	return result;
}

static struct expr calculate(struct translator *t, char op, struct expr a, struct expr b, uint32_t oid)
{
	const char *x = coerce_to(t, a, oid).sql, *y = coerce_to(t, b, oid).sql, *sql;

	/* SQLite's floats overflow without an error. */
	if (!t->in->is_stored || oid == OID_NUMERIC || oid == OID_FLOAT4 || (oid == OID_FLOAT8 && !t->in->has_old_meaning))
		return call_math(t, &a, x, sql_format(t, "'%c', %s, %u", op, y, oid), oid);
	sql = sql_format(t, "(%s %c %s)", x, op, y);
	sql = oid == OID_FLOAT8 ? sql : stored_range_check(t, sql, oid);
	if (op == '/' || op == '%')
		sql = sql_format(t, "iif(%s = 0 AND %s IS NOT NULL, " STORED_OVERFLOW ", %s)", y, x, sql);
	return expr_of(oid, sql);
}

/* GLOB minds case as PostgreSQL's LIKE does, uses indexes, and may stand in a stored schema. NULL: the pattern is invalid. */
static const char *glob_of_like(struct translator *t, const char *pattern)
{
	struct buf glob = {0};

	for (; *pattern != '\0'; pattern++) {
		if (*pattern == '%' || *pattern == '_') {
			buf_puts(&glob, *pattern == '%' ? "*" : "?");
		} else if (*(pattern += *pattern == '\\') != '\0') {
			buf_printf(&glob, strchr("*?[", *pattern) != NULL ? "[%c]" : "%c", *pattern);
		} else {
			buf_done(&glob);
			return NULL;
		}
	}
	return sql_quote(t, sql_take(t, &glob), '\'');
}

static struct expr match_glob(struct translator *t, const struct expr *text, const char *glob)
{
	struct buf sql = {0};

	if (t->in->is_stored || !text->is_table_column ||
	    (text->type.oid != OID_TEXT && text->type.oid != OID_VARCHAR && text->type.oid != OID_BPCHAR))
		buf_printf(&sql, "(%s GLOB %s)", text->sql, glob);
	else
		glob_sql_put(&sql, text->sql, glob);
	return expr_of(OID_BOOL, sql_take(t, &sql));
}

/* The bits of an IPv4 network that lie within this netmask, which is SQL. */
static const char *prefix_sql(struct translator *t, const char *address, const char *bits)
{
	return sql_format(t, "(%s >> (32 - %s))", address, bits);
}

/* A containment with SQLite's own functions, which can take an IPv4 address apart as a JSON array. NULL: it is another
 * operator, or neither operand is a constant of that family. */
static const char *contain_plainly(struct translator *t, const char *name, struct expr a, struct expr b)
{
	static const char *const forms[][3] = {{"<<", ">", "<"},
	                                       {"<<=", ">=", "<="},
	                                       {">>", "<", ">"},
	                                       {">>=", "<=", ">="},
	                                       {"&&", NULL, NULL}};
	const char *const *form = NULL, *parts, *address = "0", *bits, *common, *sql;
	struct expr fixed = b.constant != NULL ? b : a, other = b.constant != NULL ? a : b;
	struct network n;

	for (size_t i = 0; i < countof(forms); i++)
		if (strcmp(name, forms[i][0]) == 0)
			form = forms[i];
	if (form == NULL || (other.type.oid != OID_INET && other.type.oid != OID_CIDR) || fixed.constant == NULL ||
	    fixed.constant->type != DQ_TEXT || !coerce_is_allowed(fixed.type.oid, OID_INET, COERCE_IMPLICIT) ||
	    !network_parse(OID_INET, fixed.constant->u.s.data, fixed.constant->u.s.len, &n) || n.size != 4)
		return NULL;
	parts = sql_format(t, "'[' || replace(replace(%s, '.', ','), '/', ',') || ',32]'", other.sql);
	for (int i = 0; i < 4; i++)
		address = sql_format(t, "%s + json_extract(%s, '$[%d]') * %d", address, parts, i, 1 << (24 - 8 * i));
	bits = sql_format(t, "json_extract(%s, '$[4]')", parts);
	common = sql_format(t, "min(%s, %d)", bits, n.bits);
	sql = sql_format(t, "%s = %s", prefix_sql(t, sql_format(t, "(%s)", address), common),
	                 prefix_sql(t,
	                            sql_format(t, "%u",
	                                       (unsigned)n.bytes[0] << 24 | (unsigned)n.bytes[1] << 16 |
	                                               (unsigned)n.bytes[2] << 8 | n.bytes[3]),
	                            common));
	if (form[1] != NULL)
		sql = sql_format(t, "%s AND %s %s %d", sql, bits, form[b.constant != NULL ? 1 : 2], n.bits);
	return sql_format(t, "iif(instr(%s, ':'), 0, %s)", other.sql, sql);
}

struct expr operator_apply(struct translator *t, const char *name, struct expr a, struct expr b)
{
	uint32_t oid = promote(a.type.oid, b.type.oid);
	struct expr args[] = {a, b}, result;
	const char *glob, *plain = t->in->is_stored ? contain_plainly(t, name, a, b) : NULL;

	if (plain != NULL)
		return expr_of(OID_BOOL, plain);
	if (operator_is_comparison(name))
		return operator_compare(t, name, a, b);
	if (name[0] == '!' && name[1] == '~')
		return expr_of(OID_BOOL, sql_format(t, "(NOT %s)", operator_apply(t, name + 1, a, b).sql));
	if (name[1] == '\0' && strchr("+-*/%", name[0]) != NULL && type_is_number(oid) &&
	    !(name[0] == '%' && sqltype_is_float(oid)))
		return calculate(t, name[0], a, b, oid);
	if (strcmp(name, "~~") == 0 && sqltype_is_string(a.type.oid) && (b.type.oid == OID_UNKNOWN || b.type.oid == OID_TEXT) &&
	    b.constant != NULL && b.constant->type == DQ_TEXT && (glob = glob_of_like(t, b.constant->u.s.data)) != NULL)
		return match_glob(t, &a, glob);
	return signature_call(t, name, args, 2, &result) ? result : signature_fail(t, name, args, 2);
}

struct expr operator_prefix(struct translator *t, const char *name, struct expr a)
{
	struct expr result;

	if (name[0] == '+' && type_is_number(a.type.oid))
		return a;
	if (name[0] == '-' && type_is_number(a.type.oid))
		return calculate(t, '*', a, expr_string(t, "-1"), a.type.oid);
	if (a.type.oid != OID_UNKNOWN && signature_call(t, name[0] == '@' ? "abs" : name, &a, 1, &result))
		return result;
	return signature_fail(t, name, &a, 1);
}
