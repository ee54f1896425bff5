/* Measures and duplicates directory trees. */
#ifndef DRIVERS_TREE_H
#define DRIVERS_TREE_H

#include "core/base/err.h"

#include <stdint.h>

/* A directory without the working directories of an exchange (swap.h). */
struct tree {
	const char *root;
	/* Symbolic links that count as what they point to: fnmatch patterns relative to root, NULL-terminated. May be NULL. */
	const char *const *follow;
};

/* The size of the files. With a target directory: only of those that cannot be hard-linked into it. */
int tree_measure(const struct tree *t, const char *target, uint64_t *ret_bytes, struct err *e) MUST_USE;

/* Reproduce the tree in the existing directory target: hard links where possible, else copies. */
int tree_link(const struct tree *t, const char *target, struct err *e) MUST_USE;

/* The same with copies only, for files that will be modified. */
int tree_copy(const struct tree *t, const char *target, struct err *e) MUST_USE;

/* fsync every file and directory. */
int tree_sync(const struct tree *t, struct err *e) MUST_USE;

#endif
