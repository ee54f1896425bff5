#include "core/link/link_internal.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static void check_refusal(const char *reason, const char *heard)
{
	char *frame = frame_refused(reason);
	struct greeting said = {0};

	assert_int_equal(frame_parse(frame, strlen(frame), &said), FRAME_REFUSED);
	assert_string_equal(said.text, heard);
	free(said.text);
	free(frame);
}

static void a_reason_arrives(void **state)
{
	(void)state;
	check_refusal("node \"n1\" is revoked", "node \"n1\" is revoked");
	check_refusal("", "unknown reason");
}

static void a_reason_that_was_cut_in_a_character_arrives(void **state)
{
	(void)state;
	check_refusal("the cluster is called \"caf\xc3", "the cluster is called \"caf");
	check_refusal("the cluster is called \"caf\xc3\"", "the cluster is called \"caf?\"");
	check_refusal("\xc3", "unknown reason");
}

static void a_message_is_taken_apart(void **state)
{
	static const char *const frames[] = {"{\"a\":1}", "", "{\"b\":\"x\\u001e\"}"};
	char message[] = "{\"a\":1}\x1e\x1e{\"b\":\"x\\u001e\"}", *at = message, *end = message + sizeof message - 1, *frame;
	size_t i, len;

	(void)state;
	for (i = 0; i < 3; i++) {
		frame = frame_next(&at, end, &len);
		assert_string_equal(frame, frames[i]);
		assert_int_equal(len, strlen(frames[i]));
	}
	assert_null(frame_next(&at, end, &len));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(a_reason_arrives),
	        cmocka_unit_test(a_reason_that_was_cut_in_a_character_arrives),
	        cmocka_unit_test(a_message_is_taken_apart),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
