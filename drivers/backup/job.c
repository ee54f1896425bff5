#include "drivers/backup/job.h"

#include "core/base/clock.h"
#include "core/base/log.h"
#include "drivers/backup/locks.h"
#include "drivers/common/progress.h"
#include "drivers/common/set_aside.h"
#include "drivers/common/task.h"
#include "drivers/host/file.h"
#include "drivers/host/periodic.h"
#include "drivers/host/procs.h"
#include "drivers/host/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define WATCH_MS      100
#define REPORT_MS     1000
#define KILL_TICKS    7                     /* restic needs a moment to remove its lock */
#define EXIT_TICKS    50                    /* for removing the directories, unless the job waits for a statement */
#define RESERVE_BYTES (UINT64_C(128) << 20) /* left to a server on the same disk */

static _Atomic(const char *) watched_dir;
static atomic_bool is_disk_full;

static struct {
	pthread_mutex_t lock; /* also keeps the messages of two threads apart */
	struct backup_answer progress;
} report = {.lock = PTHREAD_MUTEX_INITIALIZER, .progress.has_activity = true};

uint64_t job_free_bytes(const char *dir)
{
	struct statvfs fs;

	if (statvfs(dir, &fs) != 0)
		return UINT64_MAX;
	return (uint64_t)fs.f_bavail * fs.f_frsize;
}

int job_check(struct err *e)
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

	if (watched_dir != NULL && job_free_bytes(watched_dir) < RESERVE_BYTES)
		is_disk_full = true;
	if (job_check(NULL) == ERR_OK)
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

static int run_reporting(struct job *j, job_fn *fn, struct err *e)
{
	struct periodic reporter;
	int rc = periodic_start(&reporter, REPORT_MS, report_activity, e);

	if (rc != ERR_OK)
		return rc;
	rc = fn(j, e);
	periodic_stop(&reporter);
	return rc;
}

static void remove_dir(const char *dir, bool with_itself)
{
	struct err e = ERR_INIT;

	if (dir[0] != '\0' && file_remove_tree(dir, with_itself, &e) != ERR_OK)
		log_warn("backup", "could not remove temporary files: %s", e.text);
}

/* A drill has a cache of its own, because the shared one could hide damage. */
static int run_locked(struct job *j, const char *root, job_fn *fn, struct err *e)
{
	const struct backup_repo *repo = j->order->repo;
	char cache[PATH_MAX];
	int rc = ERR_OK;

	remove_dir(j->private_dir, false);
	backup_path(j->order->op == BACKUP_OP_DRILL ? j->private_dir : root, "cache", cache);
	if (j->uses_repository &&
	    (rc = restic_init(&j->restic, repo, j->ctx != NULL ? "/logs" : "", j->private_dir, cache, e)) == ERR_OK)
		rc = restic_init(&j->bases, repo, j->ctx != NULL ? "/base" : "", j->private_dir, cache, e);
	if (rc == ERR_OK)
		rc = run_reporting(j, fn, e);
	if (rc != ERR_OK && is_disk_full) {
		j->answer->has_no_space = true;
		rc = job_check(e);
	}
	remove_dir(j->private_dir, false);
	remove_dir(j->work_dir, true);
	manifests_done(&j->manifests);
	restic_done(&j->restic);
	restic_done(&j->bases);
	return rc;
}

int job_run(struct job *j, const char *name, job_fn *fn, struct err *e)
{
	const char *parent = j->ctx != NULL ? j->ctx->state_dir : j->order->work_dir;
	struct periodic watcher;
	char root[PATH_MAX];
	int fd, rc;

	if (parent == NULL || parent[0] != '/')
		return err_set(e, ERR_INVAL, "the backup order names no work directory");
	backup_path(backup_path(parent, "restic", root), name, j->private_dir);
	if ((rc = file_make_dirs(j->private_dir, 0700, e)) != ERR_OK)
		return rc;
	fd = open(j->private_dir, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return err_sys(e, errno, "open \"%s\"", j->private_dir);
	setpgid(0, 0); /* fails if this process leads a session, and so a group, already */
	signal(SIGINT, SIG_IGN);
	if ((rc = periodic_start(&watcher, WATCH_MS, watch, e)) == ERR_OK) {
		if (flock(fd, LOCK_EX) != 0)
			rc = err_sys(e, errno, "lock \"%s\"", j->private_dir);
		else if ((rc = job_check(e)) == ERR_OK)
			rc = run_locked(j, root, fn, e);
		periodic_stop(&watcher);
	}
	procs_kill_group();
	close(fd);
	return rc;
}

int job_lock(const struct driver_ctx *ctx, const char *name, bool may_wait, int *ret_fd, struct err *e)
{
	char root[DRIVER_PATH_SIZE], dir[PATH_MAX];
	int rc, fd = open(backup_path(driver_path(ctx, "restic", root), name, dir), O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return err_sys(e, errno, "open \"%s\"", dir);
	if (flock(fd, may_wait ? LOCK_EX : LOCK_EX | LOCK_NB) != 0) {
		rc = err_sys(e, errno, "lock \"%s\"", dir);
		close(fd);
		return rc;
	}
	*ret_fd = fd;
	return ERR_OK;
}

void job_progress(const char *phase, int64_t bytes, int64_t total_bytes)
{
	pthread_mutex_lock(&report.lock);
	str_copy(report.progress.phase, sizeof report.progress.phase, phase);
	report.progress.bytes = bytes;
	report.progress.total_bytes = total_bytes;
	report.progress.activity++;
	send_report();
	pthread_mutex_unlock(&report.lock);
}

void job_warn(struct job *j, const char *text)
{
	struct buf all = {0};

	if (j->answer->warning[0] != '\0')
		buf_printf(&all, "%s; ", j->answer->warning);
	buf_puts(&all, text);
	str_copy(j->answer->warning, sizeof j->answer->warning, all.data);
	buf_done(&all);
}

int job_admit(const struct job *j, struct err *e)
{
	if (j->steps == NULL || j->steps->admit == NULL)
		return ERR_OK;
	return j->steps->admit(j->ctx, e);
}

int job_make_work_dir(struct job *j, struct err *e)
{
	int rc;

	if ((rc = set_aside_work_dir(j->ctx, strrchr(j->private_dir, '/') + 1, j->work_dir, PATH_MAX, e)) != ERR_OK ||
	    (rc = file_remove_tree(j->work_dir, true, e)) != ERR_OK)
		return rc;
	watched_dir = j->work_dir;
	return file_make_dirs(j->work_dir, 0700, e);
}

int job_require_space(struct job *j, const char *dir, uint64_t bytes, struct err *e)
{
	uint64_t available = job_free_bytes(dir);

	if (available >= bytes + RESERVE_BYTES)
		return ERR_OK;
	j->answer->has_no_space = true;
	return err_set(e, ERR_REFUSED, "not enough space in \"%s\": %" PRIu64 " MB needed, %" PRIu64 " MB free", dir,
	               (bytes + RESERVE_BYTES) >> 20, available >> 20);
}

/* restic skips an unreadable snapshot with a warning, and succeeds. */
static int read_once(const struct restic *r, struct manifests *ret, struct err *e)
{
	const char *args[] = {"snapshots", "--no-lock", "--json", NULL};
	struct buf out = {0};
	int64_t sum;
	int rc = restic_run(r, args, &out, e);

	if (rc == ERR_OK)
		rc = manifests_parse(ret, out.data, e);
	if (rc == ERR_OK && strcspn(out.data, "\n") + 1 < out.len) {
		rc = restic_sum_snapshots(r, &sum, e);
		ret->is_incomplete = sum != ret->id_sum;
	}
	buf_done(&out);
	return rc;
}

/* Another job may have added or removed a snapshot meanwhile. */
int job_read(const struct restic *r, struct manifests *ret, struct err *e)
{
	int rc = read_once(r, ret, e);

	if (rc == ERR_OK && ret->is_incomplete)
		rc = read_once(r, ret, e);
	return rc;
}

int job_require_complete(const struct manifests *s, struct err *e)
{
	if (!s->is_incomplete)
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "a snapshot in the repository is damaged: if that lasts, remove the file that `restic check` names");
}

int job_list(struct job *j, struct err *e)
{
	int rc;

	if (j->steps != NULL)
		j->manifests.contains = j->steps->contains;
	rc = job_read(&j->restic, &j->manifests, e);
	if (j->manifests.is_incomplete)
		j->answer->is_damaged = true;
	return rc;
}

/* The last write shows whose repository it is. */
static int replace_lost_owner(struct job *j, struct err *e)
{
	struct manifest owner = job_manifest(j, MANIFEST_OWNER);
	int rc;

	if (manifests_newest(&j->manifests, MANIFEST_OWNER) != NULL || manifests_last_write(&j->manifests) == NULL ||
	    manifests_are_foreign(&j->manifests, j->order))
		return ERR_OK;
	owner.cluster = j->order->cluster;
	owner.name = j->order->token;
	rc = job_store_manifest(j, &owner, e);
	if (rc != ERR_OK)
		return rc;
	return job_list(j, e);
}

int job_list_as_owner(struct job *j, struct err *e)
{
	const struct manifest *owner;
	int rc = job_list(j, e);

	if (rc == ERR_OK)
		rc = replace_lost_owner(j, e);
	if (rc != ERR_OK)
		return rc;
	owner = manifests_newest(&j->manifests, MANIFEST_OWNER);
	if (owner == NULL)
		return err_set(e, ERR_NOTFOUND, "the repository has not been set up: run `backup init`");
	if (strcmp(owner->cluster, j->order->cluster) != 0)
		return err_set(e, ERR_EXISTS, "the repository belongs to another cluster (%s)", owner->cluster);
	return ERR_OK;
}

int job_list_as_writer(struct job *j, struct err *e)
{
	int rc = job_list_as_owner(j, e);

	if (rc == ERR_OK && manifests_are_foreign(&j->manifests, j->order))
		return err_set(e, ERR_EXISTS,
		               "the repository has backups that this cluster did not write, so one of two copies of it was "
		               "cloned or restored from a snapshot: repeat `mha-shell backup init` with --force on the copy "
		               "that is to continue");
	return rc;
}

int job_unlock(const struct job *j, const struct restic *r, struct err *e)
{
	return locks_remove_dead(r, j->order->may_unlock, e);
}

struct manifest job_manifest(const struct job *j, enum manifest_kind kind)
{
	struct manifest m = {.kind = kind, .term = 1, .serial = 1, .at_ms = clock_wall_ms()};

	m.history = j->order->history;
	m.epoch = j->order->epoch;
	if (kind == MANIFEST_LOGS || kind == MANIFEST_BASE)
		m.ticket = j->order->ticket;
	if (j->manifests.count > 0) {
		m.term = j->manifests.all[j->manifests.count - 1].term;
		m.serial += j->manifests.all[j->manifests.count - 1].serial;
	}
	return m;
}

int job_store(struct job *j, const struct backup_files *files, const struct manifest *m, struct restic_stored *ret,
              struct err *e)
{
	struct restic_stored stored = {0};
	struct buf tags = {0};
	int rc = job_check(e);

	manifest_format(m, &tags);
	if (rc == ERR_OK)
		rc = restic_store(m->kind == MANIFEST_DATA ? &j->bases : &j->restic, files, tags.data, &stored, e);
	if (ret != NULL)
		*ret = stored;
	buf_done(&tags);
	return rc;
}

int job_store_manifest(struct job *j, const struct manifest *m, struct err *e)
{
	struct backup_files files = {0};
	struct buf text = {0};
	char path[PATH_MAX];
	int rc;

	manifest_format(m, &text);
	if ((rc = file_make_dirs(backup_path(j->private_dir, "manifest", files.dir), 0700, e)) == ERR_OK &&
	    (rc = file_write(backup_path(files.dir, MANIFEST_FILE, path), text.data, text.len, e)) == ERR_OK)
		rc = job_store(j, &files, m, NULL, e);
	buf_done(&text);
	return rc;
}
