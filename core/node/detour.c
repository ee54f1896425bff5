#include "core/node/detour.h"

#include "core/base/object.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/node/node.h"
#include "core/node/outbox.h"

#include <stdlib.h>
#include <string.h>

static const char *const type_names[] = {[DETOUR_HEARTBEAT] = "relayed_hb", [DETOUR_ORDER] = "relay_order"};

static void send_through(int via, enum detour_type type, int node, const char *json, size_t len)
{
	struct buf b = {0};

	buf_printf(&b, "{\"t\":\"%s\",\"node\":\"%s\",\"frame\":", type_names[type], node_name(node));
	buf_add(&b, json, len);
	buf_puts(&b, "}");
	outbox_send(via, b.data);
}

void detour_send_heartbeat(node_set recipients, int from, const char *json, size_t len)
{
	for (int node = 0; node < MAX_NODES; node++)
		if ((recipients & node_bit(node)) != 0)
			send_through(node, DETOUR_HEARTBEAT, from, json, len);
}

void detour_send_order(int via, int to, const struct order *o)
{
	AUTO(free_local) char *json = codec_order(this_node->config, o);

	send_through(via, DETOUR_ORDER, to, json, strlen(json));
}

struct detour detour_read(const json_t *outer)
{
	struct detour d = {.node = codec_node(this_node->config, object_text(outer, "node")),
	                   .frame = json_object_get(outer, "frame")};

	if (d.node == NODE_NONE || d.node == this_node->self || this_node->config->nodes[d.node].is_removed)
		return d;
	for (enum detour_type type = DETOUR_HEARTBEAT; type <= DETOUR_ORDER; type++)
		if (strcmp(object_text(outer, "t"), type_names[type]) == 0)
			d.type = type;
	return d;
}
