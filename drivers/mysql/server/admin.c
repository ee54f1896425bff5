#include "drivers/mysql/server/admin.h"

#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/mysql/server/connect.h"

#include <mysqld_error.h>
#include <stdio.h>

#define CHANGE_MS (2 * MY_QUERY_MS)

void admin_add_statements(struct driver_ctx *ctx, struct buf *out)
{
	const char *user = my_of(ctx)->user, *by = my_of(ctx)->f->by_socket;

	buf_printf(out, "CREATE USER IF NOT EXISTS '%s'@'localhost' %s;\n", user, by);
	buf_printf(out, "GRANT ALL ON *.* TO '%s'@'localhost' WITH GRANT OPTION;\n", user);
	buf_printf(out, "ALTER USER '%s'@'localhost' %s REQUIRE NONE" ADMIN_ACCOUNT_OPTIONS " ACCOUNT UNLOCK;\n", user, by);
}

/* A dump replaces the grant tables, and the server reads them at some later time. While it is loading they may be missing or
 * locked, which proves nothing. */
int admin_check(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	AUTO(buf_done) struct buf count = {};
	AUTO(mysql_close_local) MYSQL *conn = NULL;

	TRY(my_open_admin(ctx, limit_ms, &conn, e));
	buf_printf(&sql, "%s AND host = 'localhost' AND user = '%s'", my_of(ctx)->f->admins, my_of(ctx)->user);
	if (my_text(conn, sql.data, MY_QUERY_MS, &count, NULL) == ERR_OK && count.len > 0 && count.data[0] == '0')
		return err_set(e, ERR_REFUSED, "it was removed from the grant tables, or changed there");
	return ERR_OK;
}

static int change_unlogged(struct driver_ctx *ctx, admin_change_fn *change, const void *arg, struct err *e)
{
	struct my *my = my_of(ctx);

	TRY(my_run(my->conn, "SET SESSION sql_log_bin=0, lock_wait_timeout=3", CHANGE_MS, NULL, e));
	TRY(my_run(my->conn, my->f->let_admin, CHANGE_MS, NULL, e));
	return change(ctx, my->conn, arg, e);
}

/* The server gives up on a lock before we give up on the session, which may be the last one that has privileges. A primary
 * keeps an administrator's super_read_only. */
int admin_run_unlogged(struct driver_ctx *ctx, admin_change_fn *change, const void *arg, struct err *e)
{
	struct my *my = my_of(ctx);
	long long was_shut = driver_is_fenced(ctx->driver, ctx->inst);

	TRY(my_connect(ctx, MY_QUERY_MS, e));
	if (was_shut == 0 && !my->f->is_mariadb)
		TRY(my_query_number(ctx, "SELECT @@global.super_read_only", &was_shut, e));
	int rc = my_keep(ctx, change_unlogged(ctx, change, arg, e));
	if (rc == ERR_SQL && mysql_errno(my->conn) == ER_LOCK_WAIT_TIMEOUT)
		rc = err_set(e, ERR_TIMEOUT, "another session has locked the grant tables or the whole server");
	if (my_query(ctx, "SET SESSION sql_log_bin=1, lock_wait_timeout=31536000", CHANGE_MS, NULL, NULL) != ERR_OK)
		my_disconnect(my);
	if (was_shut == 0)
		return rc;
	int shut = my_query(ctx, my->f->shut_admin, MY_QUERY_MS, NULL, rc == ERR_OK ? e : NULL);
	return rc == ERR_OK ? shut : rc;
}

static int run_statements(struct driver_ctx *ctx, MYSQL *conn, struct err *e)
{
	AUTO(buf_done) struct buf script = {};
	char *save = NULL;

	admin_add_statements(ctx, &script);
	for (char *sql = text_first_line(&script, &save); sql != NULL; sql = strtok_r(NULL, "\n", &save))
		TRY(my_run(conn, sql, CHANGE_MS, NULL, e));
	return ERR_OK;
}

/* An account that is in the server's memory but not in its tables can only be dropped. FLUSH PRIVILEGES is left to the
 * administrator: it would put half of a dump into effect. */
static int restore(struct driver_ctx *ctx, MYSQL *conn, const void *, struct err *e)
{
	char drop[128];
	int rc = run_statements(ctx, conn, e);

	if (rc == ERR_OK || mysql_errno(conn) == ER_LOCK_WAIT_TIMEOUT || (rc != ERR_SQL && rc != ERR_REFUSED))
		return rc;
	snprintf(drop, sizeof drop, "DROP USER IF EXISTS '%s'@'localhost'", my_of(ctx)->user);
	TRY(my_run(conn, drop, CHANGE_MS, NULL, e));
	return run_statements(ctx, conn, e);
}

int admin_restore(struct driver_ctx *ctx, struct err *e)
{
	int rc = admin_run_unlogged(ctx, restore, NULL, e);

	if (rc != ERR_OK) {
		err_wrap(e, "cannot restore the account '%s'@'localhost'", my_of(ctx)->user);
		return rc;
	}
	driver_note(ctx, ERR_REFUSED, "restored the account '%s'@'localhost', which mha-dbd needs", my_of(ctx)->user);
	return ERR_OK;
}

int admin_ensure(struct driver_ctx *ctx, struct err *e)
{
	return admin_check(ctx, MY_QUERY_MS, NULL) == ERR_REFUSED ? admin_restore(ctx, e) : ERR_OK;
}
