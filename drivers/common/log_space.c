#include "drivers/common/log_space.h"

#include <limits.h>
#include <stdio.h>
#include <sys/statvfs.h>

uint64_t log_space_limit(const struct driver_ctx *ctx, const char *dir, uint64_t held_bytes)
{
	char path[PATH_MAX];
	struct statvfs fs;

	if (dir == NULL)
		dir = ".";
	snprintf(path, sizeof path, "%s/%s", dir[0] == '/' ? "" : ctx->inst->data_dir, dir);
	if (statvfs(path, &fs) != 0)
		return UINT64_MAX;
	return (held_bytes + (uint64_t)fs.f_bavail * fs.f_frsize) / 2;
}
