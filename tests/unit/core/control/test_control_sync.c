/* Whom commits wait for: the synchronous set, and what the server is told of it. */
#include "core/control/health/health.h"
#include "core/control/model/sync_plan.h"
#include "core/control/health/health.h"
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

/* The server waits for n2 alone, as told; but until its node has taken an order that left after the last change, an older one
 * may undo that. */
static void sync_set_shrinks_only_when_no_older_order_can_come(void **state)
{
	struct bench *b = *state;

	b->reports[N1].standby_count = 1;
	bench_run(b, 2000);
	assert_int_equal(b->orders[N1].sync_members, 2);
	assert_int_equal(bench_record(b)->sync_set, 6);
	b->is_deaf[N1] = true;
	b->reports[N1].answers = 0;
	b->reports[N1].sync_members = 2;
	bench_run(b, 20000);
	assert_int_equal(bench_record(b)->sync_set, 6);
	b->is_deaf[N1] = false;
	bench_run(b, 3000);
	assert_int_equal(bench_record(b)->sync_set, 2);
}

static void sync_set_does_not_shrink_on_a_report_from_before_a_restart_of_the_agent(void **state)
{
	struct bench *b = *state;

	b->number[N1] += 1000;
	b->profile = "relaxed";
	bench_begin_again(b, 0, NULL);
	b->reports[N1].standby_count = 1;
	bench_run(b, 10000);
	assert_int_equal(b->orders[N1].sync_members, 2);
	b->reports[N1].sync_members = 2;
	bench_beat(b, N1);
	bench_restart_agent(b, N1);
	bench_run(b, 2600);
	assert_int_equal(bench_record(b)->sync_set, 6);
	b->is_unknown[N1] = false;
	bench_run(b, 3000);
	assert_int_equal(bench_record(b)->sync_set, 2);
}

/* The server goes on calling a standby whose host is gone a streaming one, until its own timeout ends. */
static void a_lost_standby_is_not_waited_for_until_the_server_notices(void **state)
{
	struct bench *b = *state;

	b->is_cut[N3] = true;
	bench_run(b, 3000);
	assert_int_equal(b->orders[N1].sync_members, 6); /* it has everything: nobody waits for it */
	b->reports[N1].position = 1500;
	b->reports[N1].standbys[0].flushed = 1500;
	bench_run(b, 1000);
	assert_int_equal(b->orders[N1].sync_members, 2);
}

static void a_standby_whose_agent_is_silent_is_waited_for_while_it_receives(void **state)
{
	struct bench *b = *state;
	int i;

	b->is_cut[N3] = true;
	for (i = 0; i < 20; i++) {
		b->reports[N1].position += 100;
		b->reports[N1].standbys[0].flushed = b->reports[N1].standbys[1].flushed = b->reports[N1].position - 50;
		bench_run(b, 200);
		assert_int_equal(b->orders[N1].sync_members, 6);
	}
}

static void a_replica_that_stops_confirming_leaves_until_it_confirms_again(void **state)
{
	struct bench *b = *state;

	b->reports[N1].position = b->reports[N1].standbys[0].flushed = 1500;
	bench_run(b, 3000);
	assert_int_equal(b->orders[N1].sync_members, 6);
	bench_run(b, 2000);
	assert_int_equal(b->orders[N1].sync_members, 2);
	b->reports[N1].standbys[1].flushed = 1400;
	bench_run(b, 1000);
	assert_int_equal(b->orders[N1].sync_members, 6);
}

static void write_with_lag(struct bench *b, int rounds, uint64_t lag)
{
	for (int i = 0; i < rounds; i++) {
		b->reports[N1].position += 10;
		b->reports[N2].position = b->reports[N1].standbys[0].flushed = b->reports[N1].position;
		b->reports[N1].standbys[1].flushed = b->reports[N1].position - lag;
		bench_run(b, 200);
	}
}

static void request_switchover(struct bench *b, int target)
{
	struct event e = {.type = EVENT_COMMAND,
	                  .u.command = {.request_id = 1, .kind = COMMAND_SWITCHOVER, .target = target, .group = "main"}};

	bench_feed(b, &e);
	b->reports[N1].step = bench_record(b)->step;
	b->reports[N1].is_checkpointed = true;
}

static void writes_never_stop_for_a_target_that_does_not_keep_up(void **state)
{
	struct bench *b = *state;

	write_with_lag(b, 80, 300);
	request_switchover(b, N3);
	write_with_lag(b, 290, 300);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	write_with_lag(b, 20, 300);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_int_equal(bench_record(b)->primary, N1);
}

static void writes_never_stop_for_a_target_that_has_just_hung(void **state)
{
	struct bench *b = *state;

	b->reports[N2].probe_age_ms = 800;
	bench_run(b, 200);
	request_switchover(b, N2);
	bench_run(b, 1000);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	b->reports[N2].probe_age_ms = STUCK_PROBE_MS + 1;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
}

static void writes_go_on_until_the_next_primarys_replica_has_caught_up(void **state)
{
	struct bench *b = *state;

	write_with_lag(b, 20, 150);
	request_switchover(b, N2);
	write_with_lag(b, 20, 150);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	write_with_lag(b, 5, 5);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
}

static void replicas_are_not_blamed_for_the_disk_of_the_primary(void **state)
{
	struct bench *b = *state;

	b->reports[N1].position = 1500;
	b->reports[N1].disk_age_ms = DISK_STALL_MS + 1;
	bench_run(b, 10000);
	assert_int_equal(bench_record(b)->sync_set, 6);
}

static void a_large_transaction_may_take_long_to_arrive(void **state)
{
	struct bench *b = *state;
	struct group_record rec = *bench_record(b);

	snprintf(rec.engine, sizeof rec.engine, "mariadb");
	bench_begin_again(b, 0, &rec);
	b->reports[N1].position++;
	b->reports[N2].received_age_ms = 100;
	b->reports[N3].received_age_ms = 5000;
	bench_run(b, 10000);
	assert_int_equal(b->orders[N1].sync_members, 2);
}

static void a_replica_whose_backlog_keeps_it_from_acknowledging_stays_out(void **state)
{
	struct bench *b = *state;

	b->reports[N3].is_async = true;
	b->reports[N3].apply_delay_s = 5;
	bench_run(b, 5000);
	b->reports[N1].sync_members = 2;
	bench_run(b, 2000);
	assert_int_equal(b->orders[N1].sync_members, 2);
	b->reports[N3].apply_delay_s = 0;
	bench_run(b, 2000);
	assert_int_equal(b->orders[N1].sync_members, 6);
}

static bool is_shown_synchronous(struct bench *b, int node)
{
	bench_beat(b, N1);
	bench_beat(b, node);
	assert_true((bench_record(b)->sync_set & node_bit(node)) != 0);
	return health_is_synchronous(b->ctl, 0, node);
}

static void a_member_is_shown_as_synchronous_only_while_it_can_acknowledge(void **state)
{
	struct bench *b = *state;

	assert_true(is_shown_synchronous(b, N3));
	b->reports[N3].is_receiving = false;
	assert_false(is_shown_synchronous(b, N3));
	b->reports[N3].is_receiving = b->reports[N3].is_async = true;
	assert_false(is_shown_synchronous(b, N3));
	b->reports[N3].is_async = false;
	b->reports[N1].sync_members = node_bit(N2);
	assert_false(is_shown_synchronous(b, N3));
	assert_true(is_shown_synchronous(b, N2));
}

static void without_a_primary_the_committed_members_are_shown_as_synchronous(void **state)
{
	struct bench *b = *state;

	bench_lose_primary(b);
	b->reports[N2].is_receiving = b->reports[N3].is_receiving = false;
	bench_run(b, 2000);
	assert_true(health_is_synchronous(b->ctl, 0, N2));
}

static void growing_commits_before_it_tells(void **state)
{
	struct sync_input in = {.committed = {2, 1}, .told = {2, 1}, .desired = {6, 1}, .is_settled = true, .caught_up = 1};
	struct sync_step s = sync_plan(&in);

	(void)state;
	assert_true(s.is_commit);
	assert_int_equal(s.set.of, 6);
	assert_int_equal(s.tell.of, 2);
}

static void shrinking_tells_before_it_commits(void **state)
{
	struct sync_input in = {.committed = {6, 1}, .told = {6, 1}, .desired = {2, 1}, .is_settled = true, .caught_up = 1};
	struct sync_step s = sync_plan(&in);

	(void)state;
	assert_false(s.is_commit);
	assert_int_equal(s.tell.of, 2);
	in.told = (struct quorum){2, 1};
	in.is_settled = false;
	assert_false(sync_plan(&in).is_commit);
	in.is_settled = true;
	s = sync_plan(&in);
	assert_true(s.is_commit);
	assert_int_equal(s.set.of, 2);
}

static void degrading_commits_before_the_server_stops_waiting(void **state)
{
	struct sync_input in = {.committed = {2, 1}, .told = {2, 1}, .desired = {0, 0}};
	struct sync_step s = sync_plan(&in);

	(void)state;
	assert_true(s.is_commit);
	assert_int_equal(s.set.of, 0);
	assert_int_equal(s.tell.of, 2);
	in.committed = (struct quorum){0, 0};
	assert_int_equal(sync_plan(&in).tell.of, 0);
}

/* Somebody has changed the setting by hand: what is acknowledged from now on may be on the primary only. */
static void a_server_that_waits_for_nobody_leaves_nobody_safe(void **state)
{
	struct sync_input in = {.committed = {6, 1}, .told = {0, 0}, .desired = {6, 1}, .is_settled = true, .caught_up = 2};
	struct sync_step s = sync_plan(&in);

	(void)state;
	assert_true(s.is_commit);
	assert_int_equal(s.set.of, 0);
	assert_int_equal(s.tell.of, 6);
}

static void a_new_standby_counts_only_when_it_has_everything(void **state)
{
	struct sync_input in = {.committed = {0, 0}, .told = {2, 1}, .desired = {2, 1}, .is_settled = true, .caught_up = 0};

	(void)state;
	assert_false(sync_plan(&in).is_commit);
	in.caught_up = 1;
	assert_true(sync_plan(&in).is_commit);
}

static void a_stronger_claim_waits_for_its_proof(void **state)
{
	struct sync_input in = {.committed = {6, 1}, .told = {6, 1}, .desired = {6, 2}, .is_settled = true, .caught_up = 2};

	(void)state;
	assert_false(sync_plan(&in).is_commit);
	assert_int_equal(sync_plan(&in).tell.need, 2);
	in.told.need = 2;
	in.caught_up = 1;
	assert_false(sync_plan(&in).is_commit);
	in.caught_up = 2;
	assert_true(sync_plan(&in).is_commit);
	assert_int_equal(sync_plan(&in).set.need, 2);
}

static void a_weaker_claim_is_committed_before_the_server_waits_for_fewer(void **state)
{
	struct sync_input in = {.committed = {6, 2}, .told = {6, 2}, .desired = {2, 1}, .is_settled = true, .caught_up = 1};
	struct sync_step s = sync_plan(&in);

	(void)state;
	assert_true(s.is_commit);
	assert_int_equal(s.set.of, 6);
	assert_int_equal(s.set.need, 1);
	assert_int_equal(s.tell.need, 2);
	in.committed.need = 1;
	s = sync_plan(&in);
	assert_false(s.is_commit);
	assert_int_equal(s.tell.of, 2);
}

static void a_stalled_replica_gets_no_second_grace_period_by_disconnecting(void **state)
{
	struct bench *b = *state;
	struct health_input in = {.members = 7, .voters = 7};
	struct health health;

	b->reports[N1].position = 2000;
	bench_run(b, 4200);
	b->reports[N1].standby_count = 0;
	bench_run(b, 200);
	in.now_ms = b->now_ms;
	health_judge(b->ctl, &in, &health);
	assert_true(health_level_of(&health, (struct health_subject){HEALTH_OF_GROUP, 0, 0}) != HEALTH_OK);
	health_done(&health);
}

static void cut_off(struct bench *b, int node, int64_t ms)
{
	b->is_cut[node] = true;
	bench_run(b, ms);
	b->is_cut[node] = false;
}

static bool is_stutter_reported(const struct bench *b)
{
	struct health_input in = {.members = 7, .voters = 7, .now_ms = b->now_ms};
	struct health h;
	bool is_reported = false;

	health_judge(b->ctl, &in, &h);
	for (size_t i = 0; i < h.count; i++)
		is_reported |= h.findings[i].reason == HEALTH_STUTTERING;
	health_done(&h);
	return is_reported;
}

static void a_power_off_after_one_dropout_is_not_reported_as_a_stutter(void **state)
{
	struct bench *b = *state;

	cut_off(b, N3, 2000);
	bench_run(b, 2000);
	cut_off(b, N3, 10000);
	assert_false(is_stutter_reported(b));
	bench_run(b, 2000);
	cut_off(b, N3, 2000);
	assert_true(is_stutter_reported(b));
}

/* After a boot, mhad sends heartbeats before mha-dbd has a report. */
static void a_reboot_leaves_no_unserved_time(void **state)
{
	struct bench *b = *state;

	cut_off(b, N3, 15000);
	bench_restart_agent(b, N3);
	bench_run(b, 400);
	b->is_unknown[N3] = false;
	bench_run(b, 2000);
	cut_off(b, N3, 2000);
	bench_run(b, 400);
	assert_false(is_stutter_reported(b));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(a_stalled_replica_gets_no_second_grace_period_by_disconnecting),
	        CTL_TEST(a_power_off_after_one_dropout_is_not_reported_as_a_stutter),
	        CTL_TEST(a_reboot_leaves_no_unserved_time),
	        CTL_TEST(sync_set_shrinks_only_when_no_older_order_can_come),
	        CTL_TEST(sync_set_does_not_shrink_on_a_report_from_before_a_restart_of_the_agent),
	        CTL_TEST(a_replica_that_stops_confirming_leaves_until_it_confirms_again),
	        CTL_TEST(writes_never_stop_for_a_target_that_does_not_keep_up),
	        CTL_TEST(writes_never_stop_for_a_target_that_has_just_hung),
	        CTL_TEST(writes_go_on_until_the_next_primarys_replica_has_caught_up),
	        CTL_TEST(replicas_are_not_blamed_for_the_disk_of_the_primary),
	        CTL_TEST(a_large_transaction_may_take_long_to_arrive),
	        CTL_TEST(a_replica_whose_backlog_keeps_it_from_acknowledging_stays_out),
	        CTL_TEST(a_lost_standby_is_not_waited_for_until_the_server_notices),
	        CTL_TEST(a_standby_whose_agent_is_silent_is_waited_for_while_it_receives),
	        CTL_TEST(a_member_is_shown_as_synchronous_only_while_it_can_acknowledge),
	        CTL_TEST(without_a_primary_the_committed_members_are_shown_as_synchronous),
	        cmocka_unit_test(growing_commits_before_it_tells),
	        cmocka_unit_test(shrinking_tells_before_it_commits),
	        cmocka_unit_test(degrading_commits_before_the_server_stops_waiting),
	        cmocka_unit_test(a_stronger_claim_waits_for_its_proof),
	        cmocka_unit_test(a_weaker_claim_is_committed_before_the_server_waits_for_fewer),
	        cmocka_unit_test(a_server_that_waits_for_nobody_leaves_nobody_safe),
	        cmocka_unit_test(a_new_standby_counts_only_when_it_has_everything),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
