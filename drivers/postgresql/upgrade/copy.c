#include "drivers/postgresql/upgrade/copy.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/common/meter.h"
#include "drivers/common/progress.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/backup/backup_wal.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#define EARLY            UPGRADE_WORK "/early"
#define SLOT             "'mha__upgrade'"
#define PAGE_MAX         32768
#define CHECKPOINT_BYTES 256 /* more than its record and a page header */
#define FETCH_MS         1000
#define ROUNDS_MAX       4
#define CAUGHT_UP_BYTES  (32 << 20)

/* Patterns of paths in the data directory. A tablespace_map would link a copy to the instance's own tablespaces. */
#define MAIN_FORK   "@(base|pg_tblspc)/*/+([0-9])?(.+([0-9]))"
#define SEGMENT     "pg_wal/+([0-9A-F])?(.partial)"
#define UNUSED      "@(?(pg_)log?(/*)|postmaster.*|*.signal|backup_label*|tablespace_map*|*/pgsql_tmp*|pg_wal/*/*)"
#define NOT_IN_BASE "@(" UNUSED "|" SEGMENT "|pg_@(replslot|dynshmem|notify|serial|snapshots|stat_tmp|subtrans)/*)"

#define DATABASES "(SELECT string_agg(oid || ' ' || xmin, ',' ORDER BY oid) FROM pg_database)"

struct copy {
	const struct upgrade *u;
	char early[PATH_MAX];
	struct pg_wal wal; /* the instance's */
	uint64_t fetched;  /* the early copy has the WAL up to here */
	uint64_t replayed; /* the start of the record from which it continues */
	/* While the server runs. */
	const struct backup_upgrade *order;
	uint64_t bytes, total_bytes;
	int64_t fetch_ms;
	/* Afterwards. */
	const char *dir;
};

static bool matches(const char *pattern, const char *path)
{
	return fnmatch(pattern, path, FNM_EXTMATCH) == 0;
}

static bool is_unlogged(const struct tree_entry *file)
{
	const char *name = strrchr(file->path, '/');
	char init[PATH_MAX];

	snprintf(init, sizeof init, "%.*s_init", (int)(strchrnul(name, '.') - file->path), file->path);
	return matches(MAIN_FORK, file->relative) && file_exists(init);
}

static int refuse_user_slot(const char *, const char *name, const void *, struct err *)
{
	return matches("mha_*", name) ? ERR_OK : ERR_EXISTS;
}

/* From version 17, pg_upgrade decodes the WAL that logical slots retain. */
static bool needs_all_wal(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];

	return bin_dir_data_major(ctx->inst->data_dir) >= 17 &&
	       file_each_entry(pg_data_path(ctx, "pg_replslot", path), refuse_user_slot, NULL, NULL) != ERR_OK;
}

/* Replay reproduces the main fork of a logged relation, except that of a sequence, which is logged ahead and has one page. */
enum upgrade_copy_time upgrade_copy_time_of(const struct driver_ctx *ctx, const struct tree_entry *file)
{
	if (matches(UNUSED, file->relative) || (matches(SEGMENT, file->relative) && !needs_all_wal(ctx)))
		return UPGRADE_COPY_NEVER;
	if (file->bytes > PAGE_MAX && matches(MAIN_FORK, file->relative) && !is_unlogged(file))
		return UPGRADE_COPY_EARLY;
	return UPGRADE_COPY_LATE;
}

static int open_copy(struct copy *c, const struct pg_control *control, struct err *e)
{
	backup_path(c->u->copy, EARLY, c->early);
	c->wal.data_dir = c->u->ctx->inst->data_dir;
	c->wal.segment_bytes = control->segment_bytes;
	c->wal.page_bytes = control->page_bytes;
	return pg_history_read(c->u->ctx, control->timeline, &c->wal.history, e);
}

/* Replaces earlier copies, which may be partial. The last segment may not exist yet. */
static int copy_wal(const struct copy *c, uint64_t from, uint64_t until, const char *dir, struct err *e)
{
	char source[PG_WAL_PATH_SIZE], target[PATH_MAX];

	for (from -= from % c->wal.segment_bytes; from < until; from += c->wal.segment_bytes) {
		pg_backup_segment(&c->wal, from, source);
		TRY(file_remove(backup_path(dir, source + strlen(c->wal.data_dir) + 1, target), e));
		int rc = tree_copy_rest(source, target, e);
		if (rc == ERR_NOTFOUND && until - from < CHECKPOINT_BYTES)
			break;
		TRY(rc);
	}
	return ERR_OK;
}

/* Replaying the creation of a tablespace would write into the instance's own directory for it. */
static int check_wal(const struct copy *c, uint64_t checkpoint, struct err *e)
{
	struct pg_scan scan = pg_backup_scan_from(&c->wal, c->replayed);
	struct pg_wal wal = c->wal;
	char locations[PATH_MAX];

	TRY(file_make_dirs(backup_path(c->early, "mha.created", locations), 0700, e));
	wal.data_dir = c->early;
	scan.locations = locations;
	TRY(pg_wal_scan(&wal, DRIVER_COPY_MS, &scan, e));
	if (scan.last < checkpoint)
		return err_set(e, ERR_IO, "the WAL is incomplete at " PG_LSN, PG_LSN_PARTS(scan.end));
	if (!file_is_empty_dir(locations))
		return err_set(e, ERR_REFUSED, "a tablespace was created meanwhile");
	return ERR_OK;
}

/* The server finds the WAL in pg_wal. Its restore_command only shows progress. */
static int run_recovery(const struct copy *c, uint64_t checkpoint, struct err *e)
{
	char path[PATH_MAX], target[64];
	bool has_spaces = !file_is_empty_dir(backup_path(c->early, "pg_tblspc", path));
	const char *options[] = {target, "--recovery_target_timeline=current", "--recovery_target_action=shutdown",
	                         "--restore_command=echo %f; false", "--hot_standby=off", "--unix_socket_directories=.",
	                         /* Releases before August 2022 lack this setting. */
	                         has_spaces ? "--allow_in_place_tablespaces=on" : NULL, NULL};

	snprintf(target, sizeof target, "--recovery_target_lsn=" PG_LSN, PG_LSN_PARTS(checkpoint));
	TRY(upgrade_copy_settings(c->u, c->early, e));
	TRY(file_write(backup_path(c->early, "recovery.signal", path), "", 0, e));
	return upgrade_run_server(c->u, c->early, options, e);
}

/* Promise 2: the early copy counts only if PostgreSQL has shut it down at the very checkpoint of the instance's control file.
 */
static int replay_to(struct copy *c, const struct pg_control *wanted, struct err *e)
{
	struct pg_control reached;

	TRY(copy_wal(c, c->fetched, wanted->checkpoint + CHECKPOINT_BYTES, c->early, e));
	TRY(check_wal(c, wanted->checkpoint, e));
	TRY(run_recovery(c, wanted->checkpoint, e));
	TRY(pg_read_control_within(c->u->ctx, c->early, BACKUP_SQL_MS, &reached, e));
	if (strcmp(reached.state, PG_SHUT_DOWN " in recovery") != 0 || strcmp(reached.system_id, wanted->system_id) != 0 ||
	    reached.checkpoint != wanted->checkpoint || reached.checkpoint_timeline != wanted->checkpoint_timeline)
		return err_set(e, ERR_IO, "its recovery did not reach the checkpoint at " PG_LSN,
		               PG_LSN_PARTS(wanted->checkpoint));
	c->fetched = c->replayed = wanted->checkpoint;
	return ERR_OK;
}

/* The slot and backup mode belong to one session, so this must not reconnect. */
static int query(const struct copy *c, const char *sql, PGresult **ret, struct err *e)
{
	int rc;

	progress_assume(true); /* the server may be writing a checkpoint */
	rc = pg_run(pg_of(c->u->ctx)->conn, sql, DRIVER_COPY_MS, ret, e);
	progress_assume(false);
	return rc;
}

/* Takes the complete segments, so that a long copy does not fill the server's WAL disk. */
static int fetch_wal(struct copy *c, struct err *e)
{
	char sql[128];
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(query(c, "SELECT pg_current_wal_flush_lsn()", &r, e));
	uint64_t until = pg_parse_lsn(PQgetvalue(r, 0, 0));
	until -= until % c->wal.segment_bytes;
	c->fetch_ms = clock_now_ms() + FETCH_MS;
	if (until <= c->fetched)
		return ERR_OK;
	TRY(copy_wal(c, c->fetched, until, c->early, e));
	c->fetched = until;
	snprintf(sql, sizeof sql, "SELECT pg_replication_slot_advance(" SLOT ", '" PG_LSN "')", PG_LSN_PARTS(until));
	return query(c, sql, NULL, e);
}

static int copy_live_entry(const struct tree_entry *entry, void *arg, struct err *e)
{
	struct copy *c = arg;
	char to[PATH_MAX];

	backup_path(c->early, entry->relative, to);
	if (entry->is_dir)
		return file_make_dirs(to, 0700, e);
	if (is_unlogged(entry))
		return ERR_OK;
	int rc = tree_copy_rest(entry->path, to, e);
	if (rc == ERR_NOTFOUND)
		return ERR_OK;
	TRY(rc);
	if (entry->bytes > c->wal.segment_bytes) /* one large flush would hold up the server's commits */
		TRY(file_sync(to, e));
	c->bytes = MIN(c->bytes + entry->bytes, c->total_bytes);
	if (clock_now_ms() < c->fetch_ms)
		return ERR_OK;
	TRY(c->order->progress("copying", c->bytes, c->total_bytes, e));
	return fetch_wal(c, e);
}

static int take_base(struct copy *c, struct err *e)
{
	const struct tree_visitor visitor = {.visit = copy_live_entry, .arg = c, .skipped = NOT_IN_BASE, .may_vanish = true};
	const char *start = "SELECT pg_backup_start('mha4rdb upgrade', true), " DATABASES;
	const char *stop = "SELECT labelfile, " DATABASES " FROM pg_backup_stop(false)";
	AUTO(PQclear_local) PGresult *before = nullptr, *after = nullptr;
	char path[PATH_MAX];

	if (bin_dir_data_major(c->wal.data_dir) < 15) {
		start = "SELECT pg_start_backup('mha4rdb upgrade', true, false), " DATABASES;
		stop = "SELECT labelfile, " DATABASES " FROM pg_stop_backup(false, false)";
	}
	TRY(file_make_dirs(c->early, 0700, e));
	TRY(file_make_dirs(backup_path(c->early, "pg_wal", path), 0700, e));
	TRY(query(c, start, &before, e));
	c->fetched = c->replayed = pg_parse_lsn(PQgetvalue(before, 0, 0));
	TRY(tree_visit(&(struct tree){c->wal.data_dir, pg_linked_dirs}, &visitor, e));
	TRY(query(c, stop, &after, e));
	/* Replay would create a database from its template as that was copied, which may be later. */
	if (strcmp(PQgetvalue(before, 0, 1), PQgetvalue(after, 0, 1)) != 0)
		return err_set(e, ERR_REFUSED, "a database was created, altered or dropped meanwhile");
	return file_update(backup_path(c->early, "backup_label", path), PQgetvalue(after, 0, 0), NULL, e);
}

static int catch_up(struct copy *c, struct err *e)
{
	struct pg_control control;

	TRY(c->order->progress("replaying", 0, 0, e));
	progress_assume(true); /* a flush shows in no counter */
	int rc = tree_sync(&(struct tree){c->u->copy, NULL}, e);
	progress_assume(false);
	TRY(rc);
	TRY(fetch_wal(c, e));
	TRY(query(c, "CHECKPOINT", NULL, e));
	TRY(pg_read_control_within(c->u->ctx, c->wal.data_dir, BACKUP_SQL_MS, &control, e));
	return replay_to(c, &control, e);
}

static int copy_running(struct copy *c, struct err *e)
{
	struct driver_ctx *ctx = c->u->ctx;
	struct pg_control control;

	TRY(pg_query(ctx, "SELECT pg_create_physical_replication_slot(" SLOT ", true, true)", BACKUP_SQL_MS, NULL, e));
	TRY(pg_read_control_within(ctx, ctx->inst->data_dir, BACKUP_SQL_MS, &control, e));
	TRY(open_copy(c, &control, e));
	TRY(take_base(c, e));
	for (int round = 0; round < ROUNDS_MAX; round++) {
		uint64_t from = c->replayed;

		TRY(catch_up(c, e));
		if (c->replayed - from <= CAUGHT_UP_BYTES)
			break;
	}
	return ERR_OK;
}

int upgrade_copy_early(const struct upgrade *u, struct backup_upgrade *order, uint64_t total_bytes, struct err *e)
{
	struct copy c = {.u = u, .order = order, .total_bytes = total_bytes};
	int rc = copy_running(&c, e);

	pg_disconnect(pg_of(u->ctx)); /* drops the slot */
	if (rc == ERR_OK)
		return ERR_OK;
	(void)err_wrap(e, "the data could not be copied before the outage");
	upgrade_warn(order, e->text);
	return file_remove_tree(backup_path(u->copy, EARLY, c.early), true, e);
}

/* A replayed file may lack empty pages at its end, because extending a relation is not logged. */
static int copy_stopped_entry(const struct tree_entry *entry, void *arg, struct err *e)
{
	const struct copy *c = arg;
	char early[PATH_MAX], to[PATH_MAX];
	enum upgrade_copy_time when;
	struct stat st;

	backup_path(c->dir, entry->relative, to);
	if (entry->is_dir)
		return file_make_dirs(to, 0700, e);
	when = upgrade_copy_time_of(c->u->ctx, entry);
	if (when == UPGRADE_COPY_NEVER)
		return ERR_OK;
	backup_path(c->early, entry->relative, early);
	if (when != UPGRADE_COPY_EARLY || lstat(early, &st) != 0 || (uint64_t)st.st_size > entry->bytes ||
	    rename(early, to) != 0)
		(void)unlink(early); /* only frees space */
	return tree_copy_rest(entry->path, to, e);
}

static int replay_rest(struct copy *c, const struct pg_control *wanted, struct err *e)
{
	struct pg_control early;

	TRY(pg_read_control_within(c->u->ctx, c->early, BACKUP_SQL_MS, &early, e));
	c->fetched = c->replayed = early.checkpoint;
	return replay_to(c, wanted, e);
}

int upgrade_copy_finish(const struct upgrade *u, const struct pg_control *control, const char *dir, struct err *e)
{
	struct copy c = {.u = u, .dir = dir};
	const struct tree_visitor visitor = {.visit = copy_stopped_entry, .arg = &c, .skipped = UNUSED};

	TRY(open_copy(&c, control, e));
	if (file_exists(c.early) && replay_rest(&c, control, e) != ERR_OK) {
		driver_note(u->ctx, ERR_EXISTS, "the upgrade copies all data again, because its early copy is out of date: %s",
		            e->text);
		TRY(file_remove_tree(c.early, true, e));
	}
	TRY(file_make_dirs(dir, 0700, e));
	meter_start(dir, "pg_wal", 0);
	int rc = tree_visit(&(struct tree){c.wal.data_dir, pg_linked_dirs}, &visitor, e);
	meter_stop();
	TRY(rc);
	TRY(copy_wal(&c, control->checkpoint, control->checkpoint + CHECKPOINT_BYTES, dir, e));
	return file_remove_tree(c.early, true, e);
}
