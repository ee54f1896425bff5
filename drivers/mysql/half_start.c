/* A start is more than a server that answers: what it had received before may be in files only, which its next source removes,
 * and a commit may have been acknowledged for it (promise 2). MY_STARTING is there from before the server runs until all is
 * done, and who starts it holds the file's lock. A worker can be killed at any point; then the mark stays, nobody uses the
 * server, and who comes next goes on with it: crash recovery may have taken hours. Only when something was being applied the
 * server has to end, because it may still be at work on that for a client that is gone. The mark is not empty then. */
#include "core/base/log.h"
#include "core/base/save.h"
#include "drivers/common/file.h"
#include "drivers/mysql/my.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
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
	int fd = open(my_data_path(ctx, MY_STARTING, path), flags, 0600), rc;
	struct stat st;

	if (fd < 0 && errno == ENOENT && ctx->server_pid != 0) {
		*ret_fd = -1;
		return ERR_OK;
	}
	if (fd < 0 || flock(fd, LOCK_EX) != 0 || fstat(fd, &st) != 0)
		rc = err_sys(e, errno, "cannot open \"%s\"", path);
	else
		rc = save_sync_parent(path, e);
	if (rc == ERR_OK && st.st_nlink > 0) {
		*ret_fd = fd;
		return ERR_OK;
	}
	if (fd >= 0)
		close(fd);
	if (rc == ERR_OK)
		*ret_fd = -1;
	return rc;
}

int my_finish_start(const struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];

	return file_remove(my_data_path(ctx, MY_STARTING, path), e);
}

int my_spoil_start(const struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];
	int fd = open(my_data_path(ctx, MY_STARTING, path), O_WRONLY | O_CLOEXEC | O_NOFOLLOW), rc = ERR_OK;

	if (fd < 0)
		return errno == ENOENT ? ERR_OK : err_sys(e, errno, "cannot open \"%s\"", path);
	if (pwrite(fd, "applying\n", 9, 0) != 9)
		rc = err_sys(e, errno, "cannot write to \"%s\"", path);
	close(fd);
	return rc;
}

bool my_is_spoiled(int fd)
{
	struct stat st;

	return fstat(fd, &st) != 0 || st.st_size > 0;
}

/* What it had received may take hours to apply, which a verb has. It ends in good order, so that nothing is recovered twice;
 * nobody waits for that here. */
static int leave_to_verb(struct driver_ctx *ctx, struct err *e)
{
	int rc = my_spoil_start(ctx, e);

	log_warn(ctx->obj, "the server's start was interrupted and its relay log is not applied -> restarting it");
	my_disconnect(my_of(ctx));
	if (rc == ERR_OK && kill(ctx->server_pid, SIGTERM) != 0)
		return err_sys(e, errno, "cannot stop process %d", (int)ctx->server_pid);
	return rc;
}

/* The list of peers may be newer than this process. */
static int finish_start(struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct peer_list peers;
	int rc = my_recover_relay(ctx, e);

	if (rc == ERR_REFUSED)
		return leave_to_verb(ctx, e);
	if (rc != ERR_OK)
		return rc;
	if (peer_list_load(driver_path(ctx, PEER_LIST_FILE, path), &peers, NULL) == ERR_OK)
		ctx->peers = peers;
	log_info(ctx->obj, "the server's start was interrupted -> completing it");
	return my_complete_start(ctx, e);
}

/* Called for a server that answers: crash recovery may go on without whoever has begun it. A file without a name belongs to a
 * start that has just been finished. */
int my_mend_half_start(struct driver_ctx *ctx, struct err *e)
{
	char path[MY_PATH_SIZE];
	int fd = open(my_data_path(ctx, MY_STARTING, path), O_RDWR | O_CLOEXEC | O_NOFOLLOW), rc = ERR_OK;
	struct stat st;

	if (fd < 0)
		return ERR_OK;
	if (flock(fd, LOCK_EX | LOCK_NB) == 0 && fstat(fd, &st) == 0 && st.st_nlink > 0) {
		if (!my_is_spoiled(fd)) {
			rc = finish_start(ctx, e);
		} else {
			log_warn(ctx->obj, "the server's start was interrupted -> killing and restarting it");
			rc = my_kill_and_wait(ctx, e);
		}
	}
	close(fd);
	return rc;
}
