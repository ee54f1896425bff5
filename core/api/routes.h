/* Every route there is, in one table: who may ask it, and who answers. docs/openapi.yaml describes the same ones. */
#ifndef API_ROUTES_H
#define API_ROUTES_H

#include "core/link/link.h"

struct control;

enum route_place {
	ROUTE_CONTROLLER, /* others pass it on */
	ROUTE_HERE,       /* the node that is asked, about itself */
	ROUTE_NODE,       /* the node that the path names; others pass it on */
	ROUTE_PAGE        /* a file of the status page */
};

struct route_rule {
	const char *method, *path; /* "GET", "/v1/groups/{group}/config" */
	enum http_who least;       /* who may ask */
	enum route_place place;
	bool is_health; /* `api: {health: insecure-open}` opens it to everybody */
};

/* HEAD and OPTIONS ask as GET does. NULL: there is no such route. */
const struct route_rule *routes_find(const char *method, const char *path);

/* For the Allow header; NULL: no method at all. Static. */
const char *routes_methods(const char *path);

/* GET /v1/routes */
void api_routes(struct control *c, struct http_request *r);

const char *routes_role(enum http_who who); /* "nobody", "node", "read", "operate", "admin" */

#endif
