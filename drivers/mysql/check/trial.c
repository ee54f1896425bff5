#include "core/base/try.h"
#include "drivers/common/failed_start.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/mysql/check/check.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/temporary.h"

#include <fnmatch.h>
#include <stdio.h>

#define TRIAL          "trial"
#define TRIAL_CONF     TRIAL "/my.cnf"
#define TRIAL_SQL      TRIAL "/init.sql"
#define TRIAL_DATA     TRIAL "/data"
#define TRIAL_LIMIT_MS 12000
#define CONF_MAX_BYTES (1 << 20)
#define POOL_MAX_BYTES (32 << 20)

/* The server only reads what these options name. Any other path may be a file of the running server. */
#define READ_PATHS "?(loose?)@(basedir|*plugin?@(dir|load)|lc?messages?dir|character?sets?dir|ssl|*key?management)*"
#define ERROR_LOG  "?(loose?)log?error?(*( )=*)"

/* What needs the database or much space. startable.c checks these options. */
static const char replacements[] = "default_storage_engine=InnoDB\ndefault_tmp_storage_engine=InnoDB\n"
                                   "innodb_log_buffer_size=2M\nloose_innodb_log_file_size=8M\n"
                                   "loose_innodb_redo_log_capacity=8M\ninnodb_data_file_path=ibdata1:12M:autoextend\n"
                                   "large_pages=OFF\nmemlock=OFF\nsocket=trial.sock\n";

static bool is_tried(const char *line)
{
	if (fnmatch(ERROR_LOG, line, FNM_EXTMATCH) == 0)
		return false;
	return strchr(line, '/') == NULL || fnmatch(READ_PATHS, line, FNM_EXTMATCH) == 0;
}

/* A document's options are loose at a real start too. */
static int add_options(struct driver_ctx *ctx, json_t *settings, struct buf *b, struct err *e)
{
	char path[DRIVER_PATH_SIZE], option[OPTION_NAME_SIZE], *save = NULL;
	json_auto_t *loose = json_object();
	json_t *value;
	AUTO(buf_done) struct buf all = {};
	const char *name;

	json_object_foreach(settings, name, value) {
		snprintf(option, sizeof option, "loose_%s", name);
		json_object_set(loose, option, value);
	}
	TRY(options_write_scratch(ctx, driver_path(ctx, TRIAL_CONF, path), loose, e));
	TRY(file_read_tail(path, CONF_MAX_BYTES, &all, e));
	for (char *line = text_first_line(&all, &save); line != NULL; line = strtok_r(NULL, "\n", &save))
		if (is_tried(line))
			buf_printf(b, "%s\n", line);
	return ERR_OK;
}

/* A small size is kept, because the server may refuse it. */
static double pool_bytes(const json_t *settings)
{
	const char *value = json_string_value(json_object_get(settings, "innodb_buffer_pool_size"));

	if (value == nullptr || options_parse_size(value) > POOL_MAX_BYTES)
		return POOL_MAX_BYTES;
	return options_parse_size(value);
}

static int prepare(struct driver_ctx *ctx, MYSQL *server, json_t *settings, struct err *e)
{
	static const char plugins[] = "SELECT GROUP_CONCAT(DISTINCT 'plugin_load_add=', dl SEPARATOR '\n') FROM mysql.plugin";
	bool is_mariadb = my_of(ctx)->f->is_mariadb;
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf b = {};

	TRY(file_remove_tree(driver_path(ctx, TRIAL, path), true, e));
	TRY(file_make_dirs(path, 0700, e));
	TRY(file_make_dirs(driver_path(ctx, TRIAL_DATA, path), 0700, e));
	TRY(file_update(driver_path(ctx, TRIAL_SQL, path), is_mariadb ? "SHUTDOWN;\n" : "DO 1;\n", NULL, e));
	TRY(add_options(ctx, settings, &b, e));
	buf_puts(&b, replacements);
	buf_printf(&b, "innodb_buffer_pool_size=%.0f\n", pool_bytes(settings));
	buf_printf(&b, "tmpdir=%s\n", driver_path(ctx, TRIAL, path));
	buf_printf(&b, "datadir=%s\n", driver_path(ctx, TRIAL_DATA, path));
	if (is_mariadb && server != NULL)
		TRY(my_text(server, plugins, MY_QUERY_MS, &b, e));
	buf_puts(&b, "\n");
	return file_write(driver_path(ctx, TRIAL_CONF, path), b.data, b.len, e);
}

/* MariaDB runs without system tables. MySQL does not, and takes seconds to create them. */
static int run(struct driver_ctx *ctx, MYSQL *server, json_t *settings, struct err *e)
{
	char conf[DRIVER_PATH_SIZE], sql[DRIVER_PATH_SIZE];
	const char *mode = my_of(ctx)->f->is_mariadb ? "--skip-grant-tables" : "--initialize-insecure", *cause;
	AUTO(buf_done) struct buf output = {};
	struct temporary t = {.data = TEMPORARY_EMPTY,
	                      .conf = driver_path(ctx, TRIAL_CONF, conf),
	                      .init_file = driver_path(ctx, TRIAL_SQL, sql),
	                      .more = {mode},
	                      .limit_ms = TRIAL_LIMIT_MS,
	                      .ret_output = &output};

	TRY(prepare(ctx, server, settings, e));
	int rc = temporary_start(ctx, &t, e);
	if (rc == ERR_IO && (cause = failed_start_cause(output.data)) != NULL)
		rc = err_set(e, ERR_INVAL, "%.*s", (int)strcspn(cause, "\n"), cause);
	return rc;
}

int my_trial(struct driver_ctx *ctx, MYSQL *server, json_t *settings, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	int rc = run(ctx, server, settings, e);

	(void)!file_remove_tree(driver_path(ctx, TRIAL, path), true, NULL); /* the next trial removes what is left */
	return rc;
}
