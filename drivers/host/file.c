#include "drivers/host/file.h"

#include "core/base/log.h"
#include "core/base/save.h"
#include "core/base/tool.h"
#include "core/base/try.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PATH_SIZE      1024
#define REMOVE_SOME_MS 1000

static bool is_strict;

void file_set_strict(bool is_on)
{
	is_strict = is_on;
}

/* After a failed call. A file that is missing or belongs to another user is an answer, which callers handle. */
static void check_lookup(const char *what)
{
	if (!is_strict || errno == ENOENT || errno == ENOTDIR || errno == EACCES || errno == ELOOP || errno == ENAMETOOLONG)
		return;
	log_error("disk", "could not read %s: %s -> aborting the operation", what, strerror(errno));
	_exit(EXIT_FAILURE);
}

DIR *file_open_dir(const char *path)
{
	DIR *dir = opendir(path);

	if (dir == NULL)
		check_lookup(path);
	return dir;
}

struct dirent *file_next_entry(DIR *dir)
{
	struct dirent *entry;

	errno = 0;
	entry = readdir(dir);
	if (entry == NULL && errno != 0)
		check_lookup("a directory");
	return entry;
}

bool file_is_group_dir(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 && (st.st_mode & 0777) == 0750;
}

int file_write(const char *path, const void *data, size_t len, struct err *e)
{
	const char *slash = strrchr(path, '/');
	char dir[PATH_SIZE];

	snprintf(dir, sizeof dir, "%.*s", slash != NULL ? (int)(slash - path) : 0, path);
	return save_file(path, data, len, file_is_group_dir(dir) ? 0640 : 0600, e);
}

int file_update(const char *path, const char *text, bool *ret_changed, struct err *e)
{
	AUTO(buf_done) struct buf old = {};
	size_t len = strlen(text);

	bool is_same = file_read_tail(path, len + 1, &old, NULL) == ERR_OK && old.len == len &&
	               memcmp(old.data != NULL ? old.data : "", text, len) == 0;
	if (ret_changed != NULL)
		*ret_changed = !is_same;
	return is_same ? save_confirm(path, e) : file_write(path, text, len, e);
}

bool file_exists(const char *path)
{
	if (access(path, F_OK) == 0)
		return true;
	check_lookup(path);
	return false;
}

bool file_is_empty_dir(const char *path)
{
	AUTO(closedir_local) DIR *dir = opendir(path);

	if (dir == NULL)
		return errno == ENOENT;
	for (const struct dirent *d; (d = file_next_entry(dir)) != NULL;)
		if (strcmp(d->d_name, ".") != 0 && strcmp(d->d_name, "..") != 0 && strcmp(d->d_name, "lost+found") != 0)
			return false;
	return errno == 0;
}

int file_remove_some(const char *path, struct err *e)
{
	const char *argv[] = {"/bin/rm", "-rf", path, NULL};
	struct tool t = {.argv = argv, .limit_ms = REMOVE_SOME_MS};
	int rc = file_exists(path) ? tool_run(&t, NULL, e) : ERR_OK;

	return rc == ERR_TIMEOUT ? ERR_OK : rc;
}

uint64_t file_stamp(const char *path)
{
	struct stat st;

	if (stat(path, &st) != 0)
		return 0;
	return (uint64_t)st.st_ctim.tv_sec * 1000000000 + (uint64_t)st.st_ctim.tv_nsec + st.st_ino;
}

bool file_read_link(const char *path, char *target)
{
	ssize_t len = readlink(path, target, PATH_MAX - 1);

	target[len > 0 ? len : 0] = '\0';
	return len > 0;
}

int file_set_link(const char *path, const char *target, struct err *e)
{
	char old[PATH_MAX], next[PATH_MAX];

	if (file_read_link(path, old) && strcmp(old, target) == 0)
		return ERR_OK;
	snprintf(next, sizeof next, "%s.new", path);
	if ((unlink(next) != 0 && errno != ENOENT) || symlink(target, next) != 0 || rename(next, path) != 0)
		return err_sys(e, errno, "link \"%s\" to \"%s\"", path, target);
	return save_sync_parent(path, e);
}
