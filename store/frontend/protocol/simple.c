#include "store/frontend/protocol/simple.h"

#include "store/frontend/protocol/command.h"
#include "store/frontend/protocol/connection.h"
#include "store/frontend/protocol/cursor.h"
#include "store/frontend/protocol/extended.h"
#include "store/frontend/protocol/limit.h"
#include "store/frontend/protocol/lookahead.h"
#include "store/frontend/text/rewrite.h"

#include <stdlib.h>
#include <string.h>

void simple_done(struct simple *q)
{
	statement_done(&q->st);
	free(q->text);
	memset(q, 0, sizeof(*q));
}

void simple_abort(struct session *s)
{
	s->simple.is_failed = true;
}

static void finish(struct session *s)
{
	if (s->simple.run == 0 && !s->simple.is_failed)
		msg_put_simple(&s->out, 'I', NULL); /* EmptyQueryResponse */
	simple_done(&s->simple);
	session_ready(s);
}

static void committed_cb(struct session *s, const struct sqlerr *e)
{
	s->tx = TX_NONE;
	if (e != NULL)
		session_fail(s, e);
	else
		session_resume(s);
}

void simple_query(struct session *s, struct msg_in *m)
{
	const char *text = msg_get_string(m);
	struct simple *q = &s->simple;
	struct token_params params;
	struct sqlerr e = SQLERR_INIT;

	(void)extended_deallocate(s, ""); /* the unnamed statement lasts until the next Query */
	activity_note_query(s, text);
	q->is_active = true;
	q->text = token_copy_text(text);
	q->len = strlen(q->text);
	if (m->is_bad)
		sqlerr_set(&e, "08P01", "query string is not terminated");
	if (m->is_bad || token_rewrite(q->text, q->len, &params, &e) != ERR_OK)
		session_fail(s, &e);
}

/* --- one statement --- */

/* An error inside a statement knows its place in that statement; the client counts in what it sent. */
static void fail_at(struct session *s, const struct sqlerr *e, size_t offset)
{
	struct sqlerr moved = *e;

	if (moved.position > 0)
		moved.position += token_position(s->simple.text, offset) - 1;
	session_fail(s, &moved);
}

static void executed_cb(struct session *s, const struct sqlerr *e)
{
	struct simple *q = &s->simple;
	bool is_outdated = s->schema.is_outdated;
	size_t offset = q->at - q->st.size + q->st.start;

	if (is_outdated) { /* from the same text again */
		q->at -= q->st.size;
		q->run--;
	}
	statement_done(&q->st);
	if (is_outdated) {
		session_resume(s);
		return;
	}
	if (e != NULL) {
		fail_at(s, e, offset);
		return;
	}
	msg_put_simple(&s->out, 'C', s->op.tag);
	session_resume(s);
}

void simple_undescribe(struct session *s)
{
	if (!s->simple.is_active || s->out.len <= s->simple.described_at)
		return;
	s->out.len = s->simple.described_at;
	s->out.data[s->out.len] = '\0';
}

/* Several statements in one message are one transaction, unless they say otherwise. */
static void open_implicit_tx(struct session *s)
{
	struct simple *q = &s->simple;
	bool is_own = q->st.kind >= STATEMENT_BEGIN && q->st.kind <= STATEMENT_ROLLBACK_TO;

	if (s->tx == TX_NONE && !is_own && statement_follows(q->text + q->at, q->len - q->at))
		s->tx = TX_IMPLICIT;
	if (lookahead_is_needed(s, &q->st))
		s->ahead = lookahead_text(q->text + q->at, q->len - q->at);
}

static void prepared_cb(struct session *s, struct statement *st, const struct sqlerr *e)
{
	struct simple *q = &s->simple;
	struct exec_input in = {.st = &q->st, .sink = &s->out, .formats = &q->format, .format_count = 1};
	struct sqlerr own = SQLERR_INIT;

	if (e != NULL) {
		fail_at(s, e, q->at);
		return;
	}
	q->st = *st;
	q->at += st->size;
	q->run++;
	if (st->info.param_count > 0) {
		sqlerr_set(&own, "42P02", "there is no parameter $1");
		session_fail(s, &own);
		return;
	}
	open_implicit_tx(s);
	command_describe(s, &q->st);
	q->format = cursor_is_binary(s, &q->st) ? 1 : 0;
	q->described_at = s->out.len;
	in.describes = st->kind == STATEMENT_SQL;
	if (!in.describes && statement_returns_rows(&q->st) && s->tx != TX_FAILED)
		exec_describe(&s->out, &q->st, &q->format, 1);
	command_start(s, &in, executed_cb);
}

void simple_next(struct session *s)
{
	struct simple *q = &s->simple;

	if (!q->is_failed && statement_follows(q->text + q->at, q->len - q->at)) {
		s->is_busy = true;
		if (!s->schema.is_outdated) {
			limit_stop(s); /* each statement has its own */
			limit_start(s);
		}
		prepare_start(s, q->text + q->at, q->len - q->at, prepared_cb);
	} else if (s->tx == TX_IMPLICIT) {
		s->is_busy = true;
		exec_end_tx(s, true, committed_cb);
	} else {
		finish(s);
	}
}
