/* What the controller makes of the nodes' VIP reports. */
#include "core/control/vip.h"
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define VIP "10.0.1.100"

static struct vip_reports reports[NODES];

static struct vip_report *at(int node)
{
	return &reports[node].list[0];
}

/* n1 holds the VIP, and everybody reaches it. */
static void report_vips(struct bench *b)
{
	for (int node = 0; node < NODES; node++) {
		reports[node] = (struct vip_reports){.count = 1};
		*at(node) = (struct vip_report){.address = VIP,
		                                .interface = "eth1",
		                                .is_held = node == N1,
		                                .probed = N1,
		                                .reach = VIP_REACH_OPEN,
		                                .was_open = node != N1};
		b->vips[node] = &reports[node];
	}
}

static void begin_with(struct bench *b, struct group_record rec)
{
	rec.vip_count = 1;
	snprintf(rec.vips[0], sizeof rec.vips[0], VIP);
	report_vips(b);
	bench_begin_again(b, 0, &rec);
	bench_run(b, 1000);
}

static struct bench *begin(void **state)
{
	begin_with(*state, *bench_record(*state));
	return *state;
}

static void assert_contains(const char *text, const char *part)
{
	if (strstr(text, part) == NULL)
		fail_msg("\"%s\" is not in \"%s\"", part, text);
}

static void assert_stays(struct bench *b, enum vip_state expected)
{
	struct vip_status status;

	bench_run(b, 10000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	vip_status(b->ctl, VIP, N1, &status);
	assert_string_equal(vip_state_name(status.state), vip_state_name(expected));
}

static void assert_moves_to(struct bench *b, int node, int64_t within_ms)
{
	bench_run(b, within_ms);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	assert_int_equal(bench_record(b)->target, node);
}

static void command(struct bench *b, enum command_kind kind, int target)
{
	struct event e = {.type = EVENT_COMMAND,
	                  .u.command = {.request_id = 1, .kind = kind, .group = "main", .target = target}};

	b->reply[0] = '\0';
	bench_feed(b, &e);
}

static void a_lost_carrier_moves_the_primary_to_a_node_that_has_one(void **state)
{
	struct bench *b = begin(state);

	at(N1)->fault = at(N2)->fault = VIP_FAULT_NO_CARRIER;
	b->reports[N2].position++;
	assert_moves_to(b, N3, 800);
	assert_int_equal(bench_record(b)->vip_moves, 1);
}

/* n2's last report still says that it reached the VIP. */
static void an_old_probe_does_not_blame_a_replica_for_the_holders_carrier(void **state)
{
	struct bench *b = begin(state);

	at(N1)->fault = at(N2)->fault = VIP_FAULT_NO_CARRIER;
	at(N3)->reach = VIP_REACH_NO_ARP;
	assert_moves_to(b, N3, 800);
}

static void a_short_flap_moves_nothing(void **state)
{
	struct bench *b = begin(state);

	at(N1)->fault = VIP_FAULT_NO_CARRIER;
	bench_run(b, 200);
	at(N1)->fault = VIP_FAULT_NONE;
	assert_stays(b, VIP_STATE_REACHABLE);
}

static void a_restarted_switch_moves_nothing(void **state)
{
	struct bench *b = begin(state);

	at(N1)->fault = at(N2)->fault = at(N3)->fault = VIP_FAULT_NO_CARRIER;
	assert_stays(b, VIP_STATE_FAULTY);
	assert_contains(bench_record(b)->reason, "interface eth1 has no carrier; no switchover: n2 cannot serve VIP " VIP);
	at(N2)->fault = VIP_FAULT_NONE;
	at(N2)->is_recovering = true;
	assert_stays(b, VIP_STATE_FAULTY);
	at(N2)->is_recovering = false;
	assert_moves_to(b, N2, 200);
}

static void a_paused_group_does_not_move(void **state)
{
	struct bench *b = begin(state);

	command(b, COMMAND_PAUSE, NODE_NONE);
	at(N1)->fault = VIP_FAULT_NO_INTERFACE;
	assert_stays(b, VIP_STATE_FAULTY);
}

static void the_hold_down_doubles_and_outlives_the_controller(void **state)
{
	struct bench *b = *state;
	struct group_record rec = *bench_record(b);

	rec.vip_moves = 2;
	rec.vip_moved_ms = b->now_ms;
	begin_with(b, rec);
	at(N1)->fault = VIP_FAULT_LINK_DOWN;
	bench_run(b, 18000);
	assert_stays(b, VIP_STATE_FAULTY);
	assert_contains(bench_record(b)->reason, "hold-down");
	assert_moves_to(b, N2, 1200);
	assert_int_equal(bench_record(b)->vip_moves, 3);
}

static void a_silent_fault_moves_the_primary_only_with_a_witness(void **state)
{
	struct bench *b = begin(state);

	at(N2)->reach = at(N3)->reach = VIP_REACH_NO_ARP;
	assert_stays(b, VIP_STATE_SUSPECT);
	/* The switch's ports return one after the other, so the holder gets some more time. */
	at(N2)->links = node_bit(N3);
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_moves_to(b, N2, 2400);
}

static void a_silent_fault_of_the_holder_alone_is_not_waited_for(void **state)
{
	struct bench *b = begin(state);

	at(N2)->reach = at(N3)->reach = VIP_REACH_NO_ARP;
	bench_run(b, 2000);
	at(N2)->links = node_bit(N3);
	assert_moves_to(b, N2, 2400);
}

static void a_firewall_moves_nothing(void **state)
{
	struct bench *b = begin(state);

	at(N2)->reach = at(N3)->reach = VIP_REACH_FILTERED;
	at(N2)->links = node_bit(N3);
	assert_stays(b, VIP_STATE_SUSPECT);
	at(N2)->was_open = at(N3)->was_open = false;
	assert_stays(b, VIP_STATE_UNVERIFIED);
}

static void a_port_without_a_listener_is_reported(void **state)
{
	struct bench *b = begin(state);

	at(N1)->reach = at(N2)->reach = at(N3)->reach = VIP_REACH_REFUSED;
	assert_stays(b, VIP_STATE_CLOSED);
}

static void a_node_that_cannot_serve_is_refused_with_the_reason(void **state)
{
	struct bench *b = begin(state);

	reports[N2].vipd = VIPD_DOWN;
	snprintf(reports[N2].error, sizeof reports[N2].error, "exit status 1");
	reports[N3].count = 0;
	bench_run(b, 200);
	command(b, COMMAND_SWITCHOVER, N2);
	assert_contains(b->reply, "n2 cannot serve VIP " VIP ": mha-vipd is not running: exit status 1");
	command(b, COMMAND_FAILOVER, N3);
	assert_contains(b->reply, "n3 cannot serve VIP " VIP ": the address is not listed in vip.allow");
	report_vips(b);
	at(N2)->reach = VIP_REACH_NO_ARP;
	bench_run(b, 200);
	command(b, COMMAND_SWITCHOVER, N2);
	assert_contains(b->reply, "interface eth1 does not reach the client network");
}

static void a_group_without_a_vip_moves_if_its_port_stays_closed(void **state)
{
	struct bench *b = *state;

	report_vips(b);
	at(N1)->fault = VIP_FAULT_NO_CARRIER;
	bench_run(b, 5000);
	reports[N1].vipd = reports[N2].vipd = VIPD_DOWN;
	bench_run(b, 2000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_moves_to(b, N3, 1400);
}

static void a_cluster_without_vip_support_still_switches_over(void **state)
{
	struct bench *b = begin(state);

	reports[N1].vipd = reports[N2].vipd = reports[N3].vipd = VIPD_OFF;
	assert_stays(b, VIP_STATE_FAULTY);
	assert_string_equal(bench_record(b)->reason, "");
	command(b, COMMAND_SWITCHOVER, N3);
	assert_moves_to(b, N3, 200);
}

static void a_node_that_has_not_reported_its_vips_is_a_target(void **state)
{
	struct bench *b = begin(state);

	at(N1)->fault = at(N2)->fault = VIP_FAULT_NO_CARRIER;
	b->vips[N3] = NULL;
	assert_moves_to(b, N3, 800);
}

static void a_crashed_server_is_restarted_rather_than_replaced_by_an_unreachable_one(void **state)
{
	struct bench *b = begin(state);

	at(N2)->fault = at(N3)->fault = VIP_FAULT_NO_CARRIER;
	bench_run(b, 200);
	b->reports[N1].process = DBD_PROC_STOPPED;
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
}

static int fail_over(struct bench *b, uint64_t position_of_n2)
{
	bench_lose_primary(b);
	bench_run(b, 1500);
	bench_detach(b, N2, position_of_n2);
	bench_detach(b, N3, 1500);
	bench_run(b, 200);
	return bench_record(b)->primary;
}

static void a_failover_prefers_an_equal_node_that_can_serve(void **state)
{
	struct bench *b = begin(state);

	at(N2)->fault = VIP_FAULT_NO_CARRIER;
	assert_int_equal(fail_over(b, 1500), N3);
}

static void a_failover_takes_the_only_safe_node_even_if_it_cannot_serve(void **state)
{
	struct bench *b = begin(state);

	at(N2)->fault = VIP_FAULT_NO_CARRIER;
	assert_int_equal(fail_over(b, 1600), N2);
}

static void a_node_whose_store_has_diverged_is_not_preferred(void **state)
{
	struct bench *b = begin(state);

	b->is_store_diverged[N2] = true;
	assert_int_equal(fail_over(b, 1500), N3);
}

static void the_leadership_moves_for_the_leaders_vip(void **state)
{
	struct bench *b = *state;

	ctl_add_leader_vip(b->ctl, VIP);
	report_vips(b);
	at(N1)->fault = at(N2)->fault = at(N3)->fault = VIP_FAULT_NO_CARRIER;
	bench_run(b, 3000);
	assert_int_equal(b->transfers[N2] + b->transfers[N3], 0);
	at(N3)->fault = VIP_FAULT_NONE;
	bench_run(b, 200);
	assert_int_equal(b->transfers[N3], 1);
	assert_int_equal(bench_record(b)->primary, N1);
}

static void the_leadership_does_not_follow_a_primary_that_cannot_serve_its_vip(void **state)
{
	struct bench *b = *state;
	struct group_record rec = *bench_record(b);
	struct instance_report primary = b->reports[N1];

	rec.primary = N2;
	rec.is_sync = false;
	rec.sync_set = 0;
	b->reports[N1] = b->reports[N2];
	b->reports[N2] = primary;
	bench_begin_again(b, 0, &rec);
	ctl_add_leader_vip(b->ctl, VIP);
	report_vips(b);
	at(N2)->fault = VIP_FAULT_NO_CARRIER;
	bench_run(b, 10000);
	assert_int_equal(b->transfers[N2], 0);
	at(N2)->fault = VIP_FAULT_NONE;
	bench_run(b, 200);
	assert_int_equal(b->transfers[N2], 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(a_lost_carrier_moves_the_primary_to_a_node_that_has_one),
	        CTL_TEST(an_old_probe_does_not_blame_a_replica_for_the_holders_carrier),
	        CTL_TEST(a_short_flap_moves_nothing),
	        CTL_TEST(a_restarted_switch_moves_nothing),
	        CTL_TEST(a_paused_group_does_not_move),
	        CTL_TEST(the_hold_down_doubles_and_outlives_the_controller),
	        CTL_TEST(a_silent_fault_moves_the_primary_only_with_a_witness),
	        CTL_TEST(a_silent_fault_of_the_holder_alone_is_not_waited_for),
	        CTL_TEST(a_firewall_moves_nothing),
	        CTL_TEST(a_port_without_a_listener_is_reported),
	        CTL_TEST(a_node_that_cannot_serve_is_refused_with_the_reason),
	        CTL_TEST(a_group_without_a_vip_moves_if_its_port_stays_closed),
	        CTL_TEST(a_cluster_without_vip_support_still_switches_over),
	        CTL_TEST(a_node_that_has_not_reported_its_vips_is_a_target),
	        CTL_TEST(a_crashed_server_is_restarted_rather_than_replaced_by_an_unreachable_one),
	        CTL_TEST(a_failover_prefers_an_equal_node_that_can_serve),
	        CTL_TEST(a_failover_takes_the_only_safe_node_even_if_it_cannot_serve),
	        CTL_TEST(a_node_whose_store_has_diverged_is_not_preferred),
	        CTL_TEST(the_leadership_moves_for_the_leaders_vip),
	        CTL_TEST(the_leadership_does_not_follow_a_primary_that_cannot_serve_its_vip),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
