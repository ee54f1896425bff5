/* Data that is changed in a copy and then takes the place of the old one. */
#include "store/node/node_disk.h"

#include "core/base/file.h"
#include "core/base/log.h"
#include "core/base/save.h"
#include "core/base/str.h"
#include "core/base/try.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MARKER ".identity" /* in the data directory: who it belongs to, from the swap until node.json says so */

static int copy_entry(const char *path, const char *name, const void *dir, struct err *e)
{
	char to[PATH_MAX + NAME_MAX + 2];
	int rc;

	if (name[0] == '.' || strcmp(name, "dqlite-lock") == 0)
		return ERR_OK;
	snprintf(to, sizeof to, "%s/%s", (const char *)dir, name);
	rc = file_copy(path, to, e);
	return rc == ERR_OK ? file_sync(to, e) : rc;
}

void node_disk_follow_link(struct node_disk *d)
{
	char target[PATH_MAX], parent[sizeof d->data_parent];
	struct stat own, above;

	if (lstat(d->data_dir, &own) != 0 || !S_ISLNK(own.st_mode) || realpath(d->data_dir, target) == NULL)
		return;
	snprintf(parent, sizeof parent, "%.*s", (int)(strrchr(target, '/') - target), target);
	if (stat(target, &own) != 0 || stat(parent, &above) != 0 || own.st_dev != above.st_dev || access(parent, W_OK) != 0) {
		log_warn("store", "%s cannot be renamed, so a new store would replace the link %s", target, d->data_dir);
		return;
	}
	str_copy(d->data_dir, sizeof d->data_dir, target);
	str_copy(d->data_parent, sizeof d->data_parent, parent);
}

int node_disk_copy_data(struct node_disk *d, char *ret_dir, struct err *e)
{
	/* Beside the target of a link, an operator or another store may own a directory with the usual name. */
	const char *suffix = strcmp(d->data_parent, d->dir) == 0 ? "copy" : "mha-scratch";

	if (snprintf(ret_dir, PATH_MAX, "%.*s.%s", PATH_MAX - 16, d->data_dir, suffix) >= PATH_MAX - 16)
		return err_set(e, ERR_INVAL, "path %s is too long", d->data_dir);
	TRY(file_remove_tree(ret_dir, true, e));
	TRY(file_make_dirs(ret_dir, 0700, e));
	return file_each_entry(d->data_dir, copy_entry, ret_dir, e);
}

void node_disk_drop_copy(const char *copy)
{
	if (file_remove_tree(copy, true, NULL) != ERR_OK)
		log_warn("store", "%s is a leftover copy of the store: delete it", copy);
}

int node_disk_settle_swap(struct node_disk *d, struct err *e)
{
	char marker[PATH_MAX + 16];
	struct identity id;
	int rc;

	snprintf(marker, sizeof marker, "%s/" MARKER, d->data_dir);
	if (save_is_absent(marker))
		return 0;
	rc = identity_load(marker, &id, e);
	if (rc == ERR_NOTFOUND)
		return 0;
	if (rc == 0)
		rc = identity_save(d->identity_path, &id, e);
	if (rc == 0 && unlink(marker) != 0)
		rc = err_sys(e, errno, "cannot remove %s", marker);
	return rc == 0 ? save_sync_parent(marker, e) : rc;
}

/* The identity travels in the directory that is exchanged: there is no instant at which the two do not belong together. */
int node_disk_swap(struct node_disk *d, const char *copy, const struct identity *id, struct err *e)
{
	char marker[PATH_MAX + 16];
	int rc;

	snprintf(marker, sizeof marker, "%s/" MARKER, copy);
	rc = identity_save(marker, id, e); /* syncs the directory too */
	if (rc != 0)
		return rc;
	if (renameat2(AT_FDCWD, copy, AT_FDCWD, d->data_dir, RENAME_EXCHANGE) != 0)
		return err_sys(e, errno, "cannot exchange %s and %s; nothing was changed", copy, d->data_dir);
	rc = node_disk_settle_swap(d, e);
	if (rc == 0)
		d->identity = *id;
	return rc;
}
