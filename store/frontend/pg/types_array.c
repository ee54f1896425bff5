#include "store/frontend/pg/types_array.h"

#include "store/frontend/pg/enum_type.h"
#include "store/frontend/pg/types.h"

/* Each type, and its array. A switch finds one faster than a search would, and most casts ask. */
/* clang-format off */
#define ARRAYS(X) \
	X(OID_TEXT, 1009)      X(OID_BOOL, 1000)        X(OID_BYTEA, 1001)   X(OID_CHAR, 1002)   X(OID_NAME, 1003) \
	X(OID_INT2, 1005)      X(OID_INT4, 1007)        X(OID_INT8, 1016)    X(OID_BPCHAR, 1014) X(OID_VARCHAR, 1015) \
	X(OID_FLOAT4, 1021)    X(OID_FLOAT8, 1022)      X(OID_OID, 1028)     X(OID_JSON, 199)    X(OID_JSONB, 3807) \
	X(OID_DATE, 1182)      X(OID_TIME, 1183)        X(OID_NUMERIC, 1231) X(OID_UUID, 2951)   X(OID_INTERVAL, 1187) \
	X(OID_TIMESTAMP, 1115) X(OID_TIMESTAMPTZ, 1185) X(OID_INET, 1041)    X(OID_CIDR, 651)    X(OID_MACADDR, 1040)
#define TO_ARRAY(element, array)   case element: return array;
#define TO_ELEMENT(element, array) case array: return element;
/* clang-format on */

uint32_t array_of(uint32_t element)
{
	switch (element) {
		ARRAYS(TO_ARRAY)
	default:
		return enum_is(element) ? element + 1 : array_of(OID_TEXT);
	}
}

uint32_t array_element(uint32_t oid)
{
	switch (oid) {
		ARRAYS(TO_ELEMENT)
	default:
		return enum_is(oid - 1) ? oid - 1 : 0;
	}
}
