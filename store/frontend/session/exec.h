/* Running one statement of a session: who may, where, and what becomes of its rows. */
#ifndef STORE_FRONTEND_EXEC_H
#define STORE_FRONTEND_EXEC_H

#include "core/base/str.h"
#include "store/dq/dq.h"
#include "store/frontend/pg/sqlstate.h"
#include "store/frontend/session/feature.h"
#include "store/frontend/session/lease.h"
#include "store/frontend/session/playback.h"
#include "store/frontend/statement/bind.h"
#include "store/frontend/work/work.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct session;
struct statement;
struct shadow_load;

/* What a statement is run with. Everything is borrowed until the operation has ended. */
struct exec_input {
	const struct statement *st;
	const struct dq_value *params;
	size_t param_count;
	const int16_t *formats; /* enum type_format of the result columns; none: all text, one: for all */
	size_t format_count;
	bool describes;   /* a RowDescription goes in front of the rows */
	struct buf *sink; /* where the rows go: the session's out, or a portal's store */
	/* In the place of DataRows; NULL: those. */
	int (*put_row)(const struct exec_input *in, const struct dq_value *values, size_t count, struct sqlerr *e);
	void *arg; /* of put_row */
};

/* The operation of a session that is busy; one at a time. */
struct op {
	struct exec_input in;
	struct bound bound; /* of STATEMENT_SQL: in.params points into it */
	/* NULL: done, tag holds the command tag; else what went wrong. Called once. */
	void (*done)(struct session *s, const struct sqlerr *e);
	const char *sql; /* in.st's text with the session's values (counters.h) */
	struct effect effect;
	char tag[64];
	uint64_t row_count, changes;
	size_t mark;      /* of in.sink, at the start: what must not be seen is cut off there */
	size_t rows_at;   /* of in.sink, behind the description */
	bool is_accepted; /* these rows may be shown */
	bool was_flushed; /* some of them have been */
	bool is_paused;   /* the client is slower than the store: rows wait there */
	bool is_canceled;
	bool is_first_write;            /* of a transaction that began without the slot, or could yield it */
	bool is_limited, has_timed_out; /* its wait for the writer's slot */
	bool is_outdated;               /* with an error: the schema was another one, and nothing has run. Prepare it again */
	int64_t deadline_ms;            /* of trying again */
	struct sqlerr row_error;        /* a row that could not be encoded, told when the statement has ended */
	struct work *work;              /* a read or an autocommit write on its way */
	struct slow_query *slow_query;
	struct playback playback;
	struct feature_use feature;
	struct lease_op lease;
	json_t *facts; /* of shadow_session; the next two are for facts.c */
	size_t facts_step;
	void (*facts_cb)(struct session *s);
	struct shadow_load *load;               /* a schema on its way */
	struct shadow *load_into;               /* the latest or the past */
	struct slow_load *slow_load;            /* once it has come, if a worker thread loads it */
	char load_sql[200];                     /* its query */
	uint64_t load_changes, load_leadership; /* as they were when it began */
	void (*loaded)(struct session *s, const struct sqlerr *e);
	void (*ended)(struct session *s, const struct sqlerr *e); /* of exec_end_tx */
};

/* Begin the operation for a statement that the caller runs itself. False: it has already failed. */
bool exec_begin(struct session *s, const struct exec_input *in, void (*done)(struct session *s, const struct sqlerr *e));

/* Run in->st, which is SQL or a transaction statement. The session must be busy. done may come before this returns. */
void exec_start(struct session *s, const struct exec_input *in, void (*done)(struct session *s, const struct sqlerr *e));

/* COMMIT or roll back what the session holds (no slot: nothing to do); ended tells the outcome: 40001, 08007 or what SQLite
 * said. */
void exec_end_tx(struct session *s, bool is_commit, void (*ended)(struct session *s, const struct sqlerr *e));

/* The leadership under which the transaction ran is gone, and with it the transaction: forget it, with 40001 in e. */
void exec_lose_tx(struct session *s, struct sqlerr *e);
bool exec_has_lost_tx(const struct session *s);

/* ERR_SQL: the session may not run it, and e says why: no right, or a read-only transaction. */
int exec_check(const struct session *s, const struct statement *st, struct sqlerr *e) MUST_USE;

/* It has the privilege, and its transaction is not read-only. */
bool exec_may_write(const struct session *s);

/* Its transaction has begun and has not written, so its reads see the data as they were then. */
bool exec_reads_snapshot(const struct session *s);

/* Who asks, for work.h. */
struct work_for exec_who(const struct session *s);

/* --- for transaction.c, local.c and playback.c --- */

/* The end of the operation: e NULL and s->op.tag set, or what went wrong. */
void exec_finish(struct session *s, const struct sqlerr *e);
void exec_fail_work(struct session *s, const struct work_result *r);
void exec_discard_rows(struct session *s); /* the statement will run again */
void exec_succeed(struct session *s);      /* with the tag that the statement's rows or changes make */

/* Adds one row to the operation's sink, or nothing if it fails. */
[[nodiscard]] int exec_add_row(struct op *op, const struct dq_value *values, size_t count, struct sqlerr *e);

/* Sends the accepted rows if enough have gathered. True: the client is behind, so no more are wanted until exec_written. */
[[nodiscard]] bool exec_send_rows(struct session *s);

/* Run s->op.in.st in the session's transaction; begin it when it has no slot yet. */
void exec_in_tx(struct session *s);

/* The client has taken some of what was sent. */
void exec_written(struct session *s);

/* A CancelRequest: the statement that runs ends with 57014. */
void exec_cancel(struct session *s);
void exec_give_up(struct session *s); /* ends what the store has not ended after exec_cancel (work_give_up) */

/* Forget everything that is on its way (the session closes). */
void exec_drop(struct session *s);

/* RowDescription of what st returns; formats as in struct exec_input. */
void exec_describe(struct buf *out, const struct statement *st, const int16_t *formats, size_t format_count);

/* The enum type_format of a result's column. */
int exec_format(const struct exec_input *in, size_t column);

#endif
