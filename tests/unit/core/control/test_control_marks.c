/* Rolled-back disks, faults that drivers report, and timeline numbers, on the controller's bench. */
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void store_marks(struct bench *b, uint64_t position)
{
	for (int node = 0; node < NODES; node++) {
		b->boots[node] = 100 + (uint64_t)node;
		b->reports[node].position = position;
		b->reports[node].durable_timeline = 1;
		b->reports[node].durable_position = position;
	}
	bench_run(b, 400);
}

static void boot_stopped(struct bench *b, int node, uint64_t position)
{
	struct instance_report *r = &b->reports[node];

	b->boots[node] += 10;
	r->process = DBD_PROC_STOPPED;
	r->role = DBD_ROLE_UNKNOWN;
	r->is_receiving = r->is_leased = false;
	r->position = position;
	r->durable_timeline = 1;
	r->durable_position = position;
	r->is_log_end = true;
}

static void start_detached(struct bench *b, int node)
{
	struct instance_report *r = &b->reports[node];

	r->process = DBD_PROC_RUNNING;
	r->role = DBD_ROLE_REPLICA;
	r->is_accepting = true;
	r->is_log_end = false;
	bench_detach(b, node, r->position);
}

/* Every host boots. The replicas start and detach as they are told. */
static void boot_all(struct bench *b, uint64_t n1, uint64_t n2, uint64_t n3)
{
	const uint64_t positions[NODES] = {n1, n2, n3};

	for (int node = NODES - 1; node >= 0; node--) {
		boot_stopped(b, node, positions[node]);
		bench_beat(b, node);
	}
	for (int round = 0; round < 3; round++) {
		bench_run(b, 200);
		for (int node = N2; node <= N3; node++)
			if (b->orders[node].role == ORDER_DETACH && b->orders[node].is_bring_up)
				start_detached(b, node);
	}
	bench_run(b, 200);
}

static void force(struct bench *b)
{
	struct event e = {.type = EVENT_COMMAND};

	e.u.command.request_id = 1;
	e.u.command.kind = COMMAND_FAILOVER;
	e.u.command.target = NODE_NONE;
	e.u.command.is_forced = true;
	memcpy(e.u.command.group, "main", sizeof "main");
	bench_feed(b, &e);
	bench_detach(b, N2, b->reports[N2].position);
	bench_detach(b, N3, b->reports[N3].position);
	bench_run(b, 400);
}

static void marks_are_handed_out_only_when_they_have_moved(void **state)
{
	struct bench *b = *state;

	store_marks(b, 2000);
	assert_int_equal(ctl_take_marks(b->ctl, 0)[N2].high.position, 2000);
	bench_run(b, 1000);
	assert_null(ctl_take_marks(b->ctl, 0));
	ctl_marks_failed(b->ctl);
	assert_non_null(ctl_take_marks(b->ctl, 0));
}

static void report_that_answers_a_later_controller_moves_no_mark(void **state)
{
	struct bench *b = *state;

	store_marks(b, 2000);
	assert_non_null(ctl_take_marks(b->ctl, 0));
	b->is_deaf[N2] = true;
	b->reports[N2].generation++;
	b->reports[N2].position = 3000;
	b->reports[N2].durable_timeline = 2;
	b->reports[N2].durable_position = 3000;
	bench_run(b, 400);
	assert_null(ctl_take_marks(b->ctl, 0));
	assert_false(ctl_is_rolled_back(b->ctl, 0, N1));
}

static void rolled_back_primary_is_replaced_without_skipping_a_timeline(void **state)
{
	struct bench *b = *state;

	store_marks(b, 2000);
	boot_all(b, 1500, 2000, 2000);
	assert_int_equal(bench_record(b)->primary, N2);
	assert_true(ctl_is_rolled_back(b->ctl, 0, N1));
	assert_int_equal(b->orders[N2].timeline, 2);
	assert_false(bench_record(b)->is_skipping);
}

static void rebooted_primary_waits_for_its_replicas_and_yields_to_one_that_is_ahead(void **state)
{
	struct bench *b = *state;

	store_marks(b, 2000);
	for (int node = NODES - 1; node >= 0; node--) {
		boot_stopped(b, node, 2000);
		b->reports[node].is_log_end = node == N1;
		bench_beat(b, node);
	}
	bench_run(b, 400);
	assert_true(b->orders[N1].is_held);
	boot_all(b, 2000, 2000, 2100);
	assert_int_equal(bench_record(b)->primary, N3);
}

static void rebooted_primary_waits_five_seconds_for_a_silent_replica(void **state)
{
	struct bench *b = *state;

	store_marks(b, 2000);
	for (int node = NODES - 1; node >= 0; node--) {
		boot_stopped(b, node, 2000);
		bench_beat(b, node);
	}
	b->is_cut[N3] = true;
	bench_run(b, 400);
	start_detached(b, N2);
	bench_run(b, 3600);
	assert_true(b->orders[N1].is_held);
	bench_run(b, 2000);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
	assert_false(b->orders[N1].is_held);
}

static void intact_primary_is_restarted_in_place_and_a_rolled_back_replica_is_reported(void **state)
{
	struct bench *b = *state;

	store_marks(b, 2000);
	boot_all(b, 2000, 1500, 2000);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
	assert_false(b->orders[N1].is_held);
	assert_true(ctl_is_rolled_back(b->ctl, 0, N2));
	assert_false(ctl_was_rolled_back(b->ctl, 0, N1) || ctl_was_rolled_back(b->ctl, 0, N3));
}

/* Under a new leader, n2 has the timeline of the primary's restart, while the primary's last report is from before it. */
static void overtake_primary(struct bench *b, bool has_rebooted)
{
	store_marks(b, 2000);
	boot_all(b, 2000, 2000, 2000);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
	bench_begin_again(b, 0, NULL);
	if (has_rebooted)
		boot_stopped(b, N1, 2000);
	b->reports[N2].timeline = bench_record(b)->timeline;
	b->reports[N2].position = 2100;
	b->reports[N2].durable_timeline = bench_record(b)->timeline;
	b->reports[N2].durable_position = 2100;
	bench_run(b, 400);
}

static void delayed_report_is_no_rollback_for_the_next_leader(void **state)
{
	struct bench *b = *state;

	overtake_primary(b, false);
	assert_false(ctl_was_rolled_back(b->ctl, 0, N1));
	assert_int_equal(b->orders[N1].floor.position, 2100);
}

static void same_report_after_a_reboot_is_a_rollback(void **state)
{
	struct bench *b = *state;

	overtake_primary(b, true);
	assert_true(ctl_was_rolled_back(b->ctl, 0, N1));
}

static void report_heard_before_the_marks_were_read_is_no_rollback(void **state)
{
	struct bench *b = *state;
	struct group_record record = *bench_record(b);
	struct heartbeat heard = {.node = N2, .incarnation = 1, .report_count = 1, .reports = &b->reports[N2]};

	record.marks[N2].high = (struct log_position){1, 2000};
	bench_begin_again(b, 0, &record);
	boot_stopped(b, N2, 1500);
	b->reports[N2].generation = 0;
	b->is_deaf[N2] = true;
	ctl_heard(b->ctl, &heard, b->now_ms - 100);
	bench_beat(b, N1);
	assert_false(ctl_was_rolled_back(b->ctl, 0, N2));
	bench_beat(b, N2);
	assert_true(ctl_was_rolled_back(b->ctl, 0, N2));
}

static void rolled_back_replica_does_not_count_as_an_answer(void **state)
{
	struct bench *b = *state;

	store_marks(b, 2000);
	bench_lose_primary(b);
	boot_all(b, 2000, 1500, 2000);
	bench_run(b, 1000);
	bench_detach(b, N2, 1500);
	bench_detach(b, N3, 2000);
	bench_run(b, 20000);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
	assert_non_null(strstr(bench_record(b)->reason, "waiting for n2,"));
}

static void all_disks_rolled_back_wait_for_force_which_keeps_the_most_data(void **state)
{
	struct bench *b = *state;

	store_marks(b, 2000);
	boot_all(b, 1700, 1500, 1600);
	bench_run(b, 30000);
	assert_int_equal(bench_record(b)->epoch, 1);
	assert_non_null(strstr(bench_record(b)->reason, "group failover --force"));
	assert_int_equal(b->orders[N1].floor.position, 2000);
	force(b);
	assert_int_equal(bench_record(b)->epoch, 2);
	assert_int_equal(bench_record(b)->primary, N1);
	assert_true(b->orders[N1].floor.position <= 1700);
}

static void force_is_not_suggested_while_a_replica_is_starting(void **state)
{
	struct bench *b = *state;

	store_marks(b, 2000);
	for (int node = NODES - 1; node >= 0; node--) {
		boot_stopped(b, node, node == N1 ? 1500 : 2000);
		bench_beat(b, node);
	}
	bench_run(b, 3000);
	assert_non_null(strstr(bench_record(b)->reason, "waiting for the replicas to start"));
	start_detached(b, N2);
	bench_run(b, 400);
	start_detached(b, N2); /* the failover has begun */
	bench_run(b, 2000);
	assert_non_null(strstr(bench_record(b)->reason, "waiting for the replicas to start"));
	b->reports[N3].process = DBD_PROC_STARTING;
	bench_run(b, 60000);
	assert_non_null(strstr(bench_record(b)->reason, "waiting for the replicas to start"));
	b->reports[N3].process = DBD_PROC_STOPPED;
	bench_run(b, 400);
	assert_non_null(strstr(bench_record(b)->reason, "only n3 received"));
	start_detached(b, N3);
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->primary, N2);
}

static void rewound_replica_is_not_taken_for_a_rolled_back_one(void **state)
{
	struct bench *b = *state;

	store_marks(b, 2000);
	boot_stopped(b, N2, 1500);
	b->reports[N2].is_rejoining = true;
	bench_run(b, 1000);
	assert_false(ctl_was_rolled_back(b->ctl, 0, N2));
}

static void primary_without_durable_commits_degrades_the_group(void **state)
{
	struct bench *b = *state;

	b->reports[N1].fault = DBD_FAULT_NOT_DURABLE;
	memcpy(b->reports[N1].fault_text, "fsync is off", sizeof "fsync is off");
	bench_run(b, 3000);
	assert_int_equal(bench_record(b)->sync_set, 0);
	assert_string_equal(bench_record(b)->reason, "degraded to asynchronous: fsync is off");
	assert_int_equal(b->orders[N1].sync_members, 6);
	b->reports[N1].fault = DBD_FAULT_NONE;
	bench_run(b, 3000);
	assert_int_equal(bench_record(b)->sync_set, 6);
}

static void primary_with_an_erased_history_stays_the_primary_in_a_new_epoch(void **state)
{
	struct bench *b = *state;

	store_marks(b, 2000);
	b->reports[N1].fault = DBD_FAULT_RESET;
	b->reports[N1].position = b->reports[N1].durable_position = 0;
	bench_run(b, 200);
	bench_detach(b, N2, 2000);
	bench_detach(b, N3, 2000);
	bench_run(b, 1000);
	assert_int_equal(bench_record(b)->epoch, 1);
	boot_stopped(b, N1, 0);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->epoch, 2);
	assert_int_equal(bench_record(b)->primary, N1);
	assert_int_equal(bench_record(b)->sync_set, 0);
	assert_int_equal(b->orders[N1].floor.position, 0);
	assert_false(ctl_was_rolled_back(b->ctl, 0, N1));
}

static void incomplete_copy_is_not_promoted_even_by_force(void **state)
{
	struct bench *b = *state;

	b->reports[N2].fault = DBD_FAULT_INCOMPLETE;
	b->reports[N2].position = 5000;
	bench_run(b, 200);
	force(b);
	bench_detach(b, N2, 5000);
	bench_detach(b, N3, 1000);
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->primary, N3);
}

static void timeline_is_skipped_after_a_promotion_that_may_have_gone_unseen(void **state)
{
	struct bench *b = *state;

	store_marks(b, 1000);
	bench_lose_primary(b);
	for (int round = 0; round < 2; round++) {
		bench_run(b, 1000);
		bench_detach(b, N2, 1000);
		bench_detach(b, N3, 1000);
		bench_run(b, 200);
		assert_int_equal(bench_record(b)->primary, N2 + round);
		assert_int_equal(bench_record(b)->timeline, 2 + round);
		assert_int_equal(bench_record(b)->is_skipping, round);
		b->is_cut[N2] = true;
	}
	b->reports[N3].role = DBD_ROLE_PRIMARY;
	b->reports[N3].timeline = 3;
	b->reports[N3].promoted_epoch = b->reports[N3].lease_epoch = 3;
	b->reports[N3].is_leased = true;
	bench_run(b, 200);
	assert_true(ctl_has_skipped_timeline(b->ctl, 0));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(marks_are_handed_out_only_when_they_have_moved),
	        CTL_TEST(report_that_answers_a_later_controller_moves_no_mark),
	        CTL_TEST(rolled_back_primary_is_replaced_without_skipping_a_timeline),
	        CTL_TEST(rebooted_primary_waits_for_its_replicas_and_yields_to_one_that_is_ahead),
	        CTL_TEST(rebooted_primary_waits_five_seconds_for_a_silent_replica),
	        CTL_TEST(intact_primary_is_restarted_in_place_and_a_rolled_back_replica_is_reported),
	        CTL_TEST(delayed_report_is_no_rollback_for_the_next_leader),
	        CTL_TEST(same_report_after_a_reboot_is_a_rollback),
	        CTL_TEST(report_heard_before_the_marks_were_read_is_no_rollback),
	        CTL_TEST(rolled_back_replica_does_not_count_as_an_answer),
	        CTL_TEST(all_disks_rolled_back_wait_for_force_which_keeps_the_most_data),
	        CTL_TEST(force_is_not_suggested_while_a_replica_is_starting),
	        CTL_TEST(rewound_replica_is_not_taken_for_a_rolled_back_one),
	        CTL_TEST(primary_without_durable_commits_degrades_the_group),
	        CTL_TEST(primary_with_an_erased_history_stays_the_primary_in_a_new_epoch),
	        CTL_TEST(incomplete_copy_is_not_promoted_even_by_force),
	        CTL_TEST(timeline_is_skipped_after_a_promotion_that_may_have_gone_unseen),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
