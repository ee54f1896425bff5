/* What the writer tells of its commits: revisions, tables and the change log. */
#include "store/dq/names.h"
#include "tests/unit/store/db/writer_fixture.h"

#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static uint64_t revision;
static char changed[256]; /* "revision:table table " per commit, "ddl " behind it */

static uint64_t next_revision(void *arg)
{
	(void)arg;
	return revision > 0 ? revision++ : 0;
}

static void committed(void *arg, uint64_t at, const char *tables, bool is_ddl)
{
	size_t len = strlen(changed);
	const char *name;

	(void)arg;
	len += (size_t)snprintf(changed + len, sizeof(changed) - len, "%u:", (unsigned)at);
	for (name = names_first(tables); name != NULL; name = names_next(name))
		len += (size_t)snprintf(changed + len, sizeof(changed) - len, "%s ", name);
	snprintf(changed + len, sizeof(changed) - len, "%s", is_ddl ? "ddl " : "");
}

static void watch(void)
{
	struct writer_events events = {.next_revision = next_revision, .committed = committed, .has_log = true};

	revision = 7;
	changed[0] = '\0';
	writer_set_events(writer, &events);
}

static void change(const char *name, const char *tables)
{
	struct writer_stmt stmt = {.sql = name, .tables = tables};

	writer_submit(writer, &stmt, told_cb, (void *)name);
}

#define LEARN "SELECT revision FROM mha_change LIMIT 1"

static void while_nobody_watches_a_revision_costs_nothing(void **state)
{
	(void)state;
	watch();
	change("a", "t\0");
	change("b", "t\0");
	change("c", "u\0");
	ANSWER(SQLITE_ERROR /* no such table */, 0);
	assert_string_equal(fake.log.data, LEARN ";BEGIN IMMEDIATE+a+b+c+COMMIT");
	assert_string_equal(changed, "7:t u ");
}

static void the_connection_is_reopened_after_a_failed_rollback(void **state)
{
	struct writer_unit *tx;

	(void)state;
	watch();
	tx = writer_begin(writer, told_cb, "begin");
	change("a", "t\0");
	ANSWER(SQLITE_ERROR /* no such table */, 0);
	writer_finish(tx, false, told_cb, "rollback");
	ANSWER(DQ_DISCONNECTED, SQLITE_ERROR);
	assert_string_equal(fake.log.data, LEARN ";BEGIN IMMEDIATE;ROLLBACK;" LEARN ";a");
	ANSWER(0);
	assert_string_equal(told, "begin:0 rollback:0 a:0 ");
}

static void a_commit_is_told_though_its_client_has_gone(void **state)
{
	struct writer_stmt create = {.sql = "create", .is_alone = true, .is_ddl = true};
	struct writer_unit *tx;

	(void)state;
	watch();
	writer_abandon(writer_submit(writer, &(struct writer_stmt){.sql = "never"}, told_cb, "never"));
	ANSWER(SQLITE_ERROR);
	writer_abandon(writer_submit(writer, &create, told_cb, "create"));
	ANSWER(0);
	tx = writer_begin(writer, told_cb, "begin");
	ANSWER(0);
	writer_run(tx, &create, told_cb, "create");
	ANSWER(0);
	writer_finish(tx, true, told_cb, "commit");
	writer_abandon(tx);
	ANSWER(0);
	change("a", "t\0");
	ANSWER(0);
	assert_string_equal(told, "begin:0 create:0 a:0 ");
	assert_string_equal(changed, "7:ddl 8:ddl 9:t ");
}

static void what_was_learnt_ends_with_the_leadership(void **state)
{
	(void)state;
	watch();
	change("a", "t\0");
	ANSWER(SQLITE_ERROR, DQ_NOT_LEADER);
	change("b", "t\0");
	ANSWER(SQLITE_ERROR, 0);
	assert_string_equal(fake.log.data, LEARN ";a;" LEARN ";b");
	assert_string_equal(told, "a:10250 b:0 ");
	assert_string_equal(changed, "8:t ");
}

static void a_database_that_is_not_open_any_more_is_opened_once_without_a_word(void **state)
{
	(void)state;
	watch();
	change("a", "t\0");
	ANSWER(SQLITE_ERROR, DQ_NOT_OPEN, SQLITE_ERROR, 0);
	assert_string_equal(fake.log.data, LEARN ";a;" LEARN ";a");
	change("b", "t\0");
	change("c", "t\0");
	(void)writer_begin(writer, told_cb, "begin");
	ANSWER(DQ_NOT_OPEN, SQLITE_ERROR, DQ_NOT_OPEN);
	assert_string_equal(told, "a:0 b:10250 c:10250 ");
}

static void changes_are_logged_in_their_own_transaction_once_somebody_watches(void **state)
{
	struct writer_stmt start = {.sql = "create", .tables = "mha_change\0", .is_alone = true, .log_act = WRITER_LOG_START};
	struct writer_unit *tx;
	struct writer_stmt x = {.sql = "x", .tables = "t\0"};

	(void)state;
	watch();
	writer_submit(writer, &start, told_cb, "start");
	change("a", "t\0");
	tx = writer_begin(writer, told_cb, "begin");
	ANSWER(SQLITE_ERROR, 0, 0, 0);
	writer_run(tx, &x, told_cb, "x");
	ANSWER(0);
	writer_finish(tx, true, told_cb, "commit");
	ANSWER(0);
	assert_string_equal(fake.log.data, LEARN ";BEGIN IMMEDIATE+create+INSERT INTO mha_change VALUES (?,?)+COMMIT;"
	                                         "BEGIN IMMEDIATE+a+INSERT INTO mha_change VALUES (?,?)+COMMIT;"
	                                         "BEGIN IMMEDIATE;x;INSERT INTO mha_change VALUES (?,?)+COMMIT");
	assert_string_equal(changed, "7:mha_change 8:t 9:t ");
}

static void nothing_is_logged_without_a_revision(void **state)
{
	struct writer_stmt start = {.sql = "create", .tables = "mha_change\0", .is_alone = true, .log_act = WRITER_LOG_START};

	(void)state;
	watch();
	writer_submit(writer, &start, told_cb, "start");
	ANSWER(SQLITE_ERROR, 0);
	revision = 0;
	change("a", "t\0");
	assert_null(fake.cb);
	assert_string_equal(told, "start:0 a:10250 ");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        WRITER_TEST(while_nobody_watches_a_revision_costs_nothing),
	        WRITER_TEST(the_connection_is_reopened_after_a_failed_rollback),
	        WRITER_TEST(a_commit_is_told_though_its_client_has_gone),
	        WRITER_TEST(what_was_learnt_ends_with_the_leadership),
	        WRITER_TEST(a_database_that_is_not_open_any_more_is_opened_once_without_a_word),
	        WRITER_TEST(changes_are_logged_in_their_own_transaction_once_somebody_watches),
	        WRITER_TEST(nothing_is_logged_without_a_revision),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
