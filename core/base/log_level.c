#include "core/base/log_level.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define ENVIRONMENT "MHA_LOG_LEVEL_FILE"
#define PAGE        4096

/* 0: nobody has said anything, else the level + 1. */
static atomic_int *shared;

int log_level_share(const char *run_dir, struct err *e)
{
	char path[512];
	int fd, rc = ERR_OK;
	void *page;

	snprintf(path, sizeof path, "%s/log-level", run_dir);
	/* Others may write into run_dir: what lies there is not ours, and is not followed. */
	if (unlink(path) != 0 && errno != ENOENT)
		return err_sys(e, errno, "could not remove \"%s\"", path);
	fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0644);
	if (fd < 0)
		return err_sys(e, errno, "could not create \"%s\"", path);
	if (ftruncate(fd, PAGE) != 0 || fchmod(fd, 0644) != 0 ||
	    (page = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)) == MAP_FAILED)
		rc = err_sys(e, errno, "could not write \"%s\"", path);
	else
		shared = page;
	close(fd);
	if (rc == ERR_OK)
		setenv(ENVIRONMENT, path, 1);
	return rc;
}

void log_level_set(enum log_level level)
{
	if (shared != NULL)
		atomic_store(shared, (int)level + 1);
}

void log_level_find(void)
{
	const char *path = getenv(ENVIRONMENT);
	struct stat st;
	void *page;
	int fd;

	if (shared != NULL || path == NULL)
		return;
	fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return;
	/* Another user's could be cut off while we read: that would end this process. */
	if (fstat(fd, &st) == 0 && st.st_size >= PAGE && (st.st_uid == 0 || st.st_uid == geteuid()) &&
	    (page = mmap(NULL, PAGE, PROT_READ, MAP_SHARED, fd, 0)) != MAP_FAILED)
		shared = page;
	close(fd);
}

enum log_level log_level_now(enum log_level otherwise)
{
	int level = shared != NULL ? atomic_load(shared) : 0;

	return level >= 1 && level <= 4 ? (enum log_level)(level - 1) : otherwise;
}
