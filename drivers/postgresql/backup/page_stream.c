#include "drivers/postgresql/backup/page_stream.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/backup/backup_wal.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/check/pages.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

/* A build with other sizes is not checked. */
#define PAGE_BYTES  8192
#define FILE_BLOCKS 131072

union page {
	struct {
		uint32_t lsn_high, lsn_low;
	};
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
	snprintf(path, sizeof path, "%s/%.*s_init", c->ctx->inst->data_dir, (int)strcspn(name, "."), name);
	if ((lsn_of(page) > c->from && lsn_of(page) <= c->to) || file_exists(path))
		return SOUND;
	AUTO(close_local) int fd = open(pg_data_path(c->ctx, name, path), O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return DOUBTFUL;
	ssize_t n = pread(fd, &own, sizeof own, (off_t)block * PAGE_BYTES);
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
	uint32_t first = pg_pages_segment(c->file->name) * FILE_BLOCKS;

	for (uint32_t block = 0; c->file->left > 0; block++) {
		size_t len = MIN(c->file->left, PAGE_BYTES);

		union page page = {.bytes = {0}};
		TRY(tar_stream_read(c->file, &page, len, e));
		bool is_valid = pg_page_is_valid(page.bytes, PAGE_BYTES);
		if (!is_valid)
			note(c, &c->without_checksums, &page, len, block);
		if (!is_valid || !pg_page_has_right_checksum(page.bytes, PAGE_BYTES, first + block))
			note(c, &c->with_checksums, &page, len, block);
	}
	return ERR_OK;
}

static int conclude(const struct check *c, struct backup_stream *s, struct err *e)
{
	const struct worst *worst = &c->without_checksums;
	struct pg_control control;

	TRY(pg_read_control_within(c->ctx, s->work_dir, BACKUP_SQL_MS, &control, e));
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

int pg_page_stream_check(struct driver_ctx *ctx, struct backup_stream *s, struct err *e)
{
	struct check c = {.ctx = ctx, .file = s->files};
	char path[PATH_MAX];

	TRY(file_make_dirs(backup_path(s->work_dir, "global", path), 0700, e));
	c.from = pg_position_parse(s->from).position;
	c.to = pg_position_parse(s->to).position;
	for (;;) {
		int rc = tar_stream_next(c.file, e);

		if (rc == ERR_NOTFOUND)
			return conclude(&c, s, e);
		TRY(rc);
		if (fnmatch(PG_CHECKED_FILE, c.file->name, FNM_EXTMATCH) == 0)
			TRY(check_relation(&c, e));
		else if (fnmatch("@(PG_VERSION|global/pg_control)", c.file->name, FNM_EXTMATCH) == 0)
			TRY(tar_stream_save(c.file, backup_path(s->work_dir, c.file->name, path), e));
	}
}
