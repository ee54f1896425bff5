#include "store/frontend/session/transaction.h"

#include "store/frontend/pg/messages.h"
#include "store/frontend/session/schema.h"
#include "store/frontend/session/session.h"
#include "store/frontend/text/words.h"

#include <string.h>

static void warn(struct session *s, const char *sqlstate, const char *text)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, sqlstate, "%s", text);
	settings_warn(&s->settings, &e, &s->out);
	s->op.mark = s->op.rows_at = s->out.len;
}

static void finish_tag(struct session *s, const char *tag)
{
	str_copy(s->op.tag, sizeof(s->op.tag), tag);
	exec_finish(s, NULL);
}

/* --- losing it --- */

static void forget_schema(struct session *s)
{
	schema_disown(s);
	s->tx_has_ddl = s->tx_has_written = s->tx_may_block = false;
	s->schema.snapshot = SCHEMA_ANY;
}

void transaction_forget(struct session *s)
{
	work_abandon(s->tx_work);
	s->tx_work = NULL;
	s->has_slot = false;
	forget_schema(s);
}

void exec_lose_tx(struct session *s, struct sqlerr *e)
{
	sqlerr_set(e, "40001", "the leader changed or the network was interrupted: the transaction was rolled back");
	sqlerr_hint(e, "Retry the transaction.%s",
	            s->db->is_system ? " In this database, that also happens to one that blocks the leader for 2 s." : "");
	leases_explain_rollback(s->tx_work, e);
	transaction_forget(s);
}

/* --- the end --- */

static void reset(struct session *s)
{
	s->tx = TX_NONE;
	s->savepoints = 0;
}

static void ended_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;

	if (!r->is_last)
		return;
	s->tx_work = NULL;
	s->has_slot = false;
	forget_schema(s);
	s->op.ended(s, r->error);
}

static void committed_cb(void *arg, const struct work_result *r)
{
	if (r->is_last && r->error == NULL)
		schema_commit(arg);
	ended_cb(arg, r);
}

static void commit_and_notify(struct session *s)
{
	struct work_stmt st = {.client.pid = s->pid};
	struct work_for who = exec_who(s);
	struct buf list = {0};

	channel_put_queued(s, &list);
	st.notifications = list.data;
	st.notification_bytes = list.len;
	who.is_stale = false;
	if (s->has_slot)
		work_commit(s->tx_work, &st, committed_cb, s);
	else
		s->tx_work = work_notify(&who, &st, ended_cb, s);
	buf_done(&list);
}

void exec_end_tx(struct session *s, bool is_commit, void (*ended)(struct session *s, const struct sqlerr *e))
{
	struct sqlerr e = SQLERR_INIT;

	s->op.ended = ended;
	if (is_commit && exec_has_lost_tx(s)) {
		exec_lose_tx(s, &e);
		ended(s, &e);
	} else if (is_commit && s->channels.queued != NULL) {
		commit_and_notify(s);
	} else if (!s->has_slot) {
		transaction_forget(s);
		ended(s, NULL);
	} else {
		work_finish(s->tx_work, is_commit, is_commit ? committed_cb : ended_cb, s);
	}
}

/* --- the statements --- */

static void begin(struct session *s)
{
	struct token mode = words_start(s->op.in.st->sql, 1).t;
	const char *level = words_find_isolation(words_start(s->op.in.st->sql, 1));
	struct sqlerr e = SQLERR_INIT;
	bool is_readonly, is_reported;

	if (level != NULL && settings_change(&s->settings, SETTING_ISOLATION, level, true, &is_reported, &e) != ERR_OK) {
		exec_finish(s, &e);
		return;
	}
	if (s->tx == TX_EXPLICIT)
		warn(s, "25001", "there is already a transaction in progress");
	if (token_is_word(&mode, "TRANSACTION"))
		mode = words_start(s->op.in.st->sql, 2).t;
	if (words_find_access_mode(words_start(s->op.in.st->sql, 1), &is_readonly))
		settings_set_readonly(&s->settings, is_readonly);
	if ((token_is_word(&mode, "IMMEDIATE") || token_is_word(&mode, "EXCLUSIVE")) && exec_may_write(s)) {
		if (s->tx == TX_NONE) /* if it fails, no transaction block has begun */
			s->tx = TX_IMPLICIT;
		s->op.sql = WORK_EMPTY_QUERY; /* sent as a write if the transaction has already read */
		exec_in_tx(s);
		return;
	}
	s->tx = TX_EXPLICIT;
	finish_tag(s, s->op.in.st->tag);
}

static void commit_ended(struct session *s, const struct sqlerr *e)
{
	reset(s);
	if (e != NULL)
		exec_finish(s, e);
	else
		finish_tag(s, "COMMIT");
}

static void rollback_ended(struct session *s, const struct sqlerr *e)
{
	(void)e;
	reset(s);
	finish_tag(s, "ROLLBACK");
}

static void savepoint(struct session *s)
{
	struct sqlerr e = SQLERR_INIT;

	if (s->tx == TX_NONE || s->tx == TX_IMPLICIT)
		sqlerr_set(&e, "25P01", "%s can only be used in transaction blocks", s->op.in.st->tag);
	else if (s->tx == TX_FAILED && !s->has_slot)
		sqlerr_set(&e, "3B001", "the savepoint no longer exists because the transaction was rolled back");
	else {
		exec_in_tx(s);
		return;
	}
	exec_finish(s, &e);
}

void transaction_note(struct session *s)
{
	switch (s->op.in.st->kind) {
	case STATEMENT_BEGIN:
		s->tx = TX_EXPLICIT;
		break;
	case STATEMENT_SAVEPOINT:
		s->savepoints++;
		break;
	case STATEMENT_RELEASE:
		/* It may take inner ones along. A count too high only keeps the slot a little longer after an error. */
		s->savepoints -= s->savepoints > 0 ? 1 : 0;
		break;
	case STATEMENT_ROLLBACK_TO:
		s->tx = TX_EXPLICIT;
		schema_disown(s);
		break;
	default:
		break;
	}
}

void transaction_start(struct session *s)
{
	switch (s->op.in.st->kind) {
	case STATEMENT_BEGIN:
		begin(s);
		break;
	case STATEMENT_COMMIT:
		if (s->tx == TX_NONE || s->tx == TX_IMPLICIT)
			warn(s, "25P01", "there is no transaction in progress");
		if (s->tx == TX_FAILED)
			exec_end_tx(s, false, rollback_ended);
		else
			exec_end_tx(s, true, commit_ended);
		break;
	case STATEMENT_ROLLBACK:
		if (s->tx == TX_NONE || s->tx == TX_IMPLICIT)
			warn(s, "25P01", "there is no transaction in progress");
		exec_end_tx(s, false, rollback_ended);
		break;
	default:
		savepoint(s);
	}
}
