/* What the writer's parts share: writer.c (the queue, its life), writer_group.c (autocommit statements, alone and in groups),
 * writer_short.c (short ones, on the loop), writer_tx.c (interactive transactions), writer_chain.c (shared commits). Inside
 * writer. */
#ifndef STORE_WRITER_INTERNAL_H
#define STORE_WRITER_INTERNAL_H

#include "core/base/str.h"
#include "store/db/writer.h"
#include "store/db/writer_log.h"
#include "store/db/writer_unit.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>
#include <uv.h>

#define WRITER_GROUP_MAX 512 /* statements */

TAILQ_HEAD(unit_list, writer_unit);

enum writer_state {
	WRITER_IDLE,
	WRITER_LEARN,  /* whether changes are logged */
	WRITER_UNLOCK, /* the empty transaction at the end of a chain is rolled back */
	WRITER_SHORT,  /* a group grows as its statements run on the loop */
	WRITER_SINGLE, /* one autocommit statement, its own transaction */
	WRITER_JOINED, /* a group in one request */
	WRITER_GROUP,  /* BEGIN, the statements of the group one by one, COMMIT */
	WRITER_TX_BEGIN,
	WRITER_TX_HELD, /* the holder thinks */
	WRITER_TX_RUN,
	WRITER_TX_END
};

struct writer {
	struct dq *dq;
	struct writer_events events;
	enum writer_state state;
	struct unit_list waiting;
	struct unit_list group; /* taken out of waiting, being run */
	unsigned group_count;
	int64_t taken_ms;            /* the slot */
	int64_t begun_ns;            /* the group, or the COMMIT of a transaction */
	struct writer_unit *current; /* of the group */
	unsigned plain_groups;       /* this many are not merged: the last one that was had to start over */
	bool is_merged;
	bool is_splitting; /* the group was interrupted so that a canceled member can leave it */
	uv_timer_t split_timer;
	struct writer_unit *tx;
	struct writer_chain *chain;  /* NULL: transactions do not share commits */
	struct writer_short *shorts; /* likewise */
	struct writer_log log;
	struct buf tables; /* that the group or the transaction writes */
	bool has_ddl;      /* likewise */
	bool has_history;  /* likewise: one of its statements has an author */
	uint64_t schema_changes, commit_attempts;
	bool has_redefined; /* with has_ddl */
	LIST_HEAD(, writer_redefinitions) redefinitions;
	uint64_t revision;  /* of the commit that is being made; 0: none */
	uint64_t commit_id; /* the mark of a joined request's COMMIT */
	bool is_delivering, is_closing;
	bool has_started_over; /* since the last commit */
	bool has_lost_chain;   /* likewise: the disk may be full, so no other one begins */
	int64_t busy_limit_ms; /* when to stop retrying; 0: not retrying */
	void (*retry)(struct writer *w);
	uv_timer_t timer;                 /* of that, or of flow control while the state is WRITER_IDLE */
	int64_t (*room_bytes)(void *arg); /* nullptr: no flow control */
	void *room_arg;
	bool is_withheld; /* the slot, since taken_ms */
	void (*done_cb)(void *arg);
	void *done_arg;
};

/* writer.c */
extern const struct dq_result writer_lost; /* nothing was applied */

void writer_set_state(struct writer *w, enum writer_state state); /* asserts the transition and the invariants */
void writer_advance(struct writer *w);                            /* the slot is free, or something waits: begin the next */
void writer_unlock(struct writer *w);                             /* rolls back what is open, and so ends a chain */
void writer_take(struct writer *w, struct writer_unit *u);        /* from the queue into the group */
void writer_put_back(struct writer *w);                           /* the group, to the head of the queue */
bool writer_can_share(const struct writer_unit *u);               /* a request to dqlite with other statements */

/* True when the answer was BUSY and `again` will be called a little later. */
bool writer_retry_when_busy(struct writer *w, const struct dq_result *r, void (*again)(struct writer *w));

/* The leadership or the connection has changed: what was learnt under the old one counts no more. */
bool writer_note_lost(struct writer *w, const struct dq_result *r);

/* True when the database was not open any more: nothing has run, and all of it goes back to the head of the queue, behind a
 * look at the change log. Once; if that does not help, the answer stands. */
bool writer_start_over(struct writer *w, const struct dq_result *r);

/* Does what is being run belong into the change log? */
bool writer_log_is_due(const struct writer *w);

/* Must its commit write its revision, to the change log or to a history? */
bool writer_needs_revision(const struct writer *w);

/* Take the revision of the commit that comes next. False: it needs one, and there is none: it must not be made now. */
bool writer_take_revision(struct writer *w);
void writer_put_records(struct writer *w, struct writer_text *t); /* what must precede the COMMIT */
void writer_send_commit(struct writer *w, dq_cb cb);
void writer_tell_committed(struct writer *w);
void writer_note_ddl(struct writer *w, const struct writer_stmt *stmt); /* adds to has_ddl */

/* writer_group.c: the group has been taken out of the queue. */
void writer_group_start(struct writer *w);
void writer_group_split_soon(struct writer *w); /* a member was canceled, and another one may run for long */

/* writer_short.c */
void writer_short_init(struct writer *w);
bool writer_short_accepts(const struct writer *w, const struct writer_stmt *stmt);
bool writer_short_is_next(const struct writer *w); /* the head of the queue would start a short group */
bool writer_short_start(struct writer *w);         /* false: dqlite must run the next group */
void writer_short_close(struct writer *w);

/* writer_tx.c */
void writer_tx_begin(struct writer *w);    /* w->tx gets the slot */
void writer_tx_rollback(struct writer *w); /* the holder of the slot is gone */
void writer_tx_begun(void *arg, const struct dq_result *r);

/* writer_chain.c */
bool writer_chain_begin(struct writer *w);                  /* of w->tx; false: dqlite must do it */
bool writer_chain_finish(struct writer *w, bool is_commit); /* likewise */
uint64_t
writer_chain_continue(struct writer *w); /* the id of the chain's connection; 0: there is no chain, and one may follow */
void writer_chain_start(struct writer *w, sqlite3 *db, uint64_t id); /* in the transaction that is open, unless there is one */
bool writer_chain_commit_group(struct writer *w, sqlite3 *db);       /* takes the loan; false: the group must be rolled back */
bool writer_chain_must_end(const struct writer *w);                  /* before the slot is taken again */
int64_t writer_chain_last_bytes(const struct writer *w);             /* of its last entry, until that is committed */
sqlite3 *writer_chain_borrow(const struct writer *w, uint64_t id);
bool writer_chain_withdraw(struct writer *w); /* the statement of w->tx; false: dqlite has it */
void writer_chain_close(struct writer *w);

#endif
