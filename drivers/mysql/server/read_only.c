/* The privilege is revoked only in the server's memory. The grant tables stay equal to the primary's, so backups and copies
 * have the right accounts, and FLUSH PRIVILEGES or a restart undoes everything, also under an earlier release. */
#include "drivers/mysql/server/read_only.h"

#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/mysql/server/admin.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/server.h"

#include <mysqld_error.h>
#include <stdio.h>
#include <unistd.h>

/* The bits are READ_ONLY ADMIN and SUPER, which implies it in a row that an old version wrote. */
#define MAY_WRITE "CAST(JSON_VALUE(priv, '$.access') AS UNSIGNED) & (1 << 33 | 1 << 15) <> 0"
#define IS_OURS   "CONCAT(user, '@', host) = CURRENT_USER()"
#define IS_ROLE   "JSON_VALUE(priv, '$.is_role') IN ('1', 'true')"
#define ACCOUNT   "IF(" IS_ROLE ", IF(user = 'PUBLIC', user, QUOTE(user)), CONCAT(QUOTE(user), '@', QUOTE(host)))"

/* REVOKE changes the account's row too. The row holds its own former text meanwhile, so that a crash loses nothing. */
#define SAVED "'$.mha_saved'"
#define SAVE_ROWS                                                                                                              \
	"UPDATE mysql.global_priv SET priv = JSON_SET(priv, " SAVED ", HEX(priv)) WHERE " MAY_WRITE " AND NOT " IS_OURS
#define RESTORE_ROWS "UPDATE mysql.global_priv SET priv = UNHEX(JSON_VALUE(priv, " SAVED ")) WHERE JSON_EXISTS(priv, " SAVED ")"

/* SHOW GRANTS reads the server's memory, which lacks the accounts of a dump that is still being loaded. */
static int has_privilege(MYSQL *conn, const char *account, bool *ret, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	*ret = false;
	buf_printf(&sql, "SHOW GRANTS FOR %s", account);
	int rc = my_run(conn, sql.data, MY_QUERY_MS, &r, e);
	if (rc == ERR_SQL && mysql_errno(conn) == ER_NONEXISTING_GRANT)
		return ERR_OK;
	TRY(rc);
	while ((row = mysql_fetch_row(r)) != NULL)
		if (strstr(row[0], "ALL PRIVILEGES ON *.* ") != NULL || strstr(row[0], " READ_ONLY ADMIN") != NULL)
			*ret = true;
	return ERR_OK;
}

/* Appends the accounts and roles that have the privilege now, comma separated. */
static int list_writers(MYSQL *conn, struct buf *out, struct err *e)
{
	static const char sql[] = "SET STATEMENT lock_wait_timeout=0 FOR SELECT " ACCOUNT
	                          " FROM mysql.global_priv WHERE " MAY_WRITE " AND NOT " IS_OURS;
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	TRY(my_run(conn, sql, MY_QUERY_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL) {
		bool can_write;

		TRY(has_privilege(conn, row[0], &can_write, e));
		if (can_write)
			buf_printf(out, "%s%s", out->len > 0 ? ", " : "", row[0]);
	}
	return ERR_OK;
}

/* One statement, which the server completes even if this process is killed. */
static int revoke_locked(MYSQL *conn, struct err *e)
{
	AUTO(buf_done) struct buf writers = {};
	AUTO(buf_done) struct buf sql = {};

	TRY(list_writers(conn, &writers, e));
	if (writers.len > 0) {
		buf_printf(&sql,
		           "BEGIN NOT ATOMIC DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN " RESTORE_ROWS
		           "; RESIGNAL; END; " SAVE_ROWS "; REVOKE READ_ONLY ADMIN ON *.* FROM %s; " RESTORE_ROWS "; END",
		           writers.data);
		TRY(my_run(conn, sql.data, MY_STATEMENT_MS, NULL, e));
	}
	return ERR_OK;
}

/* The lock keeps the applier, dumps and backups from seeing the changed rows. */
static int revoke_all(struct driver_ctx *, MYSQL *conn, const void *, struct err *e)
{
	TRY(my_run(conn, "LOCK TABLES mysql.global_priv WRITE, mysql.db WRITE WAIT 1", MY_STATEMENT_MS, NULL, e));
	int rc = revoke_locked(conn, e);
	if (rc == ERR_TIMEOUT || rc == ERR_UNREACHABLE)
		return rc; /* the connection will be closed */
	int unlocked = my_run(conn, "UNLOCK TABLES", MY_QUERY_MS, NULL, rc == ERR_OK ? e : NULL);
	return rc == ERR_OK ? unlocked : rc;
}

/* A session keeps the global privileges that it has logged in with. */
static int end_privileged_sessions(struct driver_ctx *ctx, struct err *e)
{
	char sql[1024];
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;
	MYSQL_ROW row;

	snprintf(sql, sizeof sql,
	         "SET STATEMENT lock_wait_timeout=1 FOR SELECT CONCAT('KILL ', id) FROM information_schema.processlist WHERE "
	         "id > %lld AND user <> '%s' AND CAST(user AS BINARY) IN (SELECT user FROM mysql.global_priv WHERE " MAY_WRITE
	         " OR JSON_VALUE(priv, '$.default_role') <> '')",
	         my_of(ctx)->last_read_only_session, my_of(ctx)->user);
	TRY(my_query(ctx, sql, MY_QUERY_MS, &r, e));
	while ((row = mysql_fetch_row(r)) != NULL)
		TRY(my_query_kill(ctx, row[0], MY_STATEMENT_MS, e));
	return ERR_OK;
}

static int enforce(struct driver_ctx *ctx, struct err *e)
{
	TRY(admin_run_unlogged(ctx, revoke_all, NULL, e));
	return end_privileged_sessions(ctx, e);
}

static int restore_rows(struct driver_ctx *, MYSQL *conn, const void *, struct err *e)
{
	return my_run(conn, RESTORE_ROWS, MY_STATEMENT_MS, NULL, e);
}

static int restore_and_enforce(struct driver_ctx *ctx, struct err *e)
{
	TRY(admin_run_unlogged(ctx, restore_rows, NULL, e));
	return enforce(ctx, e);
}

/* Grant tables that cannot be changed do not keep a server down. The maintenance worker tries again, and reports it. */
int read_only_start(struct driver_ctx *ctx, struct err *e)
{
	if (!my_of(ctx)->f->is_mariadb)
		return ERR_OK;
	int rc = restore_and_enforce(ctx, e);
	if (rc != ERR_SQL)
		return rc;
	log_warn(ctx->obj, "cannot revoke READ_ONLY ADMIN: %s", e->text);
	return ERR_OK;
}

/* While a dump replaces the grant tables, they are locked or missing. */
static bool is_table_busy(MYSQL *conn)
{
	return conn != NULL && (mysql_errno(conn) == ER_LOCK_WAIT_TIMEOUT || mysql_errno(conn) == ER_NO_SUCH_TABLE);
}

int read_only_keep(struct driver_ctx *ctx, struct err *e)
{
	static const char newest_sql[] = "SELECT MAX(id) FROM information_schema.processlist";
	struct my *my = my_of(ctx);
	AUTO(buf_done) struct buf writers = {};
	long long newest = 0;
	AUTO(close_local) int lock = -1;

	if (!my->f->is_mariadb)
		return ERR_OK;
	TRY(my_query_number(ctx, newest_sql, &newest, e));
	int rc = my_keep(ctx, list_writers(my->conn, &writers, e));
	if (rc == ERR_SQL && is_table_busy(my->conn))
		return ERR_OK;
	TRY(rc);
	if (writers.len == 0) {
		my->last_read_only_session = newest;
		return ERR_OK;
	}
	/* A promotion may be under way, so a finding counts only under the lock. */
	TRY(my_lock(ctx, &lock, e));
	if (driver_is_fenced(ctx->driver, ctx->inst))
		TRY(enforce(ctx, e));
	return ERR_OK;
}

int read_only_end(struct driver_ctx *ctx, struct err *e)
{
	if (!my_of(ctx)->f->is_mariadb)
		return ERR_OK;
	return my_query(ctx, "FLUSH LOCAL PRIVILEGES", MY_STATEMENT_MS, NULL, e);
}
