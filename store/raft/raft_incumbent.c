#include "store/raft/raft_incumbent.h"

#include "store/raft/raft_peer.h"

/* A leader gets answers to each heartbeat. Other nodes can count only on the periodic reports. */
static void detect_isolation(struct incumbent *in, const struct raft_view *view, int64_t now_ms)
{
	int64_t limit_ms = in->election_ms / 2 + (view->is_leader ? 0 : PEER_REPORT_MS);

	if (in->term != 0 && now_ms - in->received_ms > limit_ms)
		in->head_start_until_ms = now_ms + INCUMBENT_HEAD_START_MS;
}

/* A pre-vote leaves the term unchanged, so neither a real election nor a transfer is ever affected. */
static bool has_head_start(const struct incumbent *in, const struct raft_view *view, int64_t now_ms)
{
	return view->term == in->term && now_ms < in->head_start_until_ms;
}

enum incumbent_action incumbent_tick(struct incumbent *in, const struct raft_view *view, int64_t now_ms)
{
	bool was_paused = now_ms - in->tick_ms > in->election_ms / 2;

	in->tick_ms = now_ms;
	detect_isolation(in, view, now_ms);
	if (view->has_leader) {
		in->term = view->term;
		in->is_self = view->is_leader;
		return was_paused ? INCUMBENT_RESTART_TIMER : INCUMBENT_NOTHING;
	}
	return in->is_self && has_head_start(in, view, now_ms) ? INCUMBENT_CAMPAIGN : INCUMBENT_NOTHING;
}

void incumbent_receive(struct incumbent *in, const struct raft_view *view, int64_t now_ms)
{
	detect_isolation(in, view, now_ms);
	in->received_ms = now_ms;
}

bool incumbent_is_awaited(const struct incumbent *in, const struct raft_view *view, int64_t now_ms)
{
	return !in->is_self && has_head_start(in, view, now_ms);
}
