#include "drivers/backup/capacity.h"

#include "drivers/backup/operation.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/space.h"
#include "drivers/host/tree.h"

#include <libgen.h>
#include <sys/param.h>
#include <sys/stat.h>

#define ATTEMPTS 3 /* a walk fails if a file is removed meanwhile */

/* As tree_measure; 0 if that fails. */
static uint64_t measure(const char *dir, const char *target)
{
	uint64_t bytes;

	for (int i = 0; i < ATTEMPTS; i++)
		if (tree_measure(&(struct tree){dir, NULL}, target, &bytes, NULL) == ERR_OK)
			return bytes;
	return 0;
}

static bool is_same_disk(const char *dir, const char *other)
{
	struct stat a, b;

	return stat(dir, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev;
}

/* These copies would be gone before a restore begins. */
static uint64_t temporary_bytes(const struct driver_ctx *ctx)
{
	static const char *const purposes[] = {"base", "drill", OPERATION_RESTORE, "restored"};
	char dir[PATH_MAX];
	uint64_t bytes = 0;

	for (size_t i = 0; i < sizeof purposes / sizeof purposes[0]; i++)
		if (set_aside_work_dir(ctx, purposes[i], dir, sizeof dir, NULL) == ERR_OK)
			bytes += measure(dir, NULL);
	return bytes;
}

/* If set_aside_dir is on another disk, the copy and the present data change places, and for a while each disk has both. */
int capacity_check(const struct driver_ctx *ctx, uint64_t bytes, struct err *e)
{
	const char *data_dir = ctx->inst->data_dir, *root;
	uint64_t moved, needed;
	char dir[PATH_MAX];
	int rc = set_aside_work_dir(ctx, OPERATION_RESTORE, dir, sizeof dir, e);

	if (rc != ERR_OK)
		return rc;
	root = dirname(dir);
	moved = is_same_disk(data_dir, root) ? 0 : measure(data_dir, root);
	if (moved > 0 && space_require(data_dir, MIN(bytes, moved), e) != ERR_OK)
		return ERR_REFUSED;
	needed = bytes + moved;
	if (space_spare_bytes(root) < needed) {
		uint64_t freed = temporary_bytes(ctx);

		needed -= MIN(needed, freed);
	}
	return space_require(root, needed, e);
}
