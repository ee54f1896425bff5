/* What the parts of libmha4rdb share. A call goes: call_begin, a session from the pool (or one of its own), run, give it back,
 * call_end. Times here are CLOCK_BOOTTIME milliseconds; every wait ends at its deadline or when the handle is closed. */
#ifndef CLIENT_INTERNAL_H
#define CLIENT_INTERNAL_H

#include "core/base/err.h"
#include "core/base/str.h"
#include "store/client/mha4rdb.h"

#include <jansson.h>
#include <libpq-fe.h>
#include <limits.h>
#include <locale.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define HOSTS_MAX 32

/* --- errors (error.c): the calling thread's last one; each returns the code --- */

int fail(int code, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
int fail_sql(int code, const char *sqlstate, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
int fail_err(const struct err *e); /* an error of the store's parts */
/* Put context in front of the last error. */
int fail_wrap(int code, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* --- options (options.c) --- */

enum options_for { FOR_CONNECT = 1, FOR_OPEN = 2 };

/* Strings are NULL when not said. */
struct options {
	char *hosts, *user, *password, *sslmode, *sslrootcert, *channel_binding, *passfile;
	char *group, *dbname, *group_user, *group_password, *group_port;
	char *timeout, *pool, *commit;
	char *listen, *log, *supervise, *dbd;
	int timeout_ms, pool_size;
	bool is_certain;
};

/* *ret is left empty on failure; options_done frees what is in it. */
int options_read(const char *text, enum options_for use, struct options *ret) MUST_USE;
void options_done(struct options *o);

/* --- a handle (handle.c) --- */

/* Where a session leads. */
enum target {
	TO_STORE,   /* any node: it passes on to the leader what only the leader may answer */
	TO_PRIMARY, /* of the group's database */
	TO_REPLICA, /* same, one that only reads */
	TO_COPY,    /* any node of the store, which answers from its own copy */
	TARGETS
};

struct host {
	char name[256]; /* or a directory with a unix socket */
	char port[8];
	char group_port[8]; /* of the group's database */
	bool is_named;      /* by the application, not by the cluster */
	_Atomic bool is_gone;
};

struct embedded;
struct lookup;
struct session;
struct supervisor;

/* lease.c: what the leases of a handle share. */
struct renewals {
	struct session *session; /* outside the pool; NULL: none is open */
	bool is_lent;
	unsigned lease_count;
	int64_t patience_ms; /* with one host */
};

struct mha {
	_Atomic pid_t pid; /* of the process that owns the lock and the sessions */
	pthread_mutex_t lock;
	pthread_cond_t changed; /* CLOCK_MONOTONIC */
	unsigned references;    /* the handle itself and each transaction or subscription */
	unsigned calls;         /* running now */
	bool is_closing;
	int closing_fd; /* readable from mha_close on: every poll looks at it */

	struct options options;
	struct host hosts[HOSTS_MAX];
	_Atomic unsigned host_count;
	_Atomic unsigned last_good[TARGETS]; /* host to begin with */
	_Atomic int64_t learn_ms;            /* when to ask for others */
	_Atomic unsigned learn_failures;     /* in a row */
	_Atomic bool is_refused;             /* the store did not let this user in the last time */
	_Atomic bool began_leaderless;       /* its first login had no leader, and commit=certain has not committed since */

	struct lookup *lookups; /* that run, or whose answer nobody has taken */

	bool has_opened;      /* the pool has had a session to the store */
	struct session *idle; /* newest first */
	int open_count;       /* sessions of the pool, idle or lent */
	struct session *pinned; /* outside the pool, idle or lent; oldest first */

	struct renewals renewals;

	json_t *settings; /* state.c: name -> value; NULL: none */
	_Atomic uint64_t settings_version;
	_Atomic bool is_read_only; /* by one of them */

	/* What the primary had written at some time: a replica that has it is at most so old. */
	char mark[32];
	int64_t mark_ms;
	_Atomic int64_t replica_after_ms; /* none could be reached: not tried before */

	struct embedded *embedded;     /* NULL in client mode */
	int directory_fd;              /* of the embedded store, when libpq cannot take its path; -1 */
	struct supervisor *supervisor; /* of a database beside it; NULL: none */
};

/* With one reference; mha_close ends it, also half built. */
int handle_new(struct mha **ret) MUST_USE;

/* Log in once, so that a wrong password or address is told at the beginning. */
int handle_log_in(struct mha *m) MUST_USE;

/* hosts.c: the option hosts; then, now and then, what the cluster says of itself. The second costs a caller a moment. */
int hosts_read(struct mha *m) MUST_USE;
void hosts_refresh(struct mha *m);

/* status.c: one question. *ret: returned, json_decref. */
int status_once(struct mha *m, int64_t deadline_ms, json_t **ret) MUST_USE;

/* Every public function that waits stands between these. call_begin: MHA_ECLOSED when the handle is being closed. */
int call_begin(struct mha *m) MUST_USE;
void call_end(struct mha *m);

/* One of the library's own: it takes no signals, they are the application's. 0 or an errno. */
int thread_start(pthread_t *ret, void *(*run)(void *), void *arg) MUST_USE;

/* The code that a call ends with: MHA_ECLOSED instead of one that invites to use the handle again, if that is closed. It has
 * SQLSTATE 08007 in place of MHA_EAMBIGUOUS. */
int call_code(struct mha *m, int rc) MUST_USE;

/* Something that outlives a call keeps the memory of a closed handle. */
void handle_hold(struct mha *m);
void handle_release(struct mha *m);

int64_t call_deadline(const struct mha *m); /* from now, by the option timeout */

/* Wait for events (poll's) on fd; -1: just wait. MHA_OK, MHA_EUNREACHABLE: the deadline has passed, MHA_ECLOSED. */
int wait_fd(struct mha *m, int fd, short events, int64_t deadline_ms) MUST_USE;

/* With the lock: until something has changed. False: the deadline has passed. */
bool handle_wait(struct mha *m, int64_t deadline_ms);

/* Between two tries; the last error stays as it is. False: the handle was closed meanwhile. */
bool pause_for(struct mha *m, int ms);

/* --- hosts' names (lookup.c) --- */

#define LOOKUP_RUNS INT_MAX

struct lookup {
	struct lookup *next;
	atomic_uint references;
	char name[256];
	int done_fd;                 /* readable: it has ended */
	_Atomic int rc;              /* getaddrinfo's, set last; LOOKUP_RUNS */
	struct buf names, addresses; /* "n1,n1" and "10.0.0.1,10.0.1.1", as libpq takes them */
};

/* Addresses and directories are none. */
bool lookup_is_needed(const char *host) MUST_USE;

/* Joins one that runs for this name. NULL: there is no thread for it. Returned: lookup_end. */
struct lookup *lookup_begin(struct mha *m, const char *name) MUST_USE;

/* The answer is forgotten with whoever has seen it, so that a name may move. NULL is fine. */
void lookup_end(struct mha *m, struct lookup *l);
void lookups_forget(struct mha *m); /* the handle is */

/* --- values (values.c) --- */

/* Between these numbers and words are C's, whatever language the application has chosen. */
locale_t plain_begin(void) MUST_USE;
void plain_end(locale_t before);

/* MHA_EINVAL: no server would take it. For everything that comes from the application. */
int statement_check(const struct mha *m, const mha_statement *s) MUST_USE;

/* In the form of libpq. The values must have been checked, and outlive this. */
struct params {
	const char **values;
	Oid *types;
	int *lengths, *formats;
	char *texts;
};
void params_make(const mha_statement *s, bool is_group, struct params *ret); /* params_done */
void params_done(struct params *p);

/* --- sessions (session.c, dial.c, pool.c) --- */

/* State that exists only on one session. */
enum holds {
	HOLDS_NAMES = 1,   /* perhaps prepared statements or cursors on the store; using a lost one is an error anyway */
	HOLDS_OBJECTS = 2, /* those or temporary objects on PostgreSQL */
	HOLDS_LOCK = 4,
	HOLDS_UNKNOWN = 8
};

struct session {
	struct session *next;
	struct mha *mha;
	PGconn *pg;
	enum target target;
	unsigned host;
	bool is_broken;    /* to be closed when it is given back */
	bool is_cheap;     /* to lose: better another one than a late answer */
	pthread_t thread;  /* that used it last */
	bool is_foreign;   /* last_insert_rowid() and its like would not be that thread's */
	char last_key[40]; /* commit.c: to be tidied up by the next transaction */

	unsigned holds; /* enum holds; pool_give pins a session that has any */
	struct {
		pid_t thread; /* 0: not pinned */
		bool is_lent, is_private;
	} pin;                     /* under the handle's lock */
	uint64_t settings_version; /* of the handle's settings that it has */
	struct {
		json_t *settings; /* names, as keys */
		unsigned holds;
		bool needs_probe, is_discarded;
	} noted; /* since state_take */
};

/* Log in to the first host that answers and is what the target asks for; tries until the deadline. A session of one's own (for
 * LISTEN) is ended by session_free. MHA_EUNREACHABLE, MHA_ENOLEADER, MHA_ECLOSED. */
int session_open(struct mha *m, enum target target, int64_t deadline_ms, struct session **ret) MUST_USE;
void session_free(struct session *s);

/* The same to the store, for somebody who has a session and goes on listening there. Each other host is asked once.
 * MHA_EBUSY: given up, because one of fds has become readable. */
struct detour {
	unsigned host; /* of the first session */
	int fds[2];
};
int session_open_second(struct mha *m, const struct detour *d, int64_t deadline_ms, struct session **ret) MUST_USE;

/* What each connection begins with, as the first "dbname" of PQconnect...Params, to be expanded. Static. */
const char *session_basis(const struct mha *m) MUST_USE;

/* Lent from the pool, for one thread. */
int pool_take(struct mha *m, enum target target, int64_t deadline_ms, struct session **ret) MUST_USE;
void pool_give(struct session *s); /* NULL is fine */
void pool_close(struct mha *m);    /* the idle ones */

/* Lends the calling thread's pinned session; *ret stays NULL if it has none. MHA_ESQL, once: it was lost with its state. */
int pool_take_pinned(struct mha *m, enum target target, int64_t deadline_ms, struct session **ret) MUST_USE;
bool pool_has_pinned(struct mha *m) MUST_USE;

/* Send the statements together and wait for all answers. *ret (may be NULL; returned: PQclear) is the result of statement
 * number `keep`. Codes say what is known of the effect:
 *   MHA_ESQL       refused; *ret_failed (may be NULL) is its number
 *   MHA_ECONFLICT  rolled back because of others
 *   MHA_ENOLEADER  the server cannot do it now; nothing was applied
 *   MHA_EAMBIGUOUS lost after sending, or the handle was closed: anything may have happened */
struct run {
	const mha_statement *statements;
	int count, keep;
	int64_t deadline_ms;
	bool is_for_result; /* the store tells the type of each value, as result_new wants it */
};
int session_run(struct session *s, const struct run *r, PGresult **ret, int *ret_failed) MUST_USE;

/* One statement without values. */
int session_do(struct session *s, const char *sql, int64_t deadline_ms, PGresult **ret) MUST_USE;

/* --- transactions (commit.c) --- */

/* Run the statements and COMMIT, in one round trip on the store; BEGIN first unless has_begun. After a failure the transaction
 * is rolled back. With the option commit=certain a lost commit is looked up: MHA_OK (then *ret is NULL, the answers are lost)
 * or MHA_ECONFLICT (it surely has no effect) instead of MHA_EAMBIGUOUS. */
int commit_run(struct session *s, const struct run *r, bool has_begun, PGresult **ret, int *ret_failed) MUST_USE;

/* What commit=certain needs on the store. Without a leader, that is left to the first commit. */
int commit_prepare(struct mha *m) MUST_USE;

/* --- the rest --- */

/* Takes pg; NULL: the answer was lost. */
mha_result *result_new(PGresult *pg);

enum target target_of(const struct mha *m); /* where plain statements go */

#endif
