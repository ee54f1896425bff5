#include "core/base/try.h"
#include "drivers/host/abandoned.h"
#include "drivers/host/file.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/opengauss/server/window.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <stdio.h>
#include <string.h>

/* Maintenance sessions of gs_ctl are admitted in pending mode. The other options make ours independent of the server's
 * defaults. An option cannot contain a space, so the isolation level is set by a statement. */
#define OPTIONS   "-c xc_maintenance_mode=on -c statement_timeout=0 -c session_timeout=0 -c lc_messages=C"
#define SETUP_SQL "SET default_transaction_isolation = 'read committed'"

/* Each database has a compatibility mode, and all SQL that this driver sends, including that of pgbase, must work in each:
 *   - Use concat() of values that are not NULL. || skips a NULL in mode A, and can mean OR in mode B.
 *   - Do not compare with '', which is NULL in mode A.
 *   - Read Booleans with pg_is_true.
 * The settings below exist only for mode B. They turn off MySQL's meaning of double quotes, LIKE, date arithmetic, format() and
 * casts to bit, whatever the node, the database or the role has set. */
static const char mode_sql[] =
        "SELECT pg_catalog.set_config(name, CASE name WHEN 'dolphin.b_compatibility_mode' THEN 'off' "
        "ELSE 'ansi_quotes,pad_char_to_full_length' END, false) FROM pg_catalog.pg_settings "
        "WHERE name IN ('dolphin.b_compatibility_mode', 'dolphin.sql_mode', 'vastbase_sql_mode')";

/* Keeps our probes, but not our changes, out of the statement log. Not as options: a server that refused one would refuse the
 * session. */
static const char quiet_sql[] =
        "SELECT pg_catalog.set_config(name, CASE name WHEN 'log_statement' THEN 'mod' WHEN 'log_duration' THEN 'off' "
        "ELSE '-1' END, false) FROM pg_catalog.pg_settings WHERE name IN ('log_duration', 'log_min_duration_statement') "
        "OR (name = 'log_statement' AND setting = 'all')";

/* SHA256 and MD5_SHA256 passwords have the numbers of PostgreSQL's SASL messages: this is what its libpq makes of them. */
/* Make libpq's error one that says what to do; true when it was about a password. */
static bool og_explain_refusal(struct driver_ctx *ctx, struct err *e)
{
	if (strstr(e->text, "SASL authentication mechanisms are supported") == NULL && strstr(e->text, "AUTH_REQ_SASL") == NULL)
		return false;
	err_set(e, ERR_REFUSED,
	        "%s requires a SHA256 password, which PostgreSQL's libpq does not support: run mha-dbd as the server's initial "
	        "user (os_user of the instance is \"%s\") and keep \"local all %s trust\" in pg_hba.conf",
	        og_flavour(ctx)->title, pg_of(ctx)->user, pg_of(ctx)->user);
	return true;
}

/* Sessions on the replication port do not wait for the thread pool, which clients can fill. A derivative may lack its socket.
 */
static uint16_t socket_port(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE + 16];

	snprintf(path, sizeof path, "%s/.s.PGSQL.%u", ctx->socket_dir, OG_HA_PORT(ctx->inst->port));
	return file_exists(path) ? OG_HA_PORT(ctx->inst->port) : ctx->inst->port;
}

int og_knock(struct driver_ctx *ctx, struct err *e)
{
	struct config_instance inst = *ctx->inst;
	struct driver_ctx target = *ctx;

	inst.port = socket_port(ctx);
	target.inst = &inst;
	return pg_knock(&target, e);
}

/* The server's errors have fields of their own, which libpq shows as the names of a column and a type. */
static int open_session(const char *const *keys, const char *const *values, int limit_ms, PGconn **ret, struct err *e)
{
	int rc = pg_open(keys, values, limit_ms, ret, e);
	char *fields;

	if (rc != ERR_OK && e != NULL && (fields = strstr(e->text, " COLUMN NAME:")) != NULL)
		*fields = '\0';
	return rc;
}

/* As its tools do: a server in pending mode admits nobody else. Nothing of ours may wait for a standby or for a user's lock. */
int og_connect_database(struct driver_ctx *ctx, const char *database, int limit_ms, PGconn **ret, struct err *e)
{
	char port[8];
	const char *const keys[] = {"host",    "port",    "user",       "dbname", "application_name",
	                            "options", "sslmode", "gssencmode", NULL};
	const char *const values[] = {ctx->socket_dir, port,      pg_of(ctx)->user, database, "gs_ctl",
	                              OPTIONS,         "disable", "disable",        NULL};
	AUTO(PQfinish_local) PGconn *conn = nullptr;
	struct err why = ERR_INIT;

	snprintf(port, sizeof port, "%u", socket_port(ctx));
	TRY(open_session(keys, values, limit_ms, &conn, e));
	TRY(pg_run(conn, SETUP_SQL, limit_ms, NULL, e));
	TRY(pg_run(conn, mode_sql, limit_ms, NULL, e));
	int rc = pg_run(conn, quiet_sql, limit_ms, NULL, &why);
	if (rc != ERR_OK && rc != ERR_SQL)
		return err_set(e, rc, "%s", why.text);
	return pg_hand_over(&conn, ret);
}

int og_connect_sender(struct driver_ctx *ctx, PGconn **ret, struct err *e)
{
	char port[8];
	const char *const keys[] = {"host", "port", "user", "replication", "application_name", NULL};
	const char *const values[] = {ctx->socket_dir, port, pg_of(ctx)->user, "true", "gs_basebackup", NULL};

	snprintf(port, sizeof port, "%u", socket_port(ctx));
	return open_session(keys, values, OG_PEER_MS, ret, e);
}

int og_log_in(struct driver_ctx *ctx, const struct dbd_msg *order, PGconn **ret, struct err *e)
{
	char port[8];
	const char *const keys[] = {"host", "port", "user", "dbname", "application_name", "options", "gssencmode", NULL};
	const char *const values[] = {order->peer_host, port,    pg_of(ctx)->user, "postgres",
	                              "gs_rewind",      OPTIONS, "disable",        NULL};

	snprintf(port, sizeof port, "%u", order->peer_port);
	if (open_session(keys, values, OG_PEER_MS, ret, e) == ERR_OK)
		return ERR_OK;
	snprintf(port, sizeof port, "%u", OG_HA_PORT(order->peer_port)); /* past the thread pool */
	return open_session(keys, values, OG_PEER_MS, ret, e);
}

int og_connect_peer(struct driver_ctx *ctx, const struct dbd_msg *order, PGconn **ret, struct err *e)
{
	int rc;

	og_window_open(ctx, order);
	rc = og_log_in(ctx, order, ret, e);
	og_window_close(ctx, order);
	return rc;
}

int og_connect(struct driver_ctx *ctx, int limit_ms, struct err *e)
{
	struct pg *pg = pg_of(ctx);
	struct err why = ERR_INIT;

	if (pg_is_connected(ctx))
		return ERR_OK;
	pg_disconnect(pg);
	TRY(abandoned_wait(ctx->socket_dir, limit_ms, e));
	if (og_connect_database(ctx, "postgres", limit_ms, &pg->conn, &why) != ERR_OK) {
		og_explain_refusal(ctx, &why);
		return err_set(e, why.code, "%s", why.text);
	}
	pg->conn_pid = ctx->server_pid;
	pg->has_control = false;
	pg->lacks_replay_state = pg->lacks_flush_lsn = false; /* those calls also fail when a change of role overtakes them */
	return ERR_OK;
}

/* A kept session may have been terminated since its last use. All our statements can be repeated. */
int og_query(struct driver_ctx *ctx, const char *sql, int limit_ms, PGresult **ret, struct err *e)
{
	bool is_kept = pg_of(ctx)->conn != NULL;
	int rc = pg_query(ctx, sql, limit_ms, ret, e);

	if (rc == ERR_UNREACHABLE && is_kept)
		return pg_query(ctx, sql, limit_ms, ret, e);
	return rc;
}

int og_query_text(struct driver_ctx *ctx, const char *sql, char *buf, size_t cap, struct err *e)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(og_query(ctx, sql, OG_SQL_MS, &r, e));
	str_copy(buf, cap, PQntuples(r) > 0 && PQnfields(r) > 0 ? PQgetvalue(r, 0, 0) : "");
	return ERR_OK;
}

enum og_role og_role_of(const char *text)
{
	static const struct {
		const char *text;
		enum og_role role;
	} roles[] = {{"Primary", OG_PRIMARY},      {"Standby", OG_STANDBY}, {"Cascade Standby", OG_STANDBY},
	             {"Main Standby", OG_STANDBY}, {"Pending", OG_PENDING}, {"Normal", OG_NORMAL}};
	size_t i;

	for (i = 0; i < sizeof roles / sizeof roles[0]; i++)
		if (strcmp(text, roles[i].text) == 0)
			return roles[i].role;
	return OG_UNKNOWN;
}

int og_read_role(struct driver_ctx *ctx, enum og_role *ret, struct err *e)
{
	struct err why = ERR_INIT;
	char text[32];
	int rc = og_query_text(ctx, "SELECT local_role FROM pg_stat_get_stream_replications()", text, sizeof text, &why);

	if (rc == ERR_OK)
		*ret = og_role_of(text);
	else if (strstr(why.text, "in pending mode") != NULL)
		*ret = OG_PENDING;
	else
		return err_set(e, why.code, "%s", why.text);
	return ERR_OK;
}

int og_read_position(struct driver_ctx *ctx, uint64_t *ret, struct err *e)
{
	char text[OG_LSN_SIZE];

	TRY(og_query_text(ctx, "SELECT pg_current_xlog_location()", text, sizeof text, e));
	return pg_read_lsn(text, ret, e);
}
