/* A start is more than a server that answers: what it had received before may be in files only, which its next source removes,
 * and a commit may have been acknowledged for it (promise 2). MY_STARTING is there from before the server runs until all is
 * done, and who starts it holds the file's lock. A worker can be killed at any point; then the mark stays, nobody uses the
 * server, and who comes next goes on with it: crash recovery may have taken hours. Only when something was being applied the
 * server has to end, because it may still be at work on that for a client that is gone. The mark is not empty then. */
#include "core/base/save.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/server/server.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

bool my_has_started(const struct driver_ctx *ctx)
{
	char path[MY_PATH_SIZE];

	return ctx->server_pid != 0 && !file_exists(my_data_path(ctx, MY_STARTING, path));
}

/* Waits for the keeper at the most, which holds the lock while it finishes a start or ends a server. A finished one's mark has
 * no name any more, and never gets a new one while the server runs. */
int my_begin_start(const struct driver_ctx *ctx, int *ret_fd, struct err *e)
{
	char path[MY_PATH_SIZE];
	int flags = O_RDWR | (ctx->server_pid == 0 ? O_CREAT : 0) | O_CLOEXEC | O_NOFOLLOW;
	AUTO(close_local) int fd = open(my_data_path(ctx, MY_STARTING, path), flags, 0600);
	struct stat st;

	*ret_fd = -1;
	if (fd < 0 && errno == ENOENT && ctx->server_pid != 0)
		return ERR_OK;
	if (fd < 0 || flock(fd, LOCK_EX) != 0 || fstat(fd, &st) != 0)
		return err_sys(e, errno, "cannot open \"%s\"", path);
	TRY(save_sync_parent(path, e));
	if (st.st_nlink > 0) {
		*ret_fd = fd;
		fd = -1;
	}
	return ERR_OK;
}

int my_finish_start(const struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	return file_remove(my_data_path(ctx, MY_STARTING, path), e);
}

int my_spoil_start(const struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];
	AUTO(close_local) int fd = open(my_data_path(ctx, MY_STARTING, path), O_WRONLY | O_CLOEXEC | O_NOFOLLOW);

	if (fd < 0)
		return errno == ENOENT ? ERR_OK : err_sys(e, errno, "cannot open \"%s\"", path);
	if (pwrite(fd, "applying\n", 9, 0) != 9)
		return err_sys(e, errno, "cannot write to \"%s\"", path);
	return ERR_OK;
}

bool my_is_spoiled(int fd)
{
	struct stat st;

	return fstat(fd, &st) != 0 || st.st_size > 0;
}
