#include "core/telemetry/alert_no_leader.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/control/health/health.h"
#include "core/leader/leadership.h"
#include "core/node/node.h"
#include "core/records/records.h"
#include "core/telemetry/alert_queue.h"
#include "core/telemetry/alert_rows.h"
#include "core/telemetry/alert_rule.h"

#define EVERY_MS 2000 /* an ordinary election is over before the first read */

static const char read_sql[] =
        "SELECT json_object('rules', (SELECT json_group_array(json_array(name, expression)) FROM alert_rule), 'sinks', "
        "(SELECT json_group_array(json_array(name, target, secret)) FROM secret_alert_sink WHERE NOT " SINK_IS_HELD "))";

/* The name of the first rule that fires now; NULL: none does. */
static const char *find_rule(const struct no_leader_alert *a, const json_t *rules, struct alert_rule *ret)
{
	struct sample s = {.metric = METRIC_HEALTH_REASON,
	                   .suffix = "",
	                   .value = 1,
	                   .label_count = 1,
	                   .labels = {{"reason", ""}}};

	STR_COPY(s.labels[0].value, health_reason_code(HEALTH_NO_LEADER));
	for (size_t i = 0; i < json_array_size(rules); i++) {
		const json_t *rule = json_array_get(rules, i);

		if (alert_rule_parse(json_string_value(json_array_get(rule, 1)), ret, NULL) == ERR_OK &&
		    alert_rule_judge(ret, &s) == VERDICT_TRUE && clock_now_ms() - a->since_ms >= ret->for_ms)
			return json_string_value(json_array_get(rule, 0));
	}
	return NULL;
}

/* The alert has no row that would give it an id; its start time cannot collide with one. */
static void fire(struct no_leader_alert *a, const json_t *all)
{
	json_int_t started_ms = clock_wall_ms();
	struct alert_rule rule;
	const char *name = find_rule(a, json_object_get(all, "rules"), &rule);

	if (name == NULL)
		return;
	log_warn("alerts", "alert %s is firing: this node has no leader", name);
	a->alert = json_pack("{s:I,s:s,s:o,s:s,s:f,s:I,s:i,s:s,s:s,s:s}", "id", started_ms, "rule", name, "labels",
	                     json_sprintf("reason=%s,node=%s", health_reason_code(HEALTH_NO_LEADER), this_node->config->node),
	                     "severity", rule.severity, "value", 1.0, "started_ms", started_ms, "ended_ms", 0, "acked_by", "",
	                     "cluster", this_node->config->cluster, "state", "firing");
	json_object_set_new(a->alert, "text", json_sprintf("%s has no leader", this_node->config->node));
	json_decref(a->sinks);
	a->sinks = json_incref(json_object_get(all, "sinks"));
	alert_queue_add_local(a->sinks, a->alert);
}

static void resolve(struct no_leader_alert *a)
{
	json_object_set_new(a->alert, "state", json_string("over"));
	json_object_set_new(a->alert, "ended_ms", json_integer(clock_wall_ms()));
	alert_queue_add_local(a->sinks, a->alert);
	json_decref(a->alert);
	a->alert = NULL;
}

static void read_cb(void *arg, const struct store_answer *got)
{
	struct no_leader_alert *a = arg;
	json_t *all = records_value(got);

	a->is_reading = false;
	if (all != NULL && a->since_ms != 0 && !this_node->is_stopping)
		fire(a, all);
	json_decref(all);
}

void no_leader_alert_tick(struct no_leader_alert *a, int64_t now_ms)
{
	if (!this_node->member.is_member || this_node->is_stopping)
		return;
	if (leader_is_known()) {
		a->since_ms = 0;
		if (a->alert != NULL)
			resolve(a);
		return;
	}
	if (a->since_ms == 0) {
		a->since_ms = now_ms;
		a->next_ms = now_ms + EVERY_MS;
	}
	if (a->alert != NULL || a->is_reading || now_ms < a->next_ms)
		return;
	a->next_ms = now_ms + EVERY_MS;
	a->is_reading = true;
	records_look_local(read_sql, read_cb, a);
}

void no_leader_alert_done(struct no_leader_alert *a)
{
	json_decref(a->alert);
	json_decref(a->sinks);
}
