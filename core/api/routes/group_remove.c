/* `group remove`. Each node stops its instance when it gets the new catalog. The data directories, the configuration, the
 * policies and the history remain, for a later `group create` of the same name. */
#include "core/api/routes/handlers.h"

#include "core/api/routes/catalog_change.h"
#include "core/backup/repo.h"
#include "core/base/clock.h"
#include "core/host/own_catalog.h"
#include "core/jobs/catalog_records.h"
#include "core/leader/leadership.h"
#include "core/leader/persist.h"
#include "core/records/policy_rows.h"
#include "core/records/sql.h"
#include "core/telemetry/verdict.h"

#include <stdio.h>

/* Only a primary that is serving is known to have every acknowledged commit. */
static bool has_primary(const struct group_record *g)
{
	bool is_serving = g->state != STATE_NEW;
	struct health h;

	verdict_judge(leader_view(), NULL, &h);
	for (size_t i = 0; i < h.count; i++)
		if (h.findings[i].reason == HEALTH_NO_PRIMARY && ctl_group(leader_view(), (size_t)h.findings[i].group) == g)
			is_serving = false;
	health_done(&h);
	return is_serving;
}

static void put_removed(struct buf *b, const struct group_record *g)
{
	json_t *entry = json_deep_copy(object_find(json_object_get(own_catalog(), "groups"), "name", g->name));

	json_object_update_new(entry, json_pack("{s:b,s:s,s:s,s:s}", "removed", true, "node", node_name(g->primary),
	                                        "durability", g->is_sync ? "sync" : "async", "on_failure",
	                                        g->is_restart_first ? "restart" : "failover"));
	json_object_set_new(entry, "had_primary", json_boolean(has_primary(g)));
	catalog_records_put_group(b, entry);
	json_decref(entry);
}

void api_group_remove(struct http_request *r, const struct group_record *g, const json_t *body)
{
	struct buf b = {0};
	char text[200];

	(void)body;
	if (!catalog_change_may_begin(r))
		return;
	put_removed(&b, g);
	/* The voters and the instances remember the epoch, and would refuse a lower one. */
	sql_add(&b,
	        "INSERT OR REPLACE INTO number_floor (name, number) SELECT 'epoch:' || name, epoch FROM db_group WHERE name = "
	        "?;",
	        g->name);
	sql_add(&b,
	        "UPDATE operation SET ended_at = ?, result = 'failed', reason = 'the group was removed' WHERE group_name = ? "
	        "AND result = '';",
	        clock_wall_ms(), g->name);
	sql_add(&b, "DELETE FROM vip WHERE owner IN ('group:' || ?, 'replica:' || ?);", g->name, g->name);
	policy_drop(&b, policy_name(g->name, NULL, VERIFY_ROW));
	policy_drop(&b, policy_name(g->name, NULL, REPO_ROW));
	sql_add(&b, "DELETE FROM group_restart WHERE group_name = ?;", g->name);
	sql_add(&b, "DELETE FROM db_instance WHERE group_name = ?;", g->name);
	sql_add(&b, "DELETE FROM db_group WHERE name = ?;", g->name);
	snprintf(text, sizeof text, "removed group %s; its data is kept, and its last primary was %s", g->name,
	         g->primary != NODE_NONE ? node_name(g->primary) : "unknown");
	catalog_change_commit(r, &b, text);
}
