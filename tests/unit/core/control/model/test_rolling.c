#include "core/control/model/rolling.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

static struct rolling r;
static struct rolling_view v;
static int64_t now;

static int three_nodes(void **state)
{
	(void)state;
	now = 1000;
	v = (struct rolling_view){.primary = 0, .is_healthy = true, .instances = 7, .ready = 7};
	rolling_begin(&r, 7, now);
	return 0;
}

/* The next command, time passing until there is one. */
static struct rolling_step next(void)
{
	struct rolling_step s;

	do {
		now += 100;
		rolling_next(&r, &v, now, &s);
	} while (s.kind == ROLLING_WAIT && now < 1000000);
	return s;
}

static void expect(enum rolling_kind kind, int node)
{
	struct rolling_step s = next();

	assert_int_equal(s.kind, kind);
	assert_int_equal(s.node, node);
}

static void the_primary_hands_over_when_the_replicas_are_done(void **state)
{
	(void)state;
	expect(ROLLING_RESTART, 1);
	rolling_answered(&r, NULL, now);
	expect(ROLLING_RESTART, 2);
	rolling_answered(&r, NULL, now);
	expect(ROLLING_SWITCHOVER, 0);
	v.primary = 1;
	rolling_answered(&r, NULL, now);
	assert_int_equal(r.left, 0);
	expect(ROLLING_DONE, NODE_NONE);
}

static void nothing_begins_while_another_instance_is_away(void **state)
{
	struct rolling_step s;

	(void)state;
	expect(ROLLING_RESTART, 1);
	rolling_answered(&r, NULL, now);
	v.ready = 5;
	now += ROLLING_PATIENCE_MS / 2;
	rolling_next(&r, &v, now, &s);
	assert_int_equal(s.kind, ROLLING_WAIT);
	v.ready = 7;
	expect(ROLLING_RESTART, 2);
	rolling_answered(&r, NULL, now);
	v.is_healthy = false;
	expect(ROLLING_FAILED, NODE_NONE);
}

static void a_replica_that_does_not_come_back_ends_it_before_the_primary_is_touched(void **state)
{
	struct rolling_step s;

	(void)state;
	expect(ROLLING_RESTART, 1);
	rolling_answered(&r, "no memory", now);
	s = next();
	assert_int_equal(s.kind, ROLLING_FAILED);
	assert_string_equal(s.reason, "no memory");
	assert_int_equal(r.left, 7);
}

static void no_command_is_given_twice(void **state)
{
	struct rolling_step s;

	(void)state;
	expect(ROLLING_RESTART, 1);
	rolling_next(&r, &v, now + 10 * ROLLING_PATIENCE_MS, &s);
	assert_int_equal(s.kind, ROLLING_WAIT);
}

static void a_lone_primary_is_restarted_in_place(void **state)
{
	(void)state;
	v.instances = v.ready = 1;
	rolling_begin(&r, 1, now);
	expect(ROLLING_RESTART, 0);
	rolling_answered(&r, NULL, now);
	expect(ROLLING_DONE, NODE_NONE);
}

static void a_paused_group_is_left_alone(void **state)
{
	(void)state;
	v.is_paused = true;
	expect(ROLLING_FAILED, NODE_NONE);
}

/* The switchover moves the controller as well: the new one knows the rest from the store and sees the old primary as a replica.
 */
static void another_controller_goes_on_with_what_is_left(void **state)
{
	(void)state;
	v.primary = 1;
	rolling_begin(&r, 1, now);
	expect(ROLLING_RESTART, 0);
	rolling_answered(&r, NULL, now);
	expect(ROLLING_DONE, NODE_NONE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup(the_primary_hands_over_when_the_replicas_are_done, three_nodes),
	        cmocka_unit_test_setup(nothing_begins_while_another_instance_is_away, three_nodes),
	        cmocka_unit_test_setup(a_replica_that_does_not_come_back_ends_it_before_the_primary_is_touched, three_nodes),
	        cmocka_unit_test_setup(no_command_is_given_twice, three_nodes),
	        cmocka_unit_test_setup(a_lone_primary_is_restarted_in_place, three_nodes),
	        cmocka_unit_test_setup(a_paused_group_is_left_alone, three_nodes),
	        cmocka_unit_test_setup(another_controller_goes_on_with_what_is_left, three_nodes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
