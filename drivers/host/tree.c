#include "drivers/host/tree.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/host/swap.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define COPY_CHUNK (64 << 20)

struct walk {
	const struct tree *tree;
	/* Called for a directory before its content. */
	int (*visit)(struct walk *w, const struct statx *st, struct err *e);
	char path[PATH_MAX]; /* of the visited file */
	bool is_link;
	const char *target;
	struct statx target_st;
	uint64_t bytes;
	bool may_link;
	struct tree_visitor visitor;
};

static const char *relative(const struct walk *w)
{
	return w->path + strlen(w->tree->root) + 1;
}

static bool is_followed(const struct walk *w)
{
	for (const char *const *p = w->tree->follow; p != NULL && *p != NULL; p++)
		if (fnmatch(*p, relative(w), FNM_PATHNAME | FNM_EXTMATCH) == 0)
			return true;
	return false;
}

static bool is_skipped(const char *name)
{
	static const char *const names[] = {".", "..", SWAP_NEW, SWAP_OLD};

	for (size_t i = 0; i < countof(names); i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return swap_is_kept(name);
}

static int examine(const char *path, int flags, struct statx *ret)
{
	return statx(AT_FDCWD, path, flags, STATX_BASIC_STATS | STATX_MNT_ID, ret);
}

/* A followed link whose target cannot be examined counts as a link. */
static bool examine_entry(struct walk *w, struct statx *ret)
{
	struct statx target;

	if (examine(w->path, AT_SYMLINK_NOFOLLOW, ret) != 0)
		return false;
	w->is_link = S_ISLNK(ret->stx_mode);
	if (w->is_link && is_followed(w) && examine(w->path, 0, &target) == 0)
		*ret = target;
	return true;
}

static int fail_unless_vanished(const struct walk *w, const char *action, struct err *e)
{
	if (errno == ENOENT && w->visitor.may_vanish)
		return ERR_OK;
	return err_sys(e, errno, "%s \"%s\"", action, w->path);
}

/* NOLINTNEXTLINE(misc-no-recursion): PATH_MAX limits the depth */
static int walk_dir(struct walk *w, struct err *e)
{
	size_t len = strlen(w->path);
	AUTO(closedir_local) DIR *dir = file_open_dir(w->path);

	if (dir == NULL)
		return fail_unless_vanished(w, "open", e);
	for (const struct dirent *d; (d = file_next_entry(dir)) != NULL;) {
		struct statx st;

		if (is_skipped(d->d_name))
			continue;
		if ((size_t)snprintf(w->path + len, sizeof w->path - len, "/%s", d->d_name) >= sizeof w->path - len)
			return err_sys(e, ENAMETOOLONG, "read \"%s\"", w->tree->root);
		if (w->visitor.skipped != NULL && fnmatch(w->visitor.skipped, relative(w), FNM_EXTMATCH) == 0)
			continue;
		if (!examine_entry(w, &st)) {
			TRY(fail_unless_vanished(w, "stat", e));
			continue;
		}
		TRY(w->visit(w, &st, e));
		if (S_ISDIR(st.stx_mode))
			TRY(walk_dir(w, e));
	}
	w->path[len] = '\0';
	if (errno != 0) /* from file_next_entry */
		return err_sys(e, errno, "read \"%s\"", w->path);
	return ERR_OK;
}

static int walk(struct walk *w, struct err *e)
{
	snprintf(w->path, sizeof w->path, "%s", w->tree->root);
	return walk_dir(w, e);
}

/* A hard link cannot cross mount points, not even two of one file system. */
static bool is_same_mount(const struct statx *a, const struct statx *b)
{
	return a->stx_dev_major == b->stx_dev_major && a->stx_dev_minor == b->stx_dev_minor &&
	       ((a->stx_mask & b->stx_mask & STATX_MNT_ID) == 0 || a->stx_mnt_id == b->stx_mnt_id);
}

static int add_size(struct walk *w, const struct statx *st, struct err *)
{
	if (S_ISREG(st->stx_mode) && (w->target == NULL || !is_same_mount(st, &w->target_st)))
		w->bytes += st->stx_size;
	return ERR_OK;
}

int tree_measure(const struct tree *t, const char *target, uint64_t *ret_bytes, struct err *e)
{
	struct walk w = {.tree = t, .visit = add_size, .target = target};

	if (target != NULL && examine(target, 0, &w.target_st) != 0)
		return err_sys(e, errno, "stat \"%s\"", target);
	TRY(walk(&w, e));
	*ret_bytes = w.bytes;
	return ERR_OK;
}

static int copy_symlink(const char *from, const char *to, struct err *e)
{
	char text[PATH_MAX] = "";

	if (readlink(from, text, sizeof text - 1) < 0 || symlink(text, to) != 0)
		return err_sys(e, errno, "copy the symbolic link \"%s\"", from);
	return ERR_OK;
}

static int duplicate(struct walk *w, const struct statx *st, struct err *e)
{
	char to[PATH_MAX];

	if ((size_t)snprintf(to, sizeof to, "%s/%s", w->target, relative(w)) >= sizeof to)
		return err_sys(e, ENAMETOOLONG, "copy \"%s\"", w->path);
	if (S_ISDIR(st->stx_mode))
		return mkdir(to, 0700) == 0 ? ERR_OK : err_sys(e, errno, "create directory \"%s\"", to);
	if (S_ISLNK(st->stx_mode))
		return copy_symlink(w->path, to, e);
	if (!S_ISREG(st->stx_mode) || (w->may_link && linkat(AT_FDCWD, w->path, AT_FDCWD, to, AT_SYMLINK_FOLLOW) == 0))
		return ERR_OK;
	return file_copy(w->path, to, e);
}

int tree_link(const struct tree *t, const char *target, struct err *e)
{
	struct walk w = {.tree = t, .visit = duplicate, .target = target, .may_link = true};

	return walk(&w, e);
}

int tree_copy(const struct tree *t, const char *target, struct err *e)
{
	struct walk w = {.tree = t, .visit = duplicate, .target = target};

	return walk(&w, e);
}

static bool transfer(int in, int out)
{
	off_t offset = lseek(out, 0, SEEK_END);
	ssize_t n;

	if (offset < 0)
		return false;
	do
		n = copy_file_range(in, &offset, out, NULL, COPY_CHUNK, 0);
	while (n > 0);
	if (n < 0 && (errno == EIO || errno == ENOSPC))
		return false;
	do /* for file systems that do not support it, and between two of them */
		n = sendfile(out, in, &offset, COPY_CHUNK);
	while (n > 0);
	return n == 0;
}

int tree_copy_rest(const char *from, const char *to, struct err *e)
{
	AUTO(close_local) int in = open(from, O_RDONLY | O_CLOEXEC);

	if (in < 0 && errno == ENOENT)
		return err_set(e, ERR_NOTFOUND, "\"%s\" does not exist", from);
	if (in < 0)
		return err_sys(e, errno, "open \"%s\"", from);

	AUTO(close_local) int out = open(to, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	if (out < 0 || !transfer(in, out))
		return err_sys(e, errno, "copy \"%s\" to \"%s\"", from, to);
	return ERR_OK;
}

static int call_visitor(struct walk *w, const struct statx *st, struct err *e)
{
	struct tree_entry entry = {.path = w->path,
	                           .relative = relative(w),
	                           .is_dir = S_ISDIR(st->stx_mode),
	                           .is_link = w->is_link,
	                           .can_link = w->visitor.target != NULL && is_same_mount(st, &w->target_st),
	                           .bytes = st->stx_size,
	                           .device = makedev(st->stx_dev_major, st->stx_dev_minor)};

	if (!entry.is_dir && !S_ISREG(st->stx_mode))
		return ERR_OK;
	return w->visitor.visit(&entry, w->visitor.arg, e);
}

int tree_visit(const struct tree *t, const struct tree_visitor *v, struct err *e)
{
	struct walk w = {.tree = t, .visit = call_visitor, .visitor = *v};

	if (v->target != NULL && examine(v->target, 0, &w.target_st) != 0)
		return err_sys(e, errno, "stat \"%s\"", v->target);
	return walk(&w, e);
}

static int sync_file(struct walk *w, const struct statx *st, struct err *e)
{
	return S_ISREG(st->stx_mode) || S_ISDIR(st->stx_mode) ? file_sync(w->path, e) : ERR_OK;
}

int tree_sync(const struct tree *t, struct err *e)
{
	struct walk w = {.tree = t, .visit = sync_file};

	TRY(walk(&w, e));
	return file_sync(t->root, e);
}
