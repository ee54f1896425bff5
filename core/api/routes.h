/* Every route there is, in one table: who may ask it, and who answers. docs/openapi.yaml describes the same ones. */
#ifndef API_ROUTES_H
#define API_ROUTES_H

#include "core/api/request/route.h"
#include "core/control/control.h"
#include "core/link/link.h"

#include <jansson.h>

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
	/* With "check": true, its handler changes nothing. */
	bool has_dry_run;
	/* The handler is one of these. A group or node that the path names must exist. */
	void (*serve)(struct http_request *r);
	void (*with_json)(struct http_request *r, const json_t *body);
	void (*with_path)(struct http_request *r, const struct api_route *route);
	void (*with_name)(struct http_request *r, const struct api_route *route, const json_t *body);
	void (*with_node)(struct http_request *r, int node);
	void (*with_group)(struct http_request *r, const struct group_record *g);
	void (*with_body)(struct http_request *r, const struct group_record *g, const json_t *body);
};

/* HEAD and OPTIONS ask as GET does. NULL: there is no such route. */
const struct route_rule *routes_find(const char *method, const char *path);

/* For the Allow header; NULL: no method at all. Static. */
const char *routes_methods(const char *path);

/* GET /v1/routes */
void api_routes(struct http_request *r);

const char *routes_role(enum http_who who); /* "nobody", "node", "read", "operate", "admin" */

#endif
