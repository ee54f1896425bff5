#include "drivers/common/own_logs.h"

#include "core/base/fs_space.h"
#include "core/base/try.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/file.h"
#include "drivers/host/tree.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* In state_dir while all files are held. It has the list, because a copy may bring other settings. */
#define HELD_FILE "restore.logs"
#define HELD_DIR  "logs"

struct log {
	char path[2 * DRIVER_PATH_SIZE];
	enum own_log_kind kind;
	struct stat st;
};

struct logs {
	const char *root;
	struct log *files;
	size_t count;
};

static void logs_done(struct logs *logs)
{
	free(logs->files);
}

/* An entry is the kind, then "./DIR/PATTERN" and a NUL. */
void own_logs_add(const struct driver_ctx *ctx, struct buf *list, enum own_log_kind kind, const char *dir, const char *pattern)
{
	char path[PATH_MAX], real[PATH_MAX], data[PATH_MAX];
	size_t len;

	assert(strchr(pattern, '/') == NULL);
	snprintf(path, sizeof path, "%s/%s", dir[0] == '/' ? "" : ctx->inst->data_dir, dir);
	if (realpath(path, real) == NULL || realpath(ctx->inst->data_dir, data) == NULL)
		return;
	len = strlen(data);
	if (strncmp(real, data, len) == 0 && (real[len] == '/' || real[len] == '\0'))
		buf_printf(list, "%c.%s/%s%c", kind, real + len, pattern, '\0');
}

/* A file belongs to the first entry that matches it. */
static const char *find_entry(const struct buf *list, const char *relative)
{
	for (size_t at = 0; at < list->len; at += strlen(list->data + at) + 1)
		if (fnmatch(list->data + at + 1, relative, FNM_EXTMATCH | FNM_PATHNAME) == 0)
			return list->data + at;
	return NULL;
}

static struct logs find_logs(const char *root, const struct buf *list)
{
	struct buf found = {0};

	for (size_t at = 0; at < list->len; at += strlen(list->data + at) + 1) {
		const char *entry = list->data + at;
		struct log log = {.kind = (enum own_log_kind)entry[0]};
		const struct dirent *d;
		char *name;

		snprintf(log.path, sizeof log.path - NAME_MAX, "%s/%s", root, entry + 1);
		name = strrchr(log.path, '/') + 1;
		*name = '\0';
		AUTO(closedir_local) DIR *dir = file_open_dir(log.path);
		if (dir == NULL)
			continue;
		while ((d = file_next_entry(dir)) != NULL) {
			str_copy(name, NAME_MAX + 1, d->d_name);
			if (find_entry(list, log.path + strlen(root) + 1) == entry && lstat(log.path, &log.st) == 0 &&
			    S_ISREG(log.st.st_mode))
				buf_add(&found, &log, sizeof log);
		}
	}
	return (struct logs){root, (void *)found.data, found.len / sizeof(struct log)};
}

/* A copy to another file system loses both. The age decides which logs are removed first. */
static void restore_age_and_mode(const char *root, const char *relative, const struct stat *st)
{
	char path[PATH_MAX];

	snprintf(path, sizeof path, "%s/%s", root, relative);
	(void)utimensat(AT_FDCWD, path, (const struct timespec[]){st->st_atim, st->st_mtim}, 0);
	(void)chmod(path, st->st_mode & ACCESSPERMS);
}

static int link_logs(const struct driver_ctx *ctx, const struct logs *logs, const char *to, struct err *e)
{
	for (size_t i = 0; i < logs->count; i++) {
		const char *relative = logs->files[i].path + strlen(logs->root) + 1;

		TRY(set_aside_link(ctx, logs->root, to, relative, e));
		restore_age_and_mode(to, relative, &logs->files[i].st);
	}
	return ERR_OK;
}

static int remove_logs(const struct logs *logs, struct err *e)
{
	for (size_t i = 0; i < logs->count; i++)
		if (unlink(logs->files[i].path) != 0)
			return err_sys(e, errno, "remove \"%s\"", logs->files[i].path);
	return ERR_OK;
}

int own_logs_hold(const struct driver_ctx *ctx, struct err *e)
{
	char held[DRIVER_PATH_SIZE], marker[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf list = {};

	if (ctx->server_pid != 0 || ctx->driver->list_own_logs == NULL)
		return ERR_OK;
	ctx->driver->list_own_logs(ctx, &list);
	AUTO(logs_done) struct logs own = find_logs(ctx->inst->data_dir, &list);
	if (own.count == 0)
		return ERR_OK;

	TRY(driver_require_stopped(ctx, e));
	TRY(set_aside_work_dir(ctx, HELD_DIR, held, sizeof held, e));
	TRY(file_remove_tree(held, true, e));
	TRY(link_logs(ctx, &own, held, e));
	TRY(tree_sync(&(struct tree){held, NULL}, e));
	TRY(file_write(driver_path(ctx, HELD_FILE, marker), list.data, list.len, e));

	/* A rewind would write through the hard links. */
	return remove_logs(&own, e);
}

static int move_back(const struct driver_ctx *ctx, const char *held, const char *marker)
{
	AUTO(buf_done) struct buf list = {};

	TRY(file_read_tail(marker, INT32_MAX, &list, NULL));
	AUTO(logs_done) struct logs own = find_logs(held, &list), copied = find_logs(ctx->inst->data_dir, &list);

	TRY(remove_logs(&copied, NULL));
	TRY(link_logs(ctx, &own, ctx->inst->data_dir, NULL));
	return own.count > 0 ? ERR_OK : ERR_NOTFOUND;
}

int own_logs_return(const struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e)
{
	char held[DRIVER_PATH_SIZE], marker[DRIVER_PATH_SIZE];

	if (!file_exists(driver_path(ctx, HELD_FILE, marker)))
		return ERR_OK;
	TRY(set_aside_work_dir(ctx, HELD_DIR, held, sizeof held, e));
	/* A directory with nothing but logs would be refused as a stranger's. */
	if (file_exists(held) && (file_is_empty_dir(ctx->inst->data_dir) || move_back(ctx, held, marker) != ERR_OK))
		TRY(set_aside_publish(ctx, order->epoch, HELD_DIR, "the server's logs", e));
	TRY(file_remove(marker, e));
	return file_remove_tree(held, true, e);
}

static int compare_age(const void *a, const void *b)
{
	time_t x = ((const struct log *)a)->st.st_mtime, y = ((const struct log *)b)->st.st_mtime;

	return (x > y) - (x < y);
}

/* Returns the bytes freed. A file that may be open is shortened in place. */
static off_t shrink(const struct log *log, time_t newest)
{
	struct stat st;

	if ((log->kind == OWN_LOG_SERIES && log->st.st_mtime < newest) || fnmatch("*.old", log->path, 0) == 0)
		(void)unlink(log->path);
	else
		file_rotate_log(log->path);
	if (stat(log->path, &st) != 0)
		return log->st.st_size;
	return log->st.st_size - st.st_size;
}

int own_logs_limit(const struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf list = {};
	struct fs_space fs;
	struct stat data;
	off_t freed = 0;
	size_t count = 0;

	if (ctx->driver->list_own_logs == NULL)
		return ERR_OK;
	if (stat(ctx->inst->data_dir, &data) != 0)
		return err_sys(e, errno, "stat \"%s\"", ctx->inst->data_dir);
	if (!fs_space_read(ctx->inst->data_dir, &fs))
		return ERR_OK;
	off_t excess = -(off_t)(fs.total_bytes / 10);
	ctx->driver->list_own_logs(ctx, &list);
	AUTO(logs_done) struct logs own = find_logs(ctx->inst->data_dir, &list);
	for (size_t i = 0; i < own.count; i++)
		if (own.files[i].kind != OWN_LOG_AUDIT && own.files[i].st.st_dev == data.st_dev) {
			excess += own.files[i].st.st_size;
			own.files[count++] = own.files[i];
		}
	if (count > 0)
		qsort(own.files, count, sizeof *own.files, compare_age);
	for (size_t i = 0; i < count && freed < excess; i++)
		freed += shrink(&own.files[i], own.files[count - 1].st.st_mtime);
	if (freed > 0)
		driver_note(ctx, ERR_REFUSED, "removed %lld MB of old server logs, which took over a tenth of the data disk",
		            (long long)(freed >> 20));
	return ERR_OK;
}
