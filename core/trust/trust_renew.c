/* Nodes whose certificate is due ask the controller for a new one over their link: what it makes of that. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/node/node.h"
#include "core/node/outbox.h"
#include "core/records/txn.h"
#include "core/trust/trust.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SIGN_EVERY_MS 2000 /* for one node, at most */
#define CLOCKS_S      3600 /* they may differ by what a certificate is back-dated */

struct renewal {
	char node[33];
	enum pki_kind kind;
	int64_t *signed_ms;
};

static void renewed(void *arg, const struct err *e, const struct trust_issued *issued)
{
	struct renewal *r = arg;
	int node = codec_node(this_node->config, r->node);

	if (issued == NULL)
		*r->signed_ms = 0; /* the node may ask again at once */
	if (node != NODE_NONE)
		outbox_send_object(node, json_pack("{s:s,s:s,s:s}", "t", issued != NULL ? "cert" : "cert-refused", "kind",
		                                   pki_kind_name(r->kind), issued != NULL ? "cert" : "text",
		                                   issued != NULL ? issued->cert : e->text));
	free(r);
}

/* A certificate counts from this host's clock. By one that is ahead it would be due again at once, and for ever; by one that is
 * behind it would not be valid yet. */
static bool are_clocks_apart(int node, enum pki_kind kind, const json_t *o)
{
	const json_t *now = json_object_get(o, "now"); /* older nodes do not say it */
	int64_t apart_s = json_is_integer(now) ? json_integer_value(now) - clock_wall_ms() / 1000 : 0;
	char text[160];

	if (apart_s >= -CLOCKS_S && apart_s <= CLOCKS_S)
		return false;
	snprintf(text, sizeof text,
	         "the clock of %s is %" PRId64 " hours %s that of the leader, %s: correct the clock that is wrong",
	         node_name(node), (apart_s < 0 ? -apart_s : apart_s) / 3600, apart_s < 0 ? "behind" : "ahead of",
	         this_node->config->node);
	outbox_send_object(node, json_pack("{s:s,s:s,s:s}", "t", "cert-refused", "kind", pki_kind_name(kind), "text", text));
	return true;
}

/* The link has shown that the peer is who it says: it gets a certificate for that name, whatever the request says. */
void trust_renew(int node, enum pki_kind kind, const json_t *o, int64_t *signed_ms)
{
	const struct config_node *n = &this_node->config->nodes[node];
	struct trust_issue i = {.subject.kind = kind};
	int64_t now = clock_now_ms();
	struct renewal *r;
	char event[128];

	i.request = json_string_value(json_object_get(o, "request"));
	if (!node_is_controller() || !trust_is_managed() || i.request == NULL || n->is_removed ||
	    (*signed_ms != 0 && now - *signed_ms < SIGN_EVERY_MS))
		return;
	*signed_ms = now;
	if (are_clocks_apart(node, kind, o))
		return;
	str_copy(i.subject.name, sizeof i.subject.name, n->name);
	str_copy(i.subject.address, sizeof i.subject.address, n->address);
	snprintf(event, sizeof event, "node %s renewed its %scertificate", n->name,
	         kind == PKI_SERVER ? "database server " : "");
	i.event = event;
	r = mem_alloc(sizeof *r);
	r->kind = kind;
	r->signed_ms = signed_ms;
	str_copy(r->node, sizeof r->node, n->name);
	trust_issue(&i, renewed, r);
}

void trust_record_end(int node, const json_t *o)
{
	const char *said = json_string_value(json_object_get(o, "text"));
	char text[240];

	if (!node_is_controller() || said == NULL)
		return;
	snprintf(text, sizeof text, "%.220s", said);
	if (node != this_node->self)
		log_warn("tls", "%s", text);
	txn_note("warning", "", text, 3000);
}
