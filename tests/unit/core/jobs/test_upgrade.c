/* When the controller migrates the store's schema: not while a member may still run a build that would have to stop then. */
#include "core/base/clock.h"
#include "core/host/nodes.h"
#include "core/jobs/upgrade.c" /* the test resets its state */
#include "core/leader/leadership.h"
#include "core/node/heartbeats.h"
#include "core/node/node.h"
#include "core/records/records.h"
#include "core/records/txn.h"
#include "tests/unit/core/node/node_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { N1, N2, N3, NODES };

static struct config_node nodes[NODES] = {{.name = "n1"}, {.name = "n2"}, {.name = "n3"}};
static struct config config = {.nodes = nodes, .nodes_count = NODES};
static node_set members;
static int migrations;

void records_query(const char *sql, int limit_ms, store_cb cb, void *arg)
{
	(void)limit_ms;
	(void)cb;
	assert_string_equal(sql, "CALL mha_migrate()");
	free(arg);
	migrations++;
}

int64_t records_number(const PGresult *res, int row, int column)
{
	(void)res;
	(void)row;
	(void)column;
	return 0;
}

bool nodes_is_member(const char *name)
{
	return (members & node_bit(name[1] - '1')) != 0;
}

void txn_note(const char *severity, const char *group, const char *text, int limit_ms)
{
	(void)severity;
	(void)group;
	(void)text;
	(void)limit_ms;
}

void leader_reload(const char *why)
{
	(void)why;
}

void node_stop(int code)
{
	(void)code;
}

static void hear(int node, uint64_t schema, int64_t age_ms)
{
	struct last_heartbeat *l = &fake.last[node];

	l->is_heard = true;
	l->at_ms = clock_now_ms() - age_ms;
	l->extra.schema = schema;
	str_copy(l->extra.cluster_uuid, sizeof l->extra.cluster_uuid, "uuid");
}

/* n1 leads with a build that knows version 9, over a store of version 8; n2 and n3 have been upgraded too. */
static int setup(void **state)
{
	(void)state;
	fake = (struct fake_node){.node = {.config = &config, .self = N1, .leadership = LEADERSHIP_ACTIVE},
	                          .own = {.schema = 9, .schema_store = 8}};
	memset(&upgrade, 0, sizeof upgrade);
	fake.node.member.profile = profile_find("relaxed");
	members = node_bit(N1) | node_bit(N2) | node_bit(N3);
	migrations = 0;
	hear(N2, 9, 0);
	hear(N3, 9, 0);
	return 0;
}

static void the_schema_moves_when_every_member_says_that_it_knows_it(void **state)
{
	(void)state;
	upgrade_tick();
	assert_int_equal(migrations, 1);
	upgrade_tick();
	assert_int_equal(migrations, 1);
}

static void an_older_build_keeps_it(void **state)
{
	(void)state;
	hear(N3, 8, 0);
	upgrade_tick();
	assert_int_equal(migrations, 0);
}

/* Their control processes hang or the links are cut, and Raft goes on: a majority would have to stop. */
static void so_does_a_silent_member(void **state)
{
	(void)state;
	hear(N2, 8, 60000);
	hear(N3, 8, 60000);
	upgrade_tick();
	assert_int_equal(migrations, 0);
}

/* It may run another build when it is back. */
static void so_does_one_that_was_new_enough_when_it_was_heard_last(void **state)
{
	(void)state;
	hear(N2, 9, 60000);
	upgrade_tick();
	assert_int_equal(migrations, 0);
}

static void so_does_one_that_this_controller_never_heard(void **state)
{
	(void)state;
	memset(&fake.last[N3], 0, sizeof fake.last[N3]);
	upgrade_tick();
	assert_int_equal(migrations, 0);
}

static void who_was_removed_or_only_invited_is_not_waited_for(void **state)
{
	(void)state;
	members = node_bit(N1) | node_bit(N2);
	memset(&fake.last[N3], 0, sizeof fake.last[N3]);
	upgrade_tick();
	assert_int_equal(migrations, 1);
}

static void a_version_that_prevents_a_downgrade_is_not_reached_automatically(void **state)
{
	(void)state;
	fake.own.schema = DOWNGRADE_SCHEMA + 1;
	fake.own.schema_store = DOWNGRADE_SCHEMA;
	hear(N2, DOWNGRADE_SCHEMA + 1, 0);
	hear(N3, DOWNGRADE_SCHEMA + 1, 0);
	upgrade_tick();
	assert_int_equal(migrations, 0);

	fake.own.schema_store = DOWNGRADE_SCHEMA - 1;
	hear(N3, DOWNGRADE_SCHEMA, 0);
	upgrade_tick();
	assert_int_equal(migrations, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup(the_schema_moves_when_every_member_says_that_it_knows_it, setup),
	        cmocka_unit_test_setup(an_older_build_keeps_it, setup),
	        cmocka_unit_test_setup(so_does_a_silent_member, setup),
	        cmocka_unit_test_setup(so_does_one_that_was_new_enough_when_it_was_heard_last, setup),
	        cmocka_unit_test_setup(so_does_one_that_this_controller_never_heard, setup),
	        cmocka_unit_test_setup(who_was_removed_or_only_invited_is_not_waited_for, setup),
	        cmocka_unit_test_setup(a_version_that_prevents_a_downgrade_is_not_reached_automatically, setup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
