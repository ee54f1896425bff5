#include "drivers/backup/operation.h"

#include "core/base/fs_space.h"
#include "core/base/log.h"
#include "core/base/try.h"
#include "drivers/common/progress.h"
#include "drivers/common/set_aside.h"
#include "drivers/common/task.h"
#include "drivers/host/file.h"
#include "drivers/host/periodic.h"
#include "drivers/host/procs.h"
#include "drivers/host/space.h"
#include "drivers/host/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <unistd.h>

#define WATCH_MS   100
#define REPORT_MS  1000
#define KILL_TICKS 7  /* restic needs a moment to remove its lock */
#define EXIT_TICKS 50 /* for removing the directories, unless the operation waits for a statement */
#define LAST_BYTES (UINT64_C(64) << 20)

static _Atomic(const char *) watched_dir;
static _Atomic uint64_t enough_bytes = UINT64_MAX; /* of free space, even if the reserve is larger */
static atomic_bool is_disk_full;

static struct {
	pthread_mutex_t lock; /* also keeps the messages of two threads apart */
	struct backup_answer progress;
} report = {.lock = PTHREAD_MUTEX_INITIALIZER, .progress.has_activity = true};

int operation_check(struct err *e)
{
	if (is_disk_full)
		return err_set(e, ERR_REFUSED, "the disk of \"%s\" is almost full: free up space or change set_aside_dir",
		               watched_dir);
	if (task_has_ended())
		return err_set(e, ERR_REFUSED, "cancelled");
	return ERR_OK;
}

static void watch(void)
{
	static int ticks;

	if (watched_dir != NULL && space_spare_bytes(watched_dir) == 0 && fs_free_bytes(watched_dir) < enough_bytes &&
	    !file_is_empty_dir(watched_dir))
		is_disk_full = true;
	if (operation_check(NULL) == ERR_OK)
		return;
	if (ticks++ == 0)
		kill(-getpid(), SIGINT);
	if (ticks > KILL_TICKS)
		procs_kill_group();
	if (ticks > EXIT_TICKS && task_has_ended())
		_exit(0);
}

static void send_report(void)
{
	task_send(NULL, backup_answer_json(&report.progress));
}

/* MySQL's server writes a base copy itself. */
static bool has_work_dir_changed(void)
{
	static uint64_t bytes;
	uint64_t before = bytes;

	if (watched_dir == NULL || tree_measure(&(struct tree){watched_dir, NULL}, NULL, &bytes, NULL) != ERR_OK)
		return false;
	return bytes != before;
}

static void report_activity(void)
{
	bool has_worked = progress_has_worked() || has_work_dir_changed();

	pthread_mutex_lock(&report.lock);
	report.progress.activity += has_worked;
	send_report();
	pthread_mutex_unlock(&report.lock);
}

static void remove_dir(const char *dir, bool with_itself)
{
	struct err e = ERR_INIT;

	if (dir[0] != '\0' && file_remove_tree(dir, with_itself, &e) != ERR_OK)
		log_warn("backup", "could not remove temporary files: %s", e.text);
}

/* A drill has a cache of its own, because the shared one could hide damage. */
static int run_reporting(struct operation *op, const char *root, operation_fn *fn, struct err *e)
{
	const struct backup_repo *repo = op->order->repo;
	struct periodic reporter;
	char cache[PATH_MAX];

	backup_path(op->order->op == BACKUP_OP_DRILL ? op->private_dir : root, "cache", cache);
	if (op->uses_repository) {
		TRY(restic_init(&op->restic, repo, op->ctx != NULL ? "/logs" : "", op->private_dir, cache, e));
		TRY(restic_init(&op->bases, repo, op->ctx != NULL ? RESTIC_BASES_SUFFIX : "", op->private_dir, cache, e));
	}
	TRY(periodic_start(&reporter, REPORT_MS, report_activity, e));
	int rc = fn(op, e);
	periodic_stop(&reporter);
	return rc;
}

/* fd: of private_dir. */
static int run_locked(struct operation *op, int fd, const char *root, operation_fn *fn, struct err *e)
{
	if (flock(fd, LOCK_EX) != 0)
		return err_sys(e, errno, "lock \"%s\"", op->private_dir);
	TRY(operation_check(e));
	remove_dir(op->private_dir, false);

	int rc = run_reporting(op, root, fn, e);
	if (rc != ERR_OK && is_disk_full) {
		op->answer->has_no_space = true;
		rc = operation_check(e);
	}
	remove_dir(op->private_dir, false);
	remove_dir(op->work_dir, true);
	manifests_done(&op->manifests);
	restic_done(&op->restic);
	restic_done(&op->bases);
	return rc;
}

int operation_run(struct operation *op, const char *name, operation_fn *fn, struct err *e)
{
	const char *parent = op->ctx != NULL ? op->ctx->state_dir : op->order->work_dir;
	struct periodic watcher;
	char root[PATH_MAX];

	if (parent == NULL || parent[0] != '/')
		return err_set(e, ERR_INVAL, "the backup request names no work directory");
	backup_path(backup_path(parent, "restic", root), name, op->private_dir);
	TRY(file_make_dirs(op->private_dir, 0700, e));

	AUTO(close_local) int fd = open(op->private_dir, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return err_sys(e, errno, "open \"%s\"", op->private_dir);
	setpgid(0, 0); /* fails if this process leads a session, and so a group, already */
	signal(SIGINT, SIG_IGN);

	TRY(periodic_start(&watcher, WATCH_MS, watch, e));
	int rc = run_locked(op, fd, root, fn, e);
	periodic_stop(&watcher);
	procs_kill_group();
	return rc;
}

int operation_lock(const struct driver_ctx *ctx, const char *name, bool may_wait, int *ret_fd, struct err *e)
{
	char root[DRIVER_PATH_SIZE], dir[PATH_MAX];
	AUTO(close_local) int fd = open(backup_path(driver_path(ctx, "restic", root), name, dir), O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return err_sys(e, errno, "open \"%s\"", dir);
	if (flock(fd, may_wait ? LOCK_EX : LOCK_EX | LOCK_NB) != 0)
		return err_sys(e, errno, "lock \"%s\"", dir);
	*ret_fd = fd;
	fd = -1;
	return ERR_OK;
}

void operation_unlock(int fd)
{
	close(fd);
}

bool operation_is_running(const struct operation *op, const char *name)
{
	char root[PATH_MAX], dir[PATH_MAX];
	AUTO(close_local) int fd = open(backup_path(backup_path(op->private_dir, "..", root), name, dir), O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return false;
	return flock(fd, LOCK_SH | LOCK_NB) != 0;
}

void operation_progress(const char *phase, int64_t bytes, int64_t total_bytes)
{
	pthread_mutex_lock(&report.lock);
	STR_COPY(report.progress.phase, phase);
	report.progress.bytes = bytes;
	report.progress.total_bytes = total_bytes;
	report.progress.activity++;
	send_report();
	pthread_mutex_unlock(&report.lock);
}

void operation_warn(struct operation *op, const char *text)
{
	AUTO(buf_done) struct buf all = {};

	if (op->answer->warning[0] != '\0')
		buf_printf(&all, "%s; ", op->answer->warning);
	buf_puts(&all, text);
	STR_COPY(op->answer->warning, all.data);
}

int operation_admit(const struct operation *op, struct err *e)
{
	if (op->steps == NULL || op->steps->admit == NULL)
		return ERR_OK;
	return op->steps->admit(op->ctx, e);
}

int operation_make_work_dir(struct operation *op, struct err *e)
{
	TRY(set_aside_work_dir(op->ctx, strrchr(op->private_dir, '/') + 1, op->work_dir, PATH_MAX, e));
	TRY(file_remove_tree(op->work_dir, true, e));
	TRY(file_make_dirs(op->work_dir, 0700, e));
	/* A base backup that stages no copy must work on a nearly full disk. It may still buffer logs there. */
	if (op->order->op == BACKUP_OP_BASE)
		enough_bytes = MAX(fs_free_bytes(op->work_dir) / 2, LAST_BYTES);
	watched_dir = op->work_dir;
	return ERR_OK;
}

int operation_require_space(struct operation *op, const char *dir, uint64_t bytes, struct err *e)
{
	if (space_require(dir, bytes, e) == ERR_OK)
		return ERR_OK;
	op->answer->has_no_space = true;
	return ERR_REFUSED;
}
