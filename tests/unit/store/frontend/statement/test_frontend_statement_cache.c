/* What was read of a statement once is given out again, until the schema changes. */
#include "core/base/str.h"
#include "store/frontend/statement/statement_cache.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

struct world {
	struct shadow *sh;
	struct statement_cache *cache;
};

static void load(struct shadow *sh, const char *table)
{
	struct shadow_load *l = shadow_load_new();

	shadow_load_add_row(l, 1, "vm", table);
	shadow_load_finish(l, sh);
}

static int setup(void **state)
{
	struct world *w = mem_alloc(sizeof(*w));

	w->sh = shadow_new("config");
	w->cache = statement_cache_new(w->sh);
	load(w->sh, "CREATE TABLE vm(id INTEGER PRIMARY KEY, name TEXT)");
	*state = w;
	return 0;
}

static int teardown(void **state)
{
	struct world *w = *state;

	statement_cache_free(w->cache);
	shadow_free(w->sh);
	free(w);
	return 0;
}

static struct statement read_ok(struct world *w, const char *sql)
{
	struct sqlerr e = SQLERR_INIT;
	struct statement st;

	if (statement_cache_read(w->cache, &(struct statement_context){0}, sql, strlen(sql), &st, &e) != ERR_OK)
		fail_msg("%s: %s %s", sql, e.sqlstate, e.text);
	return st;
}

static void a_text_is_read_once(void **state)
{
	struct statement a = read_ok(*state, "SELECT id FROM vm"), b = read_ok(*state, "SELECT id FROM vm"),
	                 other = read_ok(*state, "SELECT id FROM vm ");

	assert_ptr_equal(a.sql, b.sql);
	assert_ptr_not_equal(a.sql, other.sql);
	statement_done(&a);
	assert_string_equal(b.info.columns[0].name, "id");
	statement_done(&b);
	statement_done(&other);
}

static void a_new_schema_makes_it_read_again_while_others_use_it(void **state)
{
	struct world *w = *state;
	struct statement old = read_ok(w, "SELECT * FROM vm"), new;

	load(w->sh, "CREATE TABLE vm(id INTEGER PRIMARY KEY, name TEXT, host TEXT)");
	new = read_ok(w, "SELECT * FROM vm");
	assert_int_equal(old.info.column_count, 2);
	assert_int_equal(new.info.column_count, 3);
	assert_int_equal(new.info.epoch, shadow_epoch(w->sh));
	statement_done(&new);
	statement_done(&old);
}

static void the_last_used_ones_stay(void **state)
{
	struct statement first = read_ok(*state, "SELECT 0"), again;
	char sql[32];
	int i;

	for (i = 1; i < 1000; i++) {
		struct statement st;

		snprintf(sql, sizeof(sql), "SELECT %d", i);
		st = read_ok(*state, sql);
		statement_done(&st);
		if (i < 700) { /* it would have gone after 256 */
			again = read_ok(*state, "SELECT 0");
			assert_ptr_equal(again.sql, first.sql);
			statement_done(&again);
		}
	}
	again = read_ok(*state, "SELECT 0");
	assert_ptr_not_equal(again.sql, first.sql);
	statement_done(&again);
	statement_done(&first);
}

/* Its column's type is what each client declares. */
static void what_shows_a_parameter_is_not_shared(void **state)
{
	struct statement a = read_ok(*state, "SELECT ?1"), b = read_ok(*state, "SELECT ?1");

	assert_int_equal(a.info.columns[0].param, 1);
	assert_ptr_not_equal(a.info.columns, b.info.columns);
	statement_done(&a);
	statement_done(&b);
}

static void an_error_is_found_again(void **state)
{
	struct world *w = *state;
	struct statement st;
	struct sqlerr e = SQLERR_INIT;
	int i;

	for (i = 0; i < 2; i++) {
		assert_int_equal(statement_cache_read(w->cache, &(struct statement_context){0}, "SELECT missing FROM vm", 22,
		                                      &st, &e),
		                 ERR_SQL);
		assert_string_equal(e.sqlstate, "42703");
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup_teardown(a_text_is_read_once, setup, teardown),
	        cmocka_unit_test_setup_teardown(a_new_schema_makes_it_read_again_while_others_use_it, setup, teardown),
	        cmocka_unit_test_setup_teardown(the_last_used_ones_stay, setup, teardown),
	        cmocka_unit_test_setup_teardown(what_shows_a_parameter_is_not_shared, setup, teardown),
	        cmocka_unit_test_setup_teardown(an_error_is_found_again, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
