/* Sends transactions that SQLite has committed on the writer's connection to Raft (docs/adr/0074). One entry is in flight, and
 * all that are sealed meanwhile share the next. After a failure nothing more is sent. A node has one chain at a time.
 *
 * These functions are for the writer's thread. From raft_chain_begin to raft_chain_end, dqlite must get no request on the
 * connection. Closing the connection also ends the chain, and is the only way to end one that has failed. */
#ifndef STORE_RAFT_CHAIN_H
#define STORE_RAFT_CHAIN_H

#include "core/base/err.h"

#include <sqlite3.h>
#include <stdint.h>
#include <uv.h>

struct dqlite_node;
struct raft_chain;

/* The entries of a chain are numbered from 1. */
struct raft_chain_progress {
	uint64_t committed; /* the last entry that is committed and visible to readers */
	int code;           /* of struct dq_result. Not 0: the next entry has failed, and later ones are never sent */
	char message[256];
};

/* Before the node starts. Returned: raft_chain_free, after the node is destroyed. A checkpoint becomes due when the WAL has
 * checkpoint_pages, and waits for the end of the chain. */
[[nodiscard]] int raft_chain_new(struct dqlite_node *n, unsigned checkpoint_pages, struct raft_chain **ret, struct err *e);
void raft_chain_free(struct raft_chain *c); /* NULL is fine */
unsigned raft_chain_checkpoint_pages(const struct raft_chain *c);

/* These three need the connection on loan (interrupt.h). news is signaled when the progress changes. */
struct raft_chain *raft_chain_begin(sqlite3 *db, uv_async_t *news);
/* After COMMIT or ROLLBACK: returns the entry that the transaction must wait for, and adds its pages to *pages. */
uint64_t raft_chain_seal(struct raft_chain *c, unsigned *pages);
void raft_chain_end(struct raft_chain *c); /* every entry is committed, and a write transaction is open */

/* Sends the last entry once the one before it is committed. Until then, more transactions can join it. */
void raft_chain_send(struct raft_chain *c);
struct raft_chain_progress raft_chain_progress(struct raft_chain *c);
void raft_chain_detach(struct raft_chain *c); /* news is no longer signaled */

#endif
