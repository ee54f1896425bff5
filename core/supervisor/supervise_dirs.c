#include "core/base/try.h"
#include "core/supervisor/supervise.h"

#include "core/base/file.h"
#include "core/base/log_level.h"
#include "core/base/str.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

static int find_user(const char *user, uid_t *ret_uid, gid_t *ret_gid, struct err *e)
{
	const struct passwd *pw = getpwnam(user);

	if (pw == NULL)
		return err_set(e, ERR_NOTFOUND, "the OS user \"%s\" does not exist: create it or specify another user", user);
	*ret_uid = pw->pw_uid;
	*ret_gid = pw->pw_gid;
	return ERR_OK;
}

static int find_ids(const char *user, uid_t *ret_uid, gid_t *ret_gid, struct err *e)
{
	*ret_uid = geteuid();
	*ret_gid = getegid();
	return user == NULL || geteuid() != 0 ? ERR_OK : find_user(user, ret_uid, ret_gid, e);
}

int supervise_find_users(const struct config *c, struct err *e)
{
	uid_t uid;
	gid_t gid;
	unsigned i;

	if (c->user != NULL && find_user(c->user, &uid, &gid, e) != ERR_OK)
		return err_wrap(e, "user");
	for (i = 0; i < c->instances_count; i++)
		if (c->instances[i].os_user != NULL && find_user(c->instances[i].os_user, &uid, &gid, e) != ERR_OK)
			return err_wrap(e, "instances: group \"%s\"", c->instances[i].group);
	return ERR_OK;
}

/* The directory itself is opened before its owner is changed: a link put in its place must not redirect us. */
static int make_dir(const char *path, uid_t uid, gid_t gid, mode_t mode, struct err *e)
{
	struct stat st;

	/* With reduced privileges another user's directory cannot be opened. */
	if (lstat(path, &st) == 0 && st.st_mode == (S_IFDIR | mode) && st.st_uid == uid && st.st_gid == gid)
		return ERR_OK;
	TRY(file_make_dirs(path, 0755, e));
	AUTO(close_local) int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	if (fd < 0)
		return err_sys(e, errno, "directory \"%s\"", path);
	/* The mode comes first: without CAP_FOWNER it cannot be changed after the directory has been given away. */
	if (fstat(fd, &st) != 0 ||
	    ((geteuid() == 0 || st.st_uid == geteuid()) && (st.st_mode & 07777) != mode && fchmod(fd, mode) != 0) ||
	    (geteuid() == 0 && (st.st_uid != uid || st.st_gid != gid) && fchown(fd, uid, gid) != 0))
		return err_sys(e, errno, "could not set owner and mode of directory \"%s\"", path);
	return ERR_OK;
}

/* run_dir: an instance's guard makes its socket there. If it runs as another user than ours, its group may write, with the
 * sticky bit; if there are several such groups, everybody may. */
static int make_run_dir(const struct config *c, uid_t uid, gid_t gid, struct err *e)
{
	mode_t mode = 0755;
	unsigned i;

	for (i = 0; i < c->instances_count + c->engines_count; i++) {
		bool is_engine = i >= c->instances_count;
		const struct config_instance *inst = is_engine ? &c->engines[i - c->instances_count] : &c->instances[i];
		uid_t other_uid;
		gid_t other_gid;

		if (find_ids(inst->os_user, &other_uid, &other_gid, e) != ERR_OK)
			return err_wrap(e, "%s \"%s\"", is_engine ? "engines: entry" : "instances: group", inst->group);
		if (other_uid == uid || other_uid == 0)
			continue;
		mode = mode == 0755 || other_gid == gid ? 01775 : 01777;
		gid = other_gid;
	}
	return make_dir(c->run_dir, uid, gid, mode, e);
}

/* Of state_dir, all of the node's user. The roster holds no secrets, and mha-dbd reads it as another user. */
static const struct {
	const char *name;
	mode_t mode;
} state_dirs[] = {
        {"store", 0700},
        {"tls", 0700},
        {"backup", 0700},
        {"roster", 0755},
};

static void restore_umask(const mode_t *old)
{
	umask(*old);
}

int supervise_make_group_dirs(const struct config *c, const char *group, const char *os_user, struct err *e)
{
	AUTO(restore_umask) const mode_t old = umask(022);
	uid_t uid, dbd_uid;
	gid_t gid, dbd_gid;
	char path[512];

	TRY(find_ids(c->user, &uid, &gid, e));
	TRY(find_ids(os_user, &dbd_uid, &dbd_gid, e));
	snprintf(path, sizeof path, "%s/dbd/%s", c->state_dir, group);
	TRY(make_dir(path, dbd_uid, dbd_gid, 0700, e));
	/* The group's configuration: written by the control process, read by the server's group, which the files inherit. */
	snprintf(path, sizeof path, "%s/config/%s", c->state_dir, group);
	return make_dir(path, uid, dbd_gid, 02750, e);
}

/* An existing one is left as its administrator made it. */
static int make_data_root(const struct config_instance *engine, struct err *e)
{
	struct stat st;
	uid_t uid;
	gid_t gid;

	if (lstat(engine->data_dir, &st) == 0)
		return ERR_OK;
	TRY(find_ids(engine->os_user, &uid, &gid, e));
	return make_dir(engine->data_dir, uid, gid, 0755, e);
}

/* A store without a member list may be an application's, which could not open it again once it had another owner. */
static int check_store_owner(const struct config *c, uid_t uid, struct err *e)
{
	char path[512];
	struct stat st;

	snprintf(path, sizeof path, "%s/roster/nodes.json", c->state_dir);
	if (access(path, F_OK) == 0)
		return ERR_OK;
	snprintf(path, sizeof path, "%s/store/node.json", c->state_dir);
	if (stat(path, &st) != 0 || st.st_uid == uid)
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "the store in %s belongs to user id %u, not to this node's user id %u: set `user` in node.yaml to its "
	               "owner, or run `chown -R %u %s/store`",
	               c->state_dir, (unsigned)st.st_uid, (unsigned)uid, (unsigned)uid, c->state_dir);
}

int supervise_make_dirs(const struct config *c, struct err *e)
{
	/* Parents that other users pass through: a stricter inherited umask would lock them out. */
	AUTO(restore_umask) const mode_t old = umask(022);
	uid_t uid;
	gid_t gid;
	char path[512];

	if (find_ids(c->user, &uid, &gid, e) != ERR_OK)
		return err_wrap(e, "user");
	TRY(check_store_owner(c, uid, e));
	TRY(make_run_dir(c, uid, gid, e));
	TRY(make_dir(c->state_dir, geteuid(), getegid(), 0755, e));
	for (size_t i = 0; i < countof(state_dirs); i++) {
		snprintf(path, sizeof path, "%s/%s", c->state_dir, state_dirs[i].name);
		TRY(make_dir(path, uid, gid, state_dirs[i].mode, e));
	}
	for (unsigned i = 0; i < c->instances_count; i++)
		TRY(supervise_make_group_dirs(c, c->instances[i].group, c->instances[i].os_user, e));
	for (unsigned i = 0; i < c->engines_count; i++)
		if (make_data_root(&c->engines[i], e) != ERR_OK)
			return err_wrap(e, "engines: data_root");
	return ERR_OK;
}

int supervise_lock(const struct config *c, int *ret_fd, struct err *e)
{
	char path[512], pid[24] = "";
	ssize_t n;
	int fd, saved;

	snprintf(path, sizeof path, "%s/mhad.lock", c->run_dir);
	fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (fd < 0)
		return err_sys(e, errno, "could not open lock file \"%s\"", path);
	if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
		saved = errno;
		n = read(fd, pid, sizeof pid - 1);
		close(fd);
		if (saved != EWOULDBLOCK)
			return err_sys(e, saved, "could not lock \"%s\"", path);
		pid[n > 0 ? strcspn(pid, "\n") : 0] = '\0';
		return err_set(e, ERR_EXISTS,
		               "another mhad (pid %s) is using run_dir \"%s\": stop it, or set a different run_dir",
		               pid[0] != '\0' ? pid : "unknown", c->run_dir);
	}
	n = snprintf(pid, sizeof pid, "%d\n", (int)getpid());
	if (ftruncate(fd, 0) != 0 || write(fd, pid, (size_t)n) != n) {
		saved = errno;
		close(fd);
		return err_sys(e, saved, "could not write \"%s\"", path);
	}
	*ret_fd = fd;
	return ERR_OK;
}

bool supervise_is_run_dir_emptied(const struct config *c)
{
	char path[512];

	snprintf(path, sizeof path, "%s/mhad.lock", c->run_dir);
	return access(path, F_OK) != 0 && errno == ENOENT;
}

static void restore_fsuid(const uid_t *own)
{
	setfsuid(*own);
}

int supervise_refill_run_dir(const struct config *c, int *lock_fd, struct err *e)
{
	int old_fd = *lock_fd;
	uid_t uid;
	gid_t gid;

	TRY(find_ids(c->user, &uid, &gid, e));
	AUTO(restore_fsuid) const uid_t own = geteuid();

	setfsuid(uid);
	TRY(supervise_lock(c, lock_fd, e));
	if (old_fd >= 0)
		close(old_fd);
	return log_level_share(c->run_dir, e);
}
