#include "core/api/request/postpone.h"

#include "core/api/request/dispatch.h"
#include "core/api/request/waiting.h"
#include "core/base/clock.h"
#include "core/node/node.h"

#include <string.h>

#define POSTPONE_MS 5000 /* an election takes one or two seconds; longer, and there is no majority */

static struct waiting postponed;

bool postpone(struct http_request *r)
{
	/* Who only looks wants to know how things are now, unless this node is about to know. */
	return (strcmp(http_method(r), "POST") == 0 || this_node->leadership == LEADERSHIP_REFRESHING) &&
	       clock_now_ms() - http_since_ms(r) <= POSTPONE_MS && waiting_add(&postponed, r);
}

void postponed_tick(void)
{
	waiting_serve(&postponed, dispatcher.serve); /* each one finds its way again, or comes back here */
}
