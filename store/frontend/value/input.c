#include "store/frontend/value/input.h"

#include "store/frontend/value/array_text.h"
#include "store/frontend/value/datetime.h"
#include "store/frontend/value/decimal.h"
#include "store/frontend/value/interval.h"
#include "store/frontend/value/json_text.h"
#include "store/frontend/value/network.h"
#include "store/shim/budget.h"

#include <errno.h>
#include <math.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define BLANKS " \t\r\n\v\f"

static int invalid(uint32_t oid, const char *s, struct sqlerr *e)
{
	return sqlerr_set(e, "22P02", "invalid input syntax for type %s: \"%.*s\"", sqltype_title(oid),
	                  (int)str_border(s, strnlen(s, 64)), s);
}

static int out_of_range(uint32_t oid, const char *s, struct sqlerr *e)
{
	return sqlerr_set(e, "22003", "value \"%.64s\" is out of range for type %s", s, sqltype_title(oid));
}

static bool is_blank(const char *s)
{
	return s[strspn(s, BLANKS)] == '\0';
}

/* Any unambiguous prefix of these words. */
static int read_bool(struct value *v, const char *text, struct sqlerr *e)
{
	static const char *const words[] = {"false", "true", "no", "yes", "off", "on", "0", "1"};
	const char *s = text + strspn(text, BLANKS);
	size_t len = strcspn(s, BLANKS), i;

	for (i = 0; is_blank(s + len) && i < countof(words); i++) {
		if (len > (words[i][0] == 'o') && strncasecmp(s, words[i], len) == 0) {
			value_set_int(v, i % 2);
			return ERR_OK;
		}
	}
	return invalid(OID_BOOL, text, e);
}

static int read_integer(struct value *v, uint32_t oid, const char *s, struct sqlerr *e)
{
	long long i;
	char *end;

	errno = 0;
	i = strtoll(s, &end, 10);
	if (end == s || !is_blank(end))
		return invalid(oid, s, e);
	if (errno == ERANGE || !type_holds(oid, i))
		return out_of_range(oid, s, e);
	value_set_int(v, i);
	return ERR_OK;
}

static int read_float(struct value *v, uint32_t oid, const char *s, struct sqlerr *e)
{
	char *end;
	double f;

	errno = 0;
	f = oid == OID_FLOAT4 ? strtof(s, &end) : strtod(s, &end);
	if (end == s || !is_blank(end))
		return invalid(oid, s, e);
	if (errno == ERANGE && (f == 0 || isinf(f)))
		return out_of_range(oid, s, e);
	if (isnan(f))
		return sqlerr_set(e, "0A000", "NaN is not supported");
	value_set_float(v, f);
	return ERR_OK;
}

/* A dash may follow any group of four digits, and braces may surround the whole. */
static int read_uuid(struct value *v, const char *text, struct sqlerr *e)
{
	const char *s = text + (text[0] == '{');
	char canonical[36];
	size_t len = 0;
	int i;

	for (i = 0; i < 32; i++) {
		if (type_hex_value(*s) < 0)
			return invalid(OID_UUID, text, e);
		if (i == 8 || i == 12 || i == 16 || i == 20)
			canonical[len++] = '-';
		canonical[len++] = (char)(*s++ | 0x20);
		s += i % 4 == 3 && i < 31 && *s == '-';
	}
	if (strcmp(s, text[0] == '{' ? "}" : "") != 0)
		return invalid(OID_UUID, text, e);
	value_set_text(v, canonical, len);
	return ERR_OK;
}

static bool decode_hex(const char *s, struct buf *out)
{
	size_t len = out->len;

	buf_add(out, s, strlen(s) / 2); /* room for the bytes */
	for (; *s != '\0'; s++) {
		int high = type_hex_value(s[0]), low = type_hex_value(s[1]);

		if (high >= 0 && low >= 0) {
			out->data[len++] = (char)(high << 4 | low);
			s++;
		} else if (strchr(" \t\r\n", *s) == NULL) {
			return false;
		}
	}
	out->len = len;
	out->data[len] = '\0';
	return true;
}

static bool decode_escapes(const char *s, struct buf *out)
{
	for (; *s != '\0'; s++) {
		char byte = *s;

		if (*s == '\\' && s[1] >= '0' && s[1] <= '3' && strspn(s + 2, "01234567") >= 2) {
			byte = (char)((s[1] - '0') << 6 | (s[2] - '0') << 3 | (s[3] - '0'));
			s += 3;
		} else if (*s == '\\' && *++s != '\\') {
			return false;
		}
		buf_add(out, &byte, 1);
	}
	return true;
}

/* The types whose canonical form is built in a buffer. */
static int read_into(struct buf *out, uint32_t oid, const char *s, struct sqlerr *e)
{
	struct json_span document;
	struct network n;

	if (sqltype_is_network(oid)) {
		if (!network_parse(oid, s, strlen(s), &n))
			return invalid(oid, s, e);
		network_put(out, oid, &n);
		return ERR_OK;
	}
	if (oid == OID_NUMERIC)
		return decimal_parse(s, out, e);
	if (oid == OID_BYTEA)
		return (strncmp(s, "\\x", 2) == 0 ? decode_hex(s + 2, out) : decode_escapes(s, out)) ? ERR_OK
		                                                                                     : invalid(oid, s, e);
	return json_text_check(s, &document, e) != ERR_OK ? ERR_SQL : json_text_canonical(document, false, out, e);
}

int input_read(struct value *v, uint32_t oid, const struct zone *zone, struct sqlerr *e)
{
	const char *s = value_text(v);
	struct json_span document;
	struct interval interval;
	struct buf out = {0};
	int64_t us;

	if (strlen(s) != v->v.u.s.len)
		return sqlerr_set(e, "22021", "invalid byte sequence for encoding \"UTF8\": 0x00");
	if (oid == OID_NUMERIC && decimal_is_canonical(s, v->v.u.s.len))
		return ERR_OK;
	if (oid == OID_JSONB && json_text_is_canonical((struct json_span){s, v->v.u.s.len}, nullptr))
		return ERR_OK;
	if (oid == OID_BOOL)
		return read_bool(v, s, e);
	if (sqltype_is_integer(oid))
		return read_integer(v, oid, s, e);
	if (sqltype_is_float(oid))
		return read_float(v, oid, s, e);
	if (oid == OID_UUID)
		return read_uuid(v, s, e);
	if (oid == OID_DATE || oid == OID_TIME || sqltype_is_timestamp(oid))
		return datetime_parse(oid, s, zone, &us, e) != ERR_OK ? ERR_SQL : datetime_set(v, oid, us, e);
	if (oid == OID_INTERVAL)
		return interval_parse(s, &interval, e) != ERR_OK ? ERR_SQL : interval_set(v, &interval, e);
	if (oid == OID_JSON)
		return json_text_check(s, &document, e);
	if (oid != OID_NUMERIC && oid != OID_BYTEA && oid != OID_JSONB && !sqltype_is_network(oid))
		return ERR_OK;
	if (read_into(&out, oid, s, e) != ERR_OK) {
		buf_done(&out);
		return ERR_SQL;
	}
	value_take_text(v, &out);
	v->v.type = oid == OID_BYTEA ? DQ_BLOB : DQ_TEXT;
	return ERR_OK;
}

static int check_label(const json_t *type, const char *s, struct sqlerr *e)
{
	if (s == NULL || enum_position(type, s) >= 0)
		return ERR_OK;
	return sqlerr_set(e, "22P02", "invalid input value for enum %s: \"%.*s\"", enum_name(type),
	                  (int)str_border(s, strnlen(s, 64)), s);
}

int input_check_enum(struct value *v, uint32_t oid, const json_t *type, struct sqlerr *e)
{
	struct array_items a;
	int rc;

	if (v->v.type == DQ_NULL)
		return ERR_OK;
	if (enum_is(oid))
		return check_label(type, value_text(v), e);
	rc = array_split(value_text(v), &a, e);
	for (size_t i = 0; rc == ERR_OK && i < a.count && !budget_is_spent(); i++)
		rc = check_label(type, a.items[i], e);
	array_items_done(&a);
	return rc;
}
