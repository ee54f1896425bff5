/* Who may be linked with, and what a node makes of being refused. */
#include "core/host/peers.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/host/clones.h"
#include "core/host/effects.h"
#include "core/host/member.h"
#include "core/host/nodes.h"
#include "core/host/own_catalog.h"
#include "core/host/upstreams.h"
#include "core/host/vip_clients.h"
#include "core/link/codec.h"
#include "core/node/node.h"
#include "core/node/old_peers.h"

#include <stdio.h>
#include <string.h>

#define OUTCAST_MS 3000
#define ALONE_MS   10000

static struct {
	node_set refused_by;             /* peers that refuse us, or that we refuse as members of another cluster */
	int64_t refused_ms;              /* since when there is one */
	node_set members_met;            /* peers whose hello named our cluster's uuid */
	char strangers[MAX_NODES][48];   /* the other cluster's uuid that a peer's last hello named; "" none */
	char mismatches[MAX_NODES][256]; /* how a peer was readdressed differently; "" none */
	bool has_accepted_member;        /* a member of the cluster has linked with us */
	bool is_alone_said;
} peers;

static void note_refusal(const char *peer)
{
	if (peers.refused_by == 0)
		peers.refused_ms = clock_now_ms();
	peers.refused_by |= node_bit(codec_node(this_node->config, peer));
}

/* Refused by most of the others for a while and taken in by nobody: this node is set up wrongly, and waiting does not help. One
 * wrong host alone never stops a good one, and whoever leads, or is the only voter, is a cluster of its own. */
static bool is_outcast(int64_t now)
{
	int others = (int)this_node->config->nodes_count - 1;

	if (host_agent() != NULL && agent_voters(host_agent())->members == node_bit(this_node->self))
		return false;
	return peers.refused_by != 0 && now - peers.refused_ms > OUTCAST_MS && !peers.has_accepted_member &&
	       !this_node->is_leader && node_set_count(peers.refused_by) * 2 > others;
}

bool peers_is_stranger(int node)
{
	return peers.strangers[node][0] != '\0';
}

const char *peers_stranger(int node, char *buf, size_t size)
{
	buf[0] = '\0';
	if (peers.strangers[node][0] != '\0')
		snprintf(buf, size,
		         "node \"%s\" is a member of another cluster (uuid %s, this is %s): to join this one, stop its mhad, "
		         "empty its state directory and start it again",
		         node_name(node), peers.strangers[node], this_node->member.uuid);
	return buf;
}

static void note_uuid(int node, const char *uuid)
{
	bool is_stranger = this_node->member.is_member && strcmp(uuid, this_node->member.uuid) != 0;

	str_copy(peers.strangers[node], sizeof peers.strangers[node], is_stranger ? uuid : "");
}

const char *peers_mismatch(int node)
{
	return peers.mismatches[node];
}

/* This is no reason to exit: the peer may be a clone, or this host may be readdressed later. */
static bool is_readdressed_alike(int node, const char *history, char *reason, size_t size)
{
	const char *own = nodes_history();

	if (strcmp(history, own) == 0)
		return true;
	while (strncmp(history, own, strcspn(own, ";") + 1) == 0) {
		history += strcspn(history, ";") + 1;
		own += strcspn(own, ";") + 1;
	}
	snprintf(reason, size, "run the same `mhad readdress` on every host: %s has \"%.*s\", but %s has \"%.*s\"",
	         node_name(node), (int)strcspn(history, ";"), history, this_node->config->node, (int)strcspn(own, ";"), own);
	if (!link_is_up(this_node->hub, node_name(node)))
		str_copy(peers.mismatches[node], sizeof peers.mismatches[node], reason);
	return false;
}

bool peers_hello(void *arg, const char *peer, const char *json, char *reason, size_t size)
{
	json_auto_t *o = json_loads(json, 0, NULL);
	const char *cluster = json_string_value(json_object_get(o, "cluster"));
	const char *uuid = json_string_value(json_object_get(o, "uuid"));
	const char *address = json_string_value(json_object_get(o, "address"));
	const struct config_node *n = config_find_node(this_node->config, peer);
	int node = codec_node(this_node->config, peer);

	(void)arg;
	reason[0] = '\0';
	if (uuid != NULL && n != NULL)
		note_uuid(node, uuid);
	if (n != NULL && !n->is_removed && this_node->member.is_member &&
	    strcmp(object_text(o, "uuid"), this_node->member.uuid) == 0 &&
	    !is_readdressed_alike(node, object_text(o, "readdressed"), reason, size))
		return false;
	if (cluster == NULL || uuid == NULL || address == NULL || n == NULL)
		snprintf(reason, size, "node \"%s\" did not identify itself", peer);
	else if (n->is_removed)
		snprintf(reason, size,
		         "node \"%s\" was removed from the cluster: empty its state directory and use a new join token", peer);
	else if (strcmp(cluster, this_node->config->cluster) != 0)
		snprintf(reason, size,
		         "node \"%s\" belongs to cluster \"%s\", this is \"%s\": correct `cluster` or `nodes` in its node.yaml",
		         peer, cluster, this_node->config->cluster);
	else if (peers.strangers[node][0] != '\0')
		(void)peers_stranger(node, reason, size);
	else if (strcmp(address, n->address) != 0)
		snprintf(reason, size,
		         "two hosts are named \"%s\": the member at %s and another host at %s; node names must be unique", peer,
		         n->address, address);
	else if (uuid[0] != '\0')
		peers.members_met |= node_bit(node);
	if (reason[0] != '\0' && uuid != NULL && uuid[0] != '\0' && this_node->member.is_member)
		note_refusal(peer);
	if (reason[0] == '\0')
		(void)clones_admit(node, (uint64_t)object_number(o, "boot"), reason, size);
	return reason[0] == '\0';
}

void peers_up(void *arg, const char *peer)
{
	(void)arg;
	/* Both sides have agreed: a member of the cluster has taken this node in. */
	if ((peers.members_met & node_bit(codec_node(this_node->config, peer))) != 0)
		peers.has_accepted_member = true;
	peers.refused_by &= ~node_bit(codec_node(this_node->config, peer));
	peers.mismatches[codec_node(this_node->config, peer)][0] = '\0';
	log_info("peer", "connected to %s", peer);
	old_peers_link_up(codec_node(this_node->config, peer));
	nodes_link_up(peer);
	upstreams_link_up(codec_node(this_node->config, peer));
	own_catalog_link_up(peer);
	vip_clients_link_up(codec_node(this_node->config, peer));
	effects_agent(&(struct agent_event){.type = AGENT_NEWS, .now_ms = clock_now_ms()}); /* sends a heartbeat */
}

void peers_refused(void *arg, const char *peer, const char *reason)
{
	(void)arg;
	/* The dialler tries again every second: said once. */
	if ((peers.refused_by & node_bit(codec_node(this_node->config, peer))) == 0)
		log_error("peer", "%s refuses this node: %s", peer, reason);
	note_refusal(peer);
}

/* A node that nobody links with waits for ever; the administrator should not have to guess why. */
static void say_alone(int64_t now)
{
	unsigned i;

	if (peers.is_alone_said || this_node->config->nodes_count < 2 || now - this_node->start_ms < ALONE_MS)
		return;
	peers.is_alone_said = true;
	for (i = 0; i < this_node->config->nodes_count; i++)
		if (link_is_up(this_node->hub, node_name(i)))
			return;
	if (this_node->member.is_member)
		log_warn("node",
		         "no other node has connected: check that they are running, that the network works, and that node %s "
		         "has not been removed from the cluster",
		         this_node->config->node);
	else
		log_warn("node", "no other node has connected: check that they are running and know %s at %s",
		         this_node->config->node, this_node->config->address);
}

void peers_tick(void)
{
	say_alone(clock_now_ms());
	if (is_outcast(clock_now_ms()))
		node_exit(EXIT_CONFIG);
}
