/* The last heartbeat of each node, and what this node adds to its own. */
#ifndef NODE_HEARTBEATS_H
#define NODE_HEARTBEATS_H

#include "core/link/codec.h"
#include "core/node/node.h"

struct last_heartbeat {
	bool is_heard;      /* else there was none yet */
	int64_t at_ms;      /* of the last one that came directly */
	int64_t relayed_ms; /* of `heartbeat`, if that was relayed */
	int64_t incarnation_since_ms;
	struct heartbeat heartbeat;
	struct hb_extra extra;
};

const struct last_heartbeat *heartbeats_of(int node);
/* Takes over what f owns. True: it carries a note that was not heard before. */
bool heartbeats_keep(int node, const struct frame *f, int64_t now_ms);
/* The node counts as unheard until its next heartbeat. */
void heartbeats_forget(int node);
/* The other node whose newest heartbeat says that it is the controller; NODE_NONE. */
int heartbeats_controller(void);
/* The node's leases have another length than ours. Requests and grants do not state it, so neither side may count the other's.
 */
bool heartbeats_has_other_profile(int node);
/* The state of a node's store as last heard. Borrowed. */
const struct store_state *heartbeats_store(int node);
/* Goes into every heartbeat of this node. Each field has one writer: the schema versions upgrade.c, the free space disk.c, the
 * store's state store_state.c, the subscribers store_ask.c, the catalog own_instances.c. */
struct hb_extra *heartbeats_own(void);

#endif
