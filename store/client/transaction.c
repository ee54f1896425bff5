/* Transactions by hand. */
#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/client/classify.h"
#include "store/client/internal.h"
#include "store/client/state.h"

#include <stdlib.h>
#include <unistd.h>

#define AGAIN_MS 20

struct mha_tx {
	struct mha *mha;
	struct session *session;
	int code; /* of the statement that failed: nothing but a rollback is left */
	pid_t pid;

	/* The application may end the transaction with a statement, and begin another. */
	bool has_committed;
	enum sql_class last; /* of the last statement */
};

static const mha_statement begin = {"BEGIN", NULL, 0};

/* Nothing is lost with a BEGIN: any failure may be tried again. */
static int open_transaction(struct mha *m, int64_t deadline_ms, struct session **ret)
{
	const struct run r = {&begin, 1, -1, deadline_ms, false};
	struct session *s = NULL;
	int rc;

	do {
		rc = state_take(m, target_of(m), false, deadline_ms, &s);
		if (rc != MHA_OK && (m->settings_version == 0 || rc == MHA_ECLOSED))
			break;
		if (rc != MHA_OK) /* the connection may have been lost while it received the settings */
			continue;
		rc = session_run(s, &r, NULL, NULL);
		if (rc == MHA_OK) {
			*ret = s;
			return rc;
		}
		pool_give(s);
	} while (rc != MHA_ESQL && clock_now_ms() + AGAIN_MS < deadline_ms && pause_for(m, AGAIN_MS));
	return call_code(m, rc == MHA_EAMBIGUOUS ? MHA_EUNREACHABLE : rc);
}

int mha_begin(mha *m, mha_tx **ret)
{
	struct session *s = NULL;
	mha_tx *tx;
	int rc = call_begin(m);

	if (rc != MHA_OK)
		return rc;
	rc = open_transaction(m, call_deadline(m), &s);
	if (rc == MHA_OK) {
		tx = mem_alloc(sizeof *tx);
		tx->mha = m;
		tx->session = s;
		tx->pid = m->pid;
		handle_hold(m);
		*ret = tx;
	}
	call_end(m);
	return rc;
}

static void tx_free(mha_tx *tx)
{
	state_give(tx->session, tx->has_committed);
	handle_release(tx->mha);
	free(tx);
}

static int refuse_child(void)
{
	return fail(MHA_EINVAL, "the transaction belongs to the parent process");
}

static bool has_ended(const mha_tx *tx)
{
	return PQtransactionStatus(tx->session->pg) == PQTRANS_IDLE;
}

static bool is_commit(enum sql_class class)
{
	return class == CLASS_COMMIT || class == CLASS_COMMIT_OTHER;
}

/* After a COMMIT statement, running everything again would apply some of it twice. */
static int tx_code(const mha_tx *tx, int rc)
{
	if (tx->has_committed && (rc == MHA_ECONFLICT || rc == MHA_ENOLEADER))
		rc = fail_wrap(MHA_EAMBIGUOUS, "only the statements before COMMIT were applied");
	return call_code(tx->mha, rc);
}

static int run_statement(mha_tx *tx, const struct run *r, PGresult **ret)
{
	int rc;

	tx->last = classify(r->statements->sql);
	if (has_ended(tx) && tx->last != CLASS_BEGIN)
		return fail(MHA_EINVAL, "COMMIT or ROLLBACK has ended the transaction: start another with mha_begin");
	state_note(tx->session, r->statements);
	rc = session_run(tx->session, r, ret, NULL);
	if (is_commit(tx->last) && (rc == MHA_OK || rc == MHA_EAMBIGUOUS))
		tx->has_committed = true;
	else if (rc == MHA_EAMBIGUOUS || rc == MHA_ENOLEADER || rc == MHA_EUNREACHABLE) /* no COMMIT was sent */
		rc = fail_sql(MHA_ECONFLICT, "40001", "%s; the transaction was rolled back", mha_errmsg());
	return tx_code(tx, rc);
}

int mha_tx_exec(mha_tx *tx, const char *sql, const mha_value *values, int count, mha_result **ret)
{
	const mha_statement statement = {sql, values, count};
	const struct run r = {&statement, 1, 0, call_deadline(tx->mha), true};
	PGresult *res = NULL;
	int rc;

	if (tx->pid != getpid())
		return refuse_child();
	if (tx->code != MHA_OK)
		return fail(tx->code, "the transaction is aborted because a statement failed: call mha_rollback");
	tx->code = statement_check(tx->mha, &statement);
	if (tx->code != MHA_OK)
		return tx->code;
	rc = call_begin(tx->mha);
	if (rc == MHA_OK) {
		rc = run_statement(tx, &r, &res);
		call_end(tx->mha);
	}
	tx->code = rc;
	if (rc == MHA_OK && ret != NULL)
		*ret = result_new(res);
	else if (rc == MHA_OK)
		PQclear(res);
	return rc;
}

int mha_commit(mha_tx *tx)
{
	const struct run r = {NULL, 0, -1, call_deadline(tx->mha), false};
	mha *m = tx->mha;
	int rc = tx->code;

	if (tx->pid != getpid())
		return refuse_child();
	if (rc != MHA_OK || has_ended(tx)) {
		bool is_committed = rc == MHA_OK && is_commit(tx->last), has_committed = tx->has_committed;

		mha_rollback(tx);
		if (is_committed)
			return MHA_OK;
		if (rc == MHA_OK)
			return fail(MHA_EINVAL, "a ROLLBACK statement has ended the transaction: use mha_rollback instead");
		if (has_committed)
			return fail(rc, "a statement failed after COMMIT was sent");
		return fail(rc, "the transaction was rolled back because a statement failed");
	}
	rc = call_begin(m);
	if (rc != MHA_OK) {
		tx->session->is_broken = true;
		tx_free(tx);
		return rc;
	}
	rc = tx_code(tx, commit_run(tx->session, &r, true, NULL, NULL));
	tx->has_committed |= rc == MHA_OK;
	tx_free(tx); /* its connection may be the only one */
	if (rc == MHA_OK)
		hosts_refresh(m);
	call_end(m);
	return rc;
}

void mha_rollback(mha_tx *tx)
{
	struct session *s = NULL;

	if (tx == NULL || tx->pid != getpid())
		return;
	s = tx->session;
	if (call_begin(tx->mha) != MHA_OK) {
		s->is_broken = true;
	} else {
		if (!s->is_broken && !has_ended(tx) && session_do(s, "ROLLBACK", call_deadline(tx->mha), NULL) != MHA_OK)
			s->is_broken = true;
		call_end(tx->mha);
	}
	tx_free(tx);
}

int mha_transact(mha *m, mha_work work, void *arg)
{
	int64_t deadline_ms = call_deadline(m);
	mha_tx *tx = NULL;
	int rc = call_begin(m); /* the handle is needed between two transactions, too */

	if (rc != MHA_OK)
		return rc;
	do {
		rc = mha_begin(m, &tx);
		if (rc != MHA_OK)
			break;
		rc = work(tx, arg);
		if (rc == MHA_OK)
			rc = mha_commit(tx);
		else
			mha_rollback(tx);
	} while ((rc == MHA_ECONFLICT || rc == MHA_ENOLEADER) && clock_now_ms() + AGAIN_MS < deadline_ms &&
	         pause_for(m, AGAIN_MS));
	rc = call_code(m, rc);
	call_end(m);
	return rc;
}
