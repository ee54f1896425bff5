/* Shared by the files of the openGauss driver. What the server has in common with PostgreSQL is called there (pg.h): ctx->own
 * is a struct pg, whose session og_connect opens. */
#ifndef DRIVERS_OPENGAUSS_OG_H
#define DRIVERS_OPENGAUSS_OG_H

#include "drivers/postgresql/pg.h"

#define OG_LOCK      "disable_conn_file" /* the server's own: whom disable_conn lets it receive from */
/* The mode is an argument of the server, not a file of its own. This mark is made before each start in pending mode, which
 * refuses writes, and removed before the server is told to become primary. One that somebody else has started as a primary on a
 * marked directory is seen by the first probe. */
#define OG_FENCED    "mha.fenced" /* in the data directory */
#define OG_BUILDING  "build_completed.start" /* the server's own: exists until a build has succeeded */
#define OG_LSN_SIZE  32
#define OG_PEERS_MAX     8 /* replconninfo1 to replconninfo8 */
#define OG_POLL_MS       10
#define OG_SQL_MS        2000
#define OG_PEER_MS       5000
#define OG_COMMAND_MS    20000
#define OG_HA_PORT(port) ((uint16_t)((port) + 1)) /* replication has a listener of its own */

/* All that tells one product from the other. */
struct og_flavour {
	const char *engine, *title;
	const char *server[2]; /* in bin_dir; the first that exists */
	const char *ctl, *guc, *initdb, *basebackup;
	const char *banner; /* in version() */
};

enum og_role { OG_UNKNOWN, OG_PRIMARY, OG_STANDBY, OG_PENDING, OG_NORMAL };

/* opengauss.c */
const struct og_flavour *og_flavour(const struct driver_ctx *ctx);

/* rival.c: ERR_REFUSED names another manager of database servers that is active on this host. */
int og_check_alone(const struct driver_ctx *ctx, struct err *e) MUST_USE;
/* Is a process with this command line (arguments end with NUL) one? Borrowed, static; NULL: no. */
const char *og_rival_of(const char *cmdline, size_t len);

/* session.c: ERR_REFUSED when the server asks for a password that PostgreSQL's libpq cannot give, with the way out. */
int og_connect(struct driver_ctx *ctx, int limit_ms, struct err *e) MUST_USE;
/* Another session. *ret is returned: PQfinish. */
int og_connect_database(struct driver_ctx *ctx, const char *database, int limit_ms, PGconn **ret, struct err *e) MUST_USE;
/* A session on the order's peer, as an incremental build opens it. *ret is returned: PQfinish. */
int og_connect_peer(struct driver_ctx *ctx, const struct dbd_msg *order, PGconn **ret, struct err *e) MUST_USE;
/* A replication connection to this server, with the environment's PGOPTIONS. *ret is returned: PQfinish. */
int og_connect_sender(struct driver_ctx *ctx, PGconn **ret, struct err *e) MUST_USE;
int og_query(struct driver_ctx *ctx, const char *sql, int limit_ms, PGresult **ret, struct err *e) MUST_USE;
int og_query_text(struct driver_ctx *ctx, const char *sql, char *buf, size_t cap, struct err *e) MUST_USE;
/* pg_knock on the socket that og_connect uses. */
int og_knock(struct driver_ctx *ctx, struct err *e);
/* What the server itself says it is now. A refusal "in pending mode" is an answer too. */
int og_read_role(struct driver_ctx *ctx, enum og_role *ret, struct err *e) MUST_USE;
enum og_role og_role_of(const char *text);
/* pg_current_xlog_location() */
int og_read_position(struct driver_ctx *ctx, uint64_t *ret, struct err *e) MUST_USE;
/* Make libpq's error one that says what to do; true when it was about a password. */
bool og_explain_refusal(struct driver_ctx *ctx, struct err *e);

/* command.c */
/* gs_ctl ARGS, with -D data_dir unless they have a -D. Whether it has worked is for the server to say: ERR_OK only means that
 * it ended with 0. out may be NULL. */
int og_ctl(struct driver_ctx *ctx, const char *const *args, int limit_ms, struct buf *out, struct err *e) MUST_USE;
/* The running server reads its configuration again, a moment later. */
int og_reload(struct driver_ctx *ctx, struct err *e) MUST_USE;
/* Recovery sleeps for up to a second before it notices that its receiver has ended, and before it starts another. A reload
 * ends that sleep. Call this in each round of a wait, with a zero-initialised *w. */
struct og_waker {
	int64_t next_ms;
	unsigned count;
};
void og_wake(const struct driver_ctx *ctx, struct og_waker *w);
/* The server's executable. buf: DRIVER_PATH_SIZE. */
int og_find_server(const struct driver_ctx *ctx, char *buf, struct err *e) MUST_USE;
/* gs_guc set|check with these "name=value". */
int og_guc(struct driver_ctx *ctx, const char *command, char *const *settings, unsigned count, struct err *e) MUST_USE;
/* A "name : value" line of `gs_ctl query` into buf; false when there is none. */
bool og_query_value(const char *text, const char *name, char *buf, size_t cap);
/* False when the output shows what the server had written down last, not what it is now. */
bool og_is_live(const char *text);
/* Programs need these, the server too: its libraries lie beside it. Strings: DRIVER_PATH_SIZE each, "NAME=value". */
void og_environment(const struct driver_ctx *ctx, char home[DRIVER_PATH_SIZE], char libraries[DRIVER_PATH_SIZE]);

/* settings.c */
int og_role_write(struct driver_ctx *ctx, const struct pg_role *role, struct err *e) MUST_USE;
/* node.yaml's settings and ours into postgresql.conf, the addresses into pg_hba.conf. For a stopped server. */
int og_settings_write(struct driver_ctx *ctx, const struct pg_role *role, bool is_primary, struct err *e) MUST_USE;
/* Only what a build needs. Works in the directory that an interrupted one has left. */
int og_settings_write_for_build(struct driver_ctx *ctx, const struct pg_role *role, struct err *e) MUST_USE;
/* Only what commits depend on. role: NULL unless it is a synchronous primary. */
int og_settings_write_durability(struct driver_ctx *ctx, const struct pg_role *role, struct err *e) MUST_USE;
/* What og_settings_write would change now: a line "name: old -> new" for each setting. */
int og_settings_preview(struct driver_ctx *ctx, struct buf *out, struct err *e) MUST_USE;
/* A running one takes over whom commits wait for. */
int og_reload_sync(struct driver_ctx *ctx, const struct pg_role *role, struct err *e) MUST_USE;
int og_repair(struct driver_ctx *ctx, struct err *e);
int og_peers(struct driver_ctx *ctx, struct err *e);

/* start.c */
/* As a standby of the role's upstream, or in pending mode, where it recovers what it has and receives from nobody. */
int og_start_fenced(struct driver_ctx *ctx, const struct dbd_msg *order, int limit_ms, struct err *e) MUST_USE;
/* Start a server that was shut down cleanly as a primary in primary mode; do nothing for any other. */
int og_start_direct(struct driver_ctx *ctx, const struct dbd_msg *order, int limit_ms, struct err *e) MUST_USE;
/* A running server that is not a primary receives from role's upstream from now on. */
int og_receive(struct driver_ctx *ctx, const struct pg_role *role, struct err *e) MUST_USE;
int og_require_standby(struct driver_ctx *ctx, const char *why, enum og_role *ret, struct err *e) MUST_USE;
/* gs_initdb into an empty directory. */
int og_initdb(struct driver_ctx *ctx, struct err *e) MUST_USE;

/* The term of the last promotion here; 0: none. */
int og_read_term(const struct driver_ctx *ctx, uint32_t *ret, struct err *e) MUST_USE;

extern const char og_probe_sql[], og_lock_sql[], og_weak_sql[], og_standbys_sql[];
void og_probe(struct driver_ctx *ctx, struct dbd_report *ret);
/* The name between brackets: "WalSender to Standby[n2]" is n2. */
void og_standby_name(const char *application_name, char *ret, size_t cap);
/* Does a receiver's channel, "local<--host:port", come from there? */
bool og_channel_is_from(const char *channel, const char *host, uint16_t port);

void og_examine(struct driver_ctx *ctx, struct doctor *d);
int og_check_create(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int og_create(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int og_start(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int og_restart(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int og_follow(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int og_detach(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int og_promote(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int og_sync_set(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int og_checkpoint(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int og_rewind(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);
int og_rebuild(struct driver_ctx *ctx, const struct dbd_msg *order, struct err *e);

#endif
