/* Statements outside of a transaction by hand: sent again when they surely had no effect. */
#include "core/base/clock.h"
#include "core/base/str.h"
#include "store/client/classify.h"
#include "store/client/internal.h"
#include "store/client/state.h"

#include <string.h>

#define AGAIN_MS         20 /* between tries that the server refused for the moment */
#define REPLICA_PAUSE_MS 5000

/* One call: what to run, and how. */
struct call {
	struct run run;
	enum target target;
	enum sql_class class; /* of a single statement */
	bool is_read;        /* twice does no harm */
	bool is_transaction; /* BEGIN and COMMIT around it */
	bool may_commit;     /* part of it, if there is no transaction around it */
	PGresult *result;
	int failed;
};

static bool ends_transaction(enum sql_class class)
{
	return class == CLASS_COMMIT || class == CLASS_COMMIT_OTHER || class == CLASS_ROLLBACK;
}

static bool is_setting(enum sql_class class)
{
	return class == CLASS_SET || class == CLASS_RESET_ALL || class == CLASS_DISCARD_ALL;
}

static int refuse_transaction(void)
{
	return fail(MHA_EINVAL, "mha_exec and mha_read commit each statement separately: for a transaction, use mha_begin, "
	                        "mha_tx_exec and mha_commit or mha_rollback");
}

/* The statement of a call that has only one. */
static int check_single(const struct mha *m, struct call *c)
{
	int rc = statement_check(m, c->run.statements);

	if (rc != MHA_OK)
		return rc;
	c->class = classify(c->run.statements->sql);
	if (c->class == CLASS_BEGIN || c->class == CLASS_LOCAL || ends_transaction(c->class))
		return refuse_transaction();
	return MHA_OK;
}

/* It cannot stand in a transaction, or its own COMMIT cannot. */
static bool must_stand_alone(const char *sqlstate)
{
	return strcmp(sqlstate, "25001") == 0 || strcmp(sqlstate, "2D000") == 0;
}

static int run_on(struct session *s, struct call *c)
{
	int rc;

	if (s->target == TO_PRIMARY && s->is_foreign && c->class != CLASS_DEFINITION &&
	    classify_reads_sequence(c->run.statements->sql))
		return fail_sql(MHA_ESQL, "55000",
		                "lastval and currval are not known, because another thread has used the connection: use "
		                "RETURNING or mha_begin");
	for (int i = 0; i < c->run.count; i++)
		state_note(s, &c->run.statements[i]);
	if (c->is_transaction)
		return commit_run(s, &c->run, false, &c->result, &c->failed);
	rc = session_run(s, &c->run, &c->result, &c->failed);
	if (rc == MHA_OK && PQtransactionStatus(s->pg) == PQTRANS_INTRANS) /* a BEGIN that check_single did not recognize */
		return refuse_transaction();
	return rc;
}

static int try_once(struct mha *m, struct call *c)
{
	struct session *s = NULL;
	int rc = state_take(m, c->target, is_setting(c->class), c->run.deadline_ms, &s);

	c->failed = -1;
	if (rc != MHA_OK)
		return rc;
	rc = run_on(s, c);
	state_give(s, rc == MHA_OK);
	if (c->may_commit && !c->is_transaction && (rc == MHA_ECONFLICT || rc == MHA_ENOLEADER))
		rc = fail_wrap(MHA_EAMBIGUOUS, "the statement may have been partially applied");
	return rc;
}

static int run_call(struct mha *m, struct call *c)
{
	int rc;

	do
		rc = try_once(m, c);
	while ((rc == MHA_ECONFLICT || rc == MHA_ENOLEADER || rc == MHA_EUNREACHABLE || (rc == MHA_EAMBIGUOUS && c->is_read)) &&
	       clock_now_ms() + AGAIN_MS < c->run.deadline_ms && pause_for(m, AGAIN_MS));
	if (rc == MHA_OK)
		hosts_refresh(m);
	return call_code(m, rc == MHA_EAMBIGUOUS && c->is_read ? MHA_EUNREACHABLE : rc);
}

static void give_result(struct call *c, int rc, mha_result **ret)
{
	if (rc == MHA_OK && ret != NULL)
		*ret = result_new(c->result);
	else
		PQclear(c->result);
}

int mha_exec(mha *m, const char *sql, const mha_value *values, int count, mha_result **ret)
{
	const mha_statement statement = {sql, values, count};
	struct call c = {.run = {&statement, 1, 0, call_deadline(m), true}, .target = target_of(m)};
	int rc = check_single(m, &c);

	if (rc == MHA_OK)
		rc = call_begin(m);
	if (rc != MHA_OK)
		return rc;
	c.is_read = is_setting(c.class) || (m->options.group == NULL && c.class == CLASS_QUERY);
	c.is_transaction = m->options.is_certain && !c.is_read;
	c.may_commit = m->options.group != NULL && c.class == CLASS_PROCEDURE;
	rc = run_call(m, &c);
	if (rc == MHA_ESQL && c.is_transaction && must_stand_alone(mha_sqlstate())) {
		c.is_transaction = false;
		rc = run_call(m, &c);
	}
	call_end(m);
	give_result(&c, rc, ret);
	return rc;
}

/* --- reads that may be old --- */

/* What the primary has written by now. Whoever has it later is no older than this moment. */
static int renew_mark(struct mha *m, unsigned max_lag_ms, int64_t deadline_ms)
{
	const mha_statement statement = {"SELECT pg_current_wal_lsn()", NULL, 0};
	struct call c = {.run = {&statement, 1, 0, deadline_ms, false}, .target = TO_PRIMARY, .is_read = true};
	int64_t now = clock_now_ms();
	bool is_fresh;
	int rc;

	pthread_mutex_lock(&m->lock);
	is_fresh = m->mark[0] != '\0' && now - m->mark_ms <= max_lag_ms / 2;
	pthread_mutex_unlock(&m->lock);
	if (is_fresh)
		return MHA_OK;
	rc = run_call(m, &c);
	if (rc != MHA_OK)
		return rc;
	pthread_mutex_lock(&m->lock);
	str_copy(m->mark, sizeof m->mark, PQgetvalue(c.result, 0, 0));
	m->mark_ms = now;
	pthread_mutex_unlock(&m->lock);
	PQclear(c.result);
	return MHA_OK;
}

/* Has this replica what the mark says, and is the mark young enough? */
static bool is_fresh_replica(struct session *s, unsigned max_lag_ms, int64_t deadline_ms)
{
	struct mha *m = s->mha;
	char mark[sizeof m->mark];
	const mha_value value = {.type = MHA_TEXT, .size = 0, .as = {.text = mark}};
	mha_value values[1] = {value};
	const mha_statement statement = {"SELECT pg_last_wal_replay_lsn() >= $1::pg_lsn", values, 1};
	const struct run r = {&statement, 1, 0, deadline_ms, false};
	PGresult *res = NULL;
	int64_t age_ms;
	bool is_fresh;

	pthread_mutex_lock(&m->lock);
	str_copy(mark, sizeof mark, m->mark);
	age_ms = clock_now_ms() - m->mark_ms;
	pthread_mutex_unlock(&m->lock);
	values[0].size = strlen(mark);
	if (age_ms > max_lag_ms || session_run(s, &r, &res, NULL) != MHA_OK)
		return false;
	is_fresh = strcmp(PQgetvalue(res, 0, 0), "t") == 0;
	PQclear(res);
	return is_fresh;
}

/* False: the primary has to be asked. Without the policy replica_reads the replicas' ports are closed to application hosts:
 * looking for one each time would only cost. */
static bool read_replica(struct mha *m, unsigned max_lag_ms, struct call *c)
{
	int64_t now = clock_now_ms(), limit = now + max_lag_ms;
	struct session *s = NULL;
	int rc;

	if (limit > c->run.deadline_ms)
		limit = c->run.deadline_ms;
	if (now < m->replica_after_ms || renew_mark(m, max_lag_ms, limit) != MHA_OK)
		return false;
	if (state_take(m, TO_REPLICA, false, limit, &s) != MHA_OK) {
		m->replica_after_ms = clock_now_ms() + REPLICA_PAUSE_MS;
		return false;
	}
	rc = is_fresh_replica(s, max_lag_ms, limit) ? session_run(s, &c->run, &c->result, &c->failed) : MHA_ENOLEADER;
	pool_give(s);
	return rc == MHA_OK;
}

static void note_setting_cb(void *arg, const char *name)
{
	(void)name;
	*(bool *)arg = true;
}

/* Session state is created and kept on the connections that mha_exec uses. */
static bool needs_session(struct mha *m, const struct call *c)
{
	const char *sql = c->run.statements->sql;
	bool is_needed = c->class != CLASS_QUERY && c->class != CLASS_OTHER;

	classify_settings(c->run.statements, note_setting_cb, &is_needed);
	if (is_needed || (m->options.group == NULL && c->class == CLASS_QUERY))
		return is_needed;
	return classify_uses_session_lock(sql) || pool_has_pinned(m);
}

int mha_read(mha *m, unsigned max_lag_ms, const char *sql, const mha_value *values, int count, mha_result **ret)
{
	const mha_statement statement = {sql, values, count};
	struct call c = {.run = {&statement, 1, 0, call_deadline(m), true}, .target = target_of(m), .is_read = true};
	int rc = check_single(m, &c);

	if (rc == MHA_OK)
		rc = call_begin(m);
	if (rc != MHA_OK)
		return rc;
	if (classify_writes(sql, c.class)) {
		c.is_read = false;
		c.may_commit = m->options.group != NULL && c.class == CLASS_PROCEDURE;
	}
	if (max_lag_ms != 0 && needs_session(m, &c))
		max_lag_ms = 0;
	if (m->options.group == NULL && max_lag_ms == MHA_ANY_AGE)
		c.target = TO_COPY;
	if (m->options.group == NULL || max_lag_ms == 0 || !read_replica(m, max_lag_ms, &c))
		rc = run_call(m, &c);
	call_end(m);
	give_result(&c, rc, ret);
	return rc;
}

/* --- batches --- */

int mha_batch(mha *m, const mha_statement *statements, int count)
{
	struct call c = {.run = {statements, count, -1, call_deadline(m), false},
	                 .target = target_of(m),
	                 .is_transaction = true};
	int rc = count > 0 ? MHA_OK : fail(MHA_EINVAL, "the statement is missing or empty");

	for (int i = 0; rc == MHA_OK && i < count; i++) {
		rc = statement_check(m, &statements[i]);
		if (rc == MHA_OK && i > 0 && i == count - 1 && classify(statements[i].sql) == CLASS_COMMIT)
			c.run.count--; /* commit_run sends it */
		else if (rc == MHA_OK && ends_transaction(classify(statements[i].sql)))
			rc = fail(MHA_EINVAL, "a batch is one transaction: to end one yourself, use mha_begin and mha_commit or mha_rollback");
		if (rc != MHA_OK)
			return fail_wrap(rc, "statement %d", i + 1);
	}
	if (rc == MHA_OK)
		rc = call_begin(m);
	if (rc != MHA_OK)
		return rc;
	rc = run_call(m, &c);
	call_end(m);
	PQclear(c.result);
	return rc != MHA_OK && c.failed >= 0 ? fail_wrap(rc, "statement %d", c.failed + 1) : rc;
}
