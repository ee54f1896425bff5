#include "core/jobs/rolling_restart.h"

#include "core/agent/agent.h"
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/control/model/rolling.h"
#include "core/jobs/group_config.h"
#include "core/leader/commands.h"
#include "core/leader/leadership.h"
#include "core/link/codec.h"
#include "core/node/node.h"
#include "core/records/txn.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CANCELLED    "cancelled"
#define STATEMENT_MS 3000
#define REREAD_MS    5000

struct restart {
	char group[NAME_SIZE];
	int64_t started_at;
	struct rolling rolling;
	bool is_ended;
	char result[256]; /* ok, or why it failed */
	char text[256];   /* what it waits for */
};

static struct {
	struct restart *items[AGENT_MAX_INSTANCES]; /* owned; a node that asks may still answer, so they stay until the end */
	unsigned count;
	bool is_read;
	int64_t read_ms;
} restarts;

static struct restart *find(const char *group)
{
	unsigned i;

	for (i = 0; i < restarts.count; i++)
		if (strcmp(restarts.items[i]->group, group) == 0)
			return restarts.items[i];
	return NULL;
}

static bool is_to_come(const struct restart *s)
{
	return !s->is_ended && clock_wall_ms() < s->started_at;
}

bool restarts_is_running(const char *group)
{
	const struct restart *s = find(group);

	return s != NULL && !s->is_ended && !is_to_come(s);
}

int64_t restarts_planned_ms(const char *group)
{
	const struct restart *s = find(group);

	return s != NULL && is_to_come(s) ? s->started_at : 0;
}

void restarts_cancel(const char *group, struct buf *b)
{
	struct restart *s = find(group);

	s->is_ended = true;
	str_copy(s->result, sizeof s->result, CANCELLED);
	sql_add(b, "UPDATE group_restart SET result = '" CANCELLED "' WHERE group_name = ?;", group);
}

static struct restart *put(const char *group, int64_t started_at, node_set nodes)
{
	struct restart *s = find(group);

	if (s == NULL) {
		if (restarts.count == AGENT_MAX_INSTANCES)
			return NULL;
		s = restarts.items[restarts.count++] = mem_alloc(sizeof *s);
	}
	memset(s, 0, sizeof *s);
	str_copy(s->group, sizeof s->group, group);
	s->started_at = started_at;
	rolling_begin(&s->rolling, nodes, clock_now_ms());
	return s;
}

void restarts_add(const char *group, int64_t started_at, node_set nodes)
{
	(void)put(group, started_at, nodes);
}

json_t *restarts_json(const char *group)
{
	const struct restart *s = find(group);
	char names[MAX_NODES * NAME_SIZE], *result, *text;
	json_t *o;

	if (s == NULL)
		return json_null();
	result = str_utf8(s->result);
	text = str_utf8(s->text);
	o = json_pack("{s:I,s:s,s:s,s:s}", "started_at", (json_int_t)s->started_at, "left",
	              codec_set_format(this_node->config, s->rolling.left, names, sizeof names), "result", result, "text",
	              text);
	free(result);
	free(text);
	return o;
}

/* --- what the store knows --- */

/* If this does not arrive, the next controller repeats a step, which does no harm. */
static void record(struct restart *s, const char *severity, const char *text)
{
	char names[MAX_NODES * NAME_SIZE], event[400];
	struct buf b = {0};

	if (!node_is_controller())
		return;
	snprintf(event, sizeof event, "group %s, rolling restart: %s", s->group, text);
	log_info("controller", "%s", event);
	txn_begin(&b);
	sql_add(&b, "UPDATE group_restart SET nodes = ?, result = ? WHERE group_name = ?;",
	        codec_set_format(this_node->config, s->rolling.left, names, sizeof names), s->result, s->group);
	txn_event(&b, severity, "", event);

	txn_commit(&b, STATEMENT_MS, NULL, NULL);
}

static void rows_read(void *arg, const struct store_answer *got)
{
	node_set nodes;
	int row;

	(void)arg;
	if (got->outcome != STORE_DONE || got->res == NULL || !node_is_controller() || restarts.is_read)
		return;
	restarts.is_read = true;
	for (row = 0; row < PQntuples(got->res); row++) {
		const char *group = PQgetvalue(got->res, row, 0), *result = PQgetvalue(got->res, row, 3);
		struct restart *s = find(group);

		if (s != NULL && !s->is_ended)
			continue; /* begun or planned while this answer was on its way */
		s = codec_set_parse(this_node->config, PQgetvalue(got->res, row, 2), &nodes)
		            ? put(group, records_number(got->res, row, 1), nodes)
		            : NULL;
		if (s == NULL)
			continue;
		str_copy(s->result, sizeof s->result, result);
		s->is_ended = result[0] != '\0';
	}
}

void restarts_begin(const json_t *records)
{
	unsigned i;

	(void)records;

	/* What was known from an earlier time as the controller may be over; the store knows. */
	for (i = 0; i < restarts.count; i++)
		restarts.items[i]->is_ended = true;
	restarts.is_read = false;
	restarts.read_ms = 0;
}

/* --- steps --- */

static void look(size_t index, struct rolling_view *v)
{
	const struct group_record *g = ctl_group(leader_view(), index);
	int64_t now = clock_now_ms();
	unsigned i;

	*v = (struct rolling_view){.primary = g->primary,
	                           .is_healthy = g->rule == RULE_HEALTHY && g->op == OP_NONE,
	                           .is_paused = g->is_paused,
	                           .instances = g->instances};
	for (i = 0; i < this_node->config->nodes_count; i++) {
		const struct instance_report *r = ctl_instance(leader_view(), index, (int)i);
		bool is_primary = (int)i == g->primary;

		if (r == NULL || !ctl_is_online(leader_view(), (int)i, now) || r->process != PROC_RUNNING || !r->is_accepting)
			continue;
		if (is_primary ? r->role == ROLE_PRIMARY && r->is_leased : r->role == ROLE_REPLICA && r->is_receiving)
			v->ready |= node_bit((int)i);
	}
}

bool restarts_is_whole(size_t index)
{
	struct rolling_view v;

	look(index, &v);
	return rolling_is_whole(&v);
}

static void answered(struct restart *s, const char *failure)
{
	const char *node = s->rolling.busy != NODE_NONE ? node_name(s->rolling.busy) : "";
	char text[300];

	if (s->is_ended)
		return; /* of an earlier time as the controller */
	snprintf(text, sizeof text, failure == NULL ? "%s was restarted" : "%s: %.220s", node, failure);
	rolling_answered(&s->rolling, failure == NULL ? NULL : text, clock_now_ms());
	if (failure == NULL)
		record(s, "info", text);
}

static void node_answered(void *arg, const struct err *e, const char *node)
{
	(void)node;
	answered(arg, e->code != ERR_OK ? e->text : NULL);
}

static void switched_over(void *arg, const struct action *reply, const char *lost, int64_t took_ms)
{
	(void)took_ms;
	if (lost == NULL)
		answered(arg, reply->code != ERR_OK ? reply->text : NULL);
}

static void switch_over(struct restart *s)
{
	struct event e = {.type = EVENT_COMMAND, .now_ms = clock_now_ms()};

	e.u.command.kind = COMMAND_SWITCHOVER;
	e.u.command.target = NODE_NONE;
	str_copy(e.u.command.group, sizeof e.u.command.group, s->group);
	if (!commands_give(&e, switched_over, s))
		answered(s, "too many pending requests");
}

static void end(struct restart *s, bool is_ok, const char *why)
{
	str_copy(s->result, sizeof s->result, is_ok ? "ok" : why);
	s->is_ended = true;
	record(s, is_ok ? "info" : "warning", is_ok ? "done" : why);
}

static void work(unsigned item, size_t index)
{
	struct restart *s = restarts.items[item];
	struct rolling_view v;
	struct rolling_step step;

	if (is_to_come(s)) {
		rolling_begin(&s->rolling, s->rolling.left, clock_now_ms());
		str_copy(s->text, sizeof s->text, "planned");
		return;
	}
	look(index, &v);
	rolling_next(&s->rolling, &v, clock_now_ms(), &step);
	str_copy(s->text, sizeof s->text, step.reason);
	switch (step.kind) {
	case ROLLING_WAIT:
		break;
	case ROLLING_RESTART:
		if (!group_configs_restart(s->group, step.node, step.node == v.primary, node_answered, s))
			answered(s, "too many requests to nodes are in progress");
		break;
	case ROLLING_SWITCHOVER:
		switch_over(s);
		break;
	case ROLLING_DONE:
	case ROLLING_FAILED:
		end(s, step.kind == ROLLING_DONE, step.reason);
		break;
	}
}

void restarts_tick(void)
{
	const struct group_record *g;
	int64_t now = clock_now_ms();
	unsigned i;
	size_t k;

	if (!node_is_controller() || leader_view() == NULL)
		return;
	if (!restarts.is_read && (restarts.read_ms == 0 || now - restarts.read_ms > REREAD_MS)) {
		restarts.read_ms = now;
		records_query("SELECT group_name, started_at, nodes, result FROM group_restart", STATEMENT_MS, rows_read, NULL);
	}
	for (i = 0; i < restarts.count; i++)
		for (k = 0; !restarts.items[i]->is_ended && leader_view() != NULL && (g = ctl_group(leader_view(), k)) != NULL;
		     k++)
			if (strcmp(g->name, restarts.items[i]->group) == 0)
				work(i, k);
}
