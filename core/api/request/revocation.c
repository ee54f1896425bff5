#include "core/api/request/revocation.h"

#include "core/api/request/known.h"
#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "core/host/nodes.h"
#include "core/link/message.h"
#include "core/node/node.h"
#include "core/node/outbox.h"
#include "core/node/pending.h"

#include <stdlib.h>
#include <string.h>

#define ASK_MS     50
#define TIMEOUT_MS 3000

struct revocation {
	struct http_request *http;
	json_t *response;
	char serial[SERIAL_SIZE];
	node_set peer_ports, raft_ports; /* that have confirmed */
	node_set reachable;              /* at the start: the revocation may close links, which then reconnect */
	int64_t ask_ms;
};

void revocation_warn(json_t *response, const char *text)
{
	if (json_object_get(response, "warnings") == NULL)
		json_object_set_new(response, "warnings", json_array());
	json_array_append_new(json_object_get(response, "warnings"), json_string(text));
}

static void add_port(json_t *list, struct buf *text, const char *node, int port)
{
	buf_printf(text, "%s%s port %d", json_array_size(list) > 0 ? ", " : "", node, port);
	json_array_append_new(list, json_pack("{s:s,s:i}", "node", node, "port", port));
}

static void finish(const struct pending *p, enum pending_outcome)
{
	struct revocation *v = p->arg;
	json_t *ports = json_array();
	AUTO(buf_done) struct buf text = {};

	buf_puts(&text, "the revocation is not confirmed on ");
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct config_node *n = &this_node->config->nodes[node];

		if (!n->is_removed && (v->peer_ports & node_bit(node)) == 0)
			add_port(ports, &text, n->name, n->peer_port);
		if (!n->is_removed && (v->raft_ports & node_bit(node)) == 0)
			add_port(ports, &text, n->name, n->raft_port);
	}
	buf_puts(&text, ": a node applies it when it is connected and can write to its disk");
	if (json_array_size(ports) > 0)
		revocation_warn(v->response, text.data);
	json_object_set_new(v->response, "unconfirmed", ports);
	api_json(v->http, 200, v->response);
	free(v);
}

/* Repeats the question until every reachable node has confirmed both ports. */
static bool is_confirmed(struct pending *p)
{
	struct revocation *v = p->arg;
	node_set missing = v->reachable & ~(v->peer_ports & v->raft_ports);

	if (!known_is_current()) /* its version is from before the revocation */
		return false;
	if (missing == 0 || clock_now_ms() < v->ask_ms)
		return missing == 0;
	v->ask_ms = clock_now_ms() + ASK_MS;
	for (int node = 0; node < MAX_NODES; node++)
		if ((missing & node_bit(node)) != 0)
			pending_ask(p, node,
			            json_pack("{s:s,s:s,s:I}", "t", "api-revocation", "serial", v->serial, "version",
			                      (json_int_t)known_version()));
	return false;
}

static void note_applied(struct pending *p, int node, const json_t *o)
{
	struct revocation *v = p->arg;

	v->peer_ports |= node_bit(node);
	if (json_is_true(json_object_get(o, "raft")))
		v->raft_ports |= node_bit(node);
}

void revocation_confirm(struct http_request *r, const char *serial, json_t *response)
{
	static const struct pending_kind confirmation = {.reply = "api-revocation-applied",
	                                                 .on_reply = note_applied,
	                                                 .is_ready = is_confirmed,
	                                                 .on_end = finish};
	struct revocation *v = mem_alloc(sizeof *v);

	*v = (struct revocation){.http = r, .response = response};
	STR_COPY(v->serial, serial);
	if (serial[0] == '\0')
		v->raft_ports = ~v->raft_ports; /* they accept no tokens */
	for (int node = 0; node < (int)this_node->config->nodes_count; node++)
		if (node == this_node->self || link_is_up(this_node->hub, node_name(node)))
			v->reachable |= node_bit(node);
	pending_begin(&confirmation, v, clock_now_ms() + TIMEOUT_MS);
}

void revocation_frame(int node, const char *, const json_t *question)
{
	const char *serial = object_text(question, "serial");
	bool is_refused;

	if (serial[0] != '\0')
		is_refused = link_is_revoked(this_node->hub, serial);
	else
		is_refused = known_version() >= object_number(question, "version");
	if (is_refused)
		outbox_send_object(node,
		                   json_pack("{s:s,s:I,s:b}", "t", "api-revocation-applied", "id",
		                             (json_int_t)object_number(question, "id"), "raft", nodes_store_has_revocations()));
}
