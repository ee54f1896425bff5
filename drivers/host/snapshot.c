#include "drivers/host/snapshot.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/host/swap.h"

#include <assert.h>
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct place {
	const char *dir, *pattern;
	char saved[PATH_MAX];
};

struct target {
	const char *dir, *pattern;
};

static void append(struct buf *places, const char *dir, const char *pattern)
{
	if (!file_exists(dir) || (access(dir, W_OK | X_OK) != 0 && (errno == EACCES || errno == EROFS)))
		return;
	buf_add(places, dir, strlen(dir) + 1);
	buf_add(places, pattern, strlen(pattern) + 1);
}

static int add_mount_point(const char *path, const char *, const void *places, struct err *)
{
	if (swap_is_mount_point(path))
		append(*(struct buf *const *)places, path, "*");
	return ERR_OK;
}

int snapshot_init(struct buf *places, const char *dir, struct err *e)
{
	char real[PATH_MAX];

	assert(places->len == 0);
	if (realpath(dir, real) == NULL || access(real, W_OK | X_OK) != 0)
		return err_sys(e, errno, "cannot write to \"%s\"", dir);
	append(places, real, "*");
	return file_each_entry(real, add_mount_point, (const void *)&places, e);
}

void snapshot_add(struct buf *places, const char *dir, const char *pattern)
{
	size_t len = strlen(places->data);
	char real[PATH_MAX];

	if (!file_exists(dir) || realpath(dir, real) == NULL)
		return;
	if (strncmp(real, places->data, len) != 0 || (real[len] != '/' && real[len] != '\0'))
		append(places, real, pattern);
}

static int each_place(const struct buf *places, int (*fn)(const struct place *p, struct err *e), struct err *e)
{
	for (size_t at = 0; at < places->len;) {
		struct place p = {.dir = places->data + at};

		snprintf(p.saved, sizeof p.saved, "%s/" SWAP_KEPT "%zu", p.dir, at);
		at += strlen(p.dir) + 1;
		if (at >= places->len)
			return err_set(e, ERR_IO, "the list of a snapshot's directories is damaged");
		p.pattern = places->data + at;
		at += strlen(p.pattern) + 1;
		TRY(fn(&p, e));
	}
	return ERR_OK;
}

static bool is_work_dir(const char *name)
{
	return strcmp(name, SWAP_NEW) == 0 || strcmp(name, SWAP_OLD) == 0;
}

static bool is_covered(const char *path, const char *name, const char *pattern)
{
	if (swap_is_kept(name) || is_work_dir(name))
		return false;
	return fnmatch(pattern, name, FNM_EXTMATCH) == 0 && !swap_is_mount_point(path);
}

static file_entry_fn link_entry;

static int link_dir(const char *from, const char *to, const char *pattern, struct err *e)
{
	struct stat st;

	if (stat(from, &st) != 0 || (mkdir(to, 0700) != 0 && errno != EEXIST))
		return err_sys(e, errno, "copy \"%s\" to \"%s\"", from, to);
	if (chmod(to, (st.st_mode & 07777) | 0700) != 0 && errno != EPERM)
		return err_sys(e, errno, "set the permissions of \"%s\"", to);
	TRY(file_each_entry(from, link_entry, &(struct target){to, pattern}, e));
	return file_sync(to, e);
}

static int link_entry(const char *path, const char *name, const void *arg, struct err *e)
{
	const struct target *t = arg;
	char to[PATH_MAX], text[PATH_MAX];
	struct stat st;

	if (!is_covered(path, name, t->pattern))
		return ERR_OK;
	if (snprintf(to, sizeof to, "%s/%s", t->dir, name) >= PATH_MAX)
		return err_sys(e, ENAMETOOLONG, "copy \"%s\"", path);
	if (lstat(path, &st) != 0)
		return err_sys(e, errno, "stat \"%s\"", path);
	if (S_ISDIR(st.st_mode))
		return link_dir(path, to, "*", e);
	if (link(path, to) == 0)
		return ERR_OK;
	/* The kernel may refuse to link another user's file. */
	if (file_read_link(path, text))
		return file_set_link(to, text, e);
	TRY(file_copy(path, to, e));
	return file_sync(to, e);
}

static int remove_entry(const char *path, const char *name, const void *pattern, struct err *e)
{
	if (!is_work_dir(name) && !is_covered(path, name, pattern))
		return ERR_OK;
	if (unlink(path) == 0)
		return ERR_OK;
	return file_remove_tree(path, true, e);
}

static int drop(const struct place *p, struct err *e)
{
	TRY(file_remove_tree(p->saved, true, e));
	if (!file_exists(p->dir))
		return ERR_OK;
	return file_sync(p->dir, e);
}

static int take(const struct place *p, struct err *e)
{
	TRY(file_remove_tree(p->saved, true, e));
	TRY(link_dir(p->dir, p->saved, p->pattern, e));
	return file_sync(p->dir, e);
}

static int require(const struct place *p, struct err *e)
{
	if (!file_exists(p->saved))
		return err_set(e, ERR_NOTFOUND, "the previous files in \"%s\" are missing", p->dir);
	return ERR_OK;
}

static int roll_back(const struct place *p, struct err *e)
{
	TRY(file_each_entry(p->dir, remove_entry, p->pattern, e));
	return link_dir(p->saved, p->dir, "*", e);
}

int snapshot_take(const struct buf *places, struct err *e)
{
	return each_place(places, take, e);
}

int snapshot_roll_back(const struct buf *places, struct err *e)
{
	TRY(each_place(places, require, e));
	return each_place(places, roll_back, e);
}

int snapshot_drop(const struct buf *places, struct err *e)
{
	return each_place(places, drop, e);
}
