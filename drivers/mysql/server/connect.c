#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/common/auth.h"
#include "drivers/common/text.h"
#include "drivers/host/abandoned.h"
#include "drivers/mysql/server/connect.h"
#include "drivers/mysql/server/quiet.h"
#include "drivers/mysql/server/reserve.h"
#include "drivers/mysql/server/server.h"
#include "drivers/mysql/server/tls.h"

#include <errmsg.h>
#include <mysqld_error.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Whatever the server's defaults are. A session is idle between two orders for as long as it takes; a year is the maximum. */
#define SESSION                                                                                                                \
	"SET NAMES utf8mb4, SESSION autocommit=1, completion_type='NO_CHAIN', sql_mode='', lc_messages='en_US', "              \
	"time_zone='+00:00', sql_select_limit=18446744073709551615, sql_big_selects=1, sql_safe_updates=0, "                   \
	"group_concat_max_len=" MY_SESSION_MARK                                                                                \
	", wait_timeout=31536000, lock_wait_timeout=31536000, long_query_time=31536000, "

/* Each server's headers lack the other's code. */
#define ACCOUNT_LOCKED_MYSQL   3118
#define ACCOUNT_LOCKED_MARIADB 4151

#define ADMIN_PRIVILEGES                                                                                                       \
	"'SELECT','INSERT','UPDATE','DELETE','DROP','RELOAD','PROCESS','REFERENCES','SUPER','LOCK TABLES','CREATE USER',"      \
	"'EVENT','REPLICATION SLAVE',"

static int say_error(MYSQL *conn, struct err *e)
{
	switch (mysql_errno(conn)) {
	case ER_ACCESS_DENIED_ERROR:
	case ER_ACCESS_DENIED_NO_PASSWORD_ERROR:
	case ER_HOST_NOT_PRIVILEGED:
	case ER_MUST_CHANGE_PASSWORD:
	case ER_MUST_CHANGE_PASSWORD_LOGIN:
	case ER_USER_LIMIT_REACHED:
	case ER_PLUGIN_IS_NOT_LOADED:
	case CR_AUTH_PLUGIN_CANNOT_LOAD:
	case ACCOUNT_LOCKED_MYSQL:
	case ACCOUNT_LOCKED_MARIADB:
		return err_set(e, ERR_REFUSED, "%s", mysql_error(conn));
	case ER_CON_COUNT_ERROR:
	case ER_TOO_MANY_USER_CONNECTIONS:
		return err_set(e, ERR_NOMEM, "%s", mysql_error(conn));
	case CR_CONNECTION_ERROR:
	case CR_CONN_HOST_ERROR:
	case CR_SERVER_GONE_ERROR:
	case CR_SERVER_LOST:
	case CR_SERVER_LOST_EXTENDED:
		return err_set(e, ERR_UNREACHABLE, "%s", mysql_error(conn));
	default:
		return err_set(e, ERR_SQL, "%s", mysql_error(conn));
	}
}

static int log_in(MYSQL *conn, const struct call_address *to, int64_t until_ms)
{
	char sql[sizeof SESSION + 128];

	TRY(call_connect(conn, to, until_ms));
	if (to->is_plain)
		return ERR_OK;
	TRY(quiet_begin(conn, until_ms));
	const char *engine = strstr(mysql_get_server_info(conn), "MariaDB") != NULL ? "mariadb" : "mysql";
	snprintf(sql, sizeof sql, SESSION "%s", my_flavour_of(engine)->session);
	return call_query(conn, sql, until_ms);
}

int my_open(const struct call_address *to, int limit_ms, MYSQL **ret, struct err *e)
{
	int64_t until_ms = clock_now_ms() + limit_ms;
	const char *server = to->socket != NULL ? to->socket : to->host;

	TRY(abandoned_wait(server, limit_ms, e));
	MYSQL *conn = mysql_init(NULL);
	if (conn == NULL)
		return err_set(e, ERR_NOMEM, "out of memory for a connection");
	int rc = log_in(conn, to, until_ms);
	if (rc == ERR_OK) {
		*ret = conn;
		return ERR_OK;
	}
	if (rc == ERR_TIMEOUT) {
		abandoned_add(server, call_socket(conn));
		err_set(e, ERR_TIMEOUT, "the server did not accept a connection within %d ms", limit_ms);
	} else {
		rc = say_error(conn, e);
	}
	mysql_close(conn);
	return rc;
}

/* While the group changes its replication_auth, a server that does not know the cluster's CA yet rejects the certificate. */
int my_open_peer(struct driver_ctx *ctx, const struct call_address *to, int limit_ms, MYSQL **ret, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct call_address peer = *to;
	struct auth_upstream upstream;

	auth_find_upstream(ctx, to->host, TLS_PEER, &upstream);
	peer.ca = upstream.ca[0] != '\0' ? upstream.ca : NULL;
	peer.names_host = upstream.names_address;
	peer.certificate = tls_certificate(ctx, path);
	peer.is_encrypted = peer.certificate != NULL || my_is_encrypted(ctx);
	int rc = my_open(&peer, limit_ms, ret, e);
	if (rc != ERR_OK && rc != ERR_TIMEOUT && peer.certificate != NULL && auth_mode(ctx) == AUTH_PREFERRED) {
		peer.certificate = NULL;
		peer.is_encrypted = my_is_encrypted(ctx);
		rc = my_open(&peer, limit_ms, ret, e);
	}
	TRY(rc);
	if (peer.ca != NULL && mysql_get_ssl_cipher(*ret) == NULL) {
		mysql_close(*ret);
		*ret = NULL;
		return err_set(e, ERR_REFUSED, "the server does not offer TLS, so it cannot be verified");
	}
	my_of(ctx)->has_certificate = peer.certificate != NULL && mysql_get_ssl_cipher(*ret) != NULL;
	return ERR_OK;
}

int my_open_own(struct driver_ctx *ctx, int limit_ms, MYSQL **ret, struct err *e)
{
	char path[108];
	struct call_address own = {.socket = my_socket_path(ctx, path), .user = my_of(ctx)->user};

	return my_open(&own, limit_ms, ret, e);
}

/* A session keeps the global privileges that it has logged in with, so one that lacks some must not be kept. */
int my_open_admin(struct driver_ctx *ctx, int limit_ms, MYSQL **ret, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	AUTO(buf_done) struct buf found = {};
	long needed = 1;
	AUTO(mysql_close_local) MYSQL *conn = NULL;

	TRY(my_open_own(ctx, limit_ms, &conn, e));
	buf_printf(&sql,
	           "SELECT COUNT(*) FROM information_schema.user_privileges WHERE grantee = \"'%s'@'localhost'\" AND "
	           "is_grantable = 'YES' AND privilege_type IN (" ADMIN_PRIVILEGES "%s)",
	           my_of(ctx)->user, my_of(ctx)->f->admin_privileges);
	for (const char *at = sql.data; (at = strchr(at, ',')) != NULL; at++)
		needed++;
	TRY(my_text(conn, sql.data, limit_ms, &found, e));
	if (found.len > 0 && strtol(found.data, NULL, 10) < needed)
		return err_set(e, ERR_REFUSED, "the account '%s'@'localhost' has lost privileges", my_of(ctx)->user);
	*ret = conn;
	conn = NULL;
	return ERR_OK;
}

static int exchange(MYSQL *conn, const char *sql, int64_t until_ms, MYSQL_RES **ret)
{
	TRY(quiet_announce(conn, sql, until_ms));
	TRY(call_query(conn, sql, until_ms));
	return call_result(conn, ret, until_ms);
}

int my_run(MYSQL *conn, const char *sql, int limit_ms, MYSQL_RES **ret, struct err *e)
{
	MYSQL_RES *r = NULL;
	int rc = exchange(conn, sql, clock_now_ms() + limit_ms, &r);

	if (rc == ERR_TIMEOUT) {
		abandoned_add(conn->unix_socket != NULL ? conn->unix_socket : conn->host, call_socket(conn));
		return err_set(e, ERR_TIMEOUT, "the server did not answer \"%.60s\" within %d ms", sql, limit_ms);
	}
	if (rc != ERR_OK)
		return say_error(conn, e);
	if (ret != NULL)
		*ret = r;
	else
		mysql_free_result(r);
	return ERR_OK;
}

char *my_socket_path(const struct driver_ctx *ctx, char buf[108])
{
	snprintf(buf, 108, "%.90s/mysql.sock", ctx->socket_dir);
	return buf;
}

void my_disconnect(struct my *my)
{
	if (my->conn != NULL)
		mysql_close(my->conn);
	my->conn = NULL;
	buf_done(&my->aim);
}

/* The server sends nothing on an idle connection unless it closes it. */
bool my_is_closed(MYSQL *conn)
{
	struct pollfd p = {call_socket(conn), POLLIN, 0};

	return p.fd < 0 || poll(&p, 1, 0) > 0;
}

int my_connect(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	struct my *my = my_of(ctx);
	struct err why = ERR_INIT;

	if (my->conn != NULL && my->conn_pid == ctx->server_pid && !my_is_closed(my->conn))
		return ERR_OK;
	my_disconnect(my);
	TRY(my_open_admin(ctx, limit_ms, &my->conn, e));
	my->conn_pid = ctx->server_pid;
	if (!my_has_started(ctx))
		return ERR_OK;
	/* This may have been the administrator's one connection, and the other workers need theirs. */
	if (reserve_keep(ctx, limit_ms, &why) != ERR_OK && my->conn == NULL)
		return err_set(e, why.code, "%s", why.text);
	return ERR_OK;
}

int my_keep(struct driver_ctx *ctx, int rc)
{
	if (rc == ERR_TIMEOUT || rc == ERR_UNREACHABLE)
		my_disconnect(my_of(ctx));
	return rc;
}

int my_query(struct driver_ctx *ctx, const char *sql, int limit_ms, MYSQL_RES **ret, struct err *e)
{
	struct my *my = my_of(ctx);

	TRY(my_connect(ctx, limit_ms, e));
	return my_keep(ctx, my_run(my->conn, sql, limit_ms, ret, e));
}

int my_text(MYSQL *conn, const char *sql, int limit_ms, struct buf *out, struct err *e)
{
	AUTO(mysql_free_result_local) MYSQL_RES *r = NULL;

	TRY(my_run(conn, sql, limit_ms, &r, e));
	MYSQL_ROW row = my_next_row(r);
	if (row != NULL && row[0] != NULL)
		buf_puts(out, row[0]);
	return ERR_OK;
}

int my_query_text(struct driver_ctx *ctx, const char *sql, int limit_ms, struct buf *out, struct err *e)
{
	buf_puts(out, "");
	TRY(my_connect(ctx, limit_ms, e));
	return my_keep(ctx, my_text(my_of(ctx)->conn, sql, limit_ms, out, e));
}

int my_query_number(struct driver_ctx *ctx, const char *sql, long long *ret, struct err *e)
{
	AUTO(buf_done) struct buf text = {};

	TRY(my_query_text(ctx, sql, MY_QUERY_MS, &text, e));
	*ret = text.data != NULL ? strtoll(text.data, NULL, 10) : 0;
	return ERR_OK;
}

int my_query_kill(struct driver_ctx *ctx, const char *sql, int limit_ms, struct err *e)
{
	int rc = my_query(ctx, sql, limit_ms, NULL, e);

	return rc == ERR_SQL ? ERR_OK : rc;
}

int my_connect_peer(struct driver_ctx *ctx, const char *node, const char *host, unsigned port, MYSQL **ret, struct err *e)
{
	struct call_address peer = {.host = host, .port = port, .user = ctx->inst->replication_user};
	int rc = my_open_peer(ctx, &peer, MY_PEER_LIMIT_MS, ret, e);

	if (rc != ERR_OK)
		err_wrap(e, "node \"%s\" at %s:%u", node, host, port);
	return rc; /* callers without e look at the code */
}

MYSQL_ROW my_next_row(MYSQL_RES *r)
{
	return r != NULL ? mysql_fetch_row(r) : NULL;
}

const char *my_field(MYSQL_RES *r, MYSQL_ROW row, const char *name)
{
	unsigned i;

	for (i = 0; i < mysql_num_fields(r); i++)
		if (strcmp(mysql_fetch_field_direct(r, i)->name, name) == 0)
			return row[i] != NULL ? row[i] : "";
	return "";
}

void my_add_literal(struct buf *sql, const char *text)
{
	text_add_quoted(sql, '\'', '\\', text);
}
