/* What operators say of nodes and instances, and what the controller makes of it. */
#include "core/control/fitness.h"
#include "core/control/state.h"
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static void a_node_in_maintenance_is_neither_candidate_nor_waited_for(void **state)
{
	struct bench *b = *state;

	bench_begin_again(b, node_bit(N3), NULL);
	b->reports[N1].sync_members = 2;
	bench_run(b, 5000);
	assert_int_equal(b->orders[N1].sync_members, 2);
	assert_int_equal(bench_record(b)->sync_set, 2);
	bench_lose_primary(b);
	bench_run(b, 1500);
	bench_detach(b, N2, 1500);
	bench_run(b, 200); /* n3 has not detached */
	assert_int_equal(bench_record(b)->primary, N2);
}

static void a_primary_in_maintenance_is_handed_over(void **state)
{
	struct bench *b = *state;

	bench_begin_again(b, node_bit(N1), NULL);
	bench_run(b, 2000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	bench_run(b, 2000);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	assert_int_equal(bench_record(b)->target, N2);
	assert_non_null(strstr(bench_record(b)->reason, "before the switchover"));
}

static void a_primary_whose_node_is_told_to_stop_is_handed_over_at_once(void **state)
{
	struct bench *b = *state;

	bench_run(b, 500);
	b->is_leaving[N1] = b->is_leaving[N2] = b->is_leaving[N3] = true;
	bench_run(b, 1000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	b->is_leaving[N2] = false;
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	assert_int_equal(bench_record(b)->target, N2);
}

/* Writes were stopped in vain: whatever was in the way may still be there. */
static void a_hand_over_that_failed_waits_before_it_is_tried_again(void **state)
{
	struct bench *b = *state;
	struct instance_report was = b->reports[N1];

	bench_begin_again(b, node_bit(N1), NULL);
	bench_run(b, 4000);
	b->reports[N1].step = bench_record(b)->step;
	b->reports[N1].is_checkpointed = true;
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
	b->reports[N1].process = DBD_PROC_STOPPING;
	bench_run(b, FAST_STOP_MS + 4000);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
	bench_run(b, 1200);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
	b->reports[N1] = was;
	b->reports[N1].step = bench_record(b)->step;
	bench_run(b, 50000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(bench_record(b)->reason, "will be retried later"));
	bench_run(b, 12000);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
}

static void a_primary_in_maintenance_goes_on_when_nobody_can_take_over(void **state)
{
	struct bench *b = *state;

	bench_begin_again(b, node_bit(N1) | node_bit(N2), NULL);
	b->reports[N3].process = DBD_PROC_STOPPED;
	bench_run(b, 20000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(bench_record(b)->reason, "n1 is in maintenance but remains the primary"));
	assert_non_null(strstr(bench_record(b)->reason, "n2 is in maintenance; n3 has no running server"));
}

/* n3 is in the committed set and has more than n2, so what it has may have been acknowledged. */
static void nobody_is_promoted_over_a_more_advanced_one_that_may_not(void **state)
{
	struct bench *b = *state;

	bench_begin_again(b, node_bit(N3), NULL);
	bench_lose_primary(b);
	bench_run(b, 1500);
	bench_detach(b, N2, 1500);
	bench_detach(b, N3, 1501);
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->epoch, 1);
	assert_non_null(strstr(bench_record(b)->reason, "n3 may have commits that n2 lacks"));
}

static void lose_primary_with_n3_preferred(struct bench *b)
{
	struct group_record r = *bench_record(b);

	r.tags.priority[N3] = 5;
	bench_begin_again(b, 0, &r);
	bench_lose_primary(b);
	bench_run(b, 1500);
}

static void priority_decides_among_equally_advanced_ones_only(void **state)
{
	struct bench *b = *state;

	lose_primary_with_n3_preferred(b);
	bench_detach(b, N2, 1500);
	bench_detach(b, N3, 1500);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N3);
}

/* n3 would have to replay for minutes first. */
static void a_long_backlog_counts_more_than_priority(void **state)
{
	struct bench *b = *state;

	lose_primary_with_n3_preferred(b);
	b->reports[N3].backlog = 1000000;
	bench_detach(b, N2, 1500);
	bench_detach(b, N3, 1500);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N2);
}

static void a_lower_priority_with_more_wins(void **state)
{
	struct bench *b = *state;

	lose_primary_with_n3_preferred(b);
	bench_detach(b, N2, 1501);
	bench_detach(b, N3, 1500);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N2);
}

static void a_rejection_names_its_tag(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);
	struct event e = {.type = EVENT_COMMAND};

	r.tags.nofailover = node_bit(N2);
	r.tags.nosync = node_bit(N3);
	bench_begin_again(b, 0, &r);
	bench_run(b, 1000);
	b->reports[N1].sync_members = 0;
	b->reports[N1].sync_count = 0;
	bench_run(b, 3000);
	assert_int_equal(bench_record(b)->sync_set, 0); /* nobody may be waited for */
	e.u.command.request_id = 83;
	e.u.command.kind = COMMAND_SWITCHOVER;
	e.u.command.target = N2;
	snprintf(e.u.command.group, NAME_SIZE, "main");
	bench_feed(b, &e);
	assert_string_equal(b->reply, "cannot switch over: n2 is tagged nofailover");
	e.u.command.request_id = 84;
	e.u.command.kind = COMMAND_FAILOVER;
	e.u.command.target = NODE_NONE;
	bench_feed(b, &e);
	assert_string_equal(b->reply, "no failover candidate: n2 is tagged nofailover; n3 is tagged nosync and may lack "
	                              "acknowledged commits; use `group failover --force` to accept possible data loss");
}

/* The server on n1 ends, its node goes on. */
static void end_server(struct bench *b, bool is_ended)
{
	b->reports[N1].process = is_ended ? DBD_PROC_STOPPED : DBD_PROC_RUNNING;
	b->reports[N1].is_leased = !is_ended;
	b->reports[N1].step = bench_record(b)->step;
	bench_run(b, 400);
}

static void restarts_in_place_have_a_limit(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);
	int i;

	r.is_restart_first = true;
	r.restarts = (struct limit){.count = 2, .window_ms = 60000};
	bench_begin_again(b, 0, &r);
	bench_run(b, 1000);
	for (i = 0; i < 2; i++) {
		end_server(b, true);
		assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
		end_server(b, false);
		assert_int_equal(bench_record(b)->state, STATE_STEADY);
	}
	end_server(b, true);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
	assert_int_equal(bench_record(b)->op, OP_FAILOVER);
}

static void a_limit_of_restarts_counts_a_window_only(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.is_restart_first = true;
	r.restarts = (struct limit){.count = 1, .window_ms = 10000};
	bench_begin_again(b, 0, &r);
	bench_run(b, 1000);
	end_server(b, true);
	end_server(b, false);
	bench_run(b, 11000);
	end_server(b, true);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
}

static void too_many_failovers_are_blocked_until_a_time_that_is_said(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);
	char text[160];

	r.failovers = (struct limit){.count = 1, .window_ms = 60000};
	limit_note(&r.failovers, b->now_ms - 30000);
	bench_begin_again(b, 0, &r);
	bench_run(b, 1000);
	assert_true(ctl_is_blocked(b->ctl, 0, text, sizeof text));
	assert_string_equal(text, "automatic failover is blocked until 1970-01-01 00:02:12 UTC because the failover limit (1 "
	                          "within 1 min) was reached");
	bench_lose_primary(b);
	bench_run(b, 10000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(bench_record(b)->reason, text));
	bench_run(b, 25000);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

/* The count of restarts holds no failover back, and an operator is held back by nothing. */
static void an_operator_is_not_blocked(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);
	struct event e = {.type = EVENT_COMMAND};

	r.failovers = (struct limit){.count = 1, .window_ms = 60000};
	limit_note(&r.failovers, b->now_ms);
	bench_begin_again(b, 0, &r);
	bench_run(b, 1000);
	e.u.command.request_id = 85;
	e.u.command.kind = COMMAND_FAILOVER;
	e.u.command.target = NODE_NONE;
	snprintf(e.u.command.group, NAME_SIZE, "main");
	bench_feed(b, &e);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void times_are_written_as_people_do(void **state)
{
	char text[32];

	(void)state;
	assert_string_equal(limit_time_text(0, text, sizeof text), "1970-01-01 00:00:00 UTC");
	assert_string_equal(limit_time_text(951782399000, text, sizeof text), "2000-02-28 23:59:59 UTC");
	assert_string_equal(limit_time_text(951868799000, text, sizeof text), "2000-02-29 23:59:59 UTC");
	assert_string_equal(limit_time_text(1798761599000, text, sizeof text), "2026-12-31 23:59:59 UTC");
	assert_string_equal(limit_time_text(1798761600000, text, sizeof text), "2027-01-01 00:00:00 UTC");
}

static void a_time_in_the_future_limits_nothing(void **state)
{
	struct limit l = {.count = 1, .window_ms = 1000};

	(void)state;
	limit_note(&l, 5000);
	assert_int_equal(limit_until(&l, 4000), 0); /* a clock was set back */
	assert_int_equal(limit_until(&l, 5500), 6000);
	assert_int_equal(limit_until(&l, 6000), 0);
	limit_note(&l, 3000);
	assert_int_equal(limit_until(&l, 3500), 4000);
	for (int i = 0; i < LIMIT_TIMES; i++)
		limit_note(&l, 90000 + i);
	limit_note(&l, 7000);
	assert_int_equal(limit_until(&l, 7500), 8000);
}

static void a_planned_switchover_begins_at_its_time(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.planned_ms = b->now_ms + 10000;
	r.planned_target = N3;
	bench_begin_again(b, 0, &r);
	bench_run(b, 9000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	bench_run(b, 1500);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	assert_int_equal(bench_record(b)->target, N3);
	assert_int_equal(bench_record(b)->planned_ms, 0);
}

static void a_planned_switchover_that_cannot_be_is_given_up(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.planned_ms = b->now_ms + 1000;
	r.planned_target = N3;
	r.tags.nofailover = node_bit(N3);
	bench_begin_again(b, 0, &r);
	bench_run(b, 59000);
	assert_int_equal(bench_record(b)->planned_ms, r.planned_ms);
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->planned_ms, 0);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
}

static void force_joins_a_failover_that_waits(void **state)
{
	struct bench *b = *state;
	struct event e = {.type = EVENT_COMMAND};

	bench_lose_primary(b);
	bench_run(b, 1500);
	b->is_cut[N3] = true; /* it may have everything, and does not come back */
	bench_run(b, 2000);
	bench_detach(b, N2, 1500);
	bench_run(b, 2000);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
	e.u.command.request_id = 81;
	e.u.command.kind = COMMAND_FAILOVER;
	e.u.command.target = NODE_NONE;
	snprintf(e.u.command.group, NAME_SIZE, "main");
	bench_feed(b, &e);
	assert_int_equal(b->reply_code, ERR_REFUSED);
	e.u.command.request_id = 82;
	e.u.command.is_forced = true;
	bench_feed(b, &e);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N2);
}

/* Both standbys have each commit: one of them is enough to go on with. */
static void a_quorum_of_two_does_without_one_standby(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.sync_count = r.sync_need = 2;
	bench_begin_again(b, 0, &r);
	b->reports[N1].sync_count = 2;
	bench_run(b, 3000);
	assert_int_equal(bench_record(b)->sync_need, 2);
	bench_lose_primary(b);
	b->is_cut[N3] = true;
	bench_run(b, 1500);
	bench_detach(b, N2, 1500);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N2);
}

/* Every standby's host is gone. */
static void lose_standbys(struct bench *b, enum standby_loss policy)
{
	struct group_record r = *bench_record(b);

	r.standby_loss = policy;
	bench_begin_again(b, 0, &r);
	bench_run(b, 1000);
	b->is_cut[N2] = b->is_cut[N3] = true;
	b->reports[N1].standby_count = 0;
	bench_run(b, 5000);
}

static void without_a_standby_commits_go_on_if_the_policy_says_so(void **state)
{
	struct bench *b = *state;

	lose_standbys(b, STANDBY_LOSS_DEGRADE);
	assert_int_equal(bench_record(b)->sync_set, 0);
	assert_int_equal(b->orders[N1].sync_members, 0);
	b->reports[N1].sync_members = 0;
	b->reports[N1].sync_count = 0;
	bench_run(b, 1000);
	assert_non_null(strstr(bench_record(b)->reason, "degraded to asynchronous"));
}

static void without_a_standby_commits_wait_if_the_policy_says_so(void **state)
{
	struct bench *b = *state;

	lose_standbys(b, STANDBY_LOSS_BLOCK);
	assert_int_equal(bench_record(b)->sync_set, 6);
	assert_int_equal(b->orders[N1].sync_members, 6);
	assert_int_equal(b->orders[N1].sync_count, 1);
	assert_non_null(strstr(bench_record(b)->reason, "commits are blocked until a synchronous replica returns"));
	b->is_cut[N2] = false;
	b->reports[N1].standby_count = 1;
	bench_run(b, 1000);
	assert_string_equal(bench_record(b)->reason, "");
	assert_int_equal(b->orders[N1].sync_members, 2);
}

static void by_default_commits_wait_once_two_replicas_have_been_synchronous(void **state)
{
	struct bench *b = *state;

	lose_standbys(b, STANDBY_LOSS_AUTO);
	assert_int_equal(bench_record(b)->been_sync, 7);
	assert_int_equal(b->orders[N1].sync_members, 6);
	assert_non_null(strstr(bench_record(b)->reason, "commits are blocked until a synchronous replica returns"));
}

/* n3 has not been in the set for a while when n2 is lost too. */
static node_set awaited_after_the_second_loss(struct bench *b, struct group_record r)
{
	r.sync_set = b->reports[N1].sync_members = node_bit(N2);
	b->reports[N1].standby_count = 1;
	b->is_cut[N3] = true;
	bench_begin_again(b, 0, &r);
	lose_standbys(b, STANDBY_LOSS_AUTO);
	return b->orders[N1].sync_members;
}

static void a_replica_counts_until_it_is_removed_or_tagged(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b), changed;

	r.been_sync = 7;
	assert_int_equal(awaited_after_the_second_loss(b, r), node_bit(N2));
	changed = r;
	changed.tags.nosync = node_bit(N3);
	assert_int_equal(awaited_after_the_second_loss(b, changed), 0);
	changed = r;
	changed.tags.nofailover = node_bit(N3);
	assert_int_equal(awaited_after_the_second_loss(b, changed), 0);
	changed = r;
	strcpy(changed.tags.delay[N3], "1h");
	assert_int_equal(awaited_after_the_second_loss(b, changed), 0);
	changed = r;
	changed.leaving = node_bit(N3);
	assert_int_equal(awaited_after_the_second_loss(b, changed), 0);
	changed = r;
	changed.instances = node_bit(N1) | node_bit(N2);
	assert_int_equal(awaited_after_the_second_loss(b, changed), 0);
}

static void a_replica_that_has_never_been_synchronous_does_not_count(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.been_sync = 0;
	assert_int_equal(awaited_after_the_second_loss(b, r), 0);
}

/* Whoever was waited for has every commit that a client was told of. */
static void the_standby_that_commits_wait_for_takes_over_when_it_is_back(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.sync_set = b->reports[N1].sync_members = 2;
	b->reports[N1].standby_count = 1;
	bench_begin_again(b, 0, &r);
	lose_standbys(b, STANDBY_LOSS_BLOCK);
	assert_int_equal(bench_record(b)->sync_set, 2);
	bench_lose_primary(b);
	b->is_cut[N3] = false;
	bench_run(b, 3000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY); /* n3 may lack something */
	b->is_cut[N2] = false;
	bench_run(b, 1000);
	bench_detach(b, N2, 1500);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N2);
}

/* Two nodes: the old primary is the only standby that can come. */
static void a_new_primary_without_a_standby_waits_for_the_first_that_comes(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);
	struct instance_report *p = &b->reports[N2];

	r.instances = 3;
	r.sync_set = b->reports[N1].sync_members = 2;
	r.standby_loss = STANDBY_LOSS_BLOCK;
	bench_begin_again(b, 0, &r);
	bench_run(b, 1000);
	bench_lose_primary(b);
	bench_run(b, 1500);
	bench_detach(b, N2, 1500);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N2);
	assert_int_equal(b->orders[N2].sync_members, node_bit(N1));
	p->role = DBD_ROLE_PRIMARY;
	p->promoted_epoch = p->lease_epoch = bench_record(b)->epoch;
	p->is_leased = true;
	p->is_detached = false;
	p->upstream = NODE_NONE;
	p->sync_members = node_bit(N1);
	p->sync_count = 1;
	bench_run(b, 1000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(bench_record(b)->reason, "commits are blocked until a synchronous replica returns"));
	bench_begin_again(b, 0, NULL); /* another controller says the same */
	bench_run(b, 2000);
	assert_int_equal(b->orders[N2].sync_members, node_bit(N1));
}

static bool stutters_after_a_pause(struct bench *b)
{
	b->is_cut[N1] = true;
	bench_run(b, 8000);
	b->is_cut[N1] = b->reports[N1].is_leased = false;
	b->reports[N1].tenure = 1;
	bench_run(b, 200);
	b->reports[N1].tenure = 0;
	bench_run(b, 400);
	b->reports[N1].is_leased = true;
	bench_run(b, 2000);
	return fitness_group(b->ctl, 0)->inst[N1].unserved.is_stuttering;
}

static void a_pause_and_the_wait_for_the_lease_are_one_episode(void **state)
{
	struct bench *b = *state;
	struct group_record patient = *bench_record(b);

	patient.failover_delay_ms = 600000;
	bench_begin_again(b, 0, &patient);
	bench_run(b, 10000);
	assert_false(stutters_after_a_pause(b));
	assert_true(stutters_after_a_pause(b));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(a_node_in_maintenance_is_neither_candidate_nor_waited_for),
	        CTL_TEST(a_primary_in_maintenance_is_handed_over),
	        CTL_TEST(a_primary_whose_node_is_told_to_stop_is_handed_over_at_once),
	        CTL_TEST(a_hand_over_that_failed_waits_before_it_is_tried_again),
	        CTL_TEST(a_primary_in_maintenance_goes_on_when_nobody_can_take_over),
	        CTL_TEST(nobody_is_promoted_over_a_more_advanced_one_that_may_not),
	        CTL_TEST(priority_decides_among_equally_advanced_ones_only),
	        CTL_TEST(a_long_backlog_counts_more_than_priority),
	        CTL_TEST(a_lower_priority_with_more_wins),
	        CTL_TEST(a_rejection_names_its_tag),
	        CTL_TEST(restarts_in_place_have_a_limit),
	        CTL_TEST(a_limit_of_restarts_counts_a_window_only),
	        CTL_TEST(too_many_failovers_are_blocked_until_a_time_that_is_said),
	        CTL_TEST(an_operator_is_not_blocked),
	        cmocka_unit_test(times_are_written_as_people_do),
	        cmocka_unit_test(a_time_in_the_future_limits_nothing),
	        CTL_TEST(a_planned_switchover_begins_at_its_time),
	        CTL_TEST(a_planned_switchover_that_cannot_be_is_given_up),
	        CTL_TEST(force_joins_a_failover_that_waits),
	        CTL_TEST(a_quorum_of_two_does_without_one_standby),
	        CTL_TEST(without_a_standby_commits_go_on_if_the_policy_says_so),
	        CTL_TEST(without_a_standby_commits_wait_if_the_policy_says_so),
	        CTL_TEST(by_default_commits_wait_once_two_replicas_have_been_synchronous),
	        CTL_TEST(a_replica_counts_until_it_is_removed_or_tagged),
	        CTL_TEST(a_replica_that_has_never_been_synchronous_does_not_count),
	        CTL_TEST(the_standby_that_commits_wait_for_takes_over_when_it_is_back),
	        CTL_TEST(a_new_primary_without_a_standby_waits_for_the_first_that_comes),
	        CTL_TEST(a_pause_and_the_wait_for_the_lease_are_one_episode),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
