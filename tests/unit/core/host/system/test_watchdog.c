/* The watchdog's device by a stand-in, a FIFO: what would reach the kernel. */
#include "core/host/system/watchdog.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define DOG_TEST(f) cmocka_unit_test_setup_teardown(f, make_dog, remove_dog)

static char dir[32], device[64], nowayout[80];
static int reader;

static int make_dog(void **state)
{
	(void)state;
	snprintf(dir, sizeof dir, "/tmp/mha-dog-XXXXXX");
	assert_non_null(mkdtemp(dir));
	snprintf(device, sizeof device, "%s/dog", dir);
	snprintf(nowayout, sizeof nowayout, "%s.nowayout", device);
	assert_int_equal(mkfifo(device, 0600), 0);
	reader = open(device, O_RDONLY | O_NONBLOCK);
	return 0;
}

static int remove_dog(void **state)
{
	(void)state;
	close(reader);
	unlink(device);
	unlink(nowayout);
	return rmdir(dir);
}

static void set_nowayout(const char *value)
{
	FILE *f = fopen(nowayout, "w");

	assert_non_null(f);
	fputs(value, f);
	fclose(f);
}

static void assert_told(const char *what)
{
	char said[16] = "";

	assert_int_equal(read(reader, said, sizeof said - 1), strlen(what));
	assert_string_equal(said, what);
}

static void it_is_fed_when_opened_and_closed_by_the_magic_letter(void **state)
{
	struct err e = ERR_INIT;
	int fd = -1;

	(void)state;
	set_nowayout("0\n");
	assert_int_equal(watchdog_open(device, 1, &fd, &e), ERR_OK);
	watchdog_feed(fd);
	watchdog_close(fd);
	assert_told("++V");
}

static void what_was_left_counting_is_disarmed(void **state)
{
	struct err e = ERR_INIT;

	(void)state;
	assert_int_equal(watchdog_disarm(device, &e), ERR_OK);
	assert_told("V");
}

/* To open it is to start it, and then nothing stops it: a stop of this service would reset a healthy host. */
static void one_that_can_never_be_disarmed_is_not_even_opened(void **state)
{
	struct err e = ERR_INIT;
	int fd = -1;

	(void)state;
	set_nowayout("1\n");
	assert_int_equal(watchdog_open(device, 1, &fd, &e), ERR_REFUSED);
	assert_non_null(strstr(e.text, "nowayout"));
	assert_int_equal(fd, -1);
	assert_int_equal(watchdog_disarm(device, &e), ERR_REFUSED);
	assert_told("");
}

static void what_is_no_watchdog_is_refused_by_name(void **state)
{
	struct err e = ERR_INIT;
	int fd = -1;

	(void)state;
	assert_int_not_equal(watchdog_open("/tmp/no-such-dog", 1, &fd, &e), ERR_OK);
	assert_non_null(strstr(e.text, "/tmp/no-such-dog"));
	assert_int_not_equal(watchdog_open("/dev/null", 1, &fd, &e), ERR_OK);
	assert_non_null(strstr(e.text, "/dev/null: could not set a timeout of 1 s"));
	assert_int_equal(fd, -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        DOG_TEST(it_is_fed_when_opened_and_closed_by_the_magic_letter),
	        DOG_TEST(what_was_left_counting_is_disarmed),
	        DOG_TEST(one_that_can_never_be_disarmed_is_not_even_opened),
	        cmocka_unit_test(what_is_no_watchdog_is_refused_by_name),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
