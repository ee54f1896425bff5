/* What the control process and an mha-dbd guard say to each other: one struct dbd_msg per SOCK_SEQPACKET packet, nothing else.
 * control sends requests (seq > 0); the guard answers each exactly once with DBD_REPLY of the same seq, verbs when they have
 * ended. DBD_REPORT (seq 0) comes unasked: at once when the process, role or running verb changes, else every report interval.
 * Replies carry the report as well, as it is after the verb.
 * At most one verb is in progress; another one meanwhile is answered ERR_REFUSED with mode DBD_REPLY_BUSY.
 * DBD_STOP interrupts any verb. */
#ifndef BASE_DBD_MSG_H
#define BASE_DBD_MSG_H

#include "core/base/server_report.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define DBD_MSG_VERSION  8
#define DBD_NAME_SIZE    40
#define DBD_HOST_SIZE    64
#define DBD_MAX_STANDBYS 8
#define DBD_MAX_PEERS    16
#define DBD_ADDRESS_SIZE 48

enum dbd_msg_type {
	/* answered by the guard at once */
	DBD_LEASE = 1,  /* the primary of `epoch` may run until deadline_ns; mode (enum dbd_lease_mode) says what happens then.
	                   deadline_ns <= now: it expires now. Refused when epoch is lower than the stored one. */
	DBD_REPORT_NOW, /* answered with a fresh probe's DBD_REPORT after at most 100 ms, then DBD_REPLY. For grace_ms, a
	                 * replica is probed often until it stops streaming */
	/* verbs, answered when done */
	DBD_CREATE,  /* make the group's first primary: initdb or adopt an existing data directory; left stopped */
	DBD_START,   /* start fenced: as a standby (or stopped recovery), never writable; follows `peer_*` when set */
	DBD_STOP,    /* mode: enum dbd_stop_mode; grace_ms: a fast one becomes immediate after so long, 0: after the instance's
	                stop_limit_s */
	DBD_PROMOTE, /* epoch is stored on disk first; sync_members is set in the same step; then the role becomes primary.
	                From stopped it also starts. Idempotent: a primary of this epoch already is success. */
	DBD_FOLLOW,  /* be a standby of peer_*: started if needed, re-pointed by reload if running; a running primary is refused
	              */
	DBD_DETACH,  /* stop receiving from anyone and report the final received position; keeps running */
	DBD_SYNC_SET, /* sync_members, sync_count: the standbys commits wait for; empty = asynchronous */
	DBD_CHECKPOINT,
	DBD_REWIND,  /* stopped old primary: pg_rewind from peer_*, left stopped and set up to follow it */
	DBD_REBUILD, /* fresh clone from peer_*; the old directory is kept aside until the clone is complete; left stopped */
	DBD_REPLY,
	DBD_REPORT,
	/* answered at once: peers, peer_count are the numeric addresses of the cluster's data nodes (IPv4 or IPv6, this host's
	   own included), which may replicate from the server here. The list replaces the one before. It is kept in the
	   instance's state directory, so a restarted guard knows it, and until the first one comes the nodes of node.yaml and
	   the roster count. The server's rules are written and reloaded as soon as no verb is in progress; that is tried again
	   until it works, whatever the reply said. generation and epoch are not looked at. Send it at every connect and
	   whenever the roster changes; the same list again does nothing. ERR_INVAL: more than DBD_MAX_PEERS, or no numeric
	   address (named). sync_members has the names of these nodes, as many as fit; version 0.1 sends none. */
	DBD_PEERS,
	/* answered at once: the group's configuration document (<state_dir>/config/GROUP/current) or its
	   replication_auth is new. It is put into force
	   as soon as no verb is in progress, and tried again until that works; reports say which version is in force. */
	DBD_CONFIG,
	/* a verb: would the server take the document in <state_dir>/config/GROUP/candidate? Changes nothing. */
	DBD_CONFIG_TRY,
	/* a verb: stop a running standby cleanly and start it as it was. A primary is ERR_REFUSED, a stopped server is fine. */
	DBD_RESTART,
	/* comes unasked, seq 0: something that operators want to find among the events, in text; rc says whether it went well
	 */
	DBD_NOTE,
	/* a verb: could DBD_CREATE adopt the existing database? Its server keeps running. The epoch is ignored, because the
	   group does not exist yet. */
	DBD_CHECK_ADOPTION,
	/* a verb for a stopped server: replace its data, which is kept, by the staged copy with the id `history`; prepare that
	   as DBD_CREATE does, and run before_promote for the next epoch. Reports have on_trial from before the first change,
	   and that history id after the last. Can be repeated after a crash. DBD_START then starts the copy fenced. DBD_PROMOTE
	   with that history id ends the trial, and does not run the hook again. */
	DBD_INSTALL,
	/* a verb for a stopped server: discard the copy on trial, however far it was installed, and leave the instance as it
	   was before. on_trial is cleared last. Can be repeated after a crash. */
	DBD_REVERT,
	/* a verb for a running replica that does not stream: compare it with the primary peer_*. It changes nothing, and any
	   other verb interrupts it. ERR_STRANDED has the evidence that it needs repair; other errors say nothing of its data.
	 */
	DBD_DIAGNOSE
};

/* The mode of DBD_REWIND and DBD_REBUILD: what is known of the data that they replace. */
enum dbd_rejoin_mode {
	DBD_REJOIN_PLAIN = 0, /* nothing, so it may be the only copy of acknowledged commits */
	DBD_REJOIN_KEEP,      /* the old files are kept whole, because the peer's may be damaged */
	DBD_REJOIN_REQUESTED, /* an operator has asked for a reinitialization, a restore or an upgrade */
	DBD_REJOIN_REDUNDANT  /* the peer has every commit of it that was acknowledged */
};

/* The mode of DBD_PROMOTE. In every mode the server ends up on the ordered timeline (0: the next free one) or, where it has
 * begun that timeline already, continues on it: one order never begins two timelines. */
enum dbd_promote_mode {
	DBD_PROMOTE_PLAIN = 0,
	/* A server that was shut down cleanly as a primary starts directly as a primary, on its own timeline and without
	   recovery. Any other server is promoted as usual. */
	DBD_PROMOTE_CONTINUE,
	/* As PLAIN, for the previous primary after its successor has failed to come up: before_promote is not run. */
	DBD_PROMOTE_RETURN,
	/* As PLAIN, for a planned switchover: refused if the rest of the log makes the server differ from the previous primary,
	   which then returns. */
	DBD_PROMOTE_OPTIONAL
};

/* Which commits of the former primary a promoted server may lack. */
enum dbd_loss {
	DBD_LOSS_NONE = 0,
	DBD_LOSS_LOCAL, /* those that did not wait for a replica */
	DBD_LOSS_ANY
};

enum dbd_lease_mode {
	DBD_LEASE_STOP = 0, /* at expiry the primary is stopped `immediate`, then with SIGKILL */
	/* At expiry it is suspended. DBD_STOP, a higher epoch and DBD_SUSPEND_LIMIT_MS then kill it. Other verbs are refused as
	   busy, and a new deadline alone changes nothing. */
	DBD_LEASE_SUSPEND,
	DBD_LEASE_RESUME /* the same, and a suspended primary continues */
};
#define DBD_SUSPEND_LIMIT_MS 60000

/* RESTART is FAST, and reports then have is_restarting, so that the leader does not fail over. */
enum dbd_stop_mode { DBD_STOP_FAST = 1, DBD_STOP_IMMEDIATE, DBD_STOP_RESTART };

/* For whoever finds another system's data: its identifier, the group's. */
#define DBD_FOREIGN_DATA                                                                                                       \
	"the data directory belongs to system identifier %.39s, but the group's is %.39s: move it away to have it "            \
	"reinitialized"

/* The history id of a directory that was found to have diverged. No group has it. */
#define DBD_HISTORY_DIVERGED 1

/* A standby as its primary sees it. */
struct dbd_standby {
	char name[DBD_NAME_SIZE]; /* node name (application_name) */
	uint64_t flushed;         /* position it has on disk */
	uint8_t is_streaming;
	uint8_t is_sync; /* commits wait for it now */
	uint8_t pad[6];
};

/* The other fields go no further than the agent, or it translates them. */
struct dbd_report {
	SERVER_REPORT;
	uint64_t on_trial;     /* the id of the copy that DBD_REVERT would discard; 0: none */
	uint32_t verb_seconds; /* how long the verb in progress has run */
	uint32_t probe_us;     /* how long the last answered probe took; 0: none yet */
	uint16_t sync_count;   /* primary: commits wait for so many of sync_members; 0: for one */
	uint16_t open_files;   /* descriptors of the guard; 0: not known */
	uint8_t verb;          /* enum dbd_msg_type in progress, 0: none */
	uint8_t is_starved;    /* STARTING: recovery waits for something that nobody has sent for long */
	uint8_t may_write;     /* the server was told to become a primary; until it has ended, whatever `role` says */
	uint8_t standby_count;
	struct dbd_standby standbys[DBD_MAX_STANDBYS];
	char upstream[DBD_NAME_SIZE];                        /* node it is set to receive from; "": nobody */
	char sync_members[DBD_MAX_STANDBYS * DBD_NAME_SIZE]; /* comma separated, as in force in the server */
	char last_error[192]; /* of the last verb or start that failed; "" after one that worked */
};

/* Begins the text of a successful DBD_CONFIG_TRY on a running server. The changed settings that only a start applies follow. */
#define DBD_RESTART_NOTE "settings that need a restart: "

#define DBD_REPLY_BUSY 1 /* the mode of a reply: another verb is in progress */

struct dbd_msg {
	uint16_t version;
	uint16_t type;
	uint32_t seq;
	int32_t rc; /* reply: enum err_code */
	int32_t grace_ms;
	uint64_t generation; /* of the controller that ordered it */
	uint64_t epoch;      /* lower than the stored one: ERR_REFUSED */
	int64_t deadline_ns; /* CLOCK_BOOTTIME */
	uint16_t mode;
	uint16_t peer_port;
	uint16_t sync_count;
	uint16_t peer_count; /* DBD_PEERS */
	char peer_node[DBD_NAME_SIZE];
	char peer_host[DBD_HOST_SIZE];
	char system_id[DBD_NAME_SIZE]; /* START, FOLLOW, PROMOTE: the group's; another one in the data directory: ERR_REFUSED */
	char sync_members[DBD_MAX_STANDBYS * DBD_NAME_SIZE]; /* comma separated node names */
	char peers[DBD_MAX_PEERS][DBD_ADDRESS_SIZE];         /* DBD_PEERS */
	char text[256];                                      /* reply: the reason, for people */
	struct dbd_report report;                            /* PROMOTE: only its timeline, the one to begin; 0: any */

	int32_t drain_ms; /* a fast STOP of a primary: open transactions get this long to finish first */
	uint32_t loss;    /* PROMOTE: enum dbd_loss */
	uint64_t history; /* the group's history id; 0: none */
};

/* A reply that says nothing of the verb: another one is in progress. */
bool dbd_msg_is_busy(const struct dbd_msg *m);

#define DBD_IS_ENDED(text) (memchr(text, '\0', sizeof(text)) != NULL)

/* Every text ends within its field, and the report's counts and choices are ones there are. The programs trust each other with
 * the database, not with their memory: whoever receives a message asks this first. */
bool dbd_msg_is_sound(const struct dbd_msg *m);

/* Append a name to a comma-separated list, unless it does not fit. */
void dbd_msg_add_name(char *list, size_t cap, const char *name);

#endif
