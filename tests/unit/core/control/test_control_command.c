/* Commands that come at a bad moment: each is carried out or refused at once, with the way out; none waits until nobody thinks
 * of it any more. */
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static struct event make_command(enum command_kind kind, int target, bool is_forced)
{
	static uint64_t last_request;
	struct event e = {.type = EVENT_COMMAND};

	e.u.command.request_id = ++last_request;
	e.u.command.kind = kind;
	e.u.command.target = target;
	e.u.command.is_forced = is_forced;
	snprintf(e.u.command.group, NAME_SIZE, "main");
	return e;
}

/* reply: a part of the answer, which comes at once; NULL: none does. */
static void ask(struct bench *b, enum command_kind kind, int target, bool is_forced, const char *reply)
{
	struct event e = make_command(kind, target, is_forced);

	b->reply[0] = '\0';
	bench_feed(b, &e);
	if (reply == NULL)
		assert_string_equal(b->reply, "");
	else if (strstr(b->reply, reply) == NULL)
		fail_msg("\"%s\" is not in the answer \"%s\"", reply, b->reply);
}

/* Only n3 is known to hold every commit, and it is away. */
static void lose_standby(struct bench *b)
{
	struct group_record r = *bench_record(b);

	r.sync_set = node_bit(N3);
	r.sync_need = 1;
	b->is_cut[N3] = true;
	bench_begin_again(b, 0, &r);
}

static void with_backups_a_restore_is_named_before_force(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.has_backups = true;
	bench_begin_again(b, 0, &r);
	bench_lose_primary(b);
	lose_standby(b);
	bench_run(b, 5000);
	assert_non_null(strstr(bench_record(b)->reason, "`group restore` or `group failover --force`"));
}

static void a_lasting_reason_follows_its_cause(void **state)
{
	struct bench *b = *state;

	bench_lose_primary(b);
	lose_standby(b);
	bench_run(b, 5000);
	assert_non_null(strstr(bench_record(b)->reason, "n3 is not reachable"));
	b->is_cut[N3] = false;
	b->reports[N3].process = DBD_PROC_STOPPED;
	bench_run(b, 10000);
	assert_non_null(strstr(bench_record(b)->reason, "n3 has no running server"));
}

static void a_switchover_from_a_silent_primary_does_not_bar_the_failover(void **state)
{
	struct bench *b = *state;

	bench_lose_primary(b);
	lose_standby(b);
	bench_run(b, 5000);
	assert_non_null(
	        strstr(bench_record(b)->reason, "n1 is unreachable and no replica can take over: n2 is not a synchronous"));
	ask(b, COMMAND_SWITCHOVER, N2, false, "cannot switch over: the primary n1 is unreachable");
	ask(b, COMMAND_FAILOVER, N2, false,
	    "may lack acknowledged commits; bring the primary's host back, or use `group failover --force` to accept possible "
	    "data loss");
	ask(b, COMMAND_FAILOVER, NODE_NONE, false, "use `group failover --force` to accept possible data loss");
	ask(b, COMMAND_FAILOVER, N2, true, NULL);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
	bench_detach(b, N2, 1000);
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->primary, N2);
}

static void a_silent_primary_that_replicas_still_hear_is_replaced_if_the_operator_says_so(void **state)
{
	struct bench *b = *state;

	b->is_cut[N1] = true;
	bench_run(b, 5000);
	assert_non_null(strstr(bench_record(b)->reason, "still streaming"));
	ask(b, COMMAND_SWITCHOVER, NODE_NONE, false, "cannot switch over: the primary n1 is unreachable");
	ask(b, COMMAND_FAILOVER, NODE_NONE, false, NULL);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void nothing_waits_for_a_server_that_hangs(void **state)
{
	struct bench *b = *state;

	lose_standby(b);
	b->reports[N1].sync_members = node_bit(N3);
	b->reports[N1].probe_age_ms = 4000;
	bench_run(b, 5000);
	assert_non_null(strstr(bench_record(b)->reason, "is not responding and there is no failover candidate"));
	ask(b, COMMAND_SWITCHOVER, N2, false, "cannot switch over: the server on n1 is not responding");
	ask(b, COMMAND_FAILOVER, NODE_NONE, false, "no failover candidate: n2 is not a synchronous replica");
	ask(b, COMMAND_FAILOVER, NODE_NONE, true, NULL);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void a_group_without_a_first_primary_takes_no_commands(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.state = STATE_NEW;
	r.epoch = 0;
	r.rule = 0;
	b->reports[N1] = (struct instance_report){.group = "main", .upstream = NODE_NONE};
	b->is_cut[N1] = true;
	bench_begin_again(b, 0, &r);
	bench_run(b, 1000);
	ask(b, COMMAND_SWITCHOVER, N2, false, "has no primary yet: waiting for a report from n1");
	ask(b, COMMAND_PAUSE, NODE_NONE, false, "has no primary yet: waiting for a report from n1");
}

/* Another decision is on its way to the store: its end is not the pause's. */
static void a_pause_is_confirmed_when_the_group_is_paused(void **state)
{
	struct bench *b = *state;
	struct event tick = {.type = EVENT_TICK}, pause = make_command(COMMAND_PAUSE, NODE_NONE, false),
	             committed = {.type = EVENT_COMMITTED};
	int64_t until = b->now_ms + 5000;

	do {
		b->now_ms = tick.now_ms = b->now_ms + 20;
		ctl_step(b->ctl, &tick, &b->u);
	} while (b->u.commit_count == 0 && b->now_ms < until);
	assert_int_equal(b->u.commit_count, 1);
	committed.u.committed.commit_id = b->u.commits[0].id;
	committed.u.committed.outcome = COMMIT_DONE;
	b->reply_code = ERR_REFUSED;
	bench_feed(b, &pause);
	assert_int_equal(b->reply_code, ERR_REFUSED);
	bench_feed(b, &committed);
	assert_int_equal(b->reply_code, ERR_OK);
	assert_true(bench_record(b)->is_paused);
}

/* The switchover has failed, and its primary does not come back: a command would wait as long. */
static void a_group_without_a_primary_answers_commands(void **state)
{
	struct bench *b = *state;

	bench_run(b, 3000);
	ask(b, COMMAND_SWITCHOVER, N2, false, NULL);
	b->reports[N1].is_checkpointed = true;
	b->reports[N1].step = bench_record(b)->step;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
	b->reports[N1].process = DBD_PROC_STOPPED;
	b->is_cut[N2] = b->is_cut[N3] = true;
	bench_run(b, 4000);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
	ask(b, COMMAND_PAUSE, NODE_NONE, false, "is busy with a restart");
	ask(b, COMMAND_SWITCHOVER, N2, false, "is busy with a restart");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(a_lasting_reason_follows_its_cause),
	        CTL_TEST(a_switchover_from_a_silent_primary_does_not_bar_the_failover),
	        CTL_TEST(with_backups_a_restore_is_named_before_force),
	        CTL_TEST(a_silent_primary_that_replicas_still_hear_is_replaced_if_the_operator_says_so),
	        CTL_TEST(nothing_waits_for_a_server_that_hangs),
	        CTL_TEST(a_group_without_a_first_primary_takes_no_commands),
	        CTL_TEST(a_pause_is_confirmed_when_the_group_is_paused),
	        CTL_TEST(a_group_without_a_primary_answers_commands),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
