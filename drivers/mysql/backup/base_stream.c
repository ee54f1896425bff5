/* mariadb-backup blocks commits near its end, so it must fail instead of waiting for a repository that hangs. A thread passes
 * its output on, and kills it when that stalls. */
#include "drivers/mysql/backup/base_stream.h"

#include "core/base/clock.h"
#include "core/base/spawn.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/mysql/backup/base_copy.h"
#include "drivers/mysql/server/connect.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOG         "stream.log"
#define STALL_MS    30000
#define BLOCKING_MS 3000 /* the same, while sessions wait for the backup */
#define LOOK_US     250000
#define CHUNK_BYTES 65536

struct relay {
	struct driver_ctx *ctx;
	int from_fd, to_fd, writer_pidfd;
	char chunk[CHUNK_BYTES];
};

static _Atomic int64_t stalled_ms; /* for how long, when the writer was killed; a worker has one stream at a time */

/* The worker's own connection belongs to its main thread. */
static bool is_blocking_sessions(struct driver_ctx *ctx)
{
	static const char sql[] = "SELECT id FROM information_schema.processlist WHERE state = 'Waiting for backup lock'";
	AUTO(buf_done) struct buf id = {};
	AUTO(mysql_close_local) MYSQL *conn = NULL;

	if (my_open_own(ctx, MY_QUERY_MS, &conn, NULL) != ERR_OK)
		return true; /* sessions that wait may have taken every connection */
	return my_text(conn, sql, MY_QUERY_MS, &id, NULL) != ERR_OK || id.len > 0;
}

/* False if the reader has gone. Nothing is dropped in a stall: the writer may already have exited with success. */
static bool pass_chunk(const struct relay *r, size_t len)
{
	int64_t progress_ms = clock_now_ms();

	for (size_t done = 0; done < len;) {
		ssize_t sent = send(r->to_fd, r->chunk + done, len - done, MSG_NOSIGNAL);
		int64_t waited_ms = clock_now_ms() - progress_ms;

		if (sent > 0) {
			done += (size_t)sent;
			progress_ms += waited_ms;
		} else if (errno != EAGAIN && errno != EINTR) {
			return false;
		} else if (stalled_ms == 0 && waited_ms >= BLOCKING_MS &&
		           (waited_ms >= STALL_MS || is_blocking_sessions(r->ctx))) {
			stalled_ms = waited_ms;
			(void)syscall(SYS_pidfd_send_signal, r->writer_pidfd, SIGKILL, NULL, 0);
		}
	}
	return true;
}

static void relay_free(struct relay *r)
{
	close(r->from_fd);
	close(r->to_fd);
	close(r->writer_pidfd);
	free(r);
}

DEFINE_RELEASE(struct relay *, relay_free)

static void *run_relay(void *arg)
{
	struct relay *r = arg;
	ssize_t len;

	do
		len = TEMP_FAILURE_RETRY(read(r->from_fd, r->chunk, sizeof r->chunk));
	while (len > 0 && pass_chunk(r, (size_t)len));
	relay_free(r);
	return NULL;
}

static int start_writer(const char *const *argv, struct backup_files *files, struct relay *r, struct err *e)
{
	struct spawn_opts o = SPAWN_INIT;
	struct spawned writer;
	char path[PATH_MAX];
	int fds[2];

	if (pipe2(fds, O_CLOEXEC) != 0)
		return err_sys(e, errno, "create a pipe");
	r->from_fd = fds[0];
	o.argv = argv;
	o.cwd = "/";
	o.parent_death_signal = SIGKILL;
	AUTO(close_local) int output = fds[1];
	AUTO(close_local) int log = open(backup_path(files->dir, LOG, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	o.stdout_fd = output;
	o.stderr_fd = log;
	TRY(spawn_start(&o, &writer, e));
	r->writer_pidfd = writer.pidfd;
	files->stream_pid = writer.pid;
	return ERR_OK;
}

int base_stream_start(struct driver_ctx *ctx, const char *const *argv, struct backup_files *files, struct err *e)
{
	pthread_t thread;
	int fds[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) != 0)
		return err_sys(e, errno, "create a socket pair");
	setsockopt(fds[1], SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){.tv_usec = LOOK_US}, sizeof(struct timeval));
	files->stream_fd = fds[0];
	files->stream_name = BASE_STREAM;
	stalled_ms = 0;
	AUTO(relay_free_local) struct relay *r = mem_alloc(sizeof *r);
	r->ctx = ctx;
	r->to_fd = fds[1];
	r->from_fd = r->writer_pidfd = -1;
	TRY(start_writer(argv, files, r, e));
	if (pthread_create(&thread, NULL, run_relay, r) != 0)
		return err_set(e, ERR_NOMEM, "could not start a thread for the backup's stream");
	r = NULL; /* the thread frees it */
	pthread_detach(thread);
	return ERR_OK;
}

static int explain_failure(const char *dir, struct err *e)
{
	char path[PATH_MAX];
	AUTO(buf_done) struct buf log = {};

	if (stalled_ms != 0)
		return err_set(e, ERR_IO,
		               "the repository took no data for %d s, so mariadb-backup was stopped to release its locks: "
		               "make space for a temporary copy in set_aside_dir",
		               (int)(stalled_ms / 1000));
	buf_puts(&log, "\n");
	(void)!file_read_tail(backup_path(dir, LOG, path), 1024, &log, NULL);
	const char *line = memrchr(log.data, '\n', log.len - 1);
	line = line != NULL ? line + 1 : log.data;
	return err_set(e, ERR_IO, "mariadb-backup failed: %.*s", (int)strcspn(line, "\n"), line);
}

int base_stream_end(struct backup_files *files, struct err *e)
{
	int status = -1;

	waitpid(files->stream_pid, &status, 0);
	files->stream_pid = 0;
	return status == 0 ? ERR_OK : explain_failure(files->dir, e);
}
