#include "core/base/try.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/opengauss/verbs/verbs.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

struct walk {
	const char *from, *to; /* the tree that is read, and its counterpart */
	struct buf *gone;
};

/* They stay open until a release succeeds, which may be in a later operation. */
static int *descriptors;
static size_t descriptor_count;

static int hold_open(const char *path, const char *held, struct err *e)
{
	char target[64];
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	if (fd < 0)
		return err_sys(e, errno, "open \"%s\"", path);
	descriptors = mem_resize(descriptors, (descriptor_count + 1) * sizeof *descriptors);
	descriptors[descriptor_count++] = fd;
	snprintf(target, sizeof target, "/proc/%d/fd/%d", (int)getpid(), fd);
	if (symlink(target, held) != 0)
		return err_sys(e, errno, "create \"%s\"", held);
	return ERR_OK;
}

static void close_descriptors(void)
{
	while (descriptor_count > 0)
		close(descriptors[--descriptor_count]);
}

static int hold_entry(const char *path, const char *name, const void *arg, struct err *e)
{
	const struct walk *w = arg;
	char held[PATH_MAX];
	struct stat st;

	if (stat(path, &st) != 0) {
		if (errno != ENOENT)
			return err_sys(e, errno, "stat \"%s\"", path);
		return ERR_OK;
	}
	snprintf(held, sizeof held, "%s%s", w->to, path + strlen(w->from));
	if (S_ISDIR(st.st_mode) && strcmp(name, "lost+found") != 0) {
		TRY(file_make_dirs(held, 0700, e));
		return file_each_entry(path, hold_entry, w, e);
	}
	if (!S_ISREG(st.st_mode) || st.st_size == 0 || strspn(name, "0123456789") == 0 || strstr(name, "_fsm") != NULL ||
	    strstr(name, "_vm") != NULL)
		return ERR_OK;
	if (link(path, held) != 0)
		return hold_open(path, held, e);
	return ERR_OK;
}

static int hold_dirs(const struct driver_ctx *ctx, struct err *e)
{
	static const char *const dirs[] = {"base", "global", "pg_tblspc"};
	char held[DRIVER_PATH_SIZE + 80], path[PATH_MAX];
	const struct walk w = {ctx->inst->data_dir, held, NULL};

	TRY(set_aside_work_dir(ctx, "held", held, sizeof held, e));
	for (size_t i = 0; i < countof(dirs); i++) {
		snprintf(path, sizeof path, "%s/%s", w.from, dirs[i]);
		TRY(hold_entry(path, dirs[i], &w, e));
	}
	return ERR_OK;
}

int og_only_copy_hold(const struct driver_ctx *ctx, struct err *e)
{
	struct rlimit files;

	if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
		files.rlim_cur = files.rlim_max;
		setrlimit(RLIMIT_NOFILE, &files);
	}
	int rc = hold_dirs(ctx, e);
	if (rc != ERR_OK)
		close_descriptors();
	return rc;
}

static int find_gone(const char *path, const char *, const void *arg, struct err *e)
{
	const struct walk *w = arg;
	const char *relative = path + strlen(w->from) + 1;
	char original[PATH_MAX];
	struct stat st;

	if (lstat(path, &st) != 0)
		return err_sys(e, errno, "stat \"%s\"", path);
	if (S_ISDIR(st.st_mode))
		return file_each_entry(path, find_gone, w, e);
	if (S_ISLNK(st.st_mode) && descriptor_count == 0) /* of a worker that was killed */
		return ERR_OK;
	snprintf(original, sizeof original, "%s/%s", w->to, relative);
	if (!file_exists(original))
		buf_add(w->gone, relative, strlen(relative) + 1);
	return ERR_OK;
}

int og_only_copy_release(const struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char held[DRIVER_PATH_SIZE + 80];
	AUTO(buf_done) struct buf gone = {};
	const struct walk w = {held, ctx->inst->data_dir, &gone};

	TRY(set_aside_work_dir(ctx, "held", held, sizeof held, e));
	if (!file_exists(held))
		return ERR_OK;
	TRY(file_each_entry(held, find_gone, &w, e));
	TRY(set_aside_files(ctx, order, held, &(struct set_aside_files){.removed = gone}, e));
	close_descriptors();
	return file_remove_tree(held, true, e);
}
