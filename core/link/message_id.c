#include "core/link/message_id.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/control/rules.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool message_id_add(json_t *o, const char *text, const char *message)
{
	char *at, name[16];
	long id = strtol(message, &at, 10);
	size_t size = strlen(text);

	if (*at == '/' && strtoul(at + 1, &at, 16) != str_hash(text, size))
		return false;
	if (id == 0)
		return at != message;

	json_t *args = json_object();
	AUTO(free_local) char *utf8 = str_utf8(text);

	size = strlen(utf8);
	for (int used = 0; sscanf(at, " %15[a-z_]:%n", name, &used) == 1 && used > 0; used = 0) {
		size_t offset = strtoul(at + used, &at, 10);
		size_t len = *at == ':' ? strtoul(at + 1, &at, 10) : 0;

		if (offset <= size)
			json_object_set_new(args, name, json_stringn(utf8 + offset, strnlen(utf8 + offset, len)));
	}
	json_object_set_new(o, "message_id", json_sprintf("rule.%ld", id));
	json_object_set_new(o, "message_args", args);
	return true;
}

/* --- texts that were stored without a message --- */

/* How much of text the argument may take. Names have no spaces. */
static size_t longest_value(const char *name, const char *text)
{
	if (str_is_one_of(name, "primary|target|best|origin|waiting|ahead|compared"))
		return strcspn(text, " ");
	if (strcmp(name, "took") == 0 && fnmatch(", [0-9]*", text, 0) != 0)
		return 0;
	return strlen(text);
}

/* The inverse of reason_fill(). Returns the arguments and adds their length to *taken; NULL if text is something else. */
static json_t *read_arguments(const char *reason, const char *text, size_t *taken)
{
	size_t literal = strcspn(reason, "{"), longest;
	const char *rest;
	char name[16];

	if (strncmp(reason, text, literal) != 0)
		return NULL;
	reason += literal;
	text += literal;
	if (reason[0] == '\0')
		return text[0] == '\0' ? json_object() : NULL;
	rest = strchr(reason, '}') + 1;
	snprintf(name, sizeof name, "%.*s", (int)(rest - reason - 2), reason + 1);
	longest = longest_value(name, text);
	for (size_t len = 0; len <= longest; len++) {
		json_t *args = read_arguments(rest, text + len, taken);

		if (args != NULL) {
			json_object_set_new(args, name, json_stringn(text, len));
			*taken += len;
			return args;
		}
	}
	return NULL;
}

/* The most specific reason wins. Rules with the same reason share the lowest of their numbers. */
void message_id_add_stored(json_t *o, const char *key, const char *message)
{
	const char *text = object_text(o, key);
	size_t least = SIZE_MAX;
	int number = 0;

	if (message_id_add(o, text, message))
		return;
	for (size_t i = 0; i < rule_count && text[0] != '\0'; i++) {
		size_t taken = 0;
		json_auto_t *args = read_arguments(rules[i].reason, text, &taken);

		if (args != NULL && (taken < least || (taken == least && rules[i].number < number))) {
			least = taken;
			number = rules[i].number;
			json_object_set_new(o, "message_id", json_sprintf("rule.%d", number));
			json_object_set(o, "message_args", args);
		}
	}
}
