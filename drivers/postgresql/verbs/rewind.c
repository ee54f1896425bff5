#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/common/node_files.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/host/swap.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/layout.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/log/log.h"
#include "drivers/postgresql/log/log_end.h"
#include "drivers/postgresql/replication/replication.h"
#include "drivers/postgresql/server/settings.h"
#include "drivers/postgresql/verbs/verbs.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define RECOVERY_LIMIT_MS 600000 /* without progress, like the next */
#define STOP_LIMIT_MS     60000

/* A former primary recovers in single-user mode, whose closing checkpoint marks the divergence for pg_rewind even when all that
 * differs is a record without data. A standby cannot run that way: it is started fenced, following nobody, and stopped. */
static int make_clean(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct pg_control c;

	TRY(pg_read_control(ctx, ctx->inst->data_dir, &c, e));
	if (c.is_clean)
		return ERR_OK;
	if (!file_exists(pg_data_path(ctx, "standby.signal", path)))
		return pg_single_recover(ctx, DRIVER_COPY_MS, e);
	int rc = pg_start_fenced(ctx, order, false, RECOVERY_LIMIT_MS, e);
	int stopped = pg_stop_and_wait(ctx, STOP_LIMIT_MS, rc == ERR_OK ? e : NULL);
	TRY(rc);
	return stopped;
}

/* pg_rewind copies all of the peer's WAL. This node's slot there dates from the peer's last restartpoint as a replica, which
 * can be gigabytes before `redo`. A failure only makes the copy larger. */
static void advance_slot(struct driver_ctx *ctx, const struct dbd_msg *order, uint64_t redo)
{
	char slot[PG_SLOT_SIZE], sql[320];
	struct err ignored = ERR_INIT;
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	if (pg_connect_peer(ctx, order, PG_PEER_LIMIT_MS, &conn, &ignored) != ERR_OK)
		return;
	snprintf(sql, sizeof sql,
	         "SELECT pg_replication_slot_advance(slot_name, redo) FROM pg_replication_slots, CAST('" PG_LSN
	         "' AS pg_lsn) redo WHERE slot_name = '%s' AND NOT active AND restart_lsn < redo",
	         PG_LSN_PARTS(redo), pg_slot_name(ctx->cfg->node, slot));
	(void)!pg_run(conn, sql, PG_PEER_LIMIT_MS, NULL, &ignored);
}

/* pg_rewind reads the source's timeline from its control file, which after a promotion still says the old one until the next
 * checkpoint: it would find nothing to do and leave the divergence in place.
 *
 * Recovery appends to the WAL. Unless that has diverged anyway, it begins only when the peer's checkpoint has succeeded. */
static int checkpoint_peer(struct driver_ctx *ctx, const struct dbd_msg *order, bool has_diverged, struct err *e)
{
	/* Before version 15 only a superuser may ask for one. But a backup begins with one, and ends with its session. */
	static const char by_backup[] = "SELECT pg_start_backup('mha-rewind', true, false)";
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	TRY(pg_connect_peer(ctx, order, PG_PEER_LIMIT_MS, &conn, e));
	if (pg_send(conn, PQserverVersion(conn) >= 150000 ? "CHECKPOINT" : by_backup, e) != ERR_OK)
		return pg_peer_failed(order, "checkpoint on", e);
	if (has_diverged)
		TRY(make_clean(ctx, order, e));
	if (pg_await(conn, DRIVER_COPY_MS, NULL, e) != ERR_OK)
		return pg_peer_failed(order, "checkpoint on", e);
	return ERR_OK;
}

static int run_pg_rewind(struct driver_ctx *ctx, const struct dbd_msg *order, bool is_rehearsal, struct buf *out, struct err *e)
{
	static const char options[] = "connect_timeout=5 tcp_user_timeout=30000 application_name=mha-rewind";
	char program[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf source = {};

	TRY(pg_find_program(ctx, "pg_rewind", program, e));
	pg_session_conninfo(ctx, order, options, &source);
	const char *argv[] = {program,
	                      "-D",
	                      ctx->inst->data_dir,
	                      "--source-server",
	                      source.data,
	                      "--no-ensure-shutdown",
	                      is_rehearsal ? "--dry-run" : NULL,
	                      "--progress",
	                      NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS};

	/* After its checks a dry run would fetch every file, the peer's whole pg_wal included, and discard it. */
	if (is_rehearsal)
		t.stop_at = "need to copy";
	return tool_run(&t, out, e);
}

/* From where this server will need the peer's WAL: the last common checkpoint when there is something to undo, else where it
 * stands. */
static int find_need(struct driver_ctx *ctx, const struct buf *rehearsal, uint64_t *ret, struct err *e)
{
	static const char mark[] = "last common checkpoint at ";
	const char *at = rehearsal->data != NULL ? strstr(rehearsal->data, mark) : NULL;
	struct pg_control c;
	unsigned high, low;

	if (at != NULL && sscanf(at + strlen(mark), "%X/%X", &high, &low) == 2) {
		*ret = (uint64_t)high << 32 | low;
		return ERR_OK;
	}
	TRY(pg_read_control(ctx, ctx->inst->data_dir, &c, e));
	*ret = c.position;
	return ERR_OK;
}

/* A file that the peer cannot open would fail the rewind midway. */
static int check_readable(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	static const char sql[] =
	        "WITH RECURSIVE f(path, isdir) AS (SELECT '.'::text, true UNION ALL SELECT path || '/' || n, "
	        "(pg_stat_file(path || '/' || n, true)).isdir FROM f, pg_ls_dir(CASE WHEN isdir THEN path END, true, false) n) "
	        "SELECT count(pg_read_binary_file(path, 0, 0, true)) FROM f WHERE CASE WHEN NOT isdir THEN "
	        "(pg_stat_file(path, true)).size > 0 END";
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	TRY(pg_connect_peer(ctx, order, PG_PEER_LIMIT_MS, &conn, e));
	if (pg_run(conn, sql, DRIVER_COPY_MS, NULL, e) != ERR_OK)
		return pg_peer_failed(order, "files of", e);
	return ERR_OK;
}

/* pg_rewind could not ask the peer, or not to the end: that says nothing of the data here. */
static bool is_cut_off(const char *text)
{
	static const char *const words[] = {"connection to server", "could not connect to server", "closed the connection",
	                                    "could not receive data"};
	size_t i = 0;

	while (i < sizeof words / sizeof words[0] && strstr(text, words[i]) == NULL)
		i++;
	return i < sizeof words / sizeof words[0];
}

/* pg_rewind finds nothing to undo on a server that is ahead of the peer on the peer's own timeline. */
static int check_not_ahead(struct driver_ctx *ctx, const struct dbd_msg *order, const struct buf *rehearsal, struct err *e)
{
	struct pg_fork fork;
	struct pg_log log;

	assert(rehearsal->data != NULL);
	if (strstr(rehearsal->data, "on the same timeline") == NULL)
		return ERR_OK;
	int rc = pg_log_read(ctx, &log, e);
	if (rc == ERR_NOTFOUND)
		return ERR_OK;
	TRY(rc);
	TRY(pg_log_fork(ctx, order, &log, &fork, e));
	if (fork.position < log.scan.end)
		return err_set(e, ERR_REFUSED, "this server is ahead of node \"%s\" on timeline %u", order->peer_node,
		               fork.timeline);
	return ERR_OK;
}

/* is_on_peer: no WAL that a rewind discards needs to be kept. */
static int rehearse(struct driver_ctx *ctx, const struct dbd_msg *order, bool is_on_peer, const struct pg_layout *layout,
                    struct err *e)
{
	AUTO(buf_done) struct buf said = {};
	uint64_t need = 0;

	TRY(pg_layout_check(ctx, true, e));
	TRY(pg_layout_check_rewind(layout, e));
	int rc = run_pg_rewind(ctx, order, true, &said, e);
	if (rc == ERR_IO && is_cut_off(e->text))
		rc = e->code = ERR_UNREACHABLE;
	TRY(rc);
	TRY(find_need(ctx, &said, &need, e));
	TRY(pg_log_check_kept(ctx, order, need, e));
	if (said.data != NULL && strstr(said.data, "no rewind required") != NULL) {
		if (!is_on_peer)
			TRY(check_not_ahead(ctx, order, &said, e));
		return ERR_OK;
	}
	TRY(check_readable(ctx, order, e));
	/* The files come first: if they have to wait for space, the WAL is not set aside again at each attempt. */
	TRY(pg_only_copy_set_aside(ctx, order, e));
	if (!is_on_peer)
		TRY(pg_log_set_aside(ctx, order, e));
	return ERR_OK;
}

/* The rehearsal finds what makes a rewind impossible (no common history, WAL gone, no access) while the directory is still
 * whole; from the marker on it is usable only if the rewind ends well. */
static int rewind_files(struct driver_ctx *ctx, const struct dbd_msg *order, bool is_on_peer, struct err *e)
{
	char marker[DRIVER_PATH_SIZE], inner[DRIVER_PATH_SIZE];
	AUTO(pg_layout_done) struct pg_layout layout = {};

	pg_layout_read(ctx, &layout);
	int rc = rehearse(ctx, order, is_on_peer, &layout, e);
	if (rc == ERR_UNREACHABLE)
		return rc;
	if (rc != ERR_OK)
		return err_wrap(e, "cannot be rewound, reinitialize it");
	driver_path(ctx, PG_REWINDING, marker);
	TRY(pg_certificate_save(ctx, e));
	TRY(file_write(marker, "", 0, e));
	TRY(file_write(pg_data_path(ctx, SWAP_INCOMPLETE, inner), "", 0, e));
	if (run_pg_rewind(ctx, order, false, NULL, e) != ERR_OK)
		return err_wrap(e, "pg_rewind failed midway, reinitialize the instance");
	TRY(pg_layout_restore(ctx, &layout, e));
	TRY(node_files_restore(ctx, e));
	TRY(pg_mark_standby(ctx->inst->data_dir, e));
	TRY(file_remove(inner, e));
	return file_remove(marker, e);
}

/* A primary that crashed, or whose disk was restored, and has nothing that the peer lacks. It recovers as a standby and goes
 * on with the peer's WAL. Crash recovery would append a checkpoint before the point where the timelines fork, and pg_rewind
 * would not see that as a divergence. A newer timeline that was begun here and has no records would mislead recovery. */
static bool can_follow(struct driver_ctx *ctx, const struct pg_log *log)
{
	return !pg_data_has(ctx, "standby.signal") && !log->control.is_clean &&
	       pg_timelines_newest_begun(ctx) <= log->scan.timeline;
}

static int undo(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_log log;
	uint64_t common = pg_log_read_common(ctx, order, &log); /* before crash recovery appends a checkpoint */
	bool is_on_peer = common != 0 && common == log.scan.end;
	bool has_diverged = common != 0 && !is_on_peer;

	if (is_on_peer && can_follow(ctx, &log)) {
		int rc = pg_log_check_kept(ctx, order, log.scan.end, e);

		if (rc == ERR_REFUSED)
			return err_wrap(e, "cannot be rewound, reinitialize it");
		TRY(rc);
		return pg_mark_standby(ctx->inst->data_dir, e);
	}
	/* The rewound server replays from the last common checkpoint, which is then this one or a later one. */
	if (has_diverged && log.control.checkpoint < common)
		advance_slot(ctx, order, log.control.redo);
	TRY(checkpoint_peer(ctx, order, has_diverged, e));
	if (!has_diverged)
		TRY(make_clean(ctx, order, e));
	return rewind_files(ctx, order, is_on_peer, e);
}

int pg_rewind(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	struct pg_role role;
	unsigned major;

	TRY(driver_require_stopped(ctx, e));
	TRY(pg_check_version(ctx, &major, e));
	TRY(pg_check_whole(ctx, e));
	TRY(pg_check_system_id(ctx, order, e));
	TRY(pg_role_read(ctx, &role, e));
	TRY(pg_role_set_upstream(&role, order, e));
	TRY(set_aside_before_rewind(ctx, order, pg_linked_dirs, e));
	TRY(undo(ctx, order, e));
	return pg_role_write(ctx, &role, NULL, e);
}
