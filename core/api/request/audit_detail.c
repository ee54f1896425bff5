#include "core/api/request/audit_detail.h"

#include "core/base/str.h"
#include "core/base/try.h"
#include "core/config/secret.h"
#include "core/http/url.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#define HIDDEN    "(hidden)"
#define MAX_BYTES 2048 /* of one field */

/* Other fields are left out, so that the secret of a new route cannot get here. */
#define PLAIN_FIELDS                                                                                                           \
	"name|role|node|to|from|force|at|on|address|key|value|right|ttl_s|days|database|serial|check|base|id|level|restore|"   \
	"group|engine|port|durability|on_failure|owner|expression|rate|preview|failure_domain|peer_port|raft_port|sql_port|"   \
	"overlap_s|renew"
#define FILTERED_FIELDS "restore|target|vips|settings|set|config|repository|tables"

/* Of NAME=VALUE, the name remains. Refused requests are recorded too, so an address may have a password. */
static json_t *filter_text(const char *text)
{
	const char *at = strrchr(text, '@'), *equals = strchr(text, '=');

	if (!secret_is_setting(text, strlen(text)) && at == NULL && strstr(text, "hba=") == NULL)
		return json_string(text);
	if (equals != NULL && memchr(text, '/', (size_t)(equals - text)) == NULL)
		return json_sprintf("%.*s=" HIDDEN, (int)(equals - text), text);
	if (at != NULL && !secret_is_setting(at, strlen(at)))
		return json_sprintf(HIDDEN "%s", at);
	return json_string(HIDDEN);
}

/* NOLINTNEXTLINE(misc-no-recursion): MAX_BYTES limits the depth. */
static json_t *filter(const char *name, json_t *value)
{
	json_t *copy, *member;
	const char *key;

	if (secret_is_setting(name, strlen(name)) || strcmp(name, "hba") == 0)
		return json_string(HIDDEN);
	if (json_is_string(value))
		return filter_text(json_string_value(value));
	copy = json_copy(value);
	for (size_t i = 0; i < json_array_size(value); i++)
		json_array_set_new(copy, i, filter("", json_array_get(value, i)));
	json_object_foreach(value, key, member)
		json_object_set_new(copy, key, filter(key, member));
	return copy;
}

/* The path of a webhook is usually its secret, so only the host remains. */
static json_t *filter_sink(const char *target)
{
	if (target[0] == '\0' || str_is_one_of(target, "syslog|command"))
		return json_string(target);

	AUTO(free_local)
	char *origin =
	        strchr(target, '@') == NULL ? url_origin(target) : NULL; /* a "/" in a password makes it look like a host */

	return origin != NULL ? json_sprintf("%s/" HIDDEN, origin) : json_string(HIDDEN);
}

/* NULL: the field is left out. */
static json_t *filter_field(const char *key, json_t *value)
{
	if (str_is_one_of(key, PLAIN_FIELDS) && !json_is_object(value) && !json_is_array(value))
		return json_incref(value);
	if (!str_is_one_of(key, FILTERED_FIELDS))
		return NULL;
	if (json_dumpb(value, NULL, 0, JSON_COMPACT | JSON_ENCODE_ANY) > MAX_BYTES)
		return json_string("(too long)");
	if (strcmp(key, "target") == 0 && json_is_string(value))
		return filter_sink(json_string_value(value));
	return filter(key, value);
}

char *audit_detail(const char *body)
{
	json_auto_t *asked = json_loads(body, 0, NULL);
	json_auto_t *kept = json_object();
	const char *key;
	json_t *value;

	json_object_foreach(asked, key, value)
		json_object_set_new(kept, key, filter_field(key, value));
	return json_dumps(kept, JSON_COMPACT);
}
