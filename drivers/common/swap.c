#include "drivers/common/swap.h"

#include "core/base/save.h"
#include "drivers/common/file.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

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

static int move_entries(const char *from, const char *to, struct err *e)
{
	char old_path[PATH_SIZE], new_path[PATH_SIZE] = "";
	DIR *dir = opendir(from);
	struct dirent *d;
	int rc = ERR_OK;

	if (dir == NULL)
		return err_sys(e, errno, "open \"%s\"", from);
	while (rc == ERR_OK && (d = readdir(dir)) != NULL) {
		if (stays(d->d_name))
			continue;
		snprintf(old_path, sizeof old_path, "%s/%s", from, d->d_name);
		snprintf(new_path, sizeof new_path, "%s/%s", to, d->d_name);
		if (rename(old_path, new_path) != 0)
			rc = err_sys(e, errno, "move \"%s\" to \"%s\"", old_path, to);
	}
	closedir(dir);
	return rc == ERR_OK && new_path[0] != '\0' ? save_sync_parent(new_path, e) : rc;
}

static int refuse_stranger(const char *data_dir, struct err *e)
{
	if (file_is_empty_dir(data_dir))
		return ERR_OK;
	return err_set(e, ERR_REFUSED,
	               "data directory \"%s\" is not empty and contains no database: empty it or choose another directory",
	               data_dir);
}

int swap_claim(const char *data_dir, const char *marker, struct err *e)
{
	int rc = file_exists(marker) ? file_remove_tree(data_dir, false, e) : ERR_OK;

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
