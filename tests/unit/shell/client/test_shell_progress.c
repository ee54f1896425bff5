#include "shell/client/progress.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define MB (UINT64_C(1) << 20)

static void expect(struct progress *p, uint64_t done, uint64_t total, int64_t now_ms, const char *line)
{
	struct buf b = {0};

	progress_line(p, done, total, now_ms, &b);
	assert_string_equal(b.data, line);
	buf_done(&b);
}

static void a_bar_grows_and_tells_what_is_left(void **state)
{
	struct progress p = {.what = "n2"};

	(void)state;
	expect(&p, 0, 100 * MB, 1000, "n2  [>                   ]   0%  0 B of 100.0 MB");
	expect(&p, 10 * MB, 100 * MB, 11000, "n2  [==>                 ]  10%  10.0 MB of 100.0 MB, 2 min left");
	expect(&p, 90 * MB, 100 * MB, 91000, "n2  [==================> ]  90%  90.0 MB of 100.0 MB, 11 s left");
	expect(&p, 130 * MB, 100 * MB, 95000, "n2  [====================] 100%  130.0 MB of 130.0 MB");
}

static void without_a_total_there_is_no_bar(void **state)
{
	struct progress p = {.what = "n2"};

	(void)state;
	expect(&p, 3 * MB / 2, 0, 1000, "n2  1.5 MB");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(a_bar_grows_and_tells_what_is_left),
	        cmocka_unit_test(without_a_total_there_is_no_bar),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
