#include "store/frontend/protocol/lookahead.h"

#include "core/sql/token.h"
#include "store/frontend/pg/messages.h"
#include "store/frontend/statement/portal.h"
#include "store/frontend/work/work_frame.h"
#include "store/shim/budget.h"

#include <string.h>
#include <uthash.h>

#define REPEATS_MAX_BYTES ((size_t)256 << 10) /* of their messages */

bool lookahead_is_needed(const struct session *s, const struct statement *st)
{
	if (s->ahead != AHEAD_UNCHECKED || s->tx > TX_IMPLICIT || s->has_slot || s->is_control)
		return false;
	if (st->kind == STATEMENT_SQL)
		return !st->info.is_local && !statement_writes_or_locks(st);
	return st->kind == STATEMENT_EXECUTE || st->kind == STATEMENT_DECLARE || st->kind == STATEMENT_COPY;
}

static bool is_one_of(const struct token *t, const char *const *words)
{
	while (*words != NULL && !token_is_word(t, *words))
		words++;
	return *words != NULL;
}

/* The statement has not been translated yet. Taking a read for a write only costs time. */
static bool may_write(const char *sql, const char *end)
{
	static const char *const queries[] = {"SELECT", "WITH", "VALUES", "TABLE", "EXPLAIN", "PRAGMA", NULL};
	static const char *const writes[] = {"INTO", "UPDATE", "DELETE", "SHARE", "nextval", "setval", NULL};
	struct token t = token_next_solid(sql, end);

	if (t.kind == TOKEN_WORD && !is_one_of(&t, queries))
		return true;
	while (t.kind != TOKEN_END && !is_one_of(&t, writes))
		t = token_next_solid(t.at + t.len, end);
	return t.kind != TOKEN_END;
}

/* This and the following functions return AHEAD_UNCHECKED if the answer depends on what comes next. */
static enum session_ahead check_kind(enum statement_kind kind, bool writes)
{
	if (writes || kind == STATEMENT_BEGIN)
		return AHEAD_WRITE;
	if (kind == STATEMENT_COPY || kind == STATEMENT_EXECUTE)
		return AHEAD_OPEN;
	return kind == STATEMENT_COMMIT || kind == STATEMENT_ROLLBACK ? AHEAD_READS : AHEAD_UNCHECKED;
}

static enum session_ahead check_text(const char *sql, size_t len)
{
	enum session_ahead ahead = AHEAD_UNCHECKED;

	for (const char *end = sql + len; sql < end && ahead == AHEAD_UNCHECKED;) {
		const char *stop = token_statement_end(sql, end);
		enum statement_kind kind = statement_kind_of(sql, (size_t)(stop - sql));

		ahead = check_kind(kind, kind == STATEMENT_SQL && may_write(sql, stop));
		sql = stop + 1;
	}
	return ahead;
}

/* has_parse: an earlier message will have replaced the unnamed statement. */
static enum session_ahead check_message(const struct session *s, struct msg_in *m, bool has_parse)
{
	const char *first = msg_get_string(m), *second = msg_get_string(m);
	const struct prepared *p = NULL;
	const struct portal *portal;

	switch (m->type) {
	case 'S':
		return AHEAD_READS;
	case 'Q':
		return lookahead_text(first, strlen(first));
	case 'P':
		return check_text(second, strlen(second));
	case 'B':
		if (second[0] != '\0' || !has_parse)
			HASH_FIND_STR(s->extended.statements, second, p);
		break;
	case 'E':
		HASH_FIND_STR(s->extended.portals, first, portal);
		p = portal != NULL ? portal->prepared : NULL;
		break;
	default:
		break;
	}
	return p != NULL ? check_kind(p->st.kind, statement_writes_or_locks(&p->st)) : AHEAD_UNCHECKED;
}

enum session_ahead lookahead_text(const char *sql, size_t len)
{
	enum session_ahead ahead = check_text(sql, len);

	return ahead == AHEAD_UNCHECKED ? AHEAD_READS : ahead;
}

/* The message at *at, which moves behind it. False: it has not arrived. */
static bool peek_message(const struct session *s, size_t *at, struct msg_in *ret)
{
	const char *why;
	size_t size;

	if (*at == s->in.len || msg_next(s->in.data + *at, s->in.len - *at, false, ret, &size, &why) != FRAME_OK)
		return false;
	*at += size;
	return true;
}

enum session_ahead lookahead_pipeline(const struct session *s)
{
	enum session_ahead ahead = AHEAD_UNCHECKED;
	size_t at = s->in_at;
	bool has_parse = false;
	struct msg_in m;

	while (ahead == AHEAD_UNCHECKED && peek_message(s, &at, &m)) {
		has_parse = has_parse || (m.type == 'P' && m.len > 0 && m.body[0] == '\0');
		ahead = check_message(s, &m, has_parse);
	}
	return ahead == AHEAD_UNCHECKED ? AHEAD_OPEN : ahead;
}

/* --- repeats --- */

/* A Bind of p to the unnamed portal, perhaps its Describe, and its Execute. ret_bind: behind the two names. */
static bool peek_execution(struct session *s, const struct prepared *p, size_t *at, struct msg_in *ret_bind)
{
	const struct prepared *named;
	const char *name;
	struct msg_in m;

	if (!peek_message(s, at, ret_bind) || ret_bind->type != 'B' || msg_get_string(ret_bind)[0] != '\0')
		return false;
	name = msg_get_string(ret_bind);
	HASH_FIND_STR(s->extended.statements, name, named);
	if (named != p || !peek_message(s, at, &m))
		return false;
	if (m.type == 'D' && m.len == 2 && memcmp(m.body, "P", 2) == 0 && !peek_message(s, at, &m))
		return false;
	return m.type == 'E' && m.len == 5 && m.body[0] == '\0';
}

static bool put_params(const struct session *s, struct prepared *p, const struct msg_in *bind, struct buf *ret)
{
	struct portal *portal = portal_new("", p, bind);
	struct bound bound = {};
	struct sqlerr e;
	int rc = portal_decode(portal, &e);

	if (rc == ERR_OK) {
		bound = (struct bound){.params = portal->values, .count = p->param_count};
		rc = bind_params(&p->st, s->command.tx_start, &bound, &e);
	}
	if (budget_is_spent())
		rc = ERR_SQL;
	if (rc == ERR_OK)
		work_frame_put_values(ret, bound.params, bound.count);
	bound_done(&bound);
	portal_free(portal);
	return rc == ERR_OK;
}

size_t lookahead_repeats(struct session *s, size_t max, struct buf *ret)
{
	struct budget budget = {.cpu_ms = BUDGET_TRY_MS};
	struct prepared *p = s->extended.running != nullptr ? s->extended.running->prepared : nullptr;
	size_t at = s->in_at, count = 0;
	struct msg_in bind;

	if (p == nullptr || &p->st != s->op.in.st) /* a COPY or an EXECUTE, which runs another statement */
		return 0;
	budget_begin(&budget);
	while (count < max && peek_execution(s, p, &at, &bind) && at - s->in_at <= REPEATS_MAX_BYTES &&
	       put_params(s, p, &bind, ret))
		count++;
	(void)budget_end(&budget);
	return count;
}
