#include "store/frontend/value/value.h"

#include "core/base/try.h"
#include "store/frontend/pg/types_array.h"
#include "store/frontend/value/array_text.h"
#include "store/frontend/value/datetime.h"
#include "store/frontend/value/decimal.h"
#include "store/frontend/value/input.h"
#include "store/frontend/value/interval.h"
#include "store/frontend/value/json_text.h"
#include "store/frontend/value/network.h"
#include "store/frontend/pg/digits.h"
#include "store/frontend/value/float_text.h"
#include "core/base/mem_count.h"
#include "store/shim/budget.h"

#include <errno.h>
#include <float.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

static const struct zone utc;

void value_set_null(struct value *v)
{
	v->v.type = DQ_NULL;
}

void value_set_int(struct value *v, int64_t i)
{
	v->v = (struct dq_value){.type = DQ_INTEGER, .u.i = i};
}

void value_set_float(struct value *v, double f)
{
	v->v = (struct dq_value){.type = DQ_FLOAT, .u.f = f};
}

void value_take_text(struct value *v, struct buf *text)
{
	if (text->data == NULL)
		buf_puts(text, "");
	value_done(v);
	v->bytes = *text;
	v->v = (struct dq_value){.type = DQ_TEXT, .u.s = {text->data, text->len}};
	*text = (struct buf){0};
}

void value_set_text(struct value *v, const char *s, size_t len)
{
	struct buf text = {0};

	if (len > 0 && len < v->bytes.cap) { /* s may be a part of the old text */
		memmove(v->bytes.data, s, len);
		v->bytes.data[len] = '\0';
		v->bytes.len = len;
		v->v = (struct dq_value){.type = DQ_TEXT, .u.s = {v->bytes.data, len}};
		return;
	}
	buf_add(&text, len > 0 ? s : "", len);
	value_take_text(v, &text);
}

const char *value_text(struct value *v)
{
	struct buf text = {0};

	if (v->v.type == DQ_TEXT || v->v.type == DQ_NULL)
		return v->v.type == DQ_TEXT ? v->v.u.s.data : "";
	if (v->v.type == DQ_BLOB)
		buf_add(&text, v->v.u.s.data, v->v.u.s.len);
	else if (v->v.type == DQ_FLOAT)
		float_text_put(&text, v->v.u.f, false);
	else
		digits_put(&text, v->v.u.i, 1);
	value_take_text(v, &text);
	return v->v.u.s.data;
}

/* --- columns --- */

/* A double keeps any 15 decimal digits, and orders them as the decimals are ordered. */
int value_store(struct value *v, uint32_t oid, struct sqlerr *e)
{
	const char *s, *at;
	int digits = 0, significant = 0;
	long long whole;
	char *end;
	double f;

	if (oid != OID_NUMERIC || v->v.type != DQ_TEXT)
		return ERR_OK;
	s = v->v.u.s.data;
	errno = 0;
	whole = strtoll(s, &end, 10);
	if (errno == 0 && end[strspn(end, ".0")] == '\0') {
		value_set_int(v, whole);
		return ERR_OK;
	}
	for (at = s + strspn(s, "-0."); *at != '\0'; at++) {
		digits += *at != '.';
		significant = *at != '.' && *at != '0' ? digits : significant;
	}
	f = strtod(s, NULL);
	if (significant > DBL_DIG || !isnormal(f)) {
		sqlerr_set(e, "0A000", "the numeric value %.40s cannot be stored exactly", s);
		sqlerr_hint(e,
		            "A numeric column holds %d significant digits, or a 64-bit integer. Round the value, or use text.",
		            DBL_DIG);
		return ERR_SQL;
	}
	value_set_float(v, f);
	return ERR_OK;
}

bool value_has_canonical_form(uint32_t oid)
{
	return oid == OID_BOOL || oid == OID_DATE || oid == OID_TIME || sqltype_is_timestamp(oid) || oid == OID_UUID ||
	       oid == OID_JSONB || oid == OID_BYTEA;
}

bool value_loses_information(const char *text, uint32_t oid)
{
	const char *time = strchr(text, ':'), *fraction = time != NULL ? strchr(time, '.') : NULL;
	const char *offset = time != NULL ? strpbrk(time, "+-") : NULL;

	if (time == NULL || !(oid == OID_DATE || oid == OID_TIME || sqltype_is_timestamp(oid)))
		return false;
	if (oid == OID_DATE)
		return time - text < 2 || time[-2] != '0' || time[-1] != '0' || strpbrk(time, "123456789") != NULL;
	if (fraction != NULL && strspn(fraction + 1, "0123456789") > 6 &&
	    strspn(fraction + 7, "0") < strspn(fraction + 7, "0123456789"))
		return true;
	return oid != OID_TIMESTAMPTZ && offset != NULL && strpbrk(offset, "123456789") != NULL;
}

bool value_normalize(struct value *v, uint32_t oid)
{
	struct value copy = {0};
	struct sqlerr ignored;

	if (v->v.type != DQ_TEXT || !value_has_canonical_form(oid))
		return false;
	value_set_text(&copy, v->v.u.s.data, v->v.u.s.len);
	if (value_loses_information(copy.v.u.s.data, oid) || input_read(&copy, oid, &utc, &ignored) != ERR_OK ||
	    value_compare(OID_TEXT, &copy.v, &v->v) == 0) {
		value_done(&copy);
		return false;
	}
	value_done(v);
	*v = copy;
	return true;
}

/* --- output --- */

static void put_bytea(struct buf *out, const struct dq_value *v)
{
	buf_puts(out, "\\x");
	buf_add_hex(out, v->u.s.data, v->u.s.len);
}

static void output_zoned_array(struct value *v, uint32_t element, const struct zone *zone)
{
	struct array_items a;
	struct value item = {0};
	struct sqlerr ignored;
	struct buf out = {0};
	size_t i;

	if (array_split(value_text(v), &a, &ignored) == ERR_OK) {
		for (i = 0; i < a.count && !budget_is_spent(); i++) {
			if (a.items[i] != NULL) {
				value_set_text(&item, a.items[i], strlen(a.items[i]));
				value_output(&item, element, zone);
			}
			array_append(&out, a.items[i] != NULL ? item.v.u.s.data : NULL);
		}
		array_finish(&out, v);
	}
	array_items_done(&a);
	value_done(&item);
}

void value_output(struct value *v, uint32_t oid, const struct zone *zone)
{
	struct buf out = {0};
	struct interval interval;
	struct sqlerr ignored;
	int64_t us;

	if (v->v.type == DQ_NULL)
		return;
	if (v->v.type == DQ_INTEGER && sqltype_is_float(oid)) /* RETURNING shows a whole real as it is stored */
		value_set_float(v, (double)v->v.u.i);
	if (v->v.type == DQ_BLOB || (oid == OID_BYTEA && v->v.type == DQ_TEXT))
		put_bytea(&out, &v->v);
	else if (oid == OID_BOOL && v->v.type == DQ_INTEGER && type_holds(oid, v->v.u.i))
		buf_puts(&out, v->v.u.i != 0 ? "t" : "f");
	else if (oid == OID_FLOAT4 && v->v.type == DQ_FLOAT && (float)v->v.u.f == v->v.u.f)
		float_text_put(&out, v->v.u.f, true);
	else if (oid == OID_TIMESTAMPTZ && datetime_get(oid, &v->v, &us, &ignored) == ERR_OK)
		datetime_put_zoned(&out, us, zone, false);
	else if (oid == OID_INTERVAL && zone->has_iso_intervals && interval_parse(value_text(v), &interval, &ignored) == ERR_OK)
		interval_put_iso(&out, &interval);
	else if (array_element(oid) == OID_TIMESTAMPTZ || array_element(oid) == OID_INTERVAL)
		output_zoned_array(v, array_element(oid), zone);
	if (out.len > 0)
		value_take_text(v, &out);
	(void)value_text(v);
}

/* --- order --- */

static int compare_bytes(const char *a, size_t a_len, const char *b, size_t b_len)
{
	int order = a_len > 0 && b_len > 0 ? memcmp(a, b, a_len < b_len ? a_len : b_len) : 0;

	return order != 0 ? order : (a_len > b_len) - (a_len < b_len);
}

static size_t unpadded_len(const struct dq_value *v)
{
	size_t len = v->u.s.len;

	while (len > 0 && v->u.s.data[len - 1] == ' ')
		len--;
	return len;
}

static int put_canonical_json(const char *text, struct buf *out)
{
	struct json_span document;
	struct sqlerr ignored;

	TRY(json_text_check(text, &document, &ignored));
	return json_text_canonical(document, true, out, &ignored);
}

/* A text that equal documents share. */
static void put_json_key(struct json_span given, struct buf *out)
{
	AUTO(buf_done) struct buf text = {};

	buf_add(&text, given.at, given.len); /* a collation's texts are not terminated */
	if (put_canonical_json(text.data, out) != ERR_OK)
		buf_puts(out, text.data);
}

static int compare_documents(const struct dq_value *a, const struct dq_value *b)
{
	const struct dq_value *documents[] = {a, b};
	struct buf keys[2] = {};
	struct json_span spans[2];
	int order;

	if (a->u.s.len == b->u.s.len && compare_bytes(a->u.s.data, a->u.s.len, b->u.s.data, b->u.s.len) == 0)
		return 0;
	for (int i = 0; i < 2; i++) {
		spans[i] = (struct json_span){documents[i]->u.s.data, documents[i]->u.s.len};
		if (!json_text_is_canonical(spans[i], &keys[i]))
			put_json_key(spans[i], &keys[i]);
		if (keys[i].data != nullptr)
			spans[i] = (struct json_span){keys[i].data, keys[i].len};
	}
	order = compare_bytes(spans[0].at, spans[0].len, spans[1].at, spans[1].len);
	for (int i = 0; i < 2; i++)
		if (keys[i].data != nullptr)
			buf_done(&keys[i]);
	return order;
}

/* A collation's texts are not terminated. */
static bool read_interval(const struct dq_value *v, struct interval *ret)
{
	char short_text[96], *text = v->u.s.len < sizeof(short_text) ? short_text : mem_alloc(v->u.s.len + 1);
	struct sqlerr ignored;
	bool is_valid;

	*(char *)mempcpy(text, v->u.s.data, v->u.s.len) = '\0';
	is_valid = interval_parse(text, ret, &ignored) == ERR_OK;
	if (text != short_text)
		mem_free(text);
	return is_valid;
}

static int compare_intervals(const struct dq_value *a, const struct dq_value *b)
{
	struct interval i, j;

	if (read_interval(a, &i) && read_interval(b, &j))
		return interval_compare(&i, &j);
	return compare_bytes(a->u.s.data, strnlen(a->u.s.data, a->u.s.len), b->u.s.data, strnlen(b->u.s.data, b->u.s.len));
}

int value_compare(uint32_t oid, const struct dq_value *a, const struct dq_value *b)
{
	struct network x, y;

	if (a->type != b->type)
		return a->type < b->type ? -1 : 1;
	if (a->type == DQ_FLOAT)
		return (a->u.f > b->u.f) - (a->u.f < b->u.f);
	if (!dq_has_bytes(a))
		return (a->u.i > b->u.i) - (a->u.i < b->u.i);
	if (oid == OID_NUMERIC)
		return decimal_compare(a->u.s.data, a->u.s.len, b->u.s.data, b->u.s.len);
	if (sqltype_is_ip(oid) && network_parse(oid, a->u.s.data, a->u.s.len, &x) &&
	    network_parse(oid, b->u.s.data, b->u.s.len, &y))
		return network_compare(&x, &y);
	if (oid == OID_BPCHAR)
		return compare_bytes(a->u.s.data, unpadded_len(a), b->u.s.data, unpadded_len(b));
	if (oid == OID_INTERVAL)
		return compare_intervals(a, b);
	if (oid == OID_JSONB)
		return compare_documents(a, b);
	return compare_bytes(a->u.s.data, a->u.s.len, b->u.s.data, b->u.s.len);
}
