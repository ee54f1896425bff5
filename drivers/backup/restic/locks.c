#include "drivers/backup/restic/locks.h"

#include "core/base/clock.h"
#include "core/base/object.h"
#include "drivers/host/file.h"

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

static bool is_stale(time_t renewed)
{
	return clock_wall_ms() / 1000 - renewed > STALE_S;
}

/* text: as in "2030-01-31T14:30:05.25+08:00". */
static bool has_expired(const char *text)
{
	struct tm tm = {0};
	const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &tm);
	long offset_s;

	if (rest == NULL || strptime(rest + strspn(rest, ".0123456789"), "%z", &tm) == NULL)
		return false;
	offset_s = tm.tm_gmtoff;
	return is_stale(timegm(&tm) - offset_s);
}

/* `restic unlock` would also take another user's process for dead. */
static bool has_exited(const json_t *lock)
{
	char host[HOST_NAME_MAX + 1] = "";

	if (gethostname(host, sizeof host) != 0 || strcmp(host, object_text(lock, "hostname")) != 0)
		return false;
	return kill((pid_t)object_number(lock, "pid"), 0) != 0 && errno == ESRCH;
}

static int refuse_unreadable(const char *id, struct err *e)
{
	return err_set(e, ERR_REFUSED,
	               "the repository is locked by another OS user (lock %.8s): wait, or run `restic unlock` as that user",
	               id);
}

/* Sets *is_used if the lock is that of another program, which may be running. A damaged lock is nobody's. */
static int examine(const struct restic *r, const char *id, bool *is_used, struct err *e)
{
	const char *args[] = {"cat", "--no-lock", "lock", id, NULL}, *time;
	struct err reading = ERR_INIT;
	json_auto_t *lock = NULL;
	struct buf out = {0};
	char path[PATH_MAX];
	enum restic_outcome outcome;
	struct stat st;

	if (restic_directory(r) != NULL) {
		snprintf(path, sizeof path, "%s/locks/%s", restic_directory(r), id);
		if (stat(path, &st) != 0 || st.st_size == 0)
			return ERR_OK;
		if (access(path, R_OK) != 0 && errno == EACCES)
			return is_stale(st.st_mtime) ? ERR_OK : refuse_unreadable(id, e);
	}
	outcome = restic_try(r, args, NULL, &out, &reading);
	if (outcome == RESTIC_OK)
		lock = json_loads(out.data + strcspn(out.data, "{"), JSON_DISABLE_EOF_CHECK, NULL);
	buf_done(&out);
	if (outcome == RESTIC_DENIED)
		return refuse_unreadable(id, e);
	time = object_text(lock, "time");
	if (lock == NULL || strstr(time, RESTIC_OWN_ZONE) != NULL || has_expired(time) || has_exited(lock))
		return ERR_OK;
	*is_used = true;
	if (!json_is_true(json_object_get(lock, "exclusive")))
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "the repository is locked by process %d of %.40s on %.64s: wait, or run `restic unlock` there",
	               (int)object_number(lock, "pid"), object_text(lock, "username"), object_text(lock, "hostname"));
}

static int examine_all(const struct restic *r, const char *ids, bool *is_used, struct err *e)
{
	char *copy = mem_strdup(ids), *rest = copy;
	const char *line;
	int rc = ERR_OK;

	while (rc == ERR_OK && (line = strsep(&rest, "\n")) != NULL)
		if (strspn(line, "0123456789abcdef") == ID_CHARS)
			rc = examine(r, line, is_used, e);
	free(copy);
	return rc;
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

int locks_remove_dead(const struct restic *r, bool are_workers_gone, struct err *e)
{
	const char *list[] = {"list", "--no-lock", "locks", NULL};
	const char *unlock[] = {"unlock", are_workers_gone ? "--remove-all" : NULL, NULL};
	struct buf before = {0}, after = {0};
	bool is_used = false;
	int rc;

	if (!may_have_locks(r))
		return ERR_OK;
	rc = restic_run(r, list, &before, e);
	if (rc == ERR_OK)
		rc = examine_all(r, before.data, &is_used, e);
	/* restic cannot remove a single lock, so none may have been taken or renewed meanwhile. */
	if (rc == ERR_OK && before.len > 0 && !is_used)
		rc = restic_run(r, list, &after, e);
	if (rc == ERR_OK && after.len > 0 && strcmp(before.data, after.data) == 0)
		rc = restic_run(r, unlock, NULL, e);
	buf_done(&before);
	buf_done(&after);
	return rc;
}
