/* Keeps Raft's promises when a member's disk is restored from a snapshot or its machine is cloned (docs/adr/0025).
 *
 * Members send each other reports (raft_report.h) and keep a high-water mark of each peer. Raft messages pass between two
 * members only after each has accepted the other's run. A member that is behind a peer's mark neither votes nor stands for
 * election until it has caught up. Members whose committed entries differ exchange no Raft messages, so each keeps its log. */
#ifndef STORE_RAFT_VOTER_H
#define STORE_RAFT_VOTER_H

#include "core/base/err.h"
#include "store/raft/raft_status.h"
#include "store/shim/raft_hook.h"

#include <stdint.h>

struct front;
struct voter;

struct voter_params {
	uint64_t id, boot_id;
	const char *marks_path; /* copied */
	bool has_had_log;       /* an empty log is a lost one */
	unsigned election_ms;   /* dqlite's election timeout */
	struct front *front;    /* borrowed: knows the nodes' names */
};

/* Reads the marks. Returned: voter_free. */
struct voter *voter_new(const struct voter_params *p);

/* After dqlite has stopped: saves the marks. NULL is fine. */
void voter_free(struct voter *v);

/* For raft_hook_start of n. Once. */
struct raft_hook_params voter_hooks(struct voter *v, struct dqlite_node *n);

/* After dqlite has failed to start: the reason if it lies here, else NULL. Borrowed. */
const struct err *voter_start_error(const struct voter *v);

/* Waits until the disk records as committed all entries that the node has applied by now, so that it can apply them again after
 * a power failure without a leader. ERR_IO: the disk is full, or takes over five seconds. Not on dqlite's thread or a loop's.
 */
[[nodiscard]] int voter_record_applied(struct voter *v, struct err *e);

/* From any thread. */
struct raft_status voter_status(struct voter *v);
[[nodiscard]] int64_t voter_room_bytes(const struct voter *v); /* the least result of pace_update (raft_pace.h) */
void voter_set_facts(struct voter *v, uint64_t intact_index, uint64_t memory_bytes); /* see struct raft_storage_facts */

#endif
