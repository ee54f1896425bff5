/* Lists of revoked certificates that cross on their way: whoever speaks first, all nodes end up with all serials, and in
 * silence. */
#include "core/base/str.h"
#include "core/host/revoked.h"
#include "core/node/notes.h"
#include "tests/unit/core/node/node_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static int reports;

static bool take(struct revoked *c, const char *list)
{
	json_t *o = json_loads(list, JSON_DECODE_ANY, NULL);
	bool is_new = revoked_take(c, o);

	json_decref(o);
	return is_new;
}

static void lists_that_cross_come_to_rest(void **state)
{
	struct revoked a = {0}, b = {0};
	char *from_a, *from_b;

	(void)state;
	assert_true(take(&a, "[\"a1\"]"));
	assert_true(take(&b, "[\"b2\",\"a0\"]"));
	from_a = mem_strdup(a.list);
	from_b = mem_strdup(b.list);
	assert_true(take(&a, from_b));
	assert_true(take(&b, from_a));
	/* Each tells the other because it has learnt something, and neither learns more. */
	assert_false(take(&a, b.list));
	assert_false(take(&b, a.list));
	assert_string_equal(a.list, "[\"a1\",\"b2\",\"a0\"]");
	/* What was on its way before says nothing new either. */
	assert_false(take(&a, from_a));
	assert_false(take(&a, "[]"));
	free(from_a);
	free(from_b);
	free(a.list);
	free(b.list);
}

static void what_is_no_list_of_serials_changes_nothing(void **state)
{
	static const char *const bad[] = {"{}", "null", "[5]", "[\"\"]", "[\"a1\",\"../x\"]", "[\"A1\"]"};
	struct revoked c = {0};
	size_t i;

	(void)state;
	for (i = 0; i < sizeof bad / sizeof bad[0]; i++)
		assert_false(take(&c, bad[i]));
	assert_false(revoked_take(&c, NULL));
	assert_null(c.list);
}

static void a_node_takes_one_entry_however_often_it_rotates(void **state)
{
	struct revoked c = {0};
	char list[128];

	(void)state;
	for (unsigned rotation = 1; rotation <= 20000; rotation++) {
		snprintf(list, sizeof list, "[\"a1\",\"%038x%08x\",\"%038x%08x\"]", 1U, 5U, 2U, rotation);
		assert_true(take(&c, list));
	}
	assert_string_equal(c.list, list);
	snprintf(list, sizeof list, "[\"%038x%08x\"]", 2U, 7U);
	assert_false(take(&c, list));
	free(c.list);
}

/* In place of trusfake.node. */
void notes_say(const char *text, bool is_bad)
{
	assert_non_null(strstr(text, "revoked"));
	assert_true(is_bad);
	reports++;
}

static char *make_list(int first, int count)
{
	struct buf b = {0};
	int i;

	for (i = 0; i < count; i++)
		buf_printf(&b, "%s\"%032x\"", i == 0 ? "[" : ",", (unsigned)(first + i));
	buf_puts(&b, "]");
	return b.data;
}

static void a_long_list_counts_and_one_that_is_too_long_is_said(void **state)
{
	struct revoked c = {0};
	char *many = make_list(1, 5000), *more = make_list(5001, 12000);

	(void)state;
	assert_true(take(&c, many));
	assert_non_null(strstr(c.list, "1388\"")); /* the last one */
	assert_int_equal(reports, 0);
	assert_true(take(&c, more)); /* as many as there is room for */
	assert_false(take(&c, more));
	assert_int_equal(reports, 1);
	assert_non_null(strstr(c.list, "1388\""));
	assert_non_null(strstr(c.list, "1389\""));
	free(many);
	free(more);
	free(c.list);
}

int main(void)
{
	static struct config config = {.state_dir = (char *)(uintptr_t) "/nowhere"};
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(lists_that_cross_come_to_rest),
	        cmocka_unit_test(a_node_takes_one_entry_however_often_it_rotates),
	        cmocka_unit_test(what_is_no_list_of_serials_changes_nothing),
	        cmocka_unit_test(a_long_list_counts_and_one_that_is_too_long_is_said),
	};

	fake.node.config = &config;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
