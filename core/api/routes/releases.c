#include "core/api/routes/releases.h"

#include "core/api/routes/handlers.h"
#include "core/base/clock.h"
#include "core/base/downgrade.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "core/config/compatibility.h"
#include "core/node/heartbeats.h"
#include "core/node/old_peers.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

json_t *releases_of_node(int node)
{
	if ((old_peers_running(clock_now_ms()) & node_bit(node)) != 0)
		return json_string("<" DOWNGRADE_RELEASE);
	return api_text(heartbeats_of(node)->extra.release);
}

/* Appends why DOWNGRADE_RELEASE could not run the group, if it could not. */
static void explain_group(const struct ctl *ctl, size_t group, struct buf *reason)
{
	const struct group_record *g = ctl_group(ctl, group);
	const struct config_instance *own = config_find_instance(this_node->config, g->name);
	const struct engine *engine = engine_of(g->engine);
	const char *mode = own != nullptr && engine->has_compatibility ? compatibility_of(own) : nullptr;

	if (mode != nullptr && !str_is_one_of(mode, "A|C|PG")) {
		buf_printf(reason, "group %s has the compatibility mode %s, which that release does not support", g->name,
		           mode);
		return;
	}
	for (int node = 0; engine->downgrade_major != 0 && node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *r = ctl_instance(ctl, group, node);

		if (r == nullptr || strtoul(r->version, nullptr, 10) <= engine->downgrade_major)
			continue;
		buf_printf(reason, "group %s runs %s %s on %s, which that release refuses", g->name, g->engine, r->version,
		           node_name(node));
		return;
	}
}

static void explain_node(int node, struct buf *reason)
{
	bool has_api_listen = heartbeats_of(node)->extra.has_api_listen;

	if (node == this_node->self)
		has_api_listen = this_node->config->api.listen != nullptr;
	if (has_api_listen && !this_node->config->nodes[node].is_removed)
		buf_printf(reason, "the node.yaml of %s has `api: listen`, which that release refuses: remove it first",
		           node_name(node));
}

void releases_note_schema(json_t *downgrade, int64_t version)
{
	const struct downgrade_feature *feature = downgrade_feature(version);

	if (version <= DOWNGRADE_SCHEMA)
		return;
	json_object_set_new(downgrade, "possible", json_false());
	json_object_set_new(downgrade, "reason",
	                    json_sprintf("%s has raised the store to schema version %" PRId64,
	                                 feature != nullptr ? feature->description : "a newer feature", version));
}

json_t *releases_downgrade(const struct ctl *ctl)
{
	AUTO(buf_done) struct buf reason = {};
	json_t *downgrade;

	buf_puts(&reason, "");
	for (size_t group = 0; reason.len == 0 && ctl_group(ctl, group) != nullptr; group++)
		explain_group(ctl, group, &reason);
	for (int node = 0; reason.len == 0 && node < (int)this_node->config->nodes_count; node++)
		explain_node(node, &reason);
	downgrade =
	        json_pack("{s:s,s:b,s:s}", "release", DOWNGRADE_RELEASE, "possible", reason.len == 0, "reason", reason.data);
	releases_note_schema(downgrade, (int64_t)heartbeats_own()->schema_store);
	return downgrade;
}
