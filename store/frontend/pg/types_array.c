#include "store/frontend/pg/types_array.h"

#include "store/frontend/pg/enum_type.h"
#include "store/frontend/pg/types.h"

static const struct {
	uint32_t element, array;
} arrays[] = {
        {OID_TEXT, 1009},      {OID_BOOL, 1000},        {OID_BYTEA, 1001},   {OID_CHAR, 1002},   {OID_NAME, 1003},
        {OID_INT2, 1005},      {OID_INT4, 1007},        {OID_INT8, 1016},    {OID_BPCHAR, 1014}, {OID_VARCHAR, 1015},
        {OID_FLOAT4, 1021},    {OID_FLOAT8, 1022},      {OID_OID, 1028},     {OID_JSON, 199},    {OID_JSONB, 3807},
        {OID_DATE, 1182},      {OID_TIME, 1183},        {OID_NUMERIC, 1231}, {OID_UUID, 2951},   {OID_INTERVAL, 1187},
        {OID_TIMESTAMP, 1115}, {OID_TIMESTAMPTZ, 1185}, {OID_INET, 1041},    {OID_CIDR, 651},    {OID_MACADDR, 1040},
};
#define ARRAY_COUNT (sizeof(arrays) / sizeof(arrays[0]))

uint32_t array_of(uint32_t element)
{
	size_t i;

	if (enum_is(element))
		return element + 1;

	for (i = 0; i < ARRAY_COUNT; i++)
		if (arrays[i].element == element)
			return arrays[i].array;
	return arrays[0].array;
}

uint32_t array_element(uint32_t oid)
{
	size_t i;

	if (enum_is(oid - 1))
		return oid - 1;

	for (i = 0; i < ARRAY_COUNT; i++)
		if (arrays[i].array == oid)
			return arrays[i].element;
	return 0;
}
