/* Files of a database server: adds their modes and strict lookups to core/base/file.h. */
#ifndef DRIVERS_FILE_H
#define DRIVERS_FILE_H

#include "core/base/err.h"
#include "core/base/file.h"
#include "core/base/str.h"

#include <dirent.h>
#include <stdbool.h>
#include <stddef.h>

/* Mode 0750: a backup user in the directory's group reads the files in it. */
bool file_is_group_dir(const char *path);

/* Replace path by data: temporary file, fsync, rename, fsync of the directory. Mode 0600, or 0640 in such a directory. */
int file_write(const char *path, const void *data, size_t len, struct err *e) MUST_USE;

/* Like file_write, but an unchanged file is left alone; *ret_changed (may be NULL) says whether it was written. */
int file_update(const char *path, const char *text, bool *ret_changed, struct err *e) MUST_USE;

/* These three cannot return an I/O error, and their callers take it for a missing file. While strict, the process logs the
 * error and exits instead. Every operation can be repeated after a crash; acting on a marker that was not seen cannot. */
void file_set_strict(bool is_on);
bool file_exists(const char *path);
DIR *file_open_dir(const char *path);
struct dirent *file_next_entry(DIR *dir);

/* True for a missing directory as well. */
bool file_is_empty_dir(const char *path);

/* A number that changes when the file is written, replaced or given to another user; 0 if it is missing. */
uint64_t file_stamp(const char *path);

/* False if path is not a symbolic link. target: PATH_MAX. */
bool file_read_link(const char *path, char *target);

/* Create a symbolic link, or replace one that has another target. Atomic and durable. */
int file_set_link(const char *path, const char *target, struct err *e) MUST_USE;

/* Spend at most a second on removing the directory. ERR_OK may mean that a later call has to continue. */
int file_remove_some(const char *path, struct err *e) MUST_USE;

#endif
