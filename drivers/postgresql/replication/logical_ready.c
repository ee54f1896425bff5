/* Which copies of logical slots may a promotion use? A slot is decoded with old rows of the catalogue, and the primary removes
 * those that no slot needs any more. From the moment at which this replica's physical slot there holds a catalog_xmin (it comes
 * with hot_standby_feedback), nothing goes that the copies need. What went before that moment was older than what the primary's
 * own slot needed then. So a copy is whole once it needs nothing older than that one did: the goal. It must also have got as
 * far as that slot had, and not be ahead of what is applied here.
 *
 * All this holds for one connection to one primary. Another primary, or the same one after a restart, writes another timeline:
 * what is noted for one timeline is void as soon as a file of the next one has arrived. A replica that was away for so long
 * that its physical slot may have been dropped is not believed either, until it has looked again. */
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/document.h"
#include "drivers/common/epoch.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/replication/upstream_session.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#define READY_FILE       "slots.ready" /* the server's start and timeline, then names, one a line; its time: of the last look */
#define READY_FILE_MAX   4096
#define PEER_LIMIT_MS    1000
#define ADVANCE_LIMIT_MS 2000
#define QUERY_LIMIT_MS   2000
#define READY_MAX_S      1800 /* the slot_ttl_s of an upstream that runs an earlier release */
#define LEAP_LIMIT_MS    5000
#define WAIT_POLLS       100
#define WAIT_POLL_MS     150

static int read_wanted(const struct driver_ctx *ctx, struct pg_slots *ret, struct err *e)
{
	AUTO(buf_done) struct buf text = {};

	TRY(document_read(ctx, "current", &text, e));
	pg_logical_want(text.data, ret);
	return ERR_OK;
}

/* buf, 48 bytes: when the server started, and the newest timeline that it has anything of. */
static int read_stamp(struct driver_ctx *ctx, char *buf, struct err *e)
{
	return pg_query_text(ctx,
	                     "SELECT (extract(epoch FROM pg_postmaster_start_time()) * 1000000)::int8 || ' ' || "
	                     "max(substr(name, "
	                     "1, 8) COLLATE \"C\") FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'",
	                     buf, 48, e);
}

/* --- of the upkeep --- */

struct look {
	PGconn *peer;
	char since[48];  /* timeline and process of the connection that it is about */
	uint32_t xmin;   /* the catalog_xmin that it holds there */
	PGresult *slots; /* the primary's logical ones */
	struct buf ready;
};

static void look_done(struct look *l)
{
	PQclear(l->slots);
	buf_done(&l->ready);
}

static uint32_t read_xmin(PGresult *r, int row)
{
	return (uint32_t)strtoul(PQgetvalue(r, row, 1), NULL, 10);
}

/* Transaction numbers go round. */
static bool is_older(uint32_t xmin, uint32_t than)
{
	return (int32_t)(xmin - than) < 0;
}

/* Nothing is known (*ret_is_known) while this replica is not connected, or not to a primary. In two steps: the goals must be
 * younger than the catalog_xmin of the physical slot. */
static int ask_primary(const struct pg_role *role, struct look *l, bool *ret_is_known, struct err *e)
{
	char sql[384];
	AUTO(PQclear_local) PGresult *r = nullptr;

	*ret_is_known = false;
	snprintf(sql, sizeof sql,
	         "SELECT substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8) || ' ' || active_pid, catalog_xmin "
	         "FROM "
	         "pg_replication_slots WHERE slot_name = '%s' AND active AND NOT pg_is_in_recovery()",
	         role->slot);
	TRY(pg_run(l->peer, sql, PEER_LIMIT_MS, &r, e));
	if (PQntuples(r) != 1)
		return ERR_OK;
	*ret_is_known = true;
	l->xmin = read_xmin(r, 0);
	if (!PQgetisnull(r, 0, 1))
		str_copy(l->since, sizeof l->since, PQgetvalue(r, 0, 0));
	return pg_run(l->peer,
	              "SELECT slot_name, catalog_xmin, confirmed_flush_lsn FROM pg_replication_slots WHERE "
	              "slot_type = 'logical' AND NOT temporary AND wal_status <> 'lost'",
	              PEER_LIMIT_MS, &l->slots, e);
}

static struct pg_goal *find_goal(struct pg *pg, const char *name, const struct look *l, int row)
{
	struct pg_goal *g = pg->goals;

	while (g < pg->goals + PG_SLOTS_MAX - 1 && g->name[0] != '\0' && strcmp(g->name, name) != 0)
		g++;
	if (strcmp(g->name, name) != 0) {
		str_copy(g->name, sizeof g->name, name);
		str_copy(g->flushed, sizeof g->flushed, PQgetvalue(l->slots, row, 2));
		g->xmin = read_xmin(l->slots, row);
		if (is_older(g->xmin, l->xmin))
			g->xmin = l->xmin;
	}
	return g;
}

/* A goal stays reached: a slot whose way on takes longer than this is still good. Only a session of the slot's own database may
 * move it on. */
static int follow_one(struct driver_ctx *ctx, const struct pg_slot *s, const char *until, struct pg_goal *g, struct err *e)
{
	char sql[1280];
	AUTO(PQclear_local) PGresult *r = nullptr;
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	TRY(pg_connect_database(ctx, s->database, QUERY_LIMIT_MS, &conn, e));
	snprintf(sql, sizeof sql,
	         "SELECT pg_replication_slot_advance(slot_name, x.lsn) FROM pg_replication_slots, (SELECT least('%s'::pg_lsn, "
	         "pg_last_wal_replay_lsn()) AS lsn) x WHERE slot_name = '%s' AND NOT active AND confirmed_flush_lsn < x.lsn;"
	         "SELECT pg_replication_slot_advance(slot_name, confirmed_flush_lsn) FROM pg_replication_slots WHERE "
	         "slot_name = '%s' AND confirmed_flush_lsn <= pg_last_wal_replay_lsn() AND " PG_SLOT_IS_EXPIRING_SQL ";"
	         "SELECT catalog_xmin FROM pg_replication_slots WHERE slot_name = '%s' AND plugin = '%s' AND database = "
	         "current_database() AND wal_status <> 'lost' AND confirmed_flush_lsn BETWEEN '%s' AND "
	         "pg_last_wal_replay_lsn()",
	         until, s->name, s->name, s->name, s->plugin, g->flushed);
	int rc = pg_run(conn, sql, ADVANCE_LIMIT_MS, &r, e);
	if (rc != ERR_OK) {
		g->is_reached = g->is_reached && rc == ERR_TIMEOUT;
		return rc;
	}
	g->is_reached = PQntuples(r) == 1 && !is_older((uint32_t)strtoul(PQgetvalue(r, 0, 0), NULL, 10), g->xmin);
	return ERR_OK;
}

static int follow_all(struct driver_ctx *ctx, const struct pg_slots *wanted, struct look *l, struct err *e)
{
	struct pg *pg = pg_of(ctx);
	int rc = ERR_OK, row;
	unsigned i;

	if (strcmp(pg->goals_since, l->since) != 0)
		memset(pg->goals, 0, sizeof pg->goals);
	str_copy(pg->goals_since, sizeof pg->goals_since, l->since);
	for (i = 0; i < wanted->count; i++) {
		const struct pg_slot *s = &wanted->slot[i];
		struct pg_goal *g;

		for (row = 0; row < PQntuples(l->slots) && strcmp(PQgetvalue(l->slots, row, 0), s->name) != 0;)
			row++;
		if (row == PQntuples(l->slots) || !pg_logical_is_here(ctx, s->name))
			continue;
		g = find_goal(pg, s->name, l, row);
		if (follow_one(ctx, s, PQgetvalue(l->slots, row, 2), g, rc == ERR_OK ? e : NULL) != ERR_OK && rc == ERR_OK)
			rc = err_wrap(e, "logical slot \"%s\"", s->name);
		if (g->is_reached && l->since[0] != '\0')
			buf_printf(&l->ready, "%s\n", s->name);
	}
	return rc;
}

/* stamp was read before the look: a server that was started anew since then is not the one that it is about. */
static int note_ready(struct driver_ctx *ctx, const char *stamp, const struct look *l, struct err *e)
{
	const char *names = l->ready.data != NULL ? l->ready.data : "", *timeline = strchr(stamp, ' ');
	char path[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf text = {};
	bool has_changed;

	if (timeline == NULL || strncmp(timeline + 1, l->since, 8) != 0)
		names = "";
	buf_printf(&text, "%s\n%s", stamp, names);
	TRY(file_update(driver_path(ctx, READY_FILE, path), text.data, &has_changed, e));
	if (has_changed)
		log_info(ctx->obj, "logical slots that are ready for a failover to this replica: %.*s",
		         names[0] != '\0' ? (int)strlen(names) - 1 : 4, names[0] != '\0' ? names : "none");
	if (!has_changed && utimensat(AT_FDCWD, path, NULL, 0) != 0)
		return err_set(e, ERR_IO, "could not set the modification time of \"%s\"", path);
	return ERR_OK;
}

int pg_logical_track(struct driver_ctx *ctx, const struct pg_role *role, struct err *e)
{
	struct pg_slots wanted;
	AUTO(look_done) struct look l = {};
	bool is_known = false;
	char stamp[48];

	TRY(read_wanted(ctx, &wanted, e));
	if (wanted.count == 0)
		return ERR_OK;
	TRY(read_stamp(ctx, stamp, e));
	TRY(pg_upstream_session(ctx, role, &l.peer, e));
	TRY(ask_primary(role, &l, &is_known, e));
	if (!is_known)
		return ERR_OK;
	/* The slots that could be followed are noted even if another one has failed. */
	int rc = follow_all(ctx, &wanted, &l, e);
	int noted = note_ready(ctx, stamp, &l, rc == ERR_OK ? e : NULL);
	TRY(rc);
	return noted;
}

/* --- of promotions --- */

int pg_logical_read_ready(struct driver_ctx *ctx, struct pg_slots *ret, struct err *e)
{
	char path[DRIVER_PATH_SIZE], stamp[48];
	AUTO(buf_done) struct buf text = {};
	struct stat st;

	ret->count = 0;
	TRY(read_stamp(ctx, stamp, e));
	driver_path(ctx, READY_FILE, path);
	if (stat(path, &st) != 0 ||
	    llabs((long long)(time(NULL) - st.st_mtim.tv_sec)) >= MIN(ctx->inst->slot_ttl_s, READY_MAX_S))
		return ERR_OK;
	TRY(file_read_tail(path, READY_FILE_MAX, &text, e));
	const char *at = text.data != NULL ? text.data : "";
	if (strncmp(at, stamp, strlen(stamp)) == 0 && at[strlen(stamp)] == '\n')
		for (at += strlen(stamp) + 1; *at != '\0' && ret->count < PG_SLOTS_MAX; at += strcspn(at, "\n") + 1)
			ret->count += sscanf(at, "%63[^\n]", ret->slot[ret->count].name) == 1;
	return ERR_OK;
}

void pg_logical_wait(struct driver_ctx *ctx)
{
	struct pg_slots wanted, ready;
	const char *missing = "";
	unsigned i, polls;

	if (read_wanted(ctx, &wanted, NULL) != ERR_OK)
		return;
	for (polls = 0; polls < WAIT_POLLS && missing != NULL; polls++) {
		missing = NULL;
		if (pg_logical_read_ready(ctx, &ready, NULL) != ERR_OK)
			return;
		for (i = 0; i < wanted.count; i++)
			if (pg_logical_is_here(ctx, wanted.slot[i].name) && pg_slots_find(&ready, wanted.slot[i].name) == NULL)
				missing = wanted.slot[i].name;
		if (missing != NULL)
			usleep(WAIT_POLL_MS * 1000);
	}
	if (missing != NULL)
		snprintf(ctx->note, sizeof ctx->note, "logical slot \"%s\" is not ready for a failover yet", missing);
}

/* Whoever moves it on at this moment is ours. PostgreSQL 13 cannot wait for the end of a session. */
static void drop(struct driver_ctx *ctx, const char *name)
{
	const char *end = PQserverVersion(pg_of(ctx)->conn) >= 140000 ? "pg_terminate_backend(active_pid, 1000)"
	                                                              : "pg_terminate_backend(active_pid), pg_sleep(0.2)";
	struct err e = ERR_INIT;
	char sql[512];

	snprintf(sql, sizeof sql,
	         "SELECT %s FROM pg_replication_slots WHERE slot_name = '%s' AND active;"
	         "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '%s' AND slot_type = "
	         "'logical'",
	         end, name, name);
	if (pg_query(ctx, sql, QUERY_LIMIT_MS, NULL, &e) == ERR_OK)
		log_warn(ctx->obj, "logical slot \"%s\" was not ready for the promotion -> dropped", name);
	else
		log_warn(ctx->obj, "logical slot \"%s\" was not ready for the promotion: %s -> it will be dropped later", name,
		         e.text);
}

/* A primary that is restarted in place, or has no logical slots: *ret is false. */
static int is_concerned(const struct driver_ctx *ctx, uint64_t epoch, struct pg_slots *ret_wanted, bool *ret, struct err *e)
{
	struct epochs epochs = {0};
	char path[DRIVER_PATH_SIZE];

	TRY(read_wanted(ctx, ret_wanted, e));
	TRY(epoch_read(driver_path(ctx, "epoch", path), &epochs, e));
	*ret = ret_wanted->count > 0 && epochs.promoted != epoch;
	return ERR_OK;
}

/* Drops the slots that are not in `ready`. No entry of the document has epoch 0: pg_logical_keep drops what could not be
 * dropped here, and says that it is lost. */
static int drop_others(struct driver_ctx *ctx, struct pg_slots *wanted, const struct pg_slots *ready, struct err *e)
{
	bool has_bad = false;

	for (unsigned i = 0; i < wanted->count; i++) {
		if (pg_slots_find(ready, wanted->slot[i].name) == NULL) {
			wanted->slot[i].epoch = 0;
			has_bad = true;
		}
	}
	if (has_bad)
		TRY(pg_logical_write_made(ctx, wanted, e));
	for (unsigned i = 0; i < wanted->count; i++)
		if (wanted->slot[i].epoch == 0 && pg_logical_is_here(ctx, wanted->slot[i].name))
			drop(ctx, wanted->slot[i].name);
	return ERR_OK;
}

int pg_logical_judge(struct driver_ctx *ctx, uint64_t epoch, struct err *e)
{
	struct pg_slots wanted, ready;
	bool has_any;

	TRY(is_concerned(ctx, epoch, &wanted, &has_any, e));
	if (!has_any)
		return ERR_OK;
	TRY(pg_logical_read_ready(ctx, &ready, e));
	return drop_others(ctx, &wanted, &ready, e);
}

void pg_logical_leap(struct driver_ctx *ctx, uint64_t epoch)
{
	/* The restore point is there because an empty file is not ended. */
	static const char sql[] =
	        "SELECT pg_switch_wal(); SELECT pg_create_restore_point('mha_promoted'); SELECT pg_switch_wal()";
	struct err e = ERR_INIT;
	struct pg_slots wanted;
	bool has_any, is_here = false;
	unsigned i;

	if (is_concerned(ctx, epoch, &wanted, &has_any, &e) != ERR_OK || !has_any)
		return;
	for (i = 0; i < wanted.count; i++)
		is_here = is_here || pg_logical_is_here(ctx, wanted.slot[i].name);
	if (!is_here || pg_query(ctx, sql, LEAP_LIMIT_MS, NULL, &e) == ERR_OK)
		return;
	/* A consumer notices a missing slot, but not missing changes. */
	log_warn(ctx->obj, "could not skip a WAL file for the consumers of logical slots: %s -> dropping the slots", e.text);
	if (drop_others(ctx, &wanted, &(struct pg_slots){0}, &e) != ERR_OK)
		log_warn(ctx->obj, "consumers of logical slots that were ahead of this replica may miss changes: %s", e.text);
}
