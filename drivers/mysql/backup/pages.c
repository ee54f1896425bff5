#include "drivers/mysql/backup/pages.h"

#include "core/base/try.h"
#include "drivers/host/crc32c.h"
#include "drivers/mysql/backup/base_copy.h"
#include "drivers/mysql/log/binlog_event.h"

#include <assert.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define PAGE_MIN_BYTES 1024
#define PAGE_MAX_BYTES 65536

/* Offsets in a page. Only the first page of a tablespace has its flags. */
enum { NUMBER_AT = 4, LSN_AT = 16, TYPE_AT = 24, KEY_VERSION_AT = 26, SPACE_AT = 34, BODY_AT = 38, FLAGS_AT = 54 };

#define FLAG_FULL_CRC32  0x10   /* MariaDB's format since 10.5 */
#define TYPE_HAS_LENGTH  0x8000 /* MariaDB has compressed the page */
#define TYPE_MYSQL_FIRST 14     /* MySQL has compressed or encrypted it */
#define TYPE_MYSQL_LAST  17
#define NO_CHECKSUM      0xDEADBEEF

/* A chunk of mbstream: magic, flags, type, length of the name; the name; for a payload its length, offset and checksum. */
#define CHUNK_MAGIC         "XBSTCK01"
#define CHUNK_HEADER_BYTES  14
#define CHUNK_PAYLOAD_BYTES 20

enum verdict { PAGE_INTACT, PAGE_DAMAGED, PAGE_UNKNOWN };

struct format {
	size_t page_bytes; /* 0: unknown */
	bool is_full_crc32, is_zipped;
};

struct check {
	struct backup_stream *stream;
	struct format system, table; /* of ibdata*, and of the last other file */
	char table_name[PATH_MAX];
	struct err unchecked; /* why some pages could not be checked */
	unsigned char page[PAGE_MAX_BYTES];
};

static uint32_t big(const unsigned char *p, int bytes)
{
	uint32_t value = 0;

	for (int i = 0; i < bytes; i++)
		value = value << 8 | p[i];
	return value;
}

static uint32_t crc_between(const unsigned char *page, size_t begin, size_t end)
{
	return crc32c_add(0, page + begin, end - begin);
}

static bool is_zero(const unsigned char *data, size_t bytes)
{
	return data[0] == 0 && memcmp(data, data + 1, bytes - 1) == 0;
}

/* Sizes are shifts of 512. The first page of a new tablespace may exist only in the redo log. */
static struct format read_format(const unsigned char *page)
{
	uint32_t flags = big(page + FLAGS_AT, 4), shift = flags >> 6 & 15, zip_shift = flags >> 1 & 15;
	struct format f = {.is_full_crc32 = (flags & FLAG_FULL_CRC32) != 0};

	f.is_zipped = !f.is_full_crc32 && zip_shift != 0;
	if (f.is_full_crc32)
		shift = flags & 15;
	else if (f.is_zipped)
		shift = zip_shift;
	else if (shift == 0)
		shift = 5;
	if (shift >= 1 && shift <= 7 && !is_zero(page, PAGE_MIN_BYTES))
		f.page_bytes = (size_t)512 << shift;
	return f;
}

/* This checksum is computed after compression and encryption. */
static enum verdict judge_full_crc32(const unsigned char *page, size_t bytes)
{
	size_t type = big(page + TYPE_AT, 2), used = bytes;

	if ((type & TYPE_HAS_LENGTH) != 0)
		used = (type - TYPE_HAS_LENGTH) << 8;
	if (used == 0 || used > bytes || crc_between(page, 0, used - 4) != big(page + used - 4, 4))
		return PAGE_DAMAGED;
	return PAGE_INTACT;
}

/* A page with another checksum may be encrypted, compressed, or from a version before CRC-32C. That of such a version differs
 * between header and trailer, but a zipped page has no trailer. */
static enum verdict judge(const struct format *f, const unsigned char *page)
{
	uint32_t stored = big(page, 4), type = big(page + TYPE_AT, 2), crc;
	size_t trailer_at = f->page_bytes - 8;

	if (f->is_full_crc32)
		return judge_full_crc32(page, f->page_bytes);
	if (f->is_zipped) {
		crc = crc_between(page, NUMBER_AT, LSN_AT) ^ crc_between(page, TYPE_AT, KEY_VERSION_AT) ^
		      crc_between(page, SPACE_AT, f->page_bytes);
		return crc == stored ? PAGE_INTACT : PAGE_UNKNOWN;
	}
	if ((type >= TYPE_MYSQL_FIRST && type <= TYPE_MYSQL_LAST) || (type & TYPE_HAS_LENGTH) != 0)
		return PAGE_UNKNOWN;
	if (big(page + LSN_AT + 4, 4) != big(page + trailer_at + 4, 4))
		return PAGE_DAMAGED;
	if (stored != big(page + trailer_at, 4) || stored == NO_CHECKSUM)
		return PAGE_UNKNOWN;
	crc = crc_between(page, NUMBER_AT, KEY_VERSION_AT) ^ crc_between(page, BODY_AT, trailer_at);
	if (crc == stored)
		return PAGE_INTACT;
	return big(page + KEY_VERSION_AT, 4) != 0 ? PAGE_UNKNOWN : PAGE_DAMAGED;
}

/* The second and third extent of ibdata1 may hold the doublewrite buffer, with pages of any format. */
static bool is_doublewrite(const char *name, const struct format *f, uint64_t offset)
{
	uint64_t extent = offset / MAX(64 * f->page_bytes, 1 << 20);

	return strcmp(name, "ibdata1") == 0 && (extent == 1 || extent == 2);
}

static bool matches(const char *name, const char *pattern)
{
	return fnmatch(pattern, name, FNM_EXTMATCH | FNM_PATHNAME) == 0;
}

static int take(struct check *c, void *data, size_t bytes, struct err *e)
{
	if (bytes > c->stream->files->left)
		return err_set(e, ERR_PROTOCOL, "\"%s\" is truncated", c->stream->files->name);
	return tar_stream_read(c->stream->files, data, bytes, e);
}

static int check_page(struct check *c, const char *name, const struct format *f, uint64_t offset, struct err *e)
{
	uint64_t number = offset / f->page_bytes;
	enum verdict verdict;

	if (is_zero(c->page, f->page_bytes) || is_doublewrite(name, f, offset))
		return ERR_OK;
	verdict = judge(f, c->page);
	if (verdict == PAGE_DAMAGED || (f != &c->system && big(c->page + NUMBER_AT, 4) != number)) {
		c->stream->has_bad_pages = true;
		return err_set(e, ERR_IO, "page %" PRIu64 " of \"%s\" is damaged", number, name);
	}
	if (verdict == PAGE_UNKNOWN)
		err_set(&c->unchecked, ERR_REFUSED, "\"%s\" is encrypted or compressed, or has an old kind of checksum", name);
	return ERR_OK;
}

/* Reads the part of a tablespace from offset to end, or less. */
static int check_pages(struct check *c, const char *name, uint64_t offset, uint64_t end, struct err *e)
{
	bool is_system = matches(name, "ibdata*");
	struct format *f = is_system ? &c->system : &c->table;

	if (!is_system && strcmp(name, c->table_name) != 0) {
		STR_COPY(c->table_name, name);
		f->page_bytes = 0;
	}
	while (end - offset >= PAGE_MIN_BYTES) {
		TRY(take(c, c->page, PAGE_MIN_BYTES, e));
		if (offset == 0 && f->page_bytes == 0)
			*f = read_format(c->page);
		if (f->page_bytes == 0 && is_zero(c->page, PAGE_MIN_BYTES)) {
			offset += PAGE_MIN_BYTES;
			continue;
		}
		if (f->page_bytes == 0 || end - offset < f->page_bytes || offset % f->page_bytes != 0)
			break;
		assert(f->page_bytes >= PAGE_MIN_BYTES && f->page_bytes <= sizeof c->page);
		TRY(take(c, c->page + PAGE_MIN_BYTES, f->page_bytes - PAGE_MIN_BYTES, e));
		TRY(check_page(c, name, f, offset, e));
		offset += f->page_bytes;
	}
	if (offset != end)
		err_set(&c->unchecked, ERR_REFUSED, "\"%s\" has an unknown format", name);
	return ERR_OK;
}

/* Reads exactly so many bytes. mariadb-backup gives the extension .new to a table that is created meanwhile. */
static int check_part(struct check *c, const char *name, uint64_t offset, uint64_t bytes, struct err *e)
{
	const struct tar_stream *files = c->stream->files;
	uint64_t left_after = files->left - MIN(bytes, files->left);

	if (matches(basename(name), "*.@(ibd|ibu|new)") || matches(name, "@(ibdata|undo?(_))+([0-9])"))
		TRY(check_pages(c, name, offset, offset + bytes, e));
	else if (matches(name, "*/*.M[AY]D") && !matches(name, "@(mysql|sys)/*"))
		err_set(&c->unchecked, ERR_REFUSED, "\"%s\" does not belong to InnoDB", name);
	while (files->left > left_after)
		TRY(take(c, c->page, MIN(files->left - left_after, sizeof c->page), e));
	return ERR_OK;
}

static int check_chunk(struct check *c, struct err *e)
{
	unsigned char header[CHUNK_HEADER_BYTES], payload[CHUNK_PAYLOAD_BYTES];
	char name[PATH_MAX] = "";

	TRY(take(c, header, sizeof header, e));
	if (memcmp(header, CHUNK_MAGIC, strlen(CHUNK_MAGIC)) != 0 || (header[9] != 'P' && header[9] != 'E') ||
	    little(header + 10, 4) >= sizeof name)
		return err_set(e, ERR_REFUSED, "the stream of mariadb-backup has an unknown format");
	TRY(take(c, name, little(header + 10, 4), e));
	if (header[9] == 'E')
		return ERR_OK;
	TRY(take(c, payload, sizeof payload, e));
	return check_part(c, name + strspn(name, "./"), little(payload + 8, 8), little(payload, 8), e);
}

int pages_check_stream(struct driver_ctx *, struct backup_stream *s, struct err *e)
{
	struct check c = {.stream = s, .unchecked = ERR_INIT};

	int rc;

	while ((rc = tar_stream_next(s->files, e)) == ERR_OK) {
		if (strcmp(s->files->name, BASE_STREAM) != 0)
			TRY(check_part(&c, s->files->name, 0, s->files->bytes, e));
		while (s->files->left > 0)
			TRY(check_chunk(&c, e));
	}
	if (rc != ERR_NOTFOUND)
		return rc;
	if (c.system.page_bytes == 0)
		return err_set(e, ERR_REFUSED, "the system tablespace was not found");
	if (c.unchecked.code != ERR_OK)
		return err_set(e, ERR_REFUSED, "%s", c.unchecked.text);
	return ERR_OK;
}
