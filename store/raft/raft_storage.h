/* Follows the state of the members' copies and disks, and acts on it (docs/adr/0053). The facts travel in the reports of
 * raft_voter.h, which calls this on dqlite's thread. */
#ifndef STORE_RAFT_STORAGE_H
#define STORE_RAFT_STORAGE_H

#include "store/raft/raft_copies.h"
#include "store/raft/raft_peer.h"
#include "store/shim/raft_hook.h"

struct raft_storage {
	struct raft_storage_facts facts;  /* for this node's reports */
	enum copy_verdict verdict;        /* never COPY_PENDING; COPY_OUTVOTED is final */
	const struct raft_peer *other;    /* has a different copy, unless the verdict is COPY_UNCHALLENGED */
	int disk_errnum;                  /* of an error that has lasted; 0: none */
	uint64_t check_index;             /* the latest digest by which a member was outvoted */
	bool is_leader_intact;            /* its copy has passed an integrity check since this node's digest */
	const struct raft_peer *tightest; /* has the least memory; NULL: unknown */
	uint64_t config_bytes;            /* the size of this node's copy of that database */

	_Atomic uint64_t intact_index, memory_bytes; /* for facts; set by any thread */

	/* Private. */
	struct dqlite_node *node;
	struct raft_digester *digester;
	uint64_t measured_index;
	int64_t measured_ms;
	bool is_quorum_full;
	int64_t digest_ms, working_ms, retried_ms, transferred_ms;
	unsigned transfers;
	uint64_t offered_index;
};

/* Before n starts. s must not move. storage_done after n is destroyed; it accepts a zeroed s. */
void storage_init(struct raft_storage *s, struct dqlite_node *n);
void storage_done(struct raft_storage *s);

/* When the log is loaded. */
void storage_start(struct raft_storage *s, uint64_t last_index, int64_t now_ms);

/* At every tick. True: s->facts have changed. */
bool storage_tick(struct raft_storage *s, const struct raft_hook *h, const struct raft_peer *peers, unsigned count,
                  int64_t now_ms);

#endif
