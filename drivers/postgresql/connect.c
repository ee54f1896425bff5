#include "core/base/clock.h"
#include "drivers/postgresql/pg.h"

#include <poll.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define QUERY_LIMIT_MS 2000
#define LOGIN_LIMIT_MS 1000

void pg_disconnect(struct pg *pg)
{
	PQfinish(pg->conn);
	pg->conn = NULL;
	pg->is_prepared = false;
}

int pg_open_session(struct driver_ctx *ctx, struct err *e)
{
	struct passwd *pw = getpwuid(geteuid());
	struct pg *pg;

	if (pw == NULL)
		return err_set(e, ERR_NOTFOUND, "uid %d has no user name: create the OS user", (int)geteuid());
	pg = mem_alloc(sizeof *pg);
	str_copy(pg->user, sizeof pg->user, pw->pw_name);
	ctx->own = pg;
	return ERR_OK;
}

void pg_close_session(struct driver_ctx *ctx)
{
	struct pg *pg = pg_of(ctx);

	if (pg != NULL)
		pg_disconnect(pg);
	free(pg);
	ctx->own = NULL;
}

/* libpq ends its messages with a newline and may use several lines. */
static void copy_message(char *buf, size_t cap, const char *message)
{
	char *location;
	size_t i;

	str_copy(buf, cap, message);
	if ((location = strstr(buf, "\nLOCATION:")) != NULL)
		*location = '\0';
	for (i = strlen(buf); i > 0 && (buf[i - 1] == '\n' || buf[i - 1] == ' '); i--)
		buf[i - 1] = '\0';
	for (i = 0; buf[i] != '\0'; i++)
		if (buf[i] == '\n')
			buf[i] = ' ';
}

/* Returns false when until_ms has passed. */
static bool wait_socket(PGconn *conn, short events, int64_t until_ms)
{
	struct pollfd p = {PQsocket(conn), events, 0};
	int64_t left = until_ms - clock_now_ms();

	return left > 0 && poll(&p, 1, (int)left) > 0;
}

/* connect_timeout of libpq is 2 s at least, so the handshake is driven here. */
static int drive_connect(PGconn *conn, int limit_ms, struct err *e)
{
	int64_t until_ms = clock_now_ms() + limit_ms;
	PostgresPollingStatusType st = PGRES_POLLING_WRITING;
	char text[256];

	while (conn != NULL && PQstatus(conn) != CONNECTION_BAD && st != PGRES_POLLING_OK && st != PGRES_POLLING_FAILED) {
		if (!wait_socket(conn, st == PGRES_POLLING_READING ? POLLIN : POLLOUT, until_ms))
			return err_set(e, ERR_TIMEOUT, "the server did not accept a session within %d ms", limit_ms);
		st = PQconnectPoll(conn);
	}
	if (conn != NULL && PQstatus(conn) == CONNECTION_OK)
		return ERR_OK;
	copy_message(text, sizeof text, conn != NULL ? PQerrorMessage(conn) : "out of memory");
	return err_set(e, ERR_UNREACHABLE, "%s", text);
}

/* conn is taken. */
static int finish_open(PGconn *conn, int limit_ms, PGconn **ret, struct err *e)
{
	int rc = drive_connect(conn, limit_ms, e);

	if (rc == ERR_OK)
		*ret = conn;
	else
		PQfinish(conn);
	return rc;
}

/* Nothing of ours may ever wait for a standby or for a lock held by a user's session. */
static PGconn *begin_session(struct driver_ctx *ctx, const char *database, const char *replication)
{
	static const char options[] = "-c lock_timeout=2000";
	char port[8];
	const char *const keys[] = {"host",    "port",    "user",       "dbname",      "application_name",
	                            "options", "sslmode", "gssencmode", "replication", NULL};
	const char *const values[] = {ctx->socket_dir, port,      pg_of(ctx)->user, database,    "mha-dbd",
	                              options,         "disable", "disable",        replication, NULL};

	snprintf(port, sizeof port, "%u", ctx->inst->port);
	return PQconnectStartParams(keys, values, 0);
}

/* Superusers can take even the reserved connections. Those for replication are counted separately, and run the same statements.
 * libpq gives the SQLSTATE of a refused connection (53300: too_many_connections) only as a part of a verbose message. */
int pg_connect_database(struct driver_ctx *ctx, const char *database, int limit_ms, PGconn **ret, struct err *e)
{
	PGconn *conn = begin_session(ctx, database, "false");
	int rc;

	PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
	rc = drive_connect(conn, limit_ms, e);
	if (rc == ERR_UNREACHABLE && strstr(PQerrorMessage(conn), " 53300: ") != NULL) {
		PQfinish(conn);
		conn = begin_session(ctx, database, "database");
		rc = drive_connect(conn, limit_ms, e);
	}
	PQsetErrorVerbosity(conn, PQERRORS_DEFAULT);
	/* With SET, so that the probe can still read the server's own values. */
	if (rc == ERR_OK)
		rc = pg_run(conn, "SET synchronous_commit = local; SET default_transaction_read_only = off", limit_ms, NULL, e);
	if (rc == ERR_OK)
		*ret = conn;
	else
		PQfinish(conn);
	return rc;
}

int pg_connect(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	struct pg *pg = pg_of(ctx);
	int rc;

	if (pg->conn != NULL && pg->conn_pid == ctx->server_pid && PQstatus(pg->conn) == CONNECTION_OK)
		return ERR_OK;
	pg_disconnect(pg);
	rc = pg_connect_database(ctx, "postgres", limit_ms, &pg->conn, e);
	if (rc == ERR_OK)
		pg->conn_pid = ctx->server_pid;
	return rc;
}

static int take_result(PGconn *conn, int64_t until_ms, PGresult **ret, struct err *e)
{
	PGresult *last = NULL, *r;

	for (;;) {
		while (PQisBusy(conn)) {
			if (!wait_socket(conn, POLLIN, until_ms)) {
				PQclear(last);
				return err_set(e, ERR_TIMEOUT, "a statement timed out");
			}
			if (PQconsumeInput(conn) == 0)
				break;
		}
		r = PQgetResult(conn);
		if (r == NULL)
			break;
		PQclear(last);
		last = r;
	}
	*ret = last;
	return ERR_OK;
}

int pg_run(PGconn *conn, const char *sql, int limit_ms, PGresult **ret, struct err *e)
{
	int64_t until_ms = clock_now_ms() + limit_ms;
	PGresult *r = NULL;
	char text[256];
	int rc;

	if (PQsendQuery(conn, sql) == 0) {
		copy_message(text, sizeof text, PQerrorMessage(conn));
		return err_set(e, ERR_UNREACHABLE, "%s", text);
	}
	rc = take_result(conn, until_ms, &r, e);
	if (rc != ERR_OK)
		return rc;
	if (r == NULL || (PQresultStatus(r) != PGRES_TUPLES_OK && PQresultStatus(r) != PGRES_COMMAND_OK)) {
		copy_message(text, sizeof text, r != NULL ? PQresultErrorMessage(r) : PQerrorMessage(conn));
		PQclear(r);
		return err_set(e, PQstatus(conn) == CONNECTION_OK ? ERR_SQL : ERR_UNREACHABLE, "%s", text);
	}
	if (ret != NULL)
		*ret = r;
	else
		PQclear(r);
	return ERR_OK;
}

int pg_query(struct driver_ctx *ctx, const char *sql, int limit_ms, PGresult **ret, struct err *e)
{
	struct pg *pg = pg_of(ctx);
	int rc = pg_connect(ctx, limit_ms, e);

	if (rc != ERR_OK)
		return rc;
	rc = pg_run(pg->conn, sql, limit_ms, ret, e);
	if (rc == ERR_TIMEOUT || rc == ERR_UNREACHABLE)
		pg_disconnect(pg);
	return rc;
}

int pg_query_text(struct driver_ctx *ctx, const char *sql, char *buf, size_t cap, struct err *e)
{
	PGresult *r;
	int rc = pg_query(ctx, sql, QUERY_LIMIT_MS, &r, e);

	if (rc != ERR_OK)
		return rc;
	str_copy(buf, cap, PQntuples(r) > 0 && PQnfields(r) > 0 ? PQgetvalue(r, 0, 0) : "");
	PQclear(r);
	return ERR_OK;
}

int pg_query_true(struct driver_ctx *ctx, const char *sql, bool *ret, struct err *e)
{
	char value[8];
	int rc = pg_query_text(ctx, sql, value, sizeof value, e);

	if (rc == ERR_OK)
		*ret = value[0] == 't';
	return rc;
}

int pg_is_standby(struct driver_ctx *ctx, bool *ret, struct err *e)
{
	return pg_query_true(ctx, "SELECT pg_is_in_recovery()", ret, e);
}

/* Clients may hold every connection that an ordinary user can have. Those for replication are counted apart, and take the same
 * plain statements. */
int pg_connect_peer(struct driver_ctx *ctx, const struct dbd_msg *order, int limit_ms, PGconn **ret, struct err *e)
{
	static const char options[] = "dbname=postgres application_name=mha-dbd tcp_user_timeout=5000 keepalives_idle=5 "
	                              "keepalives_interval=2";
	struct err why = ERR_INIT;
	struct buf source = {0};
	int rc = pg_certificate_take(ctx, e);

	if (rc != ERR_OK)
		return rc;
	pg_peer_conninfo(ctx, order->peer_host, order->peer_port, options, &source);
	rc = finish_open(PQconnectStart(source.data), limit_ms, ret, &why);
	buf_puts(&source, " replication=database");
	if (rc == ERR_UNREACHABLE && finish_open(PQconnectStart(source.data), limit_ms, ret, NULL) == ERR_OK)
		rc = ERR_OK;
	buf_done(&source);
	if (rc == ERR_OK)
		return rc;
	/* A timeout too: who gets ERR_TIMEOUT may take the work itself for hopeless. */
	return err_set(e, ERR_UNREACHABLE, "node \"%s\" at %s:%u: %s", order->peer_node, order->peer_host, order->peer_port,
	               why.text);
}

/* SQLSTATEs: invalid authorization, invalid password, insufficient privilege. */
bool pg_is_login_refused(const struct driver_ctx *ctx, const struct pg_role *role, char *reason, size_t size)
{
	static const char *const states[] = {" 28000: ", " 28P01: ", " 42501: "};
	struct buf source = {0};
	const char *found = NULL;
	PGconn *conn;

	pg_peer_conninfo(ctx, role->host, role->port, "replication=true application_name=mha-dbd", &source);
	conn = PQconnectStart(source.data);
	buf_done(&source);
	PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
	if (drive_connect(conn, LOGIN_LIMIT_MS, NULL) == ERR_UNREACHABLE) {
		for (size_t i = 0; found == NULL && i < sizeof states / sizeof states[0]; i++)
			if ((found = strstr(PQerrorMessage(conn), states[i])) != NULL)
				found += strlen(states[i]);
		if (found == NULL && PQconnectionNeedsPassword(conn))
			found = "it asks for a password";
	}
	if (found != NULL)
		copy_message(reason, size, found);
	PQfinish(conn);
	return found != NULL;
}

int pg_open(const char *const *keys, const char *const *values, int limit_ms, PGconn **ret, struct err *e)
{
	return finish_open(PQconnectStartParams(keys, values, 0), limit_ms, ret, e);
}
