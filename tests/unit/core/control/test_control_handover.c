/* What the controller does when a new primary does not come up, and what it reports about a failure. */
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static void ask(struct bench *b, enum command_kind kind, int target, bool is_forced)
{
	struct event e = {.type = EVENT_COMMAND, .u.command = {.request_id = 1, .kind = kind, .target = target}};

	e.u.command.is_forced = is_forced;
	snprintf(e.u.command.group, NAME_SIZE, "main");
	bench_feed(b, &e);
}

static void report_stopped(struct bench *b, int node)
{
	struct instance_report *r = &b->reports[node];

	r->step = bench_record(b)->step;
	r->process = DBD_PROC_STOPPED;
	r->role = DBD_ROLE_UNKNOWN;
	r->is_receiving = r->is_leased = false;
	r->error[0] = '\0';
	bench_beat(b, node);
}

static void report_detached(struct bench *b, int node, uint64_t position)
{
	b->reports[node].process = DBD_PROC_RUNNING;
	b->reports[node].role = DBD_ROLE_REPLICA;
	bench_detach(b, node, position);
	bench_beat(b, node);
}

static void report_refusal(struct bench *b, int node)
{
	b->reports[node].step = bench_record(b)->step;
	snprintf(b->reports[node].error, sizeof b->reports[node].error, "before_promote: exit 1");
	bench_beat(b, node);
}

static void report_serving(struct bench *b, int node)
{
	struct instance_report *r = &b->reports[node];

	r->role = DBD_ROLE_PRIMARY;
	r->promoted_epoch = r->lease_epoch = bench_record(b)->epoch;
	r->is_leased = true;
	bench_beat(b, node);
}

static void assert_state(const struct bench *b, enum group_state state, int primary)
{
	assert_string_equal(group_state_name(bench_record(b)->state), group_state_name(state));
	assert_int_equal(bench_record(b)->primary, primary);
}

/* Up to the promotion of n3. n2 has not reported the end of the log yet. */
static void switch_over(struct bench *b)
{
	b->boots[N1] = b->boots[N2] = b->boots[N3] = 1;
	ask(b, COMMAND_SWITCHOVER, N3, false);
	b->reports[N1].step = bench_record(b)->step;
	b->reports[N1].is_checkpointed = true;
	bench_beat(b, N1);
	b->reports[N1].is_clean = true;
	b->reports[N1].position = b->reports[N3].position = 2000;
	report_stopped(b, N1);
	bench_beat(b, N3);
	assert_state(b, STATE_PROMOTING, N3);
}

static void a_refused_switchover_returns_to_the_old_primary_and_fails(void **state)
{
	struct bench *b = *state;

	switch_over(b);
	assert_int_equal(b->orders[N1].role, ORDER_REPLICA);
	report_refusal(b, N3);
	assert_int_equal(b->orders[N1].role, ORDER_DETACH);
	assert_true(b->orders[N1].is_bring_up);
	report_detached(b, N1, 2000);
	report_stopped(b, N3);
	report_detached(b, N2, 2000);
	report_detached(b, N1, 2000);
	assert_state(b, STATE_PROMOTING, N1);
	assert_true(b->orders[N1].is_return);
	assert_false(b->orders[N1].is_failover || b->orders[N1].is_lossy);
	report_serving(b, N1);
	assert_state(b, STATE_STEADY, N1);
	assert_int_equal(b->reply_code, ERR_REFUSED);
	assert_string_equal(b->reply, "n1 serves as the primary after a failed switchover: n3 cannot be promoted "
	                              "(before_promote: exit 1)");
}

/* The target waits for the old primary or a replica, so it cannot have acknowledged anything alone. */
static void a_new_controller_returns_when_the_target_has_died(void **state)
{
	struct bench *b = *state;

	switch_over(b);
	assert_int_equal(b->orders[N3].sync_members, node_bit(N1) | node_bit(N2));
	b->is_cut[N3] = true;
	bench_begin_again(b, 0, NULL);
	bench_run(b, 1000);
	assert_int_equal(b->orders[N1].role, ORDER_DETACH);
	report_detached(b, N1, 2000);
	report_detached(b, N1, 2000);
	assert_state(b, STATE_FENCING, N3);
	report_detached(b, N2, 2000);
	assert_state(b, STATE_PROMOTING, N1);
}

static void the_old_primary_is_started_when_its_successor_dies_before_the_rewind(void **state)
{
	struct bench *b = *state;

	switch_over(b);
	b->is_cut[N2] = true;
	b->reports[N3].sync_members = b->orders[N3].sync_members;
	b->reports[N3].sync_count = b->orders[N3].sync_count;
	report_serving(b, N3);
	assert_state(b, STATE_STEADY, N3);
	assert_int_equal(b->orders[N1].role, ORDER_REPLICA);
	b->is_cut[N3] = true;
	bench_run(b, 3000);
	assert_int_equal(b->orders[N1].role, ORDER_DETACH);
	assert_true(b->orders[N1].is_bring_up);
}

static void a_planned_switchover_is_not_reported_as_degraded(void **state)
{
	struct bench *b = *state;

	switch_over(b);
	b->reports[N3].sync_members = b->orders[N3].sync_members;
	b->reports[N3].sync_count = 1;
	bench_run(b, 2000); /* longer than a replica may be silent */
	report_serving(b, N3);
	assert_state(b, STATE_STEADY, N3);
	assert_string_equal(bench_record(b)->reason, "");
	assert_int_equal(b->reply_code, ERR_OK);
}

static void a_replica_replaces_a_refusing_candidate_once_it_has_caught_up(void **state)
{
	struct bench *b = *state;

	bench_lose_primary(b);
	bench_run(b, 1000);
	report_detached(b, N2, 1500);
	report_detached(b, N3, 1400);
	report_refusal(b, N2);
	assert_state(b, STATE_PROMOTING, N2);
	b->reports[N3].position = 1500;
	bench_beat(b, N3);
	report_detached(b, N3, 1500);
	assert_state(b, STATE_FENCING, N2); /* n2 may still be promoted, and it waits for no confirmed replica */
	report_stopped(b, N2);
	assert_state(b, STATE_PROMOTING, N3);
}

static void a_candidate_that_was_promoted_after_all_is_not_replaced(void **state)
{
	struct bench *b = *state;

	bench_lose_primary(b);
	bench_run(b, 1000);
	report_detached(b, N2, 1500);
	report_detached(b, N3, 1400);
	b->reports[N3].position = 1500;
	bench_beat(b, N3);
	report_refusal(b, N2);
	report_detached(b, N3, 1500);
	b->reports[N2].timeline = 2;
	report_stopped(b, N2);
	assert_state(b, STATE_RESTARTING, N2);
}

static void a_candidate_whose_disk_was_restored_may_have_been_promoted(void **state)
{
	struct bench *b = *state;

	bench_lose_primary(b);
	bench_run(b, 1000);
	b->reports[N2].durable_timeline = 1;
	b->reports[N2].durable_position = 1500;
	report_detached(b, N2, 1500);
	report_detached(b, N3, 1400);
	assert_state(b, STATE_PROMOTING, N2);
	b->reports[N2].position = 1200;
	b->reports[N2].durable_timeline = 1;
	b->reports[N2].durable_position = 1200;
	b->reports[N2].is_log_end = true;
	report_stopped(b, N2);
	report_stopped(b, N2);
	report_detached(b, N3, 1500);
	assert_state(b, STATE_FENCING, N2);
}

static void a_forced_failover_starts_a_stopped_instance(void **state)
{
	struct bench *b = *state;

	b->boots[N2] = 1;
	b->reports[N2].promoted_epoch = 1;
	report_stopped(b, N2);
	b->is_cut[N3] = true;
	bench_lose_primary(b);
	bench_run(b, 1000);
	assert_state(b, STATE_STEADY, N1);
	ask(b, COMMAND_FAILOVER, N2, true);
	assert_int_equal(b->orders[N2].role, ORDER_DETACH);
	assert_true(b->orders[N2].is_bring_up);
	report_detached(b, N2, 900);
	assert_state(b, STATE_PROMOTING, N2);
}

static void a_forced_failover_is_refused_when_no_instance_starts(void **state)
{
	struct bench *b = *state;

	b->boots[N2] = 1;
	report_stopped(b, N2);
	b->is_cut[N3] = true;
	bench_lose_primary(b);
	bench_run(b, 1000);
	ask(b, COMMAND_FAILOVER, NODE_NONE, true);
	assert_string_equal(b->reply, "");
	report_refusal(b, N2);
	assert_int_equal(b->reply_code, ERR_REFUSED);
	assert_non_null(strstr(b->reply, "n2 has no running server"));
}

static void an_expired_lease_is_named_and_the_outage_counts_from_it(void **state)
{
	struct bench *b = *state;
	struct heartbeat hb = {.node = N1, .number = 999, .incarnation = 1, .reports = &b->reports[N1], .report_count = 1};
	struct event e = {.type = EVENT_HEARTBEAT, .u.heartbeat = &hb};

	b->reports[N1].is_leased = false;
	bench_run(b, 800);
	b->reports[N1].process = DBD_PROC_STOPPED;
	b->reports[N1].is_lease_expired = true;
	e.now_ms = b->now_ms;
	ctl_step(b->ctl, &e, &b->u);
	assert_int_equal(b->u.commit_count, 1);
	assert_string_equal(b->u.commits[0].event_text, "the server on n1 was stopped because its lease expired, and was not "
	                                                "replaced -> restart it in place");
	assert_int_equal(b->u.commits[0].detection_ms, 800);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(a_refused_switchover_returns_to_the_old_primary_and_fails),
	        CTL_TEST(a_new_controller_returns_when_the_target_has_died),
	        CTL_TEST(the_old_primary_is_started_when_its_successor_dies_before_the_rewind),
	        CTL_TEST(a_planned_switchover_is_not_reported_as_degraded),
	        CTL_TEST(a_replica_replaces_a_refusing_candidate_once_it_has_caught_up),
	        CTL_TEST(a_candidate_that_was_promoted_after_all_is_not_replaced),
	        CTL_TEST(a_candidate_whose_disk_was_restored_may_have_been_promoted),
	        CTL_TEST(a_forced_failover_starts_a_stopped_instance),
	        CTL_TEST(a_forced_failover_is_refused_when_no_instance_starts),
	        CTL_TEST(an_expired_lease_is_named_and_the_outage_counts_from_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
