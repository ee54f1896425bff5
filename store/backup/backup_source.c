#include "store/backup/backup_source.h"

#include "core/base/fs_space.h"
#include "core/base/str.h"
#include "core/base/try.h"
#include "store/dqlite/raft_pages.h"
#include "store/shim/memory_limit.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define PIN_TRIES   500 /* a checkpoint excludes a pin for a moment */
#define PIN_WAIT_US 10000
#define SMALL_BYTES ((uint64_t)16 << 20)
#define SPARE_BYTES ((uint64_t)512 << 20) /* of the disk, which may also be the store's */

struct file_source {
	struct page_source source; /* first: backup_db_close frees it */
	int fd;
};

/* --- a running node --- */

static bool read_pinned_cb(void *pages, size_t offset, void *buf, size_t bytes)
{
	return raft_pages_read(pages, offset, buf, bytes);
}

static void unpin_cb(void *pages)
{
	raft_pages_free(pages);
}

int backup_source_pin(struct dqlite_node *n, const char *database, struct backup_db *ret, struct err *e)
{
	struct raft_pages *pages = NULL;
	struct page_source *source;

	for (int i = 0; n != NULL && i < PIN_TRIES && (pages = raft_pages_pin(n, database, 0)) == NULL; i++)
		usleep(PIN_WAIT_US);
	if (pages == NULL)
		return err_set(e, ERR_REFUSED, "could not read database %s: the store is not ready", database);
	source = mem_alloc(sizeof *source);
	*source = (struct page_source){.read = read_pinned_cb, .arg = pages, .bytes = raft_pages_bytes(pages)};
	return backup_db_open_source(source, unpin_cb, ret, e);
}

int backup_source_copy(const struct backup_db *d, void **ret, struct err *e)
{
	size_t bytes = d->source->bytes;

	if (bytes > (1 << 20) && memory_limit_require((int64_t)bytes, NULL, e) != ERR_OK)
		return ERR_REFUSED;

	AUTO(free_local) char *copy = malloc(bytes + 1);
	if (copy == NULL)
		return err_set(e, ERR_NOMEM, "out of memory for %zu bytes", bytes);
	if (backup_file_read_source(d->source, 0, copy, bytes, e) != ERR_OK)
		return ERR_REFUSED;
	*ret = copy;
	copy = NULL;
	return ERR_OK;
}

/* --- a file --- */

static bool read_file_cb(void *arg, size_t offset, void *buf, size_t bytes)
{
	return pread(((const struct file_source *)arg)->fd, buf, bytes, (off_t)offset) == (ssize_t)bytes;
}

static void close_file_cb(void *arg)
{
	close(((const struct file_source *)arg)->fd);
}

/* -1: there is no such disk. */
static int create_on_disk(uint64_t bytes)
{
	const char *dir = secure_getenv("TMPDIR") != NULL ? secure_getenv("TMPDIR") : "/var/tmp";
	struct fs_space fs;

	if (!fs_space_read(dir, &fs) || fs.free_bytes < bytes + SPARE_BYTES)
		return -1;
	return open(dir, O_TMPFILE | O_RDWR | O_EXCL | O_CLOEXEC, 0600);
}

static int create_temporary(uint64_t bytes, int *ret, struct err *e)
{
	*ret = bytes > SMALL_BYTES ? create_on_disk(bytes) : -1;
	if (*ret >= 0)
		return ERR_OK;
	if (bytes > SMALL_BYTES && memory_limit_require((int64_t)bytes, NULL, e) != ERR_OK)
		return err_wrap(e, "TMPDIR or /var/tmp has no space to unpack the backup");
	*ret = memfd_create("backup", MFD_CLOEXEC);
	return *ret >= 0 ? ERR_OK : err_sys(e, errno, "could not create a temporary file");
}

int backup_source_unpack(const char *path, const struct backup_info *info, unsigned i, struct backup_db *ret, struct err *e)
{
	AUTO(close_local) int fd = -1;

	TRY(create_temporary(info->parts[i].bytes, &fd, e));
	TRY(backup_file_unpack(path, info, i, fd, e));

	struct file_source *file = mem_alloc(sizeof *file);
	*file = (struct file_source){{.read = read_file_cb, .arg = file, .bytes = info->parts[i].bytes}, fd};
	fd = -1;
	return backup_db_open_source(&file->source, close_file_cb, ret, e);
}
