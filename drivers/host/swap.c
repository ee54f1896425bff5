#include "drivers/host/swap.h"

#include "core/base/save.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/host/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PATH_SIZE 1200

bool swap_is_kept(const char *name)
{
	return strcmp(name, "lost+found") == 0 || strncmp(name, SWAP_KEPT, strlen(SWAP_KEPT)) == 0;
}

static bool stays(const char *name)
{
	static const char *const names[] = {SWAP_NEW, SWAP_OLD, SWAP_INCOMPLETE};
	size_t i;

	for (i = 0; i < sizeof names / sizeof names[0]; i++)
		if (strcmp(name, names[i]) == 0)
			return true;
	return swap_is_kept(name);
}

/* For Linux before 5.8. Device numbers miss bind mounts, and a process that is not dumpable cannot read its fdinfo there. */
static bool is_in_mount_table(const char *path)
{
	char real[PATH_MAX], line[3 * PATH_MAX];
	struct mntent entry;
	bool is_found = false;
	FILE *table = realpath(path, real) != NULL ? setmntent("/proc/self/mounts", "re") : NULL;

	if (table == NULL)
		return false;
	while (!is_found && getmntent_r(table, &entry, line, sizeof line) != NULL)
		is_found = strcmp(entry.mnt_dir, real) == 0;
	endmntent(table);
	return is_found;
}

bool swap_is_mount_point(const char *path)
{
	struct statx st;

	if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_TYPE, &st) != 0 || S_ISLNK(st.stx_mode))
		return false;
	if ((st.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT) == 0)
		return is_in_mount_table(path);
	return (st.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

static bool is_dir(const char *path, bool follow)
{
	struct stat st;

	return (follow ? stat(path, &st) : lstat(path, &st)) == 0 && S_ISDIR(st.st_mode);
}

/* A mount point is only emptied. */
static int remove_entry(const char *path, const char *name, const void *arg, struct err *e)
{
	if (swap_is_kept(name))
		return ERR_OK;
	if (swap_is_mount_point(path))
		return is_dir(path, false) ? file_each_entry(path, remove_entry, arg, e) : ERR_OK;
	if (is_dir(path, false))
		return file_remove_tree(path, true, e);
	return unlink(path) == 0 ? ERR_OK : err_sys(e, errno, "remove \"%s\"", path);
}

int swap_fill(const char *from, const char *to, struct err *e)
{
	const struct tree source = {from, NULL}, target = {to, NULL};

	TRY(file_each_entry(to, remove_entry, NULL, e));
	TRY(tree_link(&source, to, e));
	TRY(tree_sync(&target, e));
	return remove_entry(from, "", NULL, e);
}

/* A mount point cannot be renamed, so it takes the content of the copy's directory. A link of a clone command may already lead
 * there. */
static int fill_mount_point(const char *path, const char *name, const void *copy, struct err *e)
{
	char from[PATH_SIZE];
	struct stat a, b;

	snprintf(from, sizeof from, "%s/%s", (const char *)copy, name);
	if (!swap_is_mount_point(path) || stat(from, &a) != 0 || stat(path, &b) != 0)
		return ERR_OK;
	if (!S_ISDIR(a.st_mode) || !S_ISDIR(b.st_mode) || (a.st_dev == b.st_dev && a.st_ino == b.st_ino))
		return remove_entry(from, "", NULL, e);
	return swap_fill(from, path, e);
}

static int move_entry(const char *path, const char *name, const void *to, struct err *e)
{
	if (stays(name) || swap_is_mount_point(path))
		return ERR_OK;
	return file_move_into(path, to, name, e);
}

static int move_entries(const char *from, const char *to, struct err *e)
{
	TRY(file_each_entry(from, move_entry, to, e));
	return file_sync(to, e);
}

/* An empty directory on another disk, by link or mount, was prepared for this database. */
static int refuse_entry(const char *path, const char *name, const void *data_dir, struct err *e)
{
	if (strcmp(name, "lost+found") == 0)
		return ERR_OK;
	if (is_dir(path, true) && (swap_is_mount_point(path) || !is_dir(path, false)) && file_is_empty_dir(path))
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "data directory \"%s\" is not empty and contains no database: empty it or choose another directory",
	               (const char *)data_dir);
}

static int refuse_stranger(const char *data_dir, struct err *e)
{
	if (save_is_absent(data_dir))
		return ERR_OK;
	return file_each_entry(data_dir, refuse_entry, data_dir, e);
}

int swap_claim(const char *data_dir, const char *marker, struct err *e)
{
	if (file_exists(marker) && file_exists(data_dir))
		TRY(file_each_entry(data_dir, remove_entry, NULL, e));
	TRY(refuse_stranger(data_dir, e));
	return file_write(marker, "", 0, e);
}

int swap_prepare(const char *data_dir, const char *copy, bool is_known, struct err *e)
{
	TRY(file_make_dirs(data_dir, 0700, e));
	if (!is_known && !file_exists(copy))
		TRY(refuse_stranger(data_dir, e));
	return file_remove_tree(copy, true, e);
}

int swap_data_dir(const char *data_dir, struct err *e)
{
	char copy[PATH_SIZE], old[PATH_SIZE];

	snprintf(copy, sizeof copy, "%s/" SWAP_NEW, data_dir);
	snprintf(old, sizeof old, "%s/" SWAP_OLD, data_dir);
	TRY(file_remove_tree(old, true, e));
	TRY(file_make_dirs(old, 0700, e));
	TRY(file_each_entry(data_dir, fill_mount_point, copy, e));
	TRY(move_entries(data_dir, old, e));
	TRY(move_entries(copy, data_dir, e));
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
