#include "core/base/try.h"
#include "core/config/catalog_removed.h"
#include "drivers/common/standalone.h"
#include "drivers/host/file.h"
#include "drivers/mysql/replication/events.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/layout.h"
#include "drivers/mysql/server/options.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/temporary.h"
#include "drivers/mysql/server/tls.h"
#include "drivers/mysql/server/zone.h"
#include "drivers/mysql/verbs/verbs.h"

#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#define SERVER_LIMIT_MS (60 * 60000) /* crash recovery comes first */

static int add_certificate(const struct driver_ctx *ctx, struct buf *text, struct err *e)
{
	char value[OPTION_VALUE_SIZE], path[DRIVER_PATH_SIZE], copy[DRIVER_PATH_SIZE];

	if (options_get(ctx, "ssl_cert", value))
		return ERR_OK;
	if (tls_certificate(ctx, path) == NULL && !file_exists(driver_path(ctx, MY_CERT, path)))
		return ERR_OK;
	TRY(standalone_keep_certificate(ctx, path, copy, e));
	buf_printf(text, "ssl_cert=%s\nssl_key=%s\n", copy, copy);
	return ERR_OK;
}

static int write_options(const struct driver_ctx *ctx, struct err *e)
{
	char buf[PATH_MAX];
	const char *zone = zone_find(ctx, ctx->inst->data_dir, buf);
	AUTO(buf_done) struct buf text = {};

	TRY(options_add_standalone(ctx, &text, e));
	if (zone != nullptr && zone[0] != '/')
		buf_printf(&text, "# The group's time zone was %s. If this host has another, set TZ for the server.\n", zone);
	TRY(add_certificate(ctx, &text, e));
	return standalone_write(ctx, STANDALONE_OPTIONS, text.data, e);
}

/* An account with the name of replication_user and a password is the user's. That of the OS user stays, because it may be the
 * only administrator or the definer of views. */
static int write_statements(struct driver_ctx *ctx, const char *path, const char *last, struct err *e)
{
	const char *table = "user", *password = "authentication_string";
	AUTO(buf_done) struct buf sql = {};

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
	           "ALTER USER IF EXISTS '%s'@'localhost' WITH MAX_USER_CONNECTIONS 0;\n%s",
	           table, password, ctx->inst->replication_user, my_of(ctx)->user, last);
	return file_write(path, sql.data, sql.len, e);
}

/* Starts a server that drops our accounts, and then runs `last`. */
static int start_server(struct driver_ctx *ctx, struct temporary t, const char *last, struct err *e)
{
	char sql[DRIVER_PATH_SIZE], log[DRIVER_PATH_SIZE];

	TRY(write_statements(ctx, driver_path(ctx, "statements.sql", sql), last, e));
	t.init_file = sql;
	t.error_log = driver_path(ctx, MY_LOG, log);
	return temporary_start(ctx, &t, e);
}

/* This also proves that the server starts with the new options. The binary log stays on: a primary is killed at its stop, and
 * recovery commits the prepared transactions that it finds there. */
static int drop_accounts(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];
	struct temporary t = {.conf = my_data_path(ctx, STANDALONE_OPTIONS, path),
	                      .socket = "mha.sock",
	                      .more = {"--pid-file=mha.pid"},
	                      .limit_ms = SERVER_LIMIT_MS};

	if (start_server(ctx, t, "SHUTDOWN;\n", e) != ERR_OK)
		return err_wrap(e, "the server failed with its new options (see \"%s\")", driver_path(ctx, MY_LOG, path));
	return ERR_OK;
}

int my_unmanage(struct driver_ctx *ctx, struct err *e)
{
	TRY(my_check_whole(ctx, e));
	TRY(write_options(ctx, e));
	TRY(drop_accounts(ctx, e));
	TRY(zone_forget(ctx, e));
	return standalone_remove_markers(ctx, e);
}

/* Drops our accounts and enables the events, in a server that has the managed options but that no client can reach. It also
 * recovers from a kill, for which the old service may lack the binary log. */
static int revert_start(struct driver_ctx *ctx, struct err *e)
{
	char conf[DRIVER_PATH_SIZE], output[DRIVER_PATH_SIZE];
	struct spawned server;
	struct temporary t = {.conf = driver_path(ctx, MY_CONF, conf),
	                      .ret_process = &server,
	                      .output_path = driver_path(ctx, "revert.log", output)};

	TRY(start_server(ctx, t, "", e));
	close(server.pidfd);
	ctx->server_pid = server.pid;
	int rc;
	while ((rc = my_connect(ctx, MY_QUERY_MS, e)) == ERR_UNREACHABLE || rc == ERR_TIMEOUT) {
		if (waitpid(server.pid, NULL, WNOHANG) != 0)
			return err_set(e, ERR_IO, "the server did not start: drop the accounts mha_*, and enable your events");
		usleep(MY_POLL_MS * 1000);
	}
	if (rc == ERR_OK)
		rc = events_resume(ctx, e);
	if (my_stop_and_wait(ctx, e) != ERR_OK)
		return ERR_TIMEOUT;
	return rc;
}

/* A start writes MY_BASE before it changes accounts or events. */
int my_revert(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];
	int rc = ERR_OK;

	if (file_exists(my_data_path(ctx, MY_BASE, path)))
		rc = revert_start(ctx, e);
	if (layout_return_index(ctx, e) != ERR_OK)
		return ERR_IO;
	if (zone_forget(ctx, e) != ERR_OK)
		return ERR_IO;
	return rc;
}
