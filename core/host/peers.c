/* Who may be linked with, and what a node makes of being refused. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/run/control.h"

#include <stdio.h>
#include <string.h>

#define OUTCAST_MS 3000

static void note_refusal(struct control *c, const char *peer)
{
	if (c->refused_by == 0)
		c->refused_ms = clock_now_ms();
	c->refused_by |= node_bit(codec_node(c->config, peer));
}

/* Refused by most of the others for a while and taken in by nobody: this node is set up wrongly, and waiting does not help. One
 * wrong host alone never stops a good one, and whoever leads, or is the only voter, is a cluster of its own. */
bool peers_is_outcast(const struct control *c, int64_t now)
{
	int others = (int)c->config->nodes_count - 1;

	if (c->agent != NULL && agent_voters(c->agent)->members == node_bit(c->self))
		return false;
	return c->refused_by != 0 && now - c->refused_ms > OUTCAST_MS && !c->has_accepted_member && !c->is_leader &&
	       node_set_count(c->refused_by) * 2 > others;
}

const char *peers_stranger(const struct control *c, int node, char *buf, size_t size)
{
	buf[0] = '\0';
	if (c->strangers[node][0] != '\0')
		snprintf(buf, size,
		         "node \"%s\" is a member of another cluster (uuid %s, this is %s): to join this one, stop its mhad, "
		         "empty its state directory and start it again",
		         c->config->nodes[node].name, c->strangers[node], c->member.uuid);
	return buf;
}

static void note_uuid(struct control *c, int node, const char *uuid)
{
	bool is_stranger = c->member.is_member && strcmp(uuid, c->member.uuid) != 0;

	str_copy(c->strangers[node], sizeof c->strangers[node], is_stranger ? uuid : "");
}

bool peers_hello(void *arg, const char *peer, const char *json, char *reason, size_t size)
{
	struct control *c = arg;
	json_t *o = json_loads(json, 0, NULL);
	const char *cluster = json_string_value(json_object_get(o, "cluster"));
	const char *uuid = json_string_value(json_object_get(o, "uuid"));
	const char *address = json_string_value(json_object_get(o, "address"));
	const struct config_node *n = config_find_node(c->config, peer);
	int node = codec_node(c->config, peer);

	reason[0] = '\0';
	if (uuid != NULL && n != NULL)
		note_uuid(c, node, uuid);
	if (cluster == NULL || uuid == NULL || address == NULL || n == NULL)
		snprintf(reason, size, "node \"%s\" did not identify itself", peer);
	else if (n->is_removed)
		snprintf(reason, size,
		         "node \"%s\" was removed from the cluster: empty its state directory and use a new join token", peer);
	else if (strcmp(cluster, c->config->cluster) != 0)
		snprintf(reason, size,
		         "node \"%s\" belongs to cluster \"%s\", this is \"%s\": correct `cluster` or `nodes` in its node.yaml",
		         peer, cluster, c->config->cluster);
	else if (c->strangers[node][0] != '\0')
		(void)peers_stranger(c, node, reason, size);
	else if (strcmp(address, n->address) != 0)
		snprintf(reason, size,
		         "two hosts are named \"%s\": the member at %s and another host at %s; node names must be unique", peer,
		         n->address, address);
	else if (uuid[0] != '\0')
		c->members_met |= node_bit(node);
	if (reason[0] != '\0' && uuid != NULL && uuid[0] != '\0' && c->member.is_member)
		note_refusal(c, peer);
	if (reason[0] == '\0')
		(void)clones_admit(c, node, (uint64_t)json_integer_value(json_object_get(o, "boot")), reason, size);
	json_decref(o);
	return reason[0] == '\0';
}

void peers_up(void *arg, const char *peer)
{
	struct control *c = arg;

	/* Both sides have agreed: a member of the cluster has taken this node in. */
	if ((c->members_met & node_bit(codec_node(c->config, peer))) != 0)
		c->has_accepted_member = true;
	c->refused_by &= ~node_bit(codec_node(c->config, peer));
	log_info("peer", "connected to %s", peer);
	nodes_link_up(c, peer);
}

void peers_down(void *arg, const char *peer, const char *reason)
{
	log_info("peer", "lost the connection to %s: %s", peer, reason);
	forward_link_down(arg, peer);
}

void peers_refused(void *arg, const char *peer, const char *reason)
{
	struct control *c = arg;

	/* The dialler tries again every second: said once. */
	if ((c->refused_by & node_bit(codec_node(c->config, peer))) == 0)
		log_error("peer", "%s refuses this node: %s", peer, reason);
	note_refusal(c, peer);
}
