#include "store/frontend/pg/enum_type.h"

#include "store/frontend/pg/types.h"

#include <string.h>

#define OID_TEXT_ARRAY 1009

uint32_t enum_of(uint32_t oid)
{
	return oid >= ENUM_FIRST_OID && oid <= INT32_MAX ? oid & ~1U : 0;
}

bool enum_is(uint32_t oid)
{
	return oid != 0 && enum_of(oid) == oid;
}

uint32_t enum_as_text(uint32_t oid)
{
	if (enum_of(oid) == 0)
		return oid;
	return enum_is(oid) ? OID_TEXT : OID_TEXT_ARRAY;
}

json_t *enum_find(const json_t *types, uint32_t oid)
{
	json_t *type;

	for (size_t i = 0; (type = json_array_get(types, i)) != NULL; i++)
		if (enum_oid(type) == enum_of(oid))
			break;
	return type;
}

json_t *enum_find_name(const json_t *types, const char *name)
{
	json_t *type;

	for (size_t i = 0; (type = json_array_get(types, i)) != NULL; i++)
		if (strcmp(enum_name(type), name) == 0)
			break;
	return type;
}

uint32_t enum_oid(const json_t *type)
{
	return enum_of((uint32_t)json_integer_value(json_object_get(type, "oid")));
}

const char *enum_name(const json_t *type)
{
	const char *name = json_string_value(json_object_get(type, "enum"));

	return name != NULL ? name : "enum";
}

const char *enum_label(const json_t *type, int position)
{
	return json_string_value(json_array_get(json_object_get(type, "labels"), (size_t)position));
}

int enum_position(const json_t *type, const char *label)
{
	for (int i = 0; enum_label(type, i) != NULL; i++)
		if (strcmp(enum_label(type, i), label) == 0)
			return i;
	return -1;
}
