#include "core/base/option.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static struct {
	const char *config, *with[2];
	size_t with_count;
	bool is_check;
} given;

static enum option_result parse(const char *line)
{
	static const struct option_row rows[] = {
	        {.name = "config", .text = &given.config, .letter = 'c'},
	        {.name = "check", .is_given = &given.is_check},
	        {.name = "with", .text = given.with, .count = &given.with_count, .max = countof(given.with)},
	        {.name = "help", .result = OPTION_HELP},
	        {},
	};
	static char text[128], *argv[16];
	int argc = 0;

	memcpy(text, line, strlen(line) + 1);
	for (char *rest = text; rest != nullptr;)
		argv[argc++] = strsep(&rest, " ");
	argv[argc] = nullptr;
	given = (typeof(given)){};
	optind = 0;
	return option_parse(argc, argv, rows);
}

static void the_last_value_counts_in_any_form(void **)
{
	assert_int_equal(parse("program --config a operand --che -c b"), OPTION_OK);
	assert_string_equal(given.config, "b");
	assert_true(given.is_check);
	assert_int_equal(optind, 6);
}

static void surplus_values_are_counted_but_not_stored(void **)
{
	assert_int_equal(parse("program --with a --with b --with c"), OPTION_OK);
	assert_int_equal(given.with_count, 3);
	assert_string_equal(given.with[0], "a");
	assert_string_equal(given.with[1], "b");
}

static void help_and_mistakes_end_the_parsing(void **)
{
	static const char *const wrong[] = {"program --c", "program --config", "program --check=1", "program -h"};

	assert_int_equal(parse("program --help --unknown"), OPTION_HELP);
	for (size_t i = 0; i < countof(wrong); i++)
		assert_int_equal(parse(wrong[i]), OPTION_WRONG);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(the_last_value_counts_in_any_form),
	        cmocka_unit_test(surplus_values_are_counted_but_not_stored),
	        cmocka_unit_test(help_and_mistakes_end_the_parsing),
	};

	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
