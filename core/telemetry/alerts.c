#include "core/telemetry/alerts.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/control/health/health.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"
#include "core/node/notes.h"
#include "core/records/records.h"
#include "core/records/secrets.h"
#include "core/telemetry/alert_defaults.h"
#include "core/telemetry/alert_events.h"
#include "core/telemetry/alert_no_leader.h"
#include "core/telemetry/alert_rows.h"
#include "core/telemetry/alert_rule.h"
#include "core/telemetry/verdict.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EVERY_MS   2000
#define QUERY_MS   5000
#define LABEL_SIZE 200

#define LANES 2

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
	const char *column; /* of the table alert: what these sinks were told */
	const char *update; /* SQL that sets it */
	bool is_telling;
	uv_work_t work;
	json_t *sinks, *due; /* what the worker thread tells */
	json_t *missed;      /* and to whom it could not */
};

static struct {
	int64_t next_ms;
	bool is_reading;
	struct watch *list;
	size_t count, cap;
	struct lane lanes[LANES];
	json_t *firing; /* as last read; NULL: this node is not the leader */
	struct no_leader_alert no_leader;
} alerts;

/* due: alerts whose begin or end these sinks were not told yet. */
#define LANE_SQL(column, targets)                                                                                              \
	"json_object('sinks', (SELECT json_group_array(json_array(name, target, secret)) FROM secret_alert_sink "              \
	"WHERE " targets " AND NOT " SINK_IS_HELD                                                                              \
	"), 'due', " ALERTS_JSON("SELECT * FROM alert WHERE " column " < iif(ended_at > 0, 2, 1) "                             \
	                         "ORDER BY severity = 'critical' DESC, id LIMIT 32") ")"

/* All that a round needs, with a member for each lane. */
/* clang-format off */
static const char read_sql[] =
        "SELECT json_object("
        "'rules', (SELECT json_group_array(json_array(name, expression)) FROM alert_rule), "
        "'open', (SELECT json_group_array(json_array(rule, labels)) FROM alert "
        "WHERE ended_at = 0 AND NOT " ALERT_IS_EVENT "), "
        "'events', " ALERT_EVENTS_SQL ", "
        "'firing', " ALERTS_JSON("SELECT * FROM alert WHERE ended_at = 0 ORDER BY severity = 'critical' DESC, id LIMIT 100") ", "
        "'held', (SELECT group_concat(name, ', ') FROM secret_alert_sink WHERE " SINK_IS_HELD "), "
        "'told', " LANE_SQL("told", "target <> 'command'") ", "
        "'commanded', " LANE_SQL("commanded", "target = 'command'") ")";
/* clang-format on */

void alerts_start(void)
{
	no_leader_alert_done(&alerts.no_leader);
	json_decref(alerts.firing);
	free(alerts.list);
	memset(&alerts, 0, sizeof alerts);
	alerts.lanes[0] = (struct lane){.column = "told", .update = "UPDATE alert SET told = ? WHERE id = ?"};
	alerts.lanes[1] = (struct lane){.column = "commanded", .update = "UPDATE alert SET commanded = ? WHERE id = ?"};
	for (size_t i = 0; i < LANES; i++)
		alerts.lanes[i].work.data = &alerts.lanes[i];
}

bool alerts_is_telling(void)
{
	return alerts.lanes[0].is_telling || alerts.lanes[1].is_telling || alerts.no_leader.is_sending;
}

json_t *alerts_firing(void)
{
	json_t *list = json_array();

	if (alerts.no_leader.alert != NULL)
		json_array_append_new(list, json_deep_copy(alerts.no_leader.alert));
	if (alerts.firing != NULL)
		json_array_extend(list, alerts.firing);
	return list;
}

void alert_sinks_report(json_t *missed)
{
	const json_t *sentence;
	size_t i;

	json_array_foreach(missed, i, sentence)
	{
		log_warn("alerts", "%s", json_string_value(sentence));
		notes_say(json_string_value(sentence), true);
	}
	json_decref(missed);
}

int alert_sink_decrypt(const json_t *row, json_t *sinks, struct err *e)
{
	char *target = NULL, *secret = NULL;
	int rc = secrets_decrypt(SECRETS_CONTEXT_SINK, json_string_value(json_array_get(row, 1)), &target, e);

	if (rc == ERR_OK)
		rc = secrets_decrypt(SECRETS_CONTEXT_SINK, json_string_value(json_array_get(row, 2)), &secret, e);
	if (rc == ERR_OK)
		json_array_append_new(sinks, json_pack("[O,s,s]", json_array_get(row, 0), target, secret));
	mem_free_secret(target);
	mem_free_secret(secret);
	return rc;
}

json_t *alert_sinks_decrypt(const json_t *rows)
{
	json_t *sinks = json_array(), *missed = json_array();

	for (size_t i = 0; i < json_array_size(rows); i++) {
		const json_t *row = json_array_get(rows, i);
		struct err e = ERR_INIT;

		if (alert_sink_decrypt(row, sinks, &e) != ERR_OK)
			json_array_append_new(missed, json_sprintf("could not deliver an alert to sink %s: %s",
			                                           json_string_value(json_array_get(row, 0)), e.text));
	}
	alert_sinks_report(missed);
	return sinks;
}

static struct watch *find_watch(const char *rule, const char *labels)
{
	struct watch *w;

	for (w = alerts.list; w < alerts.list + alerts.count; w++)
		if (strcmp(w->rule, rule) == 0 && strcmp(w->labels, labels) == 0)
			return w;
	return NULL;
}

static struct watch *add_watch(const char *rule, const char *labels)
{
	struct watch *w;

	if (alerts.count == alerts.cap) {
		alerts.cap = alerts.cap == 0 ? 64 : 2 * alerts.cap;
		alerts.list = mem_resize(alerts.list, alerts.cap * sizeof *alerts.list);
	}
	w = &alerts.list[alerts.count++];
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

/* Twice is once: another controller may have been faster. */
static void open_alert(struct watch *w, const struct alert_rule *r, const struct sample *s)
{
	char cause[HEALTH_TEXT_SIZE];
	struct buf b = {0};

	w->is_open = true;
	verdict_explain_alert(w->rule, s, cause);
	alert_rows_open(&b, &(struct alert_row){w->rule, w->labels, r->severity, cause, s->value, clock_wall_ms()});
	alert_rows_prune(&b);
	records_look(b.data, QUERY_MS, NULL, NULL);
	buf_done(&b);
}

static void close_alert(const struct watch *w)
{
	records_look(sql_bind("UPDATE alert SET ended_at = ? WHERE rule = ? AND labels = ? AND ended_at = 0", clock_wall_ms(),
	                      w->rule, w->labels),
	             QUERY_MS, NULL, NULL);
}

/* Planned work raises no alert: a node in maintenance may be off, and the primary serves during a switchover's checkpoint. */
static bool is_planned(const struct sample *s)
{
	int node = s->metric == METRIC_NODE_ONLINE ? codec_node(this_node->config, s->labels[0].value) : NODE_NONE;

	if (s->metric == METRIC_GROUP_STEADY) {
		const struct group_record *g = ctl_find_group(leader_view(), s->labels[0].value);

		return g->state == STATE_CHECKPOINT || health_is_stopped(g); /* which has an alert of its own */
	}
	return node != NODE_NONE && ctl_is_maintenance(leader_view(), node);
}

static void apply_rule(const char *name, const struct alert_rule *r, const struct samples *s)
{
	char labels[LABEL_SIZE];
	enum verdict verdict;
	struct watch *w;
	size_t i;

	for (i = 0; i < s->count; i++) {
		verdict = alert_rule_judge(r, &s->list[i]);
		if (verdict == VERDICT_NONE || verdict == VERDICT_FALSE || is_planned(&s->list[i]))
			continue;
		put_labels(&s->list[i], labels, sizeof labels);
		w = find_watch(name, labels);
		if (w == NULL && verdict == VERDICT_TRUE)
			w = add_watch(name, labels);
		if (w == NULL)
			continue;
		w->is_kept = true;
		if (verdict == VERDICT_TRUE && !w->is_open && clock_now_ms() - w->since_ms >= r->for_ms)
			open_alert(w, r, &s->list[i]);
	}
}

/* What is true no longer ends, and so does what has lost its rule or its subject; it is forgotten, and begins anew when it
 * comes back. */
static void sweep(void)
{
	size_t i = 0;

	while (i < alerts.count) {
		if (alerts.list[i].is_kept) {
			alerts.list[i++].is_kept = false;
			continue;
		}
		if (alerts.list[i].is_open)
			close_alert(&alerts.list[i]);
		alerts.list[i] = alerts.list[--alerts.count];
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

static void compare(const json_t *all)
{
	const json_t *one, *rules = json_object_get(all, "rules");
	struct alert_rule r;
	struct samples s = {.is_without_processes = !speaks_of_processes(rules)};
	struct watch *w;
	size_t i;

	/* Only what the store has counts: a row may not have been written. */
	for (i = 0; i < alerts.count; i++)
		alerts.list[i].is_open = false;
	json_array_foreach(json_object_get(all, "open"), i, one)
	{
		const char *rule = json_string_value(json_array_get(one, 0)),
		           *labels = json_string_value(json_array_get(one, 1));

		w = find_watch(rule, labels);
		if (w == NULL)
			w = add_watch(rule, labels);
		w->is_open = true;
	}
	metrics_collect_node(NULL, &s);
	metrics_collect_cluster(NULL, &s);
	json_array_foreach(rules, i, one) if (alert_rule_parse(json_string_value(json_array_get(one, 1)), &r, NULL) == ERR_OK)
	        apply_rule(json_string_value(json_array_get(one, 0)), &r, &s);
	samples_done(&s);
	sweep();
}

/* --- telling, in a worker thread --- */

static void tell_work(uv_work_t *work)
{
	struct lane *l = work->data;

	l->missed = alert_sinks_tell(&this_node->config->hooks.on_alert, l->sinks, l->due);
}

/* Only now: a round that was read before this was written still names the same alerts as due. */
static void noted(void *arg, const struct store_answer *got)
{
	struct lane *l = arg;

	(void)got;
	l->is_telling = false;
}

static bool is_over(const json_t *alert)
{
	return object_number(alert, "ended_ms") > 0;
}

static void told(uv_work_t *work, int status)
{
	struct lane *l = work->data;
	const json_t *alert;
	struct buf sql = {0};
	size_t i;

	(void)status;
	alert_sinks_report(l->missed);
	json_array_foreach(l->due, i, alert)
	{
		buf_puts(&sql, i > 0 ? ";" : "");
		sql_add(&sql, l->update, is_over(alert) ? 2 : 1, object_number(alert, "id"));
	}
	records_look(sql.data, QUERY_MS, noted, l);
	buf_done(&sql);
	json_decref(l->due);
	json_decref(l->sinks);
}

/* all: what put_lane has asked for; NULL: nothing */
static void tell(struct lane *l, const json_t *all)
{
	const json_t *due = json_object_get(all, "due");

	if (l->is_telling || json_array_size(due) == 0)
		return;
	l->is_telling = true;
	l->due = json_deep_copy(due);
	for (size_t i = 0; i < json_array_size(l->due); i++)
		json_object_set_new(json_array_get(l->due, i), "cluster", json_string(this_node->config->cluster));
	l->sinks = alert_sinks_decrypt(json_object_get(all, "sinks"));
	uv_queue_work(this_node->loop, &l->work, tell_work, told);
}

/* names: NULL or "" if no sink is held back. */
static void report_held(const char *names)
{
	if (names == NULL || names[0] == '\0')
		findings_clear(&heartbeats_own()->findings, HEALTH_SINKS_HELD);
	else
		findings_set(&heartbeats_own()->findings, HEALTH_SINKS_HELD,
		             "no alerts go to the sinks of the original cluster (%.100s): take over its repository with "
		             "`backup "
		             "init --force`, or set them again with `alert sink`",
		             names);
}

static void read_cb(void *arg, const struct store_answer *got)
{
	json_t *all = records_value(got);
	size_t i;

	(void)arg;
	alerts.is_reading = false;
	if (all != NULL && node_is_controller()) {
		json_decref(alerts.firing);
		alerts.firing = json_incref(json_object_get(all, "firing"));
		alert_defaults_install();
		report_held(object_text(all, "held"));
		compare(all);
		alert_events_write(json_object_get(all, "events"));
		for (i = 0; i < LANES; i++)
			tell(&alerts.lanes[i], json_object_get(all, alerts.lanes[i].column));
	}
	json_decref(all);
}

void alerts_tick(void)
{
	int64_t now_ms = clock_now_ms();

	no_leader_alert_tick(&alerts.no_leader, now_ms);
	if (!node_is_controller()) {
		json_decref(alerts.firing);
		alerts.firing = NULL;
		report_held(NULL);
		alerts.count = 0; /* what the store has counts when this node decides again */
		return;
	}
	if (alerts.is_reading || now_ms < alerts.next_ms)
		return;
	alerts.next_ms = now_ms + EVERY_MS;
	alerts.is_reading = true;
	records_look(read_sql, QUERY_MS, read_cb, NULL);
}
