/* Work for the leader, wherever it is. A session stays on the node that its client chose, with all of its state; what only the
 * leader can do (a linearizable read, a write, a transaction) is a piece of work. It runs in this process when this node leads,
 * else it travels to the node that does (link.h). What surely was not applied is tried again while there is time, so a change
 * of the leader costs a wait and not a session. */
#ifndef STORE_FRONTEND_WORK_H
#define STORE_FRONTEND_WORK_H

#include "store/db/tx.h"
#include "store/dq/dq.h"
#include "store/frontend/pg/sqlstate.h"
#include "store/shim/effect.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define WORK_EMPTY_QUERY "SELECT 1 WHERE 0"
#define WORK_REPEATS_MAX 255

struct works;
struct database;
struct work;

struct work_stmt {
	const char *sql;
	const struct dq_value *params;
	size_t param_count;
	const char *tables; /* that it writes (store/dq/names.h); NULL: none */
	bool is_readonly;
	bool returns_rows;   /* RETURNING, or a read */
	bool is_alone;       /* may not share a transaction with others: DDL, PRAGMA, VACUUM */
	bool is_ddl;         /* changes the schema, or could */
	bool is_catch_up;    /* reads events for somebody who is told the later ones: those that it finds need no lease */
	bool is_unmergeable; /* it fires triggers or reads last_id */
	int64_t last_id;     /* the session's last_insert_rowid() */
	struct writer_client client;
	int32_t lock_timeout_ms; /* of the wait for the writer's slot; 0: none */
	enum tx_intent intent;   /* of work_begin */
	/* See struct writer_stmt. */
	uint32_t schema;
	bool is_unlogged;
	char author[HISTORY_AUTHOR_SIZE];
	/* Of work_commit (work_frame_get_notification); copied. */
	const char *notifications;
	size_t notification_bytes;
	/* Of a forwarded work_run without rows: the parameters of further executions (work_frame_put_values); copied. The
	 * leader runs as many as it likes, in order, and none after an error. Release 0.5 runs none. */
	const char *repeats;
	size_t repeat_count, repeat_bytes;
};

struct work_outcome {
	uint64_t changes;
	struct effect effect;
};

struct work_result {
	const struct sqlerr *error; /* NULL: no complaint (so far) */
	bool is_lost;               /* with an error: the whole transaction is gone */
	bool can_repeat;            /* with an error: surely nothing was applied, and it may go well another time */
	bool is_outdated;           /* with an error: it was translated for another schema, and nothing has run */
	bool is_last;
	bool may_show; /* these rows may be shown at once */
	uint64_t changes;
	struct effect effect;           /* of a write, with its last answer */
	size_t column_count, row_count; /* row_count: of this call */
	const char *const *columns;
	const struct dq_value *values; /* row_count * column_count, row by row */
	/* With repeats, the answer is that of the last execution, and these have succeeded before it. */
	const struct work_outcome *earlier;
	size_t earlier_count;
};

/* Comes on the loop, never from inside the call that asked; once, or for rows several times (is_last ends it). Rows of a read
 * may be shown at once; rows of a write or of a transaction count only when the last answer is no error. */
typedef void (*work_cb)(void *arg, const struct work_result *r);

struct work_for {
	struct works *ws;
	struct database *db;
	bool is_control; /* the control process: this node only, without a lease, without waiting */
	bool is_stale;   /* reads are answered by this node, from what it has (mirror.h) */
	/* While this is true, the work waits as if there were no leader. nullptr: never. Borrowed; not for work that commits.
	 */
	const bool *is_held;
};

/* One statement outside a transaction. st and what it points to are borrowed until the last answer; then the work is gone. */
struct work *work_read(const struct work_for *who, const struct work_stmt *st, work_cb cb, void *arg);
struct work *work_write(const struct work_for *who, const struct work_stmt *st, work_cb cb, void *arg);

/* Waits for a schema change that is in progress, and then fails as a statement for st's schema version would. */
struct work *work_await_migration(const struct work_for *who, const struct work_stmt *st, work_cb cb, void *arg);

/* A transaction. Of st, only the client and the intent count. cb comes once; with an error the work is gone. */
struct work *work_begin(const struct work_for *who, const struct work_stmt *st, work_cb cb, void *arg);
/* One statement at a time. After an error with is_lost only work_abandon is left. */
void work_run(struct work *w, const struct work_stmt *st, work_cb cb, void *arg);
/* COMMIT or ROLLBACK; the work is gone with the answer. Errors of a COMMIT: what SQLite said, 40001 (not applied), 08007 (not
 * known). */
void work_finish(struct work *w, bool is_commit, work_cb cb, void *arg);
/* A COMMIT with which the leader publishes st's notifications, so that listeners get them in commit order. It can also fail
 * with 57P03 (not applied). work_notify is for a transaction that has not begun on the leader. */
void work_commit(struct work *w, const struct work_stmt *st, work_cb cb, void *arg);
struct work *work_notify(const struct work_for *who, const struct work_stmt *st, work_cb cb, void *arg);
/* Another node leads the transaction. */
bool work_is_forwarded(const struct work *w);
/* The transaction is gone (the leadership changed while nothing ran). */
bool work_is_lost(const struct work *w);
/* Rolls an idle transaction back, with the same effect. One that runs a statement is left alone. */
void work_lose(struct work *w);

/* The rows of the read that runs are not wanted for the moment, or again: a hint, some may come all the same. Only reads
 * outside transactions can wait. */
void work_pause(struct work *w, bool is_paused);

/* Stop what runs: its answer comes soon, with 57014 if it did not end just before. */
void work_cancel(struct work *w);

/* After work_cancel, if its answer does not come: the last one is given now, from inside this call. It is 08007 for what may
 * commit, else 57014, and a transaction is lost. Does nothing unless w is busy. */
void work_give_up(struct work *w);

/* No answer of it comes any more, and w is gone. What has not begun never will; a transaction is rolled back. NULL is fine.
 * A commit in flight continues, and its session's advisory locks, even abandoned ones, stay held until it ends. */
void work_abandon(struct work *w);

/* At shutdown: stop waiting for the abandoned commits. */
void work_drop_abandoned(struct works *ws);

#endif
