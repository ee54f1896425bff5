#include "core/config/config.h"
#include "core/config/config_conflicts.h"
#include "core/config/config_hosts.h"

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
	assert_int_equal(c->role, NODE_DATA);
	assert_int_equal(c->sql.auth, SQL_AUTH_SCRAM);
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
	assert_int_equal(c->instances[0].slot_ttl_s, 3 * 86400);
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
	assert_refused(good, "sql: {listen: 10.0.0.300}\n", "numeric");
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
	assert_int_equal(c->fence.mode, FENCE_OPTIONAL);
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
	        {INSTANCE "    slot_ttl_s: 30 bananas\n", "line 8: `slot_ttl_s` must be a whole number of seconds"},
	        {INSTANCE "    slots:\n      - a\n      - B\n", "line 10: instances: slots: \"B\""},
	        {INSTANCE "    bootstrap:\n      from: n2\n", "line 8: instances: bootstrap: `from` is not valid"},
	        {INSTANCE "  - group: main\n    engine: mysql\n    data_dir: /e\n", "line 8: instances: two instances"},
	        {INSTANCE "  - group: b\n    engine: oracle\n    data_dir: /e\n", "line 9: instances: engine: \"oracle\""},
	        {INSTANCE "    set_aside_days: 12h\n", "line 8: `set_aside_days` must be a whole number of days"},
	        {INSTANCE "    slot_ttl_s: 30m\n    clone: {limit_s: 48h}\n",
	         "line 9: instances: clone: limit_s must be at most"},
	        {"cluster: lab\nnode: 10.0.0.1\naddress: 127.0.0.1\n", "line 2: node: \"10.0.0.1\" is not a valid name"},
	        {HEAD "sql:\n  tls: offered\n  auth: md5\n", "line 6: sql: auth: \"md5\" is not one of scram"},
	        {HEAD "role: King\n", "line 4: role: \"king\" is not one of data, arbiter"},
	        {HEAD "sql: {tls: ''}\n", "line 4: sql: tls: \"\" is not one of offered, required"},
	        {HEAD "nodes:\n  - name: n1\n    role: voter\n", "line 6: nodes: role: \"voter\" is not one of data, arbiter"},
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
	assert_int_equal(load(HEAD, "instances: [{group: g, engine: oracle, data_dir: /d}]\n", &c, &e), ERR_INVAL);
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

static struct config *must_load(const char *head, const char *tail)
{
	struct config *c = NULL;
	struct err e = ERR_INIT;

	if (load(head, tail, &c, &e) != ERR_OK)
		fail_msg("%s", e.text);
	return c;
}

static void durations_are_read_with_their_units(void **state)
{
	struct config *c = must_load(INSTANCE, "    slot_ttl_s: &t 30m\n    stop_limit_s: '2 min'\n    set_aside_days: 2w\n"
	                                       "    clone: {command: \"a: 'b' \xc3\xa4\\n#\", limit_s: *t}\n    bin_dir:\n"
	                                       "hooks: {on_role_change: {command: x, limit_s: 1m30s}}\n");

	(void)state;
	assert_int_equal(c->instances[0].slot_ttl_s, 1800);
	assert_int_equal(c->instances[0].stop_limit_s, 120);
	assert_int_equal(*c->instances[0].set_aside_days, 14);
	assert_int_equal(c->instances[0].clone.limit_s, 1800);
	assert_string_equal(c->instances[0].clone.command, "a: 'b' \xc3\xa4\n#");
	assert_string_equal(c->instances[0].bin_dir, "");
	assert_int_equal(c->hooks.on_role_change.limit_s, 90);
	config_free(c);
}

static void names_and_keywords_may_have_upper_case(void **state)
{
	struct config *c = must_load("cluster: Site-A\nnode: DB1.Example.COM\naddress: 127.0.0.1\nprofile: Relaxed\n",
	                             "sql: {auth: OFF, tls: Offered}\n"
	                             "failure_domain: Bob's rack\nvips: [{address: 10.0.0.9, owner: \"Group: Main\"}]\n"
	                             "instances: [{group: MAIN, engine: Postgres, data_dir: /Data, durability: Quorum}]\n");

	(void)state;
	assert_string_equal(c->cluster, "site-a");
	assert_string_equal(c->node, "db1");
	assert_string_equal(c->profile, "relaxed");
	assert_int_equal(c->sql.auth, SQL_AUTH_OFF);
	assert_int_equal(c->sql.tls, SQL_TLS_OFFERED);
	assert_string_equal(c->failure_domain, "bob-s-rack");
	assert_string_equal(c->vips[0].owner, "group:main");
	assert_string_equal(c->instances[0].group, "main");
	assert_string_equal(c->instances[0].engine, "postgresql");
	assert_string_equal(c->instances[0].data_dir, "/Data");
	assert_string_equal(c->instances[0].durability, "sync");
	assert_true(c->instances[0].is_quorum);
	config_free(c);
}

static void different_failure_domains_stay_different(void **state)
{
	static const char *const domains[] = {"\xe4\xb8\x9c 1",
	                                      "\xe8\xa5\xbf 1",
	                                      "\xe8\xa5\xbf",
	                                      "'?'",
	                                      "rack_1",
	                                      "the rack in the cellar of building A",
	                                      "the rack in the cellar of building B"};
	char names[sizeof domains / sizeof domains[0]][64];

	(void)state;
	for (size_t i = 0; i < sizeof domains / sizeof domains[0]; i++) {
		struct config *c = must_load(HEAD "failure_domain: ", domains[i]);

		assert_true(str_is_name(c->failure_domain));
		str_copy(names[i], sizeof names[i], c->failure_domain);
		for (size_t k = 0; k < i; k++)
			assert_string_not_equal(names[i], names[k]);
		config_free(c);
	}
	assert_string_equal(names[4], "rack_1");
}

static void children_use_the_addresses_that_the_supervisor_resolved(void **state)
{
	char dir[] = "/tmp/mha-config-XXXXXX", saved[64];
	struct config *c;

	(void)state;
	assert_non_null(mkdtemp(dir));
	c = must_load("cluster: lab\nnode: n1\naddress: LocalHost\nstate_dir: ", dir);
	assert_string_equal(c->nodes[0].address, "127.0.0.1");
	buf_clear(&c->hosts);
	buf_puts(&c->hosts, "127.0.0.7 localhost\n");
	assert_int_equal(config_save_hosts(c, NULL), ERR_OK);
	config_free(c);
	assert_int_equal(config_load(path, &c, NULL), ERR_OK);
	assert_string_equal(c->address, "127.0.0.7");
	config_free(c);
	assert_int_equal(config_load_fresh(path, &c, NULL), ERR_OK);
	assert_string_equal(c->address, "127.0.0.1");
	config_free(c);
	snprintf(saved, sizeof saved, "%s/hosts", dir);
	assert_int_equal(unlink(saved) + rmdir(dir), 0);
}

static void values_that_cannot_work_together_are_found(void **state)
{
	static const char *const cases[][2] = {
	        {"cluster: lab\nnode: n1\naddress: 0.0.0.0\n", "0.0.0.0 is not a valid host address"},
	        {"cluster: lab\nnode: n1\naddress: ff02::1\n", "ff02::1 is not a valid host address"},
	        {HEAD "vips: [{address: 127.0.0.1, owner: leader}]\n", "is the address of node \"n1\""},
	        {HEAD "vips: [{address: 'fd00::1', owner: leader}, {address: 'FD00:0::1', owner: leader}]\n", "listed twice"},
	        {HEAD "ports: {raft: 7400}\n", "peer and raft are both 7400"},
	        {INSTANCE "ports: {sql: 5432}\n", "port 5432 is also used by group \"main\""},
	        {HEAD "instances: [{group: g, engine: opengauss, data_dir: /d}]\n", "port 5433 is also used by group \"g\""},
	        {INSTANCE "  - {group: b, engine: mysql, data_dir: /e}\n", "both use port 5432"},
	        {INSTANCE "  - {group: b, engine: mysql, data_dir: /d/, port: 3306}\n", "contains the data of group \"b\""},
	        {INSTANCE "state_dir: /d/state\n", "contains state_dir"},
	        {INSTANCE "vips: [{address: 10.0.0.9, owner: 'group:mian'}]\n", "no instance of group \"mian\""},
	        {INSTANCE "  - {group: b, engine: mysql, data_dir: /d2, port: 3306}\n", ""},
	};

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		struct config *c = must_load(cases[i][0], "");
		struct err e = ERR_INIT;
		bool is_good = config_check_conflicts(c, &e) == ERR_OK && config_check_owners(c, &e) == ERR_OK;

		if (is_good != (cases[i][1][0] == '\0') || strstr(e.text, cases[i][1]) == NULL)
			fail_msg("expected \"%s\", got \"%s\"", cases[i][1], e.text);
		config_free(c);
	}
}

static void lines_behind_an_indented_beginning_are_not_ignored(void **)
{
	static const char indented[] = "  cluster: lab\n  node: n1\n  address: 127.0.0.1\n";
	struct config *c = must_load(indented, "---\nuser: nobody\n");

	assert_null(c->user);
	config_free(c);
	assert_refused(indented, "user: nobody\n", "line 4: invalid YAML");
}

static void numbers_fill_their_members_exactly(void **)
{
	struct config *c = must_load(good, "ports: {peer: 65535, sql: 0x1600}\nvips: []\n");

	assert_int_equal(c->ports.peer, 65535);
	assert_int_equal(c->ports.raft, 7401);
	assert_int_equal(c->ports.sql, 5632);
	assert_int_equal(c->vips_count, 0);
	config_free(c);
	assert_refused(good, "ports: {peer: 65536}\n", "line 8: `peer` must be a whole number from 0 to 65535");
}

static void utf16_is_read(void **)
{
	struct config *c = NULL;
	FILE *f = fopen(path, "w");

	assert_non_null(f);
	fputs("\xff\xfe", f);
	for (const char *at = good; *at != '\0'; at++)
		fprintf(f, "%c%c", *at, 0);
	fclose(f);
	assert_int_equal(config_load(path, &c, NULL), ERR_OK);
	assert_string_equal(c->nodes[1].address, "127.0.0.2");
	config_free(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(durations_are_read_with_their_units),
	        cmocka_unit_test(names_and_keywords_may_have_upper_case),
	        cmocka_unit_test(different_failure_domains_stay_different),
	        cmocka_unit_test(children_use_the_addresses_that_the_supervisor_resolved),
	        cmocka_unit_test(values_that_cannot_work_together_are_found),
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
	        cmocka_unit_test(lines_behind_an_indented_beginning_are_not_ignored),
	        cmocka_unit_test(numbers_fill_their_members_exactly),
	        cmocka_unit_test(utf16_is_read),
	};
	int fd = mkstemp(path), failed;

	if (fd < 0)
		return 1;
	close(fd);
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	unlink(path);
	return failed;
}
