/* What the controller sees, as JSON: shell, status page and load tests read the same object. */
#include "core/api/routes/status.h"

#include "core/api/routes/handlers.h"
#include "core/api/routes/releases.h"
#include "core/backup/repo_status.h"
#include "core/base/clock.h"
#include "core/config/replication_auth.h"
#include "core/control/fitness.h"
#include "core/control/force.h"
#include "core/control/standby_loss.h"
#include "core/control/vip.h"
#include "core/host/leader_lease.h"
#include "core/host/member.h"
#include "core/host/own_catalog.h"
#include "core/jobs/group_config.h"
#include "core/jobs/membership.h"
#include "core/jobs/rolling_restart.h"
#include "core/jobs/verification.h"
#include "core/leader/leadership.h"
#include "core/link/message_id.h"
#include "core/node/heartbeats.h"
#include "core/records/policy_rows.h"
#include "core/telemetry/alerts.h"
#include "core/telemetry/shutdown.h"
#include "core/telemetry/verdict.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static const char *node_role(int node)
{
	const struct voter_set *v = agent_voters(host_agent());

	if (this_node->config->nodes[node].role == NODE_ARBITER)
		return "arbiter";
	return (v->members & node_bit(node)) != 0 ? "voter" : "standby";
}

static json_t *catalog_json(int node, bool is_online)
{
	const struct hb_extra *x = &heartbeats_of(node)->extra;
	bool is_applied = own_catalog() == NULL || x->catalog_applied == (uint64_t)object_number(own_catalog(), "number") + 1;

	return json_pack("{s:b,s:o}", "applied", is_online && is_applied, "conflict",
	                 api_text(is_online ? x->catalog_conflict : ""));
}

static json_t *node_json(const struct ctl *ctl, const struct health *h, int node)
{
	int64_t now_ms = clock_now_ms();
	bool is_online = ctl_is_heard(ctl, node, now_ms);
	bool is_relayed = is_online && !ctl_is_online(ctl, node, now_ms);
	const struct store_state *store = heartbeats_store(node);
	json_t *o;

	o = json_pack("{s:s,s:s,s:s,s:b,s:s,s:i,s:b,s:o,s:o,s:o,s:o}", "name", node_name(node), "role", node_role(node),
	              "state", is_online ? "online" : "offline", "relayed", is_relayed, "address",
	              this_node->config->nodes[node].address, "sql_port", this_node->config->nodes[node].sql_port,
	              "maintenance", ctl_is_maintenance(ctl, node) && !membership_is_leaving(node), "store",
	              api_text(is_online && strcmp(store->name, "ok") != 0 ? store->detail : ""), "store_state",
	              api_text(is_online && store->name[0] != '\0' ? store->name : "unknown"), "health",
	              verdict_json(ctl, h, (struct health_subject){HEALTH_OF_NODE, node, 0}), "catalog",
	              catalog_json(node, is_online));
	if (ctl == leader_view() && ctl_is_maintenance(ctl, node))
		json_object_set_new(o, "shutdown", shutdown_json(h, node));
	return o;
}

static bool comes_before(int a, int b)
{
	bool is_arbiter = this_node->config->nodes[a].role == NODE_ARBITER;
	bool is_other = this_node->config->nodes[b].role == NODE_ARBITER;

	return is_arbiter != is_other ? is_other : strverscmp(node_name(a), node_name(b)) < 0;
}

unsigned api_node_order(int ret[MAX_NODES])
{
	unsigned i, k;

	for (i = 0; i < this_node->config->nodes_count; i++) {
		for (k = i; k > 0 && comes_before((int)i, ret[k - 1]); k--)
			ret[k] = ret[k - 1];
		ret[k] = (int)i;
	}
	return i;
}

static json_t *node_list(const struct ctl *ctl, const struct health *h)
{
	json_t *list = json_array();
	int order[MAX_NODES];
	unsigned i, count = api_node_order(order);

	for (i = 0; i < count; i++)
		if (!this_node->config->nodes[order[i]].is_removed)
			json_array_append_new(list, node_json(ctl, h, order[i]));
	return list;
}

static size_t group_index(const struct ctl *ctl, const struct group_record *g)
{
	size_t i = 0;

	while (ctl_group(ctl, i) != g)
		i++;
	return i;
}

/* NULL if the node or its mha-dbd no longer reports. */
static const struct instance_report *current_report(const struct ctl *ctl, const struct health *h, size_t group, int node)
{
	return (h->reporting[group] & node_bit(node)) != 0 ? ctl_instance(ctl, group, node) : NULL;
}

static int holder_of(const struct ctl *ctl, const struct health *h, const struct group_record *g)
{
	const struct instance_report *r = current_report(ctl, h, group_index(ctl, g), g->primary);

	if (r == NULL || !r->is_leased || r->lease_epoch != g->epoch)
		return NODE_NONE;
	return g->primary;
}

static json_t *name_list(node_set nodes)
{
	json_t *list = json_array();
	int order[MAX_NODES];
	unsigned i, count = api_node_order(order);

	for (i = 0; i < count; i++)
		if ((nodes & node_bit(order[i])) != 0)
			json_array_append_new(list, json_string(node_name(order[i])));
	return list;
}

/* leased: the node that has the VIP's lease, or NODE_NONE. It is the holder only if it has configured the address. */
static json_t *vip_json(const struct ctl *ctl, const struct health *h, struct health_subject s, int leased)
{
	const struct group_record *g = s.index != HEALTH_NO_INDEX ? ctl_group(ctl, (size_t)s.index) : NULL;
	bool is_read_only = s.vip >= HEALTH_READ_VIPS;
	const char *address = g == NULL      ? leader_vips()->list[s.vip]
	                      : is_read_only ? g->read_vips.list[s.vip - HEALTH_READ_VIPS]
	                                     : g->vips[s.vip];
	const struct vip_report *report =
	        leased != NODE_NONE ? vip_report_find(heartbeats_of(leased)->heartbeat.vips, address) : NULL;
	struct vip_status status;

	vip_status(ctl, address, leased, &status);
	return json_pack("{s:s,s:o,s:s,s:s,s:o,s:o,s:I,s:o}", "address", address, "owner",
	                 g != NULL ? json_sprintf("%s:%s", is_read_only ? "replica" : "group", g->name) : json_string("leader"),
	                 "holder",
	                 node_name(status.state == VIP_STATE_UNHELD || status.state == VIP_STATE_FAULTY ? NODE_NONE : leased),
	                 "state", vip_state_name(status.state), "reached_by", name_list(status.reached_by), "missed_by",
	                 name_list(status.missed_by), "untracked_connections",
	                 (json_int_t)(report != NULL ? report->untracked : 0), "health", verdict_json(ctl, h, s));
}

static json_t *vip_list(const struct ctl *ctl, const struct health *h)
{
	int leader = agent_lease_is_valid(host_agent(), "controller", clock_now_ms()) ? this_node->self : NODE_NONE;
	json_t *list = json_array();
	const struct group_record *g;
	size_t i;
	int k;

	for (k = 0; k < leader_vips()->count; k++)
		json_array_append_new(list,
		                      vip_json(ctl, h, (struct health_subject){HEALTH_OF_VIP, HEALTH_NO_INDEX, k}, leader));
	for (i = 0; (g = ctl_group(ctl, i)) != NULL; i++) {
		for (k = 0; k < g->vip_count; k++)
			json_array_append_new(list, vip_json(ctl, h, (struct health_subject){HEALTH_OF_VIP, (int)i, k},
			                                     holder_of(ctl, h, g)));
		for (k = 0; k < g->read_vips.count; k++)
			json_array_append_new(list,
			                      vip_json(ctl, h,
			                               (struct health_subject){HEALTH_OF_VIP, (int)i, HEALTH_READ_VIPS + k},
			                               ctl_read_vip_holder(ctl, i)));
	}
	return list;
}

static const char *instance_role(const struct instance_report *r)
{
	if (r->process != DBD_PROC_RUNNING || r->role == DBD_ROLE_UNKNOWN)
		return "down";
	return r->role == DBD_ROLE_PRIMARY ? "primary" : "replica";
}

static const char *instance_state(const struct instance_report *r)
{
	static const char *const names[] = {"absent", "stopped", "starting", "running", "stopping"};

	if (r->is_suspended)
		return "suspended";
	if (r->process == DBD_PROC_RUNNING && r->probe_age_ms > STUCK_PROBE_MS)
		return "not responding";
	if (r->process == DBD_PROC_RUNNING && r->role == DBD_ROLE_REPLICA && !r->is_receiving)
		return "not receiving";
	if (r->process == DBD_PROC_RUNNING && r->role == DBD_ROLE_REPLICA && !health_is_applying(r))
		return "not applying";
	return r->verb[0] != '\0' && r->process != DBD_PROC_RUNNING ? r->verb : names[r->process];
}

static void add_tag(char *buf, size_t size, const char *tag, const char *value)
{
	size_t len = strlen(buf);

	snprintf(buf + len, size - len, "%s%s%s%s", len > 0 ? ", " : "", tag, value[0] != '\0' ? " " : "", value);
}

/* "nofailover, priority 5, delay 1h", "" */
static const char *tags_text(const struct group_record *g, int node, char *buf, size_t size)
{
	const struct instance_tags *t = &g->tags;
	char priority[16];

	buf[0] = '\0';
	snprintf(priority, sizeof priority, "%d", t->priority[node]);
	if ((t->nofailover & node_bit(node)) != 0)
		add_tag(buf, size, "nofailover", "");
	if ((t->nosync & node_bit(node)) != 0)
		add_tag(buf, size, "nosync", "");
	if ((t->noloadbalance & node_bit(node)) != 0)
		add_tag(buf, size, "noloadbalance", "");
	if (t->priority[node] != 0)
		add_tag(buf, size, "priority", priority);
	if (t->follow[node] != 0)
		add_tag(buf, size, "follow", node_name(__builtin_ctz(t->follow[node])));
	if (t->delay[node][0] != '\0')
		add_tag(buf, size, "delay", t->delay[node]);
	return buf;
}

/* How far the copy is that becomes this instance; null: none is made. */
static json_t *copy_json(const struct instance_report *r)
{
	json_t *o = r->copied_bytes != 0 ? json_pack("{s:I}", "bytes", (json_int_t)r->copied_bytes) : json_null();

	if (r->copied_bytes != 0)
		json_object_set_new(o, "total_bytes",
		                    r->copy_bytes != 0 ? json_integer((json_int_t)r->copy_bytes) : json_null());
	return o;
}

static json_t *reinit_json(const struct instance_report *r)
{
	return json_pack("{s:I,s:o}", "count", (json_int_t)r->rebuilds, "error", api_text(r->rebuild_error));
}

static const char *instance_error(const struct ctl *ctl, size_t group, int node)
{
	const struct instance_report *r = ctl_instance(ctl, group, node);

	if (r->error[0] != '\0')
		return r->error;
	if (r->fault != DBD_FAULT_NONE)
		return r->fault_text;
	if (r->failure[0] != '\0')
		return r->failure;
	if (r->replication != DBD_REPLICATION_OK)
		return r->replication_text;
	return ctl_is_rolled_back(ctl, group, node) ? "its disk was rolled back and it has not caught up" : "";
}

/* null unless it is a running replica. */
static json_t *fitness_json(const struct ctl *ctl, size_t index, int node)
{
	const struct group *g = fitness_group(ctl, index);
	const struct instance_report *r = ctl_instance(ctl, index, node);
	char why[FITNESS_TEXT_SIZE];
	json_t *reasons;

	if (node == g->rec.primary || r->process != DBD_PROC_RUNNING || r->role != DBD_ROLE_REPLICA)
		return json_null();
	reasons = json_array();
	for (enum unfit_reason reason = 0; reason < UNFIT_COUNT; reason++)
		if (fitness_explain(ctl, g, node, UNFIT_BIT(reason), why)[0] != '\0')
			json_array_append_new(reasons,
			                      json_pack("{s:s,s:o}", "code", fitness_code(reason), "text", api_text(why)));
	return json_pack("{s:b,s:b,s:o}", "fit", json_array_size(reasons) == 0, "checked", fitness_is_checked(ctl, g, node),
	                 "reasons", reasons);
}

static json_t *disks_json(const struct disks *all)
{
	json_t *list = json_array();

	for (const struct disk_space *d = all->list; d < all->list + all->count; d++)
		json_array_append_new(list, json_pack("{s:o,s:I,s:I}", "path", api_text(d->path), "free_bytes",
		                                      (json_int_t)d->free_bytes, "total_bytes", (json_int_t)d->total_bytes));
	return list;
}

static json_t *instance_json(const struct ctl *ctl, const struct health *h, const struct group_record *g, int node)
{
	size_t index = group_index(ctl, g);
	const struct instance_report *r = ctl_instance(ctl, index, node);
	const struct instance_report *p = g->primary == NODE_NONE ? NULL : ctl_instance(ctl, index, g->primary);
	json_int_t lag = -1;
	char tags[160];
	json_t *o;

	if (current_report(ctl, h, index, node) == NULL)
		return json_pack("{s:s,s:s,s:s,s:s,s:n,s:b,s:s,s:s,s:s}", "node", node_name(node), "role", "down", "state",
		                 r == NULL || ctl_is_heard(ctl, node, clock_now_ms()) ? "unknown" : "unreachable", "position",
		                 r != NULL ? r->position_text : "", "lag_bytes", "sync", 0, "error", "", "upstream", "", "tags",
		                 tags_text(g, node, tags, sizeof tags));
	if (p != NULL && p->position > 0 && r->position > 0 && health_is_applying(r) &&
	    !ctl_is_rolled_back(ctl, index, g->primary))
		lag = p->position > r->position ? (json_int_t)(p->position - r->position) : 0;
	o = json_pack("{s:s,s:s,s:s,s:s,s:I,s:b,s:o}", "node", node_name(node), "role", instance_role(r), "state",
	              instance_state(r), "position", r->position_text, "lag_bytes", lag, "sync",
	              health_is_synchronous(ctl, index, node), "error", api_text(instance_error(ctl, index, node)));
	json_object_set_new(o, "copy", copy_json(r));
	json_object_set_new(o, "progressing", json_boolean(ctl_is_progressing(ctl, index, node)));
	json_object_set_new(o, "fitness", fitness_json(ctl, index, node));
	json_object_set_new(o, "apply_delay_seconds", json_integer(r->apply_delay_s));
	json_object_set_new(o, "disks", disks_json(&r->disks));
	json_object_set_new(o, "certificate_expires_ms",
	                    r->certificate_s != 0 ? json_integer((json_int_t)r->certificate_s * 1000) : json_null());
	json_object_set_new(o, "port", json_integer(r->port));
	json_object_set_new(o, "server_version", api_text(r->version));
	json_object_set_new(o, "upstream", json_string(r->role == DBD_ROLE_REPLICA ? node_name(r->upstream) : ""));
	json_object_set_new(o, "tags", json_string(tags_text(g, node, tags, sizeof tags)));
	if (lag < 0)
		json_object_set_new(o, "lag_bytes", json_null());
	json_object_set_new(o, "config", json_integer((json_int_t)r->config_version));
	json_object_set_new(o, "restart_pending", json_boolean(r->is_restart_pending));
	json_object_set_new(o, "config_text", api_text(r->config_text));
	json_object_set_new(o, "reinit", reinit_json(r));
	json_object_set_new(o, "sessions", r->has_activity ? json_integer(r->sessions) : json_null());
	json_object_set_new(o, "commits", r->has_activity ? json_integer((json_int_t)r->commits) : json_null());
	return o;
}

static json_t *operation_json(const struct group_record *g)
{
	if (g->op == OP_NONE)
		return json_null();
	return json_pack("{s:I,s:s,s:s,s:s,s:s}", "id", (json_int_t)g->op_id, "kind", op_kind_name(g->op), "phase",
	                 group_phase_name(g), "from", node_name(g->primary), "to", node_name(g->target));
}

/* "switchover to n2 at 2026-01-02 03:04:05 UTC", "restart at ...", both, or "" */
static const char *plan_text(const struct group_record *g, char *buf, size_t size)
{
	int64_t restart_ms = restarts_planned_ms(g->name);
	char when[32];
	size_t len;

	buf[0] = '\0';
	if (g->planned_ms != 0)
		snprintf(buf, size, "switchover%s%s at %s", g->planned_target != NODE_NONE ? " to " : "",
		         node_name(g->planned_target), limit_time_text(g->planned_ms, when, sizeof when));
	len = strlen(buf);
	if (restart_ms != 0)
		snprintf(buf + len, size - len, "%srestart at %s", len > 0 ? ", and " : "",
		         limit_time_text(restart_ms, when, sizeof when));
	return buf;
}

static json_t *unreplicated_json(const struct ctl *ctl, const struct group_record *g)
{
	const struct instance_report *r = ctl_instance(ctl, group_index(ctl, g), g->primary);
	char text[LOCAL_TEXT_SIZE];

	return api_text(r != nullptr ? local_data_describe(&r->local, LOCAL_UNLOGGED | LOCAL_SLOTS, text) : "");
}

/* Adds the policies that o does not yet show from the group's record. */
static void add_policies(json_t *o, const char *group)
{
	for (const struct policy *p = NULL; (p = policy_next(POLICY_GROUP, p)) != NULL;) {
		struct policy_value v = policy_of_group(group, p->name);

		if (json_object_get(o, p->name) == NULL)
			json_object_set_new(o, p->name, json_string(policy_format(p, &v)));
	}
}

/* Those on the primary that have been open for longer than a switchover would wait. */
static json_t *long_transactions_json(const struct ctl *ctl, const struct group_record *g)
{
	const struct instance_report *r = g->primary != NODE_NONE ? ctl_instance(ctl, group_index(ctl, g), g->primary) : NULL;
	json_t *list = json_array();

	for (size_t i = 0; r != NULL && i < MAX_TRANSACTIONS; i++) {
		const struct transaction_report *t = &r->transactions[i];

		if (t->age_s > 0 && t->age_s * INT64_C(1000) >= g->drain_limit_ms)
			json_array_append_new(list, json_pack("{s:o,s:I}", "session", api_text(t->session), "seconds",
			                                      (json_int_t)t->age_s));
	}
	return list;
}

static json_t *node_names(node_set nodes)
{
	json_t *list = json_array();

	for (int node = 0; node < MAX_NODES; node++)
		if ((nodes & node_bit(node)) != 0)
			json_array_append_new(list, json_string(node_name(node)));
	return list;
}

static json_t *forced_failover_json(const struct ctl *ctl, const struct group_record *g)
{
	json_t *candidates = json_array();
	struct force_preview p;

	force_preview(ctl, group_index(ctl, g), &p);
	for (int node = 0; node < MAX_NODES; node++) {
		const struct force_loss *loss = &p.loss[node];

		if ((p.candidates & node_bit(node)) != 0)
			json_array_append_new(candidates, json_pack("{s:s,s:o,s:o}", "node", node_name(node), "loss",
			                                            loss->amount < 0 ? json_null() : json_integer(loss->amount),
			                                            "ahead", node_names(loss->ahead)));
	}
	return json_pack("{s:s,s:o,s:o}", "choice", node_name(p.choice), "candidates", candidates, "not_compared",
	                 node_names(p.unknown));
}

static json_t *group_json(const struct ctl *ctl, const struct health *h, const struct group_record *g)
{
	char planned[160], blocked[160], restarts[48], failovers[48];
	json_t *instances = json_array(), *o;
	int order[MAX_NODES];
	unsigned i, count = api_node_order(order);

	for (i = 0; i < count; i++)
		if ((g->instances & node_bit(order[i])) != 0)
			json_array_append_new(instances, instance_json(ctl, h, g, order[i]));
	(void)ctl_is_blocked(ctl, group_index(ctl, g), blocked, sizeof blocked);
	o = json_pack("{s:s,s:s,s:s,s:o,s:I,s:s,s:s,s:s,s:b,s:o,s:o,s:s,s:s,s:s,s:s,s:i,s:s,s:I,s:I,s:o}", "name", g->name,
	              "engine", g->engine, "state", group_phase_name(g), "reason", api_text(g->reason), "epoch",
	              (json_int_t)g->epoch, "primary", node_name(g->primary), "durability", g->is_sync ? "sync" : "async",
	              "on_failure", g->is_restart_first ? "restart" : "failover", "paused", g->is_paused, "operation",
	              operation_json(g), "instances", instances, "planned", plan_text(g, planned, sizeof planned), "blocked",
	              blocked, "restart_limit", limit_text(&g->restarts, restarts, sizeof restarts), "failover_limit",
	              limit_text(&g->failovers, failovers, sizeof failovers), "sync_count",
	              g->is_sync ? (g->sync_count > 1 ? g->sync_count : 1) : 0, "failsafe", failsafe_name(g->failsafe),
	              "max_lag", (json_int_t)g->max_lag, "config", (json_int_t)group_configs_version(g->name), "restart",
	              restarts_json(g->name));
	if (group_awaits_restore(g))
		json_object_set_new(o, "reason", json_string("waiting for its data to be restored"));
	else
		message_id_add_stored(o, "reason", g->message);
	json_object_set_new(o, "backup", repo_status_json(g->name, false));
	json_object_update_new(o, verification_json(g->name));
	json_object_set_new(o, "sync_majority", json_boolean(g->is_sync && g->is_majority));
	json_object_set_new(o, "replication_auth", json_string(replication_auth_name((enum replication_auth)g->auth)));
	json_object_set_new(o, "on_standby_loss", json_string(standby_loss_blocks(g) ? "block" : "degrade"));
	json_object_set_new(o, "standby_loss_auto", json_boolean(g->standby_loss == STANDBY_LOSS_AUTO));
	json_object_set_new(o, "confirming_replicas", node_names(standby_loss_confirming(ctl, g)));
	add_policies(o, g->name);
	json_object_set_new(o, "forced_failover", forced_failover_json(ctl, g));
	json_object_set_new(o, "unreplicated", unreplicated_json(ctl, g));
	json_object_set_new(o, "long_transactions", long_transactions_json(ctl, g));
	json_object_set_new(o, "lease", json_string(node_name(holder_of(ctl, h, g))));
	json_object_set_new(o, "health",
	                    verdict_json(ctl, h, (struct health_subject){HEALTH_OF_GROUP, (int)group_index(ctl, g), 0}));
	return o;
}

static json_t *group_list(const struct ctl *ctl, const struct health *h)
{
	json_t *list = json_array();
	const struct group_record *g;
	size_t i;

	for (i = 0; (g = ctl_group(ctl, i)) != NULL; i++)
		json_array_append_new(list, group_json(ctl, h, g));
	return list;
}

json_t *status_json(const struct ctl *ctl, const char *no_leader)
{
	bool has_quorum = agent_lease_is_valid(host_agent(), "controller", clock_now_ms());
	struct health h;
	json_t *o;

	verdict_judge(ctl, no_leader, &h);
	o = json_pack("{s:i,s:s,s:b,s:s,s:I,s:o,s:o,s:o,s:o,s:{s:o},s:o}", "version", 1, "cluster", this_node->config->cluster,
	              "quorum", has_quorum, "leader", this_node->config->node, "generation", (json_int_t)this_node->generation,
	              "nodes", node_list(ctl, &h), "vips", vip_list(ctl, &h), "groups", group_list(ctl, &h), "health",
	              verdict_json(ctl, &h, (struct health_subject){.kind = HEALTH_OF_CLUSTER}), "store", "health",
	              verdict_json(ctl, &h, (struct health_subject){.kind = HEALTH_OF_STORE}), "alerts", alerts_firing());
	if (ctl != NULL)
		json_object_set_new(o, "backup_mode", json_string(repo_status_mode()));
	if (ctl != NULL && ctl_next_leader(ctl) != NODE_NONE)
		json_object_set_new(o, "next_leader", json_string(node_name(ctl_next_leader(ctl))));
	health_done(&h);
	return o;
}

void api_status(struct http_request *r)
{
	api_json(r, 200, status_json(leader_view(), NULL));
}

static json_t *judged_list(json_t *(*make)(const struct ctl *ctl, const struct health *h))
{
	struct health h;
	json_t *list;

	verdict_judge(leader_view(), NULL, &h);
	list = make(leader_view(), &h);
	health_done(&h);
	return list;
}

void api_nodes(struct http_request *r)
{
	struct health h;
	json_t *list, *o;
	size_t i;

	verdict_judge(leader_view(), NULL, &h);
	list = node_list(leader_view(), &h);
	json_array_foreach(list, i, o)
	{
		int node = codec_node(this_node->config, json_string_value(json_object_get(o, "name")));

		json_object_set_new(o, "id", json_string(heartbeats_of(node)->extra.raft_id));
		json_object_set_new(o, "leader", json_boolean(node == this_node->self));
		json_object_set_new(o, "heartbeat_age_ms",
		                    json_integer(ctl_heartbeat_age(leader_view(), node, clock_now_ms())));
		json_object_set_new(o, "failure_domain", json_string(this_node->config->nodes[node].failure_domain));
		json_object_set_new(o, "leaving", json_boolean(membership_is_leaving(node)));
		json_object_set_new(o, "reason", api_text(membership_obstacle(node)));
		json_object_set_new(o, "release", releases_of_node(node));
		json_object_set_new(o, "shutdown", shutdown_json(&h, node));
	}
	health_done(&h);
	api_json(r, 200, json_pack("{s:o,s:o}", "nodes", list, "downgrade", releases_downgrade(leader_view())));
}

void api_groups(struct http_request *r)
{
	api_json(r, 200, json_pack("{s:o}", "groups", judged_list(group_list)));
}

void api_vips(struct http_request *r)
{
	api_json(r, 200, json_pack("{s:o}", "vips", judged_list(vip_list)));
}
