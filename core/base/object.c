#include "core/base/object.h"

#include "core/base/str.h"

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

int object_copy(const json_t *o, const char *key, char *dst, size_t cap, struct err *e)
{
	const char *s = json_string_value(json_object_get(o, key));

	if (s == NULL || !str_copy(dst, cap, s))
		return err_set(e, ERR_INVAL, "\"%s\" must be a string of less than %zu bytes", key, cap);
	return ERR_OK;
}
