#include "core/config/config.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

static const char good[] = "cluster: lab\nnode: n1\naddress: 127.0.0.1\ntls: {mode: insecure-plaintext}\nnodes:\n  - {name: "
                           "n1, address: 127.0.0.1}\n"
                           "  - {name: n2, address: 127.0.0.2}\n";

static char path[] = "/tmp/mha-config-XXXXXX";

static int load(const char *head, const char *tail, struct config **ret, struct err *e)
{
	FILE *f = fopen(path, "w");

	assert_non_null(f);
	fputs(head, f);
	fputs(tail, f);
	fclose(f);
	return config_load(path, ret, e);
}

static void assert_refused(const char *head, const char *tail, const char *word)
{
	struct config *c = NULL;
	struct err e = ERR_INIT;

	assert_int_not_equal(load(head, tail, &c, &e), ERR_OK);
	assert_null(c);
	if (strstr(e.text, word) == NULL)
		fail_msg("the message does not name \"%s\": %s", word, e.text);
	assert_non_null(strstr(e.text, path));
}

static void a_short_file_gets_its_defaults(void **state)
{
	struct config *c = NULL;
	struct err e = ERR_INIT;

	(void)state;
	assert_int_equal(load(good, "", &c, &e), ERR_OK);
	assert_int_equal(c->ports.peer, 7400);
	assert_int_equal(c->nodes[1].raft_port, 7401);
	assert_string_equal(c->role, "data");
	assert_string_equal(c->sql.auth, "scram");
	assert_true(c->sql.max_connections >= 10000);
	config_free(c);
}

static const char instance[] = "instances:\n  - group: main\n    engine: postgresql\n    data_dir: /d\n";

static void commands_and_slots_of_an_instance_are_read_and_checked(void **state)
{
	char text[512];
	struct config *c = NULL;
	struct err e = ERR_INIT;

	(void)state;
	snprintf(text, sizeof text, "%s    slots: [archive]\n    clone: {command: \"get it\", from: n2}\n", instance);
	assert_int_equal(load(good, text, &c, &e), ERR_OK);
	assert_string_equal(c->instances[0].slots[0], "archive");
	assert_string_equal(c->instances[0].clone.command, "get it");
	assert_null(c->instances[0].bootstrap.command);
	assert_int_equal(c->instances[0].slot_ttl_s, 1800);
	assert_int_equal(c->instances[0].stop_limit_s, 60);
	config_free(c);
	snprintf(text, sizeof text, "%s    slots: [\"x'y\"]\n", instance);
	assert_refused(good, text, "x'y");
	snprintf(text, sizeof text, "%s    slots: [mha_n1]\n", instance);
	assert_refused(good, text, "mha_n1");
	snprintf(text, sizeof text, "%s    bootstrap: {from: n2}\n", instance);
	assert_refused(good, text, "bootstrap");
	snprintf(text, sizeof text, "%s    clone: {limit_s: 4000000}\n", instance);
	assert_refused(good, text, "limit_s");
}

static void encrypted_replication_needs_an_engine_and_certificates_for_it(void **state)
{
	static const char managed[] = "cluster: lab\nnode: n1\naddress: 127.0.0.1\n", *const modes[] = {"preferred",
	                                                                                                "required"};
	struct config *c = NULL;
	struct err e = ERR_INIT;
	char text[256];
	size_t i;

	(void)state;
	for (i = 0; i < 2; i++) {
		snprintf(text, sizeof text, "%s    replication_tls: %s\n", instance, modes[i]);
		assert_int_equal(load(managed, text, &c, &e), ERR_OK);
		assert_true(config_needs_server_cert(&c->instances[0]));
		config_free(c);
		assert_refused(good, text, "needs certificates for the servers");
	}
	assert_int_equal(load(managed, instance, &c, &e), ERR_OK);
	assert_false(config_needs_server_cert(&c->instances[0]));
	config_free(c);
	snprintf(text, sizeof text, "%s    replication_tls: perhaps\n", instance);
	assert_refused(managed, text, "off, preferred or required");
	assert_refused(managed, "instances:\n  - {group: g, engine: mysql, data_dir: /d, replication_tls: preferred}\n",
	               "preferred is not supported with mysql");
	assert_refused(managed, "instances:\n  - {group: g, engine: opengauss, data_dir: /d, replication_tls: required}\n",
	               "is not supported with opengauss");
}

static void an_unknown_key_is_named(void **state)
{
	(void)state;
	assert_refused(good, "colour: blue\n", "colour");
}

static void a_wrong_type_is_named(void **state)
{
	(void)state;
	assert_refused(good, "ports: {peer: many}\n", "peer");
}

static void two_nodes_with_one_name_are_refused(void **state)
{
	(void)state;
	assert_refused(good, "  - {name: n2, address: 127.0.0.3}\n", "two nodes are named \"n2\"");
}

static void a_node_that_is_not_listed_is_refused(void **state)
{
	(void)state;
	assert_refused("cluster: lab\nnode: n9\naddress: 127.0.0.1\nnodes:\n  - {name: n1, address: 127.0.0.1}\n", "", "n9");
}

static void a_bad_owner_of_an_address_is_named(void **state)
{
	(void)state;
	assert_refused(good, "vips:\n  - {address: 10.0.0.1, owner: me}\n", "owner");
}

static void what_sql_needs_is_said(void **state)
{
	(void)state;
	assert_refused(good, "sql: {auth: password}\n", "insecure-trust");
	assert_refused(good, "sql: {cert: /a.pem}\n", "must be set together");
	assert_refused(good, "sql: {listen: localhost}\n", "numeric");
}

static void a_missing_file_is_named(void **state)
{
	struct config *c = NULL;
	struct err e = ERR_INIT;

	(void)state;
	assert_int_equal(config_load("/nonexistent/node.yaml", &c, &e), ERR_NOTFOUND);
	assert_non_null(strstr(e.text, "/nonexistent/node.yaml"));
}

static void what_guards_a_primary_is_read_and_checked(void **state)
{
	struct config *c = NULL;
	struct err e = ERR_INIT;

	(void)state;
	assert_int_equal(load(good,
	                      "hooks:\n  before_promote: {command: x}\nfence: {command: /x, options: [a=b]}\nwatchdog: {mode: "
	                      "automatic}\n",
	                      &c, &e),
	                 ERR_OK);
	assert_int_equal(c->hooks.before_promote.limit_s, 10);
	assert_string_equal(c->fence.mode, "optional");
	assert_string_equal(c->watchdog.device, "/dev/watchdog");
	config_free(c);
	assert_refused(good, "hooks:\n  before_stop: {command: x, limit_s: 9}\n", "before_stop: limit_s: 9");
	assert_refused(good, "fence: {command: fence_x}\n", "absolute path");
	assert_refused(good, "fence: {command: /x, options: [secret]}\n", "secret");
	assert_refused(good, "fence: {command: /x, options: [action=on]}\n", "always off");
	assert_refused(good, "fence: {command: /x, mode: maybe}\n", "maybe");
	assert_refused(good, "watchdog: {mode: on}\n", "watchdog: mode");
}

#define HEAD     "cluster: lab\nnode: n1\naddress: 127.0.0.1\n"
#define INSTANCE HEAD "instances:\n  - group: main\n    engine: postgresql\n    data_dir: /d\n" /* 7 lines */

static void errors_give_the_line_and_the_expected_form(void **state)
{
	static const char *const cases[][2] = {
	        {"", "the file is empty"},
	        {"- a\n", "line 1: expected lines of the form `key: value`"},
	        {"cluster:lab\nnode: n1\n", "line 1: missing space after the colon in `cluster:`"},
	        {"\xef\xbb\xbf"
	         "cluster:lab\r\n\r\nnode: n1\r\n",
	         "line 1: missing space after the colon in `cluster:`"},
	        {"cluster: lab\n# x\nnode:n1\n\naddress: 127.0.0.1\n", "line 3: missing space after the colon in `node:`"},
	        {HEAD "role:data", "line 4: missing space after the colon in `role:`"},
	        {HEAD "role:data\n", "line 4: missing space after the colon in `role:`"},
	        {HEAD "tls:\n  mode:files\n", "line 5: missing space after the colon in `mode:`"},
	        {HEAD "ports: {peer:7400}\n", "line 4: missing space after the colon in `peer:`"},
	        {HEAD "instances:\n  - group:main\n    engine: mysql\n", "line 5: missing space after the colon in `group:`"},
	        {HEAD "tls:\n\tmode: files\n", "line 5: tabs are not allowed"},
	        {INSTANCE "\tport: 1\n", "line 8: tabs are not allowed"},
	        {HEAD "user: \"mha\n\n", "that starts on line 4"},
	        {HEAD "  role: data\n", "line 4: invalid YAML"},
	        {HEAD "user: m\xfcller\n", "line 4: invalid leading UTF-8 octet: save the file as UTF-8"},
	        {HEAD "ports:\n  pear: 1\n", "line 5: unknown key `pear`; valid keys here: peer, raft, sql"},
	        {HEAD "node: n2\n", "line 4: duplicate key `node`, first set on line 2"},
	        {HEAD "vips:\n  - address: 10.0.0.1\n", "line 5: required key `owner` is missing"},
	        {HEAD "tls: files\n", "line 4: `tls` must be a mapping with the keys mode, ca"},
	        {HEAD "user: [a]\n", "line 4: `user` must be a non-empty string"},
	        {HEAD "instances:\n  group: main\n", "line 4: `instances` must be a list (each entry begins with \"- \")"},
	        {INSTANCE "    settings:\n      work_mem: 8MB\n",
	         "line 8: `settings` must be a list of \"name = value\" strings"},
	        {INSTANCE "    settings:\n      - a = 1\n      - b: 2\n",
	         "line 10: `settings` must be a list of \"name = value\""},
	        {INSTANCE "    port: 70000\n", "line 8: `port` must be a whole number from 0 to 65535"},
	        {INSTANCE "    port: 05432\n", "line 8: `port` must be a whole number"},
	        {INSTANCE "    port: 5432,5433\n", "line 8: `port` must be a whole number"},
	        {INSTANCE "    slot_ttl_s: -1\n", "line 8: `slot_ttl_s` must be a whole number of seconds"},
	        {INSTANCE "    slot_ttl_s: 30m\n", "line 8: `slot_ttl_s` must be a whole number of seconds"},
	        {INSTANCE "    slots:\n      - a\n      - B\n", "line 10: instances: slots: \"B\""},
	        {INSTANCE "    bootstrap:\n      from: n2\n", "line 8: instances: bootstrap: `from` is not valid"},
	        {INSTANCE "  - group: main\n    engine: mysql\n    data_dir: /e\n", "line 8: instances: two instances"},
	        {INSTANCE "  - group: b\n    engine: postgres\n    data_dir: /e\n", "line 9: instances: engine: \"postgres\""},
	        {HEAD "sql:\n  tls: offered\n  auth: md5\n", "line 6: sql: auth: \"md5\" is not one of scram"},
	        {HEAD "fence:\n  command: /x\n  options: [a=b]\n  nodes:\n    - node: n1\n      options: [c]\n",
	         "line 9: fence: nodes: options"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
		assert_refused(cases[i][0], "", cases[i][1]);
}

static void the_test_engine_is_not_offered(void **state)
{
	struct config *c = NULL;
	struct err e = ERR_INIT;

	(void)state;
	assert_int_equal(load(HEAD, "instances: [{group: g, engine: postgres, data_dir: /d}]\n", &c, &e), ERR_INVAL);
	assert_non_null(strstr(e.text, "is not one of postgresql, mariadb"));
	assert_null(strstr(e.text, "fake"));
}

static void bom_crlf_aliases_and_seconds_are_read(void **state)
{
	struct config *c = NULL;
	struct err e = ERR_INIT;

	(void)state;
	assert_int_equal(load("\xef\xbb\xbf"
	                      "cluster: lab\r\nnode: &n n1\r\naddress: 127.0.0.1\r\nfailure_domain: *n\r\n",
	                      "instances:\r\n  - {group: g, engine: mysql, data_dir: /d, slot_ttl_s: 90s, port: '3306'}\r\n",
	                      &c, &e),
	                 ERR_OK);
	assert_string_equal(c->cluster, "lab");
	assert_string_equal(c->failure_domain, "n1");
	assert_int_equal(c->instances[0].slot_ttl_s, 90);
	assert_int_equal(c->instances[0].port, 3306);
	config_free(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(errors_give_the_line_and_the_expected_form),
	        cmocka_unit_test(the_test_engine_is_not_offered),
	        cmocka_unit_test(bom_crlf_aliases_and_seconds_are_read),
	        cmocka_unit_test(a_short_file_gets_its_defaults),
	        cmocka_unit_test(commands_and_slots_of_an_instance_are_read_and_checked),
	        cmocka_unit_test(encrypted_replication_needs_an_engine_and_certificates_for_it),
	        cmocka_unit_test(an_unknown_key_is_named),
	        cmocka_unit_test(a_wrong_type_is_named),
	        cmocka_unit_test(two_nodes_with_one_name_are_refused),
	        cmocka_unit_test(a_node_that_is_not_listed_is_refused),
	        cmocka_unit_test(a_bad_owner_of_an_address_is_named),
	        cmocka_unit_test(what_sql_needs_is_said),
	        cmocka_unit_test(what_guards_a_primary_is_read_and_checked),
	        cmocka_unit_test(a_missing_file_is_named),
	};
	int fd = mkstemp(path), failed;

	if (fd < 0)
		return 1;
	close(fd);
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	unlink(path);
	return failed;
}
