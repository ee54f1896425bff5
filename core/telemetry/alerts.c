#include "core/telemetry/alerts.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/object.h"
#include "core/control/health/health.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"
#include "core/records/records.h"
#include "core/telemetry/alert_defaults.h"
#include "core/telemetry/alert_events.h"
#include "core/telemetry/alert_no_leader.h"
#include "core/telemetry/alert_queue.h"
#include "core/telemetry/alert_rows.h"
#include "core/telemetry/alert_rule.h"
#include "core/telemetry/verdict.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define EVERY_MS   2000
#define QUERY_MS   5000
#define LABEL_SIZE 200

/* A rule and a thing for which it is true. */
struct watch {
	char rule[NAME_SIZE], labels[LABEL_SIZE];
	int64_t since_ms;
	bool is_open; /* it has a row in the store */
	bool is_kept; /* in this round it is true, or nobody can tell yet */
};

static struct {
	int64_t next_ms;
	bool is_reading;
	struct watch *list;
	size_t count, cap;
	json_t *firing; /* as last read; NULL: this node is not the leader */
	struct no_leader_alert no_leader;
} alerts;

/* All that a round needs. */
/* clang-format off */
static const char read_sql[] =
        "SELECT json_object("
        "'rules', (SELECT json_group_array(json_array(name, expression)) FROM alert_rule), "
        "'open', (SELECT json_group_array(json_array(rule, labels)) FROM alert "
        "WHERE ended_at = 0 AND NOT " ALERT_IS_EVENT "), "
        "'events', " ALERT_EVENTS_SQL ", "
        "'firing', " ALERTS_JSON("SELECT * FROM alert WHERE ended_at = 0 ORDER BY severity = 'critical' DESC, id LIMIT 100") ", "
        "'held', (SELECT group_concat(name, ', ') FROM secret_alert_sink WHERE " SINK_IS_HELD "), "
        "'queue', " ALERT_QUEUE_SQL ")";
/* clang-format on */

void alerts_start(void)
{
	no_leader_alert_done(&alerts.no_leader);
	json_decref(alerts.firing);
	free(alerts.list);
	memset(&alerts, 0, sizeof alerts);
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

	(void)arg;
	alerts.is_reading = false;
	if (all != NULL && node_is_controller()) {
		json_decref(alerts.firing);
		alerts.firing = json_incref(json_object_get(all, "firing"));
		alert_defaults_install();
		report_held(object_text(all, "held"));
		compare(all);
		alert_events_write(json_object_get(all, "events"));
		alert_queue_fill(json_object_get(all, "queue"));
	}
	json_decref(all);
}

void alerts_tick(void)
{
	int64_t now_ms = clock_now_ms();

	no_leader_alert_tick(&alerts.no_leader, now_ms);
	alert_queue_tick();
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
