/* How the agent brings a server back as a replica, and keeps it one. */
#include "tests/unit/core/agent/agent_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static void an_old_primary_comes_back_by_rewind_then_by_clone(void **state)
{
	struct bench *b = *state;
	struct order o;

	b->report.epoch = b->report.promoted_epoch = 1;
	bench_report(b);
	o = bench_order(b, ORDER_REPLICA, 2, 9);
	bench_give(b, &o);
	assert_int_equal(b->dbd_verbs[DBD_REWIND] + b->dbd_verbs[DBD_FOLLOW], 0); /* the new primary is not up */
	o.is_rejoin = true;
	bench_give(b, &o);
	assert_int_equal(b->dbd_verbs[DBD_REWIND], 1);
	bench_reply(b, ERR_SQL);
	bench_tick(b, 500);
	o = bench_order(b, ORDER_REPLICA, 2, 9);
	o.is_rejoin = true;
	bench_give(b, &o);
	bench_tick(b, 600);
	assert_int_equal(b->dbd_verbs[DBD_REBUILD], 1);
}

static void a_clone_that_fails_again_and_again_is_tried_less_often(void **state)
{
	struct bench *b = *state;
	struct order o;
	int i, seen = 0;

	b->report.process = DBD_PROC_ABSENT;
	bench_report(b);
	for (i = 0; i < 3000; i++) { /* ten minutes */
		o = bench_order(b, ORDER_REPLICA, 2, 9);
		o.is_rejoin = true;
		bench_give(b, &o);
		if (b->dbd_verbs[DBD_REBUILD] > seen) {
			seen = b->dbd_verbs[DBD_REBUILD];
			bench_reply(b, ERR_IO);
		}
		bench_tick(b, 200);
	}
	assert_in_range(seen, 12, 18);
}

static void a_fresh_copy_that_is_asked_for_is_made_once(void **state)
{
	struct bench *b = *state;
	struct order o;
	int i;

	b->report.process = DBD_PROC_RUNNING;
	b->report.role = DBD_ROLE_REPLICA;
	b->report.is_receiving = 1;
	snprintf(b->report.upstream, sizeof b->report.upstream, "n2");
	bench_report(b);
	for (i = 0; i < 30; i++) {
		o = bench_order(b, ORDER_REPLICA, 2, 9);
		o.is_rejoin = true;
		o.is_reinit = i > 2 && i < 20;
		bench_give(b, &o);
		while (b->last_dbd.type == DBD_STOP || b->last_dbd.type == DBD_REBUILD) {
			b->report.process = DBD_PROC_STOPPED;
			b->report.is_receiving = 0;
			bench_reply(b, ERR_OK);
		}
		bench_tick(b, 200);
	}
	assert_int_equal(b->dbd_verbs[DBD_STOP], 1);
	assert_int_equal(b->dbd_verbs[DBD_REBUILD], 1);
	assert_int_equal(b->dbd_verbs[DBD_FOLLOW], 1);
}

/* Rounds of 200 ms in which every diagnosis ends with rc, and every other verb succeeds, until a copy begins. */
static void be_silent(struct bench *b, int rounds, int rc)
{
	uint8_t process = b->report.process;

	snprintf(b->report.upstream, sizeof b->report.upstream, "n2");
	for (int i = 0; i < rounds && b->dbd_verbs[DBD_REBUILD] == 0; i++) {
		struct order o = bench_order(b, ORDER_REPLICA, 2, 9);
		enum dbd_msg_type verb;

		bench_report(b);
		o.is_rejoin = true;
		bench_give(b, &o);
		while ((verb = b->last_dbd.type) != 0 && verb != DBD_REBUILD) {
			b->last_dbd.type = 0;
			b->report.process = verb == DBD_STOP || verb == DBD_REWIND ? DBD_PROC_STOPPED : process;
			bench_reply(b, verb == DBD_DIAGNOSE ? rc : ERR_OK);
		}
		bench_tick(b, 200);
	}
}

static struct bench *running_replica(void **state)
{
	struct bench *b = *state;

	b->report.process = DBD_PROC_RUNNING;
	b->report.role = DBD_ROLE_REPLICA;
	return b;
}

static void a_replica_that_connects_in_vain_is_lost(void **state)
{
	struct bench *b = running_replica(state);

	for (int i = 0; i < 60; i++) {
		b->report.is_receiving = i % 5 < 2;
		be_silent(b, 1, ERR_STRANDED);
	}
	assert_int_equal(b->dbd_verbs[DBD_REWIND], 1);
}

static void silence_is_no_evidence(void **state)
{
	static const int answers[] = {ERR_OK, ERR_UNREACHABLE, ERR_SQL, ERR_TIMEOUT, ERR_REFUSED, ERR_IO};
	struct bench *b = running_replica(state);

	for (size_t i = 0; i < sizeof answers / sizeof answers[0]; i++)
		be_silent(b, 3000, answers[i]);
	assert_in_range(b->dbd_verbs[DBD_DIAGNOSE], 100, 120);
	assert_int_equal(b->dbd_verbs[DBD_STOP], 0);
	be_silent(b, 300, ERR_STRANDED);
	assert_int_equal(b->dbd_verbs[DBD_REWIND], 1);
	assert_int_equal(b->dbd_verbs[DBD_REBUILD], 1);
}

static void a_replica_that_replays_an_archive_is_left_alone(void **state)
{
	struct bench *b = running_replica(state);

	for (int i = 0; i < 100; i++) {
		b->report.position++;
		be_silent(b, 30, ERR_STRANDED);
	}
	assert_int_equal(b->dbd_verbs[DBD_STOP], 0);
}

static void a_replica_that_dies_soon_after_every_start_is_repaired(void **state)
{
	struct bench *b = running_replica(state);

	for (int i = 0; i < 15; i++) {
		be_silent(b, i <= 10 ? 400 : 20, ERR_OK);
		assert_int_equal(b->dbd_verbs[DBD_REWIND], 0);
		b->report.process = DBD_PROC_STOPPED;
		bench_report(b);
		b->report.process = DBD_PROC_RUNNING;
	}
	be_silent(b, 20, ERR_OK);
	b->report.process = DBD_PROC_STOPPED;
	bench_report(b);
	assert_int_equal(b->dbd_verbs[DBD_REWIND], 1);
}

static void a_failover_does_not_wait_for_a_diagnosis(void **state)
{
	struct bench *b = running_replica(state);
	struct order o;

	be_silent(b, 38, ERR_OK);
	bench_tick(b, 600);
	assert_int_equal(b->last_dbd.type, DBD_DIAGNOSE);
	o = bench_order(b, ORDER_DETACH, 2, 10);
	bench_give(b, &o);
	assert_int_equal(b->last_dbd.type, DBD_DETACH);
}

/* A stopped replica whose verbs all end like this, for so many rounds of 2 s. */
static void rejoin_for(struct bench *b, int rounds, int rc, const char *text)
{
	struct order o;
	int i, answered = 0;

	b->report.process = DBD_PROC_STOPPED;
	bench_report(b);
	for (i = 0; i < rounds * 10; i++) {
		o = bench_order(b, ORDER_REPLICA, 2, 9);
		o.is_rejoin = true;
		bench_give(b, &o);
		if (b->dbd_verbs[DBD_FOLLOW] + b->dbd_verbs[DBD_REWIND] + b->dbd_verbs[DBD_REBUILD] > answered) {
			answered++;
			bench_reply_with(b, rc, text);
		}
		bench_tick(b, 200);
	}
}

/* A restart that somebody asked for, or a clone that this process' predecessor had begun. */
static void an_instance_that_is_busy_is_not_repaired(void **state)
{
	struct bench *b = *state;

	b->reply_mode = DBD_REPLY_BUSY;
	rejoin_for(b, 10, ERR_REFUSED, "a restart is in progress");
	assert_true(b->dbd_verbs[DBD_FOLLOW] > 3);
	assert_int_equal(b->dbd_verbs[DBD_REWIND] + b->dbd_verbs[DBD_REBUILD], 0);
}

static void a_start_that_times_out_says_nothing_of_the_data(void **state)
{
	struct bench *b = *state;

	rejoin_for(b, 20, ERR_TIMEOUT, "no progress");
	assert_true(b->dbd_verbs[DBD_FOLLOW] > 10);
	assert_int_equal(b->dbd_verbs[DBD_REWIND] + b->dbd_verbs[DBD_REBUILD], 0);
}

static void what_cannot_be_cloned_is_started_again(void **state)
{
	struct bench *b = *state;

	rejoin_for(b, 8, ERR_IO, "no space left");
	assert_true(b->dbd_verbs[DBD_REBUILD] > 1);
	assert_true(b->dbd_verbs[DBD_FOLLOW] >= b->dbd_verbs[DBD_REBUILD]);
}

static void a_server_that_starts_for_another_primary_is_started_anew(void **state)
{
	struct bench *b = *state;
	struct order o = bench_order(b, ORDER_REPLICA, 2, 9);

	b->report.process = DBD_PROC_STARTING;
	snprintf(b->report.upstream, sizeof b->report.upstream, "n3");
	bench_report(b);
	bench_give(b, &o);
	bench_tick(b, 200);
	assert_int_equal(b->dbd_verbs[DBD_STOP], 1);
	b->report.process = DBD_PROC_STOPPED;
	bench_reply(b, ERR_OK);
	bench_tick(b, 200);
	assert_int_equal(b->dbd_verbs[DBD_FOLLOW], 1);
	assert_int_equal(b->dbd_verbs[DBD_REWIND], 0);
}

/* However often a rewind ends well: when nothing comes of it, a clone does. */
static void a_replica_that_starves_while_it_starts_is_cloned_in_the_end(void **state)
{
	struct bench *b = *state;

	b->report.process = DBD_PROC_STARTING;
	be_silent(b, 300, ERR_STRANDED);
	assert_int_equal(b->dbd_verbs[DBD_STOP], 0);
	b->report.is_starved = 1;
	be_silent(b, 100, ERR_STRANDED);
	assert_int_equal(b->dbd_verbs[DBD_REWIND], 1);
	assert_int_equal(b->dbd_verbs[DBD_REBUILD], 1);
}

static void data_of_another_system_is_neither_followed_nor_replaced(void **state)
{
	struct bench *b = *state;
	struct order o = bench_order(b, ORDER_REPLICA, 2, 9);
	int i;

	snprintf(b->report.system_id, sizeof b->report.system_id, "111");
	snprintf(o.system_id, sizeof o.system_id, "222");
	o.is_rejoin = true;
	bench_report(b);
	bench_give(b, &o);
	for (i = 0; i < 100; i++)
		bench_tick(b, 200);
	assert_int_equal(b->dbd_verbs[DBD_FOLLOW] + b->dbd_verbs[DBD_REWIND] + b->dbd_verbs[DBD_REBUILD], 0);
	assert_non_null(strstr(agent_heartbeat(b->agent)->reports[0].error, "111"));
}

static void a_replica_without_a_history_id_is_replaced_after_an_upgrade(void **state)
{
	struct bench *b = *state;
	struct order o = bench_order(b, ORDER_REPLICA, 2, 9);

	snprintf(b->report.system_id, sizeof b->report.system_id, "111");
	snprintf(o.system_id, sizeof o.system_id, "222");
	o.is_rejoin = true;
	o.source = SOURCE_STAGED;
	o.history = 70;
	bench_report(b);
	bench_give(b, &o);
	assert_int_equal(b->dbd_verbs[DBD_REBUILD], 0);
	snprintf(b->report.upstream, sizeof b->report.upstream, "n2");
	bench_report(b);
	assert_int_equal(b->dbd_verbs[DBD_REBUILD], 1);
}

static void a_primary_without_data_says_so_until_its_disk_is_there(void **state)
{
	struct bench *b = *state;
	struct order o = bench_order(b, ORDER_PRIMARY, 2, 7);

	o.is_bring_up = true;
	b->report.process = DBD_PROC_ABSENT;
	bench_report(b);
	bench_give(b, &o);
	bench_tick(b, 200);
	assert_non_null(strstr(agent_heartbeat(b->agent)->reports[0].error, "is the disk mounted?"));
	b->report.process = DBD_PROC_STOPPED;
	bench_report(b);
	bench_tick(b, 200);
	assert_string_equal(agent_heartbeat(b->agent)->reports[0].error, "");
}

static void a_replica_of_a_paused_group_comes_back_with_its_host_and_stays_down_when_stopped_by_hand(void **state)
{
	struct bench *b = *state;
	struct order o = bench_order(b, ORDER_HOLD, 2, 9);

	bench_give(b, &o);
	bench_tick(b, 200);
	assert_int_equal(b->dbd_verbs[DBD_FOLLOW], 0);
	o = bench_order(b, ORDER_HOLD, 2, 9);
	o.is_bring_up = true;
	bench_give(b, &o);
	assert_int_equal(b->dbd_verbs[DBD_FOLLOW], 1);
	b->report.process = DBD_PROC_RUNNING;
	b->report.role = DBD_ROLE_REPLICA;
	bench_reply(b, ERR_OK);
	b->report.process = DBD_PROC_STOPPED;
	b->report.role = DBD_ROLE_UNKNOWN;
	bench_report(b);
	bench_tick(b, 2000);
	assert_int_equal(b->dbd_verbs[DBD_FOLLOW], 1);
}

static void a_replica_receives_from_the_one_it_is_told_and_is_repaired_by_the_primary(void **state)
{
	struct bench *b = *state;
	struct order o = bench_order(b, ORDER_REPLICA, 2, 9);

	o.follow = 1 << N3;
	o.is_rejoin = true;
	b->report.process = DBD_PROC_STOPPED;
	b->report.epoch = 1;
	bench_report(b);
	bench_give(b, &o);
	for (int i = 0; i < 3; i++) {
		assert_int_equal(b->last_dbd.type, DBD_FOLLOW);
		assert_string_equal(b->last_dbd.peer_node, "n3");
		bench_reply(b, ERR_SQL);
		bench_tick(b, 500);
		o = bench_order(b, ORDER_REPLICA, 2, 9);
		o.follow = 1 << N3;
		o.is_rejoin = true;
		bench_give(b, &o);
		bench_tick(b, 600);
	}
	assert_int_equal(b->last_dbd.type, DBD_REWIND);
	assert_string_equal(b->last_dbd.peer_node, "n2");
}

/* A former primary whose rewind is running. */
static void begin_rewind(struct bench *b)
{
	struct order o = bench_order(b, ORDER_REPLICA, 2, 9);

	o.is_rejoin = true;
	b->report.process = DBD_PROC_STOPPED;
	b->report.epoch = b->report.promoted_epoch = 1;
	bench_report(b);
	bench_give(b, &o);
	assert_int_equal(b->last_dbd.type, DBD_REWIND);
}

static void a_reinit_interrupts_a_rewind(void **state)
{
	struct bench *b = *state;
	struct order o;

	begin_rewind(b);
	o = bench_order(b, ORDER_REPLICA, 2, 9);
	o.is_rejoin = o.is_reinit = true;
	bench_give(b, &o);
	assert_int_equal(b->last_dbd.type, DBD_STOP);
	bench_reply(b, ERR_OK);
	assert_int_equal(b->last_dbd.type, DBD_REBUILD);
	bench_give(b, &o);
	assert_int_equal(b->dbd_verbs[DBD_STOP], 1);
}

static void only_a_failover_that_needs_the_instance_interrupts_its_rewind(void **state)
{
	struct bench *b = *state;
	struct order o;

	begin_rewind(b);
	o = bench_order(b, ORDER_DETACH, 2, 10);
	bench_give(b, &o);
	assert_int_equal(b->dbd_verbs[DBD_STOP], 0);
	o.is_bring_up = true;
	bench_give(b, &o);
	assert_int_equal(b->last_dbd.type, DBD_STOP);
	bench_reply(b, ERR_OK);
	assert_int_equal(b->last_dbd.type, DBD_START);
}

static void a_hanging_promotion_is_interrupted_when_another_node_was_chosen(void **state)
{
	struct bench *b = *state;
	struct order o;

	bench_ask_to_promote(b);
	o = bench_order(b, ORDER_REPLICA, 9, 99);
	bench_give(b, &o);
	assert_int_equal(b->dbd_verbs[DBD_STOP], 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        AGENT_TEST(a_reinit_interrupts_a_rewind),
	        AGENT_TEST(only_a_failover_that_needs_the_instance_interrupts_its_rewind),
	        AGENT_TEST(a_hanging_promotion_is_interrupted_when_another_node_was_chosen),
	        AGENT_TEST(an_old_primary_comes_back_by_rewind_then_by_clone),
	        AGENT_TEST(a_clone_that_fails_again_and_again_is_tried_less_often),
	        AGENT_TEST(a_fresh_copy_that_is_asked_for_is_made_once),
	        AGENT_TEST(a_replica_that_connects_in_vain_is_lost),
	        AGENT_TEST(an_instance_that_is_busy_is_not_repaired),
	        AGENT_TEST(silence_is_no_evidence),
	        AGENT_TEST(a_replica_that_dies_soon_after_every_start_is_repaired),
	        AGENT_TEST(a_replica_that_replays_an_archive_is_left_alone),
	        AGENT_TEST(a_failover_does_not_wait_for_a_diagnosis),
	        AGENT_TEST(a_start_that_times_out_says_nothing_of_the_data),
	        AGENT_TEST(what_cannot_be_cloned_is_started_again),
	        AGENT_TEST(a_server_that_starts_for_another_primary_is_started_anew),
	        AGENT_TEST(a_replica_that_starves_while_it_starts_is_cloned_in_the_end),
	        AGENT_TEST(data_of_another_system_is_neither_followed_nor_replaced),
	        AGENT_TEST(a_replica_without_a_history_id_is_replaced_after_an_upgrade),
	        AGENT_TEST(a_primary_without_data_says_so_until_its_disk_is_there),
	        AGENT_TEST(a_replica_of_a_paused_group_comes_back_with_its_host_and_stays_down_when_stopped_by_hand),
	        AGENT_TEST(a_replica_receives_from_the_one_it_is_told_and_is_repaired_by_the_primary),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
