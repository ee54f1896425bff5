#include "drivers/pgbase/log/wal.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "drivers/host/crc32c.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define PAGE_MAX_BYTES  65536
#define LOOK_BACK_BYTES (32 << 20)
#define ALIGNED(n)      (((n) + _Alignof(uint64_t) - 1) / _Alignof(uint64_t) * _Alignof(uint64_t))

#define PAGE_CONTINUES    0x1 /* starts with the rest of a record */
#define PAGE_LONG_HEADER  0x2
#define LONG_HEADER_EXTRA 16
#define PAGE_MAGIC_18     0xD118 /* each version of PostgreSQL has a higher one; that of openGauss is lower */

#define MANAGER_XLOG         0
#define MANAGER_XACT         1
#define MANAGER_TABLESPACE   5
#define XLOG_SWITCH          0x40
#define XACT_OPERATION       0x70
#define XACT_COMMIT          0x00
#define XACT_PREPARE         0x10
#define XACT_COMMIT_PREPARED 0x30
#define TABLESPACE_CREATE    0x00

#define GAUSS_COMMIT_COMPACT      0x60
#define GAUSS_TABLESPACE_RELATIVE 0x20
#define GAUSS_TERM_MASK           0x7FFFFFFF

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

/* The end of a record's header. It follows the length and the transaction ID, between which openGauss has the term. */
struct record_header {
	uint64_t previous;
	uint8_t info, manager;
	uint16_t unused;
	uint32_t crc; /* of the data, then of the rest of the header */
};

struct reader {
	const struct pg_wal *wal;
	int oldest, newest;              /* the timelines whose files may be read, as indexes into the history */
	int fd, file_index, file_newest; /* the open file, its timeline, and `newest` when it was chosen */
	uint64_t file_start, scanned;
	bool may_write;
	int error;           /* errno of a file that exists but cannot be read */
	uint64_t page_start; /* 0: no valid page is loaded */
	struct page_header header;
	unsigned char page[PAGE_MAX_BYTES];
};

struct record {
	struct record_header header;
	uint64_t start, end;
	uint32_t length;
	unsigned char bytes[1100]; /* the first ones; enough for a record that creates a tablespace */
};

static uint32_t header_bytes(const struct pg_wal *w)
{
	return w->is_opengauss ? 32 : 24;
}

char *pg_wal_dir(const struct pg_wal *w, char *buf)
{
	snprintf(buf, PG_WAL_PATH_SIZE, "%s/%s", w->data_dir, w->is_opengauss ? "pg_xlog" : "pg_wal");
	return buf;
}

char *pg_wal_path(const struct pg_wal *w, uint32_t timeline, uint64_t position, char *buf)
{
	size_t len = strlen(pg_wal_dir(w, buf));

	snprintf(buf + len, PG_WAL_PATH_SIZE - len, "/%08X%08X%08X", timeline, (uint32_t)(position >> 32),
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
	if (w->fetch != NULL && !w->fetch(w->fetch_arg, start, r->scanned)) {
		r->error = EIO;
		return false;
	}
	r->file_start = start;
	r->file_newest = r->newest;
	for (int i = r->newest; i >= r->oldest && r->fd < 0; i--) {
		if (w->history.part[i].begin >= start + w->segment_bytes)
			continue;
		r->file_index = i;
		r->fd = open(pg_wal_path(w, w->history.part[i].timeline, start, path),
		             (r->may_write ? O_RDWR : O_RDONLY) | O_CLOEXEC);
		if (r->fd < 0 && errno != ENOENT)
			r->error = errno;
	}
	return r->fd >= 0;
}

/* A recycled file holds pages with older addresses. */
static bool load_page(struct reader *r, uint64_t position)
{
	assert(r->wal->page_bytes <= sizeof r->page);
	uint64_t start = position - position % r->wal->page_bytes;
	if (!open_file(r, position))
		return false;
	if (r->page_start == start)
		return true;
	ssize_t n = pread(r->fd, r->page, r->wal->page_bytes, (off_t)(start - r->file_start));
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

/* The rest of the previous record was lost in a crash, and a new record starts on this page. Version 19 has moved the flag to a
 * bit that had another meaning. */
static bool is_overwriting(const struct page_header *h)
{
	return (h->flags & (h->magic > PAGE_MAGIC_18 ? 0x4 : 0x8)) != 0;
}

/* Take the record's bytes page by page. On failure ret->end is where that stopped. */
static bool read_body(struct reader *r, uint32_t length, struct record *ret)
{
	uint32_t header = header_bytes(r->wal), done = 0, crc = 0;

	for (;;) {
		const unsigned char *at = r->page + (ret->end - r->page_start);
		uint32_t room = (uint32_t)(r->page_start + r->wal->page_bytes - ret->end);
		uint32_t n = length - done < room ? length - done : room;
		uint32_t head = done < header ? MIN(header - done, n) : 0;

		if (done < sizeof ret->bytes)
			memcpy(ret->bytes + done, at, MIN(n, sizeof ret->bytes - done));
		crc = crc32c_add(crc, at + head, n - head);
		done += n;
		ret->end += n;
		if (done == length)
			break;
		if (!load_page(r, ret->end) || (r->header.flags & PAGE_CONTINUES) == 0 || r->header.remaining != length - done)
			return false;
		ret->end = page_content(r);
	}
	ret->length = length;
	memcpy(&ret->header, ret->bytes + header - sizeof ret->header, sizeof ret->header);
	return crc32c_add(crc, ret->bytes, header - sizeof crc) == ret->header.crc;
}

static bool read_record(struct reader *r, uint64_t position, struct record *ret)
{
	uint32_t length, segment_bytes = r->wal->segment_bytes;

	for (;;) {
		if (!load_page(r, position) || (position == r->page_start && (r->header.flags & PAGE_CONTINUES) != 0))
			return false;
		ret->start = ret->end = position == r->page_start ? page_content(r) : position;
		memcpy(&length, r->page + (ret->start - r->page_start), sizeof length);
		if (length < header_bytes(r->wal))
			return false;
		if (read_body(r, length, ret))
			break;
		if (r->page_start != ret->end || !is_overwriting(&r->header))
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

static bool is_commit(const struct pg_wal *w, const struct record *record)
{
	unsigned operation = record->header.info & XACT_OPERATION;

	if (record->header.manager != MANAGER_XACT)
		return false;
	return operation == XACT_COMMIT || operation == XACT_COMMIT_PREPARED ||
	       (w->is_opengauss && operation == GAUSS_COMMIT_COMPACT);
}

/* Where the data begins in a record that refers to no block. */
static size_t data_offset(const struct pg_wal *w, const struct record *record)
{
	size_t at = header_bytes(w);

	if (record->bytes[at] == ID_ORIGIN)
		at += 1 + (w->is_opengauss ? sizeof(uint32_t) : sizeof(uint16_t));
	if (record->bytes[at] == ID_TOPLEVEL_XID)
		at += 1 + sizeof(uint32_t);
	return at + 1 + (record->bytes[at] == ID_DATA_SHORT ? sizeof(uint8_t) : sizeof(uint32_t));
}

static int64_t commit_ms(const struct pg_wal *w, const struct record *record)
{
	size_t at = data_offset(w, record);
	int64_t microseconds;

	if (w->is_opengauss && (record->header.info & XACT_OPERATION) == XACT_COMMIT_PREPARED)
		at += sizeof(uint64_t); /* the transaction ID */
	memcpy(&microseconds, record->bytes + at, sizeof microseconds);
	return EPOCH_2000_MS + microseconds / 1000;
}

/* Store the changed header and bytes of the record that was just read. */
static bool write_record(struct reader *r, struct record *record)
{
	assert(r->may_write && record->length < sizeof record->bytes);
	uint32_t header = header_bytes(r->wal), crc = crc32c_add(0, record->bytes + header, record->length - header);
	uint64_t at = record->start;
	memcpy(record->bytes + header - sizeof record->header, &record->header, sizeof record->header);
	crc = crc32c_add(crc, record->bytes, header - sizeof crc);
	memcpy(record->bytes + header - sizeof crc, &crc, sizeof crc);
	for (size_t done = 0, n; done < record->length; done += n, at += n) {
		if (!load_page(r, at))
			return false;
		at = MAX(at, page_content(r));
		n = MIN(record->length - done, r->page_start + r->wal->page_bytes - at);
		if (pwrite(r->fd, record->bytes + done, n, (off_t)(at - r->file_start)) != (ssize_t)n)
			return false;
	}
	return true;
}

/* The data is the OID and the location. PostgreSQL puts a tablespace without a location into pg_tblspc, and openGauss puts a
 * relative one into pg_location. */
static bool confine_tablespace(struct reader *r, struct record *record, const char *locations)
{
	char *location = (char *)record->bytes + data_offset(r->wal, record) + sizeof(uint32_t), link[PATH_MAX];
	uint32_t oid;

	errno = EINVAL;
	if (record->length >= sizeof record->bytes)
		return false;
	record->bytes[record->length] = '\0';
	if (location[0] == '\0')
		return true;
	memcpy(&oid, location - sizeof oid, sizeof oid);
	snprintf(link, sizeof link, "%s/%u", locations, oid);
	if (symlink(location, link) != 0 && errno != EEXIST)
		return false;
	if (r->wal->is_opengauss) {
		record->header.info |= GAUSS_TABLESPACE_RELATIVE;
		while ((location = strchr(location, '/')) != NULL)
			*location = '+'; /* not allowed in a user's location */
	} else {
		location[0] = '\0';
	}
	return write_record(r, record);
}

static void take_term(const struct record *record, struct pg_scan *scan)
{
	uint32_t term;

	memcpy(&term, record->bytes + sizeof record->length, sizeof term);
	term = (term & GAUSS_TERM_MASK) + 1;
	if (scan->terms != NULL && term != scan->term)
		pg_history_fork(scan->terms, term, scan->end);
	scan->term = term;
}

static void take_prepare(const struct pg_wal *w, const struct record *record, struct buf *segments)
{
	uint64_t start = record->start - record->start % w->segment_bytes;

	if (record->header.manager != MANAGER_XACT || (record->header.info & XACT_OPERATION) != XACT_PREPARE)
		return;
	for (; start < record->end; start += w->segment_bytes)
		if (segments->len == 0 || memcmp(segments->data + segments->len - sizeof start, &start, sizeof start) != 0)
			buf_add(segments, &start, sizeof start);
}

static void take_record(struct reader *r, const struct record *record, struct pg_scan *scan)
{
	int index = pg_history_at(&r->wal->history, record->start);

	if (index > r->oldest)
		r->oldest = index < r->file_index ? index : r->file_index;
	scan->timeline = r->wal->history.part[r->oldest].timeline;
	if (r->wal->is_opengauss)
		take_term(record, scan);
	if (scan->prepared != NULL)
		take_prepare(r->wal, record, scan->prepared);
	r->scanned = scan->last = record->start;
	scan->end = record->end;
	if (is_commit(r->wal, record)) {
		scan->commits++;
		scan->commit_ms = commit_ms(r->wal, record);
		if (scan->stamps != NULL)
			crossing_add(scan->stamps, scan->commit_ms, scan->last_commit);
		scan->last_commit = record->start;
	}
}

static bool is_supported(const struct pg_wal *w)
{
	return w->page_bytes >= 1024 && w->page_bytes <= PAGE_MAX_BYTES && w->segment_bytes >= w->page_bytes;
}

bool pg_wal_read_header(const char *path, struct pg_segment *ret)
{
	struct {
		struct page_header page;
		uint64_t system_id;
		uint32_t segment_bytes, page_bytes;
	} h;
	AUTO(close_local) int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0 || read(fd, &h, sizeof h) != sizeof h || (h.page.flags & PAGE_LONG_HEADER) == 0)
		return false;
	*ret = (struct pg_segment){h.page.address, h.system_id, h.segment_bytes, h.page_bytes};
	return is_supported(&(struct pg_wal){.segment_bytes = h.segment_bytes, .page_bytes = h.page_bytes});
}

int pg_wal_scan(const struct pg_wal *w, int limit_ms, struct pg_scan *scan, struct err *e)
{
	struct reader r = {.wal = w, .fd = -1, .oldest = pg_history_find(&w->history, scan->timeline)};
	int64_t until_ms = clock_now_ms() + limit_ms;
	uint64_t begin = scan->end;
	struct record record = {0};
	char dir[PG_WAL_PATH_SIZE];

	if (!is_supported(w) || r.oldest < 0 || begin % _Alignof(uint64_t) != 0)
		return err_set(e, ERR_INVAL, "unexpected WAL layout on timeline %u", scan->timeline);
	r.may_write = scan->locations != NULL;
	for (unsigned count = 1; !(scan->is_complete = !read_next(&r, scan, &record)); count++) {
		if (scan->until != 0 && record.end > scan->until)
			break;
		if (r.may_write && record.header.manager == MANAGER_TABLESPACE &&
		    (record.header.info & 0xF0) == TABLESPACE_CREATE && !confine_tablespace(&r, &record, scan->locations))
			r.error = errno;
		take_record(&r, &record, scan);
		if ((scan->stop_at != 0 && scan->last >= scan->stop_at) || (count % 64 == 0 && clock_now_ms() >= until_ms))
			break;
	}
	/* A killed server may have left its last writes in the page cache. Earlier files were flushed when they were full. */
	r.newest = r.oldest;
	if (w->fetch == NULL && scan->end != begin && open_file(&r, scan->end - 1) && fdatasync(r.fd) != 0 && errno != EROFS)
		r.error = errno;
	close_file(&r);
	if (r.error != 0)
		return err_sys(e, r.error, "read the WAL in \"%s\"", pg_wal_dir(w, dir));
	return ERR_OK;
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

bool pg_wal_seek(const struct pg_wal *w, uint64_t position, struct pg_scan *ret)
{
	struct reader r = {.wal = w, .fd = -1, .newest = w->history.count - 1};
	struct record record;

	*ret = (struct pg_scan){0};
	for (; is_supported(w) && ret->end == 0 && load_page(&r, position); position += w->page_bytes)
		ret->end = first_record(&r, position);
	if (ret->end != 0 && read_next(&r, ret, &record))
		take_record(&r, &record, ret);
	close_file(&r);
	return ret->last != 0;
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
