#include "store/dqlite/raft_timer.h"

#include "store/shim/raft_hook.h"

#include <src/raft/log.h>
#include <src/server.h>

void raft_timer_restart(struct dqlite_node *n)
{
	n->raft.election_timer_start = n->raft_io.time(&n->raft_io);
}

/* dqlite draws a new timeout for each campaign. */
void raft_timer_expire(struct dqlite_node *n)
{
	if (n->raft.state == RAFT_FOLLOWER)
		n->raft.follower_state.randomized_election_timeout = 0;
	else if (n->raft.state == RAFT_CANDIDATE)
		n->raft.candidate_state.randomized_election_timeout = 0;
}

static bool has_older_log(const struct raft *r, const struct raft_request_vote *candidate)
{
	raft_term term = logLastTerm(r->log);

	return candidate->last_log_term != term ? candidate->last_log_term < term
	                                        : candidate->last_log_index < logLastIndex(r->log);
}

void raft_timer_note_candidate(struct dqlite_node *n, const struct raft_envelope *request)
{
	struct raft_message *m = (struct raft_message *)request->message; /* dqlite has not seen it yet */
	const struct raft *r = &n->raft;

	if (r->state == RAFT_FOLLOWER && r->follower_state.current_leader.id == m->server_id)
		m->request_vote.disrupt_leader = true; /* as in a transfer */
	if (r->state == RAFT_CANDIDATE && r->candidate_state.in_pre_vote && has_older_log(r, &m->request_vote))
		raft_timer_expire(n);
}
