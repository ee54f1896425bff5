/* What every node must know of the store to answer for itself: tokens, and the tags of instances. Read when a request needs it
 * and it is old; without a store what was read last counts. */
#ifndef API_KNOWN_H
#define API_KNOWN_H

#include "core/link/link.h"

void known_tick(void);

/* Must r wait until something is read again? Then it is taken, and next(r) comes later. */
bool known_wait(struct http_request *r, void (*next)(struct http_request *r));

/* The controller has changed something of it. */
void known_forget(void);

/* HTTP_NOBODY: no such token, or it has expired. *ret_name is borrowed until the next turn of the loop. */
enum http_who known_token(const char *bearer, const char **ret_name);

/* "" when it was not said. Borrowed, same. */
const char *known_tag(const char *group, const char *node, const char *tag);

#endif
