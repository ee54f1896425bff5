/* dqlite's C API and nothing else: start, stop, bootstrap. Every call blocks (disk), none takes long. */
#ifndef STORE_NODE_DQLITE_H
#define STORE_NODE_DQLITE_H

#include "core/base/try.h"
#include "core/config/config.h"
#include "core/base/err.h"
#include "core/crypto/tls.h"
#include "store/raft/raft_status.h"

#include <stdbool.h>
#include <stdint.h>

#define DQLITE_LOCAL_CAP 32 /* "@dqlite-<16 hex digits>" and its NUL */

/* The error code of a start that failed on the contents of the directory. */
#define NODE_DQLITE_DAMAGED ERR_PROTOCOL

struct node_dqlite_params {
	uint64_t id;
	const char *address;    /* of the raft port: what other nodes dial */
	const char *dir;        /* exists */
	const char *marks_path; /* for node_dqlite_start (raft_voter.h); NULL: no checks for rollbacks */
	bool has_had_log;       /* same */
	uint64_t boot_id;       /* same */
	const char *local;      /* for node_dqlite_start_private; NULL: node_dqlite_local_address of id */
	unsigned latency_ms;
	struct tls *tls;             /* borrowed; NULL: plaintext */
	const char *sql;             /* "@name": where relayed sessions are served (front.h) */
	const struct config *config; /* borrowed: the nodes; front_set_nodes when they change */
	void (*on_election)(void *); /* as raft_hook.h says; NULL: nobody wants to know */
	void *arg;
	bool has_peers; /* as in node_check.h */
	bool is_small;  /* keeps and replays less of the log, for slower commits now and then */
};

struct node_dqlite;
struct dqlite_node;
struct front;

/* The abstract unix name on which this process reaches its node; buf holds DQLITE_LOCAL_CAP. Returns buf. */
char *node_dqlite_local_address(uint64_t id, char *buf);

/* Write a cluster of one voter, this node, into the empty directory. dqlite does so by itself for two well-known ids only,
 * which is a trap (a wiped node makes a second cluster); a random id must be told, once. */
int node_dqlite_bootstrap(const struct node_dqlite_params *p, struct err *e) MUST_USE;

/* Of a stopped node: how far its log goes. */
int node_dqlite_last_entry(const struct node_dqlite_params *p, uint64_t *ret_index, uint64_t *ret_term, struct err *e) MUST_USE;

/* Make the stopped store in p->dir a cluster of one voter, p->id. An unsafe override: see store/offline/recover.h. */
int node_dqlite_take_over(const struct node_dqlite_params *p, struct err *e) MUST_USE;

/* Front and node. *ret is returned: node_dqlite_stop. */
int node_dqlite_start(const struct node_dqlite_params *p, struct node_dqlite **ret, struct err *e) MUST_USE;

/* The node alone, without a port: a cluster of one that only this process reaches. */
int node_dqlite_start_private(const struct node_dqlite_params *p, struct node_dqlite **ret, struct err *e) MUST_USE;
void node_dqlite_stop(struct node_dqlite *d); /* NULL is fine */
DEFINE_RELEASE(struct node_dqlite *, node_dqlite_stop)

struct dqlite_node *node_dqlite_node(struct node_dqlite *d);               /* borrowed */
struct front *node_dqlite_front(struct node_dqlite *d);                    /* borrowed */
struct raft_status node_dqlite_status(struct node_dqlite *d);              /* NULL is fine */
bool node_dqlite_is_busy(const struct node_dqlite *d);                     /* with a large commit; NULL is fine */
[[nodiscard]] int64_t node_dqlite_room_bytes(const struct node_dqlite *d); /* see node_room_bytes; NULL is fine */

[[nodiscard]] int node_dqlite_record_applied(struct node_dqlite *d, struct err *e); /* see voter_record_applied */

/* For the reports to the peers: see struct raft_storage_facts. */
void node_dqlite_set_facts(struct node_dqlite *d, uint64_t intact_index, uint64_t memory_bytes);

#endif
