/* What the store relies on inside the private dqlite (docs/adr/0024), on real nodes without our front end. */
#include "core/base/str.h"
#include "store/node/node_disk.h"
#include "store/shim/column.h"
#include "store/shim/interrupt.h"
#include "store/shim/row_limit.h"
#include "tests/unit/store/store_fixture.h"

#include <dqlite.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define WAIT_MS    60000
#define LATENCY_MS 400 /* an election timeout of 6 s: no election that the test did not ask for */
#define VOTER      0

struct server {
	char dir[64], address[32];
	dqlite_node *node;
};

static struct {
	uv_loop_t loop;
	struct server first, second;
	struct dq *dq;
	struct answer answer;
} t;

static void start_server(struct server *s, unsigned id)
{
	fixture_make_dir(s->dir, sizeof s->dir);
	snprintf(s->address, sizeof s->address, "127.0.0.1:%u", fixture_port(id));
	assert_int_equal(dqlite_node_create(id, s->address, s->dir, &s->node), 0);
	assert_int_equal(dqlite_node_set_bind_address(s->node, s->address), 0);
	assert_int_equal(dqlite_node_set_network_latency_ms(s->node, LATENCY_MS), 0);
	assert_int_equal(dqlite_node_start(s->node), 0);
}

static void stop_server(struct server *s)
{
	if (s->node == NULL)
		return;
	assert_int_equal(dqlite_node_stop(s->node), 0);
	dqlite_node_destroy(s->node);
	fixture_remove_dir(s->dir);
}

static int exec(const char *sql)
{
	return fixture_exec(&t.loop, t.dq, sql, &t.answer);
}

static int query(const char *sql)
{
	return fixture_query(&t.loop, t.dq, sql, &t.answer);
}

static struct answer *new_answer(void)
{
	memset(&t.answer, 0, sizeof t.answer);
	return &t.answer;
}

static int wait_code(void)
{
	answer_wait(&t.loop, &t.answer);
	return t.answer.code;
}

/* Sends a statement that interrupt.h knows by the returned id. */
static uint64_t send_marked(const char *sql)
{
	uint64_t id = interrupt_next_id();
	struct buf text = {0};

	interrupt_count(id);
	interrupt_put_mark(&text, id);
	buf_puts(&text, sql);
	dq_query(t.dq, text.data, NULL, 0, answer_dq_cb, new_answer());
	buf_done(&text);
	return id;
}

static bool has_executed(void *sql)
{
	return exec(sql) == 0;
}

static int setup(void **)
{
	memset(&t, 0, sizeof t);
	uv_loop_init(&t.loop);
	interrupt_install();
	start_server(&t.first, 1);
	t.dq = dq_new(&t.loop, t.first.address, "config");
	assert_true(fixture_wait(&t.loop, has_executed, (void *)"CREATE TABLE t (a DATETIME, b BOOLEAN)", WAIT_MS));
	return 0;
}

static int teardown(void **)
{
	dq_close(t.dq, NULL, NULL);
	uv_run(&t.loop, UV_RUN_DEFAULT);
	stop_server(&t.second);
	stop_server(&t.first);
	return uv_loop_close(&t.loop);
}

/* Without the hook, dqlite aborts. */
static void values_are_not_converted_by_declared_type(void **)
{
	assert_int_equal(exec("INSERT INTO t VALUES (1.5, 'text')"), 0);
	assert_int_equal(query("SELECT a, b FROM t"), 0);
	assert_string_equal(t.answer.cells[0], "1.5");
	assert_string_equal(t.answer.cells[1], "text");
}

static void short_name_cb(void *arg, const struct dq_result *r)
{
	assert_int_equal(r->column_count, 1);
	assert_in_range(strlen(r->columns[0]), 1, COLUMN_SHORT_SIZE - 1);
	answer_dq_cb(arg, r);
}

/* Without the hook, dqlite sends the name again and again, and never the row. */
static void a_column_name_longer_than_a_batch_is_shortened(void **)
{
	static char sql[70100];

	snprintf(sql, sizeof sql, "SELECT 1 AS c%0*d", 70000, 0);
	dq_query(t.dq, sql, NULL, 0, short_name_cb, new_answer());
	assert_int_equal(wait_code(), 0);
	assert_int_equal(t.answer.rows, 1);
}

static void a_row_over_the_limit_is_refused(void **)
{
	char sql[96];

	dq_reset(t.dq); /* the limit also applies before a connection has read a page */
	snprintf(sql, sizeof sql, "SELECT zeroblob(%d), zeroblob(%d)", ROW_MAX_BYTES / 2, ROW_MAX_BYTES / 2 + 1);
	assert_int_equal(query(sql), SQLITE_TOOBIG);
	assert_int_equal(query("SELECT 1"), 0);
}

static void an_error_after_some_rows_keeps_its_code_and_text(void **)
{
	assert_int_equal(query("SELECT abs(column1) FROM (VALUES (1), (2), (-9223372036854775807 - 1))"), SQLITE_ERROR);
	assert_string_equal(t.answer.message, "integer overflow");
}

static _Atomic int pages_read_on_open;

/* Runs after dqlite's own extension, which was registered earlier. */
static int count_pages_read(sqlite3 *db, const char **, const struct sqlite3_api_routines *)
{
	int pages, unused;
	int rc = sqlite3_db_status(db, SQLITE_DBSTATUS_CACHE_MISS, &pages, &unused, false);

	pages_read_on_open = pages;
	return rc;
}

static void opening_a_connection_reads_no_page(void **)
{
	pages_read_on_open = -1;
	assert_int_equal(sqlite3_auto_extension((void (*)(void))count_pages_read), SQLITE_OK);
	dq_reset(t.dq);
	assert_int_equal(query("SELECT 1"), 0);
	sqlite3_cancel_auto_extension((void (*)(void))count_pages_read);
	assert_int_equal(pages_read_on_open, 0);
}

static bool has_started(void *id)
{
	return interrupt_has_started(*(uint64_t *)id);
}

static void a_running_statement_can_be_interrupted(void **)
{
	uint64_t id = send_marked("WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT max(n) FROM r");

	assert_true(fixture_wait(&t.loop, has_started, &id, WAIT_MS));
	interrupt_request(id);
	assert_int_equal(wait_code(), SQLITE_INTERRUPT);
	interrupt_forget(id);
}

static bool has_rows(void *)
{
	return t.answer.rows > 0;
}

static void closing_a_connection_during_a_result_ends_its_transaction(void **)
{
	assert_int_equal(exec("BEGIN; INSERT INTO t VALUES (1, 1)"), 0);
	dq_query(t.dq, "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT n FROM r", NULL, 0, answer_dq_cb,
	         new_answer());
	assert_true(fixture_wait(&t.loop, has_rows, NULL, WAIT_MS));
	dq_reset(t.dq);
	assert_int_equal(wait_code(), DQ_DISCONNECTED);
	assert_true(fixture_wait(&t.loop, has_executed, (void *)"INSERT INTO t VALUES (2, 2)", WAIT_MS));
	assert_int_equal(query("SELECT group_concat(a) FROM t"), 0);
	assert_string_equal(t.answer.cells[0], "2");
}

static void changed_rows_are_counted(void **)
{
	uint64_t id = send_marked("INSERT INTO t VALUES (1, 1), (2, 2), (3, 3) RETURNING a"), changes;

	assert_int_equal(wait_code(), 0);
	assert_true(interrupt_take_count(id, &changes));
	assert_int_equal(changes, 3);
}

static bool can_borrow(void *id)
{
	sqlite3 *db = interrupt_borrow(*(uint64_t *)id);

	if (db != NULL)
		interrupt_give_back(db);
	return db != NULL;
}

static void assert_pragma(sqlite3 *db, const char *name, const char *expected)
{
	char sql[64];
	sqlite3_stmt *stmt;

	snprintf(sql, sizeof sql, "PRAGMA %s", name);
	assert_int_equal(sqlite3_prepare_v2(db, sql, -1, &stmt, NULL), SQLITE_OK);
	assert_int_equal(sqlite3_step(stmt), SQLITE_ROW);
	if (strcmp((const char *)sqlite3_column_text(stmt, 0), expected) != 0)
		fail_msg("%s is %s, not %s", name, sqlite3_column_text(stmt, 0), expected);
	sqlite3_finalize(stmt);
}

static int read_option(sqlite3 *db, int option)
{
	int value = -1;

	assert_int_equal(sqlite3_db_config(db, option, -1, &value), SQLITE_OK);
	return value;
}

static void assert_settings(bool is_system)
{
	static const char *const pragmas[][2] = {
	        {"wal_autocheckpoint", "0"},
	        {"journal_mode", "wal"},
	        {"page_size", "4096"},
	        {"locking_mode", "normal"},
	        {"foreign_keys", "1"},
	        {"read_uncommitted", "0"},
	        {"busy_timeout", "0"},
	        {"recursive_triggers", "0"},
	        {"auto_vacuum", "0"},
	        {"encoding", "UTF-8"},
	        {"threads", "0"},
	        {"cache_spill", "15857"}, /* 64 MB, with SQLite's overhead for each page */
	};
	uint64_t id = send_marked("SELECT count(*) FROM sqlite_schema");
	sqlite3 *db;

	assert_int_equal(wait_code(), 0);
	assert_true(fixture_wait(&t.loop, can_borrow, &id, WAIT_MS));
	db = interrupt_borrow(id);
	assert_int_equal(sqlite3_exec(db, "PRAGMA wal_checkpoint", NULL, NULL, NULL), SQLITE_AUTH);
	sqlite3_set_authorizer(db, NULL, NULL); /* it hides some of them */
	interrupt_give_back(db);
	for (size_t i = 0; i < countof(pragmas); i++)
		assert_pragma(db, pragmas[i][0], pragmas[i][1]);
	assert_pragma(db, "analysis_limit", "1000");
	assert_pragma(db, "secure_delete", is_system ? "1" : "2");
	if (!is_system)
		assert_pragma(db, "max_page_count", "131072");
	assert_int_equal(read_option(db, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE), 1);
	assert_int_equal(read_option(db, SQLITE_DBCONFIG_ENABLE_TRIGGER), 1);
	assert_int_equal(read_option(db, SQLITE_DBCONFIG_WRITABLE_SCHEMA), 0);
	assert_int_equal(read_option(db, SQLITE_DBCONFIG_LEGACY_ALTER_TABLE), 0);
	assert_int_equal(read_option(db, SQLITE_DBCONFIG_DEFENSIVE), 0);
	assert_int_equal(sqlite3_limit(db, SQLITE_LIMIT_LENGTH, -1), ROW_MAX_BYTES);
	assert_non_null(sqlite3_db_mutex(db));
}

/* The connection that creates a database is set up differently from later ones. */
static void connections_have_their_settings(void **)
{
	assert_settings(false);
	dq_reset(t.dq);
	assert_settings(false);
	dq_close(t.dq, NULL, NULL);
	t.dq = dq_new(&t.loop, t.first.address, "mha");
	assert_settings(true);
	dq_reset(t.dq);
	assert_settings(true);
}

/* A short read on a former leader's connection would miss the new leader's commits. */
static void a_former_leader_lends_no_connection(void **)
{
	uint64_t id;

	start_server(&t.second, 2);
	dq_add(t.dq, 2, t.second.address, answer_dq_cb, new_answer());
	assert_int_equal(wait_code(), 0);
	dq_assign(t.dq, 2, VOTER, answer_dq_cb, new_answer());
	assert_int_equal(wait_code(), 0);
	id = send_marked("SELECT count(*) FROM t");
	assert_int_equal(wait_code(), 0);
	assert_true(fixture_wait(&t.loop, can_borrow, &id, WAIT_MS));
	dq_transfer(t.dq, 2, answer_dq_cb, new_answer());
	assert_int_equal(wait_code(), 0);
	assert_false(can_borrow(&id));
}

/* Taken for data, dqlite's lock file would hide that a node has received nothing yet. */
static void a_lock_file_alone_is_not_data(void **)
{
	struct node_disk disk = {0};

	start_server(&t.second, 2);
	STR_COPY(disk.data_dir, t.second.dir);
	assert_false(node_disk_has_data(&disk));
	STR_COPY(disk.data_dir, t.first.dir);
	assert_true(node_disk_has_data(&disk));
}

#define WITH_NODE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
	        WITH_NODE(values_are_not_converted_by_declared_type),
	        WITH_NODE(a_column_name_longer_than_a_batch_is_shortened),
	        WITH_NODE(a_row_over_the_limit_is_refused),
	        WITH_NODE(an_error_after_some_rows_keeps_its_code_and_text),
	        WITH_NODE(opening_a_connection_reads_no_page),
	        WITH_NODE(a_running_statement_can_be_interrupted),
	        WITH_NODE(closing_a_connection_during_a_result_ends_its_transaction),
	        WITH_NODE(changed_rows_are_counted),
	        WITH_NODE(connections_have_their_settings),
	        WITH_NODE(a_former_leader_lends_no_connection),
	        WITH_NODE(a_lock_file_alone_is_not_data),
	};

	signal(SIGPIPE, SIG_IGN);
	if (argc > 1)
		cmocka_set_test_filter(argv[1]);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
