#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/opengauss/replication/replication.h"
#include "drivers/opengauss/server/server.h"
#include "drivers/opengauss/server/session.h"
#include "drivers/pgbase/replication/durability.h"
#include "drivers/pgbase/replication/receiver.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SETTLE_MS      300
#define WAL_PAGE_BYTES 8192

/* clang-format off */
const char og_probe_sql[] =
	"SELECT r.local_role, CASE WHEN pg_is_in_recovery() THEN pg_last_xlog_receive_location() ELSE pg_current_xlog_location() END,"
	" l.lsn, l.term, w.peer_role, w.channel, current_setting('synchronous_standby_names'), version()"
	" FROM pg_stat_get_stream_replications() r CROSS JOIN pg_last_xlog_replay_location() l"
	" LEFT JOIN pg_stat_get_wal_receiver() w ON w.channel IS NOT NULL";
const char og_lock_sql[] =
	"SELECT disconn_mode, redo_finished FROM read_disable_conn_file()";
/* Not PG_WEAK_SETTING_SQL, which uses ||: see session.c. */
#define WEAK_SQL(settings) \
	"SELECT CASE WHEN current_setting('fsync') <> 'on' THEN 'fsync = off'" \
	" WHEN current_setting('full_page_writes') <> 'on' THEN 'full_page_writes = off'" \
	" WHEN current_setting('synchronous_commit') NOT IN ('on', 'remote_apply')" \
	" THEN concat('synchronous_commit = ', current_setting('synchronous_commit')) END," \
	" (SELECT min(concat(name, ' = ', setting)) FROM " settings " WHERE NOT pg_is_in_recovery()" \
	"  AND (name = 'most_available_sync' AND setting = 'on' OR name = 'enable_stream_replication' AND setting = 'off'))," \
	" EXISTS (SELECT 1 FROM pg_db_role_setting WHERE " PG_WEAK_OVERRIDE_SQL ")"
const char og_weak_sql[] = WEAK_SQL("pg_settings");
static const char quick_weak_sql[] = WEAK_SQL(
	"(SELECT n AS name, current_setting(n) AS setting"
	" FROM (VALUES ('most_available_sync'), ('enable_stream_replication')) v (n)) s");
const char og_standbys_sql[] =
	"SELECT application_name, CASE current_setting('synchronous_commit') WHEN 'remote_apply' THEN receiver_replay_location"
	" ELSE receiver_flush_location END, state, sync_state, receiver_replay_location FROM pg_stat_replication"
	" WHERE application_name LIKE 'WalSender to Standby[%'";
/* clang-format on */

enum column { C_ROLE, C_POSITION, C_REPLAYED, C_TERM, C_PEER_ROLE, C_CHANNEL, C_SYNC, C_VERSION };

void og_standby_name(const char *application_name, char *ret, size_t cap)
{
	const char *at = strchr(application_name, '[');

	if (at == NULL)
		str_copy(ret, cap, application_name);
	else
		snprintf(ret, cap, "%.*s", (int)strcspn(at + 1, "]"), at + 1);
}

bool og_channel_is_from(const char *channel, const char *host, uint16_t port)
{
	const char *at = strstr(channel, "<--");
	char wanted[DBD_HOST_SIZE + 8];

	snprintf(wanted, sizeof wanted, "%s:%u", host, port);
	return at != NULL && strcmp(at + 3, wanted) == 0;
}

/* What a standby has replayed ends with a record that was flushed here. */
static bool take_standbys(struct driver_ctx *ctx, struct dbd_report *ret)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	ret->standby_count = 0;
	if (og_query(ctx, og_standbys_sql, driver_probe_ms(ctx), &r, NULL) != ERR_OK)
		return false;
	for (int i = 0; i < PQntuples(r) && i < DBD_MAX_STANDBYS; i++) {
		struct dbd_standby *s = &ret->standbys[ret->standby_count++];
		const char *sync = PQgetvalue(r, i, 3);
		uint64_t replayed = pg_parse_lsn(PQgetvalue(r, i, 4));

		og_standby_name(PQgetvalue(r, i, 0), s->name, sizeof s->name);
		s->flushed = pg_parse_lsn(PQgetvalue(r, i, 1));
		s->is_streaming = strcmp(PQgetvalue(r, i, 2), "Streaming") == 0;
		s->is_sync = strcmp(sync, "Sync") == 0 || strcmp(sync, "Quorum") == 0;
		if (replayed > ret->durable_position && replayed <= ret->position)
			ret->durable_position = replayed;
	}
	return true;
}

/* A flush position at the end of a page may lie inside a record. Not every derivative has this function. */
static void take_flushed(struct driver_ctx *ctx, struct dbd_report *ret)
{
	struct pg *pg = pg_of(ctx);
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (pg->lacks_flush_lsn)
		return;
	int rc = og_query(ctx, "SELECT pg_get_flush_lsn()", driver_probe_ms(ctx), &r, NULL);
	pg->lacks_flush_lsn = rc == ERR_SQL;
	if (rc != ERR_OK)
		return;
	uint64_t flushed = pg_parse_lsn(PQgetvalue(r, 0, 0));
	if (flushed % WAL_PAGE_BYTES != 0 && flushed > ret->durable_position)
		ret->durable_position = flushed;
}

/* pg_settings costs more than the rest of the probe, which a busy server must still answer in time. It is read only on a
 * derivative that lacks one of the settings. */
static int query_weak(struct driver_ctx *ctx, PGresult **ret)
{
	static pid_t lacking_pid;

	if (lacking_pid != ctx->server_pid) {
		int rc = og_query(ctx, quick_weak_sql, driver_probe_ms(ctx), ret, NULL);

		if (rc != ERR_SQL)
			return rc;
		lacking_pid = ctx->server_pid;
	}
	return og_query(ctx, og_weak_sql, driver_probe_ms(ctx), ret, NULL);
}

static bool take_durability(struct driver_ctx *ctx, const struct pg_role *role, struct dbd_report *ret)
{
	bool is_sync = ret->role == DBD_ROLE_PRIMARY && role->sync_members[0] != '\0';
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (query_weak(ctx, &r) != ERR_OK)
		return false;
	const char *weak = PQgetvalue(r, 0, 0);
	if (strncmp(weak, "fsync", strlen("fsync")) == 0)
		ret->durable_position = 0;
	if (!is_sync && weak[0] == 's')
		weak = "";
	else if (is_sync && !PQgetisnull(r, 0, 1))
		weak = PQgetvalue(r, 0, 1);
	else if (is_sync && (ret->sync_members[0] == '\0' || ret->sync_count == 0))
		weak = "another value of synchronous_standby_names";
	if (is_sync)
		pg_durability_check_overrides(ctx, pg_is_true(PQgetvalue(r, 0, 2)), ret);
	pg_durability_report(ctx, weak, ret);
	return true;
}

static void take_lock(struct driver_ctx *ctx, struct dbd_report *ret)
{
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (ret->is_receiving || og_query(ctx, og_lock_sql, driver_probe_ms(ctx), &r, NULL) != ERR_OK)
		return;
	ret->is_detached = PQntuples(r) == 1 && strcmp(PQgetvalue(r, 0, 0), "prohibit_connection") == 0 &&
	                   strcmp(PQgetvalue(r, 0, 1), "true") == 0;
}

/* A derivative may lack the function or the setting. Its replay is then not judged. */
static void take_replay(struct driver_ctx *ctx, uint64_t replayed, struct dbd_report *ret)
{
	static const char sql[] = "SELECT pg_is_xlog_replay_paused(), current_setting('recovery_min_apply_delay') <> '0'";
	struct observed_replica *seen = &ctx->replica;
	struct pg *pg = pg_of(ctx);
	AUTO(PQclear_local) PGresult *r = nullptr;

	pg_receiver_report(ctx, ret);
	if (pg->lacks_replay_state)
		return;
	int rc = og_query(ctx, sql, driver_probe_ms(ctx), &r, NULL);
	pg->lacks_replay_state = rc == ERR_SQL;
	if (rc != ERR_OK)
		return;
	if (pg_is_true(PQgetvalue(r, 0, 0)))
		str_copy(seen->resume_call, sizeof seen->resume_call, "pg_xlog_replay_resume()");
	seen->is_delayed = pg_is_true(PQgetvalue(r, 0, 1));
	seen->applied = replayed;
	seen->received = ret->position;
	/* A position at the end of a page may lie inside a record that began on it or on the page before. */
	if (ret->position % WAL_PAGE_BYTES == 0 && (ret->position - replayed) / WAL_PAGE_BYTES < 2)
		seen->received = replayed;
}

/* "(openGauss 6.0.2 build ...", or "PostgreSQL 9.2.4 (Vastbase G100 V2.2 (Build ...". */
static void take_version(const char *text, struct dbd_report *ret)
{
	for (const char *at = strchrnul(text, '('); *at != '\0'; at++) {
		size_t digits = strspn(at, "0123456789");

		if (digits > 0 && at[digits] == '.') {
			snprintf(ret->version, sizeof ret->version, "%.*s", (int)strspn(at, "0123456789."), at);
			return;
		}
	}
}

/* The term takes the place of a timeline: it rises with each promotion and reaches standbys with the WAL. */
static void take_row(struct driver_ctx *ctx, PGresult *r, const struct pg_role *role, struct dbd_report *ret)
{
	enum og_role is = og_role_of(PQgetvalue(r, 0, C_ROLE));
	uint64_t position = pg_parse_lsn(PQgetvalue(r, 0, C_POSITION)), replayed = pg_parse_lsn(PQgetvalue(r, 0, C_REPLAYED));

	ret->is_accepting = 1;
	take_version(PQgetvalue(r, 0, C_VERSION), ret);
	ret->role = is == OG_STANDBY || is == OG_PENDING ? DBD_ROLE_REPLICA : DBD_ROLE_PRIMARY;
	ret->timeline = (uint32_t)strtoul(PQgetvalue(r, 0, C_TERM), NULL, 10);
	ret->position = ret->role == DBD_ROLE_REPLICA && replayed > position ? replayed : position;
	snprintf(ret->position_text, sizeof ret->position_text, PG_LSN, PG_LSN_PARTS(ret->position));
	if (ret->role == DBD_ROLE_PRIMARY) {
		uint32_t term;

		/* The server reports term 0 if it has replayed nothing since its start. */
		if (og_read_term(ctx, &term, NULL) == ERR_OK && term > ret->timeline)
			ret->timeline = term;
		pg_parse_sync_names(PQgetvalue(r, 0, C_SYNC), ret);
		take_flushed(ctx, ret);
		ret->is_accepting = take_standbys(ctx, ret);
		return;
	}
	ret->durable_position = replayed;
	ret->backlog = (uint32_t)((ret->position - replayed) / 1024);
	ret->is_receiving = role->upstream[0] != '\0' && strcmp(PQgetvalue(r, 0, C_PEER_ROLE), "Primary") == 0 &&
	                    og_channel_is_from(PQgetvalue(r, 0, C_CHANNEL), role->host, OG_HA_PORT(role->port));
	ret->is_detached = role->upstream[0] == '\0' && PQgetisnull(r, 0, C_CHANNEL) && position > replayed;
	if (!ret->is_detached)
		take_lock(ctx, ret);
	take_replay(ctx, replayed, ret);
}

/* uint32, in the machine's order. A server that was never promoted has no such file. */
int og_read_term(const struct driver_ctx *ctx, uint32_t *ret, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};
	int rc = file_read_tail(pg_data_path(ctx, "term_file", path), sizeof *ret, &text, e);

	*ret = 0;
	if (rc == ERR_NOTFOUND)
		return ERR_OK;
	TRY(rc);
	if (text.len != sizeof *ret)
		return err_set(e, ERR_IO, "\"%s\" is truncated", path);
	memcpy(ret, text.data, sizeof *ret);
	return ERR_OK;
}

/* The WAL format is not PostgreSQL's, so the end of the log is known only after a start. */
static void probe_files(struct driver_ctx *ctx, struct dbd_report *ret)
{
	struct err e = ERR_INIT;
	bool is_usable = pg_probe_control(ctx, ret);

	if (pg_data_has(ctx, OG_BUILDING))
		driver_fault(ret, DBD_FAULT_INCOMPLETE, "a build was interrupted; the instance must be reinitialized");
	if (og_read_term(ctx, &ret->timeline, &e) != ERR_OK)
		driver_fault(ret, DBD_FAULT_NO_POSITION, "could not read the term: %s", e.text);
	if (is_usable && ret->fault == DBD_FAULT_NONE && !pg_data_has(ctx, "backup_label")) {
		ret->durable_position = og_wal_known_end(ctx, &pg_of(ctx)->control);
		ret->durable_timeline = ret->timeline;
	}
}

void og_probe(struct driver_ctx *ctx, struct dbd_report *ret)
{
	struct pg *pg = pg_of(ctx);
	struct pg_role role = {0};
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (pg_role_read(ctx, &role, NULL) != ERR_OK)
		role.upstream[0] = '\0';
	str_copy(ret->upstream, sizeof ret->upstream, role.upstream);
	if (ctx->server_pid == 0) {
		pg_disconnect(pg);
		probe_files(ctx, ret);
		return;
	}
	if (og_query(ctx, og_probe_sql, driver_probe_ms(ctx), &r, NULL) != ERR_OK)
		return;
	if (PQntuples(r) == 1)
		take_row(ctx, r, &role, ret);
	ret->is_accepting = ret->is_accepting && take_durability(ctx, &role, ret);
	ret->durable_timeline = ret->durable_position != 0 ? ret->timeline : 0;
	if (!pg->has_control) /* once per session */
		pg->has_control = pg_read_control(ctx, ctx->inst->data_dir, &pg->control, NULL) == ERR_OK;
	pg->control_ctime = (struct timespec){0};
	if (pg->has_control)
		str_copy(ret->system_id, sizeof ret->system_id, pg->control.system_id);
}

/* Also removes what ALTER SYSTEM has set: openGauss writes that to postgresql.conf. */
int og_repair(struct driver_ctx *ctx, struct err *e)
{
	struct dbd_report seen = {0}, after = {0};
	struct pg_role role;

	og_probe(ctx, &seen);
	if (!seen.is_accepting)
		return err_set(e, ERR_UNREACHABLE, "the server does not respond");
	TRY(pg_role_read(ctx, &role, e));
	if (seen.fault == DBD_FAULT_NONE)
		return ERR_OK;
	bool is_sync = seen.role == DBD_ROLE_PRIMARY && role.sync_members[0] != '\0';
	TRY(pg_durability_reset(ctx, is_sync, e));
	TRY(og_settings_write_durability(ctx, is_sync ? &role : NULL, e));
	TRY(og_reload(ctx, e));
	usleep(SETTLE_MS * 1000);
	ctx->needs_repair = false;
	og_probe(ctx, &after);
	if (!after.is_accepting || ctx->needs_repair)
		return err_set(e, ERR_TIMEOUT, "a reload did not help: %s", seen.fault_text);
	driver_note(ctx, ERR_REFUSED, "reloaded the required durability settings: %s", seen.fault_text);
	return ERR_OK;
}
