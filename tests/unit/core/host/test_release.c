/* When the controller's grants go back: not before the store and vipd have both said that nothing hangs on them any more. The
 * test answers for the two. */
#include "core/host/leader_lease.h"
#include "core/host/release.c" /* the test resets its state */
#include "core/ipc/vip_msg.h"
#include "core/node/outbox.h"
#include "core/records/records.h"
#include "tests/unit/core/node/node_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static struct config_node nodes[] = {{.name = "n1"}, {.name = "n2"}, {.name = "n3"}};
static struct config config = {.nodes = nodes, .nodes_count = 3};
static uint32_t vip_seq; /* of the next request to vipd; 0: there are no addresses */
static int released;     /* how many nodes were told */
static uint64_t released_generation;
static int handed_to;
static bool are_clients_reset;
static store_cb store_answer; /* to the question that the store has not answered yet */
static void *store_arg;

uint32_t leader_vips_block(void)
{
	are_clients_reset = false;
	return vip_seq;
}

uint32_t leader_vips_release(void)
{
	are_clients_reset = true;
	return vip_seq;
}

void outbox_send(int node, char *json)
{
	struct frame f;

	assert_true(codec_scan(&config, config.nodes[node].name, json, strlen(json), &f));
	assert_int_equal(f.type, FRAME_RELEASE);
	assert_string_equal(f.release.resource, "controller");
	released_generation = f.release.value;
	released++;
	free(json);
}

void outbox_drain(void)
{
}

void leader_lease_hand_to(int node)
{
	handed_to = node;
}

void records_set_lease(uint64_t generation, int64_t deadline_ms, store_cb cb, void *arg)
{
	assert_int_equal(generation, release.generation);
	assert_int_equal(deadline_ms, 0);
	assert_null(store_answer);
	store_answer = cb;
	store_arg = arg;
}

pid_t records_server(void)
{
	return 0;
}

static void answer(enum store_outcome outcome)
{
	store_cb cb = store_answer;

	store_answer = NULL;
	cb(store_arg, &(struct store_answer){outcome, NULL, "", ""});
}

static int setup(void **state)
{
	(void)state;
	fake.node.config = &config;
	release = (struct release){0};
	store_process = (struct store_process){0};
	vip_seq = 7;
	released = 0;
	handed_to = NODE_NONE;
	return 0;
}

static void both_must_have_closed(void **state)
{
	struct vip_msg held = {.seq = 7, .flags = VIP_F_HELD}, other = {.seq = 6}, failed = {.seq = 7, .rc = ERR_IO},
	               closed = {.seq = 7};

	(void)state;
	release_begin(4, 2);
	assert_true(are_clients_reset);
	release_vip_answered(&held);
	release_vip_answered(&other);
	release_vip_answered(&failed);
	answer(STORE_DONE);
	assert_int_equal(handed_to, 2);
	assert_int_equal(released, 0);
	release_vip_answered(&closed);
	assert_int_equal(released, 3);
	assert_int_equal(released_generation, 4);
	release_vip_answered(&closed);
	assert_int_equal(released, 3);
}

static void without_a_successor_the_vips_are_only_blocked(void **state)
{
	(void)state;
	release_begin(4, NODE_NONE);
	assert_false(are_clients_reset);
	answer(STORE_DONE);
	release_vip_answered(&(struct vip_msg){.seq = 7, .rc = ERR_TIMEOUT, .flags = VIP_F_HELD});
	assert_int_equal(released, 0);
	release_vip_answered(&(struct vip_msg){.seq = 7, .rc = ERR_TIMEOUT});
	assert_int_equal(released, 3);
}

static void a_store_that_died_is_asked_again(void **state)
{
	(void)state;
	vip_seq = 0;
	release_begin(4, NODE_NONE);
	answer(STORE_UNKNOWN);
	assert_int_equal(released, 0);
	release_store_connected();
	answer(STORE_DONE);
	assert_int_equal(released, 3);
	release_store_connected();
	assert_null(store_answer);
}

static void a_store_that_has_ended_need_not_answer(void **state)
{
	(void)state;
	vip_seq = 0;
	store_process.has_ended = true;
	release_begin(4, NODE_NONE);
	assert_int_equal(released, 3);
	answer(STORE_FAILED);
	assert_int_equal(released, 3);
}

static void an_answer_about_an_older_generation_frees_nothing(void **state)
{
	store_cb cb;
	void *arg;

	(void)state;
	vip_seq = 0;
	release_begin(4, NODE_NONE);
	cb = store_answer;
	arg = store_arg;
	store_answer = NULL;
	release_begin(5, NODE_NONE);
	cb(arg, &(struct store_answer){STORE_DONE, NULL, "", ""});
	assert_int_equal(released, 0);
	answer(STORE_DONE);
	assert_int_equal(released_generation, 5);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup(both_must_have_closed, setup),
	        cmocka_unit_test_setup(without_a_successor_the_vips_are_only_blocked, setup),
	        cmocka_unit_test_setup(a_store_that_died_is_asked_again, setup),
	        cmocka_unit_test_setup(a_store_that_has_ended_need_not_answer, setup),
	        cmocka_unit_test_setup(an_answer_about_an_older_generation_frees_nothing, setup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
