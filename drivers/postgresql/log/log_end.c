#include "drivers/postgresql/log/log_end.h"

#include "core/base/try.h"
#include "drivers/common/history_id.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/log/log.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define RECORD_HEADER_BYTES 24
#define COMPARED_BYTES      32768

int pg_log_open(struct driver_ctx *ctx, const struct pg_control *control, struct pg_log *ret, struct err *e)
{
	struct pg_history *h = &ret->wal.history;
	uint32_t timeline = control->checkpoint_timeline;

	if (pg_data_has(ctx, "backup_label"))
		return err_set(e, ERR_NOTFOUND, "the data directory is a copy that has not been started yet");
	ret->control = *control;
	ret->wal = (struct pg_wal){.data_dir = ctx->inst->data_dir,
	                           .segment_bytes = control->segment_bytes,
	                           .page_bytes = control->page_bytes};
	ret->scan = (struct pg_scan){.end = control->checkpoint, .timeline = timeline};
	TRY(pg_history_read(ctx, pg_timelines_newest_begun(ctx), h, e));
	/* Recovery does not follow a timeline that forked off before this server's position. */
	if (pg_history_find(h, control->timeline) < 0 || h->part[pg_history_at(h, control->checkpoint)].timeline != timeline)
		TRY(pg_history_read(ctx, control->timeline, h, e));
	return ERR_OK;
}

int pg_log_scan(struct pg_log *log, int limit_ms, struct err *e)
{
	TRY(pg_wal_scan(&log->wal, limit_ms, &log->scan, e));
	if (log->scan.last == 0)
		return err_set(e, ERR_IO, "the checkpoint record at " PG_LSN " is missing from pg_wal or damaged",
		               PG_LSN_PARTS(log->control.checkpoint));
	return ERR_OK;
}

int pg_log_read(struct driver_ctx *ctx, struct pg_log *ret, struct err *e)
{
	struct pg_control control;

	TRY(pg_check_whole(ctx, e));
	TRY(pg_read_control(ctx, ctx->inst->data_dir, &control, e));
	TRY(pg_log_open(ctx, &control, ret, e));
	return pg_log_scan(ret, INT_MAX, e);
}

bool pg_log_is_short(const struct pg_log *log)
{
	return log->scan.is_complete && log->scan.end < log->control.position;
}

/* The history's last timeline ends at the peer's current position. */
static int read_peer_history(PGconn *conn, const char *system_id, struct pg_history *ret, struct err *e)
{
	static const char sql[] =
	        "SELECT (SELECT system_identifier FROM pg_control_system()), t, pg_current_wal_flush_lsn() - '0/0', "
	        "encode(pg_read_binary_file('pg_wal/' || t || '.history', 0, 1048576, true), 'escape') "
	        "FROM substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8) t";
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_run(conn, sql, PG_PEER_LIMIT_MS, &r, e));
	pg_history_parse(PQgetvalue(r, 0, 3), (uint32_t)strtoul(PQgetvalue(r, 0, 1), NULL, 16), ret);
	ret->part[ret->count - 1].end = strtoull(PQgetvalue(r, 0, 2), NULL, 10);
	if (strcmp(PQgetvalue(r, 0, 0), system_id) != 0)
		return err_set(e, ERR_REFUSED, "it has another system identifier");
	return ERR_OK;
}

/* A peer that is too busy to answer says nothing of the data here. */
int pg_peer_failed(const struct dbd_msg *order, const char *question, struct err *e)
{
	if (e->code == ERR_TIMEOUT)
		e->code = ERR_UNREACHABLE;
	return err_wrap(e, "%s node \"%s\"", question, order->peer_node);
}

static bool find_fork(const struct pg_log *log, const struct pg_history *peer, struct pg_fork *ret)
{
	const struct pg_history *own = &log->wal.history;

	for (int i = pg_history_find(own, log->scan.timeline); i >= 0; i--) {
		int k = pg_history_find(peer, own->part[i].timeline);
		uint64_t end = own->part[i].timeline == log->scan.timeline ? log->scan.end : own->part[i].end;

		if (k >= 0 && peer->part[k].begin == own->part[i].begin) {
			*ret = (struct pg_fork){own->part[i].timeline, end < peer->part[k].end ? end : peer->part[k].end};
			return true;
		}
	}
	return false;
}

int pg_log_fork(struct driver_ctx *ctx, const struct dbd_msg *order, const struct pg_log *log, struct pg_fork *ret,
                struct err *e)
{
	struct pg_history peer;
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	TRY(pg_connect_peer(ctx, order, PG_PEER_LIMIT_MS, &conn, e));
	if (read_peer_history(conn, log->control.system_id, &peer, e) != ERR_OK)
		return pg_peer_failed(order, "timeline history of", e);
	if (!find_fork(log, &peer, ret))
		return err_set(e, ERR_REFUSED, "no timeline in common with node \"%s\"", order->peer_node);
	return ERR_OK;
}

/* Compares the WAL up to the header of the last record, which has its checksum. *ret stays if either side lacks the file. */
static int compare_tail(PGconn *conn, const struct pg_log *log, const struct pg_history *peer, enum log_relation *ret,
                        struct err *e)
{
	const struct pg_wal *w = &log->wal;
	uint64_t last = log->scan.last, segment = last - last % w->segment_bytes;
	uint32_t timeline = peer->part[pg_history_at(peer, segment + w->segment_bytes - 1)].timeline;
	size_t end = (size_t)(last - segment) + RECORD_HEADER_BYTES, len = COMPARED_BYTES, their_len = 0;
	unsigned char own[COMPARED_BYTES];
	char path[PG_WAL_PATH_SIZE], sql[160];
	AUTO(PQclear_local) PGresult *r = nullptr;

	if (end > w->segment_bytes)
		end = w->segment_bytes;
	if (len > end)
		len = end;
	snprintf(sql, sizeof sql, "SELECT pg_read_binary_file('pg_wal/%.24s', %zu, %zu, true)",
	         strrchr(pg_wal_path(w, timeline, last, path), '/') + 1, end - len, len);
	TRY(pg_run(conn, sql, PG_PEER_LIMIT_MS, &r, e));
	AUTO(PQfreemem_local) unsigned char *theirs = PQunescapeBytea((const unsigned char *)PQgetvalue(r, 0, 0), &their_len);
	AUTO(close_local) int fd = open(pg_wal_path(w, log->scan.timeline, last, path), O_RDONLY | O_CLOEXEC);
	if (fd >= 0 && their_len == len && pread(fd, own, len, (off_t)(end - len)) == (ssize_t)len)
		*ret = memcmp(own, theirs, len) == 0 ? LOG_CONTAINED : LOG_DIVERGED;
	return ERR_OK;
}

struct comparison {
	struct pg_history peer;
	bool is_within;         /* the log ends within the peer's history */
	enum log_relation tail; /* of its last records; compared only then */
};

static int compare_with_peer(struct driver_ctx *ctx, const struct dbd_msg *order, const struct pg_log *log,
                             struct comparison *ret, struct err *e)
{
	struct pg_fork fork;
	AUTO(PQfinish_local) PGconn *conn = nullptr;

	TRY(pg_connect_peer(ctx, order, PG_PEER_LIMIT_MS, &conn, e));
	if (read_peer_history(conn, log->control.system_id, &ret->peer, e) != ERR_OK)
		return pg_peer_failed(order, "timeline history of", e);
	ret->is_within = find_fork(log, &ret->peer, &fork) && fork.position == log->scan.end;
	ret->tail = LOG_UNKNOWN;
	if (ret->is_within && compare_tail(conn, log, &ret->peer, &ret->tail, e) != ERR_OK)
		return pg_peer_failed(order, "timeline history of", e);
	return ERR_OK;
}

int pg_log_check_contained(struct driver_ctx *ctx, const struct dbd_msg *order, const struct pg_log *log, struct err *e)
{
	struct comparison c = {0};

	TRY(compare_with_peer(ctx, order, log, &c, e));
	if (!c.is_within || c.tail == LOG_DIVERGED)
		return err_set(e, ERR_STRANDED, "this replica has WAL that node \"%s\" lacks, up to " PG_LSN " on timeline %u",
		               order->peer_node, PG_LSN_PARTS(log->scan.end), log->scan.timeline);
	/* Recovery keeps aiming at a timeline that it has heard of, even if none of its records has arrived. */
	for (uint32_t t = pg_timelines_newest(ctx); t > log->scan.timeline; t--)
		if (pg_history_find(&c.peer, t) < 0 && pg_timelines_is_begun(ctx, t))
			return err_set(e, ERR_STRANDED, "this replica waits for timeline %u, which node \"%s\" has not taken",
			               t, order->peer_node);
	return ERR_OK;
}

int pg_log_compare(struct driver_ctx *ctx, const struct dbd_msg *order, enum log_relation *ret, struct err *e)
{
	struct err unreadable = ERR_INIT;
	struct comparison c = {0};
	struct pg_log log;

	TRY(pg_check_system_id(ctx, order, e));
	if (pg_log_read(ctx, &log, &unreadable) != ERR_OK || pg_log_is_short(&log))
		return ERR_OK;
	TRY(compare_with_peer(ctx, order, &log, &c, e));
	if (c.is_within)
		*ret = c.tail;
	else if (c.peer.part[c.peer.count - 1].timeline <= log.scan.timeline)
		*ret = LOG_DIVERGED;
	return ERR_OK;
}

uint64_t pg_log_read_common(struct driver_ctx *ctx, const struct dbd_msg *order, struct pg_log *ret)
{
	struct err e = ERR_INIT;
	struct pg_fork fork = {0};

	if (history_id_differs(ctx->inst->data_dir, order))
		return 0;
	if (pg_log_read(ctx, ret, &e) != ERR_OK || pg_log_is_short(ret))
		return 0;
	if (pg_log_fork(ctx, order, ret, &fork, &e) != ERR_OK)
		return 0;
	return fork.position;
}

bool pg_log_is_on_peer(struct driver_ctx *ctx, const struct dbd_msg *order)
{
	struct pg_log log;
	uint64_t common = pg_log_read_common(ctx, order, &log);

	return common != 0 && common == log.scan.end;
}

/* pg_rewind looks at histories only. A node that was away for days shares its peer's, finds nothing to undo, and then waits for
 * ever for WAL that the peer has removed: only a clone brings it back. */
int pg_log_check_kept(struct driver_ctx *ctx, const struct dbd_msg *order, uint64_t need, struct err *e)
{
	char sql[512];
	AUTO(PQfinish_local) PGconn *conn = nullptr;
	AUTO(PQclear_local) PGresult *r = nullptr;

	TRY(pg_connect_peer(ctx, order, PG_PEER_LIMIT_MS, &conn, e));
	/* Names of WAL files without their timeline grow with the position. */
	snprintf(sql, sizeof sql,
	         "SELECT min(substr(f, 9)) COLLATE \"C\" <= '%08X' || lpad(upper(to_hex(%u / "
	         "pg_size_bytes(current_setting('wal_segment_size')))), 8, '0') FROM pg_ls_dir('pg_wal', true, false) f "
	         "WHERE f ~ '^[0-9A-F]{24}$'",
	         (unsigned)(need >> 32), (unsigned)need);
	if (pg_run(conn, sql, PG_PEER_LIMIT_MS, &r, e) != ERR_OK)
		return pg_peer_failed(order, "WAL of", e);
	if (strcmp(PQgetvalue(r, 0, 0), "t") != 0)
		return err_set(e, ERR_REFUSED, "node \"%s\" no longer has the required WAL from %X/%X", order->peer_node,
		               (unsigned)(need >> 32), (unsigned)need);
	return ERR_OK;
}

/* The segments from the fork to the end of the log, and the histories that a recovery needs to follow them. */
static int copy_files(const struct pg_log *log, const struct pg_fork *fork, const struct set_aside *s, struct err *e)
{
	const struct pg_wal *w = &log->wal;
	char path[PG_WAL_PATH_SIZE];
	int last = pg_history_find(&w->history, log->scan.timeline);

	for (int i = pg_history_find(&w->history, fork->timeline); i <= last; i++) {
		uint32_t timeline = w->history.part[i].timeline;
		uint64_t at = fork->position > w->history.part[i].begin ? fork->position : w->history.part[i].begin;
		uint64_t end = timeline == log->scan.timeline ? log->scan.end : w->history.part[i].end;

		snprintf(path, sizeof path, "%s/pg_wal/%08X.history", w->data_dir, timeline);
		if (file_exists(path))
			TRY(set_aside_copy(s, path, e));
		/* The file in which a timeline ends may be gone: its successor's file repeats the content. */
		for (at -= at % w->segment_bytes; at < end; at += w->segment_bytes)
			if (file_exists(pg_wal_path(w, timeline, at, path)))
				TRY(set_aside_copy(s, path, e));
	}
	return ERR_OK;
}

int pg_log_set_aside(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	AUTO(buf_done) struct buf prepared = {};
	struct pg_fork fork;
	AUTO(set_aside_abort) struct set_aside s = {};
	struct pg_log log;
	char what[96];

	TRY(pg_log_read(ctx, &log, e));
	TRY(pg_log_fork(ctx, order, &log, &fork, e));
	if (!pg_log_is_short(&log) && fork.position == log.scan.end)
		return ERR_OK;
	struct pg_scan lost = {.end = fork.position, .timeline = fork.timeline, .prepared = &prepared};
	TRY(pg_wal_scan(&log.wal, INT_MAX, &lost, e));
	if (pg_log_is_short(&log) || lost.end != log.scan.end)
		return err_set(e, ERR_REFUSED, "the diverged WAL is incomplete after " PG_LSN, PG_LSN_PARTS(lost.end));
	TRY(set_aside_begin(ctx, order, "wal", lost.end - fork.position + 2 * (uint64_t)log.wal.segment_bytes, &s, e));
	if (lost.commits == 0 && prepared.len == 0)
		s.proof = "it has no commit";
	snprintf(what, sizeof what, "%" PRIu64 " commits, WAL of timeline %u from " PG_LSN, lost.commits, lost.timeline,
	         PG_LSN_PARTS(fork.position));
	TRY(copy_files(&log, &fork, &s, e));
	return set_aside_commit(ctx, &s, what, e);
}
