#include "store/frontend/pg/types.h"

#include <string.h>
#include <strings.h>

/* Parts of a declared type, upper case; the first that occurs decides (the order is SQLite's affinity rule, refined). */
static const struct {
	const char *part;
	uint32_t oid;
} decltype_parts[] = {
        {"INTERVAL", OID_TEXT},
        {"POINT", OID_TEXT},
        {"INT", OID_INT8},
        {"BOOL", OID_BOOL},
        {"TIMESTAMPTZ", OID_TIMESTAMPTZ},
        {"TIMESTAMP", OID_TIMESTAMP},
        {"DATETIME", OID_TIMESTAMP},
        {"DATE", OID_DATE},
        {"TIME", OID_TIME},
        {"JSON", OID_JSON},
        {"UUID", OID_UUID},
        {"CHAR", OID_TEXT},
        {"CLOB", OID_TEXT},
        {"TEXT", OID_TEXT},
        {"BLOB", OID_BYTEA},
        {"BYTEA", OID_BYTEA},
        {"REAL", OID_FLOAT8},
        {"FLOA", OID_FLOAT8},
        {"DOUB", OID_FLOAT8},
        {"NUMERIC", OID_NUMERIC},
        {"DECIMAL", OID_NUMERIC},
};

uint32_t type_oid_of_decltype(const char *decltype)
{
	size_t i;

	for (i = 0; decltype != NULL && i < sizeof(decltype_parts) / sizeof(decltype_parts[0]); i++)
		if (strcasestr(decltype, decltype_parts[i].part) != NULL)
			return decltype_parts[i].oid;
	return OID_TEXT;
}

static const struct {
	const char *name;
	uint32_t oid;
} cast_names[] = {
        {"bool", OID_BOOL},
        {"boolean", OID_BOOL},
        {"bytea", OID_BYTEA},
        {"char", OID_CHAR},
        {"onechar", OID_CHAR}, /* in the stored schema, where CHAR is character(1) */
        {"name", OID_NAME},
        {"int8", OID_INT8},
        {"bigint", OID_INT8},
        {"int2", OID_INT2},
        {"smallint", OID_INT2},
        {"int4", OID_INT4},
        {"int", OID_INT4},
        {"integer", OID_INT4},
        {"text", OID_TEXT},
        {"oid", OID_OID},
        {"json", OID_JSON},
        {"jsonb", OID_JSONB},
        {"float4", OID_FLOAT4},
        {"real", OID_FLOAT4},
        {"float8", OID_FLOAT8},
        {"double", OID_FLOAT8},
        {"float", OID_FLOAT8},
        {"unknown", OID_TEXT},
        {"bpchar", OID_BPCHAR},
        {"character", OID_BPCHAR},
        {"varchar", OID_VARCHAR},
        {"date", OID_DATE},
        {"time", OID_TIME},
        {"timestamp", OID_TIMESTAMP},
        {"timestamptz", OID_TIMESTAMPTZ},
        {"interval", OID_INTERVAL},
        {"numeric", OID_NUMERIC},
        {"decimal", OID_NUMERIC},
        {"uuid", OID_UUID},
        {"inet", OID_INET},
        {"cidr", OID_CIDR},
        {"macaddr", OID_MACADDR},
};

uint32_t type_oid_of_cast(const char *name)
{
	size_t i;

	for (i = 0; i < sizeof(cast_names) / sizeof(cast_names[0]); i++)
		if (strcasecmp(name, cast_names[i].name) == 0)
			return cast_names[i].oid;
	return 0;
}

bool type_has_binary(uint32_t oid)
{
	size_t i;

	for (i = 0; i < sizeof(cast_names) / sizeof(cast_names[0]); i++)
		if (cast_names[i].oid == oid)
			return oid != OID_JSONB && oid != OID_INTERVAL;
	return false;
}

bool type_cast_is_void(uint32_t oid)
{
	switch (oid) {
	case OID_TEXT:
	case OID_NAME:
	case OID_VARCHAR:
	case OID_BPCHAR:
	case OID_JSON:
	case OID_JSONB:
	case OID_UUID:
	case OID_DATE:
	case OID_TIME:
	case OID_TIMESTAMP:
	case OID_TIMESTAMPTZ:
	case OID_INTERVAL:
		return true;
	default:
		return false;
	}
}

int16_t type_size(uint32_t oid)
{
	switch (oid) {
	case OID_BOOL:
	case OID_CHAR:
		return 1;
	case OID_INT2:
		return 2;
	case OID_INT4:
	case OID_OID:
	case OID_FLOAT4:
	case OID_DATE:
		return 4;
	case OID_INT8:
	case OID_FLOAT8:
	case OID_TIMESTAMP:
	case OID_TIMESTAMPTZ:
	case OID_TIME:
		return 8;
	case OID_UUID:
	case OID_INTERVAL:
		return 16;
	case OID_NAME:
		return 64;
	case OID_MACADDR:
		return 6;
	case OID_UNKNOWN:
		return -2; /* ends with a zero byte */
	default:
		return -1;
	}
}

bool type_holds(uint32_t oid, int64_t i)
{
	switch (oid) {
	case OID_BOOL:
		return i == 0 || i == 1;
	case OID_INT2:
		return i >= INT16_MIN && i <= INT16_MAX;
	case OID_INT4:
		return i >= INT32_MIN && i <= INT32_MAX;
	case OID_OID:
		return i >= 0 && i <= UINT32_MAX;
	default:
		return true;
	}
}

bool type_is_number(uint32_t oid)
{
	switch (oid) {
	case OID_INT8:
	case OID_INT4:
	case OID_INT2:
	case OID_OID:
	case OID_FLOAT4:
	case OID_FLOAT8:
	case OID_NUMERIC:
		return true;
	default:
		return false;
	}
}

int type_hex_value(char c)
{
	unsigned digit = (unsigned)c - '0', letter = (unsigned)(c | 0x20) - 'a';

	return digit < 10 ? (int)digit : letter < 6 ? (int)letter + 10 : -1;
}

bool type_read_uuid(const char *s, size_t len, char *ret_bytes)
{
	char bytes[16];
	size_t i, n = 0;

	for (i = 0; i < len && n < 32; i++) {
		int digit = type_hex_value(s[i]);

		if (s[i] == '-')
			continue;
		if (digit < 0)
			return false;
		bytes[n / 2] = (char)(n % 2 == 0 ? digit << 4 : (unsigned char)bytes[n / 2] | digit);
		n++;
	}
	if (n != 32 || i != len)
		return false;
	memcpy(ret_bytes, bytes, sizeof(bytes));
	return true;
}
