/* Types between SQLite (storage classes, declared types) and PostgreSQL (OIDs, text and binary formats). */
#ifndef STORE_FRONTEND_TYPES_H
#define STORE_FRONTEND_TYPES_H

#include "core/base/str.h"
#include "store/dq/dq.h"
#include "store/frontend/pg/sqlstate.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum type_oid {
	OID_BOOL = 16,
	OID_BYTEA = 17,
	OID_CHAR = 18,
	OID_NAME = 19,
	OID_INT8 = 20,
	OID_INT2 = 21,
	OID_INT4 = 23,
	OID_INT2VECTOR = 22,
	OID_REGPROC = 24,
	OID_TEXT = 25,
	OID_OID = 26,
	OID_OIDVECTOR = 30,
	OID_JSON = 114,
	OID_CIDR = 650,
	OID_FLOAT4 = 700,
	OID_FLOAT8 = 701,
	OID_UNKNOWN = 705,
	OID_MACADDR = 829,
	OID_INET = 869,
	OID_BPCHAR = 1042,
	OID_VARCHAR = 1043,
	OID_DATE = 1082,
	OID_TIME = 1083,
	OID_TIMESTAMP = 1114,
	OID_TIMESTAMPTZ = 1184,
	OID_INTERVAL = 1186,
	OID_NUMERIC = 1700,
	OID_REGCLASS = 2205,
	OID_REGTYPE = 2206,
	OID_UUID = 2950,
	OID_JSONB = 3802,
	OID_REGNAMESPACE = 4089,
	OID_REGROLE = 4096
};

/* How a value is written in a message. The third is our library's, for results: PostgreSQL's columns have one type, SQLite's
 * values each their own. Its text stands behind a letter: i, r, t or b for integer, real, text and blob. */
enum type_format { FORMAT_TEXT = 0, FORMAT_BINARY = 1, FORMAT_TAGGED = 2 };

/* The OID of a result column by its declared type (NULL: an expression). */
uint32_t type_oid_of_decltype(const char *decltype);

/* The OID that a cast names; 0: not one of ours. */
uint32_t type_oid_of_cast(const char *name);

/* One of ours whose values can be sent in binary format. */
bool type_has_binary(uint32_t oid);

/* A cast to it changes nothing that SQLite would notice: texts, dates, catalogue names. */
bool type_cast_is_void(uint32_t oid);

/* The value of a hexadecimal digit of either case; -1: it is none. */
int type_hex_value(char c);

/* 32 hexadecimal digits, with or without dashes, as 16 bytes. */
bool type_read_uuid(const char *s, size_t len, char *ret_bytes);

int16_t type_size(uint32_t oid); /* PostgreSQL's typlen: -1 when it varies */

/* An integer that fits the type (0 and 1 for bool): another one is never sent or stored in its place. */
bool type_holds(uint32_t oid, int64_t i);

/* One of the types whose values are numbers for SQLite too. */
bool type_is_number(uint32_t oid);

#endif
