#include "drivers/postgresql/backup/wal_feed.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/host/space.h"
#include "drivers/pgbase/backup/backup_spaces.h"
#include "drivers/pgbase/backup/backup_wal.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME_CHARS 24
#define GATE       "mha.wal_gate" /* a FIFO in the data directory */
#define REQUEST    "mha_wants "

/* The command restores nothing. After the status 1 the server looks in pg_wal, and after 126 it exits. The FIFO is opened for
 * writing first, so that the command does not block if this process is gone. */
const char wal_feed_option[] =
        "--restore_command=exec 3<>" GATE " <" GATE " 3>&-; echo " REQUEST "%f; read status; exit ${status:-126}";

/* 0 if the text does not begin with the name of a segment. */
static uint64_t segment_start(const struct wal_feed *f, const char *name)
{
	char text[NAME_CHARS];
	uint64_t number;

	if (strspn(name, "0123456789ABCDEF") != NAME_CHARS)
		return 0;
	snprintf(text, sizeof text, "%.8s/%.8s", name + 8, name + 16);
	number = pg_parse_lsn(text);
	return (number >> 32 << 32) + (number & UINT32_MAX) * f->wal.segment_bytes;
}

static uint64_t round_down(const struct wal_feed *f, uint64_t position)
{
	return position - position % f->wal.segment_bytes;
}

static uint64_t base_start(const struct wal_feed *f)
{
	return round_down(f, pg_position_parse(f->r->base_from).position);
}

static bool is_needed(const struct wal_feed *f, uint64_t start)
{
	for (size_t at = 0; start < f->floor && at < f->pinned.len; at += sizeof start)
		if (memcmp(f->pinned.data + at, &start, sizeof start) == 0)
			return true;
	return start == 0 || start >= f->floor;
}

/* Remove the segments that end at or before the position, on all timelines. */
static void raise_floor(struct wal_feed *f, uint64_t position)
{
	char path[PG_WAL_PATH_SIZE];

	while (f->floor < round_down(f, position)) {
		uint64_t start = f->floor;

		f->floor += f->wal.segment_bytes;
		for (int i = 0; i < f->wal.history.count && !is_needed(f, start); i++)
			(void)unlink(pg_wal_path(&f->wal, f->wal.history.part[i].timeline, start, path));
	}
}

/* A batch ends in an open segment, of which a later batch has a longer copy. */
static uint64_t replaced_from(const struct wal_feed *f)
{
	uint64_t from = UINT64_MAX;

	for (size_t i = f->batch + 1; i < f->r->batch_count; i++)
		from = MIN(from, pg_position_parse(f->r->logs->from[i]).position);
	return round_down(f, from);
}

static int fetch_file(struct wal_feed *f, struct err *e)
{
	char path[PATH_MAX], dir[PG_WAL_PATH_SIZE];
	uint64_t limit = replaced_from(f);
	int rc = f->r->logs->fetch(f->r->logs, f->batch, path, e);

	if (rc == ERR_NOTFOUND) {
		f->batch++;
		return ERR_OK;
	}
	TRY(rc);
	uint64_t start = segment_start(f, basename(path));
	if (!is_needed(f, start))
		return file_remove(path, e);
	if (start != 0)
		f->ready = MIN(start + f->wal.segment_bytes, limit);
	return file_move_into(path, pg_wal_dir(&f->wal, dir), basename(path), e);
}

static bool fetch_cb(void *arg, uint64_t start, uint64_t scanned)
{
	struct wal_feed *f = arg;
	struct err e = ERR_INIT;

	if (space_spare_bytes(f->r->data_dir) < f->spill_bytes) {
		f->spill_bytes = UINT64_MAX;
		raise_floor(f, scanned);
	}
	while (f->error.code == ERR_OK && f->ready <= start && f->batch < f->r->batch_count)
		if (fetch_file(f, &e) != ERR_OK)
			f->error = e;
	return f->error.code == ERR_OK;
}

/* Our own error is the cause of the scan's or the server's. */
static int outcome(const struct wal_feed *f, int rc, struct err *e)
{
	if (f->error.code == ERR_OK)
		return rc;
	return err_set(e, f->error.code, "%s", f->error.text);
}

/* The scan must know the forks in advance. Every batch has the history of its last timeline. The caller rewinds the logs. */
static int fetch_history(const struct wal_feed *f, uint32_t timeline, struct err *e)
{
	char path[PATH_MAX], dir[PG_WAL_PATH_SIZE], name[32];
	struct backup_logs *logs = f->r->logs;

	snprintf(name, sizeof name, "%08X.history", timeline);
	for (;;) {
		TRY(logs->fetch(logs, f->r->batch_count - 1, path, e));
		if (strcmp(basename(path), name) == 0)
			return file_move_into(path, pg_wal_dir(&f->wal, dir), name, e);
		(void)unlink(path);
	}
}

int wal_feed_init(struct wal_feed *f, struct driver_ctx *copy, const struct backup_recovery *r, struct err *e)
{
	uint32_t newest = pg_position_parse(r->end).timeline;
	struct pg_control control;

	TRY(pg_read_control_within(copy, r->data_dir, BACKUP_SQL_MS, &control, e));
	if (control.segment_bytes == 0)
		return err_set(e, ERR_PROTOCOL, "pg_controldata does not show the size of a WAL segment");
	*f = (struct wal_feed){.r = r, .spill_bytes = space_spare_bytes(r->data_dir) / 4 * 3};
	f->wal = (struct pg_wal){r->data_dir, control.segment_bytes, control.page_bytes, .fetch = fetch_cb, .fetch_arg = f};
	f->floor = base_start(f);
	if (newest != pg_position_parse(r->base_from).timeline) {
		int rc = fetch_history(f, newest, e);

		r->logs->rewind(r->logs);
		if (rc != ERR_NOTFOUND)
			TRY(rc);
	}
	TRY(pg_history_read(copy, newest, &f->wal.history, e));
	TRY(outcome(f, pg_backup_find_last(&f->wal, r, &f->last, e), e));
	f->timeline = f->wal.history.part[pg_history_at(&f->wal.history, f->last)].timeline;
	return ERR_OK;
}

/* The server sees no record before the scan has passed it, because the scan keeps new tablespaces inside the copy. */
static int scan_through(struct wal_feed *f, uint64_t start, struct err *e)
{
	char from[PG_WAL_PATH_SIZE], to[PG_WAL_PATH_SIZE];
	struct pg_scan *scan = &f->scan;

	scan->stop_at = MIN(f->last, start + f->wal.segment_bytes);
	if (scan->last >= scan->stop_at)
		return ERR_OK;
	TRY(pg_wal_scan(&f->wal, DRIVER_COPY_MS, scan, e));
	if (scan->last < scan->stop_at)
		return err_set(e, ERR_IO, "could not read the WAL at " PG_LSN " again", PG_LSN_PARTS(scan->end));
	if (scan->last != f->last)
		return ERR_OK;
	if (f->r->time_ms != 0)
		f->r->outcome->commit_ms = scan->last_commit == f->last ? scan->commit_ms : 0;
	/* A target just before a fork is in the next timeline's file. */
	pg_backup_segment(&f->wal, scan->end - 1, from);
	if (rename(from, pg_wal_path(&f->wal, f->timeline, scan->end - 1, to)) != 0)
		return err_sys(e, errno, "rename \"%s\"", from);
	return ERR_OK;
}

/* The server goes back twice: from the checkpoint record, which may span two segments, to the start of the base copy; and at
 * the end, to the last record and to those of prepared transactions. */
static int supply(struct wal_feed *f, uint64_t start, struct err *e)
{
	if (f->checkpoint == 0)
		f->checkpoint = start;
	if (!is_needed(f, start))
		return err_set(e, ERR_IO, "the recovery asked for the WAL at " PG_LSN " again", PG_LSN_PARTS(start));
	if (start > f->checkpoint + f->wal.segment_bytes)
		raise_floor(f, MIN(start - f->wal.segment_bytes, f->scan.last));
	return scan_through(f, start, e);
}

static bool output_cb(void *arg, const struct buf *out)
{
	struct wal_feed *f = arg;
	const char *request = strstr(out->data + f->answered, REQUEST), *status = "1\n";
	struct err e = ERR_INIT;
	uint64_t start;

	if (request == NULL || strchr(request, '\n') == NULL)
		return false;
	f->answered = out->len;
	start = segment_start(f, request + strlen(REQUEST));
	if (start != 0 && f->error.code == ERR_OK && supply(f, start, &e) != ERR_OK && f->error.code == ERR_OK)
		f->error = e;
	if (f->error.code != ERR_OK)
		status = "126\n";
	return write(f->gate_fd, status, strlen(status)) < 0;
}

static int remove_segment(const char *path, const char *name, const void *feed, struct err *e)
{
	if (segment_start(feed, name) != 0)
		return file_remove(path, e);
	return ERR_OK;
}

static int rewind_feed(struct wal_feed *f, struct err *e)
{
	char dir[PG_WAL_PATH_SIZE];

	f->spill_bytes = 0;
	f->scan = pg_backup_scan_from(&f->wal, pg_position_parse(f->r->base_from).position);
	if (f->floor == base_start(f))
		return ERR_OK;
	f->floor = base_start(f);
	f->ready = 0;
	f->batch = 0;
	f->r->logs->rewind(f->r->logs);
	return file_each_entry(pg_wal_dir(&f->wal, dir), remove_segment, f, e);
}

int wal_feed_run(struct wal_feed *f, const struct driver_ctx *copy, struct pg_scratch server, struct buf *out, struct err *e)
{
	char gate[PATH_MAX], locations[PATH_MAX];

	TRY(rewind_feed(f, e));
	if (mkfifo(backup_path(f->r->data_dir, GATE, gate), 0600) != 0)
		return err_sys(e, errno, "could not create \"%s\"", gate);
	f->gate_fd = open(gate, O_RDWR | O_CLOEXEC);
	if (f->gate_fd < 0)
		return err_sys(e, errno, "could not open \"%s\"", gate);
	f->scan.locations = backup_path(f->r->data_dir, PG_LOCATIONS, locations);
	f->scan.prepared = &f->pinned;
	server.tool.should_interrupt = output_cb;
	server.tool.arg = f;
	server.tool.output_max = SIZE_MAX;
	buf_puts(out, "");
	int rc = pg_scratch_run(copy, &server, out, e);
	f->scan.locations = NULL;
	close(f->gate_fd);
	buf_done(&f->pinned);
	TRY(outcome(f, rc, e));
	return file_remove(gate, e);
}
