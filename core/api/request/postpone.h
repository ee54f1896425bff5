/* A change that comes while the cluster elects its controller, or the store starts, waits instead of being refused. */
#ifndef API_POSTPONE_H
#define API_POSTPONE_H

#include "core/link/link.h"
#include "core/node/pending.h"

/* True: r is taken, and comes back to api_request in a moment. False: r has waited long enough, or is a read
 * and there has been no leader for some time: answer it. */
bool postpone(struct http_request *r);
/* The same for any request, until limit_ms after its arrival. */
[[nodiscard]] bool postpone_for(struct http_request *r, int64_t limit_ms);
void postponed_tick(void);

/* Begins a pending request whose arg is r. False: too many of this kind are waiting. */
[[nodiscard]] bool request_hold(const struct pending_kind *kind, struct http_request *r, int64_t deadline_ms);

#endif
