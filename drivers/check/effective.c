#include "drivers/check/effective.h"

#include "core/base/str.h"

#include <stdlib.h>

static json_t *text_json(const char *text)
{
	char *utf8 = str_utf8(text);
	json_t *string = json_string(utf8);

	free(utf8);
	return string;
}

void effective_add_setting(struct effective *to, const char *name, const char *value, const char *source)
{
	json_array_append_new(to->settings, json_pack("{s:o,s:o,s:o}", "name", text_json(name), "value", text_json(value),
	                                              "source", text_json(source)));
}

void effective_add_rule(struct effective *to, const char *rule, const char *source)
{
	json_array_append_new(to->rules, json_pack("{s:o,s:s}", "rule", text_json(rule), "source", source));
}
