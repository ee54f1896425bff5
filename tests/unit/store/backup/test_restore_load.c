/* A restore into a running store commits without a comparison afterwards, so no failed read may pass for the end of the data.
 */
#include "store/backup/restore_load.h"

#include "core/base/try.h"
#include "store/shim/connection.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define KEPT_TABLE "CREATE TABLE kept (a); INSERT INTO kept VALUES ('same'), ('also the same');"

static const char backup_sql[] = KEPT_TABLE "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, a);"
                                            "INSERT INTO t (a) VALUES (1), (2); CREATE INDEX i ON t (a);"
                                            "CREATE VIEW v AS SELECT 1; CREATE TRIGGER g AFTER DELETE ON t BEGIN SELECT 1; END;"
                                            "ANALYZE; PRAGMA user_version = 7; PRAGMA application_id = 8";

static struct buf sent;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's name */
typeof(dq_sync_exec) __wrap_dq_sync_exec;

int __wrap_dq_sync_exec(struct dq_sync *, const char *sql, const struct dq_value *, size_t, struct err *)
{
	buf_printf(&sent, "%s;\n", sql);
	return ERR_OK;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static struct backup_db create(const char *sql)
{
	struct backup_db d = {};

	assert_int_equal(connection_open(":memory:", &d.db, SQLITE_OPEN_READWRITE, nullptr), SQLITE_OK);
	assert_int_equal(sqlite3_exec(d.db, sql, nullptr, nullptr, nullptr), SQLITE_OK);
	return d;
}

static int fail_once(void *steps_left)
{
	return --*(int *)steps_left == 0;
}

static int load(const struct backup_db *backup, const struct backup_db *present)
{
	const struct restore_kept kept = {.present = present, .compared = "kept\0"};
	struct restore_progress progress = {};
	struct err e = ERR_INIT;

	buf_clear(&sent);
	return restore_load_over(backup, &kept, nullptr, &progress, &e);
}

static void a_failed_read_at_any_step_fails_the_restore_or_changes_nothing(void **)
{
	AUTO(backup_db_close) struct backup_db backup = create(backup_sql), present = create(KEPT_TABLE);
	sqlite3 *const sources[] = {backup.db, present.db};

	assert_int_equal(load(&backup, &present), ERR_OK);
	AUTO(free_local) char *expected = mem_strdup(sent.data);

	for (size_t i = 0; i < countof(sources); i++) {
		int failures = 0, steps_left = 0;

		sqlite3_progress_handler(sources[i], 1, fail_once, &steps_left);
		for (int step = 1; steps_left <= 0; step++) {
			steps_left = step;
			if (load(&backup, &present) == ERR_OK)
				assert_string_equal(sent.data, expected);
			else
				failures++;
		}
		sqlite3_progress_handler(sources[i], 0, nullptr, nullptr);
		assert_true(failures > 0);
	}
	buf_done(&sent);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(a_failed_read_at_any_step_fails_the_restore_or_changes_nothing),
	};

	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
