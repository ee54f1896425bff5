/* Whose a data directory is, and how a complete copy takes its place by renames. */
#ifndef DRIVERS_SWAP_H
#define DRIVERS_SWAP_H

#include "core/base/err.h"

#include <stdbool.h>

/* Inside the data directory, so that it works where that is a mount point or its parent belongs to somebody else. */
#define SWAP_NEW ".mha-new"
#define SWAP_OLD ".mha-old"
/* Exists in data_dir while its files are being replaced. */
#define SWAP_INCOMPLETE ".mha-incomplete"
/* Files in data_dir whose names begin so belong to no copy: an exchange leaves them where they are. */
#define SWAP_KEPT ".mha-kept-"

/* Such a name, or lost+found. */
bool swap_is_kept(const char *name);
bool swap_is_mount_point(const char *path);

/* A database is about to be made in data_dir. ERR_REFUSED for a stranger's files. The marker stands until the caller removes
 * it: an interrupted attempt leaves what looks half like a database, and the next one clears it away. */
int swap_claim(const char *data_dir, const char *marker, struct err *e) MUST_USE;

/* Room for a copy at `copy`, which is inside data_dir. ERR_REFUSED for a stranger's files; is_known: what is there is a
 * database, or half-done work of our own. */
int swap_prepare(const char *data_dir, const char *copy, bool is_known, struct err *e) MUST_USE;

/* <data_dir>/.mha-new becomes the content of data_dir. The caller has a marker on disk meanwhile: a half-done exchange has to
 * be made known, and is undone by another copy. */
int swap_data_dir(const char *data_dir, struct err *e) MUST_USE;

/* Replace the content of the directory `to`, which may be on another disk, with that of `from`, and remove `from`. lost+found
 * stays. swap_data_dir does this for the mount points in data_dir. */
int swap_fill(const char *from, const char *to, struct err *e) MUST_USE;

/* The old files, once the marker is gone. */
int swap_remove_old(const char *data_dir, struct err *e) MUST_USE;

/* The same for a second at most, while a server runs: an exchange may have been killed at its very end. ERR_OK: go on later. */
int swap_remove_some(const char *data_dir, struct err *e) MUST_USE;

#endif
