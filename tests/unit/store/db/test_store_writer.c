/* In which order and in which transactions the writer runs what it is given. */
#include "store/db/writer_merge.h"
#include "tests/unit/store/db/writer_fixture.h"

#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void one_statement_is_its_own_transaction(void **state)
{
	(void)state;
	submit("a");
	ANSWER(0);
	assert_string_equal(fake.log.data, "a");
	assert_string_equal(told, "a:0 ");
}

static void what_waits_together_is_committed_together_in_one_request(void **state)
{
	(void)state;
	submit("a");
	submit("b");
	submit("c");
	ANSWER(0);
	assert_string_equal(fake.log.data, "a;BEGIN IMMEDIATE+b+c+COMMIT");
	assert_string_equal(told, "a:0 ");
	ANSWER(0);
	assert_string_equal(told, "a:0 b:0 c:0 ");
	assert_int_equal(counts['b'], 2); /* each its own */
	assert_int_equal(counts['c'], 3);
}

/* a runs; b, c and d wait for it. */
static void submit_four(void)
{
	static const char *const names[] = {"a", "b", "c", "d"};

	for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
		submit(names[i]);
}

/* The requests until b and c have run one by one. */
#define UNTIL_C(joined)                                                                                                        \
	"a;BEGIN IMMEDIATE+" joined "+COMMIT;ROLLBACK;BEGIN IMMEDIATE;SAVEPOINT mha_unit_2+b;SAVEPOINT mha_unit_3+c;"

static void a_failing_statement_fails_alone(void **state)
{
	(void)state;
	submit_four();
	ANSWER(0, SQLITE_CONSTRAINT, 0, 0, 0, SQLITE_CONSTRAINT, 0 /* the transaction lives */, 0);
	assert_string_equal(told, "a:0 ");
	ANSWER(0);
	assert_string_equal(fake.log.data, UNTIL_C("b+c+d") "ROLLBACK TO mha_unit_3;SAVEPOINT mha_unit_4+d;COMMIT");
	assert_string_equal(told, "a:0 b:0 c:19 d:0 ");
}

static void leadership_lost_before_the_commit_is_not_ambiguous(void **state)
{
	(void)state;
	submit_four();
	ANSWER(0);
	ear.is_before_commit = true;
	ANSWER(DQ_LEADERSHIP_LOST);
	assert_string_equal(told, "a:0 b:10250 c:10250 d:10250 ");
}

static void an_ambiguous_commit_is_ambiguous_for_all(void **state)
{
	(void)state;
	submit_four();
	ANSWER(0, DQ_LEADERSHIP_LOST);
	assert_string_equal(told, "a:0 b:10506 c:10506 d:10506 ");
}

/* Something in a text kept the request from its end. */
static void a_request_that_ended_without_its_commit_starts_over(void **state)
{
	(void)state;
	submit_four();
	ANSWER(0);
	ear.is_before_commit = true;
	ANSWER(0, 0, 0, 0, 0, 0);
	assert_string_equal(told, "a:0 ");
	ANSWER(0);
	assert_string_equal(fake.log.data, UNTIL_C("b+c+d") "SAVEPOINT mha_unit_4+d;COMMIT");
	assert_string_equal(told, "a:0 b:0 c:0 d:0 ");
}

static void one_of_many_can_be_stopped_and_stays_stopped_when_they_start_over(void **state)
{
	struct writer_unit *c;

	(void)state;
	submit("a");
	submit("b");
	c = submit("c");
	submit("d");
	ANSWER(0);
	writer_cancel(c);
	assert_true(ear.was_stopped[3]);
	ANSWER(SQLITE_INTERRUPT, 0, 0, 0);
	assert_true(ear.was_stopped[3]); /* SQLite stops it as soon as it starts */
	ANSWER(SQLITE_INTERRUPT);
	assert_false(ear.was_stopped[3]);
	ANSWER(0, 0, 0);
	assert_string_equal(told, "a:0 b:0 c:9 d:0 ");
}

static void one_whose_turn_has_not_come_can_be_stopped(void **state)
{
	struct writer_unit *c, *d;

	(void)state;
	submit("a");
	submit("b");
	c = submit("c");
	d = submit("d");
	ANSWER(0, SQLITE_CONSTRAINT, 0, 0); /* b runs by itself now */
	writer_cancel(c);
	writer_cancel(d);
	assert_true(ear.was_stopped[3] && ear.was_stopped[4]); /* as soon as they start */
	ANSWER(0, SQLITE_INTERRUPT);
	assert_false(ear.was_stopped[3]);
	ANSWER(DQ_NOT_LEADER);
	assert_string_equal(told, "a:0 b:10250 c:9 d:10250 ");
	assert_false(ear.was_stopped[4]); /* it never will */
}

static void a_statement_that_ends_the_transaction_costs_others_nothing(void **state)
{
	(void)state;
	submit_four();
	ANSWER(0, SQLITE_CONSTRAINT, 0, 0, 0, SQLITE_CONSTRAINT, SQLITE_ERROR /* no such savepoint */, 0);
	assert_string_equal(told, "a:0 c:19 ");
	ANSWER(0, 0);
	assert_string_equal(fake.log.data, UNTIL_C("b+c+d") "ROLLBACK TO mha_unit_3;ROLLBACK;b;d");
	assert_string_equal(told, "a:0 c:19 b:0 d:0 ");
}

static void a_group_does_not_continue_in_a_transaction_that_may_be_gone(void **state)
{
	(void)state;
	submit_four();
	ANSWER(0, SQLITE_CONSTRAINT, 0, 0, 0, SQLITE_CONSTRAINT, SQLITE_NOMEM /* ROLLBACK TO */, 0, 0);
	assert_string_equal(fake.log.data, UNTIL_C("b+c+d") "ROLLBACK TO mha_unit_3;ROLLBACK;b;d");
	ANSWER(0);
	assert_string_equal(told, "a:0 c:19 b:0 d:0 ");
}

static void a_commit_that_fails_runs_its_statements_one_by_one(void **state)
{
	(void)state;
	submit("a");
	submit("b");
	submit("c");
	ANSWER(0, SQLITE_CONSTRAINT_FOREIGNKEY, 0, 0, 0, 0, SQLITE_CONSTRAINT_FOREIGNKEY, 0);
	ANSWER(SQLITE_CONSTRAINT_FOREIGNKEY, 0);
	assert_string_equal(fake.log.data, UNTIL_C("b+c") "COMMIT;ROLLBACK;b;c");
	assert_string_equal(told, "a:0 b:787 c:0 ");
}

static void a_transaction_holds_the_slot_alone(void **state)
{
	struct writer_unit *tx;
	struct writer_stmt stmt = {.sql = "x"};

	(void)state;
	submit("a");
	tx = writer_begin(writer, told_cb, "begin");
	submit("b");
	ANSWER(0, 0);
	writer_run(tx, &stmt, told_cb, "x");
	ANSWER(0);
	assert_null(fake.cb); /* b waits */
	writer_finish(tx, true, told_cb, "commit");
	ANSWER(0, 0);
	assert_string_equal(fake.log.data, "a;BEGIN IMMEDIATE;x;COMMIT;b");
	assert_string_equal(told, "a:0 begin:0 x:0 commit:0 b:0 ");
}

static void a_failed_commit_is_rolled_back_before_the_slot_passes_on(void **state)
{
	struct writer_unit *tx = writer_begin(writer, told_cb, "begin");

	(void)state;
	submit("b");
	ANSWER(0);
	writer_finish(tx, true, told_cb, "commit");
	ANSWER(SQLITE_CONSTRAINT_FOREIGNKEY, 0, 0);
	assert_string_equal(fake.log.data, "BEGIN IMMEDIATE;COMMIT;ROLLBACK;b");
	assert_string_equal(told, "begin:0 commit:787 b:0 ");
}

static void an_abandoned_transaction_is_rolled_back(void **state)
{
	struct writer_unit *tx = writer_begin(writer, told_cb, "begin");

	(void)state;
	submit("b");
	ANSWER(0);
	writer_abandon(tx);
	ANSWER(0, 0);
	assert_string_equal(fake.log.data, "BEGIN IMMEDIATE;ROLLBACK;b");
	assert_string_equal(told, "begin:0 b:0 ");
}

static void what_is_abandoned_in_the_queue_never_runs(void **state)
{
	struct writer_unit *b;

	(void)state;
	submit("a");
	b = submit("b");
	submit("c");
	writer_abandon(b);
	ANSWER(0, 0);
	assert_string_equal(fake.log.data, "a;c");
	assert_string_equal(told, "a:0 c:0 ");
}

static int64_t room_cb(void *arg)
{
	return *(const int64_t *)arg;
}

static void flow_control_keeps_statements_queued_and_cancelable(void **)
{
	static int64_t room_bytes = -1;
	struct writer_unit *first;

	writer_set_pace(writer, room_cb, &room_bytes);
	first = submit("a");
	submit("b");
	submit("c");
	uv_run(&loop, UV_RUN_ONCE);
	assert_int_equal(fake.log.len, 0);
	writer_cancel(first);
	assert_string_equal(told, "a:9 ");
	room_bytes = 0;
	uv_run(&loop, UV_RUN_ONCE);
	ANSWER(0);
	assert_string_equal(fake.log.data, "BEGIN IMMEDIATE+b+c+COMMIT");
	assert_string_equal(told, "a:9 b:0 c:0 ");
}

static void busy_is_never_seen(void **state)
{
	(void)state;
	submit("a");
	ANSWER(SQLITE_BUSY);
	assert_string_equal(told, "");
	uv_run(&loop, UV_RUN_ONCE);
	ANSWER(0);
	assert_string_equal(fake.log.data, "a;a");
	assert_string_equal(told, "a:0 ");
}

static void schema_changes_stand_alone(void **state)
{
	struct writer_stmt ddl = {.sql = "ddl", .is_alone = true};

	(void)state;
	submit("a");
	submit("b");
	writer_submit(writer, &ddl, told_cb, "ddl");
	submit("c");
	ANSWER(0, 0, 0, 0);
	assert_string_equal(fake.log.data, "a;b;ddl;c");
}

static void closing_tells_everybody_who_waits(void **state)
{
	(void)state;
	submit("a");
	submit("b");
	(void)writer_begin(writer, told_cb, "tx");
	fixture_teardown(state);
	assert_string_equal(told, "b:-1 tx:-1 a:-1 ");
	fixture_setup(state);
}

/* --- identical INSERTs --- */

#define PUT "INSERT INTO t(a) VALUES (?1) ON CONFLICT(a) DO NOTHING"
#define PUTS                                                                                                                   \
	"INSERT INTO t(a) VALUES (?),(?) ON CONFLICT(a) DO NOTHING+SELECT 1 WHERE abs(-9223372036854775807 - (changes() <> "   \
	"2)) IS NULL"

static void put(const char *name)
{
	struct dq_value v = {.type = DQ_TEXT, .u.s = {name, 1}};
	struct writer_stmt stmt = {.sql = PUT, .params = &v, .param_count = 1};

	writer_submit(writer, &stmt, told_cb, (void *)name);
}

static void identical_inserts_become_one(void **state)
{
	(void)state;
	submit("a");
	put("b");
	submit("c");
	put("d");
	ANSWER(0);
	assert_string_equal(fake.log.data, "a;BEGIN IMMEDIATE+" PUTS "+c+COMMIT");
	assert_int_equal(fake.param_count, 2);
	ANSWER(0);
	assert_string_equal(told, "a:0 b:0 d:0 c:0 ");
	assert_int_equal(counts['b'], 1);
	assert_int_equal(counts['c'], 3);
	assert_int_equal(counts['d'], 1);
}

static void merged_inserts_that_fail_go_one_by_one_but_still_in_one_request(void **state)
{
	(void)state;
	submit("a");
	put("b");
	put("c");
	ANSWER(0, SQLITE_ERROR, 0, 0);
	assert_string_equal(fake.log.data, "a;BEGIN IMMEDIATE+" PUTS "+COMMIT;ROLLBACK;BEGIN IMMEDIATE+" PUT "+" PUT "+COMMIT");
	assert_string_equal(told, "a:0 b:0 c:0 ");
	assert_int_equal(counts['b'], 2);
}

static void only_a_row_of_parameters_can_be_repeated(void **state)
{
	static const char *const yes[] = {
	        "INSERT INTO t VALUES (?)",
	        "insert into \"a values (\" ( a,[b c] ) values(?1 , ?2)",
	        "INSERT INTO t(a) VALUES (?) ON CONFLICT(a) DO UPDATE SET b = b + 1, c = excluded.a WHERE a > 'x'",
	};
	static const char *const no[] = {
	        "INSERT OR IGNORE INTO t VALUES (?)",
	        "INSERT INTO t VALUES (?, 1)",
	        "INSERT INTO t VALUES (?2, ?1)",
	        "INSERT INTO t VALUES (?), (?)",
	        "INSERT INTO t VALUES (?) ON CONFLICT DO UPDATE SET a = ?",
	        "INSERT INTO t VALUES (?) RETURNING a",
	        "INSERT INTO t SELECT ? FROM (VALUES (?))",
	        "INSERT INTO t DEFAULT VALUES",
	        "REPLACE INTO t VALUES (?)",
	        "INSERT INTO t VALUES (",
	        "INSERT INTO \"t",
	        "UPDATE t SET a = ?",
	        "",
	};
	struct merge m;
	size_t i;

	(void)state;
	for (i = 0; i < sizeof(yes) / sizeof(*yes); i++)
		if (!merge_find(yes[i], &m))
			fail_msg("%s", yes[i]);
	for (i = 0; i < sizeof(no) / sizeof(*no); i++)
		if (merge_find(no[i], &m))
			fail_msg("%s", no[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        WRITER_TEST(one_statement_is_its_own_transaction),
	        WRITER_TEST(what_waits_together_is_committed_together_in_one_request),
	        WRITER_TEST(a_failing_statement_fails_alone),
	        WRITER_TEST(leadership_lost_before_the_commit_is_not_ambiguous),
	        WRITER_TEST(an_ambiguous_commit_is_ambiguous_for_all),
	        WRITER_TEST(a_request_that_ended_without_its_commit_starts_over),
	        WRITER_TEST(one_of_many_can_be_stopped_and_stays_stopped_when_they_start_over),
	        WRITER_TEST(one_whose_turn_has_not_come_can_be_stopped),
	        WRITER_TEST(a_statement_that_ends_the_transaction_costs_others_nothing),
	        WRITER_TEST(a_group_does_not_continue_in_a_transaction_that_may_be_gone),
	        WRITER_TEST(a_commit_that_fails_runs_its_statements_one_by_one),
	        WRITER_TEST(identical_inserts_become_one),
	        WRITER_TEST(merged_inserts_that_fail_go_one_by_one_but_still_in_one_request),
	        WRITER_TEST(only_a_row_of_parameters_can_be_repeated),
	        WRITER_TEST(a_transaction_holds_the_slot_alone),
	        WRITER_TEST(a_failed_commit_is_rolled_back_before_the_slot_passes_on),
	        WRITER_TEST(an_abandoned_transaction_is_rolled_back),
	        WRITER_TEST(what_is_abandoned_in_the_queue_never_runs),
	        WRITER_TEST(flow_control_keeps_statements_queued_and_cancelable),
	        WRITER_TEST(busy_is_never_seen),
	        WRITER_TEST(schema_changes_stand_alone),
	        WRITER_TEST(closing_tells_everybody_who_waits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
