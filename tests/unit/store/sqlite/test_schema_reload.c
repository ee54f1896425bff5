/* SQLite's patches 0090 to 0092. The judge is a new connection, which parses the whole schema. */
#include "core/base/str.h"

#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define TABLES 5

static sqlite3_mem_methods plain;
static long allocations, failing_allocation;

static void *counting_malloc(int size)
{
	return ++allocations == failing_allocation ? nullptr : plain.xMalloc(size);
}

static sqlite3 *open_shared(void)
{
	sqlite3 *db;

	assert_int_equal(sqlite3_open_v2("/shared", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, "memdb"), SQLITE_OK);
	sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, 1, nullptr);
	return db;
}

static int put_row_cb(void *out, int count, char **values, char **)
{
	for (int i = 0; out != nullptr && i < count; i++)
		buf_printf(out, "%s|", values[i] != nullptr ? values[i] : "");
	return 0;
}

static int run(sqlite3 *db, struct buf *out, const char *format, ...)
{
	va_list ap;
	char *sql;
	int rc;

	va_start(ap, format);
	sql = sqlite3_vmprintf(format, ap);
	va_end(ap);
	rc = sqlite3_exec(db, sql, put_row_cb, out, nullptr);
	if (out != nullptr)
		buf_printf(out, "%s\n", sqlite3_errmsg(db));
	sqlite3_free(sql);
	return rc;
}

/* Without the operands that are addresses or count this connection's loads. */
static void put_program(sqlite3 *db, struct buf *out, const char *format, int table)
{
	char *sql = sqlite3_mprintf(format, table);
	sqlite3_stmt *stmt = nullptr;

	sqlite3_prepare_v2(db, sql, -1, &stmt, nullptr);
	while (sqlite3_step(stmt) == SQLITE_ROW)
		buf_printf(out, "%s %d %d %d,", sqlite3_column_text(stmt, 1), sqlite3_column_int(stmt, 2),
		           sqlite3_column_int(stmt, 3), sqlite3_column_int(stmt, 4));
	buf_puts(out, "\n");
	sqlite3_finalize(stmt);
	sqlite3_free(sql);
}

static void assert_as_new(sqlite3 *db)
{
	sqlite3 *both[] = {db, open_shared()};
	struct buf seen[2] = {};

	for (int k = 0; k < 2; k++) {
		assert_int_equal(run(both[k], nullptr, "SELECT 1 FROM sqlite_schema"), SQLITE_OK);
		run(both[k], &seen[k], "SELECT * FROM pragma_table_list WHERE schema = 'main' ORDER BY name");
		for (int t = 0; t < TABLES; t++) {
			run(both[k], &seen[k], "PRAGMA table_xinfo(t%d); PRAGMA index_list(t%d)", t, t);
			put_program(both[k], &seen[k], "EXPLAIN DELETE FROM t%d WHERE b > 1", t);
			put_program(both[k], &seen[k], "EXPLAIN UPDATE t%d SET a = 1, b = 2", t);
			put_program(both[k], &seen[k], "EXPLAIN SELECT * FROM t%d x, t0 y WHERE x.b = y.b AND y.a > 1", t);
		}
	}
	assert_string_equal(seen[0].data, seen[1].data);
	buf_done(&seen[0]);
	buf_done(&seen[1]);
	sqlite3_close(both[1]);
}

/* Many fail, which is part of the test. Each %d is a number below TABLES. */
static const char *const changes[] = {
        "CREATE TABLE t%d (a INTEGER PRIMARY KEY AUTOINCREMENT, b UNIQUE ON CONFLICT REPLACE, c UNIQUE, d CHECK (d > %d))",
        "CREATE TABLE t%d (a PRIMARY KEY, b REFERENCES t%d (a) ON DELETE CASCADE, c REFERENCES t%d ON UPDATE SET NULL)",
        "CREATE TABLE t%d (a, b, c AS (a + %d), UNIQUE (b), PRIMARY KEY (a)) WITHOUT ROWID",
        "CREATE VIEW t%d AS SELECT 1 AS a, %d AS b",
        "CREATE INDEX i%d ON t%d (b DESC)",
        "CREATE UNIQUE INDEX i%d ON t%d (b, a + 1) WHERE a > %d",
        "CREATE TRIGGER g%d AFTER DELETE ON t%d BEGIN SELECT old.a; END",
        "DROP TABLE t%d",
        "DROP VIEW t%d",
        "DROP INDEX i%d",
        "DROP TRIGGER g%d",
        "ALTER TABLE t%d ADD COLUMN e%d REFERENCES t%d",
        "ALTER TABLE t%d DROP COLUMN e%d",
        "ALTER TABLE t%d RENAME COLUMN c TO e%d",
        "ALTER TABLE t%d RENAME TO t%d",
        "ANALYZE; REPLACE INTO sqlite_stat1 VALUES ('t%d', 'i%d', '10 %d0 unordered sz=90'), ('t%d', NULL, '3 sz=99')",
        "DELETE FROM sqlite_stat1",
        "VACUUM",
};

static void change_at_random(sqlite3 *db, unsigned *seed)
{
	int n[4];

	for (size_t i = 0; i < countof(n); i++)
		n[i] = rand_r(seed) % TABLES;
	assert_int_not_equal(run(db, nullptr, changes[(size_t)rand_r(seed) % countof(changes)], n[0], n[1], n[2], n[3]),
	                     SQLITE_CORRUPT);
}

static void a_reloaded_schema_equals_a_parsed_one(void **)
{
	sqlite3 *writer = open_shared(), *reader = open_shared();
	unsigned seed = 1;

	for (int step = 0; step < 500; step++) {
		bool is_undone = rand_r(&seed) % 4 == 0;

		if (is_undone)
			run(writer, nullptr, "BEGIN");
		for (int count = 1 + rand_r(&seed) % 3; count > 0; count--)
			change_at_random(writer, &seed);
		if (is_undone)
			run(writer, nullptr, "ROLLBACK");
		run(writer, nullptr, "PRAGMA writable_schema = RESET"); /* new statistics alone cause no reload */
		run(reader, nullptr, "PRAGMA writable_schema = RESET");
		assert_as_new(writer);
		assert_as_new(reader);
	}
	sqlite3_close(writer);
	sqlite3_close(reader);
	assert_int_equal(sqlite3_memory_used(), 0);
}

static void create_tables(sqlite3 *db, int count)
{
	for (int t = 0; t < count; t++)
		assert_int_equal(run(db, nullptr,
		                     "CREATE TABLE t%d (a PRIMARY KEY, b REFERENCES t%d (a), c CHECK (c > 0), d DEFAULT 1, e, "
		                     "f);"
		                     "CREATE INDEX i%d ON t%d (b)",
		                     t, t / 2, t, t),
		                 SQLITE_OK);
}

static void a_reload_survives_any_failed_allocation(void **)
{
	sqlite3 *db = open_shared();
	bool has_failed = true;

	create_tables(db, TABLES);
	for (long n = 1; has_failed; n++) {
		failing_allocation = allocations + n;
		sqlite3_exec(db, "PRAGMA writable_schema = RESET; SELECT * FROM t0", nullptr, nullptr, nullptr);
		has_failed = allocations >= failing_allocation;
		failing_allocation = 0;
		assert_as_new(db);
	}
	sqlite3_close(db);
	assert_int_equal(sqlite3_memory_used(), 0);
}

static long allocations_of(sqlite3 *db, const char *sql)
{
	long before = allocations;

	assert_int_equal(sqlite3_exec(db, sql, nullptr, nullptr, nullptr), SQLITE_OK);
	return allocations - before;
}

static void unchanged_tables_are_not_parsed_again(void **)
{
	sqlite3 *writer = open_shared(), *reader = open_shared();
	long whole;

	create_tables(writer, 300);
	whole = allocations_of(reader, "SELECT * FROM t7");
	assert_in_range(allocations_of(writer, "ALTER TABLE t7 RENAME a TO key"), 1, whole / 3);
	assert_in_range(allocations_of(writer, "ALTER TABLE t7 DROP f"), 1, whole / 3);
	assert_in_range(allocations_of(writer, "ALTER TABLE t7 RENAME TO seven"), 1, whole / 3);
	assert_in_range(allocations_of(reader, "SELECT key FROM seven"), 1, whole / 5);
	sqlite3_close(writer);
	sqlite3_close(reader);
}

static void a_rename_reaches_all_that_refers_to_the_table(void **)
{
	sqlite3 *db = open_shared();
	struct buf out = {};

	run(db, nullptr,
	    "CREATE TABLE p (a PRIMARY KEY); CREATE TABLE c (x REFERENCES P (a)); CREATE TABLE o (a); CREATE INDEX i ON P (a);"
	    "CREATE VIEW v AS SELECT a FROM p; CREATE TRIGGER g AFTER INSERT ON o BEGIN UPDATE p SET a = new.a; END;"
	    "ALTER TABLE p RENAME a TO b; ALTER TABLE p RENAME TO q");
	run(db, &out, "SELECT sql FROM sqlite_schema WHERE sql IS NOT NULL");
	assert_string_equal(out.data,
	                    "CREATE TABLE \"q\" (b PRIMARY KEY)|CREATE TABLE c (x REFERENCES \"q\" (b))|CREATE TABLE o (a)|"
	                    "CREATE INDEX i ON \"q\" (b)|CREATE VIEW v AS SELECT b FROM \"q\"|"
	                    "CREATE TRIGGER g AFTER INSERT ON o BEGIN UPDATE \"q\" SET b = new.a; END|not an error\n");
	buf_done(&out);
	sqlite3_close(db);
}

static int count_step_cb(void *steps)
{
	++*(int *)steps;
	return 0;
}

static void create_does_not_read_the_whole_schema(void **)
{
	sqlite3 *db = open_shared();
	int steps = 0;

	create_tables(db, 300);
	sqlite3_progress_handler(db, 1, count_step_cb, &steps);
	assert_int_equal(run(db, nullptr,
	                     "CREATE TABLE n (a INTEGER PRIMARY KEY AUTOINCREMENT, b UNIQUE); CREATE INDEX ni ON n (a, b);"
	                     "CREATE TRIGGER ng AFTER INSERT ON n BEGIN SELECT 1; END"),
	                 SQLITE_OK);
	assert_in_range(steps, 1, 900); /* less than one for each row */
	sqlite3_close(db);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(a_reloaded_schema_equals_a_parsed_one),
	        cmocka_unit_test(a_reload_survives_any_failed_allocation),
	        cmocka_unit_test(unchanged_tables_are_not_parsed_again),
	        cmocka_unit_test(a_rename_reaches_all_that_refers_to_the_table),
	        cmocka_unit_test(create_does_not_read_the_whole_schema),
	};
	sqlite3_mem_methods counting;

	sqlite3_config(SQLITE_CONFIG_GETMALLOC, &plain);
	counting = plain;
	counting.xMalloc = counting_malloc;
	sqlite3_config(SQLITE_CONFIG_MALLOC, &counting);
	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
