#include "drivers/pgbase/backup/backup_conf.h"

#include "core/base/try.h"
#include "drivers/common/backup.h"
#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/host/tree.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"

#include <fnmatch.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define FILE_SETTINGS "@(ssl_*_file|ssl_crl_dir|ident_file|krb_server_keyfile)"
#define NEVER_KEPT    "@(|.|..|base|global|pg_!(*.*))"

struct keeping {
	const struct driver_ctx *ctx;
	const char *copy;
	struct err *e;
	int rc;
	struct buf *names; /* not NULL: only list them */
};

static int replace_dir(const char *from, const char *to, struct err *e)
{
	TRY(file_remove_tree(to, true, e));
	TRY(file_make_dirs(to, 0700, e));
	TRY(tree_copy(&(struct tree){from, NULL}, to, e));
	return tree_sync(&(struct tree){to, NULL}, e);
}

static int replace_file(const char *from, const char *to, struct err *e)
{
	TRY(file_remove(to, e));
	TRY(file_copy(from, to, e));
	return file_sync(to, e);
}

/* The whole entry of the data directory through which the path leads. */
static void keep(struct keeping *k, const char *path)
{
	const char *data_dir = k->ctx->inst->data_dir;
	char name[NAME_MAX + 1], from[PATH_MAX], to[PATH_MAX];
	size_t len = strlen(data_dir);
	struct stat st;

	if (strncmp(path, data_dir, len) == 0)
		path += len + strspn(path + len, "/");
	if (strncmp(path, "./", 2) == 0)
		path += 2;
	snprintf(name, sizeof name, "%.*s", (int)strcspn(path, "/"), path);
	if (k->rc != ERR_OK || fnmatch(NEVER_KEPT, name, FNM_EXTMATCH) == 0 ||
	    lstat(backup_path(data_dir, name, from), &st) != 0)
		return;
	if (k->names != NULL) {
		buf_printf(k->names, "%s/", name);
		return;
	}
	(void)remove(backup_path(k->copy, name, to)); /* it may be a link there */
	if (S_ISDIR(st.st_mode))
		k->rc = replace_dir(from, to, k->e);
	else if (S_ISREG(st.st_mode)) /* pg_exchange keeps the links */
		k->rc = replace_file(from, to, k->e);
}

static void keep_named(void *arg, const struct pg_conf_line *line)
{
	if (line->is_include || fnmatch(FILE_SETTINGS, line->name, FNM_EXTMATCH) == 0)
		keep(arg, line->value);
}

static void keep_all(struct keeping *k)
{
	static const char *const names[] = {"postgresql.conf", "pg_hba.conf", "pg_ident.conf", "server.crt", "server.key"};
	char path[DRIVER_PATH_SIZE];

	for (size_t i = 0; i < countof(names); i++)
		keep(k, names[i]);
	pg_conf_visit(pg_data_path(k->ctx, "postgresql.conf", path), keep_named, k);
	pg_conf_visit(pg_data_path(k->ctx, "postgresql.auto.conf", path), keep_named, k);
	pg_conf_visit(driver_path(k->ctx, PG_CONF, path), keep_named, k);
}

void pg_backup_conf_list(const struct driver_ctx *ctx, struct buf *out)
{
	buf_puts(out, "/");
	keep_all(&(struct keeping){.ctx = ctx, .names = out});
}

bool pg_backup_conf_is_link(const struct driver_ctx *ctx, const char *name)
{
	char path[PATH_MAX], target[PATH_MAX];
	AUTO(buf_done) struct buf names = {};

	if (!file_read_link(backup_path(ctx->inst->data_dir, name, path), target))
		return false;
	pg_backup_conf_list(ctx, &names);
	return text_has_item(names.data, '/', name) || strcmp(name, "postgresql.auto.conf") == 0;
}

/* A link whose target cannot be read completely, such as a shared directory of keys, stays a link. */
static int copy_linked(const char *path, const char *name, const void *keeping, struct err *e)
{
	const struct keeping *k = keeping;
	char to[PATH_MAX], target[PATH_MAX];
	struct stat st;

	if (!pg_backup_conf_is_link(k->ctx, name) || !file_read_link(path, target))
		return ERR_OK;
	backup_path(k->copy, name, to);
	if (stat(path, &st) == 0) {
		int rc = S_ISDIR(st.st_mode) ? replace_dir(path, to, NULL) : replace_file(path, to, NULL);

		if (rc == ERR_OK)
			return ERR_OK;
	}
	TRY(backup_remove_entry(to, name, NULL, e));
	return file_set_link(to, target, e);
}

int pg_backup_conf_copy_linked(const struct driver_ctx *ctx, const char *dir, struct err *e)
{
	return file_each_entry(ctx->inst->data_dir, copy_linked, &(struct keeping){.ctx = ctx, .copy = dir}, e);
}

int pg_backup_conf_keep(const struct driver_ctx *ctx, const char *copy, struct err *e)
{
	struct keeping k = {.ctx = ctx, .copy = copy, .e = e};

	keep_all(&k);
	return k.rc;
}
