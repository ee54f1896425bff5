#include "core/base/tool.h"
#include "core/config/catalog_removed.h"
#include "drivers/common/standalone.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/tls.h"
#include "drivers/mysql/verbs/verbs.h"

#include <stdio.h>

#define SERVER_LIMIT_MS (60 * 60000) /* crash recovery comes first */

static int add_certificate(const struct driver_ctx *ctx, struct buf *text, struct err *e)
{
	char value[OPTION_VALUE_SIZE], path[DRIVER_PATH_SIZE], copy[DRIVER_PATH_SIZE];
	int rc;

	if (options_get(ctx, "ssl_cert", value))
		return ERR_OK;
	if (tls_certificate(ctx, path) == NULL && !file_exists(driver_path(ctx, MY_CERT, path)))
		return ERR_OK;
	rc = standalone_keep_certificate(ctx, path, copy, e);
	buf_printf(text, "ssl_cert=%s\nssl_key=%s\n", copy, copy);
	return rc;
}

static int write_options(const struct driver_ctx *ctx, struct err *e)
{
	struct buf text = {0};
	int rc = options_add_standalone(ctx, &text, e);

	if (rc == ERR_OK)
		rc = add_certificate(ctx, &text, e);
	if (rc == ERR_OK)
		rc = standalone_write(ctx, STANDALONE_OPTIONS, text.data, e);
	buf_done(&text);
	return rc;
}

/* An account with the name of replication_user and a password is the user's. That of the OS user stays, because it may be the
 * only administrator or the definer of views. */
static int write_statements(struct driver_ctx *ctx, const char *path, struct err *e)
{
	const char *table = "user", *password = "authentication_string";
	struct buf sql = {0};
	int rc;

	if (my_of(ctx)->f->is_mariadb) {
		table = "global_priv";
		password = "JSON_VALUE(priv, '$.authentication_string')";
	}
	buf_printf(&sql,
	           "SET SESSION sql_log_bin=0, SESSION group_concat_max_len=1048576;\n"
	           "SET @statement = (SELECT COALESCE(CONCAT('DROP USER ', GROUP_CONCAT(QUOTE(user), '@', QUOTE(host))), 'DO "
	           "0') "
	           "FROM mysql.%s WHERE LEFT(user, 9) = 'mha_sync_' OR COALESCE(%s, '') = '' AND user = '%s');\n"
	           "PREPARE dropping FROM @statement;\nEXECUTE dropping;\n"
	           "ALTER USER IF EXISTS '%s'@'localhost' WITH MAX_USER_CONNECTIONS 0;\nSHUTDOWN;\n",
	           table, password, ctx->inst->replication_user, my_of(ctx)->user);
	rc = file_write(path, sql.data, sql.len, e);
	buf_done(&sql);
	return rc;
}

/* This also proves that the server starts with the new options. The binary log stays on: a primary is killed at its stop, and
 * recovery commits the prepared transactions that it finds there. */
static int drop_accounts(struct driver_ctx *ctx, struct err *e)
{
	char program[MY_PATH_SIZE], conf[MY_PATH_SIZE], init[MY_PATH_SIZE], log[MY_PATH_SIZE], path[DRIVER_PATH_SIZE];
	const char *argv[] = {program,
	                      conf,
	                      init,
	                      log,
	                      "--skip-networking",
	                      "--loose-mysqlx=OFF",
	                      "--socket=mha.sock",
	                      "--pid-file=mha.pid",
	                      "--event-scheduler=OFF",
	                      "--loose-persisted-globals-load=OFF",
	                      MY_PLAIN_SESSIONS,
	                      NULL};
	const struct tool t = {.argv = argv, .limit_ms = SERVER_LIMIT_MS};
	int rc;

	snprintf(conf, sizeof conf, "--defaults-file=%s/" STANDALONE_OPTIONS, ctx->inst->data_dir);
	snprintf(log, sizeof log, "--log-error=%s", driver_path(ctx, MY_LOG, path));
	snprintf(init, sizeof init, "--init-file=%s", driver_path(ctx, "statements.sql", path));
	if ((rc = my_find_program(ctx, my_of(ctx)->f->program, program, e)) != ERR_OK ||
	    (rc = write_statements(ctx, path, e)) != ERR_OK)
		return rc;
	if (tool_run(&t, NULL, e) != ERR_OK)
		return err_wrap(e, "the server failed with its new options (see \"%s\")", driver_path(ctx, MY_LOG, path));
	return ERR_OK;
}

int my_unmanage(struct driver_ctx *ctx, struct err *e)
{
	int rc;

	if ((rc = my_check_whole(ctx, e)) != ERR_OK || (rc = write_options(ctx, e)) != ERR_OK ||
	    (rc = drop_accounts(ctx, e)) != ERR_OK)
		return rc;
	return standalone_remove_markers(ctx, e);
}
