#include "core/api/request/postpone.h"

#include "core/api/request/dispatch.h"
#include "core/base/clock.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"

#include <string.h>

#define POSTPONE_MS 5000 /* an election takes one or two seconds; longer, and there is no majority */
#define TRANSFER_MS 1800 /* mha-shell waits 3 s for a read, and the node's local view may take 1 s */

#define HELD_MAX         128
#define HELD_CLIENTS_MAX 64 /* the rest is for root */

static int64_t led_ms; /* when a leader was last known; 0: never */

bool request_hold(const struct pending_kind *kind, struct http_request *r, int64_t deadline_ms)
{
	if (pending_count(kind) >= (http_is_root(r) ? HELD_MAX : HELD_CLIENTS_MAX))
		return false;
	pending_begin(kind, r, deadline_ms);
	return true;
}

static const struct pending_kind postponed = {}; /* postponed_tick ends them */

/* Leadership follows the primary after every switchover. A read in that moment must not report the cluster as down. */
static bool may_be_transferring(const struct http_request *r)
{
	int64_t now_ms = clock_now_ms();

	return led_ms != 0 && now_ms - led_ms < TRANSFER_MS && now_ms - http_since_ms(r) < TRANSFER_MS;
}

bool postpone(struct http_request *r)
{
	/* Who only looks wants to know how things are now, unless this node is about to know. */
	return (strcmp(http_method(r), "POST") == 0 || this_node->leadership == LEADERSHIP_REFRESHING ||
	        may_be_transferring(r)) &&
	       postpone_for(r, POSTPONE_MS);
}

bool postpone_for(struct http_request *r, int64_t limit_ms)
{
	return clock_now_ms() - http_since_ms(r) <= limit_ms && request_hold(&postponed, r, PENDING_FOREVER);
}

void postponed_tick(void)
{
	struct http_request *held[HELD_MAX];
	size_t count = 0;
	struct pending *p;

	if (node_has_generation() || heartbeats_controller() != NODE_NONE)
		led_ms = clock_now_ms();

	/* Each request finds its way again, or comes back here. All leave first, so that none loses its place. */
	PENDING_FOREACH(p, &postponed)
		held[count++] = pending_cancel(p);
	for (size_t i = 0; i < count; i++)
		dispatcher.serve(held[i]);
}
