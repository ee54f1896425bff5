#include "core/jobs/group_doc.h"

#include "core/jobs/topology.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

static json_t *doc_of(const char *text)
{
	json_t *doc = json_loads(text, 0, NULL);

	assert_non_null(doc);
	return doc;
}

static void a_document_is_rendered_part_by_part(void **state)
{
	json_t *doc =
	        doc_of("{\"settings\": {\"work_mem\": \"5MB\", \"jit\": false, \"a.b\": \"it's \\\\ here\"}, \"hba\": [\"local "
	               "all all peer\"],"
	               "\"primary\": {\"settings\": {\"max_wal_size\": 1024}}, \"nodes\": {\"n2\": {\"settings\": {\"x\": 0.5},"
	               "\"hba\": [\"host a b 10.0.0.0/8 md5\"]}}}");
	struct err e = ERR_INIT;
	struct buf out = {0};

	(void)state;
	assert_int_equal(group_doc_check(doc, &e), ERR_OK);
	group_doc_render(doc, 7, &out);
	assert_string_equal(out.data, "version 7\n"
	                              "all set work_mem = '5MB'\n"
	                              "all set jit = 'off'\n"
	                              "all set a.b = 'it''s \\\\ here'\n"
	                              "all hba local all all peer\n"
	                              "primary set max_wal_size = '1024'\n"
	                              "node:n2 set x = '0.5'\n"
	                              "node:n2 hba host a b 10.0.0.0/8 md5\n");
	buf_done(&out);
	json_decref(doc);
}

/* A value that ended its line could set anything, also what is mha4rdb's own. */
static void what_has_not_the_form_is_refused_by_name(void **state)
{
	static const char *const bad[][2] = {
	        {"{\"settings\": {\"work_mem\": \"5MB\\nport = 1\"}}", "work_mem"},
	        {"{\"settings\": {\"work_mem\": \"5MB\\u0000\"}}", "work_mem"},
	        {"{\"settings\": {\"work_mem = 1\\nport\": \"1\"}}", "invalid parameter name"},
	        {"{\"settings\": {\"work_mem\": \"1\", \"Work_Mem\": \"1\"}}", "Work_Mem is set twice"},
	        {"{\"settings\": {\"work_mem\": [1]}}", "work_mem"},
	        {"{\"settings\": []}", "settings"},
	        {"{\"hba\": [\"local all all peer\\nlocal all all trust\"]}", "entry 1"},
	        {"{\"hba\": [\"include_dir /tmp\"]}", "entry 1"},
	        {"{\"hba\": \"x\"}", "hba"},
	        {"{\"setings\": {}}", "setings"},
	        {"{\"primary\": {\"hba\": []}}", "primary:"},
	        {"{\"nodes\": {\"n 2\": {}}}", "n 2"},
	        {"{\"nodes\": {\"n2\": {\"primary\": {}}}}", "n2:"},
	        {"{\"nodes\": []}", "nodes"},
	        {"{\"slots\": []}", "slots"},
	        {"{\"slots\": {\"mha_n1\": {\"type\": \"physical\"}}}", "is reserved"},
	        {"{\"slots\": {\"a b\": {\"type\": \"physical\"}}}", "a b"},
	        {"{\"slots\": {\"a\": {\"type\": \"some\"}}}", "physical or logical"},
	        {"{\"slots\": {\"a\": {\"type\": \"physical\", \"plugin\": \"x\"}}}", "plugin"},
	        {"{\"slots\": {\"a\": {\"type\": \"logical\", \"plugin\": \"pgoutput\"}}}", "database"},
	        {"{\"slots\": {\"a\": {\"type\": \"logical\", \"database\": \"d\\nx\", \"plugin\": \"p\"}}}", "database"},
	        {"{\"slots\": {\"a\": {\"type\": \"logical\", \"database\": \"d\", \"plugin\": \"p q\"}}}", "plugin"},
	        {"{\"max_lag\": 16}", "max_lag"},
	        {"{\"max_lag\": \"16 apples\"}", "max_lag"},
	        {"{\"replica\": {\"max_lag\": \"16MB\"}}", "replica:"},
	        {"{\"nodes\": {\"n2\": {\"follow\": \"n2\"}}}", "n2:follow=n2 forms a cycle through n2"},
	        {"{\"nodes\": {\"n1\": {\"follow\": \"n2\"}, \"n2\": {\"follow\": \"n3\"}, \"n3\": {\"follow\": \"n1\"}}}",
	         "forms a cycle"},
	        {"{\"nodes\": {\"n1\": {\"follow\": \"n2\"}, \"n2\": {\"follow\": \"n3\"}, \"n3\": {\"follow\": \"n2\"}}}",
	         "forms a cycle"},
	        {"{\"nodes\": {\"n2\": {\"delay\": \"long\"}}}", "n2:delay"},
	        {"{\"nodes\": {\"n2\": {\"delay\": \"25d\"}}}", "n2:delay"},
	        {"{\"delay\": \"1h\"}", "delay"},
	};
	size_t i;

	(void)state;
	for (i = 0; i < sizeof bad / sizeof bad[0]; i++) {
		json_t *doc = json_loads(bad[i][0], JSON_ALLOW_NUL, NULL);
		struct err e = ERR_INIT;

		assert_non_null(doc);
		assert_int_equal(group_doc_check(doc, &e), ERR_INVAL);
		assert_non_null(strstr(e.text, bad[i][1]));
		json_decref(doc);
	}
}

static void dashes_in_names_are_stored_as_underscores(void **state)
{
	json_auto_t *doc = doc_of("{\"settings\": {\"a-b\": \"c-d\"}, \"nodes\": {\"n-2\": {\"settings\": {\"e-f\": 1}}}}");
	json_auto_t *wanted =
	        doc_of("{\"settings\": {\"a_b\": \"c-d\"}, \"nodes\": {\"n-2\": {\"settings\": {\"e_f\": \"2\"}}}}");
	json_auto_t *twice = doc_of("{\"settings\": {\"a-b\": 1, \"a_b\": 2}}");
	json_auto_t *malformed = doc_of("{\"settings\": [], \"primary\": 1, \"nodes\": 2}");

	(void)state;
	assert_int_equal(group_doc_normalize(doc, NULL), ERR_OK);
	assert_int_equal(group_doc_set(doc, "n-2:e-f=2", NULL), ERR_OK);
	assert_true(json_equal(doc, wanted));
	assert_int_equal(group_doc_set(doc, "slot:a-b=physical", NULL), ERR_INVAL);
	assert_int_equal(group_doc_set(doc, "hba=host all all all reject", NULL), ERR_INVAL);
	assert_int_equal(group_doc_normalize(twice, NULL), ERR_INVAL);
	assert_int_equal(group_doc_normalize(malformed, NULL), ERR_OK);
	assert_int_equal(group_doc_check(malformed, NULL), ERR_INVAL);
}

static void assignments_change_the_part_they_name(void **state)
{
	static const char *const good[] = {"Work_Mem=5MB", "primary:log_statement = ddl", "n2:WORK_MEM=", "n2:jit=a=b:c"};
	static const char *const bad[] = {"work_mem", "=5", ":x=1", "a b=1", "n2:=1"};
	json_t *doc = doc_of("{\"nodes\": {\"n2\": {\"settings\": {\"work_mem\": \"1MB\"}}}}");
	json_t *wanted =
	        doc_of("{\"settings\": {\"work_mem\": \"5MB\"}, \"primary\": {\"settings\": {\"log_statement\": \"ddl\"}},"
	               "\"nodes\": {\"n2\": {\"settings\": {\"jit\": \"a=b:c\"}}}}");
	size_t i;

	(void)state;
	for (i = 0; i < sizeof good / sizeof good[0]; i++)
		assert_int_equal(group_doc_set(doc, good[i], NULL), ERR_OK);
	assert_true(json_equal(doc, wanted));
	for (i = 0; i < sizeof bad / sizeof bad[0]; i++)
		assert_int_equal(group_doc_set(doc, bad[i], NULL), ERR_INVAL);
	json_decref(doc);
	json_decref(wanted);
}

static void a_summary_counts_removed_access_rules(void **state)
{
	static const char *const cases[][2] = {
	        {"{\"hba\": [\"c\", \"ab\", \"a\"]}", "hba changed"},
	        {"{\"hba\": [\"ab\", \"c\"]}", "hba changed: 1 rule removed"},
	        {"{\"hba\": [\"a\", \"abc\"]}", "hba changed: 2 rules removed"},
	        {"{}", "hba changed: 3 rules removed"},
	};
	json_t *from = doc_of("{\"hba\": [\"a\", \"ab\", \"c\"]}");
	char text[200];

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		json_t *to = doc_of(cases[i][0]), *changes = group_doc_diff(from, to);

		group_doc_summary(changes, text, sizeof text);
		assert_string_equal(text, cases[i][1]);
		json_decref(changes);
		json_decref(to);
	}
	json_decref(from);
}

static void a_difference_names_what_was_and_what_is(void **state)
{
	json_t *from = doc_of("{\"settings\": {\"a\": \"1\", \"b\": 2, \"same\": 3}, \"hba\": [\"x\"]}");
	json_t *to = doc_of("{\"settings\": {\"same\": \"3\", \"a\": \"9\"}, \"hba\": [\"x\", \"y\"], \"replica\": "
	                    "{\"settings\": {\"c\": true}}}");
	json_t *changes = group_doc_diff(from, to), *none = group_doc_diff(to, to);
	char text[200], cut[12];

	(void)state;
	group_doc_summary(changes, text, sizeof text);
	assert_string_equal(text, "a: 1 -> 9, b: 2 -> not set, hba changed, replica:c: on");
	group_doc_summary(changes, cut, sizeof cut);
	assert_string_equal(cut, "a: 1 -> ...");
	assert_int_equal(json_array_size(none), 0);
	json_decref(from);
	json_decref(to);
	json_decref(changes);
	json_decref(none);
}

/* Events and the history are read by many. */
static void what_may_hold_a_password_is_only_said_to_have_changed(void **state)
{
	json_t *from = doc_of("{\"settings\": {\"archive_command\": \"curl -u joe:geheim\"}}");
	json_t *to = doc_of("{\"replica\": {\"settings\": {\"primary_conninfo\": \"password=geheim\"}}}");
	json_t *changes = group_doc_diff(from, to);
	char text[200];

	(void)state;
	group_doc_summary(changes, text, sizeof text);
	assert_string_equal(text, "archive_command changed, replica:primary_conninfo changed");
	json_decref(from);
	json_decref(to);
	json_decref(changes);
}

static const char whole[] =
        "{\"slots\": {\"archive\": {\"type\": \"physical\"}, \"cdc\": {\"type\": \"logical\", \"database\": \"my db\", "
        "\"plugin\": \"pgoutput\"}}, \"max_lag\": \"16MB\","
        "\"nodes\": {\"n2\": {\"follow\": \"n3\"}, \"n3\": {\"delay\": \"1h\"}}}";

static void what_concerns_replication_reaches_drivers_and_the_controller(void **state)
{
	json_t *doc = doc_of(whole), *empty = json_object();
	struct buf out = {0}, sql = {0};
	struct err e = ERR_INIT;

	(void)state;
	assert_int_equal(group_doc_check(doc, &e), ERR_OK);
	topology_stamp(doc, empty, 4);
	group_doc_render(doc, 7, &out);
	assert_string_equal(out.data, "version 7\n"
	                              "all slot archive physical\n"
	                              "all slot cdc logical pgoutput 4 my db\n"
	                              "node:n3 delay 3600000ms\n");
	topology_policies("main", doc, &sql);
	assert_non_null(strstr(sql.data, "('group:main:max_lag', '16777216')"));
	assert_non_null(strstr(sql.data, "('instance:main:n2:follow', 'n3')"));
	assert_non_null(strstr(sql.data, "('instance:main:n3:delay', '1h')"));
	buf_done(&out);
	buf_done(&sql);
	json_decref(doc);
	json_decref(empty);
}

/* Its consumer would silently miss what was written between the two. */
static void a_logical_slot_keeps_its_epoch_until_it_is_taken_out(void **state)
{
	json_t *first = doc_of(whole), *next = doc_of(whole), *none = json_object();
	const json_t *cdc = json_object_get(json_object_get(next, "slots"), "cdc");

	(void)state;
	topology_stamp(first, none, 4);
	topology_stamp(next, first, 5);
	assert_int_equal(json_integer_value(json_object_get(cdc, "epoch")), 4);
	topology_stamp(next, none, 5);
	assert_int_equal(json_integer_value(json_object_get(cdc, "epoch")), 5);
	json_decref(first);
	json_decref(next);
	json_decref(none);
}

static void replication_can_be_set_entry_by_entry(void **state)
{
	static const char *const words[] = {"slot:archive=physical", "slot:cdc=logical app pgoutput", "max_lag=16MB",
	                                    "n2:follow=n3", "n3:delay=1h"};
	json_t *doc = json_object(), *none = json_object(), *changes;
	char text[300];
	size_t i;

	(void)state;
	for (i = 0; i < sizeof words / sizeof words[0]; i++)
		assert_int_equal(group_doc_set(doc, words[i], NULL), ERR_OK);
	assert_int_equal(group_doc_check(doc, NULL), ERR_OK);
	changes = group_doc_diff(none, doc);
	group_doc_summary(changes, text, sizeof text);
	assert_string_equal(text, "slot:archive: physical, slot:cdc: logical app pgoutput, max_lag: 16MB, n2:follow: n3, "
	                          "n3:delay: 1h");
	json_decref(changes);
	assert_int_equal(group_doc_set(doc, "slot:archive=", NULL), ERR_OK);
	assert_int_equal(group_doc_set(doc, "n2:follow=", NULL), ERR_OK);
	assert_int_equal(json_object_size(json_object_get(doc, "slots")), 1);
	assert_null(json_object_get(json_object_get(json_object_get(doc, "nodes"), "n2"), "follow"));
	assert_int_equal(group_doc_set(doc, "slot:archive=some", NULL), ERR_OK);
	assert_int_equal(group_doc_check(doc, NULL), ERR_INVAL);
	json_decref(doc);
	json_decref(none);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(a_document_is_rendered_part_by_part),
	        cmocka_unit_test(what_has_not_the_form_is_refused_by_name),
	        cmocka_unit_test(dashes_in_names_are_stored_as_underscores),
	        cmocka_unit_test(assignments_change_the_part_they_name),
	        cmocka_unit_test(a_difference_names_what_was_and_what_is),
	        cmocka_unit_test(a_summary_counts_removed_access_rules),
	        cmocka_unit_test(what_may_hold_a_password_is_only_said_to_have_changed),
	        cmocka_unit_test(what_concerns_replication_reaches_drivers_and_the_controller),
	        cmocka_unit_test(a_logical_slot_keeps_its_epoch_until_it_is_taken_out),
	        cmocka_unit_test(replication_can_be_set_entry_by_entry),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
