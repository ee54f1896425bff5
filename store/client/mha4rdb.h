/* libmha4rdb: an appliance's configuration in a replicated SQL store, in this process or in a cluster, and the databases that
 * the cluster keeps available. One header, one handle, the same calls for both.
 *
 *	mha *m;
 *	if (mha_open("/var/lib/appliance", NULL, &m) != MHA_OK)        // the store runs in this process
 *		die(mha_errmsg());
 *	if (mha_connect("hosts=n1,n2,n3 user=app", &m) != MHA_OK)      // or it is a cluster's
 *		die(mha_errmsg());
 *	mha_exec(m, "INSERT INTO vm(id, name) VALUES ($1, $2)", (mha_value[]){mha_int(7), mha_text("web")}, 2, NULL);
 *
 * Threads: every function may be called from any thread, and one handle from several at once; a transaction, a result and a
 * subscription belong to one thread at a time. In a child after fork, an inherited embedded store, transaction or subscription
 * cannot be used, and closing it does nothing.
 * Errors: functions that return int return MHA_OK (0) or one of enum mha_code; outputs are untouched unless it is MHA_OK.
 * Text is UTF-8. Times are microseconds since 1970 (UTC), time-outs are milliseconds.
 * Ownership: "returned" is the caller's, and the comment says what frees it; "borrowed" is valid as long as the comment says.
 */
#ifndef MHA4RDB_H
#define MHA4RDB_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define MHA_API __attribute__((visibility("default")))
#else
#define MHA_API
#endif

#define MHA_VERSION_MAJOR 0
#define MHA_VERSION_MINOR 5
#define MHA_VERSION_PATCH 1

/* The library's version, as 10000 * major + 100 * minor + patch, and as "major.minor.patch" (static). */
MHA_API int mha_version_number(void);
MHA_API const char *mha_version(void);

/* --- errors --- */

enum mha_code {
	MHA_OK = 0,
	MHA_EINVAL = 1,       /* an argument or an option is wrong; nothing was done */
	MHA_ENOTFOUND = 2,    /* no such group, table or directory */
	MHA_EUNREACHABLE = 3, /* no host answered in time, or none accepts this user; nothing was done */
	MHA_ENOLEADER = 4,    /* hosts answer, and there is no leader or no primary; nothing was done */
	MHA_ECONFLICT = 5,    /* the transaction was rolled back because of others or a failover: run it again */
	MHA_EAMBIGUOUS = 6,   /* the connection was lost during the commit: it may have been applied */
	MHA_ESQL = 7,         /* the statement failed; mha_sqlstate tells why; nothing was done */
	MHA_EBUSY = 8,        /* another process has the directory open, or holds the lease */
	MHA_ESYSTEM = 9,      /* memory, disk, threads */
	MHA_ECLOSED = 10,     /* the handle is being closed; nothing was done, unless mha_sqlstate is 08007: it may have been */
	MHA_ELOST = 11        /* the lease has expired, or was released or revoked; nothing was done */
};

/* What a code means, in a few words (static). */
MHA_API const char *mha_strerror(int code);

/* The last error of the calling thread: a sentence that names the thing and, where there is one, the way out; and its SQLSTATE,
 * "" when the server gave none. Borrowed until the thread's next call. */
MHA_API const char *mha_errmsg(void);
MHA_API const char *mha_sqlstate(void);

/* --- a handle --- */

typedef struct mha mha;

/* The store of a directory, run by a thread of this process. A missing directory (its parent must exist) or an empty one
 * becomes a store of its own; one that mhad served before is taken as it is. mhad can serve it later, when this process has
 * closed it, and grow it to a cluster (docs/library.md).
 * options, NULL or "key=value ...":
 *   listen=ADDRESS:PORT      other processes may log in with SQL there (users: CREATE USER); left out, the network cannot
 *   log=stderr               what the store has to say, a line of JSON for each fact; left out, it is silent. Of several
 *                            handles in a process the one that was opened last decides
 *   supervise=FILE           keep a database server running as well: the instance that this node.yaml names, with the
 *                            directory as its state_dir. Returns when the server is up, or after the timeout, when it may
 *                            still recover; one that cannot be started is an error
 *   dbd=/usr/bin/mha-dbd     the program that runs it, where it is somewhere else
 *   timeout=10000, pool=8    as for mha_connect
 * *ret: returned, free with mha_close. MHA_EBUSY: some process has the directory open; so has a child that was forked while
 * this one had it, until the child ends or calls exec. MHA_EINVAL: it is a member of a cluster of several. MHA_ESYSTEM, among
 * other causes: it belongs to another user, even if the caller is root, or a restore into it has not succeeded. */
MHA_API int mha_open(const char *directory, const char *options, mha **ret);

/* A cluster, found through any of its hosts. Logs in once, so that wrong options are told here.
 * options, "key=value ..." with quotes and backslashes as libpq has them:
 *   hosts=n1,10.0.0.2:5433   any of the cluster's hosts, or the virtual address; others are learnt, up to 32. Port: 5433
 *   user=, password=, sslmode=, sslrootcert=, channel_binding=, passfile=   as libpq has them, its environment included
 *   group=main               statements go to this group's database instead of the store, always to its primary
 *   dbname=postgres, group_port=5432, group_user=, group_password=   for that database; user and password: as for the store
 *   timeout=10000            a call gives up after this long, waiting for a leader or a primary included
 *   pool=8                   so many connections at the most; further callers wait
 *   commit=certain           after a lost connection find out whether the commit was applied: MHA_EAMBIGUOUS becomes rare.
 *                            Costs a row in each commit on the store (table client_commit), a question and a transaction
 *                            number on a group's database; the search may take as long as timeout again
 * *ret: returned, free with mha_close. */
MHA_API int mha_connect(const char *options, mha **ret);

/* Ends the calls of all threads and lets no other begin, without waiting for them: they return MHA_ECLOSED, with the SQLSTATE
 * 08007 if they had sent a write, which may have been applied. The handle stays until mha_close. NULL is fine. */
MHA_API void mha_shutdown(mha *m);

/* The same, then waits for those calls and frees the handle: no thread may begin a call any more when this returns. If one
 * could, call mha_shutdown, join the threads, then mha_close. In embedded mode the store stops; whatever was acknowledged is on
 * the disk. A supervised database is stopped cleanly first, which may take as long as its node.yaml allows. NULL is fine. */
MHA_API void mha_close(mha *m);

/* --- backups of an embedded store --- */

/* Writes a consistent backup of a store from mha_open while other threads keep using it. It contains every commit that was
 * acknowledged before the call. On MHA_OK the file (mode 0600) is synced and verified; otherwise none is created. The handle's
 * timeout does not apply. MHA_EINVAL: the file exists, or the handle is from mha_connect. */
MHA_API int mha_backup(mha *m, const char *file);

/* Creates a store from a backup, for mha_open. The directory is created if it is missing (its parent must exist). After a
 * failure or a crash it contains the complete store or none, and mha_open does not create an empty one there. MHA_EINVAL: it
 * already contains a store, or the file is damaged or not a backup. MHA_ENOTFOUND: there is no such file. MHA_EBUSY and
 * MHA_ESYSTEM: as for mha_open. */
MHA_API int mha_restore(const char *file, const char *directory);

/* Checks the files of a store that is not open. *ret_report is NULL if it needs no repair. Otherwise it says what is damaged
 * and which commits a repair drops; it is returned, free it with free(). Nothing is changed unless apply is nonzero, and then
 * the original files are kept. MHA_ESYSTEM: also if no data can be saved. MHA_ENOTFOUND: there is no store. MHA_EBUSY and
 * MHA_EINVAL: as for mha_open. If the files are intact, it checks the databases in them, and repairs a corrupt one. */
MHA_API int mha_repair(const char *directory, int apply, char **ret_report);

/* --- values and results --- */

enum mha_type { MHA_NULL = 0, MHA_INTEGER = 1, MHA_REAL = 2, MHA_TEXT = 3, MHA_BLOB = 4 };

/* One statement takes 32766 values and 16 MB on the store, 65535 and nearly 1 GB on a group's database. */
typedef struct mha_value {
	int type;    /* enum mha_type */
	size_t size; /* of text and blob, in bytes */
	union {
		int64_t integer;
		double real;
		const char *text; /* borrowed for the call */
		const void *blob; /* same */
	} as;
} mha_value;

static inline mha_value mha_null(void)
{
	mha_value v;

	v.type = MHA_NULL;
	v.size = 0;
	v.as.integer = 0;
	return v;
}

static inline mha_value mha_int(int64_t i)
{
	mha_value v = mha_null();

	v.type = MHA_INTEGER;
	v.as.integer = i;
	return v;
}

static inline mha_value mha_real(double r)
{
	mha_value v = mha_null();

	v.type = MHA_REAL;
	v.as.real = r;
	return v;
}

/* NUL-terminated; NULL is SQL's NULL. */
static inline mha_value mha_text(const char *text)
{
	mha_value v = mha_null();

	if (text == NULL)
		return v;
	v.type = MHA_TEXT;
	v.size = __builtin_strlen(text);
	v.as.text = text;
	return v;
}

static inline mha_value mha_blob(const void *data, size_t size)
{
	mha_value v = mha_null();

	v.type = MHA_BLOB;
	v.size = size;
	v.as.blob = data;
	return v;
}

typedef struct mha_result mha_result;

/* Rows and columns count from 0. What is out of range is NULL, 0 or "". A value of the store comes back as it is stored,
 * whatever its column was declared as. The text of a blob is \x and hexadecimal digits. */
MHA_API int mha_row_count(const mha_result *r);
MHA_API int mha_column_count(const mha_result *r);
MHA_API const char *mha_column_name(const mha_result *r, int column);
MHA_API int mha_column_type(const mha_result *r, int row, int column); /* enum mha_type of this value */
MHA_API int64_t mha_get_int(const mha_result *r, int row, int column); /* text is read as a number */
MHA_API double mha_get_real(const mha_result *r, int row, int column);
MHA_API const char *mha_get_text(const mha_result *r, int row, int column); /* borrowed until the result is freed; NULL: "" */
MHA_API const void *mha_get_blob(const mha_result *r, int row, int column, size_t *ret_size); /* same */
/* Rows written. -1: the commit was applied, but its answer was lost (commit=certain); the result has no rows then either. */
MHA_API int64_t mha_changes(const mha_result *r);
MHA_API void mha_result_free(mha_result *r); /* NULL is fine */

/* --- SQL --- */

/* One statement, in a transaction of its own; parameters are $1, $2..., on the store also ?. `ret` may be NULL; *ret: returned,
 * free with mha_result_free. The library finds the leader or the primary and sends the statement again when it surely had no
 * effect, until the handle's time is up. MHA_EAMBIGUOUS: a write may have been applied. What a group's CALL or DO has
 * committed on its way lasts, whatever is returned.
 * MHA_EINVAL: BEGIN, COMMIT, ROLLBACK, SAVEPOINT, SET LOCAL and the like (use mha_begin), and LISTEN. SET applies to the whole
 * handle; other session state belongs to the calling thread (docs/library.md). */
MHA_API int mha_exec(mha *m, const char *sql, const mha_value *values, int count, mha_result **ret);

/* A read, sent again after whatever loss. On a group's database a replica may answer whose data is at most max_lag_ms old (it
 * has what the primary had written by then), if the group has replica_reads=on or this host is a data node. Else the
 * primary does. The store's leader answers always up to date; with MHA_ANY_AGE any node does from its own copy, usually a
 * second old, also when there is no leader. Errors as mha_exec. MHA_EAMBIGUOUS occurs only for a statement that
 * writes, which is not sent again. A write inside a function or a prepared statement is not recognized: use mha_exec. */
#define MHA_ANY_AGE 0xffffffffu
MHA_API int mha_read(mha *m, unsigned max_lag_ms, const char *sql, const mha_value *values, int count, mha_result **ret);

typedef struct mha_statement {
	const char *sql;
	const mha_value *values;
	int count;
} mha_statement;

/* All of them or none, in one transaction; on the store also in one round trip. The error names the statement that failed.
 * MHA_EINVAL: it contains ROLLBACK, or COMMIT before its end. */
MHA_API int mha_batch(mha *m, const mha_statement *statements, int count);

typedef struct mha_tx mha_tx;

/* A transaction by hand. It holds a connection until mha_commit or mha_rollback, which free it whatever they return. After an
 * error only mha_rollback is left to do; MHA_ECONFLICT: run it all again. */
MHA_API int mha_begin(mha *m, mha_tx **ret);
MHA_API int mha_tx_exec(mha_tx *tx, const char *sql, const mha_value *values, int count, mha_result **ret);
MHA_API int mha_commit(mha_tx *tx);
MHA_API void mha_rollback(mha_tx *tx); /* NULL is fine */

/* The same with the repeating done here: work is called, then the commit; both again after MHA_ECONFLICT, until the handle's
 * time is up. work returns MHA_OK to commit; anything else rolls back and is returned. It may run several times, so it must not
 * do harm outside of tx. */
typedef int (*mha_work)(mha_tx *tx, void *arg);
MHA_API int mha_transact(mha *m, mha_work work, void *arg);

/* --- leases and elections (docs/leases.md) --- */

typedef struct mha_lease mha_lease;

/* Stop acting as the holder: another one can have the lease a tenth of its time to live later. It runs once, on the lease's own
 * thread, also when the store is unreachable and when the handle is shut down, and perhaps before mha_lease_acquire returns.
 * It may call every function but mha_lease_release of this lease and mha_close. reason is borrowed until it returns. */
typedef void (*mha_lease_cb)(void *arg, const char *reason);

/* Acquires the named lease in the store, and renews it every third of ttl_ms until it is released or lost. A lost lease stays
 * lost: release it and acquire it again. name and holder have 1 to 128 bytes; holder is only a label, NULL for "host:pid".
 * ttl_ms is from four of the profile's leases (6000 by default) to a day. wait_ms: how long to wait while another holds it; the
 * handle's timeout applies in addition, to an unreachable store. lost may be NULL.
 * Beside the pool, a handle keeps one connection for all renewals, and one for each call that waits.
 * *ret: returned, free with mha_lease_release. MHA_EBUSY: another holds it, whom the message names. */
#define MHA_WAIT_FOREVER 0xffffffffu
MHA_API int mha_lease_acquire(mha *m, const char *name, const char *holder, unsigned ttl_ms, unsigned wait_ms,
                              mha_lease_cb lost, void *arg, mha_lease **ret);

/* Greater than every token that the store has given out before. */
MHA_API int64_t mha_lease_token(const mha_lease *l);

/* How long the lease is certain to last without another renewal; 0: it is lost, for good. This only reads the clock, so it is
 * right even when the process was paused and the callback is late. It is 0 in a child after fork. */
MHA_API unsigned mha_lease_remaining_ms(const mha_lease *l);

/* The transaction commits only before any later holder gets the lease. It takes the write slot, so call it first. The store
 * decides by the token: MHA_ELOST if that is no longer current. In a batch, use CALL mha_lease_require($1, $2) with the name
 * and the token. */
MHA_API int mha_tx_require(mha_tx *tx, const mha_lease *l);

/* Call it when you have stopped acting as the holder, also after a loss. The callback does not run once this has returned. It
 * frees l whatever it returns, also after mha_close; after an error the lease expires by itself. NULL is fine. */
MHA_API int mha_lease_release(mha_lease *l);

/* --- the cluster --- */

typedef struct mha_endpoint {
	char node[64];
	char address[64]; /* numeric */
	int port;         /* SQL */
} mha_endpoint;

/* Who leads the store; who is the primary of a group. MHA_ENOLEADER: nobody at the moment. */
MHA_API int mha_leader(mha *m, mha_endpoint *ret);
MHA_API int mha_primary(mha *m, const char *group, mha_endpoint *ret);

/* What `mha-shell -f json cluster status` prints. *ret: returned, free with mha_free. */
MHA_API int mha_status(mha *m, char **ret);
MHA_API void mha_free(void *p);

/* --- events --- */

enum mha_event_kind {
	MHA_EVENT_LEADER = 1,    /* node leads the store. "": no leader is reachable, until the next such event */
	MHA_EVENT_FAILOVER = 2,  /* a group's failover has begun */
	MHA_EVENT_PRIMARY = 3,   /* node is the group's primary. "": it is being stopped, or no leader is reachable */
	MHA_EVENT_PREPARE = 4,   /* a switchover is about to stop writes and waits for mha_acknowledge */
	MHA_EVENT_NODE_UP = 5,   /* node */
	MHA_EVENT_NODE_DOWN = 6, /* same */
	MHA_EVENT_RECOVERED = 7, /* a group is whole again after a failover; said until somebody has acknowledged it */
	MHA_EVENT_TABLE = 8,     /* a commit wrote to a table that mha_watch_table names: text; id is the revision */
	MHA_EVENT_LOST = 9,      /* some were missed and are gone: read everything again. Those that are still there follow */
	MHA_EVENT_OTHER = 10,    /* whatever else the cluster records */
	MHA_EVENT_GIVEN_UP = 11  /* a supervised database keeps failing, and is retried every 30 s; text says why */
};

typedef struct mha_event {
	int kind;          /* enum mha_event_kind */
	int must_ack;      /* somebody waits for mha_acknowledge(s, id) */
	int64_t id;        /* grows, so nothing is told twice; events that the library itself adds repeat the last one */
	int64_t at_us;     /* when it was committed */
	const char *group; /* "" when it is about none; all text is borrowed until the callback returns */
	const char *node;  /* same */
	const char *text;  /* what an operator reads */
} mha_event;

typedef struct mha_subscription mha_subscription;

/* cb runs on a thread of the library, one event at a time and in order; it may call every function but mha_unsubscribe of its
 * own subscription and mha_close. name (1 to 32 letters, digits, - and _) tells subscribers apart: a switchover waits for each
 * name that is connected and asked for MHA_EVENT_PREPARE, as long as `group policy prepare_limit` says.
 * kinds: bits 1 << kind, 0 for all but MHA_EVENT_TABLE. after: the highest id that was seen, 0 for only new ones; what must be
 * acknowledged is told however old it is. Behind the id of an MHA_EVENT_LOST they go on: it counts as the highest, although it
 * is lower than those before when the cluster was restored.
 * Beside the pool, mha_subscribe keeps a connection at each of two hosts, mha_watch_table one.
 * *ret: returned, free with mha_unsubscribe, which returns when cb does not run any more. */
typedef void (*mha_event_cb)(void *arg, const mha_event *e);
MHA_API int mha_subscribe(mha *m, const char *name, unsigned kinds, int64_t after, mha_event_cb cb, void *arg,
                          mha_subscription **ret);
MHA_API int mha_watch_table(mha *m, const char *table, mha_event_cb cb, void *arg, mha_subscription **ret); /* "*": any */
MHA_API int mha_acknowledge(mha_subscription *s, int64_t id);
MHA_API void mha_unsubscribe(mha_subscription *s); /* NULL is fine */

/* --- following the rows of a table --- */

typedef struct mha_change {
	/* column_count values each, as SELECT * gives them in the dialect that the handle had at first. Text is NUL-terminated. */
	const mha_value *old_row; /* NULL: the row was inserted */
	const mha_value *new_row; /* NULL: the row was deleted */
	const char *user;         /* who changed it; "" in MHA_ROWS_RESET */
	int64_t at_us;            /* when; 0 in MHA_ROWS_RESET */
} mha_change;

enum mha_rows_kind {
	MHA_ROWS_RESET = 1,   /* forget all rows: the changes insert the whole table as it was at this revision */
	MHA_ROWS_CHANGED = 2, /* all changes of one commit, in the order in which they were made */
	MHA_ROWS_ENDED = 3    /* the table, its history or the privilege is gone, and no call follows: see text */
};

/* All of it is borrowed until the callback returns. */
typedef struct mha_rows {
	int kind;         /* enum mha_rows_kind */
	int64_t revision; /* the table's, once the changes are applied */
	int column_count;
	const char *const *columns; /* their names, in the order of SELECT *. Only MHA_ROWS_RESET changes them */
	size_t change_count;
	const mha_change *changes;
	const char *text; /* why the watch has ended; else "" */
} mha_rows;

/* Follows a table that has a history (ALTER TABLE name ENABLE HISTORY, docs/watch.md). A copy to which the callback applies
 * each call equals the table at that call's revision: no change is lost or repeated, whatever happens to connections and leaders.
 * after: 0 to begin with MHA_ROWS_RESET, or the revision of an earlier call to go on behind it. MHA_ROWS_RESET also comes
 * whenever the history cannot bridge a gap, as after a schema change, a restore or a very large transaction.
 * Without a leader, the first MHA_ROWS_RESET comes from the node's copy, and later commits follow once there is one.
 * MHA_ENOLEADER: there is none, and the copy lacks the table or the privilege, or cannot be read.
 * cb runs as for mha_subscribe, and the watch keeps one connection. MHA_ENOTFOUND: there is no such table with a history.
 * MHA_ESQL with SQLSTATE 42501: the user may not read it. *ret: returned, free with mha_unsubscribe, also after MHA_ROWS_ENDED. */
typedef void (*mha_rows_cb)(void *arg, const mha_rows *rows);
MHA_API int mha_watch_rows(mha *m, const char *table, int64_t after, mha_rows_cb cb, void *arg, mha_subscription **ret);

#ifdef __cplusplus
}
#endif

#endif
