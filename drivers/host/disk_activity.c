#include "drivers/host/disk_activity.h"

#include "core/base/try.h"

#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <linux/btrfs.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>
#include <uuid/uuid.h>

/* Each subvolume of btrfs has a device number that belongs to no block device. */
struct disk_devices disk_activity_find(const char *dir)
{
	struct btrfs_ioctl_fs_info_args info = {0};
	struct disk_devices found = {0};
	char fsid[UUID_STR_LEN];
	struct statfs fs;
	struct stat st;
	AUTO(close_local) int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0)
		return found;
	if (fstatfs(fd, &fs) == 0 && fs.f_type == BTRFS_SUPER_MAGIC && ioctl(fd, BTRFS_IOC_FS_INFO, &info) == 0) {
		uuid_unparse_lower(info.fsid, fsid);
		snprintf(found.pattern, sizeof found.pattern, "/sys/fs/btrfs/%s/devices/*", fsid);
	} else if (fstat(fd, &st) == 0) {
		snprintf(found.pattern, sizeof found.pattern, "/sys/dev/block/%u:%u", major(st.st_dev), minor(st.st_dev));
	}
	return found;
}

/* The number at this index in a file of the device (Documentation/block/stat.rst); 0 if there is none. */
static uint64_t read_field(const char *device, const char *file, int index)
{
	char path[PATH_MAX], text[256], *at = text;
	uint64_t value = 0;

	snprintf(path, sizeof path, "%s/%s", device, file);
	AUTO(fclose_local) FILE *f = fopen(path, "re");
	if (f == nullptr)
		return 0;
	if (fgets(text, sizeof text, f) != nullptr)
		for (int i = 0; i <= index; i++)
			value = strtoull(at, &at, 10);
	return value;
}

bool disk_activity_shows_stall(struct disk_activity *last, const struct disk_devices *devices)
{
	bool is_same = strcmp(last->devices.pattern, devices->pattern) == 0;
	bool has_counters = false, has_advanced = false, has_stuck_device = false;
	AUTO(globfree) glob_t found = {};

	last->devices = *devices;
	(void)glob(devices->pattern, 0, nullptr, &found);
	for (size_t i = 0; i < found.gl_pathc && i < DISK_ACTIVITY_DEVICES_MAX; i++) {
		const char *device = found.gl_pathv[i];
		struct disk_counters before = last->counters[i];
		struct disk_counters now = {read_field(device, "stat", 0), read_field(device, "stat", 4)};
		bool has_queued_writes = read_field(device, "inflight", 1) > 0;

		last->counters[i] = now;
		/* A mounted device has been read, unless its statistics are turned off. */
		if (now.reads == 0 && now.writes == 0)
			continue;
		has_counters = true;
		/* A frozen file system is still read, but sends no write. */
		if (now.writes != before.writes || (now.reads != before.reads && has_queued_writes))
			has_advanced = true;
		else if (has_queued_writes)
			has_stuck_device = true;
	}
	return has_counters && (!is_same || !has_advanced || has_stuck_device);
}
