/* The store's schema and the builds of the nodes. The controller migrates the store when every member says that it knows the
 * newer version, but not beyond DOWNGRADE_SCHEMA; until then old and new builds work side by side on the old one. A build that
 * knows less than the store has ends with exit code 78: it could misread what the others decide. */
#include "core/jobs/upgrade.h"

#include "core/base/clock.h"
#include "core/base/downgrade.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/host/nodes.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/records/txn.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define SHOW_MS    5000
#define MIGRATE_MS 60000
#define LOOK_MS    1000

static struct {
	int64_t looked_ms;
	bool is_busy, is_wait_said;
} upgrade;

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
	upgrade.is_busy = upgrade.is_wait_said = false;
	if (heartbeats_own()->schema != 0 && version > heartbeats_own()->schema)
		refuse_newer(version, "read by this node");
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

	if (heartbeats_own()->schema_store >= (uint64_t)version)
		return ERR_OK;
	if (behind != NODE_NONE)
		return err_set(e, ERR_REFUSED,
		               "every node must be online and upgraded first, and %s is not: see `mha-shell node list`",
		               node_name(behind));
	sql_add(sql, "INSERT OR IGNORE INTO schema_version (version, name, applied_at) VALUES (?, ?, ?);", version, name,
	        clock_wall_ms());
	return ERR_OK;
}

struct migrate_job {
	uint64_t generation, from, to;
};

static void migrated(void *arg, const struct store_answer *got)
{
	struct migrate_job *j = arg;
	char text[128];

	upgrade.is_busy = false;
	upgrade.looked_ms = clock_now_ms() + 9 * LOOK_MS; /* after a failure: not at once again */
	if (got->outcome != STORE_DONE) {
		log_error("upgrade", "could not upgrade the schema from version %" PRIu64 ": %s %s", j->from, got->sqlstate,
		          got->message);
	} else if (node_is_controller() && this_node->generation == j->generation) {
		log_info("upgrade", "all nodes support it -> upgrading the schema from version %" PRIu64 " to %" PRIu64,
		         j->from, j->to);
		heartbeats_own()->schema_store = j->to;
		snprintf(text, sizeof text, "the schema of the store was upgraded from version %" PRIu64 " to %" PRIu64,
		         j->from, j->to);
		txn_note("info", "", text, SHOW_MS);
		leader_reload("the store schema was upgraded; reloading the cluster state");
	}
	free(j);
}

void upgrade_tick(void)
{
	int64_t now = clock_now_ms();
	const struct hb_extra *own = heartbeats_own();
	uint64_t target = MIN(own->schema, DOWNGRADE_SCHEMA);
	struct migrate_job *j;
	int behind;

	if (!node_is_controller() || upgrade.is_busy || own->schema_store == 0 || target <= own->schema_store ||
	    now - upgrade.looked_ms < LOOK_MS)
		return;
	upgrade.looked_ms = now;
	behind = find_behind(target, now);
	if (behind != NODE_NONE) {
		if (!upgrade.is_wait_said)
			log_info("upgrade",
			         "this build supports schema version %" PRIu64 ", the store has %" PRIu64
			         ": the upgrade waits until node %s is online with the newer build, or is removed",
			         own->schema, own->schema_store, node_name(behind));
		upgrade.is_wait_said = true;
		return;
	}
	j = mem_alloc(sizeof *j);
	*j = (struct migrate_job){this_node->generation, own->schema_store, target};
	upgrade.is_busy = true;
	records_query("CALL mha_migrate()", MIGRATE_MS, migrated, j);
}
