/* Writes marks.json (raft_report.h) for dqlite's thread: rarely at once, and otherwise on a worker thread, so that no commit
 * waits for it. An older state never replaces a newer one. */
#ifndef STORE_RAFT_MARKS_FILE_H
#define STORE_RAFT_MARKS_FILE_H

#include "core/base/err.h"
#include "store/raft/raft_report.h"

struct marks_file;
struct raft_hook;

/* Returned: marks_file_free, after dqlite has stopped. */
struct marks_file *marks_file_new(const char *path);
void marks_file_free(struct marks_file *f);

/* Returns when the file is on disk. */
[[nodiscard]] int marks_file_save(struct marks_file *f, const struct raft_marks *m, struct err *e);

/* Starts a write. False: another is in progress, so call it again later. A failed write is logged, once until one succeeds. */
bool marks_file_save_later(struct marks_file *f, const struct raft_marks *m, struct raft_hook *h);

/* The last entry that the file on disk allows a stale read to show; 0: none. */
uint64_t marks_file_covered_index(const struct marks_file *f);

/* The last write failed and must be repeated. */
bool marks_file_is_failing(const struct marks_file *f);

/* It failed because the disk is full. */
bool marks_file_lacks_space(const struct marks_file *f);

#endif
