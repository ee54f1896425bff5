/* Whether each node's store runs, answers, is caught up and votes. A node combines what its store says
 * (store/raft/raft_status.h) with what it observes of the process, and reports the result in its heartbeats. The controller
 * writes an event for every change. */
#ifndef RUN_STORE_STATE_H
#define RUN_STORE_STATE_H

#include "core/link/codec.h"

#include <stdbool.h>
#include <stdint.h>

struct control;

/* What the controller has written about one node's store. */
struct store_events {
	char recorded[NOTE_SIZE]; /* the detail of the last event */
	int64_t working_ms;       /* when the store was last seen working, or this controller began */
	bool is_failed;           /* the last event reported a fault that needs an event at its end */
};

/* Starts as zeros. */
struct store_states {
	struct store_state own;    /* as reported in the heartbeats */
	struct store_state answer; /* the last one of the running process; name "": there is none */
	char failure[NOTE_SIZE];   /* why the process exited; "" once it answers again */
	int64_t asked_ms, answered_ms;
	bool is_asking;
	struct store_events nodes[MAX_NODES];
};

void store_state_tick(struct control *c);

/* As last heard. Borrowed. */
const struct store_state *store_state_of(const struct control *c, int node);

#endif
