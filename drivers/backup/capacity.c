#include "drivers/backup/capacity.h"

#include "drivers/backup/operation.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/space.h"
#include "drivers/host/tree.h"

#include <fnmatch.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

struct capacity_disk {
	uint64_t device, table_bytes;
	char dir[PATH_MAX];
};

static struct capacity_disk *find_disk(struct capacity *c, const struct tree_entry *file)
{
	struct capacity_disk *d;

	for (size_t i = 0; i < c->disk_count; i++)
		if (c->disks[i].device == file->device)
			return &c->disks[i];
	c->disks = mem_resize(c->disks, ++c->disk_count * sizeof *d);
	d = &c->disks[c->disk_count - 1];
	*d = (struct capacity_disk){.device = file->device};
	if (realpath(file->path, d->dir) == NULL)
		str_copy(d->dir, sizeof d->dir, file->path);
	(void)dirname(d->dir);
	return d;
}

static int add_file(const struct tree_entry *entry, void *capacity, struct err *e)
{
	struct capacity *c = capacity;

	(void)e;
	if (entry->is_dir)
		return ERR_OK;
	if (!entry->can_link)
		c->moved_bytes += entry->bytes;
	if (fnmatch(c->ctx->driver->backup->table_files, strrchr(entry->path, '/') + 1, FNM_EXTMATCH) != 0)
		return ERR_OK;
	c->table_bytes += entry->bytes;
	if (!entry->can_link)
		find_disk(c, entry)->table_bytes += entry->bytes;
	return ERR_OK;
}

void capacity_init(struct capacity *c, const struct driver_ctx *ctx)
{
	const struct backup_steps *steps = ctx->driver->backup;
	struct tree_visitor v = {.visit = add_file, .arg = c, .may_vanish = true};
	char dir[PATH_MAX];

	*c = (struct capacity){.ctx = ctx};
	if (set_aside_work_dir(ctx, OPERATION_RESTORE, dir, sizeof dir, NULL) != ERR_OK)
		return;
	v.target = dirname(dir);
	(void)!tree_visit(&(struct tree){ctx->inst->data_dir, steps->linked_dirs}, &v, NULL);
	if (steps->visit_outside != NULL)
		(void)!steps->visit_outside(ctx, &v, NULL);
}

void capacity_done(struct capacity *c)
{
	free(c->disks);
}

static int add_size(const struct tree_entry *entry, void *bytes, struct err *e)
{
	(void)e;
	*(uint64_t *)bytes += entry->bytes;
	return ERR_OK;
}

/* These copies would be gone before a restore begins. */
static uint64_t temporary_bytes(const struct driver_ctx *ctx)
{
	static const char *const purposes[] = {"base", "drill", OPERATION_RESTORE, "restored"};
	char dir[PATH_MAX];
	uint64_t bytes = 0;
	const struct tree_visitor v = {.visit = add_size, .arg = &bytes, .may_vanish = true};

	for (size_t i = 0; i < sizeof purposes / sizeof purposes[0]; i++)
		if (set_aside_work_dir(ctx, purposes[i], dir, sizeof dir, NULL) == ERR_OK)
			(void)!tree_visit(&(struct tree){dir, NULL}, &v, NULL);
	return bytes;
}

/* Files on other disks change places with their copies in set_aside_dir, and for a while each disk has both. */
int capacity_check(const struct capacity *c, uint64_t bytes, struct err *e)
{
	uint64_t needed = bytes + c->moved_bytes;
	char dir[PATH_MAX];
	const char *root;
	int rc = set_aside_work_dir(c->ctx, OPERATION_RESTORE, dir, sizeof dir, e);

	for (size_t i = 0; rc == ERR_OK && i < c->disk_count; i++)
		rc = space_require(c->disks[i].dir, MIN(bytes, c->disks[i].table_bytes), e);
	if (rc != ERR_OK)
		return rc;
	root = dirname(dir);
	if (space_spare_bytes(root) < needed) {
		uint64_t freed = temporary_bytes(c->ctx);

		needed -= MIN(needed, freed);
	}
	return space_require(root, needed, e);
}
