#include "drivers/host/disk_list.h"

#include "core/base/fs_space.h"
#include "core/base/try.h"

#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

void disk_list_add(struct buf *dirs, const char *dir)
{
	buf_add(dirs, dir, strlen(dir) + 1);
}

void disk_list_add_matches(struct buf *dirs, const char *dir, const char *pattern)
{
	char path[PATH_MAX];
	AUTO(globfree) glob_t found = {};

	snprintf(path, sizeof path, "%s/%s", dir, pattern);
	if (glob(path, GLOB_BRACE, NULL, &found) == 0)
		for (size_t i = 0; i < found.gl_pathc; i++)
			disk_list_add(dirs, found.gl_pathv[i]);
}

/* The topmost directory on the same device. */
static void name_disk(const char *dir, dev_t device, struct disk_space *ret)
{
	char path[PATH_MAX], parent[PATH_MAX];
	const char *name = path;
	struct stat st;

	if (realpath(dir, path) == NULL)
		STR_COPY(path, dir);
	while (strlen(path) > 1) {
		const char *above;

		STR_COPY(parent, path);
		above = dirname(parent);
		if (stat(above, &st) != 0 || st.st_dev != device)
			break;
		STR_COPY(path, above);
	}
	if (strlen(path) >= sizeof ret->path)
		name += strlen(path) - (sizeof ret->path - 1);
	AUTO(free_local) char *text = str_utf8(name);
	STR_COPY(ret->path, text);
}

static double free_share(const struct disk_space *d)
{
	return (double)d->free_bytes / (double)d->total_bytes;
}

/* Where a disk goes in the list; DISKS_MAX: nowhere. */
static uint32_t find_place(const struct disks *all, const struct disk_space *d)
{
	uint32_t emptiest = 1;

	if (all->count < DISKS_MAX)
		return all->count;
	for (uint32_t i = 2; i < DISKS_MAX; i++)
		if (free_share(&all->list[i]) > free_share(&all->list[emptiest]))
			emptiest = i;
	return free_share(d) < free_share(&all->list[emptiest]) ? emptiest : DISKS_MAX;
}

static bool has_device(const dev_t *devices, uint32_t count, dev_t device)
{
	for (uint32_t i = 0; i < count; i++)
		if (devices[i] == device)
			return true;
	return false;
}

void disk_list_measure(const struct buf *dirs, struct disks *ret)
{
	dev_t devices[DISKS_MAX];

	ret->count = 0;
	for (size_t at = 0; at < dirs->len; at += strlen(dirs->data + at) + 1) {
		const char *dir = dirs->data + at;
		struct fs_space fs;
		struct stat st;
		struct disk_space d;
		uint32_t place;

		if (stat(dir, &st) != 0 || has_device(devices, ret->count, st.st_dev) || !fs_space_read(dir, &fs))
			continue;
		d = (struct disk_space){.free_bytes = fs.free_bytes, .total_bytes = fs.total_bytes};
		place = find_place(ret, &d);
		if (place == DISKS_MAX)
			continue;
		name_disk(dir, st.st_dev, &d);
		devices[place] = st.st_dev;
		ret->list[place] = d;
		if (place == ret->count)
			ret->count++;
	}
}
