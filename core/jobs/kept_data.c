#include "core/jobs/kept_data.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/host/nodes.h"
#include "core/host/own_catalog.h"
#include "core/jobs/catalog_records.h"
#include "core/leader/group_rows.h"
#include "core/leader/leadership.h"
#include "core/link/codec.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"
#include "core/records/txn.h"

#include <string.h>

#define KEY       "kept"
#define COMMIT_MS 5000
#define RETRY_MS  1000

static const json_t *find_entry(const char *group)
{
	return object_find(json_object_get(own_catalog(), "groups"), "name", group);
}

static const char *row_name(const json_t *entry, int node)
{
	return policy_name(object_text(entry, "name"), node_name(node), KEY);
}

/* Earlier releases recorded only the last primary. */
static node_set find_nodes(const json_t *entry, bool only_complete)
{
	node_set nodes = 0;

	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const char *kept = "partial";

		if (!nodes_is_member(node_name(node)) || this_node->config->nodes[node].role == NODE_ARBITER)
			continue;
		if (json_is_true(json_object_get(entry, "has_kept_rows")))
			kept = policy_row(row_name(entry, node));
		else if (strcmp(object_text(entry, "node"), node_name(node)) == 0)
			kept = "complete";
		if (strcmp(kept, "complete") == 0 || (!only_complete && kept[0] != '\0'))
			nodes |= node_bit(node);
	}
	return nodes;
}

node_set kept_data_nodes(const json_t *entry)
{
	return find_nodes(entry, false);
}

static const struct instance_report *current_report(size_t index, int node)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	const struct instance_report *r;

	if (node == NODE_NONE)
		return NULL;
	r = ctl_instance(leader_view(), index, node);
	if (r != NULL && g->state == STATE_REMOVING && r->step == g->step && r->process == DBD_PROC_STOPPED)
		return r; /* nothing starts that server again */
	return ctl_is_online(leader_view(), node, clock_now_ms()) ? r : NULL;
}

static node_set empty_nodes(size_t index)
{
	node_set nodes = 0;

	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		const struct instance_report *r = current_report(index, node);

		if (r != NULL && r->process == DBD_PROC_ABSENT)
			nodes |= node_bit(node);
	}
	return nodes;
}

static bool is_intact(size_t index, int node)
{
	const struct instance_report *r = ctl_instance(leader_view(), index, node);

	if (ctl_is_rolled_back(leader_view(), index, node))
		return false;
	if (r == NULL)
		return true;
	if (r->process == DBD_PROC_ABSENT || r->is_rejoining || fault_voids_position(r->fault))
		return false;
	return r->history == 0 || r->history == ctl_group(leader_view(), index)->history;
}

/* The primary has stopped cleanly. */
static bool has_primary(size_t index)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	const struct instance_report *r = current_report(index, g->primary);

	if (r == NULL || !is_intact(index, g->primary) || r->promoted_epoch != g->epoch)
		return false;
	return r->is_clean;
}

/* Each commit is on sync_need members of the set. So the node has them all if fewer members than that may be ahead of it. */
static bool covers_sync_set(size_t index, int node)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	const struct instance_report *r = current_report(index, node);
	node_set ahead = g->sync_set & ~node_bit(node);

	if ((g->sync_set & node_bit(node)) == 0)
		return false;
	for (int other = 0; r != NULL && other < (int)this_node->config->nodes_count; other++) {
		const struct instance_report *o = current_report(index, other);

		if (o != NULL && o->is_log_end && is_intact(index, other) &&
		    log_position_reaches(report_durable(r), report_durable(o)))
			ahead &= ~node_bit(other);
	}
	return node_set_count(ahead) < g->sync_need;
}

static bool is_complete(size_t index, int node)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	const struct instance_report *r = current_report(index, node), *primary = current_report(index, g->primary);

	if (!is_intact(index, node))
		return false;
	if (node == g->primary)
		return true;
	if (g->is_sync && covers_sync_set(index, node))
		return true;
	if (g->halted_from != STATE_STEADY || primary == NULL || !primary->is_clean || !has_primary(index))
		return false;
	if (r == NULL || r->process != DBD_PROC_STOPPED || r->timeline != primary->timeline || primary->position == 0)
		return false;
	return r->position >= primary->position || r->durable_position >= primary->position;
}

void kept_data_put(struct buf *sql, size_t index)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	json_auto_t *entry = json_deep_copy(find_entry(g->name));
	bool has_served = group_has_served(g);
	node_set kept = g->instances & ~empty_nodes(index);
	node_set was_complete = 0;

	/* A group that never came up has changed nothing since the removal before. */
	if (!has_served) {
		was_complete = find_nodes(entry, true);
		kept |= kept_data_nodes(entry) & ~empty_nodes(index);
	}
	for (int node = 0; node < (int)this_node->config->nodes_count; node++) {
		if ((kept & node_bit(node)) == 0 || g->epoch == 0)
			policy_drop(sql, row_name(entry, node));
		else if ((was_complete & node_bit(node)) != 0 || (has_served && is_complete(index, node)))
			policy_put(sql, row_name(entry, node), "complete");
		else
			policy_put(sql, row_name(entry, node), "partial");
	}
	json_object_update_new(entry, json_pack("{s:b,s:b,s:b,s:s,s:s,s:s}", "removed", true, "has_kept_rows", true,
	                                        "had_primary", has_served && has_primary(index), "node", node_name(g->primary),
	                                        "durability", g->is_sync ? "sync" : "async", "on_failure",
	                                        g->is_restart_first ? "restart" : "failover"));
	catalog_records_put_group(sql, entry);
}

void kept_data_forget_node(struct buf *sql, const char *node)
{
	sql_add(sql, "DELETE FROM policy WHERE name GLOB ?;", policy_name("*", node, KEY));
}

int kept_data_check(const json_t *entry, int primary, node_set online, struct err *e)
{
	const char *group = object_text(entry, "name");
	node_set complete = find_nodes(entry, true), kept = kept_data_nodes(entry);
	char names[MAX_NODES * NAME_SIZE];

	if ((complete & online & node_bit(primary)) != 0 || (kept & ~node_bit(primary)) == 0)
		return ERR_OK;
	if ((complete & online) != 0) {
		const char *best = node_name(__builtin_ctz(complete & online));

		return err_set(e, ERR_REFUSED,
		               "the chosen node is offline or may lack commits of group %s, and %s has them all: run "
		               "`mha-shell group create %s %s`",
		               group, best, group, best);
	}
	if (complete != 0)
		return err_set(e, ERR_REFUSED,
		               "the latest data of group %s is on %s, which is offline: start it and name it as the first "
		               "primary, "
		               "or accept the loss with another node and --force",
		               group, node_name(__builtin_ctz(complete)));
	return err_set(e, ERR_REFUSED,
	               "no node is known to have every commit of group %s: find the newest copy (%s), and name its node with "
	               "--force",
	               group, codec_set_format(this_node->config, kept, names, sizeof names));
}

void kept_data_tick(void)
{
	static int64_t retry_ms;
	const struct group_record *g;

	for (size_t i = 0; node_is_controller() && (g = ctl_group(leader_view(), i)) != NULL; i++) {
		struct buf sql = {0};
		const json_t *entry;

		if (g->state != STATE_NEW || g->epoch >= g->restored_epoch || clock_now_ms() < retry_ms)
			continue;
		entry = find_entry(g->name);
		if (!json_is_true(json_object_get(entry, "same_directories")) ||
		    (kept_data_nodes(entry) & ~empty_nodes(i)) != 0)
			continue;
		retry_ms = clock_now_ms() + RETRY_MS;
		txn_begin(&sql);
		group_rows_allow_empty(&sql, g->name);
		txn_event(&sql, "warning", g->name, "no node has the data of the removed group any more");
		txn_commit(&sql, COMMIT_MS, NULL, NULL);
		leader_refresh("a group may begin with an empty database");
	}
}
