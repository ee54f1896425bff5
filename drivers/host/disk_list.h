/* Measures the file systems that some directories are on. */
#ifndef DRIVERS_HOST_DISK_LIST_H
#define DRIVERS_HOST_DISK_LIST_H

#include "core/base/disks.h"
#include "core/base/str.h"

/* Appends a directory to a list of them. */
void disk_list_add(struct buf *dirs, const char *dir);
/* The same for each path that matches a glob pattern below dir. */
void disk_list_add_matches(struct buf *dirs, const char *dir, const char *pattern);

/* Fills ret's list with each file system once, in the order of dirs. Missing directories are skipped. Of more than fit, it
 * keeps the first and the fullest. */
void disk_list_measure(const struct buf *dirs, struct disks *ret);

#endif
