/* Log lines: their forms, and what becomes of repeats. */
#include "core/base/log_form.h"
#include "core/base/log_level.h"
#include "core/base/log_repeat.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static const struct log_record hostile = {.level = LOG_LEVEL_WARN,
                                          .when = "2026-01-02T03:04:05.678Z",
                                          .prog = "mhad",
                                          .node = "n1",
                                          .obj = "group \"main\"",
                                          .msg = "a\nPRIORITY=0\\\x01",
                                          .request = "r-1"};

static void a_json_line_is_one_object_whatever_it_says(void **state)
{
	char line[4096], *huge = malloc(9000);
	struct log_record r = hostile;
	size_t len = log_form_json(&r, line, sizeof line);
	json_t *o = json_loadb(line, len, 0, NULL);

	(void)state;
	assert_string_equal(json_string_value(json_object_get(o, "msg")), hostile.msg);
	assert_string_equal(json_string_value(json_object_get(o, "obj")), hostile.obj);
	assert_string_equal(json_string_value(json_object_get(o, "request")), "r-1");
	assert_int_equal(line[len - 1], '\n');
	json_decref(o);
	memset(huge, '"', 8999);
	huge[8999] = '\0';
	r.msg = r.obj = r.node = huge;
	len = log_form_json(&r, line, sizeof line);
	assert_true(len < sizeof line && line[len - 2] == '}' && line[len - 1] == '\n');
	assert_true(log_form_text(&r, line, sizeof line) < sizeof line);
	assert_true(log_form_journal(&r, line, sizeof line) < sizeof line);
	free(huge);
}

static void a_newline_makes_no_field_of_the_journal(void **state)
{
	char line[4096];
	size_t len = log_form_journal(&hostile, line, sizeof line - 1);

	(void)state;
	line[len] = '\0';
	assert_non_null(strstr(line, "PRIORITY=4\n"));
	assert_non_null(strstr(line, "MHA_REQUEST=r-1\n"));
	assert_non_null(strstr(line, "\nMESSAGE=a PRIORITY=0"));
	assert_null(strstr(line, "\nPRIORITY=0"));
}

static void control_characters_are_escaped_in_every_form(void **state)
{
	struct log_record r = hostile;
	char line[4096];

	(void)state;
	r.msg = "\033[2J\r\n\x7f\xc2\x9b\x9b größe";
	line[log_form_text(&r, line, sizeof line - 1)] = '\0';
	assert_string_equal(line, "03:04:05.678Z warn  mhad group \"main\": \\x1b[2J\\x0d \\x7f\\x9b\\x9b größe [r-1]\n");
	line[log_form_journal(&r, line, sizeof line - 1)] = '\0';
	assert_non_null(strstr(line, "\nMESSAGE=\\x1b[2J\\x0d \\x7f\\x9b\\x9b größe\n"));
	line[log_form_json(&r, line, sizeof line - 1)] = '\0';
	assert_non_null(strstr(line, "\"msg\":\"\\u001b[2J\\u000d\\u000a\\u007f\\u009b\\u009b größe\""));
}

static void repeats_are_counted_and_told_at_their_end(void **state)
{
	static struct log_repeat r;
	char text[256];
	unsigned i, written = 0;

	(void)state;
	for (i = 0; i < 100; i++)
		written += log_repeat_pass(&r, "vip", "the same", 1000 + i);
	assert_true(log_repeat_pass(&r, "vip", "another", 1099));
	assert_int_equal(written, LOG_REPEAT_FREE);
	assert_false(log_repeat_ended(&r, 1000 + LOG_REPEAT_MS - 1, text, sizeof text));
	assert_true(log_repeat_ended(&r, 1099 + LOG_REPEAT_MS, text, sizeof text));
	assert_string_equal(text, "vip: the same (95 more within 10 s)");
	assert_true(log_repeat_pass(&r, "vip", "the same", 1100 + LOG_REPEAT_MS));
}

static void many_different_lines_all_pass(void **state)
{
	static struct log_repeat r;
	char text[32];
	unsigned i;

	(void)state;
	for (i = 0; i < 1000; i++) {
		snprintf(text, sizeof text, "line %u", i);
		assert_true(log_repeat_pass(&r, "x", text, 5000));
	}
}

static void the_shared_level_counts_for_who_finds_it(void **state)
{
	char dir[] = "/tmp/mhalogXXXXXX", path[64];
	struct err e = ERR_INIT;

	(void)state;
	assert_non_null(mkdtemp(dir));
	assert_int_equal(log_level_now(LOG_LEVEL_WARN), LOG_LEVEL_WARN);
	assert_int_equal(log_level_share(dir, &e), ERR_OK);
	assert_int_equal(log_level_now(LOG_LEVEL_WARN), LOG_LEVEL_WARN);
	log_level_set(LOG_LEVEL_DEBUG);
	assert_int_equal(log_level_now(LOG_LEVEL_WARN), LOG_LEVEL_DEBUG);
	snprintf(path, sizeof path, "%s/log-level", dir);
	unlink(path);
	rmdir(dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(control_characters_are_escaped_in_every_form),
	        cmocka_unit_test(a_json_line_is_one_object_whatever_it_says),
	        cmocka_unit_test(a_newline_makes_no_field_of_the_journal),
	        cmocka_unit_test(repeats_are_counted_and_told_at_their_end),
	        cmocka_unit_test(many_different_lines_all_pass),
	        cmocka_unit_test(the_shared_level_counts_for_who_finds_it),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
