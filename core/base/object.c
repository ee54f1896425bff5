#include "core/base/object.h"

#include <string.h>

const json_t *object_find(const json_t *array, const char *key, const char *name)
{
	const json_t *object;
	const char *value;
	size_t i;

	json_array_foreach(array, i, object)
	{
		value = json_string_value(json_object_get(object, key));
		if (value != NULL && name != NULL && strcmp(value, name) == 0)
			return object;
	}
	return NULL;
}

const char *object_text(const json_t *o, const char *key)
{
	const char *text = json_string_value(json_object_get(o, key));

	return text != NULL ? text : "";
}

json_int_t object_number(const json_t *o, const char *key)
{
	return json_integer_value(json_object_get(o, key));
}
