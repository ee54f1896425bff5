#include "store/frontend/pg/sqltype.h"

#include "store/frontend/pg/enum_type.h"
#include "store/frontend/pg/types_array.h"

#include <stdcountof.h>
#include <string.h>
#include <strings.h>

/* "TEXT" in a declared type gives the column TEXT affinity: the JSON document 1.0 must not become the number 1. */
static const struct type_names {
	uint32_t oid;
	const char *name, *title, *declared;
} types[] = {
        {OID_UNKNOWN, "unknown", "unknown", "TEXT"},
        {OID_BOOL, "bool", "boolean", "BOOLEAN"},
        {OID_BYTEA, "bytea", "bytea", "BYTEA"},
        {OID_CHAR, "char", "\"char\"", "ONECHAR TEXT"},
        {OID_NAME, "name", "name", "NAME TEXT"},
        {OID_INT8, "int8", "bigint", "BIGINT"},
        {OID_INT2, "int2", "smallint", "SMALLINT"},
        {OID_INT4, "int4", "integer", "INT"},
        {OID_TEXT, "text", "text", "TEXT"},
        {OID_OID, "oid", "oid", "BIGINT"},
        {OID_JSON, "json", "json", "JSON TEXT"},
        {OID_JSONB, "jsonb", "jsonb", "JSONB TEXT"},
        {OID_FLOAT4, "float4", "real", "REAL"},
        {OID_FLOAT8, "float8", "double precision", "DOUBLE PRECISION"},
        {OID_BPCHAR, "bpchar", "character", "CHAR"},
        {OID_VARCHAR, "varchar", "character varying", "VARCHAR"},
        {OID_DATE, "date", "date", "DATE"},
        {OID_TIME, "time", "time without time zone", "TIME"},
        {OID_TIMESTAMP, "timestamp", "timestamp without time zone", "TIMESTAMP"},
        {OID_TIMESTAMPTZ, "timestamptz", "timestamp with time zone", "TIMESTAMPTZ"},
        {OID_INTERVAL, "interval", "interval", "INTERVAL"},
        {OID_NUMERIC, "numeric", "numeric", "NUMERIC"},
        {OID_UUID, "uuid", "uuid", "UUID"},
        {OID_INET, "inet", "inet", "INET TEXT"},
        {OID_CIDR, "cidr", "cidr", "CIDR TEXT"},
        {OID_MACADDR, "macaddr", "macaddr", "MACADDR TEXT"},
        {ENUM_FIRST_OID, "enum", "enum", "TEXT"},
        {OID_INT2VECTOR, "int2vector", "int2vector", "TEXT"},
        {OID_OIDVECTOR, "oidvector", "oidvector", "TEXT"},
        {OID_REGCLASS, "regclass", "regclass", "TEXT"},
        {OID_REGTYPE, "regtype", "regtype", "TEXT"},
        {OID_REGPROC, "regproc", "regproc", "TEXT"},
        {OID_REGNAMESPACE, "regnamespace", "regnamespace", "TEXT"},
        {OID_REGROLE, "regrole", "regrole", "TEXT"},
};

static const struct type_names *find(uint32_t oid)
{
	size_t i;

	if (array_element(oid) != 0)
		oid = array_element(oid);
	if (enum_of(oid) != 0)
		oid = ENUM_FIRST_OID;
	for (i = 0; i < countof(types); i++)
		if (types[i].oid == oid)
			return &types[i];
	return &types[0];
}

bool sqltype_is_integer(uint32_t oid)
{
	return oid == OID_INT2 || oid == OID_INT4 || oid == OID_INT8 || oid == OID_OID;
}

bool sqltype_is_float(uint32_t oid)
{
	return oid == OID_FLOAT4 || oid == OID_FLOAT8;
}

bool sqltype_is_string(uint32_t oid)
{
	return oid == OID_TEXT || oid == OID_VARCHAR || oid == OID_BPCHAR || oid == OID_NAME || oid == OID_CHAR;
}

bool sqltype_is_json(uint32_t oid)
{
	return oid == OID_JSON || oid == OID_JSONB;
}

bool sqltype_is_timestamp(uint32_t oid)
{
	return oid == OID_TIMESTAMP || oid == OID_TIMESTAMPTZ;
}

bool sqltype_is_ip(uint32_t oid)
{
	return oid == OID_INET || oid == OID_CIDR;
}

bool sqltype_is_network(uint32_t oid)
{
	return sqltype_is_ip(oid) || oid == OID_MACADDR;
}

bool sqltype_is_reg(uint32_t oid)
{
	return oid == OID_REGCLASS || oid == OID_REGTYPE || oid == OID_REGPROC || oid == OID_REGNAMESPACE || oid == OID_REGROLE;
}

uint32_t sqltype_find_reg(const char *name)
{
	size_t i;

	for (i = 0; i < countof(types); i++)
		if (sqltype_is_reg(types[i].oid) && strcasecmp(name, types[i].name) == 0)
			return types[i].oid;
	return 0;
}

uint32_t element_type(uint32_t oid)
{
	return oid == OID_INT2VECTOR ? OID_INT2 : oid == OID_OIDVECTOR ? OID_OID : array_element(oid);
}

const char *sqltype_name(uint32_t oid)
{
	return find(oid)->name;
}

const char *sqltype_title(uint32_t oid)
{
	return find(oid)->title;
}

/* BLOB and DATETIME are SQLite's own names, and programs for SQLite expect to read back what they wrote. */
uint32_t sqltype_canonical_oid(const char *decltype)
{
	size_t len = strcspn(decltype, " (");
	char name[16] = "";
	uint32_t oid;

	if (len >= sizeof(name) || strchr(decltype, '[') != NULL || strcasestr(decltype, "ARRAY") != NULL)
		return 0;
	oid = type_oid_of_cast(memcpy(name, decltype, len));
	if (strcasestr(decltype, "WITH TIME ZONE") != NULL)
		return oid == OID_TIMESTAMP ? OID_TIMESTAMPTZ : 0;
	return oid;
}

int32_t sqltype_modifier(struct sqltype t)
{
	uint32_t oid = find(t.oid)->oid;

	if (t.precision < 0)
		return -1;
	if (oid == OID_NUMERIC)
		return (t.precision << 16 | t.scale) + 4;
	return t.precision + (sqltype_is_string(oid) ? 4 : 0);
}

static void put_modifier(struct buf *out, struct sqltype t)
{
	if (t.precision >= 0 && find(t.oid)->oid == OID_NUMERIC)
		buf_printf(out, "(%d,%d)", t.precision, t.scale);
	else if (t.precision >= 0)
		buf_printf(out, "(%d)", t.precision);
}

void sqltype_declare(struct buf *out, struct sqltype t)
{
	if (enum_of(t.oid) != 0)
		buf_printf(out, ENUM_WORD "%u ", enum_of(t.oid));
	buf_puts(out, find(t.oid)->oid == OID_BPCHAR && t.precision < 0 ? "BPCHAR" : find(t.oid)->declared);
	if (array_element(t.oid) != 0)
		buf_puts(out, " ARRAY"); /* SQLite's grammar wants the modifier last */
	put_modifier(out, t);
}

void sqltype_annotate(struct buf *out, struct sqltype t)
{
	if (enum_of(t.oid) != 0)
		buf_printf(out, " " SQLTYPE_ANNOTATION ENUM_WORD "%u", enum_of(t.oid));
	else
		buf_printf(out, " " SQLTYPE_ANNOTATION "%s", sqltype_name(t.oid));
	put_modifier(out, t);
	buf_puts(out, array_element(t.oid) != 0 ? " ARRAY*/" : "*/");
}
