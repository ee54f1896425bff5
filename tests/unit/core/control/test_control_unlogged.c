/* A primary that has lost its log, on the controller's bench. */
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define WAY_OUT "group failover --force"

static void report_loss(struct bench *b)
{
	struct instance_report *r = &b->reports[N1];

	r->is_unlogged = 1;
	r->fault = DBD_FAULT_RESET;
	r->position = 0;
	r->process = DBD_PROC_STOPPING;
	bench_beat(b, N1);
}

static void report_stopped(struct bench *b)
{
	b->reports[N1].process = DBD_PROC_STOPPED;
	b->reports[N1].role = DBD_ROLE_UNKNOWN;
	b->reports[N1].is_leased = false;
	bench_run(b, 200);
}

static void detach_replicas(struct bench *b)
{
	for (int round = 0; round < 3; round++) {
		bench_detach(b, N2, 1000);
		bench_detach(b, N3, 1000);
		bench_run(b, 2000);
	}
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
	detach_replicas(b);
}

/* The next leader has only the record. */
static void assert_only_force_replaces_the_primary(struct bench *b)
{
	bench_lose_primary(b);
	bench_begin_again(b, 0, NULL);
	detach_replicas(b);
	assert_int_equal(bench_record(b)->primary, N1);
	assert_non_null(strstr(bench_record(b)->reason, WAY_OUT));
	force(b);
	assert_int_not_equal(bench_record(b)->primary, N1);
	assert_false(group_has_unlogged_commits(bench_record(b)));
}

static void make_asynchronous(struct bench *b)
{
	struct group_record r = *bench_record(b);

	r.is_sync = false;
	r.sync_set = 0;
	r.sync_need = 0;
	bench_begin_again(b, 0, &r);
	bench_run(b, 2000);
}

static void synchronous_replicas_do_not_replace_the_only_copy(void **state)
{
	report_loss(*state);
	assert_only_force_replaces_the_primary(*state);
}

static void asynchronous_replicas_do_not_replace_it_during_its_restart(void **state)
{
	struct bench *b = *state;

	make_asynchronous(b);
	report_loss(b);
	report_stopped(b);
	assert_int_equal(bench_record(b)->state, STATE_PROMOTING);
	assert_only_force_replaces_the_primary(b);
}

static void come_up(struct bench *b)
{
	struct instance_report *r = &b->reports[N1];

	r->is_unlogged = 0;
	r->fault = DBD_FAULT_NONE;
	r->process = DBD_PROC_RUNNING;
	r->role = DBD_ROLE_PRIMARY;
	r->promoted_epoch = r->lease_epoch = bench_record(b)->epoch;
	r->timeline = (uint32_t)r->promoted_epoch;
	r->position = 1;
	r->is_leased = true;
	r->standby_count = 0;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
}

static void a_replica_is_a_candidate_again_once_it_has_the_new_history(void **state)
{
	struct bench *b = *state;

	make_asynchronous(b);
	report_loss(b);
	report_stopped(b);
	come_up(b);
	bench_lose_primary(b);
	detach_replicas(b);
	assert_int_equal(bench_record(b)->primary, N1);
	assert_non_null(strstr(bench_record(b)->reason, WAY_OUT));
	b->reports[N3].timeline = 2;
	detach_replicas(b);
	assert_int_equal(bench_record(b)->primary, N3);
}

static void each_loss_begins_one_epoch(void **state)
{
	struct bench *b = *state;

	for (uint64_t epoch = 2; epoch <= 3; epoch++) {
		report_loss(b);
		report_stopped(b);
		bench_run(b, 60000);
		assert_int_equal(bench_record(b)->epoch, epoch);
		assert_int_equal(bench_record(b)->sync_set, 0);
		assert_non_null(strstr(bench_record(b)->reason, WAY_OUT));
		come_up(b);
	}
}

static void the_loss_is_recorded_in_a_stopped_group_too(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.state = STATE_STOPPED;
	r.halted_from = STATE_STEADY;
	r.goal.kind = GOAL_STOP;
	bench_begin_again(b, 0, &r);
	report_stopped(b);
	assert_false(group_has_unlogged_commits(bench_record(b)));
	report_loss(b);
	assert_true(group_has_unlogged_commits(bench_record(b)));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(synchronous_replicas_do_not_replace_the_only_copy),
	        CTL_TEST(asynchronous_replicas_do_not_replace_it_during_its_restart),
	        CTL_TEST(a_replica_is_a_candidate_again_once_it_has_the_new_history),
	        CTL_TEST(each_loss_begins_one_epoch),
	        CTL_TEST(the_loss_is_recorded_in_a_stopped_group_too),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
