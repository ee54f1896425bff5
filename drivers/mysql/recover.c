/* The stored files come from several servers and overlap, and the servers' tools replay across a gap without an error. So the
 * transactions to replay are first selected into one file, and MySQL's GTIDs are compared with them afterwards. */
#include "drivers/mysql/recover.h"

#include "core/base/spawn.h"
#include "core/base/tool.h"
#include "drivers/common/file.h"
#include "drivers/mysql/admin.h"
#include "drivers/mysql/binlog.h"
#include "drivers/mysql/held_logs.h"
#include "drivers/mysql/invoker.h"
#include "drivers/mysql/my.h"
#include "drivers/mysql/options.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define START_POLL_MS 100
#define CLOSING_MS    60000
#define SELECTED      "selected.binlog"

/* These engines would repeat their changes on another server. */
#define WITHOUT_REMOTE_TABLES                                                                                                  \
	"loose_plugin_federated=OFF\nloose_plugin_spider=OFF\nloose_plugin_connect=OFF\nloose_plugin_s3=OFF\n"

struct scratch {
	struct driver_ctx *ctx;
	const struct backup_recovery *r;
	char socket[108];
	struct spawned process;
	MYSQL *conn;
};

static int write_init_file(const struct scratch *s, struct err *e)
{
	char path[PATH_MAX];
	struct buf sql = {0};
	int rc;

	buf_puts(&sql, "SET sql_log_bin=0;\n");
	admin_add_statements(s->ctx, &sql);
	rc = file_write(backup_path(s->r->work_dir, "init.sql", path), sql.data, sql.len, e);
	buf_done(&sql);
	return rc;
}

/* The instance's options, since some describe its files. Every path is the scratch server's own. Without symbolic links
 * MariaDB ignores DATA DIRECTORY. It logs a transaction that has advanced a sequence as two, which the strict mode refuses. */
static int write_options(const struct scratch *s, const char *path, struct err *e)
{
	static const char fixed[] = "skip_networking=ON\nread_only=OFF\nloose_super_read_only=OFF\nevent_scheduler=OFF\n"
	                            "sync_binlog=0\ninnodb_flush_log_at_trx_commit=0\ninnodb_buffer_pool_size=128M\n"
	                            "performance_schema=OFF\ngeneral_log=OFF\nslow_query_log=OFF\nmax_allowed_packet=1G\n"
	                            "loose_innodb_directories=\nloose_symbolic_links=0\nlog_bin_trust_function_creators=ON\n"
	                            "loose_gtid_strict_mode=OFF\n" WITHOUT_REMOTE_TABLES;
	static const char *const places[][2] = {{"tmpdir", "."},           {"pid_file", "pid"},
	                                        {"log_bin", "binlog"},     {"log_bin_index", "binlog.index"},
	                                        {"relay_log", "relay"},    {"relay_log_index", "relay.index"},
	                                        {"init_file", "init.sql"}, {"datadir", "data"}};
	json_t *settings = json_object();
	struct buf text = {0};
	int rc;

	if ((rc = my_add_group_settings(s->ctx, settings, e)) == ERR_OK &&
	    (rc = options_write_scratch(s->ctx, path, settings, e)) == ERR_OK &&
	    (rc = file_read_tail(path, 1 << 20, &text, e)) == ERR_OK) {
		buf_printf(&text, "%ssocket=%s\n", fixed, s->socket);
		for (size_t i = 0; i < sizeof places / sizeof places[0]; i++)
			buf_printf(&text, "%s=\"%s/%s\"\n", places[i][0], s->r->work_dir, places[i][1]);
		rc = file_write(path, text.data, text.len, e);
	}
	json_decref(settings);
	buf_done(&text);
	return rc;
}

static int explain_exit(const struct scratch *s, struct err *e)
{
	char path[PATH_MAX];

	return backup_explain_exit(backup_path(s->r->work_dir, MY_LOG, path), e);
}

static int start(struct scratch *s, struct err *e)
{
	char program[MY_PATH_SIZE], path[PATH_MAX], conf[PATH_MAX + 32];
	const char *argv[] = {program, conf, MY_PLAIN_SESSIONS, NULL};
	struct call_address address = {.socket = s->socket, .user = my_of(s->ctx)->user};
	struct spawn_opts o = SPAWN_INIT;
	int rc;

	snprintf(s->socket, sizeof s->socket, "%.90s/%.10s.sock", s->ctx->socket_dir, s->r->name);
	snprintf(conf, sizeof conf, "--defaults-file=%s", backup_path(s->r->work_dir, MY_CONF, path));
	if ((rc = my_find_program(s->ctx, my_of(s->ctx)->f->program, program, e)) != ERR_OK ||
	    (rc = write_options(s, path, e)) != ERR_OK || (rc = write_init_file(s, e)) != ERR_OK)
		return rc;
	o.argv = argv;
	o.cwd = "/";
	o.parent_death_signal = SIGKILL;
	o.stdout_fd = o.stderr_fd = open(backup_path(s->r->work_dir, MY_LOG, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	if (o.stdout_fd < 0)
		return err_sys(e, errno, "create \"%s\"", path);
	rc = spawn_start(&o, &s->process, e);
	close(o.stdout_fd);
	if (rc != ERR_OK)
		return rc;
	while ((rc = my_open(&address, DRIVER_COPY_MS, &s->conn, e)) == ERR_UNREACHABLE)
		if (poll(&(struct pollfd){s->process.pidfd, POLLIN, 0}, 1, START_POLL_MS) > 0)
			return explain_exit(s, e);
	return rc;
}

/* A MariaDB copy does not know its position, but base_from is exact for it. */
static int read_executed(const struct scratch *s, struct gtid_set *ret, struct err *e)
{
	const struct my_flavour *f = my_of(s->ctx)->f;
	struct buf text = {0};
	int rc;

	buf_printf(&text, "%s,", f->is_mariadb ? s->r->base_from : "");
	if ((rc = my_text(s->conn, f->executed, BACKUP_SQL_MS, &text, e)) == ERR_OK)
		rc = gtid_parse(ret, text.data, e);
	buf_done(&text);
	return rc;
}

static int select_batch(const char *dir, struct binlog_selection *selection, struct err *e)
{
	char path[PATH_MAX];
	struct dirent **names;
	int count = scandir(dir, &names, NULL, held_logs_compare), rc = ERR_OK;

	if (count < 0)
		return err_sys(e, errno, "read \"%s\"", dir);
	for (int i = 0; i < count; i++) {
		if (rc == ERR_OK && names[i]->d_name[0] != '.' && !selection->is_reached)
			rc = binlog_select(backup_path(dir, names[i]->d_name, path), selection, e);
		free(names[i]);
	}
	free((void *)names);
	if (rc != ERR_OK)
		return rc;
	return file_remove_tree(dir, true, e);
}

/* Only the last two batches can have commits after the target. Earlier ones may have times that a session has set, and a
 * time long after the last batch was closed must be such a one. */
static int select_all(const struct backup_recovery *r, struct binlog_selection *selection, struct err *e)
{
	char path[PATH_MAX];
	int rc = gtid_parse(&selection->until, r->position != NULL ? r->position : r->end, e);

	if (rc != ERR_OK)
		return rc;
	selection->plausible_ms = r->end_ms + CLOSING_MS;
	selection->out = fopen(backup_path(r->work_dir, SELECTED, path), "we");
	if (selection->out == NULL)
		return err_sys(e, errno, "create \"%s\"", path);
	for (size_t i = 0; rc == ERR_OK && i < r->batch_count; i++) {
		if (i + 2 >= r->batch_count)
			selection->until_ms = r->time_ms;
		rc = select_batch(backup_batch_dir(r, i, path), selection, e);
	}
	if (fclose(selection->out) != 0 && rc == ERR_OK)
		return err_sys(e, errno, "write to \"%s\"", r->work_dir);
	if (rc == ERR_OK && !selection->is_reached)
		return err_set(e, ERR_IO, "the stored binary logs end before the target");
	return rc;
}

static int apply(const struct scratch *s, struct err *e)
{
	static const char script[] =
	        "set -o pipefail; \"$1\" --no-defaults --verify-binlog-checksum \"$2\" | \"$3\" --no-defaults --binary-mode "
	        "--comments --local-infile --max-allowed-packet=1G -u \"$4\" -S \"$5\" >/dev/null";
	const struct my *my = my_of(s->ctx);
	char reader[MY_PATH_SIZE], client[MY_PATH_SIZE], path[PATH_MAX];
	const char *argv[] = {"/bin/bash", "-c", script, "mha-dbd", reader, path, client, my->user, s->socket, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS, .name = "replaying the binary logs"};
	int rc;

	backup_path(s->r->work_dir, SELECTED, path);
	if ((rc = my_find_program(s->ctx, my->f->log_reader, reader, e)) != ERR_OK ||
	    (rc = my_find_program(s->ctx, my->f->engine, client, e)) != ERR_OK)
		return rc;
	return tool_run(&t, NULL, e);
}

static int run_all(const struct scratch *s, const char *const *statements, struct err *e)
{
	int rc = ERR_OK;

	for (; rc == ERR_OK && *statements != NULL; statements++)
		rc = my_run(s->conn, *statements, DRIVER_COPY_MS, NULL, e);
	return rc;
}

/* ALL PRIVILEGES does not allow granting PROXY, or a role in MariaDB. */
static int apply_as_any_grantor(const struct scratch *s, struct err *e)
{
	static const char add_proxy[] = "INSERT IGNORE INTO mysql.proxies_priv (host, user, with_grant, grantor) "
	                                "VALUES ('localhost', SUBSTRING_INDEX(CURRENT_USER, '@', 1), 1, 'mha__replay')";
	static const char administer_roles[] = INVOKER_ADMINISTER_ROLES;
	const char *before[] = {"SET sql_log_bin=0", add_proxy, NULL, administer_roles, NULL};
	const char *after[] = {"DELETE FROM mysql.proxies_priv WHERE grantor = 'mha__replay'", NULL, NULL};
	int rc;

	if (my_of(s->ctx)->f->is_mariadb) {
		before[2] = "CREATE ROLE mha__replay";
		after[1] = "DROP ROLE mha__replay";
	}
	if ((rc = run_all(s, before, e)) != ERR_OK ||
	    (rc = my_run(s->conn, "FLUSH PRIVILEGES", BACKUP_SQL_MS, NULL, e)) != ERR_OK || (rc = apply(s, e)) != ERR_OK)
		return rc;
	return run_all(s, after, e);
}

/* MariaDB records no GTID for a statement that changes nothing here, so only the exit statuses show that all have run. */
static int replay(const struct scratch *s, struct err *e)
{
	struct binlog_selection selection = {0};
	const struct gtid_range *missing;
	struct gtid_set executed = {0};
	int rc;

	if ((rc = read_executed(s, &selection.set, e)) == ERR_OK && (rc = select_all(s->r, &selection, e)) == ERR_OK &&
	    (rc = apply_as_any_grantor(s, e)) == ERR_OK && (rc = read_executed(s, &executed, e)) == ERR_OK &&
	    !my_of(s->ctx)->f->is_mariadb && !gtid_is_within(&selection.set, &executed, &missing))
		rc = err_set(e, ERR_IO, "some transactions of %s were not replayed", missing->key);
	gtid_done(&selection.set);
	gtid_done(&selection.until);
	gtid_done(&executed);
	return rc;
}

static int check_tables(const struct scratch *s, struct err *e)
{
	static const char sql[] =
	        "SELECT CONCAT('CHECK TABLE `', REPLACE(table_schema, '`', '``'), '`.`', REPLACE(table_name, '`', '``'), '`') "
	        "FROM information_schema.tables WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND "
	        "(engine IS NULL AND table_comment NOT LIKE 'Unknown storage engine%' OR engine IN ('InnoDB', 'MyISAM', "
	        "'Aria'))";
	MYSQL_RES *tables = NULL;
	MYSQL_ROW table, row;
	int rc = my_run(s->conn, sql, DRIVER_COPY_MS, &tables, e);

	while (rc == ERR_OK && (table = mysql_fetch_row(tables)) != NULL) {
		MYSQL_RES *found = NULL;

		rc = my_run(s->conn, table[0], DRIVER_COPY_MS, &found, e);
		while (rc == ERR_OK && (row = mysql_fetch_row(found)) != NULL)
			if (strcasecmp(row[2], "error") == 0)
				rc = err_set(e, ERR_IO, "table %s is damaged: %s", row[0], row[3]);
		mysql_free_result(found);
	}
	mysql_free_result(tables);
	return rc;
}

/* The restored database begins a history of its own. Its binary logs are outside its directory, and stay behind. */
static int erase_identity(const struct scratch *s, struct err *e)
{
	const struct my_flavour *f = my_of(s->ctx)->f;
	const char *statements[] = {"RESET REPLICA ALL", "RESET MASTER", NULL, NULL};

	if (f->is_mariadb)
		statements[2] = "SET GLOBAL gtid_slave_pos=''";
	else if (mysql_get_server_version(s->conn) >= 80200)
		statements[1] = "RESET BINARY LOGS AND GTIDS";
	return run_all(s, statements, e);
}

int my_recover(struct driver_ctx *ctx, const struct backup_recovery *r, struct err *e)
{
	struct scratch s = {.ctx = ctx, .r = r};
	int rc, status = 0;

	if ((rc = start(&s, e)) == ERR_OK && (rc = replay(&s, e)) == ERR_OK && r->must_check)
		rc = check_tables(&s, e);
	if (rc == ERR_OK)
		rc = erase_identity(&s, e);
	mysql_close(s.conn);
	if (s.process.pid == 0)
		return rc;
	kill(s.process.pid, rc == ERR_OK ? SIGTERM : SIGKILL);
	waitpid(s.process.pid, &status, 0);
	close(s.process.pidfd);
	if (rc == ERR_OK && status != 0)
		return explain_exit(&s, e);
	return rc;
}
