/* Files that are written beside the loop. */
#include "core/node/save_later.h"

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

static char dir[32], path[64];
static uv_loop_t loop;

static int start(void **state)
{
	(void)state;
	snprintf(dir, sizeof dir, "/tmp/mha-save-XXXXXX");
	assert_non_null(mkdtemp(dir));
	snprintf(path, sizeof path, "%s/current", dir);
	return uv_loop_init(&loop);
}

static int end(void **state)
{
	(void)state;
	unlink(path);
	rmdir(dir);
	return uv_loop_close(&loop);
}

static void count(void *arg, const struct err *e)
{
	assert_int_equal(e->code, ERR_OK);
	++*(int *)arg;
}

static ino_t save(const char *text)
{
	struct stat st;
	int saved = 0;

	save_later(&loop, path, text, 0640, count, &saved);
	assert_int_equal(saved, 0); /* the caller goes on first */
	uv_run(&loop, UV_RUN_DEFAULT);
	assert_int_equal(saved, 1);
	assert_int_equal(stat(path, &st), 0);
	assert_int_equal(st.st_size, strlen(text));
	return st.st_ino;
}

/* A new text comes as a new file. The old one is held open, so that its number is not given again. */
static void a_file_that_has_its_text_is_not_written_again(void **state)
{
	ino_t first = save("version: 2");
	int held = open(path, O_RDONLY | O_CLOEXEC);

	(void)state;
	assert_true(save("version: 2") == first);
	assert_true(save("version: 23") != first);
	close(held);
}

static void note(void *arg, const struct err *e)
{
	*(struct err *)arg = *e;
}

static void what_cannot_be_written_is_said(void **state)
{
	struct err e = ERR_INIT;

	(void)state;
	save_later(&loop, "/nowhere/current", "text", 0640, note, &e);
	uv_run(&loop, UV_RUN_DEFAULT);
	assert_int_equal(e.code, ERR_IO);
	assert_non_null(strstr(e.text, "/nowhere/current"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test_setup_teardown(a_file_that_has_its_text_is_not_written_again, start, end),
	        cmocka_unit_test_setup_teardown(what_cannot_be_written_is_said, start, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
