#include "core/api/routes/handlers.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/leader/leadership.h"
#include "core/link/codec.h"

#include <stdio.h>

void api_reinit(struct http_request *r, const struct api_route *route, const json_t *body)
{
	const char *group = route->name;
	const char *name = json_string_value(json_object_get(body, "node"));
	struct err e = ERR_INIT;
	char text[200];

	snprintf(text, sizeof text, "reinitializing the instance of group %s on node %.40s", group, name != NULL ? name : "");
	if (name == NULL)
		api_error(r, ERR_INVAL, "\"node\" is required", NULL);
	else if (codec_node(this_node->config, name) == NODE_NONE)
		api_error(r, ERR_NOTFOUND, "the node does not exist", "see `mha-shell node list`");
	else if (ctl_reinit(leader_view(), group, codec_node(this_node->config, name), clock_now_ms(), &e) != ERR_OK)
		api_error(r, e.code, e.text, "see `mha-shell group list`");
	else {
		log_info("operator", "%s", text);
		api_json(r, 200, json_pack("{s:s}", "text", text));
	}
}
