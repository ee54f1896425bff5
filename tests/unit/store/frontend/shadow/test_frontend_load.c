/* A shadow that has followed a history of schema changes equals one that is loaded at once, and so does its catalog. */
#include "core/base/str.h"
#include "store/frontend/shadow/catalog_internal.h"
#include "store/frontend/shadow/objects.h"
#include "store/frontend/shadow/shadow.h"
#include "store/shim/budget.h"

#include <inttypes.h>
#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define NAMES 4

/* Many fail, which is part of the test. Each %d is a number below NAMES. */
static const char *const changes[] = {
        "CREATE TABLE t%d (a INTEGER PRIMARY KEY AUTOINCREMENT, b UNIQUE, c DEFAULT %d CHECK (c > b), UNIQUE (b))",
        "CREATE TABLE T%d (a TEXT PRIMARY KEY, b REFERENCES t%d (a) ON DELETE CASCADE, c REFERENCES T%d)",
        "CREATE TABLE t%d (a, b, c AS (a + %d), FOREIGN KEY (b) REFERENCES t%d (b), PRIMARY KEY (a)) WITHOUT ROWID",
        ("CREATE TABLE t%d /*mha{\"dialect\":\"postgresql\",\"comment\":\"c%d\"}*/ (a "
         "/*mha{\"auto\":\"serial\",\"comment\":\"k\"}*/"
         " INTEGER PRIMARY KEY AUTOINCREMENT, b enum_18790482%d0, c)"),
        "CREATE VIEW t%d AS SELECT * FROM T%d",
        "CREATE VIEW \"q\"\"%d\" AS SELECT * FROM t%d",
        "CREATE VIEW v%d AS SELECT * FROM \"q\"\"%d\"",
        "CREATE VIRTUAL TABLE f%d USING fts5(a, b%d)",
        "CREATE VIEW _mha_sequence_s%d AS SELECT NULL",
        ("CREATE VIEW _mha_enum_18790482%d0 /*mha{\"enum\":\"e%d\",\"oid\":18790482%d0,\"labels\":[\"x\",\"y%d\"]}*/ AS SELECT "
         "NULL"),
        "CREATE INDEX i%d ON T%d (b DESC)",
        "CREATE UNIQUE INDEX i%d ON t%d (b, a + 1) WHERE a > %d",
        "CREATE TRIGGER t%d AFTER DELETE ON main.T%d BEGIN SELECT old.a; END",
        "CREATE TRIGGER g%d INSTEAD OF INSERT ON t%d BEGIN SELECT 1; END",
        "DROP TABLE t%d",
        "DROP TABLE f%d",
        "DROP VIEW t%d",
        "DROP VIEW \"q\"\"%d\"",
        "DROP VIEW v%d",
        "DROP VIEW _mha_sequence_s%d",
        "DROP VIEW _mha_enum_18790482%d0",
        "DROP INDEX i%d",
        "DROP TRIGGER t%d",
        "ALTER TABLE t%d ADD COLUMN e%d REFERENCES t%d",
        "ALTER TABLE t%d DROP COLUMN e%d",
        "ALTER TABLE t%d RENAME COLUMN b TO e%d",
        "ALTER TABLE t%d RENAME TO t%d",
        "ALTER TABLE f%d RENAME TO f%d",
        "ANALYZE",
        "VACUUM",
};

static void change_at_random(sqlite3 *store, unsigned *seed)
{
	const char *format = changes[(size_t)rand_r(seed) % countof(changes)];
	int a = rand_r(seed) % NAMES, b = rand_r(seed) % NAMES, c = rand_r(seed) % NAMES;
	char *sql = sqlite3_mprintf(format, a, b, strstr(format, "labels") != nullptr ? a : c, c);

	sqlite3_exec(store, sql, nullptr, nullptr, nullptr);
	sqlite3_free(sql);
}

static struct shadow_load *read_rows(sqlite3 *store, struct shadow_load *l, int64_t last_rowid)
{
	sqlite3_stmt *stmt;

	sqlite3_prepare_v2(store, "SELECT rowid, name, sql FROM sqlite_master WHERE rowid > ?", -1, &stmt, nullptr);
	sqlite3_bind_int64(stmt, 1, last_rowid);
	while (sqlite3_step(stmt) == SQLITE_ROW)
		shadow_load_add_row(l, sqlite3_column_int64(stmt, 0), (const char *)sqlite3_column_text(stmt, 1),
		                    (const char *)sqlite3_column_text(stmt, 2));
	sqlite3_finalize(stmt);
	sqlite3_prepare_v2(store, "PRAGMA schema_version", -1, &stmt, nullptr);
	sqlite3_step(stmt);
	shadow_load_set_version(l, (uint32_t)sqlite3_column_int(stmt, 0) + 1);
	sqlite3_finalize(stmt);
	return l;
}

/* As a session does it. True: the additions were enough. */
static bool follow(sqlite3 *store, struct shadow *sh, bool is_same_history)
{
	int64_t last_rowid;
	struct shadow_load *l = shadow_load_new_additions(sh, &last_rowid);
	bool is_enough = shadow_load_is_enough(read_rows(store, l, last_rowid), sh) && is_same_history;

	if (!is_enough) {
		shadow_load_free(l);
		l = read_rows(store, shadow_load_new(), 0);
	}
	assert_true(shadow_load_finish(l, sh));
	return is_enough;
}

static int put_row_cb(void *out, const struct dq_value *values, size_t count, struct sqlerr *)
{
	for (size_t i = 0; i < count; i++) {
		if (values[i].type == DQ_TEXT)
			buf_add(out, values[i].u.s.data, values[i].u.s.len);
		else if (values[i].type == DQ_INTEGER)
			buf_printf(out, "%" PRId64, values[i].u.i);
		else if (values[i].type == DQ_FLOAT)
			buf_printf(out, "%g", values[i].u.f);
		buf_puts(out, "|");
	}
	buf_puts(out, "\n");
	return ERR_OK;
}

static int query(struct shadow *sh, const char *sql, struct buf *out)
{
	struct shadow_call call = {.sql = sql, .len = strlen(sql), .budget_ms = BUDGET_WORKER_MS};
	struct sqlerr e;

	buf_puts(out, "");
	return shadow_run(sh, &call, put_row_cb, out, &e);
}

static void assert_same_rows(struct shadow *a, struct shadow *b, const char *sql)
{
	struct buf rows[2] = {};

	assert_int_equal(query(a, sql, &rows[0]), ERR_OK);
	assert_int_equal(query(b, sql, &rows[1]), ERR_OK);
	if (strcmp(rows[0].data, rows[1].data) != 0)
		fail_msg("%s\nin parts:\n%s\nat once:\n%s", sql, rows[0].data, rows[1].data);
	buf_done(&rows[0]);
	buf_done(&rows[1]);
}

static void assert_same_catalog(struct shadow *a, struct shadow *b)
{
	assert_same_rows(a, b, "SELECT type, name, sql FROM sqlite_master WHERE name <> 'sqlite_sequence' ORDER BY 1, 2");
	for (size_t i = 0; i < catalog_table_count; i++) {
		const struct catalog_table *t = &catalog_tables[i];
		struct buf sql = {};
		int column = 1;

		buf_printf(&sql, "SELECT * FROM %s%s",
		           t->namespace_oid == NAMESPACE_PG ? "pg_catalog." : "information_schema.info_", t->name);
		buf_puts(&sql, strcmp(t->name, "pg_attribute") == 0 ? " WHERE attrelid >= 16384 ORDER BY 1" : " ORDER BY 1");
		for (const char *at = t->columns; (at = strchr(at + 1, ' ')) != nullptr;)
			buf_printf(&sql, ", %d", ++column);
		assert_same_rows(a, b, sql.data);
		buf_done(&sql);
	}
	assert_same_rows(a, b, "SELECT pg_get_constraintdef(oid), pg_get_indexdef(conindid) FROM pg_constraint ORDER BY oid");
}

static void assert_as_loaded_at_once(sqlite3 *store, struct shadow *sh)
{
	struct shadow *whole = shadow_new("config");
	json_auto_t *ours = objects_list(sh), *theirs = nullptr;

	(void)follow(store, whole, false);
	theirs = objects_list(whole);
	assert_true(json_equal(ours, theirs) && json_equal(objects_enums(sh), objects_enums(whole)));
	assert_true(objects_are_complete(sh));
	assert_int_equal(shadow_identity(sh), shadow_identity(whole));
	assert_same_catalog(sh, whole);
	shadow_free(whole);
}

static bool stop_cb(void *)
{
	return true;
}

/* The budget is spent at the next tick of the clock, wherever the work is then. */
static void interrupt(sqlite3 *store, struct shadow *sh, const char *sql)
{
	struct budget budget = {.should_stop = stop_cb, .is_soft = true};
	struct shadow_load *l = read_rows(store, shadow_load_new(), 0);
	struct buf out = {};

	budget_begin(&budget);
	if (shadow_load_finish(l, sh))
		(void)query(sh, sql, &out);
	else
		shadow_load_free(l);
	(void)budget_end(&budget);
	buf_done(&out);
}

static void any_history_leads_to_the_same_catalog(void **)
{
	static const char *const queries[] = {"SELECT count(*) FROM pg_class",
	                                      "SELECT count(*) FROM information_schema.info_tables"};
	const char *chosen = getenv("MHA_TEST_SEED");
	unsigned seed = chosen != nullptr ? (unsigned)strtoul(chosen, nullptr, 10) : 1, additions = 0;
	struct shadow *sh = shadow_new("config");
	bool is_same_history = true;
	struct buf out = {};
	sqlite3 *store;

	sqlite3_open(":memory:", &store);
	for (int step = 1; step <= 1000; step++) {
		int roll = rand_r(&seed) % 20;

		if (roll == 0)
			sqlite3_exec(store, "BEGIN", nullptr, nullptr, nullptr);
		else if (roll == 1)
			sqlite3_exec(store, "COMMIT", nullptr, nullptr, nullptr);
		else if (roll == 2 && sqlite3_exec(store, "ROLLBACK", nullptr, nullptr, nullptr) == SQLITE_OK)
			is_same_history = false;
		for (int count = 1 + rand_r(&seed) % 3; count > 0; count--)
			change_at_random(store, &seed);
		if (rand_r(&seed) % 4 == 0)
			interrupt(store, sh, queries[rand_r(&seed) % 2]);
		additions += follow(store, sh, is_same_history);
		is_same_history = true;
		if (rand_r(&seed) % 2 == 0)
			assert_int_equal(query(sh, queries[rand_r(&seed) % 2], &out), ERR_OK);
		if (step % 10 == 0)
			assert_as_loaded_at_once(store, sh);
	}
	assert_in_range(additions, 100, 900);
	buf_done(&out);
	sqlite3_close(store);
	shadow_free(sh);
}

static sqlite3 *store_with(const char *sql)
{
	sqlite3 *store;

	sqlite3_open(":memory:", &store);
	assert_int_equal(sqlite3_exec(store, sql, nullptr, nullptr, nullptr), SQLITE_OK);
	return store;
}

/* The new table has three rows. VACUUM moves it before the views, two of which then follow the last row that the shadow knows.
 */
static void rows_that_vacuum_has_moved_are_no_additions(void **)
{
	sqlite3 *store =
	        store_with("CREATE TABLE gap (a); CREATE VIEW a AS SELECT 1; CREATE VIEW b AS SELECT 1; DROP TABLE gap");
	struct shadow *sh = shadow_new("config");

	(void)follow(store, sh, false);
	sqlite3_exec(store, "CREATE TABLE t (a UNIQUE, b UNIQUE); VACUUM", nullptr, nullptr, nullptr);
	assert_false(follow(store, sh, true));
	assert_as_loaded_at_once(store, sh);
	sqlite3_close(store);
	shadow_free(sh);
}

static sqlite3 *store_with_tables(int count)
{
	struct buf sql = {};
	sqlite3 *store;

	for (int i = 0; i < count; i++)
		buf_printf(&sql, "CREATE TABLE t%d (a PRIMARY KEY, b REFERENCES t%d);", i, i / 2);
	store = store_with(sql.data);
	buf_done(&sql);
	return store;
}

static void large_work_is_not_tried_on_the_event_loop(void **)
{
	static const char sql[] = "SELECT count(*) FROM pg_tables WHERE schemaname = 'public'";
	sqlite3 *store = store_with_tables(200);
	struct shadow *sh = shadow_new("config"), *copy;
	struct shadow_load *l = read_rows(store, shadow_load_new(), 0);
	struct shadow_call call = {.sql = sql, .len = strlen(sql), .budget_ms = BUDGET_TRY_MS};
	struct budget budget = {.cpu_ms = BUDGET_TRY_MS, .is_soft = true};
	struct buf out = {};
	struct sqlerr e;

	budget_begin(&budget);
	assert_false(shadow_load_finish(l, sh));
	assert_int_equal(budget_end(&budget), BUDGET_OUT_OF_TIME);
	assert_string_equal(objects_sql(sh, "t0"), "");
	assert_true(shadow_load_finish(l, sh));

	assert_int_equal(shadow_run(sh, &call, put_row_cb, &out, &e), ERR_SQL);
	copy = shadow_copy(sh); /* for a worker thread, which then builds the catalog */
	assert_int_equal(query(copy, sql, &out), ERR_OK);
	assert_string_equal(out.data, "200|\n");
	buf_done(&out);
	sqlite3_close(store);
	shadow_free(copy);
	shadow_free(sh);
}

static void an_update_writes_only_the_rows_of_what_has_changed(void **)
{
	sqlite3 *store = store_with_tables(200);
	struct shadow *sh = shadow_new("config");
	long written[2];

	for (int i = 0; i < 2; i++) {
		struct buf out = {};

		(void)follow(store, sh, true);
		assert_int_equal(query(sh, "SELECT total_changes() FROM information_schema.info_tables LIMIT 1", &out), ERR_OK);
		written[i] = strtol(out.data, nullptr, 10);
		buf_done(&out);
		sqlite3_exec(store, "ALTER TABLE t7 ADD c", nullptr, nullptr, nullptr);
	}
	assert_in_range(written[1] - written[0], 1, written[0] / 20);
	sqlite3_close(store);
	shadow_free(sh);
}

/* The numbers of one table's constraints must not run into those of the next. */
static void a_table_can_have_many_constraints(void **)
{
	struct shadow *sh = shadow_new("config");
	struct buf sql = {}, out = {};
	sqlite3 *store;

	buf_puts(&sql, "CREATE TABLE a (x");
	for (int i = 0; i < 300; i++)
		buf_printf(&sql, ", CHECK (x <> %d)", i);
	buf_puts(&sql, "); CREATE TABLE b (x CHECK (x > 0))");
	store = store_with(sql.data);
	(void)follow(store, sh, false);
	assert_int_equal(query(sh, "SELECT count(*) FROM pg_constraint", &out), ERR_OK);
	assert_string_equal(out.data, "301|\n");
	buf_done(&sql);
	buf_done(&out);
	sqlite3_close(store);
	shadow_free(sh);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(any_history_leads_to_the_same_catalog),
	        cmocka_unit_test(rows_that_vacuum_has_moved_are_no_additions),
	        cmocka_unit_test(large_work_is_not_tried_on_the_event_loop),
	        cmocka_unit_test(an_update_writes_only_the_rows_of_what_has_changed),
	        cmocka_unit_test(a_table_can_have_many_constraints),
	};

	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
