/* value_cast(): conversions between types, and type modifiers. */
#include "store/frontend/pg/types_array.h"
#include "store/frontend/value/array_text.h"
#include "store/frontend/value/datetime.h"
#include "store/frontend/value/decimal.h"
#include "store/frontend/value/input.h"
#include "store/frontend/value/interval.h"
#include "store/frontend/value/network.h"
#include "store/frontend/value/value.h"
#include "store/frontend/value/float_text.h"
#include "store/shim/budget.h"

#include <math.h>
#include <stdlib.h>
#include <float.h>
#include <string.h>

static const struct zone utc;

/* --- modifiers --- */

static int fit_string(struct value *v, const struct cast *c, struct sqlerr *e)
{
	const char *s = value_text(v);
	struct buf out = {0};
	size_t len;
	int chars = 0;

	for (len = 0; s[len] != '\0' && ((s[len] & 0xc0) == 0x80 || chars < c->to.precision); len++)
		chars += (s[len] & 0xc0) != 0x80;
	if (!c->is_explicit && s[len + strspn(s + len, " ")] != '\0')
		return sqlerr_set(e, "22001", "value too long for type %s(%d)", sqltype_title(c->to.oid), c->to.precision);
	if (s[len] == '\0' && c->to.oid == OID_VARCHAR)
		return ERR_OK;
	buf_add(&out, s, len);
	if (c->to.oid == OID_BPCHAR)
		buf_printf(&out, "%*s", c->to.precision - chars, "");
	value_take_text(v, &out);
	return ERR_OK;
}

static void round_numeric(struct value *v, int scale)
{
	struct buf out = {0};

	if (decimal_scale(value_text(v)) == scale)
		return;
	decimal_round(value_text(v), scale, DECIMAL_NEAREST, &out);
	value_take_text(v, &out);
}

/* Most numbers in a numeric column are a small multiple of its last digit. False: v is something else, and stays as it is. */
static bool put_at_scale(struct value *v, struct sqltype t)
{
	static const double powers[] = {1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15};
	struct buf text = {};
	double f, multiple;

	if (dq_has_bytes(&v->v) || t.precision < 0 || t.scale < 0 || t.scale > DBL_DIG)
		return false;
	f = v->v.type == DQ_FLOAT ? v->v.u.f : (double)v->v.u.i;
	multiple = rint(f * powers[t.scale]);
	if (fabs(multiple) >= powers[t.precision < DBL_DIG ? t.precision : DBL_DIG] || multiple / powers[t.scale] != f)
		return false;
	decimal_put_integer(&text, (int64_t)multiple, t.scale);
	value_take_text(v, &text);
	return true;
}

static int fit_time(struct value *v, struct sqltype t, struct sqlerr *e)
{
	int64_t us, unit = (int64_t)pow(10, 6 - t.precision);

	if (datetime_get(t.oid, &v->v, &us, e) != ERR_OK)
		return ERR_SQL;
	if (!datetime_is_infinite(us))
		us = (us + (us < 0 ? -unit : unit) / 2) / unit * unit;
	return datetime_set(v, t.oid, us, e);
}

static int apply_modifier(struct value *v, const struct cast *c, struct sqlerr *e)
{
	if (c->to.precision < 0 || v->v.type == DQ_NULL)
		return ERR_OK;
	if (sqltype_is_string(c->to.oid))
		return fit_string(v, c, e);
	if (c->to.oid != OID_NUMERIC)
		return fit_time(v, c->to, e);
	round_numeric(v, c->to.scale);
	if (decimal_integer_digits(value_text(v)) > c->to.precision - c->to.scale)
		return sqlerr_set(e, "22003", "numeric field overflow: the value does not fit numeric(%d,%d)", c->to.precision,
		                  c->to.scale);
	return ERR_OK;
}

/* --- conversions --- */

static int out_of_range(uint32_t oid, struct sqlerr *e)
{
	return sqlerr_set(e, "22003", "%s out of range", sqltype_title(oid));
}

static int convert_float(struct value *v, uint32_t from, uint32_t to, struct sqlerr *e)
{
	double f = v->v.u.f, whole = rint(f);
	struct buf text = {};

	if (to == OID_NUMERIC) {
		float_text_put_rounded(&text, f, from == OID_FLOAT4);
		value_take_text(v, &text);
		return input_read(v, to, &utc, e);
	}
	if (to == OID_FLOAT4 && ((isinf((float)f) && !isinf(f)) || ((float)f == 0 && f != 0)))
		return out_of_range(to, e);
	if (sqltype_is_float(to))
		value_set_float(v, to == OID_FLOAT4 ? (float)f : f);
	else if (whole >= -0x1p63 && whole < 0x1p63 && type_holds(to, (int64_t)whole))
		value_set_int(v, (int64_t)whole);
	else
		return out_of_range(to, e);
	return ERR_OK;
}

static int convert_number(struct value *v, uint32_t from, uint32_t to, struct sqlerr *e)
{
	if (v->v.type == DQ_FLOAT && from != OID_NUMERIC)
		return convert_float(v, from, to, e);
	if (v->v.type == DQ_INTEGER && to != OID_NUMERIC) {
		if (to == OID_BOOL)
			value_set_int(v, v->v.u.i != 0);
		else if (sqltype_is_float(to))
			value_set_float(v, to == OID_FLOAT4 ? (float)v->v.u.i : (double)v->v.u.i);
		else if (!type_holds(to, v->v.u.i))
			return out_of_range(to, e);
		return ERR_OK;
	}
	if (from == OID_NUMERIC && sqltype_is_integer(to)) {
		if (input_read(v, from, &utc, e) != ERR_OK)
			return ERR_SQL;
		round_numeric(v, 0);
	}
	return input_read(v, to, &utc, e);
}

static int convert_time(struct value *v, uint32_t from, const struct cast *c, struct sqlerr *e)
{
	uint32_t to = c->to.oid;
	struct interval interval = {0};
	int64_t us;

	if (from == OID_INTERVAL ? interval_parse(value_text(v), &interval, e) != ERR_OK
	                         : datetime_get(from, &v->v, &interval.us, e) != ERR_OK)
		return ERR_SQL;
	if (to == OID_INTERVAL)
		return interval_set(v, &interval, e);
	us = from == OID_TIMESTAMPTZ && to != from ? datetime_to_local(interval.us, &c->zone) : interval.us;
	us = to == OID_TIMESTAMPTZ && to != from ? datetime_to_utc(us, &c->zone) : us;
	if (to == OID_TIME && datetime_is_infinite(us)) {
		value_set_null(v);
		return ERR_OK;
	}
	return datetime_set(v, to, to == OID_TIME && to != from ? us - floor_div(us, DAY_US) * DAY_US : us, e);
}

/* As a cidr or a string, an inet shows its netmask. A cidr has no bits to the right of it. */
static void convert_inet(struct value *v, uint32_t to)
{
	const char *s = value_text(v);
	struct buf out = {0};
	struct network n;

	if (!network_parse(OID_INET, s, strlen(s), &n))
		return;
	if (to == OID_CIDR)
		n = network_fill(n, false);
	network_put(&out, OID_CIDR, &n);
	value_take_text(v, &out);
}

static void convert_to_string(struct value *v, uint32_t from, const struct cast *c)
{
	size_t len;

	if (from == OID_BOOL && v->v.type == DQ_INTEGER)
		value_set_text(v, v->v.u.i != 0 ? "true" : "false", v->v.u.i != 0 ? 4 : 5);
	value_output(v, from, &c->zone);
	for (len = v->v.u.s.len; from == OID_BPCHAR && c->to.oid != from && len > 0 && v->v.u.s.data[len - 1] == ' ';)
		len--;
	if (c->to.oid == OID_NAME || c->to.oid == OID_CHAR)
		len = str_border(v->v.u.s.data, strnlen(v->v.u.s.data, c->to.oid == OID_NAME ? 63 : 1));
	if (len < v->v.u.s.len)
		value_set_text(v, v->v.u.s.data, len);
}

static int convert_json_scalar(struct value *v, uint32_t to, struct sqlerr *e)
{
	const char *s = value_text(v);

	if (s[0] == '\0' || strchr(to == OID_BOOL ? "tf" : "-0123456789", s[0]) == NULL)
		return sqlerr_set(e, "22023", "cannot cast this jsonb value to type %s", sqltype_title(to));
	return to == OID_BOOL ? input_read(v, to, &utc, e) : convert_number(v, OID_NUMERIC, to, e);
}

static int convert_array(struct value *v, uint32_t from, const struct cast *c, struct sqlerr *e)
{
	uint32_t element = array_element(from);
	struct cast inner = *c;
	struct array_items a;
	struct value item = {0};
	struct buf out = {0};
	int rc = array_split(value_text(v), &a, e);
	size_t i;

	if (rc == ERR_OK && element == 0 && a.lower == 0)
		rc = sqlerr_set(e, "22P02", "malformed array literal: \"%.64s\"", value_text(v));
	inner.to.oid = array_element(c->to.oid);
	for (i = 0; rc == ERR_OK && i < a.count && !budget_is_spent(); i++) {
		value_set_null(&item);
		if (a.items[i] != NULL)
			value_set_text(&item, a.items[i], strlen(a.items[i]));
		if (a.items[i] != NULL && element != 0)
			rc = input_read(&item, element, &utc, e);
		if (rc == ERR_OK)
			rc = value_cast(&item, element != 0 ? element : OID_UNKNOWN, &inner, e);
		value_output(&item, inner.to.oid, &utc);
		array_append(&out, item.v.type != DQ_NULL ? item.v.u.s.data : NULL);
	}
	array_finish(&out, v);
	array_items_done(&a);
	value_done(&item);
	return rc;
}

static bool begins_with_ascii(const char *s)
{
	return (unsigned char)s[0] < 0x80 && !(s[0] == '\\' && strspn(s + 1, "01234567") == 3);
}

static bool is_temporal(uint32_t oid)
{
	return oid == OID_DATE || oid == OID_TIME || oid == OID_INTERVAL || sqltype_is_timestamp(oid);
}

static bool is_numeric(uint32_t oid)
{
	return type_is_number(oid) || oid == OID_BOOL;
}

int value_cast(struct value *v, uint32_t from, const struct cast *c, struct sqlerr *e)
{
	uint32_t to = c->to.oid;
	int rc = ERR_OK;

	if (v->v.type == DQ_NULL)
		return ERR_OK;
	if (from == OID_NUMERIC && to == from && put_at_scale(v, c->to))
		return ERR_OK;
	if (is_numeric(from) && is_numeric(to))
		return convert_number(v, from, to, e) != ERR_OK ? ERR_SQL : apply_modifier(v, c, e);
	if (array_element(to) != 0)
		return convert_array(v, from, c, e);
	if (to == OID_CHAR && (from == OID_UNKNOWN || sqltype_is_string(from)) && !begins_with_ascii(value_text(v)))
		return sqlerr_set(e, "0A000", "the type \"char\" supports only ASCII characters, without escapes");
	if (from == OID_INET && to != from)
		convert_inet(v, to);
	if (sqltype_is_string(to) && from == OID_UNKNOWN)
		rc = input_read(v, to, &c->zone, e);
	if (sqltype_is_string(to))
		convert_to_string(v, from, c);
	else if (is_temporal(from) && is_temporal(to))
		rc = convert_time(v, from, c, e);
	else if (from == OID_JSONB && is_numeric(to))
		rc = convert_json_scalar(v, to, e);
	else if (from != OID_BYTEA || to != from)
		rc = input_read(v, to, &c->zone, e);
	return rc == ERR_OK ? apply_modifier(v, c, e) : rc;
}
