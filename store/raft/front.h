/* The network side of the dqlite node: the raft port, and the way to the other nodes' raft ports. dqlite itself listens on an
 * abstract unix socket that only this process may use; the front listens on the advertised TCP address and pumps bytes between
 * the two, in a thread of its own. With TLS both sides show a certificate of the cluster (core/crypto/tls.h) before a byte
 * passes.
 *
 * The first 8 bytes of a connection say what it carries: FRONT_SQL work of another node's SQL sessions,
 * anything else raft. In a readdressed cluster, a stamp precedes them (ADR 0070). */
#ifndef STORE_FRONT_H
#define STORE_FRONT_H

#include "core/config/config.h"
#include "core/base/err.h"
#include "core/crypto/tls.h"

#include <stdint.h>

#define FRONT_SQL      "MHASQL1\n"
#define FRONT_NAME_CAP 33

struct front;

struct front_params {
	const char *address;    /* to listen on: "10.0.0.1:7401" */
	const char *raft, *sql; /* "@name": the abstract sockets of dqlite and of the SQL front end, both of this process */
	struct tls *tls;        /* borrowed; NULL: plaintext, everybody is let in */
	unsigned user_timeout_ms;
	unsigned dial_ms; /* must stay below the election timeout: dialling blocks a thread that raft's disk work shares */
};

/* Bind and listen; connections queue in the kernel until front_run. ERR_IO names the address and why. *ret is returned:
 * front_stop, front_free. */
int front_open(const struct front_params *p, struct front **ret, struct err *e) MUST_USE;

/* Start the thread. */
int front_run(struct front *f, struct err *e) MUST_USE;

/* Blocking: closes every connection and ends the thread. From then on dialling fails. NULL is fine. */
void front_stop(struct front *f);

/* After front_stop, and after the last thread that may dial has ended. NULL is fine. */
void front_free(struct front *f);

/* Who must answer at which address, and who was removed from the cluster: copied, taken over within a second, also by the
 * connections that are open. From any thread. An address that is not listed may be dialled, but a node of this cluster must
 * answer there. */
void front_set_nodes(struct front *f, const struct config *c);

/* From any thread. The Raft address of the leader, or "" if none is known. */
void front_set_leader(struct front *f, const char *address);

/* From any thread. *ret_name (FRONT_NAME_CAP): who must answer at the address, "" when it is not listed. False: a removed
 * node's. */
bool front_find_node(struct front *f, const char *address, char *ret_name);

/* From any thread. Where a Raft member of a readdressed cluster is (NET_ADDRESS_CAP). False: where Raft's log says. */
bool front_locate(struct front *f, uint64_t id, char *ret_address);

/* When a peer last acknowledged part of a backlog, by uv_now(), which is also Raft's clock. Borrowed until front_free. */
const _Atomic uint64_t *front_sent_ms(const struct front *f);

/* From any thread. The same for the node at one address, by clock_now_ms(); 0: never. */
[[nodiscard]] int64_t front_transfer_ms(struct front *f, const char *address);

/* From any thread. The host at this address has left Raft's last messages unacknowledged for 0.1 s or more. Its kernel
 * acknowledges them even while its process is busy or hangs. */
[[nodiscard]] bool front_is_unreachable(struct front *f, const char *address);

/* From any thread. Soon closes the connection that carries Raft's messages to this address, with all that is queued for it. */
void front_reset_raft(struct front *f, const char *address);

/* From any thread. How many nodes come before this one in succeeding the leader at this address (succession.h). -1: this node
 * takes no turn, because it is an arbiter or is stopping, or the leader is unknown or unauthenticated. */
int front_turn(struct front *f, const char *leader);

/* From any thread, without blocking. Tests whether a TCP connection is accepted: 0 or an errno value. *fd starts as -1, and
 * stays open only after EINPROGRESS: then call again, or close it. */
int front_probe(const struct front *f, const char *address, int *fd);

/* dqlite's connect function; front is a struct front. From any thread; blocks for dial_ms at most. errno values.
 * After ETIMEDOUT the attempt continues, and a later call for the same address can complete it. */
int front_dial(void *front, const char *address, int *ret_fd);

/* Without blocking: a unix socket whose other end leads to `address`, or to nowhere: then it is closed in some seconds. preface
 * is sent first: FRONT_SQL or "". From any thread. errno values. */
int front_connect(struct front *f, const char *address, const char *preface, int *ret_fd) MUST_USE;

#endif
