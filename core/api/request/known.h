/* What every node must know of the store to answer for itself: the tags of instances, and the access list, which has the API
 * tokens and the administrators' certificates. The leader sends its access list to all nodes. Without it, a node reads its own
 * copy of the store when a request needs that, and keeps the newest list that it has seen. */
#ifndef API_KNOWN_H
#define API_KNOWN_H

#include "core/link/link.h"

#include <jansson.h>

void known_load(void); /* at the start of a member: the last list that a leader has sent */
void known_tick(void);
void known_frame(int node, const char *type, const json_t *o);
void known_link_down(int node);

/* Must r wait until something is read again? Then it is taken, and next(r) comes later. */
bool known_wait(struct http_request *r, void (*next)(struct http_request *r));

/* The controller has changed something of it. */
void known_forget(void);

/* Call it after known_forget. Answers r with `response` (taken) once the new list has been sent to the other nodes, so that the
 * credential in it works on each of them at once. */
void known_respond(struct http_request *r, json_t *response);

/* Whether the access list comes from the current leader. */
bool known_is_current(void);

/* Of the access list: the id of the last event before it was read. Every change of the list records an event. */
int64_t known_version(void);

/* Whether the sender's certificate needs an entry in the access list, and has none. */
bool known_lacks_certificate(struct http_request *r);

/* HTTP_NOBODY: no such token, or it has expired. *ret_name is borrowed until the next turn of the loop. */
enum http_who known_token(const char *hash, const char **ret_name);

/* "" when it was not said. Borrowed, same. */
const char *known_tag(const char *group, const char *node, const char *tag);

#endif
