/* GET /primary, /replica ...: 200 or 503 about this node alone, as load balancers and service managers ask. docs/api.md says
 * what each one means. */
#ifndef API_HEALTH_H
#define API_HEALTH_H

#include "core/api/request/route.h"
#include "core/link/link.h"

void api_health(struct http_request *r, const struct api_route *route);

#endif
