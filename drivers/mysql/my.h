/* Shared by the files of the MySQL and MariaDB driver; nobody else includes it. */
#ifndef DRIVERS_MYSQL_MY_H
#define DRIVERS_MYSQL_MY_H

#include "core/base/str.h"
#include "drivers/common/driver.h"
#include "drivers/mysql/call.h"
#include "drivers/mysql/flushed.h"
#include "drivers/mysql/gtid.h"
#include "drivers/mysql/peer.h"

#include <jansson.h>
#include <string.h>

#define MY_CONF       "server.cnf" /* the server's only option file */
#define MY_CERT       "server.pem" /* key and certificate that the server shows to others, unless `settings` name some */
#define MY_ROLE       "role"       /* whom to receive from, whom commits wait for */
#define MY_LOG        "server.log"
#define MY_LOCK       "replication.lock"
#define MY_CREATING   "creating"   /* mark: an empty directory was being filled */
#define MY_REBUILDING "rebuilding" /* mark: old and new files were changing places */
#define MY_ADOPTED    "adopted"    /* mark: the adopted database has not been started yet */
/* beside the socket */
#define MY_APPLIED  "settings.json" /* the settings of the group's document that are in effect */
#define MY_PROMOTED "promoted"      /* mark: this server process is the primary, even if read_only has been set */
/* in the data directory */
#define MY_ID       "mha.id"       /* the database's name and this copy's server id */
#define MY_FENCED   "mha.fenced"   /* there from before each start until just before anybody may write */
#define MY_STARTING "mha.starting" /* there until a start has done everything (half_start.c) */
#define MY_FINAL    "mha.final"    /* the position at which my_halt left it, until its next start */
#define MY_BASE     "mha.base"     /* the transactions that it had at its last start or halt: its logs may begin later */
#define MY_SEED     "mha.seed"     /* a clone's transactions, until its first start */

/* For the command line of a server that runs statements of its own or of ours, whatever `settings` has for applications. */
#define MY_PLAIN_SESSIONS                                                                                                      \
	"--transaction-read-only=OFF", "--autocommit=ON", "--sql-mode=", "--max-join-size=18446744073709551615",               \
	        "--loose-sql-safe-updates=OFF", "--loose-max-statement-time=0", "--completion-type=NO_CHAIN"

#define MY_POLL_MS       5
#define MY_QUERY_MS      2000
#define MY_STATEMENT_MS  10000 /* for those that wait for threads or the disk */
#define MY_PEER_LIMIT_MS 3000
#define MY_SETTLE_MS     300 /* before an account is restored: a script may be about to create it again */
#define MY_USER_SIZE     33  /* MySQL's longest user name */
#define MY_PATH_SIZE     (DRIVER_PATH_SIZE + 64)

/* What differs between the flavours: names and statements. flavour.c has them in this order. */
struct my_flavour {
	const char *engine, *program, *log_reader; /* engine is also the name of the client program */
	bool is_mariadb;
	unsigned max_acks; /* commits can wait for so many replicas */
	/* columns of the receiver's status */
	const char *io_running, *sql_running, *received, *source_host, *source_port, *source_user, *source_certificate;
	const char *receiver;        /* the receiver's status */
	const char *heartbeats;      /* grows with each sign of life from upstream */
	const char *standbys;        /* who receives from here: User is the node's name, Host and Port are its server's */
	const char *executed;        /* all transactions in the log, for comparing histories */
	const char *wait;            /* until these transactions are applied, so many seconds; 0 then */
	const char *source;          /* receive from this host, port, as this user */
	const char *source_tls;      /* added to the source: 1 whether it is encrypted, 2 certificate and key file */
	const char *source_again;    /* the same while the applier goes on; NULL: it has to stop */
	const char *resume;          /* a former primary goes on receiving after what it has written itself */
	const char *receiver_thread; /* id of the one that has to be killed to end at once; NULL: none has to */
	const char *start_io, *stop_io, *stop, *start, *start_sql, *forget;
	const char *is_fenced, *unfence;
	const char *fence[2];                        /* return when no commit is under way, and none can begin */
	const char *let_admin, *shut_admin;          /* whether administrators may write behind the fence */
	const char *mark[4];                         /* a promotion: 1 database, 2 epoch */
	const char *semi_on, *semi_off, *semi_is_on; /* commits wait for acknowledgements, for how many */
	/* The last digit of a timeout of 49 days tells replicas whether members may come in (accounts.c), and whether the
	 * server has been promoted. */
	const char *open_doors, *has_open_doors, *is_promoted;
	const char *waiting;          /* so many commits wait for an acknowledgement */
	const char *ack_on, *ack_off; /* this replica acknowledges; counts from its next connection on */
	const char *ack_is_on;
	const char *connections;   /* max_connections, max_user_connections, and how many there are */
	const char *applier_error; /* the cause, where the receiver's status has only a summary; NULL: it has the cause */
	const char *skips_errors;  /* the variable that makes the applier ignore errors; "": none */
	const char *committed;     /* the part of `executed` that is on disk; NULL: see flushed.h */
	const char *install[3];    /* program and options that make a database, after the option file */
	const char *by_socket;     /* an account that an OS user has through the socket */
	const char *grants, *table_grant;
	/* From the grant tables, for an appended condition. `admins` counts those that can log in through the socket.
	 * `accounts` has user, host, ssl_type, has a password, is locked, and is otherwise as accounts.c creates it. */
	const char *admins, *accounts;
	const char *admin_privileges; /* comma separated, quoted: what mha-dbd needs besides those that both servers have */
	const char *event_grant;      /* lets an account read `events`; may be NULL */
	const char *events;           /* key and status of each scheduled event (events.c) */
	const char *drop_password;    /* of the accounts that match an appended condition, which become ordinary ones */
	const char *session;          /* completes the settings of our sessions */
	const char *reload_tls;
	const char *refusal; /* the variable that makes this server refuse writes; "": none */
};

/* In MY_ROLE. */
struct my_role {
	char upstream[DBD_NAME_SIZE]; /* "" nobody */
	char host[DBD_HOST_SIZE];
	unsigned port;
	unsigned sync_count;
	char sync_members[DBD_MAX_STANDBYS * DBD_NAME_SIZE];
};

struct my_id {
	char system[DBD_NAME_SIZE];
	unsigned server;
};

struct my {
	const struct my_flavour *f;
	MYSQL *conn;
	pid_t conn_pid;
	char user[64];
	bool is_keeper; /* it has seconds, verbs have hours */
	bool is_halting; /* connections to replicas are kept, as the keeper keeps them */
	struct buf aim; /* the keeper waits until this is applied, since when; for as long as the connection lasts */
	int64_t aim_ms;
	char heard[96]; /* what changes with each message from upstream, and when it was seen to */
	int64_t heard_ms;
	unsigned stuck; /* how often in a row commits were seen to wait in vain */
	unsigned quiet; /* how often in a row nothing came from an upstream that takes no sessions, at which position */
	uint64_t quiet_at;
	bool was_attached;     /* the keeper last saw the receiver and the applier running */
	unsigned source_waits; /* how often in a row the upstream's promotion was waited for in vain */
	/* durability.c */
	uint64_t replicated;  /* position that enough synchronous replicas have */
	uint64_t catch_up_to; /* position that they need before a fault ends; 0: not set */
	unsigned strangers;   /* how often in a row a replica that is not synchronous was acknowledging */
	struct flushed flushed;
	MYSQL *fence; /* halt.c: holds the lock that stops commits */
	struct peer peers[PEER_COUNT];
	bool has_certificate; /* my_open_peer: the last connection was made with this node's certificate */
	unsigned lockouts;    /* how often in a row our account could not be restored */
	/* What a stopped server's files said, and when MY_ID, which every start replaces, had last changed by then. */
	struct dbd_report stopped;
	struct timespec stopped_ctime;
};

static inline struct my *my_of(struct driver_ctx *ctx)
{
	return ctx->own;
}

/* Everything between the servers is encrypted (node.yaml: replication_tls). */
static inline bool my_is_encrypted(const struct driver_ctx *ctx)
{
	return strcmp(ctx->inst->replication_tls, "required") == 0;
}

/* flavour.c; borrowed */
const struct my_flavour *my_flavour_of(const char *engine);

/* connect.c. Every statement has a limit; one that takes longer loses its connection. ERR_UNREACHABLE, ERR_TIMEOUT, ERR_SQL;
 * ERR_REFUSED: this user may not log in; ERR_NOMEM: the server has too many connections. */
int my_open(const struct call_address *to, int limit_ms, MYSQL **ret, struct err *e) MUST_USE;
int my_open_own(struct driver_ctx *ctx, int limit_ms, MYSQL **ret, struct err *e) MUST_USE; /* by its socket */
/* The same, but ERR_REFUSED also if the account lacks privileges. */
int my_open_admin(struct driver_ctx *ctx, int limit_ms, MYSQL **ret, struct err *e) MUST_USE;
/* Another server, with the encryption and the certificate that the group's settings call for. */
int my_open_peer(struct driver_ctx *ctx, const struct call_address *to, int limit_ms, MYSQL **ret, struct err *e) MUST_USE;
int my_run(MYSQL *conn, const char *sql, int limit_ms, MYSQL_RES **ret, struct err *e) MUST_USE;
int my_connect(struct driver_ctx *ctx, int limit_ms, struct err *e) MUST_USE;
void my_disconnect(struct my *my);
bool my_is_closed(MYSQL *conn); /* an idle connection, by the server */
/* Around whatever is run on the own connection directly: a statement that hung loses it, its answer may still come. Returns rc.
 */
int my_keep(struct driver_ctx *ctx, int rc) MUST_USE;
/* *ret (may be NULL) is returned: mysql_free_result. */
int my_query(struct driver_ctx *ctx, const char *sql, int limit_ms, MYSQL_RES **ret, struct err *e) MUST_USE;
/* The first field of the first row, "" for none. */
int my_text(MYSQL *conn, const char *sql, int limit_ms, struct buf *out, struct err *e) MUST_USE;
int my_query_number(struct driver_ctx *ctx, const char *sql, long long *ret, struct err *e) MUST_USE;
/* The server's replication user at a node. *ret is returned: mysql_close. */
int my_connect_peer(struct driver_ctx *ctx, const char *node, const char *host, unsigned port, MYSQL **ret,
                    struct err *e) MUST_USE;
/* By name; "" when there is none. Borrowed from row. */
const char *my_field(MYSQL_RES *r, MYSQL_ROW row, const char *name);
char *my_socket_path(const struct driver_ctx *ctx, char buf[108]);
/* Append text as a string literal. */
void my_add_literal(struct buf *sql, const char *text);

/* role.c */
int my_role_read(const struct driver_ctx *ctx, struct my_role *ret, struct err *e) MUST_USE;
int my_role_write(const struct driver_ctx *ctx, const struct my_role *role, struct err *e) MUST_USE;
int my_role_set_upstream(struct my_role *role, const struct dbd_msg *order, struct err *e) MUST_USE;
bool my_is_member(const struct my_role *role, const char *node);
bool my_has_id(const char *data_dir);
int my_id_read(const char *data_dir, struct my_id *ret, struct err *e) MUST_USE;
/* With a server id that nobody has had: a copy that gets a new one never writes under an old one's numbers. */
int my_id_write(const char *data_dir, const char *system, struct err *e) MUST_USE;
int my_check_system_id(const struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e) MUST_USE;
/* A file beside the socket; buf: MY_PATH_SIZE. Returns buf. */
char *my_run_path(const struct driver_ctx *ctx, const char *name, char *buf);
int my_write_json(const char *path, const json_t *value, struct err *e) MUST_USE;
/* Begins strtok_r over the lines of a buffer that may be empty. */
char *my_first_line(struct buf *lines, char **save);
/* Verbs and the keeper take turns at the server's replication. *ret_fd: close gives it back, as does the process' end. */
int my_lock(const struct driver_ctx *ctx, int *ret_fd, struct err *e) MUST_USE;

/* start.c */
/* Store the running server's transactions in MY_BASE. */
int my_write_base(struct driver_ctx *ctx, struct err *e) MUST_USE;
/* Add MY_BASE. ERR_NOTFOUND: the server has never been started on this directory. */
int my_read_base(const struct driver_ctx *ctx, struct gtid_set *set, struct err *e) MUST_USE;
/* buf: MY_PATH_SIZE. Programs lie in bin_dir or beside it. ERR_NOTFOUND names bin_dir. */
int my_find_program(const struct driver_ctx *ctx, const char *name, char *buf, struct err *e) MUST_USE;
/* A file in the data directory; buf: MY_PATH_SIZE. Returns buf. */
char *my_data_path(const struct driver_ctx *ctx, const char *name, char *buf);
bool my_has_database(const struct driver_ctx *ctx);
/* ERR_REFUSED: the data directory has no database, or an incomplete one. */
int my_check_whole(const struct driver_ctx *ctx, struct err *e) MUST_USE;
int my_set_fenced(const struct driver_ctx *ctx, struct err *e) MUST_USE;
/* Start unable to write, attached to nobody, with everything applied that it had received. An interrupted start is gone on
 * with, or the server ended first. extra: more options, NULL-terminated, or NULL. */
int my_start_fenced(struct driver_ctx *ctx, const struct dbd_msg *order, const char *const *extra, struct err *e) MUST_USE;
int my_stop_and_wait(struct driver_ctx *ctx, struct err *e) MUST_USE;
int my_kill_and_wait(struct driver_ctx *ctx, struct err *e) MUST_USE;
/* Whether a server with this value of read_only is the primary. */
bool my_counts_as_primary(const struct driver_ctx *ctx, bool is_read_only);
int my_mark_promoted(const struct driver_ctx *ctx, struct err *e) MUST_USE;
int my_is_primary(struct driver_ctx *ctx, bool *ret, struct err *e) MUST_USE;
/* ERR_REFUSED, ending in `why`, on a primary. */
int my_require_replica(struct driver_ctx *ctx, const char *why, struct err *e) MUST_USE;
/* What every start has to do once the server answers. A server for which that fails is ended, unless it is only busy: then who
 * comes next goes on. */
int my_complete_start(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* half_start.c */
/* The server runs and its start was finished. Only then it may be used. */
bool my_has_started(const struct driver_ctx *ctx);
/* *ret_fd: to be closed when the start has been finished or given up. -1: the keeper has just finished it. */
int my_begin_start(const struct driver_ctx *ctx, int *ret_fd, struct err *e) MUST_USE;
int my_finish_start(const struct driver_ctx *ctx, struct err *e) MUST_USE;
/* A server whose start is interrupted from here on cannot be gone on with. Nothing when it has started. */
int my_spoil_start(const struct driver_ctx *ctx, struct err *e) MUST_USE;
bool my_is_spoiled(int fd);
/* For the keeper: finish a start that nobody goes on with, or end the server. */
int my_mend_half_start(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* receive.c */
/* What this server has: applied, and received but not applied yet. */
int my_history(MYSQL *conn, const struct my_flavour *f, int limit_ms, struct gtid_set *ret, struct err *e) MUST_USE;
/* The same from what the server has answered to f->executed and then to f->receiver, whose rows can be read again. */
int my_history_of(const struct my_flavour *f, const struct buf *executed, MYSQL_RES *receiver, struct gtid_set *ret,
                  struct err *e) MUST_USE;
/* Whether this row of f->receiver shows an applier that an error has stopped. */
bool my_has_applier_error(const struct my_flavour *f, MYSQL_RES *receiver, MYSQL_ROW row);
/* The applier's error without the statement that failed. cause: replaces the row's message, or NULL. Returns buf. */
#define MY_APPLIER_ERROR_SIZE 300
char *my_applier_error(MYSQL_RES *receiver, MYSQL_ROW row, const char *cause, char buf[MY_APPLIER_ERROR_SIZE]);
/* my_history for this node's server, and only what is in its binary log. */
int my_own_history(struct driver_ctx *ctx, struct gtid_set *ret, struct err *e) MUST_USE;
int my_executed(struct driver_ctx *ctx, struct gtid_set *ret, struct err *e) MUST_USE;
/* user: MY_USER_SIZE. The account with which the server streams from the role's upstream; "": it does not. */
int my_receiving_user(struct driver_ctx *ctx, const struct my_role *role, char *user, struct err *e) MUST_USE;
/* Until the applier has applied `aim`. ERR_SQL: it has stopped. */
int my_wait_applied(struct driver_ctx *ctx, const char *aim, int limit_ms, struct err *e) MUST_USE;
/* Nothing more arrives. At once, also from a host that is gone. */
int my_stop_receiver(struct driver_ctx *ctx, int limit_ms, struct err *e) MUST_USE;
/* Everything received is applied. */
int my_drain(struct driver_ctx *ctx, int limit_ms, struct err *e) MUST_USE;
/* Receive from the role's upstream, through the door that it opens to this node (accounts.c). Nothing is done when that is so
 * already, or when the upstream cannot be reached: the keeper comes back to it. ERR_REFUSED: this server has what the upstream
 * lacks. */
int my_attach(struct driver_ctx *ctx, int drain_ms, struct err *e) MUST_USE;

/* Called again and again on MySQL: compare histories with the upstream, and leave one that is being stopped and has nothing
 * more to send. */
int my_watch_upstream(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* accounts.c */
/* buf: MY_USER_SIZE. The user as which a node receives while commits wait for it. Returns buf. */
char *my_sync_user(const char *node, char *buf);
/* Let the peers receive from here, and acknowledge only if they are the role's members. */
int my_accounts(struct driver_ctx *ctx, const struct my_role *role, bool is_primary, struct err *e) MUST_USE;

/* salvage.c: set aside, as an SQL script, the transactions in this stopped server's binary log that `theirs` lacks. *ret_saved:
 * there were some. */
int my_salvage(struct driver_ctx *ctx, const struct dbd_msg *order, const struct gtid_set *theirs, bool *ret_saved,
               struct err *e) MUST_USE;

/* certificate.c: MY_CERT is there when it is needed. */
int my_make_certificate(const struct driver_ctx *ctx, struct err *e) MUST_USE;

/* hangup.c: the server gives up a connection to this port of another host that nobody has answered yet. */
void my_hang_up(pid_t server, unsigned port);

/* relaylog.c: apply what was received and is only in the relay log, while the server neither receives nor applies, as a part of
 * its start. The keeper only looks: ERR_REFUSED when there is something. */
int my_recover_relay(struct driver_ctx *ctx, struct err *e) MUST_USE;
/* The same later: the applier, when it is started next, goes on with that. Until another source is named the server must not
 * receive. */
int my_keep_relay(struct driver_ctx *ctx, struct err *e) MUST_USE;
int my_mend_relay(struct driver_ctx *ctx, struct err *e) MUST_USE; /* before the server runs */

/* standbys.c: the keeper notes what the replicas have, the prober reads it. */
int my_note_standbys(struct driver_ctx *ctx, const struct my_role *role, struct err *e) MUST_USE;
void my_read_standbys(struct driver_ctx *ctx, int limit_ms, struct dbd_report *ret);
/* Until the replica `only` ("": each one that answers) has as much as this. ERR_TIMEOUT names one that has not. */
int my_wait_standbys(struct driver_ctx *ctx, const char *only, uint64_t position, int limit_ms, struct err *e) MUST_USE;

/* halt.c */
/* Did my_halt leave the stopped server at this position? */
bool my_is_final(const struct driver_ctx *ctx, uint64_t position);
int my_forget_final(const struct driver_ctx *ctx, struct err *e) MUST_USE;

/* donor.c: give a copy to the nodes that ask for one. */
int my_serve_clones(struct driver_ctx *ctx, struct err *e) MUST_USE;
/* clone.c: a copy of the order's peer in dir, with MY_ID and MY_SEED. */
int my_clone(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct err *e) MUST_USE;
/* clone_plugin.c: the same by MySQL's own means, without MY_ID; a copy made so knows what it has. */
int my_clone_by_plugin(struct driver_ctx *ctx, const struct dbd_msg *order, const char *dir, struct err *e) MUST_USE;
/* clone_plugin.c: add the group's settings, as a temporary server needs them, to the object `settings`. */
int my_add_group_settings(struct driver_ctx *ctx, json_t *settings, struct err *e) MUST_USE;
/* clone.c: make mariadb-backup's copy consistent; the path of one of its notes (buf: MY_PATH_SIZE, returned). */
int my_prepare_copy(struct driver_ctx *ctx, const char *dir, struct err *e) MUST_USE;
char *my_copy_info_path(const char *dir, const char *name, char *buf);
/* rebuild.c: the copy at <data_dir>/SWAP_NEW becomes the data directory. */
int my_exchange(struct driver_ctx *ctx, const char *copy, const struct my_role *role, struct err *e) MUST_USE;
/* create.c: the id of a new database. */
void my_draw_id(struct driver_ctx *ctx, struct my_id *ret);
/* Tell a clone at its first start which transactions it has. */
int my_sow_seed(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* my_accounts for the role that the server has now. */
int my_renew_accounts(struct driver_ctx *ctx, struct err *e) MUST_USE;
/* For the keeper: restore the replication accounts that an administrator has dropped or changed. */
int my_restore_accounts(struct driver_ctx *ctx, struct err *e) MUST_USE;
/* The same at once and with our own account, on a replica, during a start or under my_lock. True: some were restored. */
bool my_restore_replica_accounts(struct driver_ctx *ctx);
/* create.c: create or restore our own account while the server is stopped. is_new: root gets socket authentication too. */
int my_add_admin(struct driver_ctx *ctx, bool is_new, struct err *e) MUST_USE;
int my_peers(struct driver_ctx *ctx, struct err *e);
int my_knock(struct driver_ctx *ctx, struct err *e);
int my_upkeep(struct driver_ctx *ctx, struct err *e);
void my_probe(struct driver_ctx *ctx, struct dbd_report *ret);
int my_check_create(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int my_create(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int my_start(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int my_restart(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int my_promote(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int my_follow(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int my_detach(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int my_sync_set(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int my_checkpoint(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int my_halt(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int my_compare_log(struct driver_ctx *ctx, const struct dbd_msg *order, enum log_relation *ret, struct err *e);
int my_rewind(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int my_rebuild(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);

#endif
