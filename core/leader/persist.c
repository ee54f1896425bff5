/* What a controller starts from, as the store has it. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/run/control.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PREPARE_LIMIT_MS 2000
#define RESTART_LIMIT    "3/600" /* unless an operator says otherwise. Failovers have none: a limit costs availability */

void persist_quote(struct buf *b, const char *text)
{
	char *utf8 = str_utf8(text), *p; /* what is stored is read again as JSON */

	buf_puts(b, "'");
	for (p = utf8; *p != '\0'; p++) {
		if (*p == '\'')
			buf_puts(b, "'");
		buf_add(b, p, 1);
	}
	buf_puts(b, "'");
	free(utf8);
}

/* decision_guard has CHECK (ok = 1): a false condition fails the statement, and with it the whole transaction. */
void persist_guard(struct buf *b, uint64_t generation)
{
	buf_printf(b,
	           "INSERT OR REPLACE INTO decision_guard (id, ok) SELECT 1, EXISTS (SELECT 1 FROM controller WHERE generation "
	           "= %" PRIu64 ");",
	           generation);
}

const char *persist_load_sql(void)
{
	return "SELECT json_object("
	       "'schema', (SELECT max(version) FROM schema_version),"
	       "'phases', EXISTS (SELECT 1 FROM schema_version WHERE name = 'operate'),"
	       "'generation', (SELECT generation FROM controller),"
	       "'nodes', (SELECT json_group_array(json_object('name', name, 'raft_id', raft_id, 'raft_address', raft_address, "
	       "'role', role,"
	       " 'maintenance', maintenance)) FROM node),"
	       "'voters', (SELECT json_object('number', number, 'members', members) FROM voter_set ORDER BY number DESC LIMIT "
	       "1),"
	       "'groups', (SELECT json_group_array(json_object('name', name, 'engine', engine, 'state', state, 'epoch', epoch, "
	       "'step', step,"
	       " 'primary', primary_node, 'target', target_node, 'sync_set', sync_set, 'durability', durability, 'on_failure', "
	       "on_failure,"
	       " 'paused', paused, 'early', early, 'operation', operation, 'kind', (SELECT kind FROM operation o WHERE o.id = "
	       "g.operation),"
	       " 'system_id', system_id, 'rule', rule, 'reason', reason,"
	       " 'restarts', (SELECT json_group_array(started_at) FROM (SELECT started_at FROM operation o WHERE o.group_name "
	       "= "
	       "g.name AND kind = 'restart' AND o.epoch = g.epoch ORDER BY id DESC LIMIT 10)),"
	       " 'failovers', (SELECT json_group_array(started_at) FROM (SELECT started_at FROM operation o WHERE o.group_name "
	       "= "
	       "g.name AND kind = 'failover' ORDER BY id DESC LIMIT 10)))) FROM db_group g),"
	       "'instances', (SELECT json_group_array(json_object('group', group_name, 'node', node)) FROM db_instance),"
	       "'vips', (SELECT json_group_array(json_object('address', address, 'owner', owner)) FROM vip)," NODES_SQL
	       ",'policies', (SELECT json_group_object(name, value) FROM policy)) AS state";
}

static const char *text_of(const json_t *o, const char *key)
{
	const char *s = json_string_value(json_object_get(o, key));

	return s != NULL ? s : "";
}

static uint64_t number_of(const json_t *o, const char *key)
{
	return (uint64_t)json_integer_value(json_object_get(o, key));
}

static enum op_kind parse_kind(const char *name)
{
	int k;

	for (k = OP_SWITCHOVER; k > OP_NONE; k--)
		if (strcmp(name, op_kind_name((enum op_kind)k)) == 0)
			break;
	return (enum op_kind)k;
}

static bool parse_sync(const struct control *c, const char *text, struct group_record *r)
{
	char names[MAX_NODES * NAME_SIZE];
	char *need;

	str_copy(names, sizeof names, text);
	need = strchr(names, '/');
	if (need != NULL)
		*need++ = '\0';
	if (!codec_set_parse(c->config, names, &r->sync_set))
		return false;
	r->sync_need = r->sync_set == 0 ? 0 : need != NULL ? atoi(need) : 1;
	return true;
}

static void read_record(const struct control *c, const json_t *o, struct group_record *r)
{
	memset(r, 0, sizeof *r);
	str_copy(r->name, sizeof r->name, text_of(o, "name"));
	str_copy(r->engine, sizeof r->engine, text_of(o, "engine"));
	r->state = group_state_parse(text_of(o, "state"));
	r->epoch = number_of(o, "epoch");
	r->step = number_of(o, "step");
	r->primary = codec_node(c->config, text_of(o, "primary"));
	r->target = codec_node(c->config, text_of(o, "target"));
	/* Nobody can be trusted with acknowledged commits when somebody in the set is unknown. */
	if (!parse_sync(c, text_of(o, "sync_set"), r))
		log_error("controller", "group \"%s\": its synchronous set names an unknown node: %s", r->name,
		          text_of(o, "sync_set"));
	r->is_sync = strcmp(text_of(o, "durability"), "sync") == 0;
	r->is_restart_first = strcmp(text_of(o, "on_failure"), "restart") == 0;
	r->is_paused = number_of(o, "paused") != 0;
	r->is_early = number_of(o, "early") != 0;
	r->op_id = number_of(o, "operation");
	r->op = r->op_id != 0 ? parse_kind(text_of(o, "kind")) : OP_NONE;
	str_copy(r->system_id, sizeof r->system_id, text_of(o, "system_id"));
	r->rule = (int)number_of(o, "rule");
	str_copy(r->reason, sizeof r->reason, text_of(o, "reason"));
}

static void read_members_of(const struct control *c, const json_t *all, struct group_record *r)
{
	const json_t *list = json_object_get(all, "instances"), *o;
	char owner[NAME_SIZE + 8];
	size_t i;

	json_array_foreach(list, i, o) if (strcmp(text_of(o, "group"), r->name) == 0) r->instances |=
	        node_bit(codec_node(c->config, text_of(o, "node")));
	snprintf(owner, sizeof owner, "group:%s", r->name);
	list = json_object_get(all, "vips");
	json_array_foreach(list, i, o) if (strcmp(text_of(o, "owner"), owner) == 0 && r->vip_count < MAX_VIPS)
	        str_copy(r->vips[r->vip_count++], sizeof r->vips[0], text_of(o, "address"));
}

/* Policies of single instances, "instance:GROUP:NODE:TAG", as core/api/routes/groups.c and topology.c write them. */
static void read_tags(const struct control *c, const json_t *all, struct group_record *r)
{
	const json_t *policies = json_object_get(all, "policies");
	char name[3 * NAME_SIZE];
	unsigned i;

	for (i = 0; i < c->config->nodes_count; i++) {
		const char *node = c->config->nodes[i].name;

		snprintf(name, sizeof name, "instance:%s:%s:nofailover", r->name, node);
		r->tags.nofailover |= text_of(policies, name)[0] != '\0' ? node_bit((int)i) : 0;
		snprintf(name, sizeof name, "instance:%s:%s:nosync", r->name, node);
		r->tags.nosync |= text_of(policies, name)[0] != '\0' ? node_bit((int)i) : 0;
		snprintf(name, sizeof name, "instance:%s:%s:noloadbalance", r->name, node);
		r->tags.noloadbalance |= text_of(policies, name)[0] != '\0' ? node_bit((int)i) : 0;
		snprintf(name, sizeof name, "instance:%s:%s:priority", r->name, node);
		r->tags.priority[i] = atoi(text_of(policies, name));
		snprintf(name, sizeof name, "instance:%s:%s:follow", r->name, node);
		r->tags.follow[i] = node_bit(codec_node(c->config, text_of(policies, name)));
		snprintf(name, sizeof name, "instance:%s:%s:delay", r->name, node);
		str_copy(r->tags.delay[i], sizeof r->tags.delay[i], text_of(policies, name));
	}
}

static const char *group_policy(const json_t *all, const struct group_record *r, const char *key)
{
	char name[2 * NAME_SIZE + 8];

	snprintf(name, sizeof name, "group:%s:%s", r->name, key);
	return text_of(json_object_get(all, "policies"), name);
}

/* "COUNT/SECONDS", and what has happened since an operator lifted the limits last. */
static void read_limit(const char *value, const json_t *times, int64_t since_ms, struct limit *l)
{
	unsigned count, seconds;
	const json_t *at;
	size_t i;

	if (sscanf(value, "%u/%u", &count, &seconds) == 2 && count <= LIMIT_TIMES) {
		l->count = (int)count;
		l->window_ms = (int64_t)seconds * 1000;
	}
	json_array_foreach(times, i, at) if (json_integer_value(at) > since_ms) limit_note(l, json_integer_value(at));
}

/* How many standbys commits wait for: a number, or "majority", so that most of the instances have each commit. New groups
 * have "auto": two where a failover can then do without any one replica and commits can do so too. Without a value it is one.
 */
static void read_sync_count(const json_t *all, struct group_record *r)
{
	const char *value = group_policy(all, r, "sync_count");
	int max = config_sync_max(r->engine), want;

	r->is_majority = strcmp(value, "majority") == 0;
	if (strcmp(value, "auto") == 0)
		want = node_set_count(r->instances) >= 4 ? 2 : 1;
	else
		want = r->is_majority ? node_set_count(r->instances) / 2 : atoi(value);
	r->sync_count = want < max ? want : max;
}

/* A name that an older build does not know is the strictest there is. */
static void read_failsafe(const json_t *all, struct group_record *r)
{
	const char *value = group_policy(all, r, "failsafe");

	r->failsafe = value[0] == '\0' ? FAILSAFE_DEFAULT : failsafe_parse(value);
	if (r->failsafe == FAILSAFE_COUNT)
		r->failsafe = FAILSAFE_OFF;
}

/* "MS" or "MS NODE" */
static void read_plan(const struct control *c, const json_t *all, struct group_record *r)
{
	const char *value = group_policy(all, r, "switchover_at"), *node = strchr(value, ' ');

	r->planned_ms = strtoll(value, NULL, 10);
	r->planned_target = node != NULL ? codec_node(c->config, node + 1) : NODE_NONE;
}

/* How long a switchover waits for subscribers; and "ID MS", the event that told them of the last one. */
static void read_prepare(const json_t *all, struct group_record *r)
{
	const char *limit = group_policy(all, r, "prepare_limit"), *told = group_policy(all, r, "prepare");

	r->prepare_limit_ms = limit[0] != '\0' ? strtoll(limit, NULL, 10) : PREPARE_LIMIT_MS;
	if (sscanf(told, "%" SCNu64 " %" SCNd64, &r->prepare_id, &r->prepare_ms) != 2)
		r->prepare_id = 0;
}

/* "TIMELINE POSITION" */
static void read_fork(const json_t *all, struct group_record *r)
{
	if (sscanf(group_policy(all, r, "fork"), "%" SCNu32 " %" SCNu64, &r->fork.timeline, &r->fork.position) != 2)
		r->fork = (struct fork_point){0, 0};
}

/* "BOOT SKIPPED_MS IS_SKIPPING" */
static void read_promotion(const json_t *all, struct group_record *r)
{
	char *at;

	r->boot = strtoull(group_policy(all, r, "promotion"), &at, 10);
	r->skipped_ms = strtoll(at, &at, 10);
	r->is_skipping = strtol(at, NULL, 10) != 0;
}

/* "MS COUNT"; `group unblock` ends the hold-down. */
static void read_vip_moves(const json_t *all, int64_t unblocked_ms, struct group_record *r)
{
	char *at;

	r->vip_moved_ms = strtoll(group_policy(all, r, "vip_moves"), &at, 10);
	r->vip_moves = r->vip_moved_ms > unblocked_ms ? (int)strtol(at, NULL, 10) : 0;
}

/* "EPOCH STEP TIMELINE POSITION IS_CLEAN ORIGIN". It holds only for the step that wrote it: the first release ignores it. */
static void read_handover(const struct control *c, const json_t *all, struct group_record *r)
{
	char *at;
	uint64_t epoch = strtoull(group_policy(all, r, "handover"), &at, 10), step = strtoull(at, &at, 10);

	if (epoch != r->epoch || step != r->step || at[0] == '\0')
		return;
	r->handover.start.timeline = (uint32_t)strtoul(at, &at, 10);
	r->handover.start.position = strtoull(at, &at, 10);
	r->handover.is_clean = strtol(at, &at, 10) != 0;
	r->handover.origin = node_bit(codec_node(c->config, at + strspn(at, " ")));
}

static void read_limits(const json_t *all, const json_t *o, struct group_record *r)
{
	int64_t since_ms = strtoll(group_policy(all, r, "unblocked_at"), NULL, 10);

	read_vip_moves(all, since_ms, r);
	read_limit(RESTART_LIMIT, NULL, 0, &r->restarts);
	read_limit(group_policy(all, r, "restart_limit"), json_object_get(o, "restarts"), since_ms, &r->restarts);
	read_limit(group_policy(all, r, "failover_limit"), json_object_get(o, "failovers"), since_ms, &r->failovers);
}

static void read_nodes(const struct control *c, const json_t *all, struct ctl *ctl)
{
	const json_t *list = json_object_get(all, "nodes"), *o;
	unsigned n;
	size_t i;

	for (n = 0; n < c->config->nodes_count; n++) {
		struct ctl_node node = {.is_arbiter = strcmp(c->config->nodes[n].role, "arbiter") == 0,
		                        .fence = fencing_mode(c, (int)n)};

		str_copy(node.name, sizeof node.name, c->config->nodes[n].name);
		json_array_foreach(list, i, o) if (strcmp(text_of(o, "name"), node.name) == 0) node.is_maintenance =
		        number_of(o, "maintenance") != 0;
		/* A node that leaves shall be nobody's primary and nobody's synchronous standby. */
		list = json_object_get(json_object_get(all, "roster"), "nodes");
		json_array_foreach(list, i, o) if (strcmp(text_of(o, "name"), node.name) == 0 && number_of(o, "leaving") != 0)
		        node.is_maintenance = true;
		list = json_object_get(all, "nodes");
		ctl_add_node(ctl, &node);
	}
}

static void read_leader_vips(struct control *c, const json_t *all)
{
	const json_t *list = json_object_get(all, "vips"), *o;
	size_t i;

	if (list == NULL) /* the store was not read: what was known stays */
		return;
	c->leader_vip_count = 0;
	json_array_foreach(list, i, o) if (strcmp(text_of(o, "owner"), "leader") == 0 && c->leader_vip_count < MAX_LEADER_VIPS)
	        str_copy(c->leader_vips[c->leader_vip_count++], sizeof c->leader_vips[0], text_of(o, "address"));
}

int persist_view(struct control *c, const json_t *all, struct ctl *ctl, struct err *e)
{
	const json_t *list = json_object_get(all, "groups"), *o;
	size_t i;

	read_nodes(c, all, ctl);
	read_leader_vips(c, all);
	for (int k = 0; k < c->leader_vip_count; k++)
		ctl_add_leader_vip(ctl, c->leader_vips[k]);
	json_array_foreach(list, i, o)
	{
		struct group_record r;

		read_record(c, o, &r);
		read_members_of(c, all, &r);
		read_tags(c, all, &r);
		read_limits(all, o, &r);
		read_sync_count(all, &r);
		read_failsafe(all, &r);
		r.is_blocking = strcmp(group_policy(all, &r, "on_standby_loss"), "block") == 0;
		r.max_lag = strtoull(group_policy(all, &r, "max_lag"), NULL, 10);
		r.timeline = (uint32_t)strtoul(group_policy(all, &r, "timeline"), NULL, 10);
		read_plan(c, all, &r);
		read_prepare(all, &r);
		read_fork(all, &r);
		read_promotion(all, &r);
		read_handover(c, all, &r);
		stored_marks_read(c->config, group_policy(all, &r, "marks"), r.marks);
		if (r.state == STATE_COUNT)
			return err_set(e, ERR_PROTOCOL, "group \"%s\" is in a state unknown to this version: \"%s\"", r.name,
			               text_of(o, "state"));
		ctl_add_group(ctl, &r);
	}
	return ERR_OK;
}

int persist_load(struct control *c, const char *json, struct ctl *ctl, struct err *e)
{
	json_t *all = json_loads(json, 0, NULL);
	int rc;

	if (!json_is_object(all)) {
		json_decref(all);
		return err_set(e, ERR_PROTOCOL, "could not read the cluster records in the store");
	}
	c->has_phases = number_of(all, "phases") != 0; /* older builds may still be in the cluster */
	nodes_read(c, all);
	rc = persist_view(c, all, ctl, e);
	if (rc == ERR_OK)
		membership_begin(c->membership, all);
	json_decref(all);
	return rc;
}

uint64_t persist_schema(const char *json)
{
	json_t *all = json_loads(json, 0, NULL);
	uint64_t version = number_of(all, "schema");

	json_decref(all);
	return version;
}
