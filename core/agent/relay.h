/* Routes around a broken link between two nodes. A node that hears both passes on their heartbeats and the leader's orders as
 * they arrive, over one hop. Lease grants and Raft are never relayed (docs/adr/0093-relay.md). */
#ifndef AGENT_RELAY_H
#define AGENT_RELAY_H

#include "core/agent/agent.h"

/* Call for every heartbeat. False: a later one has come by the other path, and the controller must not see this one. A direct
 * heartbeat goes to the agent in any case, and a relayed one never does. */
bool relay_is_newest(struct agent *a, const struct heartbeat *hb, int64_t now_ms);

/* The data nodes to which a heartbeat that has come directly from `from` is passed on. */
node_set relay_recipients(const struct agent *a, int from, int64_t now_ms);

/* The node to which an order for `to` is sent: `to` itself, unless only a detour reaches it. */
int relay_next_hop(const struct agent *a, int to, int64_t now_ms);

/* Whether `node` heard `other` directly when it last reported. */
bool relay_hears(const struct agent *a, int node, int other);

#endif
