/* Alerts from rule to store and sinks. The store, the controller's view and the clock are the test's. */
#include "core/control/fitness.h"
#include "core/agent/agent.h"
#include "core/base/clock.h"
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"
#include "core/records/records.h"
#include "core/telemetry/alert_defaults.h"
#include "core/telemetry/alert_queue.h"
#include "core/telemetry/alerts.h"
#include "core/telemetry/metrics.h"
#include "core/telemetry/verdict.h"
#include "tests/unit/core/node/node_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct {
	int64_t now_ms;
	json_t *all;        /* what the store says */
	struct buf written; /* what it was told */
	struct group_record groups[MAX_GROUPS];
	size_t group_count;
	struct instance_report reports[2];
} t;

/* --- the clock --- */

int64_t clock_now_ms(void)
{
	return t.now_ms;
}

int64_t clock_now_ns(void)
{
	return t.now_ms * CLOCK_NS_PER_MS;
}

int64_t clock_wall_ms(void)
{
	return t.now_ms;
}

char *clock_format_wall(int64_t wall_ms, char *buf)
{
	snprintf(buf, 32, "%d", (int)wall_ms);
	return buf;
}

/* --- the store --- */

json_t *records_value(const struct store_answer *got)
{
	(void)got;
	return json_incref(t.all);
}

void records_look(const char *sql, int limit_ms, store_cb cb, void *arg)
{
	(void)limit_ms;
	if (strncmp(sql, "SELECT", 6) != 0)
		buf_printf(&t.written, "%s\n", sql);
	if (cb != NULL)
		cb(arg, &(struct store_answer){STORE_DONE, NULL, "", ""});
}

void alert_defaults_install(void)
{
}

/* --- the controller's view --- */

const struct group_record *ctl_group(const struct ctl *c, size_t i)
{
	(void)c;
	return i < t.group_count ? &t.groups[i] : NULL;
}

const struct group_record *ctl_find_group(const struct ctl *c, const char *name)
{
	(void)name;
	return ctl_group(c, 0);
}

int64_t verdict_clock_s(int node)
{
	(void)node;
	return 0;
}

void verdict_judge(const struct ctl *c, const char *no_leader, struct health *ret)
{
	(void)c;
	(void)no_leader;
	*ret = (struct health){.group_count = t.group_count};
}

void verdict_explain_alert(const char *rule, const struct sample *s, char ret[HEALTH_TEXT_SIZE])
{
	(void)s;
	str_copy(ret, HEALTH_TEXT_SIZE, rule);
}

const struct store_state *heartbeats_store(int node)
{
	return &fake.last[node].extra.store;
}

bool leader_is_known(void)
{
	return true;
}

void records_look_local(const char *sql, store_cb cb, void *arg)
{
	records_look(sql, 0, cb, arg);
}

const struct instance_report *ctl_instance(const struct ctl *c, size_t group, int node)
{
	(void)c;
	(void)group;
	return &t.reports[node];
}

const struct group *fitness_group(const struct ctl *c, size_t index)
{
	(void)c;
	(void)index;
	return NULL;
}

unfit_set fitness_of(const struct ctl *c, const struct group *g, int node)
{
	(void)c;
	(void)g;
	(void)node;
	return 0;
}

const char *fitness_code(enum unfit_reason reason)
{
	(void)reason;
	return "port";
}

bool ctl_was_rolled_back(const struct ctl *c, size_t group, int node)
{
	(void)c;
	(void)group;
	(void)node;
	return false;
}

bool ctl_has_skipped_timeline(const struct ctl *c, size_t group)
{
	(void)c;
	(void)group;
	return false;
}

bool agent_is_duplicated(const struct agent *a, int node, int64_t now_ms)
{
	(void)a;
	(void)node;
	(void)now_ms;
	return false;
}

bool ctl_is_maintenance(const struct ctl *c, int node)
{
	(void)c;
	(void)node;
	return false;
}

int64_t ctl_heartbeat_age(const struct ctl *c, int node, int64_t now_ms)
{
	(void)c;
	(void)node;
	(void)now_ms;
	return 0;
}

bool ctl_is_heard(const struct ctl *c, int node, int64_t now_ms)
{
	(void)c;
	(void)node;
	(void)now_ms;
	return true;
}

int codec_node(const struct config *c, const char *name)
{
	(void)c;
	return name[1] - '1';
}

bool agent_lease_is_valid(const struct agent *a, const char *resource, int64_t now_ms)
{
	(void)a;
	(void)resource;
	(void)now_ms;
	return true;
}

int64_t agent_lease_left(const struct agent *a, const char *resource, int64_t now_ms)
{
	(void)a;
	(void)resource;
	(void)now_ms;
	return 0;
}

void metrics_collect_node(const json_t *stats, struct samples *s)
{
	(void)stats;
	(void)s;
}

/* --- the sinks --- */

void alert_queue_fill(const json_t *)
{
}

void alert_queue_add_local(const json_t *, const json_t *)
{
}

void alert_queue_tick(void)
{
}

/* --- --- */

/* A controller that has just begun. group main: n1 is the primary, n2 its replica. */
static int begin(void **state)
{
	static struct config_node nodes[] = {{.name = "n1"}, {.name = "n2"}};
	static struct config config = {.cluster = "lab", .node = "n1", .nodes = nodes, .nodes_count = 2};

	(void)state;
	memset(&t, 0, sizeof t);
	memset(&fake, 0, sizeof fake);
	t.now_ms = 1000000;
	t.groups[0] = (struct group_record){.name = "main", .state = STATE_STEADY, .epoch = 1, .instances = 3};
	t.group_count = 1;
	t.reports[0] = (struct instance_report){.role = DBD_ROLE_PRIMARY, .position = 1000};
	t.reports[1] = (struct instance_report){.role = DBD_ROLE_REPLICA, .position = 1000};
	fake.node.config = &config;
	fake.ctl = (struct ctl *)&t;
	fake.node.leadership = LEADERSHIP_ACTIVE;
	fake.node.loop = uv_default_loop();
	gauge_start();
	alerts_start();
	return 0;
}

static int end(void **state)
{
	(void)state;
	json_decref(t.all);
	buf_done(&t.written);
	return 0;
}

/* open: those that have a row, [rule, labels] */
static void say(const char *rules, const char *open)
{
	json_decref(t.all);
	t.all = json_pack("{s:o,s:o}", "rules", json_loads(rules, 0, NULL), "open", json_loads(open, 0, NULL));
	assert_non_null(t.all);
}

static void pass(int seconds)
{
	for (; seconds > 0; seconds--) {
		t.now_ms += 1000;
		gauge_tick();
		alerts_tick();
	}
}

static unsigned count_written(const char *text)
{
	const char *at = t.written.data;
	unsigned count = 0;

	while (at != NULL && (at = strstr(at, text)) != NULL) {
		count++;
		at++;
	}
	return count;
}

#define BEHIND "[[\"behind\", \"mha_replica_lag_seconds > 30 critical\"]]"
#define FIRING "[[\"behind\", \"group=main,node=n2\"]]"

static void an_alert_is_not_over_because_the_controller_is_new(void **state)
{
	(void)state;
	t.reports[1].position = 500;
	say(BEHIND, FIRING);
	pass(200);
	assert_int_equal(count_written("ended_at = 1"), 0);
	t.reports[1].position = 1000;
	pass(4);
	assert_true(count_written("UPDATE alert SET ended_at = 1") > 0);
	assert_int_equal(count_written("INSERT"), 0);
}

static void an_alert_is_not_over_because_nothing_was_heard_yet(void **state)
{
	(void)state;
	t.reports[1].position = 0;
	say("[[\"behind\", \"mha_replica_lag_bytes > 100\"], [\"disk\", \"mha_node_disk_free_bytes < 500MB\"]]",
	    "[[\"behind\", \"group=main,node=n2\"], [\"disk\", \"node=n2\"]]");
	pass(10);
	assert_null(t.written.data);
}

static void a_new_controller_finds_who_is_behind_by_itself(void **state)
{
	(void)state;
	t.reports[1].position = 500;
	say(BEHIND, "[]");
	pass(29);
	assert_null(t.written.data);
	pass(5);
	assert_true(count_written("INSERT INTO alert") > 0);
}

/* The primary writes all the time, the replica got no further than an hour ago. */
static void a_lag_of_hours_is_known_to_an_eighth(void **state)
{
	const double hour = 3600;
	bool is_least;
	double lag;
	unsigned i;

	(void)state;
	for (i = 0; i < 5 * hour; i++) {
		t.now_ms += 1000;
		t.reports[0].position = i;
		gauge_tick();
	}
	for (i = 1; i < 5; i++) {
		lag = gauge_lag(0, (uint64_t)((5 - i) * hour), t.now_ms, &is_least);
		assert_false(is_least);
		assert_true(lag <= i * hour && lag > i * hour * 7 / 8);
	}
	lag = gauge_lag(0, t.reports[0].position - 3, t.now_ms, &is_least);
	assert_true(lag >= 2 && lag <= 3);
}

static void an_alert_ends_with_its_rule_or_its_subject(void **state)
{
	(void)state;
	t.reports[1].position = 500;
	say("[]", FIRING);
	pass(2);
	assert_int_equal(count_written("ended_at = 1"), 1);
	buf_clear(&t.written);
	t.groups[0].instances = 1;
	say(BEHIND, FIRING);
	pass(2);
	assert_int_equal(count_written("ended_at = 1"), 1);
}

static void as_many_alerts_begin_as_there_are_reasons(void **state)
{
	size_t i;

	(void)state;
	for (i = 0; i < MAX_GROUPS; i++) {
		t.groups[i] = (struct group_record){.state = STATE_FENCING};
		snprintf(t.groups[i].name, sizeof t.groups[i].name, "g%zu", i);
	}
	t.group_count = MAX_GROUPS;
	say("[[\"all\", \"mha_group_steady < 1\"], [\"last\", \"mha_node_online > 0 critical\"]]", "[]");
	pass(2);
	assert_int_equal(count_written("INSERT INTO alert"), MAX_GROUPS + 2);
	assert_int_equal(count_written("'critical'"), 2);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
	        TEST(an_alert_is_not_over_because_the_controller_is_new),
	        TEST(an_alert_is_not_over_because_nothing_was_heard_yet),
	        TEST(a_new_controller_finds_who_is_behind_by_itself),
	        TEST(a_lag_of_hours_is_known_to_an_eighth),
	        TEST(an_alert_ends_with_its_rule_or_its_subject),
	        TEST(as_many_alerts_begin_as_there_are_reasons),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
