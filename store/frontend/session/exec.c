#include "store/frontend/session/exec.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "store/db/yield.h"
#include "store/dq/kept_rows.h"
#include "store/frontend/pg/messages.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/session/confirm.h"
#include "store/frontend/session/dialect_setting.h"
#include "store/frontend/session/granting.h"
#include "store/frontend/session/local.h"
#include "store/frontend/session/right.h"
#include "store/frontend/session/schema.h"
#include "store/frontend/session/session.h"
#include "store/frontend/session/slow_query.h"
#include "store/frontend/session/transaction.h"
#include "store/frontend/session/vacuum.h"
#include "store/frontend/statement/constraint_error.h"
#include "store/frontend/text/grant.h"
#include "store/frontend/value/datetime.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define OUT_FLUSH_BYTES (64 * 1024)
#define OUT_LONG_BYTES  (1024 * 1024)
#define OUT_MAX_BYTES   (128 * 1024 * 1024)
#define NOWAIT_MS       1000 /* a transaction that has only read yields the slot sooner */

/* A transaction block may write what it has read, so it never reads the local copy. */
static bool is_stale(const struct session *s)
{
	if (s->tx == TX_EXPLICIT || s->has_slot || s->ahead == AHEAD_WRITE)
		return false;
	return strcmp(settings_get(&s->settings, SETTING_READ_CONSISTENCY), "stale") == 0;
}

struct work_for exec_who(const struct session *s)
{
	struct work_for who = {.ws = &s->f->works, .db = s->db, .is_control = s->is_control, .is_stale = is_stale(s)};

	if (s->is_unconfirmed)
		who.is_held = &s->is_unconfirmed;
	return who;
}

/* Until it writes or locks, each query of a READ COMMITTED transaction runs as it would outside one. From then on the
 * transaction holds the slot, so there are no other commits to see. */
static bool reads_committed(const struct session *s)
{
	return s->tx != TX_NONE && !s->tx_has_written && settings_is_read_committed(&s->settings);
}

bool exec_reads_snapshot(const struct session *s)
{
	return s->has_slot && !s->tx_has_written && (s->snapshot.is_open || !reads_committed(s));
}

/* --- the end of an operation --- */

static void cut_to(struct op *op, size_t at)
{
	struct buf *sink = op->in.sink;

	if (!op->was_flushed && sink != NULL && sink->len > at) {
		sink->len = at;
		sink->data[at] = '\0';
	}
	op->row_count = 0;
}

void exec_discard_rows(struct session *s)
{
	cut_to(&s->op, s->op.rows_at);
}

static void end_statement(struct session *s)
{
	bound_done(&s->op.bound);
	playback_stop(s);
	if (local_is_waiting(s))
		slice_leave(s);
	slow_query_abandon(s->op.slow_query);
	s->op.slow_query = NULL;
	json_decref(s->op.facts);
	s->op.facts = NULL;
	buf_done(&s->own_sql);
	activity_end_statement(&s->activity);
}

/* NULL: it has been replaced by another. */
static struct shadow *schema_met(const struct session *s)
{
	uint32_t version = s->op.in.st->info.schema;

	return version == SCHEMA_ANY || version == shadow_version(s->db->shadow) ? s->db->shadow : NULL;
}

void exec_finish(struct session *s, const struct sqlerr *e)
{
	void (*done)(struct session *, const struct sqlerr *) = s->op.done;
	struct sqlerr unstable, reworded;

	if (e != NULL && dialect_is_postgresql(s)) {
		reworded = *e;
		constraint_error_reword(schema_met(s), s->op.in.st, &reworded);
		e = &reworded;
	}
	if (e != NULL)
		cut_to(&s->op, s->op.is_outdated ? s->op.mark : s->op.rows_at);
	if (!s->op.is_outdated) {
		schema_end_statement(s);
	} else if (!schema_retry(s, s->op.in.st)) {
		sqlerr_set(&unstable, "40001", "the schema keeps changing: retry the statement");
		e = &unstable;
	}
	if (!s->schema.is_outdated)
		audit_end_statement(s, e);
	end_statement(s);
	if (s->op.is_limited)
		session_timer_stop(s);
	if (e != NULL && strcmp(e->sqlstate, "08007") == 0)
		counters_forget(&s->counters);
	s->op.done = NULL;
	done(s, e);
}

static void fail(struct session *s, const char *sqlstate, const char *text)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, sqlstate, "%s", text);
	exec_finish(s, &e);
}

/* During an upgrade, the leader can lack a function that this node's translation calls. */
static bool is_leader_older(const struct sqlerr *e)
{
	return strncmp(e->text, "no such function: mha_", 22) == 0;
}

void exec_fail_work(struct session *s, const struct work_result *r)
{
	if (r->is_outdated)
		s->op.is_outdated = true;
	/* An interrupted statement may word it as it likes. */
	if (s->op.has_timed_out && !r->is_lost)
		fail(s, "55P03", "could not obtain the lock: another transaction is writing or has locked rows");
	else if (is_leader_older(r->error))
		fail(s, "0A000", "this statement is not available until the store's leader has been upgraded");
	else if (s->op.is_canceled && !r->is_lost)
		fail(s, "57014", "canceling statement due to user request");
	else
		exec_finish(s, r->error);
}

void exec_succeed(struct session *s)
{
	const struct statement *st = s->op.in.st;

	if (st->kind != STATEMENT_BEGIN)
		counters_note(s);
	statement_format_tag(st, statement_counts_rows(st) ? s->op.row_count : s->op.changes, s->op.tag, sizeof(s->op.tag));
	exec_finish(s, NULL);
}

/* --- rows --- */

void exec_describe(struct buf *out, const struct statement *st, const int16_t *formats, size_t format_count)
{
	size_t start = msg_begin(out, 'T'), i;

	msg_put_i16(out, (int16_t)st->info.column_count);
	for (i = 0; i < st->info.column_count; i++) {
		const struct shadow_column *c = &st->info.columns[i];

		msg_put_string(out, c->name);
		msg_put_i32(out, 0); /* table and attribute: not told */
		msg_put_i16(out, 0);
		msg_put_i32(out, (int32_t)c->oid);
		msg_put_i16(out, type_size(c->oid));
		msg_put_i32(out, c->has_modifier ? c->modifier : -1);
		msg_put_i16(out, format_count == 0 ? 0 : formats[format_count == 1 ? 0 : i]);
	}
	msg_end(out, start);
}

int exec_format(const struct exec_input *in, size_t column)
{
	return in->format_count == 0 ? FORMAT_TEXT : in->formats[in->format_count == 1 ? 0 : column];
}

static int put_data_row(const struct exec_input *in, const struct dq_value *values, size_t count, struct sqlerr *e)
{
	size_t start = msg_begin(in->sink, 'D');

	msg_put_i16(in->sink, (int16_t)count);
	for (size_t i = 0; i < count; i++)
		if (bind_encode(in->st, i, exec_format(in, i), &values[i], in->sink, e) != ERR_OK)
			return ERR_SQL;
	msg_end(in->sink, start);
	return ERR_OK;
}

int exec_add_row(struct op *op, const struct dq_value *values, size_t count, struct sqlerr *e)
{
	struct buf *sink = op->in.sink;
	size_t start = sink->len;

	if (start > OUT_MAX_BYTES)
		return sqlerr_set(e, "54000",
		                  "the result exceeds the buffer limit of %d MB: select fewer rows or fetch them faster",
		                  OUT_MAX_BYTES / 1024 / 1024);
	if (op->in.put_row(&op->in, values, count, e) != ERR_OK) {
		sink->len = start; /* the rows before it may have been sent */
		return ERR_SQL;
	}
	op->row_count++;
	return ERR_OK;
}

bool exec_send_rows(struct session *s)
{
	struct op *op = &s->op;

	if (op->in.sink != &s->out || s->out.len <= OUT_FLUSH_BYTES)
		return false;
	op->is_accepted = op->was_flushed = true;
	s->protocol->flush(s);
	op->is_paused = s->out.len > OUT_LONG_BYTES;
	return op->is_paused;
}

/* The statement was prepared against the schema that it met. */
static bool has_same_columns(const struct op *op, const struct work_result *r)
{
	const struct shadow_info *info = &op->in.st->info;
	char met[COLUMN_SHORT_SIZE];
	size_t i;

	/* A column can be named after an expression into which the session has written its values. */
	for (i = 0; info->uses == 0 && i < r->column_count && i < info->column_count; i++)
		if (strcmp(column_short_name(r->columns[i], met), info->columns[i].short_name) != 0)
			return false;
	return r->column_count == info->column_count;
}

static int put_rows(struct op *op, const struct work_result *r, struct sqlerr *e)
{
	size_t i;

	if (op->in.st->hides_rows) {
		op->row_count += r->row_count;
		return ERR_OK;
	}
	if (!has_same_columns(op, r))
		return sqlerr_set(e, "0A000", "the schema has changed since this statement was prepared: retry the statement");
	for (i = 0; i < r->row_count; i++)
		if (exec_add_row(op, &r->values[i * r->column_count], r->column_count, e) != ERR_OK)
			return ERR_SQL;
	return ERR_OK;
}

/* --- SELECT outside a transaction --- */

static void read_start(struct session *s);

static void read_failed(struct session *s, const struct work_result *r)
{
	if (!r->can_repeat || s->op.is_canceled) {
		exec_fail_work(s, r);
	} else if (s->op.was_flushed) {
		fail(s, "40001", "the leader changed while the result was being sent: retry the statement");
	} else if (clock_now_ms() >= s->op.deadline_ms) {
		exec_finish(s, r->error);
	} else {
		cut_to(&s->op, s->op.rows_at);
		read_start(s);
	}
}

static void read_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	struct op *op = &s->op;
	struct sqlerr e = SQLERR_INIT;

	if (r->is_last)
		op->work = NULL;
	if (r->error != NULL) {
		read_failed(s, r);
		return;
	}
	op->is_accepted = true;
	if (put_rows(op, r, &e) != ERR_OK) {
		op->is_outdated = !has_same_columns(op, r) && !op->was_flushed;
		work_abandon(op->work);
		op->work = NULL;
		exec_finish(s, &e);
	} else if (r->is_last) {
		exec_succeed(s);
	} else if (exec_send_rows(s)) {
		work_pause(op->work, true);
	}
}

void exec_written(struct session *s)
{
	if (!s->op.is_paused || s->out.len > OUT_LONG_BYTES)
		return;
	s->op.is_paused = false;
	if (s->op.work != NULL)
		work_pause(s->op.work, false);
	else if (s->op.playback.get_row != nullptr)
		playback_resume(s);
}

static struct work_stmt stmt_to_run(const struct session *s)
{
	const struct op *op = &s->op;
	const struct statement *st = op->in.st;
	struct work_stmt stmt = {.sql = op->sql,
	                         .params = op->in.params,
	                         .param_count = op->in.param_count,
	                         .tables = st->info.tables,
	                         .schema = st->info.schema,
	                         .is_readonly = st->info.is_readonly && !statement_needs_slot(st),
	                         .returns_rows = statement_counts_rows(st),
	                         .is_alone = st->info.is_alone,
	                         .is_ddl = st->info.is_ddl,
	                         .is_unmergeable = st->info.fires_triggers || st->info.uses != 0,
	                         .last_id = st->info.is_readonly ? 0 : s->counters.last_id,
	                         .client.pid = s->pid};

	if (st->has_history && !stmt.is_readonly)
		STR_COPY(stmt.author, s->user);
	if (!stmt.is_readonly)
		stmt.lock_timeout_ms = (int32_t)settings_get_ms(&s->settings, "lock_timeout");
	if (s->op.in.st->info.slot == SLOT_NOWAIT) /* with the slot, it can still wait for earlier commits */
		stmt.lock_timeout_ms = NOWAIT_MS;
	return stmt;
}

static void read_start(struct session *s)
{
	struct work_for who = exec_who(s);
	struct work_stmt stmt = stmt_to_run(s);

	s->op.work = work_read(&who, &stmt, read_cb, s);
}

/* The schema has changed while a worker thread prepared the statement, and could do so every time. Within a transaction, a write
 * keeps the slot and a read keeps its snapshot. After a single change, a stale read still does without a leader. */
static bool needs_fixed_schema(const struct session *s)
{
	return s->schema.tries > (is_stale(s) ? 1 : 0) && s->prepare.job_count > 0;
}

/* A read that is not bound to the snapshot of the session's transaction. */
static void read_latest(struct session *s)
{
	if (s->snapshot.is_open || needs_fixed_schema(s)) {
		snapshot_open(s);
		exec_in_tx(s);
	} else {
		read_start(s);
	}
}

static void read_committed(struct session *s)
{
	s->settings.has_read_committed = true;
	read_latest(s);
}

/* --- beginning a transaction --- */

bool exec_may_write(const struct session *s)
{
	bool has_privilege = s->right >= RIGHT_READWRITE || (s->table_privileges & PRIVILEGE_WRITES) != 0;

	return (s->is_admin || (has_privilege && !s->db->is_system)) && !settings_is_readonly(&s->settings);
}

/* The only BEGIN that goes to the leader is BEGIN IMMEDIATE. */
static bool takes_slot(const struct statement *st)
{
	return st->kind == STATEMENT_BEGIN || statement_writes_or_locks(st);
}

/* Only a write may keep the control process from the system database. */
static enum tx_intent intent_of(const struct session *s)
{
	if (takes_slot(s->op.in.st))
		return TX_INTENT_WRITE;
	if (!exec_may_write(s) || reads_committed(s) || s->snapshot.is_open)
		return TX_INTENT_READ;
	if (s->tx == TX_IMPLICIT && s->ahead == AHEAD_OPEN && !s->writes_after_open)
		return TX_INTENT_READ; /* most likely an autocommit read, which must not wait */
	return s->db->is_system && !s->is_control ? TX_INTENT_READ : TX_INTENT_UNKNOWN;
}

static struct work *begin_work(struct session *s, work_cb cb)
{
	struct work_for who = exec_who(s);
	struct work_stmt st = {.client.pid = s->pid, .intent = intent_of(s)};

	if (statement_returns_rows(s->op.in.st))
		st.client.shape = yield_shape(s->op.sql);
	snprintf(st.client.label, sizeof(st.client.label), "%.32s@%.32s, \"%.56s\"", s->user, s->f->config->node,
	         settings_get(&s->settings, "application_name"));
	return work_begin(&who, &st, cb, s);
}

static void timed_out_cb(struct session *s)
{
	s->op.has_timed_out = true;
	exec_cancel(s);
}

/* The leader limits the wait of a transaction that has yielded the slot. A read stops waiting by itself. */
static void limit_wait(struct session *s)
{
	int64_t ms = 0;

	if (!s->has_slot && takes_slot(s->op.in.st))
		ms = settings_get_ms(&s->settings, "lock_timeout");
	if (s->op.in.st->info.slot == SLOT_NOWAIT && !s->tx_has_written)
		ms = NOWAIT_MS;
	s->op.is_limited = ms > 0;
	if (ms > 0)
		session_timer_start(s, ms, timed_out_cb);
}

/* The transaction has begun. False: the client has canceled the statement meanwhile. */
static bool end_wait(struct session *s)
{
	if (s->op.has_timed_out) /* too late to stop it */
		s->op.has_timed_out = s->op.is_canceled = false;
	if (s->op.is_limited)
		session_timer_stop(s);
	return s->cancel_text == NULL;
}

/* --- writes --- */

/* Rows of a write count when it has ended well; a row that cannot be told does not stop it. */
static void keep_rows(struct op *op, const struct work_result *r)
{
	if (r->error == NULL && r->column_count > 0 && op->row_error.sqlstate[0] == '\0' &&
	    put_rows(op, r, &op->row_error) != ERR_OK)
		cut_to(op, op->rows_at);
}

static void write_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	struct op *op = &s->op;

	keep_rows(op, r);
	if (!r->is_last)
		return;
	op->work = NULL;
	op->changes = r->changes;
	op->effect = r->effect;
	if (r->error != NULL) {
		exec_fail_work(s, r);
	} else if (op->row_error.sqlstate[0] != '\0') {
		sqlerr_hint(&op->row_error,
		            "The write was committed, but its result rows could not be returned. Do not retry it.");
		exec_finish(s, &op->row_error);
	} else {
		exec_succeed(s);
	}
}

static void write_start(struct session *s)
{
	struct work_for who = exec_who(s);
	struct work_stmt stmt = stmt_to_run(s);

	s->op.work = work_write(&who, &stmt, write_cb, s);
}

/* --- writes that return rows --- */

/* A row that cannot be told must take its write along: else the client takes for failed what lasts, and repeats it. So where a
 * value may lack the form that is wanted, the write is a transaction of its own, which costs two more requests to dqlite. */
static void own_start(struct session *s);

static bool may_lack_form(const struct op *op)
{
	size_t i;

	for (i = 0; i < op->in.st->info.column_count; i++)
		if (exec_format(&op->in, i) == FORMAT_BINARY && op->in.st->info.columns[i].oid != OID_TEXT)
			return true;
	return false;
}

/* Nothing of it lasts, and what went wrong is another leader. */
static bool may_run_again(const struct op *op, const struct sqlerr *e)
{
	return strcmp(e->sqlstate, "40001") == 0 && !op->is_canceled && clock_now_ms() < op->deadline_ms;
}

static void own_ended_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	struct op *op = &s->op;
	struct work_result end = {.error = op->row_error.sqlstate[0] != '\0' ? &op->row_error : r->error,
	                          .is_lost = r->is_lost};

	op->work = NULL;
	if (end.error == NULL) {
		exec_succeed(s);
	} else if (may_run_again(op, end.error)) {
		cut_to(op, op->rows_at);
		op->row_error.sqlstate[0] = '\0';
		own_start(s);
	} else {
		exec_fail_work(s, &end);
	}
}

static void own_ran_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	struct op *op = &s->op;

	keep_rows(op, r);
	if (!r->is_last)
		return;
	op->effect = r->effect;
	op->is_outdated = r->is_outdated;
	if (r->error != NULL)
		op->row_error = *r->error;
	if (r->is_lost) {
		work_abandon(op->work);
		own_ended_cb(s, r);
	} else {
		work_finish(op->work, op->row_error.sqlstate[0] == '\0', own_ended_cb, s);
	}
}

static void own_begun_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	struct work_stmt stmt = stmt_to_run(s);

	if (r->error != NULL) {
		s->op.work = NULL;
		exec_fail_work(s, r);
	} else if (end_wait(s)) {
		work_run(s->op.work, &stmt, own_ran_cb, s);
	} else {
		work_abandon(s->op.work);
		s->op.work = NULL;
		fail(s, "57014", s->cancel_text);
	}
}

static void own_start(struct session *s)
{
	limit_wait(s);
	s->op.work = begin_work(s, own_begun_cb);
}

/* --- statements inside a transaction --- */

static void tx_loaded(struct session *s, const struct sqlerr *e)
{
	(void)e; /* the shadow is loaded before the next statement */
	exec_succeed(s);
}

static void tx_run(struct session *s);

/* The limit's own advice is to split the transaction, which one statement cannot do. */
static void fail_copying(struct session *s, const struct sqlerr *cause)
{
	struct sqlerr e;

	sqlerr_set(&e, cause->sqlstate, "this change has to copy the table, but %.*s", (int)strcspn(cause->text, ":"),
	           cause->text);
	sqlerr_hint(&e, "%s", s->op.in.st->info.advice);
	exec_finish(s, &e);
}

static void tx_failed(struct session *s, const struct work_result *r)
{
	struct op *op = &s->op;

	if (op->is_first_write && (op->is_canceled || strcmp(r->error->sqlstate, "55P03") == 0))
		s->tx_has_written = false; /* it may still be on its snapshot */
	if (op->in.st->info.advice != NULL && strcmp(r->error->sqlstate, "54000") == 0)
		fail_copying(s, r->error);
	else
		exec_fail_work(s, r);
}

static void tx_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	struct op *op = &s->op;
	struct sqlerr e = SQLERR_INIT;

	keep_rows(op, r);
	if (r->may_show)
		(void)exec_send_rows(s); /* a transaction does not wait for its client */
	if (!r->is_last)
		return;
	op->changes = r->changes;
	op->effect = r->effect;
	if (r->error != NULL && r->is_lost) {
		struct sqlerr cause = *r->error; /* a concurrent write, for example */

		exec_lose_tx(s, &e);
		if (strcmp(cause.sqlstate, e.sqlstate) == 0 || (op->is_canceled && strcmp(cause.sqlstate, "57014") == 0))
			e = cause;
		exec_finish(s, &e);
	} else if (r->error != NULL) {
		tx_failed(s, r);
	} else if (op->row_error.sqlstate[0] != '\0') {
		exec_finish(s, &op->row_error);
	} else {
		transaction_note(s);
		if (op->in.st->info.schema != SCHEMA_ANY)
			s->schema.snapshot = op->in.st->info.schema;
		if (op->in.st->info.is_ddl) {
			s->tx_has_ddl = true;
			schema_outdate(s->db);
			schema_load(s, tx_loaded);
		} else {
			exec_succeed(s);
		}
	}
}

static void repeated_cb(void *arg, const struct work_result *r)
{
	struct work_result first = repeat_keep(arg, r);

	tx_cb(arg, &first);
}

static void tx_run(struct session *s)
{
	struct work_stmt stmt = stmt_to_run(s);
	struct work_result result;
	struct buf repeats = {};
	struct sqlerr e;

	if (repeat_take(&s->repeats, &result, &e)) {
		tx_cb(s, &result);
		return;
	}
	s->op.is_first_write = !s->tx_has_written && takes_slot(s->op.in.st);
	if (s->op.is_first_write)
		s->tx_has_written = s->tx_may_block = true;
	if (s->op.is_first_write && s->ahead == AHEAD_OPEN)
		s->writes_after_open = true;
	repeat_gather(s, &stmt, &repeats);
	work_run(s->tx_work, &stmt, stmt.repeat_count > 0 ? repeated_cb : tx_cb, s);
	buf_done(&repeats);
}

static void tx_begun_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;

	if (r->error != NULL) {
		s->tx_work = NULL;
		exec_fail_work(s, r);
		return;
	}
	s->has_slot = true;
	s->tx_has_written = s->tx_may_block = takes_slot(s->op.in.st);
	if (!end_wait(s)) {
		fail(s, "57014", s->cancel_text);
	} else if (s->op.in.st->kind == STATEMENT_BEGIN) {
		transaction_note(s);
		exec_succeed(s);
	} else {
		tx_run(s);
	}
}

bool exec_has_lost_tx(const struct session *s)
{
	return s->tx_work != NULL && work_is_lost(s->tx_work);
}

void exec_in_tx(struct session *s)
{
	struct sqlerr e = SQLERR_INIT;

	limit_wait(s);
	if (exec_has_lost_tx(s)) {
		exec_lose_tx(s, &e);
		exec_finish(s, &e);
	} else if (s->has_slot) {
		tx_run(s);
	} else {
		s->tx_work = begin_work(s, tx_begun_cb);
	}
}

/* --- the ways to run --- */

int exec_check(const struct session *s, const struct statement *st, struct sqlerr *e)
{
	if (right_check(s, st, e) != ERR_OK)
		return ERR_SQL;
	/* Outside a transaction it would stay on a connection that sessions share. */
	if (s->tx != TX_EXPLICIT && strcmp(st->tag, "PRAGMA") == 0 && strcasestr(st->sql, "defer_foreign_keys") != NULL)
		return sqlerr_set(e, "25P01", "PRAGMA defer_foreign_keys can only be used in transaction blocks");
	return (st->info.is_readonly && !statement_needs_slot(st)) || !settings_is_readonly(&s->settings)
	               ? ERR_OK
	               : sqlerr_set(e, "25006", "cannot write in a read-only transaction");
}

/* In the sqlite dialect, a parameter for a date or timestamp is read month first. */
static bool misreads_date(const struct session *s)
{
	const struct exec_input *in = &s->op.in;

	if (in->st->typing != NULL || in->st->param_oids == NULL)
		return false;
	for (size_t i = 0; i < in->param_count && i < in->st->info.param_count; i++) {
		const struct dq_value *v = &in->params[i];
		uint32_t oid = in->st->param_oids[i];

		if (in->st->canonical_oids != NULL && in->st->canonical_oids[i] != 0)
			oid = in->st->canonical_oids[i];
		if (v->type == DQ_TEXT && (oid == OID_DATE || sqltype_is_timestamp(oid)) &&
		    datetime_has_year_last(v->u.s.data, v->u.s.len))
			return strcmp(settings_date_order(&s->settings), "MDY") != 0;
	}
	return false;
}

static int bind_input(struct session *s, struct sqlerr *e)
{
	struct op *op = &s->op;

	op->bound = (struct bound){.params = op->in.params, .count = op->in.param_count};
	return bind_params(op->in.st, s->command.tx_start, &op->bound, e);
}

static bool needs_writer(const struct statement *st)
{
	return !st->info.is_readonly || statement_needs_slot(st);
}

/* e: why it cannot run, or NULL. */
static void run_sql(struct session *s, const struct sqlerr *e)
{
	const struct statement *st = s->op.in.st;
	bool writes = needs_writer(st);

	if (e != NULL)
		exec_finish(s, e);
	else if (s->cancel_text != NULL) /* while the statement was being prepared */
		fail(s, "57014", s->cancel_text);
	else if (st->info.is_local)
		local_run_sql(s);
	else if (strcmp(st->tag, "VACUUM") == 0 && !statement_needs_slot(st))
		vacuum_start(s);
	else if (!writes && (s->snapshot.is_open || is_stale(s)))
		read_latest(s);
	else if (!statement_writes_or_locks(st) && statement_returns_rows(st) && reads_committed(s))
		read_committed(s);
	else if (s->tx == TX_EXPLICIT || (s->tx == TX_IMPLICIT && (s->has_slot || writes || s->ahead >= AHEAD_WRITE)))
		exec_in_tx(s);
	else if (writes && may_lack_form(&s->op))
		own_start(s);
	else if (writes)
		write_start(s);
	else
		read_latest(s);
}

static void bound_cb(struct session *s, const struct sqlerr *failure)
{
	struct sqlerr e = SQLERR_INIT;

	if (failure != NULL) {
		exec_finish(s, failure);
		return;
	}
	s->op.in.params = s->op.bound.params;
	s->op.in.param_count = s->op.bound.count;
	if (counters_apply(s, &s->op.sql, &e) != ERR_OK || right_restrict(s, &e) != ERR_OK)
		exec_finish(s, &e);
	else if (s->cancel_text == NULL && s->op.in.st->info.grant != NULL)
		granting_start(s, run_sql);
	else if (s->cancel_text == NULL && feature_enables_history(s))
		feature_switch_history(s, run_sql);
	else if (s->cancel_text == NULL && feature_stores_functions(s))
		feature_require(s, STORED_FUNCTIONS_SCHEMA, run_sql);
	else
		run_sql(s, NULL);
}

static int check_sql(struct session *s, const struct statement *st, struct sqlerr *e)
{
	if (exec_check(s, st, e) != ERR_OK) {
		s->op.is_outdated = strcmp(e->sqlstate, "42501") == 0 && right_may_be_outdated(s, st);
		return ERR_SQL;
	}
	if (misreads_date(s))
		return datetime_refuse_year_last(e);
	return ERR_OK;
}

static void start_sql(struct session *s)
{
	const struct statement *st = s->op.in.st;
	struct sqlerr e = SQLERR_INIT;

	if (takes_slot(st) || needs_writer(st)) /* it was a read in the earlier schema */
		snapshot_close(s);
	/* A write could queue behind one migration after another. In a transaction it keeps the slot while it is translated. */
	if (s->tx == TX_NONE && (statement_needs_slot(st) || (needs_writer(st) && (s->schema.tries > 1 || needs_fixed_schema(s)))))
		s->tx = TX_IMPLICIT;
	if (check_sql(s, st, &e) != ERR_OK)
		exec_finish(s, &e);
	else if (st->typing == NULL && st->canonical_oids == NULL) /* nothing is converted */
		convert_start(s, 0, bind_input, bound_cb);
	else
		convert_start(s, kept_values_size(s->op.in.params, s->op.in.param_count), bind_input, bound_cb);
}

bool exec_begin(struct session *s, const struct exec_input *in, void (*done)(struct session *s, const struct sqlerr *e))
{
	enum statement_kind kind = in->st->kind;

	memset(&s->op, 0, sizeof(s->op));
	s->op.in = *in;
	s->op.sql = in->st->sql;
	if (in->put_row == NULL)
		s->op.in.put_row = put_data_row;
	s->op.done = done;
	s->op.mark = in->sink->len;
	if (in->describes && statement_returns_rows(in->st) && s->tx != TX_FAILED)
		exec_describe(in->sink, in->st, in->formats, in->format_count);
	s->op.rows_at = in->sink->len;
	if (s->tx == TX_NONE || s->command.tx_start == 0)
		s->command.tx_start = datetime_now();
	s->op.deadline_ms = clock_now_ms() + FRONTEND_WAIT_MS;
	if (s->tx != TX_FAILED || kind == STATEMENT_COMMIT || kind == STATEMENT_ROLLBACK || kind == STATEMENT_ROLLBACK_TO)
		return true;
	fail(s, "25P02", "current transaction is aborted, commands ignored until end of transaction block");
	return false;
}

void exec_start(struct session *s, const struct exec_input *in, void (*done)(struct session *s, const struct sqlerr *e))
{
	if (!exec_begin(s, in, done))
		return;
	if (in->st->kind == STATEMENT_SQL)
		confirm_statement(s, start_sql);
	else
		transaction_start(s);
}

/* NULL: the session waits for none. */
static struct work *awaited_work(const struct session *s)
{
	if (s->op.work != NULL)
		return s->op.work;
	return s->op.done != NULL || s->op.load != NULL ? s->tx_work : NULL;
}

void exec_give_up(struct session *s)
{
	struct work *w = s->op.work != NULL ? s->op.work : s->tx_work;

	if (w != NULL)
		work_give_up(w);
}

void exec_cancel(struct session *s)
{
	struct work *w = awaited_work(s);

	if (prepare_cancel(s) || convert_cancel(s))
		return;
	if (s->activity.survey != NULL || s->op.slow_query != NULL || s->op.playback.get_row != nullptr ||
	    local_is_waiting(s)) {
		fail(s, "57014", LIMIT_CANCEL_USER);
		return;
	}
	if (w == NULL)
		return;
	s->op.is_canceled = true;
	work_cancel(w);
}

void exec_drop(struct session *s)
{
	prepare_drop(s);
	convert_drop(s);
	work_abandon(s->op.work);
	s->op.work = NULL;
	shadow_load_free(s->op.load);
	s->op.load = NULL;
	s->op.done = NULL;
	snapshot_close(s);
	repeat_forget(&s->repeats);
	transaction_forget(s);
	audit_forget(s);
	end_statement(s);
}
