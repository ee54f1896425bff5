/* The control process' parts and who calls whom: events come in through control_main.c, the pure cores decide, effects.c
 * carries out. */
#ifndef RUN_CONTROL_H
#define RUN_CONTROL_H

#include "core/agent/agent.h"
#include "core/config/config.h"
#include "core/config/roster.h"
#include "core/base/str.h"
#include "core/ipc/vip_msg.h"
#include "core/control/control.h"
#include "core/node/child_sock.h"
#include "core/host/clones.h"
#include "core/link/codec.h"
#include "core/jobs/group_config.h"
#include "core/link/link.h"
#include "core/host/own_config.h"
#include "core/jobs/rolling_restart.h"
#include "core/records/store_session.h"
#include "core/jobs/store_state.h"
#include "core/host/store_watch.h"
#include "core/leader/stored_marks.h"
#include "core/host/vip_monitor.h"

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

/* What the local store node says about itself (its node.json, then SHOW mha.node). */
struct member {
	bool is_member;
	char uuid[48];
	char raft_id[24];
	char raft_address[64];
	const struct profile *profile;
};

enum leadership {
	LEADERSHIP_NONE,
	LEADERSHIP_WINNING, /* the generation is being committed */
	LEADERSHIP_ACTIVE   /* this process is the controller */
};

struct control;

/* One instance's mha-dbd. */
struct dbd_client {
	struct control *owner;
	int index;
	struct child_sock *sock;
	uint32_t probe_us; /* what the last answered question took there */
	uint16_t open_files;
};

/* The last heartbeat of each node, so that a new controller starts with what this node has heard. */
struct last_heartbeat {
	bool is_heard; /* else there was none yet */
	int64_t at_ms;
	int64_t incarnation_since_ms;
	uint64_t note; /* of this incarnation, heard last */
	struct heartbeat heartbeat;
	struct hb_extra extra;
};

/* The store's schema: what this build of mha-stored knows, what the store has (upgrade.c). 0: not known yet. */
struct schema_state {
	uint64_t known, store;
	int64_t looked_ms;
	bool is_busy, is_wait_said;
};

/* Policies; 0: the default. A node knows them from when it last was the controller. */
struct disk_limits {
	uint64_t percent, mb, leader_mb;
};

/* Room where this node's store lies (disk.c). */
struct disk_state {
	struct disk_limits limits;
	uint64_t free_mb, percent;
	int64_t looked_ms, moved_ms;
	node_set alarmed; /* nodes about which an event was written, by this controller */
	bool is_said;
};

/* Whether this host has the addresses of node.yaml (address.c); when their absence was said last, 0: they are there. */
struct addresses {
	int64_t looked_ms, said_ms, sql_said_ms;
};

/* Events of this host that the controller shall write down (notes.c). */
#define NOTES_WAITING 8
#define NOTES_KEPT    16
struct heard_note {
	char text[NOTE_SIZE]; /* "": none */
	bool is_bad;
	int64_t at_ms, wall_ms;
	uint64_t generation; /* under which this node has written it; 0: it has not */
};
struct notes {
	uint64_t said, newest; /* numbers */
	int64_t since_ms;      /* when `said` went out first */
	struct {
		char text[NOTE_SIZE];
		bool is_bad;
	} texts[NOTES_WAITING];
	uint64_t heard_count;
	struct heard_note heard[NOTES_KEPT]; /* from all nodes */
};

/* What programs are told of when it changes (standing.c). */
struct standing {
	uint64_t generation; /* under which the rest was looked at */
	int64_t since_ms;
	node_set known, down;
	bool is_whole[MAX_GROUPS]; /* by their place in the controller */
};

/* Those who are connected to this node's store, as it said last. */
struct subscribers {
	size_t count;
	struct subscriber list[MAX_SUBSCRIBERS];
};

/* The controller lease on its way back to the voters (release.c). */
struct release {
	uint64_t generation;  /* 0: none is */
	bool is_store_closed; /* it serves no reads under the lease any more */
	uint32_t vip_seq; /* of the request to vipd to give up the addresses, until it is answered; 0: nothing to wait for */
};

/* The store's process that the control session is or was connected to. */
struct store_process {
	uv_poll_t *poll; /* of its pidfd; NULL: nobody knows whether it lives */
	bool has_ended;
};

#define MAX_WAITING_REQUESTS 64
#define MAX_LEADER_VIPS      4
struct waiting_request {
	uint64_t id; /* 0: free */
	struct http_request *http;
	int64_t since_ms;
};

/* What this node says to itself. */
struct own_frame {
	struct own_frame *next;
	char *json; /* NULL: frame has it */
	struct frame frame;
};

struct control {
	struct config *config; /* nodes are merged into it as the cluster grows; everything else stays */
	uv_loop_t *loop;
	int self;
	struct member member;
	struct link_hub *hub;
	struct store_session *store;
	struct store_session *ledger; /* a second one, for what is only recorded or looked up: no decision waits behind it */
	struct known *known;
	struct audit *audit;
	struct gauge *gauge;
	struct tracer *tracer;
	struct alerts *alerts;
	struct postponed *postponed;
	struct store_watch store_watch;
	bool has_vipd; /* the supervisor runs one */
	struct child_sock *vipd;
	struct dbd_client *dbds;
	struct agent *agent; /* NULL until this node is a member */
	bool is_set_saved;   /* the agent's voter set is on disk: without that this node does not vote */
	struct agent_update agent_update;
	struct ctl *ctl; /* NULL unless LEADERSHIP_ACTIVE */
	struct update ctl_update;
	struct decisions *decisions; /* not sent yet; NULL: none */
	int64_t apart_until_ms;      /* each decision is a transaction of its own until then */
	uint64_t steps;              /* of controllers here so far, and the time that they took */
	int64_t steps_ns;
	struct last_heartbeat last[MAX_NODES];
	struct own_frame *own_head, **own_tail;
	bool is_delivering_own;

	enum leadership leadership;
	uint64_t generation;
	char leader_id[24]; /* raft id, "" or "0": unknown */
	char leader_address[64];
	bool is_leader; /* of Raft, by the last notification */
	uint64_t leader_change;
	int64_t retry_ms;        /* no attempt to win before */
	struct win_job *winning; /* the attempt whose answer counts, while LEADERSHIP_WINNING */
	int64_t sign_ms;         /* when the store last got a sign of life */
	int64_t quorum_ms;       /* last commit or generation that succeeded */

	struct roster roster; /* as last taken; number 0: none yet */
	int64_t relink_ms;    /* when the links are brought in line with it; 0: they are */
	char *revoked;        /* serials of revoked certificates, a JSON list; owned */
	bool is_revoked_full; /* some did not fit: said once */
	struct schema_state schema;
	bool has_phases; /* the store has operation_phase */
	struct disk_state disk;
	struct addresses addresses;
	struct notes notes;
	struct clones clones;
	struct store_states store_states;
	struct stored_marks stored_marks;
	struct standing standing;
	struct subscribers subscribers;
	struct fencing *fencing;
	struct {
		int fd; /* of the armed device; -1 */
		bool is_answer_due;
		char error[192];
	} watchdog;
	int64_t history_ms; /* when old events are looked for next */
	struct backups *backups;
	struct membership *membership;
	struct trust *trust;
	struct group_configs *group_configs;
	struct own_configs *own_configs;
	struct restarts *restarts;
	int leader_vip_count;
	char leader_vips[MAX_LEADER_VIPS][48];
	struct release release;
	struct store_process store_process;
	struct vip_monitor *vip_monitor;
	uint32_t vip_seq; /* of leader VIP requests: the high half of the number space */

	struct waiting_request waiting[MAX_WAITING_REQUESTS];
	uint64_t last_request;
	struct forwards *forwards;

	uv_timer_t timer;         /* agent, controller, housekeeping */
	uv_prepare_t before_wait; /* sets it, once for all that happened in a turn of the loop */
	bool is_arm_due;
	uv_signal_t sigterm, sigint;
	bool is_stopping;
	int64_t stop_ms;
	pid_t parent; /* when that ends, this process has no time left */
	int exit_code;
	int64_t start_ms;
	int64_t worked_ms; /* when housekeeping was done last */
	bool is_alone_said;
	bool is_initialising;          /* a `cluster init` is being carried out */
	node_set refused_by;           /* peers that refuse us, or that we refuse as members of another cluster */
	int64_t refused_ms;            /* since when there is one */
	node_set members_met;          /* peers whose hello named our cluster's uuid */
	char strangers[MAX_NODES][48]; /* the other cluster's uuid that a peer's last hello named; "" none */
	bool has_accepted_member;      /* a member of the cluster has linked with us */
};

/* control_main.c */
void control_arm(struct control *c);            /* deadlines may have changed: the timer is set before the loop waits */
void control_exit(struct control *c, int code); /* at once */
void control_stop(struct control *c, int code); /* in order: fenced, leases released, then exit with code */
void control_fill_address(struct vip_addr *a, const char *text);
bool control_load_member(struct control *c, struct err *e); /* read node.json; starts the agent when this node is a member */
void control_set_hello(struct control *c);
bool control_save_voters(struct control *c); /* the agent's voter set, synced; false: not done, logged */

/* deliver.c: frames that have come, from a peer or from this node itself */
void deliver(struct control *c, const char *peer, const char *json, size_t len);
/* What this node says to itself comes in the same order as at its peers, and never from inside a step: deliver_own does that.
 * Both take what they are given. */
void deliver_own_later(struct control *c, const struct frame *f);
void deliver_own_text_later(struct control *c, char *json);
void deliver_own(struct control *c);

/* effects.c: feed the pure cores and carry out what they say */
void effects_agent(struct control *c, const struct agent_event *e);
void effects_controller(struct control *c, const struct event *e);
void effects_send(struct control *c, int node, char *json); /* json is taken */
/* Take or renew the controller's own addresses until deadline_ms, 0: give them up. The number of the request, which vipd
 * answers; 0: there are none. */
uint32_t effects_leader_vips(struct control *c, uint64_t generation, int64_t deadline_ms);
void effects_fresh_heartbeat(struct control *c); /* of a node that is not a member yet */

/* peers.c: handlers of the links */
bool peers_hello(void *arg, const char *peer, const char *json, char *reason, size_t size);
void peers_up(void *arg, const char *peer);
void peers_down(void *arg, const char *peer, const char *reason);
void peers_refused(void *arg, const char *peer, const char *reason);
bool peers_is_outcast(const struct control *c, int64_t now_ms);
/* That a peer is a member of another cluster, and the way out; "" when it is not. Returns buf. */
const char *peers_stranger(const struct control *c, int node, char *buf, size_t size);

/* leadership.c */
void leadership_notified(struct control *c, const char *payload);
void leadership_lost(struct control *c, const char *why);
void leadership_tick(struct control *c);
void leadership_tell_heard(const struct control *c, struct ctl *ctl); /* the last heartbeats, before its first step */
/* Revoke what hangs on the controller lease, then release it, then hand Raft leadership to node. */
void leadership_transfer(struct control *c, int node, const char *why);
void leadership_resign(struct control *c, const char *why); /* the same, to whoever can go on */
void leadership_hand_to(struct control *c, int node);       /* the store's part of it */

/* release.c */
void release_begin(struct control *c, uint64_t generation, int transfer_to); /* then Raft's leadership goes there; NODE_NONE */
void release_store_connected(struct control *c);
void release_finish(struct control *c); /* at the end of this process */
void release_vip_answered(struct control *c, const struct vip_msg *m);

/* ledger.c */
struct store_session *ledger_open(struct control *c);

/* decisions.c */
void decisions_add(struct control *c, const struct commit *k); /* committed with others of this turn of the loop */
void decisions_flush(struct control *c);                       /* now */
/* Records a warning event; group is "" if it concerns the whole cluster. */
void decisions_warn(struct control *c, const char *group, const char *text);

/* persist.c */
/* SQL that reads everything a controller starts from, as one JSON value. Borrowed, static. */
const char *persist_load_sql(void);
uint64_t persist_schema(const char *json); /* the schema's version in what persist_load_sql gave */
int persist_load(struct control *c, const char *json, struct ctl *ctl, struct err *e) MUST_USE;
/* The part of it that only fills ctl, and c's leader_vips: for who looks and does not decide. After an error ctl lacks groups.
 */
int persist_view(struct control *c, const json_t *all, struct ctl *ctl, struct err *e) MUST_USE;
void persist_quote(struct buf *b, const char *text); /* 'text' as an SQL literal */
/* The statement that lets a transaction fail unless generation still rules. */
void persist_guard(struct buf *b, uint64_t generation);

/* membership.c */
struct membership *membership_new(struct control *c);
void membership_free(struct membership *m);
void membership_begin(struct membership *m, const json_t *all); /* a generation was won: the store's records */
void membership_end(struct membership *m);
void membership_tick(struct membership *m);
/* Why a leaving node has not left yet; "" when nothing keeps it. Borrowed until the next call. */
const char *membership_obstacle(const struct membership *m, int node);
/* A policy was set in the store; names of others are fine. */
#define MEMBERSHIP_GONE_POLICY "replace_after_s"
void membership_policy(struct membership *m, const char *name, const char *value);
bool membership_is_leaving(const struct membership *m, int node);
void membership_joined(struct control *c, const char *uuid, const char *profile); /* a join frame came */

/* nodes.c: who the nodes are */
#define NODES_SQL                                                                                                              \
	"'roster', (SELECT json_object('number', (SELECT number FROM roster_number), 'uuid', (SELECT uuid FROM cluster), "     \
	"'nodes', json_group_array(json_object('name', r.name, 'address', r.address, 'role', r.role, 'failure_domain', "       \
	"r.failure_domain, 'raft_id', coalesce(n.raft_id, ''), 'peer_port', peer_port, 'raft_port', raft_port, 'sql_port', "   \
	"sql_port, 'leaving', leaving_at, 'removed', json(iif(removed_at > 0, 'true', 'false'))))) "                           \
	"FROM roster r LEFT JOIN node n ON n.name = r.name),"                                                                  \
	"'revoked', (SELECT json_group_array(serial) FROM certificate WHERE revoked_at > 0 AND "                               \
	"not_after > (unixepoch() - 86400) * 1000)" /* who has expired for a day is refused for that */
void nodes_start(struct control *c);
void nodes_tick(struct control *c);
void nodes_look(struct control *c); /* `mhad join` may have left a roster for a node that runs already */
/* This node has become a member: a roster that it took while it was fresh may be another cluster's. */
void nodes_forget_others(struct control *c);
void nodes_read(struct control *c, const json_t *all); /* the controller's view of the store, with NODES_SQL in it */
bool nodes_is_member(const struct control *c, const char *name);
bool nodes_frame(struct control *c, const char *peer, const char *json, size_t len); /* false: it is another frame */
void nodes_link_up(struct control *c, const char *peer);
void nodes_fill_agent(const struct control *c, struct agent_node *nodes); /* MAX_NODES places */
enum failsafe nodes_load_failsafe(const struct control *c, const char *group);
void nodes_save_failsafe(const struct control *c, const char *group, enum failsafe f);
void nodes_tell_dbd(struct control *c, int index);
void nodes_tell_vipd(struct control *c);
void nodes_tell_store(struct control *c);
/* The roster or the revocations in the store have changed: read them, keep them, tell everybody. Controller only. */
void roster_refresh(struct control *c);

/* revoked.c */
void revoked_load(struct control *c);
bool revoked_take(struct control *c,
                  const json_t *heard); /* a list of serials, or not: then it says nothing. True: some are new */

/* upgrade.c */
void upgrade_connected(struct control *c);                /* the store answers: what does it know? */
void upgrade_loaded(struct control *c, uint64_t version); /* a generation was won over a store of this version */
void upgrade_heard(struct control *c, int node);          /* its heartbeat was kept in c->last */
void upgrade_tick(struct control *c);

/* disk.c */
#define DISK_PERCENT_POLICY "disk_warning_percent"
#define DISK_MB_POLICY      "disk_warning_mb"
#define DISK_LEADER_POLICY  "disk_leader_mb"
void disk_tick(struct control *c);
void disk_policy(struct control *c, const char *name, const char *value); /* as membership_policy */

/* address.c */
void address_tick(struct control *c);

/* fencing.c: the command that ends another host */
struct fencing *fencing_new(struct control *c);
void fencing_free(struct fencing *f);
enum fence_mode fencing_mode(const struct control *c, int node);
void fencing_begin(struct control *c, int node); /* the controller hears how it ended */
void fencing_tick(struct control *c);
enum watchdog_mode fencing_watchdog_mode(const struct control *c);
void fencing_watchdog(struct control *c, const struct agent_action *x);

/* helpers.c: mha-dbd and mha-vipd of this host */
void helpers_connect(struct control *c);

/* notes.c */
void notes_say(struct control *c, const char *text, bool is_bad);
void notes_fill(struct control *c, struct hb_extra *x); /* for the next heartbeat */
void notes_heard(struct control *c, int node, const struct hb_extra *x);

/* standing.c */
#define EVENT_KIND_SCHEMA 6 /* since this version of the schema events have a kind */
void standing_tick(struct control *c);

/* store_ask.c: what the store wants from this process */
#define STORE_ASK_CHANNEL "mha_control"
void store_ask_came(struct control *c, const char *payload);

/* history.c */
void history_tick(struct control *c);
/* SQL: {"counts": [[what, n, ms]...]} of all operations that have ended since the cluster was made; what is [group, kind,
 * result], or [kind, phase] with the time that those phases took. Static. */
const char *history_counts_sql(void);

/* backups.c */
struct backups *backups_new(struct control *c);
void backups_free(struct backups *b);
void backups_tick(struct backups *b);
/* Make one now. r (NULL: nobody asked) is answered when it has ended. */
void backups_begin(struct backups *b, const char *to, struct http_request *r);
json_t *backups_progress(const struct backups *b); /* of the one that is being made; null: none is */

/* forward.c: requests that only the controller can answer */
struct forwards *forwards_new(void);
void forwards_free(struct forwards *f);
void forward_request(struct control *c, struct http_request *r, int node); /* r is taken: to that node */
/* False when the frame is none of forwarding. */
bool forward_frame(struct control *c, const char *peer, const char *json, size_t len);
void forward_link_down(struct control *c, const char *peer);
void forward_tick(struct control *c, int64_t now_ms);

/* core/api */
void api_start(struct control *c); /* before anybody can ask */
void api_tick(struct control *c, int64_t now_ms);
/* Worker threads tell others of alerts or traces: that may take minutes, and they use the control's memory. */
bool api_is_telling(const struct control *c);
void api_finish(struct control *c); /* not while it is */
void api_request(void *arg, struct http_request *r);
void api_answered(void *arg, const struct http_request *r, int status, const char *body);
bool api_is_ours(const struct control *c, const char *method, const char *path); /* a route that names this node */
void api_reply(struct control *c, const struct action *a);
void api_fail_waiting(struct control *c, const char *why);

#endif
