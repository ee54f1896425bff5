#include "drivers/check/effective.h"

#include "core/base/str.h"
#include "core/base/try.h"

#include <stdlib.h>

static json_t *text_json(const char *text)
{
	AUTO(free_local) char *utf8 = str_utf8(text);

	return json_string(utf8);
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
