#include "tests/unit/store/node_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

struct bench t;

const char *const bench_init_args[] = {"test", FIXTURE_UUID, "fast"};

void bench_start(void)
{
	struct err e = ERR_INIT;

	if (node_start(&t.loop, &t.config, &t.node, &e) != 0)
		fail_msg("%s", e.text);
	t.admin = admin_new(&t.loop, t.node, &t.config);
	t.dq = dq_new(&t.loop, node_local_address(t.node), "config");
}

void bench_set_cb(void *arg)
{
	*(bool *)arg = true;
}

bool bench_is_set(void *arg)
{
	return *(bool *)arg;
}

void bench_stop(void)
{
	bool dq_done = false, admin_done = false;

	dq_close(t.dq, bench_set_cb, &dq_done);
	admin_close(t.admin, bench_set_cb, &admin_done);
	node_stop(t.node);
	assert_true(fixture_wait(&t.loop, bench_is_set, &dq_done, 5000));
	assert_true(fixture_wait(&t.loop, bench_is_set, &admin_done, 5000));
}

struct answer *bench_call(const char *name, const char *const *args, size_t n)
{
	memset(&t.answer, 0, sizeof t.answer);
	admin_call(t.admin, name, args, n, answer_admin_cb, &t.answer);
	assert_false(t.answer.is_done);
	answer_wait(&t.loop, &t.answer);
	return &t.answer;
}

struct answer *bench_show(const char *what)
{
	memset(&t.answer, 0, sizeof t.answer);
	admin_show(t.admin, what, answer_admin_cb, &t.answer);
	answer_wait(&t.loop, &t.answer);
	return &t.answer;
}

void bench_exec(const char *sql)
{
	if (fixture_exec(&t.loop, t.dq, sql, &t.answer) != 0)
		fail_msg("%s: %d %s", sql, t.answer.code, t.answer.message);
}

const char *bench_query(const char *sql)
{
	if (fixture_query(&t.loop, t.dq, sql, &t.answer) != 0)
		fail_msg("%s: %d %s", sql, t.answer.code, t.answer.message);
	return t.answer.cells[0];
}

bool bench_is_leader(void *unused)
{
	(void)unused;
	return node_leader(t.node)->is_self;
}

int bench_fresh(void **state)
{
	(void)state;
	memset(&t, 0, sizeof t);
	fixture_make_dir(t.dir, sizeof t.dir);
	fixture_config(&t.config, NODE_NAME, "127.0.0.1", fixture_port(0), t.dir);
	uv_loop_init(&t.loop);
	bench_start();
	return 0;
}

int bench_member(void **state)
{
	bench_fresh(state);
	if (bench_call("mha_init", bench_init_args, 3)->code != 0)
		fail_msg("%s", t.answer.message);
	return 0;
}

int bench_teardown(void **state)
{
	(void)state;
	if (t.node != NULL)
		bench_stop();
	uv_run(&t.loop, UV_RUN_DEFAULT);
	assert_int_equal(uv_loop_close(&t.loop), 0);
	fixture_config_done(&t.config);
	fixture_remove_dir(t.dir);
	return 0;
}
