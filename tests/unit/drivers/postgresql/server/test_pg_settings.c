#include "drivers/common/document.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/replication/durability.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/server/group_conf.h"
#include "drivers/postgresql/server/settings.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/socket.h>
#include <unistd.h>

static struct config_instance inst = {.group = "main",
                                      .engine = "postgresql",
                                      .replication_tls = "off",
                                      .replication_user = "replicator",
                                      .data_dir = "/nonexistent",
                                      .port = 5432};
static struct config cfg = {.node = "n1"};
static const struct driver driver;
static struct driver_ctx ctx = {.driver = &driver, .cfg = &cfg, .inst = &inst, .obj = "group main"};
static char dir[] = "/tmp/mha-test-pg-XXXXXX";

static int make_dir(void **state)
{
	(void)state;
	if (mkdtemp(dir) == NULL)
		return -1;
	str_copy(ctx.state_dir, sizeof ctx.state_dir, dir);
	return 0;
}

static int remove_dir(void **state)
{
	(void)state;
	return file_remove_tree(dir, true, NULL);
}

static struct dbd_msg order_of(const char *node, const char *host, const char *members, uint16_t count)
{
	struct dbd_msg m = {.peer_port = 5432, .sync_count = count};

	str_copy(m.peer_node, sizeof m.peer_node, node);
	str_copy(m.peer_host, sizeof m.peer_host, host);
	str_copy(m.sync_members, sizeof m.sync_members, members);
	return m;
}

static void a_role_is_read_as_it_was_written(void **state)
{
	struct dbd_msg m = order_of("n2", "10.77.0.12", "n2,n3", 1);
	struct pg_role role = {0}, back;
	bool has_changed;

	(void)state;
	assert_int_equal(pg_role_read(&ctx, &back, NULL), ERR_OK);
	assert_string_equal(back.upstream, "");
	assert_int_equal(pg_role_set_upstream(&role, &m, NULL), ERR_OK);
	assert_int_equal(pg_role_set_sync(&role, &m, NULL), ERR_OK);
	assert_int_equal(pg_role_write(&ctx, &role, &has_changed, NULL), ERR_OK);
	assert_true(has_changed);
	assert_int_equal(pg_role_read(&ctx, &back, NULL), ERR_OK);
	assert_string_equal(back.upstream, "n2");
	assert_string_equal(back.host, "10.77.0.12");
	assert_int_equal(back.port, 5432);
	assert_string_equal(back.sync_members, "n2,n3");
	assert_int_equal(back.sync_count, 1);
	assert_int_equal(pg_role_write(&ctx, &back, &has_changed, NULL), ERR_OK);
	assert_false(has_changed);
}

static void sync_names_are_quoted_and_empty_for_none(void **state)
{
	struct pg_role role = {.sync_members = "n2,n-3", .sync_count = 2};
	struct buf b = {0};

	(void)state;
	pg_role_sync_names(&role, &b);
	assert_string_equal(b.data, "ANY 2 (\"n2\",\"n-3\")");
	buf_clear(&b);
	role.sync_members[0] = '\0';
	pg_role_sync_names(&role, &b);
	assert_int_equal(b.len, 0);
	buf_done(&b);
}

static void nobody_to_follow_is_an_empty_conninfo(void **state)
{
	struct pg_role role = {.host = "10.0.0.1", .port = 5432};
	struct buf b = {0};

	(void)state;
	pg_role_conninfo(&ctx, &role, &b);
	assert_int_equal(b.len, 0);
	str_copy(role.upstream, sizeof role.upstream, "n2");
	pg_role_conninfo(&ctx, &role, &b);
	assert_non_null(strstr(b.data, "host=10.0.0.1 port=5432 user=replicator application_name=n1"));
	buf_done(&b);
}

static void hostile_names_and_addresses_are_refused(void **state)
{
	static const char *const hosts[] = {"", "a b", "x' y", "x\n", "x\\"};
	static const char *const members[] = {"n2,", ",n2", "n2 n3", "n2\"", "N2", "n2,,n3"};
	struct pg_role role = {.upstream = "kept"};
	struct dbd_msg m;
	size_t i;

	(void)state;
	for (i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
		m = order_of("n2", hosts[i], "", 0);
		assert_int_equal(pg_role_set_upstream(&role, &m, NULL), ERR_INVAL);
	}
	m = order_of("", "10.0.0.1", "", 0);
	assert_int_equal(pg_role_set_upstream(&role, &m, NULL), ERR_INVAL);
	assert_string_equal(role.upstream, "kept");
	for (i = 0; i < sizeof members / sizeof members[0]; i++) {
		m = order_of("", "", members[i], 1);
		assert_int_equal(pg_role_set_sync(&role, &m, NULL), ERR_INVAL);
	}
	m = order_of("", "", "n2", 2);
	assert_int_equal(pg_role_set_sync(&role, &m, NULL), ERR_INVAL);
	m = order_of("", "", "", 1);
	assert_int_equal(pg_role_set_sync(&role, &m, NULL), ERR_INVAL);
}

static void auto_conf_loses_what_is_ours_and_keeps_the_rest(void **state)
{
	struct buf b = {0};

	(void)state;
	assert_true(pg_strip_auto_conf(&ctx,
	                               "# comment\nwork_mem = '5MB'\nPrimary_ConnInfo = 'x'\n fsync=off\nport_x = 1\n"
	                               "wal_level = 'minimal'\nwal_level = 'logical'\nport = 2",
	                               &b));
	assert_string_equal(b.data, "# comment\nwork_mem = '5MB'\nport_x = 1\nwal_level = 'logical'\n");
	buf_clear(&b);
	assert_false(pg_strip_auto_conf(&ctx, "work_mem = '5MB'\n", &b));
	buf_done(&b);
}

static void configuration_files_are_read_as_the_server_reads_them(void **state)
{
	static const char first[] = "# Work_Mem = 1\nWork_Mem = '4MB' # comment\nssl yes\nquoted='it''s \\'#\\''\n"
	                            "include_dir 'parts'\ninclude 'first.conf'\ninclude_if_exists 'missing.conf'";
	char path[DRIVER_PATH_SIZE];
	struct buf conf = {0};

	(void)state;
	assert_int_equal(file_make_dirs(driver_path(&ctx, "parts", path), 0700, NULL), ERR_OK);
	assert_int_equal(file_update(driver_path(&ctx, "parts/2.conf", path), "port=2", NULL, NULL), ERR_OK);
	assert_int_equal(file_update(driver_path(&ctx, "parts/1.conf", path), "port=1", NULL, NULL), ERR_OK);
	assert_int_equal(file_update(driver_path(&ctx, "parts/3.old", path), "port=3", NULL, NULL), ERR_OK);
	assert_int_equal(file_update(driver_path(&ctx, "first.conf", path), first, NULL, NULL), ERR_OK);
	pg_conf_add_file(&conf, path);
	assert_string_equal(pg_conf_get(&conf, "work_mem"), "4MB");
	assert_string_equal(pg_conf_get(&conf, "quoted"), "it's '#'");
	assert_string_equal(pg_conf_get(&conf, "port"), "2");
	assert_true(pg_conf_is(&conf, "ssl", "on"));
	assert_null(pg_conf_get(&conf, "fsync"));
	buf_done(&conf);
}

static void names_of_slots_are_valid_and_one_for_each_node(void **state)
{
	static const char *const names[][2] = {{"n1", "mha_n1"},
	                                       {"db-1", "mha_db_d1"},
	                                       {"db_1", "mha_db__1"},
	                                       {"db_d1", "mha_db__d1"},
	                                       {"a--b", "mha_a_d_db"}};
	char buf[PG_SLOT_SIZE];
	size_t i;

	(void)state;
	for (i = 0; i < sizeof names / sizeof names[0]; i++)
		assert_string_equal(pg_slot_name(names[i][0], buf), names[i][1]);
}

/* What server.conf sets after the group's settings would win over them in silence: the document has to refuse it aloud. */
static void every_setting_that_wins_is_refused_in_a_document(void **state)
{
	char path[DRIVER_PATH_SIZE], name[64];
	struct buf b = {0};
	unsigned count = 0;
	const char *at;

	(void)state;
	inst.settings_count = 0;
	ctx.own = mem_alloc(sizeof(struct pg));
	assert_int_equal(pg_settings_write(&ctx, NULL), ERR_OK);
	free(ctx.own);
	assert_int_equal(file_read_tail(driver_path(&ctx, PG_CONF, path), 1 << 16, &b, NULL), ERR_OK);
	at = strstr(b.data, PG_GROUP_CONF);
	assert_non_null(at);
	for (at += strcspn(at, "\n") + 1; *at != '\0'; at += strcspn(at, "\n") + 1) {
		assert_int_equal(sscanf(at, "%63[a-z_]", name), 1);
		if (group_conf_refusal(&ctx, name) == NULL)
			fail_msg("%s", name);
		count++;
	}
	assert_true(count > 15);
	buf_done(&b);
}

static void assert_holds(const char *name, const char *text, bool is_there)
{
	char path[DRIVER_PATH_SIZE];
	struct buf b = {0};

	(void)!file_read_tail(driver_path(&ctx, name, path), 1 << 16, &b, NULL);
	if ((b.data != NULL && strstr(b.data, text) != NULL) != is_there)
		fail_msg("%s, \"%s\": %s", name, text, b.data != NULL ? b.data : "(no file)");
	buf_done(&b);
}

static void wal_level_stays_logical_and_is_enough_for_replicas(void **state)
{
	static const char *const levels[][2] = {{"WAL_LEVEL=Logical", "\nwal_level = logical\n"},
	                                        {"wal_level = 'minimal'", "\nwal_level = replica\n"},
	                                        {"work_mem=1MB", "\nwal_level = replica\n"}};
	char line[32], *lines[] = {line};
	size_t i;

	(void)state;
	ctx.own = mem_alloc(sizeof(struct pg));
	inst.settings = lines;
	inst.settings_count = 1;
	for (i = 0; i < sizeof levels / sizeof levels[0]; i++) {
		str_copy(line, sizeof line, levels[i][0]);
		assert_int_equal(pg_settings_write(&ctx, NULL), ERR_OK);
		assert_holds(PG_CONF, levels[i][1], true);
	}
	inst.settings_count = 0;
	free(ctx.own);
}

/* The way back of a former primary depends on it: what cannot be asked is asked again, not given up. */
static void a_peer_that_is_silent_is_unreachable(void **state)
{
	struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct dbd_msg m = order_of("n2", "127.0.0.1", "", 0);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	socklen_t len = sizeof a;
	PGconn *conn;

	(void)state;
	assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof a), 0);
	assert_int_equal(listen(fd, 1), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&a, &len), 0);
	m.peer_port = ntohs(a.sin_port);
	ctx.own = mem_alloc(sizeof(struct pg));
	assert_int_equal(pg_connect_peer(&ctx, &m, 50, &conn, NULL), ERR_UNREACHABLE);
	free(ctx.own);
	close(fd);
}

static void the_address_of_a_peer_is_enough_only_where_nothing_is_required(void **state)
{
	static const char cert[] =
	        "hostssl replication,postgres,mha4rdb \"replicator\" 10.0.0.2/32 trust clientcert=verify-ca\n"
	        "host replication,all \"replicator\" 10.0.0.2/32 reject\n";
	static const char trust[] = "host replication,postgres,mha4rdb \"replicator\" 10.0.0.2/32 trust\n";
	struct pg_role role = {.upstream = "n2", .host = "10.0.0.2", .port = 5432};
	char given[DRIVER_PATH_SIZE];
	struct buf b = {0};

	(void)state;
	ctx.own = mem_alloc(sizeof(struct pg));
	ctx.peers.count = 1;
	str_copy(ctx.peers.address[0], sizeof ctx.peers.address[0], "10.0.0.2");
	assert_null(group_conf_refusal(&ctx, "ssl"));
	inst.replication_tls = "preferred";
	assert_int_equal(pg_settings_write(&ctx, NULL), ERR_OK);
	assert_holds(PG_HBA, trust, true);
	pg_role_conninfo(&ctx, &role, &b);
	assert_non_null(strstr(b.data, " sslmode=prefer "));
	buf_clear(&b);
	inst.replication_tls = "required";
	assert_int_equal(pg_settings_write(&ctx, NULL), ERR_OK);
	assert_holds(PG_HBA, cert, true);
	assert_holds(PG_HBA, trust, false);
	assert_non_null(group_conf_refusal(&ctx, "ssl"));
	pg_role_conninfo(&ctx, &role, &b);
	assert_non_null(strstr(b.data, " sslmode=verify-ca "));
	buf_done(&b);

	/* Encryption is on as soon as there is a certificate. */
	assert_holds(PG_TLS_CONF, "ssl = on", false);
	cfg.state_dir = dir;
	snprintf(given, sizeof given, "%s/config/main", dir);
	assert_int_equal(file_make_dirs(given, 0700, NULL), ERR_OK);
	snprintf(given, sizeof given, "%s/config/main/" PG_CERT, dir);
	assert_int_equal(file_write(given, "PEM", 3, NULL), ERR_OK);
	assert_int_equal(pg_tls_conf_write(&ctx, &(struct buf){0}, NULL), ERR_OK);
	assert_holds(PG_CERT, "PEM", true);
	assert_holds(PG_TLS_CONF, "ssl = on", true);
	inst.replication_tls = "off";
	ctx.peers.count = 0;
	free(ctx.own);
}

static void a_document_counts_by_scope_and_kind(void **state)
{
	static const char text[] =
	        "version 7\nall set a = '1'\nall hba x\nprimary set b = '2'\nnode:n1 set c = '3'\nnode:n11 set d = '4'\n"
	        "all set set = 'all set e'\nall set f = '5'";
	struct buf b = {0};

	(void)state;
	document_pick(text, "all", "set", &b);
	document_pick(text, "node:n1", "set", &b);
	assert_string_equal(b.data, "a = '1'\nset = 'all set e'\nf = '5'c = '3'\n");
	buf_done(&b);
}

static void an_override_is_judged_by_its_value(void **state)
{
	static const struct {
		const char *text;
		bool is_weak;
	} cases[] = {
	        {"synchronous_commit = off # was 'on'\n", true},  {"synchronous_commit = 'local' # not remote_apply", true},
	        {"work_mem = 1\n\tFSYNC off\r\n", true},          {"synchronous_commit=on\r\n", false},
	        {"synchronous_commit = 'REMOTE_APPLY'\n", false}, {"# fsync = off\n\nfsync.x = off\n", false},
	};
	struct config_instance own = {.data_dir = dir};
	const struct driver_ctx here = {.inst = &own};
	char path[DRIVER_PATH_SIZE];

	(void)state;
	pg_data_path(&here, "postgresql.auto.conf", path);
	for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
		assert_int_equal(file_update(path, cases[i].text, NULL, NULL), ERR_OK);
		if (pg_durability_is_overridden(&here, true) != cases[i].is_weak)
			fail_msg("%s", cases[i].text);
	}
	assert_int_equal(file_remove(path, NULL), ERR_OK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	        cmocka_unit_test(an_override_is_judged_by_its_value),
	        cmocka_unit_test(a_role_is_read_as_it_was_written),
	        cmocka_unit_test(sync_names_are_quoted_and_empty_for_none),
	        cmocka_unit_test(names_of_slots_are_valid_and_one_for_each_node),
	        cmocka_unit_test(nobody_to_follow_is_an_empty_conninfo),
	        cmocka_unit_test(hostile_names_and_addresses_are_refused),
	        cmocka_unit_test(auto_conf_loses_what_is_ours_and_keeps_the_rest),
	        cmocka_unit_test(configuration_files_are_read_as_the_server_reads_them),
	        cmocka_unit_test(every_setting_that_wins_is_refused_in_a_document),
	        cmocka_unit_test(wal_level_stays_logical_and_is_enough_for_replicas),
	        cmocka_unit_test(a_peer_that_is_silent_is_unreachable),
	        cmocka_unit_test(the_address_of_a_peer_is_enough_only_where_nothing_is_required),
	        cmocka_unit_test(a_document_counts_by_scope_and_kind),
	};

	return cmocka_run_group_tests(tests, make_dir, remove_dir);
}
