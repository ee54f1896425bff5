#include "drivers/postgresql/backup/pages.h"

#include "core/base/tool.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

#define PAGE_MAX_BYTES 32768
#define VALID_FLAGS    0x7
#define ITEM_NORMAL    1
#define ROW_MIN_BYTES  23 /* the last of them is the size of the row's header */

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
	size_t root_len, page_bytes;
	struct backup_outcome *outcome;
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

/* A page that was never initialized has only zeros. pg_checksums skips every page whose header looks like that. */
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

static int check_file(const struct walk *w, const char *path, struct err *e)
{
	unsigned char page[PAGE_MAX_BYTES];
	int fd = open(path, O_RDONLY | O_CLOEXEC), rc = ERR_OK;
	unsigned block = 0;
	ssize_t n;

	if (fd < 0)
		return err_sys(e, errno, "open \"%s\"", path);
	while ((n = read(fd, page, w->page_bytes)) == (ssize_t)w->page_bytes && pg_page_is_valid(page, w->page_bytes))
		block++;
	if (n < 0) {
		rc = err_sys(e, errno, "read \"%s\"", path);
	} else if (n == (ssize_t)w->page_bytes) {
		w->outcome->fault = BACKUP_BAD_PAGES;
		rc = err_set(e, ERR_IO, "invalid page in block %u of \"%s\"", block, path + w->root_len);
	}
	close(fd);
	return rc;
}

/* No WAL repairs a page of a temporary table that was torn by the copy. The server would remove these files at its start. */
static int check_entry(const char *path, const char *name, const void *arg, struct err *e)
{
	const struct walk *w = arg;
	const char *relative = path + w->root_len;

	(void)name;
	if (fnmatch(WALKED_DIR, relative, FNM_EXTMATCH) == 0)
		return file_each_entry(path, check_entry, w, e);
	if (fnmatch(PG_DATABASE_DIR "/+([0-9.])", relative, FNM_EXTMATCH) == 0)
		return check_file(w, path, e);
	if (fnmatch(PG_DATABASE_DIR "/t+([0-9])_[0-9]*", relative, FNM_EXTMATCH) == 0)
		return file_remove(path, e);
	return ERR_OK;
}

static int verify_checksums(struct driver_ctx *copy, struct backup_outcome *outcome, struct err *e)
{
	char program[DRIVER_PATH_SIZE];
	const char *argv[] = {program, "--check", "-D", copy->inst->data_dir, NULL};
	int rc = pg_find_program(copy, "pg_checksums", program, e);

	if (rc == ERR_OK)
		rc = tool_run(&(struct tool){.argv = argv, .limit_ms = DRIVER_COPY_MS}, NULL, e);
	if (rc != ERR_OK && (strstr(e->text, "checksum verification failed") != NULL || strstr(e->text, "\": read ") != NULL))
		outcome->fault = BACKUP_BAD_PAGES; /* the latter: a file ends inside a page */
	return rc;
}

int pg_pages_check(struct driver_ctx *copy, struct backup_outcome *outcome, struct err *e)
{
	const char *dir = copy->inst->data_dir;
	struct pg_control control;
	int rc = pg_read_control_within(copy, dir, BACKUP_SQL_MS, &control, e);

	if (rc != ERR_OK)
		return rc;
	if (control.block_bytes < sizeof(struct page_header) || control.block_bytes > PAGE_MAX_BYTES)
		return err_set(e, ERR_PROTOCOL, "pg_controldata does not show the size of a page");
	rc = file_each_entry(dir, check_entry, &(struct walk){strlen(dir) + 1, control.block_bytes, outcome}, e);
	if (rc != ERR_OK || !control.has_checksums)
		return rc;
	return verify_checksums(copy, outcome, e);
}
