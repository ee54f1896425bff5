#include "drivers/common/swap.h"

#include "core/base/save.h"
#include "drivers/common/file.h"
#include "drivers/common/tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PATH_SIZE 1200

static bool stays(const char *name)
{
	static const char *const names[] = {".", "..", SWAP_NEW, SWAP_OLD, SWAP_INCOMPLETE, "lost+found"};
	size_t i;

	for (i = 0; i < sizeof names / sizeof names[0]; i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return strncmp(name, SWAP_KEPT, strlen(SWAP_KEPT)) == 0;
}

static bool is_mount_point(const char *path)
{
	struct statx st;

	return statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, 0, &st) == 0 && (st.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

static bool is_dir(const char *path, bool follow)
{
	struct stat st;

	return (follow ? stat(path, &st) : lstat(path, &st)) == 0 && S_ISDIR(st.st_mode);
}

typedef int entry_fn(const char *path, const char *name, const char *arg, struct err *e);

/* Except for lost+found. A missing directory has no entries. */
static int each_entry(const char *root, entry_fn *fn, const char *arg, struct err *e)
{
	DIR *dir = file_open_dir(root);
	const struct dirent *d;
	char path[PATH_SIZE];
	int rc = ERR_OK;

	if (dir == NULL)
		return errno == ENOENT ? ERR_OK : err_sys(e, errno, "open \"%s\"", root);
	while (rc == ERR_OK && (d = file_next_entry(dir)) != NULL) {
		snprintf(path, sizeof path, "%s/%s", root, d->d_name);
		if (strcmp(d->d_name, ".") != 0 && strcmp(d->d_name, "..") != 0 && strcmp(d->d_name, "lost+found") != 0)
			rc = fn(path, d->d_name, arg, e);
	}
	closedir(dir);
	return rc;
}

/* A mount point is only emptied. */
static int remove_entry(const char *path, const char *name, const char *arg, struct err *e)
{
	(void)name;
	if (is_mount_point(path))
		return is_dir(path, false) ? each_entry(path, remove_entry, arg, e) : ERR_OK;
	if (is_dir(path, false))
		return file_remove_tree(path, true, e);
	return unlink(path) == 0 ? ERR_OK : err_sys(e, errno, "remove \"%s\"", path);
}

int swap_fill(const char *from, const char *to, struct err *e)
{
	const struct tree source = {from, NULL}, target = {to, NULL};
	int rc;

	if ((rc = each_entry(to, remove_entry, NULL, e)) != ERR_OK || (rc = tree_link(&source, to, e)) != ERR_OK ||
	    (rc = tree_sync(&target, e)) != ERR_OK)
		return rc;
	return remove_entry(from, NULL, NULL, e);
}

/* A mount point cannot be renamed, so it takes the content of the copy's directory. A link of a clone command may already lead
 * there. */
static int fill_mount_point(const char *path, const char *name, const char *copy, struct err *e)
{
	char from[PATH_SIZE];
	struct stat a, b;

	snprintf(from, sizeof from, "%s/%s", copy, name);
	if (!is_mount_point(path) || stat(from, &a) != 0 || stat(path, &b) != 0)
		return ERR_OK;
	if (!S_ISDIR(a.st_mode) || !S_ISDIR(b.st_mode) || (a.st_dev == b.st_dev && a.st_ino == b.st_ino))
		return remove_entry(from, NULL, NULL, e);
	return swap_fill(from, path, e);
}

static int move_entries(const char *from, const char *to, struct err *e)
{
	char old_path[PATH_SIZE], new_path[PATH_SIZE] = "";
	DIR *dir = file_open_dir(from);
	struct dirent *d;
	int rc = ERR_OK;

	if (dir == NULL)
		return err_sys(e, errno, "open \"%s\"", from);
	while (rc == ERR_OK && (d = file_next_entry(dir)) != NULL) {
		if (stays(d->d_name))
			continue;
		snprintf(old_path, sizeof old_path, "%s/%s", from, d->d_name);
		snprintf(new_path, sizeof new_path, "%s/%s", to, d->d_name);
		if (!is_mount_point(old_path) && rename(old_path, new_path) != 0)
			rc = err_sys(e, errno, "move \"%s\" to \"%s\"", old_path, to);
	}
	closedir(dir);
	return rc == ERR_OK && new_path[0] != '\0' ? save_sync_parent(new_path, e) : rc;
}

/* An empty directory on another disk, by link or mount, was prepared for this database. */
static int refuse_entry(const char *path, const char *name, const char *data_dir, struct err *e)
{
	(void)name;
	if (is_dir(path, true) && (is_mount_point(path) || !is_dir(path, false)) && file_is_empty_dir(path))
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "data directory \"%s\" is not empty and contains no database: empty it or choose another directory",
	               data_dir);
}

static int refuse_stranger(const char *data_dir, struct err *e)
{
	return each_entry(data_dir, refuse_entry, data_dir, e);
}

int swap_claim(const char *data_dir, const char *marker, struct err *e)
{
	int rc = file_exists(marker) ? each_entry(data_dir, remove_entry, NULL, e) : ERR_OK;

	if (rc == ERR_OK)
		rc = refuse_stranger(data_dir, e);
	return rc == ERR_OK ? file_write(marker, "", 0, e) : rc;
}

int swap_prepare(const char *data_dir, const char *copy, bool is_known, struct err *e)
{
	int rc = file_make_dirs(data_dir, 0700, e);

	if (rc == ERR_OK && !is_known && !file_exists(copy))
		rc = refuse_stranger(data_dir, e);
	return rc == ERR_OK ? file_remove_tree(copy, true, e) : rc;
}

int swap_data_dir(const char *data_dir, struct err *e)
{
	char copy[PATH_SIZE], old[PATH_SIZE];
	int rc;

	snprintf(copy, sizeof copy, "%s/" SWAP_NEW, data_dir);
	snprintf(old, sizeof old, "%s/" SWAP_OLD, data_dir);
	if ((rc = file_remove_tree(old, true, e)) != ERR_OK || (rc = file_make_dirs(old, 0700, e)) != ERR_OK ||
	    (rc = each_entry(data_dir, fill_mount_point, copy, e)) != ERR_OK ||
	    (rc = move_entries(data_dir, old, e)) != ERR_OK || (rc = move_entries(copy, data_dir, e)) != ERR_OK)
		return rc;
	return file_remove_tree(copy, true, e);
}

int swap_remove_old(const char *data_dir, struct err *e)
{
	char old[PATH_SIZE];

	snprintf(old, sizeof old, "%s/" SWAP_OLD, data_dir);
	return file_remove_tree(old, true, e);
}

int swap_remove_some(const char *data_dir, struct err *e)
{
	char old[PATH_SIZE];

	snprintf(old, sizeof old, "%s/" SWAP_OLD, data_dir);
	return file_remove_some(old, e);
}
