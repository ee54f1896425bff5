/* The writer: one queue and one connection per database, through which every change goes, so that no client ever sees BUSY.
 * Autocommit statements that wait together are committed together (one Raft commit for many clients; each still gets its own
 * answer, and the revision of their commit); an interactive transaction holds the slot alone. First in, first out. All on one
 * loop. */
#ifndef STORE_WRITER_H
#define STORE_WRITER_H

#include "core/base/str.h"
#include "store/dq/dq.h"
#include "store/shim/effect.h"
#include "store/shim/history.h"
#include "store/shim/schema_check.h"

#include <stdbool.h>
#include <stddef.h>
#include <sys/queue.h>
#include <uv.h>

struct writer;
struct writer_text;
struct writer_unit; /* one autocommit statement or one interactive transaction */

struct writer_stmt {
	const char *sql;
	const struct dq_value *params;
	size_t param_count;
	const char *tables;  /* that it writes, triggers included (store/dq/names.h); NULL: none, as of VACUUM */
	uint32_t schema;     /* that it was translated for. On another one it fails with SQLITE_SCHEMA, and nothing has run */
	bool returns_rows;   /* RETURNING: goes through dqlite's QUERY */
	bool is_unlogged;    /* the store's own, which causes no conflict: a read of the schema, or ANALYZE */
	bool is_alone;       /* may not share a transaction with others: DDL, PRAGMA, VACUUM */
	bool is_ddl;         /* changes the schema, or could */
	bool is_readonly;    /* and locks nothing */
	bool is_unmergeable; /* its effect could not be told from that of the other rows of a merged INSERT */
	int64_t last_id;     /* what last_insert_rowid() returns when it starts */
	/* The user, if it can write a table that has a history; else empty. */
	char author[HISTORY_AUTHOR_SIZE];
	const struct writer_client *client;                                                 /* of writer_submit; NULL: none */
	enum writer_log_act { WRITER_LOG_KEEP, WRITER_LOG_START, WRITER_LOG_STOP } log_act; /* writer_log.h */
};

/* The session that a unit works for. */
struct writer_client {
	int32_t pid;     /* 0: not known */
	char label[128]; /* for an operator; may be empty */
	uint32_t shape;  /* of the query with which its transaction begins (yield.h); 0: not known */
};

/* What the owner of a writer is asked and told. */
struct writer_events {
	/* The revision of the next commit, greater than all before; 0: none can be told now. */
	uint64_t (*next_revision)(void *arg);
	/* A commit, also one whose client has gone: these tables have changed (none, as of most DDL: empty), and maybe the
	 * schema. Called before the clients hear of it. In the order of the commits. */
	void (*committed)(void *arg, uint64_t revision, const char *tables, bool is_ddl);
	void *arg;
	bool has_log; /* the database may have a change log (writer_log.h) */
};

struct writer *writer_new(uv_loop_t *loop, const char *address, const char *database);

/* Before the first statement. Without events there are no revisions. */
void writer_set_events(struct writer *w, const struct writer_events *events);

/* Let transactions share their Raft commits. For one writer of a node, after it has got events with a change log. */
void writer_share_commits(struct writer *w);

/* Flow control: the slot stays free while room_bytes is negative. The units wait in the queue, where they can be canceled. */
void writer_set_pace(struct writer *w, int64_t (*room_bytes)(void *arg), void *arg);

/* The holder of the slot sees transactions that Raft has not committed. writer_run and writer_finish wait for them, and fail
 * if they are lost. */
bool writer_is_ahead(const struct writer *w);

/* Every unit completes with DQ_DISCONNECTED first (was_sent tells whether it may have been applied). */
void writer_close(struct writer *w, void (*done_cb)(void *arg), void *arg);

/* Does anybody wait for the slot? */
bool writer_is_wanted(const struct writer *w);

/* How long the head of the queue has been waiting, rounded up; 0: the queue is empty. */
int64_t writer_waited_ms(const struct writer *w);

bool writer_is_migrating(const struct writer *w); /* the holder of the slot has changed the schema, or is doing so */

/* How long the slot has been with its holder, or withheld by flow control; 0: it is free. */
int64_t writer_held_ms(const struct writer *w);

/* The client that has the slot; of a group, the one whose statement runs. NULL: there is none. */
const struct writer_client *writer_holder(const struct writer *w);
void writer_list_waiting(const struct writer *w, void (*cb)(void *arg, int32_t pid, int32_t blocker), void *arg);

/* Counters. An attempt is counted before it is made, whatever its outcome. */
uint64_t writer_commit_attempts(const struct writer *w);
uint64_t writer_schema_changes(const struct writer *w);

/* Collects the tables of each commit that may have given an existing name another meaning, as a new column type does. */
struct writer_redefinitions {
	struct buf tables; /* store/dq/names.h */
	LIST_ENTRY(writer_redefinitions) link;
};
void writer_redefinitions_init(struct writer *w, struct writer_redefinitions *r);
void writer_redefinitions_done(struct writer_redefinitions *r);

/* Are changes being logged? False also when that is not known yet. */
bool writer_is_logging(const struct writer *w);

/* Queue an autocommit statement (copied). What waits at the same time may be committed in any order. cb comes as for dq_query
 * (is_last ends it) when the statement is committed or has failed; rows come only once they are committed or about to be: act
 * on them after is_last with code 0. The unit is gone after the last callback. */
struct writer_unit *writer_submit(struct writer *w, const struct writer_stmt *stmt, dq_cb cb, void *arg);

/* Queue an interactive transaction. cb comes once: code 0 when BEGIN IMMEDIATE is done and the slot held; on an error the unit
 * is gone. */
struct writer_unit *writer_begin(struct writer *w, dq_cb cb, void *arg);

void writer_set_client(struct writer_unit *u, const struct writer_client *client); /* copied */
bool writer_is_waiting(const struct writer_unit *u);                               /* in the queue */

/* Between two statements of a transaction: its connection, for interrupt_give_back. NULL if the transaction is no longer open
 * or has changed the schema, and after some errors. */
sqlite3 *writer_borrow(const struct writer_unit *u);
void writer_note_write(struct writer_unit *u, const struct writer_stmt *stmt); /* that the borrower has run */

/* One statement inside a transaction that holds the slot; one at a time. */
void writer_run(struct writer_unit *u, const struct writer_stmt *stmt, dq_cb cb, void *arg);

/* What the statement did; call it from its last callback. */
struct effect writer_effect(struct writer_unit *u);

/* COMMIT or ROLLBACK. After the callback the unit is gone, whatever the code: a COMMIT that failed is rolled back before the
 * slot passes on. */
void writer_finish(struct writer_unit *u, bool is_commit, dq_cb cb, void *arg);

/* For a holder of the slot that has run ROLLBACK, and redefines these tables on a connection of its own. Before its commit,
 * the first call adds what it must write to the change log and the histories; false: it must not commit. The second call
 * follows the commit. */
bool writer_prepare_external(struct writer_unit *u, const char *tables, struct writer_text *log);
void writer_tell_external(struct writer_unit *u);

/* Stop the statement that runs, if one does: its answer comes soon, with SQLITE_INTERRUPT if it did not end just before. A unit
 * that waits for its turn gets that answer at once. */
void writer_cancel(struct writer_unit *u);

/* Nobody waits for this unit any more: no callback of it comes after this. What has not begun never will; what runs is stopped;
 * a transaction is rolled back. */
void writer_abandon(struct writer_unit *u);

#endif
