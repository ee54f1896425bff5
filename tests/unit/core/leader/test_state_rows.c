/* The stored formats are those of the releases. */
#include "core/leader/state_rows.h"

#include "core/base/object.h"
#include "core/base/try.h"
#include "core/records/policy_rows.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static struct config_node nodes[] = {{.name = "n1"}, {.name = "n2"}};
static const struct config config = {.nodes = nodes, .nodes_count = 2};
static struct group_record r;
static struct err e;

static int load(const char *key, const char *value)
{
	AUTO(state_rows_done)
	struct state_rows rows = {json_pack("{s:s,s:i,s:i}", "state", "stopped", "epoch", 4, "step", 9),
	                          json_pack("{s:s,s+:s}", "group:main:prepare", "12 34", "group:main:", key, value)};

	r = (struct group_record){.name = "main"};
	return state_rows_parse(&config, &rows, &r, &e);
}

static void round_trip(const char *key, const char *value)
{
	assert_int_equal(load(key, value), ERR_OK);

	AUTO(state_rows_done) struct state_rows rows = state_rows_format(&config, &r);

	assert_string_equal(object_text(rows.policy, policy_name("main", nullptr, key)), value);
}

/* expected: the rows of the table policy that the commit writes, as JSON. */
static void assert_writes(const struct commit *k, const char *expected)
{
	AUTO(state_rows_done) struct state_rows rows = state_rows_of_commit(&config, &r, k);
	AUTO(free_local) char *text = json_dumps(rows.policy, JSON_COMPACT | JSON_SORT_KEYS);

	assert_string_equal(text, expected);
	assert_true((rows.group == nullptr) == k->is_reader);
}

static void rows_are_written_as_they_are_read(void **)
{
	round_trip("timeline", "4294967295");
	assert_true(r.timeline == UINT32_MAX);
	assert_int_equal(load("promotion", "18446744073709551615 1798311585000 1"), ERR_OK); /* as 0.3.0 writes it */
	assert_true(r.boot == UINT64_MAX && r.skipped_ms == 1798311585000 && r.is_skipping && r.ordered_boot == 0);
	round_trip("promotion", "18446744073709551615 1798311585000 1 7");
	assert_true(r.ordered_boot == 7);
	round_trip("vip_moves", "1798311585000 2");
	assert_true(r.vip_moved_ms == 1798311585000 && r.vip_moves == 2);
	round_trip("backoff", "1798311585000 6 2 1798311500000 3 n2");
	assert_true(r.backoff.seen_ms == 1798311585000 && r.backoff.level == 6 && r.backoff.left == node_bit(1));
	round_trip("last_resort", "5 3");
	assert_true(r.unfit_epoch == 5 && r.keep_epoch == 3);
	round_trip("lossless", "2 5");
	assert_true(r.lossless.from == 2 && r.lossless.to == 5);
	round_trip("unlogged", "5 n2");
	round_trip("fork", "3 5000000000");
	assert_true(r.fork.timeline == 3 && r.fork.position == 5000000000);
	round_trip("handover", "4 9 3 700 1 n2");
	assert_true(r.handover.start.timeline == 3 && r.handover.start.position == 700 && r.handover.origin == 2);
	round_trip("reader", "7 ");
	round_trip("reader", "7 n1");
	assert_true(r.reader.lease == 7 && r.reader.node == 1);
	round_trip("prepare", "12 34");
	assert_true(r.prepare_id == 12 && r.prepare_ms == 34);
	round_trip("switchover_at", "56 n2");
	assert_true(r.planned_ms == 56 && r.planned_target == 1);
	round_trip("goal", "4 2 1 77 n2");
	assert_true(r.goal.kind == GOAL_RESTORE && r.halted_from == STATE_STEADY && r.goal.copy == 77 && r.goal.node == 1);
	round_trip("history", "6 4");
	round_trip("boots", "7,8,");
	round_trip("earlier_histories", "2,");
	round_trip("message", "370/1f primary:0:2");
	round_trip("marks", "n1 2 300 0 0 7;n2 1 200 1 99 0;");
	assert_true(r.marks[0].high.position == 300 && r.marks[1].is_rolled_back && r.marks[1].rolled_back_ms == 99);
}

static void rows_of_other_releases_and_removed_nodes_are_accepted(void **)
{
	assert_int_equal(load("reader", "1"), ERR_OK);
	assert_int_equal(load("fork", "3 500 later"), ERR_OK);
	assert_int_equal(load("switchover_at", "56"), ERR_OK);
	assert_int_equal(r.planned_target, NODE_NONE);
	assert_int_equal(load("marks", "gone 1 2 0 0;n2 1 200 0 0;"), ERR_OK);
	assert_true(r.marks[0].high.position == 0 && r.marks[1].high.position == 200);
	assert_int_equal(load("handover", "4 8 3 700 1 n2"), ERR_OK);
	assert_true(r.handover.origin == 0 && r.step == 9);
	assert_int_equal(load("copy", "77 1 3 1 500 n1"), ERR_OK);
	assert_true(r.goal.copy == 0 && r.replaced.epoch == 0);
}

static void columns_are_written_as_they_are_read(void **)
{
	AUTO(state_rows_done)
	struct state_rows stored = {.group =
	                                    json_pack("{s:s,s:i,s:i,s:s,s:s,s:s,s:i,s:i,s:s,s:s}", "state", "steady", "epoch",
	                                              4, "step", 9, "primary_node", "n2", "target_node", "", "sync_set",
	                                              "n1,n2/2", "paused", 1, "rule", 370, "reason", "why", "system_id", "71")};

	assert_int_equal(state_rows_parse(&config, &stored, &r, &e), ERR_OK);
	assert_true(r.primary == 1 && r.target == NODE_NONE && r.sync_set == 3 && r.sync_need == 2);

	AUTO(state_rows_done) struct state_rows rows = state_rows_format(&config, &r);

	assert_true(json_equal(rows.group, stored.group));
	json_object_set_new(stored.group, "sync_set", json_string("n1,gone"));
	assert_int_equal(state_rows_parse(&config, &stored, &r, &e), ERR_INVAL);
	assert_true(r.sync_set == 0 && r.sync_need == 0 && r.epoch == 4);
}

static void a_commit_writes_the_changed_rows_and_the_marks(void **)
{
	assert_int_equal(load("switchover_at", "56 n2"), ERR_OK);

	struct commit k = {.record = r, .old_epoch = r.epoch};

	k.record.step++;
	assert_writes(&k, "{\"group:main:marks\":null}");
	k.record.planned_ms = 0;
	k.record.been_sync = node_bit(1);
	k.record.timeline = 3;
	assert_writes(&k, "{\"group:main:marks\":null,\"group:main:switchover_at\":null,\"group:main:timeline\":\"3\","
	                  "\"instance:main:n2:been_sync\":\"yes\"}");

	k = (struct commit){.record = r, .old_epoch = r.epoch, .is_reader = true};
	k.record.reader = (struct reader){node_bit(0), 7};
	assert_writes(&k, "{\"group:main:reader\":\"7 n1\"}");
}

static void a_malformed_row_is_refused_by_name(void **)
{
	static const char *const bad[][2] = {
	        {"timeline", "x"},      {"timeline", "4294967296"}, {"fork", "3"},    {"fork", "3 -1"},
	        {"promotion", "1 2 3"}, {"handover", "4 9 3 7o0"},  {"reader", "n1"}, {"marks", "n1 2 300;"},
	};

	for (size_t i = 0; i < countof(bad); i++) {
		assert_int_equal(load(bad[i][0], bad[i][1]), ERR_INVAL);
		assert_non_null(strstr(e.text, bad[i][0]));
		assert_true(r.fork.timeline == 0 && r.boot == 0 && r.handover.start.timeline == 0 &&
		            r.marks[0].high.position == 0);
		assert_int_equal(r.prepare_id, 12);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(rows_are_written_as_they_are_read),
	        cmocka_unit_test(rows_of_other_releases_and_removed_nodes_are_accepted),
	        cmocka_unit_test(columns_are_written_as_they_are_read),
	        cmocka_unit_test(a_commit_writes_the_changed_rows_and_the_marks),
	        cmocka_unit_test(a_malformed_row_is_refused_by_name),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
