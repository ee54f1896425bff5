/* Lets another thread read one database of a running node as of one commit, on the leader or a follower. No page is copied.
 * Commits go on, and only checkpoints wait. */
#ifndef STORE_RAFT_PAGES_H
#define STORE_RAFT_PAGES_H

#include <stddef.h>
#include <stdint.h>

struct dqlite_node;
struct raft_pages;

/* Runs cb on dqlite's thread, and waits for it. Calls from several threads take turns. */
void raft_pages_call(struct dqlite_node *n, void (*cb)(struct dqlite_node *n, void *arg), void *arg);

/* On dqlite's thread: the size of a database without its free pages. Both numbers are updated if the node has applied
 * entries since *index, and is not busy. */
void raft_pages_measure(struct dqlite_node *n, const char *database, uint64_t *index, uint64_t *used_bytes);

/* The end of the node's log. */
uint64_t raft_pages_last_index(struct dqlite_node *n);

/* Returned: raft_pages_free, before n stops. NULL: the node has not applied min_index yet, or is busy. A database that does not
 * exist has no pages. */
struct raft_pages *raft_pages_pin(struct dqlite_node *n, const char *database, uint64_t min_index);
void raft_pages_free(struct raft_pages *p);

size_t raft_pages_bytes(const struct raft_pages *p);

/* Reads within one page. False: there is no such range, or the node has installed a snapshot or applied 192 MB
 * meanwhile. */
bool raft_pages_read(struct raft_pages *p, size_t offset, void *buf, size_t bytes);

#endif
