/* Programs that want to prepare for a switchover: waited for as long as the policy says, and never by a failover. */
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define LIMIT_MS 3000

/* app1 listens on n3, and a switchover to n2 has begun; its checkpoint takes no time. */
static void begin(struct bench *b)
{
	struct group_record r = *bench_record(b);
	struct event e = {.type = EVENT_COMMAND};

	r.prepare_limit_ms = LIMIT_MS;
	bench_begin_again(b, 0, &r);
	snprintf(b->programs[N3].name, NAME_SIZE, "app1");
	b->programs[N3].acked = b->last_event;
	bench_run(b, 1000);
	e.u.command.request_id = 7;
	e.u.command.kind = COMMAND_SWITCHOVER;
	e.u.command.target = N2;
	snprintf(e.u.command.group, NAME_SIZE, "main");
	bench_feed(b, &e);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	assert_int_equal(b->notices[0], NOTICE_PREPARE);
	b->reports[N1].step = bench_record(b)->step;
	b->reports[N1].is_checkpointed = true;
}

static void a_switchover_waits_until_a_program_acknowledges(void **state)
{
	struct bench *b = *state;

	begin(b);
	bench_run(b, 1000);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	assert_string_equal(bench_record(b)->reason, "waiting for app1 to acknowledge the switchover");
	b->programs[N3].acked = bench_record(b)->prepare_id;
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
	assert_string_equal(b->stopping, "n1 stops writes for n2");
}

static void it_goes_on_without_an_answer_and_says_so(void **state)
{
	struct bench *b = *state;
	int64_t begun_ms;

	begin(b);
	begun_ms = b->now_ms;
	while (bench_record(b)->state == STATE_CHECKPOINT)
		bench_run(b, 20);
	assert_in_range(b->now_ms - begun_ms, LIMIT_MS, LIMIT_MS + 40);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
	assert_string_equal(b->stopping, "app1 did not acknowledge the switchover in time -> n1 stops writes for n2");
}

static void who_has_gone_is_not_waited_for(void **state)
{
	struct bench *b = *state;

	begin(b);
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	b->programs[N3].name[0] = '\0';
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
}

static void who_is_on_a_silent_node_is_not_waited_for(void **state)
{
	struct bench *b = *state;

	begin(b);
	b->is_cut[N3] = true;
	bench_run(b, 1000);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
}

static void without_programs_nothing_is_waited_for(void **state)
{
	struct bench *b = *state;

	begin(b);
	b->programs[N3].name[0] = '\0';
	bench_beat(b, N3);
	bench_beat(b, N1);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
}

/* The server ends while app1 still prepares: that is a failover, and those wait for nobody. */
static void a_failover_does_not_wait(void **state)
{
	struct bench *b = *state;

	begin(b);
	bench_run(b, 400);
	b->reports[N1].process = DBD_PROC_STOPPED;
	b->reports[N1].is_leased = false;
	bench_beat(b, N1);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
	assert_int_equal(b->notices[0], NOTICE_FAILOVER);
}

/* What another controller's node had heard before. */
static void hear_everybody(struct bench *b)
{
	int node;

	for (node = 0; node < NODES; node++) {
		struct heartbeat hb = {.node = node,
		                       .number = b->number[node],
		                       .incarnation = 1,
		                       .report_count = 1,
		                       .reports = &b->reports[node],
		                       .subscriber_count = b->programs[node].name[0] != '\0',
		                       .subscribers = &b->programs[node]};

		ctl_heard(b->ctl, &hb, b->now_ms);
	}
}

/* Another controller goes on with the same wait, not with a new one. */
static void a_new_controller_waits_no_longer(void **state)
{
	struct bench *b = *state;

	begin(b);
	bench_run(b, LIMIT_MS - 600);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	bench_begin_again(b, 0, NULL);
	hear_everybody(b);
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
}

static void the_end_of_a_failover_is_told(void **state)
{
	struct bench *b = *state;

	bench_lose_primary(b);
	bench_run(b, 1500);
	assert_int_equal(b->notices[0], NOTICE_FAILOVER);
	bench_detach(b, N2, 1500);
	bench_detach(b, N3, 1500);
	bench_run(b, 200);
	b->reports[N2].role = DBD_ROLE_PRIMARY;
	b->reports[N2].promoted_epoch = b->reports[N2].lease_epoch = bench_record(b)->epoch;
	b->reports[N2].is_leased = true;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_int_equal(b->notices[0], NOTICE_PRIMARY);
	assert_int_equal(b->notices[1], NOTICE_FAILOVER);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(a_switchover_waits_until_a_program_acknowledges),
	        CTL_TEST(it_goes_on_without_an_answer_and_says_so),
	        CTL_TEST(who_has_gone_is_not_waited_for),
	        CTL_TEST(who_is_on_a_silent_node_is_not_waited_for),
	        CTL_TEST(without_programs_nothing_is_waited_for),
	        CTL_TEST(a_failover_does_not_wait),
	        CTL_TEST(a_new_controller_waits_no_longer),
	        CTL_TEST(the_end_of_a_failover_is_told),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
