/* How the controller steps through failovers, switchovers and commands. */
#include "core/control/fitness.h"
#include "core/control/rules.h"
#include "tests/unit/core/control/control_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static void one_heartbeat_is_answered_for_every_group(void **state)
{
	struct bench *b = *state;
	struct group_record record = *bench_record(b);
	struct heartbeat hb = {.node = N2, .number = b->number[N2] + 1, .incarnation = 1};
	int orders = 0;

	for (int i = 1; i < MAX_GROUPS; i++) {
		snprintf(record.name, sizeof record.name, "g%d", i);
		assert_null(ctl_find_group(b->ctl, record.name));
		ctl_add_group(b->ctl, &record);
	}
	for (size_t i = 0; i < MAX_GROUPS; i++)
		assert_ptr_equal(ctl_find_group(b->ctl, ctl_group(b->ctl, i)->name), ctl_group(b->ctl, i));
	ctl_step(b->ctl, &(struct event){.type = EVENT_HEARTBEAT, .now_ms = b->now_ms, .u.heartbeat = &hb}, &b->u);
	do {
		for (const struct action *a = b->u.actions; a < b->u.actions + b->u.action_count; a++)
			orders += a->type == ACTION_ORDER && a->node == N2 && a->group[0] == 'g';
	} while (ctl_continue(b->ctl, &b->u));
	assert_int_equal(orders, MAX_GROUPS - 1);
}

static void a_healthy_group_is_left_alone(void **state)
{
	struct bench *b = *state;
	int before = b->commits;

	bench_run(b, 20000);
	assert_int_equal(b->commits, before);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_string_equal(bench_record(b)->reason, "");
}

static void dead_primary_is_fenced_before_promotion(void **state)
{
	struct bench *b = *state;

	b->reports[N1].process = DBD_PROC_STOPPED;
	b->reports[N1].is_leased = false;
	bench_beat(b, N1);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
	assert_int_equal(bench_record(b)->epoch, 1);
	bench_run(b, 200);
	assert_int_equal(b->orders[N1].role, ORDER_STOP);
	assert_int_equal(b->orders[N2].role, ORDER_DETACH);
	assert_int_equal(b->orders[N3].role, ORDER_DETACH);
}

static void every_member_of_the_set_must_have_detached(void **state)
{
	struct bench *b = *state;

	bench_lose_primary(b);
	bench_run(b, 1500);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
	bench_detach(b, N2, 1500);
	bench_run(b, 2000);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
	assert_non_null(strstr(bench_record(b)->reason, "n3"));
	bench_detach(b, N3, 1400);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->state, STATE_PROMOTING);
	assert_int_equal(bench_record(b)->primary, N2);
	assert_int_equal(bench_record(b)->epoch, 2);
}

static void the_most_advanced_member_wins(void **state)
{
	struct bench *b = *state;

	bench_lose_primary(b);
	bench_run(b, 1500);
	bench_detach(b, N2, 1500);
	bench_detach(b, N3, 1501);
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->primary, N3);
}

static void a_silent_primary_that_replicas_still_hear_is_waited_for(void **state)
{
	struct bench *b = *state;

	/* Heartbeats say that the newest message from the primary is 10 ms old, for as long as they come. */
	b->is_cut[N1] = true;
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(bench_record(b)->reason, "still streaming"));
	b->reports[N2].received_age_ms = b->reports[N3].received_age_ms = 700;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void a_replica_that_hangs_holds_no_failover_up(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.is_sync = false;
	r.sync_set = 0;
	bench_begin_again(b, 0, &r);
	b->reports[N3].probe_age_ms = 4000;
	bench_run(b, 2000);
	bench_lose_primary(b);
	bench_run(b, 1500);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
	bench_detach(b, N2, 900);
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_PROMOTING);
	assert_int_equal(bench_record(b)->primary, N2);
}

/* Its mha-dbd was replaced: nothing is known of it but its process and its epoch. */
static void a_primary_that_answers_nobody_is_replaced_whoever_asks(void **state)
{
	struct bench *b = *state;

	b->reports[N1].process = DBD_PROC_STARTING;
	b->reports[N1].role = DBD_ROLE_UNKNOWN;
	b->reports[N1].probe_age_ms = 1000;
	bench_run(b, 1000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	b->reports[N1].probe_age_ms = 4000;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void a_stale_member_is_never_promoted(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	ctl_free(b->ctl);
	b->ctl = ctl_new(profile_find("fast"), N2, 10, b->now_ms);
	ctl_add_node(b->ctl, &(struct ctl_node){.name = "n1"});
	ctl_add_node(b->ctl, &(struct ctl_node){.name = "n2"});
	ctl_add_node(b->ctl, &(struct ctl_node){.name = "n3"});
	r.sync_set = 0; /* nobody is known to hold everything */
	ctl_add_group(b->ctl, &r);
	b->is_cut[N1] = true;
	b->reports[N2].is_receiving = b->reports[N3].is_receiving = false;
	bench_run(b, 20000);
	assert_int_equal(bench_record(b)->epoch, 1);
	assert_non_null(strstr(bench_record(b)->reason, "no replica is confirmed synchronous"));
}

static void switchover_goes_step_by_step_and_answers(void **state)
{
	struct bench *b = *state;
	struct event e = {.type = EVENT_COMMAND};

	e.u.command.request_id = 77;
	e.u.command.kind = COMMAND_SWITCHOVER;
	e.u.command.target = N3;
	snprintf(e.u.command.group, NAME_SIZE, "main");
	bench_feed(b, &e);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	b->reports[N1].step = bench_record(b)->step;
	b->reports[N1].is_checkpointed = true;
	bench_beat(b, N1);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
	b->reports[N1].step = bench_record(b)->step;
	b->reports[N1].process = DBD_PROC_STOPPED;
	b->reports[N1].is_clean = true;
	b->reports[N1].is_leased = false;
	b->reports[N1].position = 2000;
	bench_beat(b, N1);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING); /* the target lacks the end */
	b->reports[N3].position = 2000;
	bench_beat(b, N3);
	assert_int_equal(bench_record(b)->state, STATE_PROMOTING);
	assert_int_equal(bench_record(b)->primary, N3);
	b->reports[N3].role = DBD_ROLE_PRIMARY;
	b->reports[N3].promoted_epoch = b->reports[N3].lease_epoch = 2;
	b->reports[N3].is_leased = true;
	bench_beat(b, N3);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_int_equal(b->reply_code, ERR_OK);
}

/* Its old primary has stopped already, or still waits for the target to take the rest. */
static void a_switchover_whose_target_dies_is_abandoned_at_once(void **state)
{
	struct bench *b = *state;
	struct event e = {.type = EVENT_COMMAND};
	struct instance_report was = b->reports[N1];

	e.u.command.request_id = 81;
	e.u.command.kind = COMMAND_SWITCHOVER;
	e.u.command.target = N3;
	snprintf(e.u.command.group, NAME_SIZE, "main");
	bench_feed(b, &e);
	b->reports[N1].step = bench_record(b)->step;
	b->reports[N1].is_checkpointed = true;
	bench_beat(b, N1);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
	b->reports[N1].process = DBD_PROC_STOPPING;
	b->is_cut[N3] = true;
	bench_run(b, 1000);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
	assert_int_equal(bench_record(b)->primary, N1);
	assert_int_equal(bench_record(b)->epoch, 1);
	assert_int_equal(b->reply_code, ERR_REFUSED);
	assert_non_null(strstr(b->reply, "abandoned: n3"));
	assert_true(b->orders[N1].is_bring_up);
	b->reports[N1] = was;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING); /* that report is older than the order */
	b->reports[N1].step = bench_record(b)->step;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
}

static void a_long_crash_recovery_is_no_failed_restart(void **state)
{
	struct bench *b = *state;

	b->reports[N1].process = b->reports[N2].process = b->reports[N3].process = DBD_PROC_STOPPED;
	b->reports[N1].is_accepting = false;
	bench_beat(b, N2);
	bench_beat(b, N3);
	bench_run(b, 3000);
	assert_int_equal(bench_record(b)->state, STATE_RESTARTING);
	b->reports[N1].step = bench_record(b)->step;
	b->reports[N1].process = DBD_PROC_STARTING;
	snprintf(b->reports[N1].error, sizeof b->reports[N1].error, "it does not accept queries yet");
	bench_run(b, 40000);
	assert_string_equal(bench_record(b)->reason, "n1 is being restarted");
	b->reports[N1].process = DBD_PROC_STOPPED;
	bench_run(b, 400);
	assert_non_null(strstr(bench_record(b)->reason, "n1 cannot be restarted"));
}

static void a_primary_on_a_full_disk_hands_over_to_one_with_room(void **state)
{
	struct bench *b = *state;

	b->reports[N1].disk = b->reports[N2].disk = b->reports[N3].disk = DBD_DISK_FULL;
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(bench_record(b)->reason, "no replica with free space"));
	b->reports[N3].disk = DBD_DISK_FINE;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
	assert_int_equal(bench_record(b)->target, N3);
}

static void disks_that_fill_together_move_nothing(void **state)
{
	struct bench *b = *state;

	b->reports[N1].disk = DBD_DISK_FULL;
	bench_run(b, DISK_WRITE_MS);
	b->reports[N2].disk = b->reports[N3].disk = DBD_DISK_FULL;
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	assert_non_null(strstr(bench_record(b)->reason, "no replica with free space"));
}

static void a_hung_checkpoint_on_a_full_disk_is_a_failover(void **state)
{
	struct bench *b = *state;

	a_primary_on_a_full_disk_hands_over_to_one_with_room(state);
	b->reports[N1].probe_age_ms = STUCK_PROBE_MS + 1;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void an_unclean_stop_on_a_full_disk_is_a_failover(void **state)
{
	struct bench *b = *state;

	a_primary_on_a_full_disk_hands_over_to_one_with_room(state);
	b->reports[N1].step = bench_record(b)->step;
	b->reports[N1].is_checkpointed = true;
	bench_run(b, 400);
	b->reports[N1].step = bench_record(b)->step;
	b->reports[N1].process = DBD_PROC_STOPPED;
	b->reports[N1].is_leased = false;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_STOPPING);
	b->reports[N3].is_receiving = false;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void switchover_to_an_unfit_node_is_refused_with_the_reason(void **state)
{
	struct bench *b = *state;
	struct event e = {.type = EVENT_COMMAND};

	b->reports[N3].process = DBD_PROC_STOPPED;
	bench_run(b, 400);
	e.u.command.request_id = 78;
	e.u.command.kind = COMMAND_SWITCHOVER;
	e.u.command.target = N3;
	snprintf(e.u.command.group, NAME_SIZE, "main");
	bench_feed(b, &e);
	assert_int_equal(b->reply_code, ERR_REFUSED);
	assert_non_null(strstr(b->reply, "n3"));
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
}

static void say(struct bench *b, enum command_kind kind)
{
	struct event e = {.type = EVENT_COMMAND};

	e.u.command.request_id = 79;
	e.u.command.kind = kind;
	e.u.command.target = NODE_NONE;
	snprintf(e.u.command.group, NAME_SIZE, "main");
	bench_feed(b, &e);
	assert_int_equal(b->reply_code, ERR_OK);
}

static void pause_stops_decisions_until_resume(void **state)
{
	struct bench *b = *state;

	say(b, COMMAND_PAUSE);
	bench_lose_primary(b);
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	say(b, COMMAND_RESUME);
	bench_run(b, 1000);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void a_paused_group_still_degrades_if_its_policy_says_so(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.standby_loss = STANDBY_LOSS_DEGRADE;
	bench_begin_again(b, 0, &r);
	bench_run(b, 1000);
	say(b, COMMAND_PAUSE);
	bench_run(b, 1000);
	assert_int_equal(b->orders[N2].role, ORDER_HOLD);
	assert_true(b->orders[N2].is_bring_up);
	b->is_cut[N2] = b->is_cut[N3] = true;
	b->reports[N1].standby_count = 0;
	bench_run(b, 3000);
	assert_int_equal(bench_record(b)->sync_set, 0);
	assert_int_equal(b->orders[N1].sync_members, 0);
	assert_false(b->orders[N1].is_bring_up);
	assert_non_null(strstr(bench_record(b)->reason, "paused by the operator"));
}

/* It has minutes of changes to replay, and its server gives up waiting for that now and then. */
static void a_promotion_lasts_as_long_as_replay_goes_on(void **state)
{
	struct bench *b = *state;
	struct instance_report *p = &b->reports[N2];
	int i;

	bench_lose_primary(b);
	bench_run(b, 1500);
	bench_detach(b, N2, 1500);
	bench_detach(b, N3, 1500);
	p->backlog = 60000;
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->state, STATE_PROMOTING);
	assert_int_equal(bench_record(b)->primary, N2);
	p->step = bench_record(b)->step;
	for (i = 0; i < 50; i++) {
		p->backlog -= 1000;
		bench_run(b, 1000);
		snprintf(p->error, sizeof p->error, "still recovering");
		assert_int_equal(bench_record(b)->state, STATE_PROMOTING);
	}
	bench_run(b, 6000);
	assert_int_equal(bench_record(b)->state, STATE_FENCING);
}

static void a_replica_ahead_of_its_primary_is_unfit_until_it_is_copied(void **state)
{
	struct bench *b = *state;
	const struct group *g = fitness_group(b->ctl, 0);

	b->reports[N1].is_accepting = true;
	b->reports[N2].position = 2000;
	bench_run(b, 6000);
	assert_int_equal(b->orders[N1].sync_members, node_bit(N3));
	assert_true(b->orders[N2].is_reinit);
	b->reports[N1].position = 3000;
	bench_run(b, 1000);
	assert_int_equal(fitness_of(b->ctl, g, N2), UNFIT_BIT(UNFIT_HISTORY));
	b->reports[N2].rebuilds++;
	bench_run(b, 1000);
	assert_int_equal(fitness_of(b->ctl, g, N2), 0);
}

static void old_reports_of_the_primary_put_no_replica_ahead(void **state)
{
	struct bench *b = *state;

	b->reports[N1].is_accepting = true;
	for (int i = 0; i < 10; i++) {
		b->reports[N1].position = b->reports[N2].position++;
		b->reports[N1].standbys[0].flushed = b->reports[N1].standbys[1].flushed = b->reports[N1].position;
		bench_run(b, 1000);
	}
	b->is_deaf[N1] = true; /* like heartbeats that were held up */
	bench_run(b, 10000);
	b->is_deaf[N1] = false;
	b->reports[N1].probe_age_ms = 1500;
	bench_run(b, 10000);
	assert_int_equal(fitness_of(b->ctl, fitness_group(b->ctl, 0), N2), 0);
}

static void a_report_from_before_a_restart_of_the_primarys_agent_puts_no_replica_ahead(void **state)
{
	struct bench *b = *state;

	b->reports[N1].is_accepting = true;
	b->number[N1] += 1000;
	b->profile = "relaxed";
	bench_begin_again(b, 0, NULL);
	bench_run(b, 5000);
	b->reports[N2].position = 2000;
	bench_restart_agent(b, N1);
	bench_run(b, 2600);
	b->reports[N1].position = 2000;
	b->is_unknown[N1] = false;
	bench_run(b, 2000);
	assert_false(b->orders[N2].is_reinit);
	assert_int_equal(fitness_of(b->ctl, fitness_group(b->ctl, 0), N2), 0);
}

static void a_failed_verification_moves_only_a_last_resort(void **state)
{
	struct bench *b = *state;
	struct group_record rec = *bench_record(b);

	b->reports[N1].ports_reached = node_bit(N2) | node_bit(N3);
	b->reports[N2].is_inspected = b->reports[N3].is_inspected = true;
	fitness_set_failed_verify(b->ctl, "main", node_bit(N1));
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	rec.unfit_epoch = rec.epoch;
	bench_begin_again(b, 0, &rec);
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->state, STATE_STEADY);
	fitness_set_failed_verify(b->ctl, "main", node_bit(N1));
	bench_run(b, 1000);
	assert_int_equal(bench_record(b)->state, STATE_CHECKPOINT);
}

static void a_fresh_copy_is_ordered_for_a_replica_only_and_for_a_moment(void **state)
{
	struct bench *b = *state;
	struct err e = ERR_INIT;

	bench_run(b, 1000);
	assert_int_equal(ctl_reinit(b->ctl, "main", N1, b->now_ms, &e), ERR_REFUSED);
	assert_non_null(strstr(e.text, "primary"));
	assert_int_equal(ctl_reinit(b->ctl, "other", N2, b->now_ms, &e), ERR_NOTFOUND);
	assert_int_equal(ctl_reinit(b->ctl, "main", N2, b->now_ms, &e), ERR_OK);
	bench_run(b, 1000);
	assert_true(b->orders[N2].is_reinit);
	assert_false(b->orders[N3].is_reinit);
	b->reports[N2].rebuilds++;
	bench_run(b, 1000);
	assert_false(b->orders[N2].is_reinit);
	assert_int_equal(ctl_reinit(b->ctl, "main", N2, b->now_ms, &e), ERR_OK);
	bench_run(b, 1000);
	assert_true(b->orders[N2].is_reinit);
	bench_run(b, 6000);
	assert_false(b->orders[N2].is_reinit);
	bench_lose_primary(b);
	bench_run(b, 3000);
	assert_int_equal(ctl_reinit(b->ctl, "main", N2, b->now_ms, &e), ERR_REFUSED);
}

/* The cluster may be told who is first before that node has ever started. */
static void the_first_primary_is_created_when_its_node_has_reported(void **state)
{
	struct bench *b = *state;
	struct group_record r = *bench_record(b);

	r.state = STATE_NEW;
	r.epoch = 0;
	r.rule = 0;
	b->reports[N1] = (struct instance_report){.group = "main", .upstream = NODE_NONE};
	b->is_cut[N1] = true;
	bench_begin_again(b, 0, &r);
	bench_run(b, 5000);
	assert_int_equal(bench_record(b)->state, STATE_NEW);
	assert_string_equal(bench_record(b)->reason, "waiting for a report from n1, the first primary");
	b->is_cut[N1] = false;
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->epoch, 1);
	assert_true(b->orders[N1].is_create);
}

static void a_command_for_an_unknown_group_names_the_way_out(void **state)
{
	struct bench *b = *state;
	struct event e = {.type = EVENT_COMMAND};

	e.u.command.request_id = 90;
	e.u.command.kind = COMMAND_PAUSE;
	e.u.command.target = NODE_NONE;
	snprintf(e.u.command.group, NAME_SIZE, "mian");
	bench_feed(b, &e);
	assert_int_equal(b->reply_code, ERR_NOTFOUND);
	assert_non_null(strstr(b->reply, "group list"));
}

static void status_pages_see_who_is_there_and_who_could_take_over(void **state)
{
	struct bench *b = *state;
	char why[256];

	assert_ptr_equal(ctl_find_group(b->ctl, "main"), bench_record(b));
	assert_null(ctl_find_group(b->ctl, "other"));
	assert_int_equal(ctl_instance(b->ctl, 0, N2)->position, 1000);
	assert_null(ctl_instance(b->ctl, 1, N2));
	assert_true(ctl_can_hand_over(b->ctl, 0, why, sizeof why));
	b->is_cut[N2] = true;
	b->reports[N3].process = DBD_PROC_STOPPED;
	bench_run(b, 1000);
	assert_false(ctl_can_hand_over(b->ctl, 0, why, sizeof why));
	assert_string_equal(why, "n2 is not reachable; n3 has no running server");
	assert_false(ctl_is_online(b->ctl, N2, b->now_ms));
	assert_true(ctl_is_online(b->ctl, N3, b->now_ms));
	assert_in_range(ctl_heartbeat_age(b->ctl, N2, b->now_ms), 1000, 1200);
	assert_false(ctl_is_maintenance(b->ctl, N2));
}

static void lost_commit_silences_the_controller(void **state)
{
	struct bench *b = *state;
	struct heartbeat hb = {.node = N1, .number = 9999, .incarnation = 1, .report_count = 1, .reports = &b->reports[N1]};
	struct event e = {.type = EVENT_HEARTBEAT, .now_ms = b->now_ms};

	b->reports[N1].process = DBD_PROC_STOPPED;
	b->reports[N1].is_leased = false;
	e.u.heartbeat = &hb;
	ctl_step(b->ctl, &e, &b->u);
	assert_int_equal(b->u.commit_count, 1);
	e.type = EVENT_COMMITTED;
	e.u.committed.commit_id = b->u.commits[0].id;
	e.u.committed.outcome = COMMIT_LOST;
	ctl_step(b->ctl, &e, &b->u);
	assert_int_equal(b->u.action_count + b->u.commit_count, 0);
	e.type = EVENT_TICK;
	e.now_ms += 10000;
	ctl_step(b->ctl, &e, &b->u);
	assert_int_equal(b->u.action_count + b->u.commit_count, 0);
}

static void fenced(struct bench *b, const char *error)
{
	struct event e = {.type = EVENT_FENCED};

	e.u.fenced.node = N1;
	e.u.fenced.error = error;
	bench_feed(b, &e);
}

static void a_required_fence_command_holds_the_failover_until_it_confirms(void **state)
{
	struct bench *b = *state;

	b->fence = FENCE_REQUIRED;
	bench_begin_again(b, 0, NULL);
	bench_run(b, 1000);
	assert_int_equal(b->fences, 0);
	bench_lose_primary(b);
	bench_run(b, 1000);
	bench_detach(b, N2, 1000);
	bench_detach(b, N3, 1000);
	bench_run(b, 2000);
	assert_int_equal(b->fences, 1);
	assert_int_equal(bench_record(b)->rule, 505);
	fenced(b, "no answer");
	assert_int_equal(bench_record(b)->rule, 503);
	assert_non_null(strstr(bench_record(b)->reason, "no answer"));
	bench_run(b, 5500);
	assert_int_equal(b->fences, 2);
	assert_int_equal(bench_record(b)->epoch, 1);
	fenced(b, "");
	assert_int_equal(bench_record(b)->epoch, 2);
}

static void an_optional_fence_command_holds_nobody_up(void **state)
{
	struct bench *b = *state;

	b->fence = FENCE_OPTIONAL;
	bench_begin_again(b, 0, NULL);
	bench_run(b, 1000);
	bench_lose_primary(b);
	bench_run(b, 1000);
	bench_detach(b, N2, 1000);
	bench_detach(b, N3, 1000);
	bench_run(b, 400);
	assert_int_equal(b->fences, 1);
	assert_int_equal(bench_record(b)->epoch, 2);
}

static void the_rule_table_is_well_formed(void **state)
{
	struct err e = ERR_INIT;

	(void)state;
	if (rules_check(&e) != ERR_OK)
		fail_msg("%s", e.text);
}

static void a_stop_that_precedes_the_failover_does_not_replace_the_fence(void **state)
{
	struct bench *b = *state;

	b->fence = FENCE_REQUIRED;
	bench_begin_again(b, 0, NULL);
	bench_run(b, 1000);
	b->reports[N1].process = DBD_PROC_STOPPED;
	b->reports[N1].is_leased = false;
	b->reports[N1].lease_epoch = 0;
	bench_run(b, 200);
	bench_detach(b, N2, 1000);
	bench_detach(b, N3, 1000);
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->rule, 505); /* an earlier order may still start the server */
	b->reports[N1].step = bench_record(b)->step;
	bench_run(b, 200);
	assert_int_equal(bench_record(b)->epoch, 2);
}

static void a_switchover_whose_target_was_removed_promotes_a_complete_replica(void **state)
{
	struct bench *b = *state;
	struct group_record stored = *bench_record(b);

	stored.state = STATE_STOPPING;
	stored.op = OP_SWITCHOVER;
	b->reports[N1].process = DBD_PROC_STOPPED;
	b->reports[N1].is_clean = true;
	b->reports[N1].is_leased = false;
	b->reports[N1].lease_epoch = 0;
	bench_begin_again(b, 0, &stored);
	bench_run(b, 400);
	assert_int_equal(bench_record(b)->primary, N2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        CTL_TEST(a_switchover_whose_target_was_removed_promotes_a_complete_replica),
	        CTL_TEST(a_stop_that_precedes_the_failover_does_not_replace_the_fence),
	        CTL_TEST(one_heartbeat_is_answered_for_every_group),
	        CTL_TEST(a_healthy_group_is_left_alone),
	        CTL_TEST(dead_primary_is_fenced_before_promotion),
	        CTL_TEST(every_member_of_the_set_must_have_detached),
	        CTL_TEST(the_most_advanced_member_wins),
	        CTL_TEST(a_silent_primary_that_replicas_still_hear_is_waited_for),
	        CTL_TEST(a_replica_that_hangs_holds_no_failover_up),
	        CTL_TEST(a_primary_that_answers_nobody_is_replaced_whoever_asks),
	        CTL_TEST(a_stale_member_is_never_promoted),
	        CTL_TEST(switchover_goes_step_by_step_and_answers),
	        CTL_TEST(a_switchover_whose_target_dies_is_abandoned_at_once),
	        CTL_TEST(a_long_crash_recovery_is_no_failed_restart),
	        CTL_TEST(a_primary_on_a_full_disk_hands_over_to_one_with_room),
	        CTL_TEST(disks_that_fill_together_move_nothing),
	        CTL_TEST(a_hung_checkpoint_on_a_full_disk_is_a_failover),
	        CTL_TEST(an_unclean_stop_on_a_full_disk_is_a_failover),
	        CTL_TEST(switchover_to_an_unfit_node_is_refused_with_the_reason),
	        CTL_TEST(pause_stops_decisions_until_resume),
	        CTL_TEST(a_paused_group_still_degrades_if_its_policy_says_so),
	        CTL_TEST(a_promotion_lasts_as_long_as_replay_goes_on),
	        CTL_TEST(a_replica_ahead_of_its_primary_is_unfit_until_it_is_copied),
	        CTL_TEST(old_reports_of_the_primary_put_no_replica_ahead),
	        CTL_TEST(a_report_from_before_a_restart_of_the_primarys_agent_puts_no_replica_ahead),
	        CTL_TEST(a_failed_verification_moves_only_a_last_resort),
	        CTL_TEST(a_fresh_copy_is_ordered_for_a_replica_only_and_for_a_moment),
	        CTL_TEST(the_first_primary_is_created_when_its_node_has_reported),
	        CTL_TEST(a_command_for_an_unknown_group_names_the_way_out),
	        CTL_TEST(status_pages_see_who_is_there_and_who_could_take_over),
	        CTL_TEST(lost_commit_silences_the_controller),
	        CTL_TEST(a_required_fence_command_holds_the_failover_until_it_confirms),
	        CTL_TEST(an_optional_fence_command_holds_nobody_up),
	        cmocka_unit_test(the_rule_table_is_well_formed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
