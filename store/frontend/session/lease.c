#include "store/frontend/session/lease.h"

#include "core/base/clock.h"
#include "core/base/try.h"
#include "core/os/uuid.h"
#include "store/dq/dq_sync.h"
#include "store/frontend/session/local.h"
#include "store/frontend/session/session.h"
#include "store/node/node_identity.h"

#include <inttypes.h>
#include <string.h>
#include <sys/param.h>

/* A holder renews after a third of its time, and the rest must outlast a change of the leader. */
#define TTL_MIN_LEASES 4

/* --- who may, and when --- */

static int check_right(const struct session *s, enum lease_verb verb, struct sqlerr *e)
{
	if (s->db->is_system)
		return sqlerr_set(e, "0A000", "leases are not available in database \"mha\": connect to \"config\"");
	if (verb == LEASE_LIST)
		return ERR_OK;
	if (verb == LEASE_REVOKE && !s->is_admin && s->right < RIGHT_ADMIN)
		return sqlerr_set(e, "42501", "permission denied: revoking a lease requires privilege admin on database \"%s\"",
		                  s->db->name);
	if (settings_is_readonly(&s->settings))
		return sqlerr_set(e, "25006", "cannot use a lease in a read-only transaction");
	if (!exec_may_write(s))
		return sqlerr_set(e, "42501",
		                  "permission denied: user \"%s\" needs a privilege to write in order to hold a lease",
		                  s->user);
	return ERR_OK;
}

/* The leader commits a change of a lease itself. It would wait for this session's slot, and no ROLLBACK would undo it. */
static int check_transaction(const struct session *s, enum lease_verb verb, struct sqlerr *e)
{
	bool changes_lease = verb == LEASE_ACQUIRE || verb == LEASE_RELEASE || verb == LEASE_REVOKE;

	if (changes_lease && (s->tx == TX_EXPLICIT || s->has_slot))
		return sqlerr_set(e, "25001", "a lease cannot be acquired, released or revoked inside a transaction block");
	if (verb == LEASE_REQUIRE && s->tx == TX_NONE)
		return sqlerr_set(e, "25P01", "mha_lease_require can only be used in transaction blocks");
	return ERR_OK;
}

static int check_ttl(const struct session *s, const struct lease_call *call, struct sqlerr *e)
{
	const char *profile = node_profile(s->f->node);
	int64_t min_ms = TTL_MIN_LEASES * identity_lease_ms(profile);

	if (call->verb != LEASE_ACQUIRE || call->ttl_ms >= min_ms)
		return ERR_OK;
	sqlerr_set(e, "22023", "the time to live must be at least %" PRId64 " ms with profile %s", min_ms, profile);
	sqlerr_hint(e, "A shorter lease could be lost in a change of the leader.");
	return ERR_SQL;
}

/* The session's privileges on tables are as of the last reading of the users, and a REVOKE since then is a schema change. */
static void refresh_privileges(struct session *s, void (*cb)(struct session *s, const struct sqlerr *e))
{
	bool goes_by_tables = s->is_role && s->right < RIGHT_READWRITE && s->op.lease.call.verb != LEASE_LIST;

	if (goes_by_tables && s->f->roles != nullptr && !role_has_current_privileges(s))
		role_read(s, cb);
	else
		cb(s, nullptr);
}

static int check_call(const struct session *s, const struct lease_call *call, struct sqlerr *e)
{
	TRY(check_right(s, call->verb, e));
	TRY(check_transaction(s, call->verb, e));
	return check_ttl(s, call, e);
}

static void set_params(struct session *s)
{
	struct lease_op *op = &s->op.lease;

	op->params[LEASE_PARAM_NAME] = dq_param_text(op->call.name);
	op->params[LEASE_PARAM_USER] = dq_param_text(s->user);
	op->params[LEASE_PARAM_USER_ID] = dq_param_integer(s->is_role ? s->role_id : 0);
	op->params[LEASE_PARAM_TOKEN] = dq_param_integer(op->call.token);
	op->params[LEASE_PARAM_VERB] = dq_param_integer(op->call.verb);
	op->params[LEASE_PARAM_HOLDER] = dq_param_text(op->call.holder);
	op->params[LEASE_PARAM_KEY] = dq_param_text(op->call.key);
	op->params[LEASE_PARAM_TTL_MS] = dq_param_integer(op->call.ttl_ms);
	op->params[LEASE_PARAM_WAIT_MS] = dq_param_integer(op->call.wait_ms);
}

/* --- mha_lease_require: like a SELECT ... FOR UPDATE of the lease's row --- */

static void required_cb(struct session *s, const struct sqlerr *e)
{
	bool has_no_row = e != nullptr ? strcmp(e->sqlstate, "42P01") == 0 : s->op.row_count == 0;
	struct sqlerr lost;

	if (has_no_row) {
		leases_refuse_token(s->op.lease.call.name, s->op.lease.call.token, &lost);
		e = &lost;
	}
	s->op.lease.done(s, e);
}

static void require(struct session *s)
{
	static char sql[] = LEASE_REQUIRE_SQL;
	static const struct statement query = {.kind = STATEMENT_SQL,
	                                       .sql = sql,
	                                       .tag = "CALL",
	                                       .info = {.is_readonly = true, .slot = SLOT_HELD, .schema = SCHEMA_ANY},
	                                       .hides_rows = true};

	set_params(s);
	s->op.in.st = &query;
	s->op.in.params = s->op.lease.params;
	s->op.in.param_count = LEASE_PARAM_TOKEN + 1;
	s->op.sql = sql;
	s->op.lease.done = s->op.done;
	s->op.done = required_cb;
	exec_in_tx(s);
}

/* --- the others --- */

static void ask(struct session *s, const struct sqlerr *e);

static void confirm_renewal(struct session *s, const struct sqlerr *failure)
{
	struct sqlerr e;

	if (failure != nullptr)
		exec_finish(s, failure);
	else if (check_right(s, LEASE_RENEW, &e) != ERR_OK)
		exec_finish(s, &e);
	else
		local_finish(s, "CALL");
}

static void answer_cb(void *arg, const struct work_result *r)
{
	struct session *s = arg;
	struct sqlerr e;

	s->op.work = nullptr;
	if (r->error != nullptr && r->can_repeat && !s->op.is_canceled && clock_now_ms() < s->op.lease.wait_until_ms) {
		ask(s, nullptr); /* a candidate goes on waiting at the next leader */
		return;
	}
	if (r->error != nullptr) {
		exec_fail_work(s, r);
		return;
	}
	if (s->op.lease.call.verb == LEASE_RENEW) {
		refresh_privileges(s, confirm_renewal); /* the answer came behind the leader's news of schema changes */
		return;
	}
	for (size_t i = 0; i < r->row_count; i++) {
		if (exec_add_row(&s->op, &r->values[i * r->column_count], r->column_count, &e) != ERR_OK) {
			exec_finish(s, &e);
			return;
		}
	}
	local_finish(s, "CALL");
}

static void ask(struct session *s, const struct sqlerr *e)
{
	struct lease_op *op = &s->op.lease;
	struct work_for who = {.ws = &s->f->works, .db = s->db};
	struct work_stmt st = {.sql = LEASE_REQUEST_SQL,
	                       .params = op->params,
	                       .param_count = LEASE_PARAM_COUNT,
	                       .is_readonly = true,
	                       .returns_rows = true,
	                       .client.pid = s->pid};

	if (e != nullptr) {
		exec_finish(s, e);
		return;
	}
	if (s->cancel_text != nullptr) {
		local_fail(s, "57014", s->cancel_text);
		return;
	}
	if (op->call.verb != LEASE_RENEW)
		st.lock_timeout_ms = (int32_t)settings_get_ms(&s->settings, "lock_timeout");
	op->call.wait_ms = MAX(op->wait_until_ms - clock_now_ms(), 0);
	set_params(s);
	s->op.work = work_read(&who, &st, answer_cb, s);
}

static void acquire(struct session *s)
{
	struct lease_op *op = &s->op.lease;

	/* The request is repeated when the leader changes, and must then recognize its own lease. */
	if (op->call.key[0] == '\0')
		uuid_make(op->call.key);
	op->wait_until_ms = clock_now_ms() + op->call.wait_ms;
	feature_require(s, LEASES_SCHEMA, ask);
}

static void revoke_lease(struct session *s)
{
	audit_begin(s, json_pack("{s:s, s:s}", "procedure", "mha_lease_revoke", "name", s->op.lease.call.name), AUDIT_IMMEDIATE,
	            ask);
}

static void start(struct session *s, const struct sqlerr *failure)
{
	const struct lease_call *call = &s->op.lease.call;
	struct sqlerr e;

	if (failure != nullptr)
		exec_finish(s, failure);
	else if (check_call(s, call, &e) != ERR_OK)
		exec_finish(s, &e);
	else if (call->verb == LEASE_REQUIRE)
		require(s);
	else if (call->verb == LEASE_ACQUIRE)
		acquire(s);
	else if (call->verb == LEASE_REVOKE)
		revoke_lease(s);
	else
		ask(s, nullptr);
}

bool lease_run(struct session *s)
{
	struct sqlerr e;

	if (!lease_syntax_is_call(s->op.in.st))
		return false;
	if (lease_syntax_read(s->op.in.st, s->op.in.params, s->op.in.param_count, &s->op.lease.call, &e) != ERR_OK)
		exec_finish(s, &e);
	else
		refresh_privileges(s, start);
	return true;
}
