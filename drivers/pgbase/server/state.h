/* The file names of the PostgreSQL and openGauss drivers, and what each of their workers keeps in ctx->own. */
#ifndef DRIVERS_PGBASE_SERVER_STATE_H
#define DRIVERS_PGBASE_SERVER_STATE_H

#include "core/base/str.h"
#include "core/base/try.h"
#include "drivers/common/driver.h"
#include "drivers/pgbase/log/wal.h"
#include "drivers/pgbase/server/repeated.h"

#include <libpq-fe.h>
#include <sys/stat.h>

DEFINE_RELEASE(PGresult *, PQclear)
DEFINE_RELEASE(PGconn *, PQfinish)
DEFINE_RELEASE(unsigned char *, PQfreemem)

#define PG_CONF        "server.conf" /* config_file: includes the data directory's postgresql.conf, then overrides it */
#define PG_ROLE_CONF   "role.conf"   /* included by it: whom to receive from, whom commits wait for */
#define PG_HBA         "hba.conf"
#define PG_TLS_CONF    "tls.conf"   /* included too */
#define PG_CERT        "server.pem" /* key, certificate, CA: what the server shows, and with what it connects to others */
#define PG_FORK_CONF   "fork.conf"  /* included too, once promoted: the timeline that was left */
#define PG_GROUP_CONF  "group.conf" /* included by server.conf: what the document says for this instance in its present role */
#define PG_LOG         "server.log"
#define PG_REWINDING   "rewinding"  /* marker: pg_rewind was writing; the directory is unusable until rebuilt */
#define PG_REBUILDING  "rebuilding" /* marker: the same while old and new files were changing places */
#define PG_CREATING    "creating"   /* marker: initdb was running in an empty directory */
#define PG_SPACES_MAX  16
#define PG_SPACE_SIZE  200
#define PG_COMMAND_LOG "command.log"
#define PG_COMMAND_RAN "command.ran" /* its time: when the clone command last succeeded */
/* Keeps the WAL that is not in the repository yet. No node's slot can have this name, and replicas mirror it (slots.c). */
#define PG_BACKUP_SLOT   "mha__backup"
#define PG_POLL_MS       2
#define PG_SLOT_SIZE     64
#define PG_SLOTS_MAX     32
#define PG_WAL_NAME      17 /* of a WAL file, without its timeline */
#define PG_PEER_LIMIT_MS 5000
#define PG_OWN_DATABASE  "mha4rdb"   /* see database.h */
#define PG_SHUT_DOWN     "shut down" /* the control file's state after a primary's clean shutdown */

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
	uint32_t block_bytes, file_blocks;
	bool has_checksums;
	uint64_t redo;                    /* of the checkpoint */
	uint32_t max_prepared, max_locks; /* the settings that a recovery needs */
	bool has_commit_timestamps;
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
	const struct pg_scan_dialect *scan_dialect;                          /* NULL: PostgreSQL's */
	PGconn *conn;
	struct pg_repeated repeated;
	pid_t conn_pid;            /* the server it belongs to */
	int64_t conn_until_ms;     /* when it has to be closed; 0: never */
	char applied[64];          /* pg_configure: the mark that it has put into force last */
	unsigned major;            /* of the programs; 0 until pg_program_major */
	char user[64];             /* superuser: the OS user's name */
	struct pg_control control; /* cached while control_ctime and the server stay the same */
	struct timespec control_ctime;
	bool has_control;
	bool lacks_flush_lsn;    /* openGauss: the server has no pg_get_flush_lsn() */
	bool lacks_replay_state; /* openGauss: the server cannot say whether replay is paused or delayed */
	struct pg_scan scan;     /* of a stopped server's WAL, valid with `control` */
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
	PGconn *upstream; /* see upstream_session.h */
	int64_t upstream_until_ms;
	int64_t starting_until_ms; /* pg_connect: believes postmaster.pid so long; 0: it does not say "starting" */
	int64_t quiet_due_ms;      /* pg_login_keep: when to check the logging of the replication role again */
	int64_t logging_due_ms;    /* pg_observe_service: when to read log_connections again */
	int64_t login_due_ms;      /* pg_observe_service: when to try a new session again */
	struct {
		bool is_fresh;
		uint32_t value;
	} xid_age; /* see wraparound.h */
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

/* The last step of a function that opens a connection: passes it from an AUTO local to the caller. Returns ERR_OK. */
static inline int pg_hand_over(PGconn **conn, PGconn **ret)
{
	*ret = *conn;
	*conn = nullptr;
	return ERR_OK;
}

#endif
