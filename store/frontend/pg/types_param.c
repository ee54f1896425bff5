/* Parameters: what a client sends, by its type and format, as values for dqlite. */
#include "store/frontend/pg/types.h"

#include "store/frontend/pg/types_numeric.h"
#include "store/frontend/pg/types_time.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static void set_int(struct dq_value *v, int64_t i)
{
	v->type = DQ_INTEGER;
	v->u.i = i;
}

static void set_float(struct dq_value *v, double f)
{
	v->type = DQ_FLOAT;
	v->u.f = f;
}

static void set_bytes(struct dq_value *v, enum dq_type type, const char *data, size_t len)
{
	v->type = type;
	v->u.s.data = data;
	v->u.s.len = len;
}

static int decode_hex(const char *data, size_t len, struct buf *scratch, struct dq_value *ret, struct sqlerr *e)
{
	size_t i;

	for (i = 2; i + 1 < len; i += 2) {
		int high = type_hex_value(data[i]), low = type_hex_value(data[i + 1]);
		char byte;

		if (high < 0 || low < 0)
			break;
		byte = (char)(high << 4 | low);
		buf_add(scratch, &byte, 1);
	}
	if (i != len)
		return sqlerr_set(e, "22P02", "invalid hexadecimal digit in bytea parameter");
	set_bytes(ret, DQ_BLOB, scratch->data != NULL ? scratch->data : "", scratch->len);
	return ERR_OK;
}

static int decode_bool(const char *s, struct dq_value *ret, struct sqlerr *e)
{
	static const char *const words[][6] = {{"f", "false", "0", "off", "no", "n"}, {"t", "true", "1", "on", "yes", "y"}};
	size_t i;
	int is_true;

	for (is_true = 0; is_true < 2; is_true++)
		for (i = 0; i < sizeof(words[0]) / sizeof(words[0][0]); i++)
			if (strcasecmp(s, words[is_true][i]) == 0) {
				set_int(ret, is_true);
				return ERR_OK;
			}
	return sqlerr_set(e, "22P02", "invalid input syntax for type boolean: \"%.64s\"", s);
}

static int decode_integer(uint32_t oid, const char *s, struct dq_value *ret, struct sqlerr *e)
{
	char *end;
	long long i;

	errno = 0;
	i = strtoll(s, &end, 10);
	if (s[0] == '\0' || *end != '\0')
		return sqlerr_set(e, "22P02", "invalid input syntax for numeric parameter: \"%.64s\"", s);
	if (errno == ERANGE || !type_holds(oid, i))
		return sqlerr_set(e, "22003", "parameter value \"%.64s\" is out of range for its type", s);
	set_int(ret, i);
	return ERR_OK;
}

/* SQLite would store NULL for it without a word. */
static int refuse_nan(struct sqlerr *e)
{
	sqlerr_set(e, "22023", "NaN is not supported");
	sqlerr_hint(e, "Send NULL.");
	return ERR_SQL;
}

static int decode_real(uint32_t oid, const char *s, struct dq_value *ret, struct sqlerr *e)
{
	bool is_plain = s[0] != '\0' && strspn(s, "+-0123456789") == strlen(s);
	char *end;
	double f = strtod(s, &end);

	if (s[0] == '\0' || *end != '\0' || strpbrk(s, "xX(") != NULL)
		return sqlerr_set(e, "22P02", "invalid input syntax for numeric parameter: \"%.64s\"", s);
	if (isnan(f))
		return refuse_nan(e);
	errno = 0;
	if (oid == OID_NUMERIC && is_plain && (strtoll(s, NULL, 10) != 0 || f == 0) && errno == 0)
		return decode_integer(oid, s, ret, e);
	/* A number too long for a double keeps its digits: SQLite's affinity decides. */
	if (oid == OID_NUMERIC && strspn(s, "-0123456789.") == strlen(s) && strlen(s) > 16) {
		set_bytes(ret, DQ_TEXT, s, strlen(s));
		return ERR_OK;
	}
	if (oid == OID_NUMERIC && is_plain)
		return decode_integer(oid, s, ret, e);
	if (isinf(f) && strpbrk(s, "0123456789") != NULL)
		return sqlerr_set(e, "22003", "parameter value \"%.64s\" is out of range for its type", s);
	set_float(ret, f);
	return ERR_OK;
}

/* Numbers and bools; s[len] is terminated. */
static int decode_text_number(uint32_t oid, const char *s, size_t len, struct dq_value *ret, struct sqlerr *e)
{
	if (strlen(s) != len)
		return sqlerr_set(e, "22021", "text parameter contains a zero byte: send it as bytea");
	if (oid == OID_BOOL)
		return decode_bool(s, ret, e);
	if (oid == OID_FLOAT4 || oid == OID_FLOAT8 || oid == OID_NUMERIC)
		return decode_real(oid, s, ret, e);
	return decode_integer(oid, s, ret, e);
}

static void decode_uuid(const char *data, struct buf *scratch, struct dq_value *ret)
{
	int i;

	for (i = 0; i < 16; i++)
		buf_printf(scratch, "%s%02x", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "", (unsigned char)data[i]);
	set_bytes(ret, DQ_TEXT, scratch->data, scratch->len);
}

/* Always with its dashes: 32 digits alone could be a number, and a column declared UUID would make one of them. */
static int decode_uuid_text(const char *data, size_t len, struct buf *scratch, struct dq_value *ret, struct sqlerr *e)
{
	char bytes[16];

	if (!type_read_uuid(data, len, bytes))
		return sqlerr_set(e, "22P02", "invalid input syntax for type uuid");
	decode_uuid(bytes, scratch, ret);
	return ERR_OK;
}

static int decode_text(uint32_t oid, const char *data, size_t len, struct buf *scratch, struct dq_value *ret, struct sqlerr *e)
{
	switch (oid) {
	case OID_BYTEA:
		if (len >= 2 && data[0] == '\\' && data[1] == 'x')
			return decode_hex(data, len, scratch, ret, e);
		set_bytes(ret, DQ_BLOB, data, len);
		return ERR_OK;
	case OID_UUID:
		return decode_uuid_text(data, len, scratch, ret, e);
	case OID_BOOL:
	case OID_INT2:
	case OID_INT4:
	case OID_INT8:
	case OID_OID:
	case OID_FLOAT4:
	case OID_FLOAT8:
	case OID_NUMERIC:
		buf_add(scratch, data, len);
		return decode_text_number(oid, scratch->data, scratch->len, ret, e);
	case OID_DATE:
	case OID_TIMESTAMP:
		set_bytes(ret, DQ_TEXT, data, time_kept_len(oid, data, len));
		return ERR_OK;
	default:
		set_bytes(ret, DQ_TEXT, data, len);
		return ERR_OK;
	}
}

static uint64_t read_be(const char *data, size_t len)
{
	uint64_t v = 0;
	size_t i;

	for (i = 0; i < len; i++)
		v = v << 8 | (unsigned char)data[i];
	return v;
}

static int decode_float(const char *data, size_t len, struct dq_value *ret, struct sqlerr *e)
{
	uint64_t bits = read_be(data, len);
	uint32_t bits32 = (uint32_t)bits;
	double f;
	float f32;

	memcpy(&f, &bits, sizeof(f));
	memcpy(&f32, &bits32, sizeof(f32));
	set_float(ret, len == 4 ? (double)f32 : f);
	return isnan(ret->u.f) ? refuse_nan(e) : ERR_OK;
}

/* The number becomes what its text would: SQLite's affinity has the last word. */
static int decode_numeric(const char *data, size_t len, struct buf *scratch, struct dq_value *ret, struct sqlerr *e)
{
	if (!numeric_put_text(scratch, data, len))
		return sqlerr_set(e, "22P03", "malformed binary numeric parameter");
	return decode_real(OID_NUMERIC, scratch->data, ret, e);
}

static int decode_time(uint32_t oid, const char *data, size_t len, struct buf *scratch, struct dq_value *ret, struct sqlerr *e)
{
	int64_t raw = len == 4 ? (int32_t)read_be(data, len) : (int64_t)read_be(data, len);

	if (!time_put_text(scratch, oid, raw)) {
		sqlerr_set(e, "22008", "date or time parameter is out of range");
		sqlerr_hint(e, "The supported years are -4713 to 9999.");
		return ERR_SQL;
	}
	set_bytes(ret, DQ_TEXT, scratch->data, scratch->len);
	return ERR_OK;
}

/* As PostgreSQL writes one: SQLite knows no intervals, but clients read this text. */
static void decode_interval(const char *data, struct buf *scratch, struct dq_value *ret)
{
	int64_t us = (int64_t)read_be(data, 8);
	uint64_t left = us < 0 ? -(uint64_t)us : (uint64_t)us;

	buf_printf(scratch, "%d mons %d days %s%02" PRIu64 ":%02d:%02d.%06d", (int32_t)read_be(data + 12, 4),
	           (int32_t)read_be(data + 8, 4), us < 0 ? "-" : "", left / 3600000000, (int)(left / 60000000 % 60),
	           (int)(left / 1000000 % 60), (int)(left % 1000000));
	set_bytes(ret, DQ_TEXT, scratch->data, scratch->len);
}

static int decode_jsonb(const char *data, size_t len, struct dq_value *ret, struct sqlerr *e)
{
	if (len < 1 || data[0] != 1)
		return sqlerr_set(e, "22P03", "unsupported version of binary jsonb parameter");
	set_bytes(ret, DQ_TEXT, data + 1, len - 1);
	return ERR_OK;
}

/* Types of a fixed length have it; the texts and numeric have any. */
static bool has_its_size(uint32_t oid, size_t len)
{
	int16_t size = oid == OID_CHAR || oid == OID_NAME ? -1 : type_size(oid);

	return size < 0 || len == (size_t)size;
}

static int decode_binary(uint32_t oid, const char *data, size_t len, struct buf *scratch, struct dq_value *ret,
                         struct sqlerr *e)
{
	uint64_t raw;

	if (!has_its_size(oid, len))
		return sqlerr_set(e, "22P03", "binary parameter of type %" PRIu32 " has %zu bytes instead of %d", oid, len,
		                  type_size(oid));
	switch (oid) {
	case OID_FLOAT4:
	case OID_FLOAT8:
		return decode_float(data, len, ret, e);
	case OID_NUMERIC:
		return decode_numeric(data, len, scratch, ret, e);
	case OID_DATE:
	case OID_TIME:
	case OID_TIMESTAMP:
	case OID_TIMESTAMPTZ:
		return decode_time(oid, data, len, scratch, ret, e);
	case OID_INTERVAL:
		decode_interval(data, scratch, ret);
		return ERR_OK;
	case OID_JSONB:
		return decode_jsonb(data, len, ret, e);
	case OID_UUID:
		decode_uuid(data, scratch, ret);
		return ERR_OK;
	case OID_BYTEA:
		set_bytes(ret, DQ_BLOB, data, len);
		return ERR_OK;
	case OID_BOOL:
	case OID_INT2:
	case OID_INT4:
	case OID_INT8:
	case OID_OID:
		raw = read_be(data, len);
		set_int(ret, oid == OID_BOOL   ? raw != 0
		             : oid == OID_INT2 ? (int16_t)raw
		             : oid == OID_INT4 ? (int32_t)raw
		                               : (int64_t)raw);
		return ERR_OK;
	case 0:
	case OID_TEXT:
	case OID_VARCHAR:
	case OID_BPCHAR:
	case OID_CHAR:
	case OID_NAME:
	case OID_UNKNOWN:
	case OID_JSON:
		set_bytes(ret, DQ_TEXT, data, len);
		return ERR_OK;
	default:
		return sqlerr_set(e, "0A000",
		                  "parameters of type %" PRIu32 " are not supported in binary format: send them as text", oid);
	}
}

static int check_text(const struct dq_value *v, struct sqlerr *e)
{
	if (v->type == DQ_TEXT && memchr(v->u.s.data, '\0', v->u.s.len) != NULL)
		return sqlerr_set(e, "22021", "text parameter contains a zero byte: send it as bytea");
	return ERR_OK;
}

int type_decode_param(uint32_t oid, int format, const char *data, size_t len, struct buf *scratch, struct dq_value *ret,
                      struct sqlerr *e)
{
	int rc;

	if (data == NULL) {
		memset(ret, 0, sizeof(*ret));
		ret->type = DQ_NULL;
		return ERR_OK;
	}
	rc = format == 0 ? decode_text(oid, data, len, scratch, ret, e) : decode_binary(oid, data, len, scratch, ret, e);
	return rc == ERR_OK ? check_text(ret, e) : rc;
}

int type_decode_inferred(uint32_t oid, const char *data, size_t len, struct buf *scratch, struct dq_value *ret,
                         struct sqlerr *e)
{
	struct sqlerr ignored = SQLERR_INIT;
	uint32_t as = type_is_number(oid) ? OID_NUMERIC : oid;
	bool is_plain = oid == OID_BYTEA && (len < 2 || memcmp(data, "\\x", 2) != 0);

	if (!is_plain && type_decode_param(as, 0, data, len, scratch, ret, &ignored) == ERR_OK)
		return ERR_OK;
	set_bytes(ret, DQ_TEXT, data, len);
	return check_text(ret, e);
}
