/* Transactions that share their Raft commits (docs/adr/0074). One ends with SQLite's own COMMIT on the loop, the next begins at
 * once, and the answer waits for Raft. Every request to dqlite waits at a gate until the chain has ended. */
#include "store/db/writer_internal.h"

#include "core/base/clock.h"
#include "store/db/quick_write.h"
#include "store/dq/names.h"
#include "store/dq/stats.h"
#include "store/shim/interrupt.h"
#include "store/shim/raft_chain.h"

#include <assert.h>

/* Checkpoints and other connections' writes wait for the write lock, so it is released when a checkpoint is due, or after this.
 */
#define LOCK_MAX_MS 200 /* once no entry is in flight */

/* An entry costs every node about as much as several transactions, so under load it waits for more of them. */
#define HOLD_MAX_MS  15
#define HOLD_TURN_MS 3 /* a transaction that needs the slot for so long is not waited for */

#define PAGE_BYTES  4096 /* dqlite's */
#define FRAME_BYTES (PAGE_BYTES + 24)

#define CACHE_MAX_BYTES   (3 << 20) /* SQLite's cache exceeds its 2 MB only for a transaction that is too large for the loop */
#define HISTORY_MAX_BYTES (256 << 10) /* likewise, for what a commit adds to histories */

struct writer_chain {
	struct raft_chain *raft; /* NULL: the connection is not in a chain */
	uint64_t id;             /* by which the connection is borrowed */
	struct unit_list sealed; /* ended, and waiting for their entries */
	uint64_t last_entry;
	unsigned last_pages; /* of that entry */
	unsigned last_count; /* its transactions */
	int64_t last_ms;     /* when the first of them was sealed */
	bool is_broken;      /* the connection must not be used again */
	bool has_lost;       /* a transaction that the open one may have seen */
	unsigned pages;      /* in the WAL, since a checkpoint was last due */
	uv_timer_t expiry;   /* active for LOCK_MAX_MS after dqlite took the write lock */
	uv_timer_t deadline; /* fires no later than the time limit of the first sealed transaction */
	uv_timer_t hold;     /* active while the last entry is held */
	uv_async_t news;
	uv_idle_t soon;
};

static bool is_chained(const struct writer *w)
{
	return w->chain != NULL && w->chain->raft != NULL;
}

bool writer_is_ahead(const struct writer *w)
{
	return is_chained(w) && (!TAILQ_EMPTY(&w->chain->sealed) || w->chain->has_lost);
}

int64_t writer_chain_last_bytes(const struct writer *w)
{
	if (!is_chained(w) || TAILQ_EMPTY(&w->chain->sealed))
		return 0;
	return (int64_t)w->chain->last_pages * PAGE_BYTES;
}

sqlite3 *writer_chain_borrow(const struct writer *w, uint64_t id)
{
	if (is_chained(w) && w->chain->is_broken)
		return NULL;
	return interrupt_borrow_in_tx(id, SQLITE_TXN_WRITE);
}

/* --- answers --- */

static void answer_entry(struct writer *w)
{
	struct writer_chain *c = w->chain;
	struct writer_unit *u = TAILQ_FIRST(&c->sealed);
	uint64_t entry = u->entry;
	int64_t sealed_ns = u->sealed_ns;
	unsigned writes = 0;

	while ((u = TAILQ_FIRST(&c->sealed)) != NULL && u->entry == entry) {
		TAILQ_REMOVE(&c->sealed, u, link);
		if (u->is_commit)
			writes++;
		if (u->is_announcer) {
			w->has_started_over = false;
			w->events.committed(w->events.arg, u->revision, u->tables.data, false);
		}
		if (u->is_tx && u->tables.len == 0)
			u->revision = 0;
		writer_unit_complete_kept(u);
	}
	if (writes > 0)
		stats_committed(clock_now_ns() - sealed_ns, writes);
}

/* The commits that have pages in the entries up to `last` get this failure. All others are certain to have no effect. */
static void fail_sealed(struct writer *w, uint64_t last, const struct dq_result *failure)
{
	struct writer_chain *c = w->chain;
	struct writer_unit *u;

	c->is_broken = true;
	uv_timer_stop(&c->hold);
	while ((u = TAILQ_FIRST(&c->sealed)) != NULL) {
		TAILQ_REMOVE(&c->sealed, u, link);
		c->has_lost = w->has_lost_chain = true;
		if (w->tx != NULL)
			writer_unit_keep(w->tx, &writer_lost);
		writer_unit_complete(u, u->is_commit && u->has_pages && u->entry <= last ? failure : &writer_lost);
	}
}

static void news_cb(uv_async_t *news)
{
	struct writer *w = news->data;
	struct writer_chain *c = w->chain;

	while (!TAILQ_EMPTY(&c->sealed)) {
		struct raft_chain_progress p = raft_chain_progress(c->raft);
		struct dq_result failure = {.code = p.code, .message = p.message, .is_last = true, .was_sent = true};

		if (TAILQ_FIRST(&c->sealed)->entry <= p.committed)
			answer_entry(w);
		else if (p.code != 0)
			fail_sealed(w, p.code == SQLITE_FULL ? UINT64_MAX : p.committed + 1, &failure);
		else
			return;
	}
	dq_resume(w->dq);
	writer_advance(w);
}

/* As for a COMMIT through dqlite, the connection is closed and the outcome is unknown. Until dqlite has closed it, the next
 * entry can still be sent too. */
static void deadline_cb(uv_timer_t *deadline)
{
	static const struct dq_result late = {.code = DQ_DISCONNECTED,
	                                      .message = "the store node is not responding",
	                                      .is_last = true,
	                                      .was_sent = true};
	struct writer *w = deadline->data;
	const struct writer_unit *first = TAILQ_FIRST(&w->chain->sealed);
	int64_t left_ms;

	if (first == NULL)
		return;
	left_ms = DQ_TIMEOUT_MS - (clock_now_ns() - first->sealed_ns) / CLOCK_NS_PER_MS;
	if (left_ms > 0) {
		uv_timer_start(deadline, deadline_cb, (uint64_t)left_ms, 0);
		return;
	}
	fail_sealed(w, UINT64_MAX, &late);
	dq_resume(w->dq);
	writer_advance(w);
}

static void release(struct writer_chain *c)
{
	uv_timer_stop(&c->hold);
	raft_chain_send(c->raft);
}

static enum dq_gate gate_cb(void *arg)
{
	struct writer *w = arg;
	struct writer_chain *c = w->chain;
	struct raft_chain *raft = c->raft;
	sqlite3 *db;

	if (raft == NULL)
		return DQ_GATE_OPEN;
	if (!TAILQ_EMPTY(&c->sealed)) {
		release(c);
		return DQ_GATE_WAIT;
	}
	uv_timer_stop(&c->hold);
	db = writer_chain_borrow(w, c->id);
	raft_chain_detach(raft);
	c->raft = NULL;
	c->is_broken = c->has_lost = false;
	if (db == NULL) {
		if (w->tx != NULL)
			w->tx->id = interrupt_next_id(); /* dqlite has yet to close the connection */
		(void)writer_note_lost(w, &writer_lost);
		return DQ_GATE_RESET;
	}
	raft_chain_end(raft);
	interrupt_give_back(db);
	return DQ_GATE_OPEN;
}

bool writer_chain_withdraw(struct writer *w)
{
	if (!is_chained(w))
		return false;
	w->tx->id = w->chain->id;
	dq_withdraw(w->dq);
	return true;
}

/* --- the end of a transaction --- */

static int status_of(sqlite3 *db, int what)
{
	int value = 0, unused;

	(void)sqlite3_db_status(db, what, &value, &unused, false);
	return value;
}

/* What may be slow or is going to fail is left to dqlite. */
static bool may_commit(struct writer *w, sqlite3 *db)
{
	return status_of(db, SQLITE_DBSTATUS_DEFERRED_FKS) == 0 &&
	       status_of(db, SQLITE_DBSTATUS_CACHE_USED) < CACHE_MAX_BYTES &&
	       (!w->has_history || history_pending_bytes(db) < HISTORY_MAX_BYTES) &&
	       !(writer_log_is_due(w) && writer_log_will_cut(&w->log)) && writer_take_revision(w);
}

static bool commit(struct writer *w, sqlite3 *db, struct quick_written *ret)
{
	struct writer_text log = {0};

	if (w->has_history &&
	    !quick_execute(db, HISTORY_WRITE, &(struct dq_value){.type = DQ_INTEGER, .u.i = (int64_t)w->revision}, 1, ret))
		return false;
	if (writer_log_is_due(w)) {
		writer_log_put(&w->log, &log, w->revision, w->tables.data);
		(void)quick_execute(db, log.sql.data, log.params, log.param_count, ret);
		writer_text_done(&log);
	}
	return ret->code == 0 && quick_execute(db, "COMMIT", NULL, 0, ret);
}

void writer_chain_start(struct writer *w, sqlite3 *db, uint64_t id)
{
	struct writer_chain *c = w->chain;

	c->id = id;
	if (c->raft != NULL)
		return;
	c->raft = raft_chain_begin(db, &c->news);
	c->last_entry = 0;
	c->pages = (unsigned)(quick_wal_bytes_of(db) / FRAME_BYTES % raft_chain_checkpoint_pages(c->raft));
}

/* Ends the transaction of these units, which it takes, and begins the next. False: it has failed, none of its pages will be
 * sent, and the units are where they were. */
static bool seal(struct writer *w, sqlite3 *db, struct unit_list *units, bool is_commit, struct quick_written *ret)
{
	struct writer_chain *c = w->chain;
	int64_t now_ns = clock_now_ns();
	bool is_announced = false;
	struct writer_unit *u;
	unsigned pages = 0;
	uint64_t entry;

	c->is_broken = is_commit ? !commit(w, db, ret) : !quick_execute(db, "ROLLBACK", NULL, 0, ret);
	if (c->is_broken)
		return false;
	entry = raft_chain_seal(c->raft, &pages);
	if (entry != c->last_entry || TAILQ_EMPTY(&c->sealed)) {
		c->last_pages = c->last_count = 0;
		c->last_ms = now_ns / CLOCK_NS_PER_MS;
	}
	c->last_entry = entry;
	c->last_count++;
	c->last_pages += pages;
	c->pages += pages;

	TAILQ_FOREACH(u, units, link) {
		u->is_sealed = true;
		u->entry = entry;
		u->sealed_ns = now_ns;
		u->has_pages = pages > 0;
		u->is_commit = is_commit && u->code == 0;
		u->revision = u->is_commit ? w->revision : 0;
		if (u->is_commit && !is_announced) {
			u->is_announcer = is_announced = true;
			names_add_all(&u->tables, w->tables.data);
		}
	}
	TAILQ_CONCAT(&c->sealed, units, link);
	if (!uv_is_active((uv_handle_t *)&c->deadline))
		uv_timer_start(&c->deadline, deadline_cb, DQ_TIMEOUT_MS, 0);
	c->is_broken = !quick_execute(db, "BEGIN IMMEDIATE", NULL, 0, ret);
	return true;
}

static void held_cb(uv_timer_t *hold)
{
	const struct writer *w = hold->data;

	release(w->chain);
}

/* Only while more transactions are queued than the entry has: those that remain then keep the slot busy until it is committed.
 * They are likely to be as quick as the one that has just ended. */
static bool is_worth_holding(const struct writer *w)
{
	const struct writer_chain *c = w->chain;
	const struct writer_unit *u = TAILQ_FIRST(&w->waiting);
	int64_t now_ms = clock_now_ms();
	unsigned queued = 0;

	if (w->tx == NULL || now_ms - w->taken_ms >= HOLD_TURN_MS || now_ms - c->last_ms >= HOLD_MAX_MS)
		return false;
	for (; u != NULL && u->is_tx && queued <= c->last_count; u = TAILQ_NEXT(u, link))
		queued++;
	return queued > c->last_count;
}

/* After a seal. No client decides how long the entry is held: the timer releases it unless another transaction ends. */
static void pass_slot_on(struct writer *w)
{
	struct writer_chain *c = w->chain;
	struct raft_chain_progress p;

	if (is_worth_holding(w))
		uv_timer_start(&c->hold, held_cb, HOLD_TURN_MS, 0);
	else
		release(c);
	p = raft_chain_progress(c->raft);
	if (c->last_entry <= p.committed || p.code != 0)
		uv_async_send(&c->news);
	w->tx = NULL;
	writer_set_state(w, WRITER_IDLE);
	writer_advance(w);
}

bool writer_chain_finish(struct writer *w, bool is_commit)
{
	struct writer_chain *c = w->chain;
	struct unit_list units = TAILQ_HEAD_INITIALIZER(units);
	struct quick_written result = {0};
	bool is_sealed;
	sqlite3 *db;

	if (c == NULL || w->is_closing || w->has_ddl || w->has_lost_chain || (!is_commit && c->raft == NULL))
		return false;
	db = writer_chain_borrow(w, w->tx->id);
	if (db == NULL)
		return false;
	if (is_commit && !may_commit(w, db)) {
		interrupt_give_back(db);
		return false;
	}
	writer_chain_start(w, db, w->tx->id);
	TAILQ_INSERT_TAIL(&units, w->tx, link);
	is_sealed = seal(w, db, &units, is_commit, &result);
	interrupt_give_back(db);
	if (is_sealed) {
		pass_slot_on(w);
	} else {
		writer_unit_keep(w->tx, &(struct dq_result){.code = result.code, .message = result.message});
		writer_tx_rollback(w);
	}
	return true;
}

bool writer_chain_commit_group(struct writer *w, sqlite3 *db)
{
	struct quick_written result = {0};
	bool is_sealed = may_commit(w, db) && seal(w, db, &w->group, true, &result);

	interrupt_give_back(db);
	if (is_sealed)
		pass_slot_on(w);
	return is_sealed;
}

/* --- the beginning of the next --- */

static void expired_cb(uv_timer_t *expiry)
{
	writer_advance(expiry->data);
}

static void begun_cb(uv_idle_t *soon)
{
	uv_idle_stop(soon);
	writer_tx_begun(soon->data, &(struct dq_result){.message = "", .is_last = true});
}

uint64_t writer_chain_continue(struct writer *w)
{
	struct writer_chain *c = w->chain;

	if (is_chained(w))
		return c->id;
	uv_timer_start(&c->expiry, expired_cb, LOCK_MAX_MS, 0);
	return 0;
}

bool writer_chain_begin(struct writer *w)
{
	if (w->chain == NULL || writer_chain_continue(w) == 0)
		return false;
	w->tx->id = w->chain->id;
	uv_idle_start(&w->chain->soon, begun_cb);
	return true;
}

bool writer_chain_must_end(const struct writer *w)
{
	const struct writer_chain *c = w->chain;
	const struct writer_unit *next = TAILQ_FIRST(&w->waiting);
	struct raft_chain_progress p;

	if (!is_chained(w))
		return false;
	p = raft_chain_progress(c->raft);
	if (c->is_broken || p.code != 0 || w->log.state == WRITER_LOG_UNKNOWN)
		return true;
	if ((next != NULL && !next->is_tx && !writer_short_is_next(w)) || c->pages >= raft_chain_checkpoint_pages(c->raft))
		return true;
	return p.committed == c->last_entry && !uv_is_active((const uv_handle_t *)&c->expiry);
}

/* --- life --- */

void writer_share_commits(struct writer *w)
{
	struct writer_chain *c = w->chain = mem_alloc(sizeof(*c));

	assert(w->events.has_log);
	TAILQ_INIT(&c->sealed);
	uv_timer_init(w->timer.loop, &c->expiry);
	uv_timer_init(w->timer.loop, &c->deadline);
	uv_timer_init(w->timer.loop, &c->hold);
	uv_async_init(w->timer.loop, &c->news, news_cb);
	uv_idle_init(w->timer.loop, &c->soon);
	c->expiry.data = c->deadline.data = c->hold.data = c->news.data = c->soon.data = w;
	dq_set_gate(w->dq, gate_cb, w);
	writer_short_init(w);
}

/* The handles are closed before the writer is freed, which takes two rounds of the loop. */
void writer_chain_close(struct writer *w)
{
	static const struct dq_result stopping = {.code = DQ_DISCONNECTED,
	                                          .message = "the store is stopping",
	                                          .is_last = true,
	                                          .was_sent = true};
	struct writer_chain *c = w->chain;

	if (c == NULL)
		return;
	if (c->raft != NULL)
		raft_chain_detach(c->raft);
	fail_sealed(w, UINT64_MAX, &stopping);
	uv_close((uv_handle_t *)&c->expiry, NULL);
	uv_close((uv_handle_t *)&c->deadline, NULL);
	uv_close((uv_handle_t *)&c->hold, NULL);
	uv_close((uv_handle_t *)&c->news, NULL);
	uv_close((uv_handle_t *)&c->soon, NULL);
}
