/* The health verdict from heartbeats to the default alerts, with the real controller view and the schema's rules. */
#include "core/agent/agent.h"
#include "core/base/clock.h"
#include "core/control/health/health_shutdown.h"
#include "core/host/peers.h"
#include "core/host/system/address.h"
#include "core/jobs/comparison.h"
#include "core/jobs/membership.h"
#include "core/leader/leadership.h"
#include "core/link/message.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"
#include "core/node/notes.h"
#include "core/node/old_peers.h"
#include "core/records/policy_rows.h"
#include "core/records/records.h"
#include "core/telemetry/alert_defaults.h"
#include "core/telemetry/alert_queue.h"
#include "core/telemetry/alerts.h"
#include "core/telemetry/metrics.h"
#include "core/telemetry/verdict.h"
#include "tests/unit/core/node/node_fixture.h"

#include <glob.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { N1, N2, N3, N4, N5, NODES };

#define VIP    "10.0.0.100"
#define DAY_MS (INT64_C(24) * 3600 * 1000)

/* n1 is the leader and the primary of the synchronous group main. */
static struct {
	struct config config;
	struct config_node nodes[NODES];
	struct voter_set voters;
	struct group_record group;
	struct instance_report reports[NODES];
	struct vip_reports vips[NODES];
	struct store_state stores[NODES];
	node_set offline, without_dbd, old, cloned, maintenance, non_voters;
	bool is_leaderless, is_moved;
	int64_t now_ms;
	json_t *store;      /* the answer to every SELECT */
	struct buf written; /* all other statements */
	json_t *sent;       /* to the sinks */
} t;

/* --- stubs --- */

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

json_t *records_value(const struct store_answer *)
{
	return json_incref(t.store);
}

json_t *api_text(const char *text)
{
	return json_string(text);
}

bool leader_is_known(void)
{
	return !t.is_leaderless;
}

void records_look_local(const char *sql, store_cb cb, void *arg)
{
	records_look(sql, 0, cb, arg);
}

void records_look(const char *sql, int, store_cb cb, void *arg)
{
	if (strncmp(sql, "SELECT", 6) != 0)
		buf_printf(&t.written, "%s\n", sql);
	if (cb != NULL)
		cb(arg, &(struct store_answer){STORE_DONE, NULL, "", ""});
}

const struct store_state *heartbeats_store(int node)
{
	return &t.stores[node];
}

node_set old_peers_running(int64_t)
{
	return t.old;
}

bool heartbeats_has_other_profile(int)
{
	return false;
}

const char *address_problem(void)
{
	return t.is_moved ? "the address is missing" : "";
}

const char *peers_mismatch(int)
{
	return "";
}

const json_t *comparison_differences(const char *, int)
{
	return nullptr;
}

bool membership_lacks_vote(int node)
{
	return (t.non_voters & node_bit(node)) != 0;
}

int codec_node(const struct config *, const char *name)
{
	return name[1] - '1';
}

const struct voter_set *agent_voters(const struct agent *)
{
	return &t.voters;
}

bool agent_is_duplicated(const struct agent *, int node, int64_t)
{
	return (t.cloned & node_bit(node)) != 0;
}

bool agent_lease_is_valid(const struct agent *, const char *, int64_t)
{
	return !t.is_leaderless;
}

int64_t agent_lease_left(const struct agent *a, const char *resource, int64_t now_ms)
{
	return agent_lease_is_valid(a, resource, now_ms);
}

void metrics_collect_node(const json_t *, struct samples *)
{
}

void alert_queue_fill(const json_t *)
{
}

void alert_queue_add_local(const json_t *, const json_t *alert)
{
	json_array_append_new(t.sent, json_deep_copy(alert));
}

void alert_queue_tick(void)
{
}

/* --- the cluster --- */

static json_t *default_rules(void)
{
	json_auto_t *no_rows = json_object();
	json_t *rules = json_array();
	char line[512], name[64], expression[256];
	glob_t files;

	assert_int_equal(glob(SCHEMA_DIR "/*.sql", 0, NULL, &files), 0);
	for (size_t i = 0; i < files.gl_pathc; i++) {
		FILE *f = fopen(files.gl_pathv[i], "re");

		assert_non_null(f);
		while (fgets(line, sizeof line, f) != NULL)
			if (sscanf(line, " ('%63[^']', '%255[^']')", name, expression) == 2 &&
			    strncmp(expression, "mha_", 4) == 0)
				json_array_append_new(rules, json_pack("[s,s]", name, expression));
		assert_int_equal(fclose(f), 0);
	}
	globfree(&files);
	policy_rows_load(no_rows);
	alert_defaults_install();
	for (const char *at = t.written.data; at != NULL && (at = strstr(at + 1, "SELECT '")) != NULL;)
		if (sscanf(at, "SELECT '%63[^']', '%255[^']'", name, expression) == 2)
			json_array_append_new(rules, json_pack("[s,s]", name, expression));
	buf_done(&t.written);
	return rules;
}

static void set_sync(node_set members, int need)
{
	t.group.sync_set = t.reports[N1].sync_members = members;
	t.group.sync_need = t.group.sync_count = t.reports[N1].sync_count = need;
}

static void add_node(int node)
{
	static char names[NODES][4] = {"n1", "n2", "n3", "n4", "n5"};
	struct instance_report *primary = &t.reports[N1];

	t.nodes[node].name = names[node];
	t.config.nodes_count++;
	t.voters.members |= node_bit(node);
	t.group.instances |= node_bit(node);
	t.stores[node] = (struct store_state){.name = "ok", .is_voting = true};
	t.vips[node] = (struct vip_reports){.count = 1, .list = {{.address = VIP, .interface = "eth1", .probed = N1}}};
	t.vips[node].list[0].reach = VIP_REACH_OPEN;
	t.vips[node].list[0].is_held = node == N1;
	t.reports[node] =
	        (struct instance_report){.group = "main", .process = DBD_PROC_RUNNING, .timeline = 1, .position = 1000};
	t.reports[node].role = node == N1 ? DBD_ROLE_PRIMARY : DBD_ROLE_REPLICA;
	t.reports[node].is_receiving = node != N1;
	if (node == N1)
		return;
	primary->standbys[primary->standby_count++] = (struct standby_report){node, true, 1000};
	set_sync(t.group.sync_set | node_bit(node), 1);
}

static void begin(int nodes)
{
	memset(&t, 0, sizeof t);
	memset(&fake, 0, sizeof fake);
	t.now_ms = 1000000;
	t.config = (struct config){.cluster = "lab", .node = "n1", .nodes = t.nodes};
	t.group = (struct group_record){.name = "main",
	                                .engine = "postgresql",
	                                .state = STATE_STEADY,
	                                .epoch = 1,
	                                .is_sync = true,
	                                .target = NODE_NONE,
	                                .planned_target = NODE_NONE,
	                                .vip_count = 1,
	                                .vips = {VIP}};
	for (int node = 0; node < nodes; node++)
		add_node(node);
	t.reports[N1].promoted_epoch = t.reports[N1].lease_epoch = 1;
	t.reports[N1].is_leased = true;
	t.store = json_pack("{s:o}", "rules", default_rules());
	t.sent = json_array();
	fake.node.config = &t.config;
	fake.node.leadership = LEADERSHIP_ACTIVE;
	fake.node.member.is_member = true;
	fake.node.loop = uv_default_loop();
	gauge_start();
	alerts_start();
}

static void end(void)
{
	ctl_free(fake.ctl);
	json_decref(t.store);
	json_decref(t.sent);
	buf_done(&t.written);
}

/* A controller that has run for a while and has received the same heartbeats for 9 s. */
static void observe(void)
{
	ctl_free(fake.ctl);
	fake.ctl = ctl_new(profile_find("default"), N1, 1, t.now_ms - 10000);
	for (int node = 0; node < (int)t.config.nodes_count; node++) {
		struct ctl_node n = {.is_maintenance = (t.maintenance & node_bit(node)) != 0};

		STR_COPY(n.name, t.nodes[node].name);
		ctl_add_node(fake.ctl, &n);
	}
	ctl_add_group(fake.ctl, &t.group);
	for (int node = 0; node < (int)t.config.nodes_count; node++) {
		struct heartbeat hb = {.node = node, .boot = 1, .reports = &t.reports[node], .vips = &t.vips[node]};

		hb.report_count = (t.without_dbd & node_bit(node)) == 0;
		fake.last[node].heartbeat = hb;
		ctl_heard(fake.ctl, &hb, t.now_ms - 9000);
	}
	for (int64_t at_ms = t.now_ms - 8750; at_ms <= t.now_ms; at_ms += 250)
		for (int node = 0; node < (int)t.config.nodes_count; node++)
			if ((t.offline & node_bit(node)) == 0)
				ctl_heard(fake.ctl, &fake.last[node].heartbeat, at_ms);
}

static void pass(int64_t ms)
{
	t.now_ms += ms;
	observe();
	alerts_tick();
	uv_run(fake.node.loop, UV_RUN_DEFAULT);
}

/* "degraded 0 replica_down no_failover": status, failures tolerated, and the reason codes. */
static void expect(enum health_kind kind, int index, const char *wanted)
{
	struct buf text = {0};
	const json_t *reason;
	struct health h;
	json_t *o;
	size_t i;

	observe();
	verdict_judge(fake.ctl, NULL, &h);
	o = verdict_json(fake.ctl, &h, (struct health_subject){kind, index, 0});
	buf_puts(&text, json_string_value(json_object_get(o, "status")));
	if (kind != HEALTH_OF_NODE)
		buf_printf(&text, " %d", (int)json_integer_value(json_object_get(o, "failures_tolerated")));
	json_array_foreach(json_object_get(o, "reasons"), i, reason)
		buf_printf(&text, " %s", json_string_value(json_object_get(reason, "code")));
	assert_string_equal(text.data, wanted);
	buf_done(&text);
	json_decref(o);
	health_done(&h);
}

static void expect_text(const char *part)
{
	struct health h;

	observe();
	verdict_judge(fake.ctl, NULL, &h);
	assert_int_equal(h.count, 1);
	assert_non_null(strstr(h.findings[0].text, part));
	health_done(&h);
}

static void expect_group(const char *wanted)
{
	expect(HEALTH_OF_GROUP, 0, wanted);
}

/* --- every reason has an alert --- */

static void break_instance(enum health_reason reason)
{
	switch (reason) {
	case HEALTH_NO_PRIMARY:
		t.reports[N1].process = DBD_PROC_STOPPED;
		break;
	case HEALTH_COMMITS_BLOCKED:
		t.reports[N1].standby_count = 0;
		break;
	case HEALTH_ROLLED_BACK:
		t.group.marks[N2] = (struct mark){.high = {1, 2000}, .is_rolled_back = true};
		break;
	case HEALTH_DATA_DISK:
		t.reports[N2].disk = DBD_DISK_FULL;
		break;
	case HEALTH_DISK_LOW:
		t.reports[N2].disks = (struct disks){1, {{199 << 20, 1000 << 20, "/"}}, ""};
		break;
	case HEALTH_FILE_MISSING:
		strcpy(t.reports[N1].missing_file, "cannot read server.key");
		break;
	case HEALTH_NOT_DURABLE:
		t.reports[N1].fault = DBD_FAULT_NOT_DURABLE;
		break;
	case HEALTH_REPLICA_DOWN:
		t.reports[N2].process = DBD_PROC_STOPPED;
		break;
	case HEALTH_REPLICATION_BROKEN:
		t.reports[N2].replication = DBD_REPLICATION_APPLIER_STOPPED;
		break;
	case HEALTH_PRIMARY_IMPAIRED:
		t.reports[N1].defects = (struct defects){1, {{DEFECT_DAMAGE, 1, "a page is damaged"}}};
		break;
	case HEALTH_BACKUP_FAILING:
		fake.is_backup_failing = true;
		break;
	case HEALTH_REPLICA_UNFIT:
		t.reports[N1].ports_missed = node_bit(N2);
		break;
	case HEALTH_OPERATION_FAILED:
		STR_COPY(t.reports[N2].failure, "pg_rewind failed");
		break;
	case HEALTH_SYNC_DEGRADED:
		set_sync(0, 0);
		break;
	case HEALTH_NO_FAILOVER:
		t.group.tags.nofailover = node_bit(N2) | node_bit(N3);
		break;
	case HEALTH_COPY_PENDING:
		t.group.state = STATE_NEW;
		t.group.is_paused = fake.is_copy = true;
		break;
	case HEALTH_PAUSED:
		t.group.is_paused = true;
		break;
	default:
		findings_set(&t.reports[N1].findings, reason, "found by mha-dbd");
	}
}

static void cause(enum health_reason reason)
{
	switch (reason) {
	case HEALTH_NO_LEADER:
		t.is_leaderless = true;
		break;
	case HEALTH_VIP_DOWN:
	case HEALTH_VIP_UNAVAILABLE:
		t.vips[reason == HEALTH_VIP_DOWN ? N1 : N2].list[0].fault = VIP_FAULT_NO_CARRIER;
		break;
	case HEALTH_READ_VIP_DOWN:
		t.group.read_vips = (struct read_vips){1, {"10.0.0.110"}};
		break;
	case HEALTH_NODE_OFFLINE:
	case HEALTH_STORE_AT_RISK:
		t.offline = node_bit(N3);
		break;
	case HEALTH_STOPPED:
		t.group.state = STATE_STOPPED;
		t.group.goal.kind = GOAL_STOP;
		break;
	case HEALTH_ADDRESS_WRONG:
		t.is_moved = true;
		break;
	case HEALTH_NODE_CLONED:
		t.cloned = node_bit(N2);
		break;
	case HEALTH_CLOCK_WRONG:
		heartbeats_own()->clock_s = 946684800;
		break;
	case HEALTH_CERT_REFUSED:
		findings_set(&heartbeats_own()->findings, reason, "found by the node");
		break;
	case HEALTH_STORE_BLOCKED:
		STR_COPY(t.stores[N1].blocker, "4711");
		break;
	case HEALTH_STORE_DIVERGED:
		t.stores[N2] = (struct store_state){.name = "diverged"};
		break;
	case HEALTH_STORE_FAILED:
		t.stores[N2] = (struct store_state){.name = "down"};
		break;
	case HEALTH_HELPER_FAILED:
		t.without_dbd = node_bit(N2);
		break;
	case HEALTH_MAINTENANCE:
		t.maintenance = node_bit(N3);
		break;
	case HEALTH_UNKNOWN:
		t.old = t.offline = node_bit(N3);
		break;
	default:
		break_instance(reason);
	}
}

static bool has_finding(enum health_reason reason)
{
	bool is_found = false;
	struct health h;

	verdict_judge(fake.ctl, NULL, &h);
	for (size_t i = 0; i < h.count; i++)
		is_found = is_found || h.findings[i].reason == reason;
	health_done(&h);
	return is_found;
}

static void every_problem_fires_its_default_alert(void **)
{
	static const struct {
		enum health_level level;
		const char *insert;
	} reasons[] = {
#define X(name, code, level, reach, alert, ...) {level, "SELECT '" alert "', "},
	        HEALTH_REASONS(X)
#undef X
	};

	for (enum health_reason reason = 0; reason < HEALTH_REASON_COUNT; reason++) {
		if (reasons[reason].level == HEALTH_OK)
			continue;
		begin(3);
		pass(DAY_MS);
		pass(DAY_MS);
		assert_null(t.written.data);
		cause(reason);
		pass(DAY_MS);
		pass(DAY_MS);
		if (!has_finding(reason) || t.written.data == NULL || strstr(t.written.data, reasons[reason].insert) == NULL)
			fail_msg("%s is not found or fires no alert", health_reason_code(reason));
		heartbeats_own()->clock_s = 0;
		findings_clear(&heartbeats_own()->findings, reason);
		end();
	}
}

static void a_switchover_fires_no_alert(void **)
{
	begin(3);
	t.group.state = STATE_CHECKPOINT;
	expect_group("ok 1");
	for (int s = 0; s < 60; s += 2)
		pass(2000);
	t.group.state = STATE_STOPPING;
	expect_group("down 0 no_primary");
	for (int s = 0; s < 20; s += 2)
		pass(2000);
	t.group.state = STATE_STEADY;
	set_sync(0, 0);
	t.reports[N2].process = DBD_PROC_STARTING;
	for (int s = 0; s < 50; s += 2)
		pass(2000);
	assert_null(t.written.data);
	end();
}

static void a_stopped_group_fires_one_alert(void **)
{
	begin(3);
	t.group.state = STATE_STOPPED;
	t.group.goal.kind = GOAL_STOP;
	t.group.read_vips = (struct read_vips){1, {"10.0.0.110"}};
	for (int node = N1; node <= N3; node++)
		t.reports[node].process = DBD_PROC_STOPPED;
	expect_group("down 0 stopped");
	pass(DAY_MS);
	pass(DAY_MS);
	assert_non_null(strstr(t.written.data, "SELECT 'group-stopped', "));
	assert_non_null(strstr(t.written.data, "'the group was stopped: start it with `group start main`'"));
	assert_null(strstr(strstr(t.written.data, "INSERT INTO alert") + 1, "INSERT INTO alert"));
	end();
}

static void a_full_disk_of_the_store_fires_an_alert_in_words(void **)
{
	begin(3);
	fake.last[N2].extra.disk_free_mb = 0;
	fake.last[N2].extra.disk_percent = 1;
	pass(DAY_MS);
	pass(DAY_MS);
	assert_non_null(t.written.data);
	assert_non_null(strstr(t.written.data, "s disk on n2 has 0 MB free'"));
	end();
}

static const char *sent_member(size_t i, const char *key)
{
	return json_string_value(json_object_get(json_array_get(t.sent, i), key));
}

static void a_node_without_a_leader_notifies_the_sinks_itself(void **)
{
	begin(3);
	fake.node.leadership = LEADERSHIP_NONE;
	t.is_leaderless = true;
	for (int s = 0; s < 28; s += 2)
		pass(2000);
	assert_int_equal(json_array_size(t.sent), 0);
	for (int s = 0; s < 20; s += 2)
		pass(2000);
	assert_int_equal(json_array_size(t.sent), 1);
	assert_string_equal(sent_member(0, "rule"), "no-leader");
	assert_string_equal(sent_member(0, "labels"), "reason=no_leader,node=n1");
	assert_string_equal(sent_member(0, "state"), "firing");
	t.is_leaderless = false;
	pass(2000);
	pass(2000);
	assert_int_equal(json_array_size(t.sent), 2);
	assert_string_equal(sent_member(1, "state"), "over");
	assert_null(t.written.data);
	end();
}

/* --- levels and tolerance --- */

static void a_primary_counts_only_while_it_is_leased_and_responds(void **)
{
	begin(3);
	expect(HEALTH_OF_CLUSTER, 0, "ok 1");
	t.reports[N1].is_leased = false;
	expect_group("down 0 no_primary");
	expect(HEALTH_OF_VIP, 0, "down 0 no_primary");
	expect(HEALTH_OF_STORE, 0, "ok 1");
	t.reports[N1].is_leased = true;
	t.reports[N1].probe_age_ms = STUCK_PROBE_MS + 1;
	expect(HEALTH_OF_CLUSTER, 0, "down 0 no_primary");
	t.reports[N1].probe_age_ms = 0;
	t.without_dbd = node_bit(N1);
	expect_group("down 0 no_primary");
	t.offline = node_bit(N1);
	expect_group("down 0 no_primary node_offline store_at_risk");
	end();
}

static void a_majority_of_full_disks_is_not_called_one_failure_away(void **)
{
	struct health h;

	begin(3);
	t.stores[N2] = t.stores[N3] = (struct store_state){.name = "disk_full"};
	observe();
	verdict_judge(fake.ctl, NULL, &h);
	assert_int_equal(h.count, 3);
	assert_non_null(strstr(h.findings[2].text, "the stores of 2 of 3 voters have problems"));
	health_done(&h);
	end();
}

static void a_failed_store_costs_the_groups_their_tolerance(void **)
{
	begin(3);
	t.stores[N3] = (struct store_state){.name = "down"};
	expect(HEALTH_OF_NODE, N3, "degraded store_failed");
	expect(HEALTH_OF_NODE, N2, "ok");
	expect(HEALTH_OF_STORE, 0, "degraded 0 store_failed store_at_risk");
	expect_group("degraded 0 store_at_risk");
	t.stores[N3] = (struct store_state){.name = "ok", .is_voting = false};
	expect(HEALTH_OF_STORE, 0, "degraded 0 store_failed store_at_risk");
	t.stores[N3] = (struct store_state){.name = "ok", .is_voting = true};
	t.non_voters = node_bit(N3); /* it has moved, and its own log is outdated */
	expect(HEALTH_OF_STORE, 0, "degraded 0 store_failed store_at_risk");
	t.non_voters = 0;
	t.stores[N3] = (struct store_state){.name = ""};
	expect(HEALTH_OF_STORE, 0, "degraded 0 store_failed store_at_risk");
	t.old = t.offline = node_bit(N3);
	expect(HEALTH_OF_STORE, 0, "degraded 0 node_offline store_at_risk unknown");
	end();
}

static void a_primary_that_outlives_the_leader_is_degraded(void **)
{
	begin(3);
	t.is_leaderless = true;
	expect_group("degraded 0 no_leader");
	expect(HEALTH_OF_STORE, 0, "down 0 no_leader");
	expect(HEALTH_OF_CLUSTER, 0, "down 0 no_leader");
	end();
}

static void five_nodes_tolerate_two_failures_only_with_two_confirmations(void **)
{
	begin(5);
	expect_group("ok 1 tolerance_limited");
	expect(HEALTH_OF_STORE, 0, "ok 2");
	expect_text("raise sync_count");
	STR_COPY(t.group.engine, "mariadb");
	expect_text("this engine cannot");
	STR_COPY(t.group.engine, "mysql");
	set_sync(t.group.sync_set, 2);
	expect_group("ok 2");
	t.offline = node_bit(N5);
	expect_group("degraded 1 node_offline");
	expect(HEALTH_OF_NODE, N5, "down node_offline");
	t.offline = 0;
	set_sync(0, 0);
	t.group.is_sync = false;
	expect_group("ok 2");
	t.group.tags.nofailover = node_bit(N2) | node_bit(N3) | node_bit(N4);
	expect_group("ok 1 tolerance_limited");
	end();
}

static void a_failover_that_would_wait_is_not_promised(void **)
{
	begin(3);
	t.reports[N3].process = DBD_PROC_STOPPED; /* it may be the only one with the last commit */
	expect_group("degraded 0 replica_down no_failover");
	set_sync(node_bit(N2), 1);
	expect_group("degraded 1 replica_down");
	t.group.standby_loss = STANDBY_LOSS_BLOCK; /* n2 would have no synchronous replica */
	expect_group("degraded 0 replica_down no_failover");
	t.reports[N3].process = DBD_PROC_RUNNING;
	expect_group("ok 1");
	t.group.failovers = (struct limit){.count = 1, .window_ms = 60000, .at_ms = {t.now_ms - 20000}};
	expect_group("degraded 0 no_failover");
	end();
}

static void a_replica_must_advance_while_it_is_behind(void **)
{
	begin(3);
	t.reports[N1].standbys[0].flushed = 900;
	expect_group("degraded 0 replication_broken no_failover");
	t.reports[N1].standbys[1].flushed = 900;
	expect_group("down 0 commits_blocked replication_broken replication_broken");
	t.reports[N1].standbys[0].flushed = t.reports[N1].standbys[1].flushed = 0;
	expect_group("ok 1");
	t.reports[N2].replication = DBD_REPLICATION_APPLIER_STOPPED;
	expect_group("degraded 0 replication_broken no_failover");
	end();
}

static void a_vip_fault_is_an_outage_only_on_the_holder(void **)
{
	begin(3);
	t.vips[N2].list[0].fault = VIP_FAULT_NO_INTERFACE;
	expect(HEALTH_OF_VIP, 0, "degraded 1 vip_unavailable");
	t.vips[N3].list[0].fault = VIP_FAULT_NO_CARRIER;
	expect_group("degraded 0 vip_unavailable vip_unavailable no_failover");
	t.vips[N2].list[0].fault = t.vips[N3].list[0].fault = VIP_FAULT_NONE;
	t.vips[N1].list[0].fault = VIP_FAULT_NO_CARRIER;
	expect_group("down 0 vip_down");
	expect(HEALTH_OF_VIP, 0, "down 0 vip_down");
	expect(HEALTH_OF_STORE, 0, "ok 1");
	end();
}

static void one_node_is_ok_and_two_need_an_arbiter(void **)
{
	begin(1);
	expect(HEALTH_OF_CLUSTER, 0, "ok 0 tolerance_limited");
	add_node(N2);
	expect(HEALTH_OF_CLUSTER, 0, "degraded 0 store_at_risk");
	add_node(N3);
	t.group.instances &= ~node_bit(N3);
	set_sync(node_bit(N2), 1);
	expect(HEALTH_OF_CLUSTER, 0, "ok 1");
	end();
}

static void expect_refusal(int node, const char *wanted)
{
	struct shutdown s;
	struct health h;

	observe();
	verdict_judge(fake.ctl, NULL, &h);
	health_judge_shutdown(fake.ctl, &h, node, &s);
	health_done(&h);
	assert_string_equal(s.refusal, wanted);
}

#define COMMITS_WAIT "commits of group main will wait, because no other replica can confirm them; the replica on n2 "

static void a_replica_that_hangs_lets_no_other_go_down(void **)
{
	begin(3);
	t.group.standby_loss = STANDBY_LOSS_BLOCK;
	expect_refusal(N3, "");
	t.reports[N2].probe_age_ms = STUCK_PROBE_MS + 1;
	expect_refusal(N3, COMMITS_WAIT "is not responding");

	/* Only its receiver hangs: the server answers, and the primary has dropped it. */
	t.reports[N2].probe_age_ms = 0;
	t.reports[N1].standbys[0].is_streaming = false;
	set_sync(node_bit(N3), 1);
	expect_refusal(N3, COMMITS_WAIT "is not streaming from the primary");
	expect_group("degraded 0 no_failover");
	end();
}

static bool is_proven_for_n3(void)
{
	observe();
	return health_are_others_proven(fake.ctl, N3, t.now_ms - 1000);
}

static void a_shutdown_needs_evidence_from_after_its_request(void **)
{
	begin(3);
	t.group.standby_loss = STANDBY_LOSS_BLOCK;
	t.reports[N3].probe_age_ms = 1200;
	assert_true(is_proven_for_n3());
	for (int node = N1; node <= N2; node++) {
		t.reports[node].probe_age_ms = 1200;
		assert_false(is_proven_for_n3());
		t.reports[node].probe_age_ms = 0;
	}
	t.reports[N2].received_age_ms = 1200;
	assert_false(is_proven_for_n3());
	t.reports[N2].probe_age_ms = STUCK_PROBE_MS + 1;
	assert_true(is_proven_for_n3());
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(every_problem_fires_its_default_alert),
	        cmocka_unit_test(a_switchover_fires_no_alert),
	        cmocka_unit_test(a_stopped_group_fires_one_alert),
	        cmocka_unit_test(a_full_disk_of_the_store_fires_an_alert_in_words),
	        cmocka_unit_test(a_node_without_a_leader_notifies_the_sinks_itself),
	        cmocka_unit_test(a_primary_counts_only_while_it_is_leased_and_responds),
	        cmocka_unit_test(a_majority_of_full_disks_is_not_called_one_failure_away),
	        cmocka_unit_test(a_failed_store_costs_the_groups_their_tolerance),
	        cmocka_unit_test(a_primary_that_outlives_the_leader_is_degraded),
	        cmocka_unit_test(five_nodes_tolerate_two_failures_only_with_two_confirmations),
	        cmocka_unit_test(a_failover_that_would_wait_is_not_promised),
	        cmocka_unit_test(a_replica_must_advance_while_it_is_behind),
	        cmocka_unit_test(a_vip_fault_is_an_outage_only_on_the_holder),
	        cmocka_unit_test(one_node_is_ok_and_two_need_an_arbiter),
	        cmocka_unit_test(a_replica_that_hangs_lets_no_other_go_down),
	        cmocka_unit_test(a_shutdown_needs_evidence_from_after_its_request),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
