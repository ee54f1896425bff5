/* What one member knows about another from its reports (raft_report.h). No I/O; time is an argument. */
#ifndef STORE_RAFT_PEER_H
#define STORE_RAFT_PEER_H

#include "store/dq/net.h"
#include "store/raft/raft_pace.h"
#include "store/raft/raft_report.h"

#include <stdint.h>

#define PEER_REPORT_MS 500

/* Starts as zeros, apart from record and address. */
struct raft_peer {
	struct raft_record record;
	char address[NET_ADDRESS_CAP];

	/* Of the last report that was taken; heard_ms 0: there was none. */
	int64_t heard_ms;
	uint64_t boot_id, run, last_index, last_term, committed_index;
	uint64_t echoed_index; /* the highest committed index that it had from our reports */
	uint64_t configured_id;
	struct raft_storage_facts storage;
	bool is_leader, is_best;
	bool is_accepting; /* the peer takes our run for this member */

	bool is_unreadable; /* a later report was, and the log has said so */

	int64_t rival_ms; /* when a report from another host with this id was last ignored; 0: never */
	int64_t clone_ms; /* when both hosts were last seen alive; 0: never */

	/* From the sightings of other members; 0: never. */
	int64_t confirmed_ms; /* when one of them last heard boot_id */
	uint64_t other_boot_id;
	int64_t other_ms;     /* when one of them last heard other_boot_id */
	int64_t probation_ms; /* boot_id has replaced another boot, and is not admitted before this time */

	int64_t met_ms;   /* when its current run was first heard */
	int64_t sent_ms;  /* our last report */
	bool is_wanted;   /* a message came from it or was meant for it since then */
	bool is_outdated; /* it should not wait for the next periodic report */

	/* While this node leads. */
	struct pace_voter pace;
	struct pace_queue queue;
	uint64_t probe_index; /* of the last probe (struct raft_envelope) */
	int64_t probe_ms;     /* when it was sent */
	int64_t transfer_ms;  /* front_transfer_ms at the last tick */
};

/* Takes a report of the peer: updates its mark and compares the histories. False: the report came from a second host with the
 * peer's id while any member hears the first, and is ignored. */
bool peer_take_report(struct raft_peer *p, const struct raft_report *r, const struct raft_self *self, int64_t now_ms);

/* Takes what another member reports about this peer. */
void peer_take_sighting(struct raft_peer *p, const struct raft_sighting *s, int64_t now_ms);

/* May Raft messages pass, in either direction? Not while another member takes a different host for this peer: the two hosts
 * could each form a majority. */
bool peer_is_admitted(const struct raft_peer *p, int64_t now_ms);

/* Is our next report due? start_ms: when this process started. */
bool peer_is_report_due(const struct raft_peer *p, int64_t start_ms, int64_t now_ms);

bool peer_is_live(const struct raft_peer *p, int64_t now_ms);
bool peer_is_comparable(const struct raft_peer *p, int64_t now_ms); /* live, undisputed, and its log has not diverged */
bool peer_is_cloned(const struct raft_peer *p, int64_t now_ms);

/* By Raft's rule for elections. */
bool peer_has_newer_log(const struct raft_peer *p, const struct raft_self *self);

#endif
