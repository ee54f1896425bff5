#include "drivers/backup/capacity.h"

#include "core/base/try.h"
#include "drivers/backup/operation.h"
#include "drivers/common/set_aside.h"
#include "drivers/host/space.h"
#include "drivers/host/tree.h"

#include <fnmatch.h>
#include <jansson.h>
#include <libgen.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#define CACHE_FILE      "capacity.json"
#define CACHE_MIN_FILES 5000
#define CACHE_MAX_S     600
#define FILES_PER_S     50 /* a cache lasts so long that this many files are examined on average */

struct capacity_disk {
	uint64_t device, table_bytes;
	char dir[PATH_MAX];
};

static struct capacity_disk *add_disk(struct capacity *c)
{
	c->disks = mem_resize(c->disks, (c->disk_count + 1) * sizeof *c->disks);
	c->disks[c->disk_count] = (struct capacity_disk){0};
	return &c->disks[c->disk_count++];
}

static struct capacity_disk *find_disk(struct capacity *c, const struct tree_entry *file)
{
	struct capacity_disk *d;

	for (size_t i = 0; i < c->disk_count; i++)
		if (c->disks[i].device == file->device)
			return &c->disks[i];
	d = add_disk(c);
	d->device = file->device;
	if (realpath(file->path, d->dir) == NULL)
		STR_COPY(d->dir, file->path);
	(void)dirname(d->dir);
	return d;
}

static bool counts_as_table(const struct backup_steps *steps, const struct tree_entry *file)
{
	if (steps->linked_files != NULL && fnmatch(steps->linked_files, file->relative, 0) == 0)
		return false;
	return fnmatch(steps->table_files, strrchr(file->path, '/') + 1, FNM_EXTMATCH) == 0;
}

static int add_file(const struct tree_entry *entry, void *capacity, struct err *)
{
	struct capacity *c = capacity;

	if (entry->is_dir)
		return ERR_OK;
	c->file_count++;
	if (!entry->can_link)
		c->moved_bytes += entry->bytes;
	if (!counts_as_table(c->ctx->driver->backup, entry))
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

static bool load_cache(struct capacity *c, const char *path)
{
	json_auto_t *cache = json_load_file(path, 0, NULL);
	json_t *disks, *bytes;
	json_int_t until, tables, moved, now = time(NULL);
	const char *dir;

	if (json_unpack(cache, "{sI sI sI so}", "until", &until, "tables", &tables, "moved", &moved, "disks", &disks) != 0 ||
	    until <= now || until > now + CACHE_MAX_S)
		return false;
	c->table_bytes = (uint64_t)tables;
	c->moved_bytes = (uint64_t)moved;
	json_object_foreach(disks, dir, bytes) {
		struct capacity_disk *d = add_disk(c);

		d->table_bytes = (uint64_t)json_integer_value(bytes);
		STR_COPY(d->dir, dir);
	}
	return true;
}

/* Not synced: an incomplete file is not valid JSON, and is ignored. */
static void save_cache(const struct capacity *c, const char *path)
{
	json_int_t until = time(NULL) + (json_int_t)MIN(c->file_count / FILES_PER_S, CACHE_MAX_S);
	json_t *disks = json_object();

	for (size_t i = 0; i < c->disk_count; i++)
		json_object_set_new_nocheck(disks, c->disks[i].dir, json_integer((json_int_t)c->disks[i].table_bytes));
	json_auto_t *cache = json_pack("{sI sI sI so}", "until", until, "tables", (json_int_t)c->table_bytes, "moved",
	                               (json_int_t)c->moved_bytes, "disks", disks);
	(void)json_dump_file(cache, path, 0);
}

void capacity_init_cached(struct capacity *c, const struct driver_ctx *ctx)
{
	char path[DRIVER_PATH_SIZE];

	*c = (struct capacity){.ctx = ctx};
	if (load_cache(c, driver_path(ctx, CACHE_FILE, path)))
		return;
	capacity_init(c, ctx);
	if (c->file_count >= CACHE_MIN_FILES)
		save_cache(c, path);
}

void capacity_done(struct capacity *c)
{
	free(c->disks);
}

static int add_size(const struct tree_entry *entry, void *bytes, struct err *)
{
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

	for (size_t i = 0; i < countof(purposes); i++)
		if (set_aside_work_dir(ctx, purposes[i], dir, sizeof dir, NULL) == ERR_OK)
			(void)!tree_visit(&(struct tree){dir, NULL}, &v, NULL);
	return bytes;
}

/* Files on other disks change places with their copies in set_aside_dir, and for a while each disk has both. */
int capacity_check(const struct capacity *c, uint64_t bytes, struct err *e)
{
	uint64_t needed = bytes + c->moved_bytes;
	char dir[PATH_MAX];

	TRY(set_aside_work_dir(c->ctx, OPERATION_RESTORE, dir, sizeof dir, e));
	for (size_t i = 0; i < c->disk_count; i++)
		TRY(space_require(c->disks[i].dir, MIN(bytes, c->disks[i].table_bytes), e));
	const char *root = dirname(dir);
	if (space_spare_bytes(root) < needed) {
		uint64_t freed = temporary_bytes(c->ctx);

		needed -= MIN(needed, freed);
	}
	return space_require(root, needed, e);
}
