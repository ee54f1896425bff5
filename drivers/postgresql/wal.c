#include "drivers/postgresql/wal.h"

#include "core/base/clock.h"
#include "drivers/postgresql/crc32c.h"

#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PAGE_MAX_BYTES  65536
#define LOOK_BACK_BYTES (32 << 20)
#define ALIGNED(n)      (((n) + _Alignof(uint64_t) - 1) / _Alignof(uint64_t) * _Alignof(uint64_t))

#define PAGE_CONTINUES    0x1 /* starts with the rest of a record */
#define PAGE_LONG_HEADER  0x2
#define PAGE_OVERWRITES   0x8 /* the rest of the previous record was lost in a crash; a new record starts here */
#define LONG_HEADER_EXTRA 16

#define MANAGER_XLOG         0
#define MANAGER_XACT         1
#define MANAGER_TABLESPACE   5
#define XLOG_SWITCH          0x40
#define XACT_OPERATION       0x70
#define XACT_COMMIT          0x00
#define XACT_COMMIT_PREPARED 0x30

/* The headers that follow a record's own. */
#define ID_DATA_SHORT   255
#define ID_ORIGIN       253
#define ID_TOPLEVEL_XID 252

#define EPOCH_2000_MS INT64_C(946684800000)

struct page_header {
	uint16_t magic, flags;
	uint32_t timeline;
	uint64_t address;
	uint32_t remaining; /* bytes of a continued record */
};

struct record_header {
	uint32_t length, xid;
	uint64_t previous;
	uint8_t info, manager;
	uint32_t crc; /* of the data, then of the fields above */
};

struct reader {
	const struct pg_wal *wal;
	int oldest, newest;              /* the timelines whose files may be read, as indexes into the history */
	int fd, file_index, file_newest; /* the open file, its timeline, and `newest` when it was chosen */
	uint64_t file_start;
	int error;           /* errno of a file that exists but cannot be read */
	uint64_t page_start; /* 0: no valid page is loaded */
	struct page_header header;
	unsigned char page[PAGE_MAX_BYTES];
};

struct record {
	struct record_header header;
	uint64_t start, end;
	unsigned char data[24]; /* the first bytes after the header */
};

char *pg_wal_path(const struct pg_wal *w, uint32_t timeline, uint64_t position, char *buf)
{
	snprintf(buf, PG_WAL_PATH_SIZE, "%s/pg_wal/%08X%08X%08X", w->data_dir, timeline, (uint32_t)(position >> 32),
	         (uint32_t)position / w->segment_bytes);
	return buf;
}

static void close_file(struct reader *r)
{
	if (r->fd >= 0)
		close(r->fd);
	r->fd = -1;
	r->page_start = 0;
}

/* Like recovery, take the segment from the newest timeline that has it. */
static bool open_file(struct reader *r, uint64_t position)
{
	const struct pg_wal *w = r->wal;
	uint64_t start = position - position % w->segment_bytes;
	char path[PG_WAL_PATH_SIZE];

	if (r->fd >= 0 && r->file_start == start && r->file_newest == r->newest)
		return true;
	close_file(r);
	r->file_start = start;
	r->file_newest = r->newest;
	for (int i = r->newest; i >= r->oldest && r->fd < 0; i--) {
		if (w->history.part[i].begin >= start + w->segment_bytes)
			continue;
		r->file_index = i;
		r->fd = open(pg_wal_path(w, w->history.part[i].timeline, start, path), O_RDONLY | O_CLOEXEC);
		if (r->fd < 0 && errno != ENOENT)
			r->error = errno;
	}
	return r->fd >= 0;
}

/* A recycled file holds pages with older addresses. */
static bool load_page(struct reader *r, uint64_t position)
{
	uint64_t start = position - position % r->wal->page_bytes;
	ssize_t n;

	if (!open_file(r, position))
		return false;
	if (r->page_start == start)
		return true;
	n = pread(r->fd, r->page, r->wal->page_bytes, (off_t)(start - r->file_start));
	if (n < 0)
		r->error = errno;
	memcpy(&r->header, r->page, sizeof r->header);
	r->page_start = n == (ssize_t)r->wal->page_bytes && r->header.magic != 0 && r->header.address == start ? start : 0;
	return r->page_start != 0;
}

static uint64_t page_content(const struct reader *r)
{
	return r->page_start + ALIGNED(sizeof r->header) + ((r->header.flags & PAGE_LONG_HEADER) != 0 ? LONG_HEADER_EXTRA : 0);
}

/* Take the record's bytes page by page. On failure ret->end is where that stopped. */
static bool read_body(struct reader *r, uint32_t length, struct record *ret)
{
	uint32_t done = 0, crc = 0;

	for (;;) {
		const unsigned char *at = r->page + (ret->end - r->page_start);
		uint32_t room = (uint32_t)(r->page_start + r->wal->page_bytes - ret->end);
		uint32_t n = length - done < room ? length - done : room;
		uint32_t head = done < sizeof ret->header ? (uint32_t)sizeof ret->header - done : 0;

		head = head < n ? head : n;
		if (head > 0)
			memcpy((unsigned char *)&ret->header + done, at, head);
		for (uint32_t i = head; i < n && done + i < sizeof ret->header + sizeof ret->data; i++)
			ret->data[done + i - sizeof ret->header] = at[i];
		crc = crc32c_add(crc, at + head, n - head);
		done += n;
		ret->end += n;
		if (done == length)
			break;
		if (!load_page(r, ret->end) || (r->header.flags & PAGE_CONTINUES) == 0 || r->header.remaining != length - done)
			return false;
		ret->end = page_content(r);
	}
	return crc32c_add(crc, (const unsigned char *)&ret->header, offsetof(struct record_header, crc)) == ret->header.crc;
}

static bool read_record(struct reader *r, uint64_t position, struct record *ret)
{
	uint32_t length, segment_bytes = r->wal->segment_bytes;

	for (;;) {
		if (!load_page(r, position) || (position == r->page_start && (r->header.flags & PAGE_CONTINUES) != 0))
			return false;
		ret->start = ret->end = position == r->page_start ? page_content(r) : position;
		memcpy(&length, r->page + (ret->start - r->page_start), sizeof length);
		if (length < sizeof ret->header)
			return false;
		if (read_body(r, length, ret))
			break;
		if (r->page_start != ret->end || (r->header.flags & PAGE_OVERWRITES) == 0)
			return false;
		position = ret->end;
	}
	ret->end = ALIGNED(ret->end);
	if (ret->header.manager == MANAGER_XLOG && (ret->header.info & 0xF0) == XLOG_SWITCH)
		ret->end = (ret->end + segment_bytes - 1) / segment_bytes * segment_bytes;
	return true;
}

/* A new timeline's first file may have been received only in part (half_wal.c). Its parent's file then has the records up to
 * the fork. */
static bool read_next(struct reader *r, const struct pg_scan *scan, struct record *ret)
{
	const struct pg_history *h = &r->wal->history;

	for (r->newest = h->count - 1; r->newest >= r->oldest; r->newest--)
		if (read_record(r, scan->end, ret) && ret->end <= h->part[r->newest].end &&
		    (scan->last == 0 || ret->header.previous == scan->last))
			return true;
	return false;
}

static bool is_commit(const struct record *record)
{
	unsigned operation = record->header.info & XACT_OPERATION;

	return record->header.manager == MANAGER_XACT && (operation == XACT_COMMIT || operation == XACT_COMMIT_PREPARED);
}

/* A commit refers to no block, and its data begins with its time. */
static int64_t commit_ms(const struct record *record)
{
	const unsigned char *at = record->data;
	int64_t microseconds;

	if (*at == ID_ORIGIN)
		at += 1 + sizeof(uint16_t);
	if (*at == ID_TOPLEVEL_XID)
		at += 1 + sizeof(uint32_t);
	at += 1 + (*at == ID_DATA_SHORT ? sizeof(uint8_t) : sizeof(uint32_t));
	memcpy(&microseconds, at, sizeof microseconds);
	return EPOCH_2000_MS + microseconds / 1000;
}

static bool is_past_limit(const struct record *record, const struct pg_scan *scan)
{
	if (scan->until != 0 && record->end > scan->until)
		return true;
	return scan->until_ms != 0 && is_commit(record) && commit_ms(record) > scan->until_ms;
}

static void take_record(struct reader *r, const struct record *record, struct pg_scan *scan)
{
	int index = pg_history_at(&r->wal->history, record->start);

	if (index > r->oldest)
		r->oldest = index < r->file_index ? index : r->file_index;
	scan->timeline = r->wal->history.part[r->oldest].timeline;
	scan->last = record->start;
	scan->end = record->end;
	scan->commits += is_commit(record);
	if (record->header.manager == MANAGER_TABLESPACE)
		scan->has_tablespace = true;
}

static bool is_supported(const struct pg_wal *w)
{
	return w->page_bytes >= 1024 && w->page_bytes <= PAGE_MAX_BYTES && w->segment_bytes >= w->page_bytes;
}

int pg_wal_scan(const struct pg_wal *w, int limit_ms, struct pg_scan *scan, struct err *e)
{
	struct reader r = {.wal = w, .fd = -1, .oldest = pg_history_find(&w->history, scan->timeline)};
	int64_t until_ms = clock_now_ms() + limit_ms;
	uint64_t begin = scan->end;
	struct record record = {0};

	if (!is_supported(w) || r.oldest < 0 || begin % _Alignof(uint64_t) != 0)
		return err_set(e, ERR_INVAL, "unexpected WAL layout on timeline %u", scan->timeline);
	for (unsigned count = 1; !(scan->is_complete = !read_next(&r, scan, &record)); count++) {
		if (is_past_limit(&record, scan))
			break;
		take_record(&r, &record, scan);
		if (count % 64 == 0 && clock_now_ms() >= until_ms)
			break;
	}
	/* A killed server may have left its last writes in the page cache. Earlier files were flushed when they were full. */
	r.newest = r.oldest;
	if (scan->end != begin && open_file(&r, scan->end - 1) && fdatasync(r.fd) != 0 && errno != EROFS)
		r.error = errno;
	close_file(&r);
	return r.error == 0 ? ERR_OK : err_sys(e, r.error, "read the WAL in \"%s/pg_wal\"", w->data_dir);
}

/* Where the first record that starts on the page begins, or the page's end; 0 if one record covers more than the page. */
static uint64_t first_record(struct reader *r, uint64_t page)
{
	uint64_t start;

	if (!load_page(r, page))
		return 0;
	start = (r->header.flags & PAGE_CONTINUES) != 0 ? ALIGNED(page_content(r) + r->header.remaining) : page;
	return start <= page + r->wal->page_bytes ? start : 0;
}

/* PostgreSQL flushes and sends WAL up to the end of a record or up to the end of a page. */
uint64_t pg_wal_record_end(const struct pg_wal *w, uint64_t flushed)
{
	struct reader r = {.wal = w, .fd = -1, .newest = w->history.count - 1};
	struct pg_scan scan = {0};
	struct record record;

	if (!is_supported(w))
		return 0;
	if (flushed % w->page_bytes != 0)
		return flushed;
	for (uint64_t back = w->page_bytes; scan.end == 0 && back < flushed && back <= LOOK_BACK_BYTES; back += w->page_bytes)
		scan.end = first_record(&r, flushed - back);
	while (scan.end != 0 && scan.end < flushed && read_next(&r, &scan, &record) && record.end <= flushed)
		take_record(&r, &record, &scan);
	close_file(&r);
	return scan.end;
}
