#include "drivers/host/flush.h"

#include "core/base/file.h"
#include "core/base/save.h"
#include "core/base/try.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* flushed: the device numbers of the file systems that are done. */
static bool is_flushed(const struct buf *flushed, dev_t device)
{
	for (size_t at = 0; at < flushed->len; at += sizeof device)
		if (memcmp(flushed->data + at, &device, sizeof device) == 0)
			return true;
	return false;
}

/* Skips a path that the server's user cannot open, because the database cannot be stored there. */
static int flush_disk_of(const char *path, struct buf *flushed, struct err *e)
{
	struct stat st;

	if (stat(path, &st) != 0)
		return errno == EIO ? err_sys(e, errno, "stat \"%s\"", path) : ERR_OK;
	if ((!S_ISDIR(st.st_mode) && !S_ISREG(st.st_mode)) || is_flushed(flushed, st.st_dev))
		return ERR_OK;

	AUTO(close_local) int fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return errno == EACCES || errno == ENOENT ? ERR_OK : err_sys(e, errno, "open \"%s\"", path);
	buf_add(flushed, &st.st_dev, sizeof st.st_dev);
	if (syncfs(fd) != 0)
		return err_sys(e, errno, "could not flush the file system of \"%s\"", path);
	return ERR_OK;
}

static int flush_entry(const char *path, const char *, const void *flushed, struct err *e)
{
	struct stat st;

	TRY(flush_disk_of(path, *(struct buf *const *)flushed, e));
	if (lstat(path, &st) != 0 || !S_ISDIR(st.st_mode) || access(path, R_OK | X_OK) != 0)
		return ERR_OK;

	int rc = file_each_entry(path, flush_entry, flushed, e);
	return rc != ERR_OK && save_is_absent(path) ? ERR_OK : rc;
}

int flush_disks(const char *dir, const struct buf *places, struct err *e)
{
	AUTO(buf_done) struct buf devices = {};
	struct buf *flushed = &devices;

	TRY(flush_disk_of(dir, flushed, e));
	TRY(file_each_entry(dir, flush_entry, (const void *)&flushed, e));
	for (size_t at = 0; places != NULL && at < places->len;) {
		TRY(flush_disk_of(places->data + at, flushed, e));
		at += strlen(places->data + at) + 1;
		at += strlen(places->data + at) + 1; /* its pattern */
	}
	return ERR_OK;
}
