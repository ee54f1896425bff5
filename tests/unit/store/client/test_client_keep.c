#include "store/client/keep.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

/* A server as its mha-dbd would report it, and a clock of our own. */
static struct keep keep;
static struct dbd_report server;
static int64_t now_ms;

static int begin(void **state)
{
	(void)state;
	keep = (struct keep){0};
	server = (struct dbd_report){.process = DBD_PROC_STOPPED, .epoch = 7, .promoted_epoch = 7, .probe_age_ms = -1};
	now_ms = 1000000;
	return 0;
}

static void report(void)
{
	const struct dbd_msg m = {.type = DBD_REPORT, .report = server};

	keep_take(&keep, now_ms, &m);
}

static void reply(enum err_code rc)
{
	struct dbd_msg m = {.type = DBD_REPLY, .seq = keep.verb_seq, .rc = (int32_t)rc, .report = server};

	strcpy(m.text, "a reason");
	keep_take(&keep, now_ms, &m);
}

/* The type of the order that is due, 0: none. */
static int next_order(void)
{
	struct dbd_msg m;

	return keep_step(&keep, now_ms, &m) ? m.type : 0;
}

static void serve(void)
{
	assert_int_equal(next_order(), DBD_PROMOTE);
	server.process = DBD_PROC_RUNNING;
	server.is_accepting = 1;
	server.probe_age_ms = 10;
	reply(ERR_OK);
	assert_int_equal(keep.state, KEEP_SERVING);
	assert_int_equal(keep.news, KEEP_SERVES);
	keep.news = KEEP_NO_NEWS;
}

static void die(void)
{
	server.process = DBD_PROC_STOPPED;
	strcpy(server.last_error, "killed");
	report();
}

static void a_new_directory_is_created_once(void **state)
{
	(void)state;
	server.promoted_epoch = server.epoch = 0;
	assert_int_equal(next_order(), 0); /* nothing is known yet */
	report();
	assert_int_equal(next_order(), DBD_CREATE);
	assert_int_equal(next_order(), 0);
	reply(ERR_OK);
	serve();
}

static void a_wrong_directory_is_given_up_at_once(void **state)
{
	(void)state;
	server.promoted_epoch = 0;
	report();
	assert_int_equal(next_order(), DBD_CREATE);
	reply(ERR_REFUSED);
	assert_int_equal(keep.state, KEEP_GIVEN_UP);
	assert_string_equal(keep.why.text, "a reason");
	assert_int_equal(next_order(), 0);
}

static void a_directory_that_is_gone_is_not_created_anew(void **state)
{
	(void)state;
	server.process = DBD_PROC_ABSENT;
	report();
	assert_int_equal(next_order(), 0);
	assert_int_equal(keep.state, KEEP_GIVEN_UP);
}

static void a_dead_server_is_started_at_once_and_then_more_slowly_until_it_is_given_up(void **state)
{
	static const int pauses_ms[] = {0, 1000, 2000, 4000};

	(void)state;
	report();
	serve();
	for (size_t i = 0; i < sizeof pauses_ms / sizeof *pauses_ms; i++) {
		die();
		assert_int_equal(keep.news, KEEP_IS_DOWN);
		assert_string_equal(keep.why.text, "killed");
		now_ms += pauses_ms[i] - 1;
		assert_true(pauses_ms[i] == 0 || next_order() == 0);
		now_ms++;
		serve();
	}
	die();
	assert_int_equal(keep.state, KEEP_GIVEN_UP);
	assert_int_equal(keep.news, KEEP_ENDS);
}

static void attempts_continue_after_giving_up_and_it_is_reported_once(void **state)
{
	int reports = 0;

	(void)state;
	report();
	for (int i = 0; i < 100; i++) {
		assert_int_equal(next_order(), DBD_PROMOTE);
		reply(ERR_IO);
		reports += keep.news == KEEP_ENDS;
		keep.news = KEEP_NO_NEWS;
		now_ms += 29999;
		assert_true(reports == 0 || next_order() == 0);
		now_ms++;
	}
	assert_int_equal(reports, 1);
	serve();
}

static void who_served_for_long_has_all_tries_again(void **state)
{
	(void)state;
	report();
	for (int i = 0; i < 20; i++) {
		serve();
		now_ms += 61000;
		assert_int_equal(next_order(), DBD_LEASE);
		assert_int_equal(next_order(), 0);
		die();
	}
	assert_int_equal(keep.state, KEEP_STARTING);
}

static void a_hung_server_is_stopped_and_started(void **state)
{
	(void)state;
	report();
	serve();
	now_ms += 14000;
	server.is_accepting = 0;
	server.probe_age_ms = 14000;
	report();
	assert_int_equal(next_order(), DBD_LEASE);
	assert_int_equal(next_order(), 0);
	now_ms += 2000;
	server.probe_age_ms = 16000;
	report();
	assert_int_equal(next_order(), DBD_STOP);
	assert_int_equal(keep.news, KEEP_IS_DOWN);
	server.process = DBD_PROC_STOPPED;
	reply(ERR_OK);
	serve();
}

static void a_long_recovery_is_waited_for(void **state)
{
	(void)state;
	report();
	for (int i = 0; i < 50; i++) {
		assert_int_equal(next_order(), DBD_PROMOTE);
		now_ms += 30000;
		assert_int_equal(next_order(), DBD_LEASE);
		server.process = DBD_PROC_RUNNING;
		reply(ERR_TIMEOUT);
	}
	serve();
}

static void a_lost_mha_dbd_does_not_disturb_the_server(void **state)
{
	const struct err why = {.code = ERR_IO};

	(void)state;
	report();
	serve();
	now_ms += 100000;
	keep_lost(&keep, now_ms, &why, false);
	assert_int_equal(next_order(), 0);
	server.is_accepting = 0; /* the next one has not asked it yet */
	server.probe_age_ms = -1;
	report();
	assert_int_equal(next_order(), DBD_LEASE);
	assert_int_equal(next_order(), 0);
	assert_int_equal(keep.state, KEEP_SERVING);
	assert_int_equal(keep.news, KEEP_NO_NEWS);
	keep_lost(&keep, now_ms, &why, true);
	assert_int_equal(keep.state, KEEP_GIVEN_UP);
}

static void an_unanswered_order_is_repeated_on_the_next_connection(void **state)
{
	(void)state;
	report();
	assert_int_equal(next_order(), DBD_PROMOTE);
	keep_disconnected(&keep);
	assert_int_equal(next_order(), 0);
	report();
	serve();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup(a_new_directory_is_created_once, begin),
	        cmocka_unit_test_setup(a_wrong_directory_is_given_up_at_once, begin),
	        cmocka_unit_test_setup(a_directory_that_is_gone_is_not_created_anew, begin),
	        cmocka_unit_test_setup(a_dead_server_is_started_at_once_and_then_more_slowly_until_it_is_given_up, begin),
	        cmocka_unit_test_setup(attempts_continue_after_giving_up_and_it_is_reported_once, begin),
	        cmocka_unit_test_setup(who_served_for_long_has_all_tries_again, begin),
	        cmocka_unit_test_setup(a_hung_server_is_stopped_and_started, begin),
	        cmocka_unit_test_setup(a_long_recovery_is_waited_for, begin),
	        cmocka_unit_test_setup(a_lost_mha_dbd_does_not_disturb_the_server, begin),
	        cmocka_unit_test_setup(an_unanswered_order_is_repeated_on_the_next_connection, begin),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
