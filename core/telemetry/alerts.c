#include "core/telemetry/alerts.h"

#include "core/api/api.h"
#include "core/telemetry/alert_no_leader.h"
#include "core/telemetry/alert_rule.h"
#include "core/link/message.h"
#include "core/base/clock.h"
#include "core/base/log.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EVERY_MS   2000
#define QUERY_MS   5000
#define LABEL_SIZE 200

#define LANES        2
#define LANES_SCHEMA 9 /* since this version of the schema the command has a lane of its own */

/* A rule and a thing for which it is true. */
struct watch {
	char rule[NAME_SIZE], labels[LABEL_SIZE];
	int64_t since_ms;
	bool is_open; /* it has a row in the store */
	bool is_kept; /* in this round it is true, or nobody can tell yet */
};

/* The way to some of the sinks, one batch of alerts at a time. The command may take a minute for each alert: nobody else waits
 * for it. */
struct lane {
	struct alerts *a;
	const char *column;  /* of the table alert: what these sinks were told */
	const char *targets; /* SQL: those that they have */
	bool is_telling;
	uv_work_t work;
	json_t *sinks, *due; /* what the worker thread tells */
	json_t *missed;      /* and to whom it could not */
};

struct alerts {
	struct control *c;
	int64_t next_ms;
	bool is_reading;
	struct watch *list;
	size_t count, cap;
	struct lane lanes[LANES];
	json_t *firing; /* as last read; NULL: this node is not the leader */
	struct no_leader_alert no_leader;
};

/* All that a round needs, with a member for each lane behind it. */
static const char read_sql[] =
        "SELECT json_object('rules', (SELECT json_group_array(json_array(name, expression)) FROM alert_rule), 'open', (SELECT "
        "json_group_array(json_array(rule, labels)) FROM alert WHERE ended_at = 0), 'firing', (SELECT "
        "json_group_array(json_object('id', id, 'rule', rule, 'labels', labels, 'severity', severity, 'value', value, 'state', "
        "'firing', 'started_ms', started_at, 'ended_ms', 0, 'acked_by', acked_by)) FROM (SELECT * FROM alert WHERE ended_at = "
        "0 "
        "ORDER BY severity = 'critical' DESC, id LIMIT 100))";

/* due: alerts whose begin or end these sinks were not told yet. */
static void put_lane(struct buf *b, const char *column, const char *targets)
{
	buf_printf(
	        b,
	        ", '%s', json_object('sinks', (SELECT json_group_array(json_array(name, target, secret)) FROM "
	        "secret_alert_sink "
	        "WHERE %s), 'due', (SELECT json_group_array(json_object('id', id, 'rule', rule, 'labels', labels, 'severity', "
	        "severity, 'value', value, 'started_ms', started_at, 'ended_ms', ended_at, 'acked_by', acked_by)) FROM (SELECT "
	        "* FROM alert WHERE %s < iif(ended_at > 0, 2, 1) ORDER BY severity = 'critical' DESC, id LIMIT 32)))",
	        column, targets, column);
}

struct alerts *alerts_new(struct control *c)
{
	struct alerts *a = mem_alloc(sizeof *a);
	size_t i;

	a->c = c;
	a->no_leader.c = c;
	a->lanes[0] = (struct lane){.column = "told", .targets = "target <> 'command'"};
	a->lanes[1] = (struct lane){.column = "commanded", .targets = "target = 'command'"};
	for (i = 0; i < LANES; i++) {
		a->lanes[i].a = a;
		a->lanes[i].work.data = &a->lanes[i];
	}
	return a;
}

void alerts_free(struct alerts *a)
{
	if (a == NULL)
		return;
	no_leader_alert_done(&a->no_leader);
	json_decref(a->firing);
	free(a->list);
	free(a);
}

bool alerts_is_telling(const struct alerts *a)
{
	return a != NULL && (a->lanes[0].is_telling || a->lanes[1].is_telling || a->no_leader.is_sending);
}

json_t *alerts_firing(const struct alerts *a)
{
	json_t *list = json_array();

	if (a->no_leader.alert != NULL)
		json_array_append_new(list, json_deep_copy(a->no_leader.alert));
	if (a->firing != NULL)
		json_array_extend(list, a->firing);
	return list;
}

void alerts_report_missed(struct control *c, json_t *missed)
{
	const json_t *sentence;
	size_t i;

	json_array_foreach(missed, i, sentence)
	{
		log_warn("alerts", "%s", json_string_value(sentence));
		notes_say(c, json_string_value(sentence), true);
	}
	json_decref(missed);
}

static struct watch *find_watch(struct alerts *a, const char *rule, const char *labels)
{
	struct watch *w;

	for (w = a->list; w < a->list + a->count; w++)
		if (strcmp(w->rule, rule) == 0 && strcmp(w->labels, labels) == 0)
			return w;
	return NULL;
}

static struct watch *add_watch(struct alerts *a, const char *rule, const char *labels)
{
	struct watch *w;

	if (a->count == a->cap) {
		a->cap = a->cap == 0 ? 64 : 2 * a->cap;
		a->list = mem_resize(a->list, a->cap * sizeof *a->list);
	}
	w = &a->list[a->count++];
	memset(w, 0, sizeof *w);
	str_copy(w->rule, sizeof w->rule, rule);
	str_copy(w->labels, sizeof w->labels, labels);
	w->since_ms = clock_now_ms();
	return w;
}

static void put_labels(const struct sample *s, char *ret, size_t size)
{
	size_t len = 0;
	unsigned i;

	ret[0] = '\0';
	for (i = 0; i < s->label_count && len < size; i++)
		len += (size_t)snprintf(ret + len, size - len, "%s%s=%s", i > 0 ? "," : "", s->labels[i].key,
		                        s->labels[i].value);
}

static void put_condition(struct buf *b, const struct watch *w)
{
	buf_puts(b, " WHERE rule = ");
	persist_quote(b, w->rule);
	buf_puts(b, " AND labels = ");
	persist_quote(b, w->labels);
	buf_puts(b, " AND ended_at = 0");
}

/* Twice is once: another controller may have been faster. */
static void open_alert(struct alerts *a, struct watch *w, const struct alert_rule *r, double value)
{
	struct buf b = {0};

	w->is_open = true;
	buf_puts(&b, "INSERT INTO alert (rule, labels, severity, value, started_at) SELECT ");
	persist_quote(&b, w->rule);
	buf_puts(&b, ", ");
	persist_quote(&b, w->labels);
	buf_printf(&b, ", '%s', %.9g + 0.0, %" PRId64 " WHERE NOT EXISTS (SELECT 1 FROM alert", r->severity, value,
	           clock_wall_ms());
	put_condition(&b, w);
	buf_puts(&b, ");DELETE FROM alert WHERE id <= (SELECT max(id) FROM alert) - 1000 AND ended_at > 0");
	store_session_query(a->c->ledger, b.data, QUERY_MS, NULL, NULL);
	buf_done(&b);
}

static void close_alert(struct alerts *a, const struct watch *w)
{
	struct buf b = {0};

	buf_printf(&b, "UPDATE alert SET ended_at = %" PRId64, clock_wall_ms());
	put_condition(&b, w);
	store_session_query(a->c->ledger, b.data, QUERY_MS, NULL, NULL);
	buf_done(&b);
}

/* Planned work raises no alert: a node in maintenance may be off, and the primary serves during a switchover's checkpoint. */
static bool is_planned(const struct control *c, const struct sample *s)
{
	int node = s->metric == METRIC_NODE_ONLINE ? codec_node(c->config, s->labels[0].value) : NODE_NONE;

	if (s->metric == METRIC_GROUP_STEADY)
		return ctl_find_group(c->ctl, s->labels[0].value)->state == STATE_CHECKPOINT;
	return node != NODE_NONE && ctl_is_maintenance(c->ctl, node);
}

static void apply_rule(struct alerts *a, const char *name, const struct alert_rule *r, const struct samples *s)
{
	char labels[LABEL_SIZE];
	enum verdict verdict;
	struct watch *w;
	size_t i;

	for (i = 0; i < s->count; i++) {
		verdict = alert_rule_judge(r, &s->list[i]);
		if (verdict == VERDICT_NONE || verdict == VERDICT_FALSE || is_planned(a->c, &s->list[i]))
			continue;
		put_labels(&s->list[i], labels, sizeof labels);
		w = find_watch(a, name, labels);
		if (w == NULL && verdict == VERDICT_TRUE)
			w = add_watch(a, name, labels);
		if (w == NULL)
			continue;
		w->is_kept = true;
		if (verdict == VERDICT_TRUE && !w->is_open && clock_now_ms() - w->since_ms >= r->for_ms)
			open_alert(a, w, r, s->list[i].value);
	}
}

/* What is true no longer ends, and so does what has lost its rule or its subject; it is forgotten, and begins anew when it
 * comes back. */
static void sweep(struct alerts *a)
{
	size_t i = 0;

	while (i < a->count) {
		if (a->list[i].is_kept) {
			a->list[i++].is_kept = false;
			continue;
		}
		if (a->list[i].is_open)
			close_alert(a, &a->list[i]);
		a->list[i] = a->list[--a->count];
	}
}

static bool speaks_of_processes(const json_t *rules)
{
	struct alert_rule r;
	size_t i;

	for (i = 0; i < json_array_size(rules); i++)
		if (alert_rule_parse(json_string_value(json_array_get(json_array_get(rules, i), 1)), &r, NULL) == ERR_OK &&
		    r.metric >= METRIC_PROCESS_MEMORY && r.metric <= METRIC_PROCESS_FILES)
			return true;
	return false;
}

static void compare(struct alerts *a, const json_t *all)
{
	const json_t *one, *rules = json_object_get(all, "rules");
	struct alert_rule r;
	struct samples s = {.is_without_processes = !speaks_of_processes(rules)};
	struct watch *w;
	size_t i;

	/* Only what the store has counts: a row may not have been written. */
	for (i = 0; i < a->count; i++)
		a->list[i].is_open = false;
	json_array_foreach(json_object_get(all, "open"), i, one)
	{
		const char *rule = json_string_value(json_array_get(one, 0)),
		           *labels = json_string_value(json_array_get(one, 1));

		w = find_watch(a, rule, labels);
		if (w == NULL)
			w = add_watch(a, rule, labels);
		w->is_open = true;
	}
	metrics_collect_node(a->c, NULL, &s);
	metrics_collect_cluster(a->c, NULL, &s);
	json_array_foreach(rules, i, one) if (alert_rule_parse(json_string_value(json_array_get(one, 1)), &r, NULL) == ERR_OK)
	        apply_rule(a, json_string_value(json_array_get(one, 0)), &r, &s);
	samples_done(&s);
	sweep(a);
}

/* --- telling, in a worker thread --- */

static void tell_work(uv_work_t *work)
{
	struct lane *l = work->data;

	l->missed = alert_sinks_tell(&l->a->c->config->hooks.on_alert, l->sinks, l->due);
}

/* Only now: a round that was read before this was written still names the same alerts as due. */
static void noted(void *arg, enum store_outcome outcome, const PGresult *res, const char *sqlstate, const char *message)
{
	struct lane *l = arg;

	(void)outcome;
	(void)res;
	(void)sqlstate;
	(void)message;
	l->is_telling = false;
}

static bool is_over(const json_t *alert)
{
	return json_integer_value(json_object_get(alert, "ended_ms")) > 0;
}

static void told(uv_work_t *work, int status)
{
	struct lane *l = work->data;
	const json_t *alert;
	struct buf sql = {0};
	size_t i;

	(void)status;
	alerts_report_missed(l->a->c, l->missed);
	json_array_foreach(l->due, i, alert)
	        buf_printf(&sql, "%sUPDATE alert SET %s = %d WHERE id = %" JSON_INTEGER_FORMAT, i > 0 ? ";" : "", l->column,
	                   is_over(alert) ? 2 : 1, json_integer_value(json_object_get(alert, "id")));
	store_session_query(l->a->c->ledger, sql.data, QUERY_MS, noted, l);
	buf_done(&sql);
	json_decref(l->due);
	json_decref(l->sinks);
}

/* all: what put_lane has asked for; NULL: nothing */
static void tell(struct lane *l, const json_t *all)
{
	const json_t *due = json_object_get(all, "due");
	json_t *alert;
	size_t i;

	if (l->is_telling || json_array_size(due) == 0)
		return;
	l->is_telling = true;
	l->due = json_deep_copy(due);
	json_array_foreach(l->due, i, alert)
	{
		json_object_set_new(alert, "cluster", json_string(l->a->c->config->cluster));
		json_object_set_new(alert, "state", json_string(is_over(alert) ? "over" : "firing"));
	}
	l->sinks = json_deep_copy(json_object_get(all, "sinks"));
	uv_queue_work(l->a->c->loop, &l->work, tell_work, told);
}

static void read_cb(void *arg, enum store_outcome outcome, const PGresult *res, const char *sqlstate, const char *message)
{
	struct alerts *a = arg;
	json_t *all = api_value(outcome, res);
	size_t i;

	(void)sqlstate;
	(void)message;
	a->is_reading = false;
	if (all != NULL && a->c->leadership == LEADERSHIP_ACTIVE) {
		json_decref(a->firing);
		a->firing = json_incref(json_object_get(all, "firing"));
		compare(a, all);
		for (i = 0; i < LANES; i++)
			tell(&a->lanes[i], json_object_get(all, a->lanes[i].column));
	}
	json_decref(all);
}

void alerts_tick(struct alerts *a, int64_t now_ms)
{
	bool has_lanes = a->c->schema.store >= LANES_SCHEMA; /* else the first one goes to everybody */
	struct buf sql = {0};
	size_t i;

	no_leader_alert_tick(&a->no_leader, now_ms);
	if (a->c->leadership != LEADERSHIP_ACTIVE) {
		json_decref(a->firing);
		a->firing = NULL;
		a->count = 0; /* what the store has counts when this node decides again */
		return;
	}
	if (a->is_reading || now_ms < a->next_ms || !a->c->has_phases)
		return;
	a->next_ms = now_ms + EVERY_MS;
	a->is_reading = true;
	buf_puts(&sql, read_sql);
	for (i = 0; i < (has_lanes ? LANES : 1); i++)
		put_lane(&sql, a->lanes[i].column, has_lanes ? a->lanes[i].targets : "true");
	buf_puts(&sql, ")");
	store_session_query(a->c->ledger, sql.data, QUERY_MS, read_cb, a);
	buf_done(&sql);
}
