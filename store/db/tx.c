#include "store/db/tx.h"

#include "core/base/clock.h"
#include "core/base/str.h"
#include "core/sql/token.h"
#include "store/db/quick.h"
#include "store/db/quick_write.h"
#include "store/db/read_log.h"
#include "store/db/yield.h"
#include "store/dq/names.h"
#include "store/shim/interrupt.h"

#include <assert.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define TICK_MS      10 /* while a transaction holds the slot without having written */
#define WAIT_TICK_MS 50 /* the shortest interval while an undeclared one waits for it */

struct tx_source {
	uv_loop_t *loop;
	struct writer *writer;
	struct reader *reader;
	struct quick_history quick;
	struct yield_history yields;
	int64_t wasted_ms; /* the total time for which transactions have held the slot only to read */
};

enum tx_state {
	STATE_BEGINNING,
	STATE_UNDECIDED, /* it holds the slot and has not written; its snapshot, if it has one, is therefore current */
	STATE_READING,   /* on its snapshot, without the slot */
	STATE_WAITING,   /* for the slot, to write after all */
	STATE_REPEATING, /* its log, on the writer's connection */
	STATE_WRITING,
	STATE_FAILED, /* rolled back */
	STATE_ENDED
};

struct tx {
	struct tx_source *source;
	enum tx_intent intent;
	enum tx_state state;
	int failure; /* the code of every answer in STATE_FAILED */
	struct writer_client client;
	struct writer_unit *unit;
	struct reader_snapshot *snapshot;
	struct reader_job *pin, *job; /* that takes the snapshot; that runs the client's statement on it */
	uint64_t commit_attempts;     /* likewise */
	struct writer_redefinitions redefined;
	struct read_log log;
	const struct read_entry *repeated;
	bool may_differ;     /* the data, from what it has read */
	bool is_catching_up; /* it waits until the earlier transactions of its chain are committed */
	bool is_pin_behind;  /* the snapshot may lack them */
	uint32_t shape;
	int64_t asked_ms, held_since_ms, idle_since_ms;
	int64_t wasted_ms; /* of the source, at asked_ms */
	uv_timer_t timer;

	/* the request */
	dq_cb cb; /* NULL: there is none */
	void *arg;
	struct writer_stmt stmt;
	bool is_canceled, is_finishing, awaits_pin;
	uint64_t digest;
	struct effect effect;
	uv_idle_t soon; /* delivers `result` */
	struct dq_result result;
	struct kept_rows rows;
	struct quick_written written;
	unsigned handles_open;
};

static void run_read(struct tx *t);

/* --- states --- */

static void set_state(struct tx *t, enum tx_state state)
{
	bool has_unit = state == STATE_UNDECIDED || (state >= STATE_WAITING && state <= STATE_WRITING);

	assert(state > t->state || (state == STATE_READING && t->state == STATE_WAITING));
	assert((t->unit != NULL) == has_unit);
	assert((t->snapshot != NULL) == (state == STATE_READING || state == STATE_WAITING));
	assert(t->pin == NULL);
	t->state = state;
	uv_timer_stop(&t->timer);
}

static bool is_ahead(const struct tx *t)
{
	return t->unit != NULL && writer_is_ahead(t->source->writer);
}

static void drop_snapshot(struct tx *t)
{
	if (t->pin != NULL)
		reader_abandon(t->pin);
	if (t->job != NULL)
		reader_abandon(t->job);
	reader_snapshot_free(t->snapshot);
	t->pin = t->job = NULL;
	t->snapshot = NULL;
}

static void drop_slot(struct tx *t)
{
	struct writer_unit *unit = t->unit;

	if (t->state == STATE_UNDECIDED)
		t->source->wasted_ms += clock_now_ms() - t->held_since_ms;
	t->unit = NULL;
	if (unit != NULL)
		writer_abandon(unit);
}

static void fail(struct tx *t, int code)
{
	drop_snapshot(t);
	drop_slot(t);
	t->failure = code;
	set_state(t, STATE_FAILED);
}

static void closed_cb(uv_handle_t *handle)
{
	struct tx *t = handle->data;

	if (--t->handles_open > 0)
		return;
	read_log_done(&t->log);
	kept_rows_done(&t->rows);
	free(t);
}

void tx_abandon(struct tx *t)
{
	drop_snapshot(t);
	drop_slot(t);
	set_state(t, STATE_ENDED);
	writer_redefinitions_done(&t->redefined);
	uv_close((uv_handle_t *)&t->timer, closed_cb);
	uv_close((uv_handle_t *)&t->soon, closed_cb);
}

/* --- answers --- */

static void answer(struct tx *t, const struct dq_result *r)
{
	dq_cb cb = t->cb;

	if (r->is_last) {
		t->cb = NULL;
		t->idle_since_ms = clock_now_ms();
	}
	if (t->is_finishing || t->state == STATE_BEGINNING)
		tx_abandon(t);
	cb(t->arg, r);
}

/* The callback may start the next statement. */
static void soon_cb(uv_idle_t *soon)
{
	struct tx *t = soon->data;
	struct dq_result result = t->result;
	struct kept_rows rows = t->rows;

	uv_idle_stop(soon);
	t->rows = (struct kept_rows){0};
	answer(t, &result);
	kept_rows_done(&rows);
}

static void answer_soon(struct tx *t, int code)
{
	t->result = (struct dq_result){.code = code, .message = code == SQLITE_INTERRUPT ? "interrupted" : "", .is_last = true};
	uv_idle_start(&t->soon, soon_cb);
}

/* --- short statements, on the loop --- */

/* False: the transaction is gone, and the answer is on its way. Without memory, for example, even a read rolls it back. */
static bool give_back(struct tx *t, sqlite3 *db)
{
	bool is_lost = sqlite3_get_autocommit(db);

	interrupt_give_back(db);
	if (is_lost) {
		fail(t, DQ_NOT_LEADER);
		answer_soon(t, t->failure);
	}
	return !is_lost;
}

/* Frees the rows. */
static uint64_t take_digest(struct kept_rows *rows)
{
	struct dq_result result;
	uint64_t digest;

	kept_rows_show(rows, &result);
	digest = read_log_digest(0, &result);
	kept_rows_done(rows);
	return digest;
}

/* A query must not show what may still be lost. */
static bool are_rows_committed(struct tx *t, const struct dq_result *rows)
{
	const struct writer_stmt *stmt = &t->stmt;
	struct kept_rows committed = {0};

	if (!is_ahead(t))
		return true;
	if (!quick_run(reader_quick(t->source->reader), stmt->schema, stmt->sql, stmt->params, stmt->param_count, &committed))
		return false;
	return take_digest(&committed) == read_log_digest(0, rows);
}

/* True: the answer is on its way. */
static bool read_quickly(struct tx *t)
{
	const struct writer_stmt *stmt = &t->stmt;
	sqlite3 *db = t->unit != NULL ? writer_borrow(t->unit) : reader_snapshot_borrow(t->snapshot);
	bool is_done;

	if (db == NULL)
		return false;
	is_done = quick_read(&t->source->quick, db, stmt->schema, stmt->sql, stmt->params, stmt->param_count, &t->rows);
	if (!give_back(t, db))
		return true;
	if (!is_done)
		return false;
	kept_rows_show(&t->rows, &t->result);
	if (!are_rows_committed(t, &t->result)) {
		kept_rows_done(&t->rows);
		return false;
	}
	uv_idle_start(&t->soon, soon_cb);
	return true;
}

/* The error may be about an earlier transaction's rows, so it counts only if that one was committed. */
static void write_failed_cb(void *arg, const struct dq_result *r)
{
	struct tx *t = arg;
	struct dq_result own = {.code = t->written.code, .message = t->written.message, .is_last = true};

	t->unit = NULL;
	fail(t, TX_CONFLICT);
	answer(t, r->code != 0 ? r : &own);
}

static bool write_quickly(struct tx *t)
{
	sqlite3 *db = writer_borrow(t->unit);
	bool is_done;

	if (db == NULL)
		return false;
	is_done = quick_write(&t->source->quick, db, writer_schema_changes(t->source->writer), &t->stmt, &t->written);
	if (!is_done)
		return !give_back(t, db);
	interrupt_give_back(db);
	writer_note_write(t->unit, &t->stmt);
	if (t->written.code != 0) {
		writer_finish(t->unit, false, write_failed_cb, t);
		return true;
	}
	answer_soon(t, 0);
	t->result.changes = t->written.changes;
	t->effect = t->written.effect;
	return true;
}

/* --- yielding the slot --- */

static struct yield_holder as_holder(const struct tx *t, int64_t now_ms)
{
	return (struct yield_holder){.shape = t->shape,
	                             .held_ms = now_ms - t->held_since_ms,
	                             .idle_ms = t->cb == NULL ? now_ms - t->idle_since_ms : 0,
	                             .wasted_ms = t->source->wasted_ms - t->wasted_ms,
	                             .waited_ms = writer_waited_ms(t->source->writer)};
}

static void pin(struct tx *t);

/* The earlier transactions of its chain have stalled or failed, so a reader goes on without them. */
static void pin_behind(struct tx *t)
{
	t->is_pin_behind = true;
	pin(t);
}

static void yield_if_due(struct tx *t)
{
	int64_t now_ms = clock_now_ms();
	struct yield_holder holder = as_holder(t, now_ms);

	if (t->state != STATE_UNDECIDED || t->pin != NULL)
		return;
	if (is_ahead(t) && holder.held_ms >= YIELD_LIMIT_MS) {
		if (t->is_catching_up)
			writer_cancel(t->unit);
		else
			pin_behind(t);
	}
	if (is_ahead(t) || t->is_catching_up || !yield_is_due(&t->source->yields, &holder, now_ms))
		return;
	if (t->snapshot == NULL) {
		pin(t);
		return;
	}
	yield_note_yield(&t->source->yields, &holder, now_ms);
	drop_slot(t);
	set_state(t, STATE_READING);
}

static void tick_cb(uv_timer_t *timer)
{
	yield_if_due(timer->data);
}

/* --- the snapshot --- */

/* Takes the result of a borrow, which succeeds only while the connection's transaction is open. */
static bool is_open(sqlite3 *db)
{
	if (db != NULL)
		interrupt_give_back(db);
	return db != NULL;
}

/* All reads in a chain are short. */
static bool reads_match_snapshot(struct tx *t)
{
	sqlite3 *db = reader_snapshot_borrow(t->snapshot);
	bool is_same = !t->log.is_incomplete;

	if (db == NULL)
		return false;
	for (const struct read_entry *entry = t->log.entries; entry != NULL && is_same; entry = entry->hh.next) {
		const struct writer_stmt *stmt = &entry->stmt;
		struct kept_rows rows = {0};

		is_same = quick_read(&(struct quick_history){0}, db, SCHEMA_ANY, stmt->sql, stmt->params, stmt->param_count,
		                     &rows) &&
		          take_digest(&rows) == entry->digest;
	}
	interrupt_give_back(db);
	return is_same;
}

static void leave_chain(struct tx *t)
{
	t->is_pin_behind = false;
	if (!is_ahead(t) && is_open(writer_borrow(t->unit))) { /* they have been committed after all */
		drop_snapshot(t);
	} else if (reads_match_snapshot(t)) {
		t->intent = TX_INTENT_READ;
		drop_slot(t);
		set_state(t, STATE_READING);
	} else {
		fail(t, TX_CONFLICT);
	}
}

/* The read or the COMMIT that has waited. */
static void resume(struct tx *t)
{
	if (t->state == STATE_FAILED || t->is_finishing)
		answer_soon(t, t->failure);
	else
		run_read(t);
}

static void pinned_cb(void *arg, const struct dq_result *r)
{
	struct tx *t = arg;
	bool has_read = t->awaits_pin;

	if (!r->is_last)
		return;
	t->pin = NULL;
	t->awaits_pin = false;
	if (t->state == STATE_BEGINNING) {
		if (r->code == 0)
			set_state(t, STATE_READING);
		answer(t, r);
		return;
	}
	/* The snapshot shows what the transaction has seen so far only if SQLite's write lock was held throughout. */
	if (r->code == 0 && t->is_pin_behind)
		leave_chain(t);
	else if (r->code != 0 || !is_open(writer_borrow(t->unit)))
		fail(t, r->code == READER_TOO_OLD ? r->code : DQ_NOT_LEADER);
	if (has_read)
		resume(t);
	yield_if_due(t);
}

static void pin(struct tx *t)
{
	assert(t->snapshot == NULL && (!is_ahead(t) || t->is_pin_behind));
	t->snapshot = reader_snapshot_new(t->source->reader, pinned_cb, t, &t->pin);
	if (t->unit != NULL)
		reader_expedite(t->pin);
}

/* --- before the first write --- */

static void read_cb(void *arg, const struct dq_result *r)
{
	struct tx *t = arg;

	t->digest = read_log_digest(t->digest, r);
	if (r->is_last) {
		t->job = NULL;
		if (r->code == 0)
			read_log_add(&t->log, &t->stmt, t->digest);
		else if (t->stmt.returns_rows && r->code != SQLITE_SCHEMA)
			t->log.is_incomplete = true;
	}
	answer(t, r);
}

static void caught_up_cb(void *arg, const struct dq_result *r)
{
	struct tx *t = arg;

	if (!r->is_last)
		return;
	t->is_catching_up = false;
	if (r->code != 0 && (r->code != SQLITE_INTERRUPT || !t->is_canceled))
		pin_behind(t);
	if (t->is_canceled)
		answer_soon(t, SQLITE_INTERRUPT);
	else if (t->pin != NULL)
		t->awaits_pin = true;
	else
		resume(t);
}

/* Waits until everything that the transaction sees is committed. */
static void catch_up(struct tx *t)
{
	t->awaits_pin = t->pin != NULL;
	if (t->awaits_pin)
		return;
	t->is_catching_up = true;
	writer_run(t->unit, &(struct writer_stmt){.sql = "SELECT 1", .schema = SCHEMA_ANY, .returns_rows = true}, caught_up_cb,
	           t);
}

/* A long read runs on the snapshot even while the transaction holds the slot, so that it can yield meanwhile. */
static void run_read(struct tx *t)
{
	const struct writer_stmt *stmt = &t->stmt;

	if (t->shape == 0 && stmt->returns_rows)
		t->shape = yield_shape(stmt->sql);
	if (read_quickly(t)) {
		read_log_add(&t->log, stmt, read_log_digest(0, &t->result));
		return;
	}
	if (is_ahead(t)) {
		catch_up(t);
		return;
	}
	if (t->snapshot == NULL)
		pin(t);
	t->awaits_pin = t->pin != NULL;
	if (t->awaits_pin)
		return;
	t->digest = 0;
	t->job = reader_run(t->source->reader, stmt->sql, stmt->params, stmt->param_count, read_cb, t);
	reader_expect_schema(t->job, stmt->schema);
	reader_use_snapshot(t->job, t->snapshot, stmt->returns_rows);
}

/* --- from the first write on --- */

static void written_cb(void *arg, const struct dq_result *r)
{
	struct tx *t = arg;

	if (r->is_last)
		t->effect = writer_effect(t->unit);
	answer(t, r);
}

static void run_on_writer(struct tx *t)
{
	bool is_done = t->stmt.is_readonly ? read_quickly(t) : write_quickly(t);

	if (!is_done)
		writer_run(t->unit, &t->stmt, written_cb, t);
}

static void repeat_from(struct tx *t, const struct read_entry *entry);

static void repeated_cb(void *arg, const struct dq_result *r)
{
	struct tx *t = arg;

	t->digest = read_log_digest(t->digest, r);
	if (!r->is_last)
		return;
	if (r->code == 0 && !t->is_canceled && t->digest == t->repeated->digest) {
		repeat_from(t, t->repeated->hh.next);
		return;
	}
	fail(t, TX_CONFLICT);
	answer_soon(t, t->is_canceled ? SQLITE_INTERRUPT : TX_CONFLICT);
}

/* If every read gives the same result under the slot, the whole transaction might as well have run there. */
static void repeat_from(struct tx *t, const struct read_entry *entry)
{
	while (entry != NULL && entry->stmt.returns_rows && !t->may_differ)
		entry = entry->hh.next;
	t->repeated = entry;
	t->digest = 0;
	if (entry != NULL) {
		writer_run(t->unit, &entry->stmt, repeated_cb, t);
		return;
	}
	read_log_done(&t->log);
	set_state(t, STATE_WRITING);
	run_on_writer(t);
}

static bool names_one_of(const char *sql, const char *tables)
{
	const char *end = sql + strlen(sql);
	char name[256];

	for (struct token k = token_next(sql, end); k.kind != TOKEN_END; k = token_next(k.at + k.len, end))
		if ((k.kind == TOKEN_WORD || k.kind == TOKEN_QUOTED) && token_value(&k, name, sizeof name) &&
		    names_have(tables, name))
			return true;
	return false;
}

/* The reads were translated for the snapshot's schema, and mean something else on a table that has been redefined. */
static bool can_repeat_reads(const struct tx *t)
{
	const struct buf *redefined = &t->redefined.tables;

	for (const struct read_entry *entry = t->log.entries; entry != NULL && redefined->len > 0; entry = entry->hh.next)
		if (entry->stmt.returns_rows && names_one_of(entry->stmt.sql, redefined->data))
			return false;
	return !t->log.is_incomplete;
}

static void start_writing(struct tx *t)
{
	if (t->may_differ && !can_repeat_reads(t)) {
		fail(t, TX_CONFLICT);
		answer_soon(t, t->failure);
		return;
	}
	drop_snapshot(t);
	set_state(t, STATE_REPEATING);
	repeat_from(t, t->log.entries);
}

static void regained_cb(void *arg, const struct dq_result *r)
{
	struct tx *t = arg;

	if (r->code != 0) {
		t->unit = NULL;
		set_state(t, STATE_READING);
		answer(t, r);
	} else if (t->is_canceled) {
		drop_slot(t);
		set_state(t, STATE_READING);
		answer_soon(t, SQLITE_INTERRUPT);
	} else {
		/* The count is exact only if it was taken under the slot. An open snapshot shows that no other node has led. */
		t->may_differ = t->intent == TX_INTENT_READ ||
		                t->commit_attempts != writer_commit_attempts(t->source->writer) ||
		                !is_open(reader_snapshot_borrow(t->snapshot));
		start_writing(t);
	}
}

static void ask_for_slot(struct tx *t, dq_cb cb)
{
	t->unit = writer_begin(t->source->writer, cb, t);
	writer_set_client(t->unit, &t->client);
}

static void run_first_write(struct tx *t)
{
	yield_note_write(&t->source->yields, t->shape);
	if (t->state == STATE_UNDECIDED) {
		start_writing(t);
		return;
	}
	ask_for_slot(t, regained_cb);
	set_state(t, STATE_WAITING);
}

/* --- requests --- */

static void take_request(struct tx *t, dq_cb cb, void *arg)
{
	assert(t->cb == NULL && t->state != STATE_ENDED);
	t->cb = cb;
	t->arg = arg;
	t->is_canceled = false;
}

/* What the transaction sees begins here. */
static void note_start(struct tx *t)
{
	buf_clear(&t->redefined.tables);
	t->commit_attempts = writer_commit_attempts(t->source->writer);
}

/* One that is likely to write stays queued while the writers ahead of it make progress, so that it does not conflict. */
static void waited_cb(uv_timer_t *timer)
{
	struct tx *t = timer->data;
	int64_t waited_ms = clock_now_ms() - t->asked_ms, held_ms = writer_held_ms(t->source->writer);

	if (yield_may_write(&t->source->yields, t->client.shape))
		waited_ms = t->source->wasted_ms - t->wasted_ms;
	if ((waited_ms < YIELD_LIMIT_MS && held_ms < YIELD_LIMIT_MS) || !tx_is_waiting(t)) {
		int64_t left_ms = YIELD_LIMIT_MS - waited_ms - held_ms; /* the current turn may prove wasted */

		uv_timer_start(timer, waited_cb, left_ms > WAIT_TICK_MS ? (uint64_t)left_ms : WAIT_TICK_MS, 0);
		return;
	}
	drop_slot(t);
	t->intent = TX_INTENT_READ;
	note_start(t);
	pin(t);
}

static void begun_cb(void *arg, const struct dq_result *r)
{
	struct tx *t = arg;

	if (r->code != 0) {
		t->unit = NULL;
	} else if (t->intent == TX_INTENT_WRITE) {
		set_state(t, STATE_WRITING);
	} else {
		set_state(t, STATE_UNDECIDED);
		t->held_since_ms = clock_now_ms() - writer_held_ms(t->source->writer);
		note_start(t);
		uv_timer_start(&t->timer, tick_cb, TICK_MS, TICK_MS);
	}
	answer(t, r);
}

struct tx *tx_begin(struct tx_source *source, enum tx_intent intent, const struct writer_client *client, dq_cb cb, void *arg)
{
	struct tx *t = mem_alloc(sizeof(*t));

	t->source = source;
	t->intent = intent;
	t->client = *client;
	t->asked_ms = clock_now_ms();
	t->wasted_ms = source->wasted_ms;
	writer_redefinitions_init(source->writer, &t->redefined);
	note_start(t);
	uv_timer_init(source->loop, &t->timer);
	uv_idle_init(source->loop, &t->soon);
	t->timer.data = t->soon.data = t;
	t->handles_open = 2;
	take_request(t, cb, arg);
	if (intent == TX_INTENT_READ)
		pin(t);
	else
		ask_for_slot(t, begun_cb);
	if (intent == TX_INTENT_UNKNOWN)
		waited_cb(&t->timer);
	return t;
}

/* Sessions do not mark these as read-only, but they write nothing. */
static bool is_savepoint_command(const char *sql)
{
	static const char *const verbs[] = {"SAVEPOINT", "RELEASE", "ROLLBACK"};

	for (size_t i = 0; i < countof(verbs); i++)
		if (strncasecmp(sql, verbs[i], strlen(verbs[i])) == 0)
			return true;
	return false;
}

void tx_execute(struct tx *t, const struct writer_stmt *stmt, dq_cb cb, void *arg)
{
	take_request(t, cb, arg);
	t->stmt = *stmt;
	t->effect = (struct effect){.is_known = true, .last_id = stmt->last_id};
	if (t->state == STATE_FAILED)
		answer_soon(t, t->failure);
	else if (t->state == STATE_WRITING)
		run_on_writer(t);
	else if ((stmt->is_readonly && !stmt->is_ddl) || is_savepoint_command(stmt->sql))
		run_read(t);
	else
		run_first_write(t);
}

static void finished_cb(void *arg, const struct dq_result *r)
{
	struct tx *t = arg;

	t->unit = NULL;
	answer(t, r);
}

void tx_finish(struct tx *t, bool is_commit, dq_cb cb, void *arg)
{
	take_request(t, cb, arg);
	t->is_finishing = true;
	if (t->state == STATE_UNDECIDED) {
		struct yield_holder holder = as_holder(t, clock_now_ms());

		yield_note_end(&t->source->yields, &holder);
		/* Each of its reads has shown committed data, but perhaps not of the same moment. */
		if (is_commit && (is_ahead(t) || t->is_pin_behind) && HASH_COUNT(t->log.entries) > 1) {
			catch_up(t);
			return;
		}
	}
	if (t->state == STATE_WRITING && (is_commit || !is_ahead(t)))
		writer_finish(t->unit, is_commit, finished_cb, t);
	else
		answer_soon(t, t->failure);
}

void tx_cancel(struct tx *t)
{
	if (t->cb == NULL || uv_is_active((uv_handle_t *)&t->soon))
		return;
	t->is_canceled = true;
	if (t->job != NULL) {
		if (reader_cancel(t->job))
			return;
		reader_abandon(t->job);
		t->job = NULL;
	} else if (t->awaits_pin) {
		t->awaits_pin = false;
	} else if (t->pin != NULL) {
		drop_snapshot(t); /* it is still beginning */
	} else {
		writer_cancel(t->unit);
		return;
	}
	answer_soon(t, SQLITE_INTERRUPT);
}

struct effect tx_effect(const struct tx *t)
{
	return t->effect;
}

bool tx_is_waiting(const struct tx *t)
{
	return t->unit != NULL && (writer_is_waiting(t->unit) || (t->state >= STATE_REPEATING && is_ahead(t)));
}

struct tx_source *tx_source_new(uv_loop_t *loop, struct writer *w, struct reader *r)
{
	struct tx_source *source = mem_alloc(sizeof(*source));

	source->loop = loop;
	source->writer = w;
	source->reader = r;
	return source;
}

void tx_source_free(struct tx_source *source)
{
	free(source);
}
