/* Changing a group's configuration. */
#ifndef API_GROUP_CHANGE_H
#define API_GROUP_CHANGE_H

#include "core/api/api.h"

/* r is taken. Its body: {"base": N, "config": {..}} replaces the document, {"set": ["NAME=VALUE", ..]} changes parts of it;
 * is_rollback:
 * {"to": N}. "base" names the version it was made from: another newest one is a refusal. "check": true stops before the commit.
 */
void api_group_change(struct control *c, struct http_request *r, const char *group, bool is_rollback);

#endif
