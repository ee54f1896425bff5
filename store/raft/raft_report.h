/* What the stores tell each other about their Raft state, and what each keeps of it on disk (docs/adr/0025). Both are JSON.
 *
 * A run is one lifetime of a store's process. Its number is above that of every earlier run on the same disk, and is saved
 * before any peer learns it. */
#ifndef STORE_RAFT_REPORT_H
#define STORE_RAFT_REPORT_H

#include "core/base/err.h"
#include "store/raft/raft_history.h"
#include "store/shim/raft_digest.h"

#include <stddef.h>
#include <stdint.h>

#define RAFT_PEERS_MAX 32

/* A high-water mark: a member had this on its disk, and Raft never takes any of it back. */
struct raft_mark {
	uint64_t run, term;
	uint64_t index; /* stored and committed */
};

/* What a node knows about itself. */
struct raft_self {
	uint64_t run;
	uint64_t verified_run;   /* the first run after it last caught up from a rollback; earlier marks no longer apply */
	struct raft_mark origin; /* what this run found on disk; index is the end of the log */
	uint64_t term, last_index, last_term;
	uint64_t committed_index; /* stored and committed */
	bool is_behind;           /* it was rolled back and has not caught up yet */
	struct raft_history history;
};

/* The host that the sender takes for another member, and when its last report arrived. */
struct raft_sighting {
	uint64_t id, boot_id, age_ms;
};

/* A member's copy and disk (raft_storage.h). */
struct raft_storage_facts {
	struct raft_digest digest;
	bool is_failing; /* its log cannot be written, or soon cannot */
	bool is_full;    /* for lack of space */

	bool is_outvoted;      /* it waits for an integrity check of the leader's copy */
	uint64_t intact_index; /* its copy passed its last integrity check, which began after this entry */
	uint64_t memory_bytes; /* available to it; 0: unknown */
};

struct raft_report {
	uint64_t boot_id; /* of the sender's host */
	struct raft_self sender;
	bool is_leader;
	bool is_best; /* the sender hears from all its voters, and no member it hears from has a newer log */
	struct raft_storage_facts storage;
	unsigned sighting_count;
	struct raft_sighting sightings[RAFT_PEERS_MAX];

	/* About the receiver. */
	uint64_t to_id;         /* whom the report is for */
	uint64_t configured_id; /* of the member at that address in the sender's configuration; 0: none */
	uint64_t accepted_run;  /* the run that the sender takes for that member; 0: none */
	struct raft_mark mark;
};

/* What a node remembers of a peer across restarts. */
struct raft_record {
	uint64_t id;
	struct raft_mark mark;
	uint64_t fork_index; /* where their logs differ; 0: nowhere, as far as is known */
};

/* <state_dir>/store/marks.json. Of self it has run, verified_run, term, is_behind and history. */
struct raft_marks {
	uint64_t id;
	struct raft_self self;
	bool covers_reads; /* no stale read has shown an entry after those of the history */
	unsigned count;
	struct raft_record peers[RAFT_PEERS_MAX];
};

/* Does a peer's mark show that the node has lost something it once had? */
bool raft_is_rolled_back(const struct raft_self *s, const struct raft_mark *m);

/* The text is returned: free. */
char *raft_report_encode(const struct raft_report *r);
char *raft_marks_encode(const struct raft_marks *m);

/* False: not a valid report. Unknown fields are ignored. */
bool raft_report_decode(const char *text, size_t len, struct raft_report *ret);

/* ERR_NOTFOUND: there is no such file. ERR_INVAL: it is unreadable or damaged. */
[[nodiscard]] int raft_marks_load(const char *path, struct raft_marks *ret, struct err *e);

#endif
