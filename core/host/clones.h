/* Keeps a clone of a member out of the cluster and reports it. core/agent/boots.h decides which boot is the member. */
#ifndef RUN_CLONES_H
#define RUN_CLONES_H

#include "core/control/names.h"

#include <stdbool.h>
#include <stddef.h>

struct control;

struct clones {
	uint64_t own_boot;
	uint64_t linked_boot[MAX_NODES]; /* from the hello of each peer's current link */
	node_set reported;
};

/* May this boot of the node be linked? If not, reason says why. */
bool clones_admit(struct control *c, int node, uint64_t boot, char *reason, size_t size);

/* Do the heartbeats, votes and orders that arrive on the node's link count? Drops the link of a proven clone. */
bool clones_accept(struct control *c, int node);

/* Reports each member that has a running clone. Every node does, because the leader may hear only one of the two hosts. */
void clones_tick(struct control *c);

#endif
