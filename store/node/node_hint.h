/* Who leads, for a node that dqlite does not tell: only voters hear it from their own node. A standby or spare asks the other
 * nodes of node.yaml, one after the other. A hint is for relaying only; nothing is decided on it. */
#ifndef STORE_NODE_HINT_H
#define STORE_NODE_HINT_H

#include "core/config/config.h"

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct node;
struct node_hint;

/* All borrowed until node_hint_close. */
struct node_hint *node_hint_new(uv_loop_t *loop, const struct config *c, struct node *n);
void node_hint_close(struct node_hint *h); /* frees itself when libuv lets go; NULL is fine */

/* Call it with each poll that found no leader. Returns the leader's id and *ret_address (borrowed until the next call) as a
 * peer told them within the last second, or 0. A voter, or a node that is not a member yet, asks its peers only if
 * is_stalled: its own Raft thread does not answer. */
uint64_t node_hint_poll(struct node_hint *h, bool is_stalled, const char **ret_address);

#endif
