#include "drivers/host/file.h"
#include "drivers/host/procs.h"
#include "drivers/mysql/backup/backup.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/server/admin.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/verbs/verbs.h"

#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#define START_POLL_MS 100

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
 * MariaDB ignores DATA DIRECTORY. The applier works in order, on the changes of any server id. MySQL keeps a prepared XA
 * transaction only if it has logged it. */
static int write_options(const struct scratch *s, const char *path, struct err *e)
{
	static const char fixed[] =
	        "skip_networking=ON\nread_only=OFF\nloose_super_read_only=OFF\nevent_scheduler=OFF\n"
	        "sync_binlog=0\ninnodb_flush_log_at_trx_commit=0\ninnodb_buffer_pool_size=128M\n"
	        "performance_schema=OFF\ngeneral_log=OFF\nslow_query_log=OFF\nmax_allowed_packet=1G\n"
	        "loose_innodb_directories=\nloose_symbolic_links=0\nlog_bin_trust_function_creators=ON\n"
	        "loose_gtid_strict_mode=OFF\nreplicate_same_server_id=ON\ninnodb_strict_mode=OFF\n" WITHOUT_REMOTE_TABLES;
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
		buf_puts(&text, my_of(s->ctx)->f->is_mariadb ? "log_slave_updates=OFF\nslave_parallel_threads=0\n"
		                                             : "replica_parallel_workers=1\n");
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
	int rc;

	snprintf(s->socket, sizeof s->socket, "%.90s/%.10s.sock", s->ctx->socket_dir, s->r->name);
	snprintf(conf, sizeof conf, "--defaults-file=%s", backup_path(s->r->work_dir, MY_CONF, path));
	if ((rc = my_find_program(s->ctx, my_of(s->ctx)->f->program, program, e)) != ERR_OK ||
	    (rc = write_options(s, path, e)) != ERR_OK || (rc = write_init_file(s, e)) != ERR_OK)
		return rc;
	rc = procs_start_scratch(argv, backup_path(s->r->work_dir, MY_LOG, path), &s->process, e);
	if (rc != ERR_OK)
		return rc;
	while ((rc = my_open(&address, DRIVER_COPY_MS, &s->conn, e)) == ERR_UNREACHABLE)
		if (poll(&(struct pollfd){s->process.pidfd, POLLIN, 0}, 1, START_POLL_MS) > 0)
			return explain_exit(s, e);
	return rc;
}

static int run_all(const struct scratch *s, const char *const *statements, struct err *e)
{
	int rc = ERR_OK;

	for (; rc == ERR_OK && *statements != NULL; statements++)
		rc = my_run(s->conn, *statements, DRIVER_COPY_MS, NULL, e);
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
	int status = 0, rc = version_check(ctx, e);

	if (rc != ERR_OK)
		return rc;
	if ((rc = start(&s, e)) == ERR_OK && (rc = replay_logs(s.conn, my_of(ctx)->f, r, e)) == ERR_OK && r->must_check)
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
