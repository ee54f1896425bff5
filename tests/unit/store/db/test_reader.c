/* Reads against a real dqlite node in this process: the short ones, which no request is made for, and the others. */
#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/db/quick.h"
#include "store/db/reader.h"
#include "store/node/node.h"
#include "store/shim/interrupt.h"
#include "store/shim/schema_check.h"
#include "store/shim/workers.h"
#include "tests/unit/store/store_fixture.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define COMMITS 300

static struct {
	char dir[64];
	uv_loop_t loop;
	struct config config;
	struct node *node;
	struct reader *reader;
	struct dq *dq;
	struct answer answer;
	struct quick *quick;
} t;

static void write_ok(const char *sql)
{
	if (fixture_exec(&t.loop, t.dq, sql, &t.answer) != 0)
		fail_msg("%s: %d %s", sql, t.answer.code, t.answer.message);
}

static const char *read_one(const char *sql)
{
	memset(&t.answer, 0, sizeof t.answer);
	(void)reader_run(t.reader, sql, NULL, 0, answer_dq_cb, &t.answer);
	assert_false(t.answer.is_done); /* never from inside the call */
	answer_wait(&t.loop, &t.answer);
	return t.answer.code == 0 ? t.answer.cells[0] : t.answer.message;
}

/* Without dqlite, or not at all. */
static bool read_quickly(const char *sql, int64_t key, struct dq_result *ret)
{
	static struct kept_rows rows;
	struct dq_value v = {.type = DQ_INTEGER, .u.i = key};

	kept_rows_done(&rows);
	if (!quick_run(t.quick, SCHEMA_ANY, sql, &v, 1, &rows))
		return false;
	kept_rows_show(&rows, ret);
	return true;
}

static void set_cb(void *arg)
{
	*(bool *)arg = true;
}

static bool is_set(void *arg)
{
	return *(bool *)arg;
}

static bool is_quick(void *unused)
{
	struct dq_result r;

	(void)unused;
	return read_quickly("SELECT id FROM r WHERE id = ?", 1, &r);
}

static int setup(void **state)
{
	struct err e = ERR_INIT;

	(void)state;
	memset(&t, 0, sizeof t);
	fixture_make_dir(t.dir, sizeof t.dir);
	fixture_config(&t.config, "n1", "127.0.0.1", fixture_port(0), t.dir);
	uv_loop_init(&t.loop);
	interrupt_install();
	assert_int_equal(workers_hold(&e), 0); /* as every program does: libuv has only four threads */
	if (node_start(&t.loop, &t.config, &t.node, &e) != 0 || node_init(t.node, "test", FIXTURE_UUID, "fast", &e) != 0)
		fail_msg("%s", e.text);
	t.dq = dq_new(&t.loop, node_local_address(t.node), "config");
	t.reader = reader_new(&t.loop, node_local_address(t.node), "config");
	write_ok("CREATE TABLE r (id INTEGER PRIMARY KEY, name TEXT, data BLOB)");
	write_ok("INSERT INTO r VALUES (1, 'one', x'00ff'), (2, '', NULL), (3, 'h\xc3\xa4', zeroblob(100000))");
	assert_string_equal(read_one("SELECT name FROM r WHERE id = 1"), "one");
	t.quick = quick_new(&t.loop, node_local_address(t.node), "config");
	assert_true(fixture_wait(&t.loop, is_quick, NULL, 60000)); /* the first ones only make it look for the leader */
	return 0;
}

static int teardown(void **state)
{
	bool is_closed = false, is_reader_closed = false, is_quick_closed = false;

	(void)state;
	reader_close(t.reader, set_cb, &is_reader_closed);
	quick_close(t.quick, set_cb, &is_quick_closed);
	dq_close(t.dq, set_cb, &is_closed);
	assert_true(fixture_wait(&t.loop, is_set, &is_reader_closed, 60000));
	assert_true(fixture_wait(&t.loop, is_set, &is_quick_closed, 60000));
	assert_true(fixture_wait(&t.loop, is_set, &is_closed, 60000));
	node_stop(t.node);
	uv_run(&t.loop, UV_RUN_DEFAULT);
	assert_int_equal(uv_loop_close(&t.loop), 0);
	workers_release();
	fixture_config_done(&t.config);
	fixture_remove_dir(t.dir);
	return 0;
}

static void short_reads_need_no_request(void **state)
{
	struct dq_result r;

	(void)state;
	assert_true(read_quickly("SELECT id, name, data FROM r WHERE id <= ? ORDER BY id", 2, &r));
	assert_int_equal(r.row_count, 2);
	assert_int_equal(r.column_count, 3);
	assert_string_equal(r.columns[1], "name");
	assert_int_equal(r.values[0].u.i, 1);
	assert_string_equal(r.values[1].u.s.data, "one");
	assert_memory_equal(r.values[2].u.s.data, "\x00\xff", 2);
	assert_int_equal(r.values[4].u.s.len, 0);
	assert_int_equal(r.values[5].type, DQ_NULL);
	assert_true(read_quickly("SELECT name FROM r WHERE id = ?", 99, &r));
	assert_int_equal(r.row_count, 0);
}

static void everything_else_is_dqlites(void **state)
{
	static const char *const others[] = {
	        "SELECT data FROM r WHERE id = ? + 2", /* too large */
	        "WITH RECURSIVE n(i) AS (SELECT ? UNION ALL SELECT i+1 FROM n WHERE i < 30000) SELECT max(i) FROM n", /* long */
	        "SELECT length(zeroblob(?*1000000))",
	        "SELECT 1 FROM missing WHERE id = ?",
	        "PRAGMA user_version",
	        "INSERT INTO r (id) VALUES (? + 10) RETURNING id",
	};
	struct dq_result r;

	(void)state;
	for (size_t i = 0; i < sizeof others / sizeof others[0]; i++)
		if (read_quickly(others[i], 1, &r))
			fail_msg("was read quickly: %s", others[i]);
	assert_string_equal(read_one("SELECT count(*) FROM r"), "3"); /* the INSERT had no effect */
	assert_string_equal(read_one("SELECT length(data) FROM r WHERE id = 3"), "100000");
	assert_string_equal(read_one("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 300000) SELECT "
	                             "max(i) FROM n"),
	                    "300000");
	assert_non_null(strstr(read_one("SELECT 1 FROM missing"), "no such table"));
}

static void each_commit_is_seen(void **state)
{
	char sql[80], expected[16];

	(void)state;
	for (int i = 0; i < COMMITS; i++) {
		snprintf(sql, sizeof sql, "UPDATE r SET name = %d WHERE id = 1", i);
		snprintf(expected, sizeof expected, "%d", i);
		write_ok(sql);
		assert_string_equal(read_one("SELECT name FROM r WHERE id = 1"), expected);
	}
}

static void new_columns_are_seen(void **state)
{
	struct dq_result r;

	(void)state;
	assert_true(read_quickly("SELECT * FROM r WHERE id = ?", 1, &r));
	assert_int_equal(r.column_count, 3);
	write_ok("ALTER TABLE r ADD COLUMN more TEXT DEFAULT 'm'");
	assert_true(read_quickly("SELECT * FROM r WHERE id = ?", 1, &r));
	assert_int_equal(r.column_count, 4);
	assert_string_equal(r.columns[3], "more");
	assert_string_equal(r.values[3].u.s.data, "m");
}

static void more_statements_than_are_kept(void **state)
{
	struct dq_result r;
	char sql[64];

	(void)state;
	for (int round = 0; round < 2; round++) {
		for (int i = 0; i < 100; i++) {
			snprintf(sql, sizeof sql, "SELECT id + %d FROM r WHERE id = ?", i);
			assert_true(read_quickly(sql, 1, &r));
			assert_int_equal(r.values[0].u.i, i + 1);
		}
	}
}

/* They hold every connection that dqlite is asked on; the short one is answered all the same. */
static void the_kept_statements_do_not_grow(void **)
{
	sqlite3 *db;
	size_t count = 0;

	assert_int_equal(sqlite3_open(":memory:", &db), SQLITE_OK);
	for (int i = 0; i < 3000; i++) {
		sqlite3_stmt *pin;
		char sql[32];

		snprintf(sql, sizeof sql, "SELECT %d", i);
		assert_null(quick_find(db, sql));
		assert_non_null(quick_prepare(db, sql));
		assert_int_equal(schema_check(db, 1, &pin), SQLITE_OK);
		sqlite3_reset(pin);
	}
	for (sqlite3_stmt *stmt; (stmt = sqlite3_next_stmt(db, nullptr)) != nullptr; count++)
		sqlite3_finalize(stmt);
	assert_in_range(count, 32, 33);
	sqlite3_close(db);
}

static void endless_reads_do_not_hold_up_short_ones(void **state)
{
	struct answer endless[8] = {0};
	struct reader_job *jobs[8];

	(void)state;
	for (int i = 0; i < 8; i++)
		jobs[i] = reader_run(t.reader,
		                     "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT max(i) FROM n", NULL,
		                     0, answer_dq_cb, &endless[i]);
	for (int i = 0; i < 100; i++)
		assert_string_equal(read_one("SELECT name FROM r WHERE id = 1"), "one");
	for (int i = 0; i < 8; i++) {
		assert_false(endless[i].is_done);
		reader_abandon(jobs[i]);
	}
}

/* The first read of a new reader finds no connection for short reads yet, and more long ones than can run. */
static void a_short_read_gets_another_try_while_it_waits(void **state)
{
	enum { MORE_THAN_CAN_RUN = 70 };
	static struct answer endless[MORE_THAN_CAN_RUN];
	struct reader_job *jobs[MORE_THAN_CAN_RUN];
	bool is_closed = false;

	(void)state;
	reader_close(t.reader, set_cb, &is_closed);
	assert_true(fixture_wait(&t.loop, is_set, &is_closed, 60000));
	t.reader = reader_new(&t.loop, node_local_address(t.node), "config");
	for (int i = 0; i < MORE_THAN_CAN_RUN; i++)
		jobs[i] = reader_run(t.reader,
		                     "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n) SELECT max(i) FROM n", NULL,
		                     0, answer_dq_cb, &endless[i]);
	assert_string_equal(read_one("SELECT name FROM r WHERE id = 1"), "one");
	for (int i = 0; i < MORE_THAN_CAN_RUN; i++)
		reader_abandon(jobs[i]);
}

/* Another connection of dqlite's holds every lock that a read needs. SQLite would try for ten seconds, and the loop with it. */
static void locks_of_others_are_not_waited_for(void **state)
{
	enum { FIRST_READ_LOCK = 3, READ_LOCKS = 5 }; /* SQLite's */
	uint64_t id = interrupt_next_id();
	struct buf sql = {0};
	struct dq_result r;
	sqlite3_file *file;
	sqlite3 *other;
	int64_t start_ms;

	(void)state;
	interrupt_put_mark(&sql, id);
	buf_puts(&sql, "SELECT 1");
	assert_int_equal(fixture_query(&t.loop, t.dq, sql.data, &t.answer), 0);
	buf_done(&sql);
	other = interrupt_borrow(id);
	assert_non_null(other);
	interrupt_give_back(other);
	assert_int_equal(sqlite3_file_control(other, NULL, SQLITE_FCNTL_FILE_POINTER, &file), SQLITE_OK);
	assert_int_equal(file->pMethods->xShmLock(file, FIRST_READ_LOCK, READ_LOCKS, SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE),
	                 SQLITE_OK);
	start_ms = clock_now_ms();
	assert_false(read_quickly("SELECT id FROM r WHERE id = ?", 1, &r));
	assert_true(clock_now_ms() - start_ms < 5000);
	assert_int_equal(file->pMethods->xShmLock(file, FIRST_READ_LOCK, READ_LOCKS, SQLITE_SHM_UNLOCK | SQLITE_SHM_EXCLUSIVE),
	                 SQLITE_OK);
	assert_true(read_quickly("SELECT id FROM r WHERE id = ?", 1, &r));
}

static void abandoned_before_it_began(void **state)
{
	struct answer never = {0};
	struct reader_job *j;

	(void)state;
	j = reader_run(t.reader, "SELECT 1", NULL, 0, answer_dq_cb, &never);
	reader_abandon(j);
	assert_string_equal(read_one("SELECT 2"), "2");
	assert_false(never.is_done);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup_teardown(short_reads_need_no_request, setup, teardown),
	        cmocka_unit_test_setup_teardown(everything_else_is_dqlites, setup, teardown),
	        cmocka_unit_test_setup_teardown(each_commit_is_seen, setup, teardown),
	        cmocka_unit_test_setup_teardown(new_columns_are_seen, setup, teardown),
	        cmocka_unit_test_setup_teardown(more_statements_than_are_kept, setup, teardown),
	        cmocka_unit_test(the_kept_statements_do_not_grow),
	        cmocka_unit_test_setup_teardown(endless_reads_do_not_hold_up_short_ones, setup, teardown),
	        cmocka_unit_test_setup_teardown(a_short_read_gets_another_try_while_it_waits, setup, teardown),
	        cmocka_unit_test_setup_teardown(locks_of_others_are_not_waited_for, setup, teardown),
	        cmocka_unit_test_setup_teardown(abandoned_before_it_began, setup, teardown),
	};

	signal(SIGPIPE, SIG_IGN);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
