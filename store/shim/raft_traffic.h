/* What the Raft proxy knows about messages that are still in transit. Its thread writes this, and dqlite's thread reads it. */
#ifndef STORE_RAFT_TRAFFIC_H
#define STORE_RAFT_TRAFFIC_H

#include <stdbool.h>
#include <stdint.h>

/* Times are those of uv_now(), which is also Raft's clock. */
struct raft_traffic {
	_Atomic uint64_t received_ms; /* when part of a message last arrived from the leader */
	_Atomic uint64_t sent_ms;     /* when a peer last acknowledged part of a backlog */
	_Atomic bool has_leader_link; /* the leader's host still answers TCP keepalives */
};

#endif
