#include "drivers/pgbase/backup/backup_confine.h"

#include "drivers/common/text.h"
#include "drivers/host/file.h"
#include "drivers/pgbase/backup/backup_conf.h"
#include "drivers/pgbase/check/links.h"
#include "drivers/pgbase/server/server.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

/* The server only reads its configuration, or replaces the link. pg_exchange gives an installed copy the links of its own node.
 */
static int remove_node_link(const char *path, const char *name, const void *configured, struct err *e)
{
	char target[PATH_MAX];

	if (!file_read_link(path, target) || fnmatch(PG_DATA_ENTRY, name, FNM_EXTMATCH) == 0 ||
	    text_has_item(configured, '/', name))
		return ERR_OK;
	return file_remove(path, e);
}

static int require_inside(const char *path, const char *relative, const void *root, struct err *e)
{
	char target[PATH_MAX] = "", real[PATH_MAX];
	size_t len = strlen(root);

	if (fnmatch("*/pgsql_tmp", relative, 0) == 0)
		return file_remove(path, e);
	if (realpath(path, real) != NULL && strncmp(real, root, len) == 0 && real[len] == '/')
		return ERR_OK;
	(void)file_read_link(path, target);
	return err_set(e, ERR_REFUSED, "it lacks the data of \"%s\", which is only a symbolic link to \"%s\"", relative,
	               target);
}

int pg_backup_confine(const struct driver_ctx *copy, const struct backup_recovery *r, struct err *e)
{
	struct buf configured = {0};
	char root[PATH_MAX];
	int rc;

	if (realpath(r->data_dir, root) == NULL)
		return err_sys(e, errno, "resolve \"%s\"", r->data_dir);
	rc = pg_links_visit(root, require_inside, root, e);
	if (rc == ERR_REFUSED)
		r->outcome->fault = BACKUP_MISSING_FILES;
	if (rc != ERR_OK)
		return rc;

	pg_backup_conf_list(copy, &configured);
	buf_puts(&configured, "postgresql.auto.conf/");
	rc = file_each_entry(root, remove_node_link, configured.data, e);
	buf_done(&configured);
	return rc;
}
