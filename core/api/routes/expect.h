/* Preconditions. The member "expect" of a request's body names the state that the request was decided on:
 *
 *   {"expect": {"groups": {"main": {"primary": "n1", "epoch": 3}}, "nodes": {"n2": {"state": "online"}}}}
 *
 * Each value must equal the one in the status (docs/adr/0133-requests-name-their-state.md). */
#ifndef API_ROUTES_EXPECT_H
#define API_ROUTES_EXPECT_H

#include "core/link/link.h"

/* True: the state has changed or "expect" is malformed, and r has been answered. Only the controller may call it, and it must
 * act on r before it returns to the event loop. */
[[nodiscard]] bool expect_refuse(struct http_request *r);

#endif
