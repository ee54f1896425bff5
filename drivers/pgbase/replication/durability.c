/* fsync and full_page_writes are on the server's command line, where nothing overrides them; only a server that an older
 * version started can have them off. The settings for synchronous replication depend on the group's durability, which changes
 * at run time, so they can be overridden and are put back. Values set for a database or role belong to the user's catalog: they
 * are reported and left alone. */
#include "drivers/pgbase/replication/durability.h"

#include "core/base/try.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define AUTO_CONF_MAX   (1 << 20)
#define PROBE_LIMIT_MS  200
#define RELOAD_LIMIT_MS 2000

static bool is_weak(const char *line, bool is_sync)
{
	char name[PG_CONF_NAME_SIZE];
	AUTO(buf_done) struct buf value = {};

	pg_conf_parse(line, name, &value);
	bool is_on = strcasecmp(value.data, "on") == 0;
	bool is_applied = strcasecmp(value.data, "remote_apply") == 0;
	if (strcmp(name, "fsync") == 0 || strcmp(name, "full_page_writes") == 0)
		return !is_on;
	if (strcmp(name, "synchronous_commit") == 0)
		return is_sync && !is_on && !is_applied;
	return is_sync && strcmp(name, "synchronous_standby_names") == 0;
}

static int split_auto_conf(const struct driver_ctx *ctx, bool is_sync, struct buf *kept, struct buf *weak, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};
	size_t len;
	int rc = file_read_tail(pg_data_path(ctx, "postgresql.auto.conf", path), AUTO_CONF_MAX, &text, e);

	if (rc == ERR_NOTFOUND)
		return ERR_OK;
	TRY(rc);
	for (const char *line = text.data; line != NULL && *line != '\0'; line += len) {
		len = strcspn(line, "\n");
		len += line[len] == '\n';
		buf_add(is_weak(line, is_sync) ? weak : kept, line, len);
	}
	return ERR_OK;
}

bool pg_durability_is_overridden(const struct driver_ctx *ctx, bool is_sync)
{
	AUTO(buf_done) struct buf kept = {}, weak = {};

	return split_auto_conf(ctx, is_sync, &kept, &weak, NULL) == ERR_OK && weak.len > 0;
}

/* For a server that refuses ALTER SYSTEM. This takes no lock, so it can undo a concurrent change of another setting. */
static int remove_weak_lines(const struct driver_ctx *ctx, bool is_sync, struct err *e)
{
	AUTO(buf_done) struct buf kept = {}, weak = {};
	char path[DRIVER_PATH_SIZE];

	TRY(split_auto_conf(ctx, is_sync, &kept, &weak, e));
	if (weak.len > 0)
		TRY(file_write(pg_data_path(ctx, "postgresql.auto.conf", path), kept.len > 0 ? kept.data : "", kept.len, e));
	return ERR_OK;
}

static bool reset_by_sql(struct driver_ctx *ctx, const char *line)
{
	char name[PG_CONF_NAME_SIZE], sql[PG_CONF_NAME_SIZE + 32];

	pg_conf_parse(line, name, NULL);
	snprintf(sql, sizeof sql, "ALTER SYSTEM RESET %s", name);
	return pg_query(ctx, sql, RELOAD_LIMIT_MS, NULL, NULL) == ERR_OK;
}

int pg_durability_reset(struct driver_ctx *ctx, bool is_sync, struct err *e)
{
	AUTO(buf_done) struct buf kept = {}, weak = {};
	char *rest;

	TRY(split_auto_conf(ctx, is_sync, &kept, &weak, e));
	for (char *line = text_first_line(&weak, &rest); line != NULL; line = strtok_r(NULL, "\n", &rest)) {
		if (!reset_by_sql(ctx, line))
			TRY(remove_weak_lines(ctx, is_sync, e));
		driver_note(ctx, ERR_REFUSED, "reverted ALTER SYSTEM SET %.80s: acknowledged commits could be lost", line);
	}
	return ERR_OK;
}

void pg_durability_report(struct driver_ctx *ctx, const char *weak, struct dbd_report *ret)
{
	if (weak[0] == '\0')
		return;
	/* An override for our own role or database shows as the server's value, and no repair helps against it. */
	if (ret->fault == DBD_FAULT_NONE)
		ctx->needs_repair = true;
	driver_fault(ret, DBD_FAULT_NOT_DURABLE, "%s is in effect on the server", weak);
}

/* Remembers the sessions that may have the value: 0 stands for all databases or all roles. */
static void find_override(struct driver_ctx *ctx)
{
	static const char sql[] =
	        "SELECT format('(%s IN (0, datid::int8) AND %s IN (0, usesysid::int8) AND backend_start < %L)', "
	        "CASE WHEN min(setdatabase) = max(setdatabase) THEN min(setdatabase) ELSE 0 END, "
	        "CASE WHEN min(setrole) = max(setrole) THEN min(setrole) ELSE 0 END, now() + '1 s'::interval), "
	        "min(coalesce((SELECT concat('role ', quote_ident(rolname)) FROM pg_roles WHERE oid = setrole), "
	        "(SELECT concat('database ', quote_ident(datname)) FROM pg_database WHERE oid = setdatabase), 'all roles')) "
	        "FROM pg_db_role_setting WHERE " PG_WEAK_OVERRIDE_SQL " HAVING count(*) > 0";
	struct pg *pg = pg_of(ctx);
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (pg_query(ctx, sql, PROBE_LIMIT_MS, &r, NULL) != ERR_OK)
		return;
	if (PQntuples(r) == 1) {
		STR_COPY(pg->override.sessions, PQgetvalue(r, 0, 0));
		STR_COPY(pg->override.owner, PQgetvalue(r, 0, 1));
	}
}

/* A session keeps the value that it started with. True if the server does not answer. */
static bool has_old_sessions(struct driver_ctx *ctx)
{
	AUTO(buf_done) struct buf sql = {};
	AUTO(PQclear_local) PGresult *r = nullptr;

	buf_printf(&sql,
	           "SELECT 1 FROM pg_stat_activity WHERE %s AND datid IS NOT NULL AND application_name NOT IN ('mha-dbd', "
	           "'gs_ctl')",
	           pg_of(ctx)->override.sessions);
	return pg_query(ctx, sql.data, PROBE_LIMIT_MS, &r, NULL) != ERR_OK || PQntuples(r) > 0;
}

void pg_durability_check_overrides(struct driver_ctx *ctx, bool is_set, struct dbd_report *ret)
{
	struct pg *pg = pg_of(ctx);

	if (is_set) {
		find_override(ctx);
		driver_fault(ret, DBD_FAULT_NOT_DURABLE,
		             "synchronous_commit is lowered for %s; undo it with ALTER ROLE or ALTER DATABASE ... RESET",
		             pg->override.owner[0] != '\0' ? pg->override.owner : "a role or database");
	} else if (pg->override.sessions[0] != '\0' && has_old_sessions(ctx)) {
		driver_fault(ret, DBD_FAULT_NOT_DURABLE,
		             "open sessions of %s still use a lower synchronous_commit; reconnect them", pg->override.owner);
	} else if (pg->override.sessions[0] != '\0') {
		memset(&pg->override, 0, sizeof pg->override);
		pg_disconnect(pg); /* this session may have the value too */
	}
}
