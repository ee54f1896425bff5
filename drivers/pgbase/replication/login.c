#include "drivers/pgbase/replication/login.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/database.h"
#include "drivers/pgbase/server/quiet.h"
#include "drivers/pgbase/server/server.h"

#include <stdio.h>

#define LIMIT_MS    2000
#define REASON_SIZE 160
#define QUIET_MS    10000 /* between two readings of the configuration files */

/* The file passes the upstream's reason from the maintenance worker to the probe. Returns buf. */
static char *refusal_path(const struct driver_ctx *ctx, const char *upstream, char *buf, size_t size)
{
	snprintf(buf, size, "%s/refused-by-%s", ctx->socket_dir, upstream);
	return buf;
}

static int check_upstream(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE + 64], reason[REASON_SIZE];
	struct pg_role role;
	bool is_streaming;

	TRY(pg_role_read(ctx, &role, e));
	if (role.upstream[0] == '\0')
		return ERR_OK;
	TRY(pg_query_true(ctx, "SELECT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming')", &is_streaming,
	                  e));
	refusal_path(ctx, role.upstream, path, sizeof path);
	if (!is_streaming && pg_is_login_refused(ctx, &role, reason, sizeof reason))
		return file_update(path, reason, NULL, e);
	if (file_exists(path))
		return file_remove(path, e);
	return ERR_OK;
}

/* What pg_rewind needs. Before PostgreSQL 15, only a superuser may request a checkpoint: see checkpoint_peer in rewind.c. */
#define FILE_FUNCTIONS(separator)                                                                                              \
	"pg_ls_dir(text, boolean, boolean)" separator "pg_stat_file(text, boolean)" separator                                  \
	"pg_read_binary_file(text)" separator "pg_read_binary_file(text, bigint, bigint, boolean)"
#define BACKUP_FUNCTION "pg_start_backup(text, boolean, boolean)"

/* PUBLIC's by default. Our sessions on a peer, pg_rewind and pg_basebackup call them, directly or through a view. */
#define PUBLIC_FUNCTIONS                                                                                                       \
	"current_setting, set_config, pg_is_in_recovery, pg_current_wal_lsn, pg_current_wal_flush_lsn, "                       \
	"pg_current_wal_insert_lsn, pg_last_wal_replay_lsn, pg_walfile_name, pg_control_system, pg_size_bytes, "               \
	"pg_database_size, pg_tablespace_size, pg_tablespace_location, pg_get_replication_slots, pg_stat_get_wal_receiver, "   \
	"pg_create_physical_replication_slot, pg_drop_replication_slot, encode, substr, lpad, upper, to_hex, unnest, min, sum"

/* PL/pgSQL may have been dropped, so CREATE ROLE is simply allowed to fail. */
void pg_login_add_statements(struct driver_ctx *ctx, unsigned major, struct buf *b)
{
	AUTO(buf_done) struct buf owner = {}, user = {};

	text_add_quoted(&owner, '"', '"', pg_of(ctx)->user);
	text_add_quoted(&user, '"', '"', ctx->inst->replication_user);
	buf_printf(b, "CREATE ROLE %s;\nCREATE ROLE %s;\n", owner.data, user.data);
	if (major >= 17) /* see keep_triggers_off, which also covers the other database */
		buf_printf(b, "ALTER ROLE %s IN DATABASE postgres SET event_triggers = off;\n", user.data);
	buf_puts(b, "SET exit_on_error = on;\n");
	buf_printf(b, "ALTER ROLE %s LOGIN SUPERUSER;\nALTER ROLE %s LOGIN REPLICATION;\n", owner.data, user.data);
	buf_printf(b, "GRANT EXECUTE ON FUNCTION " FILE_FUNCTIONS(", ") " TO %s;\n", user.data);
	buf_printf(b, "GRANT %s TO %s;\n", major >= 15 ? "pg_checkpoint" : "EXECUTE ON FUNCTION " BACKUP_FUNCTION, user.data);
}

/* A role that has a password, or anything outside the system catalogs, is also the user's and stays. A line is one
 * transaction, which the division by zero then aborts. */
void pg_login_add_removal(const struct driver_ctx *ctx, struct buf *b)
{
	AUTO(buf_done) struct buf name = {}, user = {};

	text_add_quoted(&name, '\'', '\'', ctx->inst->replication_user);
	text_add_quoted(&user, '"', '"', ctx->inst->replication_user);
	buf_printf(b,
	           "SELECT 1 / count(*) FROM pg_authid r WHERE rolname = %s AND rolpassword IS NULL AND NOT rolsuper AND NOT "
	           "EXISTS (SELECT FROM pg_shdepend WHERE refobjid = r.oid AND (deptype <> 'a' OR dbid <> 0 AND objid >= "
	           "16384)); "
	           "DROP OWNED BY %s; DROP ROLE %s;\n",
	           name.data, user.data, user.data);
	buf_printf(b, "REVOKE EXECUTE ON FUNCTION " FILE_FUNCTIONS(", ") " FROM %s;\n", user.data);
	buf_printf(b, "REVOKE pg_checkpoint FROM %s;\n", user.data);
	if (pg_has_login_triggers(ctx))
		buf_printf(b, "ALTER ROLE %s IN DATABASE postgres RESET event_triggers;\n", user.data);
}

/* A query for the statements that the roles lack. Most of the privileges are PUBLIC's unless a DBA has revoked them. */
static void add_missing_query(const struct driver_ctx *ctx, unsigned major, struct buf *b)
{
	buf_puts(b, "SELECT coalesce((SELECT concat_ws(';', CASE WHEN NOT (rolcanlogin AND rolreplication AND rolinherit) THEN "
	            "format('ALTER ROLE %I LOGIN REPLICATION INHERIT', name) END, "
	            "CASE WHEN rolconnlimit = 0 THEN format('ALTER ROLE %I CONNECTION LIMIT -1', name) END, "
	            "(SELECT string_agg(format('GRANT SELECT ON %s TO %I', t, name), ';') FROM unnest('{pg_replication_slots, "
	            "pg_tablespace, pg_database, pg_stat_wal_receiver}'::text[]) t WHERE NOT has_table_privilege(r.oid, t, "
	            "'select')), "
	            "(SELECT string_agg(format('GRANT EXECUTE ON FUNCTION %s TO %I', f, name), ';') FROM "
	            "unnest(ARRAY['" FILE_FUNCTIONS("', '") "'");
	buf_puts(b, major >= 15 ? "" : ", '" BACKUP_FUNCTION "'");
	buf_puts(b, "]) f WHERE NOT has_function_privilege(r.oid, f, 'execute')), "
	            "(SELECT string_agg(format('GRANT EXECUTE ON FUNCTION %s TO %I', p.oid::regprocedure, name), ';') FROM "
	            "pg_proc p WHERE proname = ANY ('{" PUBLIC_FUNCTIONS "}'::name[]) AND pronamespace = "
	            "'pg_catalog'::regnamespace AND NOT has_function_privilege(r.oid, p.oid, 'execute')), "
	            "(SELECT string_agg(format('GRANT %s ON DATABASE %I TO %I', p, current_database(), name), ';') FROM "
	            "unnest(ARRAY['connect'");
	buf_puts(b, major >= 14 ? "" : ", 'temp'");
	buf_puts(b, "]) p WHERE NOT has_database_privilege(r.oid, current_database(), p))");
	if (major >= 15)
		buf_puts(b, ", CASE WHEN NOT pg_has_role(r.oid, 'pg_checkpoint', 'member') THEN format('GRANT pg_checkpoint TO "
		            "%I', name) END");
	buf_puts(b, ") FROM pg_roles r WHERE rolname = name), format('CREATE ROLE %I', name)) FROM (SELECT ");
	text_add_quoted(b, '\'', '\'', ctx->inst->replication_user);
	buf_puts(b, "::name AS name) wanted");
}

/* session_replication_role does not suppress event triggers that are enabled ALWAYS or REPLICA. The statements form one
 * transaction, so no other session sees these triggers disabled. */
static int run_without_triggers(struct driver_ctx *ctx, const char *statements, struct err *e)
{
	static const char triggers_sql[] =
	        "SELECT string_agg(format('ALTER EVENT TRIGGER %I DISABLE;', evtname), ''), "
	        "string_agg(format(';ALTER EVENT TRIGGER %I ENABLE %s', evtname, CASE evtenabled WHEN 'A' THEN 'ALWAYS' "
	        "ELSE 'REPLICA' END), '') FROM pg_event_trigger WHERE evtenabled IN ('A', 'R')";
	AUTO(buf_done) struct buf sql = {};
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_query(ctx, triggers_sql, LIMIT_MS, &r, e));
	buf_printf(&sql, "%s%s%s", PQgetvalue(r, 0, 0), statements, PQgetvalue(r, 0, 1));
	return pg_query(ctx, sql.data, LIMIT_MS, NULL, e);
}

/* A role that had to be created gets its privileges in the second round. */
static int complete_role(struct driver_ctx *ctx, bool *has_changed, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	add_missing_query(ctx, (unsigned)PQserverVersion(pg_of(ctx)->conn) / 10000, &sql);
	for (int round = 0; round < 2; round++) {
		AUTO(PQclear_local) PGresult *missing = nullptr;

		TRY(pg_query(ctx, sql.data, LIMIT_MS, &missing, e));
		if (PQgetlength(missing, 0, 0) == 0)
			break;
		*has_changed = true;
		TRY(run_without_triggers(ctx, PQgetvalue(missing, 0, 0), e));
	}
	return ERR_OK;
}

/* Open replication connections outlive the role, so its loss would show only at the next switchover or failover. */
static int keep_role(struct driver_ctx *ctx, struct err *e)
{
	bool has_changed = false;

	if (!pg_database_is_lasting(PQdb(pg_of(ctx)->conn)))
		return ERR_OK;
	if (complete_role(ctx, &has_changed, e) != ERR_OK)
		return err_wrap(e, "replication role \"%s\"", ctx->inst->replication_user);
	if (has_changed)
		driver_note(ctx, ERR_REFUSED, "restored the replication role \"%.63s\": it was missing or had lost privileges",
		            ctx->inst->replication_user);
	return ERR_OK;
}

/* A login trigger that fails, or waits for a synchronous replica, would keep out pg_rewind and every other session of a peer.
 * Only a superuser may turn triggers off when it connects, so the role gets the setting, for the database that peers use. */
static int keep_triggers_off(struct driver_ctx *ctx, struct err *e)
{
	PGconn *conn = pg_of(ctx)->conn;
	AUTO(buf_done) struct buf sql = {};
	char statement[384];

	if (PQserverVersion(conn) < 170000 || !pg_database_is_lasting(PQdb(conn)))
		return ERR_OK;
	buf_puts(&sql, "SELECT format('ALTER ROLE %I IN DATABASE %I SET event_triggers = off', rolname, datname) "
	               "FROM pg_roles r, pg_database d WHERE datname = current_database() AND NOT EXISTS (SELECT FROM "
	               "pg_db_role_setting WHERE setrole = r.oid AND setdatabase = d.oid AND 'event_triggers=off' = ANY "
	               "(setconfig)) AND rolname = ");
	text_add_quoted(&sql, '\'', '\'', ctx->inst->replication_user);
	TRY(pg_query_text(ctx, sql.data, statement, sizeof statement, e));
	if (statement[0] == '\0')
		return ERR_OK;
	if (pg_query(ctx, statement, LIMIT_MS, NULL, e) != ERR_OK)
		return err_wrap(e, "could not exempt the role \"%s\" from login triggers", ctx->inst->replication_user);
	return ERR_OK;
}

static int keep_role_quiet(struct driver_ctx *ctx, struct err *e)
{
	struct pg *pg = pg_of(ctx);
	AUTO(buf_done) struct buf sql = {};
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (clock_now_ms() < pg->quiet_due_ms || !pg_database_is_lasting(PQdb(pg->conn)))
		return ERR_OK;
	buf_puts(&sql, PG_QUIET_ROLE_SQL);
	text_add_quoted(&sql, '\'', '\'', ctx->inst->replication_user);
	TRY(pg_query(ctx, sql.data, LIMIT_MS, &r, e));
	if (PQgetlength(r, 0, 0) > 0 && pg_query(ctx, PQgetvalue(r, 0, 0), LIMIT_MS, NULL, e) != ERR_OK)
		return err_wrap(e, "could not exempt the role \"%s\" from statement logging", ctx->inst->replication_user);
	pg->quiet_due_ms = clock_now_ms() + QUIET_MS;
	return ERR_OK;
}

/* Before PostgreSQL 16 even the bootstrap superuser can be demoted. A session that began as a superuser's may then still act as
 * another one. The statements form one transaction. */
static int keep_owner(struct driver_ctx *ctx, struct err *e)
{
	const char *name = pg_of(ctx)->user;
	AUTO(buf_done) struct buf sql = {};
	char statements[512];

	buf_puts(&sql, "SELECT concat((SELECT format('SET LOCAL SESSION AUTHORIZATION %I;', rolname) FROM pg_roles WHERE "
	               "rolsuper AND NOT (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) ORDER BY oid LIMIT 1), "
	               "CASE WHEN oid IS NULL THEN 'CREATE' ELSE 'ALTER' END, format(' ROLE %I LOGIN SUPERUSER', name)) "
	               "FROM (SELECT ");
	text_add_quoted(&sql, '\'', '\'', name);
	buf_puts(&sql,
	         "::name AS name) wanted LEFT JOIN pg_roles ON rolname = name WHERE (rolsuper AND rolcanlogin) IS NOT TRUE");
	TRY(pg_query_text(ctx, sql.data, statements, sizeof statements, e));
	if (statements[0] == '\0')
		return ERR_OK;
	if (pg_query(ctx, statements, LIMIT_MS, NULL, e) != ERR_OK)
		return err_wrap(e, "cannot restore the superuser role \"%s\"", name);
	driver_note(ctx, ERR_REFUSED, "restored the superuser role \"%s\", which mha-dbd needs", name);
	return ERR_OK;
}

int pg_login_keep(struct driver_ctx *ctx, struct err *e)
{
	bool is_standby;

	TRY(pg_is_standby(ctx, &is_standby, e));
	if (is_standby)
		return check_upstream(ctx, e);
	TRY(keep_owner(ctx, e));
	TRY(keep_role(ctx, e));
	TRY(keep_triggers_off(ctx, e));
	return keep_role_quiet(ctx, e);
}

void pg_login_report(struct driver_ctx *ctx, const struct dbd_report *r)
{
	char path[DRIVER_PATH_SIZE + 64];
	AUTO(buf_done) struct buf reason = {};

	if (file_read_tail(refusal_path(ctx, r->upstream, path, sizeof path), REASON_SIZE, &reason, NULL) == ERR_OK &&
	    reason.data != NULL) {
		ctx->replica.is_login_refused = true;
		STR_COPY(ctx->replica.receiver_error, reason.data);
	}
}
