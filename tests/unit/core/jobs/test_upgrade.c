/* When a feature may record its schema version: not while a member may run a build that would have to stop then. */
#include "core/jobs/upgrade.h"

#include "core/base/clock.h"
#include "core/base/downgrade.h"
#include "core/host/nodes.h"
#include "core/records/records.h"
#include "tests/unit/core/node/node_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { N1, N2, N3, NODES };

#define NEXT (DOWNGRADE_SCHEMA + 1)

static struct config_node nodes[NODES] = {{.name = "n1"}, {.name = "n2"}, {.name = "n3"}};
static struct config config = {.nodes = nodes, .nodes_count = NODES};
static node_set members;

void records_query(const char *sql, int, store_cb, void *)
{
	fail_msg("unexpected query: %s", sql);
}

void records_look(const char *sql, int, store_cb, void *)
{
	fail_msg("unexpected query: %s", sql);
}

bool records_can_look(void)
{
	return false;
}

int64_t records_number(const PGresult *, int, int)
{
	return 0;
}

bool nodes_is_member(const char *name)
{
	return (members & node_bit(name[1] - '1')) != 0;
}

void node_stop(int code)
{
	fail_msg("unexpected stop with code %d", code);
}

static void hear(int node, uint64_t schema, int64_t age_ms)
{
	fake.last[node] = (struct last_heartbeat){.is_heard = true, .at_ms = clock_now_ms() - age_ms, .extra.schema = schema};
}

static bool can_record(int64_t version)
{
	struct err e = ERR_INIT;
	struct buf sql = {0};
	bool is_accepted = upgrade_put_version(&sql, version, "feature", &e) == ERR_OK;

	assert_int_equal(sql.len > 0, is_accepted);
	buf_done(&sql);
	return is_accepted;
}

/* n1 leads, and all three nodes know the next version. */
static int setup(void **)
{
	fake = (struct fake_node){.node = {.config = &config, .self = N1, .leadership = LEADERSHIP_ACTIVE},
	                          .own = {.schema = NEXT, .schema_store = BASE_SCHEMA}};
	fake.node.member.profile = profile_find("relaxed");
	members = node_bit(N1) | node_bit(N2) | node_bit(N3);
	hear(N2, NEXT, 0);
	hear(N3, NEXT, 0);
	return 0;
}

static void a_version_is_recorded_when_every_member_knows_it(void **)
{
	assert_true(can_record(NEXT));
}

static void the_previous_release_prevents_it(void **)
{
	hear(N3, DOWNGRADE_SCHEMA, 0);
	assert_false(can_record(NEXT));
}

/* It may run another build when it is back. */
static void an_unreachable_member_prevents_it(void **)
{
	hear(N2, NEXT, 60000);
	assert_false(can_record(NEXT));
	memset(&fake.last[N2], 0, sizeof fake.last[N2]);
	assert_false(can_record(NEXT));
}

static void a_removed_or_invited_node_does_not(void **)
{
	members = node_bit(N1) | node_bit(N2);
	memset(&fake.last[N3], 0, sizeof fake.last[N3]);
	assert_true(can_record(NEXT));
}

static void a_version_of_the_previous_release_waits_for_no_node(void **)
{
	memset(&fake.last[N3], 0, sizeof fake.last[N3]);
	assert_true(can_record(LONG_TERM_SCHEMA));
}

static void a_later_version_does_not_stand_for_an_earlier_one(void **)
{
	fake.own.schema_store = NEXT;
	assert_true(can_record(LONG_TERM_SCHEMA));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup(a_version_is_recorded_when_every_member_knows_it, setup),
	        cmocka_unit_test_setup(a_later_version_does_not_stand_for_an_earlier_one, setup),
	        cmocka_unit_test_setup(the_previous_release_prevents_it, setup),
	        cmocka_unit_test_setup(an_unreachable_member_prevents_it, setup),
	        cmocka_unit_test_setup(a_removed_or_invited_node_does_not, setup),
	        cmocka_unit_test_setup(a_version_of_the_previous_release_waits_for_no_node, setup),
	};

	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
