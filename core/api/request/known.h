/* What every node must know of the store to answer for itself: tokens, and the tags of instances. Read when a request needs it
 * and it is old; without a store what was read last counts. */
#ifndef API_KNOWN_H
#define API_KNOWN_H

#include "core/run/control.h"

struct known;

struct known *known_new(struct control *c);
void known_free(struct known *k);
void known_tick(struct known *k, int64_t now_ms);

/* Must r wait until something is read again? Then it is taken, and next(c, r) comes later. */
bool known_wait(struct known *k, struct http_request *r, void (*next)(struct control *c, struct http_request *r));

/* The controller has changed something of it. */
void known_forget(struct known *k);

/* HTTP_NOBODY: no such token, or it has expired. *ret_name is borrowed until the next turn of the loop. */
enum http_who known_token(const struct known *k, const char *bearer, const char **ret_name);

/* "" when it was not said. Borrowed, same. */
const char *known_tag(const struct known *k, const char *group, const char *node, const char *tag);

#endif
