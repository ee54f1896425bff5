/* Whether each node's store takes part in the cluster, or was restored, has diverged or sees a clone (store/raft/raft_status.h). A
 * node asks its own store and reports the answer in its heartbeats. The controller writes an event for every change. */
#ifndef RUN_STORE_STATE_H
#define RUN_STORE_STATE_H

#include "core/run/codec.h"

#include <stdbool.h>
#include <stdint.h>

struct control;

/* Starts as zeros. */
struct store_states {
	struct store_state own;
	int64_t asked_ms;
	bool is_asking;
	char recorded[MAX_NODES][NOTE_SIZE]; /* the details of which this controller has written an event */
};

void store_state_tick(struct control *c);

/* As last heard. Borrowed. */
const struct store_state *store_state_of(const struct control *c, int node);

#endif
