#include "drivers/postgresql/upgrade/space.h"

#include "core/base/fs_space.h"
#include "core/base/try.h"
#include "drivers/host/space.h"
#include "drivers/pgbase/server/server.h"
#include "drivers/postgresql/upgrade/copy.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

struct disk {
	uint64_t device, bytes;
	bool is_tablespace;
	char dir[PATH_MAX];
};

enum { DISK_ASIDE }; /* the first has the working copy and the set-aside data */

struct census {
	const struct driver_ctx *ctx;
	bool is_primary;
	struct disk *disks;
	size_t count;
	struct upgrade_sizes sizes;
};

static void census_done(struct census *c)
{
	free(c->disks);
}

/* Valid until the next call. */
static struct disk *find_disk(struct census *c, const struct tree_entry *entry)
{
	struct disk *d;

	for (size_t i = 0; i < c->count; i++)
		if (c->disks[i].device == entry->device)
			return &c->disks[i];
	c->disks = mem_resize(c->disks, ++c->count * sizeof *d);
	d = &c->disks[c->count - 1];
	*d = (struct disk){.device = entry->device, .is_tablespace = strstr(entry->relative, "pg_tblspc/") != NULL};
	if (realpath(entry->path, d->dir) == NULL)
		STR_COPY(d->dir, entry->path);
	return d;
}

static int add_root(struct census *c, const char *dir, uint64_t bytes, struct err *e)
{
	struct stat st;

	if (stat(dir, &st) != 0)
		return err_sys(e, errno, "stat \"%s\"", dir);
	find_disk(c, &(struct tree_entry){.path = dir, .relative = "", .device = st.st_dev})->bytes = bytes;
	return ERR_OK;
}

/* All of these exist at the same time, beside the old file. */
static int add_entry(const struct tree_entry *entry, void *arg, struct err *)
{
	struct census *c = arg;
	struct disk *home = find_disk(c, entry), *aside = &c->disks[DISK_ASIDE];
	enum upgrade_copy_time when;

	if (entry->is_dir)
		return ERR_OK;
	c->sizes.file_count++;
	if (!entry->can_link) { /* the set-aside file */
		aside->bytes += entry->bytes;
		c->sizes.outage_bytes += entry->bytes;
	}
	when = upgrade_copy_time_of(c->ctx, entry);
	if (when == UPGRADE_COPY_NEVER)
		return ERR_OK;
	home->bytes += entry->bytes; /* the new file */
	c->sizes.copy_bytes += entry->bytes;
	if (when == UPGRADE_COPY_LATE)
		c->sizes.outage_bytes += entry->bytes;
	if (!entry->can_link && c->is_primary) { /* the working copy, which otherwise becomes the new file */
		aside->bytes += entry->bytes;
		c->sizes.outage_bytes += entry->bytes;
	}
	return ERR_OK;
}

static int check_disk(const struct disk *d, struct err *e)
{
	uint64_t free_bytes;

	if (!d->is_tablespace && d->bytes > 0)
		return space_require(d->dir, d->bytes, e);
	free_bytes = fs_free_bytes(d->dir);
	if (free_bytes >= d->bytes)
		return ERR_OK;
	return err_set(e, ERR_REFUSED, "not enough space in the tablespace \"%s\": %" PRIu64 " MB needed, %" PRIu64 " MB free",
	               d->dir, (d->bytes >> 20) + 1, free_bytes >> 20);
}

int upgrade_space_check(const struct upgrade *u, bool is_primary, uint64_t catalog_bytes, struct upgrade_sizes *ret,
                        struct err *e)
{
	AUTO(census_done) struct census c = {.ctx = u->ctx, .is_primary = is_primary};
	const struct tree_visitor visitor = {.visit = add_entry, .arg = &c, .target = u->copy, .may_vanish = true};
	const char *data_dir = u->ctx->inst->data_dir;
	char aside[PATH_MAX];

	TRY(add_root(&c, backup_path(u->copy, "../..", aside), catalog_bytes, e));
	TRY(add_root(&c, data_dir, catalog_bytes, e));
	TRY(tree_visit(&(struct tree){data_dir, pg_linked_dirs}, &visitor, e));
	for (size_t i = 0; i < c.count; i++) {
		TRY(check_disk(&c.disks[i], e));
		c.sizes.needed_bytes += c.disks[i].bytes;
	}
	*ret = c.sizes;
	return ERR_OK;
}
