/* Short autocommit statements run on the loop, as one transaction of a chain (docs/adr/0117). Nothing is answered before that
 * is committed, so whatever goes wrong, the group can be rolled back and left to dqlite. */
#include "store/db/writer_internal.h"

#include "core/base/clock.h"
#include "store/db/quick_write.h"
#include "store/db/writer_join.h"
#include "store/dq/names.h"
#include "store/shim/interrupt.h"

#include <assert.h>

#define TURN_NS        CLOCK_NS_PER_MS /* in one iteration of the loop */
#define SKIPPED_GROUPS 8               /* after a wasted attempt; literals give a slow statement a new text each time */

struct writer_short {
	uv_idle_t turn;
	uint64_t id;  /* by which the connection is borrowed */
	size_t bytes; /* of the group's statements */
	unsigned skipped_groups;
	struct quick_history history;
};

bool writer_short_accepts(const struct writer *w, const struct writer_stmt *stmt)
{
	if (w->shorts == nullptr || names_first(stmt->tables) == nullptr)
		return false;
	if (stmt->is_alone || stmt->is_ddl || stmt->is_readonly || stmt->is_unlogged || stmt->log_act != WRITER_LOG_KEEP)
		return false;
	return quick_may_try(&w->shorts->history, stmt->sql, stmt->params, stmt->param_count);
}

/* If dqlite could run the short statements together with a long one behind them, that saves a commit. */
bool writer_short_is_next(const struct writer *w)
{
	const struct writer_unit *u = TAILQ_FIRST(&w->waiting);

	if (!u->is_short || w->has_lost_chain || w->shorts->skipped_groups > 0)
		return false;
	for (unsigned count = 0; u != nullptr && u->is_short && count < WRITER_GROUP_MAX; count++)
		u = TAILQ_NEXT(u, link);
	return u == nullptr || u->is_short || !writer_can_share(u);
}

static void put_back(struct writer *w)
{
	uv_idle_stop(&w->shorts->turn);
	for (struct writer_unit *u = TAILQ_FIRST(&w->group); u != nullptr; u = TAILQ_NEXT(u, link)) {
		writer_unit_keep(u, &(struct dq_result){});
		kept_rows_done(&u->rows);
	}
	writer_put_back(w);
}

static void leave_to_dqlite(struct writer *w)
{
	put_back(w);
	w->shorts->skipped_groups = SKIPPED_GROUPS;
	writer_unlock(w);
}

/* A violated constraint is the statement's answer, unless its conflict clause has kept its changes or undone those of others.
 */
static bool run(struct writer *w, sqlite3 *db, struct writer_unit *u)
{
	int64_t total_changes = sqlite3_total_changes64(db);
	struct quick_written result = {};

	if (u->stmt.author[0] != '\0')
		w->has_history = true;
	writer_unit_watch(u, u->id, &u->stmt);
	quick_write_any(db, &u->stmt, u->id, &u->rows, &result);
	writer_unit_keep(u, &(struct dq_result){.code = result.code,
	                                        .message = result.message,
	                                        .changes = result.changes,
	                                        .was_sent = true});
	if (result.code == SQLITE_OK) {
		names_add_all(&w->tables, u->stmt.tables);
		return true;
	}
	if ((result.code & 0xff) == SQLITE_CONSTRAINT)
		return !sqlite3_get_autocommit(db) && sqlite3_total_changes64(db) == total_changes;
	if (result.code != SQLITE_SCHEMA)
		quick_note_slow(&w->shorts->history, u->stmt.sql);
	return false;
}

static bool is_complete(const struct writer *w)
{
	const struct writer_unit *next = TAILQ_FIRST(&w->waiting);

	return next == nullptr || !next->is_short || w->group_count >= WRITER_GROUP_MAX || w->shorts->bytes >= JOIN_MAX_BYTES;
}

/* A full-text index writes and merges its segments at a savepoint. That must not happen in the COMMIT, which has no limit. */
static bool flush_indexes(sqlite3 *db)
{
	struct quick_written result = {};
	int steps = 0;
	bool is_done;

	quick_limit_steps(db, &steps);
	is_done = quick_execute(db, "SAVEPOINT mha_short", nullptr, 0, &result);
	quick_limit_steps(db, nullptr);
	return is_done;
}

/* False: the group has failed. */
static bool run_turn(struct writer *w, sqlite3 *db)
{
	struct writer_short *s = w->shorts;
	int64_t ends_ns = clock_now_ns() + TURN_NS;
	struct writer_unit *u = nullptr;
	struct quick_limits limits;
	bool is_ok = true;

	quick_limit(db, &limits);
	while (is_ok && !is_complete(w) && (u == nullptr || clock_now_ns() < ends_ns)) {
		u = TAILQ_FIRST(&w->waiting);
		writer_take(w, u);
		s->bytes += u->bytes;
		is_ok = run(w, db, u);
	}
	if (is_ok && is_complete(w))
		is_ok = flush_indexes(db);
	if (!quick_unlimit(&s->history, db, &limits) && u != nullptr)
		quick_note_slow(&s->history, u->stmt.sql);
	return is_ok;
}

static void turn_cb(uv_idle_t *turn)
{
	struct writer *w = turn->data;
	sqlite3 *db = writer_chain_borrow(w, w->shorts->id);

	if (db == nullptr) {
		leave_to_dqlite(w);
		return;
	}
	writer_chain_start(w, db, w->shorts->id);
	if (!run_turn(w, db)) {
		if (sqlite3_get_autocommit(db)) /* without an open transaction, the chain would cost the connection */
			(void)quick_execute(db, "BEGIN IMMEDIATE", nullptr, 0, &(struct quick_written){});
		interrupt_give_back(db);
		leave_to_dqlite(w);
	} else if (is_complete(w)) {
		uv_idle_stop(turn);
		if (!writer_chain_commit_group(w, db))
			leave_to_dqlite(w);
	} else {
		interrupt_give_back(db);
	}
}

static void begun_cb(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;

	(void)writer_note_lost(w, r);
	if (r->code == 0) {
		uv_idle_start(&w->shorts->turn, turn_cb);
		return;
	}
	w->shorts->skipped_groups = 1;
	writer_set_state(w, WRITER_IDLE);
	writer_advance(w);
}

/* The statements stay in the queue until their turn, so all that arrive in this iteration of the loop share the commit. */
bool writer_short_start(struct writer *w)
{
	struct writer_short *s = w->shorts;
	struct buf sql = {};

	if (!writer_short_is_next(w)) {
		if (s != nullptr && s->skipped_groups > 0)
			s->skipped_groups--;
		return false;
	}
	assert(!writer_is_ahead(w)); /* errors and rows must show only committed data */
	writer_set_state(w, WRITER_SHORT);
	buf_clear(&w->tables);
	w->has_ddl = w->has_history = false;
	w->group_count = 0;
	s->bytes = 0;
	s->id = writer_chain_continue(w);
	if (s->id != 0) {
		uv_idle_start(&s->turn, turn_cb);
		return true;
	}
	s->id = interrupt_next_id();
	interrupt_put_mark(&sql, s->id);
	buf_puts(&sql, "BEGIN IMMEDIATE");
	dq_exec(w->dq, sql.data, nullptr, 0, begun_cb, w);
	buf_done(&sql);
	return true;
}

void writer_short_init(struct writer *w)
{
	w->shorts = mem_alloc(sizeof(*w->shorts));
	uv_idle_init(w->timer.loop, &w->shorts->turn);
	w->shorts->turn.data = w;
}

void writer_short_close(struct writer *w)
{
	if (w->shorts == nullptr)
		return;
	if (w->state == WRITER_SHORT)
		put_back(w);
	uv_close((uv_handle_t *)&w->shorts->turn, nullptr);
}
