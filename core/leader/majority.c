#include "core/leader/majority.h"

#include "core/base/log.h"
#include "core/host/member.h"
#include "core/node/heartbeats.h"
#include "core/node/old_peers.h"
#include "core/records/records.h"

#include <string.h>

#define TRANSFER_MS 3000
#define RETRY_MS    1000

static struct {
	bool is_busy;
	int64_t retry_ms;
} transfer;

/* Whether the voters other than these are too few for a majority. */
static bool is_blocking(node_set nodes)
{
	node_set voters = agent_voters(host_agent())->members;

	return (voters & nodes) != 0 && 2 * node_set_count(voters & nodes) >= node_set_count(voters);
}

bool majority_is_heard(int64_t now_ms)
{
	node_set missing = 0;

	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct last_heartbeat *l = heartbeats_of(node);

		if (node != this_node->self && (!l->is_heard || now_ms - l->at_ms > this_node->member.profile->silence_ms))
			missing |= node_bit(node);
	}
	return !is_blocking(missing);
}

bool majority_is_old(int64_t now_ms)
{
	return is_blocking(old_peers_running(now_ms));
}

static void transferred_cb(void *, const struct store_answer *got)
{
	transfer.is_busy = false;
	if (got->outcome != STORE_DONE)
		log_warn("controller", "could not transfer leadership: %s %s", got->sqlstate, got->message);
}

static void begin_transfer(const char *raft_id, int64_t now_ms)
{
	transfer.is_busy = true;
	transfer.retry_ms = now_ms + RETRY_MS;
	records_query(sql_bind("CALL mha_transfer(?)", raft_id), TRANSFER_MS, transferred_cb, nullptr);
}

static void hand_to_old_peer(int64_t now_ms)
{
	node_set candidates = old_peers_running(now_ms) & agent_voters(host_agent())->members;

	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		if ((candidates & node_bit(node)) == 0 || this_node->config->nodes[node].role == NODE_ARBITER)
			continue;
		log_info("controller", "too many voters run an old release -> transferring leadership to %s", node_name(node));
		begin_transfer(old_peers_raft_id(node), now_ms);
		return;
	}
}

/* Releases before 0.4.0 keep the leadership without a lease, and nothing would fail over. */
static void take_from_old_peer(const char *leader_id, int64_t now_ms)
{
	node_set running = old_peers_running(now_ms);

	if (running == 0 || config_is_arbiter(this_node->config) || !heartbeats_own()->store.is_voting ||
	    !majority_is_heard(now_ms))
		return;
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		if ((running & node_bit(node)) == 0 || strcmp(old_peers_raft_id(node), leader_id) != 0)
			continue;
		log_info("controller", "%s leads the store with an old release -> taking over the leadership", node_name(node));
		begin_transfer(this_node->member.raft_id, now_ms);
		return;
	}
}

void majority_steer(const char *leader_id, int64_t now_ms)
{
	if (transfer.is_busy || now_ms < transfer.retry_ms)
		return;
	if (!this_node->is_leader)
		take_from_old_peer(leader_id, now_ms);
	else if (majority_is_old(now_ms))
		hand_to_old_peer(now_ms);
}
