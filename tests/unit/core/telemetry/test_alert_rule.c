#include "core/telemetry/alert_rule.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static enum verdict judge_vague(const char *text, double value, const char *node, bool is_least)
{
	struct samples s = {0};
	struct alert_rule r;
	enum verdict verdict;

	assert_int_equal(alert_rule_parse(text, &r, NULL), ERR_OK);
	samples_add(&s, METRIC_REPLICA_LAG, value, METRIC_LABELS("group", "main", "node", node))->is_least = is_least;
	verdict = alert_rule_judge(&r, &s.list[0]);
	samples_done(&s);
	return verdict;
}

static bool judge(const char *text, double value, const char *node)
{
	return judge_vague(text, value, node, false) == VERDICT_TRUE;
}

static void a_rule_speaks_of_what_it_names(void **state)
{
	(void)state;
	assert_true(judge("mha_replica_lag_bytes > 1kB", 1025, "n1"));
	assert_false(judge("mha_replica_lag_bytes > 1kB", 1024, "n1"));
	assert_true(judge("mha_replica_lag_bytes{node=\"n1\",group=\"main\"} < 5 for 2m critical", 0.5, "n1"));
	assert_false(judge("mha_replica_lag_bytes{node=\"n1\"} < 5", 0.5, "n2"));
	assert_false(judge("mha_replica_lag_bytes{disk=\"n1\"} < 5", 0.5, "n1"));
	assert_false(judge("mha_quorum < 5", 0.5, "n1"));
}

static void a_value_that_may_be_more_settles_only_what_more_would_not_change(void **state)
{
	(void)state;
	assert_int_equal(judge_vague("mha_replica_lag_bytes > 5", 6, "n1", true), VERDICT_TRUE);
	assert_int_equal(judge_vague("mha_replica_lag_bytes > 5", 0, "n1", true), VERDICT_UNKNOWN);
	assert_int_equal(judge_vague("mha_replica_lag_bytes < 5", 0, "n1", true), VERDICT_UNKNOWN);
	assert_int_equal(judge_vague("mha_replica_lag_bytes < 5", 6, "n1", true), VERDICT_FALSE);
	assert_int_equal(judge_vague("mha_replica_lag_bytes{node=\"n2\"} > 5", 0, "n1", true), VERDICT_NONE);
}

static void its_time_and_severity_are_read(void **state)
{
	struct alert_rule r;

	(void)state;
	assert_int_equal(alert_rule_parse("mha_quorum < 0.5 for 2m critical", &r, NULL), ERR_OK);
	assert_true(r.for_ms == 120000 && r.limit == 0.5 && !r.is_above);
	assert_string_equal(r.severity, "critical");
	assert_int_equal(alert_rule_parse("mha_quorum<1", &r, NULL), ERR_OK);
	assert_true(r.for_ms == 0);
	assert_string_equal(r.severity, "warning");
}

static void what_is_no_rule_is_refused(void **state)
{
	static const char *const bad[] = {"",
	                                  "mha_nothing > 1",
	                                  "mha_store_up < 1",
	                                  "mha_operations_total > 1",
	                                  "mha_quorum",
	                                  "mha_quorum = 1",
	                                  "mha_quorum <",
	                                  "mha_quorum < x",
	                                  "mha_quorum < 1 for",
	                                  "mha_quorum < 1 for ever",
	                                  "mha_quorum{ < 1",
	                                  "mha_quorum{a=b} < 1",
	                                  "mha_quorum < 1 fatal",
	                                  "mha_quorum < 1 info info"};
	struct alert_rule r;
	unsigned i;

	(void)state;
	for (i = 0; i < sizeof bad / sizeof bad[0]; i++)
		if (alert_rule_parse(bad[i], &r, NULL) == ERR_OK)
			fail_msg("\"%s\" is taken for a rule", bad[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(a_rule_speaks_of_what_it_names),
	        cmocka_unit_test(a_value_that_may_be_more_settles_only_what_more_would_not_change),
	        cmocka_unit_test(its_time_and_severity_are_read),
	        cmocka_unit_test(what_is_no_rule_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
