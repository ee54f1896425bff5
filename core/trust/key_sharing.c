#include "core/trust/key_sharing.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/crypto/trust_watch.h"
#include "core/node/heartbeats.h"
#include "core/node/notes.h"
#include "core/node/outbox.h"
#include "core/records/secrets.h"
#include "core/trust/encryption.h"

#include <stdio.h>
#include <string.h>

#define SYNC_MS   2000
#define RESEND_MS 500

struct recipient {
	uint64_t incarnation; /* of the process that the rest is about; a new one may have another disk */
	unsigned confirmed;   /* how many of our keys it has saved; keys are only appended */
	int64_t send_ms;
};

static struct {
	struct recipient nodes[MAX_NODES];
	int64_t sync_ms;
	unsigned files_seen;
	char complaint[NOTE_SIZE]; /* the last one */
} sharing;

static void complain(const struct err *e)
{
	char text[NOTE_SIZE];

	snprintf(text, sizeof text, "could not keep the key for the store's secrets: %.150s", e->text);
	if (strcmp(text, sharing.complaint) == 0)
		return;
	STR_COPY(sharing.complaint, text);
	log_error("secrets", "%s", text);
	notes_say(text, true);
}

/* The member list and the node itself must agree on it. */
static bool is_data_node(int node)
{
	const struct config_node *n = &this_node->config->nodes[node];

	return !n->is_removed && n->role != NODE_ARBITER && !heartbeats_of(node)->heartbeat.is_arbiter;
}

bool key_sharing_is_due(int node)
{
	const struct recipient *r = &sharing.nodes[node];
	unsigned confirmed = r->incarnation == heartbeats_of(node)->heartbeat.incarnation ? r->confirmed : 0;

	return node != this_node->self && is_data_node(node) && confirmed < secrets_keys()->count;
}

static void send_keys(int node, int64_t now)
{
	const struct last_heartbeat *l = heartbeats_of(node);
	struct recipient *r = &sharing.nodes[node];
	char text[KEYRING_TEXT_SIZE];

	if (r->incarnation != l->heartbeat.incarnation)
		*r = (struct recipient){.incarnation = l->heartbeat.incarnation};
	if (now < r->send_ms || strcmp(l->extra.cluster_uuid, this_node->member.uuid) != 0 ||
	    !link_is_up(this_node->hub, node_name(node)))
		return;
	r->send_ms = now + RESEND_MS;
	keyring_format(secrets_keys(), text);
	outbox_send_object(node, json_pack("{s:s,s:s,s:s,s:i}", "t", "keys", "uuid", this_node->member.uuid, "keys", text,
	                                   "count", (int)secrets_keys()->count));
	explicit_bzero(text, sizeof text);
}

void key_sharing_tick(void)
{
	int64_t now = clock_now_ms();
	struct err e = ERR_INIT;

	if (!this_node->member.is_member || config_is_arbiter(this_node->config))
		return;
	if (now >= sharing.sync_ms && trust_watch_has_changed(&sharing.files_seen)) {
		sharing.sync_ms = now + SYNC_MS;
		if (secrets_sync(&e) != ERR_OK) {
			sharing.files_seen = 0;
			complain(&e);
		}
	}
	for (int i = 0; this_node->hub != NULL && i < (int)this_node->config->nodes_count; i++)
		if (key_sharing_is_due(i))
			send_keys(i, now);
}

static void take_keys(int node, const json_t *o)
{
	struct err e = ERR_INIT;
	unsigned before;
	int rc = secrets_sync(&e);

	before = secrets_keys()->count;
	if (rc != ERR_OK || secrets_add_keys(object_text(o, "keys"), &e) != ERR_OK) {
		complain(&e);
		return;
	}
	if (secrets_keys()->count > before)
		log_info("secrets", "received the key for the store's secrets from %s", node_name(node));
	outbox_send_object(node, json_pack("{s:s,s:s,s:I}", "t", "keys-saved", "uuid", this_node->member.uuid, "count",
	                                   object_number(o, "count")));
}

void key_sharing_frame(int node, const char *type, const json_t *o)
{
	if (!this_node->member.is_member || config_is_arbiter(this_node->config) || !is_data_node(node) ||
	    strcmp(object_text(o, "uuid"), this_node->member.uuid) != 0)
		return;
	if (strcmp(type, "keys") == 0)
		take_keys(node, o);
	else if (strcmp(type, "keys-saved") == 0)
		sharing.nodes[node].confirmed = (unsigned)object_number(o, "count");
}
