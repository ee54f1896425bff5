/* Work on the node that leads: through the reader's pool or the writer's queue, under the controller's lease. */
#include "store/frontend/work/work_place.h"

#include "core/base/clock.h"
#include "store/dq/names.h"
#include "store/frontend/work/database.h"

#include <sqlite3.h>

#define READ_NEEDS  (GATE_LEADER | GATE_LEASE)
#define WRITE_NEEDS (GATE_LEADER | GATE_LEASE_SEEN)

#define PREEMPT_MS 2000 /* how long a client's transaction may keep the control process waiting */

static void run(struct work *w);

static unsigned with_control(const struct work *w, unsigned needs)
{
	return needs | (w->who.is_control ? GATE_CONTROL : 0);
}

/* --- what went wrong --- */

static bool was_not_applied(const struct dq_result *r)
{
	return r->code == DQ_NOT_LEADER || r->code == DQ_NOT_OPEN || (r->code == DQ_DISCONNECTED && !r->was_sent);
}

static void answer_lost(struct work *w)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, "40001", "the leader changed: the transaction was rolled back");
	sqlerr_hint(&e, "Retry the transaction.");
	leases_explain_rollback(w, &e);
	work_answer_error(w, &e, true, false);
}

static void answer_unknown(struct work *w, const char *text)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, "08007", "%s", text);
	sqlerr_hint(&e, "Check whether the transaction was applied before you retry it.");
	work_answer_error(w, &e, true, false);
}

/* An interrupt that the client did not ask for: dqlite aborts running statements when it loses the leadership, and another
 * client's cancellation can hit the next statement on a shared connection. Nothing of the statement was replicated. */
static bool is_stray_interrupt(const struct work *w, const struct dq_result *r)
{
	return (r->code & 0xff) == SQLITE_INTERRUPT && !w->is_canceled;
}

/* What is in the way tells of the data, as a read does: it counts while the lease is valid. */
static bool may_tell(const struct work *w, const struct dq_result *r)
{
	return (r->code & 0xff) != SQLITE_CONSTRAINT || gate_is_open(w->who.ws, with_control(w, READ_NEEDS));
}

static void answer_failure(struct work *w, const struct dq_result *r)
{
	bool is_unapplied = was_not_applied(r) || is_stray_interrupt(w, r),
	     is_broken = is_unapplied || r->code == DQ_DISCONNECTED || r->code == DQ_LEADERSHIP_LOST;
	struct sqlerr e = SQLERR_INIT;

	if (w->has_lost_lease) {
		answer_lost(w);
	} else if (r->code == TX_CONFLICT) {
		sqlerr_set(&e, "40001",
		           "could not serialize access due to a concurrent write: the transaction was rolled back");
		sqlerr_hint(&e, "Retry the transaction, or read with FOR UPDATE.");
		work_answer_error(w, &e, true, false);
	} else if (r->code == READER_TOO_OLD) {
		sqlerr_set(&e, "72000", "snapshot too old");
		sqlerr_hint(&e, "A snapshot lasts for one hour or 128 MB of changes, and 256 can be open. Retry.");
		work_answer_error(w, &e, false, w->kind == WORK_BEGIN);
	} else if (w->has_timed_out && r->code == SQLITE_INTERRUPT) {
		sqlerr_set(&e, "55P03", "canceling statement due to lock timeout");
		work_answer_error(w, &e, false, false);
	} else if (!may_tell(w, r)) {
		sqlerr_set(&e, "57P03",
		           "could not confirm that the result is current because the leader holds no lease: retry shortly");
		work_answer_error(w, &e, false, true);
	} else if (!is_broken) {
		work_answer_code(w, r);
	} else if (w->kind == WORK_RUN || (w->kind == WORK_COMMIT && is_unapplied)) {
		answer_lost(w);
	} else if (w->kind == WORK_READ || w->kind == WORK_BEGIN || is_unapplied) {
		sqlerr_set(&e, "57P03", "a leader change is in progress: retry shortly");
		work_answer_error(w, &e, false, true);
	} else {
		service_end_listeners(w);
		answer_unknown(w, "a leader change or a disk error interrupted the commit: the outcome is unknown");
	}
}

static void answer_rows(struct work *w, const struct dq_result *r)
{
	struct work_result out = {.is_last = r->is_last,
	                          .may_show = w->is_accepted,
	                          .changes = r->changes,
	                          .column_count = r->column_count,
	                          .row_count = r->row_count,
	                          .columns = r->columns,
	                          .values = r->values};

	work_answer(w, &out);
}

static void answer_done(struct work *w)
{
	struct work_result out = {.is_last = true, .changes = w->changes, .effect = w->effect};

	work_answer(w, &out);
}

/* --- waiting for the lease --- */

static bool has_lost_leadership(const struct work *w)
{
	return w->is_lost || w->has_lost_lease || w->change != node_leader(w->who.ws->node)->change_count;
}

static void admitted_cb(struct gate_waiter *g, bool is_open)
{
	struct work *w = work_of(g);
	struct sqlerr e = SQLERR_INIT;

	if (w->is_tx && has_lost_leadership(w)) {
		answer_lost(w);
		return;
	}
	if (is_open && !w->is_canceled) {
		run(w);
		return;
	}
	gate_error(w->who.ws, g->needs, &e);
	work_answer_error(w, &e, false, true); /* another node may lead by now */
}

static void admit(struct work *w, unsigned needs)
{
	needs = with_control(w, needs);
	if (gate_is_open(w->who.ws, needs))
		run(w);
	else
		gate_wait(w->who.ws, &w->waiter, needs, 0, w->until_ms, admitted_cb);
}

/* A write that met no row to change went to no other node: "none" is as good as a read. */
static bool has_only_looked(const struct work *w)
{
	return w->kind != WORK_COMMIT && w->changes == 0 && !w->st.is_ddl && names_first(w->st.tables) != NULL;
}

static void acknowledged_cb(struct gate_waiter *g, bool is_open)
{
	struct work *w = work_of(g);
	bool is_old = has_only_looked(w) && w->asked_change != node_leader(w->who.ws->node)->change_count;

	if (is_open && !is_old)
		answer_done(w);
	else
		answer_unknown(w, "the leader held no lease when the commit finished: the outcome is unknown");
}

/* A new leader acknowledges no write before it has held the lease. */
static void acknowledge(struct work *w)
{
	struct works *ws = w->who.ws;
	unsigned needs = with_control(w, has_only_looked(w) ? READ_NEEDS : GATE_LEASE_SEEN);

	if (gate_is_open(ws, needs))
		answer_done(w);
	else
		gate_wait(ws, &w->waiter, needs, 0, clock_now_ms() + FRONTEND_WAIT_MS, acknowledged_cb);
}

/* --- reads --- */

static void drop_job(struct work *w)
{
	if (w->job != NULL)
		reader_abandon(w->job);
	w->job = NULL;
}

/* What dqlite gave may be shown when the lease is valid AFTER it was read: then nobody else can have acknowledged a write
 * before. The snapshot is taken with the first rows, so what follows needs no look of its own.
 * Events need no lease: one that was committed has happened, whoever leads by now. Only "there is none" may be old, and would
 * make a subscriber believe that the cluster was restored. */
static bool accept_rows(struct work *w, const struct dq_result *r)
{
	bool has_events = w->st.is_catch_up && r->row_count > 0;

	w->is_accepted = w->is_accepted || has_events || gate_is_open(w->who.ws, with_control(w, READ_NEEDS));
	return w->is_accepted;
}

static void read_cb(void *arg, const struct dq_result *r)
{
	struct work *w = arg;

	if (r->is_last)
		w->job = NULL;
	if (r->code != 0) {
		answer_failure(w, r);
	} else if (accept_rows(w, r)) {
		if (r->is_last)
			service_publish(w);
		answer_rows(w, r);
	} else {
		drop_job(w);
		admit(w, READ_NEEDS); /* and read again */
	}
}

/* --- writes --- */

static struct writer_stmt to_write(const struct work *w)
{
	struct writer_stmt stmt = {.sql = w->st.sql,
	                           .params = w->st.params,
	                           .param_count = w->st.param_count,
	                           .tables = w->st.tables,
	                           .schema = w->st.schema,
	                           .is_unlogged = w->st.is_unlogged,
	                           .returns_rows = w->st.returns_rows,
	                           .is_alone = w->st.is_alone,
	                           .is_ddl = w->st.is_ddl,
	                           .is_readonly = w->st.is_readonly,
	                           .is_unmergeable = w->st.is_unmergeable,
	                           .client = &w->st.client,
	                           .last_id = w->st.last_id};

	STR_COPY(stmt.author, w->st.author);
	return stmt;
}

static void lock_timeout_cb(struct gate_waiter *g, bool is_open)
{
	struct work *w = work_of(g);

	(void)is_open;
	w->has_timed_out = w->tx != NULL ? tx_is_waiting(w->tx) : writer_is_waiting(w->unit);
	if (w->has_timed_out)
		work_cancel(w);
}

/* An administrator's open transaction on the system database would hold up every failover. */
static void preempt_cb(struct gate_waiter *g, bool is_open)
{
	struct work *w = work_of(g), *other = TAILQ_FIRST(&w->who.ws->held);
	const struct writer_client *holder = writer_holder(w->who.db->writer);
	int64_t again_ms = clock_now_ms() + PREEMPT_MS;

	(void)is_open;
	gate_wait(w->who.ws, g, GATE_NOTHING, again_ms, again_ms, preempt_cb);
	if (holder == NULL)
		return;
	while (other != NULL && (other->who.db != w->who.db || other->st.client.pid != holder->pid))
		other = TAILQ_NEXT(other, held);
	if (other == NULL || other->who.is_control)
		return;
	if (other->is_busy)
		work_cancel(other);
	else
		work_lose(other);
}

static void start_preemption(struct work *w)
{
	int64_t at_ms = clock_now_ms() + PREEMPT_MS;

	if (w->who.is_control && w->who.db->is_system)
		gate_wait(w->who.ws, &w->waiter, GATE_NOTHING, at_ms, at_ms, preempt_cb);
}

/* Until the statement's first answer. */
static void start_lock_timeout(struct work *w)
{
	int64_t at_ms = clock_now_ms() + w->st.lock_timeout_ms;

	if (w->st.lock_timeout_ms > 0)
		gate_wait(w->who.ws, &w->waiter, GATE_NOTHING, at_ms, at_ms, lock_timeout_cb);
	else
		start_preemption(w);
}

static void write_cb(void *arg, const struct dq_result *r)
{
	struct work *w = arg;
	struct dq_result rows = *r;

	gate_leave(w->who.ws, &w->waiter);
	if (r->is_last) {
		w->effect = writer_effect(w->unit);
		w->unit = NULL;
	}
	if (r->code != 0) {
		answer_failure(w, r);
		return;
	}
	rows.is_last = false;
	w->changes = r->changes;
	if (r->row_count > 0)
		answer_rows(w, &rows);
	if (r->is_last)
		acknowledge(w);
}

/* --- transactions --- */

static void begun_cb(void *arg, const struct dq_result *r)
{
	struct work *w = arg;

	gate_leave(w->who.ws, &w->waiter);
	if (r->code != 0) {
		w->tx = NULL;
		answer_failure(w, r);
		return;
	}
	w->change = node_leader(w->who.ws->node)->change_count;
	TAILQ_INSERT_TAIL(&w->who.ws->held, w, held);
	answer_done(w);
}

static void shown_cb(struct gate_waiter *g, bool is_open)
{
	struct work *w = work_of(g);
	struct sqlerr e = SQLERR_INIT;

	if (has_lost_leadership(w)) {
		answer_lost(w);
	} else if (is_open) {
		answer_done(w);
	} else {
		sqlerr_set(&e, "57P03",
		           "could not confirm that the result is current because the leader holds no lease: roll back and "
		           "retry");
		work_answer_error(w, &e, false, false);
	}
}

static void ran_cb(void *arg, const struct dq_result *r)
{
	struct work *w = arg;
	struct dq_result rows = *r;
	bool is_read;

	gate_leave(w->who.ws, &w->waiter);
	if (r->code != 0) {
		answer_failure(w, r);
		return;
	}
	w->changes = r->changes;
	if (r->is_last)
		w->effect = tx_effect(w->tx);
	is_read = w->st.returns_rows || has_only_looked(w);
	rows.is_last = false;
	w->is_accepted = gate_is_open(w->who.ws, with_control(w, GATE_LEADER | GATE_LEASE)) && !has_lost_leadership(w);
	if (w->st.returns_rows)
		answer_rows(w, &rows);
	if (!r->is_last)
		return;
	if (is_read && !gate_is_open(w->who.ws, with_control(w, GATE_LEASE))) {
		gate_wait(w->who.ws, &w->waiter, GATE_LEASE, 0, w->until_ms, shown_cb);
		return;
	}
	answer_done(w);
}

static void finished_cb(void *arg, const struct dq_result *r)
{
	struct work *w = arg;

	w->tx = NULL;
	if (w->kind == WORK_ROLLBACK) {
		answer_done(w);
	} else if (r->code != 0) {
		answer_failure(w, r);
	} else {
		service_publish(w); /* the writer answers in commit order */
		acknowledge(w);
	}
}

/* --- the place --- */

static void run(struct work *w)
{
	struct writer_stmt stmt = to_write(w);

	switch (w->kind) {
	case WORK_READ:
		w->is_accepted = false;
		if (service_is_request(w)) {
			if (leases_is_request(w))
				leases_start(w);
			else
				service_start(w);
			break;
		}
		w->job = reader_run(w->who.db->reader, w->st.sql, w->st.params, w->st.param_count, read_cb, w);
		reader_expect_schema(w->job, w->st.schema);
		if (w->who.is_control || w->is_committing)
			reader_expedite(w->job);
		break;
	case WORK_WRITE:
		w->asked_change = node_leader(w->who.ws->node)->change_count;
		start_lock_timeout(w);
		w->unit = writer_submit(w->who.db->writer, &stmt, write_cb, w);
		break;
	case WORK_BEGIN:
		start_preemption(w);
		w->tx = tx_begin(w->who.db->transactions, w->st.intent, &w->st.client, begun_cb, w);
		break;
	case WORK_RUN:
		start_lock_timeout(w);
		leases_note_statement(w);
		tx_execute(w->tx, &stmt, ran_cb, w);
		break;
	default:
		tx_finish(w->tx, w->kind == WORK_COMMIT, finished_cb, w);
	}
}

static void lost_cb(struct gate_waiter *g, bool is_open)
{
	struct work *w = work_of(g);

	(void)is_open;
	if (w->kind == WORK_ROLLBACK)
		answer_done(w);
	else
		answer_lost(w);
}

static void here_start(struct work *w)
{
	if (w->kind == WORK_WRITE && w->st.is_readonly && !writer_is_migrating(w->who.db->writer))
		w->kind = WORK_READ; /* work_await_migration has nothing to wait for */
	if (w->kind == WORK_READ)
		admit(w, w->st.is_catch_up ? GATE_LEADER | GATE_EVENTS : READ_NEEDS);
	else if (w->kind == WORK_WRITE || w->kind == WORK_BEGIN)
		admit(w, WRITE_NEEDS);
	else if (has_lost_leadership(w))
		gate_wait(w->who.ws, &w->waiter, GATE_NOTHING, 0, 0, lost_cb);
	else if (w->notifications.len > 0) /* without the lease, sessions may be listening to another leader */
		admit(w, READ_NEEDS);
	else
		run(w);
}

static void here_cancel(struct work *w)
{
	if (w->job != NULL && !reader_cancel(w->job)) {
		drop_job(w);
		work_answer_canceled(w);
	} else if (w->unit != NULL) {
		writer_cancel(w->unit);
	} else if (w->tx != NULL) {
		tx_cancel(w->tx);
	} else if (w->request.kind != REQUEST_NONE) {
		service_wake(&w->who.ws->service);
	} else if (w->lease.queue != NULL) {
		leases_leave(w);
		work_answer_canceled(w);
	}
}

static void here_pause(struct work *w, bool is_paused)
{
	if (w->job != NULL)
		reader_pause(w->job, is_paused);
}

static void let_go(struct work *w)
{
	drop_job(w);
	if (w->unit != NULL)
		writer_abandon(w->unit);
	w->unit = NULL;
	if (w->tx != NULL)
		tx_abandon(w->tx);
	w->tx = NULL;
}

static void here_leave(struct work *w)
{
	let_go(w);
	service_leave(w);
	leases_leave(w);
	buf_done(&w->required_tokens);
	if (w->change != 0)
		TAILQ_REMOVE(&w->who.ws->held, w, held);
	w->change = 0;
}

const struct work_place work_here = {here_start, here_cancel, here_leave, here_pause};

/* A transaction that nobody runs anything in gets no answer from dqlite: its slot is others' now. What is busy gets one. */
void work_here_leader_changed(struct works *ws)
{
	struct work *w;

	TAILQ_FOREACH(w, &ws->held, held)
	{
		if (w->is_busy || !has_lost_leadership(w))
			continue;
		w->is_lost = true;
		let_go(w);
	}
	service_poll(&ws->service);
}
