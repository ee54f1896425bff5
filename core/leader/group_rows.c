#include "core/leader/group_rows.h"

#include "core/base/clock.h"
#include "core/leader/state_rows.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <stdcountof.h>

#define NEEDS_DATABASE_KEY "restored"

void group_rows_put(struct buf *sql, const struct group_record *g, const char *key)
{
	json_auto_t *row = json_object();

	state_rows_add(this_node->config, g, key, row);
	policy_put_rows(sql, row);
}

void group_rows_drop_been_sync(struct buf *sql, const char *group, const char *node)
{
	sql_add(sql, "DELETE FROM policy WHERE name GLOB ?;", policy_name(group, node, BEEN_SYNC_ROW));
}

void group_rows_insert(struct buf *sql, const struct new_group *g)
{
	/* What the controller recorded about the servers of an earlier group of this name. */
	static const char *const stale_keys[] = {MARKS_ROW,   "timeline",  "fork",   "promotion",   "handover",
	                                         "vip_moves", PREPARE_ROW, PLAN_ROW, "last_resort", "goal",
	                                         "boots",     "unlogged",  "backoff"};

	for (size_t i = 0; i < countof(stale_keys); i++)
		policy_drop(sql, policy_name(g->name, NULL, stale_keys[i]));
	group_rows_drop_been_sync(sql, g->name, "*");
	sql_add(sql,
	        "INSERT INTO db_group (name, engine, state, epoch, step, primary_node, durability, on_failure, paused) "
	        "VALUES (?, ?, 'new', coalesce((SELECT number FROM number_floor WHERE name = 'epoch:' || ?), 0), 0, ?, ?, ?, "
	        "?);",
	        g->name, g->engine, g->name, g->primary, g->durability, g->on_failure, g->awaits_restore);
	sql_add(sql, "INSERT INTO db_instance (group_name, node) VALUES (?, ?);", g->name, g->primary);
	if (g->needs_database)
		sql_add(sql, "INSERT OR REPLACE INTO policy (name, value) SELECT ?, epoch + 1 FROM db_group WHERE name = ?;",
		        policy_name(g->name, NULL, NEEDS_DATABASE_KEY), g->name);
}

void group_rows_allow_empty(struct buf *sql, const char *group)
{
	policy_drop(sql, policy_name(group, NULL, NEEDS_DATABASE_KEY));
}

void group_rows_delete(struct buf *sql, const struct group_record *g)
{
	txn_require(sql, "EXISTS (SELECT 1 FROM db_group WHERE name = ? AND state = ?)", g->name, group_state_name(g->state));
	/* The voters and the instances remember the epoch, and would refuse a lower one. */
	sql_add(sql,
	        "INSERT OR REPLACE INTO number_floor (name, number) "
	        "SELECT 'epoch:' || name, epoch FROM db_group WHERE name = ?;",
	        g->name);
	sql_add(sql,
	        "UPDATE operation SET ended_at = ?, result = 'failed', reason = 'the group was removed' "
	        "WHERE group_name = ? AND result = '';",
	        clock_wall_ms(), g->name);
	sql_add(sql, "DELETE FROM vip WHERE owner IN ('group:' || ?, 'replica:' || ?);", g->name, g->name);
	sql_add(sql, "DELETE FROM group_restart WHERE group_name = ?;", g->name);
	sql_add(sql, "DELETE FROM db_instance WHERE group_name = ?;", g->name);
	sql_add(sql, "DELETE FROM db_group WHERE name = ?;", g->name);
}
