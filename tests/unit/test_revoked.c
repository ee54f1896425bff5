/* Lists of revoked certificates that cross on their way: whoever speaks first, all nodes end up with all serials, and in
 * silence. */
#include "core/run/control.h"
#include "core/jobs/trust.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static int reports;

static bool take(struct control *c, const char *list)
{
	json_t *o = json_loads(list, JSON_DECODE_ANY, NULL);
	bool is_new = revoked_take(c, o);

	json_decref(o);
	return is_new;
}

static void lists_that_cross_come_to_rest(void **state)
{
	struct config config = {.state_dir = (char *)(uintptr_t) "/nowhere"};
	struct control a = {.config = &config}, b = {.config = &config};
	char *from_a, *from_b;

	(void)state;
	assert_true(take(&a, "[\"a1\"]"));
	assert_true(take(&b, "[\"b2\",\"a0\"]"));
	from_a = mem_strdup(a.revoked);
	from_b = mem_strdup(b.revoked);
	assert_true(take(&a, from_b));
	assert_true(take(&b, from_a));
	/* Each tells the other because it has learnt something, and neither learns more. */
	assert_false(take(&a, b.revoked));
	assert_false(take(&b, a.revoked));
	assert_string_equal(a.revoked, "[\"a1\",\"b2\",\"a0\"]");
	/* What was on its way before says nothing new either. */
	assert_false(take(&a, from_a));
	assert_false(take(&a, "[]"));
	free(from_a);
	free(from_b);
	free(a.revoked);
	free(b.revoked);
}

static void what_is_no_list_of_serials_changes_nothing(void **state)
{
	static const char *const bad[] = {"{}", "null", "[5]", "[\"\"]", "[\"a1\",\"../x\"]", "[\"A1\"]"};
	struct config config = {.state_dir = (char *)(uintptr_t) "/nowhere"};
	struct control c = {.config = &config};
	size_t i;

	(void)state;
	for (i = 0; i < sizeof bad / sizeof bad[0]; i++)
		assert_false(take(&c, bad[i]));
	assert_false(revoked_take(&c, NULL));
	assert_null(c.revoked);
}

/* In place of trust.c. */
bool trust_report(struct control *c, const char *text)
{
	(void)c;
	assert_non_null(strstr(text, "revoked"));
	reports++;
	return true;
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
	struct config config = {.state_dir = (char *)(uintptr_t) "/nowhere"};
	struct control c = {.config = &config};
	char *many = make_list(1, 5000), *more = make_list(5001, 12000);

	(void)state;
	assert_true(take(&c, many));
	assert_non_null(strstr(c.revoked, "1388\"")); /* the last one */
	assert_int_equal(reports, 0);
	assert_true(take(&c, more)); /* as many as there is room for */
	assert_false(take(&c, more));
	assert_int_equal(reports, 1);
	assert_non_null(strstr(c.revoked, "1388\""));
	assert_non_null(strstr(c.revoked, "1389\""));
	free(many);
	free(more);
	free(c.revoked);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(lists_that_cross_come_to_rest),
	        cmocka_unit_test(what_is_no_list_of_serials_changes_nothing),
	        cmocka_unit_test(a_long_list_counts_and_one_that_is_too_long_is_said),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
