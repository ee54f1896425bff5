#include "store/frontend/protocol/lookahead.h"

#include "core/sql/token.h"
#include "store/frontend/pg/messages.h"
#include "store/frontend/statement/portal.h"

#include <string.h>
#include <uthash.h>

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

enum session_ahead lookahead_pipeline(const struct session *s)
{
	enum session_ahead ahead = AHEAD_UNCHECKED;
	size_t at = s->in_at, size;
	bool has_parse = false;
	const char *why;
	struct msg_in m;

	while (ahead == AHEAD_UNCHECKED && at < s->in.len &&
	       msg_next(s->in.data + at, s->in.len - at, false, &m, &size, &why) == FRAME_OK) {
		has_parse = has_parse || (m.type == 'P' && m.len > 0 && m.body[0] == '\0');
		ahead = check_message(s, &m, has_parse);
		at += size;
	}
	return ahead == AHEAD_UNCHECKED ? AHEAD_OPEN : ahead;
}
