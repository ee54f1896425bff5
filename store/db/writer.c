#include "store/db/writer_internal.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/db/writer_join.h"
#include "store/dq/names.h"
#include "store/dq/stats.h"
#include "store/shim/interrupt.h"

#include <assert.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#define BUSY_RETRY_MS 5 /* another connection writes (a migration, a dying one): it ends soon */
#define BUSY_LIMIT_MS 10000
#define PACE_POLL_MS  2

const struct dq_result writer_lost = {.code = DQ_NOT_LEADER, .message = "the store leader changed", .is_last = true};

/* --- states --- */

#define TO(state) (1U << WRITER_##state)

/* A state leads to itself when its request is repeated. Every failure of dqlite takes one of these edges too. */
static const unsigned transitions[] = {
        [WRITER_IDLE] = TO(IDLE) | TO(LEARN) | TO(UNLOCK) | TO(SHORT) | TO(SINGLE) | TO(JOINED) | TO(GROUP) | TO(TX_BEGIN),
        [WRITER_LEARN] = TO(LEARN) | TO(IDLE),
        [WRITER_UNLOCK] = TO(IDLE),
        [WRITER_SHORT] = TO(UNLOCK) | TO(IDLE),
        [WRITER_SINGLE] = TO(SINGLE) | TO(IDLE),
        [WRITER_JOINED] = TO(JOINED) | TO(GROUP) | TO(IDLE),
        [WRITER_GROUP] = TO(GROUP) | TO(IDLE),
        [WRITER_TX_BEGIN] = TO(TX_HELD) | TO(TX_END) | TO(IDLE),
        [WRITER_TX_HELD] = TO(TX_RUN) | TO(TX_END),
        [WRITER_TX_RUN] = TO(TX_HELD) | TO(TX_END),
        [WRITER_TX_END] = TO(TX_END) | TO(IDLE),
};

void writer_set_state(struct writer *w, enum writer_state state)
{
	bool has_group = state == WRITER_SINGLE || state == WRITER_JOINED || state == WRITER_GROUP;

	assert((transitions[w->state] & (1U << state)) != 0);
	/* The slot belongs to one transaction, to one group, or to neither. */
	assert((w->tx != NULL) == (state >= WRITER_TX_BEGIN));
	assert(TAILQ_EMPTY(&w->group) != has_group);
	assert(state != WRITER_SINGLE || w->group_count == 1);
	assert(state != WRITER_TX_HELD || !w->tx->is_abandoned); /* it would never release the slot */
	assert(!w->is_delivering);
	w->state = state;
}

/* --- BUSY --- */

static void retry_cb(uv_timer_t *timer)
{
	struct writer *w = timer->data;

	w->retry(w);
}

bool writer_retry_when_busy(struct writer *w, const struct dq_result *r, void (*again)(struct writer *w))
{
	int64_t now_ms = clock_now_ms();

	if ((r->code & 0xff) != SQLITE_BUSY || r->code == DQ_DISCONNECTED || w->is_closing) {
		w->busy_limit_ms = 0;
		return false;
	}
	if (w->busy_limit_ms == 0)
		w->busy_limit_ms = now_ms + BUSY_LIMIT_MS;
	if (now_ms >= w->busy_limit_ms) {
		w->busy_limit_ms = 0;
		return false;
	}
	w->retry = again;
	uv_timer_start(&w->timer, retry_cb, BUSY_RETRY_MS, 0);
	return true;
}

/* --- revisions and the change log --- */

bool writer_note_lost(struct writer *w, const struct dq_result *r)
{
	bool is_lost = r->code == DQ_NOT_LEADER || r->code == DQ_LEADERSHIP_LOST || r->code == DQ_DISCONNECTED ||
	               r->code == DQ_NOT_OPEN;

	if (is_lost && w->events.has_log)
		w->log.state = WRITER_LOG_UNKNOWN;
	return is_lost;
}

static void put_back(struct writer *w, struct writer_unit *u)
{
	if (u->is_abandoned)
		writer_unit_free(u);
	else
		TAILQ_INSERT_HEAD(&w->waiting, u, link);
}

void writer_put_back(struct writer *w)
{
	struct writer_unit *u;

	while ((u = TAILQ_LAST(&w->group, unit_list)) != NULL) {
		TAILQ_REMOVE(&w->group, u, link);
		put_back(w, u);
	}
}

bool writer_start_over(struct writer *w, const struct dq_result *r)
{
	if (r->code != DQ_NOT_OPEN || w->has_started_over || !w->events.has_log || w->is_closing)
		return false;
	w->has_started_over = true;
	w->log.state = WRITER_LOG_UNKNOWN;
	writer_put_back(w);
	if (w->tx != NULL)
		put_back(w, w->tx);
	w->tx = NULL;
	writer_set_state(w, WRITER_IDLE);
	writer_advance(w);
	return true;
}

bool writer_log_is_due(const struct writer *w)
{
	const struct writer_unit *first = TAILQ_FIRST(&w->group);

	if (first != NULL && first->stmt.log_act != WRITER_LOG_KEEP)
		return first->stmt.log_act == WRITER_LOG_START;
	return w->log.state == WRITER_LOG_ON && w->tables.len > 0;
}

bool writer_needs_revision(const struct writer *w)
{
	return w->has_history || writer_log_is_due(w);
}

bool writer_take_revision(struct writer *w)
{
	const struct writer_unit *first = TAILQ_FIRST(&w->group);

	if (first == NULL || w->group_count > 1 || !first->stmt.is_unlogged)
		w->commit_attempts++;
	w->revision = w->events.next_revision != NULL ? w->events.next_revision(w->events.arg) : 0;
	return w->revision != 0 || !writer_needs_revision(w);
}

void writer_put_records(struct writer *w, struct writer_text *t)
{
	if (w->has_history) {
		buf_puts(&t->sql, HISTORY_WRITE ";");
		writer_text_add_params(t, &(struct dq_value){.type = DQ_INTEGER, .u.i = (int64_t)w->revision}, 1);
	}
	if (writer_log_is_due(w))
		writer_log_put(&w->log, t, w->revision, w->tables.data);
}

void writer_send_commit(struct writer *w, dq_cb cb)
{
	struct writer_text t = {0};

	assert(w->state == WRITER_GROUP || w->state == WRITER_TX_END);
	assert(w->revision != 0 || !writer_needs_revision(w));
	writer_put_records(w, &t);
	buf_puts(&t.sql, "COMMIT");
	dq_exec(w->dq, t.sql.data, t.params, t.param_count, cb, w);
	writer_text_done(&t);
}

/* SQLite can change what a name means only by dropping or renaming, also inside a planned script. */
void writer_note_ddl(struct writer *w, const struct writer_stmt *stmt)
{
	if (!w->has_ddl)
		w->has_redefined = false;
	if (!stmt->is_ddl)
		return;
	w->has_ddl = true;
	if (strcasestr(stmt->sql, "DROP") != NULL || strcasestr(stmt->sql, "RENAME") != NULL)
		w->has_redefined = true;
}

void writer_redefinitions_init(struct writer *w, struct writer_redefinitions *r)
{
	r->tables = (struct buf){0};
	LIST_INSERT_HEAD(&w->redefinitions, r, link);
}

void writer_redefinitions_done(struct writer_redefinitions *r)
{
	LIST_REMOVE(r, link);
	buf_done(&r->tables);
}

void writer_tell_committed(struct writer *w)
{
	if (w->has_ddl && w->has_redefined)
		for (struct writer_redefinitions *r = LIST_FIRST(&w->redefinitions); r != NULL; r = LIST_NEXT(r, link))
			names_add_all(&r->tables, w->tables.data);
	w->has_started_over = w->has_lost_chain = false;
	stats_committed(clock_now_ns() - w->begun_ns, w->tx != NULL ? 1 : w->group_count);
	w->schema_changes += w->has_ddl ? 1 : 0;
	if (w->events.committed != NULL)
		w->events.committed(w->events.arg, w->revision, w->tables.data, w->has_ddl);
}

bool writer_is_logging(const struct writer *w)
{
	return w->log.state == WRITER_LOG_ON;
}

static void learn(struct writer *w);

/* Who waits first is told when the store cannot be asked; the next one asks again. */
static void learn_cb(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;
	struct writer_unit *u = TAILQ_FIRST(&w->waiting);

	if (r->row_count > 0)
		w->log.state = WRITER_LOG_ON;
	if (!r->is_last || writer_retry_when_busy(w, r, learn))
		return;
	writer_set_state(w, WRITER_IDLE);
	if (r->code == SQLITE_ERROR || (r->code == 0 && w->log.state == WRITER_LOG_UNKNOWN)) {
		w->log.state = WRITER_LOG_OFF; /* no such table, or nothing in it */
	} else if (r->code != 0 && u != NULL) {
		struct dq_result failed = {.code = writer_note_lost(w, r) ? DQ_NOT_LEADER : r->code,
		                           .message = r->message,
		                           .is_last = true};

		TAILQ_REMOVE(&w->waiting, u, link);
		writer_unit_complete(u, &failed);
	}
	writer_advance(w);
}

static void learn(struct writer *w)
{
	writer_set_state(w, WRITER_LEARN);
	dq_reopen(w->dq);
	dq_query(w->dq, WRITER_LOG_LEARN, NULL, 0, learn_cb, w);
}

/* --- the queue --- */

/* Out of the queue; beside the others with the same text, so that they can be merged. */
void writer_take(struct writer *w, struct writer_unit *u)
{
	struct writer_unit *like = TAILQ_LAST(&w->group, unit_list);

	stats_waited(clock_now_ns() - u->queued_ns);
	while (like != NULL && w->state != WRITER_SHORT && !writer_unit_is_like(like, u))
		like = TAILQ_PREV(like, unit_list, link);
	TAILQ_REMOVE(&w->waiting, u, link);
	if (like != NULL)
		TAILQ_INSERT_AFTER(&w->group, like, u, link);
	else
		TAILQ_INSERT_TAIL(&w->group, u, link);
	w->group_count++;
}

bool writer_can_share(const struct writer_unit *u)
{
	return u != NULL && !u->is_tx && !u->stmt.is_alone && !u->stmt.returns_rows;
}

static void take_group(struct writer *w)
{
	struct writer_unit *u = TAILQ_FIRST(&w->waiting);
	size_t params = u->stmt.param_count, bytes = u->bytes;
	bool is_shared = writer_can_share(u);

	w->group_count = 0;
	writer_take(w, u);
	while (is_shared && writer_can_share(u = TAILQ_FIRST(&w->waiting)) && w->group_count < WRITER_GROUP_MAX) {
		params += u->stmt.param_count;
		bytes += u->bytes;
		if (params > JOIN_MAX_PARAMS || bytes > JOIN_MAX_BYTES)
			break;
		writer_take(w, u);
	}
}

static void unlocked_cb(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;

	(void)writer_note_lost(w, r);
	writer_set_state(w, WRITER_IDLE);
	writer_advance(w);
}

void writer_unlock(struct writer *w)
{
	writer_set_state(w, WRITER_UNLOCK);
	dq_exec(w->dq, "ROLLBACK", NULL, 0, unlocked_cb, w);
}

static void paced_cb(uv_timer_t *timer)
{
	writer_advance(timer->data);
}

/* Raft may not have a chain's last entry yet, which grows with each transaction. */
static bool has_room(const struct writer *w)
{
	return w->room_bytes == nullptr || w->room_bytes(w->room_arg) >= writer_chain_last_bytes(w);
}

void writer_advance(struct writer *w)
{
	struct writer_unit *u = TAILQ_FIRST(&w->waiting);
	bool was_withheld = w->is_withheld;
	bool is_paced, is_behind;

	if (w->state != WRITER_IDLE || w->is_delivering || w->is_closing)
		return;
	is_paced = u != nullptr && !has_room(w);
	/* A statement that had run could not be canceled any more, so it stays in the queue while an entry is in flight. */
	is_behind = u != nullptr && !u->is_tx && writer_is_ahead(w);
	w->is_withheld = is_paced || is_behind;
	if (!was_withheld || !w->is_withheld)
		w->taken_ms = clock_now_ms();
	if (writer_chain_must_end(w)) {
		writer_unlock(w);
		return;
	}
	if (u == NULL || is_behind)
		return;
	if (is_paced) {
		uv_timer_start(&w->timer, paced_cb, PACE_POLL_MS, 0);
	} else if (w->log.state == WRITER_LOG_UNKNOWN) {
		learn(w);
	} else if (u->is_tx) {
		TAILQ_REMOVE(&w->waiting, u, link);
		w->tx = u;
		stats_waited(clock_now_ns() - u->queued_ns);
		writer_set_state(w, WRITER_TX_BEGIN);
		writer_tx_begin(w);
	} else if (!writer_short_start(w)) {
		take_group(w);
		writer_group_start(w);
	}
}

static struct writer_unit *enqueue(struct writer *w, struct writer_unit *u)
{
	assert(!w->is_closing);
	TAILQ_INSERT_TAIL(&w->waiting, u, link);
	writer_advance(w);
	return u;
}

struct writer_unit *writer_submit(struct writer *w, const struct writer_stmt *stmt, dq_cb cb, void *arg)
{
	struct writer_unit *u = writer_unit_new(w, cb, arg);

	writer_unit_set_stmt(u, stmt);
	u->is_short = writer_short_accepts(w, stmt);
	if (stmt->client != NULL)
		u->client = *stmt->client;
	return enqueue(w, u);
}

struct writer_unit *writer_begin(struct writer *w, dq_cb cb, void *arg)
{
	struct writer_unit *u = writer_unit_new(w, cb, arg);

	u->is_tx = true;
	return enqueue(w, u);
}

bool writer_is_wanted(const struct writer *w)
{
	return !TAILQ_EMPTY(&w->waiting);
}

int64_t writer_waited_ms(const struct writer *w)
{
	if (TAILQ_EMPTY(&w->waiting))
		return 0;
	return (clock_now_ns() - TAILQ_FIRST(&w->waiting)->queued_ns) / CLOCK_NS_PER_MS + 1;
}

bool writer_is_migrating(const struct writer *w)
{
	return w->state != WRITER_IDLE && w->has_ddl;
}

int64_t writer_held_ms(const struct writer *w)
{
	return w->state == WRITER_IDLE && !w->is_withheld ? 0 : clock_now_ms() - w->taken_ms;
}

const struct writer_client *writer_holder(const struct writer *w)
{
	if (w->tx != NULL)
		return &w->tx->client;
	for (const struct writer_unit *u = TAILQ_FIRST(&w->group); u != NULL; u = TAILQ_NEXT(u, link))
		if (interrupt_is_running(u->run_id))
			return &u->client;
	return NULL;
}

void writer_list_waiting(const struct writer *w, void (*cb)(void *arg, int32_t pid, int32_t blocker), void *arg)
{
	const struct writer_client *holder = writer_holder(w);

	for (const struct writer_unit *u = TAILQ_FIRST(&w->waiting); u != NULL; u = TAILQ_NEXT(u, link))
		cb(arg, u->client.pid, holder != NULL ? holder->pid : 0);
}

uint64_t writer_commit_attempts(const struct writer *w)
{
	return w->commit_attempts;
}

uint64_t writer_schema_changes(const struct writer *w)
{
	return w->schema_changes;
}

void writer_set_client(struct writer_unit *u, const struct writer_client *client)
{
	u->client = *client;
}

bool writer_is_waiting(const struct writer_unit *u)
{
	const struct writer_unit *other;

	TAILQ_FOREACH(other, &u->w->waiting, link)
		if (other == u)
			return true;
	return false;
}

void writer_abandon(struct writer_unit *u)
{
	struct writer *w = u->w;

	u->is_abandoned = true;
	if (writer_is_waiting(u)) {
		TAILQ_REMOVE(&w->waiting, u, link);
		writer_unit_free(u);
	} else if (u == w->tx && w->state == WRITER_TX_HELD) {
		writer_tx_rollback(w);
	} else {
		writer_cancel(u); /* what runs may run for long; its answer comes soon, and a transaction is rolled back then */
	}
}

void writer_cancel(struct writer_unit *u)
{
	static const struct dq_result interrupted = {.code = SQLITE_INTERRUPT, .message = "interrupted", .is_last = true};
	struct writer *w = u->w;

	if (writer_is_waiting(u)) {
		TAILQ_REMOVE(&w->waiting, u, link);
		writer_unit_complete(u, &interrupted);
		return;
	}
	if (u->is_sealed)
		return;
	if (u->is_tx && (u != w->tx || w->state != WRITER_TX_RUN || writer_chain_withdraw(w)))
		return;
	u->is_to_stop = u->is_canceled = true;
	u->is_short = false; /* only dqlite honors the interrupt, should it run again */
	if (u != w->tx && w->state != WRITER_SHORT)
		writer_group_split_soon(w);
	interrupt_request(u->id);                 /* also when its turn in the group has not come yet */
	if (u->run_id != 0 && u->run_id != u->id) /* merged with others: they start over without it */
		interrupt_request(u->run_id);
}

struct writer *writer_new(uv_loop_t *loop, const char *address, const char *database)
{
	struct writer *w = mem_alloc(sizeof(*w));

	TAILQ_INIT(&w->waiting);
	TAILQ_INIT(&w->group);
	w->log.state = WRITER_LOG_OFF;
	w->dq = dq_new(loop, address, database);
	uv_timer_init(loop, &w->timer);
	uv_timer_init(loop, &w->split_timer);
	w->timer.data = w->split_timer.data = w;
	return w;
}

void writer_set_events(struct writer *w, const struct writer_events *events)
{
	w->events = *events;
	if (!events->has_log)
		return;
	w->log.state = WRITER_LOG_UNKNOWN;
	dq_set_strict(w->dq);
}

void writer_set_pace(struct writer *w, int64_t (*room_bytes)(void *arg), void *arg)
{
	w->room_bytes = room_bytes;
	w->room_arg = arg;
}

static void timer_closed_cb(uv_handle_t *handle)
{
	struct writer *w = handle->data;
	struct writer_unit *u;

	/* What waited for a BUSY retry or was held had no request whose end would have freed it. */
	while ((u = TAILQ_FIRST(&w->group)) != NULL) {
		TAILQ_REMOVE(&w->group, u, link);
		writer_unit_free(u);
	}
	if (w->tx != NULL)
		writer_unit_free(w->tx);
	if (w->done_cb != NULL)
		w->done_cb(w->done_arg);
	buf_done(&w->tables);
	free(w->chain);
	free(w->shorts);
	free(w);
}

static void dq_closed_cb(void *arg)
{
	struct writer *w = arg;

	uv_close((uv_handle_t *)&w->timer, timer_closed_cb);
}

void writer_close(struct writer *w, void (*done_cb)(void *arg), void *arg)
{
	struct writer_unit *u;

	w->is_closing = true;
	w->done_cb = done_cb;
	w->done_arg = arg;
	writer_short_close(w);
	while ((u = TAILQ_FIRST(&w->waiting)) != NULL) {
		struct dq_result r = {.code = DQ_DISCONNECTED, .message = "the store is stopping", .is_last = true};

		TAILQ_REMOVE(&w->waiting, u, link);
		writer_unit_complete(u, &r);
	}
	writer_chain_close(w);
	uv_timer_stop(&w->timer);
	uv_close((uv_handle_t *)&w->split_timer, NULL); /* done before w is freed, which takes two rounds of the loop */
	dq_close(w->dq, dq_closed_cb, w);
}
