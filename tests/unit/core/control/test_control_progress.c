/* A state times out for lack of progress, and progress delays no failover. */
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define LONG_MS 400000

static void expect_wait_while_progressing(struct bench *b, enum group_state state, int64_t limit_ms)
{
	int primary = bench_record(b)->primary;
	uint64_t step = bench_record(b)->step;

	assert_int_equal(bench_record(b)->state, state);
	b->reports[primary].is_progressing = true;
	bench_run(b, LONG_MS);
	b->reports[primary].is_progressing = false;
	bench_run(b, limit_ms - 1000);
	assert_int_equal(bench_record(b)->step, step);
	assert_true(ctl_is_progressing(b->ctl, 0, primary));
	bench_run(b, 2000);
	assert_int_not_equal(bench_record(b)->step, step);
}

static void begin_switchover(struct bench *b)
{
	bench_begin_again(b, node_bit(N1), NULL);
	bench_run(b, 4000);
	b->reports[N1].step = bench_record(b)->step;
}

static void a_checkpoint_may_be_slow(void **state)
{
	begin_switchover(*state);
	expect_wait_while_progressing(*state, STATE_CHECKPOINT, 60000);
}

static void a_checkpoint_does_not_excuse_a_primary_that_hangs(void **state)
{
	struct bench *b = *state;

	begin_switchover(b);
	b->reports[N1].is_progressing = true;
	bench_run(b, LONG_MS);
	b->reports[N1].probe_age_ms = STUCK_PROBE_MS + 1;
	bench_run(b, 1000);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void a_shutdown_may_be_slow(void **state)
{
	struct bench *b = *state;

	begin_switchover(b);
	b->reports[N1].is_checkpointed = true;
	bench_run(b, 200);
	b->reports[N1].process = DBD_PROC_STOPPING;
	expect_wait_while_progressing(b, STATE_STOPPING, FAST_STOP_MS + 5000);
}

static void one_transaction_may_take_long_to_apply_before_a_promotion(void **state)
{
	struct bench *b = *state;

	bench_lose_primary(b);
	bench_run(b, 1500);
	bench_detach(b, N2, 1500);
	bench_detach(b, N3, 1500);
	bench_run(b, 200);
	b->reports[bench_record(b)->primary].backlog = 1;
	expect_wait_while_progressing(b, STATE_PROMOTING, 20000);
}

/* n2 is a candidate, but n3 may have commits that it lacks. */
static void begin_recovery(struct bench *b)
{
	b->reports[N1].process = b->reports[N2].process = b->reports[N3].process = DBD_PROC_STOPPED;
	b->reports[N1].is_accepting = false;
	bench_beat(b, N2);
	bench_beat(b, N3);
	bench_run(b, 3000);
	b->reports[N1].step = bench_record(b)->step;
	b->reports[N1].process = DBD_PROC_STARTING;
	b->reports[N2].process = DBD_PROC_RUNNING;
}

static void a_recovery_is_not_interrupted_for_a_futile_failover(void **state)
{
	begin_recovery(*state);
	expect_wait_while_progressing(*state, STATE_RESTARTING, 15000);
}

static void a_recovery_delays_no_failover_that_can_succeed(void **state)
{
	struct bench *b = *state;

	begin_recovery(b);
	b->reports[N1].is_progressing = true;
	bench_run(b, LONG_MS);
	b->reports[N3].process = DBD_PROC_RUNNING;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(a_checkpoint_may_be_slow),
	        CTL_TEST(a_checkpoint_does_not_excuse_a_primary_that_hangs),
	        CTL_TEST(a_shutdown_may_be_slow),
	        CTL_TEST(one_transaction_may_take_long_to_apply_before_a_promotion),
	        CTL_TEST(a_recovery_is_not_interrupted_for_a_futile_failover),
	        CTL_TEST(a_recovery_delays_no_failover_that_can_succeed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
