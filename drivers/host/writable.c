#include "drivers/host/writable.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PAGES 8

/* The file has no name, so no backup sees it, and it is gone before its pages reach the disk. Returns an errno value. */
static int try_write(const char *dir)
{
	static const char page[4096];
	int error = 0, fd = open(dir, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);

	if (fd < 0)
		return errno;
	for (int i = 0; error == 0 && i < PAGES; i++)
		if (write(fd, page, sizeof page) < 0)
			error = errno;
	close(fd);
	return error;
}

static int check_dir(const char *dir, struct err *e)
{
	int error = try_write(dir);

	if (error == 0 || error == EOPNOTSUPP || error == EISDIR) /* the last two: no O_TMPFILE here */
		return ERR_OK;
	return err_set(e, ERR_IO, "%s in \"%s\"", strerror(error), dir);
}

int writable_check(const char *data_dir, const char *pattern, struct err *e)
{
	char path[PATH_MAX];
	glob_t found = {0};
	int rc = check_dir(data_dir, e);

	if (rc != ERR_OK || pattern == NULL)
		return rc;
	snprintf(path, sizeof path, "%s/%s", data_dir, pattern);
	if (glob(path, GLOB_BRACE, NULL, &found) == 0)
		for (size_t i = 0; rc == ERR_OK && i < found.gl_pathc; i++)
			rc = check_dir(found.gl_pathv[i], e);
	globfree(&found);
	return rc;
}
