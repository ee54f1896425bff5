/* Takes nodes in, chooses the voters, and lets nodes move and leave. Controller only. */
#ifndef JOBS_MEMBERSHIP_H
#define JOBS_MEMBERSHIP_H

#include <jansson.h>
#include <stdbool.h>

void membership_begin(const json_t *all); /* a generation was won: the store's records */
void membership_end(void);
void membership_tick(void);
void membership_frame(int node, const char *type, const json_t *o); /* the controller tells this node to join */
bool membership_is_leaving(int node);
/* The leader's Raft configuration gives the node no vote. A node that has moved learns that only when it has caught up. */
bool membership_lacks_vote(int node);
/* Why a leaving node has not left yet; "" when nothing keeps it. Borrowed until the next call. */
const char *membership_obstacle(int node);

#endif
