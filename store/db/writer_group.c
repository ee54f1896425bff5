/* Autocommit statements: one alone in one request, several in one request (writer_join.c), or, when that failed, one by one
 * inside one transaction, so that each fails alone. */
#include "store/db/writer_internal.h"

#include "core/base/clock.h"
#include "store/db/writer_join.h"
#include "store/dq/names.h"
#include "store/shim/interrupt.h"

#include <inttypes.h>
#include <sqlite3.h>
#include <stdlib.h>

#define SPLIT_MS     100
#define PLAIN_GROUPS 32 /* after a merged one that failed: where one row is refused, others will be */

/* Named after its unit: if it could not be set, the undo must not find that of an earlier statement. */
#define SAVEPOINT "mha_unit_%" PRIu64

static void run_begin(struct writer *w);
static void run_joined(struct writer *w);

/* --- the end --- */

/* Give every unit of the group its answer; r (may be NULL) is the answer of those that had none of their own. */
static void deliver(struct writer *w, const struct dq_result *r)
{
	struct writer_unit *u;

	w->is_delivering = true;
	while ((u = TAILQ_FIRST(&w->group)) != NULL) {
		TAILQ_REMOVE(&w->group, u, link);
		if (r != NULL && u->code == 0)
			writer_unit_keep(u, r);
		writer_unit_complete_kept(u);
	}
	uv_timer_stop(&w->split_timer);
	w->is_delivering = false;
	writer_set_state(w, WRITER_IDLE);
	writer_advance(w);
}

static void deliver_committed(struct writer *w)
{
	struct writer_unit *u;

	TAILQ_FOREACH(u, &w->group, link)
	{
		u->revision = u->code == 0 ? w->revision : 0;
		if (u->code == 0 && u->stmt.log_act != WRITER_LOG_KEEP)
			w->log.state = u->stmt.log_act == WRITER_LOG_START ? WRITER_LOG_ON : WRITER_LOG_OFF;
	}
	writer_tell_committed(w);
	deliver(w, NULL);
}

/* Nothing of this group was committed, and one by one its statements may fare better: back to the head of the queue, in order.
 */
static void split(struct writer *w)
{
	struct writer_unit *u, *before;

	for (u = TAILQ_LAST(&w->group, unit_list); u != NULL; u = before) {
		before = TAILQ_PREV(u, unit_list, link);
		if (u->code == 0 && u->is_canceled)
			writer_unit_keep(u, &(struct dq_result){.code = SQLITE_INTERRUPT, .message = "interrupted"});
		if (u->code != 0)
			continue;
		interrupt_forget(u->id);
		u->stmt.is_alone = true;
		TAILQ_REMOVE(&w->group, u, link);
		TAILQ_INSERT_HEAD(&w->waiting, u, link);
	}
}

static void split_cb(uv_timer_t *timer)
{
	struct writer *w = timer->data;

	w->is_splitting = true;
	for (struct writer_unit *u = TAILQ_FIRST(&w->group); u != NULL; u = TAILQ_NEXT(u, link)) {
		u->is_to_stop = true;
		interrupt_request(u->id);
		if (u->run_id != 0)
			interrupt_request(u->run_id);
	}
}

void writer_group_split_soon(struct writer *w)
{
	if (w->group_count > 1 && !w->is_closing && !uv_is_active((uv_handle_t *)&w->split_timer))
		uv_timer_start(&w->split_timer, split_cb, SPLIT_MS, 0);
}

static void rollback_cb(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;

	(void)writer_note_lost(w, r); /* the transaction is gone in any case, with its connection at the latest */
	split(w);
	deliver(w, NULL);
}

static void roll_back(struct writer *w, dq_cb cb)
{
	dq_exec(w->dq, "ROLLBACK", NULL, 0, cb, w);
}

/* The COMMIT failed, or must not be sent. Whoever is alone has that for an answer; others get another try. */
static void deliver_after_rollback(struct writer *w, const struct dq_result *r)
{
	struct writer_unit *only = w->group_count == 1 ? TAILQ_FIRST(&w->group) : NULL;

	if (only != NULL && only->code == 0)
		writer_unit_keep(only, r);
	roll_back(w, rollback_cb);
}

/* --- one by one --- */

static void commit_cb(void *arg, const struct dq_result *r);

/* The tables of what succeeded. */
static void commit(struct writer *w)
{
	struct writer_unit *u;

	buf_clear(&w->tables);
	TAILQ_FOREACH(u, &w->group, link)
	if (u->code == 0)
		names_add_all(&w->tables, u->stmt.tables);
	if (writer_take_revision(w))
		writer_send_commit(w, commit_cb);
	else
		deliver_after_rollback(w, &writer_lost);
}

static void commit_cb(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;

	if (writer_retry_when_busy(w, r, commit))
		return;
	if (r->code == 0) {
		deliver_committed(w);
	} else if (writer_note_lost(w, r)) {
		/* Ambiguous for all of them, or nothing at all. */
		deliver(w, r->code == DQ_NOT_LEADER || !r->was_sent ? &writer_lost : r);
	} else {
		deliver_after_rollback(w, r);
	}
}

static void run_current(struct writer *w);

static void next(struct writer *w)
{
	w->current = TAILQ_NEXT(w->current, link);
	if (w->current != NULL)
		run_current(w);
	else
		commit(w);
}

/* Without the savepoint, the failed statement (ON CONFLICT ROLLBACK) may have ended the transaction, and with it what others
 * had done in it. */
static void undone_cb(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;

	if (r->code == 0)
		next(w);
	else if (writer_note_lost(w, r))
		deliver(w, &writer_lost);
	else
		roll_back(w, rollback_cb);
}

/* With ON CONFLICT FAIL or RAISE(FAIL), SQLite keeps what the statement did before its error. */
static void undo_current(struct writer *w)
{
	struct buf sql = {};

	if (w->group_count == 1) {
		roll_back(w, rollback_cb);
		return;
	}
	buf_printf(&sql, "ROLLBACK TO " SAVEPOINT, w->current->id);
	dq_exec(w->dq, sql.data, nullptr, 0, undone_cb, w);
	buf_done(&sql);
}

/* Rows are told as they come; the end only when it is committed. COMMIT was not sent, so whatever broke, nothing of the group
 * is applied: 'not leader' is safe to repeat. */
static void stmt_cb(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;
	struct writer_unit *u = w->current;
	struct dq_result rows = *r;

	rows.is_last = false;
	if (r->code == 0 && u->stmt.returns_rows && !u->is_abandoned)
		u->cb(u->arg, &rows);
	if (!r->is_last)
		return;
	writer_unit_note_answer(u, r);
	if (writer_note_lost(w, r)) {
		deliver(w, &writer_lost);
		return;
	}
	if (w->is_splitting) {
		roll_back(w, rollback_cb);
		return;
	}
	writer_unit_keep(u, r);
	if (r->code != 0)
		undo_current(w);
	else
		next(w);
}

static void send_unit(struct writer *w, struct writer_unit *u, dq_cb cb)
{
	struct buf sql = {0};

	if (w->group_count > 1)
		buf_printf(&sql, "SAVEPOINT " SAVEPOINT ";", u->id);
	writer_unit_put_marked(u, &sql, &u->stmt);
	if (u->stmt.returns_rows)
		dq_query(w->dq, sql.data, u->stmt.params, u->stmt.param_count, cb, w);
	else
		dq_exec(w->dq, sql.data, u->stmt.params, u->stmt.param_count, cb, w);
	buf_done(&sql);
}

static void run_current(struct writer *w)
{
	send_unit(w, w->current, stmt_cb);
}

static void begin_cb(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;

	if (writer_retry_when_busy(w, r, run_begin) || writer_start_over(w, r))
		return;
	if (r->code == 0)
		run_current(w);
	else
		deliver(w, writer_note_lost(w, r) ? &writer_lost : r);
}

static void run_begin(struct writer *w)
{
	struct writer_unit *u;

	writer_set_state(w, WRITER_GROUP);
	w->current = TAILQ_FIRST(&w->group);
	TAILQ_FOREACH(u, &w->group, link)
	u->code = 0;
	dq_exec(w->dq, "BEGIN IMMEDIATE", NULL, 0, begin_cb, w);
}

/* --- in one request --- */

static void failed_cb(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;

	if (w->is_splitting) {
		rollback_cb(w, r);
	} else if (w->is_merged) {
		w->plain_groups = PLAIN_GROUPS;
		run_joined(w);
	} else {
		run_begin(w);
	}
}

static void joined_cb(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;
	enum join_outcome outcome = writer_join_settle(w, r);

	if (writer_retry_when_busy(w, r, run_joined) || writer_start_over(w, r))
		return;
	if (outcome == JOIN_COMMITTED)
		deliver_committed(w);
	else if (outcome == JOIN_FAILED)
		roll_back(w, failed_cb);
	else
		deliver(w, writer_note_lost(w, r) && outcome == JOIN_LOST ? &writer_lost : r);
}

static void run_joined(struct writer *w)
{

	writer_set_state(w, WRITER_JOINED);
	if (writer_take_revision(w))
		w->is_merged = writer_join_send(w, w->plain_groups == 0, joined_cb);
	else
		deliver(w, &writer_lost);
}

/* --- alone, without a transaction around it --- */

static void single_cb(void *arg, const struct dq_result *r);

static void run_single(struct writer *w)
{
	writer_set_state(w, WRITER_SINGLE);
	(void)writer_take_revision(w);
	send_unit(w, w->current, single_cb);
}

static void single_cb(void *arg, const struct dq_result *r)
{
	struct writer *w = arg;
	struct writer_unit *u = w->current;
	struct dq_result answer = *r;

	if (!r->is_last) {
		if (!u->is_abandoned)
			u->cb(u->arg, r);
		return;
	}
	if (writer_retry_when_busy(w, r, run_single))
		return;
	writer_unit_note_answer(u, r);
	if (writer_start_over(w, r))
		return;
	(void)writer_note_lost(w, r);
	TAILQ_REMOVE(&w->group, u, link);
	if (r->code == 0) {
		answer.revision = w->revision;
		writer_tell_committed(w);
	}
	writer_set_state(w, WRITER_IDLE);
	writer_unit_complete(u, &answer);
	writer_advance(w);
}

void writer_group_start(struct writer *w)
{
	struct writer_unit *u;

	w->begun_ns = clock_now_ns();
	w->current = TAILQ_FIRST(&w->group);
	w->is_splitting = false;
	uv_timer_stop(&w->split_timer);
	w->plain_groups -= w->plain_groups > 0 ? 1 : 0;
	buf_clear(&w->tables);
	w->has_ddl = w->has_history = false;
	TAILQ_FOREACH(u, &w->group, link) {
		names_add_all(&w->tables, u->stmt.tables);
		if (u->stmt.author[0] != '\0')
			w->has_history = true;
	}
	writer_note_ddl(w, &w->current->stmt); /* which stands alone */
	if (w->group_count > 1)
		run_joined(w);
	else if (!writer_needs_revision(w))
		run_single(w);
	else if (w->current->stmt.returns_rows)
		run_begin(w);
	else
		run_joined(w);
}
