#include "drivers/pgbase/backup/backup_confine.h"

#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/backup/backup_conf.h"
#include "drivers/pgbase/check/links.h"
#include "drivers/pgbase/server/conf_file.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

struct copy {
	const struct driver_ctx *ctx;
	char root[PATH_MAX]; /* without links */
	const char *log_dir; /* NULL: the default */
	bool is_beside_source;
};

/* The server only reads its configuration, or replaces the link. pg_exchange gives an installed copy the links of its own node.
 * The server does not create pg_stat_tmp, nor the parents of its log directory. */
static int remove_node_link(const char *path, const char *name, const void *copy, struct err *e)
{
	const struct copy *c = copy;
	char other[PATH_MAX];
	size_t len = strlen(name);

	if (!file_read_link(path, other) || fnmatch(PG_DATA_ENTRY, name, FNM_EXTMATCH) == 0 ||
	    pg_backup_conf_is_link(c->ctx, name))
		return ERR_OK;
	TRY(file_remove(path, e));
	if (strcmp(name, "pg_stat_tmp") == 0)
		return file_make_dirs(path, 0700, e);
	if (c->log_dir != NULL && strncmp(c->log_dir, name, len) == 0 && c->log_dir[len] == '/')
		return file_make_dirs(backup_path(c->root, c->log_dir, other), 0700, e);
	return ERR_OK;
}

/* A temporary server loads no extension, but it would empty a directory of temporary files. */
static int require_inside(const char *path, const char *relative, const void *copy, struct err *e)
{
	const struct copy *c = copy;
	char target[PATH_MAX] = "", real[PATH_MAX];
	size_t len = strlen(c->root);

	if (pg_links_is_foreign(relative)) {
		if (c->is_beside_source || fnmatch("*/pgsql_tmp*", relative, 0) == 0)
			return file_remove(path, e);
		return ERR_OK;
	}
	if (realpath(path, real) != NULL && strncmp(real, c->root, len) == 0 && real[len] == '/')
		return ERR_OK;
	(void)file_read_link(path, target);
	return err_set(e, ERR_REFUSED, "it lacks the data of \"%s\", which is only a symbolic link to \"%s\"", relative,
	               target);
}

int pg_backup_confine(const struct driver_ctx *copy, const struct backup_recovery *r, struct err *e)
{
	struct copy c = {.ctx = copy, .is_beside_source = r->is_copy};

	if (realpath(r->data_dir, c.root) == NULL)
		return err_sys(e, errno, "resolve \"%s\"", r->data_dir);
	int rc = pg_links_visit(c.root, require_inside, &c, e);
	if (rc == ERR_REFUSED)
		r->outcome->fault = BACKUP_MISSING_FILES;
	TRY(rc);
	AUTO(buf_done) struct buf conf = pg_conf_read_all(copy);
	c.log_dir = pg_conf_get(&conf, "log_directory");
	return file_each_entry(c.root, remove_node_link, &c, e);
}
