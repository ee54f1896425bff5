/* Old peers: which of their frames count, where the leadership goes, and when an old store is migrated. The test includes the
 * sources to reset their state. */
/* NOLINTBEGIN(bugprone-suspicious-include) */
#include "core/leader/majority.c"
#include "core/leader/migration.c"
#include "core/node/old_peers.c"
/* NOLINTEND(bugprone-suspicious-include) */
#include "tests/unit/core/node/node_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { N1, N2, N3, NODES };

static struct config_node nodes[NODES] = {{.name = "n1", .role = NODE_DATA},
                                          {.name = "n2", .role = NODE_DATA},
                                          {.name = "n3", .role = NODE_DATA}};
static struct config config = {.node = "n1", .role = NODE_DATA, .nodes = nodes, .nodes_count = NODES};
static const char *const raft_ids[NODES] = {"11", "22", "33"};
static char query[256];
static int64_t now_ms;

void records_query(const char *sql, int, store_cb, void *)
{
	STR_COPY(query, sql);
}

const struct voter_set *agent_voters(const struct agent *)
{
	static const struct voter_set all = {.number = 1, .members = 7};

	return &all;
}

static bool accept_frame(int node, enum frame_type type, const char *release)
{
	struct frame f = {.type = type};

	STR_COPY(f.extra.release, release);
	STR_COPY(f.extra.raft_id, raft_ids[node]);
	return old_peers_accept(node, &f, now_ms);
}

static void hear_old(int node)
{
	assert_false(accept_frame(node, FRAME_HEARTBEAT, ""));
}

static void hear_current(int node)
{
	assert_true(accept_frame(node, FRAME_HEARTBEAT, DOWNGRADE_RELEASE));
	fake.last[node] = (struct last_heartbeat){.is_heard = true, .at_ms = now_ms};
}

static void expect_lease_frames(int node, bool is_accepted)
{
	assert_int_equal(accept_frame(node, FRAME_REPLY, ""), is_accepted);
	assert_int_equal(accept_frame(node, FRAME_ORDER, ""), is_accepted);
	assert_int_equal(accept_frame(node, FRAME_RELEASE, ""), is_accepted);
}

static bool holds_back(int schema)
{
	json_auto_t *records = json_pack("{s:i}", "schema", schema);

	return migration_update(records);
}

static int setup(void **)
{
	fake = (struct fake_node){.node = {.config = &config, .self = N1, .member.raft_id = "11"}, .own.store.is_voting = true};
	fake.node.member.profile = profile_find("relaxed");
	memset(peers, 0, sizeof peers);
	memset(&transfer, 0, sizeof transfer);
	memset(&migration, 0, sizeof migration);
	query[0] = '\0';
	now_ms = clock_now_ms();
	return 0;
}

static void grants_and_orders_count_only_after_a_current_heartbeat_on_that_link(void **)
{
	expect_lease_frames(N2, false);
	hear_current(N2);
	expect_lease_frames(N2, true);

	old_peers_link_up(N2); /* it was downgraded */
	expect_lease_frames(N2, false);
	hear_old(N2);
	expect_lease_frames(N2, false);
	assert_true(old_peers_is_ignored(N2));
	assert_int_equal(old_peers_running(now_ms), node_bit(N2));

	old_peers_link_up(N2); /* and upgraded again; its member list comes before its heartbeat */
	assert_false(old_peers_is_ignored(N2));
	hear_current(N2);
	expect_lease_frames(N2, true);
	assert_int_equal(old_peers_running(now_ms), 0);
}

static void an_old_majority_gets_the_leadership(void **)
{
	fake.node.is_leader = true;
	hear_old(N3);
	majority_steer("11", now_ms);
	assert_false(majority_is_old(now_ms));
	assert_string_equal(query, "");

	hear_old(N2);
	majority_steer("11", now_ms);
	assert_true(majority_is_old(now_ms));
	assert_string_equal(query, "CALL mha_transfer('22')");
	assert_false(majority_is_old(now_ms + RUNNING_MS + 1)); /* they were stopped */
}

static void an_old_leader_loses_it_only_to_a_current_majority(void **)
{
	hear_old(N3);
	majority_steer("33", now_ms);
	assert_string_equal(query, "");

	hear_current(N2);
	majority_steer("22", now_ms);
	assert_string_equal(query, "");
	majority_steer("33", now_ms);
	assert_string_equal(query, "CALL mha_transfer('11')");
}

static void an_old_schema_is_migrated_once_a_majority_can_open_the_new_one(void **)
{
	hear_old(N3);
	assert_true(holds_back(BASE_SCHEMA - 1));
	assert_string_equal(query, "");

	hear_current(N2);
	assert_true(holds_back(BASE_SCHEMA - 1));
	assert_string_equal(query, "CALL mha_migrate()");
	assert_true(migration_is_running());
}

static void the_schema_of_a_feature_is_not_reached_automatically(void **)
{
	hear_current(N2);
	hear_current(N3);
	assert_true(BASE_SCHEMA < LONG_TERM_SCHEMA);
	assert_false(holds_back(BASE_SCHEMA));
	assert_false(holds_back(LONG_TERM_SCHEMA));
	assert_string_equal(query, "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup(grants_and_orders_count_only_after_a_current_heartbeat_on_that_link, setup),
	        cmocka_unit_test_setup(an_old_majority_gets_the_leadership, setup),
	        cmocka_unit_test_setup(an_old_leader_loses_it_only_to_a_current_majority, setup),
	        cmocka_unit_test_setup(an_old_schema_is_migrated_once_a_majority_can_open_the_new_one, setup),
	        cmocka_unit_test_setup(the_schema_of_a_feature_is_not_reached_automatically, setup),
	};

	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
