/* The file systems that hold an instance's files. Plain data, from mha-dbd to the leader. */
#ifndef BASE_DISKS_H
#define BASE_DISKS_H

#include <stdint.h>

#define DISKS_MAX       8
#define DISK_FULL_BYTES (64 << 20) /* four WAL files of PostgreSQL */

struct disk_space {
	uint64_t free_bytes, total_bytes;
	char path[64]; /* the mount point, or the end of a longer one */
};

struct disks {
	uint32_t count;                    /* 0: not known */
	struct disk_space list[DISKS_MAX]; /* the first one holds the WAL or the binary logs */
	char retention[128];               /* what retains most of those logs, as a clause; "": nothing retains much */
};

#endif
