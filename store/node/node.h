/* The dqlite node of this process: identity on disk, start, leadership. The rest of mha-stored reaches it through dq.h only. */
#ifndef STORE_NODE_H
#define STORE_NODE_H

#include "core/config/config.h"
#include "core/base/err.h"
#include "store/raft/raft_status.h"

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

struct dqlite_node;
struct identity;
struct node;

/* <state_dir>/store/node.json: {"name","id" (decimal text),"cluster_uuid" ("" until init or the first
 * contact),"profile","bootstrap"}. Created with a random id when missing. Errors, each naming the file and the way out:
 * identity present but its data gone (the only member, on an empty directory), data present but identity gone, another node
 * name or cluster name, directory in use, disk full. */
int node_start(uv_loop_t *loop, const struct config *c, struct node **ret, struct err *e) MUST_USE;
/* The same for a store that is alone in its application: no port, nobody else is asked for a vote. A fresh directory becomes a
 * store of its own, outside of any cluster. ERR_INVAL: the node is a member of a cluster of several. */
int node_start_alone(uv_loop_t *loop, const struct config *c, struct node **ret, struct err *e) MUST_USE;

/* Creates the store that node_start_alone would, without starting it. fill loads data into the Raft directory before that takes
 * its place, so a failure or a crash leaves no store, and node_start_alone then creates none. ERR_INVAL: there is one already.
 */
typedef int (*node_fill_fn)(void *arg, const struct identity *id, const char *dir, struct err *e);
int node_create_alone(const struct config *c, node_fill_fn fill, void *arg, struct err *e) MUST_USE;

void node_stop(struct node *n); /* blocking; frees (its libuv handles close in the next turns of the loop); NULL is fine */

/* Has this node been initialised or joined? A fresh node has not: no dqlite runs, node_local_address() answers nobody, no
 * leader is known. */
bool node_is_member(const struct node *n);

/* The configuration's nodes have changed (core/config/roster.h): who may connect and who must answer where. */
void node_nodes_changed(struct node *n);

/* A unix socket that leads to another node's raft port (store/raft/front.h: front_connect). ERR_UNREACHABLE. */
int node_connect(struct node *n, const char *address, const char *preface, int *ret_fd, struct err *e) MUST_USE;

/* The one-time acts on a fresh node; each writes node.json and starts dqlite in this process (some ms, blocking: nobody is
 * served yet). node_init makes it the only voter of a new cluster; data that an application kept for itself comes with it.
 * node_join makes it ready to be added by a leader; repeating it with the same uuid is fine. Errors: ERR_REFUSED (member
 * already, other uuid, other cluster), ERR_INVAL (uuid or profile), ERR_IO. */
int node_init(struct node *n, const char *cluster, const char *uuid, const char *profile, struct err *e) MUST_USE;
int node_join(struct node *n, const char *uuid, const char *profile, struct err *e) MUST_USE;

/* node_init in three steps, for a restore between the first and the last: begin leaves a store of one voter in ret_dir
 * (PATH_MAX bytes), where node_dqlite_start_private may run it; end takes it over, or with is_ok false makes the node fresh
 * again. */
int node_init_begin(struct node *n, const char *cluster, const char *uuid, const char *profile, bool is_restore, char *ret_dir,
                    struct err *e) MUST_USE;
int node_init_end(struct node *n, bool is_ok, struct err *e) MUST_USE;

/* The caller of a restore is told its outcome. Until then the node creates no empty store, also after a restart. */
void node_end_restore(struct node *n);

bool node_is_embedded(const struct node *n); /* the data is an application's, and no cluster's yet */

/* An init failed when its data may already have been in place. The next start completes or undoes it, as after a crash. */
bool node_needs_restart(const struct node *n);

struct dqlite_node *node_engine(const struct node *n); /* for raft_pages.h; NULL: the node is fresh */
uint64_t node_id(const struct node *n);
const char *node_raft_address(const struct node *n);  /* "10.77.0.11:7401", as the cluster knows it */
const char *node_local_address(const struct node *n); /* for dq_new() */
const char *node_sql_address(const struct node *n);   /* "@name": where relayed sessions arrive from the own front */
const char *node_cluster_uuid(const struct node *n);  /* "" before init */
const char *node_profile(const struct node *n);       /* "" before init */
const char *node_name(const struct node *n);
struct raft_status node_status(const struct node *n);
bool node_is_copy_older(const struct node *n); /* as in struct raft_status; any thread */

[[nodiscard]] int node_record_applied(const struct node *n, struct err *e); /* see voter_record_applied */

/* Leadership, from polling LEADER every 50 ms (a node that is no voter hears of it from the others): id 0 when unknown.
 * on_change is called on the loop after every change, with a stable order. */
struct node_leader {
	uint64_t id;
	char address[64];
	bool is_self;
	uint64_t change_count; /* counts changes: tells "left and came back" apart */
};
const struct node_leader *node_leader(const struct node *n);
void node_on_leader_change(struct node *n, void (*cb)(void *arg, const struct node_leader *l), void *arg);
void node_forget_leader_change(struct node *n, const void *arg); /* every listener with this arg */

/* A large commit is being replicated. */
bool node_is_busy(const struct node *n);

/* By how much applications may extend the log before a voter's backlog is too long; negative: it is (store/raft/raft_pace.h).
 */
[[nodiscard]] int64_t node_room_bytes(const struct node *n);

/* The next table of config in which the last integrity check found an index with outdated computed keys, or NULL. Returned:
 * free. */
char *node_take_stale_table(struct node *n);

#endif
