/* What a transaction has done before its first write: each read with a digest of its result, and the statements that only
 * change its connection, such as SAVEPOINT. Pure. */
#ifndef STORE_READ_LOG_H
#define STORE_READ_LOG_H

#include "store/db/writer.h"

#include <uthash.h>

struct read_entry {
	UT_hash_handle hh; /* hh.next is the following statement */
	uint64_t key, digest;
	struct writer_stmt stmt;
};

/* Zero-initialized is empty. */
struct read_log {
	struct read_entry *entries;
	size_t bytes;
	bool is_incomplete; /* a read failed, gave two results or did not fit: repeating the others proves nothing */
};

/* Continue a digest, which starts as 0, with the rows of r. */
uint64_t read_log_digest(uint64_t digest, const struct dq_result *r);

void read_log_add(struct read_log *log, const struct writer_stmt *stmt, uint64_t digest); /* stmt is copied */
void read_log_done(struct read_log *log);

#endif
