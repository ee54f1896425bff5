/* Nodes that leave, stay after all, or move. The routes only record what is wanted; core/jobs/membership.c carries it out. */
#include "core/api/api.h"
#include "core/api/request/change.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/jobs/trust.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* change: what is set in the node's row, SQL. */
static void commit_change(struct control *c, struct http_request *r, const struct config_node *n, const char *change,
                          const char *text)
{
	struct buf b = {0};

	buf_printf(&b,
	           "INSERT INTO roster (name, address, peer_port, raft_port, sql_port, role, failure_domain) VALUES ('%s', "
	           "'%s', %u, "
	           "%u, %u, '%s', '%s') ON CONFLICT (name) DO NOTHING;",
	           n->name, n->address, n->peer_port, n->raft_port, n->sql_port, n->role, n->failure_domain);
	buf_printf(&b, "UPDATE roster SET %s WHERE name = '%s';", change, n->name);
	buf_puts(&b, "UPDATE roster_number SET number = number + 1;");
	change_record(c, r, b.data, text);
	buf_done(&b);
}

/* Would the voters that are left, as far as they are online, still be a majority? */
static bool keeps_majority(struct control *c, int node)
{
	node_set left = agent_voters(c->agent)->members & ~node_bit(node);
	int64_t now = clock_now_ms();
	int online = 0, i;

	for (i = 0; i < (int)c->config->nodes_count; i++)
		if ((left & node_bit(i)) != 0 && ctl_is_online(c->ctl, i, now))
			online++;
	return online * 2 > node_set_count(left);
}

static void remove_node(struct control *c, struct http_request *r, int node)
{
	const struct config_node *n = &c->config->nodes[node];
	const struct group_record *g;
	char text[256], change[64];
	size_t i;

	for (i = 0; (g = ctl_group(c->ctl, i)) != NULL; i++) {
		if (g->primary != node && g->target != node)
			continue;
		snprintf(text, sizeof text, "node %s is the primary of group %s", n->name, g->name);
		api_error(r, ERR_REFUSED, text, "switch over first: `mha-shell group switchover GROUP`");
		return;
	}
	if (!keeps_majority(c, node)) {
		snprintf(text, sizeof text, "without node %s the online voters would not form a quorum", n->name);
		api_error(r, ERR_REFUSED, text, "first bring other nodes online, or add a node");
		return;
	}
	snprintf(text, sizeof text, "removing node %s from the cluster", n->name);
	snprintf(change, sizeof change, "leaving_at = %" PRId64, clock_wall_ms());
	commit_change(c, r, n, change, text);
}

static void keep_node(struct control *c, struct http_request *r, int node)
{
	const struct config_node *n = &c->config->nodes[node];
	char text[128];

	if (!membership_is_leaving(c->membership, node)) {
		snprintf(text, sizeof text, "node %s is not being removed", n->name);
		api_error(r, ERR_REFUSED, text, NULL);
		return;
	}
	snprintf(text, sizeof text, "cancelled the removal of node %s", n->name);
	commit_change(c, r, n, "leaving_at = 0", text);
}

static bool is_address(const char *text)
{
	unsigned char ip[16];

	return inet_pton(AF_INET, text, ip) == 1 || inet_pton(AF_INET6, text, ip) == 1;
}

static const char *user_of_address(const struct control *c, const char *address, int node)
{
	unsigned i;

	for (i = 0; i < c->config->nodes_count; i++)
		if ((int)i != node && !c->config->nodes[i].is_removed && strcmp(c->config->nodes[i].address, address) == 0)
			return c->config->nodes[i].name;
	return NULL;
}

static void move_node(struct control *c, struct http_request *r, int node)
{
	const struct config_node *n = &c->config->nodes[node];
	json_t *body = api_body(r);
	const char *address = json_string_value(json_object_get(body, "address")), *user;
	char text[256], change[80];

	if (body == NULL)
		return;
	if (address == NULL || !is_address(address)) {
		api_error(r, ERR_INVAL, "\"address\" must be a numeric IP address", NULL);
	} else if (ctl_is_online(c->ctl, node, clock_now_ms())) {
		snprintf(text, sizeof text, "node %s is online at %s", n->name, n->address);
		api_error(r, ERR_REFUSED, text,
		          "stop mhad there, change `address` in its node.yaml, repeat this command, then start mhad");
	} else if ((user = user_of_address(c, address, node)) != NULL &&
	           n->peer_port == config_find_node(c->config, user)->peer_port) {
		snprintf(text, sizeof text, "address %s is used by node %s", address, user);
		api_error(r, ERR_REFUSED, text, NULL);
	} else {
		snprintf(text, sizeof text, "moved node %s from %s to %s", n->name, n->address, address);
		snprintf(change, sizeof change, "address = '%s'", address);
		commit_change(c, r, n, change, text);
	}
	json_decref(body);
}

/* A primary there is handed over by the rules (348); here it is only refused what cannot come true. */
static void maintain_node(struct control *c, struct http_request *r, int node)
{
	const struct config_node *n = &c->config->nodes[node];
	json_t *body = api_body(r);
	bool is_on = json_is_true(json_object_get(body, "on")), is_forced = json_is_true(json_object_get(body, "force"));
	const struct group_record *g;
	char text[512], why[256], sql[128];
	size_t i;

	if (body == NULL)
		return;
	json_decref(body);
	for (i = 0; is_on && !is_forced && (g = ctl_group(c->ctl, i)) != NULL; i++) {
		if (g->primary != node || ctl_can_hand_over(c->ctl, i, why, sizeof why))
			continue;
		snprintf(text, sizeof text, "node %s is the primary of group %s, and no replica can be promoted: %s", n->name,
		         g->name, why);
		api_error(r, ERR_REFUSED, text,
		          "start a replica first, or use --force to enter maintenance while remaining the primary");
		return;
	}
	snprintf(text, sizeof text, is_on ? "node %s entered maintenance" : "node %s left maintenance", n->name);
	snprintf(sql, sizeof sql, "UPDATE node SET maintenance = %d WHERE name = '%s';", is_on, n->name);
	change_set(c, r, sql, text);
}

bool api_node_verb(struct control *c, struct http_request *r, const struct api_route *route)
{
	static const struct {
		const char *verb;
		void (*run)(struct control *c, struct http_request *r, int node);
	} verbs[] = {{"remove", remove_node}, {"keep", keep_node}, {"move", move_node}, {"maintenance", maintain_node}};
	char text[128];
	size_t i;
	int node;

	if (!api_route_names(route, "nodes"))
		return false;
	node = codec_node(c->config, route->name);
	for (i = 0; i < sizeof verbs / sizeof verbs[0]; i++) {
		if (strcmp(route->verb, verbs[i].verb) != 0)
			continue;
		if (node == NODE_NONE || c->config->nodes[node].is_removed) {
			snprintf(text, sizeof text, "node \"%s\" does not exist", route->name);
			api_error(r, ERR_NOTFOUND, text, "see `mha-shell node list`");
			return true;
		}
		verbs[i].run(c, r, node);
		return true;
	}
	return false;
}
