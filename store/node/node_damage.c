#include "store/node/node_damage.h"

#include "core/base/save.h"
#include "core/base/str.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define KEPT_MAX 3 /* they are never deleted automatically, and a failing disk must not fill up with them */

/* A file that belongs to another user is intact. */
static int check_access(const char *dir, struct err *e)
{
	const struct dirent *entry;
	DIR *handle = opendir(dir);
	int rc = ERR_OK;

	if (handle == NULL)
		return err_sys(e, errno, "cannot read %s", dir);
	while (rc == ERR_OK && (entry = readdir(handle)) != NULL)
		if (entry->d_name[0] != '.' && faccessat(dirfd(handle), entry->d_name, R_OK | W_OK, 0) != 0)
			rc = err_sys(e, errno, "%s/%s is not accessible to user id %u: make that user its owner", dir,
			             entry->d_name, (unsigned)geteuid());
	closedir(handle);
	return rc;
}

static bool find_free_name(const struct node_disk *d, char *ret_path)
{
	for (int i = 1; i <= KEPT_MAX; i++) {
		snprintf(ret_path, PATH_MAX, "%s/raft.damaged.%d", d->dir, i);
		if (access(ret_path, F_OK) != 0)
			return true;
	}
	return false;
}

int node_damage_set_aside(const struct node_disk *d, struct err *e)
{
	char cause[sizeof e->text], aside[PATH_MAX];
	int rc;

	str_copy(cause, sizeof cause, e->text);
	rc = check_access(d->data_dir, e);
	if (rc != ERR_OK)
		return rc;
	if (d->identity.state == IDENTITY_EMBEDDED || !node_disk_has_peers(d))
		return err_set(e, ERR_IO, "the store is damaged and no other node has a copy: restore it from a backup; %s",
		               cause);
	if (!find_free_name(d, aside))
		return err_set(e, ERR_IO,
		               "the store is damaged again: check the disk, then delete %s/raft.damaged.* to continue; %s",
		               d->dir, cause);
	if (rename(d->data_dir, aside) != 0)
		return err_sys(e, errno, "the store is damaged, and %s cannot be renamed", d->data_dir);
	rc = save_sync_parent(aside, e);
	return rc != ERR_OK ? rc : err_set(e, ERR_IO, "its files are damaged and were moved to %s; %s", aside, cause);
}

bool node_damage_is_deleted(const struct node_disk *d)
{
	char path[sizeof d->data_dir + 32];

	for (int i = 1; i <= 2; i++) {
		snprintf(path, sizeof path, "%s/metadata%d", d->data_dir, i);
		if (access(path, F_OK) == 0 || errno != ENOENT)
			return false;
	}
	return true;
}
