#include "core/base/object.h"
#include "core/base/try.h"
#include "core/os/memory_available.h"
#include "drivers/host/file.h"
#include "drivers/host/space.h"
#include "drivers/mysql/backup/backup.h"
#include "drivers/mysql/backup/base_copy.h"
#include "drivers/mysql/backup/confinement.h"
#include "drivers/mysql/backup/settings.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/server/admin.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/temporary.h"
#include "drivers/mysql/verbs/series.h"
#include "drivers/mysql/verbs/verbs.h"

#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <unistd.h>

#define START_POLL_MS   100
#define POOL_MIN_MB     128
#define REDO_MIN_MB     8
#define REDO_DEFAULT_MB 96
#define LOG_TAIL        (1 << 20)

struct scratch {
	struct driver_ctx *ctx;
	const struct backup_recovery *r;
	json_t *settings;
	const char *system_zone;
	bool is_trial; /* it has the settings of the instance and the group too */
	char socket[108];
	struct spawned process;
	MYSQL *conn;
};

static int write_init_file(const struct scratch *s, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf sql = {};

	buf_puts(&sql, "SET sql_log_bin=0;\n");
	admin_add_statements(s->ctx, &sql);
	return file_write(backup_path(s->r->work_dir, "init.sql", path), sql.data, sql.len, e);
}

static int write_settings(const struct scratch *s, const char *path, struct err *e)
{
	char loose[OPTION_NAME_SIZE + 8];
	json_auto_t *options = json_object();
	json_t *value;
	const char *name;

	if (s->is_trial)
		TRY(my_add_group_settings(s->ctx, options, e));
	json_object_foreach(s->settings, name, value) {
		snprintf(loose, sizeof loose, "loose_%s", name);
		json_object_set(options, loose, value);
	}
	if (s->is_trial)
		return options_write_confined(s->ctx, path, options, e);
	return options_write_bare(s->ctx, path, options, e);
}

/* The group's server may be running on this host, and must keep its memory. */
static uint64_t choose_pool_mb(const struct scratch *s)
{
	char value[OPTION_VALUE_SIZE];
	uint64_t configured_mb, spare_mb = (uint64_t)(memory_available_bytes() >> 20) / 4;

	if (s->is_trial || !options_get_for_replica(s->ctx, "innodb_buffer_pool_size", value))
		return POOL_MIN_MB;
	configured_mb = (uint64_t)options_parse_size(value) >> 20;
	return MAX(POOL_MIN_MB, MIN(configured_mb, spare_mb));
}

/* A base copy has no redo log of full size. A smaller one only slows the replay. */
static void limit_redo(const struct scratch *s, struct buf *options)
{
	const char *name = my_of(s->ctx)->f->is_mariadb ? "innodb_log_file_size" : "innodb_redo_log_capacity";
	uint64_t limit_mb = MAX(REDO_MIN_MB, (space_spare_bytes(s->r->work_dir) >> 20) / 8), wanted_mb = REDO_DEFAULT_MB;
	char value[OPTION_VALUE_SIZE];

	if (options_get_for_replica(s->ctx, name, value))
		wanted_mb = (uint64_t)options_parse_size(value) >> 20;
	if (!s->is_trial && wanted_mb > limit_mb)
		buf_printf(options, "loose_%s=%" PRIu64 "M\n", name, limit_mb);
}

/* Every path is the scratch server's own. Without symbolic links
 * MariaDB ignores DATA DIRECTORY. The applier commits in order, for any server id. MySQL keeps a prepared XA
 * transaction only if it has logged it. */
static int write_options(const struct scratch *s, const char *path, struct err *e)
{
	static const char fixed[] =
	        "sync_binlog=0\ninnodb_flush_log_at_trx_commit=0\nperformance_schema=OFF\nmax_allowed_packet=1G\n"
	        "loose_innodb_directories=\nloose_symbolic_links=0\nlog_bin_trust_function_creators=ON\n"
	        "max_heap_table_size=64G\ninnodb_buffer_pool_load_at_startup=OFF\n"
	        "loose_gtid_strict_mode=OFF\nreplicate_same_server_id=ON\ninnodb_strict_mode=OFF\n"
	        "loose_caching_sha2_password_auto_generate_rsa_keys=OFF\nloose_sha256_password_auto_generate_rsa_keys=OFF\n";
	static const char *const places[][2] = {{"tmpdir", "."},           {"pid_file", "pid"},
	                                        {"log_bin", "binlog"},     {"log_bin_index", "binlog.index"},
	                                        {"relay_log", "relay"},    {"relay_log_index", "relay.index"},
	                                        {"init_file", "init.sql"}, {"datadir", "data"}};
	AUTO(buf_done) struct buf text = {};

	TRY(write_settings(s, path, e));
	TRY(file_read_tail(path, 1 << 20, &text, e));
	buf_printf(&text, "%ssocket=%s\ninnodb_buffer_pool_size=%" PRIu64 "M\n", fixed, s->socket, choose_pool_mb(s));
	limit_redo(s, &text);
	buf_puts(&text, my_of(s->ctx)->f->is_mariadb
	                        ? "log_slave_updates=OFF\nslave_parallel_threads=4\nslave_parallel_mode=optimistic\n"
	                        : "replica_parallel_workers=4\nreplica_preserve_commit_order=ON\n"
	                          "loose_replica_parallel_type=LOGICAL_CLOCK\n");
	for (size_t i = 0; i < countof(places); i++)
		buf_printf(&text, "%s=\"%s/%s\"\n", places[i][0], s->r->work_dir, places[i][1]);
	return file_write(path, text.data, text.len, e);
}

static int explain_exit(const struct scratch *s, struct err *e)
{
	char path[PATH_MAX];

	return backup_explain_exit(backup_path(s->r->work_dir, MY_LOG, path), e);
}

static int start(struct scratch *s, struct err *e)
{
	char conf[PATH_MAX], log[PATH_MAX];
	struct temporary t = {.data = TEMPORARY_COPY,
	                      .conf = backup_path(s->r->work_dir, MY_CONF, conf),
	                      .system_zone = s->system_zone,
	                      .ret_process = &s->process,
	                      .output_path = backup_path(s->r->work_dir, MY_LOG, log)};
	struct call_address address = {.socket = s->socket, .user = my_of(s->ctx)->user};

	snprintf(s->socket, sizeof s->socket, "%.90s/%.10s.sock", s->ctx->socket_dir, s->r->name);
	TRY(write_options(s, conf, e));
	TRY(write_init_file(s, e));
	TRY(temporary_start(s->ctx, &t, e));
	int rc;
	while ((rc = my_open(&address, DRIVER_COPY_MS, &s->conn, e)) == ERR_UNREACHABLE)
		if (poll(&(struct pollfd){s->process.pidfd, POLLIN, 0}, 1, START_POLL_MS) > 0)
			return explain_exit(s, e);
	return rc;
}

static bool has_any(const char *text, const char *const *phrases)
{
	while (*phrases != NULL && strcasestr(text, *phrases) == NULL)
		phrases++;
	return *phrases != NULL;
}

/* The server also calls a table corrupt if it lacks its key or plugin, or memory. */
static bool blames_host(const char *text)
{
	return has_any(text, (const char *const[]){"decrypt", "is encrypted", "encryption key", "master key", "not loaded",
	                                           "out of memory", "too many open files", "no space", NULL});
}

/* MySQL exits at a damaged page. */
static void look_for_damage(const struct scratch *s, struct err *e)
{
	const char *line = NULL;
	char path[PATH_MAX];
	AUTO(buf_done) struct buf log = {};

	if (file_read_tail(backup_path(s->r->work_dir, MY_LOG, path), LOG_TAIL, &log, NULL) == ERR_OK && log.len > 0)
		line = strstr(log.data, "Database page corruption");
	if (line != NULL && !blames_host(log.data)) {
		s->r->outcome->fault = BACKUP_BAD_PAGES;
		err_wrap(e, "a page is damaged (%.*s)", (int)strcspn(line, ".\n"), line);
	}
}

/* A table that is being imported, or waits for an upgrade, is as it was on the primary. */
static int check_table(const struct scratch *s, const char *table, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	AUTO(buf_done) struct buf messages = {};
	AUTO(mysql_free_result_local) MYSQL_RES *found = NULL;
	bool has_error = false;
	MYSQL_ROW row;

	buf_printf(&sql, "CHECK TABLE %s", table);
	TRY(my_run(s->conn, sql.data, DRIVER_COPY_MS, &found, e));
	while ((row = mysql_fetch_row(found)) != NULL) {
		has_error = has_error || strcasecmp(row[2], "error") == 0;
		buf_printf(&messages, " %s", row[3]);
	}
	if (has_error &&
	    !has_any(messages.data, (const char *const[]){"been discarded", "upgrade required", "rebuild required", NULL})) {
		if (!blames_host(messages.data))
			s->r->outcome->fault = BACKUP_BAD_PAGES;
		return err_set(e, ERR_IO, "it is damaged:%s", messages.data);
	}
	if (my_of(s->ctx)->f->is_mariadb)
		return ERR_OK;
	/* CHECK TABLE does not read the pages of long values. mariadb-backup has verified them, but CLONE has not. */
	buf_clear(&sql);
	buf_printf(&sql, "CHECKSUM TABLE %s", table);
	return my_run(s->conn, sql.data, DRIVER_COPY_MS, NULL, e);
}

static int check_tables(const struct scratch *s, struct err *e)
{
	static const char sql[] =
	        "SELECT CONCAT('`', REPLACE(table_schema, '`', '``'), '`.`', REPLACE(table_name, '`', '``'), '`') "
	        "FROM information_schema.tables WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND "
	        "(engine IS NULL AND table_comment NOT LIKE 'Unknown storage engine%' OR engine IN ('InnoDB', 'MyISAM', "
	        "'Aria'))";
	AUTO(mysql_free_result_local) MYSQL_RES *tables = NULL;
	MYSQL_ROW table;

	TRY(my_run(s->conn, sql, DRIVER_COPY_MS, &tables, e));
	while ((table = mysql_fetch_row(tables)) != NULL)
		if (check_table(s, table[0], e) != ERR_OK)
			return err_wrap(e, "table %s", table[0]);
	return ERR_OK;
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
	for (const char **sql = statements; *sql != NULL; sql++)
		TRY(my_run(s->conn, *sql, DRIVER_COPY_MS, NULL, e));
	return ERR_OK;
}

/* Only data that will be installed needs a clean shutdown. rc: the result so far, which is returned if it is an error. */
static int stop(struct scratch *s, int rc, struct err *e)
{
	bool is_kept = rc == ERR_OK && !s->r->is_drill;
	int status = 0;

	mysql_close(s->conn);
	if (s->process.pid == 0)
		return rc;
	kill(s->process.pid, is_kept ? SIGTERM : SIGKILL);
	waitpid(s->process.pid, &status, 0);
	close(s->process.pidfd);
	if (is_kept && status != 0)
		return explain_exit(s, e);
	return rc;
}

/* An event reaches outside through a loadable function, or a table of an engine that the scratch server lacks. */
static int contain_events(const struct scratch *s, json_t *lacking, struct err *e)
{
	static const char sql[] =
	        "SELECT 1 FROM information_schema.events WHERE EXISTS (SELECT 1 FROM mysql.func) OR EXISTS (SELECT 1 FROM "
	        "information_schema.tables WHERE table_type = 'BASE TABLE' AND COALESCE(engine, 'FEDERATED') = 'FEDERATED')";
	AUTO(buf_done) struct buf found = {};

	TRY(my_text(s->conn, sql, DRIVER_COPY_MS, &found, e));
	if (found.len > 0) {
		json_object_set_new(lacking, "event_scheduler", json_string("OFF"));
		backup_warn(s->r->outcome,
		            "scheduled events could write to other systems, so they do not run: set event_scheduler=ON with "
		            "`group edit-config`");
	}
	return ERR_OK;
}

/* Leaves the server to `stop`, also after a failure. */
static int recover(struct scratch *s, struct recovery_settings *settings, struct err *e)
{
	struct err why = ERR_INIT;

	TRY(start(s, e));
	/* Before the replay: the logs may continue under the new version. After a failure the first start tries again. */
	if (series_needs_upgrade(s->r->data_dir, mysql_get_server_version(s->conn)) &&
	    series_upgrade(s->ctx, s->r->data_dir, s->socket, &why) != ERR_OK)
		backup_warn(s->r->outcome, "%s", why.text);
	TRY(replay_logs(s->conn, my_of(s->ctx)->f, s->r, settings, e));
	if (s->r->must_check)
		TRY(check_tables(s, e));
	if (s->r->is_copy)
		TRY(contain_events(s, settings->lacking, e));
	if (!s->r->is_drill)
		TRY(erase_identity(s, e));
	return ERR_OK;
}

static int start_with_new_log(struct scratch *s, struct err *e)
{
	char path[PATH_MAX];

	TRY(file_remove(backup_path(s->r->work_dir, MY_LOG, path), e));
	return start(s, e);
}

/* The logs of MySQL 8.0 can create accounts with a plugin that 8.4 loads only on request. A copy must not inherit options that
 * were removed. */
static void adapt_settings(unsigned long version, json_t *scratch, json_t *lacking)
{
	if (version < 80400)
		return;
	json_object_del(lacking, "default_authentication_plugin");
	if (version < 90000)
		json_object_set_new(scratch, "mysql_native_password", json_string("ON"));
	else
		json_object_del(lacking, "mysql_native_password");
}

int my_recover(struct driver_ctx *ctx, const struct backup_recovery *r, struct err *e)
{
	AUTO(recovery_settings_done) struct recovery_settings settings = {};
	unsigned long version;

	TRY(recovery_settings_take(ctx, r, &settings, e));
	TRY(version_read(ctx, &version, e));
	if (!my_of(ctx)->f->is_mariadb)
		adapt_settings(version, settings.scratch, settings.lacking);
	TRY(confinement_check_system_files(object_text(settings.present, SYSTEM_FILES_OPTION), e));
	TRY(my_unpack_base(ctx, r->data_dir, e));
	TRY(confinement_check_copy(r->data_dir, e));

	struct scratch recovery = {.ctx = ctx, .r = r, .settings = settings.scratch, .system_zone = settings.system_zone};
	int rc = stop(&recovery, recover(&recovery, &settings, e), e);
	if (rc != ERR_OK && r->outcome->fault != BACKUP_BAD_PAGES)
		look_for_damage(&recovery, e);
	TRY(rc);
	recovery_settings_finish(ctx, &settings, r);

	struct scratch trial = {.ctx = ctx, .r = r, .settings = settings.lacking, .is_trial = true};
	if (!r->is_drill && stop(&trial, start_with_new_log(&trial, e), e) != ERR_OK)
		return err_wrap(e, "the copy does not start with the group's settings");
	if (json_object_size(settings.lacking) > 0)
		r->outcome->settings = json_incref(settings.lacking);
	return ERR_OK;
}
