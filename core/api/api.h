/* Routes of the HTTP API, for core/api's own files. */
#ifndef API_API_H
#define API_API_H

#include "core/link/message.h"
#include "core/api/request/route.h"
#include "core/run/control.h"

json_t *api_status(struct control *c);
/* The status of c->ctl on a node that has no leader, for the given reason. */
json_t *api_status_without_leader(struct control *c, const char *why);
/* This node is the leader and holds its lease, or has just heard from a leader. */
bool api_has_leader(const struct control *c);
/* Runs the query on this node's copy of the store, which needs no leader and may be stale. */
void api_query_local(struct control *c, const char *sql, store_cb cb, void *arg);
/* To a request that only a controller could answer: GET of the status gets this node's own view, others who is missing. */
void api_without_controller(struct control *c, struct http_request *r, const struct api_route *route);
json_t *api_nodes(struct control *c);
json_t *api_groups(struct control *c);
json_t *api_vips(struct control *c);

/* Places of the nodes in the configuration, by name, arbiters last: each host keeps them in an order of its own, and people
 * should not see who answers. Returns how many. */
unsigned api_node_order(const struct control *c, int ret[MAX_NODES]);

/* What a store_cb was called with. */
struct api_answer {
	enum store_outcome outcome;
	const PGresult *res;
	const char *message;
};
/* Answer with {"key": [..]}, a member for each row, or with why there is none. */
void api_rows(struct http_request *r, const struct api_answer *a, const char *key,
              json_t *(*row_json)(const PGresult *res, int row));

/* The JSON that an answer consists of; NULL: there is none. json_decref. */
json_t *api_value(enum store_outcome outcome, const PGresult *res);

void api_events(struct control *c, struct http_request *r);
void api_store_status(struct control *c, struct http_request *r);
void api_store_backup(struct control *c, struct http_request *r);
/* POST /v1/groups/NAME/reinit, body {node} */
void api_reinit(struct control *c, struct http_request *r, const char *group);
void api_init(struct control *c, struct http_request *r);
void api_support(struct control *c, struct http_request *r);   /* GET /v1/nodes/NODE/support */
void api_log_level(struct control *c, struct http_request *r); /* POST /v1/nodes/NODE/log-level, body {level} */
/* POST /v1/nodes/NAME/{remove,keep,move,maintenance}; false: it is another route. */
bool api_node_verb(struct control *c, struct http_request *r, const struct api_route *route);

/* POST /v1/groups/NAME/create, body {node}: the first primary; left out: the leader */
void api_group_create(struct control *c, struct http_request *r, const char *group);

/* POST /v1/groups/NAME/{tag,policy,unblock,plan,cancel}; false: it is another route. */
bool api_group_verb(struct control *c, struct http_request *r, const struct api_route *route);

#endif
