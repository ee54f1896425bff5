#include "store/frontend/text/guard.h"

#include <setjmp.h>
#include <sqlite3.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static bool allows(int action, const char *a, const char *b)
{
	struct guard_refusal r;
	bool ok = guard_allows(action, a, b, &r);

	if (!ok) /* every refusal says why */
		assert_true(strlen(r.sqlstate) == 5 && r.text[0] != '\0');
	return ok;
}

static void other_databases_and_temporary_things_are_refused(void **state)
{
	(void)state;
	assert_false(allows(SQLITE_ATTACH, "x", NULL));
	assert_false(allows(SQLITE_DETACH, "x", NULL));
	assert_false(allows(SQLITE_CREATE_TEMP_TABLE, "x", NULL));
	assert_false(allows(SQLITE_FUNCTION, NULL, "load_extension"));
	assert_true(allows(SQLITE_FUNCTION, NULL, "count"));
	assert_true(allows(SQLITE_CREATE_TABLE, "x", NULL));
}

static void only_harmless_pragmas_pass(void **state)
{
	(void)state;
	assert_true(allows(SQLITE_PRAGMA, "table_info", "t"));
	assert_true(allows(SQLITE_PRAGMA, "USER_VERSION", "5"));
	assert_true(allows(SQLITE_PRAGMA, "foreign_keys", NULL));
	assert_false(allows(SQLITE_PRAGMA, "foreign_keys", "0"));
	assert_false(allows(SQLITE_PRAGMA, "journal_mode", "delete"));
	assert_false(allows(SQLITE_PRAGMA, "schema_version", "1"));
	assert_false(allows(SQLITE_PRAGMA, "writable_schema", "1"));
	assert_false(allows(SQLITE_PRAGMA, "unheard_of", NULL));
	assert_false(allows(SQLITE_READ, "pragma_optimize", "x"));
	assert_true(allows(SQLITE_READ, "pragma_table_info", "x"));
}

static void the_stores_own_tables_are_not_written(void **state)
{
	(void)state;
	assert_false(allows(SQLITE_INSERT, "mha_change", NULL));
	assert_false(allows(SQLITE_DROP_TABLE, "MHA_change", NULL));
	assert_false(allows(SQLITE_ALTER_TABLE, "main", "mha_change"));
	assert_false(allows(SQLITE_CREATE_INDEX, "i", "mha_change"));
	assert_true(allows(SQLITE_READ, "mha_change", "revision"));
	assert_true(allows(SQLITE_INSERT, "mhax", NULL));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(other_databases_and_temporary_things_are_refused),
	        cmocka_unit_test(only_harmless_pragmas_pass),
	        cmocka_unit_test(the_stores_own_tables_are_not_written),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
