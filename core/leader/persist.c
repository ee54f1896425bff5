/* What a controller starts from, as the store has it. */
#include "core/leader/persist.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/config/replication_auth.h"
#include "core/control/fitness.h"
#include "core/control/standby_loss.h"
#include "core/host/leader_lease.h"
#include "core/host/nodes.h"
#include "core/leader/fencing.h"
#include "core/leader/state_rows.h"
#include "core/link/codec.h"
#include "core/node/node.h"
#include "core/records/policy_rows.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const char *persist_load_sql(void)
{
	return "SELECT json_object("
	       "'schema', (SELECT max(version) FROM schema_version),"
	       "'has_long_term', (SELECT count(*) FROM schema_version WHERE name = 'long_term_backups'),"
	       "'generation', (SELECT generation FROM controller),"
	       "'nodes', (SELECT json_group_array(json_object('name', name, 'raft_id', raft_id, 'raft_address', raft_address, "
	       "'role', role,"
	       " 'maintenance', maintenance)) FROM node),"
	       "'voters', (SELECT json_object('number', number, 'members', members) FROM voter_set ORDER BY number DESC LIMIT "
	       "1),"
	       "'groups', (SELECT json_group_array(json_object('name', name, 'engine', engine, 'state', state, 'epoch', epoch, "
	       "'step', step,"
	       " 'primary_node', primary_node, 'target_node', target_node, 'sync_set', sync_set,"
	       " 'durability', durability, 'on_failure', on_failure,"
	       " 'paused', paused, 'operation', operation, 'kind', (SELECT kind FROM operation o WHERE o.id = "
	       "g.operation),"
	       " 'system_id', system_id, 'rule', rule, 'reason', reason,"
	       " 'restarts', (SELECT json_group_array(started_at) FROM (SELECT started_at FROM operation o WHERE o.group_name "
	       "= "
	       "g.name AND kind = 'restart' AND o.epoch = g.epoch ORDER BY id DESC LIMIT 10)),"
	       " 'failovers', (SELECT json_group_array(started_at) FROM (SELECT started_at FROM operation o WHERE o.group_name "
	       "= "
	       "g.name AND kind = 'failover' ORDER BY id DESC LIMIT 10)))) FROM db_group g),"
	       "'rolling', (SELECT json_group_array(json_object('group', group_name, 'started_at', started_at, 'who', who,"
	       " 'nodes', nodes, 'result', result)) FROM group_restart),"
	       "'instances', (SELECT json_group_array(json_object('group', group_name, 'node', node)) FROM db_instance),"
	       "'vips', (SELECT json_group_array(json_object('address', address, 'owner', owner)) FROM vip)," NODES_SQL
	       ",'policies', (SELECT json_group_object(name, value) FROM policy WHERE name NOT GLOB 'notify:*')) AS state";
}

static enum op_kind parse_kind(const char *name)
{
	int k;

	for (k = OP_KIND_COUNT - 1; k > OP_NONE; k--)
		if (strcmp(name, op_kind_name((enum op_kind)k)) == 0)
			break;
	return (enum op_kind)k;
}

static void read_record(const json_t *all, json_t *o, struct group_record *r)
{
	const struct state_rows rows = {.group = o, .policy = json_object_get(all, "policies")};
	struct err e = ERR_INIT;

	*r = (struct group_record){.planned_target = NODE_NONE};
	str_copy(r->name, sizeof r->name, object_text(o, "name"));
	str_copy(r->engine, sizeof r->engine, object_text(o, "engine"));
	r->is_sync = strcmp(object_text(o, "durability"), "sync") == 0;
	r->is_restart_first = strcmp(object_text(o, "on_failure"), "restart") == 0;
	r->op_id = object_number(o, "operation");
	r->op = r->op_id != 0 ? parse_kind(object_text(o, "kind")) : OP_NONE;
	/* Only a controller can write these rows, so refusing to start would stop the cluster for good. */
	if (state_rows_parse(this_node->config, &rows, r, &e) != ERR_OK)
		log_error("controller", "%s -> continuing without it", e.text);
}

static node_set read_leaving(const json_t *all)
{
	const json_t *roster = json_object_get(json_object_get(all, "roster"), "nodes"), *o;
	node_set nodes = 0;
	size_t i;

	json_array_foreach(roster, i, o) {
		if (object_number(o, "leaving") != 0)
			nodes |= node_bit(codec_node(this_node->config, object_text(o, "name")));
	}
	return nodes;
}

static void read_members_of(const json_t *all, struct group_record *r)
{
	const json_t *list = json_object_get(all, "instances"), *o;
	char owner[NAME_SIZE + 8];
	size_t i;

	json_array_foreach(list, i, o) if (strcmp(object_text(o, "group"), r->name) == 0) r->instances |=
	        node_bit(codec_node(this_node->config, object_text(o, "node")));
	snprintf(owner, sizeof owner, "group:%s", r->name);
	list = json_object_get(all, "vips");
	json_array_foreach(list, i, o) if (strcmp(object_text(o, "owner"), owner) == 0 && r->vip_count < MAX_VIPS)
	        str_copy(r->vips[r->vip_count++], sizeof r->vips[0], object_text(o, "address"));
}

/* Policies of single instances, "instance:GROUP:NODE:TAG", as core/api/routes/groups.c and topology.c write them. */
static void read_tags(struct group_record *r)
{
	unsigned i;

	for (i = 0; i < this_node->config->nodes_count; i++) {
		const char *node = node_name(i);

		r->tags.nofailover |= policy_row(policy_name(r->name, node, "nofailover"))[0] != '\0' ? node_bit((int)i) : 0;
		r->tags.nosync |= policy_row(policy_name(r->name, node, "nosync"))[0] != '\0' ? node_bit((int)i) : 0;
		r->tags.noloadbalance |=
		        policy_row(policy_name(r->name, node, "noloadbalance"))[0] != '\0' ? node_bit((int)i) : 0;
		if (policy_row(policy_name(r->name, node, FORCED_AWAY_ROW))[0] != '\0')
			r->forced_away |= node_bit((int)i);
		r->tags.priority[i] = atoi(policy_row(policy_name(r->name, node, "priority")));
		r->tags.follow[i] = node_bit(codec_node(this_node->config, policy_row(policy_name(r->name, node, "follow"))));
		str_copy(r->tags.delay[i], sizeof r->tags.delay[i], policy_row(policy_name(r->name, node, "delay")));
	}
}

static const char *group_row(const struct group_record *r, const char *key)
{
	return policy_row(policy_name(r->name, NULL, key));
}

static node_set read_failed_verify(const struct group_record *r)
{
	json_auto_t *state = json_loads(group_row(r, VERIFY_ROW), 0, NULL);
	node_set nodes = 0;

	for (int node = 0; node < (int)this_node->config->nodes_count; node++)
		if (json_object_get(json_object_get(state, "failed"), node_name(node)) != NULL)
			nodes |= node_bit(node);
	return nodes;
}

/* "COUNT/SECONDS", and what has happened since an operator lifted the limits last. */
static void read_limit(const char *value, const json_t *times, int64_t since_ms, struct limit *l)
{
	unsigned count, seconds;

	if (sscanf(value, "%u/%u", &count, &seconds) == 2 && count <= LIMIT_TIMES) {
		l->count = (int)count;
		l->window_ms = (int64_t)seconds * 1000;
	}
	if (since_ms - clock_wall_ms() > l->window_ms) /* the clock was set back */
		since_ms = 0;
	for (size_t i = json_array_size(times); i-- > 0;) { /* the oldest first */
		int64_t at_ms = json_integer_value(json_array_get(times, i));

		if (at_ms > since_ms)
			limit_note(l, at_ms);
	}
}

/* How many standbys commits wait for: a number, or "majority", so that most of the instances have each commit. New groups
 * have "auto": two where a failover can then do without any one replica and commits can do so too. Without a value it is one.
 */
static void read_sync_count(struct group_record *r)
{
	const char *value = group_row(r, "sync_count");
	int max = engine_of(r->engine)->sync_max, want;

	r->is_majority = strcmp(value, "majority") == 0;
	if (strcmp(value, "auto") == 0)
		want = node_set_count(r->instances) >= 4 ? 2 : 1;
	else
		want = r->is_majority ? node_set_count(r->instances) / 2 : atoi(value);
	r->sync_count = want < max ? want : max;
}

/* The policies that the controller decides by. */
static void read_policies(struct group_record *r)
{
	r->has_backups = policy_row("backup")[0] != '\0';
	r->failsafe = failsafe_parse(policy_of_group(r->name, "failsafe").text);
	if (r->failsafe == FAILSAFE_COUNT) /* a name that an older build does not know is the strictest there is */
		r->failsafe = FAILSAFE_OFF;
	r->standby_loss = standby_loss_parse(policy_of_group(r->name, "on_standby_loss").text);
	r->auth = (int)replication_auth_parse(policy_of_group(r->name, REPLICATION_AUTH_POLICY).text);
	r->failover_delay_ms = policy_of_group(r->name, "failover_delay").number;
	r->drain_limit_ms = policy_of_group(r->name, "drain_limit").number;
	r->prepare_limit_ms = policy_of_group(r->name, "prepare_limit").number;
	if (str_is_one_of(policy_of_group(r->name, "disposable").text, "tables|all"))
		r->disposable |= LOCAL_UNLOGGED | LOCAL_MEMORY;
	if (str_is_one_of(policy_of_group(r->name, "disposable").text, "slots|all"))
		r->disposable |= LOCAL_SLOTS;
	r->is_plan_forced = r->planned_ms != 0 && strtoll(group_row(r, FORCED_PLAN_ROW), nullptr, 10) == r->planned_ms;
	r->reads.is_on = strcmp(policy_of_group(r->name, "replica_reads").text, "on") == 0;
	r->reads.has_fallback = strcmp(policy_of_group(r->name, "read_fallback").text, "primary") == 0;
	r->reads.lag_limit_ms = policy_of_group(r->name, "read_lag_limit").number;
}

static void read_replica_reads(const json_t *all, struct group_record *r)
{
	const json_t *vips = json_object_get(all, "vips");
	char owner[NAME_SIZE + 8];

	snprintf(owner, sizeof owner, "replica:%s", r->name);
	for (size_t i = 0; i < json_array_size(vips) && r->read_vips.count < MAX_READ_VIPS; i++)
		if (strcmp(object_text(json_array_get(vips, i), "owner"), owner) == 0)
			str_copy(r->read_vips.list[r->read_vips.count++], sizeof r->read_vips.list[0],
			         object_text(json_array_get(vips, i), "address"));
}

static void read_limits(const json_t *o, struct group_record *r)
{
	int64_t since_ms = strtoll(group_row(r, "unblocked_at"), NULL, 10);

	if (r->vip_moved_ms <= since_ms) /* `group unblock` ends the hold-down */
		r->vip_moves = 0;
	if (ms_max(r->backoff.seen_ms, r->backoff.failed_ms) <= since_ms)
		r->backoff = (struct backoff){0};
	read_limit(policy_of_group(r->name, "restart_limit").text, json_object_get(o, "restarts"), since_ms, &r->restarts);
	read_limit(policy_of_group(r->name, "failover_limit").text, json_object_get(o, "failovers"), since_ms, &r->failovers);
}

static void read_nodes(const json_t *all, struct ctl *ctl)
{
	const json_t *list = json_object_get(all, "nodes"), *o;
	unsigned n;
	size_t i;

	for (n = 0; n < this_node->config->nodes_count; n++) {
		struct ctl_node node = {.is_arbiter = this_node->config->nodes[n].role == NODE_ARBITER,
		                        .fence = fencing_mode((int)n)};

		str_copy(node.name, sizeof node.name, node_name(n));
		json_array_foreach(list, i, o) if (strcmp(object_text(o, "name"), node.name) == 0) node.is_maintenance =
		        object_number(o, "maintenance") != 0;
		/* A node that leaves shall be nobody's primary and nobody's synchronous standby. */
		if ((read_leaving(all) & node_bit((int)n)) != 0)
			node.is_maintenance = true;
		ctl_add_node(ctl, &node);
	}
}

static void read_leader_vips(const json_t *all)
{
	const json_t *list = json_object_get(all, "vips"), *o;
	struct leader_vips vips = {0};
	size_t i;

	if (list == NULL) /* the store was not read: what was known stays */
		return;
	json_array_foreach(list, i, o) if (strcmp(object_text(o, "owner"), "leader") == 0 && vips.count < MAX_LEADER_VIPS)
	        str_copy(vips.list[vips.count++], sizeof vips.list[0], object_text(o, "address"));
	leader_vips_set(&vips);
}

int persist_view(const json_t *all, struct ctl *ctl, struct err *e)
{
	json_t *list = json_object_get(all, "groups"), *o;
	size_t i;

	if (list != NULL) /* the store was read */
		policy_rows_load(json_object_get(all, "policies"));
	read_nodes(all, ctl);
	read_leader_vips(all);
	for (int k = 0; k < leader_vips()->count; k++)
		ctl_add_leader_vip(ctl, leader_vips()->list[k]);
	json_array_foreach(list, i, o)
	{
		struct group_record r;

		read_record(all, o, &r);
		read_members_of(all, &r);
		r.leaving = read_leaving(all);
		read_tags(&r);
		read_limits(o, &r);
		read_sync_count(&r);
		read_policies(&r);
		r.max_lag = strtoull(group_row(&r, "max_lag"), NULL, 10);
		read_replica_reads(all, &r);
		if (r.state == STATE_COUNT)
			return err_set(e, ERR_PROTOCOL, "group \"%s\" is in a state unknown to this version: \"%s\"", r.name,
			               object_text(o, "state"));
		ctl_add_group(ctl, &r);
		fitness_set_failed_verify(ctl, r.name, read_failed_verify(&r));
	}
	return ERR_OK;
}

int persist_load(const json_t *all, struct ctl *ctl, struct err *e)
{
	if (!json_is_object(all))
		return err_set(e, ERR_PROTOCOL, "could not read the cluster records in the store");
	nodes_read(all);
	return persist_view(all, ctl, e);
}
