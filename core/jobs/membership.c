/* The members of the cluster. Hosts that have joined are taken in as standbys, voters_next() says who votes, nodes that leave
 * lose their vote, their roles and their place. One change at a time; a change that was interrupted is found again by the next
 * controller. The voter set changes again only when a majority has granted leases under the present one, and L has passed since
 * (lease_is_settled says why). */
#include "core/jobs/membership.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/control/model/voters.h"
#include "core/host/member.h"
#include "core/host/peers.h"
#include "core/jobs/membership_job.h"
#include "core/leader/group_rows.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/node/notes.h"
#include "core/node/outbox.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"
#include "core/trust/key_sharing.h"

#include <stdio.h>
#include <string.h>

#define TICK_EVERY_MS 200
#define HEARD_MS      1500
#define POLL_MS       500
#define ALIGN_MS      3000

struct membership membership;

/* --- what the store says --- */

static void read_members(const json_t *all)
{
	const struct config *config = this_node->config;
	const json_t *list = json_object_get(all, "nodes"), *o;
	size_t i;
	int node;

	memset(membership.nodes, 0, sizeof membership.nodes);
	json_array_foreach(list, i, o)
	{
		node = codec_node(config, object_text(o, "name"));
		if (node == NODE_NONE)
			continue;
		membership.nodes[node].is_member = true;
		str_copy(membership.nodes[node].raft_id, sizeof membership.nodes[node].raft_id, object_text(o, "raft_id"));
		str_copy(membership.nodes[node].raft_address, sizeof membership.nodes[node].raft_address,
		         object_text(o, "raft_address"));
	}
	list = json_object_get(json_object_get(all, "roster"), "nodes");
	json_array_foreach(list, i, o)
	{
		node = codec_node(config, object_text(o, "name"));
		if (node == NODE_NONE)
			continue;
		membership.nodes[node].is_leaving = object_number(o, "leaving") != 0;
		membership.nodes[node].is_removed = json_is_true(json_object_get(o, "removed"));
	}
}

void membership_begin(const json_t *all)
{
	const json_t *voters = json_object_get(all, "voters");
	uint64_t number = (uint64_t)object_number(voters, "number");
	int64_t now = clock_now_ms();

	read_members(all);
	if (membership.begun_ms == 0)
		membership.begun_ms = now;
	membership.voters.number = number;
	membership.is_active = codec_set_parse(this_node->config, object_text(voters, "members"), &membership.voters.members);
	if (number == 0) /* `cluster init` has not finished, and writes the first member itself */
		membership.is_active = false;
	else if (!membership.is_active)
		log_error("membership", "the voter set names an unknown node: %s", object_text(voters, "members"));
	if (membership.is_active && host_agent() != NULL)
		agent_set_voters(host_agent(), &membership.voters);
	membership.is_busy = false;
	membership.aligned_ms = 0;
}

void membership_end(void)
{
	membership.is_active = false;
	membership.is_busy = false;
	membership.begun_ms = 0;
	membership.non_voters = 0;
}

/* --- a host that has not joined yet --- */

void membership_frame(int node, const char *type, const json_t *o)
{
	const char *uuid = json_string_value(json_object_get(o, "uuid")), *profile = object_text(o, "profile");

	(void)node;
	(void)type;
	/* Asked again with every join frame until node.json says that it is done. */
	if (!this_node->member.is_member && uuid != NULL && profile_find(profile) != NULL)
		records_query(sql_bind("CALL mha_join(?, ?)", uuid, profile), MEMBERSHIP_CHANGE_MS, NULL, NULL);
}

static void tell_to_join(int node)
{
	outbox_send_object(node, json_pack("{s:s,s:s,s:s}", "t", "join", "uuid", this_node->member.uuid, "profile",
	                                   this_node->member.profile->name));
}

/* --- what to do next --- */

/* A member's name with another identity: a wiped host, or two hosts with one name. It is never taken in silently. */
static void check_identity(int node)
{
	const struct hb_extra *x = &heartbeats_of(node)->extra;

	if (strcmp(x->raft_id, membership.nodes[node].raft_id) == 0 || x->raft_id[0] == '\0' ||
	    (membership.refused & node_bit(node)) != 0)
		return;
	membership.refused |= node_bit(node);
	log_error("membership",
	          "node \"%s\" is a member with store id %s, but the host using that name has %s: its state was erased, or two "
	          "hosts have the same name. Remove the node (mha-shell node remove %s) and rejoin with a new join token, or "
	          "rename the host",
	          node_name(node), membership.nodes[node].raft_id, x->raft_id, node_name(node));
}

/* Two hosts were initialised, or one was a member elsewhere. */
static void say_stranger(int node)
{
	char text[NOTE_SIZE];

	if ((membership.strangers & node_bit(node)) != 0)
		return;
	membership.strangers |= node_bit(node);
	notes_say(peers_stranger(node, text, sizeof text), true);
}

static void instances_registered(void *arg, const struct store_answer *got)
{
	if (got->outcome != STORE_DONE) {
		membership_committed(arg, got);
		return;
	}
	membership.is_busy = false;
	leader_refresh("an instance joined its group; reloading the cluster state");
}

/* A new generation interrupts the leader's VIPs. It is needed only if the number of synchronous replicas may change. */
static void register_instances(int node)
{
	const struct group_record *g;
	store_cb done = instances_registered;
	AUTO(buf_done) struct buf b = {};
	size_t i;

	for (i = 0; !membership.nodes[node].is_leaving && (g = ctl_group(leader_view(), i)) != NULL; i++) {
		if ((g->instances & node_bit(node)) != 0 || ctl_instance(leader_view(), i, node) == NULL)
			continue;
		if (b.len == 0)
			txn_begin(&b);
		sql_add(&b, "INSERT OR IGNORE INTO db_instance (group_name, node) VALUES (?, ?);", g->name, node_name(node));
		group_rows_drop_been_sync(&b, g->name, node_name(node));
		if (node_set_count(g->instances) >= 3)
			done = membership_committed;
		log_info("membership", "node %s joined group %s", node_name(node), g->name);
	}
	if (b.len > 0) {
		buf_puts(&b, "SELECT 1");
		membership.is_busy = true;
		records_query(b.data, MEMBERSHIP_CHANGE_MS, done, NULL);
	}
}

static bool is_heard(int node, int64_t now)
{
	const struct last_heartbeat *l = heartbeats_of(node);

	return l->is_heard && now - l->at_ms <= HEARD_MS;
}

/* A voter that has just started grants nothing for L: it gets a vote when it can vote, so that leases are held throughout. */
bool membership_is_ready(int node, int64_t now)
{
	int64_t settled = this_node->member.profile->lease_ms + POLL_MS;

	return is_heard(node, now) && heartbeats_of(node)->extra.cluster_uuid[0] != '\0' &&
	       now - heartbeats_of(node)->incarnation_since_ms > settled;
}

static void look_at(int node, int64_t now)
{
	const struct member_node *n = &membership.nodes[node];

	if (this_node->config->nodes[node].is_removed)
		return;
	if (peers_is_stranger(node))
		say_stranger(node);
	if (!is_heard(node, now))
		return;
	if (heartbeats_of(node)->extra.cluster_uuid[0] == '\0') {
		if (n->is_member)
			check_identity(node);
		else
			tell_to_join(node);
	} else if (n->is_member) {
		check_identity(node);
		register_instances(node);
	} else if (heartbeats_of(node)->extra.raft_id[0] != '\0' && !key_sharing_is_due(node)) {
		/* A data node gets the store only once it can decrypt the secrets in it. */
		membership_start(JOB_TAKE_IN, node, "has joined");
	}
}

static int domain_number(const struct config *c, unsigned node)
{
	unsigned i;

	if (c->nodes[node].failure_domain[0] == '\0')
		return -1;
	for (i = 0; strcmp(c->nodes[i].failure_domain, c->nodes[node].failure_domain) != 0; i++)
		;
	return (int)i;
}

static void fill_voters(int64_t now, struct voters_node *list)
{
	const struct config *config = this_node->config;
	unsigned i;

	memset(list, 0, MAX_NODES * sizeof *list);
	for (i = 0; i < config->nodes_count; i++) {
		/* This controller knows of a silence only since it began. */
		int64_t heard = heartbeats_of(i)->at_ms > membership.begun_ms ? heartbeats_of(i)->at_ms : membership.begun_ms;

		list[i].is_member = membership.nodes[i].is_member;
		list[i].is_voter = (membership.voters.members & node_bit((int)i)) != 0;
		list[i].is_arbiter = config->nodes[i].role == NODE_ARBITER;
		list[i].is_leaving = membership.nodes[i].is_leaving;
		list[i].is_ready = membership_is_ready((int)i, now);
		list[i].silent_ms = is_heard((int)i, now) ? 0 : now - heard;
		list[i].domain = domain_number(config, i);
	}
}

bool membership_may_change(int64_t now_ms)
{
	const struct agent *a = host_agent();

	return a != NULL && agent_voters(a)->number == membership.voters.number && agent_voters_settled(a, now_ms);
}

static void change_voters(int64_t now)
{
	const struct voters_policy policy = {.gone_ms = policy_of_cluster("replace_after_s").number * 1000};
	struct voters_node list[MAX_NODES];
	struct voters_step step;
	int other;

	if (!membership_may_change(now))
		return;
	if (membership.aligned_ms == 0 || now - membership.aligned_ms > ALIGN_MS) {
		membership_start(JOB_ALIGN, this_node->self, "");
		return;
	}
	fill_voters(now, list);
	voters_next(list, (int)this_node->config->nodes_count, this_node->self, &policy, &step);
	if (step.change == VOTERS_ADD) {
		membership_start(JOB_VOTE, step.node, step.reason);
	} else if (step.change == VOTERS_REMOVE && step.node != this_node->self) {
		membership_start(JOB_UNVOTE, step.node, step.reason);
	} else if (step.change == VOTERS_REMOVE) {
		/* Nobody takes his own vote away: another voter leads first and does it. */
		int next = NODE_NONE;

		for (other = 0; other < (int)this_node->config->nodes_count; other++)
			if (other != this_node->self && list[other].is_voter && list[other].is_ready &&
			    !list[other].is_leaving && !list[other].is_arbiter &&
			    (next == NODE_NONE || ctl_is_maintenance(leader_view(), next)))
				next = other;
		if (next != NODE_NONE)
			leadership_transfer(next, "this node loses its vote");
	}
}

/* --- nodes that leave --- */

/* Why the node cannot go yet; "" when it can. */
static void find_obstacle(int node, char *buf, size_t size)
{
	const struct group_record *g;
	unsigned i;

	buf[0] = '\0';
	if ((membership.voters.members & node_bit(node)) != 0)
		snprintf(buf, size, "it remains a voter until another voter change completes");
	for (i = 0; buf[0] == '\0' && (g = ctl_group(leader_view(), i)) != NULL; i++) {
		if (g->primary == node || g->target == node)
			snprintf(buf, size, "it is the primary of group %s: switch over first", g->name);
		else if ((g->sync_set & node_bit(node)) != 0)
			snprintf(buf, size, "group %s still waits for its acknowledgements", g->name);
	}
}

static void let_leave(void)
{
	char obstacle[sizeof membership.waits_for];
	int i;

	for (i = 0; i < (int)this_node->config->nodes_count && !membership.is_busy; i++) {
		if (!membership.nodes[i].is_leaving || membership.nodes[i].is_removed)
			continue;
		find_obstacle(i, obstacle, sizeof obstacle);
		if (obstacle[0] == '\0')
			membership_start(JOB_DISMISS, i, "has left the cluster");
		else if (strcmp(obstacle, membership.waits_for) != 0)
			log_info("membership", "node %s has not left yet: %s", node_name(i), obstacle);
		str_copy(membership.waits_for, sizeof membership.waits_for, obstacle);
	}
}

const char *membership_obstacle(int node)
{
	static char text[sizeof membership.waits_for];

	if (!membership.is_active || !membership.nodes[node].is_leaving || leader_view() == NULL)
		return "";
	find_obstacle(node, text, sizeof text);
	return text;
}

bool membership_is_leaving(int node)
{
	return membership.is_active && membership.nodes[node].is_leaving;
}

/* --- nodes that move --- */

bool membership_lacks_vote(int node)
{
	return (membership.non_voters & node_bit(node)) != 0;
}

static void let_move(void)
{
	const struct config *c = this_node->config;
	char address[64];
	unsigned i;

	for (i = 0; i < c->nodes_count && !membership.is_busy; i++) {
		if (!membership.nodes[i].is_member || membership.nodes[i].is_leaving || (int)i == this_node->self)
			continue;
		snprintf(address, sizeof address, strchr(c->nodes[i].address, ':') != NULL ? "[%s]:%u" : "%s:%u",
		         c->nodes[i].address, c->nodes[i].raft_port);
		if (strcmp(address, membership.nodes[i].raft_address) == 0)
			continue;
		str_copy(membership.job.address, sizeof membership.job.address, address);
		membership_start(JOB_MOVE, (int)i, "changed its address");
	}
}

void membership_tick(void)
{
	int64_t now = clock_now_ms();
	unsigned i;

	if (!membership.is_active || membership.is_busy || leader_view() == NULL ||
	    now - membership.ticked_ms < TICK_EVERY_MS || now < membership.retry_ms)
		return;
	membership.ticked_ms = now;
	for (i = 0; i < this_node->config->nodes_count && !membership.is_busy; i++)
		look_at((int)i, now);
	if (!membership.is_busy)
		let_move();
	if (!membership.is_busy)
		change_voters(now);
	if (!membership.is_busy && membership.is_active)
		let_leave();
}
