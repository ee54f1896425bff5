#include "drivers/pgbase/server/layout.h"

#include "core/base/save.h"
#include "core/base/try.h"
#include "core/config/bin_dir.h"
#include "drivers/common/node_files.h"
#include "drivers/host/file.h"
#include "drivers/host/swap.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOST "lost+found"

static const char *next_text(const char *text)
{
	return text + strlen(text) + 1;
}

static void add_lost(const char *dir, struct pg_layout *l)
{
	char path[PATH_MAX];
	struct stat st;
	size_t len = (size_t)snprintf(path, sizeof path, "%s/" LOST, dir);

	if (len < sizeof path && lstat(path, &st) == 0 && S_ISDIR(st.st_mode))
		buf_add(&l->lost, path, len + 1);
}

static bool is_wal(const char *name)
{
	return strcmp(name, "pg_wal") == 0 || strcmp(name, "pg_xlog") == 0;
}

/* Of the server's own directories, only pg_wal can be a link: a base backup skips the others. */
static bool is_node_link(const char *name)
{
	return is_wal(name) || fnmatch(PG_DATA_ENTRY, name, FNM_EXTMATCH) != 0;
}

static void read_dir(const char *root, bool is_data_dir, struct pg_layout *l)
{
	char path[PATH_MAX], target[PATH_MAX];
	AUTO(closedir_local) DIR *dir = file_open_dir(root);
	const struct dirent *d;

	while (dir != NULL && (d = file_next_entry(dir)) != NULL) {
		if (d->d_name[0] == '.' || d->d_type == DT_REG)
			continue;
		snprintf(path, sizeof path, "%s/%s", root, d->d_name);
		ssize_t len = is_data_dir && d->d_type != DT_DIR ? readlink(path, target, sizeof target - 1) : -1;
		if (len < 0 || is_wal(d->d_name))
			add_lost(path, l);
		if (len > 0 && is_node_link(d->d_name)) {
			target[len] = '\0';
			buf_add(&l->links, d->d_name, strlen(d->d_name) + 1);
			buf_add(&l->links, target, (size_t)len + 1);
		}
	}
}

void pg_layout_read(const struct driver_ctx *ctx, struct pg_layout *ret)
{
	char path[DRIVER_PATH_SIZE];

	*ret = (struct pg_layout){0};
	add_lost(ctx->inst->data_dir, ret);
	read_dir(ctx->inst->data_dir, true, ret);
	read_dir(pg_data_path(ctx, "pg_tblspc", path), false, ret);
}

void pg_layout_done(struct pg_layout *l)
{
	buf_done(&l->links);
	buf_done(&l->lost);
}

static int make_lost(const struct driver_ctx *ctx, const char *path, struct err *e)
{
	if (mkdir(path, 0700) != 0) {
		if (errno == EEXIST || errno == ENOENT)
			return ERR_OK;
		return err_sys(e, errno, "create directory \"%s\"", path);
	}
	if (file_is_group_dir(ctx->inst->data_dir) && chmod(path, 0750) != 0)
		return err_sys(e, errno, "set the permissions of \"%s\"", path);
	return ERR_OK;
}

static int refuse_unreadable(const char *path, struct err *e)
{
	return err_set(e, ERR_REFUSED, "base backups and rewinds fail because the server cannot read \"%s\": move it away",
	               path);
}

/* A file that has just been removed is no obstacle. */
static int check_entries(const char *root, struct err *e)
{
	char path[PATH_MAX];
	AUTO(closedir_local) DIR *dir = file_open_dir(root);
	const struct dirent *d;

	while (dir != NULL && (d = file_next_entry(dir)) != NULL) {
		if ((d->d_type != DT_REG && d->d_type != DT_DIR) || strcmp(d->d_name, "..") == 0 ||
		    strcmp(d->d_name, LOST) == 0)
			continue;
		snprintf(path, sizeof path, "%s/%s", root, d->d_name);
		if (access(path, R_OK) != 0 && errno == EACCES)
			return refuse_unreadable(path, e);
	}
	return ERR_OK;
}

/* rmdir needs no access to the directory itself, and fails if fsck has put anything there. */
static int check_lost(const struct driver_ctx *ctx, const char *path, bool may_repair, struct err *e)
{
	if (access(path, R_OK | X_OK) == 0)
		return check_entries(path, e);
	if (!may_repair)
		return ERR_OK;
	if (rmdir(path) != 0 && errno != ENOENT)
		return refuse_unreadable(path, e);
	TRY(make_lost(ctx, path, e));
	driver_note(ctx, ERR_OK, "made the empty directory \"%s\" readable for base backups and rewinds", path);
	return ERR_OK;
}

int pg_layout_check_wal(const struct driver_ctx *ctx, struct err *e)
{
	char path[DRIVER_PATH_SIZE];
	struct stat st;

	if (lstat(pg_data_path(ctx, "pg_wal", path), &st) == 0 && access(path, W_OK) != 0)
		return err_set(e, ERR_REFUSED, "cannot write to \"%s\" (%s): mount its disk and give it to the server's user",
		               path, strerror(errno));
	return ERR_OK;
}

int pg_layout_check(const struct driver_ctx *ctx, bool may_repair, struct err *e)
{
	AUTO(pg_layout_done) struct pg_layout l = {};

	TRY(pg_layout_check_wal(ctx, e));
	pg_layout_read(ctx, &l);
	for (size_t at = 0; at < l.lost.len; at += strlen(l.lost.data + at) + 1)
		TRY(check_lost(ctx, l.lost.data + at, may_repair, e));
	return check_entries(ctx->inst->data_dir, e);
}

int pg_layout_check_lost(const struct driver_ctx *ctx, struct err *e)
{
	AUTO(pg_layout_done) struct pg_layout l = {};

	pg_layout_read(ctx, &l);
	for (size_t at = 0; at < l.lost.len; at += strlen(l.lost.data + at) + 1)
		if (access(l.lost.data + at, R_OK | X_OK) != 0)
			return refuse_unreadable(l.lost.data + at, e);
	return ERR_OK;
}

int pg_layout_check_rewind(const struct pg_layout *l, struct err *e)
{
	for (size_t at = 0; at < l->lost.len; at += strlen(l->lost.data + at) + 1)
		if (!file_is_empty_dir(l->lost.data + at))
			return err_set(e, ERR_REFUSED, "a rewind would delete the files in \"%s\"", l->lost.data + at);
	return ERR_OK;
}

static int make_link(const char *path, const char *target, struct err *e)
{
	if (symlink(target, path) != 0) {
		if (errno != EEXIST)
			return err_sys(e, errno, "link \"%s\" to \"%s\"", path, target);
		return ERR_OK;
	}
	return save_sync_parent(path, e);
}

int pg_layout_restore(const struct driver_ctx *ctx, const struct pg_layout *l, struct err *e)
{
	char path[DRIVER_PATH_SIZE];

	for (size_t at = 0; at < l->lost.len; at += strlen(l->lost.data + at) + 1)
		TRY(make_lost(ctx, l->lost.data + at, e));
	for (size_t at = 0; at < l->links.len;) {
		const char *name = l->links.data + at, *target = next_text(name);

		TRY(make_link(pg_data_path(ctx, name, path), target, e));
		at = (size_t)(next_text(target) - l->links.data);
	}
	return ERR_OK;
}

/* A link in the copy was made by a clone command, and stays. */
static int transfer_link(const struct driver_ctx *ctx, const char *name, const char *copy, struct err *e)
{
	const char *target = next_text(name);
	char path[PATH_MAX], linked[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof path, "%s/%s", copy, name);
	snprintf(linked, sizeof linked, "%s/%s", target[0] == '/' ? "" : ctx->inst->data_dir, target);
	if (lstat(path, &st) != 0 || S_ISLNK(st.st_mode))
		return make_link(path, target, e);
	if (is_wal(name))
		TRY(swap_fill(path, linked, e));
	else if (!file_exists(linked))
		return ERR_OK;
	else if (S_ISDIR(st.st_mode))
		TRY(file_remove_tree(path, true, e));
	else
		TRY(file_remove(path, e));
	return make_link(path, target, e);
}

int pg_take_copy(const struct driver_ctx *ctx, const struct pg_layout *layout, const char *copy, struct err *e)
{
	const char *data_dir = ctx->inst->data_dir;
	mode_t mode = file_is_group_dir(copy) ? 0750 : 0700;

	/* The copy's WAL replaces that in a linked directory, so the old database is unusable afterwards. */
	for (size_t at = 0; at < layout->links.len;) {
		const char *name = layout->links.data + at;

		TRY(transfer_link(ctx, name, copy, e));
		at = (size_t)(next_text(next_text(name)) - layout->links.data);
	}
	TRY(swap_data_dir(data_dir, e));
	if (chmod(data_dir, mode) != 0)
		return err_sys(e, errno, "restrict the permissions of \"%s\"", data_dir);
	return ERR_OK;
}

struct certificate_files {
	const struct driver_ctx *ctx;
	struct buf *list;
};

/* Without the file that names it, the server would use the source's certificate. */
static void add_certificate(void *arg, const struct pg_conf_line *line)
{
	struct certificate_files *f = arg;

	if (str_is_one_of(line->name, "ssl_cert_file|ssl_key_file") && node_files_add(f->ctx, line->value, f->list) &&
	    !str_is_one_of(line->value, "server.crt|server.key") && strstr(line->file, "postgresql.auto.conf") == NULL)
		node_files_add(f->ctx, line->file, f->list);
}

int pg_certificate_save(const struct driver_ctx *ctx, struct err *e)
{
	AUTO(buf_done) struct buf list = {};
	struct certificate_files f = {ctx, &list};
	char path[DRIVER_PATH_SIZE];

	node_files_add(ctx, "server.crt", &list);
	node_files_add(ctx, "server.key", &list);
	pg_conf_visit(driver_path(ctx, PG_CONF, path), add_certificate, &f);
	pg_conf_visit(pg_data_path(ctx, "postgresql.auto.conf", path), add_certificate, &f);
	return node_files_save(ctx, &list, e);
}

/* The marker makes a half-done exchange known; rebuilding again is the way out of it. */
int pg_exchange(struct driver_ctx *ctx, const char *clone, struct err *e)
{
	char marker[DRIVER_PATH_SIZE], inner[DRIVER_PATH_SIZE], other[DRIVER_PATH_SIZE];
	unsigned major = bin_dir_data_major(ctx->inst->data_dir);
	AUTO(pg_layout_done) struct pg_layout layout = {};

	driver_path(ctx, PG_REBUILDING, marker);
	pg_data_path(ctx, SWAP_INCOMPLETE, inner);
	TRY(pg_certificate_save(ctx, e));
	TRY(file_write(marker, "", 0, e));
	TRY(file_write(inner, "", 0, e));
	/* The tablespaces of another version have other directories, which would not replace the old ones. */
	if (major != 0 && major != bin_dir_data_major(clone))
		TRY(pg_spaces_release(ctx, clone, e));
	TRY(pg_spaces_exchange(clone, e));
	TRY(pg_spaces_release(ctx, clone, e));
	pg_layout_read(ctx, &layout);
	TRY(pg_take_copy(ctx, &layout, clone, e));
	TRY(node_files_restore(ctx, e));
	TRY(file_remove(inner, e));
	TRY(file_remove(driver_path(ctx, PG_REWINDING, other), e));
	TRY(file_remove(driver_path(ctx, PG_CREATING, other), e));
	TRY(file_remove(marker, e));
	return swap_remove_old(ctx->inst->data_dir, e);
}
