#include "store/frontend/session/local.h"

#include "store/frontend/pg/messages.h"
#include "store/frontend/pg/types.h"
#include "store/frontend/session/facts.h"
#include "store/frontend/session/session.h"
#include "store/frontend/session/slow_query.h"
#include "store/shim/budget.h"

#include <string.h>

static int local_row_cb(void *arg, const struct dq_value *values, size_t count, struct sqlerr *e)
{
	return exec_add_row(arg, values, count, e);
}

static void rerun_cb(struct session *s);

static void run_sql(struct session *s)
{
	struct op *op = &s->op;
	json_t *cursors = strcasestr(op->sql, "pg_cursors") != NULL ? s->protocol->list_cursors(s->command.cursors) : NULL;
	bool may_move = !op->in.st->info.has_effects;
	struct shadow_session facts = {.user = s->user,
	                               .pid = s->pid,
	                               .settings = &s->settings,
	                               .cursors = cursors,
	                               .lock = advisory_call,
	                               .notify = channel_notify,
	                               .sessions = s->activity.sessions,
	                               .facts = op->facts,
	                               .signal = activity_signal,
	                               .arg = s};
	struct shadow_call call = {op->sql,       strlen(op->sql),
	                           op->in.params, op->in.param_count,
	                           &facts,        may_move ? BUDGET_TRY_MS : 0,
	                           NULL};
	struct sqlerr e = SQLERR_INIT;
	int rc = shadow_run(s->db->shadow, &call, local_row_cb, op, &e);

	if (facts.has_reported)
		settings_report(&s->settings, &s->out);
	if (rc == ERR_OK) {
		activity_succeed(s);
	} else if (facts.is_over_budget && may_move) {
		exec_discard_rows(s);
		slow_query_start(s, &facts);
	} else if (advisory_wait(s, rerun_cb)) {
		exec_discard_rows(s);
	} else {
		exec_finish(s, &e);
	}
	json_decref(cursors);
}

static void rerun_cb(struct session *s)
{
	if (slice_is_late(s))
		slice_wait(s, run_sql);
	else
		run_sql(s);
}

/* Other sessions have had the shadow meanwhile, and it may show their uncommitted changes. */
static void waited_cb(struct session *s)
{
	s->op.is_outdated = !schema_is_current(s);
	if (s->op.is_outdated)
		local_fail(s, "40001", "the schema has changed");
	else
		run_sql(s);
}

static void ready_cb(struct session *s)
{
	if (slice_is_late(s))
		slice_wait(s, waited_cb);
	else
		run_sql(s);
}

static void collected_cb(struct session *s)
{
	activity_prepare(s, ready_cb);
}

bool local_is_waiting(const struct session *s)
{
	return s->slice.cb == run_sql || s->slice.cb == waited_cb;
}

/* Without an answer, the users that this node saw last will do. */
static void users_read_cb(struct session *s, const struct sqlerr *)
{
	s->op.is_outdated = s->cancel_text == NULL && !schema_is_current(s);
	if (s->cancel_text != NULL)
		local_fail(s, "57014", s->cancel_text);
	else if (s->op.is_outdated)
		local_fail(s, "40001", "the schema has changed");
	else
		facts_collect(s, collected_cb);
}

/* A node reads the users only for its own logins, so the catalog may not know a grantee yet. */
static bool needs_present_users(const struct session *s)
{
	static const char *const words[] = {"relacl", "_privilege", "_grants"};

	if (s->f->roles == NULL || s->is_unconfirmed || exec_who(s).is_stale || node_leader(s->f->node)->id == 0)
		return false;
	for (size_t i = 0; i < countof(words); i++)
		if (strcasestr(s->op.sql, words[i]) != NULL)
			return true;
	return false;
}

void local_run_sql(struct session *s)
{
	advisory_begin_statement(s);
	if (needs_present_users(s))
		role_read(s, users_read_cb);
	else
		facts_collect(s, collected_cb);
}

void local_finish(struct session *s, const char *tag)
{
	str_copy(s->op.tag, sizeof(s->op.tag), tag);
	exec_finish(s, NULL);
}

void local_fail(struct session *s, const char *sqlstate, const char *text)
{
	struct sqlerr e = SQLERR_INIT;

	sqlerr_set(&e, sqlstate, "%s", text);
	exec_finish(s, &e);
}

void local_put_row(struct session *s, const char *const *values, size_t count)
{
	struct buf *out = s->op.in.sink;
	size_t start = msg_begin(out, 'D'), i;

	msg_put_i16(out, (int16_t)count);
	for (i = 0; i < count; i++) {
		const char *tag = exec_format(&s->op.in, i) == FORMAT_TAGGED ? "t" : "";

		msg_put_i32(out, values[i] != NULL ? (int32_t)(strlen(tag) + strlen(values[i])) : -1);
		buf_puts(out, values[i] != NULL ? tag : "");
		buf_puts(out, values[i] != NULL ? values[i] : "");
	}
	msg_end(out, start);
	s->op.row_count++;
}
