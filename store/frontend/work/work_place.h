/* Where work is done: here (this node leads) or there (another one does). Inside of work. */
#ifndef STORE_FRONTEND_WORK_PLACE_H
#define STORE_FRONTEND_WORK_PLACE_H

#include "store/frontend/work/gate.h"
#include "store/frontend/work/leases.h"
#include "store/frontend/work/service.h"
#include "store/frontend/work/work.h"

#include <sys/queue.h>
#include <uthash.h>

enum work_kind { WORK_READ, WORK_WRITE, WORK_BEGIN, WORK_RUN, WORK_COMMIT, WORK_ROLLBACK };

struct work_place {
	/* Do w->kind with w->st; the end is work_answer with is_last. */
	void (*start)(struct work *w);
	void (*cancel)(struct work *w);
	/* No work_answer comes after this; whatever is held for w is let go. Called once for each w that this place has begun.
	 */
	void (*leave)(struct work *w);
	void (*pause)(struct work *w, bool is_paused);
};

extern const struct work_place work_here, work_there, work_mirror;

struct mirror_job;
struct reader_job;
struct writer_unit;
struct link;

struct work {
	struct work_for who;
	enum work_kind kind;
	struct work_stmt st;
	work_cb cb; /* NULL: abandoned */
	void *arg;
	const struct work_place *place; /* NULL: none yet */
	struct gate_waiter waiter;
	int64_t until_ms; /* of waiting and trying again */
	bool is_busy;     /* an answer is owed */
	bool is_tx;       /* begun */
	bool is_lost, is_canceled;
	bool has_answered;            /* rows have been passed on: no other try */
	bool is_guest;                /* another node's: it looks for another place itself */
	int32_t pid;                  /* of its session; 0: not known */
	bool is_committing;           /* it is in works.commits */
	bool is_retained;             /* an abandoned lock in the `locks` of a commit */
	LIST_ENTRY(work) commit_link; /* in either list */
	LIST_HEAD(, work) locks;
	struct buf notifications;
	/* here */
	struct reader_job *job;
	struct writer_unit *unit;
	struct tx *tx;
	uint64_t change;        /* leadership under which the slot was got */
	uint64_t asked_change;  /* the same, when an autocommit write was given to the writer */
	bool is_accepted;       /* the lease was valid after the first rows were read */
	uint64_t changes;       /* of a committed write, while its acknowledgement waits for the lease */
	struct effect effect;   /* likewise */
	TAILQ_ENTRY(work) held; /* transactions that are begun here */
	bool has_timed_out;     /* its wait for the writer's slot */
	struct mirror_job *mirror_job;
	struct service_request request;
	struct lease_request lease;
	struct buf required_tokens; /* of a transaction: int64_t */
	bool has_lost_lease;        /* one of those has ended, so it must be rolled back */
	/* there */
	struct link *link;
	uint32_t id;
	UT_hash_handle hh;
};

/* Whose w->waiter g is. */
struct work *work_of(struct gate_waiter *g);

/* From a place: an answer, in the words of work.h. With is_last the place has let go of w (a transaction that goes on keeps
 * it). w may be gone afterwards. */
void work_answer(struct work *w, const struct work_result *r);
void work_answer_error(struct work *w, const struct sqlerr *e, bool is_lost, bool can_repeat);
void work_answer_code(struct work *w, const struct dq_result *r); /* an error of SQLite */

/* 57014, soon: whatever ran for w has been let go. */
void work_answer_canceled(struct work *w);

/* A piece of work of another node, for work_here only. */
struct work *work_new_guest(const struct work_for *who, enum work_kind kind, const struct work_stmt *st, work_cb cb, void *arg);

bool work_is_idle_tx(const struct work *w); /* it has begun, and nothing runs */

/* work_here: the leadership has changed. */
void work_here_leader_changed(struct works *ws);

#endif
