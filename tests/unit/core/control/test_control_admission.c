/* When commits begin to wait for a replica, and what one counts for that does not flush its relay log. */
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define BEAT_MS 200

/* Only N2 streams, and commits wait for no replica. */
static void degrade(struct bench *b, const char *engine)
{
	struct group_record r = *bench_record(b);

	snprintf(r.engine, sizeof r.engine, "%s", engine);
	r.standby_loss = STANDBY_LOSS_DEGRADE;
	r.sync_set = b->reports[N1].sync_members = 0;
	r.sync_need = b->reports[N1].sync_count = 0;
	b->reports[N1].standby_count = 1;
	b->reports[N1].position = 100000;
	bench_begin_again(b, 0, &r);
}

/* The primary advances by one each millisecond. */
static void write_with_lag(struct bench *b, uint64_t lag_ms)
{
	struct instance_report *p = &b->reports[N1];

	for (int beat = 0; beat < 50; beat++) {
		p->position += BEAT_MS;
		b->reports[N2].position = p->position - lag_ms;
		if (p->standbys[0].flushed != 0)
			p->standbys[0].flushed = b->reports[N2].position;
		bench_run(b, BEAT_MS);
		p->sync_members = b->orders[N1].sync_members;
		p->sync_count = b->orders[N1].sync_count;
	}
}

static void expect_admission_when_near(struct bench *b)
{
	write_with_lag(b, 1100);
	assert_int_equal(b->orders[N1].sync_members, 0);
	write_with_lag(b, 300);
	assert_int_equal(bench_record(b)->sync_set, node_bit(N2));
}

static void commits_wait_only_for_a_replica_that_has_nearly_caught_up(void **state)
{
	struct bench *b = *state;

	degrade(b, "postgresql");
	expect_admission_when_near(b);
	write_with_lag(b, 3000);
	assert_int_equal(bench_record(b)->sync_set, node_bit(N2));
}

static void a_replica_that_the_primary_cannot_ask_is_judged_by_its_own_report(void **state)
{
	struct bench *b = *state;

	degrade(b, "mysql");
	b->reports[N1].standbys[0].flushed = 0;
	expect_admission_when_near(b);
}

static void a_mariadb_replica_applies_its_backlog_first(void **state)
{
	struct bench *b = *state;

	degrade(b, "mariadb");
	b->reports[N2].is_async = true;
	b->reports[N2].apply_delay_s = 3;
	bench_beat(b, N2);
	write_with_lag(b, 0);
	assert_int_equal(b->orders[N1].sync_members, 0);
	b->reports[N2].apply_delay_s = 0;
	write_with_lag(b, 0);
	assert_int_equal(b->orders[N1].sync_members, node_bit(N2));
}

static void a_new_member_is_confirmed_only_when_it_flushes_as_configured(void **state)
{
	struct bench *b = *state;

	degrade(b, "mysql");
	b->reports[N2].is_unflushed = true;
	write_with_lag(b, 0);
	assert_int_equal(b->orders[N1].sync_members, node_bit(N2));
	assert_int_equal(bench_record(b)->sync_set, 0);
	b->reports[N2].is_flush_relaxed = true;
	write_with_lag(b, 0);
	assert_int_equal(bench_record(b)->sync_set, node_bit(N2));
}

static void detach_replicas(struct bench *b)
{
	bench_run(b, 3000);
	bench_detach(b, N2, 1000);
	bench_detach(b, N3, 1000);
	bench_run(b, 1000);
}

/* N2 alone may have acknowledged the last commit. */
static void a_rebooted_member_does_not_vouch_for_another(void **state)
{
	struct bench *b = *state;

	b->reports[N2].may_lack_commits = true;
	bench_lose_primary(b);
	detach_replicas(b);
	assert_int_equal(bench_record(b)->primary, N1);
	b->reports[N2].may_lack_commits = false;
	detach_replicas(b);
	assert_int_not_equal(bench_record(b)->primary, N1);
}

static void a_switchover_target_must_keep_what_it_has_not_flushed(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.state = STATE_STOPPING;
	r.op = OP_SWITCHOVER;
	r.target = N2;
	b->reports[N2].is_unflushed = true;
	b->reports[N2].durable_timeline = 1;
	b->reports[N2].durable_position = 900;
	bench_begin_again(b, 0, &r);
	bench_beat(b, N2);
	b->reports[N1].process = DBD_PROC_STOPPED;
	b->reports[N1].is_clean = true;
	b->reports[N1].is_leased = false;
	bench_run(b, 600);
	assert_int_equal(bench_record(b)->primary, N2);
	assert_int_equal(b->orders[N2].floor.position, 1000);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(commits_wait_only_for_a_replica_that_has_nearly_caught_up),
	        CTL_TEST(a_replica_that_the_primary_cannot_ask_is_judged_by_its_own_report),
	        CTL_TEST(a_mariadb_replica_applies_its_backlog_first),
	        CTL_TEST(a_new_member_is_confirmed_only_when_it_flushes_as_configured),
	        CTL_TEST(a_rebooted_member_does_not_vouch_for_another),
	        CTL_TEST(a_switchover_target_must_keep_what_it_has_not_flushed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
