/* Planned and automatic moves of a primary that has local data, on the controller's bench. */
#include "core/base/str.h"
#include "core/control/objection.h"
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

static void report_unlogged(struct bench *b)
{
	b->reports[N1].local = (struct local_data){.checks = 2, .kinds = LOCAL_UNLOGGED, .tables = "app.public.u"};
	bench_run(b, 200);
}

static void ask_switchover(struct bench *b, bool is_forced)
{
	struct event e = {.type = EVENT_COMMAND};

	e.u.command.request_id = 1;
	e.u.command.kind = COMMAND_SWITCHOVER;
	e.u.command.target = NODE_NONE;
	e.u.command.is_forced = is_forced;
	STR_COPY(e.u.command.group, "main");
	bench_feed(b, &e);
}

static void finish_checkpoint(struct bench *b)
{
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	b->reports[N1].step = bench_record(b)->step;
	b->reports[N1].is_checkpointed = true;
	bench_run(b, 300);
}

static void only_a_forced_switchover_loses_local_data(void **state)
{
	struct bench *b = *state;

	report_unlogged(b);
	ask_switchover(b, false);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(b->reply, "unlogged tables (app.public.u)"));
	ask_switchover(b, true);
	finish_checkpoint(b);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
}

static void the_longest_refusal_still_names_the_way_forward(void **state)
{
	struct bench *b = *state;
	struct local_data *d = &b->reports[N1].local;

	*d = (struct local_data){.checks = 2, .kinds = LOCAL_UNLOGGED | LOCAL_SLOTS};
	while (local_data_add_name(d->tables, sizeof d->tables, "t"))
		local_data_add_name(d->slots, sizeof d->slots, "s");
	bench_run(b, 200);
	ask_switchover(b, false);
	assert_non_null(strstr(b->reply, "s, ...): set the policy disposable=all, or use --force"));
}

static void a_failed_check_after_the_checkpoint_ends_the_switchover(void **state)
{
	struct bench *b = *state;

	bench_run(b, 200);
	ask_switchover(b, false);
	b->reports[N1].local = (struct local_data){.checks = 2, .unknown = LOCAL_UNLOGGED};
	finish_checkpoint(b);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(b->reply, "could not be checked"));
}

static void maintenance_waits_but_a_stopping_host_does_not(void **state)
{
	struct bench *b = *state;

	report_unlogged(b);
	bench_begin_again(b, node_bit(N1), nullptr);
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(bench_record(b)->reason, "app.public.u"));
	b->is_leaving[N1] = true;
	bench_run(b, 200);
	finish_checkpoint(b);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
}

static void a_full_disk_moves_the_primary(void **state)
{
	struct bench *b = *state;

	report_unlogged(b);
	b->reports[N1].disk = DBD_DISK_FULL;
	bench_run(b, 5000);
	finish_checkpoint(b);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
}

static void a_crash_fails_over(void **state)
{
	struct bench *b = *state;

	report_unlogged(b);
	b->reports[N1].process = DBD_PROC_STOPPED;
	bench_beat(b, N1);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void a_clean_shutdown_is_followed_by_a_restart_in_place(void **state)
{
	struct bench *b = *state;

	report_unlogged(b);
	b->reports[N1].process = DBD_PROC_STOPPED;
	b->reports[N1].is_clean = true;
	bench_beat(b, N1);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
}

static void a_replica_with_emptied_memory_tables_is_passed_over(void **state)
{
	struct bench *b = *state;

	b->reports[N1].local = (struct local_data){.checks = 2, .kinds = LOCAL_MEMORY, .tables = "app.m"};
	b->reports[N2].local = (struct local_data){.checks = 2, .kinds = LOCAL_EMPTIED};
	bench_run(b, 200);
	ask_switchover(b, false);
	assert_int_equal(bench_record(b)->target, N3);
}

static void other_settings_refuse_only_a_planned_switchover(void **state)
{
	struct bench *b = *state;
	node_set sync_set = bench_record(b)->sync_set;

	objection_set_setting(b->ctl, "main", N2, "TimeZone");
	objection_set_setting(b->ctl, "main", N3, "TimeZone");
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->sync_set, sync_set);
	ask_switchover(b, false);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(b->reply, "TimeZone"));
	b->is_leaving[N1] = true;
	bench_run(b, 200);
	finish_checkpoint(b);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
}

static void a_requested_switchover_prefers_equal_settings(void **state)
{
	struct bench *b = *state;

	objection_set_setting(b->ctl, "main", N2, "TimeZone");
	bench_run(b, 200);
	ask_switchover(b, false);
	assert_int_equal(bench_record(b)->target, N3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(only_a_forced_switchover_loses_local_data),
	        CTL_TEST(the_longest_refusal_still_names_the_way_forward),
	        CTL_TEST(a_failed_check_after_the_checkpoint_ends_the_switchover),
	        CTL_TEST(maintenance_waits_but_a_stopping_host_does_not),
	        CTL_TEST(a_full_disk_moves_the_primary),
	        CTL_TEST(a_crash_fails_over),
	        CTL_TEST(a_clean_shutdown_is_followed_by_a_restart_in_place),
	        CTL_TEST(a_replica_with_emptied_memory_tables_is_passed_over),
	        CTL_TEST(other_settings_refuse_only_a_planned_switchover),
	        CTL_TEST(a_requested_switchover_prefers_equal_settings),
	};

	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
