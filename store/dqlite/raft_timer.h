/* Raft's election timer, which makes a follower campaign and a leader without a majority step down. Raft's safety does not
 * depend on it. Call these functions on dqlite's thread. */
#ifndef STORE_RAFT_TIMER_H
#define STORE_RAFT_TIMER_H

struct dqlite_node;
struct raft_envelope;

void raft_timer_restart(struct dqlite_node *n);

/* A node that is not the leader campaigns at this tick. */
void raft_timer_expire(struct dqlite_node *n);

/* A follower refuses all candidates until its timer expires. This exempts an incoming vote request from its own leader,
 * which must have stepped down. And a candidate asks again at the next tick if the request comes from a node with an older log:
 * that node cannot get its vote, and has stopped refusing candidates. */
void raft_timer_note_candidate(struct dqlite_node *n, const struct raft_envelope *request);

#endif
