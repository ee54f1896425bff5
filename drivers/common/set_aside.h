/* Keeps data that a rewind or a rebuild would discard and that may exist nowhere else. Each use creates one entry, a directory
 * named GROUP-TIME-epochN-KIND, and an event with its size and place. Entries lie outside the data directory, where the
 * engines' tools neither copy nor delete them: in the instance's set_aside_dir, else in <data_dir>.set-aside, else, if that
 * cannot be created, in <state_dir>/dbd/<group>/set-aside.
 *
 * An entry expires only if it records a reason why nobody needs it. Any other is a finding until an operator deals with it. */
#ifndef DRIVERS_SET_ASIDE_H
#define DRIVERS_SET_ASIDE_H

#include "core/base/str.h"
#include "drivers/common/driver.h"

#include <stdint.h>

/* An entry that is being filled. */
struct set_aside {
	char dir[DRIVER_PATH_SIZE + 80]; /* callers may write files of their own here */
	char name[128];
	const char
	        *proof; /* that reason, a constant; NULL: none. It is set from the order's mode, and callers may know better */
	bool is_provisional; /* for DBD_INSTALL: it stays hidden until set_aside_settle */
};

/* The configured or default directory of the entries; buf: DRIVER_PATH_SIZE. Returns buf. */
char *set_aside_preferred_dir(const struct config_instance *inst, char *buf);

/* Start an entry. kind: one word, such as "wal". bytes: the space it will need, 0 if unknown. ERR_UNREACHABLE says that there
 * is not enough space and how to proceed; the agent repeats a rewind that ends so. The next call removes an entry that was
 * never committed. */
[[nodiscard]] int set_aside_begin(const struct driver_ctx *ctx, const struct dbd_msg *order, const char *kind, uint64_t bytes,
                                  struct set_aside *ret, struct err *e);

/* Copy the file at path into the entry under its base name. */
[[nodiscard]] int set_aside_copy(const struct set_aside *s, const char *path, struct err *e);

/* Flush the entry, give it its final name and record the event. what: a short noun phrase, "WAL from 0/3000148". Clears s->dir
 * once the entry has that name. */
[[nodiscard]] int set_aside_commit(const struct driver_ctx *ctx, struct set_aside *s, const char *what, struct err *e);

/* Publish the provisional entry of a DBD_INSTALL if there is one, or with order NULL remove it. */
[[nodiscard]] int set_aside_settle(const struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);

/* Remove an entry that turned out to be unnecessary or could not be filled. Does nothing to one that is zeroed or committed, so
 * it can be named in AUTO. */
void set_aside_abort(const struct set_aside *s);

/* A complete entry with the stopped server's whole data directory, which stays as it is. Files on the same file system become
 * hard links, so call this right before they are replaced, and never modify them in place afterwards. Symbolic links that match
 * a pattern in `follow` (fnmatch, relative to the data directory, NULL-terminated; may be NULL) are stored as what they point
 * to. */
[[nodiscard]] int set_aside_data_dir(const struct driver_ctx *ctx, const struct dbd_msg *order, const char *const *follow,
                                     struct err *e);

/* If the order has the mode DBD_REJOIN_KEEP: the same with copies, before a rewind. A repeated order keeps the first entry. */
[[nodiscard]] int set_aside_before_rewind(const struct driver_ctx *ctx, const struct dbd_msg *order, const char *const *follow,
                                          struct err *e);

/* Paths relative to one directory, each followed by a NUL. */
struct set_aside_files {
	struct buf removed; /* about to be unlinked, so a hard link keeps them */
	struct buf changed; /* about to be modified in place */
	bool are_unused;    /* the peer is known not to need any of them */
};

/* A complete entry with these files of dir, which the order's peer lacks; none if both lists are empty. */
[[nodiscard]] int set_aside_files(const struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir,
                                  const struct set_aside_files *files, struct err *e);

/* The path of a hidden directory beside the entries, which the caller creates and removes. purpose: one word. */
[[nodiscard]] int set_aside_work_dir(const struct driver_ctx *ctx, const char *purpose, char *buf, size_t size, struct err *e);

/* Turn such a directory, which has no data of the database, into an entry. */
[[nodiscard]] int set_aside_publish(const struct driver_ctx *ctx, uint64_t epoch, const char *purpose, const char *what,
                                    struct err *e);

/* Durably link or copy a file below `from` to the same place below `to`. Fails like set_aside_begin. */
[[nodiscard]] int set_aside_link(const struct driver_ctx *ctx, const char *from, const char *to, const char *relative,
                                 struct err *e);

/* Check before a long copy that set_aside_data_dir will have the space it needs. Fails like set_aside_begin. */
[[nodiscard]] int set_aside_check_space(const struct driver_ctx *ctx, const char *const *follow, struct err *e);

/* Reword the error of a lack of space for a caller that does not try again. Returns rc. */
int set_aside_give_up(int rc, struct err *e);

/* Append the paths of the whole data directories that were set aside after this epoch, each followed by a NUL. */
void set_aside_list_data(const struct driver_ctx *ctx, uint64_t epoch, struct buf *ret);

/* Copy such an entry, or a data directory, into the new directory `to`, in the form of an entry. */
[[nodiscard]] int set_aside_copy_data(const char *from, const char *const *follow, const char *to, struct err *e);
/* Where a followed link of such a copy pointed; false if it was none. ret: PATH_MAX. */
bool set_aside_read_link(const char *copy, const char *relative, char *ret);
/* Remove the files that describe the entry from such a copy. */
[[nodiscard]] int set_aside_strip(const char *copy, struct err *e);

/* For a full data disk: a message with the size and place of this instance's entries on it, or "" if there are none. */
void set_aside_describe_usage(const struct driver_ctx *ctx, char *buf, size_t size);

/* Report the entries that do not expire, unless an operator has marked them with KEEP. */
void set_aside_report(const struct driver_ctx *ctx, struct finding_list *ret);

/* Apply set_aside_days: announce an entry's removal with an event, remove it a day later at the earliest. Takes about a second
 * at most; call it regularly. */
[[nodiscard]] int set_aside_expire(const struct driver_ctx *ctx, struct err *e);

#endif
