#include "shell/term/redact.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "shell/term/tar.h"

static void check(const char *text, redact_fn *filter, const char *expected)
{
	struct buf b = {0};

	filter(&b, text);
	assert_string_equal(b.data, expected);
	buf_done(&b);
}

static void values_of_secrets_are_hidden(void **state)
{
	(void)state;
	check("user=joe password=geheim host=n1\n", redact_messages, "user=joe password=[hidden]\n");
	check("ALTER USER joe PASSWORD 'geheim'\n", redact_messages, "ALTER USER joe PASSWORD '[hidden]\n");
	check("{\"join_token\": \"geheim\"}\n", redact_messages, "{\"join_token\"[hidden]\n");
	check("password_script=/etc/x\n", redact_messages, "password_script=[hidden]\n");
	check("at postgresql://joe:geheim@n1/app and http://x:y@z\n", redact_messages,
	      "at postgresql://joe:[hidden]@n1/app and http://x:[hidden]@z\n");
}

static void messages_lose_what_they_quote(void **state)
{
	(void)state;
	check("n2's applier: Duplicate entry 'geheim' for key 1\nnext", redact_messages,
	      "n2's applier: Duplicate entry '[hidden]\nnext");
	check("before_promote: exit 1: geheim", redact_messages, "before_promote: exit 1: [hidden]");
	check("invalid value for \"x\": \"geheim\"", redact_messages, "invalid value for \"x\": \"[hidden]");
	check("sink c: on_alert output: geheim", redact_messages, "sink c: on_alert output: [hidden]");
	check("the temporary server exited: geheim", redact_messages, "the temporary server exited: [hidden]");
	check("POST /v1/groups/a/config -> 200: app.key: geheim", redact_messages, "POST /v1/groups/a/config -> 200: [hidden]");
	check("version 2 saved by root: app.key: geheim", redact_messages, "version 2 saved by root: [hidden]");
}

static void what_logs_are_read_for_stays(void **state)
{
	(void)state;
	check("FATAL:  password authentication failed for user joe\n\nnext\n", redact_passwords,
	      "FATAL:  password authentication failed for user joe\n\nnext\n");
	check("archive command failed: exit 1, see http://x/y:80 or a@b\n", redact_messages,
	      "archive command failed: exit 1, see http://x/y:80 or a@b\n");
}

static void configurations_keep_only_harmless_values(void **state)
{
	json_auto_t *answer = json_pack("{s:s,s:s,s:[s,s],s:{s:{s:i}}}", "action", "POST", "result", "a: geheim", "set",
	                                "a=geheim", "b=1", "config", "settings", "app.pin", 4711);
	struct buf b = {0};

	(void)state;
	check("backup: # geheim\n  command: |\n    curl -u joe:geheim\n\n    x\n  keep: 7\nfence: {options: [-p geheim], new: "
	      "geheim}\nsettings: [a=geheim]",
	      redact_yaml,
	      "\nbackup: \n  command: [hidden]\n  keep: 7\nfence: \n  options: [hidden]\n  new: [hidden]\nsettings: \n  - "
	      "a=[hidden]\n");
	check("a: [geheim}", redact_yaml, "invalid YAML in line 1\n");
	check("primary_conninfo = 'host=n1'\nwork_mem = '4MB'\n# geheim\napp.pin=4711\ninit_connect=geheim\nwal_level=replica",
	      redact_settings,
	      "primary_conninfo = [hidden]\nwork_mem = '4MB'\n\napp.pin=[hidden]\ninit_connect=[hidden]\nwal_level=replica");
	redact_answer(&b, answer, redact_messages);
	assert_true(strstr(b.data, "b=1") != NULL && strstr(b.data, "geheim") == NULL && strstr(b.data, "4711") == NULL);
	buf_done(&b);
}

static void an_archive_has_whole_blocks_and_a_checksum(void **state)
{
	char *data = NULL;
	size_t len = 0, i;
	unsigned sum = 0, told = 0;
	FILE *f = open_memstream(&data, &len);

	(void)state;
	tar_add(f, "a/b.txt", "12345", 5, 0);
	tar_end(f);
	fclose(f);
	assert_int_equal(len, 4 * 512);
	assert_memory_equal(data + 512, "12345", 6);
	for (i = 0; i < 512; i++)
		sum += i >= 148 && i < 156 ? ' ' : (unsigned char)data[i];
	assert_int_equal(sscanf(data + 148, "%o", &told), 1);
	assert_int_equal(told, sum);
	free(data);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(values_of_secrets_are_hidden),
	        cmocka_unit_test(messages_lose_what_they_quote),
	        cmocka_unit_test(what_logs_are_read_for_stays),
	        cmocka_unit_test(configurations_keep_only_harmless_values),
	        cmocka_unit_test(an_archive_has_whole_blocks_and_a_checksum),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
