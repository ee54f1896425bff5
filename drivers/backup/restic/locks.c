#include "drivers/backup/restic/locks.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/host/procs.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define ID_CHARS 64
#define STALE_S  1800 /* restic's own limit; it renews a lock every five minutes */

struct findings {
	bool is_used;            /* another program has a shared lock, and may be running */
	bool has_dead_exclusive; /* its process has exited, or it has expired */
	bool has_live_exclusive; /* of one of our workers */
	bool may_resume;         /* the process of an exclusive lock is not known to have exited */
};

static int64_t age_s(time_t renewed)
{
	return clock_wall_ms() / 1000 - renewed;
}

/* text: as in "2030-01-31T14:30:05.25+08:00". 0 if it is invalid. */
static int64_t parse_age_s(const char *text)
{
	struct tm tm = {0};
	const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm);
	long offset_s;

	if (rest == NULL || strptime(rest + strspn(rest, ".0123456789"), "%z", &tm) == NULL)
		return 0;
	offset_s = tm.tm_gmtoff;
	return age_s(timegm(&tm) - offset_s);
}

static bool is_own(const json_t *lock)
{
	return strstr(object_text(lock, "time"), RESTIC_OWN_ZONE) != NULL;
}

/* A lock from a node whose clock was far ahead must not stay until that date. */
static bool has_expired(const json_t *lock)
{
	int64_t age = parse_age_s(object_text(lock, "time"));

	return age > STALE_S || (is_own(lock) && age < -STALE_S);
}

/* After a boot, another program may have the number. */
static bool is_own_restic(pid_t pid)
{
	char path[PATH_MAX], words[PATH_MAX];
	size_t len;

	snprintf(path, sizeof path, "/proc/%d/cmdline", (int)pid);
	len = procs_read(path, words, sizeof words);
	return memmem(words, len, "--repo=", strlen("--repo=")) != NULL;
}

/* `restic unlock` would also take another user's process for dead. */
static bool has_exited(const json_t *lock)
{
	char host[HOST_NAME_MAX + 1] = "";
	pid_t pid = (pid_t)object_number(lock, "pid");

	if (gethostname(host, sizeof host) != 0 || strcmp(host, object_text(lock, "hostname")) != 0)
		return false;
	if (is_own(lock))
		return !is_own_restic(pid);
	return kill(pid, 0) != 0 && errno == ESRCH;
}

static int refuse_unreadable(const char *id, struct err *e)
{
	return err_set(e, ERR_REFUSED,
	               "the repository is locked by another OS user (lock %.8s): wait, or run `restic unlock` as that user",
	               id);
}

/* An unreachable host may only be paused. Its prune would then go on, and delete files that a newer backup uses. */
static int refuse_interrupted(const json_t *lock, struct err *e)
{
	int64_t left_s = STALE_S - parse_age_s(object_text(lock, "time"));

	return err_set(e, ERR_REFUSED,
	               "host %.64s may still be removing old base backups (process %d), which could damage a new one: base "
	               "backups wait until that host is back, or for %d more minutes",
	               object_text(lock, "hostname"), (int)object_number(lock, "pid"), (int)(left_s / 60 + 1));
}

static int judge(const struct restic *r, const json_t *lock, struct findings *f, struct err *e)
{
	bool is_exclusive = json_is_true(json_object_get(lock, "exclusive"));
	bool is_gone = has_exited(lock);

	f->may_resume |= is_exclusive && !is_gone;
	if (is_gone || has_expired(lock)) {
		f->has_dead_exclusive |= is_exclusive;
		return ERR_OK;
	}
	if (!is_exclusive) {
		f->is_used |= !is_own(lock);
		return ERR_OK;
	}
	if (!is_own(lock))
		return err_set(e, ERR_REFUSED,
		               "the repository is locked by process %d of %.40s on %.64s: wait, or run `restic unlock` there",
		               (int)object_number(lock, "pid"), object_text(lock, "username"), object_text(lock, "hostname"));
	if (restic_has_bases(r))
		return refuse_interrupted(lock, e);
	f->has_live_exclusive = true;
	return ERR_OK;
}

/* A damaged lock is nobody's. */
static int examine(const struct restic *r, const char *id, struct findings *f, struct err *e)
{
	const char *args[] = {"cat", "--no-lock", "lock", id, NULL};
	struct err reading = ERR_INIT;
	json_auto_t *lock = NULL;
	AUTO(buf_done) struct buf out = {};
	char path[PATH_MAX];
	struct stat st;

	if (restic_directory(r) != NULL) {
		snprintf(path, sizeof path, "%s/locks/%s", restic_directory(r), id);
		if (stat(path, &st) != 0 || st.st_size == 0)
			return ERR_OK;
		if (access(path, R_OK) != 0 && errno == EACCES)
			return age_s(st.st_mtime) > STALE_S ? ERR_OK : refuse_unreadable(id, e);
	}
	enum restic_outcome outcome = restic_try(r, args, NULL, &out, &reading);
	if (outcome == RESTIC_OK)
		lock = json_loads(out.data + strcspn(out.data, "{"), JSON_DISABLE_EOF_CHECK, NULL);
	if (outcome == RESTIC_DENIED)
		return refuse_unreadable(id, e);
	return lock != NULL ? judge(r, lock, f, e) : ERR_OK;
}

static int examine_all(const struct restic *r, const char *ids, struct findings *f, struct err *e)
{
	AUTO(free_local) char *copy = mem_strdup(ids);
	char *rest = copy;
	const char *line;

	while ((line = strsep(&rest, "\n")) != NULL)
		if (strspn(line, "0123456789abcdef") == ID_CHARS)
			TRY(examine(r, line, f, e));
	return ERR_OK;
}

/* For a repository in a directory, this saves a start of restic. */
static bool may_have_locks(const struct restic *r)
{
	char dir[PATH_MAX];

	if (restic_directory(r) == NULL)
		return true;
	snprintf(dir, sizeof dir, "%s/locks", restic_directory(r));
	return !file_is_empty_dir(dir);
}

static int unlock(const struct restic *r, const struct findings *f, bool are_workers_gone, const struct backup_order *order,
                  struct backup_answer *answer, struct err *e)
{
	const char *args[] = {"unlock", NULL, NULL};
	bool is_exclusive = f->has_dead_exclusive || (f->has_live_exclusive && are_workers_gone);

	/* No worker can have got a lock beside an exclusive one. */
	if (are_workers_gone || (f->has_dead_exclusive && !f->has_live_exclusive))
		args[1] = "--remove-all";
	answer->may_resume |= is_exclusive && f->may_resume;
	if (is_exclusive && f->may_resume && order->must_announce)
		return err_set(e, ERR_REFUSED, "an interrupted prune has left a lock, which the next attempt removes");
	answer->has_unlocked |= is_exclusive;
	return restic_run(r, args, NULL, e);
}

int locks_remove_dead(const struct restic *r, bool are_workers_gone, const struct backup_order *order,
                      struct backup_answer *answer, struct err *e)
{
	const char *list[] = {"list", "--no-lock", "locks", NULL};
	AUTO(buf_done) struct buf before = {}, after = {};
	struct findings f = {0};

	if (!may_have_locks(r))
		return ERR_OK;
	TRY(restic_run(r, list, &before, e));
	TRY(examine_all(r, before.data, &f, e));
	/* restic cannot remove a single lock, so none may have been taken or renewed meanwhile. */
	if (before.len > 0 && !f.is_used)
		TRY(restic_run(r, list, &after, e));
	if (after.len > 0 && strcmp(before.data, after.data) == 0)
		TRY(unlock(r, &f, are_workers_gone, order, answer, e));
	return ERR_OK;
}
