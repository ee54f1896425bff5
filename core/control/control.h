/* The controller: decides for every group. Time comes in with the event, effects go out as a list of actions plus "persist this
 * first". No clock, socket, file, log or random number inside. One instance per leadership: ctl_new at a won generation,
 * ctl_free when deposed. */
#ifndef CONTROL_CONTROL_H
#define CONTROL_CONTROL_H

#include "core/base/err.h"
#include "core/config/choice.h"
#include "core/control/model/limits.h"
#include "core/control/model/names.h"
#include "core/control/model/profile.h"
#include "core/control/model/report.h"
#include "core/control/model/sync_plan.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct ctl;

enum group_state {
	STATE_NEW, /* no primary was ever made */
	STATE_CREATING,
	STATE_STEADY,
	STATE_RESTARTING, /* the primary is restarted in place, same epoch */
	STATE_FENCING,    /* failover: the old primary is fenced, positions are collected */
	STATE_PROMOTING,  /* the new epoch is committed, its primary comes up */
	STATE_CHECKPOINT, /* switchover: checkpoint on the old primary */
	STATE_STOPPING,   /* switchover: the old primary stops writes, the target gets everything */
	STATE_HALTING,    /* the primary stops cleanly for a goal other than serving, and the replicas receive the rest */
	STATE_STOPPED,    /* every server stops and stays stopped */
	STATE_REMOVING,   /* the same, until the group's records are deleted */
	STATE_RESTORING,  /* every server stops, and one node tries a staged copy; the record still describes the old data */
	STATE_COUNT
};
const char *group_state_name(enum group_state s);
/* STATE_COUNT when there is no such name. */
enum group_state group_state_parse(const char *name);

enum op_kind {
	OP_NONE,
	OP_CREATE,
	OP_RESTART,
	OP_FAILOVER,
	OP_SWITCHOVER,
	OP_STOP,
	OP_START,
	OP_RESTORE,
	OP_UPGRADE,
	OP_KIND_COUNT
};
const char *op_kind_name(enum op_kind k);

/* What a decision means to programs that listen: the kind of its event (docs/watch.md). */
enum notice {
	NOTICE_OTHER,
	NOTICE_FAILOVER, /* it has begun */
	NOTICE_PREPARE,  /* a switchover or a planned restart is about to stop writes */
	NOTICE_PRIMARY,  /* one serves, another or the same, which ends what the two above began; no node: the group stops */
	NOTICE_COUNT
};
const char *notice_name(enum notice n);

/* What operators say of a group's instances. */
struct instance_tags {
	node_set nofailover;     /* never a primary, and so never waited for either: what it alone has could not be promoted */
	node_set nosync;         /* never waited for */
	node_set noloadbalance;  /* load balancers send nobody there; nothing is decided by it */
	int priority[MAX_NODES]; /* higher first among equally advanced ones */
	node_set follow[MAX_NODES]; /* the one that it receives from instead of the primary; 0: none */
	char delay[MAX_NODES][16];  /* it applies changes so much later, as operators write it; "": at once */
};

/* Where a history ends that others may have gone on with: at this position of this timeline. */
struct fork_point {
	uint32_t timeline; /* 0: not known */
	uint64_t position;
};

/* An instance's high-water mark (marks.h). */
struct mark {
	struct log_position high;
	bool is_rolled_back;    /* it was found behind the mark and has not reached it since */
	int64_t rolled_back_ms; /* when that happened last, by the wall clock; 0: never */
	uint64_t incarnation;   /* of the agent that reached `high` under a controller's order; 0: unknown */
};

/* What allows another choice if the primary of a new epoch does not come up (handover.h). Zero outside such an operation. */
struct handover {
	struct log_position start; /* has every commit that was acknowledged before this epoch */
	node_set origin;           /* the one node that was the primary before */
	bool is_clean;             /* it stopped for a switchover, and its successor had everything */
};

/* The policy on_standby_loss (standby_loss.h). */
enum standby_loss { STANDBY_LOSS_AUTO, STANDBY_LOSS_DEGRADE, STANDBY_LOSS_BLOCK };

/* The policies replica_reads, read_fallback and read_lag_limit. */
struct read_policy {
	bool is_on;        /* every replica admits clients, not only the holder of the read-only VIPs */
	bool has_fallback; /* the primary holds the read-only VIPs while no replica can */
	int64_t lag_limit_ms;
};

/* The node that was chosen for the read-only VIPs (read_vip.h). */
struct reader {
	node_set node;  /* 0: none */
	uint64_t lease; /* its lease value; every choice has a higher one. 0: no replica's port was ever opened */
};

/* What operators want of a group as a whole (ADR 0064). The numbers are stored. */
enum goal_kind {
	GOAL_SERVE,
	GOAL_STOP,
	GOAL_STOP_UNTIL_BOOT, /* of any host */
	GOAL_REMOVE,
	GOAL_RESTORE
};

/* Where a staged copy comes from. The numbers are stored. */
enum copy_origin {
	COPY_RESTORED, /* from the repository */
	COPY_UPGRADED,
	COPY_KEPT /* from data that an earlier copy had replaced (ADR 0085) */
};

struct goal {
	enum goal_kind kind;
	int node;      /* GOAL_RESTORE: it has the staged copy, and becomes the primary */
	uint64_t copy; /* GOAL_RESTORE: from ctl_new_copy_id; becomes the group's history id */
	enum copy_origin origin;
};

/* How the data ended that a copy has replaced. */
struct data_end {
	uint64_t epoch;          /* its last one; 0: unknown */
	struct log_position log; /* of the primary; unknown unless that has stopped cleanly */
	node_set primary;        /* 0: it may have lacked commits */
};

/* The last primary that has lost its log (unlogged.h). */
struct log_loss {
	uint64_t epoch;
	node_set node; /* 0: none */
};

/* Epochs between which no change of the primary could lose a commit. The primary of `to` has every commit that was
 * acknowledged since `from` began. That says nothing once the group's epoch is higher, as after a leader of release 0.5. */
struct epoch_span {
	uint64_t from, to;
};

/* Unused places are 0. */
struct id_list {
	uint64_t ids[MAX_NODES];
};

#define MESSAGE_SIZE 96  /* the ID and arguments that accompany a reason: see reason.h */
#define RULE_HEALTHY 370 /* the rule of a steady group that has nothing to report */

/* The moves for chronic symptoms (backoff.h). Times are by the wall clock. */
struct backoff {
	int64_t seen_ms; /* of the last move, or when the symptom was last seen after it */
	int level;       /* grows with each move; 0: there was none */
	int ailments;    /* a bit for each enum ailment that caused them */
	node_set left;   /* the primary that was moved */
	int failures;    /* of switchovers from this epoch's primary */
	int64_t failed_ms;
};

/* What the store keeps of a group: read at the start of a generation, written by every decision. */
struct group_record {
	char name[NAME_SIZE];
	char engine[16];
	enum group_state state;
	uint64_t epoch;
	uint64_t step;         /* grows with every decision; orders and reports name it */
	int primary;           /* NODE_NONE: none */
	int target;            /* switchover: the next primary */
	node_set sync_set;     /* standbys that together hold every acknowledged commit; empty: unknown */
	int sync_need;         /* so many of them have each one: see sync_plan.h */
	bool is_sync;          /* durability: sync */
	int sync_count;        /* commits shall wait for so many standbys, as long as there are */
	bool is_majority;      /* sync_count: majority, which follows the number of instances */
	bool is_restart_first; /* on_failure: restart */
	enum standby_loss standby_loss;
	enum failsafe failsafe;
	int auth;         /* enum replication_auth */
	bool has_backups; /* the cluster has a repository; only remedies mention it */
	bool is_paused;
	enum op_kind op;
	uint64_t op_id; /* given by the store; 0: none */
	char system_id[NAME_SIZE];
	int vip_count;
	char vips[MAX_VIPS][48];
	node_set instances; /* nodes that have one */
	node_set leaving;   /* nodes that are being removed */
	node_set been_sync; /* as stored; standby_loss_been_sync() adds the present synchronous set */
	struct instance_tags tags;
	int64_t planned_ms;       /* a switchover at this time of the wall clock, 0: none */
	int planned_target;       /* NODE_NONE: any */
	bool is_plan_forced;      /* it overrules objections (objection.h) */
	node_set forced_away;     /* so does the maintenance of these nodes */
	unsigned disposable;      /* enum local_kind: what planned operations may discard */
	uint64_t max_lag;         /* asynchronous: who is more bytes behind takes over only by force; 0: no limit */
	uint32_t timeline;        /* the newest that an order has given; 0: none */
	struct fork_point fork;   /* where the primary that came up last left the history of those before it */
	struct limit restarts;    /* of this epoch's primary, in place; reached: fail over instead */
	struct limit failovers;   /* reached: only an operator's request fails over */
	int64_t failover_delay_ms; /* how long an instance that does not serve keeps its roles */
	uint64_t resumed;          /* the tenure of the primary's lease that was confirmed last; not stored */
	int64_t drain_limit_ms;   /* a switchover gives open transactions this long to finish */
	int64_t prepare_limit_ms; /* a switchover waits so long for programs that want to prepare for it */
	uint64_t prepare_id;      /* the event that told them of the last one */
	int64_t prepare_ms;       /* when that was, by the wall clock */
	int rule;                 /* number of the rule that fired last */
	char reason[256];         /* what operators read; "" in the healthy state */
	char message[MESSAGE_SIZE];

	struct mark marks[MAX_NODES]; /* as of this record's commit; the controller keeps newer ones */
	uint64_t boot;                /* of the primary's host when the primary last came up; 0: unknown */
	uint64_t ordered_boot;        /* of the primary's host when it was given `timeline`; 0: unknown */
	bool is_skipping;             /* the promotion in progress skips a timeline number */
	int64_t skipped_ms;           /* when a timeline number was skipped last, by the wall clock; 0: never */
	int64_t vip_moved_ms;         /* the last switchover that a VIP caused, by the wall clock */
	int vip_moves;                /* how many followed each other closely; 0: none */
	struct backoff backoff;
	struct handover handover;
	uint64_t history;          /* history_id.h; 0: an earlier release created the group */
	uint64_t replaced_history; /* its directories are reinitialized even if their system identifier differs; 0: none */
	uint64_t unfit_epoch;      /* the last epoch whose primary was unfit to serve when it was chosen; 0: none */
	uint64_t keep_epoch;       /* the same, but only by a failover: the primaries before it keep their files whole */
	uint64_t restored_epoch;   /* its first epoch after a restore of the store, if it had a database before */
	struct log_loss unlogged;
	struct epoch_span lossless;

	struct read_vips read_vips;
	struct read_policy reads;
	struct reader reader;
	struct goal goal;                 /* its node and copy remain those of the last restore that was begun */
	enum group_state halted_from;     /* the state that the group left for that goal */
	struct id_list boots;             /* of the hosts at that time */
	struct id_list earlier_histories; /* the former values of replaced_history, the newest first */
	enum data_source source;          /* of the last creation */
	struct data_end replaced;         /* by goal.copy */
};

/* The state's name for users. An upgrade shares the states of a restore, but not their names. */
const char *group_phase_name(const struct group_record *g);
/* The group was created for a restore, and has no data yet. */
bool group_awaits_restore(const struct group_record *g);
/* Its servers are stopped, or are being stopped, for a goal. */
bool group_is_halted(const struct group_record *g);
/* A primary has come up on its present history. */
bool group_has_served(const struct group_record *g);
/* Its primary has lost its log, and has not come up with a new one yet. */
bool group_has_unlogged_commits(const struct group_record *g);

struct ctl_node {
	char name[NAME_SIZE];
	bool is_arbiter;
	bool is_maintenance;
	enum fence_mode fence;
};

/* nodes and groups are copied; self: index of this node. now_ms: start of this leadership. */
struct ctl *ctl_new(const struct profile *p, int self, uint64_t generation, int64_t now_ms);
void ctl_free(struct ctl *c);
/* What the wall clock is ahead of now_ms: before the first step, and whenever it may have changed. */
void ctl_set_wall(struct ctl *c, int64_t ahead_ms);
/* Before the first step, in index order / any order. */
void ctl_add_node(struct ctl *c, const struct ctl_node *n);
void ctl_add_group(struct ctl *c, const struct group_record *g);
void ctl_add_leader_vip(struct ctl *c, const char *address); /* at most MAX_VIPS */

/* What this node had heard before it became controller; before the first step. Nothing is decided on it yet: a view that is
 * half there would look like trouble. */
void ctl_heard(struct ctl *c, const struct heartbeat *hb, int64_t at_ms);

enum event_type {
	EVENT_TICK,
	EVENT_HEARTBEAT, /* from any node, this one included */
	EVENT_NODE_DOWN, /* the link broke or the node said goodbye: silence counts from now at the latest */
	EVENT_FENCED,    /* the outcome of an ACTION_FENCE */
	EVENT_COMMITTED, /* the outcome of an update's commit */
	EVENT_COMMAND
};

enum commit_outcome {
	COMMIT_DONE,
	COMMIT_FAILED, /* definitely not applied, still leader: try again */
	COMMIT_LOST    /* unknown, or another generation rules: this controller must not go on (free it) */
};

enum command_kind { COMMAND_SWITCHOVER, COMMAND_FAILOVER, COMMAND_PAUSE, COMMAND_RESUME };

struct event {
	enum event_type type;
	int64_t now_ms;
	union {
		const struct heartbeat *heartbeat; /* borrowed for the call */
		int node;
		struct {
			int node;
			const char *error; /* "": its host is off; borrowed */
		} fenced;
		struct {
			uint64_t commit_id;
			enum commit_outcome outcome;
			uint64_t op_id;    /* of the operation that the commit began, 0 none */
			uint64_t event_id; /* of the newest event then */
		} committed;
		struct {
			uint64_t request_id; /* answered by exactly one ACTION_REPLY */
			enum command_kind kind;
			char group[NAME_SIZE];
			int target; /* NODE_NONE: any */
			bool is_forced; /* a failover may lose commits; a switchover overrules objections (objection.h) */
		} command;
	} u;
};

enum action_type {
	ACTION_ORDER,   /* send `order` to `node` */
	ACTION_REPLY,   /* answer command `request_id` with code and text */
	ACTION_FENCE,   /* end the host of `node`; answered by exactly one EVENT_FENCED */
	ACTION_WARN,    /* record `text` about `node` as a warning event of the group */
	ACTION_TRANSFER /* give Raft leadership to `node`; `text` says why */
};

struct action {
	enum action_type type;
	int node;
	const char *group; /* borrowed: name of the group it is about */
	struct order order;
	uint64_t request_id;
	uint64_t op_id;
	enum err_code code;
	char text[256], message[MESSAGE_SIZE];
};

/* "Persist this first": one transaction that checks the generation, writes the group's row and one event row, and opens or
 * closes its operation row. Nothing that follows from it leaves the controller before EVENT_COMMITTED says COMMIT_DONE. */
struct commit {
	uint64_t id;
	struct group_record record; /* as it will be */
	uint64_t old_epoch;         /* the row must still have it */
	bool is_op_begin, is_op_end;
	bool is_op_failed;
	bool is_reader;       /* only record.reader and the event are written */
	int64_t detection_ms; /* is_op_begin: how long ago the failure happened that the operation answers */
	bool is_event;        /* write an event row: rule, severity, text = record.reason or event_text */
	int severity;         /* 0 info, 1 warning, 2 critical */
	enum notice notice;
	int node; /* that the notice is about: the failed or the new primary, the switchover's target; NODE_NONE */
	char event_text[256], message[MESSAGE_SIZE];
};

#define UPDATE_MAX_ACTIONS 64
#define UPDATE_MAX_COMMITS 8 /* of different groups */
struct update {
	size_t commit_count, action_count;
	struct commit commits[UPDATE_MAX_COMMITS];
	struct action actions[UPDATE_MAX_ACTIONS];
};

/* Work one event; *u is overwritten. When a list is full, the rest follows from ctl_continue() or the next step.
 * Never fails: 0. */
int ctl_step(struct ctl *c, const struct event *e, struct update *u);
/* Call after carrying out `u`. If it was full, refills it with what did not fit and returns true. */
bool ctl_continue(struct ctl *c, struct update *u);

/* When to call again with EVENT_TICK at the latest, ms. */
int64_t ctl_deadline(const struct ctl *c);

/* The group's marks, MAX_NODES of them, if they have moved since they were last taken; else NULL. Borrowed until the next step.
 * The caller stores them, in order with the commits, and calls ctl_marks_failed if that fails. */
const struct mark *ctl_take_marks(struct ctl *c, size_t group);
void ctl_marks_failed(struct ctl *c);
/* The instance's disk was rolled back, and it has not caught up yet. */
bool ctl_is_rolled_back(const struct ctl *c, size_t group, int node);
/* For alerts: a rollback or a skipped timeline number, now or recently. */
bool ctl_was_rolled_back(const struct ctl *c, size_t group, int node);
bool ctl_has_skipped_timeline(const struct ctl *c, size_t group);

/* The subscribers that have not acknowledged this event, separated by commas. */
void ctl_unprepared(const struct ctl *c, uint64_t event, char *buf, size_t size);

enum goal_outcome {
	GOAL_PENDING,
	GOAL_REACHED, /* a primary serves (after a restore: the copy), or every reachable server has stopped */
	GOAL_FAILED   /* a restore has left the old data in place, unless ctl_is_committed says otherwise */
};

/* Asks for a goal and reports how far it has come. Call at least twice a second until it is no longer pending, also under a
 * new controller: a request that is not repeated expires, and a restore is then abandoned. The next step acts on it.
 * e gets the cause of a failure, or what is being waited for. */
enum goal_outcome ctl_pursue(struct ctl *c, const char *group, const struct goal *goal, struct err *e);

/* Why ctl_pursue would fail immediately, if it would. */
int ctl_check_goal(const struct ctl *c, const char *group, enum goal_kind kind, struct err *e) MUST_USE;

/* The id of a copy that is about to be staged. Each copy can be tried once. */
uint64_t ctl_new_copy_id(const struct ctl *c, const char *group);

/* The copy has become the group's data, or that decision is being stored. It can then no longer be withdrawn. */
bool ctl_is_committed(const struct ctl *c, const char *group, uint64_t copy);

/* Withdraws a restore that is not committed. The group returns to its old data. */
void ctl_withdraw(struct ctl *c, const char *group, uint64_t copy);

/* c replaces `previous` in the same generation, and answers its commands. Before the first step. */
void ctl_inherit(struct ctl *c, const struct ctl *previous);

/* For status pages. Borrowed until the next step; NULL beyond the end / when nothing was heard. */
/* An operator wants the instance's data replaced by a fresh copy of the primary's. ERR_REFUSED says why that cannot begin now.
 */
int ctl_reinit(struct ctl *c, const char *group, int node, int64_t now_ms, struct err *e) MUST_USE;
const struct group_record *ctl_group(const struct ctl *c, size_t i);
const struct group_record *ctl_find_group(const struct ctl *c, const char *name);
const struct instance_report *ctl_instance(const struct ctl *c, size_t group, int node);
/* Could another instance take over from the primary, losing nothing? If not, why says why. */
bool ctl_can_hand_over(const struct ctl *c, size_t group, char *why, size_t size);
/* Are failovers of the group held back now? Then text says until when and why. */
bool ctl_is_blocked(const struct ctl *c, size_t group, char *text, size_t size);
/* The instance's recovery, checkpoint, shutdown, rewind or copy has advanced within the last minute. */
bool ctl_is_progressing(const struct ctl *c, size_t group, int node);
/* The node that has the lease of the group's read-only VIPs, or NODE_NONE. */
int ctl_read_vip_holder(const struct ctl *c, size_t group);
/* The node that is about to become the leader, because an operator has made it the primary; NODE_NONE: none. */
int ctl_next_leader(const struct ctl *c);
bool ctl_is_maintenance(const struct ctl *c, int node);
/* Age of the newest heartbeat in ms, -1 when none was heard. */
int64_t ctl_heartbeat_age(const struct ctl *c, int node, int64_t now_ms);
/* Requests can reach it: a node that is heard only through a relay does not count. */
bool ctl_is_online(const struct ctl *c, int node, int64_t now_ms);
/* Its heartbeats arrive, directly or through a relay. This is what users see as online. */
[[nodiscard]] bool ctl_is_heard(const struct ctl *c, int node, int64_t now_ms);

#endif
