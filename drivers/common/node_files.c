#include "drivers/common/node_files.h"

#include "core/base/save.h"
#include "core/base/try.h"
#include "drivers/host/file.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* For each file its relative path and its text, each with a NUL. */
#define SAVED_FILE "node-files"
#define FILE_MAX   (1 << 20)
#define SAVED_MAX  (16 << 20)

static char *data_path(const struct driver_ctx *ctx, const char *relative, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/%s", ctx->inst->data_dir, relative);
	return path;
}

bool node_files_add(const struct driver_ctx *ctx, const char *path, struct buf *list)
{
	size_t len = strlen(ctx->inst->data_dir);
	char full[PATH_MAX];
	struct stat st;

	if (strncmp(path, ctx->inst->data_dir, len) == 0 && (path[len] == '/' || path[len - 1] == '/'))
		path += len + strspn(path + len, "/");
	if (path[0] == '/' || strstr(path, "../") != nullptr || lstat(data_path(ctx, path, full), &st) != 0 ||
	    !S_ISREG(st.st_mode))
		return false;
	buf_add(list, path, strlen(path) + 1);
	return true;
}

/* A file that this user cannot read is of no use to the server either. */
int node_files_save(const struct driver_ctx *ctx, const struct buf *list, struct err *e)
{
	char saved[DRIVER_PATH_SIZE], path[PATH_MAX];
	AUTO(buf_done) struct buf all = {}, text = {};

	if (file_exists(driver_path(ctx, SAVED_FILE, saved)))
		return ERR_OK;
	buf_puts(&all, "");
	for (size_t at = 0; at < list->len; at += strlen(list->data + at) + 1) {
		const char *relative = list->data + at;

		buf_clear(&text);
		if (file_read_tail(data_path(ctx, relative, path), FILE_MAX, &text, nullptr) != ERR_OK || text.len == 0 ||
		    strlen(text.data) != text.len)
			continue;
		buf_add(&all, relative, strlen(relative) + 1);
		buf_add(&all, text.data, text.len + 1);
	}
	return save_file(saved, all.data, all.len, 0600, e);
}

/* PostgreSQL refuses a key that its group can read. */
static int restore_file(const struct driver_ctx *ctx, const char *relative, const char *text, struct err *e)
{
	bool is_shared = file_is_group_dir(ctx->inst->data_dir);
	AUTO(buf_done) struct buf present = {};
	char path[PATH_MAX];

	if (file_read_tail(data_path(ctx, relative, path), FILE_MAX, &present, nullptr) == ERR_OK && present.len > 0 &&
	    strcmp(present.data, text) == 0)
		return ERR_OK;
	*strrchr(path, '/') = '\0';
	TRY(file_make_dirs(path, is_shared ? 0750 : 0700, e));
	is_shared = is_shared && strstr(text, "PRIVATE KEY") == nullptr;
	return save_file(data_path(ctx, relative, path), text, strlen(text), is_shared ? 0640 : 0600, e);
}

int node_files_restore(const struct driver_ctx *ctx, struct err *e)
{
	char saved[DRIVER_PATH_SIZE];
	AUTO(buf_done) struct buf all = {};
	int rc = file_read_tail(driver_path(ctx, SAVED_FILE, saved), SAVED_MAX, &all, e);

	if (rc != ERR_OK && rc != ERR_NOTFOUND)
		return rc;
	for (size_t at = 0; at < all.len;) {
		const char *relative = all.data + at;

		at += strlen(relative) + 1;
		if (at >= all.len)
			break;
		TRY(restore_file(ctx, relative, all.data + at, e));
		at += strlen(all.data + at) + 1;
	}
	return file_remove(saved, e);
}
