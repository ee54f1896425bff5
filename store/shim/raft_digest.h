/* A digest of all databases at one Raft index (docs/adr/0053). The leader appends an entry that changes nothing. A node that
 * applies it pins its pages and hashes them on a worker thread. Implemented in dqlite/raft_digest.c, which uses dqlite's
 * private headers (docs/adr/0024). */
#ifndef STORE_RAFT_DIGEST_H
#define STORE_RAFT_DIGEST_H

#include <stdint.h>

struct dqlite_node;
struct raft_digester;

struct raft_digest {
	uint64_t index; /* 0: none since the node started or installed a snapshot */
	uint64_t value; /* below 2^63; 0: still being computed */
};

/* Before the node starts. Returned: raft_digester_free, after dqlite_node_destroy. */
struct raft_digester *raft_digester_new(struct dqlite_node *n);
void raft_digester_free(struct raft_digester *d);

/* The rest runs on dqlite's thread. */

/* The entries up to index were in the log at the start. A digest among them would say nothing about the later ones. */
void raft_digester_skip(struct raft_digester *d, uint64_t index);

/* Appends the entry, if this node leads and the previous one is committed. */
void raft_digester_request(struct raft_digester *d);

struct raft_digest raft_digester_latest(const struct raft_digester *d);
uint64_t raft_digester_bytes(const struct raft_digester *d); /* that the latest covers */

#endif
