#include "drivers/pgbase/backup/backup_end.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/connect.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WRITE_MS         60000 /* the WAL writer needs up to three times wal_writer_delay, which is at most 10 s */
#define POLL_US          50000
#define RECORD_MAX_BYTES (UINT64_C(1) << 30)

/* The WAL writer would leave the records of open transactions in memory. An abort makes it write them. Unlike a commit, it
 * waits for no replica, and does not become the last commit of a restore. */
int pg_backup_await_write(struct driver_ctx *ctx, const char *inserted_sql, const char *written_sql, struct err *e)
{
	int64_t until_ms = clock_now_ms() + WRITE_MS;
	uint64_t inserted, written;

	TRY(pg_backup_query_lsn(ctx, inserted_sql, BACKUP_SQL_MS, &inserted, e));
	for (int polls = 0;; polls++) {
		TRY(pg_backup_query_lsn(ctx, written_sql, BACKUP_SQL_MS, &written, e));
		if (written >= inserted)
			return ERR_OK;
		if (clock_now_ms() >= until_ms)
			return err_set(e, ERR_TIMEOUT, "the server has not written its WAL within %d s", WRITE_MS / 1000);
		if (polls == 0)
			TRY(pg_query(ctx, "START TRANSACTION; SELECT txid_current(); ROLLBACK", BACKUP_SQL_MS, NULL, e));
		usleep(POLL_US);
	}
}

/* Scans up to `until`. It begins in the segment that holds `position`, or before it if no complete record begins there. */
static int scan_to_end(const struct pg_wal *w, uint64_t position, uint64_t until, struct pg_scan *ret, struct err *e)
{
	uint64_t start = position - position % w->segment_bytes;

	while (!pg_wal_seek(w, start, ret) || ret->end > until) {
		if (start == 0 || position - start > RECORD_MAX_BYTES)
			return err_set(e, ERR_IO, "the WAL in \"%s\" has no valid record near " PG_LSN, w->data_dir,
			               PG_LSN_PARTS(position));
		start -= w->segment_bytes;
	}
	ret->until = until;
	return pg_wal_scan(w, DRIVER_COPY_MS, ret, e);
}

int pg_backup_written_end(const struct pg_source *s, uint64_t *ret, struct err *e)
{
	struct pg_scan scan;

	if (!s->wal.is_opengauss && s->written % s->wal.page_bytes != 0) { /* see pg_wal_record_end */
		*ret = s->written;
		return ERR_OK;
	}
	TRY(scan_to_end(&s->wal, s->written - 1, s->written, &scan, e));
	*ret = scan.end;
	return ERR_OK;
}

/* The position alone does not show an idle server: checkpoints and the background writer add records too. */
static bool is_idle_between(const struct pg_wal *w, uint64_t from, uint64_t to)
{
	struct pg_scan scan = pg_backup_scan_from(w, from);

	scan.until = to;
	if (to - from >= w->segment_bytes || pg_wal_scan(w, BACKUP_SQL_MS, &scan, NULL) != ERR_OK)
		return false;
	return scan.end == to && scan.commits == 0;
}

/* A crash must not take back what is shipped, so the segment is synced here. The WAL writer times its own flushes by the wall
 * clock, and omits them for as long as that was set back. */
int pg_backup_close_log(const struct pg_source *s, const char *last, char mark[BACKUP_MARK_SIZE], struct buf *ret_end,
                        struct err *e)
{
	uint64_t end;
	char path[PG_WAL_PATH_SIZE];

	TRY(pg_backup_written_end(s, &end, e));
	pg_position_format(s, end, ret_end);
	if (last != NULL && mark[0] != '\0' && pg_position_contains(ret_end->data, last) &&
	    is_idle_between(&s->wal, pg_position_parse(last).position, end)) {
		buf_clear(ret_end);
		buf_puts(ret_end, last);
		return ERR_OK;
	}
	str_copy(mark, BACKUP_MARK_SIZE, "closed");
	return file_sync(pg_backup_segment(&s->wal, end - 1, path), e);
}

/* Leaves the start of the newest segment in `written`. Skips recycled files, and what a timeline has after its fork. */
static int take_segment(const char *path, const char *name, const void *arg, struct err *)
{
	struct pg_source *s = *(struct pg_source *const *)arg;
	char digits[9], expected[PG_WAL_PATH_SIZE];
	struct pg_wal w = s->wal;
	struct pg_segment header;
	uint32_t timeline;
	int index;

	if (!pg_wal_read_header(path, &header) || header.start <= s->written)
		return ERR_OK;
	snprintf(digits, sizeof digits, "%.8s", name);
	timeline = (uint32_t)strtoul(digits, NULL, 16);
	w.segment_bytes = header.segment_bytes;
	w.page_bytes = header.page_bytes;
	if (w.history.count == 0)
		pg_history_fork(&w.history, timeline, 0);
	index = pg_history_find(&w.history, timeline);
	if (index < 0 || header.start >= w.history.part[index].end ||
	    strcmp(pg_wal_path(&w, timeline, header.start, expected), path) != 0)
		return ERR_OK;
	s->wal = w;
	s->written = header.start;
	snprintf(s->system_id, sizeof s->system_id, "%" PRIu64, header.system_id);
	return ERR_OK;
}

int pg_backup_read_files(struct pg_source *s, struct err *e)
{
	char dir[PG_WAL_PATH_SIZE];
	struct pg_scan scan;

	s->written = 0;
	TRY(file_each_entry(pg_wal_dir(&s->wal, dir), take_segment, (const void *)&s, e));
	if (s->written == 0)
		return err_set(e, ERR_NOTFOUND, "there is no WAL in \"%s\"", dir);
	TRY(scan_to_end(&s->wal, s->written, UINT64_MAX, &scan, e));
	s->written = scan.end;
	s->wal.history.count = pg_history_find(&s->wal.history, scan.timeline) + 1;
	return ERR_OK;
}

/* The batch replaces the stored copy of its first segment, and it may come from a damaged disk. So all of it is checked. */
int pg_backup_last_logs(const struct pg_source *s, const char *after, struct backup_files *files, struct err *e)
{
	struct pg_scan scan;

	pg_position_format(s, s->written, &files->to);
	pg_backup_list_segments(s, after, files);
	TRY(scan_to_end(&s->wal, pg_position_parse(files->from.data).position, s->written, &scan, e));
	if (scan.end != s->written)
		return err_set(e, ERR_IO, "the WAL in \"%s\" is damaged at " PG_LSN, files->dir, PG_LSN_PARTS(scan.end));
	return ERR_OK;
}
