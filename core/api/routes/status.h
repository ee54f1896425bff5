/* The controller's view as JSON. */
#ifndef API_ROUTES_STATUS_H
#define API_ROUTES_STATUS_H

#include "core/control/control.h"

#include <jansson.h>

/* no_leader: why there is no leader; NULL on the leader. */
json_t *status_json(const struct ctl *ctl, const char *no_leader);
/* Places of the nodes in the configuration, by name, arbiters last: each host keeps them in an order of its own, and people
 * should not see who answers. Returns how many. */
unsigned api_node_order(int ret[MAX_NODES]);

#endif
