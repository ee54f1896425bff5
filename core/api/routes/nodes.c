/* Nodes that leave, stay after all, or move. The routes only record what is wanted; core/jobs/membership.c carries it out. */
#include "core/api/routes/handlers.h"

#include "core/api/request/change.h"
#include "core/api/request/postpone.h"
#include "core/base/clock.h"
#include "core/control/health/health_shutdown.h"
#include "core/control/objection.h"
#include "core/control/standby_loss.h"
#include "core/host/member.h"
#include "core/host/nodes.h"
#include "core/jobs/comparison.h"
#include "core/jobs/membership.h"
#include "core/leader/leadership.h"
#include "core/leader/persist.h"
#include "core/records/policy_rows.h"
#include "core/records/sql.h"
#include "core/telemetry/shutdown.h"
#include "core/telemetry/verdict.h"
#include "core/trust/presented.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#define EVIDENCE_WAIT_MS 8000 /* longer than any profile takes to count a node as offline */
#define PROOF_WAIT_MS    10000 /* longer than it takes to notice a server or a receiver that hangs */
#define REFUSAL_WAIT_MS  3000

/* update: the statement that changes the node's row, which is made first if it is missing. */
static void commit_change(struct http_request *r, const struct config_node *n, const char *update, const char *text)
{
	struct buf b = {0};

	nodes_add_row(&b, "INSERT " ROSTER_ROW " ON CONFLICT (name) DO NOTHING;", n);
	buf_puts(&b, update);
	buf_puts(&b, "UPDATE roster_number SET number = number + 1;");
	change_record(r, &b, "", text, CHANGE_NEW_GENERATION);
}

/* Would the voters that are left, as far as they are online, still be a majority? */
static bool keeps_majority(int node)
{
	node_set left = agent_voters(host_agent())->members & ~node_bit(node);
	int64_t now = clock_now_ms();
	int online = 0, i;

	for (i = 0; i < (int)this_node->config->nodes_count; i++)
		if ((left & node_bit(i)) != 0 && ctl_is_online(leader_view(), i, now))
			online++;
	return online * 2 > node_set_count(left);
}

/* What the operator can do so that the group at this index gets another primary. */
static const char *way_to_move(size_t index)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	char why[256];

	if (g->state == STATE_STOPPED)
		return "start the group first: `mha-shell group start GROUP`";
	if (g->state == STATE_NEW || g->state == STATE_CREATING)
		return "wait until the group has been created, or run `mha-shell group remove GROUP`";
	if (g->state != STATE_STEADY)
		return "an operation is in progress: see `mha-shell cluster status`";
	if (g->is_paused)
		return "resume the group first: `mha-shell group resume GROUP`";
	if (!ctl_is_online(leader_view(), g->primary, clock_now_ms()))
		return "start the node, or see in `mha-shell cluster status` why the group has not failed over";
	if (!ctl_can_hand_over(leader_view(), index, why, sizeof why))
		return "add or repair a replica first, so that it can take over";
	return "switch over first: `mha-shell group switchover GROUP`";
}

static const char *notice_of_removal(int node)
{
	const struct group_record *g;
	const char *notice = "";

	for (size_t i = 0; notice[0] == '\0' && (g = ctl_group(leader_view(), i)) != NULL; i++) {
		struct group_record changed = *g;

		changed.leaving |= node_bit(node);
		if ((g->instances & node_bit(node)) != 0)
			notice = standby_loss_notice(leader_view(), &changed);
	}
	return notice;
}

void api_node_remove(struct http_request *r, int node)
{
	const struct config_node *n = &this_node->config->nodes[node];
	const struct group_record *g;
	char text[400];
	size_t i;

	for (i = 0; (g = ctl_group(leader_view(), i)) != NULL; i++) {
		if (g->state == STATE_STOPPED && (g->sync_set & node_bit(node)) != 0) {
			api_errorf(r, ERR_REFUSED, way_to_move(i), "node %s is a synchronous replica of the stopped group %s",
			           n->name, g->name);
			return;
		}
		if (g->primary != node && g->target != node)
			continue;
		api_errorf(r, ERR_REFUSED, way_to_move(i), "node %s is the primary of group %s", n->name, g->name);
		return;
	}
	if (!keeps_majority(node)) {
		api_errorf(r, ERR_REFUSED, "first bring other nodes online, or add a node",
		           "without node %s the online voters would not form a quorum", n->name);
		return;
	}
	if (presented_is_missing(node))
		snprintf(text, sizeof text,
		         "removing node %s from the cluster; unless `mha-shell cert show` lists its certificate, run "
		         "`mha-shell cert revoke SERIAL` before another host takes the name%s",
		         n->name, notice_of_removal(node));
	else
		snprintf(text, sizeof text, "removing node %s from the cluster%s", n->name, notice_of_removal(node));
	commit_change(r, n, sql_bind("UPDATE roster SET leaving_at = ? WHERE name = ?;", clock_wall_ms(), n->name), text);
}

void api_node_keep(struct http_request *r, int node)
{
	const struct config_node *n = &this_node->config->nodes[node];
	char text[128];

	if (!membership_is_leaving(node)) {
		api_errorf(r, ERR_REFUSED, NULL, "node %s is not being removed", n->name);
		return;
	}
	snprintf(text, sizeof text, "cancelled the removal of node %s", n->name);
	commit_change(r, n, sql_bind("UPDATE roster SET leaving_at = 0 WHERE name = ?;", n->name), text);
}

static bool is_address(const char *text)
{
	unsigned char ip[16];

	return inet_pton(AF_INET, text, ip) == 1 || inet_pton(AF_INET6, text, ip) == 1;
}

static const char *user_of_address(const char *address, int node)
{
	unsigned i;

	for (i = 0; i < this_node->config->nodes_count; i++)
		if ((int)i != node && !this_node->config->nodes[i].is_removed &&
		    strcmp(this_node->config->nodes[i].address, address) == 0)
			return node_name(i);
	return NULL;
}

void api_node_move(struct http_request *r, int node)
{
	const struct config_node *n = &this_node->config->nodes[node];
	json_auto_t *body = api_body(r);
	const char *address = json_string_value(json_object_get(body, "address")), *user;
	char text[256];

	if (body == NULL)
		return;
	if (address == NULL || !is_address(address)) {
		api_error(r, ERR_INVAL, "\"address\" must be a numeric IP address", NULL);
	} else if (ctl_is_online(leader_view(), node, clock_now_ms())) {
		api_errorf(r, ERR_REFUSED,
		           "stop mhad there, change `address` in its node.yaml, repeat this command, then start mhad",
		           "node %s is online at %s", n->name, n->address);
	} else if ((user = user_of_address(address, node)) != NULL &&
	           n->peer_port == config_find_node(this_node->config, user)->peer_port) {
		api_errorf(r, ERR_REFUSED, NULL, "address %s is used by node %s", address, user);
	} else {
		snprintf(text, sizeof text, "moved node %s from %s to %s", n->name, n->address, address);
		commit_change(r, n, sql_bind("UPDATE roster SET address = ? WHERE name = ?;", address, n->name), text);
	}
}

/* A node that has just failed still counts as online for a moment. */
static bool has_heard_all_since(int64_t since_ms)
{
	int64_t now_ms = clock_now_ms();

	for (int node = 0; node < (int)this_node->config->nodes_count; node++)
		if (ctl_is_heard(leader_view(), node, now_ms) &&
		    ctl_heartbeat_age(leader_view(), node, now_ms) > now_ms - since_ms)
			return false;
	return true;
}

/* False: r has been answered or postponed. */
static bool may_switch_over(struct http_request *r, const struct group_record *g)
{
	struct err e = ERR_INIT;

	if (objection_is_outdated(leader_view(), g->name, http_since_ms(r)) && postpone_for(r, OBJECTION_WAIT_MS))
		return false;
	if (comparison_is_pending(g->name, http_since_ms(r)) && postpone_for(r, COMPARISON_WAIT_MS))
		return false;
	if (objection_check_switchover(leader_view(), g->name, NODE_NONE, &e) != ERR_OK) {
		api_errorf(r, ERR_REFUSED, nullptr, "cannot switch group %s over: %s", g->name, e.text);
		return false;
	}
	return true;
}

/* The same. */
static bool may_go_down(struct http_request *r, int node, bool accepts_outage)
{
	const struct group_record *g;
	struct shutdown s;
	struct health h;

	if (!has_heard_all_since(http_since_ms(r)) && postpone_for(r, EVIDENCE_WAIT_MS))
		return false;
	verdict_judge(leader_view(), nullptr, &h);
	shutdown_judge(&h, node, &s);
	health_done(&h);

	/* A controller that has just started lacks some evidence, which must not be the ground for a refusal. */
	if (s.refusal[0] != '\0' && postpone_for(r, REFUSAL_WAIT_MS))
		return false;
	if (s.refusal[0] != '\0') {
		api_errorf(r, ERR_REFUSED,
		           "remove the cause (see `mha-shell cluster status`), or accept an outage with --force",
		           "node %s cannot go down now: %s", node_name(node), s.refusal);
		return false;
	}
	if (s.outage[0] != '\0' && !accepts_outage) {
		api_errorf(r, ERR_REFUSED, "confirm the outage with \"accept_outage\": true", "while node %s is down, %s",
		           node_name(node), s.outage);
		return false;
	}
	for (size_t i = 0; (g = ctl_group(leader_view(), i)) != nullptr; i++) {
		char why[256];

		if (g->primary != node || g->state != STATE_STEADY || !ctl_can_hand_over(leader_view(), i, why, sizeof why))
			continue;
		if (!may_switch_over(r, g))
			return false;
	}

	/* This wait comes last, so that it overlaps the others. The request is judged again whenever it returns. */
	if (!health_are_others_proven(leader_view(), node, http_since_ms(r)) && postpone_for(r, PROOF_WAIT_MS))
		return false;
	return true;
}

/* The controller then moves the node's roles, and its "shutdown" in the status shows how far that has come. */
void api_node_maintain(struct http_request *r, int node)
{
	const struct config_node *n = &this_node->config->nodes[node];
	json_auto_t *body = api_body(r);
	bool is_on = json_is_true(json_object_get(body, "on")), is_forced = json_is_true(json_object_get(body, "force"));
	const struct group_record *g;
	char text[512];
	struct buf b = {0};
	size_t i;

	if (body == NULL)
		return;
	if (is_on && !is_forced && !may_go_down(r, node, json_is_true(json_object_get(body, "accept_outage"))))
		return;
	sql_add(&b, "DELETE FROM policy WHERE name GLOB ?;", policy_name("*", n->name, FORCED_AWAY_ROW));
	for (i = 0; is_on && is_forced && (g = ctl_group(leader_view(), i)) != NULL; i++)
		if (g->primary == node)
			policy_put(&b, policy_name(g->name, n->name, FORCED_AWAY_ROW), "yes");
	snprintf(text, sizeof text, is_on ? "node %s entered maintenance" : "node %s left maintenance", n->name);
	sql_add(&b, "UPDATE node SET maintenance = ? WHERE name = ?;", is_on, n->name);

	/* The barrier makes a concurrent request wait, and then count this node as down. */
	change_record(r, &b, "", text, CHANGE_REPEATABLE | CHANGE_BARRIER);
}
