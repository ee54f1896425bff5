/* Shared by the files of the PostgreSQL driver. openGauss' driver uses what is the same there: sessions, pg_controldata, the
 * role file, the checks of a data directory. Nobody else includes it. */
#ifndef DRIVERS_POSTGRESQL_PG_H
#define DRIVERS_POSTGRESQL_PG_H

#include "core/base/str.h"
#include "drivers/common/driver.h"
#include "drivers/postgresql/wal.h"

#include <libpq-fe.h>
#include <sys/stat.h>

#define PG_CONF      "server.conf" /* config_file: includes the data directory's postgresql.conf, then overrides it */
#define PG_ROLE_CONF "role.conf"   /* included by it: whom to receive from, whom commits wait for */
#define PG_HBA       "hba.conf"
#define PG_TLS_CONF  "tls.conf"    /* included too */
#define PG_CERT      "server.pem"  /* key, certificate, CA: what the server shows, and with what it connects to others */
#define PG_NEEDED    "needed.conf" /* included too: what the WAL of the primary demands beyond the configured settings */
#define PG_FORK_CONF "fork.conf"   /* included too, once promoted: the timeline that was left */
#define PG_LOG       "server.log"
#define PG_REWINDING "rewinding" /* marker: pg_rewind was writing; the directory is unusable until rebuilt */
#define PG_REBUILDING                                                                                                          \
	"rebuilding"                /* marker: old and new files were changing places; the directory is unusable until rebuilt \
	                             */
#define PG_CREATING      "creating" /* marker: initdb was running in an empty directory */
#define PG_SPACES_MAX    16
#define PG_SPACE_SIZE    200
#define PG_COMMAND_LOG   "command.log"
#define PG_CLONED        "cloned" /* when a clone by command ended well */
#define PG_POLL_MS       2
#define PG_SLOT_SIZE     64
#define PG_SLOTS_MAX     32
#define PG_WAL_NAME      17 /* of a WAL file, without its timeline */
#define PG_PEER_LIMIT_MS 5000
#define PG_OWN_DATABASE  "mha4rdb"   /* see database.h */
#define PG_SHUT_DOWN     "shut down" /* the control file's state after a primary's clean shutdown */

/* printf format and arguments of a WAL position. */
#define PG_LSN                 "%X/%X"
#define PG_LSN_PARTS(position) (unsigned)((position) >> 32), (unsigned)(position)

/* What pg_controldata says. */
struct pg_control {
	char system_id[DBD_NAME_SIZE];
	char state[64];
	uint64_t position; /* the later of the latest checkpoint and the minimum recovery point */
	uint32_t timeline; /* of that position */
	bool is_clean;
	uint64_t checkpoint;
	uint32_t checkpoint_timeline;
	uint32_t segment_bytes, page_bytes; /* of the WAL; 0: not stated */
};

struct pg_slot_seen {
	char name[PG_SLOT_SIZE];
	int64_t used_ms;
	bool was_active; /* somebody has received by it from here */
};

enum pg_permanent_kind {
	PG_PERMANENT_NODE,  /* of node.yaml */
	PG_PERMANENT_GROUP, /* of the group's document */
	PG_PERMANENT_OVER   /* was in the document */
};

/* Physical slots that exist whether they are used or not. */
struct pg_permanent {
	unsigned count;
	struct {
		char name[PG_SLOT_SIZE];
		enum pg_permanent_kind kind;
	} slot[PG_SLOTS_MAX];
};

/* What a replica's copy of a logical slot must have caught up with: the primary's, as seen first. */
struct pg_goal {
	char name[PG_SLOT_SIZE];
	char flushed[24];
	uint32_t xmin;
	bool is_reached;
};

struct pg {
	int (*connect)(struct driver_ctx *ctx, int limit_ms, struct err *e); /* a derivative's pg_connect; NULL: ours */
	const struct pg_scan_dialect *scan_dialect; /* NULL: PostgreSQL's */
	PGconn *conn;
	pid_t conn_pid;            /* the server it belongs to */
	int64_t conn_until_ms;     /* when it has to be closed; 0: never */
	char applied[64];          /* pg_configure: the mark that it has put into force last */
	unsigned major;            /* of the programs; 0 until pg_program_major */
	bool is_prepared;          /* the probe, on this connection */
	char user[64];             /* superuser: the OS user's name */
	struct pg_control control; /* cached while control_ctime and the server stay the same */
	struct timespec control_ctime;
	bool has_control;
	bool lacks_flush_lsn; /* openGauss: the server has no pg_get_flush_lsn() */
	bool lacks_replay_state; /* openGauss: the server cannot say whether replay is paused or delayed */
	struct pg_scan scan;  /* of a stopped server's WAL, valid with `control` */
	struct {
		pid_t pid;
		uint64_t flushed, end;
		uint32_t timeline, end_timeline;
	} durable; /* the probe's last result for a running server */
	struct {
		char owner[80], sessions[160]; /* "role app", and an SQL condition on pg_stat_activity; "": none */
	} override;                            /* of synchronous_commit, as last seen in the catalog */
	int64_t received_stamp; /* last message from upstream as the server counts it, and when it was seen to change */
	int64_t received_seen_ms;
	uint64_t tls_stamp;                      /* pg_upkeep: of the TLS files that the server has read */
	struct pg_slot_seen slots[PG_SLOTS_MAX]; /* pg_upkeep: when each was last in use */
	struct pg_permanent permanent;           /* pg_upkeep: as read last */
	struct pg_goal goals[PG_SLOTS_MAX];      /* pg_upkeep: of goals_since */
	char goals_since[48];
	int64_t login_due_ms; /* pg_observe_service: when to try a new session again */
	struct {
		pid_t pid;
		char file[PG_WAL_NAME]; /* without its timeline; "": it does not wait */
		int64_t since_ms, looked_ms;
	} awaited; /* pg_is_starved */
};

/* What role.conf holds. */
struct pg_role {
	char upstream[DBD_NAME_SIZE]; /* "" nobody */
	char host[DBD_HOST_SIZE];
	char slot[PG_SLOT_SIZE]; /* at the upstream; "" none */
	uint16_t port;
	char sync_members[DBD_MAX_STANDBYS * DBD_NAME_SIZE]; /* comma separated */
	uint16_t sync_count;
	uint32_t timeline; /* that this server was last told to begin or continue; 0: none, or it has had an upstream since */
};

static inline struct pg *pg_of(struct driver_ctx *ctx)
{
	return ctx->own;
}

/* A permanent slot of the group's document: a line "all slot ...". */
struct pg_slot {
	char name[PG_SLOT_SIZE];
	bool is_logical;
	char plugin[PG_SLOT_SIZE], database[PG_SLOT_SIZE]; /* logical ones only, like epoch: the one it belongs to */
	uint64_t epoch;
};
struct pg_slots {
	unsigned count;
	struct pg_slot slot[PG_SLOTS_MAX];
};
/* permanent.c: those in text; ret holds PG_SLOTS_MAX. Returns how many. */
unsigned pg_slots_parse(const char *text, struct pg_slot *ret);

/* connect.c. The connection is kept open and made anew when the server is another one; a statement that takes longer than
 * limit_ms loses it. ERR_UNREACHABLE, ERR_TIMEOUT, ERR_SQL. */
int pg_connect(struct driver_ctx *ctx, int limit_ms, struct err *e) MUST_USE;
/* The kept connection belongs to the running server, which has not closed it. */
bool pg_is_connected(struct driver_ctx *ctx);
void pg_disconnect(struct pg *pg);
/* The beginning and the end of every driver that speaks libpq: ctx->own, for this process' own user. */
int pg_open_session(struct driver_ctx *ctx, struct err *e) MUST_USE;
void pg_close_session(struct driver_ctx *ctx);
/* Another session, in one of the server's databases. *ret is returned: PQfinish. */
int pg_connect_database(struct driver_ctx *ctx, const char *database, int limit_ms, PGconn **ret, struct err *e) MUST_USE;
/* One statement; *ret (may be NULL) is returned: PQclear. */
int pg_query(struct driver_ctx *ctx, const char *sql, int limit_ms, PGresult **ret, struct err *e) MUST_USE;
/* The same on any connection. ERR_SQL: the server refused it. */
int pg_run(PGconn *conn, const char *sql, int limit_ms, PGresult **ret, struct err *e) MUST_USE;
/* The first field of the first row, "" for none. */
int pg_query_text(struct driver_ctx *ctx, const char *sql, char *buf, size_t cap, struct err *e) MUST_USE;
int pg_query_true(struct driver_ctx *ctx, const char *sql, bool *ret, struct err *e) MUST_USE;
/* Repeat the query until it is true. ERR_TIMEOUT has the text `failure`. */
int pg_wait_true(struct driver_ctx *ctx, const char *sql, int limit_ms, int every_ms, const char *failure,
                 struct err *e) MUST_USE;
int pg_is_standby(struct driver_ctx *ctx, bool *ret, struct err *e) MUST_USE;
/* A connection to a peer as the replication user (database.h). *ret is returned: PQfinish. ERR_UNREACHABLE, also for a
 * peer that does not answer in time. */
int pg_connect_peer(struct driver_ctx *ctx, const struct dbd_msg *order, int limit_ms, PGconn **ret, struct err *e) MUST_USE;
/* Whether role's upstream answers but denies a replication connection, and its reason. */
bool pg_is_login_refused(const struct driver_ctx *ctx, const struct pg_role *role, char *reason, size_t size);
/* A session as PQconnectStartParams wants it described. *ret is returned: PQfinish. */
int pg_open(const char *const *keys, const char *const *values, int limit_ms, PGconn **ret, struct err *e) MUST_USE;

/* Append " key='value'" to a connection string. */
void pg_conninfo_add(struct buf *b, const char *key, const char *value);
/* How a peer's server is reached as the replication user, for libpq and the programs that use it. */
void pg_peer_conninfo(const struct driver_ctx *ctx, const char *host, uint16_t port, const char *options, struct buf *out);
/* The same with the database, and with server settings under which a session can run or pause for any length of time. */
void pg_session_conninfo(const struct driver_ctx *ctx, const struct dbd_msg *peer, const char *options, struct buf *out);

/* control.c */
/* What pg_controldata says, in its own words. */
int pg_ask_control(struct driver_ctx *ctx, const char *data_dir, struct buf *out, struct err *e) MUST_USE;
int pg_read_control(struct driver_ctx *ctx, const char *data_dir, struct pg_control *ret, struct err *e) MUST_USE;
/* Parse pg_controldata's output. */
int pg_parse_control(const char *text, struct pg_control *ret, struct err *e) MUST_USE;
/* ERR_REFUSED naming both when the data directory's system identifier is not the order's; an order without one accepts any. */
int pg_check_system_id(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e) MUST_USE;
/* ERR_NOTFOUND names a missing program and bin_dir. buf: DRIVER_PATH_SIZE, the path. */
int pg_find_program(const struct driver_ctx *ctx, const char *name, char *buf, struct err *e) MUST_USE;
/* Of the programs in bin_dir; ERR_REFUSED names an unsupported version. */
int pg_program_major(struct driver_ctx *ctx, unsigned *ret, struct err *e) MUST_USE;
/* The data directory's PG_VERSION and the programs' major version agree; *ret_major. */
int pg_check_version(struct driver_ctx *ctx, unsigned *ret_major, struct err *e) MUST_USE;

/* settings.c */
int pg_role_read(const struct driver_ctx *ctx, struct pg_role *ret, struct err *e) MUST_USE;
int pg_role_write(struct driver_ctx *ctx, const struct pg_role *role, bool *ret_changed, struct err *e) MUST_USE;
int pg_role_set_upstream(struct pg_role *role, const struct dbd_msg *order, struct err *e) MUST_USE;
int pg_role_set_sync(struct pg_role *role, const struct dbd_msg *order, struct err *e) MUST_USE;
/* text as a value in a configuration file. */
void pg_add_setting(struct buf *b, const char *text);
/* As PostgreSQL wants them, unquoted; "" for none. */
void pg_role_conninfo(const struct driver_ctx *ctx, const struct pg_role *role, struct buf *out);
void pg_role_sync_names(const struct pg_role *role, struct buf *out);
/* server.conf, with all that it includes, and hba.conf from the configuration. Nothing in the data directory. */
int pg_conf_write(struct driver_ctx *ctx, struct err *e) MUST_USE;
/* pg_conf_write for a start: postgresql.auto.conf must not override what is ours. */
int pg_settings_write(struct driver_ctx *ctx, struct err *e) MUST_USE;
/* Reload role.conf and wait until this session sees it in force. */
int pg_role_reload(struct driver_ctx *ctx, const struct pg_role *role, struct err *e) MUST_USE;
/* Lines of postgresql.auto.conf without those that set something of ours; false when nothing was left out. */
bool pg_strip_auto_conf(const struct driver_ctx *ctx, const char *text, struct buf *out);

/* sync.c: wait until every process of a primary acts on the sync members in force; *ret_position: from here commits wait for
 * them. */
int pg_sync_settle(struct driver_ctx *ctx, const struct pg_role *role, int settle_ms, uint64_t *ret_position,
                   struct err *e) MUST_USE;
/* Where a primary writes now. */
int pg_sync_position(struct driver_ctx *ctx, uint64_t *ret, struct err *e) MUST_USE;
/* The checkpointer, which switches waiting for standbys on and off for everybody, has nothing left to do. */
int pg_wait_checkpointer(struct driver_ctx *ctx, int limit_ms, struct err *e) MUST_USE;

/* start.c */
/* Start as a standby of order's peer, or of nobody, and wait until it answers. ERR_TIMEOUT: it runs but does not answer yet;
 * ERR_IO: it ended, with the reason from its log. */
int pg_start_fenced(struct driver_ctx *ctx, const struct dbd_msg *order, bool has_peer, int limit_ms, struct err *e) MUST_USE;
/* Start as a primary on its own timeline, with the order's sync members. The guard allows this only during a promotion. */
int pg_start_primary(struct driver_ctx *ctx, const struct dbd_msg *order, uint32_t timeline, int limit_ms,
                     struct err *e) MUST_USE;
int pg_stop_and_wait(struct driver_ctx *ctx, int limit_ms, struct err *e) MUST_USE;
/* standby.signal, durably: from here no start of this directory is writable. */
int pg_mark_standby(const char *data_dir, struct err *e) MUST_USE;
/* pg_start_fenced's and others' check that the directory is whole: ERR_REFUSED names the interrupted operation. */
int pg_check_whole(const struct driver_ctx *ctx, struct err *e) MUST_USE;
/* "a rewind" or another operation that has left the data directory unusable; NULL: none. */
const char *pg_interrupted(const struct driver_ctx *ctx);
bool pg_has_cluster(const struct driver_ctx *ctx);
/* The data directory holds at least part of a database, or cannot be read. */
bool pg_has_remains(const struct driver_ctx *ctx);
/* <data_dir>/<name> into buf of DRIVER_PATH_SIZE. Returns buf. */
char *pg_data_path(const struct driver_ctx *ctx, const char *name, char *buf);
bool pg_data_has(const struct driver_ctx *ctx, const char *name);
/* Remove the postmaster.pid of a server that has exited. */
int pg_remove_stale_pid_file(const struct driver_ctx *ctx, struct err *e) MUST_USE;
/* server.log, or the file of the user's logging collector if that is newer. buf: DRIVER_PATH_SIZE. Returns buf. */
char *pg_server_log_path(const struct driver_ctx *ctx, char *buf);

/* create.c: before an interrupted creation is cleared away. The directory may hold a real database by now, restored by an
 * operator or from a snapshot. */
int pg_set_aside_unfinished(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e) MUST_USE;

/* starved.c: has the running server's recovery waited in vain for one and the same WAL file for long? To be asked every few
 * seconds at least. */
bool pg_is_starved(struct driver_ctx *ctx);

/* half_wal.c: the newest timeline's first file was received by half when its upstream went away. */
bool pg_has_half_wal(const struct driver_ctx *ctx);
/* Remove such files of a stopped server: it recovers from the older timeline's, which have more. */
int pg_drop_half_wal(const struct driver_ctx *ctx, struct err *e) MUST_USE;

/* timelines.c: the next promotion begins this timeline or a later one. */
int pg_timelines_take(const struct driver_ctx *ctx, uint32_t wanted, struct err *e) MUST_USE;
/* No promotion came of it: a server without it would look for that timeline, and end or wait for ever. */
int pg_timelines_release(const struct driver_ctx *ctx, struct err *e) MUST_USE;
/* The newest of which pg_wal has a history, 0: none. A primary's own. */
uint32_t pg_timelines_newest(const struct driver_ctx *ctx);
/* The same without placeholders; 1 if there is no history. */
uint32_t pg_timelines_newest_begun(const struct driver_ctx *ctx);
/* Remove the files of a timeline on which a stopped server has not accepted any write. */
int pg_timelines_discard(const struct driver_ctx *ctx, uint32_t timeline, struct err *e) MUST_USE;
/* Write mha.parent for the next start or reload. */
int pg_timelines_set_parent(const struct driver_ctx *ctx, uint32_t parent, struct err *e) MUST_USE;
/* Where timeline left another one; {0}: its history does not say. */
struct pg_fork {
	uint32_t timeline;
	uint64_t position;
};
int pg_timelines_fork(const struct driver_ctx *ctx, uint32_t timeline, struct pg_fork *ret, struct err *e) MUST_USE;
/* Clients of a primary find the timeline that it left in its setting mha.parent, a moment later. Of pg_upkeep too: a promotion
 * may end without an order that has seen its end. */
int pg_timelines_tell(struct driver_ctx *ctx, struct err *e) MUST_USE;
/* Before others see it: where a file only takes the number of `timeline`, put the real history if that of newest tells it. */
int pg_timelines_complete(const struct driver_ctx *ctx, uint32_t timeline, uint32_t newest, struct err *e) MUST_USE;

/* archive.c, of pg_upkeep: the archive gets a history for every number below a primary's own timeline, and none that it refuses
 * holds up WAL. */
int pg_archive_keep(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* command.c: run a command of the configuration for data directory dir; order names the peer, if any. */
int pg_run_command(struct driver_ctx *ctx, const struct config_command *c, const char *dir, const struct dbd_msg *order,
                   struct err *e) MUST_USE;

/* clone.c: a copy of the group's database in dir, which does not exist. */
int pg_clone(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct err *e) MUST_USE;
/* rebuild.c: dir holds the order's database, and from here on starts as a standby only. */
int pg_check_clone(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct err *e) MUST_USE;

/* rebuild.c: the copy at <data_dir>/SWAP_NEW becomes the data directory, with this node's links. */
struct pg_layout;
int pg_take_copy(const struct driver_ctx *ctx, const struct pg_layout *layout, const char *copy, struct err *e) MUST_USE;
/* The same for a directory that may hold a database, after pg_auto_conf_save. */
int pg_exchange(struct driver_ctx *ctx, const char *clone, struct err *e) MUST_USE;

/* tablespace.c */
/* The symbolic links in a data directory that lead to more of its data, for set_aside.h. */
extern const char *const pg_linked_dirs[];
struct pg_spaces {
	unsigned count;
	char path[PG_SPACES_MAX][PG_SPACE_SIZE];
	char option[PG_SPACES_MAX][2 * PG_SPACE_SIZE + 40]; /* for pg_basebackup */
};
/* The peer's tablespaces, with room for copies of them here. */
int pg_spaces_prepare(struct driver_ctx *ctx, const struct dbd_msg *peer, struct pg_spaces *ret, struct err *e) MUST_USE;
/* ERR_REFUSED if replicas could not copy this database's tablespaces. */
int pg_spaces_check(const struct driver_ctx *ctx, struct err *e) MUST_USE;
/* Remove the copies of a clone that failed. */
void pg_spaces_discard(const struct pg_spaces *s);
/* Put the copies that clone links to into their places. */
int pg_spaces_exchange(const char *clone, struct err *e) MUST_USE;
/* Then remove the instance's tablespaces that clone lacks, so that their locations can be used again. */
int pg_spaces_release(const struct driver_ctx *ctx, const char *clone, struct err *e) MUST_USE;
/* The location is missing, empty, or used by this instance. */
bool pg_space_is_available(const struct driver_ctx *ctx, const char *space);

/* slots.c */
/* buf: PG_SLOT_SIZE. Returns buf. */
char *pg_slot_name(const char *node, char *buf);
/* Append the statements that create a physical slot unless it exists. */
void pg_slot_add_create(struct buf *sql, const char *slot);
/* This node's slot at the order's peer; sets role->slot. */
void pg_slot_claim(struct driver_ctx *ctx, const struct dbd_msg *order, struct pg_role *role);
int pg_upkeep(struct driver_ctx *ctx, struct err *e);

/* paused.c, of pg_upkeep: PostgreSQL has paused a replica's replay because of settings that are lower than the primary's: it
 * starts again with higher ones. */
int pg_replay_keep(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* paused.c: the server has exited. If the control file demands higher settings than it had, raise them for the next start and
 * return true. */
bool pg_learn_needed(struct driver_ctx *ctx);

/* permanent.c */
int pg_permanent_read(struct driver_ctx *ctx, struct pg_permanent *ret, struct err *e) MUST_USE;
bool pg_permanent_has(const struct pg_permanent *p, const char *name);
/* Those that are over, as soon as nobody uses them. */
int pg_permanent_drop(struct driver_ctx *ctx, struct pg_permanent *p, struct err *e) MUST_USE;

/* logical.c: logical slots of the group's document. */
/* Make and drop what is due here. What consumers have lost, or would lose if this replica took over, is worse news than what
 * ret says: it replaces that. */
int pg_logical_keep(struct driver_ctx *ctx, bool is_standby, struct dbd_report *ret, struct err *e) MUST_USE;
const struct pg_slot *pg_slots_find(const struct pg_slots *s, const char *name);
/* Those of text, a document. */
void pg_logical_want(const char *text, struct pg_slots *ret);
/* Those that are here because of the document: name and epoch. */
int pg_logical_read_made(const struct driver_ctx *ctx, struct pg_slots *ret, struct err *e) MUST_USE;
int pg_logical_write_made(const struct driver_ctx *ctx, const struct pg_slots *made, struct err *e) MUST_USE;
/* Could the running server make the logical slots of text, a document? */
int pg_logical_try(struct driver_ctx *ctx, const char *text, struct err *e) MUST_USE;

/* logical_copy.c: before a stopped server starts: take over the slots of peer, a primary (NULL: of nobody), and remove those
 * that are no longer in the document. */
int pg_logical_load(struct driver_ctx *ctx, const struct dbd_msg *peer, struct err *e) MUST_USE;
bool pg_logical_is_here(const struct driver_ctx *ctx, const char *name);

/* logical_ready.c */
/* Of pg_upkeep: move a replica's slots on as the primary's are, and note which of them a promotion may use. */
int pg_logical_track(struct driver_ctx *ctx, const struct pg_role *role, struct err *e) MUST_USE;
/* A replica's slots that a promotion may use now: their names. */
int pg_logical_read_ready(struct driver_ctx *ctx, struct pg_slots *ret, struct err *e) MUST_USE;
/* After a planned restart: wait until the slots can be used again, and leave a note if they cannot. */
void pg_logical_wait(struct driver_ctx *ctx);
/* Before a standby is promoted to epoch: drop the slots that its consumers cannot rely on. */
int pg_logical_judge(struct driver_ctx *ctx, uint64_t epoch, struct err *e) MUST_USE;
/* Right after that. The old primary sent changes to consumers as soon as they were on its own disk. One that was ahead of this
 * replica goes on from where it was, by position, and would miss what is written here up to there: so the next whole WAL file
 * is left empty. */
void pg_logical_leap(struct driver_ctx *ctx, uint64_t epoch);

/* examine.c */
void pg_use_own_socket(struct driver_ctx *ctx);
void pg_examine(struct driver_ctx *ctx, struct doctor *d);
int pg_knock(struct driver_ctx *ctx, struct err *e);
int pg_read_lsn(const char *text, uint64_t *ret, struct err *e) MUST_USE;
uint64_t pg_parse_lsn(const char *text); /* 0: it is none */
/* Set ret's sync_members and sync_count from a value of synchronous_standby_names. */
void pg_parse_sync_names(const char *text, struct dbd_report *ret);
void pg_probe(struct driver_ctx *ctx, struct dbd_report *ret);
int pg_create(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int pg_start(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int pg_restart(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int pg_promote(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int pg_follow(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int pg_detach(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int pg_sync_set(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int pg_checkpoint(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int pg_rewind(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int pg_rebuild(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);

/* Report process and fault, and what the control file says. Returns whether that is usable; it is then in pg_of(ctx)->control. */
bool pg_probe_control(struct driver_ctx *ctx, struct dbd_report *ret);

/* The driver's repair, for PostgreSQL. */
int pg_repair(struct driver_ctx *ctx, struct err *e);

int pg_configure(struct driver_ctx *ctx, struct dbd_report *ret, struct err *e);

int pg_config_try(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);

#endif
