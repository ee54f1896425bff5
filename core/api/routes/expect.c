#include "core/api/routes/expect.h"

#include "core/api/routes/status.h"
#include "core/base/object.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/leader/leadership.h"
#include "core/link/message.h"

#include <stdlib.h>
#include <string.h>

/* actual: the group or node in the status; nullptr if there is none. */
static int compare_members(const char *noun, const char *name, json_t *expected, const json_t *actual, struct err *e)
{
	const char *key;
	json_t *value;

	if (!json_is_object(expected))
		return err_set(e, ERR_INVAL, "\"expect\" needs an object for %s \"%.40s\"", noun, name);
	if (actual == nullptr)
		return err_set(e, ERR_REFUSED, "the state has changed: %s %.40s does not exist", noun, name);

	json_object_foreach(expected, key, value) {
		const json_t *present = json_object_get(actual, key);

		if (present == nullptr)
			return err_set(e, ERR_INVAL, "\"expect\" names \"%.40s\", which the status of a %s does not have", key,
			               noun);
		if (json_equal(present, value))
			continue;

		AUTO(free_local) char *is = json_dumps(present, JSON_ENCODE_ANY | JSON_COMPACT);
		AUTO(free_local) char *was = json_dumps(value, JSON_ENCODE_ANY | JSON_COMPACT);

		return err_set(e, ERR_REFUSED, "the state has changed: \"%s\" of %s %s is %.150s, not %.150s", key, noun, name,
		               is, was);
	}
	return ERR_OK;
}

static int compare(json_t *expect, struct err *e)
{
	json_auto_t *status = status_json(leader_view(), nullptr);
	const char *list, *name;
	json_t *things, *expected;

	if (!json_is_object(expect))
		return err_set(e, ERR_INVAL, "\"expect\" must be an object");

	json_object_foreach(expect, list, things) {
		const char *noun = strcmp(list, "groups") == 0 ? "group" : "node";

		if (!str_is_one_of(list, "groups|nodes") || !json_is_object(things))
			return err_set(e, ERR_INVAL, "\"expect\" may only have the objects \"groups\" and \"nodes\"");
		json_object_foreach(things, name, expected)
			TRY(compare_members(noun, name, expected, object_find(json_object_get(status, list), "name", name), e));
	}
	return ERR_OK;
}

bool expect_refuse(struct http_request *r)
{
	json_auto_t *body = json_loads(http_body(r), 0, nullptr); /* the handler refuses one that is not JSON */
	json_t *expect = json_object_get(body, "expect");
	struct err e = ERR_INIT;

	if (expect == nullptr || compare(expect, &e) == ERR_OK)
		return false;
	if (e.code == ERR_INVAL)
		api_error(r, e.code, e.text, nullptr);
	else
		api_json(r, 412,
		         json_pack("{s:s,s:o,s:s,s:s}", "error", err_name(e.code), "message", api_text(e.text), "hint",
		                   "check the present state, then decide again", "request", http_id(r)));
	return true;
}
