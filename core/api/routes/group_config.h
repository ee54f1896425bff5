/* Routes of a group's configuration: /v1/groups/GROUP/{config,history,diff,rollback,restart}. */
#ifndef API_GROUP_CONFIG_H
#define API_GROUP_CONFIG_H

#include "core/api/api.h"

/* Both: true when the path is one of theirs; the request is then taken. */
bool api_group_config_get(struct control *c, struct http_request *r, const struct api_route *route);
bool api_group_config_post(struct control *c, struct http_request *r, const struct api_route *route);

void api_group_restart(struct control *c, struct http_request *r, const char *group);

#endif
