/* Who receives from whom, who applies later, how far behind a new primary may be, and durability that changes. */
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define MB (UINT64_C(1) << 20)

static void ask_failover(struct bench *b, int target, bool is_forced)
{
	struct event e = {.type = EVENT_COMMAND};

	e.u.command.request_id = ++b->last_op + 1000;
	e.u.command.kind = COMMAND_FAILOVER;
	e.u.command.target = target;
	e.u.command.is_forced = is_forced;
	snprintf(e.u.command.group, NAME_SIZE, "main");
	b->reply[0] = '\0';
	bench_feed(b, &e);
}

static void follow_n2(struct bench *b)
{
	struct group_record r = *bench_record(b);

	r.tags.follow[N3] = node_bit(N2);
	bench_begin_again(b, 0, &r);
}

/* Commits would hang if it left while they can wait for it alone. */
static void a_standby_is_let_go_before_it_follows_another_replica(void **state)
{
	struct bench *b = *state;

	follow_n2(b);
	bench_run(b, 4000);
	assert_int_equal(b->orders[N1].sync_members, 6); /* n2 has only just been heard */
	bench_run(b, 4000);
	assert_int_equal(b->orders[N1].sync_members, 2);
	assert_int_equal(b->orders[N3].follow, 0);
	b->reports[N1].sync_members = 2;
	bench_run(b, 3000);
	assert_int_equal(bench_record(b)->sync_set, 2);
	assert_int_equal(b->orders[N3].follow, node_bit(N2));
	assert_int_equal(b->orders[N2].follow, 0);
}

static void cascade(struct bench *b)
{
	follow_n2(b);
	b->reports[N1].sync_members = 2;
	b->reports[N1].standby_count = 1;
	b->reports[N3].upstream = N2;
	bench_run(b, 4000);
	assert_int_equal(bench_record(b)->sync_set, 2);
	assert_int_equal(b->orders[N3].follow, node_bit(N2));
}

static void a_replica_comes_back_to_the_primary_while_its_upstream_receives_nothing(void **state)
{
	struct bench *b = *state;

	cascade(b);
	b->reports[N2].is_receiving = false;
	bench_run(b, 1500);
	assert_int_equal(b->orders[N3].follow, 0);
	assert_int_equal(b->orders[N3].primary, N1);
	b->reports[N3].upstream = N1;
	b->reports[N2].is_receiving = true;
	bench_run(b, 3000);
	assert_int_equal(b->orders[N3].follow, 0);
	bench_run(b, 4000);
	assert_int_equal(b->orders[N3].follow, node_bit(N2));
}

static void a_replica_that_hears_nothing_of_another_one_gets_it_from_the_primary(void **state)
{
	struct bench *b = *state;

	cascade(b);
	b->reports[N3].is_receiving = false;
	bench_run(b, 4000);
	assert_int_equal(b->orders[N3].follow, node_bit(N2));
	bench_run(b, 3000);
	assert_int_equal(b->orders[N3].follow, 0);
}

static void who_follows_a_replica_may_be_asked_to_take_over(void **state)
{
	struct bench *b = *state;
	struct event e = {.type = EVENT_COMMAND};

	cascade(b);
	e.u.command.request_id = 7;
	e.u.command.kind = COMMAND_SWITCHOVER;
	e.u.command.target = N3;
	snprintf(e.u.command.group, NAME_SIZE, "main");
	bench_feed(b, &e);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	assert_int_equal(bench_record(b)->target, N3);
}

static void a_delayed_replica_never_takes_over_and_nobody_waits_for_it(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	snprintf(r.tags.delay[N2], sizeof r.tags.delay[N2], "1h");
	bench_begin_again(b, 0, &r);
	b->reports[N1].sync_members = 4;
	bench_run(b, 4000);
	assert_int_equal(b->orders[N1].sync_members, 4);
	assert_int_equal(bench_record(b)->sync_set, 4);
	ask_failover(b, N2, true);
	assert_string_equal(b->reply, "cannot fail over: n2 is a delayed replica");
	bench_lose_primary(b);
	bench_run(b, 1500);
	bench_detach(b, N3, 1500);
	bench_run(b, 200); /* n2 has more to apply than to receive: nobody waits for it */
	assert_int_equal(bench_record(b)->primary, N3);
}

/* Asynchronous; the primary has written so much, the replicas have 1000 bytes. */
static void begin_async(struct bench *b, uint64_t written, uint64_t max_lag)
{
	struct group_record r = *bench_record(b);

	r.is_sync = false;
	r.sync_set = 0;
	r.sync_need = 0;
	r.max_lag = max_lag;
	bench_begin_again(b, 0, &r);
	b->reports[N1].sync_members = 0;
	b->reports[N1].sync_count = 0;
	b->reports[N1].position = written;
	bench_run(b, 2000);
	bench_lose_primary(b);
}

static void a_replica_too_far_behind_takes_over_by_force_only(void **state)
{
	struct bench *b = *state;

	begin_async(b, 40 * MB + 1000, 16 * MB);
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(bench_record(b)->reason, "n2 is 40 MB behind, max_lag is 16 MB; n3"));
	assert_non_null(strstr(bench_record(b)->reason, "; bring the primary's host back, or use `group failover --force` to accept possible data loss"));
	ask_failover(b, NODE_NONE, false);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(b->reply, "n3 is 40 MB behind"));
	ask_failover(b, N2, true);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void a_replica_within_max_lag_takes_over(void **state)
{
	struct bench *b = *state;

	begin_async(b, 15 * MB, 16 * MB);
	bench_run(b, 1500);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
	bench_detach(b, N2, 1000);
	bench_detach(b, N3, 1000);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N2);
}

/* It was promoted and never said so: what it had when it was chosen counts. */
static void a_failover_that_fails_again_still_knows_the_lag(void **state)
{
	struct bench *b = *state;

	begin_async(b, 15 * MB, 16 * MB);
	bench_run(b, 1500);
	bench_detach(b, N2, 1001);
	bench_detach(b, N3, 1000);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N2);
	b->is_cut[N2] = true;
	bench_run(b, 1500);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

/* The files of a server that has crashed tell less than it had written. */
static void lag_is_counted_from_what_the_primary_had_written_not_from_its_last_checkpoint(void **state)
{
	struct bench *b = *state;

	begin_async(b, 40 * MB, 16 * MB);
	b->is_cut[N1] = false;
	b->reports[N1].process = DBD_PROC_STOPPED;
	b->reports[N1].position = 2000;
	bench_run(b, 1000);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
	bench_begin_again(b, 0, NULL); /* one that never heard it run */
	bench_run(b, 17000);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
}

/* Before it has nothing left to apply it cannot say that it has stopped receiving. */
static void a_failover_does_not_wait_for_a_delayed_replica(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	snprintf(r.tags.delay[N2], sizeof r.tags.delay[N2], "1h");
	bench_begin_again(b, 0, &r);
	begin_async(b, 2000, 0);
	bench_run(b, 1500);
	bench_detach(b, N3, 1500);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N3);
}

static void a_full_or_hanging_disk_comes_last(void **state)
{
	struct bench *b = *state;

	b->reports[N2].disk = DBD_DISK_FULL;
	begin_async(b, 2000, 0);
	bench_run(b, 1500);
	bench_detach(b, N2, 1500);
	bench_detach(b, N3, 1400);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N3);
}

/* What it has beyond the others may have been acknowledged. */
static void a_full_disk_costs_no_acknowledged_commit(void **state)
{
	struct bench *b = *state;

	b->reports[N2].disk = DBD_DISK_HANGS;
	bench_lose_primary(b);
	bench_run(b, 1500);
	bench_detach(b, N2, 1500);
	bench_detach(b, N3, 1400);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N2);
}

/* Asynchronous; n1 was promoted when it had 1000 bytes of timeline 1, and is gone. The replicas are on that timeline still. */
static void begin_on_second_timeline(struct bench *b, uint64_t has_n2, uint64_t has_n3)
{
	struct group_record r = *bench_record(b);

	r.fork = (struct fork_point){1, 1000};
	bench_begin_again(b, 0, &r);
	b->reports[N1].timeline = 2;
	b->reports[N2].position = has_n2;
	b->reports[N3].position = has_n3;
	begin_async(b, 5000, 0);
	bench_run(b, 1500);
}

/* The replicas of a new openGauss report the term 0. */
static void nobody_has_diverged_while_no_fork_is_known(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.fork = (struct fork_point){0, 0};
	bench_begin_again(b, 0, &r);
	b->reports[N1].timeline = b->reports[N2].timeline = b->reports[N3].timeline = 0;
	begin_async(b, 5000, 0);
	bench_run(b, 1500);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void a_replica_on_a_timeline_that_was_left_takes_over_by_force_only(void **state)
{
	struct bench *b = *state;

	begin_on_second_timeline(b, 1001, 1200);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(bench_record(b)->reason, "n2 is on a diverged timeline"));
	assert_non_null(strstr(bench_record(b)->reason, "; bring the primary's host back, or use `group failover --force` to accept possible data loss"));
	b->reports[N2].timeline = 2; /* it was rewound, and says so only now */
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
	bench_detach(b, N2, 1001);
	bench_detach(b, N3, 1200);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N2);
}

static void a_replica_that_lacks_a_whole_timeline_takes_over_by_force_only(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.fork = (struct fork_point){2, 9000};
	bench_begin_again(b, 0, &r);
	begin_async(b, 20000, 0);
	bench_run(b, 1500);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	ask_failover(b, N2, true);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void a_replica_that_has_nothing_of_the_newest_timeline_yet_takes_over(void **state)
{
	struct bench *b = *state;

	begin_on_second_timeline(b, 1000, 900);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

/* n2 takes over, with n1's last bytes missing. Whether it ever comes up decides if they still count. */
static void fail_over_to_n2(struct bench *b)
{
	begin_async(b, 2000, 0);
	b->is_cut[N3] = true;
	bench_run(b, 1500);
	bench_detach(b, N2, 1500);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N2);
}

static void where_the_new_primary_left_the_old_timeline_is_recorded_when_it_is_up(void **state)
{
	struct bench *b = *state;
	struct instance_report *p = &b->reports[N2];

	fail_over_to_n2(b);
	assert_int_equal(bench_record(b)->fork.timeline, 0);
	p->role = DBD_ROLE_PRIMARY;
	p->promoted_epoch = p->lease_epoch = bench_record(b)->epoch;
	p->is_leased = true;
	p->is_detached = false;
	p->timeline = 2;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_int_equal(bench_record(b)->fork.timeline, 1);
	assert_int_equal(bench_record(b)->fork.position, 1500);
}

static void who_has_more_than_a_primary_that_never_came_up_takes_over(void **state)
{
	struct bench *b = *state;

	fail_over_to_n2(b);
	b->is_cut[N2] = true;
	b->is_cut[N3] = false;
	b->reports[N3].position = 1800;
	bench_run(b, 1500);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
	bench_detach(b, N3, 1800);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N3);
}

static void become(struct bench *b, bool is_sync, node_set sync_set)
{
	struct group_record r = *bench_record(b);

	r.is_sync = is_sync;
	r.sync_set = sync_set;
	r.sync_need = sync_set != 0;
	bench_begin_again(b, 0, &r);
}

static void a_group_that_becomes_asynchronous_gives_up_its_set_first(void **state)
{
	struct bench *b = *state;

	become(b, false, 6);
	bench_run(b, 600);
	assert_int_equal(bench_record(b)->sync_set, 0);
	assert_int_equal(b->orders[N1].sync_members, 0);
}

/* The last commits before the change were acknowledged because one of the two had them. */
static void what_was_acknowledged_before_the_change_counts_until_the_set_is_given_up(void **state)
{
	struct bench *b = *state;

	b->is_cut[N1] = true;
	become(b, false, 6);
	bench_lose_primary(b);
	b->is_cut[N3] = true;
	bench_run(b, 1500);
	bench_detach(b, N2, 1500);
	bench_run(b, 3000);
	assert_int_equal(bench_record(b)->epoch, 1);
	b->is_cut[N3] = false;
	bench_detach(b, N3, 1600);
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->primary, N3);
	assert_int_equal(bench_record(b)->sync_set, 0);
}

static void a_group_that_becomes_synchronous_fails_over_once_a_standby_has_everything(void **state)
{
	struct bench *b = *state;

	b->reports[N1].sync_members = 0;
	b->reports[N1].sync_count = 0;
	become(b, true, 0);
	bench_run(b, 2000);
	assert_int_equal(b->orders[N1].sync_members, 6);
	assert_int_equal(bench_record(b)->sync_set, 0);
	b->reports[N1].sync_members = 6;
	b->reports[N1].sync_count = 1;
	b->reports[N1].sync_since = 2000;
	bench_run(b, 2000);
	assert_int_equal(bench_record(b)->sync_set, 0); /* nobody has everything from before */
	b->reports[N1].standbys[0].flushed = 2000;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->sync_set, 6);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(a_standby_is_let_go_before_it_follows_another_replica),
	        CTL_TEST(a_replica_comes_back_to_the_primary_while_its_upstream_receives_nothing),
	        CTL_TEST(a_replica_that_hears_nothing_of_another_one_gets_it_from_the_primary),
	        CTL_TEST(who_follows_a_replica_may_be_asked_to_take_over),
	        CTL_TEST(a_delayed_replica_never_takes_over_and_nobody_waits_for_it),
	        CTL_TEST(a_replica_too_far_behind_takes_over_by_force_only),
	        CTL_TEST(a_replica_within_max_lag_takes_over),
	        CTL_TEST(a_failover_that_fails_again_still_knows_the_lag),
	        CTL_TEST(lag_is_counted_from_what_the_primary_had_written_not_from_its_last_checkpoint),
	        CTL_TEST(a_replica_on_a_timeline_that_was_left_takes_over_by_force_only),
	        CTL_TEST(nobody_has_diverged_while_no_fork_is_known),
	        CTL_TEST(a_replica_that_lacks_a_whole_timeline_takes_over_by_force_only),
	        CTL_TEST(a_replica_that_has_nothing_of_the_newest_timeline_yet_takes_over),
	        CTL_TEST(where_the_new_primary_left_the_old_timeline_is_recorded_when_it_is_up),
	        CTL_TEST(who_has_more_than_a_primary_that_never_came_up_takes_over),
	        CTL_TEST(a_failover_does_not_wait_for_a_delayed_replica),
	        CTL_TEST(a_full_or_hanging_disk_comes_last),
	        CTL_TEST(a_full_disk_costs_no_acknowledged_commit),
	        CTL_TEST(a_group_that_becomes_asynchronous_gives_up_its_set_first),
	        CTL_TEST(what_was_acknowledged_before_the_change_counts_until_the_set_is_given_up),
	        CTL_TEST(a_group_that_becomes_synchronous_fails_over_once_a_standby_has_everything),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
