#include "drivers/postgresql/check/pages.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/server.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define VALID_FLAGS   0x7
#define ITEM_NORMAL   1
#define ROW_MIN_BYTES 23 /* the last of them is the size of the row's header */
#define LANES         32

/* Paths in the data directory. */
#define WALKED_DIR "@(base|pg_tblspc?(/+([0-9])?(/PG_+([0-9_])))|" PG_DATABASE_DIR ")"

struct page_header {
	uint32_t lsn[2];
	uint16_t checksum, flags, lower, upper, special, size_and_version;
	uint32_t prune_xid;
};

struct item {
	unsigned offset : 15, state : 2, length : 15;
};

struct walk {
	size_t root_len;
	const struct pg_control *control;
	pg_bad_page_fn *fn;
	void *arg;
};

static bool has_valid_rows(const unsigned char *page, const struct page_header *h)
{
	struct item item;

	for (size_t at = sizeof *h; at + sizeof item <= h->lower; at += sizeof item) {
		memcpy(&item, page + at, sizeof item);
		if (item.state != ITEM_NORMAL)
			continue;
		if (item.offset < h->upper || item.length < ROW_MIN_BYTES || item.offset + item.length > h->special)
			return false;
		if (page[item.offset + ROW_MIN_BYTES - 1] < ROW_MIN_BYTES ||
		    page[item.offset + ROW_MIN_BYTES - 1] > item.length)
			return false;
	}
	return true;
}

/* A page that was never initialized has only zeros. */
bool pg_page_is_valid(const unsigned char *page, size_t size)
{
	struct page_header h;

	memcpy(&h, page, sizeof h);
	if (h.upper == 0)
		return page[0] == 0 && memcmp(page, page + 1, size - 1) == 0;
	if ((h.flags & ~VALID_FLAGS) != 0 || h.lower > h.upper || h.upper > h.special || h.special > size)
		return false;
	if (h.special < size || h.upper == size) /* not a page of a table with rows */
		return true;
	return has_valid_rows(page, &h);
}

static uint32_t mix(uint32_t value)
{
	return (value * 16777619) ^ (value >> 17);
}

/* The seeds and steps are fixed by PostgreSQL's page format (storage/checksum_impl.h). */
bool pg_page_has_right_checksum(const unsigned char *page, size_t size, uint32_t block)
{
	uint32_t lanes[LANES] = {0x5B1F36E9, 0xB8525960, 0x02AB50AA, 0x1DE66D2A, 0x79FF467A, 0x9BB9F8A3, 0x217E7CD2,
	                         0x83E13D2C, 0xF8D4474F, 0xE39EB970, 0x42C6AE16, 0x993216FA, 0x7B093B5D, 0x98DAFF3C,
	                         0xF718902A, 0x0B1C9CDB, 0xE58F764B, 0x187636BC, 0x5D7B3BB1, 0xE73DE7DE, 0x92BEC979,
	                         0xCCA6C0B2, 0x304A0979, 0x85AA43D4, 0x783125BB, 0x6CA8EAA2, 0xE407EAC6, 0x4B5CFC3E,
	                         0x9FBF8C76, 0x15CA20BE, 0xF2CA9FD3, 0x959BD756};
	uint32_t row[LANES], sum = block;
	struct page_header h;

	memcpy(&h, page, sizeof h);
	if (h.upper == 0) /* it was never initialized */
		return true;
	for (size_t at = 0; at < size; at += sizeof row) {
		memcpy(row, page + at, sizeof row);
		if (at == 0)
			memset((char *)row + offsetof(struct page_header, checksum), 0, sizeof h.checksum);
		for (size_t i = 0; i < LANES; i++)
			lanes[i] = mix(lanes[i] ^ row[i]);
	}
	for (size_t i = 0; i < LANES; i++)
		sum ^= mix(mix(lanes[i]));
	return h.checksum == sum % UINT16_MAX + 1;
}

uint32_t pg_pages_segment(const char *relative)
{
	const char *dot = strchr(strrchr(relative, '/'), '.');

	return dot != NULL ? (uint32_t)strtoul(dot + 1, NULL, 10) : 0;
}

/* A file that was being extended may end inside a page. */
static int check_file(const struct walk *w, const char *path, struct err *e)
{
	unsigned char page[PG_PAGE_MAX_BYTES];
	struct pg_bad_page bad = {.relative = path + w->root_len, .bytes = page};
	uint32_t first = pg_pages_segment(bad.relative) * w->control->file_blocks;
	size_t size = w->control->block_bytes;
	AUTO(close_local) int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n;

	assert(size <= sizeof page);
	if (fd < 0)
		return err_sys(e, errno, "open \"%s\"", path);
	for (; (n = read(fd, page, size)) > 0; bad.block++, bad.offset += size) {
		bad.len = (size_t)n;
		memset(page + bad.len, 0, size - bad.len);
		if (!pg_page_is_valid(page, size) ||
		    (w->control->has_checksums && !pg_page_has_right_checksum(page, size, first + bad.block)))
			TRY(w->fn(&bad, w->arg, e));
	}
	if (n < 0)
		return err_sys(e, errno, "read \"%s\"", path);
	return ERR_OK;
}

static int check_entry(const char *path, const char *, const void *arg, struct err *e)
{
	const struct walk *w = arg;
	const char *relative = path + w->root_len;

	if (fnmatch(WALKED_DIR, relative, FNM_EXTMATCH) == 0)
		return file_each_entry(path, check_entry, w, e);
	if (fnmatch(PG_CHECKED_FILE, relative, FNM_EXTMATCH) == 0)
		return check_file(w, path, e);
	return ERR_OK;
}

int pg_pages_check(struct driver_ctx *ctx, const char *dir, pg_bad_page_fn *fn, void *arg, struct err *e)
{
	struct pg_control control;

	TRY(pg_read_control_within(ctx, dir, DRIVER_STALL_MS, &control, e));
	if (control.block_bytes < sizeof(uint32_t[LANES]) || control.block_bytes > PG_PAGE_MAX_BYTES)
		return err_set(e, ERR_PROTOCOL, "pg_controldata does not show the size of a page");
	return file_each_entry(dir, check_entry, &(struct walk){strlen(dir) + 1, &control, fn, arg}, e);
}
