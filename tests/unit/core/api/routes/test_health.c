/* What load balancers are told, by a node whose agent, tags and lease are the test's. */
#include "core/agent/agent.h"
#include "core/api/request/known.h"
#include "core/api/routes/health.h"
#include "core/base/str.h"
#include "core/link/codec.h"
#include "core/link/message.h"
#include "core/node/node.h"
#include "core/records/records.h"
#include "tests/unit/core/node/node_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static struct {
	struct instance_report r; /* as the last heartbeat has it */
	struct heartbeat hb;
	bool is_valid; /* the lease, now */
	const char *group;
	struct store_state store;
	struct vip_reports vips;
	int status;
} t;

const struct heartbeat *agent_heartbeat(const struct agent *a)
{
	(void)a;
	return &t.hb;
}

bool agent_lease_is_valid(const struct agent *a, const char *resource, int64_t now_ms)
{
	(void)a;
	(void)now_ms;
	return t.is_valid && (strcmp(resource, "group:main") == 0 || strcmp(resource, "controller") == 0);
}

const char *known_tag(const char *group, const char *node, const char *tag)
{
	(void)group;
	(void)node;
	(void)tag;
	return "";
}

bool records_is_connected(void)
{
	return true;
}

const char *http_query(const struct http_request *r, const char *name)
{
	(void)r;
	return strcmp(name, "group") == 0 ? t.group : NULL;
}

void http_describe(const struct http_request *r, struct http_copy *ret)
{
	(void)r;
	*ret = (struct http_copy){.args_count = 0};
}

void api_json(struct http_request *r, int status, json_t *body)
{
	(void)r;
	t.status = status;
	json_decref(body);
}

void api_error(struct http_request *r, enum err_code code, const char *message, const char *hint)
{
	(void)r;
	fail_msg("%d: %s %s", code, message, hint);
}

json_t *api_text(const char *text)
{
	return json_string(text);
}

/* group: NULL: any */
static int ask(const char *noun, const char *group)
{
	static struct config_vip vips[] = {{.address = "10.0.0.100", .owner = "group:main"},
	                                   {.address = "10.0.0.101", .owner = "leader"}};
	static struct config config = {.node = "n1", .instances_count = 1, .vips = vips, .vips_count = 2};
	struct api_route route = {.noun = ""};

	fake.node = (struct node){.config = &config, .leadership = LEADERSHIP_ACTIVE, .member.is_member = true};
	fake.agent = (struct agent *)&t;
	fake.own.store = t.store;
	fake.last[0].heartbeat.vips = &t.vips;
	t.group = group;
	str_copy(route.noun, sizeof route.noun, noun);
	api_health(NULL, &route);
	return t.status;
}

static void serve(enum dbd_role role)
{
	t.r = (struct instance_report){.group = "main",
	                               .process = DBD_PROC_RUNNING,
	                               .role = role,
	                               .is_accepting = true,
	                               .is_receiving = role == DBD_ROLE_REPLICA,
	                               .is_leased = role == DBD_ROLE_PRIMARY,
	                               .probe_age_ms = 100};
	t.hb = (struct heartbeat){.reports = &t.r, .report_count = 1};
	t.is_valid = role == DBD_ROLE_PRIMARY;
	t.store = (struct store_state){.name = "ok"};
	t.vips = (struct vip_reports){.count = 2, .list = {{.address = "10.0.0.100"}, {.address = "10.0.0.101"}}};
}

static void a_server_that_hangs_gets_no_clients(void **state)
{
	static const char *const replica[] = {"replica", "read-only", "readiness", "health"};
	static const char *const primary[] = {"primary", "read-only", "readiness", "health"};
	size_t i;

	(void)state;
	for (i = 0; i < sizeof replica / sizeof replica[0]; i++) {
		serve(DBD_ROLE_REPLICA);
		assert_int_equal(ask(replica[i], "main"), 200);
		t.r.probe_age_ms = STUCK_PROBE_MS + 1;
		assert_int_equal(ask(replica[i], "main"), 503);
		serve(DBD_ROLE_PRIMARY);
		assert_int_equal(ask(primary[i], "main"), 200);
		t.r.probe_age_ms = STUCK_PROBE_MS + 1;
		assert_int_equal(ask(primary[i], "main"), 503);
	}
}

static void one_slow_answer_sends_nobody_away(void **state)
{
	(void)state;
	serve(DBD_ROLE_REPLICA);
	t.r.is_accepting = false;
	t.r.probe_age_ms = 600;
	assert_int_equal(ask("replica", NULL), 200);
	assert_int_equal(ask("health", "main"), 200);
	serve(DBD_ROLE_PRIMARY);
	t.r.is_accepting = false;
	t.r.probe_age_ms = 600;
	assert_int_equal(ask("primary", NULL), 200);
}

/* The heartbeat was made before: a process that was frozen answers before it makes another one. */
static void a_lease_that_has_lapsed_since_the_last_heartbeat_counts_no_more(void **state)
{
	static const char *const nouns[] = {"primary", "read-only", "readiness", "leader"};
	size_t i;

	(void)state;
	serve(DBD_ROLE_PRIMARY);
	for (i = 0; i < sizeof nouns / sizeof nouns[0]; i++) {
		t.is_valid = true;
		assert_int_equal(ask(nouns[i], "main"), 200);
		t.is_valid = false;
		assert_int_equal(ask(nouns[i], "main"), 503);
	}
}

static void a_controller_without_its_lease_does_not_lead(void **state)
{
	(void)state;
	serve(DBD_ROLE_PRIMARY);
	assert_int_equal(ask("leader", NULL), 200);
	t.is_valid = false;
	assert_int_equal(ask("leader", NULL), 503);
}

static void a_node_with_a_failed_store_is_not_healthy(void **state)
{
	(void)state;
	serve(DBD_ROLE_PRIMARY);
	t.store = (struct store_state){.name = "no_leader"};
	assert_int_equal(ask("health", NULL), 200);
	t.store = (struct store_state){.name = "diverged"};
	assert_int_equal(ask("health", NULL), 503);
	t.store = (struct store_state){.name = "unresponsive"};
	assert_int_equal(ask("health", NULL), 503);
	assert_int_equal(ask("primary", NULL), 200);
}

static void a_primary_that_cannot_serve_its_vip_gets_no_clients(void **state)
{
	(void)state;
	serve(DBD_ROLE_PRIMARY);
	t.vips.list[1].fault = VIP_FAULT_NO_CARRIER;
	assert_int_equal(ask("primary", NULL), 200);
	t.vips.list[0].fault = VIP_FAULT_NO_INTERFACE;
	assert_int_equal(ask("primary", NULL), 503);
}

static void a_replica_that_applies_nothing_gets_no_clients(void **state)
{
	(void)state;
	serve(DBD_ROLE_REPLICA);
	t.r.replication = DBD_REPLICATION_APPLIER_PAUSED;
	assert_int_equal(ask("replica", NULL), 200);
	assert_int_equal(ask("readiness", NULL), 503);
	t.r.replication = DBD_REPLICATION_APPLIER_STOPPED;
	assert_int_equal(ask("replica", NULL), 503);
}

static void a_node_whose_instance_does_not_report_is_not_ready(void **state)
{
	(void)state;
	serve(DBD_ROLE_REPLICA);
	assert_int_equal(ask("readiness", NULL), 200);
	t.hb.report_count = 0;
	assert_int_equal(ask("readiness", NULL), 503);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(a_server_that_hangs_gets_no_clients),
	        cmocka_unit_test(one_slow_answer_sends_nobody_away),
	        cmocka_unit_test(a_lease_that_has_lapsed_since_the_last_heartbeat_counts_no_more),
	        cmocka_unit_test(a_controller_without_its_lease_does_not_lead),
	        cmocka_unit_test(a_node_with_a_failed_store_is_not_healthy),
	        cmocka_unit_test(a_primary_that_cannot_serve_its_vip_gets_no_clients),
	        cmocka_unit_test(a_replica_that_applies_nothing_gets_no_clients),
	        cmocka_unit_test(a_node_whose_instance_does_not_report_is_not_ready),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
