#include "drivers/backup/directory.h"

#include "core/base/fs_space.h"
#include "core/base/log.h"
#include "core/base/save.h"
#include "core/base/tool.h"
#include "core/base/try.h"
#include "drivers/host/file.h"
#include "drivers/host/tree.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define HASH_CHARS    64
#define RESERVE_FILE  "mha.reserve"
#define RESERVE_BYTES (1 << 20)

/* NULL: the repository is not a directory. */
static const char *path_of(const struct restic *r, const char *name, char path[PATH_MAX])
{
	return restic_directory(r) != NULL ? backup_path(restic_directory(r), name, path) : NULL;
}

/* A file is named after the hash of its content. Data files are in subdirectories named after the hash's first byte. */
static int check_entry(const char *path, const char *name, const void *aside, struct err *e)
{
	const char *argv[] = {"/usr/bin/sha256sum", "--zero", path, NULL};
	struct tool t = {.argv = argv, .limit_ms = DRIVER_COPY_MS};
	AUTO(buf_done) struct buf hash = {};

	if (strlen(name) == 2)
		return file_each_entry(path, check_entry, aside, e);
	if (strlen(name) != HASH_CHARS)
		return ERR_OK;

	int rc = tool_run(&t, &hash, e);
	if (rc != ERR_OK)
		return save_is_absent(path) ? ERR_OK : rc;
	if (hash.len <= HASH_CHARS || strstr(hash.data, name) == hash.data)
		return ERR_OK;
	log_warn("backup", "\"%s\" is damaged -> moving it to \"%s\"", path, (const char *)aside);
	TRY(file_make_dirs(aside, 0700, e));
	return file_move_into(path, aside, name, e);
}

int directory_set_aside(const struct restic *r, const char *kind, struct err *e)
{
	char dir[PATH_MAX], aside[PATH_MAX];

	if (path_of(r, kind, dir) == NULL || save_is_absent(dir))
		return ERR_OK;
	return file_each_entry(dir, check_entry, path_of(r, "mha.damaged", aside), e);
}

static int add_id(const char *, const char *name, const void *arg, struct err *)
{
	int64_t *const *sum = arg;

	if (strlen(name) == HASH_CHARS)
		**sum += manifest_id_number(name);
	return ERR_OK;
}

bool directory_sum_snapshots(const struct restic *r, int64_t *ret)
{
	char dir[PATH_MAX];

	*ret = 0;
	return path_of(r, "snapshots", dir) != NULL && file_each_entry(dir, add_id, &ret, NULL) == ERR_OK;
}

int64_t directory_data_bytes(const struct restic *r)
{
	char dir[PATH_MAX];
	uint64_t bytes = 0;

	if (path_of(r, "data", dir) == NULL || tree_measure(&(struct tree){dir, NULL}, NULL, &bytes, NULL) != ERR_OK)
		return -1;
	return (int64_t)bytes;
}

void directory_keep_reserve(const struct restic *r)
{
	char path[PATH_MAX];

	if (path_of(r, RESERVE_FILE, path) == NULL)
		return;
	AUTO(close_local) int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return;
	if (posix_fallocate(fd, 0, RESERVE_BYTES) != 0)
		unlink(path);
}

void directory_use_reserve(const struct restic *r)
{
	char path[PATH_MAX];

	if (path_of(r, RESERVE_FILE, path) != NULL && fs_free_bytes(path) < RESERVE_BYTES)
		unlink(path);
}
