/* Descriptors are counted by their owner; what others see is tested with the metrics (test_operate.py). */
#include "core/os/open_files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

static void each_descriptor_counts_once(void **state)
{
	unsigned before = open_files(getpid());
	int fd = dup(0);

	(void)state;
	assert_true(before > 0);
	assert_int_equal(open_files(getpid()), before + 1);
	close(fd);
	assert_int_equal(open_files(getpid()), before);
}

static void nobody_has_none(void **state)
{
	(void)state;
	assert_int_equal(open_files(INT32_MAX), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(each_descriptor_counts_once),
	        cmocka_unit_test(nobody_has_none),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
