/* The store's schema and the builds of the nodes. A build that knows less than the store has ends with exit code 78: it could
 * misread what the others decide. */
#include "core/jobs/upgrade.h"

#include "core/base/clock.h"
#include "core/base/downgrade.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/host/nodes.h"
#include "core/node/heartbeats.h"
#include "core/records/records.h"

#include <inttypes.h>
#include <string.h>

#define SHOW_MS 5000
#define LOOK_MS 5000

static void refuse_newer(uint64_t store, const char *who)
{
	if (this_node->is_stopping)
		return;
	log_error("upgrade",
	          "the store has schema version %" PRIu64 " (%s), but this build supports only %" PRIu64
	          " -> stopping this node: install the newer build (this store cannot be downgraded)",
	          store, who, heartbeats_own()->schema);
	node_stop(EXIT_CONFIG);
}

static void known_came(void *arg, const struct store_answer *got)
{
	(void)arg;
	if (store_has_row(got))
		heartbeats_own()->schema = records_number(got->res, 0, 0);
}

void upgrade_connected(void)
{
	records_query("SHOW mha.schema", SHOW_MS, known_came, NULL);
}

void upgrade_begin(const json_t *records)
{
	uint64_t version = object_number(records, "schema");

	heartbeats_own()->schema_store = version;
	if (heartbeats_own()->schema != 0 && version > heartbeats_own()->schema)
		refuse_newer(version, "read by this node");
}

static void version_cb(void *, const struct store_answer *got)
{
	uint64_t version = store_has_row(got) ? (uint64_t)records_number(got->res, 0, 0) : 0;

	if (version > heartbeats_own()->schema_store)
		heartbeats_own()->schema_store = version;
}

/* SQL sessions record features too. The heartbeats must tell that to a node that comes back with an older release. */
void upgrade_tick(void)
{
	static int64_t next_ms;

	if (this_node->leadership != LEADERSHIP_ACTIVE || heartbeats_own()->schema_store >= heartbeats_own()->schema)
		return;
	if (clock_now_ms() < next_ms || !records_can_look())
		return;
	next_ms = clock_now_ms() + LOOK_MS;
	records_look("SELECT max(version) FROM schema_version", SHOW_MS, version_cb, nullptr);
}

void upgrade_heard(int node)
{
	const struct hb_extra *x = &heartbeats_of(node)->extra;

	if (heartbeats_own()->schema == 0 || strcmp(x->cluster_uuid, this_node->member.uuid) != 0)
		return;
	if (x->schema_store > heartbeats_own()->schema)
		refuse_newer(x->schema_store, node_name(node));
	else if (x->schema_store > heartbeats_own()->schema_store)
		heartbeats_own()->schema_store = x->schema_store;
}

/* The first member that does not say now that it knows the newer version; NODE_NONE. A silent one may be working, with its
 * control process or its links in trouble only: if it is old, it would have to stop, and the majority might go with it. */
static int find_behind(uint64_t version, int64_t now)
{
	unsigned i;

	for (i = 0; i < this_node->config->nodes_count; i++) {
		const struct last_heartbeat *l = heartbeats_of(i);
		bool is_fresh = l->is_heard && now - l->at_ms <= this_node->member.profile->silence_ms;

		if ((int)i != this_node->self && nodes_is_member(node_name(i)) && (!is_fresh || l->extra.schema < version))
			return (int)i;
	}
	return NODE_NONE;
}

int upgrade_put_version(struct buf *sql, int64_t version, const char *name, struct err *e)
{
	int behind = find_behind((uint64_t)version, clock_now_ms());

	if (version > DOWNGRADE_SCHEMA && heartbeats_own()->schema_store < (uint64_t)version && behind != NODE_NONE)
		return err_set(e, ERR_REFUSED,
		               "every node must be online and upgraded first, and %s is not: see `mha-shell node list`",
		               node_name(behind));
	sql_add(sql, "INSERT OR IGNORE INTO schema_version (version, name, applied_at) VALUES (?, ?, ?);", version, name,
	        clock_wall_ms());
	return ERR_OK;
}
