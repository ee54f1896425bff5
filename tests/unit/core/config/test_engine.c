#include "core/config/engine.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* The programs use these columns without a check. */
static void every_row_is_complete(void **)
{
	for (const struct engine *row = engine_next(nullptr); row != nullptr; row = engine_next(row)) {
		assert_ptr_equal(engine_of(engine_spell(row->title)), row);
		assert_true(row->server != nullptr && row->client != nullptr && row->unit_pattern != nullptr);
		assert_true(row->os_user != nullptr && row->data_root != nullptr);
		assert_true(row->marker != nullptr && row->data_dir_query != nullptr);
		assert_true(row->port != 0 && row->create_port != 0 && row->port_span > 0 && row->sync_max > 0);
		assert_true(row->has_majors || row->usual_bin_dir != nullptr);
		assert_true(row->copy_program == nullptr || row->copy_advice != nullptr);
		assert_true(row->imitator == nullptr || engine_of(row->imitator)->name != nullptr);
		assert_true(!row->has_compatibility || row->compatibility_hint != nullptr);
		assert_true(!row->has_host_accounts || (row->sockets != nullptr && row->verify_option != nullptr));
	}
}

static void an_engine_of_a_later_release_has_neutral_values(void **)
{
	const struct engine *row = engine_of("oracle");

	assert_null(row->name);
	assert_null(engine_spell("oracle"));
	assert_ptr_equal(engine_of(nullptr), row);
	assert_int_equal(row->port_span, 1);
	assert_int_equal(row->sync_max, engine_of("postgresql")->sync_max);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(every_row_is_complete),
	        cmocka_unit_test(an_engine_of_a_later_release_has_neutral_values),
	};

	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
