/* Only dqlite is told short names and no types: SQLite calls the same functions itself. */
#include "store/shim/column.h"

#include <dqlite.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static int names_cb(void *arg, int count, char **values, char **names)
{
	(void)values;
	assert_int_equal(count, 1);
	strncpy(arg, names[0], 31);
	return 0;
}

/* dqlite checks a database that it has restored in this very way, and ends the process when the name is another one. */
static void sqlite_itself_meets_the_real_names(void **state)
{
	sqlite3 *db;
	char name[32] = "";

	(void)state;
	assert_int_equal(dqlite_version_number() > 0, 1); /* it is in the process */
	assert_int_equal(sqlite3_open(":memory:", &db), SQLITE_OK);
	assert_int_equal(sqlite3_exec(db, "PRAGMA quick_check", names_cb, name, NULL), SQLITE_OK);
	assert_string_equal(name, "quick_check");
	sqlite3_close(db);
}

static void short_names_stay_and_long_ones_differ(void **state)
{
	char a[COLUMN_SHORT_SIZE], b[COLUMN_SHORT_SIZE], again[COLUMN_SHORT_SIZE];

	(void)state;
	assert_string_equal(column_short_name("id", a), "id");
	assert_string_not_equal(column_short_name("description_1", a), column_short_name("description_2", b));
	assert_int_equal(strlen(a), COLUMN_SHORT_SIZE - 1);
	assert_string_equal(column_short_name(a, again), a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(sqlite_itself_meets_the_real_names),
	        cmocka_unit_test(short_names_stay_and_long_ones_differ),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
