#include "core/control/model/rolling.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static struct rolling_view v;

static int three_nodes(void **state)
{
	(void)state;
	v = (struct rolling_view){.primary = 0, .is_healthy = true, .instances = 7, .ready = 7};
	return 0;
}

static void expect(node_set left, enum rolling_kind kind, int node)
{
	struct rolling_step s = rolling_next(left, &v);

	assert_int_equal(s.kind, kind);
	assert_int_equal(s.node, node);
}

static void the_primary_hands_over_when_the_replicas_are_done(void **state)
{
	(void)state;
	expect(7, ROLLING_RESTART, 1);
	expect(5, ROLLING_RESTART, 2);
	expect(1, ROLLING_SWITCHOVER, 0);
	v.primary = 1;
	expect(0, ROLLING_DONE, NODE_NONE);
}

static void only_the_switchover_waits_for_a_backlog(void **state)
{
	(void)state;
	v.is_catching_up = true;
	expect(5, ROLLING_RESTART, 2);
	expect(1, ROLLING_WAIT, NODE_NONE);
	expect(0, ROLLING_DONE, NODE_NONE);
}

static void nothing_begins_while_another_instance_is_away(void **state)
{
	(void)state;
	v.ready = 5;
	expect(5, ROLLING_WAIT, NODE_NONE);
	expect(0, ROLLING_WAIT, NODE_NONE);
	v.ready = 7;
	v.is_healthy = false;
	expect(5, ROLLING_WAIT, NODE_NONE);
}

static void a_lone_primary_is_restarted_in_place(void **state)
{
	(void)state;
	v.instances = v.ready = 1;
	expect(1, ROLLING_RESTART, 0);
}

static void a_primary_lowers_its_limits_in_place(void **state)
{
	(void)state;
	v.is_lowering = true;
	expect(5, ROLLING_RESTART, 2);
	expect(1, ROLLING_LOWER, 0);
	expect(0, ROLLING_LOWER, 0); /* it was promoted after its own restart */
	v.is_lowering = false;
	v.unsettled = 2;
	expect(6, ROLLING_WAIT, NODE_NONE);
	expect(4, ROLLING_RESTART, 2);
}

static void a_paused_group_is_left_alone(void **state)
{
	(void)state;
	v.is_paused = true;
	expect(7, ROLLING_PAUSED, NODE_NONE);
}

/* The switchover moves the controller as well: the new one knows the rest from the store and sees the old primary as a replica.
 */
static void another_controller_goes_on_with_what_is_left(void **state)
{
	(void)state;
	v.primary = 1;
	expect(1, ROLLING_RESTART, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup(the_primary_hands_over_when_the_replicas_are_done, three_nodes),
	        cmocka_unit_test_setup(only_the_switchover_waits_for_a_backlog, three_nodes),
	        cmocka_unit_test_setup(nothing_begins_while_another_instance_is_away, three_nodes),
	        cmocka_unit_test_setup(a_lone_primary_is_restarted_in_place, three_nodes),
	        cmocka_unit_test_setup(a_primary_lowers_its_limits_in_place, three_nodes),
	        cmocka_unit_test_setup(a_paused_group_is_left_alone, three_nodes),
	        cmocka_unit_test_setup(another_controller_goes_on_with_what_is_left, three_nodes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
