/* Replicas that lack something for a promotion: a watchdog, a file or a permanent slot. */
#include "core/control/fitness.h"
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static void ask_switchover(struct bench *b, int target)
{
	struct event e = {.type = EVENT_COMMAND};

	bench_run(b, 200);
	e.u.command.request_id = 77;
	e.u.command.kind = COMMAND_SWITCHOVER;
	e.u.command.target = target;
	strcpy(e.u.command.group, "main");
	bench_feed(b, &e);
	b->reports[N1].step = bench_record(b)->step;
	b->reports[N1].is_checkpointed = true;
	bench_run(b, 200);
}

static void expect_refusal(const struct bench *b, const char *text)
{
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_int_equal(b->reply_code, ERR_REFUSED);
	assert_non_null(strstr(b->reply, text));
}

static void lack_slot(struct bench *b, int node)
{
	b->reports[N1].slots_held = b->reports[node].slots_unready = 2;
	strcpy(b->reports[node].slot_text, "slot cdc is not ready");
}

static void a_switchover_is_refused_before_writes_stop(void **state)
{
	struct bench *b = *state;

	b->lacks_watchdog[N2] = true;
	ask_switchover(b, N2);
	expect_refusal(b, "its watchdog is required");
	strcpy(b->reports[N3].missing_file, "cannot read db.key");
	ask_switchover(b, N3);
	expect_refusal(b, "cannot read db.key");
	b->lacks_watchdog[N2] = false;
	lack_slot(b, N2);
	b->reports[N2].is_restart_pending = true;
	ask_switchover(b, N2);
	expect_refusal(b, "slot cdc");
}

static void a_switchover_waits_for_a_slot_that_may_become_ready(void **state)
{
	struct bench *b = *state;

	lack_slot(b, N2);
	ask_switchover(b, N2);
	bench_run(b, 11000);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	bench_run(b, 1000);
	expect_refusal(b, "slot cdc");
	ask_switchover(b, N2);
	b->reports[N2].slots_unready = 0;
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
}

static void a_slot_that_the_primary_has_lost_makes_no_replica_unfit(void **state)
{
	struct bench *b = *state;

	lack_slot(b, N2);
	b->reports[N1].slots_held = 1;
	bench_run(b, 200);
	assert_int_equal(fitness_of(b->ctl, fitness_group(b->ctl, 0), N2), 0);
}

/* Otherwise it could be ahead in a failover, and would have to be chosen. */
static void commits_wait_for_the_complete_replica(void **state)
{
	struct bench *b = *state;

	lack_slot(b, N2);
	bench_run(b, 5000);
	assert_int_equal(b->orders[N1].sync_members, node_bit(N3));
	lack_slot(b, N3);
	b->lacks_watchdog[N2] = true;
	bench_run(b, 5000);
	assert_true((b->orders[N1].sync_members & node_bit(N3)) != 0);
}

static void crash_server(struct bench *b)
{
	bench_beat(b, N2);
	bench_beat(b, N3);
	b->reports[N1].process = DBD_PROC_STOPPED;
	b->reports[N1].is_leased = false;
	bench_beat(b, N1);
}

static void a_missing_file_or_slot_prevents_no_failover(void **state)
{
	struct bench *b = *state;

	lack_slot(b, N2);
	strcpy(b->reports[N3].missing_file, "cannot read db.key");
	crash_server(b);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void a_primary_is_restarted_if_no_replica_has_its_watchdog(void **state)
{
	struct bench *b = *state;

	b->lacks_watchdog[N2] = b->lacks_watchdog[N3] = true;
	crash_server(b);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(a_switchover_is_refused_before_writes_stop),
	        CTL_TEST(a_switchover_waits_for_a_slot_that_may_become_ready),
	        CTL_TEST(a_slot_that_the_primary_has_lost_makes_no_replica_unfit),
	        CTL_TEST(commits_wait_for_the_complete_replica),
	        CTL_TEST(a_missing_file_or_slot_prevents_no_failover),
	        CTL_TEST(a_primary_is_restarted_if_no_replica_has_its_watchdog),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
