#include "core/jobs/data/restore_job.h"

#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static struct job_saving saving;
static struct restore_job restore;
static struct job job;
static struct err e;

static void commit(void)
{
	assert_true(job_begin_save(&saving));
	job_end_save(&saving, true);
}

/* Neither staging nor the switch begins before the store knows of it. */
static void stage(const struct bench *b)
{
	restore = (struct restore_job){.group = "main", .wanted_node = NODE_NONE};
	job = (struct job){.saving = &saving, .now_ms = b->now_ms};
	for (int i = 0; i < 2; i++)
		assert_int_equal(restore_job_choose(&restore, &job, b->ctl, &e), STEP_WAITING);
	commit();
	assert_int_equal(restore_job_choose(&restore, &job, b->ctl, &e), STEP_DONE);
	assert_int_equal(restore_job_store(&restore, &job), STEP_WAITING);
	commit();
	assert_int_equal(restore_job_store(&restore, &job), STEP_DONE);
}

static void a_lost_node_is_replaced_by_an_eligible_one(void **state)
{
	struct bench *b = *state;
	struct group_record g = *bench_record(b);

	stage(b);
	assert_int_equal(restore.node, N1);
	g.tags.nofailover = node_bit(N2);
	bench_lose_primary(b);
	bench_begin_again(b, 0, &g);
	bench_run(b, 400);
	job.now_ms = b->now_ms;
	assert_int_equal(restore_job_check(&restore, &job, b->ctl, &e), STEP_RETRY);
	stage(b);
	assert_int_equal(restore.node, N3);
	bench_begin_again(b, node_bit(N3), &g);
	bench_run(b, 400);
	assert_int_equal(restore_job_find_node(b->ctl, "main", NODE_NONE, b->now_ms, &e), NODE_NONE);
	assert_int_equal(restore_job_find_node(b->ctl, "main", N1, b->now_ms, &e), NODE_NONE);
	assert_int_equal(restore_job_find_node(b->ctl, "main", N2, b->now_ms, &e), N2);
	assert_int_equal(restore_job_find_node(b->ctl, "main", N3, b->now_ms, &e), NODE_NONE);
}

static void a_released_copy_does_not_stop_the_group(void **state)
{
	struct bench *b = *state;

	stage(b);
	assert_int_equal(restore_job_switch(&restore, &job, b->ctl, &e), STEP_WAITING);
	restore_job_release(&restore, &job, b->ctl);
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	stage(b);
	assert_int_equal(restore_job_switch(&restore, &job, b->ctl, &e), STEP_WAITING);
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_HALTING);
}

static void the_next_controller_recognizes_a_committed_switch(void **state)
{
	struct bench *b = *state;
	struct group_record g = *bench_record(b);

	stage(b);
	g.history = g.goal.copy = restore.copy;
	g.is_paused = true;
	bench_begin_again(b, 0, &g);
	assert_false(restore_job_can_cancel(&restore, b->ctl));
	assert_int_equal(restore_job_check(&restore, &job, b->ctl, &e), STEP_DONE);
	assert_int_equal(restore_job_switch(&restore, &job, b->ctl, &e), STEP_DONE);
	assert_true(restore.is_switched);
}

/* While the clock is behind the last id, both new ids follow from that one. */
static void a_history_that_begins_meanwhile_is_not_taken_for_the_copy(void **state)
{
	const uint64_t future = UINT64_C(1) << 50;
	struct bench *b = *state;
	struct group_record g = *bench_record(b);

	g.state = STATE_NEW;
	for (g.history = future; g.history < future + 2; g.history++) {
		uint64_t copy;

		bench_begin_again(b, 0, &g);
		copy = ctl_new_copy_id(b->ctl, "main");
		assert_int_equal(bench_record(b)->history, g.history);
		bench_run(b, 400);
		assert_true(bench_record(b)->history > g.history);
		assert_false(ctl_is_committed(b->ctl, "main", copy));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(a_lost_node_is_replaced_by_an_eligible_one),
	        CTL_TEST(a_released_copy_does_not_stop_the_group),
	        CTL_TEST(the_next_controller_recognizes_a_committed_switch),
	        CTL_TEST(a_history_that_begins_meanwhile_is_not_taken_for_the_copy),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
