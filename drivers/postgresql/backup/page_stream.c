#include "drivers/postgresql/backup/page_stream.h"

#include "drivers/host/file.h"
#include "drivers/pgbase/backup/backup_wal.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/backup/pages.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

/* A build with other sizes is not checked. */
#define PAGE_BYTES  8192
#define FILE_BLOCKS 131072

#define LANES 32
#define ROWS  (PAGE_BYTES / sizeof(uint32_t) / LANES)

union page {
	struct {
		uint32_t lsn_high, lsn_low;
		uint16_t checksum, flags, lower, upper;
	};
	uint32_t words[ROWS][LANES];
	unsigned char bytes[PAGE_BYTES];
};

enum verdict { SOUND, DOUBTFUL, DAMAGED };

/* The worst page so far. */
struct worst {
	enum verdict verdict;
	char place[200];
};

struct check {
	struct driver_ctx *ctx;
	struct tar_stream *file;
	uint64_t from, to;
	/* Whether the cluster has checksums shows only in pg_control, which follows most of the pages. */
	struct worst with_checksums, without_checksums;
};

static uint32_t mix(uint32_t value)
{
	return (value * 16777619) ^ (value >> 17);
}

/* The seeds and steps are fixed by PostgreSQL's page format (storage/checksum_impl.h). */
static bool has_right_checksum(union page page, uint32_t block)
{
	uint32_t lanes[LANES] = {0x5B1F36E9, 0xB8525960, 0x02AB50AA, 0x1DE66D2A, 0x79FF467A, 0x9BB9F8A3, 0x217E7CD2,
	                         0x83E13D2C, 0xF8D4474F, 0xE39EB970, 0x42C6AE16, 0x993216FA, 0x7B093B5D, 0x98DAFF3C,
	                         0xF718902A, 0x0B1C9CDB, 0xE58F764B, 0x187636BC, 0x5D7B3BB1, 0xE73DE7DE, 0x92BEC979,
	                         0xCCA6C0B2, 0x304A0979, 0x85AA43D4, 0x783125BB, 0x6CA8EAA2, 0xE407EAC6, 0x4B5CFC3E,
	                         0x9FBF8C76, 0x15CA20BE, 0xF2CA9FD3, 0x959BD756};
	uint32_t stored = page.checksum, sum = block;

	page.checksum = 0;
	for (size_t row = 0; row < ROWS; row++)
		for (size_t i = 0; i < LANES; i++)
			lanes[i] = mix(lanes[i] ^ page.words[row][i]);
	for (size_t i = 0; i < LANES; i++)
		sum ^= mix(mix(lanes[i]));
	return stored == sum % UINT16_MAX + 1;
}

static uint64_t lsn_of(const union page *page)
{
	return (uint64_t)page->lsn_high << 32 | page->lsn_low;
}

/* An invalid page may only be torn: the server wrote it during the copy, and a recovery takes it from the WAL, or empties its
 * unlogged table. A torn page may still have its old LSN, so the instance's own page tells whether it has changed since. */
static enum verdict judge(const struct check *c, const union page *page, size_t len, uint32_t block)
{
	const char *name = c->file->name;
	char path[PATH_MAX];
	union page own;
	ssize_t n;
	int fd;

	snprintf(path, sizeof path, "%s/%.*s_init", c->ctx->inst->data_dir, (int)strcspn(name, "."), name);
	if ((lsn_of(page) > c->from && lsn_of(page) <= c->to) || file_exists(path))
		return SOUND;
	fd = open(pg_data_path(c->ctx, name, path), O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return DOUBTFUL;
	n = pread(fd, &own, sizeof own, (off_t)block * PAGE_BYTES);
	close(fd);
	if (n == (ssize_t)len && memcmp(own.bytes, page->bytes, len) == 0)
		return DAMAGED;
	if (n == PAGE_BYTES && lsn_of(&own) != 0 && lsn_of(&own) <= c->from)
		return DAMAGED;
	return DOUBTFUL;
}

static void note(const struct check *c, struct worst *w, const union page *page, size_t len, uint32_t block)
{
	enum verdict verdict;

	if (w->verdict == DAMAGED)
		return;
	verdict = judge(c, page, len, block);
	if (verdict <= w->verdict)
		return;
	w->verdict = verdict;
	snprintf(w->place, sizeof w->place, "block %u of \"%.160s\"", block, c->file->name);
}

static int check_relation(struct check *c, struct err *e)
{
	const char *dot = strchr(c->file->name, '.');
	uint32_t first = dot != NULL ? (uint32_t)strtoul(dot + 1, NULL, 10) * FILE_BLOCKS : 0;

	for (uint32_t block = 0; c->file->left > 0; block++) {
		size_t len = MIN(c->file->left, PAGE_BYTES);
		union page page = {.bytes = {0}};
		int rc = tar_stream_read(c->file, &page, len, e);
		bool is_valid;

		if (rc != ERR_OK)
			return rc;
		is_valid = pg_page_is_valid(page.bytes, PAGE_BYTES);
		if (is_valid && page.upper == 0) /* only zeros: the file was being extended */
			continue;
		if (!is_valid)
			note(c, &c->without_checksums, &page, len, block);
		if (!is_valid || !has_right_checksum(page, first + block))
			note(c, &c->with_checksums, &page, len, block);
	}
	return ERR_OK;
}

static int conclude(const struct check *c, struct backup_stream *s, struct err *e)
{
	const struct worst *worst = &c->without_checksums;
	struct pg_control control;
	int rc = pg_read_control_within(c->ctx, s->work_dir, BACKUP_SQL_MS, &control, e);

	if (rc != ERR_OK)
		return rc;
	if (control.block_bytes != PAGE_BYTES || control.file_blocks != FILE_BLOCKS)
		return err_set(e, ERR_REFUSED, "the server was built with another size of pages or files");
	if (control.has_checksums)
		worst = &c->with_checksums;
	if (worst->verdict == SOUND)
		return ERR_OK;
	if (worst->verdict == DOUBTFUL)
		return err_set(e, ERR_REFUSED, "only a recovery can tell whether %s is damaged", worst->place);
	s->has_bad_pages = true;
	return err_set(e, ERR_IO, "invalid page in %s", worst->place);
}

/* The server rebuilds damaged pages of free space and visibility maps by itself. */
int pg_page_stream_check(struct driver_ctx *ctx, struct backup_stream *s, struct err *e)
{
	struct check c = {.ctx = ctx, .file = s->files};
	char path[PATH_MAX];
	int rc = file_make_dirs(backup_path(s->work_dir, "global", path), 0700, e);

	c.from = pg_position_parse(s->from).position;
	c.to = pg_position_parse(s->to).position;
	while (rc == ERR_OK) {
		rc = tar_stream_next(c.file, e);
		if (rc == ERR_NOTFOUND)
			return conclude(&c, s, e);
		if (rc != ERR_OK)
			break;
		if (fnmatch(PG_DATABASE_DIR "/+([0-9.])?(_init)", c.file->name, FNM_EXTMATCH) == 0)
			rc = check_relation(&c, e);
		else if (fnmatch("@(PG_VERSION|global/pg_control)", c.file->name, FNM_EXTMATCH) == 0)
			rc = tar_stream_save(c.file, backup_path(s->work_dir, c.file->name, path), e);
	}
	return rc;
}
