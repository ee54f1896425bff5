/* The way back to the route table, which is above this folder, for a request that has waited or was forwarded. */
#ifndef API_REQUEST_DISPATCH_H
#define API_REQUEST_DISPATCH_H

#include "core/link/link.h"

struct dispatcher {
	void (*serve)(struct http_request *r);
	bool (*is_ours)(const char *method, const char *path); /* a route that names this node */
};

extern struct dispatcher dispatcher; /* set by api_start */

#endif
