#include "core/base/fs_space.h"
#include "core/base/log.h"
#include "core/base/str.h"
#include "store/node/node_check.h"
#include "store/node/node_dqlite.h"
#include "store/raft/front.h"
#include "store/raft/raft_voter.h"
#include "store/shim/raft_chain.h"
#include "store/shim/raft_snapshot.h"

#include <dqlite.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The id whose node starts a cluster by itself on an empty directory; lives for the moment of a bootstrap only. */
#define SELF_STARTING_ID 1

/* dqlite keeps the log in memory: at 1024/8192, its default, some 60 MB of it. But two or three commits wait for each snapshot,
 * ten times as long as others: at every 256th commit that is what the slowest hundredth sees. Each node has an interval of its
 * own, so that seldom all of them are busy at once. */
#define SNAPSHOT_THRESHOLD 1024
#define SNAPSHOT_SPREAD    256
#define SNAPSHOT_TRAILING  (SNAPSHOT_THRESHOLD + SNAPSHOT_SPREAD)

/* In an application, whose start waits for the replay, and which wants its memory for itself: 23 MB at 512, 19 at 192. Below
 * that the slowest hundredth of the commits pays more than it gains. */
#define SNAPSHOT_SMALL 192

/* The WAL is in memory too. */
#define CHECKPOINT_PAGES       1000
#define CHECKPOINT_PAGES_SMALL 200

/* raft allocates segments of 8 MiB ahead of need, two at a time, and a snapshot stands beside the old one for a while. */
#define DISK_NEEDED_BYTES ((uint64_t)32 << 20)

/* dqlite derives them from the latency: a heartbeat each 1.5, an election timeout of 15. */
#define ELECTION_LATENCIES     15
#define USER_TIMEOUT_LATENCIES 30
#define USER_TIMEOUT_MIN_MS    1500

#define DIAL_MS 50

struct node_dqlite {
	dqlite_node *node;
	struct front *front;
	struct voter *voter; /* NULL, like hook, without a marks_path */
	struct raft_chain *chain;
	struct raft_hook *hook;
	struct raft_snapshot_policy *snapshots;
};

char *node_dqlite_local_address(uint64_t id, char *buf)
{
	snprintf(buf, DQLITE_LOCAL_CAP, "@dqlite-%016" PRIx64, id);
	return buf;
}

static unsigned at_least(unsigned value, unsigned min)
{
	return value > min ? value : min;
}

/* dqlite's own text, and what an operator can do about the usual reason. */
static int fail(dqlite_node *n, const struct node_dqlite_params *p, const char *what, struct err *e)
{
	const char *text = dqlite_node_errmsg(n);
	uint64_t free_bytes = fs_free_bytes(p->dir);

	if (free_bytes < DISK_NEEDED_BYTES)
		return err_set(e, ERR_IO,
		               "the disk is full under %s: %" PRIu64 " MB are free, the store needs %" PRIu64
		               " MB to start; free some space and start again",
		               p->dir, free_bytes >> 20, DISK_NEEDED_BYTES >> 20);
	if (text == NULL || *text == '\0')
		text = "unknown reason";
	return err_set(e, ERR_IO, "dqlite cannot %s in %s: %s", what, p->dir, text);
}

/* Before dqlite sees the directory. Only this decides that a store is damaged. */
static int check_files(const struct node_dqlite_params *p, struct err *e)
{
	struct node_check *c;
	int rc = node_check_new(p->dir, p->has_peers, &c, e);

	if (rc != 0)
		return rc;
	if (node_check_damage(c) != NULL)
		rc = err_set(e, NODE_DQLITE_DAMAGED, "%s: %s", p->dir, node_check_damage(c));
	else
		rc = node_check_apply(c, p->dir, e);
	node_check_free(c);
	return rc;
}

/* Start and stop without a port, with `self` as the configuration or, without it, with dqlite's own idea of one. (A node that
 * was created is started also where that is not needed: dqlite leaks one that never ran.) */
static int run_once(uint64_t id, const struct node_dqlite_params *p, struct dqlite_node_info_ext *self, struct err *e)
{
	dqlite_node *n = NULL;
	int rc = 0;

	if (dqlite_node_create(id, p->address, p->dir, &n) != 0)
		rc = fail(n, p, "open its directory", e);
	else if (self != NULL && dqlite_node_recover_ext(n, self, 1) != 0)
		rc = fail(n, p, "write the first configuration", e);
	else if (dqlite_node_set_bind_address(n, "@") != 0 || dqlite_node_start(n) != 0)
		rc = fail(n, p, "start for the first time", e);
	else if (dqlite_node_stop(n) != 0)
		rc = fail(n, p, "stop for the first time", e);
	dqlite_node_destroy(n);
	return rc;
}

int node_dqlite_bootstrap(const struct node_dqlite_params *p, struct err *e)
{
	struct dqlite_node_info_ext self = {
	        .size = sizeof self,
	        .id = p->id,
	        .address = (uint64_t)(uintptr_t)p->address,
	        .dqlite_role = 0, /* voter */
	};
	int rc;

	/* The well-known id writes raft's first term and configuration, then the own id takes its place. (Recovery alone, on an
	 * empty directory, makes a leader of term 0: its first write aborts.) */
	rc = run_once(SELF_STARTING_ID, p, NULL, e);
	return rc == 0 ? run_once(p->id, p, &self, e) : rc;
}

int node_dqlite_take_over(const struct node_dqlite_params *p, struct err *e)
{
	struct dqlite_node_info_ext self = {
	        .size = sizeof self,
	        .id = p->id,
	        .address = (uint64_t)(uintptr_t)p->address,
	        .dqlite_role = 0, /* voter */
	};
	int rc = check_files(p, e);

	return rc == 0 ? run_once(p->id, p, &self, e) : rc;
}

int node_dqlite_last_entry(const struct node_dqlite_params *p, uint64_t *ret_index, uint64_t *ret_term, struct err *e)
{
	dqlite_node *n = NULL;
	int rc = check_files(p, e);

	if (rc != 0)
		return rc;
	if (dqlite_node_create(p->id, p->address, p->dir, &n) != 0)
		rc = fail(n, p, "open its directory", e);
	else if (dqlite_node_describe_last_entry(n, ret_index, ret_term) != 0)
		rc = fail(n, p, "read its log", e);
	dqlite_node_destroy(n);
	return rc;
}

static int configure(struct node_dqlite *d, const struct node_dqlite_params *p, const char *local)
{
	unsigned threshold = p->is_small ? SNAPSHOT_SMALL : SNAPSHOT_THRESHOLD + (unsigned)(p->id % SNAPSHOT_SPREAD);
	unsigned trailing = p->is_small ? SNAPSHOT_SMALL : SNAPSHOT_TRAILING;
	int rc = dqlite_node_set_bind_address(d->node, local);

	if (rc == 0)
		rc = dqlite_node_set_connect_func(d->node, front_dial, d->front);
	if (rc == 0)
		rc = dqlite_node_set_network_latency_ms(d->node, p->latency_ms);
	if (rc == 0)
		rc = dqlite_node_set_snapshot_params_v2(d->node, threshold, trailing, DQLITE_SNAPSHOT_TRAILING_STATIC);
	/* A node that finds its files damaged must say so: by default it would delete them and go on with less than it
	 * acknowledged. */
	if (rc == 0)
		rc = dqlite_node_set_auto_recovery(d->node, false);
	return rc;
}

static int run_dqlite(struct node_dqlite *d, const struct node_dqlite_params *p, struct err *e)
{
	struct raft_hook_params hooks;
	const struct err *cause;
	int rc = raft_chain_new(d->node, p->is_small ? CHECKPOINT_PAGES_SMALL : CHECKPOINT_PAGES, &d->chain, e);

	if (rc != 0)
		return rc;
	d->snapshots = raft_snapshot_policy_new(d->node, p->is_small);
	raft_hook_log_disk_errors(d->node);
	if (d->voter == NULL)
		return dqlite_node_start(d->node) == 0 ? 0 : fail(d->node, p, "start", e);
	hooks = voter_hooks(d->voter, d->node);
	hooks.sent_ms = front_sent_ms(d->front);
	hooks.on_election = p->on_election;
	hooks.election_arg = p->arg;
	if (raft_hook_start(d->node, &hooks, &d->hook) == 0)
		return 0;
	cause = voter_start_error(d->voter);
	return cause != NULL ? err_set(e, ERR_IO, "%s", cause->text) : fail(d->node, p, "start", e);
}

static int start_dqlite(struct node_dqlite *d, const struct node_dqlite_params *p, const char *local, struct err *e)
{
	int rc = check_files(p, e);

	if (rc != 0)
		return rc;
	if (dqlite_node_create(p->id, p->address, p->dir, &d->node) != 0)
		rc = fail(d->node, p, "open its directory", e);
	else if (configure(d, p, local) != 0)
		rc = fail(d->node, p, "be configured", e);
	else
		rc = run_dqlite(d, p, e);
	if (rc != 0) {
		dqlite_node_destroy(d->node);
		d->node = NULL;
		raft_snapshot_policy_free(d->snapshots);
		d->snapshots = NULL;
		raft_chain_free(d->chain);
		d->chain = NULL;
	}
	return rc;
}

int node_dqlite_start(const struct node_dqlite_params *p, struct node_dqlite **ret, struct err *e)
{
	struct node_dqlite *d = mem_alloc(sizeof *d);
	char local[DQLITE_LOCAL_CAP];
	struct front_params front = {
	        .address = p->address,
	        .raft = node_dqlite_local_address(p->id, local),
	        .sql = p->sql,
	        .tls = p->tls,
	        .user_timeout_ms = at_least(p->latency_ms * USER_TIMEOUT_LATENCIES, USER_TIMEOUT_MIN_MS),
	        .dial_ms = DIAL_MS,
	};
	struct voter_params voter = {.id = p->id,
	                             .boot_id = p->boot_id,
	                             .marks_path = p->marks_path,
	                             .has_had_log = p->has_had_log,
	                             .election_ms = p->latency_ms * ELECTION_LATENCIES};
	int rc;

	/* The port first: its trouble is the more frequent, and peers that come early wait in its queue, not a second for their
	 * next try. */
	rc = front_open(&front, &d->front, e);
	if (rc == 0) {
		front_set_nodes(d->front, p->config);
		voter.front = d->front;
		d->voter = p->marks_path != NULL ? voter_new(&voter) : NULL;
		rc = start_dqlite(d, p, local, e);
	}
	if (rc == 0)
		rc = front_run(d->front, e);
	if (rc != 0) {
		node_dqlite_stop(d);
		return rc;
	}
	*ret = d;
	return 0;
}

int node_dqlite_start_private(const struct node_dqlite_params *p, struct node_dqlite **ret, struct err *e)
{
	struct node_dqlite *d = mem_alloc(sizeof *d);
	char local[DQLITE_LOCAL_CAP];
	int rc;

	rc = start_dqlite(d, p, p->local != NULL ? p->local : node_dqlite_local_address(p->id, local), e);
	if (rc != 0) {
		free(d);
		return rc;
	}
	*ret = d;
	return 0;
}

void node_dqlite_stop(struct node_dqlite *d)
{
	if (d == NULL)
		return;
	front_stop(d->front);
	if (d->node != NULL) {
		if (dqlite_node_stop(d->node) != 0)
			log_warn("store", "dqlite did not stop cleanly: %s", dqlite_node_errmsg(d->node));
		dqlite_node_destroy(d->node);
	}
	raft_snapshot_policy_free(d->snapshots);
	raft_chain_free(d->chain);
	voter_free(d->voter);
	raft_hook_free(d->hook);
	front_free(d->front); /* dqlite's threads dialled through it until now */
	free(d);
}

struct dqlite_node *node_dqlite_node(struct node_dqlite *d)
{
	return d->node;
}

struct front *node_dqlite_front(struct node_dqlite *d)
{
	return d->front;
}

struct raft_status node_dqlite_status(struct node_dqlite *d)
{
	return d != NULL && d->voter != NULL ? voter_status(d->voter)
	                                     : (struct raft_status){.state = "ok", .is_voting = d != NULL};
}

int node_dqlite_record_applied(struct node_dqlite *d, struct err *e)
{
	if (d->voter == nullptr) /* an embedded store applies only what it has stored, and all of that at its start */
		return ERR_OK;
	return voter_record_applied(d->voter, e);
}

void node_dqlite_set_facts(struct node_dqlite *d, uint64_t intact_index, uint64_t memory_bytes)
{
	if (d != NULL && d->voter != NULL)
		voter_set_facts(d->voter, intact_index, memory_bytes);
}

bool node_dqlite_is_busy(const struct node_dqlite *d)
{
	return d != NULL && d->hook != NULL && raft_hook_is_busy(d->hook);
}

int64_t node_dqlite_room_bytes(const struct node_dqlite *d)
{
	return d != nullptr && d->voter != nullptr ? voter_room_bytes(d->voter) : INT64_MAX;
}
