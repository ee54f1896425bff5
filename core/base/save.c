#include "core/base/save.h"

#include "core/base/str.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static atomic_bool has_sync_failed;

int save_write(int fd, const void *data, size_t len)
{
	const char *p = data;

	while (len > 0) {
		ssize_t n = write(fd, p, len);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return n < 0 ? errno : EIO;
		p += n;
		len -= (size_t)n;
	}
	return fsync(fd) == 0 ? 0 : errno;
}

int save_sync_parent(const char *path, struct err *e)
{
	char dir[PATH_MAX];
	char *slash;
	int fd, saved = 0, rc = ERR_OK;

	if (!str_copy(dir, sizeof dir, path))
		return err_set(e, ERR_INVAL, "path \"%.200s...\" is too long", path);
	slash = strrchr(dir, '/');
	if (slash != NULL)
		slash[slash == dir ? 1 : 0] = '\0';
	fd = open(slash != NULL ? dir : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0 || fsync(fd) != 0) {
		saved = errno;
		rc = err_sys(e, saved, "could not %s directory \"%s\"", fd < 0 ? "open" : "sync", dir);
		has_sync_failed = true;
	}
	if (fd >= 0)
		close(fd);
	errno = saved;
	return rc;
}

int save_confirm(const char *path, struct err *e)
{
	if (!has_sync_failed)
		return ERR_OK;
	return save_sync_parent(path, e);
}

bool save_is_absent(const char *path)
{
	return access(path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR);
}

static int fail(struct err *e, int errnum, const char *path)
{
	int rc = err_sys(e, errnum, "cannot write \"%s\"", path);

	errno = errnum;
	return rc;
}

int save_file(const char *path, const void *data, size_t len, mode_t mode, struct err *e)
{
	char beside[PATH_MAX];
	int fd, saved;

	if (snprintf(beside, sizeof beside, "%s.new", path) >= (int)sizeof beside)
		return err_set(e, ERR_INVAL, "path \"%.200s...\" is too long", path);
	(void)unlink(beside); /* what a crash left; a new file cannot be somebody's link */
	fd = open(beside, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, mode);
	if (fd < 0)
		return fail(e, errno, beside);
	saved = fchmod(fd, mode) == 0 ? save_write(fd, data, len) : errno;
	close(fd);
	if (saved == 0 && rename(beside, path) != 0)
		saved = errno;
	if (saved == 0)
		return save_sync_parent(path, e);
	(void)unlink(beside);
	return fail(e, saved, path);
}
