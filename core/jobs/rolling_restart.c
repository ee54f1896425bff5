#include "core/jobs/rolling_restart.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/control/rolling.h"
#include "core/run/control.h"
#include "core/jobs/trust.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CANCELLED    "cancelled"
#define STATEMENT_MS 3000
#define REREAD_MS    5000
#define REQUEST_ID   (UINT64_C(1) << 62) /* the API counts from 1 */

struct restart {
	struct control *c;
	char group[NAME_SIZE];
	int64_t started_at;
	struct rolling rolling;
	bool is_ended;
	char result[256]; /* ok, or why it failed */
	char text[256];   /* what it waits for */
};

struct restarts {
	struct restart *items[AGENT_MAX_INSTANCES]; /* owned; a node that asks may still answer, so they stay until the end */
	unsigned count;
	bool is_read;
	int64_t read_ms;
};

struct restarts *restarts_new(struct control *c)
{
	(void)c;
	return mem_alloc(sizeof(struct restarts));
}

void restarts_free(struct restarts *s)
{
	unsigned i;

	for (i = 0; s != NULL && i < s->count; i++)
		free(s->items[i]);
	free(s);
}

static struct restart *find(const struct control *c, const char *group)
{
	unsigned i;

	for (i = 0; i < c->restarts->count; i++)
		if (strcmp(c->restarts->items[i]->group, group) == 0)
			return c->restarts->items[i];
	return NULL;
}

static bool is_to_come(const struct restart *s)
{
	return !s->is_ended && clock_wall_ms() < s->started_at;
}

bool restarts_is_running(const struct control *c, const char *group)
{
	const struct restart *s = find(c, group);

	return s != NULL && !s->is_ended && !is_to_come(s);
}

int64_t restarts_planned_ms(const struct control *c, const char *group)
{
	const struct restart *s = find(c, group);

	return s != NULL && is_to_come(s) ? s->started_at : 0;
}

void restarts_cancel(struct control *c, const char *group, struct buf *b)
{
	struct restart *s = find(c, group);

	s->is_ended = true;
	str_copy(s->result, sizeof s->result, CANCELLED);
	buf_printf(b, "UPDATE group_restart SET result = '" CANCELLED "' WHERE group_name = '%s';", group);
}

static struct restart *put(struct control *c, const char *group, int64_t started_at, node_set nodes)
{
	struct restart *s = find(c, group);

	if (s == NULL) {
		if (c->restarts->count == AGENT_MAX_INSTANCES)
			return NULL;
		s = c->restarts->items[c->restarts->count++] = mem_alloc(sizeof *s);
	}
	memset(s, 0, sizeof *s);
	s->c = c;
	str_copy(s->group, sizeof s->group, group);
	s->started_at = started_at;
	rolling_begin(&s->rolling, nodes, clock_now_ms());
	return s;
}

void restarts_add(struct control *c, const char *group, int64_t started_at, node_set nodes)
{
	(void)put(c, group, started_at, nodes);
}

json_t *restarts_json(const struct control *c, const char *group)
{
	const struct restart *s = find(c, group);
	char names[MAX_NODES * NAME_SIZE], *result, *text;
	json_t *o;

	if (s == NULL)
		return json_null();
	result = str_utf8(s->result);
	text = str_utf8(s->text);
	o = json_pack("{s:I,s:s,s:s,s:s}", "started_at", (json_int_t)s->started_at, "left",
	              codec_set_format(c->config, s->rolling.left, names, sizeof names), "result", result, "text", text);
	free(result);
	free(text);
	return o;
}

/* --- what the store knows --- */

/* If this does not arrive, the next controller repeats a step, which does no harm. */
static void record(struct restart *s, const char *severity, const char *text)
{
	char names[MAX_NODES * NAME_SIZE], event[400];
	struct control *c = s->c;
	struct buf b = {0};

	if (c->leadership != LEADERSHIP_ACTIVE)
		return;
	snprintf(event, sizeof event, "group %s, rolling restart: %s", s->group, text);
	log_info("controller", "%s", event);
	persist_guard(&b, c->generation);
	buf_printf(&b, "UPDATE group_restart SET nodes = '%s', result = ",
	           codec_set_format(c->config, s->rolling.left, names, sizeof names));
	persist_quote(&b, s->result);
	buf_printf(&b, " WHERE group_name = '%s';", s->group);
	trust_event_row(c, &b, severity, event);
	buf_puts(&b, "SELECT 1");
	store_session_query(c->store, b.data, STATEMENT_MS, NULL, NULL);
	buf_done(&b);
}

static void rows_read(void *arg, enum store_outcome outcome, const PGresult *res, const char *sqlstate, const char *message)
{
	struct control *c = arg;
	node_set nodes;
	int row;

	(void)sqlstate;
	(void)message;
	if (outcome != STORE_DONE || res == NULL || c->leadership != LEADERSHIP_ACTIVE || c->restarts->is_read)
		return;
	c->restarts->is_read = true;
	for (row = 0; row < PQntuples(res); row++) {
		const char *group = PQgetvalue(res, row, 0), *result = PQgetvalue(res, row, 3);
		struct restart *s = find(c, group);

		if (s != NULL && !s->is_ended)
			continue; /* begun or planned while this answer was on its way */
		s = codec_set_parse(c->config, PQgetvalue(res, row, 2), &nodes)
		            ? put(c, group, strtoll(PQgetvalue(res, row, 1), NULL, 10), nodes)
		            : NULL;
		if (s == NULL)
			continue;
		str_copy(s->result, sizeof s->result, result);
		s->is_ended = result[0] != '\0';
	}
}

void restarts_begin(struct control *c)
{
	unsigned i;

	/* What was known from an earlier time as the controller may be over; the store knows. */
	for (i = 0; i < c->restarts->count; i++)
		c->restarts->items[i]->is_ended = true;
	c->restarts->is_read = false;
	c->restarts->read_ms = 0;
}

/* --- steps --- */

static void look(const struct control *c, size_t index, struct rolling_view *v)
{
	const struct group_record *g = ctl_group(c->ctl, index);
	int64_t now = clock_now_ms();
	unsigned i;

	*v = (struct rolling_view){.primary = g->primary,
	                           .is_healthy = g->state == STATE_STEADY && g->reason[0] == '\0' && g->op == OP_NONE,
	                           .is_paused = g->is_paused,
	                           .instances = g->instances};
	for (i = 0; i < c->config->nodes_count; i++) {
		const struct instance_report *r = ctl_instance(c->ctl, index, (int)i);
		bool is_primary = (int)i == g->primary;

		if (r == NULL || !ctl_is_online(c->ctl, (int)i, now) || r->process != PROC_RUNNING || !r->is_accepting)
			continue;
		if (is_primary ? r->role == ROLE_PRIMARY && r->is_leased : r->role == ROLE_REPLICA && r->is_receiving)
			v->ready |= node_bit((int)i);
	}
}

bool restarts_is_whole(const struct control *c, size_t index)
{
	struct rolling_view v;

	look(c, index, &v);
	return rolling_is_whole(&v);
}

static void answered(struct restart *s, const char *failure)
{
	const char *node = s->rolling.busy != NODE_NONE ? s->c->config->nodes[s->rolling.busy].name : "";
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

bool restarts_reply(struct control *c, const struct action *a)
{
	unsigned i = (unsigned)(a->request_id & (REQUEST_ID - 1));

	if ((a->request_id & REQUEST_ID) == 0)
		return false;
	if (i < c->restarts->count)
		answered(c->restarts->items[i], a->code != ERR_OK ? a->text : NULL);
	return true;
}

static void switch_over(struct control *c, unsigned item)
{
	struct event e = {.type = EVENT_COMMAND, .now_ms = clock_now_ms()};

	e.u.command.kind = COMMAND_SWITCHOVER;
	e.u.command.target = NODE_NONE;
	e.u.command.request_id = REQUEST_ID | item;
	str_copy(e.u.command.group, sizeof e.u.command.group, c->restarts->items[item]->group);
	effects_controller(c, &e);
}

static void end(struct restart *s, bool is_ok, const char *why)
{
	str_copy(s->result, sizeof s->result, is_ok ? "ok" : why);
	s->is_ended = true;
	record(s, is_ok ? "info" : "warning", is_ok ? "done" : why);
}

static void work(struct control *c, unsigned item, size_t index)
{
	struct restart *s = c->restarts->items[item];
	struct rolling_view v;
	struct rolling_step step;

	if (is_to_come(s)) {
		rolling_begin(&s->rolling, s->rolling.left, clock_now_ms());
		str_copy(s->text, sizeof s->text, "planned");
		return;
	}
	look(c, index, &v);
	rolling_next(&s->rolling, &v, clock_now_ms(), &step);
	str_copy(s->text, sizeof s->text, step.reason);
	switch (step.kind) {
	case ROLLING_WAIT:
		break;
	case ROLLING_RESTART:
		if (!group_configs_restart(c, s->group, step.node, step.node == v.primary, node_answered, s))
			answered(s, "too many requests to nodes are in progress");
		break;
	case ROLLING_SWITCHOVER:
		switch_over(c, item);
		break;
	case ROLLING_DONE:
	case ROLLING_FAILED:
		end(s, step.kind == ROLLING_DONE, step.reason);
		break;
	}
}

void restarts_tick(struct control *c)
{
	struct restarts *all = c->restarts;
	const struct group_record *g;
	int64_t now = clock_now_ms();
	unsigned i;
	size_t k;

	if (c->leadership != LEADERSHIP_ACTIVE || c->ctl == NULL)
		return;
	if (!all->is_read && (all->read_ms == 0 || now - all->read_ms > REREAD_MS)) {
		all->read_ms = now;
		store_session_query(c->store, "SELECT group_name, started_at, nodes, result FROM group_restart", STATEMENT_MS,
		                    rows_read, c);
	}
	for (i = 0; i < all->count; i++)
		for (k = 0; !all->items[i]->is_ended && c->ctl != NULL && (g = ctl_group(c->ctl, k)) != NULL; k++)
			if (strcmp(g->name, all->items[i]->group) == 0)
				work(c, i, k);
}
