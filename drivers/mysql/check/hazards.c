#include "drivers/mysql/check/hazards.h"

#include "core/base/try.h"
#include "drivers/check/doctor_note.h"
#include "drivers/check/survey.h"
#include "drivers/common/text.h"
#include "drivers/host/procs.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"

#include <glob.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define CATALOG_LIMIT_MS 60000
#define ACCOUNTS         "SELECT GROUP_CONCAT(DISTINCT user, '@', host) FROM mysql.user WHERE "
#define TABLES                                                                                                                 \
	"SELECT GROUP_CONCAT(table_schema, '.', table_name) FROM information_schema.tables WHERE table_type = 'BASE TABLE' "   \
	"AND table_schema NOT IN ('mysql', 'sys', 'performance_schema', 'information_schema') AND "
#define BY_NAME    ACCOUNTS "@@global.skip_name_resolve AND host REGEXP '[A-Za-z]' AND host NOT REGEXP ':|^localhost$'"
#define NOT_INNODB TABLES "engine NOT IN ('InnoDB', 'BLACKHOLE', 'FEDERATED')"
#define ON_CONNECT                                                                                                             \
	"SELECT IF(@@global.init_connect REGEXP 'insert|update|delete|replace|call|INSERT|UPDATE|DELETE|REPLACE|CALL', "       \
	"'init_connect', '')"

/* Each query lists the objects at fault. */
static const struct {
	const char *check, *advice, *sql;
} hazards[] = {
        {"no account depends on a host name", "accounts with a host name cannot log in: set skip_name_resolve=OFF", BY_NAME},
        {"all tables use InnoDB", "a crash or a copy can lose the rows of tables that do not use InnoDB: convert them",
         NOT_INNODB},
        {"init_connect does not write", "it also runs for the replication accounts, which cannot log in if it fails",
         ON_CONNECT},
};

/* The variables that are not at their defaults, and whether a statement has set them. */
static const char mariadb_configured[] = "SELECT LOWER(variable_name), global_value_origin = 'SQL' FROM "
                                         "information_schema.system_variables WHERE global_value_origin IN ('CONFIG', "
                                         "'COMMAND-LINE', 'SQL') ORDER BY 1";
static const char mysql_configured[] =
        "SELECT variable_name, variable_source = 'DYNAMIC' FROM performance_schema.variables_info "
        "WHERE variable_source NOT IN ('COMPILED', 'PERSISTED') ORDER BY 1";

static bool has_file(const struct driver_ctx *ctx, const char *pattern, char *ret)
{
	AUTO(globfree) glob_t found = {};

	snprintf(ret, MY_PATH_SIZE, "%s/%s", ctx->inst->data_dir, pattern);
	if (glob(ret, 0, NULL, &found) != 0)
		return false;
	str_copy(ret, MY_PATH_SIZE, found.gl_pathv[0]);
	return true;
}

static int check_files(const struct driver_ctx *ctx, struct err *e)
{
	bool is_mariadb = my_flavour_of(ctx->inst->engine)->is_mariadb;
	char path[MY_PATH_SIZE];

	if (has_file(ctx, "ibdata1", path) && access(path, R_OK | W_OK) != 0)
		return err_set(e, ERR_REFUSED, "\"%s\" is not writable: set os_user to the database's owner", path);
	if (has_file(ctx, is_mariadb ? "mysql.ibd" : "aria_log_control", path))
		return err_set(e, ERR_REFUSED, "\"%s\" holds a %s database, but the engine is %s", ctx->inst->data_dir,
		               is_mariadb ? "MySQL" : "MariaDB", ctx->inst->engine);
	if (is_mariadb && has_file(ctx, "binlog-*.ibb", path))
		return err_set(e, ERR_REFUSED,
		               "\"%s\" is a binary log in InnoDB, which mha4rdb cannot use: shut the server down cleanly, "
		               "remove binlog_storage_engine, and move these files away",
		               path);
	if (!is_mariadb && !has_file(ctx, "mysql.ibd", path))
		return err_set(e, ERR_REFUSED, "\"%s\" holds a database of MySQL 5.7 or earlier: upgrade it first",
		               ctx->inst->data_dir);
	if (!is_mariadb && ctx->peers.count > 1 && (has_file(ctx, "*/*.MYD", path) || has_file(ctx, "*/*.ARZ", path)))
		return err_set(e, ERR_REFUSED,
		               "MySQL cannot clone \"%s\", so the group would get no replica: convert the table to InnoDB",
		               path);
	return ERR_OK;
}

/* The program does not know the options of plugins that are installed in the database. */
static int check_settings(struct driver_ctx *ctx, struct err *e)
{
	int rc = options_validate(ctx, NULL, e);

	return rc == ERR_OK ? rc : err_wrap(e, "settings (prefix the options of installed plugins with loose_)");
}

int hazards_check_adoption(struct driver_ctx *ctx, struct err *e)
{
	TRY(check_files(ctx, e));
	return check_settings(ctx, e);
}

/* MySQL caches the number of rows for a day. MariaDB skips the comment. */
int hazards_check_restart(MYSQL *conn, struct err *e)
{
	AUTO(buf_done) struct buf tables = {};

	TRY(my_run(conn, "SET @mha = 0 /*!80000 , SESSION information_schema_stats_expiry = 0 */", CATALOG_LIMIT_MS, nullptr,
	           e));
	TRY(my_text(conn, TABLES "engine = 'MEMORY' AND table_rows > 0", CATALOG_LIMIT_MS, &tables, e));
	if (tables.len > 0)
		return err_set(e, ERR_REFUSED,
		               "its restart would empty MEMORY tables (%.200s): convert them to InnoDB, or discard their rows "
		               "by "
		               "emptying them or by stopping the server",
		               tables.data);
	return ERR_OK;
}

/* found stays empty if all is well. */
static int find(MYSQL *conn, size_t i, struct buf *found, struct err *e)
{
	AUTO(buf_done) struct buf objects = {};

	buf_clear(found);
	TRY(my_text(conn, hazards[i].sql, CATALOG_LIMIT_MS, &objects, e));
	if (objects.len > 0)
		buf_printf(found, "%s (%.500s)", hazards[i].advice, objects.data);
	return ERR_OK;
}

void hazards_survey(MYSQL *conn, struct survey *s)
{
	AUTO(buf_done) struct buf text = {};

	for (size_t i = 0; i < countof(hazards) && find(conn, i, &text, NULL) != ERR_TIMEOUT; i++) {
		if (text.len > 0) {
			AUTO(free_local) char *valid = str_utf8(text.data);

			survey_add(s, s->differences, "%s", valid);
		}
	}
}

void hazards_note(struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE], *save = NULL;
	AUTO(buf_done) struct buf text = {};
	AUTO(mysql_close_local) MYSQL *conn = NULL;

	options_list_ignored(ctx, &text);
	for (char *line = text_first_line(&text, &save); line != NULL; line = strtok_r(NULL, "\n", &save))
		driver_note(ctx, ERR_INVAL, "ignoring the setting %s", line);
	if (unlink(driver_path(ctx, MY_ADOPTED, path)) == 0 && my_open_own(ctx, MY_QUERY_MS, &conn, NULL) == ERR_OK)
		for (size_t i = 0; i < countof(hazards) && find(conn, i, &text, NULL) != ERR_TIMEOUT; i++)
			if (text.len > 0)
				driver_note(ctx, ERR_INVAL, "%s", text.data);
}

/* Its option files will no longer be read. MySQL forgets the source of a variable as soon as any session sets it. */
static void examine_options(struct driver_ctx *ctx, MYSQL *conn, struct doctor *d)
{
	char value[OPTION_VALUE_SIZE];
	AUTO(buf_done) struct buf lost = {};
	AUTO(buf_done) struct buf taken = {};
	AUTO(buf_done) struct buf unsure = {};
	struct err e = ERR_INIT;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;
	int rc = my_run(conn, my_of(ctx)->f->is_mariadb ? mariadb_configured : mysql_configured, MY_STATEMENT_MS, &r, &e);

	while ((row = my_next_row(r)) != NULL) {
		if (options_reason(ctx, row[0]) != NULL)
			buf_printf(&taken, "%s: %s\n", row[0], options_reason(ctx, row[0]));
		else if (!options_get(ctx, row[0], value) && strcmp(row[0], "basedir") != 0)
			buf_printf(row[1][0] == '1' ? &unsure : &lost, "%s\n", row[0]);
	}
	doctor_note(d, true, "options of the running server that mha4rdb will manage", taken.data);
	doctor_note(d, rc == ERR_OK && lost.len == 0, "`settings` has the other options of the running server",
	            rc == ERR_OK ? lost.data : e.text);
	doctor_note(d, true, "variables that were set at run time: add those that you need to `settings`", unsure.data);
}

/* A server that has not been adopted is reached through the socket that `settings` name. */
static void examine_server(struct driver_ctx *ctx, bool is_ours, struct doctor *d)
{
	char socket[OPTION_VALUE_SIZE];
	struct call_address other = {.socket = socket, .user = my_of(ctx)->user, .is_plain = true};
	struct err e = ERR_INIT;
	AUTO(buf_done) struct buf found = {};
	AUTO(mysql_close_local) MYSQL *conn = NULL;
	int rc;

	if (is_ours)
		rc = my_open_own(ctx, MY_QUERY_MS, &conn, &e);
	else if (options_get(ctx, "socket", socket))
		rc = my_open(&other, MY_QUERY_MS, &conn, &e);
	else
		rc = err_set(&e, ERR_NOTFOUND, "add the running server's `socket` to `settings` for this check");
	if (rc == ERR_REFUSED)
		err_wrap(&e, "create the account '%s'@'localhost' %s, with the SELECT privilege", other.user,
		         my_of(ctx)->f->by_socket);
	doctor_note(d, rc == ERR_OK, "the OS user can log in through the socket",
	            rc == ERR_OK ? mysql_get_server_info(conn) : e.text);
	if (rc != ERR_OK)
		return;
	if (!is_ours)
		examine_options(ctx, conn, d);
	for (size_t i = 0; i < countof(hazards); i++) {
		rc = find(conn, i, &found, &e);
		if (rc == ERR_OK)
			doctor_note(d, found.len == 0, hazards[i].check, found.len > 0 ? found.data : NULL);
		else
			doctor_note(d, false, hazards[i].check, e.text);
		if (rc != ERR_OK && rc != ERR_SQL)
			break;
	}
}

void hazards_examine(struct driver_ctx *ctx, struct doctor *d)
{
	bool is_ours = my_has_id(ctx->inst->data_dir);
	AUTO(buf_done) struct buf ignored = {};
	struct err e = ERR_INIT;
	char real[PATH_MAX];
	unsigned long version;
	int rc = version_read(ctx, &version, &e);

	d->is_unadopted = !is_ours && my_has_database(ctx);
	doctor_note(d, rc == ERR_OK, "the server's version is supported", rc == ERR_OK ? NULL : e.text);
	if (rc == ERR_OK && !version_is_tested(ctx, version))
		doctor_note(d, true, "this series of the server is untested",
		            "mha4rdb's tests have not run on it: rehearse a failover and a restore before you rely on it");
	if (rc == ERR_OK && access(ctx->state_dir, W_OK) == 0) {
		rc = check_settings(ctx, &e);
		doctor_note(d, rc == ERR_OK, "the server's program accepts `settings`", rc == ERR_OK ? NULL : e.text);
	}
	options_list_ignored(ctx, &ignored);
	doctor_note(d, true, "entries of `settings` that are ignored", ignored.data);
	if (my_has_database(ctx)) {
		rc = check_files(ctx, &e);
		doctor_note(d, rc == ERR_OK, "the data directory can be used in a group", rc == ERR_OK ? NULL : e.text);
	}
	if (ctx->server_pid != 0 || procs_find_locker(procs_real_dir(ctx->inst->data_dir, real), NULL) != 0)
		examine_server(ctx, is_ours, d);
}
