/* Small files that are there whole or not at all, whatever happens to the machine: written beside, synced, renamed, and the
 * directory synced. */
#ifndef BASE_SAVE_H
#define BASE_SAVE_H

#include "core/base/err.h"

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

/* Replace path by data[len] with exactly this mode, whatever the umask. ERR_IO names the file; the old one stays,
 * unless only the sync of the directory failed. After a failed write, errno has the cause. */
int save_file(const char *path, const void *data, size_t len, mode_t mode, struct err *e) MUST_USE;

/* Write all of it and sync. 0 or an errno. */
int save_write(int fd, const void *data, size_t len) MUST_USE;

/* After a rename or unlink: make it durable. */
int save_sync_parent(const char *path, struct err *e) MUST_USE;

/* For a caller that skips a write because the file has the content already: that may be the result of a call whose last sync
 * failed. Does nothing unless a sync has failed in this process. */
int save_confirm(const char *path, struct err *e) MUST_USE;

/* False also if the lookup fails: an unreadable file is not a missing one. */
bool save_is_absent(const char *path);

#endif
