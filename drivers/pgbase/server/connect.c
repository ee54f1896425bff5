#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/common/text.h"
#include "drivers/host/abandoned.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/database.h"
#include "drivers/pgbase/server/quiet.h"

#include <fnmatch.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define QUERY_LIMIT_MS 2000
#define LOGIN_LIMIT_MS 1000
#define STARTING_MS    5000
#define PID_FILE_BYTES 4096
#define VISIT_MS       1000 /* of a session that must not last */

/* What our statements rely on, whatever the defaults of the server, the database and the role are. */
#define SESSION_OPTIONS                                                                                                        \
	"-c statement_timeout=0 -c idle_in_transaction_session_timeout=0 -c default_transaction_isolation=read\\ committed "   \
	"-c search_path=pg_catalog -c standard_conforming_strings=on -c client_min_messages=error -c exit_on_error=off " \
	"-c jit=off" /* compiling pg_rewind's list of files would take longer than running it */

void pg_disconnect(struct pg *pg)
{
	PQfinish(pg->conn);
	pg->conn = NULL;
	pg_repeated_done(&pg->repeated);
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

	if (pg == NULL)
		return;
	pg_disconnect(pg);
	PQfinish(pg->upstream);
	free(pg);
	ctx->own = NULL;
}

/* libpq ends its messages with a newline and may use several lines. */
static void copy_message(char *buf, size_t cap, const char *message)
{
	char *location;
	size_t i;

	snprintf(buf, cap, "%.*s", error_text_length(message), message);
	if ((location = strstr(buf, "\nLOCATION:")) != NULL)
		*location = '\0';
	for (i = strlen(buf); i > 0 && (buf[i - 1] == '\n' || buf[i - 1] == ' '); i--)
		buf[i - 1] = '\0';
	for (i = 0; buf[i] != '\0'; i++)
		if (buf[i] == '\n')
			buf[i] = ' ';
}

/* Returns false when until_ms has passed, and the session is abandoned. */
static bool wait_socket(PGconn *conn, short events, int64_t until_ms)
{
	struct pollfd p = {PQsocket(conn), events, 0};
	int64_t left = until_ms - clock_now_ms();

	if (left > 0 && poll(&p, 1, (int)left) > 0)
		return true;
	abandoned_add(PQhost(conn), p.fd);
	return false;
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

/* started is taken. */
static int finish_open(PGconn *started, int limit_ms, PGconn **ret, struct err *e)
{
	AUTO(PQfinish_local) PGconn *conn = started;

	TRY(drive_connect(conn, limit_ms, e));
	return pg_hand_over(&conn, ret);
}

bool pg_has_login_triggers(const struct driver_ctx *ctx)
{
	return bin_dir_data_major(ctx->inst->data_dir) >= 17;
}

/* Nothing of ours may ever wait for a standby or for a lock held by a user's session, or fire a user's trigger. */
static PGconn *begin_session(struct driver_ctx *ctx, const char *database, const char *replication)
{
	static const char options[] =
	        SESSION_OPTIONS " -c lock_timeout=2000 -c lc_messages=C -c datestyle=ISO "
	                        "-c session_replication_role=replica " PG_QUIET_OPTIONS;
	char port[8], all[sizeof options + 32];
	const char *const keys[] = {"host",    "port",    "user",       "dbname",      "application_name",
	                            "options", "sslmode", "gssencmode", "replication", NULL};
	const char *const values[] = {ctx->socket_dir, port,      pg_of(ctx)->user, database,    "mha-dbd",
	                              all,             "disable", "disable",        replication, NULL};

	snprintf(all, sizeof all, "%s%s", options, pg_has_login_triggers(ctx) ? " " PG_NO_TRIGGERS_OPTION : "");
	snprintf(port, sizeof port, "%u", ctx->inst->port);
	return PQconnectStartParams(keys, values, 0);
}

/* libpq gives the SQLSTATE of a refused connection only as a part of a verbose message. */
static bool has_state(const PGconn *conn, const char *state)
{
	char mark[16];

	snprintf(mark, sizeof mark, " %s: ", state);
	return strstr(PQerrorMessage(conn), mark) != NULL;
}

/* invalid_catalog_name, object_not_in_prerequisite_state */
static bool is_database_unusable(const PGconn *conn)
{
	return has_state(conn, "3D000") || has_state(conn, "55000");
}

/* With SET: so that the probe can still read the server's own values, and because older servers reject unknown options.
 * The bootstrap superuser cannot be dropped, so a session in its role outlives the loss of the OS user's (login.c). */
static int set_up_session(PGconn *conn, int limit_ms, struct err *e)
{
	char sql[384];

	snprintf(sql, sizeof sql,
	         "%s%sSET ROLE NONE; SET synchronous_commit = local; SET default_transaction_read_only = off; "
	         "SELECT set_config('role', rolname, false) FROM pg_authid WHERE oid = 10 AND rolsuper AND rolname <> user",
	         PQserverVersion(conn) >= 170000 ? "SET transaction_timeout = 0; " : "",
	         PQserverVersion(conn) >= 140000 ? "SET idle_session_timeout = 0; " : "");
	return pg_run(conn, sql, limit_ms, NULL, e);
}

/* Superusers can take even the reserved connections (53300). Those for replication are counted separately, and run the same
 * statements. ERR_NOTFOUND: another database may work. */
static int open_local(struct driver_ctx *ctx, const char *database, int limit_ms, PGconn **ret, struct err *e)
{
	TRY(abandoned_wait(ctx->socket_dir, limit_ms, e));
	AUTO(PQfinish_local) PGconn *conn = begin_session(ctx, database, "false");
	PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
	int rc = drive_connect(conn, limit_ms, e);
	if (rc == ERR_UNREACHABLE && has_state(conn, "53300")) {
		PQfinish(conn);
		conn = begin_session(ctx, database, "database");
		PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
		rc = drive_connect(conn, limit_ms, e);
	}
	if (rc == ERR_UNREACHABLE && is_database_unusable(conn))
		return ERR_NOTFOUND;
	TRY(rc);
	PQsetErrorVerbosity(conn, PQERRORS_DEFAULT);
	TRY(set_up_session(conn, limit_ms, e));
	return pg_hand_over(&conn, ret);
}

int pg_connect_database(struct driver_ctx *ctx, const char *database, int limit_ms, PGconn **ret, struct err *e)
{
	int rc = open_local(ctx, database, limit_ms, ret, e);

	return rc == ERR_NOTFOUND ? ERR_UNREACHABLE : rc;
}

/* A server that closes an idle session sends the reason first. */
bool pg_is_connected(struct driver_ctx *ctx)
{
	struct pg *pg = pg_of(ctx);
	struct pollfd p = {PQsocket(pg->conn), POLLIN, 0};

	if (pg->conn == NULL || pg->conn_pid != ctx->server_pid || PQstatus(pg->conn) != CONNECTION_OK)
		return false;
	return poll(&p, 1, 0) == 0 && (pg->conn_until_ms == 0 || clock_now_ms() < pg->conn_until_ms);
}

/* line: with the newlines around it. */
static bool has_status(const struct driver_ctx *ctx, const char *line)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};

	snprintf(path, sizeof path, "%s/postmaster.pid", ctx->inst->data_dir);
	return file_read_tail(path, PID_FILE_BYTES, &text, NULL) == ERR_OK && text.len > 0 &&
	       strtol(text.data, NULL, 10) == ctx->server_pid && strstr(text.data, line) != NULL;
}

bool pg_is_stopping(const struct driver_ctx *ctx)
{
	return has_status(ctx, "\nstopping\n");
}

/* The server logs each session that it refuses. It ignores a failure to update its file, so one is still tried now and then. */
static bool is_starting(struct driver_ctx *ctx)
{
	struct pg *pg = pg_of(ctx);
	bool says_so = has_status(ctx, "\nstarting\n");

	if (pg->starting_until_ms == 0)
		pg->starting_until_ms = clock_now_ms() + STARTING_MS;
	if (says_so && clock_now_ms() < pg->starting_until_ms)
		return true;
	pg->starting_until_ms = 0;
	return false;
}

int pg_connect(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	char database[PG_DATABASE_SIZE] = "";
	struct pg *pg = pg_of(ctx);
	int rc = ERR_NOTFOUND;

	if (pg->connect != NULL)
		return pg->connect(ctx, limit_ms, e);
	if (pg_is_connected(ctx))
		return ERR_OK;
	pg_disconnect(pg);
	if (is_starting(ctx))
		return err_set(e, ERR_UNREACHABLE, "the database system is starting up");
	for (unsigned i = 0; rc == ERR_NOTFOUND && pg_database_candidate(ctx, i, database); i++)
		rc = open_local(ctx, database, limit_ms, &pg->conn, e);
	if (rc == ERR_NOTFOUND)
		return ERR_UNREACHABLE;
	TRY(rc);
	pg->conn_pid = ctx->server_pid;
	pg->conn_until_ms = pg_database_is_lasting(database) ? 0 : clock_now_ms() + VISIT_MS;
	return ERR_OK;
}

int pg_send(PGconn *conn, const char *sql, struct err *e)
{
	char text[256];

	if (PQsendQuery(conn, sql) != 0)
		return ERR_OK;
	copy_message(text, sizeof text, PQerrorMessage(conn));
	return err_set(e, ERR_UNREACHABLE, "%s", text);
}

int pg_await(PGconn *conn, int limit_ms, PGresult **ret, struct err *e)
{
	int64_t until_ms = clock_now_ms() + limit_ms;
	AUTO(PQclear_local) PGresult *last = nullptr;

	for (;;) {
		while (PQisBusy(conn)) {
			if (!wait_socket(conn, POLLIN, until_ms))
				return err_set(e, ERR_TIMEOUT, "a statement timed out");
			if (PQconsumeInput(conn) == 0)
				break;
		}
		PGresult *next = PQgetResult(conn);
		if (next == NULL)
			break;
		PQclear(last);
		last = next;
	}
	if (last == NULL || (PQresultStatus(last) != PGRES_TUPLES_OK && PQresultStatus(last) != PGRES_COMMAND_OK)) {
		char text[256];

		copy_message(text, sizeof text, last != NULL ? PQresultErrorMessage(last) : PQerrorMessage(conn));
		return err_set(e, PQstatus(conn) == CONNECTION_OK ? ERR_SQL : ERR_UNREACHABLE, "%s", text);
	}
	if (ret != NULL) {
		*ret = last;
		last = nullptr;
	}
	return ERR_OK;
}

static int exchange(PGconn *conn, const char *sql, int limit_ms, PGresult **ret, struct err *e)
{
	TRY(pg_send(conn, sql, e));
	return pg_await(conn, limit_ms, ret, e);
}

static bool is_unlogged_change(PGconn *conn, const char *sql)
{
	return PQtransactionStatus(conn) == PQTRANS_IDLE && strstr(PQoptions(conn), PG_QUIET_OPTIONS) != NULL &&
	       fnmatch(PG_CHANGES, sql, FNM_EXTMATCH) == 0;
}

/* A session that has lost its privileges cannot change how it is logged, and must still be able to restore them. */
static int set_logging(PGconn *conn, const char *sql, int limit_ms, struct err *e)
{
	struct err why = ERR_INIT;
	int rc = exchange(conn, sql, limit_ms, NULL, &why);

	return rc == ERR_OK || rc == ERR_SQL ? ERR_OK : err_set(e, rc, "%s", why.text);
}

int pg_run(PGconn *conn, const char *sql, int limit_ms, PGresult **ret, struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (!is_unlogged_change(conn, sql))
		return exchange(conn, sql, limit_ms, ret, e);
	TRY(set_logging(conn, PG_LOG_CHANGE_SQL, limit_ms, e));
	int rc = exchange(conn, sql, limit_ms, &r, e);
	if (rc == ERR_OK || rc == ERR_SQL)
		TRY(set_logging(conn, PG_QUIET_AGAIN_SQL, limit_ms, e));
	if (ret != NULL && rc == ERR_OK) {
		*ret = r;
		r = nullptr;
	}
	return rc;
}

/* In SQL, because a replication session has no extended query protocol. */
static int run_repeated(struct pg *pg, const char *sql, int limit_ms, PGresult **ret, struct err *e)
{
	int number = pg_repeated_find(&pg->repeated, sql);
	AUTO(buf_done) struct buf prepare = {}, execute = {};

	if (number < 0) {
		if (!pg_repeated_note(&pg->repeated, sql))
			return pg_run(pg->conn, sql, limit_ms, ret, e);
		number = (int)pg->repeated.count;
		buf_printf(&prepare, "PREPARE mha_%d AS %s", number, sql);
		TRY(pg_run(pg->conn, prepare.data, limit_ms, NULL, e));
		pg_repeated_add(&pg->repeated, sql);
	}
	/* The comment is for pg_stat_activity and the server's log. */
	buf_printf(&execute, "EXECUTE mha_%d -- %.*s", number, (int)strcspn(sql, "\r\n"), sql);
	return pg_run(pg->conn, execute.data, limit_ms, ret, e);
}

int pg_query(struct driver_ctx *ctx, const char *sql, int limit_ms, PGresult **ret, struct err *e)
{
	struct pg *pg = pg_of(ctx);
	int rc;

	TRY(pg_connect(ctx, limit_ms, e));
	if (pg->connect == NULL)
		rc = run_repeated(pg, sql, limit_ms, ret, e);
	else
		rc = pg_run(pg->conn, sql, limit_ms, ret, e);
	if (rc == ERR_TIMEOUT || rc == ERR_UNREACHABLE)
		pg_disconnect(pg);
	return rc;
}

int pg_query_text(struct driver_ctx *ctx, const char *sql, char *buf, size_t cap, struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_query(ctx, sql, QUERY_LIMIT_MS, &r, e));
	str_copy(buf, cap, PQntuples(r) > 0 && PQnfields(r) > 0 ? PQgetvalue(r, 0, 0) : "");
	return ERR_OK;
}

bool pg_is_true(const char *field)
{
	return field[0] == 't' || field[0] == '1';
}

int pg_query_true(struct driver_ctx *ctx, const char *sql, bool *ret, struct err *e)
{
	char value[8];

	TRY(pg_query_text(ctx, sql, value, sizeof value, e));
	*ret = pg_is_true(value);
	return ERR_OK;
}

int pg_wait_true(struct driver_ctx *ctx, const char *sql, int limit_ms, int every_ms, const char *failure, struct err *e)
{
	int64_t until_ms = clock_now_ms() + limit_ms;
	bool is_true;

	for (;;) {
		TRY(pg_query_true(ctx, sql, &is_true, e));
		if (is_true)
			return ERR_OK;
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT, "%s", failure);
		usleep(every_ms * 1000);
	}
}

int pg_is_standby(struct driver_ctx *ctx, bool *ret, struct err *e)
{
	return pg_query_true(ctx, "SELECT pg_is_in_recovery()", ret, e);
}

void pg_conninfo_add(struct buf *b, const char *key, const char *value)
{
	buf_printf(b, " %s=", key);
	text_add_quoted(b, '\'', '\\', value);
}

void pg_peer_conninfo(const struct driver_ctx *ctx, const char *host, uint16_t port, const char *options, struct buf *out)
{
	buf_printf(out, "host=%s port=%u user=%s %s gssencmode=disable", host, port, ctx->inst->replication_user, options);
	pg_tls_add_conninfo(ctx, host, out);
}

/* The guard ends a copy that makes no progress, and keepalives end the server's side when the client is gone. */
void pg_session_conninfo(const struct driver_ctx *ctx, const struct dbd_msg *peer, const char *options, struct buf *out)
{
	const struct pg *pg = ctx->own;
	AUTO(buf_done) struct buf settings = {};

	buf_puts(&settings, SESSION_OPTIONS " -c lock_timeout=0 -c default_transaction_read_only=off -c wal_sender_timeout=0 "
	                                    "-c tcp_user_timeout=0 -c tcp_keepalives_idle=10 -c tcp_keepalives_interval=5 "
	                                    "-c tcp_keepalives_count=6");
	if (pg != NULL && pg->major >= 14)
		buf_puts(&settings, " -c idle_session_timeout=0");
	if (pg != NULL && pg->major >= 17)
		buf_puts(&settings, " -c transaction_timeout=0");
	pg_peer_conninfo(ctx, peer->peer_host, peer->peer_port, options, out);
	pg_conninfo_add(out, "dbname", pg_database_of_peers(ctx, false));
	pg_conninfo_add(out, "options", settings.data);
}

/* Clients may hold every connection that an ordinary user can have. Those for replication are counted separately, and take the
 * same plain statements. The second attempt also shows whether the database is the obstacle. */
static int open_peer_again(struct driver_ctx *ctx, const struct buf *source, int limit_ms, PGconn **ret)
{
	AUTO(buf_done) struct buf other = {};

	buf_printf(&other, "%s replication=database", source->data);
	AUTO(PQfinish_local) PGconn *conn = PQconnectStart(other.data);
	PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
	int rc = drive_connect(conn, limit_ms, NULL);
	if (rc == ERR_UNREACHABLE && (is_database_unusable(conn) || has_state(conn, "42501"))) {
		PQfinish(conn);
		buf_clear(&other);
		buf_printf(&other, "%s dbname=%s", source->data, pg_database_of_peers(ctx, true));
		conn = PQconnectStart(other.data);
		TRY(drive_connect(conn, limit_ms, NULL));
		rc = pg_database_switch_peers(ctx, NULL);
	}
	TRY(rc);
	PQsetErrorVerbosity(conn, PQERRORS_DEFAULT);
	return pg_hand_over(&conn, ret);
}

int pg_connect_peer(struct driver_ctx *ctx, const struct dbd_msg *order, int limit_ms, PGconn **ret, struct err *e)
{
	static const char options[] = "application_name=mha-dbd tcp_user_timeout=5000 keepalives_idle=5 keepalives_interval=2";
	struct err why = ERR_INIT;
	AUTO(buf_done) struct buf source = {};

	TRY(pg_certificate_take(ctx, e));
	pg_session_conninfo(ctx, order, options, &source);
	int rc = finish_open(PQconnectStart(source.data), limit_ms, ret, &why);
	if (rc == ERR_UNREACHABLE)
		rc = open_peer_again(ctx, &source, limit_ms, ret);
	if (rc == ERR_OK)
		return ERR_OK;
	/* A timeout too: who gets ERR_TIMEOUT may take the work itself for hopeless. */
	return err_set(e, ERR_UNREACHABLE, "node \"%s\" at %s:%u: %s", order->peer_node, order->peer_host, order->peer_port,
	               why.text);
}

int pg_check_auth(struct driver_ctx *ctx, enum replication_auth next, struct err *e)
{
	AUTO(buf_done) struct buf conf = pg_conf_read_all(ctx), source = {};
	char library[32] = "";
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	TRY(pg_certificate_check_auth(ctx, &conf, e));
	TRY(pg_query_text(ctx, "SHOW ssl_library", library, sizeof library, e));
	if (library[0] == '\0')
		return err_set(e, ERR_REFUSED, "the server was built without TLS");
	if (next != AUTH_REQUIRED)
		return ERR_OK;
	/* A server that could not load its files goes on without TLS, and so do its replicas. */
	pg_peer_conninfo(ctx, ctx->cfg->address, ctx->inst->port, "replication=true application_name=mha-dbd", &source);
	buf_puts(&source, " sslmode=require");
	return finish_open(PQconnectStart(source.data), LOGIN_LIMIT_MS, &conn, e);
}

/* SQLSTATEs: invalid authorization, invalid password, insufficient privilege. */
bool pg_is_login_refused(const struct driver_ctx *ctx, const struct pg_role *role, char *reason, size_t size)
{
	static const char *const states[] = {" 28000: ", " 28P01: ", " 42501: "};
	AUTO(buf_done) struct buf source = {};
	const char *found = NULL;

	pg_peer_conninfo(ctx, role->host, role->port, "replication=true application_name=mha-dbd", &source);
	AUTO(PQfinish_local) PGconn *conn = PQconnectStart(source.data);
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
	return found != NULL;
}

int pg_open(const char *const *keys, const char *const *values, int limit_ms, PGconn **ret, struct err *e)
{
	PGconn *conn = PQconnectStartParams(keys, values, 0);

	PQsetErrorVerbosity(conn, PQERRORS_VERBOSE);
	TRY(finish_open(conn, limit_ms, ret, e));
	PQsetErrorVerbosity(*ret, PQERRORS_DEFAULT);
	return ERR_OK;
}

int pg_stop_and_wait(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	pg_disconnect(pg_of(ctx));
	return driver_stop_server(ctx, SIGINT, limit_ms, e);
}
