#include "core/jobs/proposals.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/host/member.h"
#include "core/host/nodes.h"
#include "core/host/own_catalog.h"
#include "core/host/own_config.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/node/pending.h"

#include <assert.h>
#include <string.h>

#define ANSWER_MS 5000
#define SLACK_MS  2000 /* after the check of an adoption, which ends by itself */

static struct {
	proposal_cb cb; /* NULL: none is in progress */
	uint64_t generation;
	json_int_t catalog_number;
	bool has_vips;
	int64_t until_ms, answered_ms;
	node_set answered, running;
	int awaited;
	struct err verdict; /* the first refusal, or why the check has failed */
	uint16_t other_port;
} proposal;

bool proposals_is_busy(void)
{
	return proposal.cb != NULL;
}

static void note_answer(struct pending *, int node, const json_t *frame)
{
	const char *refusal = object_text(frame, "refusal");

	proposal.answered |= node_bit(node);
	proposal.answered_ms = clock_now_ms();
	if (json_is_true(json_object_get(frame, "runs")))
		proposal.running |= node_bit(node);
	if (refusal[0] != '\0' && proposal.verdict.code == ERR_OK) {
		(void)err_set(&proposal.verdict, ERR_REFUSED, "node %s: %s", node_name(node), refusal);
		proposal.other_port = (uint16_t)object_number(frame, "other_port");
	}
}

/* Promise 1: a node that the leader cannot reach may still hold the address for a former owner. Its lease needs a grant from a
 * voter that has answered, and that voter sends it the catalog first. So one lease later it no longer holds the address. */
static bool may_be_held(int64_t now_ms)
{
	for (int node = 0; proposal.has_vips && node < (int)this_node->config->nodes_count; node++)
		if ((proposal.answered & node_bit(node)) == 0 && nodes_is_member(node_name(node)) &&
		    this_node->config->nodes[node].role != NODE_ARBITER)
			return now_ms - proposal.answered_ms <= this_node->member.profile->lease_ms;
	return false;
}

static bool has_cluster_changed(void)
{
	return !node_has_generation() || this_node->generation != proposal.generation ||
	       object_number(own_catalog(), "number") != proposal.catalog_number;
}

/* The first node that is online and has not answered, or NODE_NONE. */
static int find_awaited(const struct pending *p)
{
	for (int node = 0; node < MAX_NODES; node++)
		if ((p->asked & ~proposal.answered & node_bit(node)) != 0 &&
		    (node == this_node->self || ctl_is_online(leader_view(), node, clock_now_ms())))
			return node;
	return NODE_NONE;
}

static bool is_decided(struct pending *p)
{
	node_set voters = agent_voters(host_agent())->members;

	/* The time limit is for the nodes. It ends neither a refresh nor the wait for a lease. */
	p->deadline_ms = PENDING_FOREVER;
	if (has_cluster_changed() || proposal.verdict.code != ERR_OK)
		return true;
	if (!node_is_controller())
		return false;
	proposal.awaited = find_awaited(p);
	if (proposal.awaited != NODE_NONE) {
		p->deadline_ms = proposal.until_ms;
		return false;
	}
	if (2 * node_set_count(proposal.answered & voters) > node_set_count(voters))
		return !may_be_held(clock_now_ms());
	(void)err_set(&proposal.verdict, ERR_NOQUORUM, "too few voters are online to check the request");
	return true;
}

static void finish(const struct pending *p, enum pending_outcome outcome)
{
	proposal_cb cb = proposal.cb;
	struct err e = proposal.verdict;

	if (has_cluster_changed())
		(void)err_set(&e, ERR_NOQUORUM, "the cluster changed while the nodes were checking the request: try again");
	else if (outcome == PENDING_TIMEOUT)
		(void)err_set(&e, ERR_TIMEOUT, "node %s did not check the request in time", node_name(proposal.awaited));
	proposal.cb = NULL;
	cb(p->arg, &e, proposal.running, proposal.other_port);
}

void proposals_begin(json_t *request, proposal_cb cb, void *arg)
{
	static const struct pending_kind check = {.scope = PENDING_IN_LEADERSHIP,
	                                          .reply = "proposal-checked",
	                                          .on_reply = note_answer,
	                                          .is_ready = is_decided,
	                                          .on_end = finish};

	assert(!proposals_is_busy());
	memset(&proposal, 0, sizeof proposal);
	proposal.cb = cb;
	proposal.generation = this_node->generation;
	proposal.catalog_number = object_number(own_catalog(), "number");
	proposal.has_vips = json_array_size(json_object_get(request, "vips")) > 0;
	proposal.until_ms =
	        clock_now_ms() + (json_object_get(request, "adopt") != NULL ? GROUP_ADOPTION_MS + SLACK_MS : ANSWER_MS);

	struct pending *p = pending_begin(&check, arg, proposal.until_ms);

	json_object_set_new(request, "t", json_string("propose"));
	for (int node = 0; node < (int)this_node->config->nodes_count; node++)
		if (node == this_node->self ||
		    (nodes_is_member(node_name(node)) && link_is_up(this_node->hub, node_name(node))))
			pending_ask(p, node, json_incref(request));
	json_decref(request);
}
