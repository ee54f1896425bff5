/* A change that comes while the cluster elects its controller, or the store starts, waits instead of being refused. */
#ifndef API_POSTPONE_H
#define API_POSTPONE_H

#include "core/run/control.h"

struct postponed *postponed_new(struct control *c);
void postponed_free(struct postponed *p);

/* True: r is taken, and comes back to api_request in a moment. False: r is no change, or has waited for
 * POSTPONE_MS already: answer it. */
bool postpone(struct postponed *p, struct http_request *r);
void postponed_tick(struct postponed *p);

#endif
