/* Nodes whose certificate is due ask the controller for a new one over their link: what it makes of that. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/node/node.h"
#include "core/node/outbox.h"
#include "core/records/txn.h"
#include "core/trust/trust.h"

#include <stdio.h>
#include <stdlib.h>

#define SIGN_EVERY_MS 2000                  /* for one node, at most */
#define CLOCK_MAX_S   INT64_C(250000000000) /* about the year 9900 */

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
	if (node != NODE_NONE && issued != NULL)
		outbox_send_object(node, json_pack("{s:s,s:s,s:s,s:s}", "t", "cert", "kind", pki_kind_name(r->kind), "cert",
		                                   issued->cert, "ca", issued->undated_ca));
	else if (node != NODE_NONE)
		outbox_send_object(node, json_pack("{s:s,s:s,s:s}", "t", "cert-refused", "kind", pki_kind_name(r->kind), "text",
		                                   e->text));
	free(r);
}

/* The link has shown that the peer is who it says: it gets a certificate for that name, whatever the request says. */
void trust_renew(int node, enum pki_kind kind, const json_t *o, int64_t *signed_ms)
{
	const struct config_node *n = &this_node->config->nodes[node];
	struct trust_issue i = {.subject.kind = kind};
	int64_t now = clock_now_ms(), clock_s = object_number(o, "now");
	struct renewal *r;
	char event[128];

	i.request = json_string_value(json_object_get(o, "request"));
	if (!node_is_controller() || !trust_is_managed() || i.request == NULL || n->is_removed ||
	    (*signed_ms != 0 && now - *signed_ms < SIGN_EVERY_MS))
		return;
	*signed_ms = now;
	if (clock_s > 0 && clock_s < CLOCK_MAX_S)
		i.clock_ahead_s = clock_s - clock_wall_ms() / 1000;
	i.subject.rotation = (uint32_t)object_number(o, "rotation") & PKI_ROTATION_MAX;
	str_copy(i.subject.name, sizeof i.subject.name, n->name);
	str_copy(i.subject.address, sizeof i.subject.address, n->address);
	STR_COPY(i.api_address, object_text(o, "api"));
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
