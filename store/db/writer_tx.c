/* The writer's interactive transactions: BEGIN IMMEDIATE, statements one by one, COMMIT or ROLLBACK, the slot held all the
 * while. */
#include "store/db/writer_internal.h"

#include "core/base/clock.h"
#include "store/dq/names.h"
#include "store/shim/interrupt.h"

#include <assert.h>

static void tx_end(struct writer *w)
{
	struct writer_unit *u = w->tx;

	w->tx = NULL;
	writer_set_state(w, WRITER_IDLE);
	writer_unit_complete_kept(u);
	writer_advance(w);
}

/* The transaction is gone even after a failure, because dq has then closed the connection. */
static void tx_rollback_cb(void *arg, const struct dq_result *r)
{
	(void)writer_note_lost(arg, r);
	tx_end(arg);
}

void writer_tx_rollback(struct writer *w)
{
	writer_set_state(w, WRITER_TX_END);
	if (w->is_closing)
		tx_end(w);
	else if (!writer_chain_finish(w, false))
		dq_exec(w->dq, "ROLLBACK", NULL, 0, tx_rollback_cb, w);
}

void writer_tx_begun(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;
	struct writer_unit *u = w->tx;

	if (!u->is_abandoned && writer_retry_when_busy(w, r, writer_tx_begin))
		return;
	if (writer_start_over(w, r))
		return;
	w->busy_limit_ms = 0;
	buf_clear(&w->tables);
	w->has_ddl = w->has_history = false;
	(void)writer_note_lost(w, r);
	if (r->code != 0) {
		w->tx = NULL;
		writer_set_state(w, WRITER_IDLE);
		writer_unit_complete(u, r);
		writer_advance(w);
	} else if (u->is_abandoned) {
		writer_tx_rollback(w);
	} else {
		writer_set_state(w, WRITER_TX_HELD);
		u->cb(u->arg, r);
	}
}

void writer_tx_begin(struct writer *w)
{
	struct buf sql = {0};

	if (w->tx->is_abandoned) { /* while it waited for another try */
		struct dq_result none = {.message = "", .is_last = true};
		struct writer_unit *u = w->tx;

		w->tx = NULL;
		writer_set_state(w, WRITER_IDLE);
		writer_unit_complete(u, &none);
		writer_advance(w);
		return;
	}
	if (writer_chain_begin(w))
		return;
	interrupt_put_mark(&sql, w->tx->id); /* for writer_borrow */
	buf_puts(&sql, "BEGIN IMMEDIATE");
	dq_exec(w->dq, sql.data, NULL, 0, writer_tx_begun, w);
	buf_done(&sql);
}

sqlite3 *writer_borrow(const struct writer_unit *u)
{
	assert(u->w->tx == u && u->w->state == WRITER_TX_HELD);
	if (u->w->has_ddl)
		return NULL;
	return writer_chain_borrow(u->w, u->id);
}

void writer_note_write(struct writer_unit *u, const struct writer_stmt *stmt)
{
	assert(u->w->tx == u);
	names_add_all(&u->w->tables, stmt->tables);
	if (stmt->author[0] != '\0')
		u->w->has_history = true;
}

static void tx_run_cb(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;
	struct writer_unit *u = w->tx;

	if (r->is_last) {
		writer_unit_note_answer(u, r);
		(void)writer_note_lost(w, r);
	}
	if (u->is_abandoned) {
		if (r->is_last)
			writer_tx_rollback(w);
		return;
	}
	if (r->is_last)
		writer_set_state(w, WRITER_TX_HELD);
	u->cb(u->arg, r);
}

void writer_run(struct writer_unit *u, const struct writer_stmt *stmt, dq_cb cb, void *arg)
{
	struct writer *w = u->w;
	struct buf sql = {0};

	assert(w->tx == u && w->state == WRITER_TX_HELD);
	u->cb = cb;
	u->arg = arg;
	writer_set_state(w, WRITER_TX_RUN);
	writer_note_write(u, stmt);
	writer_note_ddl(w, stmt);
	u->id = interrupt_next_id(); /* of this statement; the last one's has had its answer */
	writer_unit_put_marked(u, &sql, stmt);
	if (stmt->returns_rows)
		dq_query(w->dq, sql.data, stmt->params, stmt->param_count, tx_run_cb, w);
	else
		dq_exec(w->dq, sql.data, stmt->params, stmt->param_count, tx_run_cb, w);
	buf_done(&sql); /* copied by then */
}

static void tx_commit(struct writer *w);

static void tx_commit_cb(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;

	if (writer_retry_when_busy(w, r, tx_commit))
		return;
	writer_unit_keep(w->tx, r);
	(void)writer_note_lost(w, r);
	if (r->code != 0) {
		writer_tx_rollback(w);
		return;
	}
	w->tx->revision = w->tables.len > 0 ? w->revision : 0;
	writer_tell_committed(w);
	tx_end(w);
}

static void tx_commit(struct writer *w)
{
	w->begun_ns = clock_now_ns();
	if (writer_take_revision(w)) {
		writer_send_commit(w, tx_commit_cb);
		return;
	}
	writer_unit_keep(w->tx, &writer_lost);
	writer_tx_rollback(w);
}

void writer_finish(struct writer_unit *u, bool is_commit, dq_cb cb, void *arg)
{
	struct writer *w = u->w;

	assert(w->tx == u && w->state == WRITER_TX_HELD);
	u->cb = cb;
	u->arg = arg;
	writer_set_state(w, WRITER_TX_END);
	if (!is_commit)
		writer_tx_rollback(w);
	else if (!writer_chain_finish(w, true))
		tx_commit(w);
}

bool writer_prepare_external(struct writer_unit *u, const char *tables, struct writer_text *log)
{
	struct writer *w = u->w;

	assert(w->tx == u && w->state == WRITER_TX_HELD);
	names_add_all(&w->tables, tables);
	w->has_ddl = w->has_redefined = w->has_history = true;
	w->begun_ns = clock_now_ns();
	if (!writer_take_revision(w))
		return false;
	buf_puts(&log->sql, HISTORY_INTERRUPT("restore") ";");
	writer_text_add_params(log, &(struct dq_value){.type = DQ_INTEGER, .u.i = (int64_t)w->revision}, 1);
	if (writer_log_is_due(w))
		writer_log_put(&w->log, log, w->revision, w->tables.data);
	return true;
}

void writer_tell_external(struct writer_unit *u)
{
	assert(u->w->tx == u && u->w->state == WRITER_TX_HELD);
	writer_tell_committed(u->w);
}
