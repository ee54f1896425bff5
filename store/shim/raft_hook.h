/* A filter between dqlite's Raft and its network, and access to the Raft state that dqlite's API does not show. It uses
 * dqlite's private headers (docs/adr/0024). It decides only how long a large entry may take; raft_voter.h does the rest.
 * Except for
 * raft_hook_start and raft_hook_free, everything runs on dqlite's thread. */
#ifndef STORE_RAFT_HOOK_H
#define STORE_RAFT_HOOK_H

#include <stddef.h>
#include <stdint.h>

/* A report travels as an AppendEntries of term 0 after this index. */
#define RAFT_REPORT_INDEX UINT64_MAX

struct dqlite_node;
struct raft_hook;

enum raft_kind {
	RAFT_KIND_LOG,          /* AppendEntries or InstallSnapshot */
	RAFT_KIND_ACK,          /* the result of either */
	RAFT_KIND_VOTE_REQUEST, /* also of a pre-vote */
	RAFT_KIND_VOTE,
	RAFT_KIND_TIMEOUT_NOW,
	RAFT_KIND_REPORT
};

struct raft_member {
	uint64_t id;
	const char *address; /* borrowed for the current callback */
	bool is_voter;

	/* Known only on the leader. */
	uint64_t match_index; /* the last entry that it has stored; 0: not known yet */
	bool has_answered;    /* lately */
	bool is_streaming;    /* new entries are sent to it immediately */
};

/* One message, incoming or outgoing. */
struct raft_envelope {
	enum raft_kind kind;
	struct raft_member peer; /* only id and address are set */

	/* Outgoing: the first entry of a long message to a member whose position is unconfirmed; otherwise 0. */
	uint64_t probe_index;

	/* Of incoming messages only. */
	const char *report;
	size_t report_len;
	uint64_t term;                  /* RAFT_KIND_LOG: the leader's */
	uint64_t prev_index, end_index; /* same: the message names the entries from prev_index to end_index */
	bool is_log_end;                /* same: the leader's log ends at end_index */
	const void *message;            /* for raft_hook_entry_term */
};

struct raft_view {
	uint64_t term, last_index, last_term;
	uint64_t committed_index; /* stored and committed; 0 while a snapshot is installed */
	uint64_t applied_index, applied_term;
	unsigned voter_count;
	bool is_leader, has_leader, is_voter, is_sole_voter;
	bool may_succeed; /* a voting follower that has lost its leader's connection, and has all that the leader sent */
	bool is_storing;  /* its leader's entries or snapshot are not on disk yet */
	bool is_joining;  /* it has no leader yet, because the first message from one is still arriving */
};

struct raft_hook_params {
	const _Atomic uint64_t *sent_ms; /* borrowed: front_sent_ms */
	/* The leader that this node knows has changed. May be NULL. */
	void (*on_election)(void *election_arg);
	void *election_arg;

	void *arg;
	/* Term and log are loaded and nothing has been sent. False: the node does not start. */
	bool (*loaded)(void *arg, struct raft_hook *h);
	/* Before the first request, then at every tick. False: dqlite skips this tick, and with it any election. */
	bool (*tick)(void *arg);
	/* False: the message is dropped. Reports and their rejections never reach dqlite. */
	bool (*receive)(void *arg, const struct raft_envelope *m);
	bool (*send)(void *arg, const struct raft_envelope *m);
	/* On the leader: its log has grown, or a member has answered or stored entries. */
	void (*replicated)(void *arg);
	/* The leader's connection has ended, and this node may succeed it. */
	void (*leader_lost)(void *arg, const char *address, uint64_t term);
	/* This member's host does not answer. Asked about the leader while raft_hook_is_busy. */
	bool (*is_unreachable)(void *arg, const char *address);
	/* See raft_hook_set_alarm. */
	void (*alarm)(void *arg);
	/* The node stops, and applies no further entry. */
	void (*stopping)(void *arg);
};

/* dqlite_node_start with the filter in place, and its result. *ret is returned also after a failure: raft_hook_free, after
 * dqlite_node_destroy. */
int raft_hook_start(struct dqlite_node *n, const struct raft_hook_params *p, struct raft_hook **ret);
void raft_hook_free(struct raft_hook *h);

/* Logs when a disk operation starts to fail and when it works again. Call it before the start; it needs no filter. */
void raft_hook_log_disk_errors(struct dqlite_node *n);

/* A large entry is under way, so dqlite's thread may be slow to answer. Any thread. */
bool raft_hook_is_busy(const struct raft_hook *h);

struct raft_view raft_hook_view(const struct raft_hook *h);

/* The i-th member of the current configuration. False: there are no more. */
bool raft_hook_member(const struct raft_hook *h, unsigned i, struct raft_member *ret);

/* Changes the address of the i-th member, in memory only. */
void raft_hook_move_member(struct raft_hook *h, unsigned i, const char *address);

/* The term of an entry of the local log; 0: compacted, or beyond its end. */
uint64_t raft_hook_log_term(const struct raft_hook *h, uint64_t index);

/* Its size; 0 in the same cases. */
size_t raft_hook_log_bytes(const struct raft_hook *h, uint64_t index);

/* The term that an incoming RAFT_KIND_LOG message gives an index from prev_index to end_index. */
uint64_t raft_hook_entry_term(const struct raft_envelope *m, uint64_t index);

void raft_hook_send_report(struct raft_hook *h, uint64_t id, const char *address, const char *text);

/* Moves to a later term, and steps down if it does. With is_vote_used the node can no longer vote in that term. An earlier term
 * changes nothing. False: the change could not be written to disk. */
bool raft_hook_raise_term(struct raft_hook *h, uint64_t term, bool is_vote_used);
void raft_hook_step_down(struct raft_hook *h);

/* Applies a follower's log up to index, which must be committed. An entry that is applied or not yet stored changes nothing. */
void raft_hook_apply(struct raft_hook *h, uint64_t index);

/* Starts an election without a pre-vote, as in a transfer. The view must have may_succeed, and not is_storing. */
void raft_hook_campaign(struct raft_hook *h);

/* Calls the alarm function once, unless the node stops first. Replaces an earlier alarm. */
void raft_hook_set_alarm(struct raft_hook *h, unsigned delay_ms);

/* A follower's log ends at last_index. A leader that counted on more starts over with that follower. */
void raft_hook_limit_progress(struct raft_hook *h, uint64_t id, uint64_t last_index);

/* Runs work(arg) on a worker thread; stopping the node waits for it. False: it will not run. */
bool raft_hook_queue(struct raft_hook *h, void (*work)(void *arg), void *arg);

#endif
