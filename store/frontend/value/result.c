#include "store/frontend/value/result.h"

#include "store/frontend/pg/messages.h"
#include "store/frontend/pg/types_numeric.h"
#include "store/frontend/value/datetime.h"
#include "store/frontend/pg/digits.h"
#include "store/frontend/value/network.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void type_put_real(struct buf *out, double f)
{
	char text[64];
	int digits = 15;

	if (isnan(f) || isinf(f)) {
		buf_puts(out, isnan(f) ? "NaN" : f > 0 ? "Infinity" : "-Infinity");
		return;
	}
	do
		snprintf(text, sizeof(text), "%.*g", digits, f);
	while (strtod(text, NULL) != f && ++digits <= 17);
	buf_puts(out, text);
	if (strpbrk(text, ".e") == NULL)
		buf_puts(out, ".0");
}

static void put_bytes(struct buf *out, const char *data, size_t len)
{
	msg_put_i32(out, (int32_t)len);
	buf_add(out, data, len);
}

static bool is_integer(const struct dq_value *v)
{
	return v->type == DQ_INTEGER || v->type == DQ_BOOLEAN || v->type == DQ_UNIXTIME;
}

static bool is_text(const struct dq_value *v)
{
	return v->type == DQ_TEXT || v->type == DQ_ISO8601;
}

static void add_number(struct buf *out, const struct dq_value *v)
{
	if (v->type == DQ_FLOAT)
		type_put_real(out, v->u.f);
	else
		digits_put(out, v->u.i, 1);
}

/* Its length word is filled in when the digits stand behind it; they are fewer than 256. */
static void put_number(struct buf *out, const struct dq_value *v)
{
	size_t at = out->len;

	msg_put_i32(out, 0);
	add_number(out, v);
	out->data[at + 3] = (char)(out->len - at - 4);
}

/* --- text format: everything can be sent, and what is not of the type goes as it is stored --- */

/* A time without a zone is one in UTC for SQLite (CURRENT_TIMESTAMP makes such). A client would take it for its local time. */
static bool needs_zone(uint32_t oid, const struct dq_value *v)
{
	struct moment m;

	return oid == OID_TIMESTAMPTZ && is_text(v) && moment_of_value(v, &m) && m.has_date && m.has_time && !m.has_zone;
}

static void encode_text(struct buf *out, uint32_t oid, const struct dq_value *v)
{
	if (v->type == DQ_BLOB) {
		msg_put_i32(out, (int32_t)(2 + 2 * v->u.s.len));
		buf_puts(out, "\\x");
		buf_add_hex(out, v->u.s.data, v->u.s.len);
	} else if (needs_zone(oid, v)) {
		msg_put_i32(out, (int32_t)v->u.s.len + 6);
		buf_add(out, v->u.s.data, v->u.s.len);
		buf_puts(out, "+00:00");
	} else if (is_text(v)) {
		put_bytes(out, v->u.s.data, v->u.s.len);
	} else if (oid == OID_BOOL && is_integer(v) && (v->u.i == 0 || v->u.i == 1)) {
		put_bytes(out, v->u.i != 0 ? "t" : "f", 1);
	} else {
		put_number(out, v);
	}
}

/* The letter takes the place of the length word's last byte, which moves to the front with the others. */
static void encode_tagged(struct buf *out, const struct dq_value *v)
{
	size_t at = out->len, end;

	buf_add(out, "", 1);
	encode_text(out, OID_TEXT, v);
	end = out->len;
	out->len = at;
	msg_put_i32(out, (int32_t)(end - at - 4));
	out->data[out->len] = v->type == DQ_BLOB ? 'b' : is_text(v) ? 't' : v->type == DQ_FLOAT ? 'r' : 'i';
	out->len = end;
}

/* --- binary format: false when the value is not of the type, and then nothing is appended --- */

static bool put_uuid(struct buf *out, const struct dq_value *v)
{
	char bytes[16];

	if (v->type == DQ_BLOB && v->u.s.len == sizeof(bytes))
		memcpy(bytes, v->u.s.data, sizeof(bytes));
	else if (!is_text(v) || !type_read_uuid(v->u.s.data, v->u.s.len, bytes))
		return false;
	put_bytes(out, bytes, sizeof(bytes));
	return true;
}

static bool put_network(struct buf *out, uint32_t oid, const struct dq_value *v)
{
	struct network n;

	if (!is_text(v) || !network_parse(oid, v->u.s.data, v->u.s.len, &n))
		return false;
	network_send(out, oid, &n);
	return true;
}

static bool put_integer(struct buf *out, uint32_t oid, const struct dq_value *v)
{
	char byte = (char)(v->u.i & 1);

	if (!is_integer(v) || !type_holds(oid, v->u.i))
		return false;
	if (oid == OID_BOOL) {
		put_bytes(out, &byte, 1);
		return true;
	}
	msg_put_i32(out, type_size(oid));
	if (oid == OID_INT8)
		msg_put_i64(out, v->u.i);
	else if (oid == OID_INT2)
		msg_put_i16(out, (int16_t)v->u.i);
	else
		msg_put_i32(out, (int32_t)(uint32_t)v->u.i);
	return true;
}

/* An integer that a double cannot hold is not sent as another one. */
static bool put_float(struct buf *out, uint32_t oid, const struct dq_value *v)
{
	bool is_exact = v->type == DQ_FLOAT || (is_integer(v) && v->u.i <= INT64_C(1) << 53 && v->u.i >= -(INT64_C(1) << 53));
	double f = v->type == DQ_FLOAT ? v->u.f : (double)v->u.i;
	float f32 = (float)f;
	uint64_t bits;
	uint32_t bits32;

	if (!is_exact)
		return false;
	msg_put_i32(out, type_size(oid));
	memcpy(&bits, &f, sizeof(bits));
	memcpy(&bits32, &f32, sizeof(bits32));
	if (oid == OID_FLOAT8)
		msg_put_i64(out, (int64_t)bits);
	else
		msg_put_i32(out, (int32_t)bits32);
	return true;
}

static bool put_numeric(struct buf *out, const struct dq_value *v)
{
	struct buf text = {0};
	bool is_number;

	if (v->type == DQ_BLOB)
		return false;
	if (is_text(v))
		return numeric_put_binary(out, v->u.s.data, v->u.s.len);
	add_number(&text, v);
	is_number = numeric_put_binary(out, text.data, text.len);
	buf_done(&text);
	return is_number;
}

static bool put_time(struct buf *out, uint32_t oid, const struct dq_value *v)
{
	struct moment m;
	int64_t us;

	if (!moment_of_value(v, &m) || (oid == OID_TIME ? !m.has_time : !m.has_date && m.infinity == 0))
		return false;
	if (oid == OID_DATE) {
		msg_put_i32(out, 4);
		msg_put_i32(out, m.infinity != 0 ? (m.infinity > 0 ? INT32_MAX : INT32_MIN) : (int32_t)m.days);
		return true;
	}
	us = oid == OID_TIME ? m.us : m.days * DAY_US + m.us;
	msg_put_i32(out, 8);
	msg_put_i64(out, m.infinity != 0 ? (m.infinity > 0 ? INT64_MAX : INT64_MIN) : us);
	return true;
}

static bool encode_binary(struct buf *out, uint32_t oid, const struct dq_value *v)
{
	switch (oid) {
	case OID_BOOL:
	case OID_INT2:
	case OID_INT4:
	case OID_INT8:
	case OID_OID:
		return put_integer(out, oid, v);
	case OID_FLOAT4:
	case OID_FLOAT8:
		return put_float(out, oid, v);
	case OID_NUMERIC:
		return put_numeric(out, v);
	case OID_DATE:
	case OID_TIME:
	case OID_TIMESTAMP:
	case OID_TIMESTAMPTZ:
		return put_time(out, oid, v);
	case OID_UUID:
		return put_uuid(out, v);
	case OID_INET:
	case OID_CIDR:
	case OID_MACADDR:
		return put_network(out, oid, v);
	case OID_BYTEA:
		if (!is_text(v) && v->type != DQ_BLOB)
			return false;
		put_bytes(out, v->u.s.data, v->u.s.len);
		return true;
	case OID_INTERVAL:
	case OID_JSONB: /* no column is said to be one */
		return false;
	default: /* the binary form of texts is their text */
		encode_text(out, oid, v);
		return true;
	}
}

int type_encode(struct buf *out, uint32_t oid, int format, const struct dq_value *v, const char *column, struct sqlerr *e)
{
	if (v->type == DQ_NULL) {
		msg_put_i32(out, -1);
		return ERR_OK;
	}
	if (format == FORMAT_TEXT) {
		encode_text(out, oid, v);
		return ERR_OK;
	}
	if (format == FORMAT_TAGGED) {
		encode_tagged(out, v);
		return ERR_OK;
	}
	if (encode_binary(out, oid, v))
		return ERR_OK;
	sqlerr_set(e, "22P02",
	           "column \"%s\" contains a value that cannot be sent in the binary format of its type (OID %" PRIu32 ")",
	           column, oid);
	sqlerr_hint(e, "Request text format, or store only values of the declared type, for example in a STRICT table.");
	return ERR_SQL;
}
