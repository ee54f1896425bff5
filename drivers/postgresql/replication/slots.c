/* Replication slots, so that a member finds the WAL it needs wherever it comes back to. A member claims a slot of its own at
 * the server it follows. Every standby keeps the slots of its upstream as well, moved on as theirs are, and one for the
 * upstream itself: after a promotion the others find theirs at the new primary. A slot that nobody has used for slot_ttl_s is
 * dropped, and so is an unused one whose WAL takes too much of the disk. */
#include "core/base/clock.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/log_space.h"
#include "drivers/pgbase/replication/login.h"
#include "drivers/pgbase/server/certificate.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/database.h"
#include "drivers/pgbase/server/layout.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/pgbase/server/wraparound.h"
#include "drivers/postgresql/log/log.h"
#include "drivers/postgresql/replication/archive_backlog.h"
#include "drivers/postgresql/replication/old_wal.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/replication/upstream_session.h"
#include "drivers/postgresql/server/hba.h"
#include "drivers/postgresql/server/limits.h"
#include "drivers/postgresql/server/lost_clients.h"
#include "drivers/postgresql/server/restore_command.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define CLAIM_LIMIT_MS 500
#define SLOW_EVERY_MS  10000
#define PEER_LIMIT_MS  1000
#define QUERY_LIMIT_MS 2000
#define NON_MEMBER_MS  1800000 /* for a slot that is no member's, as after the removal of a node */
#define ORPHAN_MS      60000 /* at a standby: the upstream no longer has it, and whoever claimed it here has had time to connect */

#define DROP_UNUSED "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '%s' AND NOT active"

static const char prefix[] = "mha_";

/* Slot names know neither "-" nor two names for one member. */
char *pg_slot_name(const char *node, char *buf)
{
	size_t len = (size_t)snprintf(buf, PG_SLOT_SIZE, "%s", prefix);

	for (; *node != '\0' && len + 3 < PG_SLOT_SIZE; node++) {
		buf[len++] = *node == '-' ? '_' : *node;
		if (*node == '-' || *node == '_')
			buf[len++] = *node == '-' ? 'd' : '_';
	}
	buf[len] = '\0';
	return buf;
}

static bool is_ours(const char *slot)
{
	return strncmp(slot, prefix, sizeof prefix - 1) == 0;
}

static bool is_permanent(struct driver_ctx *ctx, const char *slot)
{
	return pg_permanent_has(&pg_of(ctx)->permanent, slot);
}

/* One that has lost its WAL is of no use: it is made anew. */
void pg_slot_add_create(struct buf *sql, const char *slot)
{
	buf_printf(
	        sql,
	        "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '%s' AND wal_status = "
	        "'lost' AND NOT active; SELECT pg_create_physical_replication_slot('%s', true) WHERE NOT EXISTS (SELECT FROM "
	        "pg_replication_slots WHERE slot_name = '%s');",
	        slot, slot, slot);
}

static int create_at(PGconn *conn, const char *slot, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};
	int rc, tries = 2; /* two of our processes may create it at once: the second time it is there */

	pg_slot_add_create(&sql, slot);
	do
		rc = pg_run(conn, sql.data, CLAIM_LIMIT_MS, NULL, e);
	while (rc == ERR_SQL && --tries > 0);
	return rc;
}

/* Replication matters more than its slot. A server that refuses one (max_replication_slots) is followed without; one that does
 * not answer now is asked again by pg_upkeep. */
void pg_slot_claim(struct driver_ctx *ctx, const struct dbd_msg *order, struct pg_role *role)
{
	struct err e = ERR_INIT;
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	pg_slot_name(ctx->cfg->node, role->slot);
	if (pg_connect_peer(ctx, order, CLAIM_LIMIT_MS, &conn, &e) != ERR_OK)
		return;
	if (create_at(conn, role->slot, &e) != ERR_SQL)
		return;
	log_warn(ctx->obj, "could not create a replication slot on node \"%s\": %s -> streaming without one", order->peer_node,
	         e.text);
	role->slot[0] = '\0';
}

static struct pg_slot_seen *find_seen(struct pg *pg, const char *slot)
{
	struct pg_slot_seen *oldest = &pg->slots[0];
	int i;

	for (i = 0; i < PG_SLOTS_MAX; i++) {
		if (strcmp(pg->slots[i].name, slot) == 0)
			return &pg->slots[i];
		if (pg->slots[i].used_ms < oldest->used_ms)
			oldest = &pg->slots[i];
	}
	str_copy(oldest->name, sizeof oldest->name, slot);
	oldest->used_ms = clock_now_ms();
	oldest->was_active = false;
	return oldest;
}

/* Create slot here if need be, and let go of WAL before until, an SQL expression. Each in a statement of its own: one that
 * fails must not keep the others from being made. */
static int mirror_one(struct driver_ctx *ctx, const char *slot, const char *until, struct err *e)
{
	AUTO(buf_done) struct buf sql = {};

	pg_slot_add_create(&sql, slot);
	buf_printf(&sql,
	           "SELECT pg_replication_slot_advance(slot_name, x.lsn) FROM pg_replication_slots, (SELECT least(%s, "
	           "pg_last_wal_replay_lsn()) AS lsn) x WHERE slot_name = '%s' AND NOT active AND restart_lsn < x.lsn;",
	           until, slot);
	int rc = pg_query(ctx, sql.data, QUERY_LIMIT_MS, NULL, e);
	find_seen(pg_of(ctx), slot)->used_ms = clock_now_ms();
	TRY(rc);
	if (strcmp(slot, PG_ARCHIVE_SLOT) == 0)
		TRY(pg_backlog_compare(ctx, until, e));
	return ERR_OK;
}

/* The upstream's own way back begins at the last checkpoint that both have. */
static int mirror_all(struct driver_ctx *ctx, const struct pg_role *role, PGresult *r, struct err *e)
{
	char own[PG_SLOT_SIZE], upstream[PG_SLOT_SIZE], until[48];
	int i, rc;

	pg_slot_name(ctx->cfg->node, own);
	pg_slot_name(role->upstream, upstream);
	rc = mirror_one(ctx, upstream, "(SELECT redo_lsn FROM pg_control_checkpoint())", e);
	for (i = 0; i < PQntuples(r); i++) {
		const char *slot = PQgetvalue(r, i, 0);

		if (strcmp(slot, own) == 0 || strcmp(slot, upstream) == 0 || (!is_ours(slot) && !is_permanent(ctx, slot)))
			continue;
		snprintf(until, sizeof until, "'%.24s'::pg_lsn", PQgetvalue(r, i, 1));
		if (mirror_one(ctx, slot, until, rc == ERR_OK ? e : NULL) != ERR_OK && rc == ERR_OK)
			rc = (int)e->code;
	}
	return rc;
}

/* A member that streams from this standby has no use for the slot that it has left at the upstream. Done rarely, because the
 * member may just have claimed that slot to move back, and must then claim it again. */
static void release_cascaded(struct driver_ctx *ctx, PGconn *upstream)
{
	static int64_t due_ms;
	char sql[256];
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (clock_now_ms() < due_ms)
		return;
	due_ms = clock_now_ms() + ORPHAN_MS;
	if (pg_query(ctx,
	             "SELECT slot_name FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid "
	             "WHERE application_name <> 'pg_basebackup'",
	             QUERY_LIMIT_MS, &r, NULL) != ERR_OK)
		return;
	for (int i = 0; i < PQntuples(r); i++) {
		snprintf(sql, sizeof sql, DROP_UNUSED, PQgetvalue(r, i, 0));
		if (is_ours(PQgetvalue(r, i, 0)) && pg_run(upstream, sql, PEER_LIMIT_MS, NULL, NULL) != ERR_OK)
			break;
	}
}

/* The upstream comes first: the server here may need WAL, and with it the slot, before it answers. *ret is returned:
 * PQclear. */
static int ask_upstream(struct driver_ctx *ctx, const struct pg_role *role, PGresult **ret, struct err *e)
{
	static const char sql[] = "SELECT slot_name, restart_lsn FROM pg_replication_slots WHERE slot_type = 'physical' AND "
	                          "NOT temporary AND restart_lsn IS NOT NULL";
	PGconn *conn;

	TRY(pg_upstream_session(ctx, role, &conn, e));
	if (role->slot[0] != '\0' && create_at(conn, role->slot, e) != ERR_OK)
		return err_wrap(e, "slots of node \"%s\"", role->upstream);
	if (pg_run(conn, sql, PEER_LIMIT_MS, ret, e) != ERR_OK)
		return err_wrap(e, "slots of node \"%s\"", role->upstream);
	release_cascaded(ctx, conn);
	return ERR_OK;
}

static int drop_if_on_peer(struct driver_ctx *ctx, PGconn *peer, const char *slot, struct err *e)
{
	char sql[256];
	AUTO(PQclear_local) PGresult *r = nullptr;

	snprintf(sql, sizeof sql, "SELECT FROM pg_replication_slots WHERE slot_name = '%s' AND failover", slot);
	TRY(pg_run(peer, sql, PEER_LIMIT_MS, &r, e));
	snprintf(sql, sizeof sql, "SELECT pg_drop_replication_slot('%s')", slot);
	if (PQntuples(r) > 0) {
		TRY(pg_query(ctx, sql, QUERY_LIMIT_MS, NULL, e));
		driver_note(ctx, ERR_OK, "dropped the outdated failover slot \"%s\", so that the primary's can be synchronized",
		            slot);
	}
	return ERR_OK;
}

/* PostgreSQL 17 synchronizes no slot to a former primary while it still has its original of one. */
static int drop_stale_failover_slots(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	PGconn *conn = NULL;
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (PQserverVersion(pg_of(ctx)->conn) < 170000)
		return ERR_OK;
	TRY(pg_query(ctx,
	             "SELECT slot_name FROM pg_replication_slots WHERE failover AND NOT synced AND NOT active AND "
	             "pg_is_in_recovery() AND current_setting('sync_replication_slots')::bool",
	             QUERY_LIMIT_MS, &r, e));
	if (PQntuples(r) > 0)
		TRY(pg_upstream_session(ctx, role, &conn, e));
	for (int i = 0; i < PQntuples(r); i++)
		TRY(drop_if_on_peer(ctx, conn, PQgetvalue(r, i, 0), e));
	return ERR_OK;
}

static int keep_permanent(struct driver_ctx *ctx, struct err *e)
{
	const struct pg_permanent *p = &pg_of(ctx)->permanent;
	AUTO(buf_done) struct buf sql = {};

	for (unsigned i = 0; i < p->count; i++)
		if (is_permanent(ctx, p->slot[i].name))
			pg_slot_add_create(&sql, p->slot[i].name);
	if (sql.len > 0)
		TRY(pg_query(ctx, sql.data, QUERY_LIMIT_MS, NULL, e));
	return ERR_OK;
}

/* The list may be newer than this process. */
static bool is_members(const struct driver_ctx *ctx, const char *slot)
{
	char path[DRIVER_PATH_SIZE], name[PG_SLOT_SIZE];
	struct peer_list peers;

	if (peer_list_load(driver_path(ctx, PEER_LIST_FILE, path), &peers, NULL) != ERR_OK)
		peers = ctx->peers;
	for (char *rest = peers.names; rest != NULL;)
		if (strcmp(pg_slot_name(strsep(&rest, ","), name), slot) == 0)
			return true;
	return false;
}

/* Time is counted since this process has known the slot: a restart of mha-dbd gives a member more of it. Copies of the
 * upstream's slots, by which nobody has ever received from here, get orphan_ms only. */
static int drop_unused(struct driver_ctx *ctx, int64_t orphan_ms, struct err *e)
{
	int64_t ttl_ms = (int64_t)ctx->inst->slot_ttl_s * 1000;
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_query(ctx,
	             "SELECT slot_name, active OR (slot_name = '" PG_ARCHIVE_SLOT "' AND NOT pg_is_in_recovery() AND "
	             "current_setting('archive_mode') = 'on'), greatest(0, CASE WHEN pg_is_in_recovery() "
	             "THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - restart_lsn), "
	             "pg_size_bytes(current_setting('wal_keep_size'))"
	             " FROM pg_replication_slots WHERE slot_type = 'physical' AND slot_name ^@ 'mha_'",
	             QUERY_LIMIT_MS, &r, e));
	for (int i = 0; i < PQntuples(r); i++) {
		const char *slot = PQgetvalue(r, i, 0);
		struct pg_slot_seen *seen = find_seen(pg_of(ctx), slot);
		int64_t unused_ms = clock_now_ms() - seen->used_ms, limit_ms = seen->was_active ? ttl_ms : orphan_ms;
		uint64_t held_bytes = strtoull(PQgetvalue(r, i, 2), NULL, 10),
		         kept_bytes = strtoull(PQgetvalue(r, i, 3), NULL, 10);
		bool is_too_large = held_bytes > MAX(kept_bytes, log_space_limit(ctx, ctx->driver->log_dir, held_bytes));

		if (unused_ms > NON_MEMBER_MS && !is_members(ctx, slot))
			limit_ms = NON_MEMBER_MS;
		if (PQgetvalue(r, i, 1)[0] == 't') {
			seen->used_ms = clock_now_ms();
			seen->was_active = true;
		} else if ((unused_ms > limit_ms || is_too_large) && !is_permanent(ctx, slot)) {
			char sql[256];

			snprintf(sql, sizeof sql, DROP_UNUSED, slot);
			TRY(pg_query(ctx, sql, QUERY_LIMIT_MS, NULL, e));
			log_warn(ctx->obj,
			         "replication slot \"%s\" was not used for %" PRId64 " s and keeps %" PRIu64
			         " MB of WAL -> dropped",
			         slot, unused_ms / 1000, held_bytes >> 20);
		}
	}
	return ERR_OK;
}

/* drop_unused decides how long our slots stay. A permanent slot may expire on the primary, where its consumer uses it. */
static int renew_idle(struct driver_ctx *ctx, bool is_standby, struct err *e)
{
	static const char idle_sql[] = "SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'physical' AND "
	                               "(NOT pg_is_in_recovery() OR restart_lsn <= pg_last_wal_replay_lsn()) AND "
	                               PG_SLOT_IS_EXPIRING_SQL;
	AUTO(PQclear_local) PGresult *r = nullptr;
	char sql[256];

	if (PQserverVersion(pg_of(ctx)->conn) < 180000)
		return ERR_OK;
	TRY(pg_query(ctx, idle_sql, QUERY_LIMIT_MS, &r, e));
	for (int i = 0; i < PQntuples(r); i++) {
		const char *slot = PQgetvalue(r, i, 0);

		if (!is_ours(slot) && !(is_standby && is_permanent(ctx, slot)))
			continue;
		snprintf(sql, sizeof sql,
		         "SELECT pg_replication_slot_advance(slot_name, restart_lsn) FROM pg_replication_slots "
		         "WHERE slot_name = '%s' AND NOT active AND restart_lsn IS NOT NULL",
		         slot);
		TRY(pg_query(ctx, sql, QUERY_LIMIT_MS, nullptr, e));
	}
	return ERR_OK;
}

/* A server that demands more than a replica has (max_connections and its like) says so in its WAL. From version 14 on the
 * replica pauses its replay there. It keeps streaming, so nothing shows until its disk is full. If replay is resumed, it exits,
 * and the next start uses the required values (server/limits.h). A replay that is paused for another reason stays paused. */
static int resume_replay(struct driver_ctx *ctx, struct err *e)
{
	const char *low = NULL;
	bool is_paused;

	TRY(pg_query_true(ctx, "SELECT pg_is_wal_replay_paused()", &is_paused, e));
	if (is_paused)
		TRY(pg_limits_find_low(ctx, &low, e));
	if (low == NULL)
		return ERR_OK;
	log_warn(ctx->obj, "recovery paused: %s is lower than on the primary -> restarting with the primary's value", low);
	return pg_query(ctx, "SELECT pg_wal_replay_resume()", QUERY_LIMIT_MS, NULL, e);
}

/* theirs: the upstream's slots, or NULL if they are unknown. */
static int keep_for_role(struct driver_ctx *ctx, const struct pg_role *role, PGresult *theirs, bool *ret_is_standby,
                         struct err *e)
{
	TRY(pg_is_standby(ctx, ret_is_standby, e));
	if (!*ret_is_standby) {
		/* It is never active, so only its size limits it. */
		find_seen(pg_of(ctx), PG_BACKUP_SLOT)->used_ms = clock_now_ms();
		return keep_permanent(ctx, e);
	}
	TRY(resume_replay(ctx, e));
	if (theirs == NULL)
		return ERR_OK;
	TRY(mirror_all(ctx, role, theirs, e));
	TRY(pg_logical_track(ctx, role, e));
	return drop_stale_failover_slots(ctx, role, e);
}

static int keep_slots(struct driver_ctx *ctx, struct err *e)
{
	int64_t orphan_ms = (int64_t)ctx->inst->slot_ttl_s * 1000;
	AUTO(PQclear_local) PGresult *theirs = nullptr;
	struct err why = ERR_INIT;
	struct pg_role role;
	bool is_standby = false;
	int asked = ERR_OK;

	TRY(pg_role_read(ctx, &role, e));
	TRY(pg_permanent_read(ctx, &pg_of(ctx)->permanent, e));
	if (role.upstream[0] != '\0')
		asked = ask_upstream(ctx, &role, &theirs, &why);
	int rc = keep_for_role(ctx, &role, theirs, &is_standby, e);
	pg_upstream_release(ctx, &role);
	TRY(rc);
	/* Only who has just seen the upstream's slots knows which of its own are nobody's. */
	if (theirs != NULL && is_standby && orphan_ms > ORPHAN_MS)
		orphan_ms = ORPHAN_MS;
	TRY(pg_permanent_drop(ctx, &pg_of(ctx)->permanent, e));
	TRY(drop_unused(ctx, orphan_ms, e));
	TRY(renew_idle(ctx, is_standby, e));
	if (asked != ERR_OK)
		return err_set(e, (enum err_code)asked, "%s", why.text);
	return ERR_OK;
}

static int keep_layout(struct driver_ctx *ctx, struct err *e)
{
	return pg_layout_check(ctx, true, e);
}

/* After a new error the guard has the configuration applied again, which restores the file. */
static int check_hba(struct driver_ctx *ctx, struct err *e)
{
	if (pg_hba_is_modified(ctx))
		return err_set(e, ERR_REFUSED, PG_HBA " was changed");
	return ERR_OK;
}

typedef int task_fn(struct driver_ctx *ctx, struct err *e);

/* Returns the first error. An error may last, and must not keep the other tasks from their work. tasks ends with NULL. */
static int run_tasks(struct driver_ctx *ctx, task_fn *const *tasks, struct err *e)
{
	int rc = ERR_OK;

	for (; *tasks != nullptr; tasks++) {
		struct err why = ERR_INIT;

		if ((*tasks)(ctx, &why) != ERR_OK && rc == ERR_OK)
			rc = err_set(e, why.code, "%s", why.text);
	}
	return rc;
}

/* What changes over hours is checked less often. A new server is checked immediately, and a failed check in every round. */
static int keep_slowly_changing(struct driver_ctx *ctx, struct err *e)
{
	static int64_t due_ms; /* a process maintains one server at a time */
	static pid_t pid;
	int rc;

	if (pid == ctx->server_pid && clock_now_ms() < due_ms)
		return ERR_OK;
	rc = run_tasks(ctx, (task_fn *const[]){keep_layout, pg_local_slots_warn, pg_wraparound_keep, nullptr}, e);
	pid = ctx->server_pid;
	due_ms = rc == ERR_OK ? clock_now_ms() + SLOW_EVERY_MS : 0;
	return rc;
}

/* Most urgent first: an archive that blocks fills the disk. */
int pg_upkeep(struct driver_ctx *ctx, struct err *e)
{
	static task_fn *const tasks[] = {
	        check_hba,
	        pg_archive_keep,
	        pg_timelines_tell,
	        pg_login_keep,
	        pg_database_keep,
	        pg_certificate_keep,
	        keep_slots,
	        keep_slowly_changing,
	        pg_restore_command_keep,
	        pg_timelines_stop_expecting,
	        pg_lost_clients_end,
	        pg_old_wal_remove,
	        nullptr,
	};

	return run_tasks(ctx, tasks, e);
}
