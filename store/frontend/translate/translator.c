#include "store/frontend/translate/translator.h"

#include "core/sql/token.h"
#include "store/frontend/function/function.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/shadow/volatile_calls.h"
#include "store/frontend/text/token_step.h"
#include "store/shim/budget.h"

#include <inttypes.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* Some constructs repeat an operand, so nesting them makes the text grow exponentially. */
#define ARENA_BASE_BYTES     (32 * 1024 * 1024)
#define ARENA_BYTES_PER_BYTE 64

struct expr translator_fail_as(struct translator *t, const struct sqlerr *e)
{
	if (!t->has_failed) {
		*t->e = *e;
		t->e->position = t->at != NULL ? token_position(t->in->sql, (size_t)(t->at - t->in->sql)) : 0;
	}
	t->has_failed = true;
	return expr_null();
}

struct expr translator_fail(struct translator *t, const char *sqlstate, const char *fmt, ...)
{
	struct sqlerr e;
	char text[2 * sizeof(e.text)];
	va_list ap;

	if (t->has_failed)
		return expr_null();
	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	sqlerr_set(&e, sqlstate, "%s", "");
	STR_COPY(e.text, text);
	if (strcmp(sqlstate, "0A000") == 0 || strcmp(sqlstate, "42883") == 0)
		sqlerr_hint(&e, "The store implements a subset of PostgreSQL's SQL: see \"SQL dialects\" in the manual.");
	return translator_fail_as(t, &e);
}

struct expr translator_refuse(struct translator *t, const char *construct)
{
	return translator_fail(t, "0A000", "%s is not supported", construct);
}

struct expr translator_advise(struct translator *t, const char *construct, const char *advice)
{
	struct sqlerr e;

	sqlerr_set(&e, "0A000", "%s is not supported", construct);
	sqlerr_hint(&e, "%s", advice);
	return translator_fail_as(t, &e);
}

bool translator_is_stopped(struct translator *t)
{
	if (!budget_is_spent())
		return false;
	translator_fail(t, "57014", "interrupted");
	return true;
}

void translator_note_read(struct translator *t, const char *name)
{
	if (!list_has_text(&t->reads, name))
		list_add(&t->arena, &t->reads, (void *)name);
}

/* --- text --- */

static char *reserve(struct translator *t, size_t len)
{
	if (t->arena.total_bytes + len > ARENA_BASE_BYTES + ARENA_BYTES_PER_BYTE * t->in->len)
		translator_fail(t, "54001", "the statement is too complex: split it into several");
	return t->has_failed || translator_is_stopped(t) ? NULL : arena_alloc(&t->arena, len + 1);
}

const char *sql_format(struct translator *t, const char *fmt, ...)
{
	char short_text[256], *text;
	va_list ap;
	size_t len;

	if (t->has_failed)
		return "";
	va_start(ap, fmt);
	len = (size_t)vsnprintf(short_text, sizeof(short_text), fmt, ap);
	va_end(ap);
	text = reserve(t, len);
	if (text == NULL || len < sizeof(short_text))
		return text != NULL ? memcpy(text, short_text, len) : "";
	va_start(ap, fmt);
	vsnprintf(text, len + 1, fmt, ap);
	va_end(ap);
	return text;
}

const char *sql_take(struct translator *t, struct buf *text)
{
	char *copy = text->len > 0 ? reserve(t, text->len) : NULL;

	if (copy != NULL)
		memcpy(copy, text->data, text->len);
	buf_done(text);
	return copy != NULL ? copy : "";
}

const char *sql_quote(struct translator *t, const char *s, char quote)
{
	char *text = reserve(t, 2 * strlen(s) + 2), *at = text;

	if (text == NULL)
		return "";
	for (*at++ = quote; *s != '\0'; *at++ = *s++)
		if (*s == quote)
			*at++ = quote;
	*at = quote;
	return text;
}

const char *sql_alias(struct translator *t)
{
	return sql_format(t, "mha_%u", ++t->alias_count); /* no table of a user has such a name */
}

const char *type_title(struct translator *t, uint32_t oid)
{
	const char *title = enum_of(oid) != 0 ? enum_name(enum_find(t->enums, oid)) : sqltype_title(oid);

	return sql_format(t, "%s%s", title, array_element(oid) != 0 ? "[]" : "");
}

const char *stored_range_check(struct translator *t, const char *sql, uint32_t oid)
{
	int64_t max = oid == OID_INT2 ? INT16_MAX : oid == OID_INT4 ? INT32_MAX : INT64_MAX;

	if (max == INT64_MAX) /* SQLite continues with a real */
		return sql_format(t, "iif(typeof(%s) = 'real', " STORED_OVERFLOW ", %s)", sql, sql);
	return sql_format(t, "iif(%s NOT BETWEEN %" PRId64 " AND %" PRId64 ", " STORED_OVERFLOW ", %s)", sql, -max - 1, max,
	                  sql);
}

/* --- expressions --- */

struct expr expr_of(uint32_t oid, const char *sql)
{
	return (struct expr){.sql = sql, .type = sqltype_of(oid)};
}

struct expr expr_null(void)
{
	static const struct dq_value null = {.type = DQ_NULL};

	return (struct expr){.sql = "NULL", .stored = "NULL", .type = sqltype_of(OID_UNKNOWN), .constant = &null};
}

/* SQLite's own conversion is not correctly rounded. With 19 digits its error is too small to reach another double. */
static const char *float_literal(struct translator *t, double f)
{
	if (isinf(f))
		return f > 0 ? "9e999" : "(-9e999)";
	if (f != 0 && (fabs(f) < 1e-250 || fabs(f) > 1e250))
		return sql_format(t, FUNCTION_PREFIX "cast('%.17g', %d, %d, -1, 0, 0, 'UTC')", f, OID_UNKNOWN, OID_FLOAT8);
	if (fabs(f) < 1e12 && f * 8 == floor(f * 8))
		return sql_format(t, signbit(f) ? "(%.3f)" : "%.3f", f);
	return sql_format(t, f < 0 ? "(%.18e)" : "%.18e", f);
}

static const char *literal(struct translator *t, const struct dq_value *v)
{
	char *hex;

	switch (v->type) {
	case DQ_INTEGER:
		return sql_format(t, v->u.i < 0 ? "(%" PRId64 ")" : "%" PRId64, v->u.i);
	case DQ_FLOAT:
		return float_literal(t, v->u.f);
	case DQ_TEXT:
		return sql_quote(t, v->u.s.data, '\'');
	case DQ_BLOB:
		hex = reserve(t, 2 * v->u.s.len);
		return hex != NULL ? sql_format(t, "X'%s'", str_hex(v->u.s.data, v->u.s.len, hex)) : "";
	default:
		return "NULL";
	}
}

struct expr expr_constant(struct translator *t, const struct dq_value *v, struct sqltype type)
{
	struct dq_value *copy = arena_alloc(&t->arena, sizeof(*copy));
	struct expr x = {.type = type, .constant = copy};
	struct sqlerr ignored;

	*copy = *v;
	if (dq_has_bytes(v))
		copy->u.s.data = arena_text(&t->arena, v->u.s.data, v->u.s.len);
	x.sql = literal(t, copy);
	if (type.oid == OID_NUMERIC) {
		struct value number = {.v = *copy};

		x.stored = value_store(&number, OID_NUMERIC, &ignored) == ERR_OK ? literal(t, &number.v) : NULL;
	}
	return x;
}

struct expr expr_string(struct translator *t, const char *s)
{
	return expr_constant(t, &(struct dq_value){.type = DQ_TEXT, .u.s = {s, strlen(s)}}, sqltype_of(OID_UNKNOWN));
}

struct expr expr_param(struct translator *t, unsigned n)
{
	uint32_t oid = t->out->params[n - 1].oid;
	struct expr x =
	        expr_of(oid != 0 ? oid : OID_UNKNOWN, sql_format(t, "?%u", n + (t->shifts_params ? TRANSLATE_TIMES : 0)));

	x.param = n;
	return x;
}

struct expr expr_now(struct translator *t)
{
	struct expr x = expr_of(OID_TIMESTAMPTZ, t->in->is_stored ? "(" STORED_NOW " || '+00:00')" : "?1");

	t->out->has_now = !t->in->is_stored;
	x.is_now = true;
	return x;
}

struct expr expr_of_column(struct translator *t, const char *sql, struct sqltype type)
{
	struct expr x = {.sql = sql, .type = type, .is_table_column = true};

	if (type.oid == 0)
		return expr_of(OID_TEXT, sql_format(t, "CAST(%s AS TEXT)", sql));
	if (type.oid != OID_NUMERIC)
		return x;
	x.stored = sql;
	x.sql = sql_format(t, FUNCTION_PREFIX "cast(%s, %d, %d, %d, %d, 0, 'UTC')", sql, OID_NUMERIC, OID_NUMERIC,
	                   type.precision, type.scale);
	return x;
}

static bool has_one_text_per_value(uint32_t oid)
{
	return oid != OID_NUMERIC && oid != OID_INTERVAL && oid != OID_BPCHAR && !sqltype_is_json(oid) &&
	       !sqltype_is_float(oid);
}

/* An explicit collation spreads from an operand to everything around it, so after the first one all texts get theirs. */
const char *expr_collated(struct translator *t, const struct expr *x, bool needs_order)
{
	uint32_t oid = x->type.oid, element = element_type(oid);

	if (oid == OID_JSON)
		translator_fail(t, "42883", "values of type json cannot be compared: use jsonb");
	if ((needs_order && (element != 0 || oid == OID_JSONB || enum_is(oid))) ||
	    (element != 0 && !has_one_text_per_value(element)))
		translator_refuse(t, sql_format(t, "%s values of type %s", needs_order ? "ordering" : "comparing",
		                                type_title(t, oid)));
	if (needs_order && sqltype_is_ip(oid)) {
		t->has_collation = true;
		return sql_format(t, "%s COLLATE " FUNCTION_PREFIX "inet", x->sql);
	}
	if (oid == OID_NUMERIC || oid == OID_INTERVAL || oid == OID_JSONB || oid == OID_BPCHAR) {
		t->has_collation = true;
		return oid == OID_BPCHAR ? sql_format(t, "%s COLLATE RTRIM", x->sql)
		                         : sql_format(t, "%s COLLATE " FUNCTION_PREFIX "%s", x->sql, sqltype_name(oid));
	}
	return t->has_collation && !type_is_number(oid) && oid != OID_BOOL ? sql_format(t, "%s COLLATE BINARY", x->sql)
	                                                                   : x->sql;
}

static const char *map_labels(struct translator *t, uint32_t oid, const char *sql, bool is_to_rank)
{
	const json_t *type = enum_find(t->enums, oid);
	struct buf cases = {0};

	for (int i = 0; enum_label(type, i) != NULL; i++) {
		const char *label = sql_quote(t, enum_label(type, i), '\'');

		if (is_to_rank)
			buf_printf(&cases, " WHEN %s THEN %d", label, i);
		else
			buf_printf(&cases, " WHEN %d THEN %s", i, label);
	}
	if (cases.len == 0)
		buf_puts(&cases, " WHEN NULL THEN NULL");
	return sql_format(t, "CASE " ENUM_ORDER_MARK " %s%s END", oid, sql, sql_take(t, &cases));
}

struct expr expr_rank(struct translator *t, struct expr x)
{
	return enum_is(x.type.oid) ? expr_of(OID_INT4, map_labels(t, x.type.oid, x.sql, true)) : x;
}

struct expr expr_of_rank(struct translator *t, uint32_t oid, const char *sql)
{
	return expr_of(oid, enum_is(oid) ? map_labels(t, oid, sql, false) : sql);
}

/* SQLite's parser reduces a condition such as "1 IS NULL" or "a AND 0" to an integer. */
static bool may_become_integer(const struct expr *x, const char *sql)
{
	const char *end = sql + strlen(sql);
	bool has_column = false, has_and = false;

	if (sql[0] != '(' || (x->type.oid != OID_BOOL && !sqltype_is_integer(x->type.oid)))
		return false;
	for (struct token token = token_next(sql, end); token.kind != TOKEN_END; token = token_after(&token, end)) {
		has_column |= token.kind == TOKEN_QUOTED;
		has_and |= token_is_word(&token, "AND");
	}
	return (has_and || !has_column) && volatile_calls_in(sql).count == 0;
}

const char *expr_key(struct translator *t, const struct expr *x, bool needs_order)
{
	struct expr y = needs_order ? expr_rank(t, *x) : *x;
	const char *key = y.type.oid == OID_NUMERIC && y.stored != NULL ? y.stored : expr_collated(t, &y, needs_order);

	/* SQLite would take a plain integer for a column's position. Other keys must still match an index. */
	if (x->constant != NULL)
		return "(0 + 0)";
	return may_become_integer(x, key) ? sql_format(t, "(%s + 0)", key) : key;
}
