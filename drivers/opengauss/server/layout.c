#include "drivers/opengauss/server/layout.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/host/swap.h"
#include "drivers/host/tree.h"
#include "drivers/pgbase/server/server.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define STAGE ".mha-stage"

static const char *wal_name(const struct driver_ctx *ctx)
{
	return pg_data_has(ctx, "pg_wal") ? "pg_wal" : "pg_xlog";
}

char *og_layout_wal(const struct driver_ctx *ctx, char *buf)
{
	return pg_data_path(ctx, wal_name(ctx), buf);
}

static bool is_wal_mounted(const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];
	struct stat data, wal;

	if (stat(ctx->inst->data_dir, &data) != 0 || lstat(og_layout_wal(ctx, path), &wal) != 0)
		return false;
	return swap_is_mount_point(path) || (S_ISDIR(wal.st_mode) && wal.st_dev != data.st_dev);
}

int og_layout_remove_lost_found(const struct driver_ctx *ctx, struct err *e)
{
	char wal[DRIVER_PATH_SIZE], path[PATH_MAX];
	const char *const dirs[] = {ctx->inst->data_dir, og_layout_wal(ctx, wal)};

	for (size_t i = 0; i < countof(dirs); i++) {
		snprintf(path, sizeof path, "%s/lost+found", dirs[i]);
		if (rmdir(path) == 0)
			driver_note(ctx, ERR_OK, "removed the empty directory \"%s\", at which builds fail", path);
		else if (errno != ENOENT)
			return err_set(e, ERR_REFUSED, "could not remove \"%s\" (%s), at which builds fail: move it elsewhere",
			               path, strerror(errno));
	}
	return ERR_OK;
}

static bool stays(const char *name, const char *wal)
{
	return strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strcmp(name, wal) == 0 ||
	       strncmp(name, ".mha-", strlen(".mha-")) == 0;
}

struct move {
	const char *to, *wal;
};

static int move_entry(const char *path, const char *name, const void *arg, struct err *e)
{
	const struct move *m = arg;

	if (stays(name, m->wal))
		return ERR_OK;
	return file_move_into(path, m->to, name, e);
}

static int move_entries(const char *from, const char *to, const char *wal, struct err *e)
{
	TRY(file_each_entry(from, move_entry, &(struct move){to, wal}, e));
	return file_sync(to, e);
}

/* An absolute location may have the same word in its path, but then its files are not in this directory. */
static int relink(const char *link, const char *, const void *arg, struct err *e)
{
	const char *const *dirs = (const char *const *)arg;
	char target[PATH_MAX], path[PATH_MAX];
	const char *tail;

	if (!file_read_link(link, target) || (tail = strstr(target, "/pg_location/")) == NULL)
		return ERR_OK;
	snprintf(path, sizeof path, "%s%s", dirs[0], tail);
	if (!file_exists(path))
		return ERR_OK;
	snprintf(path, sizeof path, "%s%s", dirs[1], tail);
	return file_set_link(link, path, e);
}

int og_layout_relink(const char *dir, const char *final_dir, struct err *e)
{
	const char *const dirs[] = {dir, final_dir};
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/pg_tblspc", dir);
	if (!file_exists(path))
		return ERR_OK;
	return file_each_entry(path, relink, (const void *)dirs, e);
}

static int move_to_stage(const struct driver_ctx *ctx, char *ret_dir, struct err *e)
{
	TRY(file_make_dirs(pg_data_path(ctx, STAGE, ret_dir), 0700, e));
	return move_entries(ctx->inst->data_dir, ret_dir, wal_name(ctx), e);
}

int og_layout_stage(const struct driver_ctx *ctx, char *ret_dir, struct err *e)
{
	char wal[DRIVER_PATH_SIZE], link[PATH_MAX];

	str_copy(ret_dir, DRIVER_PATH_SIZE, ctx->inst->data_dir);
	if (!is_wal_mounted(ctx))
		return ERR_OK;
	TRY(move_to_stage(ctx, ret_dir, e));
	TRY(og_layout_relink(ret_dir, ret_dir, e));
	snprintf(link, sizeof link, "%s/%s", ret_dir, wal_name(ctx));
	if (symlink(og_layout_wal(ctx, wal), link) != 0)
		return err_sys(e, errno, "link \"%s\"", link);
	return ERR_OK;
}

int og_layout_unstage(const struct driver_ctx *ctx, struct err *e)
{
	char stage[DRIVER_PATH_SIZE];

	if (!file_exists(pg_data_path(ctx, STAGE, stage)))
		return ERR_OK;
	TRY(move_entries(stage, ctx->inst->data_dir, wal_name(ctx), e));
	TRY(og_layout_relink(ctx->inst->data_dir, ctx->inst->data_dir, e));
	return file_remove_tree(stage, true, e);
}

int og_layout_sync(const struct driver_ctx *ctx, struct err *e)
{
	return tree_sync(&(struct tree){ctx->inst->data_dir, pg_linked_dirs}, e);
}

static bool has_only_empty_wal(const struct driver_ctx *ctx, const char *wal)
{
	AUTO(closedir_local) DIR *dir = file_open_dir(ctx->inst->data_dir);

	if (dir == NULL || !file_is_empty_dir(wal))
		return false;
	for (const struct dirent *d; (d = file_next_entry(dir)) != NULL;)
		if (!stays(d->d_name, wal_name(ctx)))
			return false;
	return true;
}

int og_layout_claim(const struct driver_ctx *ctx, const char *marker, char *ret_dir, char *ret_wal, struct err *e)
{
	char path[DRIVER_PATH_SIZE], real[PATH_MAX];
	struct stat st;

	if (lstat(og_layout_wal(ctx, path), &st) != 0 || (!S_ISLNK(st.st_mode) && !is_wal_mounted(ctx))) {
		str_copy(ret_dir, DRIVER_PATH_SIZE, ctx->inst->data_dir);
		ret_wal[0] = '\0';
		return swap_claim(ctx->inst->data_dir, marker, e);
	}
	if (realpath(path, real) == NULL)
		return err_sys(e, errno, "resolve \"%s\"", path);
	if (!str_copy(ret_wal, DRIVER_PATH_SIZE, real))
		return err_set(e, ERR_INVAL, "the target of \"%s\" is too long", path);
	if (!file_exists(marker) && !has_only_empty_wal(ctx, real))
		return err_set(e, ERR_REFUSED,
		               "data directory \"%s\" or its WAL directory is not empty and contains no database: empty it or "
		               "choose another directory",
		               ctx->inst->data_dir);
	/* Whatever is here now is left from an interrupted attempt. */
	TRY(file_write(marker, "", 0, e));
	TRY(move_to_stage(ctx, ret_dir, e));
	TRY(file_remove_tree(ret_dir, false, e));
	return file_remove_tree(real, false, e);
}
