#include "drivers/host/file.h"

#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

static char dir[] = "/tmp/mha-test-file-XXXXXX";

static const char *in(const char *name)
{
	static char path[128];

	snprintf(path, sizeof path, "%s/%s", dir, name);
	return path;
}

static int make_dir(void **state)
{
	(void)state;
	return mkdtemp(dir) != NULL ? 0 : -1;
}

static int remove_dir(void **state)
{
	(void)state;
	return file_remove_tree(dir, true, NULL);
}

static void a_written_file_is_read_back_and_leaves_nothing_else(void **state)
{
	struct buf b = {0};

	(void)state;
	assert_int_equal(file_write(in("a"), "hello", 5, NULL), ERR_OK);
	assert_int_equal(file_read_tail(in("a"), 100, &b, NULL), ERR_OK);
	assert_string_equal(b.data, "hello");
	assert_false(file_exists(in("a.tmp")));
	buf_done(&b);
}

static void a_tail_is_the_end_of_the_file(void **state)
{
	struct buf b = {0};

	(void)state;
	assert_int_equal(file_write(in("a"), "0123456789", 10, NULL), ERR_OK);
	assert_int_equal(file_read_tail(in("a"), 3, &b, NULL), ERR_OK);
	assert_string_equal(b.data, "789");
	assert_int_equal(file_read_tail(in("missing"), 3, &b, NULL), ERR_NOTFOUND);
	buf_done(&b);
}

static void an_unchanged_file_is_not_written_again(void **state)
{
	bool has_changed = false;

	(void)state;
	assert_int_equal(file_update(in("u"), "one", &has_changed, NULL), ERR_OK);
	assert_true(has_changed);
	assert_int_equal(file_update(in("u"), "one", &has_changed, NULL), ERR_OK);
	assert_false(has_changed);
	assert_int_equal(file_update(in("u"), "on", &has_changed, NULL), ERR_OK);
	assert_true(has_changed);
	assert_int_equal(file_update(in("u"), "", &has_changed, NULL), ERR_OK);
	assert_true(has_changed);
}

static void a_tree_is_removed_without_following_links(void **state)
{
	(void)state;
	assert_int_equal(file_make_dirs(in("keep"), 0700, NULL), ERR_OK);
	assert_int_equal(file_write(in("keep/me"), "x", 1, NULL), ERR_OK);
	assert_int_equal(file_make_dirs(in("tree/a/b"), 0700, NULL), ERR_OK);
	assert_int_equal(symlink("../keep", in("tree/link")), 0);
	assert_false(file_is_empty_dir(in("tree")));
	assert_int_equal(file_remove_tree(in("tree"), false, NULL), ERR_OK);
	assert_true(file_is_empty_dir(in("tree")));
	assert_true(file_exists(in("keep/me")));
	assert_int_equal(file_remove_tree(in("tree"), true, NULL), ERR_OK);
	assert_false(file_exists(in("tree")));
	assert_int_equal(file_remove_tree(in("tree"), true, NULL), ERR_OK);
}

static void a_missing_file_is_removed_without_complaint(void **state)
{
	(void)state;
	assert_int_equal(file_remove(in("nothing"), NULL), ERR_OK);
	assert_true(file_is_empty_dir(in("nothing")));
}

static void an_error_names_the_file(void **state)
{
	struct err e = ERR_INIT;

	(void)state;
	assert_int_equal(file_write("/nonexistent/x", "", 0, &e), ERR_IO);
	assert_non_null(strstr(e.text, "/nonexistent/x"));
}

static bool is_dir_sync_failing;

/* In place of the C library's. */
int fsync(int fd)
{
	struct stat st;

	if (!is_dir_sync_failing || fstat(fd, &st) != 0 || !S_ISDIR(st.st_mode))
		return 0;
	errno = EIO;
	return -1;
}

static void a_file_that_was_renamed_but_not_synced_is_not_taken_for_saved(void **state)
{
	(void)state;
	is_dir_sync_failing = true;
	assert_int_equal(file_update(in("unsynced"), "text", NULL, NULL), ERR_IO);
	assert_int_equal(file_update(in("unsynced"), "text", NULL, NULL), ERR_IO);
	is_dir_sync_failing = false;
	assert_int_equal(file_update(in("unsynced"), "text", NULL, NULL), ERR_OK);
}

static int exit_code_of_lookup(const char *path, rlim_t open_files)
{
	pid_t pid = fork();
	struct rlimit limit;
	int status;

	if (pid == 0) {
		file_set_strict(true);
		getrlimit(RLIMIT_NOFILE, &limit);
		limit.rlim_cur = open_files;
		setrlimit(RLIMIT_NOFILE, &limit);
		_exit(file_open_dir(path) == NULL ? 0 : 2);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	return WEXITSTATUS(status);
}

static void a_failed_lookup_aborts_an_operation_and_a_missing_file_does_not(void **state)
{
	(void)state;
	assert_int_equal(exit_code_of_lookup(in("missing"), 256), 0);
	assert_int_equal(exit_code_of_lookup(dir, 0), 1);
}

static void a_link_that_cannot_be_replaced_keeps_its_target(void **state)
{
	char target[PATH_MAX];

	(void)state;
	assert_int_equal(file_set_link(in("link"), "first", NULL), ERR_OK);
	assert_int_equal(symlink("left by a crash", in("link.new")), 0);
	assert_int_equal(file_set_link(in("link"), "second", NULL), ERR_OK);
	assert_int_equal(file_set_link(in("link"), "", NULL), ERR_IO); /* the kernel refuses an empty target */
	assert_true(file_read_link(in("link"), target));
	assert_string_equal(target, "second");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(a_written_file_is_read_back_and_leaves_nothing_else),
	        cmocka_unit_test(a_tail_is_the_end_of_the_file),
	        cmocka_unit_test(an_unchanged_file_is_not_written_again),
	        cmocka_unit_test(a_tree_is_removed_without_following_links),
	        cmocka_unit_test(a_missing_file_is_removed_without_complaint),
	        cmocka_unit_test(an_error_names_the_file),
	        cmocka_unit_test(a_file_that_was_renamed_but_not_synced_is_not_taken_for_saved),
	        cmocka_unit_test(a_failed_lookup_aborts_an_operation_and_a_missing_file_does_not),
	        cmocka_unit_test(a_link_that_cannot_be_replaced_keeps_its_target),
	};

	return cmocka_run_group_tests(tests, make_dir, remove_dir);
}
