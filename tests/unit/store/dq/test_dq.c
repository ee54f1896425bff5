/* What the client for SQL promises, and the migrations that run through it. */
#include "core/base/clock.h"
#include "core/base/str.h"
#include "tests/unit/store/node_fixture.h"
#include "store/dq/migrate.h"
#include "store/shim/interrupt.h"

#include <setjmp.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include <cmocka.h>

static void values_of_every_type_come_back(void **state)
{
	struct dq_value v[5] = {{.type = DQ_INTEGER},
	                        {.type = DQ_FLOAT},
	                        {.type = DQ_TEXT},
	                        {.type = DQ_BLOB},
	                        {.type = DQ_NULL}};

	(void)state;
	v[0].u.i = INT64_MIN;
	v[1].u.f = 2.5;
	v[2].u.s.data = "h\xc3\xa4";
	v[2].u.s.len = 3;
	v[3].u.s.data = "abc";
	v[3].u.s.len = 3;
	memset(&t.answer, 0, sizeof t.answer);
	dq_query(t.dq, "SELECT ?, ?, ?, hex(?), ?", v, 5, answer_dq_cb, &t.answer);
	answer_wait(&t.loop, &t.answer);
	assert_int_equal(t.answer.code, 0);
	assert_string_equal(t.answer.cells[0], "-9223372036854775808");
	assert_string_equal(t.answer.cells[1], "2.5");
	assert_string_equal(t.answer.cells[2], "h\xc3\xa4");
	assert_string_equal(t.answer.cells[3], "616263");
	assert_string_equal(t.answer.cells[4], "NULL");
}

static void three_hundred_parameters_arrive(void **state)
{
	struct dq_value v[300];
	struct buf sql = {0};

	(void)state;
	buf_puts(&sql, "SELECT ?");
	for (int i = 0; i < 300; i++) {
		v[i].type = DQ_INTEGER;
		v[i].u.i = i;
		if (i > 0)
			buf_puts(&sql, "+?");
	}
	memset(&t.answer, 0, sizeof t.answer);
	dq_query(t.dq, sql.data, v, 300, answer_dq_cb, &t.answer);
	answer_wait(&t.loop, &t.answer);
	assert_string_equal(t.answer.cells[0], "44850");
	buf_done(&sql);
}

static void long_results_come_in_parts_and_in_order(void **state)
{
	(void)state;
	bench_query("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 30000) SELECT i FROM n");
	assert_int_equal(t.answer.rows, 30000);
	assert_true(t.answer.calls > 1);
	assert_string_equal(t.answer.cells[1000], "1001");
}

static void large_values_pass_both_ways(void **state)
{
	size_t len = 3000000;
	struct dq_value v = {.type = DQ_TEXT};
	char *text = malloc(len);

	(void)state;
	memset(text, 'x', len);
	v.u.s.data = text;
	v.u.s.len = len;
	bench_exec("CREATE TABLE big (b TEXT)");
	memset(&t.answer, 0, sizeof t.answer);
	dq_exec(t.dq, "INSERT INTO big VALUES (?)", &v, 1, answer_dq_cb, &t.answer);
	answer_wait(&t.loop, &t.answer);
	assert_int_equal(t.answer.code, 0);
	assert_string_equal(bench_query("SELECT length(b) FROM big"), "3000000");
	bench_query("SELECT b FROM big");
	assert_int_equal(t.answer.rows, 1);
	free(text);
}

static void errors_carry_their_code_and_text(void **state)
{
	(void)state;
	assert_int_equal(fixture_exec(&t.loop, t.dq, "NONSENSE", &t.answer), 1);
	assert_non_null(strstr(t.answer.message, "syntax error"));
	bench_exec("CREATE TABLE u (i INTEGER PRIMARY KEY)");
	bench_exec("INSERT INTO u VALUES (1)");
	assert_int_equal(t.answer.changes, 1);
	assert_int_equal(fixture_exec(&t.loop, t.dq, "INSERT INTO u VALUES (1)", &t.answer), 1555);
	assert_int_equal(fixture_query(&t.loop, t.dq, "SELECT * FROM nothing", &t.answer), 1);
	assert_string_equal(bench_query("SELECT count(*) FROM u"), "1"); /* the connection still serves */
}

static void requests_queue_in_order(void **state)
{
	static struct answer answers[50];

	(void)state;
	memset(answers, 0, sizeof answers);
	bench_exec("CREATE TABLE q (i INTEGER PRIMARY KEY AUTOINCREMENT, v INTEGER)");
	for (int i = 0; i < 50; i++) {
		struct dq_value v = {.type = DQ_INTEGER};

		v.u.i = i;
		dq_exec(t.dq, "INSERT INTO q (v) VALUES (?)", &v, 1, answer_dq_cb, &answers[i]);
	}
	answer_wait(&t.loop, &answers[49]);
	for (int i = 0; i < 50; i++)
		assert_true(answers[i].is_done && answers[i].code == 0);
	assert_string_equal(bench_query("SELECT count(*) FROM q WHERE v = i - 1"), "50");
}

static void second_writer_is_told_busy(void **state)
{
	struct dq *other = dq_new(&t.loop, node_local_address(t.node), "config");

	(void)state;
	bench_exec("CREATE TABLE w (i)");
	bench_exec("BEGIN IMMEDIATE");
	bench_exec("INSERT INTO w VALUES (1)");
	assert_int_equal(fixture_exec(&t.loop, other, "BEGIN IMMEDIATE", &t.answer), 5);
	bench_exec("COMMIT");
	assert_int_equal(fixture_exec(&t.loop, other, "BEGIN IMMEDIATE", &t.answer), 0);
	assert_int_equal(fixture_exec(&t.loop, other, "ROLLBACK", &t.answer), 0);
	dq_close(other, NULL, NULL);
}

static void reset_rolls_the_transaction_back(void **state)
{
	static struct answer pending;

	(void)state;
	memset(&pending, 0, sizeof pending);
	bench_exec("CREATE TABLE r (i)");
	bench_exec("BEGIN IMMEDIATE");
	bench_exec("INSERT INTO r VALUES (1)");
	dq_exec(t.dq, "INSERT INTO r VALUES (2)", NULL, 0, answer_dq_cb, &pending);
	dq_reset(t.dq);
	assert_false(pending.is_done);
	assert_string_equal(bench_query("SELECT count(*) FROM r"), "0");
	assert_true(pending.is_done);
	assert_int_equal(pending.code, DQ_DISCONNECTED);
}

static int refuse_rollback(void *arg, int action, const char *verb, const char *detail, const char *schema, const char *trigger)
{
	(void)arg, (void)detail, (void)schema, (void)trigger;
	return action == SQLITE_TRANSACTION && strcmp(verb, "ROLLBACK") == 0 ? SQLITE_DENY : SQLITE_OK;
}

static void a_failed_rollback_leaves_no_transaction_to_join(void **state)
{
	uint64_t id = interrupt_next_id();
	int64_t limit_ms = clock_now_ms() + 10000;
	struct buf insert = {0};
	sqlite3 *db;

	(void)state;
	interrupt_install(); /* for new connections */
	dq_reset(t.dq);
	interrupt_put_mark(&insert, id);
	buf_puts(&insert, "INSERT INTO half VALUES (1)");
	bench_exec("CREATE TABLE half (i)");
	bench_exec("BEGIN IMMEDIATE");
	bench_exec(insert.data);
	buf_done(&insert);
	db = interrupt_borrow_in_tx(id, SQLITE_TXN_WRITE);
	assert_non_null(db);
	sqlite3_set_authorizer(db, refuse_rollback, NULL);
	interrupt_give_back(db);
	assert_int_not_equal(fixture_exec(&t.loop, t.dq, "ROLLBACK", &t.answer), 0);
	while (fixture_exec(&t.loop, t.dq, "INSERT INTO half VALUES (2)", &t.answer) == SQLITE_BUSY)
		assert_true(clock_now_ms() < limit_ms);
	assert_string_equal(bench_query("SELECT group_concat(i) FROM half"), "2");
	assert_int_equal(fixture_exec(&t.loop, t.dq, "ROLLBACK", &t.answer), SQLITE_ERROR); /* keeps the connection */
}

static void closing_completes_what_waits(void **state)
{
	static struct answer a;
	struct dq *other = dq_new(&t.loop, node_local_address(t.node), "config");
	bool done = false;

	(void)state;
	memset(&a, 0, sizeof a);
	dq_exec(other, "SELECT 1", NULL, 0, answer_dq_cb, &a);
	dq_close(other, bench_set_cb, &done);
	assert_false(a.is_done);
	assert_true(fixture_wait(&t.loop, bench_is_set, &done, 5000));
	assert_int_equal(a.code, DQ_DISCONNECTED);
}

static void statement_after_a_lost_transaction_is_not_run(void **state)
{
	struct err e = ERR_INIT;
	(void)state;
	bench_exec("CREATE TABLE l (i)");
	bench_exec("BEGIN IMMEDIATE");
	bench_exec("INSERT INTO l VALUES (1)");
	/* The node goes away and comes back between two statements; the client is the same. */
	node_stop(t.node);
	assert_int_equal(node_start(&t.loop, &t.config, &t.node, &e), 0);
	assert_true(fixture_wait(&t.loop, bench_is_leader, NULL, 10000));
	assert_int_equal(fixture_exec(&t.loop, t.dq, "INSERT INTO l VALUES (2)", &t.answer), DQ_DISCONNECTED);
	assert_false(t.answer.was_sent);
	assert_string_equal(bench_query("SELECT count(*) FROM l"), "0");
}

/* No other node has the entry, so its outcome is known. */
static void the_only_node_refuses_a_write_that_its_log_cannot_take(void **state)
{
	int64_t limit_ms = clock_now_ms() + 10000;
	struct rlimit all, few;

	(void)state;
	bench_exec("CREATE TABLE f (i)");
	signal(SIGXFSZ, SIG_IGN);
	assert_int_equal(getrlimit(RLIMIT_FSIZE, &all), 0);
	few = all;
	few.rlim_cur = 4096; /* the log fails, the term's file does not */
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &few), 0);
	assert_int_equal(fixture_exec(&t.loop, t.dq, "INSERT INTO f VALUES (1)", &t.answer), SQLITE_FULL);
	assert_int_equal(setrlimit(RLIMIT_FSIZE, &all), 0);
	while (fixture_exec(&t.loop, t.dq, "INSERT INTO f VALUES (2)", &t.answer) != 0) /* until the log is writable */
		assert_true(clock_now_ms() < limit_ms);
	assert_string_equal(bench_query("SELECT group_concat(i) FROM f"), "2");
}

static void network_front_serves_the_same_node(void **state)
{
	struct dq *tcp = dq_new(&t.loop, node_raft_address(t.node), "config");

	(void)state;
	bench_exec("CREATE TABLE f (i)");
	assert_int_equal(fixture_exec(&t.loop, tcp, "INSERT INTO f VALUES (1)", &t.answer), 0);
	assert_string_equal(bench_query("SELECT count(*) FROM f"), "1");
	assert_int_equal(fixture_query(&t.loop, tcp,
	                               "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 20000) SELECT i "
	                               "FROM n",
	                               &t.answer),
	                 0);
	assert_int_equal(t.answer.rows, 20000);
	dq_close(tcp, NULL, NULL);
}

static void nobody_at_the_address_is_told_within_the_deadline(void **state)
{
	struct dq *tcp = dq_new(&t.loop, "127.0.0.1:1", NULL);
	int64_t start_ms = clock_now_ms();

	(void)state;
	memset(&t.answer, 0, sizeof t.answer);
	dq_leader(tcp, answer_dq_cb, &t.answer);
	answer_wait(&t.loop, &t.answer);
	assert_int_equal(t.answer.code, DQ_DISCONNECTED);
	assert_false(t.answer.was_sent);
	assert_true(clock_now_ms() - start_ms < 5000);
	dq_close(tcp, NULL, NULL);
}

/* --- migrations --- */

struct migrated {
	bool is_done;
	struct err e;
	unsigned applied;
};

static void migrated_cb(void *arg, const struct err *e, unsigned applied)
{
	struct migrated *m = arg;

	m->e = *e;
	m->applied = applied;
	m->is_done = true;
}

static struct migrated migrate(const struct migration *list)
{
	struct migrated m = {0};

	migrate_run(t.dq, list, migrated_cb, &m);
	assert_true(fixture_wait(&t.loop, bench_is_set, &m.is_done, 10000));
	return m;
}

static void failing_migration_leaves_nothing_behind(void **state)
{
	static const struct migration bad[] = {
	        {1, "good", "CREATE TABLE m1 (i);\n-- a comment at the end\n"},
	        {2, "good", "CREATE TABLE m2 (i)"},
	        {3, "bad", "CREATE TABLE m3 (i); INSERT INTO m3 VALUES (1); INSERT INTO nothing VALUES (1);"},
	        {0, NULL, NULL},
	};
	static const struct migration good[] = {{1, "good", "oops"},
	                                        {2, "good", "oops"},
	                                        {3, "better", "CREATE TABLE m3 (i)"},
	                                        {0, NULL, NULL}};
	const struct migration first[] = {bad[0], {0, NULL, NULL}};
	struct migrated m;

	(void)state;
	m = migrate(bad); /* a new store gets all or none */
	assert_int_equal(m.e.code, ERR_SQL);
	assert_int_equal(m.applied, 0);
	assert_non_null(strstr(m.e.text, "3 (bad)"));
	assert_string_equal(bench_query("SELECT count(*) FROM sqlite_schema WHERE name GLOB 'm[123]'"), "0");
	assert_int_equal(migrate(first).applied, 1);
	m = migrate(bad);
	assert_int_equal(m.e.code, ERR_SQL);
	assert_int_equal(m.applied, 1);
	assert_non_null(strstr(m.e.text, "3 (bad)"));
	assert_string_equal(bench_query("SELECT count(*) FROM sqlite_schema WHERE name = 'm3'"), "0");
	m = migrate(good);
	assert_int_equal(m.e.code, 0);
	assert_int_equal(m.applied, 1);
	assert_string_equal(bench_query("SELECT group_concat(version || name) FROM schema_version"), "1good,2good,3better");
}

static void newer_store_is_refused(void **state)
{
	static const struct migration one[] = {{1, "one", "CREATE TABLE m1 (i)"}, {0, NULL, NULL}};
	struct migrated m;

	(void)state;
	m = migrate(one);
	assert_int_equal(m.e.code, 0);
	bench_exec("INSERT INTO schema_version VALUES (2, 'future', 0)");
	m = migrate(one);
	assert_int_equal(m.e.code, ERR_REFUSED);
	assert_non_null(strstr(m.e.text, "newer release"));
}

/* Told before the command had a column of its own: not once more. */
static void alerts_of_an_older_store_are_not_told_again(void **state)
{
	struct migration older[9] = {{0, NULL, NULL}};

	(void)state;
	memcpy(older, migrations_mha, 8 * sizeof older[0]);
	assert_int_equal(migrate(older).e.code, 0);
	bench_exec("INSERT INTO alert (rule, labels, severity, value, started_at, ended_at, told) VALUES ('a', '', 'info', 1, "
	           "1, 2, 2), ('b', '', "
	           "'info', 1, 3, 0, 1), ('c', '', 'info', 1, 4, 0, 0)");
	assert_int_equal(migrate(migrations_mha).e.code, 0);
	assert_string_equal(bench_query("SELECT group_concat(commanded) FROM alert"), "2,1,0");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        MEMBER(values_of_every_type_come_back),
	        MEMBER(three_hundred_parameters_arrive),
	        MEMBER(long_results_come_in_parts_and_in_order),
	        MEMBER(large_values_pass_both_ways),
	        MEMBER(errors_carry_their_code_and_text),
	        MEMBER(requests_queue_in_order),
	        MEMBER(second_writer_is_told_busy),
	        MEMBER(reset_rolls_the_transaction_back),
	        MEMBER(a_failed_rollback_leaves_no_transaction_to_join),
	        MEMBER(closing_completes_what_waits),
	        MEMBER(statement_after_a_lost_transaction_is_not_run),
	        MEMBER(the_only_node_refuses_a_write_that_its_log_cannot_take),
	        MEMBER(network_front_serves_the_same_node),
	        MEMBER(nobody_at_the_address_is_told_within_the_deadline),
	        MEMBER(failing_migration_leaves_nothing_behind),
	        MEMBER(newer_store_is_refused),
	        MEMBER(alerts_of_an_older_store_are_not_told_again),
	};

	signal(SIGPIPE, SIG_IGN);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
